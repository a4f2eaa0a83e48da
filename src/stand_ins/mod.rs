//! Stand-in data nodes and meta nodes: they register with the masters, serve admin packets, keep
//! the partitions they are told to keep, and answer heartbeats, as v3.5.3 nodes do. Data replicas
//! hold a few pages of data in memory, which clients write and masters copy and compare.
//!
//! Written against [`Env`](crate::env::Env) only: the simulation runs each on a host of its
//! own, `cfs-master dev` and the HTTP chapters run them all in one process on loopback. In place of
//! raft groups of partitions they share memory: the leader, the members and the log of each.

mod backups;
mod control;
mod copy;
mod data;
mod deletions;
mod direct;
mod disks;
mod extent;
mod files;
mod fleet;
mod group;
mod handle;
mod harm;
mod helpers;
pub mod http;
mod life;
mod masters;
mod meta_log;
mod namespace;
mod old;
pub mod packets;
mod parts;
mod posts;
mod power;
mod replica;
mod report;
mod serve;
mod sites;
mod task;
mod truth;
mod v3_6;
mod versions;
mod writes;

pub use direct::{Call, Heartbeat};
pub use files::{LIMITED_VOLUME, Order, UID};
pub use fleet::{
    Breach, Deletion, Fleet, FleetOptions, Kind, LogEntry, Mishap, NodeView, Part, Shape,
};
pub use handle::response_path;
pub use helpers::Helper;
pub use life::registration;
pub use sites::MOUNTS;
pub use writes::{Damage, Write};
pub use {
    harm::{Cause, Harm},
    power::Lost,
    truth::{Holding, Holdings, Page},
};

/// The volume whose meta partitions report no file bytes.
pub const EMPTY_VOLUME: &str = "placed";
