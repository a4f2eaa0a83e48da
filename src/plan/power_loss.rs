//! The power cuts that probes have found traces of. Nodes can lose writes from shortly before one, under any master.

use crate::cluster::Cluster;
use crate::model::record::Extension;
use crate::model::{PartitionKey, PartitionKind};
use crate::overdue::{Overdue, SAFE_AFTER_SECS};
use crate::state::State;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};
use std::time::Duration;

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
    pub fn updated(cluster: &Cluster<'_>, found: &[PartitionKey]) -> Option<Self> {
        let Cluster { state, wall_secs, .. } = *cluster;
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
            let of_meta = found.iter().filter_map(|key| meta_at_risk_since(cluster, *key));
            it.since = of_meta.chain(it.since).chain(Overdue::of(state).at_risk_since()).min();
        }
        (it != before).then_some(it)
    }
}

/// No record has the restarts of meta nodes. So only a leader that has stayed up can date them.
fn meta_at_risk_since(cluster: &Cluster<'_>, (kind, id): PartitionKey) -> Option<i64> {
    let mp = cluster.state.meta_partitions.get(&id).filter(|_| kind == PartitionKind::Meta)?;
    let secs_since = |at: Duration| cluster.now.saturating_sub(at).as_secs();
    let starts = &cluster.reports.newcomers.starts;
    let starts = mp.hosts.iter().filter_map(|host| starts.get(&(kind, host.clone())));
    let recent = starts.filter(|it| secs_since(it.at) < DATED_WITHIN_SECS);
    let heard = recent.map(|it| it.heard_before).min()??;
    Some(cluster.wall_secs - secs_since(heard).cast_signed() - SAFE_AFTER_SECS)
}
