//! Reply types of the HTTP API, with the exact keys and key order of v3.5.3, and how they are made
//! from the replicated state, the reports of nodes and the configuration.
//!
//! Invariant: pure. A view takes what it shows as arguments: it reads no clock, no lock and no
//! file.

pub mod adoption;
pub mod autopilot;
pub mod capacity;
pub mod client;
pub mod cluster;
pub mod data_partition;
pub mod decommission_text;
pub mod deletion;
pub mod disk;
pub mod domain;
pub mod health_code;
pub mod held;
pub mod incident;
pub mod inherited;
pub(crate) mod large_volume;
pub mod masters;
pub mod meta_partition;
pub mod metrics;
pub mod moves;
pub mod node;
pub mod op_log;
pub mod pools;
pub mod protection;
pub mod replica_report;
pub mod restart;
pub mod scrub;
pub mod settings;
#[cfg(test)]
mod tests;
pub mod topology;
pub mod tx_mask;
pub mod units;
pub mod volume;
