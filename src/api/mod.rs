//! The HTTP server. `routing` declares and finds routes, `handlers` has a file for each resource,
//! and `service.rs` does what is common to all requests.
//!
//! It calls the master's operations, and asks raft only for its status. It must not know the disk.

mod access;
mod connection;
mod forwarding;
pub mod graphql;
pub(crate) mod handlers;
mod load;
mod routing;
pub mod service;

// The folders group files by subject; they are not part of a module's path.
use access::audit;
pub use access::{auth, guard, programs};
pub(crate) use connection::bodies;
use connection::{body, idle, io, request_line, side_ports};
pub use connection::{client, posts, server};
pub(crate) use forwarding::waiting;
pub use forwarding::{decide, follower_views, proxy};
pub use load::limiter;
pub(crate) use load::{cache, share};
use load::{joined, long_reads, timings, workers};
use routing::scrutiny;
pub use routing::typed;
pub(crate) use routing::v3_6;
pub use routing::{openapi, params, reply, request, route, table};

pub use handlers::volume::auth_key;
pub use server::{Ports, Server, serve};
