//! cfs-master: the master of a CubeFS storage cluster.
//!
//! A request takes this way: [`api`] finds its route and handler, [`master`] carries out the
//! operation, [`plan`] decides, [`raft`] replicates the change, [`state`] applies it to the records
//! of [`model`], and [`view`] makes the reply.
//!
//! The modules, lowest first. Each may use only those above it in this list; `tests/arrows.rs`
//! checks the exact rules, and ARCHITECTURE.md explains them.
//!
//! * [`ids`], [`limits`]: typed ids, and all limits and intervals.
//! * [`go`]: how Go reads and writes JSON, numbers, forms and times. Knows nothing of CubeFS.
//! * [`config`]: the configuration file.
//! * [`wire`]: packets, admin tasks, reports of nodes, and JSON as Go writes it. No I/O.
//! * [`model`]: the records of the cluster, as they are stored. Data only.
//! * [`state`]: the replicated state machine, which holds all records in memory. Pure.
//! * [`plan`]: decisions, as placement and moves of replicas, from state, reports and time. Pure.
//! * [`view`]: the replies, made from state, reports and time. Pure.
//! * [`env`]: the interface to clock, tasks, network, disk and randomness, and its production side.
//! * [`raft`]: consensus among the masters. Does not look into commands.
//! * [`nodes`]: connections to storage nodes, and their task queues. Does not know volumes.
//! * [`master`]: the operations of the master, and the background tasks of the leader. No HTTP.
//! * [`features`]: what a cluster can do besides storing files, one folder for each feature.
//! * [`api`]: the HTTP server: routes, parameters, authentication, handlers.
//! * [`import`]: copies the store of a stopped master into that of a new one.
//! * [`rebuild`]: makes the records anew from what the storage nodes hold.
//! * [`restore`]: prepares the records of a backup for a new cluster.
//! * [`start`]: starts a master from an [`env`] and a [`config`].
//! * [`stand_ins`]: storage nodes without files, to try the masters with. No master uses them.
//!
//! Modules at any height may use [`observe`] (logs, and the resources of this process) and
//! [`mutants`] (planted bugs, which prove that the simulation finds bugs; not in releases).
#![forbid(unsafe_code)]
#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod api;
pub mod config;
pub mod features;
pub mod limits;
pub mod master;
pub mod mutants;
pub mod nodes;
pub mod observe;
mod offline;
pub mod stand_ins;
pub mod start;
pub mod view;

pub use cfs_master_base::ids;
pub use cfs_master_env as env;
pub use cfs_master_go as go;
pub use cfs_master_model as model;
pub use cfs_master_plan as plan;
pub use cfs_master_raft as raft;
pub use cfs_master_state as state;
pub use cfs_master_wire as wire;
pub use offline::{import, rebuild, restore};
