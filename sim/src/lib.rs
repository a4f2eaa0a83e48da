//! cfs-sim: the simulated world of cfs-master.
//!
//! * [`checks`]: the invariants.
//! * [`contract`]: what the program may rely on at the seams; run here and on tokio.
//! * [`costs`]: a leader's work, to be measured.
//! * [`http`]: a small client over the Network seam.
//! * [`nodes`]: stand-in data nodes and meta nodes.
//! * [`run`]: a cluster, clients and faults in the world, and the verdict.
//! * [`scale`]: the autopilot's benchmarks, on clusters of real size.
//! * [`tally`]: counts of what happened in a run.
//! * [`world`]: hosts, clocks, disks and a network on virtual time, with faults; the seams'
//!   simulated side.
#![forbid(unsafe_code)]
#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod checks;
pub mod contract;
pub mod costs;
pub mod run;
pub mod scale;
pub mod tally;
pub mod world;

pub use cfs_master::stand_ins::{self as nodes, http};
