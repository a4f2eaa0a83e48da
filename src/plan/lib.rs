//! Decisions: what to do next, from the state, the reports of the nodes and the time.
//!
//! * `reports`: what nodes reported. `liveness`, `life`: whether a node, or a replica, is alive.
//! * `cluster`, `rules`: the state, the time and the settings that a decision is based on.
//! * `capability`: which behaviour of nodes needs which release.
//! * `changed`: which volumes a round of checks looks at. `pieces`, `kept_findings`: which parts of a large one.
//! * `eligibility`, `usable`: which nodes may take a replica. `placement`: which do. `node_set`: which set takes a node.
//! * `data_partition`, `meta_partition`, `volume`: their status, creation, splits and deletion.
//! * `partition`: what data partitions and meta partitions have in common.
//! * `meta_agreement`: which replicas of a meta partition agree. `meta_contents`: v3.5.3's rougher test, for its views.
//! * `empty_partitions`: which meta partitions may be frozen and cleaned.
//! * `moves`: moving replicas between nodes, one step at a time.
//! * `waits`: what work waits for, and the text of that.
//! * `autopilot`: which moves start without an operator.
//! * `adoption`: what records from a backup lack of what the nodes hold.
//! * `strays`: replicas that no record names. `unrecorded`: which of them must be kept.
//! * `maintenance`: nodes that are down on purpose.
//! * `usage_limits`: whether directories and users hold too much.
//! * `leaders`: spreading the leaders of meta partitions over nodes.
//! * `zone_check`, `storage_class`: what a request for a volume may ask for.
//! * `statistics`: totals of nodes, zones and volumes.
//!
//! Invariant: pure. No clock, no randomness, no I/O, no async: `now` is an argument (monotonic time
//! since an origin of the process), wall time is unix seconds, random numbers come from a closure
//! of the caller.

pub mod adoption;
pub mod autopilot;
pub mod backups;
pub mod broken;
pub mod capability;
pub mod capacity;
pub mod changed;
pub mod cluster;
pub mod compare;
pub mod confirmed;
pub mod copies;
pub mod data_partition;
pub mod eligibility;
pub mod empty_partitions;
pub mod fence;
pub mod forecast;
pub mod kept_findings;
pub mod leaders;
pub mod life;
pub mod liveness;
pub mod local_clients;
pub mod maintenance;
pub mod margin;
pub mod meta_agreement;
pub mod meta_contents;
pub mod meta_partition;
pub mod meta_scrub;
pub mod moves;
pub mod names;
pub mod node_set;
pub mod origins;
pub mod overdue;
pub mod partition;
pub mod pieces;
pub mod placement;
pub mod power_loss;
pub mod racks;
pub mod read_only;
pub mod readdressed;
pub mod reading;
pub mod reports;
pub mod rules;
pub mod safeguards;
#[cfg(test)]
mod small_worlds;
pub mod statistics;
pub mod steering;
pub mod storage_class;
pub mod strays;
pub mod stuck;
pub mod unrecorded;
pub mod usable;
pub mod usage_limits;
pub mod volume;
pub mod waits;
#[cfg(any(test, feature = "testing"))]
pub mod world;
pub mod writes;
pub mod zone_check;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, limits, mutants, quorum};
use cfs_master_go as go;
use cfs_master_model as model;
use cfs_master_state as state;
use cfs_master_wire as wire;
