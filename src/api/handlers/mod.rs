//! The handlers of the HTTP API, one file per resource: each reads its parameters, asks the master,
//! and makes a reply.
//!
//! Invariants: checks have the order of v3.5.3, because the first failure is the reply. Handlers
//! change the replicated state only by the master's operations, each of which is one transaction.

pub mod access;
pub mod addr;
pub mod api_limits;
pub mod backup;
pub mod client;
pub mod cluster;
pub mod data_node;
pub mod data_partition;
pub(crate) mod data_replica;
pub mod deletion;
pub mod disk;
pub mod document;
pub(crate) mod empty_meta;
pub mod masters;
pub mod meta_node;
pub mod meta_partition;
pub(crate) mod meta_replica;
pub mod metrics;
pub mod moves;
pub(crate) mod named;
pub mod pools;
pub mod protection;
pub mod racks;
pub mod raft;
pub mod response;
pub mod s3_limits;
pub mod scrub;
pub mod settings;
pub mod topology;
pub mod user;
pub mod volume;

use super::routing::request::Ctx;
use crate::plan::cluster::Cluster;

/// Makes a view of the current state and reports. It holds no lock meanwhile.
pub fn look<T>(ctx: &Ctx, view: impl FnOnce(&Cluster<'_>) -> T) -> T {
    view(&ctx.master.moment().view(&ctx.master.reports()))
}
