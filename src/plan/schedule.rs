//! Which of the moves that operators have asked for begin now, and with which targets.

pub mod meta_drain;
pub mod meta_plan;
pub mod meta_target;
pub mod queue;
