//! What the replicas in a data node's report say about its disks.
//!
//! A node finds an unmounted disk only if it is told the path of each replica, and that list makes it give
//! up all replicas when their paths change. So the master looks for such disks itself.

use super::Reports;
use super::change::Correction;
use crate::cluster::Moment;
use crate::cluster::records::may_be_removed;
use crate::ids::PartitionId;
use crate::model::{DataNode, DataPartition, PartitionKind};
use crate::mutants::mutant;
use std::collections::{BTreeMap, BTreeSet};

/// Which report of a node this is.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Turn {
    FirstOfProcess,
    FirstToLeader,
    Later,
}

/// The disks of a node's recorded replicas, by whether it reports them.
#[derive(Default)]
struct Paths<'a> {
    with_reported: BTreeSet<&'a str>,
    with_missing: BTreeMap<&'a str, Vec<u64>>,
}

impl<'a> Paths<'a> {
    fn of(
        moment: &'a Moment,
        reports: &Reports,
        (addr, turn): (&str, Turn),
        reported: &[PartitionId],
    ) -> Self {
        let (state, mut paths) = (&moment.state, Self::default());
        // A restored record can be older than a move, and a report older than a new replica. Creations wait for the first.
        let is_settled = |dp: &DataPartition| {
            !state.moves.contains_key(&(PartitionKind::Data, dp.partition_id))
                && (turn == Turn::FirstOfProcess
                    || !reports.arrivals.is_new(dp.partition_id, moment.now))
                && !dp.is_discard
                && state.volumes.get(&dp.vol_id).is_some_and(|it| !may_be_removed(it))
                && state.restored.is_none()
        };
        for dp in state.data_partitions_on(addr) {
            let Some(disk) = dp.disk_on(addr) else { continue };
            if reported.binary_search(&dp.partition_id).is_ok() {
                paths.with_reported.insert(disk);
            } else if is_settled(dp) {
                paths.with_missing.entry(disk).or_default().push(dp.partition_id.0);
            }
        }
        paths
    }
}

/// Adds the disks that have come up without any of their replicas to the lost ones of the node's report.
/// Returns the change of the node's failed disks, if any.
pub(super) fn review(
    moment: &Moment,
    reports: &mut Reports,
    node: &DataNode,
    turn: Turn,
) -> Option<Correction> {
    let report = reports.data_node(&node.addr)?;
    let lacks_some = report.partitions.len() < moment.state.data_partition_count_on(&node.addr);
    let has_faults = !(report.lost_disks.is_empty() && node.bad_disks.is_empty());
    let has_past = !(report.unmounted_disks.is_empty() && node.failed_disks.is_empty());
    if !(has_past || (lacks_some && (turn != Turn::Later || has_faults))) {
        return None;
    }
    let paths = Paths::of(moment, reports, (&node.addr, turn), &report.partitions);
    let report = reports.data_node_mut(&node.addr);
    if turn != Turn::Later && !mutant!("an empty mount point is a disk") {
        // A running node that lacks a replica has lost just that.
        let may_be =
            |disk: &&String| turn == Turn::FirstOfProcess || node.failed_disks.contains_key(*disk);
        let listed = report.disk_stats.iter().map(|it| &it.disk_path).filter(may_be);
        let emptied = listed.filter(|it| paths.with_missing.contains_key(it.as_str()));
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
    let mut disks = node.failed_disks.clone();
    disks.retain(|disk, _| !is_back(disk));
    for disk in lost.iter().chain(node.bad_disks.iter()) {
        if let Some(ids) = paths.with_missing.get(disk.as_str()) {
            disks.entry(disk.clone()).or_default().extend(ids);
        }
    }
    let has_changed = disks != node.failed_disks && !mutant!("a failed disk is forgotten");
    has_changed.then(|| Correction::FailedDisks { addr: node.addr.clone(), disks })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::reports::Change;
    use crate::model::ReplicaDisk;
    use crate::wire::report::DiskStat;
    use crate::world::{World, data_heartbeat, data_report};

    /// A node whose replica is recorded on `/a` starts with this disk. Returns its lost and its failed disks.
    fn start(disk: &str, has_replica: bool, lost: &[&str]) -> (Vec<String>, Vec<String>) {
        let (mut world, _, mut dp) = World::with_data_partition(3);
        let addr = dp.hosts[0].clone();
        dp.replicas = vec![ReplicaDisk::new(&addr, "/a")].into();
        world.put(dp.clone());
        world.new_leader();
        let mut report = data_report(&dp, false);
        disk.clone_into(&mut report.disk_path);
        let mut heartbeat = data_heartbeat(1000, 0, &[report][..has_replica.into()]);
        heartbeat.disk_stats =
            vec![DiskStat { disk_path: disk.into(), ..DiskStat::default() }].into();
        heartbeat.start_time = world.wall();
        heartbeat.lost_disks = lost.iter().map(|it| (*it).to_owned()).collect();
        let failed = world.hear_data(&addr, heartbeat).into_iter().find_map(|it| match it {
            Change::Record(Correction::FailedDisks { disks, .. }) => {
                Some(disks.into_keys().collect())
            }
            _ => None,
        });
        (world.view().data_node(&addr).lost_disks.to_vec(), failed.unwrap_or_default())
    }

    #[test]
    fn an_empty_mount_point_is_a_lost_disk() {
        assert_eq!(start("/a", false, &[]), (vec!["/a".into()], vec!["/a".into()]));
        assert_eq!(start("/a", true, &[]), (vec![], vec![]));
    }

    #[test]
    fn a_disk_at_another_path_has_not_failed() {
        assert_eq!(start("/b", true, &["/a"]).1, [""; 0]);
        assert_eq!(start("/b", false, &["/a"]).1, ["/a"]);
    }
}
