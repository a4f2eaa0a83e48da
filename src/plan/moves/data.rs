//! Decides the steps of moves of data replicas.
//!
//! The new replica joins and is created; `filling.rs` has what follows until it is verified. Only
//! then does the old one leave, unless it is dead. `records.rs` changes the records.

mod filling;
mod leaving;
mod records;

use super::gate::{self, Basis, Refusal};
use super::movable::{Effect, Movable, MoveOf, Stamp};
use super::precedence::is_automatic;
use super::{
    Action, AfterAnswer, Answer, Ask, ELECTED_WITHIN, ELECTION_INTERVAL, ELECTIONS_MAX, JOIN_TRIES,
    LATE_MAX, MoveChange, PATIENCE_SECS, RETRY_AFTER_SECS, Reached, allowed, attempts, finish,
    wait, wait_to_remove, wait_until,
};
use crate::cluster::capability::may_copy;
use crate::cluster::partition::{is_stuck, life, may_be_loading};
use crate::cluster::records::may_be_removed;
use crate::cluster::replica_life::Life;
use crate::integrity::copies::{
    is_complete, is_relieved, may_hold_only_version, may_lead, renewal_secs,
};
use crate::model::{Cause, DataPartition, Duty, Ending, Move, PartitionKind, Phase, Task};
use crate::moves::allowed::must_leave_first;
use crate::mutants::mutant;
use crate::waits::{BACK_WITHIN, BEGIN_AFTER_SECS, Reason};
use crate::wire::reply::{ApiError, Lack};
use std::time::Duration;

type View<'a> = MoveOf<'a, DataPartition>;

/// The next step of a move that is not cancelled.
pub(super) fn action(view: &View<'_>, dp: &DataPartition) -> Action {
    match view.mv.phase {
        _ if gate::was_removed_by_go(&view.cluster, dp, view.mv) => {
            Action::Change(MoveChange::Left)
        }
        Phase::Waiting => waiting(view, dp),
        Phase::Leaving => leaving::next(view, dp),
        Phase::Joining => joining(view, dp),
        Phase::Creating => filling::creating(view, dp),
        Phase::Priming | Phase::Repairing | Phase::Verifying => filling::next(view, dp),
        Phase::Electing => electing(view, dp),
        Phase::Retracting => retracting(view, dp),
        Phase::Deleting => view.deleting(),
    }
}

impl Movable for DataPartition {
    fn action(view: &View<'_>, partition: &Self) -> Action {
        action(view, partition)
    }

    fn after_answer(view: &View<'_>, ask: &Ask, answer: Answer) -> AfterAnswer {
        let (mv, doubt) = (view.mv, view.in_doubt());
        let may_have_left = doubt || mv.phase == Phase::Retracting || is_relieved(mv);
        let lacks_its_source =
            mv.task == Task::Replace && view.partition.is_some_and(|dp| !dp.has_host(&mv.from));
        AfterAnswer::Change(match (ask, answer) {
            (Ask::RemoveMember { .. }, Answer::No(why)) if !may_have_left => failed(view, why),
            (Ask::RemoveMember { .. }, Answer::No(why)) if is_blocked(view) => {
                let why = format!(
                    "{} cannot be removed while the other old host is down: delete that host's \
                     replica first, then this one: {why}",
                    mv.from
                );
                let why = Some(ApiError::internal(why));
                MoveChange::Finish { ending: Ending::Failed, why, confirmed: false }
            }
            (Ask::AddMember { .. }, Answer::No(why))
                if doubt || !lacks_its_source || view.memory.asked >= JOIN_TRIES =>
            {
                not_joined(view, why)
            }
            (Ask::Forget { peer, .. }, Answer::Done(_)) if mv.phase == Phase::Joining => {
                let why = format!("some replicas still listed {} as a raft member", peer.addr);
                return AfterAnswer::Again(ApiError::internal(why));
            }
            (Ask::Create { .. }, Answer::Done(disk)) => MoveChange::Created { disk },
            (Ask::Restore { disk, .. }, Answer::Done(_)) => {
                MoveChange::Created { disk: disk.clone() }
            }
            (_, Answer::Reached(Reached::Primed(baseline))) => MoveChange::Primed { baseline },
            (_, Answer::Reached(Reached::RaftRuns)) if mv.transfer.skips_priming => {
                MoveChange::Reject {
                    why: ApiError::internal(format!(
                        "{} started raft before its data was copied",
                        mv.to.addr
                    )),
                }
            }
            (_, Answer::Reached(Reached::RaftRuns)) => MoveChange::Restart,
            (_, Answer::Reached(Reached::Copied { bytes, baseline })) => {
                MoveChange::Copied { bytes, baseline }
            }
            (Ask::Create { .. }, Answer::No(why)) if filling::awaits_room(view, &why) => {
                return AfterAnswer::Again(why);
            }
            (Ask::Create { .. } | Ask::Restore { .. }, Answer::No(why)) => {
                MoveChange::Retract { why, doubtful: doubt }
            }
            (ask, answer) => return view.after_usual_answer(ask, answer),
        })
    }

    fn change(&mut self, change: &MoveChange, mv: &mut Move, stamp: &Stamp, effect: &mut Effect) {
        records::change(self, change, mv, stamp, effect);
    }
}

fn waiting(view: &View<'_>, dp: &DataPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    let from_is_gone = !dp.has_host(&mv.from);
    let in_secs = |secs: i64| cluster.now + Duration::from_secs(secs.max(0).unsigned_abs());
    if dp.is_discard || cluster.state.volumes.get(&dp.vol_id).is_none_or(|v| may_be_removed(v)) {
        return finish(Ending::Done, None);
    }
    if mv.task != Task::Add && from_is_gone && dp.hosts.len() >= usize::from(dp.replica_num) {
        return finish(Ending::Done, None);
    }
    // Only a raft leader can tell whether it may end, and it must not begin.
    if mv.cancelled && gate::may_be_expelled(cluster, mv) {
        return wait(Reason::NoLeader);
    }
    if mv.is_paused {
        return wait(Reason::Paused);
    }
    let begin = secs_left(mv.asked, BEGIN_AFTER_SECS, cluster.wall_secs);
    if let Some(end) = withdrawn(view, dp) {
        return end;
    }
    let is_needed = || {
        matches!(gate::permit(cluster, dp, &mv.from, Basis::Move(mv)), Err(Refusal::OnlyVersion(_)))
    };
    // A live replica that is known to be right can be the source of its own replacement.
    let is_source = life(cluster, dp, &mv.from) != Life::Dead
        && !may_hold_only_version(cluster.state, dp, &mv.from);
    if is_automatic(mv) && !is_source && is_needed() {
        let reason = Reason::OnlyVersion { from: mv.from.clone() };
        return match mv.duty {
            Some(_) => finish(Ending::Cancelled, Some(ApiError::internal(reason.to_string()))),
            None => wait(reason),
        };
    }
    if begin > 0 && mv.duty.is_none() {
        return wait_until(Reason::SortedByWeight, in_secs(begin));
    }
    // The next attempt takes a dead replica out first, so it does not fail as the last one did.
    let has_died = mv.task == Task::Relay
        && !dp.has_special_replica_num()
        && life(cluster, dp, &mv.from) == Life::Dead;
    let between = if from_is_gone || has_died {
        attempts::pause_while_lacking(mv)
    } else if mv.lack == Some(Lack::PauseOfAppends) && must_leave_first(cluster, dp, mv) {
        BEGIN_AFTER_SECS
    } else {
        RETRY_AFTER_SECS
    };
    let failed_at = attempts::failed_at(mv);
    let again = failed_at.map_or(0, |at| secs_left(at, between, cluster.wall_secs));
    if again > 0 {
        let blocker =
            allowed::may_be_replaced(cluster, dp, &mv.from, true).err().filter(|_| !mv.raft_force);
        let why = blocker.as_ref().map_or(mv.error.as_str(), ApiError::explanation);
        let reason = Reason::NextAttempt { secs: again.unsigned_abs(), why: why.to_owned() };
        return wait_until(reason, in_secs(again));
    }
    if allowed::has_unheard_hosts(cluster, dp) {
        return wait(Reason::NewMasterLeader);
    }
    if let Err(why) = may_copy(cluster, dp, &mv.from) {
        return Action::Change(failed(view, why));
    }
    let mut left = cluster.state.leftovers_of(PartitionKind::Data, dp.partition_id);
    // A restart does not wait for a node that is down: the log might be cut meanwhile.
    let is_up = |addr: &str| cluster.heard_data_node(addr).1.is_active();
    let is_wanted =
        |addr: &&String| (**addr == mv.to.addr || mv.transfer.skips_priming) && is_up(addr);
    if let Some(addr) = left.find(is_wanted)
        && (mv.failures > 0 || mv.transfer.skips_priming)
        && view.lasted() < LATE_MAX + BACK_WITHIN
    {
        return wait(Reason::LeftoverOn { node: addr.clone() });
    }
    if !from_is_gone && allowed::may_come_back(cluster, dp, &mv.from) && !mv.raft_force {
        return wait(Reason::SourceDown { from: mv.from.clone() });
    }
    if !mv.raft_force
        && !from_is_gone
        && let Err(why) = allowed::may_be_replaced(cluster, dp, &mv.from, mv.failures > 0)
    {
        let due = failed_at.map_or(mv.asked, |at| at + between);
        let waits = secs_left(due, PATIENCE_SECS, cluster.wall_secs) > 0
            || dp.hosts.iter().any(|host| allowed::may_come_back(cluster, dp, host))
            || gate::may_be_expelled(cluster, mv);
        return match waits {
            true => wait_to_remove(&mv.from, &why),
            false => Action::Change(failed(view, why)),
        };
    }
    Action::Begin
}

/// The autopilot plans again instead of waiting for a retry, and its move must not replace a replica that has
/// only just gone down. Once the old replica has left, the move goes on like any other.
fn withdrawn(view: &View<'_>, dp: &DataPartition) -> Option<Action> {
    let (mv, cluster) = (view.mv, &view.cluster);
    let duty = mv.duty.filter(|_| view.has_source())?;
    let cause = mv.origin.cause;
    let is_down = |host: &&String| {
        let is_lost = || {
            cluster
                .state
                .autopilot
                .as_ref()
                .is_some_and(|it| it.outages.get(*host).is_some_and(|it| it.is_lost))
        };
        let is_replaced = || {
            duty == Duty::Heal
                && **host == mv.from
                && (is_lost()
                    || (cluster.heard_data_node(host).1.is_active()
                        && (cause == Some(Cause::DiskBroken)
                            || is_stuck(cluster, dp, host)
                            || !may_be_loading(cluster, PartitionKind::Data, host))))
        };
        life(cluster, dp, host) == Life::Dead && !is_replaced()
    };
    let is_needless = (mv.raft_force && life(cluster, dp, &mv.from) == Life::Live)
        || (cause == Some(Cause::Damaged)
            && is_complete(cluster.state, (mv.kind, mv.partition), &mv.from));
    if mv.failures > 0 {
        Some(finish(Ending::Failed, None))
    } else if is_needless || cluster.state.autopilot.as_ref().is_some_and(|it| !it.allows(duty)) {
        Some(finish(Ending::Cancelled, None))
    } else {
        let host = dp.hosts.iter().find(is_down)?;
        Some(finish(
            Ending::Failed,
            Some(ApiError::internal(format!("the replica on {host} is down"))),
        ))
    }
}

/// Seconds left of a pause. 0 if it begins so far ahead that the wall clock must have jumped.
fn secs_left(began: i64, pause: i64, wall_secs: i64) -> i64 {
    let left = began.saturating_add(pause).saturating_sub(wall_secs);
    if left > 2 * pause { 0 } else { left.max(0) }
}

fn joining(view: &View<'_>, dp: &DataPartition) -> Action {
    let mv = view.mv;
    if dp.has_host(&mv.to.addr) {
        return Action::Change(MoveChange::Joined);
    }
    if let Some(wait) = view.resting() {
        return wait;
    }
    if let Err(why) = allowed::may_gain(&view.cluster, dp, &mv.to.addr) {
        return Action::Change(not_joined(view, why));
    }
    if allowed::keeps_majority(&view.cluster, dp).is_none() {
        return wait(Reason::NewMasterLeader);
    }
    // Joining sets the repairing flag. Once that is cleared, appends would bypass the new replica.
    if let Some(until) = view.memory.may_reopen_until.filter(|until| view.cluster.now < *until) {
        return wait_until(Reason::LateReopening, until);
    }
    // A leader that has missed a forced removal would agree to add that node, and tell nobody.
    if let Some((peer, via)) = allowed::forgotten_by(&view.cluster, dp) {
        let may_become_host = view.cluster.state.data_node_by_addr(&peer.addr).is_some();
        if !may_become_host || mutant!("a move forces a future host out") {
            return Action::Ask(Ask::Forget { via, peer });
        }
        // A forced removal that arrives late would expel a host. So it is left to a leftover, which
        // keeps the node from being chosen while the request is in flight.
        let is_target = peer.addr == mv.to.addr;
        let may_have_joined = is_target && view.in_doubt();
        if !may_have_joined && view.lasted().as_secs() < allowed::REPORTED_WITHIN_SECS {
            return wait(Reason::MemberDisputed { node: peer.addr });
        }
        let why =
            ApiError::internal(format!("only some replicas list {} as a raft member", peer.addr));
        return Action::Change(match is_target {
            true => MoveChange::Retract { why, doubtful: true },
            false => not_joined(view, why),
        });
    }
    let via = match view.leader() {
        Some(leader) => vec![leader],
        None if view.is_young() => return wait(Reason::NewMasterLeader),
        None => match view
            .memory
            .since
            .map(|since| since + ELECTED_WITHIN)
            .filter(|elected| view.cluster.now < *elected)
        {
            Some(elected) => return wait_until(Reason::Election, elected),
            None => dp.hosts.to_vec(),
        },
    };
    Action::Ask(Ask::AddMember { via, peer: mv.to.clone() })
}

fn not_joined(view: &View<'_>, why: ApiError) -> MoveChange {
    match view.in_doubt() {
        true => MoveChange::Retract { why, doubtful: true },
        false => failed(view, why),
    }
}

/// Gives up a verified replica that has died before the old one has left.
fn lost(view: &View<'_>) -> Action {
    let why = ApiError::internal(format!("New replica {} is unavailable", view.mv.to.addr));
    Action::Change(MoveChange::Reject { why })
}

/// Nodes let no member leave a group of three while another one is down. After some time the move ends
/// with all three, so that the dead one can be removed.
fn is_blocked(view: &View<'_>) -> bool {
    let ((live, all), mv) = (view.old_hosts(), view.mv);
    (mv.phase, all) == (Phase::Leaving, 2)
        && is_relieved(mv)
        && mv.unverified().is_none()
        && live == [mv.from.as_str()]
        && (!view.memory.in_doubt || view.disproved())
        && view.lasted() >= LATE_MAX + BACK_WITHIN
}

/// Clients find a leader only among the hosts that they know. So an old host that stays takes the
/// lead from the one that leaves. If none stays, clients get the time to learn of the new one.
fn electing(view: &View<'_>, dp: &DataPartition) -> Action {
    let (mv, cluster, memory) = (view.mv, &view.cluster, view.memory);
    if mv.unverified().is_some() {
        return Action::Change(MoveChange::Doubted);
    }
    let (live, all) = view.old_hosts();
    // A single old replica has no majority beside a dead new one.
    if all == 1 && !live.is_empty() && life(cluster, dp, &mv.to.addr) == Life::Dead {
        return lost(view);
    }
    let is_spare = view.old_quorum().holds();
    let left = secs_left(mv.since, renewal_secs(cluster.reports, cluster.now), cluster.wall_secs);
    if all == 1 && !live.is_empty() && left > 0 {
        let (from, to) = (mv.from.clone(), mv.to.addr.clone());
        return wait(Reason::ViewsLackTarget { from, to, secs: left.unsigned_abs() });
    }
    let key = (PartitionKind::Data, dp.partition_id);
    let staying =
        live.into_iter().filter(|host| *host != mv.from && is_complete(cluster.state, key, host));
    let heir = staying.min_by_key(|host| !may_lead(cluster.state, key, host));
    match (view.leader(), heir, memory.asked_at) {
        (Some(leader), Some(on), None) if leader == mv.from => Action::Ask(Ask::Lead { on }),
        (Some(_), ..) => Action::Change(MoveChange::Elected),
        _ if memory.asked >= ELECTIONS_MAX && is_spare => Action::Change(MoveChange::Retract {
            why: ApiError::internal(format!(
                "wait leader selection  new addr {}  timeout",
                mv.to.addr
            )),
            doubtful: false,
        }),
        (.., Some(at)) if cluster.now < at + ELECTION_INTERVAL => {
            wait_until(Reason::NoLeader, at + ELECTION_INTERVAL)
        }
        (_, heir, _) => Action::Ask(Ask::Lead { on: heir.unwrap_or_else(|| mv.to.addr.clone()) }),
    }
}

/// Removes the new member again. Where the group has no majority without it, each old host drops it
/// by itself. It may have voted, and may hold the only live copy of acknowledged writes: it
/// stays until a majority of the old hosts is live.
fn retracting(view: &View<'_>, dp: &DataPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    let permit = match gate::permit(cluster, dp, &mv.to.addr, Basis::Rollback) {
        Ok(permit) => permit,
        Err(why) => return wait_to_remove(&mv.to.addr, &why.into()),
    };
    let ((live, all), peer) = (view.old_hosts(), mv.to.clone());
    match view.leader().filter(|_| all > 1 && !view.needs_target()) {
        Some(leader) => Action::Ask(permit.remove(vec![leader], peer, false)),
        // Force would restore no quorum, and the target may have overwrites that the live hosts lack.
        None if !view.old_quorum().holds() => view.needed(),
        None => Action::Ask(permit.forget(live, peer)),
    }
}

/// An attempt failed and left nothing behind.
fn failed(view: &View<'_>, why: ApiError) -> MoveChange {
    let mv = view.mv;
    let is_over = |dp: &DataPartition| attempts::is_last(mv) && dp.has_host(&mv.from);
    match !mv.task.is_decommission() || view.partition.is_none_or(is_over) {
        true => MoveChange::Finish { ending: Ending::Failed, why: Some(why), confirmed: false },
        false => MoveChange::Later { why },
    }
}
