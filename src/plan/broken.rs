//! Which disks and replicas a data node's report calls broken.

use crate::cluster::Cluster;
use crate::model::{DataPartition, PartitionStatus};
use crate::reports::DataNodeReport;
use crate::state::State;

/// The paths of the disks that are dead, lost, or have too many replicas with I/O errors.
pub fn disks<'a>(state: &State, report: &'a DataNodeReport) -> impl Iterator<Item = &'a str> {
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
