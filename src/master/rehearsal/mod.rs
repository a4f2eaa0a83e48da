//! Runs the real autopilot and the real decisions of moves on a copy of a cluster, in virtual time. No I/O.
//! It serves `autopilot plan`, `cfs-master rehearse`, the predictions of `health` and the autopilot's benchmarks.
//!
//! * `world.rs`: nodes as sizes and leaders. `snapshot.rs`: the copy, and its file. `live.rs` takes it.
//! * `engine.rs`: the master's side of a step, with `drains.rs`. `nodes.rs`: the nodes' side. `traffic.rs`: how long copies take.
//! * `events.rs`: what can be made to happen. `impact.rs`: what clients lose.
//! * `plan.rs`, `timeline.rs`, `forecast.rs`, `drain_ends.rs`: the results. `cache.rs` bounds the cost of the last two.
//!
//! Not modelled: client writes, new partitions, and requests that fail although their node is up.

mod cache;
mod drain_ends;
mod drains;
mod engine;
mod events;
mod forecast;
mod impact;
mod live;
mod nodes;
mod plan;
mod snapshot;
#[cfg(test)]
mod tests;
mod timeline;
mod traffic;
mod world;

pub(crate) use cache::Cache;
pub(crate) use drain_ends::{drain_ends, open_drains};
pub use engine::Engine;
pub use events::Event;
pub(crate) use forecast::forecast;
pub(crate) use live::with_snapshot;
pub use plan::plan;
pub use snapshot::Snapshot;
pub use timeline::{Scheduled, Timeline, rehearse, rehearse_with_progress};
pub use traffic::Speeds;
pub use world::{Disk, Link, Node, Partition, Voter, World};
