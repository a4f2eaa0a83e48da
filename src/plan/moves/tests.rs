//! Goal: no step removes the last healthy replica, and the records end up matching the nodes.
//! Method: the stage of `stage.rs`.

use super::allowed::{expelled_by, is_member};
use super::stage::{Event, ID, Stage, Staged, assert_step, done, events, flawed, no, unknown};
use super::{Action, Answer, Ask, MoveChange, PATIENCE_SECS};
use crate::cluster::Cluster;
use crate::cluster::partition::Partition;
use crate::ids::{NodeId, VolumeId};
use crate::model::{
    Actor, DataPartition, Ending, PartitionStatus, Phase, ReplicaDisk, RestoreReplica, Task,
    Volume, VolumeStatus,
};
use crate::wire::peer::Peer;
use crate::wire::report::DataPartitionReport;
use crate::world::{World, data_addr, data_report};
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
        stage.world.hear_replicas(addr, report.as_slice());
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
        let repairing = stage.mv.as_ref().and_then(|mv| mv.unverified());
        let complete =
            |member: &&String| stage.held.contains(*member) && Some(member.as_str()) != repairing;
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

    /// A decommission of the second host, which has gone well up to this phase.
    fn moved_up_to(phase: Phase) -> Self {
        let mut stage = Self::new(3).ask_for(Task::Replace, Phase::Waiting, &node(2), "");
        stage.pass(6);
        stage.go_well_until(phase);
        stage.memory.since = Some(stage.world.now);
        stage
    }

    /// Compares the replica that is to leave with those that stay.
    fn compare(&mut self) {
        assert_step!(self.well(), Action::Ask(Ask::Verify { .. }));
    }

    /// These nodes have been down for so many seconds.
    fn lose(&mut self, lost: &[u64], secs: u64) {
        for _ in 0..secs / 6 {
            self.pass(6);
            self.hear_but(&nodes(lost));
        }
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
    let mut stage = Stage::new(3).adding(4);
    assert_step!(stage.well(), Action::Ask(Ask::AddMember { via, .. }) if via == [node(1)]);
    assert_eq!(
        (stage.hosts(), stage.held.len()),
        (nodes(&[1, 2, 3, 4]), 3),
        "a host before it holds a replica"
    );
    assert_step!(stage.well(), Action::Ask(Ask::Create { on }) if on == node(4));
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
    let mut stage = Stage::moved_up_to(Phase::Leaving);
    stage.step(unknown(), false);
    let Action::Wait(reason, _) = stage.next() else { panic!("it does not wait") };
    assert!(reason.to_string().ends_with(": lost"), "{}", reason);
}

#[test]
fn a_replica_is_restored_from_its_backup_or_nothing_is_left_of_the_attempt() {
    for (answer, done) in [(done(), true), (no(), false), (unknown(), false)] {
        let mut stage = Stage::new(3).adding(4);
        stage.mv.as_mut().expect("just asked for").backup_disk = "/disk2".into();
        stage.step(Answer::Done(String::new()), true);
        assert_eq!(stage.next(), Action::Ask(Ask::Restore { on: node(4), disk: "/disk2".into() }));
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
        let lacking = Stage::new(replicas).lack(&node(replicas.into()));
        let mut stage = lacking.ask_for(task, Phase::Waiting, &node(1), "");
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
    let mut stage = Stage::new(3).adding(4);
    stage.step(no(), false);
    stage.assert_ended(Ending::Failed, &[1, 2, 3]);
    assert_eq!(stage.left.len(), 0);
}

#[test]
fn a_lost_answer_to_a_new_member_is_taken_back_and_the_node_stays_out_for_a_while() {
    for executed in [true, false] {
        let mut stage = Stage::new(3).adding(4);
        stage.step(unknown(), executed);
        stage.finish();
        stage.assert_ended(Ending::Failed, &[1, 2, 3]);
        assert_eq!(stage.members, nodes(&[1, 2, 3]));
        assert_eq!(stage.left.keys().cloned().collect::<BTreeSet<_>>(), nodes(&[4]));
    }
}

#[test]
fn a_replica_that_could_not_be_created_takes_its_member_along() {
    let mut stage = Stage::new(3).adding(4);
    stage.well();
    stage.step(no(), false);
    assert!(
        matches!(stage.step(no(), false), Action::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(4))
    );
    assert_eq!(stage.hosts(), nodes(&[1, 2, 3, 4]), "a host until the raft group has given it up");
    stage.world.pass(3);
    stage.finish();
    assert_eq!((stage.hosts(), stage.members.clone()), (nodes(&[1, 2, 3]), nodes(&[1, 2, 3])));
    assert_eq!(stage.record.peers.len(), 3);
}

#[test]
fn beside_a_single_replica_the_member_goes_by_force_also_where_two_are_wanted() {
    let mut stage = Stage::new(2).lack(&node(2)).adding(3);
    stage.well();
    stage.step(no(), false);
    stage.rest(2);
    stage.assert_ended(Ending::Failed, &[1]);
}

#[test]
fn a_wall_clock_that_jumps_does_not_let_a_late_packet_make_an_orphan() {
    let mut stage = Stage::new(3).adding(4);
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
    let mut stage = Stage::new(3).removing(2);
    stage.compare();
    stage.step(no(), false);
    stage.assert_ended(Ending::Failed, &[1, 2, 3]);
    assert_eq!(stage.record.offline_peer_id, 0);
}

#[test]
fn a_deletion_in_doubt_goes_on_after_a_change_of_leader() {
    for executed in [true, false] {
        let mut stage = Stage::new(3).removing(2);
        stage.step(unknown(), executed);
        assert!(stage.mv.is_some());
        stage.new_leader();
        assert!(matches!(stage.next(), Action::Wait(..)), "it has heard no node");
        stage.hear();
        stage.step(no(), false);
        assert!(
            stage.mv.is_some(),
            "a refusal does not tell whether the first request was executed"
        );
        stage.world.pass(3);
        stage.hear();
        stage.finish();
        stage.assert_ended(Ending::Done, &[1, 3]);
        assert!(!stage.held.contains(&node(2)));
        assert_eq!(stage.members, stage.hosts());
    }
}

#[test]
fn the_last_healthy_replica_stays() {
    for bad in [-1, 0] {
        let mut stage = Stage::new(3).removing(1);
        for i in [2, 3] {
            let report = DataPartitionReport { is_repairing: bad == 0, ..stage.report(bad, false) };
            stage.world.hear_replicas(&node(i), &[report]);
        }
        assert_step!(
            stage.well(),
            Action::Change(MoveChange::Finish { ending: Ending::Failed, .. })
        );
        assert_eq!(stage.hosts(), nodes(&[1, 2, 3]));
    }
}

#[test]
fn a_raft_group_that_elects_another_leader_is_asked_again_before_the_partition_waits() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Leaving, &node(1), &node(4));
    stage.hear_after(6);
    // It leaves first only because a request for that may be under way.
    stage.memory.in_doubt = true;
    stage.well();
    stage.memory.since = Some(stage.world.now);
    assert!(
        matches!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("electing")),
        "its leader has just left"
    );
    stage.pass(3);
    for _ in 0..3 {
        assert_step!(stage.step(no(), false), Action::Ask(Ask::AddMember { .. }));
        assert_step!(stage.next(), Action::Wait(..));
        stage.pass(3);
    }
    stage.finish();
    stage.assert_ended(Ending::Done, &[2, 3, 4]);
    assert_eq!(stage.record.decommission_retry, 0);
}

#[test]
fn a_decommission_begins_when_a_node_that_was_only_restarted_is_back() {
    let mut stage = Stage::new(2).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.pass(20);
    stage.world.hear_replicas(&node(2), &[stage.report(-1, false)]);
    assert_step!(stage.well(), Action::Wait(reason, _) if reason.to_string().contains("unless it is back"));
    stage.hear();
    assert_step!(stage.well(), Action::Begin);

    for overdue in [0, 1, 100] {
        let mut late = Stage::new(2).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
        late.pass(PATIENCE_SECS.unsigned_abs() + overdue);
        late.world.hear_replicas(&node(2), &[late.report(-1, false)]);
        late.well();
        assert_eq!(late.record.decommission_retry, 1, "{overdue} s overdue");
    }
}

#[test]
fn replicas_move_also_while_their_volume_waits_for_its_deletion() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
    stage.hear_after(20);
    let volume = Volume::clone(&stage.world.state.volumes[&VolumeId(8)]);
    let marked = Volume { status: VolumeStatus::MARK_DELETE, forbidden: true, ..volume };
    stage.world.put(marked.clone());
    assert_eq!(stage.next(), Action::Begin);
    stage.world.put(Volume { forbidden: false, ..marked });
    assert_step!(stage.next(), Action::Change(MoveChange::Finish { ending: Ending::Done, .. }));
}

#[test]
fn a_cancelled_relay_of_the_only_replica_leaves_no_member_without_one() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.hear_after(5);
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
        stage.mv = stage.mv.as_ref().map(|it| it.with_pause(true));
        stage.save();
        if !has_replica {
            stage.held.remove(&node(3));
            stage.world.new_leader();
        }
        stage.memory.since = Some(stage.world.now);
        for _ in 0..20 {
            stage.hear_after(60);
        }
        let is_retracted = matches!(stage.next(), Action::Change(MoveChange::Reject { .. }));
        assert_eq!(is_retracted, !has_replica, "{:?}", stage.next());
    }
}

#[test]
fn a_cancelled_relay_keeps_the_new_replica_when_the_old_one_has_left() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Leaving, &node(2), &node(1));
    stage.hear();
    stage.happen(&Event::Cancel);
    assert!(!matches!(stage.next(), Action::Change(MoveChange::Retract { .. })));
    stage.rest(1);
}

#[test]
fn a_move_back_to_its_own_node_does_not_take_the_new_replica_for_the_old_one() {
    for (actor, cancelled) in [(Actor::default(), true), (Actor::GoMaster, false)] {
        let own = node(3);
        let mut stage = Stage::new(3).lack(&own).ask_for(Task::Replace, Phase::Joining, &own, &own);
        stage.mv.iter_mut().for_each(|it| (it.actor, it.cancelled) = (actor.clone(), cancelled));
        stage.hear_after(6);
        assert_step!(stage.well(), Action::Ask(Ask::AddMember { .. }));
        assert_eq!(stage.next(), Action::Ask(Ask::Create { on: own }), "{actor}");
    }
}

#[test]
fn a_cancelled_move_of_a_go_master_goes_on_if_the_old_replica_was_expelled() {
    for is_expelled in [false, true] {
        let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(3), "");
        stage.mv.iter_mut().for_each(|it| it.actor = Actor::GoMaster);
        stage.members.retain(|it| !is_expelled || *it != node(3));
        stage.hear();
        stage.happen(&Event::Cancel);
        stage.finish();
        assert_eq!(stage.record.has_host(&node(3)), !is_expelled);
        assert_eq!(stage.members, BTreeSet::from_iter(stage.record.hosts.iter().cloned()));
    }
}

#[test]
fn a_move_of_a_go_master_neither_ends_nor_begins_without_a_raft_leader() {
    for (replicas, is_cancelled) in [(2, true), (3, true), (3, false)] {
        let mut stage = Stage::new(replicas).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
        for mv in stage.mv.iter_mut() {
            (mv.actor, mv.cancelled) = (Actor::GoMaster, is_cancelled);
        }
        stage.pass(1_000);
        stage.hear_but(&nodes(&[2, 3]));
        assert_step!(stage.next(), Action::Wait(..));
    }
}

#[test]
fn a_restarting_host_costs_a_long_queued_move_no_attempt() {
    let mut stage = Stage::new(3).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.hear_after(1_000);
    stage.pass(40);
    stage.hear_but(&nodes(&[2]));
    assert_step!(stage.next(), Action::Wait(..));
    stage.pass(40);
    stage.hear_but(&nodes(&[2]));
    assert_step!(stage.next(), Action::Change(MoveChange::Later { .. }));
}

#[test]
fn a_decommission_of_one_replica_too_many_only_takes_it_off() {
    for task in [Task::Relay, Task::Replace] {
        let mut stage = Stage::new(3);
        stage.record.replica_num = 2;
        let mut stage = stage.ask_for(task, Phase::Waiting, &node(2), "");
        stage.change(&MoveChange::Begin {
            to: Peer::default(),
            repaired_from: Default::default(),
            old_first: true,
        });
        stage.compare();
        let next = stage.well();
        assert_step!(next, Action::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(2));
        stage.assert_ended(Ending::Done, &[1, 3]);
        stage.rest(2);
    }
}

#[test]
fn a_member_without_a_replica_is_expelled_before_the_only_replica_gives_way() {
    let mut stage = Stage::new(1).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    stage.hear_after(6);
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
    stage.hear_after(131);
    stage.well();
    assert_eq!((stage.phase(), stage.members.len()), (Some(Phase::Leaving), 3));
    assert_step!(stage.next(), Action::Wait(..));
    stage.rest(1);
}

#[test]
fn a_member_that_never_joined_is_given_up_where_another_node_is_lost() {
    let mut stage = Stage::new(3).adding(4);
    stage.step(unknown(), false);
    stage.outwait_late_requests(&nodes(&[3]));
    assert_step!(stage.next(), Action::Ask(Ask::Forget { peer, .. }) if peer.addr == node(4));
}

#[test]
fn a_node_that_one_replica_still_lists_is_not_forced_out_by_a_joining_move() {
    for (listed, is_stale) in [(4, true), (4, false), (5, true), (5, false)] {
        let mut stage = Stage::new(3).adding(4);
        stage.memory.since = Some(stage.world.now);
        let disagree = |stage: &mut Stage<DataPartition>| {
            stage.hear();
            stage.members.insert(node(listed));
            DataPartition::hear(stage, &node(2), false);
            stage.members.remove(&node(listed));
        };
        disagree(&mut stage);
        assert_step!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("disagree"));
        stage.hear_after(30);
        if !is_stale {
            disagree(&mut stage);
        }
        match (listed, is_stale, stage.next()) {
            (_, true, Action::Ask(Ask::AddMember { .. }))
            | (4, false, Action::Change(MoveChange::Retract { doubtful: true, .. }))
            | (5, false, Action::Change(MoveChange::Finish { ending: Ending::Failed, .. })) => {}
            wrong => panic!("{wrong:?}"),
        }
    }
}

#[test]
fn a_wall_clock_that_goes_back_by_an_hour_holds_no_move_up() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(1), "");
    stage.world.wall_ahead -= 3_600;
    stage.hear_after(10);
    assert_eq!(stage.next(), Action::Begin);
}

#[test]
fn a_lost_deletion_keeps_its_node_out_until_it_is_over() {
    let mut stage = Stage::new(3).removing(2);
    stage.compare();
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
    let mut stage = Stage::new(3).removing(2);
    stage.compare();
    stage.well();
    (stage.memory.asked_at, stage.memory.in_doubt) = (Some(stage.world.now), true);
    stage.hear_after(10);
    stage.well();
    assert_eq!(stage.ending, Some(Ending::Done));
    assert!(stage.left[&node(2)].0.doubtful, "the first request may still be executed");
}

/// Both leaders asked for the new member. The first request was executed after the move had ended.
#[test]
fn a_member_that_a_dead_leader_asked_for_is_expelled_when_it_comes_late() {
    let mut stage = Stage::new(3).adding(4);
    stage.die();
    stage.hear();
    stage.well();
    stage.step(no(), false);
    stage.hear_after(6);
    stage.well();
    assert_eq!((stage.ending, stage.record.hosts.len()), (Some(Ending::Failed), 3));
    for _ in 0..3 {
        stage.clean();
    }
    stage.be_late();
    assert!(stage.members.contains(&node(4)));
    stage.rest(3);
}

#[test]
fn the_old_replica_leaves_when_the_new_one_is_verified() {
    for (replicas, task) in [(3, Task::Replace), (2, Task::Relay), (1, Task::Relay)] {
        let mut stage = Stage::new(replicas).ask_for(task, Phase::Waiting, &node(1), "");
        let mut phases = Vec::new();
        while let Some(phase) = stage.phase() {
            assert!(stage.members.contains(&node(1)), "{replicas}: {phase:?}");
            phases.push(phase);
            stage.hear_after(6);
            stage.well();
        }
        phases.dedup();
        use Phase::*;
        assert_eq!(
            phases,
            [Waiting, Joining, Creating, Priming, Repairing, Verifying, Electing, Leaving]
        );
        assert_eq!(
            (stage.ending, stage.members.len()),
            (Some(Ending::Done), usize::from(replicas))
        );
    }
}

#[test]
fn a_dead_replica_leaves_first_once_its_node_has_had_the_time_to_restart() {
    let mut stage = Stage::new(3).ask_for(Task::Replace, Phase::Waiting, &node(2), "");
    stage.lose(&[2], 54);
    assert_step!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("unless it is back"));
    stage.lose(&[2], 12);
    stage.well();
    assert_step!(stage.well(), Action::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(2));
}

#[test]
fn a_host_that_dies_during_the_copy_gets_the_silent_member_dropped_by_force() {
    for phase in [Phase::Priming, Phase::Repairing] {
        let mut stage = Stage::moved_up_to(phase);
        stage.lose(&[1], 24);
        stage.well();
        let peer = stage.peer(&node(4));
        assert_eq!(stage.well(), Action::Ask(Ask::Forget { via: vec![node(2), node(3)], peer }));
        assert_eq!((stage.phase(), stage.hosts()), (Some(Phase::Waiting), nodes(&[1, 2, 3])));
        assert!(stage.mv.as_ref().unwrap().attempts[0].error.contains("is down"));
    }
}

#[test]
fn a_move_whose_old_replica_dies_during_the_copy_is_retried_soon() {
    let mut stage = Stage::moved_up_to(Phase::Repairing);
    stage.lose(&[2], 24);
    stage.well();
    assert_step!(stage.well(), Action::Ask(Ask::Forget { .. }));
    assert_eq!(stage.phase(), Some(Phase::Waiting));
    stage.lose(&[2], 6);
    assert_step!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("in 24 s"));
}

#[test]
fn a_rollback_is_forced_only_while_most_old_hosts_are_live() {
    let mut stage = Stage::moved_up_to(Phase::Verifying);
    stage.hear();
    stage.step(flawed(), true);
    assert_eq!(stage.phase(), Some(Phase::Retracting));
    stage.lose(&[1, 3], 24);
    assert_step!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("without a quorum"));
    stage.lose(&[1], 24);
    let peer = stage.peer(&node(4));
    assert_eq!(stage.next(), Action::Ask(Ask::Forget { via: vec![node(2), node(3)], peer }));
}

#[test]
fn a_forced_removal_of_the_leader_asks_the_hosts_that_stay() {
    for (force, via) in [(true, vec![node(2), node(3)]), (false, vec![node(1)])] {
        let mut stage = Stage::new(3).removing(1);
        stage.mv.as_mut().expect("just asked for").raft_force = force;
        stage.hear();
        if !force {
            stage.compare();
        }
        assert_step!(stage.next(), Action::Ask(Ask::RemoveMember { via: it, .. }) if it == via);
    }
}

#[test]
fn no_member_joins_while_a_late_request_may_allow_appends_again() {
    let mut stage = Stage::new(3).adding(4);
    let until = Some(stage.world.now + super::LATE_MAX);
    stage.memory.may_reopen_until = until;
    assert_step!(stage.next(), Action::Wait(_, at) if at == until);
    stage.outwait_late_requests(&nodes(&[]));
    assert_step!(stage.next(), Action::Ask(Ask::AddMember { .. }));
}

#[test]
fn a_host_that_dies_during_the_verification_is_left_out_of_it() {
    let mut stage = Stage::moved_up_to(Phase::Verifying);
    stage.lose(&[1], 24);
    assert_eq!(stage.well(), Action::Change(MoveChange::RepairedFrom { host: node(2) }));
    assert_eq!(stage.well(), Action::Ask(Ask::Verify { from: vec![node(2), node(3)] }));
}

#[test]
fn flawed_copies_are_taken_back_up_to_a_limit_with_the_old_replica_in_place() {
    for (task, phase, from, to, limit) in [
        (Task::Replace, Phase::Waiting, node(2), String::new(), 5),
        (Task::Add, Phase::Joining, String::new(), node(4), 3),
    ] {
        let mut stage = Stage::new(3).ask_for(task, phase, &from, &to);
        let mut attempts = 0;
        while let Some(phase) = stage.phase() {
            attempts = stage.mv.as_ref().unwrap().attempts.len();
            stage.hear_after(6);
            stage.clean();
            stage.step(if phase == Phase::Verifying { flawed() } else { done() }, true);
            assert!(nodes(&[1, 2, 3]).is_subset(&stage.members));
        }
        stage.assert_ended(Ending::Failed, &[1, 2, 3]);
        assert_eq!(attempts, limit);
    }
}

#[test]
fn a_replica_that_cannot_be_primed_begins_again_at_once_and_without_a_failure() {
    let mut stage = Stage::moved_up_to(Phase::Priming);
    stage.step(Answer::Reached(super::Reached::RaftRuns), true);
    stage.well();
    (0..2).for_each(|_| stage.clean());
    let mv = stage.mv.clone().unwrap();
    assert_eq!((mv.failures, mv.attempts.len(), mv.transfer.skips_priming), (0, 0, true));
    assert_eq!(stage.next(), Action::Begin);
}

#[test]
fn a_new_replica_that_leads_before_it_is_verified_is_relieved() {
    let mut stage = Stage::moved_up_to(Phase::Verifying);
    for (i, leads) in [(1, false), (4, true)] {
        stage.world.hear_replicas(&node(i), &[stage.report(2, leads)]);
    }
    assert_eq!(stage.well(), Action::Ask(Ask::Lead { on: node(1) }));
}

/// Stores of the formats 1 and 2 have such moves.
#[test]
fn a_move_that_was_stored_without_a_verification_gets_one() {
    use Phase::*;
    for task in [Task::Replace, Task::Relay, Task::Add] {
        for phase in [Waiting, Leaving, Joining, Creating, Repairing, Electing, Retracting] {
            let has_left = task == Task::Replace && !matches!(phase, Waiting | Leaving);
            let is_host =
                !matches!(phase, Waiting | Joining) && (phase, task) != (Leaving, Task::Replace);
            if matches!(
                (task, phase),
                (Task::Add, Waiting | Leaving | Electing) | (Task::Replace, Electing)
            ) {
                continue;
            }
            let from = if task == Task::Add { String::new() } else { node(2) };
            let mut stage = if has_left { Stage::new(3).lack(&from) } else { Stage::new(3) };
            if is_host {
                stage.record.add_host(&stage.peer(&node(4)));
                (stage.members, stage.held) = (stage.hosts(), stage.hosts());
            }
            let mut stage = stage.ask_for(task, phase, &from, &node(4));
            stage.new_leader();
            let mut is_verified = false;
            for _ in 0..60 {
                stage.hear_after(6);
                let Some(mv) = &stage.mv else { break };
                is_verified |= mv.phase == Verifying;
                stage.memory.since.get_or_insert(stage.world.now);
                stage.well();
            }
            assert!(is_verified || stage.ending != Some(Ending::Done), "{task:?} {phase:?}");
            stage.rest(3);
            assert!(stage.hosts().len() >= 3, "{task:?} {phase:?}");
        }
    }
}

#[test]
fn the_old_replica_stays_when_the_verified_one_dies() {
    let mut stage = Stage::moved_up_to(Phase::Leaving);
    let new = stage.mv.as_ref().unwrap().to.addr.clone();
    stage.outwait_late_requests(&[new].into());
    assert_step!(stage.well(), Action::Change(MoveChange::Reject { .. }));
    stage.well();
    assert_eq!(stage.hosts(), nodes(&[1, 2, 3]));
}

#[test]
fn a_move_of_one_of_two_replicas_ends_with_both_copies_when_the_other_host_dies() {
    let mut stage = Stage::new(2).ask_for(Task::Relay, Phase::Waiting, &node(1), "");
    while stage.phase() != Some(Phase::Leaving) {
        stage.well();
        stage.hear_after(6);
    }
    for _ in 0..2 {
        stage.outwait_late_requests(&nodes(&[2]));
    }
    stage.step(no(), false);
    assert_eq!((stage.ending, stage.hosts().len()), (Some(Ending::Failed), 3));
    assert!(!stage.record.is_recover);
    assert_eq!(stage.record.special_replica_decommission_step, 0, "it would stay read-only");
}

proptest! {
    /// At most one healthy replica is missing at any time, and every one is known. In the end
    /// hosts, members and replicas are the same nodes, as many as wanted.
    #[test]
    fn whatever_happens_a_decommission_loses_nothing(replicas in prop_oneof![Just(1u8), Just(2), Just(3)], events in events()) {
        let task = if replicas == 3 { Task::Replace } else { Task::Relay };
        let mut stage = Stage::new(replicas).ask_for(task, Phase::Waiting, &node(1), "");
        stage.survive(&events, replicas);
        let error = &stage.record.decommission_error_message;
        let is_blocked = replicas == 2 && error.contains("while the other old host is down");
        let wanted = usize::from(replicas) + usize::from(is_blocked);
        prop_assert_eq!(stage.record.hosts.len(), wanted, "{:?}", stage.ending);
    }

    /// The same for adding and deleting a replica on request.
    #[test]
    fn whatever_happens_a_request_for_a_replica_loses_nothing(add in any::<bool>(), restore in any::<bool>(), events in events()) {
        let mut stage = if add { Stage::new(3).adding(4) } else { Stage::new(3).removing(1) };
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

#[test]
fn a_report_from_the_time_of_a_reload_does_not_break_off_the_copy() {
    let mut stage = Stage::moved_up_to(Phase::Repairing);
    stage.hear();
    let (copy, to) = (stage.next(), stage.mv.as_ref().unwrap().to.addr.clone());
    assert!(matches!(copy, Action::Ask(Ask::Copy { .. })));
    for reports in [vec![], vec![stage.report(-1, false)]] {
        stage.pass(6);
        stage.hear_but(&BTreeSet::from([to.clone()]));
        stage.world.hear_replicas(&to, &reports);
        assert_eq!(stage.next(), copy);
    }
}

#[test]
fn a_copy_that_stays_unavailable_is_given_up() {
    let mut stage = Stage::moved_up_to(Phase::Verifying);
    let to = stage.mv.as_ref().unwrap().to.addr.clone();
    for secs in [6, 300] {
        stage.hear_after(secs);
        let report = stage.report(-1, false);
        stage.world.hear_replicas(&to, &[report]);
        assert_eq!(matches!(stage.next(), Action::Change(MoveChange::Reject { .. })), secs == 300);
    }
}

#[test]
fn a_new_replica_stays_while_half_of_the_old_hosts_are_down() {
    let mut stage = Stage::new(2).ask_for(Task::Add, Phase::Retracting, "", &node(3));
    stage.world.pass(600);
    stage.hear_but(&nodes(&[1]));
    assert_step!(stage.next(), Action::Wait(reason, _) if reason.to_string().contains("without a quorum"));
}

#[test]
fn a_forced_removal_asks_no_host_that_has_lost_its_replica() {
    let mut stage = Stage::new(3).removing(1);
    stage.mv.as_mut().unwrap().raft_force = true;
    stage.held = nodes(&[3]);
    stage.world.pass(600);
    stage.outwait_late_requests(&nodes(&[]));
    assert_step!(stage.next(), Action::Ask(Ask::RemoveMember { via, .. }) if via == [node(3)]);
}

#[test]
fn a_dead_host_is_forced_out_before_an_abandoned_target() {
    let mut stage = Stage::new(2).removing(2);
    stage.mv.as_mut().unwrap().raft_force = true;
    (stage.members, stage.held) = (nodes(&[1, 2, 3]), nodes(&[1, 2, 3]));
    stage.outwait_late_requests(&nodes(&[2]));
    assert_step!(stage.next(), Action::Ask(Ask::RemoveMember { force: true, .. }));
}

#[test]
fn a_target_that_may_have_joined_is_not_forced_out_of_one_follower() {
    let mut stage = Stage::new(3).adding(4);
    stage.members.insert(node(4));
    stage.memory.doubt();
    stage.pass(6);
    <DataPartition as Staged>::hear(&mut stage, &node(2), false);
    assert_step!(stage.next(), Action::Change(MoveChange::Retract { doubtful: true, .. }));
}

#[test]
fn the_only_holder_is_not_forced_out() {
    let mut stage = Stage::new(3).removing(1);
    stage.mv.as_mut().unwrap().raft_force = true;
    stage.held = nodes(&[1]);
    stage.outwait_late_requests(&nodes(&[1]));
    assert_step!(stage.next(), Action::Change(MoveChange::Finish { ending: Ending::Failed, .. }));
}

#[test]
fn an_inherited_target_without_a_replica_is_given_up_at_its_first_report() {
    let mut stage = Stage::new(3).ask_for(Task::Add, Phase::Repairing, "", &node(4));
    stage.record.add_host(&stage.peer(&node(4)));
    stage.members.insert(node(4));
    stage.save();
    stage.hear();
    assert_step!(stage.next(), Action::Change(MoveChange::Reject { .. }));
}
