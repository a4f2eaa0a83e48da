//! Decisions: what to do next, from the state, the reports of the nodes and the time.
//!
//! Each module uses only those before it:
//!
//! * [`waits`]: what work can wait for, in words for operators.
//! * [`cluster`]: what a decision is based on: records, reports, liveness, releases and settings.
//! * [`integrity`]: which replicas have the right contents.
//! * [`recovery`]: what records from a backup lack of what the nodes hold.
//! * [`placement`]: which nodes may take a replica, and the hosts of a new partition.
//! * [`volumes`]: the status of volumes and partitions, and where clients write.
//! * [`moves`]: moving replicas between nodes, one step at a time.
//! * [`autopilot`]: the search for targets, and which moves start without an operator.
//! * [`schedule`]: which of the operators' moves begin.
//!
//! Invariant: pure. No clock, no randomness, no I/O, no async: `now` is an argument (monotonic time
//! since an origin of the process), wall time is unix seconds, random numbers come from a closure
//! of the caller.

pub mod autopilot;
pub mod cluster;
pub mod integrity;
pub mod moves;
pub mod placement;
pub mod recovery;
pub mod schedule;
#[cfg(test)]
mod small_worlds;
pub mod volumes;
pub mod waits;
#[cfg(any(test, feature = "testing"))]
pub mod world;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, limits, mutants, quorum};
use cfs_master_go as go;
use cfs_master_model as model;
use cfs_master_state as state;
use cfs_master_wire as wire;
