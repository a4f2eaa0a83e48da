//! A drain leaves clients a partition that they know and can write to, whenever the leader changes.

use super::{node, partition, racked};
use crate::autopilot::Targets;
use crate::limits::DATA_PARTITION_SIZE_DEFAULT;
use crate::model::{Autopilot, DataPartition, Duty, Ending, Move, ReplicaDisk};
use crate::moves::MoveChange;
use crate::placement::Selectors;
use crate::schedule::queue::{self, Loads};
use crate::volumes::writes::Budgets;
use crate::wire::report::DataPartitionReport;
use crate::world::choices::for_all;
use crate::world::{World, data_report};
use std::collections::BTreeSet;

/// Clients refresh their partitions so often, seconds.
const REFRESH: u64 = 60;
/// Time between two rounds of reports, seconds.
const ROUND: u64 = 10;

/// The hosts of this partition report it.
fn hear(world: &mut World, dp: &DataPartition, more: Option<&DataPartition>, is_full: bool) {
    for host in dp.hosts.iter() {
        let report = |dp: &DataPartition| DataPartitionReport {
            used: if is_full { DATA_PARTITION_SIZE_DEFAULT } else { 0 },
            ..data_report(dp, dp.hosts[0] == *host)
        };
        world.hear_replicas(host, &Vec::from_iter([dp].into_iter().chain(more).map(report)));
    }
}

#[test]
fn a_second_move_begins_only_beside_a_partition_that_clients_can_use() {
    let (mut start, volume) = racked(&[0; 6], 0);
    let [moving, next, spare] = [(1, [0, 1, 2]), (2, [0, 1, 2]), (3, [3, 4, 5])]
        .map(|(id, nodes)| partition(&start, &volume, id, &nodes));
    [&moving, &next, &spare].into_iter().for_each(|it| start.put(it.clone()));
    let mut verdicts = BTreeSet::new();
    for_all(|choose| {
        let mut world = start.clone();
        let (is_new, is_full) = choose.one([(false, false), (true, false), (false, true)]);
        let rounds = choose.one(1..=12);
        let failover = choose.one(0..=rounds);
        // A new leader that is behind keeps waiting for the first report of a node that responds.
        let is_spare_late = choose.flag();
        if is_new {
            world.reports.assume_data_partition_created(spare.partition_id, &[], world.now);
        }
        for round in 0..rounds {
            world.pass(ROUND);
            if round == failover {
                world.new_leader();
            }
            hear(&mut world, &moving, Some(&next), false);
            if is_spare_late && round >= failover {
                world.reports.set_silent(crate::cluster::reports::Silent {
                    awaited: (3..6).map(node).collect(),
                    is_first_report_due: true,
                    ..Default::default()
                });
            } else {
                hear(&mut world, &spare, None, is_full);
            }
        }
        let mut budgets = Budgets::of(&world.view());
        budgets.take(volume.id, moving.partition_id);
        let begins = budgets.check(&world.view(), &next).is_ok();
        let case =
            format!("new {is_new}, full {is_full}, failover in round {failover} of {rounds}");
        let is_usable = !is_full && (!is_new || rounds * ROUND > REFRESH);
        assert!(is_usable || !begins, "clients have no partition left: {case}");
        let has_waited = failover == rounds || rounds - failover > 10;
        let is_sure = !is_new && !is_full && !is_spare_late && has_waited;
        assert!(begins || !is_sure, "the move waits needlessly: {case}");
        verdicts.insert(begins);
    });
    assert_eq!(verdicts.len(), 2);
}

#[test]
fn a_restart_holds_up_only_the_move_of_the_last_partition_beside_it() {
    let (mut start, volume) = racked(&[0; 3], 0);
    let mut record = Autopilot::default();
    let all = [0, 1].map(|at| partition(&start, &volume, at as u64 + 1, &[at]));
    all.iter().for_each(|it| start.put(it.clone()));
    record.healing.restart_prepared = Some(start.wall());
    start.put(record);
    for_all(|choose| {
        let (mut world, restarting) = (start.clone(), choose.one(1..=2));
        let is_other_full = restarting == 2 && choose.flag();
        hear(&mut world, &all[0], None, false);
        hear(&mut world, &all[1], None, is_other_full);
        world.reports.withdrawals.add_node(&node(restarting), world.now);
        let begins = Budgets::of(&world.view()).check(&world.view(), &all[0]).is_ok();
        assert_eq!(begins, restarting == 2, "the other is full: {is_other_full}");
    });
}

#[test]
fn a_queued_move_of_the_only_writable_partition_begins_only_as_a_repair_or_a_change_of_count() {
    use Duty::*;
    for_all(|choose| {
        let (mut world, volume) = racked(&[0; 6], 0);
        let [dp, other] =
            [(1, [0, 1, 2]), (2, [3, 4, 5])].map(|(id, on)| partition(&world, &volume, id, &on));
        let replicas = dp.hosts.iter().map(|it| ReplicaDisk::new(it, "/disk1")).collect();
        let dp = DataPartition { replicas, ..dp };
        [&dp, &other].into_iter().for_each(|it| world.put(it.clone()));
        let is_only = choose.flag();
        hear(&mut world, &dp, None, false);
        hear(&mut world, &other, None, is_only);
        let duty = choose.one([
            None,
            Some(Heal),
            Some(Replicas),
            Some(Space),
            Some(Placement),
            Some(Balance),
        ]);
        let mv = Move { duty, from: node(0), partition: dp.partition_id, ..Move::default() };
        let (mut selectors, mut loads) = (Selectors::default(), Loads::of(&world.state));
        let cluster = world.view();
        let taken = (&mut loads, &mut Targets::new(&cluster));
        let start = queue::admit(&cluster, &mut selectors, taken, &dp, &mv);
        match start {
            Ok(change) if is_only && matches!(duty, Some(Space | Placement | Balance)) => {
                assert!(matches!(change, MoveChange::Finish { ending: Ending::Cancelled, .. }));
            }
            start if is_only && duty.is_none() => assert!(start.is_err()),
            start => assert!(matches!(start, Ok(MoveChange::Begin { .. })), "{start:?}"),
        }
    });
}
