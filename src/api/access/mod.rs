//! Who sends a request, whether it is permitted, and its audit record.

pub(super) mod audit;
pub mod auth;
pub mod guard;
pub mod programs;
