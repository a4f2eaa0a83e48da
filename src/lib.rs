//! cfs-master: the master of a CubeFS storage cluster.
//!
//! A request takes this way: [`api`] finds its route and handler, [`master`] carries out the
//! operation, [`plan`] decides, [`raft`] replicates the change, [`state`] applies it to the records
//! of [`model`], and [`view`] makes the reply.
//!
//! The lower layers are crates of their own; they are re-exported here. ARCHITECTURE.md explains the layers.
//!
//! * [`ids`], [`limits`]: typed IDs, and the limits that several files share.
//! * [`go`]: how Go reads and writes JSON, numbers, forms and times. Knows nothing of CubeFS.
//! * [`wire`]: packets, admin tasks and reports of nodes. No I/O.
//! * [`model`]: the records of the cluster, as they are stored. Data only.
//! * [`state`]: the replicated state machine, which holds all records in memory. Pure.
//! * [`plan`]: decisions, such as placement and moves of replicas. Pure.
//! * [`mod@env`]: traits for clock, tasks, network, disk and randomness, and their production side.
//! * [`raft`]: consensus among the masters. Does not look into commands.
//!
//! The modules of this crate; `tests/sources/layers.rs` checks which may use which:
//!
//! * [`config`]: the configuration file.
//! * [`view`]: the replies, made from state, reports and time. Pure.
//! * [`nodes`]: connections to storage nodes, and their task queues. Does not know volumes.
//! * [`master`]: the operations of the master, and the background tasks of the leader. No HTTP.
//! * [`api`]: the HTTP server: routes, parameters, authentication, handlers.
//! * [`features`]: what a cluster can do besides storing files. Each has all these layers itself.
//! * [`offline`]: makes the store of a new master while none runs.
//! * [`start`]: starts a master from an [`mod@env`] and a [`config`].
//! * [`stand_ins`]: fake storage nodes, for tests and `cfs-master dev`.
//! * [`observe`]: logs and process metrics. [`mutants`]: planted bugs, which no release has.
//! * [`marks`]: rare branches, at which the simulation aims faults.
#![forbid(unsafe_code)]
#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod api;
pub mod config;
#[cfg(feature = "simulation")]
pub mod embedded;
pub mod features;
pub mod inspect;
pub mod limits;
pub mod master;
pub mod mutants;
pub mod nodes;
pub mod observe;
pub mod offline;
pub mod stand_ins;
pub mod start;
pub mod verifier;
pub mod view;

pub use cfs_master_base::{ids, marks, quorum, version};
pub use cfs_master_env as env;
pub use cfs_master_go as go;
pub use cfs_master_model as model;
pub use cfs_master_plan as plan;
pub use cfs_master_raft as raft;
pub use cfs_master_state as state;
pub use cfs_master_wire as wire;

#[cfg(doctest)]
#[doc = include_str!("../docs/reference/library.md")]
struct LibraryPage;
