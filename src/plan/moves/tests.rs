//! Goal: no step removes the last healthy replica, and the records end up matching the nodes.
//! Method: the stage of `stage.rs`.

use super::allowed::{expelled_by, is_member};
use super::stage::{done, events, no, unknown, Event, Stage, Staged, ID};
use super::{Answer, Ask, MoveChange, Next, LATE_MAX, PATIENCE_SECS};
use crate::ids::{NodeId, VolumeId};
use crate::model::{
    DataPartition, DecommissionStatus, Ending, Move, PartitionStatus, Phase, ReplicaDisk,
    RestoreReplica, Task, Volume, VolumeStatus,
};
use crate::plan::cluster::Cluster;
use crate::plan::partition::Partition;
use crate::plan::world::{data_addr, data_heartbeat, data_report, World};
use crate::wire::peer::Peer;
use crate::wire::reply::Fault;
use crate::wire::report::DataPartitionReport;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::time::Duration;

fn node(i: u64) -> String {
    data_addr(1, i)
}

fn nodes(list: &[u64]) -> BTreeSet<String> {
    list.iter().map(|i| node(*i)).collect()
}

impl Staged for DataPartition {
    const NODES: u64 = 5;

    fn node(i: u64) -> String {
        node(i)
    }

    fn asked(&mut self, task: Task, _: NodeId) {
        if task == Task::Add {
            self.restore_replica = RestoreReplica::FORBIDDEN;
        }
    }

    fn hear(stage: &mut Stage<Self>, addr: &str, leads: bool) {
        let report = stage.held.contains(addr).then(|| stage.report(2, leads));
        stage.world.hear_data(addr, data_heartbeat(1000, 0, report.as_slice()));
    }

    fn created(stage: &mut Stage<Self>, addr: &str, disk: &str) {
        stage.world.reports.assume_data_replica_created(ID, addr, disk, stage.world.now);
        let reported = stage.world.reports.data_partition_mut(ID);
        reported.replica_mut(addr).expect("just made").status = PartitionStatus::RECOVERING;
    }

    fn is_member(&self, cluster: &Cluster<'_>, addr: &str, since: Duration) -> Option<bool> {
        is_member(cluster, self, addr, since)
    }

    fn expels(&self, cluster: &Cluster<'_>, addr: &str) -> Option<bool> {
        expelled_by(cluster, self, addr).map(|(_, force)| force)
    }

    /// Raft members with a complete replica: all, or all but one.
    fn assert_healthy(stage: &Stage<Self>, replicas: u8) {
        let repairs =
            |mv: &&Move| matches!(mv.phase, Phase::Joining | Phase::Creating | Phase::Repairing);
        let repairing = stage.mv.as_ref().filter(repairs).map(|mv| &mv.to.addr);
        let complete =
            |member: &&String| stage.held.contains(*member) && Some(*member) != repairing;
        let healthy = stage.members.iter().filter(complete).count();
        assert!(
            healthy >= usize::from(replicas).saturating_sub(1).max(1),
            "{healthy} healthy of {replicas}: {:?} {:?} {:?}",
            stage.members,
            stage.held,
            stage.mv
        );
    }
}

impl Stage<DataPartition> {
    /// A partition with this many replicas on the first of five nodes.
    fn new(replicas: u8) -> Self {
        let mut world = World::one_zone(5);
        let mut volume = world.volume(8);
        volume.dp_replica_num = replicas;
        world.put(volume.clone());
        let mut dp = world.data_partition(&volume, ID.0);
        dp.replicas = dp.hosts.iter().map(|host| ReplicaDisk::new(host, "/disk1")).collect();
        Self::of(world, dp, replicas)
    }

    /// The partition lacks the replica on this node.
    fn lack(mut self, missing: &str) -> Self {
        self.record.remove_host(missing);
        self.record.replicas.retain(|replica| replica.addr != missing);
        (self.members, self.held) = (self.hosts(), self.hosts());
        self
    }

    /// What a replica reports.
    fn report(&self, status: i64, leads: bool) -> DataPartitionReport {
        let members: Vec<Peer> = self.members.iter().map(|addr| self.peer(addr)).collect();
        DataPartitionReport {
            partition_status: status,
            local_peers: members.into(),
            ..data_report(&self.record, leads)
        }
    }
}

#[test]
fn a_replica_is_added_in_the_order_of_v3_5_3() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    assert!(matches!(stage.well(), Next::Ask(Ask::AddMember { via, .. }) if via == [node(1)]));
    assert_eq!(
        (stage.hosts(), stage.held.len()),
        (nodes(&[1, 2, 3, 4]), 3),
        "a host before it holds a replica"
    );
    assert!(
        matches!(stage.well(), Next::Ask(Ask::Create { on, joins_first: true }) if on == node(4))
    );
    assert!(stage.record.is_recover && stage.record.decommission_dst_addr == node(4));
    stage.finish();
    assert_eq!(
        (stage.ending, stage.record.restore_replica),
        (Some(Ending::Done), RestoreReplica::STOP)
    );
    assert_eq!(
        (stage.members.clone(), stage.held.clone(), stage.left.len()),
        (stage.hosts(), stage.hosts(), 0)
    );
}

#[test]
fn a_move_that_asks_again_shows_why_the_node_refused() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(1), &node(4));
    stage.step(unknown(), false);
    let Next::Wait(wait) = stage.next() else { panic!("it does not wait") };
    assert!(wait.why.ends_with(": lost"), "{}", wait.why);
}

/// Before that it does not know whether the replica is small enough to join first.
#[test]
fn a_new_leader_creates_a_replica_when_it_has_heard_how_much_the_others_hold() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.well();
    stage.new_leader();
    assert!(matches!(stage.next(), Next::Wait(_)));
    stage.hear();
    assert!(matches!(stage.next(), Next::Ask(Ask::Create { joins_first: true, .. })));
}

/// The steps to repair a new replica: the first gets this answer, the others follow a report each.
fn repair(used: u64, first: Answer, reports: &[(f64, bool)]) -> Vec<Next> {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    let source = DataPartitionReport { used, ..stage.report(2, true) };
    stage.world.hear_data(&node(1), data_heartbeat(1000, 0, &[source]));
    stage.well();
    stage.well();
    let mut steps = vec![stage.step(first, true)];
    for (progress, is_repairing) in reports {
        assert!(
            matches!(stage.next(), Next::Wait(_)),
            "nothing is asked twice before the node has reported"
        );
        stage.pass(6);
        let report = DataPartitionReport {
            decommission_repair_progress: *progress,
            is_repairing: *is_repairing,
            ..stage.report(0, false)
        };
        stage.world.hear_data(&node(4), data_heartbeat(1000, 0, &[report]));
        steps.push(stage.well());
    }
    steps
}

#[test]
fn a_new_replica_is_repaired_on_request_and_waits_for_no_timer_of_its_node() {
    let fetch = || Next::Ask(Ask::Repair { on: node(4), from: node(1) });
    let end = || Next::Ask(Ask::EndRepair { of: node(4) });
    let caught_up = || Next::Change(MoveChange::CaughtUp);
    assert_eq!(
        repair(12 << 20, done(), &[(0.0, true), (0.0, false)]),
        [fetch(), end(), caught_up()]
    );
    assert_eq!(
        repair(12 << 20, no(), &[(0.5, true), (0.0, true), (0.0, false)]),
        [fetch(), fetch(), end(), caught_up()]
    );
}

#[test]
fn a_large_replica_is_left_to_the_nodes_until_it_is_complete() {
    let steps = repair(2 << 30, done(), &[(0.5, true), (1.0, true), (1.0, false)]);
    assert!(
        matches!(
            steps[..],
            [
                Next::Wait(_),
                Next::Wait(_),
                Next::Ask(Ask::EndRepair { .. }),
                Next::Change(MoveChange::CaughtUp)
            ]
        ),
        "{steps:?}"
    );
}

#[test]
fn a_repair_that_may_be_under_way_is_not_asked_for_again_before_it_is_over() {
    let steps = repair(12 << 20, unknown(), &[(0.0, true); 11]);
    let asked: Vec<usize> =
        (0..steps.len()).filter(|i| matches!(steps[*i], Next::Ask(Ask::Repair { .. }))).collect();
    assert_eq!(asked, [0, 10], "six seconds each");
}

#[test]
fn a_replica_is_restored_from_its_backup_or_nothing_is_left_of_the_attempt() {
    for (answer, done) in [(done(), true), (no(), false), (unknown(), false)] {
        let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
        stage.mv.as_mut().expect("just asked for").backup_disk = "/disk2".into();
        stage.step(Answer::Done(String::new()), true);
        assert_eq!(stage.next(), Next::Ask(Ask::Restore { on: node(4), disk: "/disk2".into() }));
        stage.step(answer, done);
        stage.rest(3);
        assert_eq!(stage.record.restore_replica, RestoreReplica::STOP);
        let ending = if done { Ending::Done } else { Ending::Failed };
        assert_eq!(
            (stage.ending, stage.record.hosts.len(), stage.record.disk_on(&node(4))),
            (Some(ending), 3 + usize::from(done), done.then_some("/disk2"))
        );
    }
}

#[test]
fn where_a_replica_is_missing_the_new_one_comes_before_the_old_one_goes() {
    for (replicas, task) in [(2, Task::Relay), (3, Task::Replace)] {
        let mut stage = Stage::new(replicas).lack(&node(replicas.into())).ask_for(
            task,
            Phase::Waiting,
            &node(1),
            "",
        );
        stage.rest(replicas);
        assert_eq!((stage.ending, stage.record.decommission_retry), (Some(Ending::Done), 0));
        assert!(
            !stage.record.has_host(&node(1))
                && stage.record.hosts.len() + 1 == usize::from(replicas),
            "{:?}",
            stage.record.hosts
        );
    }
}

#[test]
fn a_refused_member_leaves_everything_as_it_was() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.step(no(), false);
    assert_eq!(
        (stage.ending, stage.hosts(), stage.left.len()),
        (Some(Ending::Failed), nodes(&[1, 2, 3]), 0)
    );
}

#[test]
fn a_lost_answer_to_a_new_member_is_taken_back_and_the_node_stays_out_for_a_while() {
    for executed in [true, false] {
        let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
        stage.step(unknown(), executed);
        stage.finish();
        assert_eq!(
            (stage.ending, stage.hosts(), stage.members.clone()),
            (Some(Ending::Failed), nodes(&[1, 2, 3]), nodes(&[1, 2, 3]))
        );
        assert_eq!(stage.left.keys().cloned().collect::<BTreeSet<_>>(), nodes(&[4]));
    }
}

#[test]
fn a_replica_that_could_not_be_created_takes_its_member_along() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.well();
    stage.step(no(), false);
    assert!(
        matches!(stage.step(no(), false), Next::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(4))
    );
    assert_eq!(stage.hosts(), nodes(&[1, 2, 3, 4]), "a host until the raft group has given it up");
    stage.world.pass(3);
    stage.finish();
    assert_eq!((stage.hosts(), stage.members.clone()), (nodes(&[1, 2, 3]), nodes(&[1, 2, 3])));
    assert_eq!(stage.record.peers.len(), 3);
}

#[test]
fn beside_a_single_replica_the_member_goes_by_force_also_where_two_are_wanted() {
    let mut stage = Stage::new(2).lack(&node(2)).ask_for(Task::Add, Phase::Joining, "", &node(3));
    stage.well();
    stage.step(no(), false);
    stage.rest(2);
    assert_eq!((stage.ending, stage.hosts()), (Some(Ending::Failed), nodes(&[1])));
}

#[test]
fn a_wall_clock_that_jumps_does_not_let_a_late_packet_make_an_orphan() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.well();
    stage.step(unknown(), false);
    stage.well();
    assert_eq!((stage.ending, stage.left.len()), (Some(Ending::Failed), 1));
    stage.clean();
    stage.world.wall_ahead = 700;
    stage.clean();
    stage.clean();
    stage.be_late();
    assert!(stage.held.contains(&node(4)), "its replica was created after all");
    stage.assert_safe(3);
    stage.rest(3);
}

#[test]
fn a_refused_deletion_leaves_everything_as_it_was() {
    let mut stage = Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(2), "");
    stage.step(no(), false);
    assert_eq!(
        (stage.ending, stage.hosts(), stage.record.offline_peer_id),
        (Some(Ending::Failed), nodes(&[1, 2, 3]), 0)
    );
}

#[test]
fn a_deletion_in_doubt_goes_on_after_a_change_of_leader() {
    for executed in [true, false] {
        let mut stage = Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(2), "");
        stage.step(unknown(), executed);
        assert!(stage.mv.is_some());
        stage.new_leader();
        assert!(matches!(stage.next(), Next::Wait(_)), "it has heard no node");
        stage.hear();
        stage.step(no(), false);
        assert!(
            stage.mv.is_some(),
            "a refusal does not tell whether the first request was executed"
        );
        stage.world.pass(3);
        stage.hear();
        stage.finish();
        assert_eq!((stage.ending, stage.hosts()), (Some(Ending::Done), nodes(&[1, 3])));
        assert!(!stage.held.contains(&node(2)));
        assert_eq!(stage.members, stage.hosts());
    }
}

#[test]
fn the_last_healthy_replica_stays() {
    for bad in [-1, 0] {
        let mut stage = Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(1), "");
        for i in [2, 3] {
            let report = DataPartitionReport { is_repairing: bad == 0, ..stage.report(bad, false) };
            stage.world.hear_data(&node(i), data_heartbeat(1000, 0, &[report]));
        }
        let next = stage.well();
        assert!(
            matches!(next, Next::Change(MoveChange::Finish { ending: Ending::Failed, .. })),
            "{next:?}"
        );
        assert_eq!(stage.hosts(), nodes(&[1, 2, 3]));
    }
}

#[test]
fn a_decommission_of_three_replicas_takes_off_first_and_of_one_adds_first() {
    let mut three = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(2), "");
    three.world.pass(6);
    three.hear();
    three.well();
    assert!(
        matches!(three.well(), Next::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(2))
    );
    three.finish();
    assert_eq!((three.ending, three.hosts()), (Some(Ending::Done), nodes(&[1, 3, 4])));

    let mut one = Stage::new(1).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    one.world.pass(6);
    one.hear();
    one.well();
    assert!(matches!(one.well(), Next::Ask(Ask::AddMember { .. })));
    one.finish();
    assert_eq!((one.ending, one.hosts()), (Some(Ending::Done), nodes(&[2])));
    assert_eq!(one.members, nodes(&[2]));
}

#[test]
fn a_raft_group_that_elects_another_leader_is_asked_again_before_the_partition_waits() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
    stage.pass(6);
    stage.hear();
    stage.well();
    stage.well();
    stage.memory.since = Some(stage.world.now);
    assert!(
        matches!(stage.next(), Next::Wait(wait) if wait.why.contains("elects")),
        "its leader has just left"
    );
    stage.pass(3);
    for _ in 0..3 {
        assert!(matches!(stage.step(no(), false), Next::Ask(Ask::AddMember { .. })));
        assert!(matches!(stage.next(), Next::Wait(_)));
        stage.pass(3);
    }
    stage.finish();
    assert_eq!(
        (stage.ending, stage.hosts(), stage.record.decommission_retry),
        (Some(Ending::Done), nodes(&[2, 3, 4]), 0)
    );
}

#[test]
fn a_decommission_begins_when_a_node_that_was_only_restarted_is_back() {
    let mut stage = Stage::new(2).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.pass(20);
    stage.world.hear_data(&node(2), data_heartbeat(1000, 0, &[stage.report(-1, false)]));
    let waits = stage.well();
    assert!(
        matches!(&waits, Next::Wait(wait) if wait.why.contains("cannot leave yet")),
        "{waits:?}"
    );
    stage.hear();
    assert!(matches!(stage.well(), Next::Begin));

    let mut late = Stage::new(2).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    late.pass(PATIENCE_SECS.unsigned_abs());
    late.world.hear_data(&node(2), data_heartbeat(1000, 0, &[late.report(-1, false)]));
    late.well();
    assert_eq!(late.record.decommission_retry, 1);
}

#[test]
fn replicas_move_also_while_their_volume_waits_for_its_deletion() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
    stage.pass(20);
    stage.hear();
    let volume = Volume::clone(&stage.world.state.volumes[&VolumeId(8)]);
    let marked = Volume { status: VolumeStatus::MARK_DELETE, forbidden: true, ..volume };
    stage.world.put(marked.clone());
    assert_eq!(stage.next(), Next::Begin);
    stage.world.put(Volume { forbidden: false, ..marked });
    assert!(matches!(stage.next(), Next::Change(MoveChange::Finish { ending: Ending::Done, .. })));
}

#[test]
fn a_cancelled_relay_of_the_only_replica_leaves_no_member_without_one() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.pass(5);
    stage.hear();
    stage.well();
    stage.step(unknown(), false);
    stage.well();
    stage.be_late();
    assert_eq!((stage.members.len(), stage.held.len(), stage.leads(&nodes(&[]))), (2, 1, None));
    stage.happen(&Event::Cancel);
    stage.rest(1);
}

#[test]
fn a_paused_repair_is_resumed_but_a_member_without_a_replica_is_taken_back() {
    for has_replica in [true, false] {
        let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Repairing, &node(4), &node(3));
        stage.record.decommission_status = DecommissionStatus::PAUSE;
        stage.save();
        if !has_replica {
            stage.held.remove(&node(3));
            stage.world.new_leader();
        }
        stage.memory.since = Some(stage.world.now);
        for _ in 0..20 {
            stage.pass(60);
            stage.hear();
        }
        let is_retracted = matches!(stage.next(), Next::Change(MoveChange::Retract { .. }));
        assert_eq!(is_retracted, !has_replica, "{:?}", stage.next());
    }
}

#[test]
fn a_cancelled_relay_keeps_the_new_replica_when_the_old_one_has_left() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Leaving, &node(2), &node(1));
    stage.hear();
    stage.happen(&Event::Cancel);
    assert!(!matches!(stage.next(), Next::Change(MoveChange::Retract { .. })));
    stage.rest(1);
}

#[test]
fn a_decommission_of_one_replica_too_many_only_takes_it_off() {
    for task in [Task::Relay, Task::Replace] {
        let mut stage = Stage::new(3);
        stage.record.replica_num = 2;
        let mut stage = stage.ask_for(task, Phase::Waiting, &node(2), "");
        stage.change(&MoveChange::Begin { to: Peer::default(), repaired_from: Default::default() });
        assert!(
            matches!(stage.well(), Next::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(2))
        );
        assert_eq!((stage.ending, stage.hosts()), (Some(Ending::Done), nodes(&[1, 3])));
        stage.rest(2);
    }
}

#[test]
fn a_member_without_a_replica_is_expelled_before_the_only_replica_gives_way() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.pass(6);
    stage.hear();
    stage.well();
    stage.step(unknown(), false);
    stage.well();
    stage.be_late();
    assert_eq!(
        stage.members,
        nodes(&[1, 2]),
        "the second node joined although it is not wanted any more"
    );
    stage.pass(400);
    for _ in 0..6 {
        stage.hear();
        stage.well();
    }
    assert_eq!(
        (stage.mv.as_ref().map(|mv| mv.phase), stage.members.len()),
        (Some(Phase::Leaving), 3)
    );
    assert!(matches!(stage.next(), Next::Wait(_)));
    stage.rest(1);
}

#[test]
fn the_next_host_repairs_the_new_replica_where_the_first_one_is_lost() {
    for phase in [Phase::Creating, Phase::Repairing] {
        let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(2), &node(4));
        stage.well();
        stage.well();
        if phase == Phase::Repairing {
            stage.well();
        }
        let lost = nodes(&[1]);
        for _ in 0..12 {
            stage.pass(6);
            stage.hear_but(&lost);
        }
        let first = MoveChange::RepairedFrom { host: node(3) };
        assert_eq!(stage.well(), Next::Change(first), "{phase:?}");
        assert_eq!(stage.record.hosts, [node(3), node(1), node(4)]);
        assert_eq!(stage.mv.as_ref().map(|mv| mv.phase), Some(phase));
    }
}

#[test]
fn a_large_replica_joins_at_once_where_the_raft_group_needs_it() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(2), &node(4));
    let hear = |stage: &mut Stage<DataPartition>, secs: u64| {
        stage.memory.since.get_or_insert(stage.world.now);
        for _ in 0..secs / 6 {
            stage.pass(6);
            for (i, status) in [(3, 2), (4, 0)] {
                let report = DataPartitionReport {
                    used: 3 << 30,
                    is_repairing: i == 4,
                    ..stage.report(status, false)
                };
                let held = stage.held.contains(&node(i));
                let reports = if held { vec![report] } else { Vec::new() };
                stage.world.hear_data(&node(i), data_heartbeat(1000, 0, &reports));
            }
        }
    };
    let report = DataPartitionReport { used: 3 << 30, ..stage.report(2, true) };
    stage.world.hear_data(&node(1), data_heartbeat(1000, 0, &[report]));
    stage.well();
    stage.well();
    assert!(matches!(stage.well(), Next::Ask(Ask::Create { joins_first: false, .. })));
    // The first host is lost, and the new one is no member before it has all data.
    hear(&mut stage, 90);
    let next = stage.well();
    assert!(matches!(next, Next::Change(MoveChange::Retract { .. })), "{next:?}");
    hear(&mut stage, LATE_MAX.as_secs() + 6);
    let next = stage.well();
    assert!(matches!(&next, Next::Ask(Ask::Delete { on, .. }) if *on == node(4)), "{next:?}");
    assert!(matches!(stage.next(), Next::Wait(_)));
    hear(&mut stage, LATE_MAX.as_secs() + 6);
    let next = stage.well();
    assert!(matches!(next, Next::Ask(Ask::Create { joins_first: true, .. })), "{next:?}");
}

#[test]
fn a_new_member_that_the_raft_group_needs_is_repaired_after_all() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(2), &node(4));
    (0..3).for_each(|_| drop(stage.well()));
    stage.happen(&Event::Cancel);
    stage.well();
    assert_eq!(stage.mv.as_ref().map(|mv| mv.phase), Some(Phase::Repairing), "2 has left");
    stage.change(&MoveChange::Retract { why: Fault::internal("given up"), doubtful: false });
    let lost = nodes(&[1]);
    let mut wait = |secs: u64| {
        for _ in 0..secs / 6 {
            stage.pass(6);
            stage.hear_but(&lost);
        }
        stage.memory.since.get_or_insert(stage.world.now);
        stage.next()
    };
    assert!(matches!(wait(60), Next::Wait(_)), "a late request may still remove it");
    let next = wait(LATE_MAX.as_secs());
    assert!(matches!(next, Next::Change(MoveChange::Created { .. })), "{next:?}");
    stage.well();
    assert_eq!(stage.mv.as_ref().map(|mv| mv.phase), Some(Phase::Repairing));
}

#[test]
fn a_large_replica_that_is_complete_after_all_stays_where_the_raft_group_needs_it() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(2), &node(4));
    (0..3).for_each(|_| drop(stage.well()));
    stage.mv.as_mut().expect("it is being repaired").joined_first = false;
    stage.change(&MoveChange::Retract { why: Fault::internal("no leader"), doubtful: false });
    stage.outwait_late_requests(&nodes(&[3]));
    let next = stage.well();
    assert!(matches!(next, Next::Change(MoveChange::Created { joined: false, .. })), "{next:?}");
    stage.outwait_late_requests(&nodes(&[3]));
    stage.well();
    assert_eq!(stage.ending, Some(Ending::Done));
}

#[test]
fn a_new_member_gives_the_majority_back_where_another_node_is_lost() {
    for (task, phase, from) in
        [(Task::Replace, Phase::Leaving, node(2)), (Task::Add, Phase::Joining, String::new())]
    {
        let mut stage = Stage::new(3).ask_for(task, phase, &from, &node(4));
        while stage.mv.as_ref().map(|mv| mv.phase) != Some(Phase::Creating) {
            stage.well();
        }
        stage.step(no(), false);
        assert_eq!(stage.mv.as_ref().map(|mv| mv.phase), Some(Phase::Retracting));
        let lost = nodes(&[3]);
        stage.step(unknown(), false);
        stage.pass(60);
        stage.hear_but(&lost);
        assert!(matches!(stage.next(), Next::Wait(_)), "the request to remove it may still come");
        for (answer, created) in [(no(), false), (unknown(), false), (done(), true)] {
            stage.memory.since.get_or_insert(stage.world.now);
            for _ in 0..=LATE_MAX.as_secs() / 10 {
                stage.pass(10);
                stage.hear_but(&lost);
            }
            let next = stage.step(answer, created);
            let is_right = matches!(&next, Next::Ask(Ask::Create { on, .. }) if *on == node(4));
            assert!(is_right, "{task:?}: {next:?}");
        }
        assert_eq!(stage.leads(&lost), Some(node(1)), "{task:?}");
    }
}

#[test]
fn a_member_that_never_joined_is_given_up_where_another_node_is_lost() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.step(unknown(), false);
    stage.outwait_late_requests(&nodes(&[3]));
    let next = stage.next();
    let is_right =
        matches!(&next, Next::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(4));
    assert!(is_right, "{next:?}");
}

#[test]
fn a_wall_clock_that_goes_back_by_an_hour_holds_no_move_up() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
    stage.world.wall_ahead -= 3_600;
    stage.pass(10);
    stage.hear();
    assert_eq!(stage.next(), Next::Begin);
}

#[test]
fn a_lost_deletion_keeps_its_node_out_until_it_is_over() {
    let mut stage = Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(2), "");
    stage.well();
    stage.step(unknown(), false);
    assert_eq!(stage.ending, Some(Ending::Done));
    for _ in 0..3 {
        stage.clean();
        stage.assert_safe(2);
    }
    stage.rest(2);
}

/// A client had cancelled the move meanwhile, so that the lost answer could not be recorded.
#[test]
fn a_lost_deletion_that_was_not_recorded_keeps_its_node_out_too() {
    let mut stage = Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(2), "");
    stage.well();
    (stage.memory.asked_at, stage.memory.in_doubt) = (Some(stage.world.now), true);
    stage.pass(10);
    stage.hear();
    stage.well();
    assert_eq!(stage.ending, Some(Ending::Done));
    assert!(stage.left[&node(2)].0.doubtful, "the first request may still be executed");
}

/// Both leaders asked for the new member. The first request was executed after the move had ended.
#[test]
fn a_member_that_a_dead_leader_asked_for_is_expelled_when_it_comes_late() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4));
    stage.die();
    stage.hear();
    stage.well();
    stage.step(no(), false);
    stage.pass(6);
    stage.hear();
    stage.well();
    assert_eq!((stage.ending, stage.record.hosts.len()), (Some(Ending::Failed), 3));
    for _ in 0..3 {
        stage.clean();
    }
    stage.be_late();
    assert!(stage.members.contains(&node(4)));
    stage.rest(3);
}

proptest! {
    /// At most one healthy replica is missing at any time, and every one is known. In the end
    /// hosts, members and replicas are the same nodes, as many as wanted.
    #[test]
    fn whatever_happens_a_decommission_loses_nothing(replicas in prop_oneof![Just(1u8), Just(2), Just(3)], events in events()) {
        let task = if replicas == 3 { Task::Replace } else { Task::Relay };
        let mut stage = Stage::new(replicas).ask_for(task, Phase::Waiting, &node(1), "");
        stage.survive(&events, replicas);
        prop_assert_eq!(stage.record.hosts.len(), usize::from(replicas), "{:?}", stage.ending);
    }

    /// The same for adding and deleting a replica on request.
    #[test]
    fn whatever_happens_a_request_for_a_replica_loses_nothing(add in any::<bool>(), restore in any::<bool>(), events in events()) {
        let mut stage = match add {
            true => Stage::new(3).ask_for(Task::Add, Phase::Joining, "", &node(4)),
            false => Stage::new(3).ask_for(Task::Remove, Phase::Leaving, &node(1), ""),
        };
        if let Some(mv) = stage.mv.as_mut().filter(|_| add && restore) {
            mv.backup_disk = "/disk2".into();
        }
        stage.survive(&events, 3);
        let wanted = match (add, stage.ending) {
            (true, Some(Ending::Done)) => 4,
            (false, Some(Ending::Done)) => 2,
            _ => 3,
        };
        prop_assert_eq!(stage.record.hosts.len(), wanted, "{:?}", stage.ending);
    }
}
