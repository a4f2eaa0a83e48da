//! How routes are declared and found, and how a handler reads a request and responds.

pub mod openapi;
pub mod params;
pub mod reply;
pub mod request;
pub mod route;
pub(super) mod scrutiny;
pub mod table;
pub mod typed;
pub(crate) mod v3_6;
