//! What clients are told before a restart or a move, and when the master may assume that they know it.

use super::{hear, node, partition, racked};
use crate::ids::PartitionId;
use crate::model::{DataPartition, Move, PartitionKind, PastMove};
use crate::moves::known_targets::known_for_secs;
use crate::volumes::steering::Detour;
use crate::volumes::volume::Facts;
use crate::volumes::writes::{Budgets, Outlook};
use crate::world::choices::for_all;
use crate::world::{World, data_heartbeat, data_report};
use std::time::Duration;

/// Clients refresh their partitions so often, seconds.
const CLIENT_REFRESH: u64 = 60;
/// And meta nodes so often.
const META_NODE_REFRESH: u64 = 120;

#[test]
fn a_restart_takes_all_its_partitions_from_clients_unless_fewer_than_three_would_remain() {
    let (mut start, volume) = racked(&[0; 5], 0);
    let all = Vec::from_iter((0..5).map(|at| partition(&start, &volume, at as u64 + 1, &[at])));
    all.iter().for_each(|it| start.put(it.clone()));
    for_all(|choose| {
        let mut world = start.clone();
        let up = Vec::from_iter(0..choose.one(4..=5));
        hear(&mut world, &all, &up);
        let (restarting, moving) = (choose.subset(0..3), choose.subset(2..4));
        let withdrawals = &mut world.reports.withdrawals;
        restarting.iter().for_each(|at| withdrawals.add_node(&node(*at), world.now));
        moving.iter().for_each(|at| withdrawals.add_partition(all[*at].partition_id, world.now));
        let offered = |world: &World| {
            let detour = Detour::of(&world.view(), &volume, &Facts::of(&world.view(), &volume));
            Vec::from_iter(up.iter().filter(|at| !detour.bypasses(&all[**at])))
        };

        let staying = Vec::from_iter(up.iter().filter(|it| !moving.contains(it)));
        let safe = Vec::from_iter(staying.iter().copied().filter(|it| !restarting.contains(it)));
        let case = format!("up {up:?}, restarting {restarting:?}, moving {moving:?}");
        assert_eq!(offered(&world), if safe.len() < 3 { staying } else { safe }, "{case}");

        // Neither the restarts nor the moves happen.
        let later = world.now + Duration::from_secs(600);
        let changed = world.reports.expire_withdrawals(&world.state, later);
        assert_eq!(changed.is_empty(), restarting.is_empty() && moving.is_empty(), "{case}");
        assert_eq!(offered(&world).len(), up.len(), "{case}");
    });
}

#[test]
fn a_withdrawal_counts_only_after_clients_have_seen_it_without_a_break() {
    let (start, _, DataPartition { partition_id: id, .. }) = World::with_data_partition(3);
    for_all(|choose| {
        let mut world = start.clone();
        // Seconds for which every view has lacked it.
        let (mut without_node, mut without_partition) = (0, 0);
        let pauses = choose.list(4, &[(20, 1), (20, 3), (40, 1), (400, 1)]);
        for secs in pauses.iter().flat_map(|(secs, times)| vec![*secs; *times]) {
            world.reports.withdrawals.add_node(&node(0), world.now);
            world.reports.withdrawals.add_partition(id, world.now);
            world.pass(secs);
            world.reports.expire_withdrawals(&world.state, world.now);
            let it = &world.reports.withdrawals;
            assert!(secs > 20 || (it.has_node(&node(0)) && it.has_partition(id)), "{pauses:?}");
            without_node = if it.has_node(&node(0)) { without_node + secs } else { 0 };
            without_partition = if it.has_partition(id) { without_partition + secs } else { 0 };

            let may_be_unknown = (1..=CLIENT_REFRESH).contains(&without_node);
            assert_eq!(it.is_news(&node(0), world.now), may_be_unknown, "{pauses:?}");
            // A client needs two refreshes to drop half of its partitions.
            let is_dropped = without_partition > 2 * CLIENT_REFRESH;
            assert_eq!(it.chosen_for(id, world.now).is_zero(), is_dropped, "{pauses:?}");
        }
    });
}

#[test]
fn a_replica_waits_only_for_a_node_that_some_view_may_still_name() {
    for_all(|choose| {
        let mut world = World::new();
        let kind = choose.one([PartitionKind::Data, PartitionKind::Meta]);
        let partition = PartitionId(choose.one(1..=2));
        let last = Move { from: node(choose.one(0..2)), ..Move::default() };
        let was_host = (kind, partition.0, &last.from) == (PartitionKind::Data, 1, &node(0));
        world.put(PastMove { kind, partition, ended: world.wall(), last, ..PastMove::default() });
        let from = node(choose.one(0..2));
        let mut mv =
            Move { partition: PartitionId(1), from, since: world.wall(), ..Move::default() };
        mv.to.addr = node(0);
        let passed = choose.one([0, 50, META_NODE_REFRESH]);
        world.pass(passed);

        let wait = known_for_secs(&world.view(), &mv);
        if was_host || mv.from == mv.to.addr {
            assert!(passed + wait > META_NODE_REFRESH, "{wait} s after {passed} s");
            world.pass(wait);
        }
        assert_eq!(known_for_secs(&world.view(), &mv), 0, "{kind:?} {partition} {}", mv.from);
    });
}

#[test]
fn after_a_restart_clients_need_a_refresh_from_when_a_replica_is_loaded() {
    let (mut start, volume) = racked(&[0], 0);
    let all = [1, 2, 3].map(|id| partition(&start, &volume, id, &[0]));
    all.iter().for_each(|it| start.put(it.clone()));
    hear(&mut start, &all, &[0]);
    start.pass(100);
    for_all(|choose| {
        let mut world = start.clone();
        let loaded_at = choose.list(all.len(), &[0, 50, 100]);
        for secs in (0..=200).step_by(10) {
            let loaded = all.iter().zip(&loaded_at).filter(|(_, at)| **at <= secs);
            let reports = Vec::from_iter(loaded.clone().map(|(dp, _)| data_report(dp, true)));
            let mut heartbeat = data_heartbeat(1_000, 0, &reports);
            heartbeat.start_time = start.wall();
            world.hear_data(&node(0), heartbeat);
            for (dp, at) in loaded {
                let outlook =
                    Budgets::of(&world.view()).outlook(&world.view(), &volume, |it| it == dp);
                let is_known = matches!(outlook, Outlook::Now(_));
                assert!(!is_known || secs > at + CLIENT_REFRESH, "{secs} s: {loaded_at:?}");
                assert!(is_known || secs < 200, "never: {loaded_at:?}");
            }
            world.pass(10);
        }
    });
}
