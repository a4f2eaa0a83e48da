//! Decommission of disks: which partitions have to leave, and how many still do.
//!
//! Invariant: progress is counted from the partitions' records, never kept.

use crate::cluster::liveness::Liveness;
use crate::cluster::records::is_stalled;
use crate::cluster::reports::Reports;
use crate::ids::PartitionId;
use crate::model::{
    DataNode, DataPartition, DecommissionDisk, DecommissionStatus, DecommissionType, PartitionKind,
    Task,
};
use crate::moves::precedence;
use crate::mutants::mutant;
use crate::state::State;
use std::collections::BTreeMap;
use std::time::Duration;

/// An emptied data node that is silent for this long is removed, although it has not confirmed the
/// deletion of its replicas. No request to it is still under way then.
pub const NODE_GIVEN_UP_AFTER: Duration = Duration::from_mins(10);

/// Address of a data node, and path of one of its disks.
pub type DiskKey = (String, String);

/// Partitions that are leaving disks, by disk and term.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    counts: BTreeMap<(String, String, u64), Count>,
}

/// Partitions that have not left yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Count {
    pub left: usize,
    /// Of these: given up.
    pub failed: usize,
    pub paused: usize,
}

impl Tally {
    /// Counts all marked partitions.
    pub fn of(state: &State) -> Self {
        let mut tally = Self::default();
        for dp in state.data_partitions_marked().filter(|dp| !dp.decommission_src_addr.is_empty()) {
            let key = (
                dp.decommission_src_addr.to_string(),
                dp.decommission_src_disk_path.to_string(),
                dp.decommission_term,
            );
            let count = tally.counts.entry(key).or_default();
            count.left += 1;
            count.paused += usize::from(dp.decommission_status == DecommissionStatus::PAUSE);
            // An addition overwrites the status of a failed decommission while it runs.
            let mv = state.moves.get(&(PartitionKind::Data, dp.partition_id));
            let is_adding = mv.is_some_and(|it| it.task == Task::Add);
            count.failed += usize::from(has_failed(state, dp) || is_adding);
        }
        for (_, it) in precedence::all_displaced(state) {
            let count =
                tally.counts.entry((it.mv.from.clone(), it.disk.clone(), it.term)).or_default();
            count.left += 1;
            count.paused += usize::from(it.mv.is_paused);
        }
        tally
    }

    pub fn count(&self, disk: &DecommissionDisk) -> Count {
        let key = (disk.src_addr.clone(), disk.disk_path.clone(), disk.decommission_term);
        self.counts.get(&key).copied().unwrap_or_default()
    }
}

/// The decommission of the partition was given up.
pub fn has_failed(state: &State, dp: &DataPartition) -> bool {
    dp.decommission_status == DecommissionStatus::FAIL
        && !state.moves.contains_key(&(PartitionKind::Data, dp.partition_id))
}

/// The status of a disk's decommission, by the partitions that are left.
pub fn standing(tally: &Tally, disk: &DecommissionDisk) -> DecommissionStatus {
    status_with(tally, disk, disk.residual_decommission_dps.len())
}

/// Like [`standing`], if only `residual` of the failures in the disk's record count.
pub(super) fn status_with(
    tally: &Tally,
    disk: &DecommissionDisk,
    residual: usize,
) -> DecommissionStatus {
    let status = disk.decommission_status;
    let counted = status == DecommissionStatus::RUNNING
        || (status == DecommissionStatus::FAIL && disk.decommission_dp_total >= 0);
    if !counted {
        return status;
    }
    let count = tally.count(disk);
    let skipped = disk.ignore_decommission_dps.len();
    let (left, failed) = (count.left + residual + skipped, count.failed + residual);
    // Partitions that were skipped for another move are retried. v3.5.3 fails them.
    let failed = failed + skipped * usize::from(mutant!("a drain fails behind another move"));
    match left {
        0 => DecommissionStatus::SUCCESS,
        _ if failed > 0 && failed >= left - count.paused => DecommissionStatus::FAIL,
        _ => DecommissionStatus::RUNNING,
    }
}

/// Partitions with a replica on a disk.
pub fn on_disk<'a>(
    state: &'a State,
    addr: &'a str,
    disk: &'a str,
) -> impl Iterator<Item = &'a std::sync::Arc<DataPartition>> {
    state.data_partitions_on(addr).filter(move |dp| dp.disk_on(addr) == Some(disk))
}

/// The partitions that the drain has skipped, and that still have a replica on the disk.
pub(super) fn skipped_on(state: &State, disk: &DecommissionDisk) -> Vec<PartitionId> {
    let skipped = disk.ignore_decommission_dps.iter().map(|it| it.partition_id);
    skipped.filter(|id| is_on(state, disk, *id)).collect()
}

/// The partition has a replica on the drain's disk.
pub(super) fn is_on(state: &State, disk: &DecommissionDisk, id: PartitionId) -> bool {
    let dp = state.data_partitions.get(&id);
    dp.is_some_and(|dp| dp.disk_on(&disk.src_addr) == Some(&disk.disk_path))
}

/// Partitions that have to leave a disk: those with a replica there, and those that are leaving already or
/// were skipped. A disk that was paused moves only the latter. The first `limit`, unless that is 0.
pub fn leavers(state: &State, disk: &DecommissionDisk) -> Vec<PartitionId> {
    let (addr, path) = (&disk.src_addr, &disk.disk_path);
    let of_disk = |dp: &&std::sync::Arc<DataPartition>| dp.decommission_src_disk_path == *path;
    let mut ids: Vec<PartitionId> =
        state.data_partitions_leaving(addr).filter(of_disk).map(|dp| dp.partition_id).collect();
    let displaced = precedence::all_displaced(state).filter(|(_, it)| it.is_of(disk));
    ids.extend(displaced.map(|(first, _)| first.partition));
    ids.extend(skipped_on(state, disk));
    ids.sort_unstable();
    ids.dedup();
    if disk.decommission_dp_total >= 0 {
        return ids;
    }
    // A given target cannot take a second replica of a partition.
    let movable = on_disk(state, addr, path).filter(|dp| !dp.has_host(&disk.dst_addr));
    ids.extend(movable.map(|dp| dp.partition_id));
    ids.sort_unstable();
    ids.dedup();
    if let Some(limit) = usize::try_from(disk.decommission_limit).ok().filter(|limit| *limit > 0) {
        ids.truncate(limit);
    }
    ids
}

/// Disks whose decommission may start now, highest weight first. `limit`: per node set, 0 for none.
/// A running drain counts toward it only if it `holds_slot`.
pub fn to_start(
    state: &State,
    limit: u32,
    holds_slot: impl Fn(&DecommissionDisk) -> bool,
) -> Vec<DiskKey> {
    let set_of = |disk: &DecommissionDisk| {
        state.data_node_by_addr(&disk.src_addr).map(|node| node.node_set_id)
    };
    let mut running = BTreeMap::new();
    for disk in state
        .decommission_disks
        .values()
        .filter(|disk| disk.decommission_status == DecommissionStatus::RUNNING && holds_slot(disk))
    {
        *running.entry(set_of(disk)).or_insert(0u32) += 1;
    }
    let automatic = state.settings.enable_auto_decommission_disk;
    let may = |disk: &&std::sync::Arc<DecommissionDisk>| {
        disk.decommission_status == DecommissionStatus::MARKED
            && (automatic || disk.decommission_type != DecommissionType::AUTO)
    };
    let mut marked: Vec<_> = state.decommission_disks.values().filter(may).collect();
    marked.sort_by_key(|disk| std::cmp::Reverse(disk.decommission_weight));
    let mut starting = Vec::new();
    for disk in marked {
        let running = running.entry(set_of(disk)).or_insert(0);
        if limit == 0 || *running < limit {
            *running += 1;
            starting.push((disk.src_addr.clone(), disk.disk_path.clone()));
        }
    }
    starting
}

/// The drain has moves, and none of them can progress. It holds no slot then.
pub fn is_stuck(state: &State, disk: &DecommissionDisk) -> bool {
    let ids = leavers(state, disk).into_iter();
    let mut moves = ids.filter_map(|id| state.moves.get(&(PartitionKind::Data, id))).peekable();
    moves.peek().is_some() && moves.all(|mv| mv.from != disk.src_addr || is_stalled(state, mv))
}

/// Does the node hold partitions that are not discarded?
pub fn holds_data(state: &State, addr: &str) -> bool {
    state.data_partitions_on(addr).any(|dp| !dp.is_discard)
}

/// Has this leader heard nothing of the data node for so long that nobody waits for it any more?
pub fn is_given_up(reports: &Reports, addr: &str, now: Duration) -> bool {
    let (heard, liveness) = reports.heard(PartitionKind::Data, addr, now);
    let silence = now.saturating_sub(heard.unwrap_or(reports.since()));
    liveness == Liveness::Inactive && silence >= NODE_GIVEN_UP_AFTER
}

/// May the node's record be deleted? Not while the node holds data or takes part in a move or a creation. One that
/// is not `given_up` must have deleted its old replicas too.
pub fn is_empty(state: &State, node: &DataNode, given_up: bool) -> bool {
    let addr = &node.addr;
    !holds_data(state, addr)
        && state.data_partitions_leaving(addr).next().is_none()
        && !state.moves.values().any(|mv| mv.from == *addr || mv.to.addr == *addr)
        && !precedence::all_displaced(state).any(|(_, it)| it.mv.from == *addr)
        && !state.create_intents.values().any(|it| it.hosts.contains(addr))
        && (given_up || !state.leftovers.values().any(|left| left.addr == *addr))
}
