//! Decommissions: requests beside other moves and broken disks, their backups, and the status of their drain.

use super::{node, partition, racked};
use crate::model::{
    DecommissionDisk, DecommissionStatus, DecommissionType, Duty, Move, Phase, Task,
};
use crate::moves::MoveChange;
use crate::moves::disks::{Tally, standing};
use crate::moves::mark::{DecommissionRequest, Verdict, judge};
use crate::moves::movable::{Stamp, apply_change};
use crate::wire::report::DataPartitionReport;
use crate::world::choices::for_all;
use crate::world::{World, data_report};

/// A drain counts such a move as its own, and would otherwise end with the replica still there.
#[test]
fn a_request_joins_only_a_move_that_replaces_the_same_replica() {
    let (world, _, dp) = World::with_data_partition(4);
    for_all(|choose| {
        let task = choose.one([Task::Add, Task::Remove, Task::Replace, Task::Relay]);
        let (leaving, requested) = (choose.one(0..4), choose.one(0..4));
        let mv = Move { task, from: node(leaving), ..Move::default() };
        let request = DecommissionRequest { from: node(requested), ..Default::default() };
        let is_served = leaving == requested && matches!(task, Task::Replace | Task::Relay);
        let is_right = match judge(&world.view(), &dp, Some(&mv), &request) {
            Verdict::Performing { same_source: true, .. } => is_served,
            Verdict::Performing { .. } => !is_served && dp.has_host(&request.from),
            Verdict::Refuse(_) => !is_served && !dp.has_host(&request.from),
            _ => false,
        };
        assert!(is_right, "{requested} beside {task:?} of {leaving}");
    });
}

#[test]
fn force_takes_no_working_replica_while_a_broken_one_stays() {
    let (start, volume) = racked(&[0; 3], 0);
    for_all(|choose| {
        let mut world = start.clone();
        let hosts = Vec::from_iter(0..choose.one(2..=3));
        let dp = partition(&world, &volume, 1, &hosts);
        world.put(dp.clone());
        let broken = choose.subset(hosts.clone());
        let has_quorum = broken.len() * 2 < hosts.len();
        let leader = hosts.iter().find(|it| has_quorum && !broken.contains(it));
        for _ in 0..2 {
            world.pass(3_600);
            for at in &hosts {
                let report = DataPartitionReport {
                    trigger_disk_error: broken.contains(at),
                    ..data_report(&dp, leader == Some(at))
                };
                world.hear_replicas(&node(*at), &[report]);
            }
        }
        let is_broken = |addr: &str| broken.iter().any(|it| node(*it) == addr);
        for_all(|choose| {
            let kind = choose.one([DecommissionType::MANUAL, DecommissionType::AUTO]);
            let is_manual = kind == DecommissionType::MANUAL;
            let request = DecommissionRequest {
                from: node(*choose.one(&hosts)),
                raft_force: is_manual && choose.flag(),
                weight: 2,
                kind,
                ..Default::default()
            };
            let verdict = judge(&world.view(), &dp, None, &request);
            let case = format!("{broken:?} of {hosts:?} broken: {verdict:?} for {request:?}");
            let Verdict::Mark { from, raft_force, weight, carried } = verdict else {
                let is_repair = is_broken(&request.from) && (has_quorum || request.raft_force);
                let is_easy = broken.len() == 1 && (is_repair || !is_manual);
                return assert!(!broken.is_empty() && !is_easy, "{case}");
            };
            assert!(broken.len() < hosts.len(), "no source: {case}");
            assert!(!raft_force || broken.is_empty() || is_broken(&from), "{case}");
            assert_eq!(carried.is_some(), from != request.from, "{case}");
            if is_manual || broken.is_empty() {
                let requested = (request.from, request.raft_force, request.weight);
                assert_eq!((from, raft_force, weight), requested, "{case}");
            } else {
                assert!(broken.len() == 1 && is_broken(&from) && weight > request.weight, "{case}");
                assert_eq!(raft_force, !has_quorum, "{case}");
            }
        });
    });
}

#[test]
fn a_disk_drain_fails_exactly_if_a_move_has_failed_and_none_still_runs() {
    use DecommissionStatus as Status;
    let (start, volume) = racked(&[0], 0);
    let drain = DecommissionDisk {
        src_addr: node(0),
        decommission_status: Status::RUNNING,
        ..Default::default()
    };
    for_all(|choose| {
        let (mut world, left) = (start.clone(), choose.one(0..=3));
        let moves = choose.list(left, &[Status::RUNNING, Status::PAUSE, Status::FAIL]);
        for (id, status) in (1..).zip(&moves) {
            let mut dp = partition(&world, &volume, id, &[0]);
            dp.decommission_src_addr = node(0).into();
            dp.decommission_status = *status;
            world.put(dp);
        }
        let status = standing(&Tally::of(&world.state), &drain);
        let has_failed = moves.contains(&Status::FAIL) && !moves.contains(&Status::RUNNING);
        assert_eq!(status == Status::FAIL, has_failed, "{moves:?}");
        assert_eq!(status == Status::SUCCESS, moves.is_empty(), "{moves:?}");
    });
}

#[test]
fn a_replica_that_force_or_healing_removes_before_any_copy_becomes_a_backup() {
    let (_, _, dp) = World::with_data_partition(4);
    let stamp = Stamp {
        secs: 0,
        text: String::new(),
        term: Default::default(),
        in_doubt: false,
        wanted: 3,
    };
    for_all(|choose| {
        let (raft_force, duty) = (choose.flag(), choose.one([None, Some(Duty::Heal)]));
        let (task, phase) = (choose.one([Task::Replace, Task::Remove]), Phase::Leaving);
        let mut mv = Move { task, phase, from: node(0), raft_force, duty, ..Move::default() };
        let effect = apply_change(&MoveChange::Left, &mut mv, Some(&mut dp.clone()), &stamp);
        assert_eq!(effect.left.unwrap().force, raft_force || duty.is_some(), "{mv:?}");
    });
}
