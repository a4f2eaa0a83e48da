//! The step that removes the old data replica of a move.

use super::{View, failed, lost};
use crate::cluster::partition::{is_lost, life};
use crate::cluster::replica_life::Life;
use crate::integrity::copies::is_relieved;
use crate::model::{DataPartition, Duty, Task};
use crate::moves::gate::{self, Basis, Permit, Refusal};
use crate::moves::{Action, Ask, MoveChange, PATIENCE_SECS, allowed, source, wait, wait_to_remove};
use crate::mutants::mutant;
use crate::waits::Reason;
use crate::wire::reply::{ApiError, Lack, errors};
use std::time::Duration;

pub(super) fn next(view: &View<'_>, dp: &DataPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    let is_lost = life(cluster, dp, &mv.to.addr) == Life::Dead;
    if is_relieved(mv) && (is_lost || mv.unverified().is_some()) && dp.has_host(&mv.from) {
        // The new replica has died, or the move was stored before moves were verified. An
        // earlier request may still be executed.
        match is_member(view, dp) {
            Some(false) => {}
            Some(true) if view.is_settled() && is_lost => return lost(view),
            Some(true) if view.is_settled() => return Action::Change(MoveChange::Doubted),
            _ if is_lost => {
                let (from, to) = (mv.from.clone(), mv.to.addr.clone());
                return wait(Reason::VerifiedTargetDown { from, to });
            }
            _ => return wait(Reason::LateRemoval { node: mv.from.clone() }),
        }
    } else if mv.task == Task::Replace
        && !view.in_doubt()
        && !mv.to.addr.is_empty()
        && !allowed::leaves_first(cluster, dp, mv)
    {
        let why = ApiError::internal(format!("{} is up: the new replica is added first", mv.from));
        return Action::Change(failed(view, why));
    }
    let doubt = view.in_doubt();
    let is_early =
        mv.task.is_decommission() && view.lasted().as_secs() < PATIENCE_SECS.unsigned_abs();
    let give_up = |why: ApiError| match doubt || is_relieved(mv) || is_early {
        // The move cannot be given up: the replica may have left already, or its replacement is
        // there. In the first minute a missing host may return.
        true => wait_to_remove(&mv.from, &why),
        false => Action::Change(failed(view, why)),
    };
    let has_findings = mv.task == Task::Remove
        && cluster.state.damage.contains_key(&mv.partition)
        && !mutant!("a refused removal waits");
    let permit = match permit(view, dp) {
        // No wait brings back a replica that the comparison has condemned.
        Err(refusal @ Refusal::Needed(_))
            if !is_relieved(mv) && (has_findings || mv.proof.objection.is_some()) =>
        {
            return refused(view, dp, refusal);
        }
        Err(Refusal::Needed(why)) => return give_up(why),
        decided => decided,
    };
    // Beside a dead member the nodes may refuse to remove any other one.
    let must_go_first = mv.raft_force && life(cluster, dp, &mv.from) == Life::Dead;
    if let (Err(why), false) = (allowed::majority_is_left(cluster, dp, &mv.from), must_go_first) {
        return wait_to_remove(&mv.from, &why);
    }
    let via = match view.leader() {
        // By force each host acts alone, so those that stay must be asked.
        Some(leader) if !mv.raft_force || leader != mv.from => vec![leader],
        _ if mv.raft_force => staying_holders(view, dp),
        _ => return give_up(errors::NO_LEADER.for_lack_of(Lack::Leader)),
    };
    if via.is_empty() {
        return give_up(ApiError::internal(format!("no host but {} has a replica", mv.from)));
    }
    match permit {
        Ok(permit) => Action::Ask(permit.remove(via, source(&dp.peers, mv), mv.raft_force)),
        Err(refusal) => refused(view, dp, refusal),
    }
}

/// The hosts that stay, live ones first. A node without the replica would confirm any removal.
fn staying_holders(view: &View<'_>, dp: &DataPartition) -> Vec<String> {
    let stays = |host: &&String| **host != view.mv.from && !is_lost(&view.cluster, dp, host);
    let mut hosts: Vec<String> = dp.hosts.iter().filter(stays).cloned().collect();
    hosts.sort_by_key(|host| life(&view.cluster, dp, host) != Life::Live);
    hosts
}

/// What follows if the gate lacks evidence. An earlier request may have had it, and may still be executed.
fn refused(view: &View<'_>, dp: &DataPartition, refusal: Refusal) -> Action {
    let (mv, (from, all)) = (view.mv, view.old_hosts());
    let patience = Duration::from_secs(PATIENCE_SECS.unsigned_abs());
    let next = match (refusal, view.failing_for(patience)) {
        (Refusal::Uncompared, _) if is_relieved(mv) => Action::Change(MoveChange::Doubted),
        (_, _) if is_relieved(mv) => return wait(Reason::OnlyVersion { from: mv.from.clone() }),
        // A comparison can take hours, and must not hold up healing.
        (Refusal::Uncompared, _)
            if from.len() < all && (mv.duty == Some(Duty::Replicas) || from.len() < 2) =>
        {
            Action::Change(failed(view, ApiError::internal("another replica is down")))
        }
        (Refusal::Uncompared, None) => return Action::Ask(Ask::Verify { from }),
        (Refusal::Uncompared, Some(why)) => Action::Change(failed(view, why)),
        (refusal, _) => Action::Change(failed(view, refusal.into())),
    };
    match !view.in_doubt() || (view.is_settled() && is_member(view, dp) == Some(true)) {
        true => next,
        false => wait(Reason::LateRemoval { node: mv.from.clone() }),
    }
}

fn permit(view: &View<'_>, dp: &DataPartition) -> Result<Permit, Refusal> {
    let is_removed = view.in_doubt() && is_member(view, dp) == Some(false);
    let basis = if is_removed { Basis::Removed } else { Basis::Move(view.mv) };
    gate::permit(&view.cluster, dp, &view.mv.from, basis)
}

fn is_member(view: &View<'_>, dp: &DataPartition) -> Option<bool> {
    allowed::is_member(&view.cluster, dp, &view.mv.from, view.memory.since.unwrap_or_default())
}
