//! Users, roles, and the record of who changed what.

pub mod audit;
pub mod caller;
pub mod rights;
pub mod users;
