//! Storage nodes: registration, heartbeats and task queues.

pub mod admission;
pub(crate) mod contacts;
pub mod fault_domains;
pub mod fresh;
pub mod heartbeat;
mod lag;
pub(crate) mod pacing;
pub(crate) mod probe;
pub mod register;
pub(crate) mod releases;
pub mod reported;
pub mod senders;
