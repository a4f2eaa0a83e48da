//! Makes the store of a new master while no master runs.

pub mod import;
pub mod rebuild;
pub mod restore;
