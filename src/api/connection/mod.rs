//! HTTP/1.1 on the network: listeners, connections and request bodies.

pub(crate) mod bodies;
pub(super) mod body;
pub(super) mod browser;
pub mod client;
pub(super) mod idle;
pub(super) mod io;
pub mod posts;
pub(super) mod presence;
pub(super) mod request_line;
pub mod server;
pub(super) mod side_ports;
