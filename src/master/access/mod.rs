//! Users, roles, and the record of who changed what.

pub mod audit;
pub mod caller;
pub(crate) mod owner_limits;
pub mod rights;
pub mod stages;
pub mod users;
