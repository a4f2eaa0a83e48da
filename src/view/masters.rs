//! The masters as their leader sees them.

use serde::{Deserialize, Serialize};

/// A member of the masters' raft group.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct MasterView {
    #[serde(rename = "ID")]
    pub id: u64,
    pub addr: String,
    /// It is no learner.
    pub votes: bool,
    pub leads: bool,
    /// The leader has heard it within an election time-out.
    pub active: bool,
    /// Entries that its log lacks.
    pub behind: u64,
    /// Seconds by which its clock is ahead of the leader's, if they differ.
    pub clock_ahead: Option<i64>,
}
