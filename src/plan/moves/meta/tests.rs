//! Goal: the raft group keeps a majority of replicas, no node is asked twice to create one, and the
//! records end up matching the nodes. Method: the stage of `moves/stage.rs`.

use super::allowed;
use crate::cluster::Cluster;
use crate::ids::NodeId;
use crate::model::{EmptyNode, Ending, Leftover, MetaPartition, PartitionKind, Phase, Task};
use crate::moves::stage::{ID, Stage, Staged, assert_step, events, flawed, no, unknown};
use crate::moves::{Action, Ask, MoveChange};
use crate::wire::peer::Peer;
use crate::wire::report::MetaPartitionReport;
use crate::world::choices::for_all;
use crate::world::{World, meta_addr, meta_heartbeat, meta_report};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::time::Duration;

fn node(i: u64) -> String {
    meta_addr(1, i)
}

fn nodes(list: &[u64]) -> BTreeSet<String> {
    list.iter().map(|i| node(*i)).collect()
}

impl Staged for MetaPartition {
    const NODES: u64 = 6;

    fn node(i: u64) -> String {
        node(i)
    }

    fn asked(&mut self, task: Task, from: NodeId) {
        if task != Task::Relay {
            self.offline_peer_id = from.0;
        }
    }

    fn hear(stage: &mut Stage<Self>, addr: &str, leads: bool) {
        let members: Vec<Peer> = stage.members.iter().map(|addr| stage.peer(addr)).collect();
        let inode = if stage.fresh.contains(addr) { 0 } else { 50_000 };
        let report = stage.held.contains(addr).then(|| MetaPartitionReport {
            local_peers: members.into(),
            ..meta_report(&stage.record, leads, inode)
        });
        stage.world.hear_meta(addr, meta_heartbeat(64, 1, report.as_slice()));
    }

    fn created(stage: &mut Stage<Self>, addr: &str, _: &str) {
        let (reports, now) = (&mut stage.world.reports, stage.world.now);
        if reports.meta_partition_mut(ID).replica(addr).is_none() {
            reports.assume_meta_replica_created(ID, addr, 0, 100_000, now);
        }
    }

    fn is_member(&self, cluster: &Cluster<'_>, addr: &str, since: Duration) -> Option<bool> {
        allowed::is_member(cluster, self, addr, since)
    }

    fn expels(&self, _: &Cluster<'_>, _: &str) -> Option<bool> {
        Some(true)
    }

    /// Two old replicas and a majority of the raft group always stay.
    fn assert_healthy(stage: &Stage<Self>, _: u8) {
        let Stage { members, held, mv, .. } = stage;
        assert!(!stage.twice, "a node was asked to create what it has: {mv:?}");
        let to = mv.as_ref().map(|mv| mv.to.addr.clone()).unwrap_or_default();
        let holding = |member: &&String| held.contains(*member);
        let old = members.iter().filter(|member| **member != to).filter(holding).count();
        assert!(old >= 2, "{old} old replicas: {members:?} {held:?} {mv:?}");
        let majority = members.iter().filter(holding).count() * 2 > members.len();
        assert!(majority, "no majority: {members:?} hold {held:?} {mv:?}");
    }
}

impl Stage<MetaPartition> {
    /// A partition with three replicas on the first of six nodes.
    fn new() -> Self {
        let mut world = World::one_zone(6);
        let volume = world.volume(8);
        let mp = world.meta_partition(&volume, ID.0, 0, 100_000);
        Self::of(world, mp, 3)
    }

    /// The node has been down for 100 s.
    fn lose_node(&mut self, lost: u64) {
        for _ in 0..5 {
            self.pass(20);
            self.hear_but(&nodes(&[lost]));
        }
    }

    fn relay(from: u64, to: u64) -> Self {
        Self::new().ask_for(Task::Relay, Phase::Joining, &node(from), &node(to))
    }

    /// The order for a dead replica.
    fn replace(from: u64, to: u64) -> Self {
        Self::new().ask_for(Task::Replace, Phase::Leaving, &node(from), &node(to)).compared()
    }

    /// A live replica is compared with the others before it leaves.
    fn compared(mut self) -> Self {
        assert_step!(self.well(), Action::Ask(Ask::Verify { .. }));
        self
    }
}

#[test]
fn the_old_replica_stays_when_the_verified_one_dies() {
    let mut stage = Stage::relay(2, 4);
    stage.go_well_until(Phase::Leaving);
    let dead = nodes(&[4]);
    stage.pass(70);
    stage.hear_but(&dead);
    assert_step!(stage.next(), Action::Wait(..));
    stage.outwait_late_requests(&dead);
    assert_step!(stage.next(), Action::Change(MoveChange::Reject { .. }));
}

#[test]
fn the_old_replica_leaves_when_the_new_one_is_verified() {
    let mut stage = Stage::relay(2, 4);
    assert_step!(stage.well(), Action::Ask(Ask::AddMember { .. }));
    assert_step!(stage.well(), Action::Ask(Ask::Create { .. }));
    stage.hear();
    assert_step!(stage.well(), Action::Ask(Ask::Verify { from }) if from.len() == 3);
    assert_eq!(stage.hosts(), nodes(&[1, 2, 3, 4]));
    assert_step!(stage.well(), Action::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(2));
    stage.rest(3);
    stage.assert_ended(Ending::Done, &[1, 3, 4]);
}

#[test]
fn a_former_target_that_leads_is_removed_through_the_hosts() {
    let mut stage = Stage::relay(1, 4);
    stage.members.insert(node(5));
    stage.pass(6);
    (1..=3).for_each(|i| <MetaPartition as Staged>::hear(&mut stage, &node(i), false));
    let via =
        |i| allowed::expelled_by(&stage.world.view(), &stage.record, &node(i), Duration::ZERO);
    assert_eq!((via(5), via(6)), (vec![node(1), node(2), node(3)], vec![]));
}

#[test]
fn a_leader_hands_over_before_it_leaves_beside_a_dead_member() {
    let mut stage = Stage::relay(1, 4);
    stage.go_well_until(Phase::Leaving);
    stage.outwait_late_requests(&nodes(&[3]));
    assert_eq!(stage.well(), Action::Ask(Ask::Lead { on: node(4) }));
    stage.pass(6);
    for i in [1, 2, 4] {
        <MetaPartition as Staged>::hear(&mut stage, &node(i), i == 4);
    }
    assert_step!(stage.well(), Action::Ask(Ask::RemoveMember { via, .. }) if via == [node(4)]);
    stage.assert_ended(Ending::Done, &[2, 3, 4]);
}

#[test]
fn a_replica_that_is_not_verified_is_taken_back_and_the_old_one_stays() {
    let mut stage = Stage::relay(2, 4);
    stage.well();
    stage.well();
    stage.hear();
    assert_step!(stage.step(flawed(), true), Action::Ask(Ask::Verify { .. }));
    stage.well();
    assert_eq!((stage.ending, stage.hosts()), (None, nodes(&[1, 2, 3])));
    stage.rest(3);
    assert_eq!(stage.ending, Some(Ending::Done));
    assert!(!stage.hosts().contains(&node(2)));
}

#[test]
fn a_replica_that_leaves_first_is_followed_by_the_new_one_as_in_v3_5_3() {
    let mut stage = Stage::replace(2, 4);
    assert!(
        matches!(stage.well(), Action::Ask(Ask::RemoveMember { via, peer, .. }) if via == [node(1)] && peer.addr == node(2))
    );
    assert_eq!((stage.hosts(), stage.record.offline_peer_id), (nodes(&[1, 3]), 0));
    assert_eq!(stage.record.last_del_replica_time, stage.world.wall());
    assert!(
        matches!(stage.well(), Action::Ask(Ask::AddMember { via, .. }) if via == [node(1), node(3)]),
        "the leader first"
    );
    assert_eq!(
        (stage.hosts(), stage.held.len()),
        (nodes(&[1, 3, 4]), 3),
        "a host before it holds a replica"
    );
    assert_step!(stage.well(), Action::Ask(Ask::Create { on, .. }) if on == node(4));
    assert!(stage.record.is_recover);
    stage.rest(3);
    stage.assert_ended(Ending::Done, &[1, 3, 4]);
    assert!(!stage.record.is_recover);
}

#[test]
fn a_replica_that_leads_is_followed_by_another_leader_before_a_node_joins() {
    let mut stage = Stage::replace(1, 4);
    stage.well();
    assert_step!(stage.well(), Action::Ask(Ask::Lead { on }) if on == node(2));
    stage.rest(3);
    stage.assert_ended(Ending::Done, &[2, 3, 4]);
}

#[test]
fn a_refusal_before_anything_was_taken_off_is_the_end() {
    for mut stage in [Stage::replace(2, 4), Stage::new().removing(2).compared()] {
        stage.step(no(), false);
        stage.assert_ended(Ending::Failed, &[1, 2, 3]);
        assert_eq!(stage.record.offline_peer_id, 0);
    }
    let mut stage = Stage::new().adding(4);
    stage.step(no(), false);
    stage.assert_ended(Ending::Failed, &[1, 2, 3]);
    assert_eq!(stage.left.len(), 0);
}

#[test]
fn once_the_old_replica_is_off_another_node_takes_it_in_the_end() {
    let mut stage = Stage::replace(2, 4);
    stage.well();
    stage.well();
    stage.step(no(), false);
    assert_eq!(stage.phase(), Some(Phase::Retracting), "the node does not create its replica");
    stage.rest(3);
    assert_eq!((stage.ending, stage.record.hosts.len()), (Some(Ending::Done), 3));
}

#[test]
fn a_lost_creation_is_never_repeated_on_the_node() {
    for executed in [true, false] {
        let mut stage = Stage::replace(2, 4);
        stage.well();
        stage.well();
        stage.step(unknown(), executed);
        stage.be_late();
        stage.rest(3);
        stage.assert_ended(Ending::Done, &[1, 3, 5]);
    }
}

#[test]
fn a_member_that_never_joined_is_given_up_where_another_node_is_lost() {
    let mut stage = Stage::<MetaPartition>::new().adding(4);
    stage.step(unknown(), false);
    stage.outwait_late_requests(&nodes(&[3]));
    assert_step!(stage.next(), Action::Ask(Ask::RemoveMember { peer, .. }) if peer.addr == node(4));
}

#[test]
fn a_late_member_is_expelled_although_no_node_was_heard_for_minutes() {
    let mut stage = Stage::new().adding(4);
    stage.step(unknown(), false);
    stage.well();
    stage.be_late();
    stage.pass(400);
    stage.clean();
    stage.clean();
    stage.rest(3);
    stage.assert_ended(Ending::Failed, &[1, 2, 3]);
}

#[test]
fn no_member_joins_two_replicas_while_an_earlier_one_may_still_join() {
    for (mut stage, waits) in [(Stage::replace(2, 5), true), (Stage::relay(2, 5), false)] {
        if waits {
            stage.well();
        }
        let (kind, addr, since) = (PartitionKind::Meta, node(4), stage.world.wall());
        stage.world.put(Leftover {
            kind,
            partition: ID,
            addr,
            since,
            doubtful: true,
            ..Leftover::default()
        });
        stage.hear();
        assert_eq!(matches!(stage.next(), Action::Wait(..)), waits, "three of five are a majority");
        stage.outwait_late_requests(&nodes(&[]));
        stage.outwait_late_requests(&nodes(&[]));
        assert_step!(stage.next(), Action::Ask(Ask::AddMember { .. }));
    }
}

#[test]
fn refused_retries_do_not_keep_a_removal_in_doubt() {
    let mut stage = Stage::new().removing(2).compared();
    stage.step(unknown(), false);
    let mut secs = 0;
    while stage.mv.is_some() && secs < 600 {
        secs += 6;
        stage.hear_after(6);
        stage.step(no(), false);
    }
    assert_eq!((stage.ending, secs), (Some(Ending::Failed), 60));
}

#[test]
fn the_next_leader_asks_whether_a_replica_was_created_and_believes_no_report() {
    for executed in [true, false] {
        let mut stage = Stage::replace(2, 4);
        stage.well();
        stage.well();
        if executed {
            stage.execute(&Ask::Create { on: node(4) });
        }
        stage.new_leader();
        // An answer to a heartbeat that was under way since the node had an earlier replica.
        let held = stage.held.clone();
        stage.held.insert(node(4));
        stage.hear();
        stage.held = held;
        assert_eq!(stage.next(), Action::Ask(Ask::Find { on: node(4) }));
        stage.rest(3);
        let last = if executed { 4 } else { 5 };
        stage.assert_ended(Ending::Done, &[1, 3, last]);
    }
}

#[test]
fn the_majority_stays() {
    for task in [Task::Replace, Task::Remove] {
        let mut stage = Stage::new().ask_for(task, Phase::Leaving, &node(1), &node(4));
        stage.lose_node(2);
        assert_step!(
            stage.well(),
            Action::Change(MoveChange::Finish { ending: Ending::Failed, .. })
        );
        assert_eq!(stage.hosts(), nodes(&[1, 2, 3]));
    }
    let mut stage = Stage::replace(2, 4);
    stage.lose_node(2);
    stage.well();
    assert_eq!(stage.hosts(), nodes(&[1, 3]), "the one that is down may go");
}

#[test]
fn a_fourth_replica_needs_a_majority_without_it() {
    let mut stage = Stage::new().adding(4);
    stage.lose_node(2);
    let next = stage.well();
    assert!(
        matches!(next, Action::Change(MoveChange::Finish { ending: Ending::Failed, .. })),
        "two of four would be no majority: {next:?}"
    );
}

#[test]
fn checks_of_a_request_are_those_of_v3_5_3() {
    let mut stage = Stage::new();
    let (cluster, mp) = (stage.world.view(), &stage.record);
    assert_eq!(allowed::may_lose(&cluster, mp, &node(1), false), Ok(()));
    assert_eq!(allowed::is_time(mp, stage.world.wall()), Ok(()));
    let recent = MetaPartition { last_del_replica_time: stage.world.wall() - 300, ..mp.clone() };
    let too_soon = allowed::is_time(&recent, stage.world.wall() - 60).unwrap_err();
    assert!(too_soon.text().ends_with("; retry in 61 s"), "{}", too_soon.text());
    assert!(allowed::is_time(&recent, stage.world.wall()).is_err());
    assert!(allowed::is_time(&recent, stage.world.wall() + 1).is_ok());
    let two = MetaPartition {
        hosts: mp.hosts.iter().take(2).cloned().collect(),
        peers: mp.peers.iter().take(2).cloned().collect(),
        ..mp.clone()
    };
    let why = allowed::may_lose(&cluster, &two, &node(1), true).expect_err("two are the majority");
    assert_eq!(
        why.msg,
        format!("live replicas num will be less than majority after offline nodeAddr: {}", node(1))
    );
    assert!(
        why.text().ends_with("; 2 of 3 replicas are live: bring the others back first"),
        "{}",
        why.text()
    );
    assert!(allowed::may_gain(&cluster, mp, "10.9.9.9:1").is_err());
    assert_eq!(allowed::stays(&cluster, &node(5)), Ok(()));
    stage.world.put(EmptyNode { addr: node(5), ..EmptyNode::default() });
    assert!(allowed::stays(&stage.world.view(), &node(5)).is_err());
}

/// The first request would remove it again after it was added anew.
#[test]
fn a_node_that_two_leaders_had_taken_off_is_kept_out_until_the_first_request_is_over() {
    let mut stage = Stage::new().removing(1).compared();
    stage.die();
    stage.hear();
    stage.well();
    stage.well();
    assert_eq!(stage.ending, Some(Ending::Done));
    stage.clean();
    assert!(stage.left.contains_key(&node(1)));
    stage.rest(3);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    /// Two old replicas and a majority of the raft group always stay, no replica is created twice,
    /// and every one is known. In the end hosts, members and replicas are the same three nodes.
    #[test]
    fn whatever_happens_a_migration_loses_nothing(old_first in any::<bool>(), events in events()) {
        let mut stage = if old_first { Stage::replace(1, 4) } else { Stage::relay(1, 4) };
        stage.survive(&events, 3);
        prop_assert_eq!(stage.record.hosts.len(), 3, "{:?}", stage.ending);
    }

    /// The same for adding and deleting a replica on request.
    #[test]
    fn whatever_happens_a_request_for_a_replica_loses_nothing(add in any::<bool>(), events in events()) {
        let mut stage = if add { Stage::new().adding(4) } else { Stage::new().removing(1) };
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
fn a_leader_that_is_no_host_is_expelled_only_if_the_hosts_are_a_quorum() {
    for (members, asked) in [(&[1, 2, 3, 4][..], 3), (&[1, 2, 3, 4, 5, 6], 0)] {
        let mut stage = Stage::<MetaPartition>::new();
        stage.members = nodes(members);
        stage.pass(6);
        (1..=3).for_each(|i| <MetaPartition as Staged>::hear(&mut stage, &node(i), false));
        let via =
            allowed::expelled_by(&stage.world.view(), &stage.record, &node(4), Duration::ZERO);
        assert_eq!(via.len(), asked, "{members:?}");
    }
}

#[test]
fn leadership_transfers_beside_a_dead_member_back_off() {
    let mut stage = Stage::relay(1, 4);
    stage.go_well_until(Phase::Leaving);
    (stage.memory.asked, stage.memory.asked_at) = (3, Some(stage.world.now));
    for (secs, is_due) in [(70, false), (10, true)] {
        stage.pass(secs);
        stage.hear_but(&nodes(&[3]));
        assert_eq!(stage.next() == Action::Ask(Ask::Lead { on: node(4) }), is_due);
    }
}

#[test]
fn a_queued_move_waits_for_a_leftover_on_its_target_but_not_for_ever() {
    for_all(|choose| {
        let mut stage =
            Stage::<MetaPartition>::new().ask_for(Task::Relay, Phase::Waiting, &node(2), &node(4));
        let (kind, addr) = (PartitionKind::Meta, node(choose.one(4..=5)));
        stage.world.put(Leftover { kind, partition: ID, addr: addr.clone(), ..Default::default() });
        let secs = choose.one([0, 30, 60, 3_600]);
        stage.next();
        stage.hear_after(secs);
        let waits =
            matches!(stage.next(), Action::Wait(why, _) if format!("{why:?}").contains(&addr));
        assert_eq!(waits, addr == node(4) && secs < 3_600, "{addr} after {secs} s");
    });
}
