//! What every layer may use.

pub mod ids;
pub mod limits;
pub mod log_targets;
pub mod marks;
pub mod mutants;
pub mod quorum;
pub mod spans;
pub mod version;
