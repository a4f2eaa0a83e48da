//! How routes are declared and found, and how a handler reads a request and responds.

pub(super) mod extra_params;
pub mod openapi;
pub mod params;
pub mod reply;
pub mod request;
pub mod route;
pub mod table;
pub mod typed;
pub(crate) mod v3_6;
