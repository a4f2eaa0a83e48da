//! What the autopilot's record has gained since its release.

use crate::model::record::Extension;
use crate::model::{Autopilot, Volume};
use serde::{Deserialize, Serialize};

/// A planned restart holds the duties for this long, seconds.
const RESTART_SECS: i64 = 600;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Kept {
    /// `heal` may force the raft group of two data replicas when one is lost.
    pub heals_pairs: bool,
    /// When a node was last prepared for a restart, unix seconds.
    pub restart_prepared: Option<i64>,
    /// Repairs are due, or were within the wait. A new leader starts that wait again.
    pub is_healing: bool,
}

impl Extension for Kept {
    const NAME: &'static str = "kept";
}

impl Kept {
    pub fn of(record: &Autopilot) -> Self {
        record.extra.part()
    }

    pub fn is_restart_planned(&self, wall_secs: i64) -> bool {
        self.restart_prepared.is_some_and(|at| at.abs_diff(wall_secs) < RESTART_SECS.unsigned_abs())
    }
}

/// Marks a volume whose replica count was lowered under a master that removes replicas. Other partitions
/// keep what they have beyond their volume's count.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub struct Lowered(pub bool);

impl Extension for Lowered {
    const NAME: &'static str = "RemovesReplicas";
}

impl Lowered {
    pub fn holds_for(volume: &Volume) -> bool {
        volume.extra.part::<Self>().0
    }
}
