//! Plans for a small restored cluster. The simulation has the cases that need running nodes.

use super::*;
use crate::cluster::reports::{Change, Correction, Start};
use crate::limits::INODE_MAX;
use crate::model::{DataPartition, MetaPartition, PastMove, Restored, Survey, VolumeUsers};
use crate::wire::report::{DataPartitionReport, MetaPartitionReport};
use crate::world::choices::for_all;
use crate::world::{World, data_addr, data_report, meta_addr, meta_heartbeat, meta_report};

/// A cluster with one volume that was restored. Its data partition 1 has moved from node 3 to
/// node 4 since, its meta partition 1 was split at inode 99, and data partition 9 is new.
fn world() -> World {
    let mut world = World::one_zone(4);
    let volume = world.volume(8);
    restore(&mut world);
    let mut dp = world.data_partition(&volume, 1);
    let mut mp = world.meta_partition(&volume, 1, 0, INODE_MAX);
    let peer = |world: &World, i| world.state.data_node_by_addr(&data_addr(1, i)).unwrap().peer();
    dp.peers = vec![peer(&world, 1), peer(&world, 2), peer(&world, 4)].into();
    let other = DataPartition { partition_id: PartitionId(9), ..dp.clone() };
    for (i, leads) in [(1, false), (2, false), (3, false), (4, true)] {
        let mut reports: Vec<DataPartitionReport> = Vec::new();
        if i != 3 {
            reports = vec![data_report(&dp, leads), data_report(&other, leads)];
        }
        world.hear_replicas(&data_addr(1, i), &reports);
    }
    mp.end = 99;
    let next =
        MetaPartition { partition_id: PartitionId(2), start: 100, end: INODE_MAX, ..mp.clone() };
    for i in 1..=3 {
        let reports: Vec<MetaPartitionReport> =
            vec![meta_report(&mp, i == 1, 50), meta_report(&next, i == 2, 150)];
        world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &reports));
    }
    world
}

fn restore(world: &mut World) {
    world.put(Restored::default());
    world.put(VolumeUsers { volume: "vol8".into(), ..VolumeUsers::default() });
}

fn addrs(group: &Group) -> Vec<&str> {
    group.members.iter().map(|member| member.addr.as_str()).collect()
}

#[test]
fn members_ranges_and_partitions_that_came_later_are_found() {
    let world = world();
    let plan = plan(&world.view());
    assert_eq!((plan.open.len(), plan.unknown.len()), (0, 0), "{plan:?}");
    let found: Vec<(PartitionKey, bool, (u64, u64))> = plan
        .steps
        .iter()
        .map(|step| match step {
            Step::Change { of, group } => (*of, false, group.range),
            Step::New { of, group, .. } => (*of, true, group.range),
            other => panic!("{other:?}"),
        })
        .collect();
    let (data, meta) = (PartitionKind::Data, PartitionKind::Meta);
    assert_eq!(
        found,
        [
            ((data, PartitionId(1)), false, (0, 0)),
            ((data, PartitionId(9)), true, (0, 0)),
            ((meta, PartitionId(1)), false, (0, 99)),
            ((meta, PartitionId(2)), true, (100, INODE_MAX)),
        ]
    );
    let groups = groups(&world.view());
    assert_eq!(
        addrs(&groups[&(data, PartitionId(1))]),
        [data_addr(1, 1), data_addr(1, 2), data_addr(1, 4)]
    );
}

#[test]
fn a_node_without_a_record_keeps_the_id_that_raft_groups_know() {
    let mut world = world();
    let node = world.state.data_node_by_addr(&data_addr(1, 2)).unwrap().clone();
    world.delete(&*node);
    let plan = plan(&world.view());
    assert_eq!(plan.steps[0], Step::Node { kind: PartitionKind::Data, node: node.peer() },);
    let id = former_id(&world.view(), PartitionKind::Data, &node.addr);
    assert_eq!(id, Some(node.id));
}

#[test]
fn a_range_is_not_taken_before_the_next_one_is_known() {
    let mut world = world();
    // The meta node that leads the new partition is silent.
    world.pass(30);
    let plan = plan(&world.view());
    assert!(matches!(plan.open[0], Open::Nodes(_)) && plan.steps.is_empty(), "{plan:?}");

    let volume = world.state.volume_by_name("vol8").unwrap().clone();
    let mut world = World::one_zone(4);
    world.put((*volume).clone());
    restore(&mut world);
    let mut mp = world.meta_partition(&volume, 1, 0, INODE_MAX);
    mp.end = 99;
    for i in 1..=3 {
        let report = meta_report(&mp, i == 1, 50);
        world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &[report]));
    }
    let plan = super::plan(&world.view());
    assert_eq!((plan.open, plan.steps), (vec![Open::Ranges("vol8".into())], vec![]));
}

#[test]
fn a_marked_volume_with_later_partitions_is_not_deleted() {
    let mut world = world();
    let volume = Volume::clone(world.state.volume_by_name("vol8").unwrap());
    world.put(Volume { status: crate::model::VolumeStatus::MARK_DELETE, ..volume });
    let decisions = [("vol8".to_owned(), Decision::Delete)].into();
    let plan = plan_with(&world.view(), &Orders { decisions, force: true });
    assert_eq!((plan.steps, plan.doubts["vol8"]), (vec![], Doubt::Revived));
}

#[test]
fn nothing_is_decided_before_the_nodes_have_reported_what_lost_its_record() {
    let mut world = World::one_zone(3);
    world.put(Restored::default());
    world.pass(60);
    let hear = |world: &mut World| drop(world.hear_replicas(&data_addr(1, 1), &[]));
    hear(&mut world);
    world.reports.newcomers.dropped_at = Some(world.now);
    assert!(!plan(&world.view()).is_complete(true));
    world.pass(1);
    hear(&mut world);
    assert!(plan(&world.view()).is_complete(true));
}

#[test]
fn a_partition_without_a_record_that_has_just_moved_stays_open() {
    let (mut world, of) = (World::one_zone(3), (PartitionKind::Data, PartitionId(9)));
    let volume = world.volume(8);
    world.put(Survey::default());
    world.meta_partition(&volume, 1, 0, INODE_MAX);
    let recorded = world.data_partition(&volume, 1);
    let moved = DataPartition { partition_id: of.1, ..recorded.clone() };
    let ended = world.view().wall_secs;
    world.put(PastMove { kind: of.0, partition: of.1, ended, ..PastMove::default() });
    let reports = [&recorded, &moved].map(|it| data_report(it, true));
    world.hear_replicas(&data_addr(1, 1), &reports);
    assert_eq!(plan(&world.view()).open, [Open::Leaderless("vol8".into(), vec![of])]);
}

#[test]
fn a_split_that_a_forced_adoption_has_missed_is_recorded_and_never_undone() {
    let mut world = World::one_zone(3);
    let volume = world.volume(8);
    world.put(Survey::default());
    let split = MetaPartition { end: 99, ..world.meta_partition(&volume, 1, 0, INODE_MAX) };
    let mut ends = |node, leads| -> Vec<Change> {
        let heartbeat = meta_heartbeat(64, 1, &[meta_report(&split, leads, 50)]);
        let changes = world.hear_meta(&meta_addr(1, node), heartbeat).into_iter();
        changes.filter(|it| !matches!(it, Change::MetaPartition(_))).collect()
    };
    let recorded = Correction::MetaEnd { partition: split.partition_id, end: 99 };
    assert_eq!(ends(1, true), [Change::Record(recorded)]);
    assert_eq!(ends(2, false), []);
}

#[test]
fn an_unrecorded_replica_stays_unresolved_through_a_restart_and_a_failover() {
    let mut world = World::one_zone(3);
    let volume = world.volume(8);
    world.put(Survey { has_gaps: true, ..Survey::default() });
    // The masters were lost in a split, before the first partition was told its end.
    let first = world.meta_partition(&volume, 1, 0, INODE_MAX);
    let pass = |world: &mut World, secs| {
        world.pass(secs);
        world.hear_meta(&meta_addr(1, 2), meta_heartbeat(64, 1, &[meta_report(&first, true, 50)]));
    };
    let late = MetaPartition { partition_id: PartitionId(2), start: 100, ..first.clone() };
    let (kind, addr) = (PartitionKind::Meta, meta_addr(1, 1));
    let with_replica = || meta_heartbeat(64, 1, &[meta_report(&late, true, 150)]);
    let open = |world: &World| plan(&world.view()).open;
    world.hear_meta(&addr, with_replica());

    pass(&mut world, 60);
    assert_eq!(open(&world), [Open::Nodes(vec![addr.clone()])]);
    for _ in 0..2 {
        let id = world.state.peer(kind, &addr).unwrap().id;
        let start = Start { at: world.now, heard_before: None, id };
        world.reports.newcomers.started((kind, addr.clone()), start);
        world.reports.meta_node_registered(&addr);
        world.hear_meta(&addr, meta_heartbeat(64, 1, &[]));
        assert_eq!(open(&world), [Open::Loading(vec![addr.clone()])]);
    }
    pass(&mut world, NODE_LOADS_WITHIN.as_secs());
    assert_eq!(open(&world), [Open::Nodes(vec![addr.clone()])], "it died while loading");
    assert!(plan(&world.view()).is_complete(true));

    // The node loads it, and then deletes it.
    world.hear_meta(&addr, with_replica());
    world.hear_meta(&addr, meta_heartbeat(64, 1, &[]));
    assert!(plan(&world.view()).is_complete(false));
    world.new_leader();
    assert!(!plan(&world.view()).is_complete(false));
}

#[test]
fn the_meta_replica_that_holds_least_is_taken_back_wherever_it_is_listed() {
    for newest_holds in [None, Some(0)] {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        restore(&mut world);
        let peer = |i| world.state.peer(PartitionKind::Meta, &meta_addr(1, i)).unwrap();
        let peers: Vec<Peer> = (1..=4).map(peer).collect();
        let recorded = world.meta_partition(&volume, 1, 0, INODE_MAX);
        let mp = MetaPartition { peers: peers.clone().into(), ..recorded };
        for i in 1..=4 {
            let holds = if i == 2 { newest_holds } else { Some(50) };
            let report = holds.map(|inode| meta_report(&mp, i == 1, inode));
            world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, report.as_slice()));
        }
        let steps = plan(&world.view()).steps;
        let is_newest = |it: &Step| matches!(it, Step::TakeBack { node, .. } if *node == peers[1]);
        assert!(steps.iter().any(is_newest), "{steps:?}");
    }
}

/// The first meta node has registered with another ID than its record has now.
fn renumber(world: &mut World) {
    let mut node =
        crate::model::MetaNode::clone(world.state.meta_node_by_addr(&meta_addr(1, 1)).unwrap());
    node.running_id = Some(crate::ids::NodeId(node.id.0 + 100));
    world.put(node);
}

#[test]
fn a_new_leader_still_asks_for_the_restart_of_a_renumbered_node() {
    let mut world = world();
    assert!(to_restart(&world.view()).is_none());
    renumber(&mut world);
    world.new_leader();
    let open = to_restart(&world.view());
    assert!(matches!(&open, Some(Open::Restart(all)) if *all == [meta_addr(1, 1)]), "{open:?}");
}

#[test]
fn a_running_id_that_was_imported_asks_for_no_restart() {
    let mut world = World::one_zone(1);
    renumber(&mut world);
    assert_eq!(with_wrong_id(&world.view()).count(), 0);
}

/// Its node is still loading a replica that may be the only one.
#[test]
fn adoption_waits_for_each_partition_that_a_node_has_asked_for_and_none_reports() {
    for_all(|choose| {
        let (mut world, mut asked) = (world(), choose.subset([9, 10, 11].map(PartitionId)));
        asked.iter().for_each(|id| world.reports.newcomers.has_asked_for(*id));
        asked.retain(|id| id.0 != 9);
        match &plan(&world.view()).open[..] {
            [Open::Unseen(ids)] => assert_eq!(*ids, asked),
            open => assert!(open.is_empty() && asked.is_empty(), "{open:?} for {asked:?}"),
        }
    });
}
