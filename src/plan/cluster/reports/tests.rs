//! Goal: a heartbeat changes exactly what it says, and names what is to be committed or sent.
//! Method: heartbeats into a small world.

use super::*;
use crate::cluster::partition::life;
use crate::go::List;
use crate::go::json::to_vec;
use crate::ids::{NodeId, PartitionId};
use crate::limits::GIB;
use crate::model::{
    DataPartition, DecommissionDisk, DecommissionStatus, MediaType, PartitionStatus, ReplicaDisk,
    Zone,
};
use crate::volumes::data_partition::check_volume;
use crate::wire::peer::Peer;
use crate::wire::report::{
    DataNodeHeartbeatResponse, DataPartitionReport, PostedHeartbeat, QuotaReportInfo,
    StatOfStorageClass, UidReportSpaceInfo,
};
use crate::world::*;

fn list(items: &[&str]) -> List<String> {
    items.iter().map(|i| (*i).to_owned()).collect::<Vec<_>>().into()
}

/// A partition whose record already knows the disks that its hosts report.
fn settled(world: &mut World) -> crate::model::DataPartition {
    let volume = world.volume(1);
    let mut partition = world.data_partition(&volume, 7);
    partition.replicas =
        partition.hosts.iter().map(|h| ReplicaDisk::new(h.as_str(), "/disk1")).collect();
    world.put(partition.clone());
    partition
}

/// So many nodes, with such a partition.
fn with_settled(nodes: u64) -> (World, DataPartition) {
    let mut world = World::one_zone(nodes);
    let partition = settled(&mut world);
    (world, partition)
}

#[test]
fn a_failed_heartbeat_and_an_unknown_node_change_nothing() {
    let mut world = World::new();
    world.zone("default", MediaType::SSD, 1, 1, 1);
    let mut failed = data_heartbeat(1000, 0, &[]);
    failed.status = 2;
    assert_eq!(world.hear_data(&data_addr(1, 1), failed), []);
    assert!(world.reports.data_node(&data_addr(1, 1)).is_none());
    assert_eq!(world.hear_replicas("1.2.3.4:5", &[]), []);
    assert!(world.reports.data_node("1.2.3.4:5").is_none());
    let mut failed = meta_heartbeat(64, 1, &[]);
    failed.status = 2;
    world.hear_meta(&meta_addr(1, 1), failed);
    assert!(world.reports.meta_node(&meta_addr(1, 1)).is_none());
}

#[test]
fn a_meta_node_that_could_not_read_its_memory_is_alive() {
    let mut world = World::new();
    world.zone("default", MediaType::SSD, 1, 1, 1);
    let mut odd = meta_heartbeat(64, 1, &[]);
    odd.status = 0;
    world.hear_meta(&meta_addr(1, 1), odd);
    assert!(world.reports.meta_liveness(&meta_addr(1, 1), world.now).is_active());
}

#[test]
fn a_heartbeat_that_is_applied_late_does_not_make_its_node_older() {
    let mut world = World::one_zone(1);
    let (addr, earlier) = (data_addr(1, 1), world.moment());
    world.pass(1);
    world.hear_replicas(&addr, &[]);
    let late = data_heartbeat(1000, 0, &[]);
    apply_data_heartbeat(&earlier, &mut world.reports, &addr, late, Repeats::default());
    assert_eq!(world.reports.data_node(&addr).unwrap().heard_at, Some(world.now));
}

#[test]
fn a_reservation_outlives_heartbeats_for_eighteen_seconds() {
    let mut world = World::one_zone(1);
    let addr = data_addr(1, 1);
    let available = |world: &World| world.reports.data_node(&addr).unwrap().available / GIB;
    assert_eq!(available(&world), 1000);
    world.reports.reserve(&addr, 400 * GIB, world.now);
    world.pass(6);
    world.hear_replicas(&addr, &[]);
    assert_eq!(available(&world), 600);
    world.hear_data(&addr, data_heartbeat(1000, 500, &[]));
    assert_eq!(available(&world), 500, "a smaller value is believed at once");
    world.pass(19);
    world.hear_replicas(&addr, &[]);
    assert_eq!(available(&world), 1000);
    world.reports.reserve(&addr, 2000 * GIB, world.now);
    assert_eq!(available(&world), 0);
}

#[test]
fn an_equal_report_causes_nothing() {
    let (mut world, partition) = with_settled(3);
    let addr = partition.hosts[0].clone();
    let first = world.hear_replicas(&addr, &[data_report(&partition, true)]);
    assert_eq!(first, [Change::DataPartition(PartitionId(7))]);
    world.pass(6);
    assert_eq!(world.hear_replicas(&addr, &[data_report(&partition, true)]), []);
    let reported = world.reports.data_partition(PartitionId(7)).unwrap();
    assert_eq!(reported.leader_at(), Some(world.now));
    assert_eq!(reported.replicas[0].heard_at(), world.now);
}

#[test]
fn a_replica_on_another_disk_is_to_be_committed_until_the_record_says_so() {
    let (mut world, partition) = with_settled(3);
    let addr = partition.hosts[0].clone();
    let mut report = data_report(&partition, false);
    report.disk_path = "/disk2".into();
    let moved = Change::Record(Correction::ReplicaDisk {
        partition: PartitionId(7),
        addr: addr.clone(),
        disk: "/disk2".into(),
    });
    for _ in 0..2 {
        assert!(world.hear_replicas(&addr, &[report.clone()]).contains(&moved));
    }
    report.disk_path.clear();
    assert_eq!(world.hear_replicas(&addr, &[report]), []);
    assert_eq!(
        &*world.reports.data_partition(PartitionId(7)).unwrap().replicas[0].contents.disk,
        "/disk2"
    );
}

#[test]
fn a_report_of_a_node_that_is_no_host_is_kept_for_display_only() {
    let (mut world, partition) = with_settled(4);
    let stranger = data_addr(1, 4);
    let mut foreign = data_report(&partition, true);
    foreign.vol_name = "other".into();
    foreign.partition_id = PartitionId(8);
    world.hear_replicas(&stranger, &[data_report(&partition, true), foreign]);
    assert!(world.reports.data_partition(PartitionId(7)).is_none());
    let node = world.reports.data_node(&stranger).unwrap();
    assert_eq!((node.partitions.len(), node.strays.len(), node.partition_count), (0, 2, 2));
}

#[test]
fn numbers_of_files_change_when_all_replicas_are_loaded() {
    let (mut world, partition) = with_settled(3);
    world.hear_data_partitions(&[&partition]);
    let reported = world.reports.data_partition_mut(partition.partition_id);
    let before: Vec<u32> = reported.replicas.iter().map(|r| r.contents.file_count).collect();
    reported.loaded(&partition.hosts[0], 5, 70);
    reported.loaded(&partition.hosts[1], 5, 71);
    assert_eq!(reported.replicas.iter().map(|r| r.contents.file_count).collect::<Vec<_>>(), before);
    reported.loaded(&partition.hosts[2], 5, 70);
    let files = |host: &String| reported.replica(host).unwrap().contents.file_count;
    assert_eq!(partition.hosts.iter().map(files).collect::<Vec<_>>(), [70, 71, 70]);
}

#[test]
fn disks_are_committed_sorted_and_only_when_they_differ() {
    let mut world = World::one_zone(1);
    let addr = data_addr(1, 1);
    let with = |all: &[&str], bad: &[&str]| {
        let mut heartbeat = data_heartbeat(1000, 0, &[]);
        heartbeat.all_disks = list(all);
        heartbeat.bad_disks = list(bad);
        heartbeat
    };
    let changes = world.hear_data(&addr, with(&["/b", "/a"], &["/b"]));
    let (all, bad) = (list(&["/a", "/b"]), list(&["/b"]));
    assert_eq!(changes, [Change::Record(Correction::Disks { addr: addr.clone(), all, bad })]);
    world.edit_data_node(&addr, |node| {
        node.all_disks = list(&["/a", "/b"]);
        node.bad_disks = list(&["/b"]);
    });
    assert_eq!(world.hear_data(&addr, with(&["/b", "/a"], &["/b"])), []);
}

#[test]
fn a_disk_that_recovers_ends_its_cancelled_decommission() {
    let mut world = World::one_zone(1);
    let addr = data_addr(1, 1);
    world.edit_data_node(&addr, |node| {
        node.all_disks = list(&["/a", "/b", "/c"]);
        node.bad_disks = list(&["/b", "/c"]);
    });
    for (path, status) in [("/b", DecommissionStatus::CANCEL), ("/c", DecommissionStatus::RUNNING)]
    {
        let disk = DecommissionDisk::new(addr.as_str(), path);
        world.put(DecommissionDisk { decommission_status: status, ..disk });
    }
    let mut heartbeat = data_heartbeat(1000, 0, &[]);
    heartbeat.all_disks = list(&["/a", "/b", "/c"]);
    let changes = world.hear_data(&addr, heartbeat);
    let recovered: Vec<_> = changes
        .iter()
        .filter(|c| matches!(c, Change::Record(Correction::DiskRecovered { .. })))
        .collect();
    assert_eq!(recovered, [&Change::Record(Correction::DiskRecovered { addr, disk: "/b".into() })]);
}

#[test]
fn a_node_in_another_zone_moves_unless_its_disks_do_not_fit() {
    let mut world = World::one_zone(1);
    world.put(Zone::new("hdd", MediaType::HDD));
    let addr = data_addr(1, 1);
    let from = |zone: &str| {
        let mut heartbeat = data_heartbeat(500, 0, &[]);
        heartbeat.zone_name = zone.into();
        heartbeat
    };
    let changes = world.hear_data(&addr, from("other"));
    assert_eq!(changes, [Change::DataNodeZone { addr: addr.clone(), zone: "other".into() }]);
    let before = world.reports.data_node(&addr).unwrap().heard_at;
    world.pass(1);
    assert_eq!(
        world.hear_data(&addr, from("hdd")),
        [Change::ZoneRefused { addr: addr.clone(), zone: "hdd".into() }]
    );
    assert_eq!(world.reports.data_node(&addr).unwrap().heard_at, before);
    let mut moved = meta_heartbeat(64, 1, &[]);
    moved.zone_name = "other".into();
    let changes = world.hear_meta(&meta_addr(1, 1), moved);
    assert_eq!(changes, [Change::MetaNodeZone { addr: meta_addr(1, 1), zone: "other".into() }]);
}

#[test]
fn missing_raft_ports_are_filled_from_the_report_or_from_the_node() {
    let mut world = World::one_zone(3);
    world.rules.different_ports = true;
    world.edit_data_node(&data_addr(1, 2), |node| {
        (node.heartbeat_port, node.replica_port) = ("1".into(), "2".into());
    });
    let mut partition = settled(&mut world);
    let without_ports =
        |peer: &Peer| Peer { id: peer.id, addr: peer.addr.clone(), ..Peer::default() };
    partition.peers = partition.peers.iter().map(without_ports).collect();
    world.put(partition.clone());
    let mut report = data_report(&partition, false);
    let mut local = partition.peers.to_vec();
    (local[0].raft_heartbeat, local[0].raft_replica) = ("17330".into(), "17340".into());
    report.local_peers = local.into();
    let changes = world.hear_replicas(&partition.hosts[0], &[report]);
    let Some(Change::Record(Correction::DataPeers { peers, .. })) =
        changes.iter().find(|c| matches!(c, Change::Record(Correction::DataPeers { .. })))
    else {
        panic!("{changes:?}")
    };
    let ports = |i: usize| (peers[i].raft_heartbeat.as_str(), peers[i].raft_replica.as_str());
    assert_eq!(ports(0), ("17330", "17340"));
    assert_eq!(ports(1), ("1", "2"));
    assert_eq!(peers[2].raft_heartbeat, "");
    assert_eq!(peers[1].id, NodeId(1002));
}

#[test]
fn a_wrong_end_is_told_to_the_leader() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let partition = world.meta_partition(&volume, 3, 0, 100);
    world.hear_meta_partitions(&[&partition], 5);
    let mut report = meta_report(&partition, false, 5);
    report.end = u64::MAX;
    let changes = world.hear_meta(&meta_addr(1, 2), meta_heartbeat(64, 1, &[report]));
    let leader = Some(meta_addr(1, 1).as_str().into());
    assert_eq!(
        changes,
        [Change::MetaEnd { volume: volume.id, partition: PartitionId(3), end: 100, via: leader }]
    );
    // The last report of a dead node still says that it leads.
    world.pass(3_600);
    let mut report = meta_report(&partition, true, 5);
    report.end = u64::MAX;
    let changes = world.hear_meta(&meta_addr(1, 2), meta_heartbeat(64, 1, &[report]));
    let leader = Some(meta_addr(1, 2).as_str().into());
    let told =
        Change::MetaEnd { volume: volume.id, partition: PartitionId(3), end: 100, via: leader };
    assert!(changes.contains(&told), "{changes:?}");
}

#[test]
fn a_full_node_splits_the_last_partitions_that_lie_on_it() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let first = world.meta_partition(&volume, 3, 0, 100);
    let last = world.meta_partition(&volume, 4, 101, crate::limits::INODE_MAX);
    let full = |reports: &[_]| meta_heartbeat(64, 60, reports);
    let both = [meta_report(&first, true, 50), meta_report(&last, true, 7000)];
    let step = world.rules.inode_step;
    let changes = world.hear_meta(&meta_addr(1, 1), full(&both));
    assert!(changes.contains(&Change::Split {
        volume: volume.id,
        partition: PartitionId(4),
        end: 7000 + step
    }));
    let changes = world.hear_meta(&meta_addr(1, 1), full(&both[..1]));
    assert!(!changes.iter().any(|c| matches!(c, Change::Split { partition: PartitionId(3), .. })));
    world.rules.auto_create = false;
    let changes = world.hear_meta(&meta_addr(1, 1), full(&both));
    assert!(!changes.iter().any(|c| matches!(c, Change::Split { .. })));
}

#[test]
fn only_the_leader_speaks_of_uids_and_quotas() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let partition = world.meta_partition(&volume, 3, 0, 100);
    let mut report = meta_report(&partition, false, 5);
    report.uid_info = vec![UidReportSpaceInfo { uid: 7, size: 70, ..Default::default() }].into();
    report.quota_report_infos = vec![QuotaReportInfo::default()].into();
    for (leads, told) in [(false, 0), (true, 1)] {
        report.is_leader = leads;
        world.hear_meta(&meta_addr(1, 1), meta_heartbeat(64, 1, &[report.clone()]));
        let usage = &world.reports.meta_partition(PartitionId(3)).unwrap().more;
        assert_eq!((usage.uids.len(), usage.quotas.len()), (told, told));
    }
    assert_eq!(world.reports.meta_partition(PartitionId(3)).unwrap().more.uids[0].size, 70);
}

#[test]
fn counts_of_a_meta_partition_are_the_most_that_a_replica_reports() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let partition = world.meta_partition(&volume, 3, 0, 100);
    for (i, inodes) in [(1, 5), (2, 9), (3, 7)] {
        let mut report = meta_report(&partition, i == 1, inodes);
        report.inode_cnt = inodes;
        report.stat_by_storage_class = vec![StatOfStorageClass {
            storage_class: 1,
            inode_count: inodes,
            ..Default::default()
        }]
        .into();
        world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &[report]));
    }
    let reported = world.reports.meta_partition(PartitionId(3)).unwrap();
    assert_eq!(
        (reported.max_inode_id(), reported.inode_count(), reported.stats()[0].inode_count),
        (9, 9, 9)
    );
    assert!(reported.more.complete);
}

#[test]
fn a_node_that_is_taken_off_is_not_heard() {
    let mut world = World::one_zone(1);
    let addr = meta_addr(1, 1);
    world.reports.meta_node_mut(&addr).to_be_offline = true;
    world.pass(19);
    world.hear_meta(&addr, meta_heartbeat(64, 1, &[]));
    assert!(!world.reports.meta_liveness(&addr, world.now).is_active());
}

#[test]
fn growing_repair_progress_is_remembered() {
    let (mut world, partition) = with_settled(3);
    let mut report = data_report(&partition, false);
    report.decommission_repair_progress = 0.5;
    world.hear_replicas(&partition.hosts[0], &[report.clone()]);
    let at = |world: &World| {
        world.reports.data_partition(PartitionId(7)).unwrap().more.recover_updated_wall_secs
    };
    assert_eq!(at(&world), Some(world.wall()));
    let before = world.wall();
    world.pass(6);
    world.hear_replicas(&partition.hosts[0], &[report]);
    assert_eq!(at(&world), Some(before));
}

#[test]
fn a_created_replica_is_assumed_read_write_until_it_is_reported() {
    let (mut world, partition) = with_settled(3);
    let id = partition.partition_id;
    let replicas: Vec<(&str, &str)> =
        partition.hosts.iter().map(|h| (h.as_str(), "/disk1")).collect();
    world.reports.assume_data_partition_created(id, &replicas, world.now);
    let seen = |world: &World| {
        let reported = world.reports.data_partition(id).unwrap();
        let replica = reported.replica(&partition.hosts[1]).unwrap();
        (replica.status, replica.assumed)
    };
    assert_eq!(seen(&world), (PartitionStatus::READ_WRITE, true));
    let mut report = data_report(&partition, false);
    report.partition_status = 0;
    world.hear_replicas(&partition.hosts[1], &[report]);
    assert_eq!(seen(&world), (PartitionStatus::RECOVERING, false));
}

/// The partitions whose reports have to be read in a heartbeat as it is posted, and the other reports.
fn without_repeats(
    world: &World,
    addr: &str,
    heartbeat: &DataNodeHeartbeatResponse,
) -> (Vec<PartitionId>, Repeats) {
    let response = String::from_utf8(to_vec(heartbeat).expect("finite numbers")).expect("text");
    let body = format!(r#"{{"ID":"t","OperatorAddr":"{addr}","Response":{response}}}"#);
    let posted = PostedHeartbeat::of(body.as_bytes());
    let sorted = posted.and_then(|posted| Repeats::of(&world.view(), posted));
    let (unread, repeats) = sorted.expect("written as Go writes it");
    (unread.reports.iter().map(|report| report.partition).collect(), repeats)
}

/// Hears a heartbeat as it is posted. Returns how many of its reports had to be read.
fn hear_posted(world: &mut World, addr: &str, heartbeat: DataNodeHeartbeatResponse) -> usize {
    let (left, repeats) = without_repeats(world, addr, &heartbeat);
    let reports = heartbeat.partition_reports.iter().filter(|it| left.contains(&it.partition_id));
    let partition_reports = reports.cloned().collect::<Vec<_>>().into();
    let rest = DataNodeHeartbeatResponse { partition_reports, ..heartbeat };
    apply_data_heartbeat(&world.moment(), &mut world.reports, addr, rest, repeats);
    left.len()
}

#[test]
fn a_report_is_read_again_only_after_a_change() {
    let (mut world, partition) = with_settled(3);
    let (id, addr) = (partition.partition_id, partition.hosts[0].clone());
    let heartbeat = |used| {
        data_heartbeat(1000, 0, &[DataPartitionReport { used, ..data_report(&partition, true) }])
    };
    // The state stays the same object, as between two heartbeats of a cluster at rest.
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(1)), 1);
    let first = world.reports.clone();
    world.pass(6);
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(1)), 0);
    let replica =
        |reports: &Reports| reports.data_partition(id).unwrap().replica(&addr).unwrap().clone();
    assert_eq!(replica(&world.reports).heard_at(), world.now, "it is still there");
    assert_eq!(replica(&world.reports).contents, replica(&first).contents);
    assert_eq!(world.reports.data_partition(id).unwrap().leader_at(), Some(world.now));
    assert_eq!(world.reports.data_node(&addr).unwrap().partitions, [id]);
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(2)), 1, "the replica says something else");
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(2)), 0);
    world.put(DataPartition { rd_only: true, ..partition.clone() });
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(2)), 1, "the record has changed");
    world.reports.data_partition_mut(id).loaded(&addr, 5, 1);
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(2)), 1, "the master knows something else");
}

#[test]
fn a_replica_that_the_master_changes_while_a_heartbeat_is_read_is_still_there() {
    let (mut world, partition) = with_settled(3);
    let (id, addr) = (partition.partition_id, partition.hosts[0].clone());
    let heartbeat = data_heartbeat(1000, 0, &[data_report(&partition, true)]);
    hear_posted(&mut world, &addr, heartbeat.clone());
    world.pass(6);
    let (left, repeats) = without_repeats(&world, &addr, &heartbeat);
    assert!(left.is_empty());
    world.reports.data_partition_mut(id).loaded(&addr, 5, 1);
    let rest = DataNodeHeartbeatResponse { partition_reports: List::EMPTY, ..heartbeat };
    apply_data_heartbeat(&world.moment(), &mut world.reports, &addr, rest, repeats);
    let replica = world.reports.data_partition(id).unwrap().replica(&addr).unwrap();
    assert_eq!(replica.heard_at(), world.now);
}

#[test]
fn what_is_not_recorded_yet_is_said_again() {
    let (mut world, _, partition) = World::with_data_partition(3);
    let heartbeat = data_heartbeat(1000, 0, &[data_report(&partition, true)]);
    for _ in 0..2 {
        let read = hear_posted(&mut world, &partition.hosts[0], heartbeat.clone());
        assert_eq!(read, 1, "the record lacks the disk");
    }
}

#[test]
fn a_partition_that_is_reported_no_more_has_changed() {
    let (mut world, partition) = with_settled(3);
    let addr = partition.hosts[0].clone();
    world.hear_replicas(&addr, &[data_report(&partition, true)]);
    let changes = world.hear_replicas(&addr, &[]);
    assert_eq!(changes, [Change::DataPartition(PartitionId(7))]);
    assert_eq!(world.hear_replicas(&addr, &[]), []);
}

#[test]
fn a_reader_of_old_reports_does_not_hide_a_change_of_a_replica() {
    let (mut world, partition) = with_settled(3);
    let (id, addr) = (partition.partition_id, partition.hosts[0].clone());
    let heartbeat = data_heartbeat(1000, 0, &[data_report(&partition, true)]);
    hear_posted(&mut world, &addr, heartbeat.clone());
    let _reader = world.reports.clone();
    world.reports.data_partition_mut(id).remove_replica(&addr);
    assert_eq!(hear_posted(&mut world, &addr, heartbeat), 1);
    assert!(world.reports.data_partition(id).unwrap().replica(&addr).is_some());
}

#[test]
fn a_report_is_read_again_after_another_heartbeat_has_overtaken_it() {
    let (mut world, partition) = with_settled(3);
    let addr = partition.hosts[0].clone();
    let heartbeat = |leads| data_heartbeat(1000, 0, &[data_report(&partition, leads)]);
    hear_posted(&mut world, &addr, heartbeat(true));
    let (_, repeats) = without_repeats(&world, &addr, &heartbeat(true));
    hear_posted(&mut world, &addr, heartbeat(false));
    let rest = DataNodeHeartbeatResponse { partition_reports: List::EMPTY, ..heartbeat(true) };
    apply_data_heartbeat(&world.moment(), &mut world.reports, &addr, rest, repeats);
    assert_eq!(hear_posted(&mut world, &addr, heartbeat(true)), 1);
}

#[test]
fn of_many_reports_only_that_of_a_changed_record_is_read_again() {
    let (mut world, first) = with_settled(3);
    let with_id = |id| DataPartition { partition_id: PartitionId(id), ..first.clone() };
    (100..400).for_each(|id| world.put(with_id(id)));
    let reports: Vec<_> = (100..400).map(|id| data_report(&with_id(id), true)).collect();
    let (addr, heartbeat) = (&first.hosts[0], data_heartbeat(1000, 0, &reports));
    assert_eq!(hear_posted(&mut world, addr, heartbeat.clone()), 300);
    for id in (100..400).step_by(7) {
        world.put(DataPartition { rd_only: true, ..with_id(id) });
        assert_eq!(without_repeats(&world, addr, &heartbeat).0, [PartitionId(id)]);
        hear_posted(&mut world, addr, heartbeat.clone());
    }
}

#[test]
fn the_use_of_a_volume_follows_reports_and_replicas_that_leave() {
    let (mut world, one) = with_settled(3);
    let mut other = DataPartition { partition_id: PartitionId(8), ..one.clone() };
    world.put(other.clone());
    let hear = |world: &mut World, host: usize, used: [u64; 2]| {
        let report = |(of, used)| DataPartitionReport { used, ..data_report(of, false) };
        let reports = [(&one, used[0]), (&other, used[1])].map(report);
        world.hear_replicas(&one.hosts[host], &reports);
        world.reports.used(one.vol_id, one.media_type)
    };
    assert_eq!(hear(&mut world, 0, [u64::MAX, 5]), u64::MAX);
    assert_eq!(hear(&mut world, 0, [10, 5]), 15);
    assert_eq!(hear(&mut world, 1, [3, 7]), 17, "the larger replica counts");
    other.hosts.retain(|host| *host != one.hosts[1]);
    world.put(other.clone());
    let moment = world.moment();
    check_volume(&moment, &mut world.reports, &moment.state.volumes[&one.vol_id]);
    assert_eq!(world.reports.used(one.vol_id, one.media_type), 15);
    world.reports.forget_data_partition(&one);
    assert_eq!(world.reports.used(one.vol_id, one.media_type), 5);
}

#[test]
fn a_node_that_is_asked_later_has_as_long_to_answer() {
    let secs = Duration::from_secs;
    let reports = Reports::new(secs(100)).asked_within(secs(36));
    let at = |now| (reports.presumes(secs(now)), reports.data_liveness("a:1", secs(now)));
    assert_eq!([at(153), at(154)], [(true, Liveness::Unknown), (false, Liveness::Inactive)]);
}

#[test]
fn replicas_stay_live_when_two_heartbeats_get_the_lock_out_of_order() {
    let (mut world, volume, dp) = World::with_data_partition(3);
    let mp = world.meta_partition(&volume, 1, 0, 100);
    for secs in [3602, 3601] {
        world.now = Duration::from_secs(secs);
        world.hear_data_partitions(&[&dp]);
        world.hear_meta_partitions(&[&mp], 1);
    }
    world.pass(1);
    let view = world.view();
    let lives = [life(&view, &dp, &dp.hosts[0]), life(&view, &mp, &mp.hosts[0])];
    assert_eq!(lives, [crate::cluster::replica_life::Life::Live; 2]);
}
