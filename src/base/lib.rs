//! What every layer may use.

pub mod ids;
pub mod limits;
pub mod log_targets;
pub mod marks;
pub mod mutants;
#[doc(hidden)]
pub mod spans;
