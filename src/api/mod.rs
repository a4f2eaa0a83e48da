//! The HTTP server. `routing` declares and finds routes, `handlers` has a file for each resource,
//! and `service.rs` does what is common to all requests.
//!
//! It calls the master's operations, and asks raft only for its status. It must not know the disk.

pub mod access;
pub mod connection;
pub mod forwarding;
pub mod graphql;
pub(crate) mod handlers;
pub mod load;
pub mod routing;
pub mod service;

pub use connection::server::{Ports, Server, serve};
pub use handlers::volume::auth_key;
