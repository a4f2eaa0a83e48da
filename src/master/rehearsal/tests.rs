//! A node of five is lost, with its replicas of ten partitions.

use super::*;
use crate::limits::GIB;
use crate::model::{
    DataPartition, Duty, DutyMode, MediaType, PartitionKey, PartitionKind, ReplicaDisk,
};
use crate::plan::autopilot::WhatIf;
use crate::plan::autopilot::capacity::Verdict;
use crate::plan::moves::drain::node::{self, NodeDecommission};
use crate::plan::waits::Obstacle;
use crate::plan::world::choices::for_all;
use crate::plan::world::{self, data_addr};
use std::collections::BTreeMap;
use std::time::Duration;

/// Each disk has 1,000 GiB. With the keys of the lost replicas.
fn cluster(used_gib: u64) -> (Snapshot, Vec<PartitionKey>) {
    let mut records = world::World::one_zone(5);
    for n in 1..=5 {
        records.edit_data_node(&data_addr(1, n), |it| it.all_disks = vec!["/d".into()].into());
    }
    let volume = records.volume(1);
    let all = records.data_partitions(&volume, 10);
    for dp in &all {
        let replicas = dp.hosts.iter().map(|it| ReplicaDisk::new(it, "/d")).collect();
        records.put(DataPartition { replicas, ..dp.clone() });
    }
    let mut it = Snapshot::of_records(records.state, world::WALL, 1_000 * GIB, 20 * GIB);
    let data = it.world.nodes.values_mut().filter(|it| it.kind == PartitionKind::Data);
    data.for_each(|it| it.disks[0].used = used_gib * GIB);
    (it, all.iter().map(|dp| (PartitionKind::Data, dp.partition_id)).collect())
}

fn rehearsed(snapshot: Snapshot, events: Vec<(u64, Event)>) -> Timeline {
    let mut engine = Engine::new(snapshot, 0);
    engine.edit_autopilot(|it| it.settings.set_mode(&[Duty::Heal], DutyMode::On));
    let schedule =
        |(secs, event)| Scheduled { at: Duration::from_secs(secs), event, text: String::new() };
    let mut has_no_end = |it: &Engine| assert!(it.now.as_secs() < 200_000, "{:?}", it.state.moves);
    rehearse_with_progress(
        &mut engine,
        &Vec::from_iter(events.into_iter().map(schedule)),
        &mut has_no_end,
    )
}

fn lose(addrs: &[&str]) -> Event {
    Event::Link(addrs.iter().map(|it| (*it).to_owned()).collect(), Link::Down)
}

#[test]
fn a_forecast_agrees_with_a_rehearsal_of_the_same_loss() {
    for used_gib in [200, 600, 920] {
        let ((mut snapshot, keys), lost) = (cluster(used_gib), data_addr(1, 1));
        let events = vec![(0, lose(&[&lost])), (0, Event::Approve(vec![lost.clone()]))];
        let timeline = rehearsed(snapshot.clone(), events);
        snapshot.world.nodes.get_mut(&lost).unwrap().link = Link::Down;
        let it = forecast(snapshot, vec![lost], || false);
        match timeline.reduced_secs {
            Some(secs) => {
                assert!(it.takes(&keys).unwrap().abs_diff(secs) <= secs / 10, "{it:?}, {secs}");
                assert_eq!(it.obstacles(&keys), BTreeMap::new());
            }
            None => assert_eq!(it.obstacles(&keys), [(Obstacle::NoTarget, 10)].into()),
        }
        assert_eq!(timeline.reduced_secs.is_none(), used_gib > 900);
    }
}

#[test]
fn a_rehearsal_continues_a_drain_within_the_room_of_heal() {
    for (used_gib, left) in [(200, 0), (820, 2), (920, 10)] {
        let (mut engine, addr) = (Engine::new(cluster(used_gib).0, 0), data_addr(1, 1));
        let request = NodeDecommission { addr: addr.clone(), ..NodeDecommission::default() };
        engine.commit(|it, txn| node::queue(txn, &request, it.cluster.wall_secs)).unwrap();
        let ends = drain_ends(engine.snapshot(), &|| false);
        assert_eq!(drain_ends(engine.snapshot(), &|| true), BTreeMap::new());
        let mut emptied_at = None;
        while engine.now < Duration::from_secs(20_000) {
            engine.step(Duration::MAX);
            if engine.state.data_partition_count_on(&addr) == 0 {
                emptied_at.get_or_insert(engine.moment().wall_secs);
            }
        }
        assert_eq!(engine.state.data_partition_count_on(&addr), left, "at {used_gib} GiB");
        match (ends[&(addr, String::new())], emptied_at) {
            (Some(end), Some(at)) => assert!((at..at + 120).contains(&end), "{end}, {at}"),
            (end, at) => assert_eq!(end, at),
        }
    }
}

/// Nodes that already have a partition's other replicas have room that does not help.
#[test]
fn the_room_verdict_agrees_with_a_rehearsal_of_the_loss() {
    let stranded = std::cell::Cell::new(0);
    for_all(|choose| {
        let ((mut snapshot, keys), lost) = (cluster(200), data_addr(1, 1));
        let used = [900].into_iter().chain((0..4).map(|_| choose.one([200, 890])));
        let used = Vec::from_iter(used);
        for (n, used) in (1..).zip(&used) {
            snapshot.world.nodes.get_mut(&data_addr(1, n)).unwrap().disks[0].used = used * GIB;
        }
        let engine = Engine::new(snapshot.clone(), 0);
        let verdict = Verdict::all(&engine.moment().view(&engine.live.reports)).remove(0);
        snapshot.world.nodes.get_mut(&lost).unwrap().link = Link::Down;
        let stuck = forecast(snapshot, vec![lost], || false).obstacles(&keys);
        if verdict.lacks_bytes == 0 {
            assert_eq!(verdict.stranded, stuck.values().sum::<usize>(), "{used:?}");
        }
        assert!(stuck.is_empty() || !verdict.can_heal(), "{used:?}");
        stranded.set(stranded.get() + verdict.stranded);
    });
    assert!(stranded.get() > 0);
}

#[test]
fn a_plan_shows_the_loss_of_nodes_with_and_without_new_ones() {
    for (add, moves, blocked) in [(0, 0, vec![(Obstacle::NoTarget, 10)]), (3, 10, vec![])] {
        let without = vec![data_addr(1, 1)];
        let what_if = WhatIf { duties: vec![Duty::Heal], without, add, ..WhatIf::default() };
        let heal = &plan(cluster(920).0, &what_if, || false).duties[&Duty::Heal];
        assert_eq!((heal.next.len(), &heal.blocked), (moves, &blocked));
    }
}

#[test]
fn a_plan_adds_nodes_only_to_the_zone_that_was_named() {
    let mut records = world::World::one_zone(3);
    records.zone("other", MediaType::SSD, 2, 3, 0);
    let snapshot = Snapshot::of_records(records.state, world::WALL, 1_000 * GIB, 20 * GIB);
    for_all(|choose| {
        let add = choose.one([2, 4]);
        let (zone, added) =
            choose.one([("default", [add, 0]), ("other", [0, add]), ("", [add / 2; 2])]);
        let what_if = WhatIf { add, zone: zone.into(), ..WhatIf::default() };
        let after = plan(snapshot.clone(), &what_if, || false).after;
        assert_eq!(Vec::from_iter(after.iter().map(|it| it.nodes - 3)), added, "{what_if:?}");
    });
}

#[test]
fn a_truncated_forecast_states_no_time() {
    let ((mut snapshot, keys), lost) = (cluster(200), data_addr(1, 1));
    snapshot.world.nodes.get_mut(&lost).unwrap().link = Link::Down;
    let steps = std::cell::Cell::new(0);
    let it = forecast(snapshot, vec![lost], || steps.replace(steps.get() + 1) > 3);
    assert_eq!(it.takes(&keys), None);
}

#[test]
fn nothing_is_healed_while_the_masters_have_no_quorum() {
    let ((mut snapshot, _), node) = (cluster(200), data_addr(1, 1));
    let voter = |addr: &str| Voter { addr: addr.into(), machine: String::new(), is_up: true };
    snapshot.world.masters = ["a", "b", "c"].map(voter).into();
    let play = |masters: &[&str], later: Option<Event>| {
        let first = [(0, lose(&[&node])), (0, lose(masters))];
        let it = rehearsed(
            snapshot.clone(),
            first.into_iter().chain(later.map(|it| (3_600, it))).collect(),
        );
        (it.unavailable_secs, it.replicas_copied)
    };
    assert_eq!(play(&["a"], None), (Some(0), 10));
    assert_eq!(play(&["a", "b"], Some(Event::Approve(vec![node.clone()]))), (None, 0));
    assert_eq!(play(&["a", "b"], Some(Event::Link(vec!["b".into()], Link::Up))), (Some(3_600), 10));
}

#[test]
fn a_saved_copy_is_read_packed_or_unpacked_and_no_other_file_is() {
    use std::io::{Read, Write};
    let (packed, mut plain) = (cluster(200).0.write(), Vec::new());
    flate2::read::GzDecoder::new(&packed[..]).read_to_end(&mut plain).unwrap();
    for file in [&packed, &plain] {
        assert_eq!(Snapshot::read(file).unwrap().state.data_partitions.len(), 10);
    }
    let mut zeros = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    zeros.write_all(&[0; 4_096]).unwrap();
    let refusal = Snapshot::read(&zeros.finish().unwrap()).err().unwrap();
    assert_eq!(refusal.to_string(), "not a saved copy of a cluster");
}
