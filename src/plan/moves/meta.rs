//! Moves of replicas of meta partitions.
//!
//! The old replica leaves when the new one is verified, or first if it is dead. Unlike with data:
//! * The raft snapshot has all contents, so the nodes make the copy by themselves.
//! * A node is asked only once to create its replica, because a meta node that has it already would
//!   move its directory away. If the answer is lost, the node is asked whether it has the replica.
//! * The client waits for the reply, so a failure before the new replica exists ends the move.
//!   Once the old replica has left, it is tried until it succeeds.
//! * The partition's record shows nothing of the move but that the partition recovers.

pub mod allowed;
#[cfg(test)]
mod tests;

use super::gate::{Basis, Refusal, permit_meta, permit_meta_by_force};
use super::movable::{Effect, Movable, MoveOf, Stamp, leftover};
use super::{
    Action, AfterAnswer, Answer, Ask, JOIN_TRIES, LATE_MAX, MoveChange, RETRY_LACKING_AFTER,
    Reached, advance, attempts, finish, source, wait, wait_to_remove, wait_until,
};
use crate::cluster::capability::may_copy;
use crate::cluster::partition::{Partition, life, runs_raft};
use crate::cluster::records::may_be_removed;
use crate::cluster::replica_life::Life;
use crate::integrity::copies::is_relieved;
use crate::model::own::move_details::Proof;
use crate::model::{Ending, MetaPartition, Move, PartitionKind, Phase, Task};
use crate::waits::{BACK_WITHIN, Reason};
use crate::wire::reply::Lack;

use crate::wire::reply::{ApiError, errors};
use std::time::Duration;

/// Attempts on the requested node. After that any will do, because the partition lacks a replica.
pub const GIVEN_TRIES: u32 = 3;

/// How long to ask a node whether it has created its replica. One that it creates later is deleted
/// as a leftover.
pub const FOUND_WITHIN: Duration = Duration::from_secs(10);

type View<'a> = MoveOf<'a, MetaPartition>;

/// The next step of a move that is not cancelled.
pub(super) fn action(view: &View<'_>, mp: &MetaPartition) -> Action {
    match view.mv.phase {
        Phase::Waiting => waiting(view, mp),
        Phase::Leaving if view.mv.raft_force => forcing(view, mp),
        Phase::Leaving => leaving(view, mp),
        Phase::Joining => joining(view, mp),
        Phase::Creating => creating(view),
        Phase::Priming | Phase::Repairing | Phase::Verifying | Phase::Electing => {
            repairing(view, mp)
        }
        Phase::Retracting => retracting(view, mp),
        Phase::Deleting => view.deleting(),
    }
}

impl Movable for MetaPartition {
    fn action(view: &View<'_>, partition: &Self) -> Action {
        action(view, partition)
    }

    fn after_answer(view: &View<'_>, ask: &Ask, answer: Answer) -> AfterAnswer {
        let doubt = view.in_doubt();
        let may_have_left = doubt || view.mv.phase == Phase::Retracting || is_relieved(view.mv);
        AfterAnswer::Change(match (ask, answer) {
            (Ask::RemoveMember { .. }, Answer::No(why)) if !may_have_left => failed(view, why),
            (Ask::AddMember { .. }, Answer::No(why))
                if doubt || view.has_source() || view.memory.asked >= JOIN_TRIES =>
            {
                not_joined(view, why)
            }
            (Ask::Create { .. } | Ask::Find { .. } | Ask::Restore { .. }, Answer::Done(_)) => {
                MoveChange::Created { disk: String::new() }
            }
            (Ask::Create { .. } | Ask::Restore { .. }, Answer::No(why)) => {
                MoveChange::Retract { why, doubtful: false }
            }
            // There is no new replica to reject.
            (Ask::Verify { .. }, Answer::Reached(Reached::Flawed(why)))
                if view.mv.phase == Phase::Leaving =>
            {
                return Self::after_answer(view, ask, Answer::No(why));
            }
            (Ask::Verify { .. }, Answer::No(why))
                if view.mv.phase == Phase::Leaving && view.mv.task == Task::Remove && !doubt =>
            {
                failed(view, why)
            }
            (Ask::Lead { .. }, Answer::Done(_)) => {
                return AfterAnswer::Again(ApiError::internal("leadership transfer requested"));
            }
            (ask, answer) => return view.after_usual_answer(ask, answer),
        })
    }

    fn change(&mut self, change: &MoveChange, mv: &mut Move, stamp: &Stamp, effect: &mut Effect) {
        let mp = self;
        if let Some(why) = change.why() {
            mv.note_failure(why);
        }
        match change {
            MoveChange::Begin { to, .. } => {
                mv.to = to.clone();
                let leaves = mv.task == Task::Replace && mp.has_host(&mv.from);
                if leaves {
                    mp.offline_peer_id = mv.from_id.0;
                }
                advance(mv, if leaves { Phase::Leaving } else { Phase::Joining });
            }
            MoveChange::Left => {
                mp.remove_host(&mv.from);
                mp.forget_deviation(&mv.from);
                mp.offline_peer_id = 0;
                mp.last_del_replica_time = stamp.secs;
                effect.left = Some(leftover(mv, &mv.from, stamp.in_doubt, stamp));
                match mv.task {
                    Task::Relay => effect.ending = Some(Ending::Done),
                    Task::Replace => advance(mv, Phase::Joining),
                    Task::Add | Task::Remove => advance(mv, Phase::Deleting),
                }
            }
            MoveChange::Joined => {
                mp.add_host(&mv.to);
                advance(mv, Phase::Creating);
            }
            MoveChange::Created { .. } => {
                mp.is_recover = true;
                advance(mv, Phase::Repairing);
            }
            // Steps of data replicas.
            MoveChange::RepairedFrom { .. }
            | MoveChange::Primed { .. }
            | MoveChange::Copied { .. }
            | MoveChange::Doubted
            | MoveChange::Restart
            | MoveChange::Elected => {}
            MoveChange::Verified { .. } if mv.phase == Phase::Leaving => note_comparison(mv),
            MoveChange::Verified { evidence, .. } => {
                note_comparison(mv);
                mp.is_recover = false;
                mv.transfer.evidence = Some(*evidence);
                if mv.task == Task::Relay && mp.has_host(&mv.from) {
                    mp.offline_peer_id = mv.from_id.0;
                    advance(mv, Phase::Leaving);
                } else {
                    effect.ending = Some(Ending::Done);
                }
            }
            MoveChange::Reject { .. } => {
                mv.is_retried = true;
                (mv.transfer.evidence, mp.offline_peer_id) = (None, 0);
                advance(mv, Phase::Retracting);
            }
            MoveChange::Retract { doubtful, .. } => {
                mv.doubtful |= *doubtful;
                (mv.transfer.evidence, mp.offline_peer_id) = (None, 0);
                advance(mv, Phase::Retracting);
            }
            MoveChange::Retracted => {
                mp.remove_host(&mv.to.addr);
                mp.is_recover = false;
                effect.left = Some(leftover(mv, &mv.to.addr, mv.doubtful, stamp));
                let is_retried = std::mem::take(&mut mv.is_retried) && !attempts::is_last(mv);
                if !is_retried && (mv.task == Task::Add || mp.has_host(&mv.from)) {
                    effect.ending =
                        Some(if mv.cancelled { Ending::Cancelled } else { Ending::Failed });
                } else {
                    later(mv);
                }
            }
            MoveChange::Later { .. } => later(mv),
            MoveChange::Fail { .. } => {
                mp.offline_peer_id = 0;
                effect.ending = Some(Ending::Failed);
            }
            MoveChange::Finish { .. } => mp.offline_peer_id = 0,
        }
    }
}

fn note_comparison(mv: &mut Move) {
    mv.proof = Proof { is_made: true, ..Proof::default() };
}

/// The next target is to be chosen.
fn waiting(view: &View<'_>, mp: &MetaPartition) -> Action {
    let cluster = &view.cluster;
    let unwanted =
        cluster.state.volumes.get(&mp.vol_id).is_none_or(|volume| may_be_removed(volume));
    if unwanted || (!view.has_source() && mp.hosts.len() >= usize::from(mp.replica_num)) {
        return finish(Ending::Done, None);
    }
    if view.has_source() && view.mv.failures >= GIVEN_TRIES {
        return finish(Ending::Failed, Some(ApiError::internal(view.mv.error.clone())));
    }
    let is_left = |addr: &String| *addr == view.mv.to.addr;
    if cluster.state.leftovers_of(PartitionKind::Meta, mp.partition_id).any(is_left)
        && view.has_source()
        && view.lasted() < LATE_MAX + BACK_WITHIN
    {
        return wait(Reason::LeftoverOn { node: view.mv.to.addr.clone() });
    }
    if view.lasted() < RETRY_LACKING_AFTER {
        let left = RETRY_LACKING_AFTER - view.lasted();
        let reason = Reason::NextTarget { secs: left.as_secs(), why: view.mv.error.clone() };
        return wait_until(reason, cluster.now + left);
    }
    if allowed::has_unheard_hosts(cluster, mp) {
        return wait(Reason::NewMasterLeader);
    }
    // By now the last attempt's requests are over, and a member that they added would be reported.
    let heard =
        view.leader().and_then(|addr| view.replica(&addr)).map(|replica| replica.heard_at());
    match heard {
        None => wait(Reason::NoLeader),
        Some(at) if at + RETRY_LACKING_AFTER / 2 < cluster.now => wait(Reason::SilentLeader),
        Some(_) => Action::Begin,
    }
}

fn leaving(view: &View<'_>, mp: &MetaPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    let lives = |addr: &str| life(cluster, mp, addr) == Life::Live;
    if is_relieved(mv) && lives(&mv.from) && !lives(&mv.to.addr) {
        // An earlier request to remove the old replica may have been executed, or may still be.
        let (to, since) = (&mv.to.addr, view.memory.since.unwrap_or_default());
        match counts(view, mp, &mv.from, since) {
            Some(false) => {}
            Some(true) if view.is_settled() => {
                let why = ApiError::internal(format!("New replica {to} is unavailable"));
                return Action::Change(MoveChange::Reject { why });
            }
            _ => return wait(Reason::VerifiedTargetDown { from: mv.from.clone(), to: to.clone() }),
        }
    }
    let give_up = |why: ApiError| match view.in_doubt() || is_relieved(mv) {
        // It may have left already, or its replacement is there.
        true => wait_to_remove(&mv.from, &why),
        false => Action::Change(failed(view, why)),
    };
    let permit = match permit_meta(cluster, mp, &mv.from, Basis::Move(mv)) {
        Ok(permit) => permit,
        Err(Refusal::Uncompared) => return Action::Ask(Ask::Verify { from: view.old_hosts().0 }),
        Err(Refusal::OnlyVersion(why)) if is_relieved(mv) && !view.in_doubt() => {
            return Action::Change(MoveChange::Reject { why });
        }
        Err(why) => return give_up(why.into()),
    };
    let Some(leader) = view.leader() else {
        return give_up(errors::NO_LEADER.for_lack_of(Lack::Leader));
    };
    // A leader that removes itself announces that only once. Beside a dead member, those that miss it
    // lose quorum permanently.
    let is_short = mp.hosts.iter().any(|host| !lives(host));
    if is_relieved(mv) && is_short && leader == mv.from && lives(&mv.to.addr) {
        // Each attempt is an election, which clients notice.
        let pause = Duration::from_secs(10 << view.memory.asked.min(5));
        return match view.memory.asked_at.map(|at| at + pause).filter(|at| cluster.now < *at) {
            Some(at) => wait_until(Reason::SourceLeads { from: leader }, at),
            None => Action::Ask(Ask::Lead { on: mv.to.addr.clone() }),
        };
    }
    Action::Ask(permit.remove(vec![leader], source(&mp.peers, mv), false))
}

/// The replicas that stay drop the member by themselves.
fn forcing(view: &View<'_>, mp: &MetaPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    if runs_raft(cluster, mp, &mv.from) && !view.in_doubt() {
        return Action::Change(failed(view, ApiError::internal(format!("{} is back", mv.from))));
    }
    match permit_meta_by_force(cluster, mp, &mv.from) {
        Ok((permit, via)) => Action::Ask(permit.forget(via, source(&mp.peers, mv))),
        Err(why) if view.in_doubt() => wait_to_remove(&mv.from, &why),
        Err(why) => Action::Change(failed(view, why)),
    }
}

fn joining(view: &View<'_>, mp: &MetaPartition) -> Action {
    let mv = view.mv;
    if mp.has_host(&mv.to.addr) {
        return Action::Change(MoveChange::Joined);
    }
    if let Some(wait) = view.resting() {
        return wait;
    }
    if let Err(why) = allowed::may_gain(&view.cluster, mp, &mv.to.addr) {
        return Action::Change(not_joined(view, why));
    }
    if allowed::has_unheard_hosts(&view.cluster, mp) {
        return wait(Reason::NewMasterLeader);
    }
    if let Err(why) = may_copy(&view.cluster, mp, "") {
        return Action::Change(not_joined(view, why));
    }
    if let Err(why) = allowed::may_join(&view.cluster, mp, &mv.from, &mv.to.addr) {
        return match view.has_source() {
            true => Action::Change(not_joined(view, why)),
            false => wait(Reason::MayNotJoin { why: why.to_string() }),
        };
    }
    if let Some(late) = allowed::late_member(&view.cluster, mp, &mv.from) {
        return wait(Reason::LateAddition { node: late.to_string() });
    }
    // The leader first. If it refuses, the others are asked as well.
    let via = match view.leader() {
        Some(leader) => {
            let others = mp.hosts.iter().filter(|host| **host != leader).cloned();
            [leader.clone()].into_iter().chain(others).collect()
        }
        None if view.is_young() => return wait(Reason::NewMasterLeader),
        // The replica that left may have been the leader.
        None if view.memory.asked == 0 && !view.has_source() => return lead(mp),
        None => mp.hosts.to_vec(),
    };
    Action::Ask(Ask::AddMember { via, peer: mv.to.clone() })
}

fn lead(mp: &MetaPartition) -> Action {
    match mp.hosts.iter().find(|host| !mp.deviates(host)) {
        Some(first) => Action::Ask(Ask::Lead { on: first.clone() }),
        None => wait(Reason::NoCandidate),
    }
}

fn not_joined(view: &View<'_>, why: ApiError) -> MoveChange {
    match view.in_doubt() {
        true => MoveChange::Retract { why, doubtful: true },
        false => failed(view, why),
    }
}

fn creating(view: &View<'_>) -> Action {
    let mv = view.mv;
    if !view.in_doubt() && view.memory.asked == 0 {
        return Action::Ask(Ask::Create { on: mv.to.addr.clone() });
    }
    if let Some(wait) = view.resting() {
        return wait;
    }
    // Heartbeats do not count: one may have been sent when the node had an earlier replica.
    if view.lasted() < FOUND_WITHIN {
        return Action::Ask(Ask::Find { on: mv.to.addr.clone() });
    }
    let why =
        ApiError::internal(format!("{} has not confirmed its new replica within 10 s", mv.to.addr));
    Action::Change(MoveChange::Retract { why, doubtful: true })
}

/// Waits until the new replica has applied all that the others have.
fn repairing(view: &View<'_>, mp: &MetaPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    let to = mv.to.addr.as_str();
    let retract = || {
        Action::Change(MoveChange::Reject {
            why: ApiError::internal(format!("New replica {to} is unavailable")),
        })
    };
    let timeout = cluster.rules.meta_replica_timeout;
    if life(cluster, mp, to) == Life::Unknown {
        return wait(Reason::NoReport { to: to.to_owned() });
    }
    if life(cluster, mp, to) != Life::Live {
        let heard = view.replica(to).map(|replica| replica.heard_at()).max(view.memory.since);
        return match cluster.now.saturating_sub(heard.unwrap_or(cluster.now)) > timeout {
            true => retract(),
            false => wait(Reason::TargetDown { to: to.to_owned() }),
        };
    }
    if let Err(why) = may_copy(cluster, mp, "") {
        return view.beside_old_node(why);
    }
    if let Some(why) = view.failing_for(cluster.state.settings.effective_dp_repair_time_out()) {
        return Action::Change(MoveChange::Reject { why });
    }
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    // What is acknowledged is on a majority, and so on one of these.
    if !view.old_quorum().has_every_commit() {
        return wait(Reason::TooFewSources);
    }
    let (from, _) = view.old_hosts();
    Action::Ask(Ask::Verify { from })
}

fn retracting(view: &View<'_>, mp: &MetaPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    // A single replica has no quorum beside a new member that is down.
    if view.old_hosts().1 == 1
        && view.leader().is_none()
        && let Ok((permit, via)) = permit_meta_by_force(cluster, mp, &mv.to.addr)
    {
        return Action::Ask(permit.forget(via, mv.to.clone()));
    }
    let permit = match permit_meta(cluster, mp, &mv.to.addr, Basis::Rollback) {
        Ok(permit) => permit,
        Err(why) => return wait_to_remove(&mv.to.addr, &why.into()),
    };
    let is_member = is_member(view, mp);
    if view.keeps_target() && is_member == Some(true) {
        return Action::Change(MoveChange::Created { disk: String::new() });
    }
    match view.leader().filter(|_| !view.needs_target() || is_member == Some(false)) {
        Some(leader) => Action::Ask(permit.remove(vec![leader], mv.to.clone(), false)),
        None => view.needed(),
    }
}

/// Whether the raft group has the new member. `None` as long as a late request can change that.
fn is_member(view: &View<'_>, mp: &MetaPartition) -> Option<bool> {
    let asked = view.memory.asked_at.unwrap_or_default();
    counts(view, mp, &view.mv.to.addr, asked).filter(|_| view.is_settled())
}

/// Is `addr` a raft member, by reports after `since`? An old leader lists no members. But a replica that was
/// removed long ago has no leader, and so reports itself as unavailable.
fn counts(view: &View<'_>, mp: &MetaPartition, addr: &str, since: Duration) -> Option<bool> {
    match allowed::leader_without_members(&view.cluster, mp) {
        Some(_) => view.is_settled().then(|| life(&view.cluster, mp, addr) == Life::Live),
        None => allowed::is_member(&view.cluster, mp, addr, since),
    }
}

/// An attempt failed and left nothing behind.
fn failed(view: &View<'_>, why: ApiError) -> MoveChange {
    match view.mv.task == Task::Replace && !view.has_source() {
        true => MoveChange::Later { why },
        false => MoveChange::Finish { ending: Ending::Failed, why: Some(why), confirmed: false },
    }
}

/// Puts the move back to the start: it tries another target later.
fn later(mv: &mut Move) {
    attempts::retry(mv, mv.failures + 1 < GIVEN_TRIES);
}
