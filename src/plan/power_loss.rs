//! The power cuts that probes have found traces of. Nodes can lose writes from shortly before one, under any master.

use crate::model::record::Extension;
use crate::model::{PartitionKey, PartitionKind};
use crate::overdue::Overdue;
use crate::state::State;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};

/// `health` reports a power cut for so long after its last trace was found, seconds.
const REPORTED_FOR_SECS: u64 = 24 * 3_600;
/// The restarts and the differences that belong to a trace are on record by then.
const DATED_WITHIN_SECS: u64 = 600;
const RANGES_MAX: usize = 1_024;

/// Part of the scrubber's record. Cuts within a day of each other count as one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct PowerLoss {
    /// Earlier writes were on disk, unix seconds. `None`: unknown.
    pub since: Option<i64>,
    /// Later overwrites were not skipped.
    pub until: i64,
    /// The data partitions whose raft logs have lost entries, as far as they have room.
    pub partitions: RangeSet<u64>,
    pub meta_partitions: RangeSet<u64>,
}

impl Extension for PowerLoss {
    const NAME: &'static str = "power-loss";
}

impl PowerLoss {
    pub fn of(state: &State, wall_secs: i64) -> Option<Self> {
        let it: Self = state.scrub.as_ref()?.extra.part();
        (it != Self::default() && it.until.abs_diff(wall_secs) < REPORTED_FOR_SECS).then_some(it)
    }

    pub fn is_close_to(&self, wall_secs: i64) -> bool {
        self.until.abs_diff(wall_secs) < DATED_WITHIN_SECS
    }

    /// The record with these further partitions, if that changes it.
    pub fn updated(state: &State, found: &[PartitionKey], wall_secs: i64) -> Option<Self> {
        let before = Self::of(state, wall_secs).unwrap_or_default();
        let mut it = before.clone();
        for (kind, id) in found {
            let all = match kind {
                PartitionKind::Data => &mut it.partitions,
                PartitionKind::Meta => &mut it.meta_partitions,
            };
            all.extend((all.len() < RANGES_MAX).then_some(id.0..id.0 + 1));
            it.until = wall_secs;
        }
        if it != Self::default() && it.is_close_to(wall_secs) {
            it.since = it.since.into_iter().chain(Overdue::of(state).at_risk_since()).min();
        }
        (it != before).then_some(it)
    }
}
