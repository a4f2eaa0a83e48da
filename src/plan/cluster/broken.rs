//! Which disks and replicas a data node's report calls broken.

use crate::cluster::Cluster;
use crate::cluster::reports::DataNodeReport;
use crate::go::List;
use crate::model::{DataNode, DataPartition, PartitionStatus};
use crate::state::State;
use std::collections::BTreeMap;

/// The paths of the disks that are dead, lost, or have too many replicas with I/O errors.
pub fn disks<'a>(
    state: &State,
    report: &'a DataNodeReport,
) -> impl Iterator<Item = &'a str> + use<'a> {
    // A node lists a disk as bad from its first I/O error on.
    let threshold = state.settings.mark_disk_broken_threshold;
    let bad = report.bad_disk_stats.iter().filter(move |it| {
        it.disk_err_partition_list.len() as f64 >= threshold * it.total_partition_cnt as f64
    });
    bad.map(|it| it.disk_path.as_str()).chain(dead_disks(report))
}

fn dead_disks(report: &DataNodeReport) -> impl Iterator<Item = &str> {
    let unavailable = i64::from(PartitionStatus::UNAVAILABLE.0);
    let dead = report.disk_stats.iter().filter(move |it| it.status == unavailable);
    dead.map(|it| &it.disk_path).chain(report.lost_disks.iter()).map(String::as_str)
}

/// The disks of a node that must get no new replica.
pub fn unusable_disks(cluster: &Cluster<'_>, addr: &str) -> List<String> {
    let node = cluster.state.data_node_by_addr(addr);
    let mut all = node.map(|it| it.decommissioned_disks.clone()).unwrap_or_default();
    for disk in &cluster.data_node(addr).unmounted_disks {
        all.push(disk.clone());
    }
    all
}

/// The partitions whose replica has I/O errors.
pub fn partitions(report: &DataNodeReport) -> impl Iterator<Item = u64> + '_ {
    report.bad_disk_stats.iter().flat_map(|it| it.disk_err_partition_list.iter().copied())
}

/// The node is up, and says that this replica has I/O errors or that its disk is dead. Errors of other
/// replicas do not count: their disk may still work.
pub fn is_broken(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> bool {
    let ((report, liveness), disk) = (cluster.heard_data_node(addr), dp.disk_on(addr));
    // Another disk of the node may still list an earlier replica.
    let mut errors = report.bad_disk_stats.iter().filter(|it| Some(it.disk_path.as_str()) == disk);
    let has_errors = errors.any(|it| it.disk_err_partition_list.contains(&dp.partition_id.0));
    liveness.is_active() && (has_errors || dead_disks(report).any(|path| Some(path) == disk))
}

/// The word that all views use for a disk that does not work. A missing one is no longer among its node's disks.
pub fn fault_of(node: &DataNode, report: &DataNodeReport, path: &str) -> Option<&'static str> {
    let is_in = |all: &[String]| all.iter().any(|it| it == path);
    let is_missing = !path.is_empty() && !node.all_disks.is_empty() && !is_in(&node.all_disks);
    let faults = [
        (is_in(&report.lost_disks), "lost"),
        (is_in(&node.bad_disks), "broken"),
        (is_missing, "missing"),
    ];
    faults.into_iter().find_map(|(holds, word)| holds.then_some(word))
}

/// All such disks of a node, by path.
pub fn faults_on<'a>(cluster: &Cluster<'a>, node: &'a DataNode) -> BTreeMap<&'a str, &'static str> {
    let (state, report) = (cluster.state, cluster.data_node(&node.addr));
    let listed = node.bad_disks.iter().chain(report.lost_disks.iter()).map(String::as_str);
    let lacks_some = report.heard_at.is_some()
        && report.partitions.len() < state.data_partition_count_on(&node.addr);
    // A new partition is unreported too, so this is common. The other records are not read.
    let held = lacks_some.then(|| state.data_partitions_by_id_on(&node.addr));
    let ids = held.iter().flat_map(|it| it.keys());
    let unreported = ids.filter(|id| report.partitions.binary_search(id).is_err());
    listed
        .chain(unreported.filter_map(|id| state.data_partitions.get(id)?.disk_on(&node.addr)))
        .filter_map(|path| Some((path, fault_of(node, report, path)?)))
        .collect()
}
