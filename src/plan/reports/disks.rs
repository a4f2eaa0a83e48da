//! What the replicas in a data node's report say about its disks.
//!
//! A node finds an unmounted disk only if it is told the path of each replica, and that list makes it give
//! up all replicas when their paths change. So the master looks for such disks itself.

use super::Reports;
use super::change::Correction;
use crate::ids::PartitionId;
use crate::model::{DataNode, DataPartition, PartitionKind};
use crate::state::State;
use std::collections::BTreeSet;

/// The disks of a node's recorded replicas, by whether it reports them.
#[derive(Default)]
struct Paths<'a> {
    with_reported: BTreeSet<&'a str>,
    with_missing: BTreeSet<&'a str>,
}

impl<'a> Paths<'a> {
    fn of(state: &'a State, reports: &Reports, addr: &str, reported: &[PartitionId]) -> Self {
        let mut paths = Self::default();
        // A report can be older than a new replica.
        let is_settled = |dp: &DataPartition| {
            !state.moves.contains_key(&(PartitionKind::Data, dp.partition_id))
                && !reports.arrivals.is_new(dp.partition_id)
                && !dp.is_discard
        };
        for dp in state.data_partitions_on(addr) {
            match reported.binary_search(&dp.partition_id) {
                Ok(_) => paths.with_reported.extend(dp.disk_on(addr)),
                Err(_) if is_settled(dp) => paths.with_missing.extend(dp.disk_on(addr)),
                Err(_) => {}
            }
        }
        paths
    }
}

/// Adds the disks that have come up without any of their replicas to the lost ones of the node's report.
/// `is_first`: the first report of this process. Returns the change of the node's failed disks, if any.
pub(super) fn review(
    state: &State,
    reports: &mut Reports,
    node: &DataNode,
    is_first: bool,
) -> Option<Correction> {
    let report = reports.data_node(&node.addr)?;
    let lacks_some = report.partitions.len() < state.data_partition_count_on(&node.addr);
    let has_faults = !(report.lost_disks.is_empty() && node.bad_disks.is_empty());
    let has_past = !(report.unmounted_disks.is_empty() && node.failed_disks.is_empty());
    if !(has_past || (lacks_some && (is_first || has_faults))) {
        return None;
    }
    let paths = Paths::of(state, reports, &node.addr, &report.partitions);
    let report = reports.data_node_mut(&node.addr);
    if is_first {
        let listed = report.disk_stats.iter().map(|it| &it.disk_path);
        let emptied = listed.filter(|it| paths.with_missing.contains(it.as_str()));
        report.unmounted_disks = emptied.cloned().collect();
    }
    report.unmounted_disks.retain(|it| !paths.with_reported.contains(it.as_str()));
    let lost =
        BTreeSet::from_iter(report.lost_disks.iter().chain(&report.unmounted_disks).cloned());
    if !report.unmounted_disks.is_empty() {
        // That is the room of the file system below the mount point.
        let stats = report.disk_stats.iter().filter(|it| lost.contains(&it.disk_path));
        let unusable = super::sum(stats.map(|it| it.available));
        let all = super::sum(report.disk_stats.iter().map(|it| it.available));
        report.available = report.available.min(all.saturating_sub(unusable));
        report.lost_disks = lost.iter().cloned().collect();
    }

    let is_faulty = |disk: &String| lost.contains(disk) || node.bad_disks.contains(disk);
    let is_back = |disk: &String| !is_faulty(disk) && paths.with_reported.contains(disk.as_str());
    let faulty = lost.iter().chain(node.bad_disks.iter());
    let failed = faulty.filter(|disk| paths.with_missing.contains(disk.as_str()));
    let earlier = node.failed_disks.iter().filter(|disk| !is_back(disk));
    let disks = Vec::from_iter(BTreeSet::from_iter(failed.chain(earlier).cloned()));
    (disks != node.failed_disks).then(|| Correction::FailedDisks { addr: node.addr.clone(), disks })
}
