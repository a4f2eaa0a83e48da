//! The HTTP server. `table.rs` lists all routes, `inputs` their parameters, `handlers` has a file
//! for each resource, and `service.rs` does what is common to all requests.
//!
//! Knows the master's operations. Must not know raft or the disk.

mod audit;
pub mod auth;
pub(crate) mod bodies;
mod body;
pub mod client;
pub mod decide;
pub mod follower_views;
pub mod graphql;
pub mod guard;
pub(crate) mod handlers;
mod idle;
mod io;
mod joined;
pub(crate) mod kept;
pub mod limiter;
mod long_reads;
pub mod openapi;
pub mod params;
pub mod posts;
pub mod proxy;
pub mod reply;
pub mod request;
mod request_line;
pub mod route;
mod scrutiny;
pub mod server;
pub mod service;
pub(crate) mod share;
mod side_ports;
pub mod table;
mod timings;
pub(crate) mod waiting;
mod workers;

pub use server::{serve, Ports, Server};
