//! The raft group of the masters: its state machine, commits, members and version.

pub mod commit;
pub(crate) mod duties;
pub(crate) mod instance;
pub mod machine;
pub mod masters;
mod open_entry;
mod raft_status;
pub mod safeguards;
pub(super) mod speculative;
pub(crate) mod standby;
pub(crate) mod standstill;
pub mod version;
