//! Talking to storage nodes: packets over pooled connections, commands that wait for their result,
//! and a queue of tasks whose results come later by HTTP.
//!
//! * `exchange.rs`: one request and its reply on one connection.
//! * `pool.rs`: idle connections to one node.
//! * `queue.rs`: which tasks are due, expired or answered; pure.
//! * `http.rs`: the few requests that lc nodes and flash nodes take by HTTP.
//! * `meta_dump.rs`: the inodes and dentries of a meta replica, by HTTP.
//! * `go_master.rs`: reading requests to the Go masters that these replace.
//! * `one_shot.rs`: one HTTP request on a connection of its own; fake nodes use it too.
//! * `client.rs`: the sender of one node: synchronous calls, and the worker with its 2-second
//!   rounds.
//!
//! Invariant: this layer never looks into the body of a task. Tasks of the queue are repeated. A
//! command is sent again only if the node cannot have executed it, or if it may be repeated.

pub(crate) mod client;
pub(crate) mod exchange;
pub mod go_master;
pub mod http;
pub mod meta_dump;
pub(crate) mod one_shot;
pub(crate) mod ping;
pub(crate) mod pool;
pub(crate) mod queue;
pub mod read;
pub mod write;

pub(crate) use client::Contact;
pub use client::{CallError, NodeClient, Shared, encode, new_task};
