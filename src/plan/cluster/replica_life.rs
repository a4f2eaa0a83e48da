//! Whether a replica is alive, as far as this leader can know.
//!
//! Invariant: under a new leader a missing report does not mean a missing replica.

use super::liveness::Liveness;
use std::time::Duration;

/// Whether a replica is alive: three values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Life {
    /// Its node is down or reports it no more, or it is unavailable or silent for too long.
    Dead,
    /// Its node has not sent this new leader a heartbeat yet.
    Unknown,
    /// Reported lately by a node that is up, and available.
    Live,
}

impl Life {
    /// `report`: the age of the replica's last report, and whether it was available then.
    pub(crate) fn of(report: Option<(Duration, bool)>, node: Liveness, timeout: Duration) -> Self {
        match (report, node) {
            (Some((_, false)), _) | (_, Liveness::Inactive) | (None, Liveness::Active) => {
                Self::Dead
            }
            (Some((silence, true)), _) if silence <= timeout => Self::Live,
            (_, Liveness::Unknown) => Self::Unknown,
            (Some(_), _) => Self::Dead,
        }
    }
}
