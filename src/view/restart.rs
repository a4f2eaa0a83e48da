//! The response of `/restartPlan`.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub const MASTER: &str = "master";

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Process {
    pub addr: String,
    pub host: String,
    /// `data`, `meta` or `master`.
    pub role: String,
    /// It is the leader of the masters.
    pub leads: bool,
    /// It is up, and a storage node has loaded its partitions.
    pub ready: bool,
    /// Another value means that it has restarted. `None` if the leader does not know.
    pub instance: Option<String>,
}

/// Processes that stop together, and the volumes that would suffer now in spite of all preparation.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Step {
    pub processes: Vec<Process>,
    pub masters_blocked: bool,
    pub without_quorum: BTreeSet<String>,
    /// They have two replicas, so overwrites wait.
    pub stalling: BTreeSet<String>,
    pub unwritable: BTreeSet<String>,
}
