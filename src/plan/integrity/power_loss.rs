//! The power cuts that probes have found traces of. Nodes can lose writes from shortly before one, under any master.

use crate::cluster::Cluster;
use crate::integrity::overdue::SAFE_AFTER_SECS;
use crate::model::{PartitionKey, PartitionKind, PowerLoss};
use crate::state::State;
use std::time::Duration;

/// `health` reports a power cut for so long after its last trace was found, seconds.
const REPORTED_FOR_SECS: u64 = 24 * 3_600;
/// The restarts and the differences that belong to a trace are on record by then.
const DATED_WITHIN_SECS: u64 = 600;
const RANGES_MAX: usize = 1_024;

/// The power cut that `health` reports.
pub fn recent(state: &State, wall_secs: i64) -> Option<&PowerLoss> {
    let loss = &state.scrubber().power_loss;
    (*loss != PowerLoss::default() && loss.until.abs_diff(wall_secs) < REPORTED_FOR_SECS)
        .then_some(loss)
}

pub fn is_close_to(loss: &PowerLoss, wall_secs: i64) -> bool {
    loss.until.abs_diff(wall_secs) < DATED_WITHIN_SECS
}

/// The record with these further partitions, if that changes it.
pub fn updated(cluster: &Cluster<'_>, found: &[PartitionKey]) -> Option<PowerLoss> {
    let Cluster { state, wall_secs, .. } = *cluster;
    let before = recent(state, wall_secs).cloned().unwrap_or_default();
    let mut it = before.clone();
    for (kind, id) in found {
        let all = match kind {
            PartitionKind::Data => &mut it.partitions,
            PartitionKind::Meta => &mut it.meta_partitions,
        };
        all.extend((all.len() < RANGES_MAX).then_some(id.0..id.0 + 1));
        it.until = wall_secs;
    }
    if it != PowerLoss::default() && is_close_to(&it, wall_secs) {
        let of_meta = found.iter().filter_map(|key| meta_at_risk_since(cluster, *key));
        it.since = of_meta.chain(it.since).chain(state.scrubber().overdue.at_risk_since()).min();
    }
    (it != before).then_some(it)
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
