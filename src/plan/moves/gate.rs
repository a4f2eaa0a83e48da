//! The one gate for removing replicas. Only this module makes a [`Permit`], and only a `Permit` makes a request
//! that removes a host or deletes a replica. [`permit`] judges a data replica and [`permit_meta`] a meta replica,
//! by evidence about those that stay. [`permit_cleaning`] and [`permit_deletion`] judge whole partitions.
//!
//! * A replica that can be read leaves only after it was compared with those that stay.
//! * One that cannot be read leaves unless findings, sizes or restarts say that it may have more than they.
//! * An operator's force replaces that evidence, but never removes the last healthy replica.

mod meta;
mod whole;

pub use meta::{permit_meta, permit_meta_by_force};
pub use whole::{permit_cleaning, permit_deletion};

use super::Ask;
use super::allowed::{healthy_replica_is_left, is_healthy, is_outside_group};
use super::movable::has_old_replica;
use super::precedence::is_automatic;
use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, leader, life};
use crate::cluster::records::record_of;
use crate::cluster::replica_life::Life;
use crate::integrity::copies::{
    has_heir, holds_only_right_version, is_relieved, may_hold_only_version,
};
use crate::integrity::origins::{Origins, is_pair_with_copy, was_single};
use crate::integrity::{backups, last_sizes, overdue};
use crate::model::{Actor, Autopilot, DataPartition, Duty, Leftover, Move, Phase, Retention, Task};
use crate::mutants::mutant;
use crate::state::State;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;

/// What a removal rests on.
#[derive(Clone, Copy)]
pub enum Basis<'a> {
    /// The proof or the force in this move, whose old replica it is.
    Move(&'a Move),
    /// It cannot be read, or is no raft member.
    Absent,
    /// It is the new replica of a move that is rolled back, so it has only what the others gave it.
    Rollback,
    /// The raft group has already removed it at a request that had a permit.
    Removed,
    /// An operator's request, which is in the audit log.
    Force,
}

#[derive(Debug, PartialEq)]
pub enum Refusal {
    /// No healthy replica would stay.
    Needed(ApiError),
    /// The replicas have to be compared, or compared again.
    Uncompared,
    /// It may have bytes that no other replica has.
    OnlyVersion(ApiError),
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Needed(why) | Refusal::OnlyVersion(why) => why,
            Refusal::Uncompared => Self::internal("the replicas have not been compared yet"),
        }
    }
}

/// The replica on this node may be removed now.
#[must_use]
pub struct Permit(String);

/// # Errors
/// The replica on `addr` has to stay.
pub fn permit(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    basis: Basis<'_>,
) -> Result<Permit, Refusal> {
    if !(dp.is_discard && matches!(basis, Basis::Force)) {
        healthy_replica_is_left(cluster, dp, addr).map_err(Refusal::Needed)?;
    }
    match basis {
        _ if dp.is_discard || !dp.has_host(addr) => {}
        Basis::Move(mv) if !is_forced(mv) => check_move(cluster, dp, mv)?,
        Basis::Absent => check_records(cluster, dp, addr)?,
        _ => {}
    }
    Ok(Permit(addr.to_owned()))
}

impl Permit {
    /// The node that may be told to give up its replica.
    pub fn node(&self) -> &str {
        &self.0
    }

    pub(super) fn remove(self, via: Vec<String>, peer: Peer, force: bool) -> Ask {
        assert_eq!(self.0, peer.addr);
        Ask::RemoveMember { via, peer, force }
    }

    pub(super) fn forget(self, via: Vec<String>, peer: Peer) -> Ask {
        assert_eq!(self.0, peer.addr);
        Ask::Forget { via, peer }
    }

    /// Takes the host off the record without its raft group. Its node keeps a backup.
    pub fn take_off(self, dp: &mut DataPartition, left: &mut Leftover) {
        backups::keep(left, dp, Retention::UntilTimeout, 0);
        dp.remove_host(&self.0);
        dp.replicas.retain(|replica| replica.addr != self.0);
    }
}

/// A Go master has removed the old replica from the raft group, and has stopped before it stored that. The replica
/// still serves reads, but gets no overwrites.
pub(super) fn was_removed_by_go(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    let has_healthy_heir = || {
        dp.hosts.iter().any(|host| *host != mv.from && is_healthy(cluster, dp, host))
            && permit(cluster, dp, &mv.from, Basis::Absent).is_ok()
    };
    mv.actor == Actor::GoMaster
        && !matches!(mv.phase, Phase::Electing | Phase::Leaving | Phase::Deleting)
        && has_old_replica(dp, mv)
        && is_outside_group(cluster, dp, &mv.from)
        && (has_healthy_heir() || has_sole_heir(cluster, dp, mv))
        && !mutant!("a Go master stores a removal at once")
}

/// A Go master may have removed the old replica from the raft group. If the move ended now, that would stay a host.
pub fn may_be_expelled(cluster: &Cluster<'_>, mv: &Move) -> bool {
    let dp = cluster.state.data_partitions.get(&mv.partition);
    dp.filter(|dp| mv.actor == Actor::GoMaster && has_old_replica(&***dp, mv))
        .is_some_and(|dp| leader(cluster, &**dp).is_none() || was_removed_by_go(cluster, dp, mv))
}

/// The new replica is the whole raft group, so nothing can verify it. An old replica that reports more bytes
/// may have appends that have bypassed it, and stays until an operator stops its node.
fn has_sole_heir(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> bool {
    let [old, new] = [&mv.from, &mv.to.addr].map(|it| dp.replica(cluster.reports, it));
    let Some(new) = new.filter(|it| it.is_repaired()) else { return false };
    let has_no_more = old.is_some_and(|old| old.contents.used <= new.contents.used);
    (has_no_more || life(cluster, dp, &mv.from) == Life::Dead) && dp.hosts.len() == 2
}

fn is_forced(mv: &Move) -> bool {
    mv.is_forced || (mv.raft_force && !is_automatic(mv))
}

fn only_version(why: String) -> Refusal {
    let remedy = "see cfs-master ctl scrub --status; to remove it anyway: cfs-master ctl partition remove-replica --force";
    Refusal::OnlyVersion(ApiError::internal(why).more(remedy))
}

fn check_move(cluster: &Cluster<'_>, dp: &DataPartition, mv: &Move) -> Result<(), Refusal> {
    let Move { from, proof, .. } = mv;
    // Such a move has begun because the replica was dead.
    let leaves_first = mv.task == Task::Replace && !mv.to.addr.is_empty() && !mv.fence.is_bypassed;
    let is_readable = life(cluster, dp, from) == Life::Live
        && !is_outside_group(cluster, dp, from)
        && !leaves_first
        && !mv.raft_force;
    let has_restarted = |(addr, started): (&String, &i64)| {
        let node = cluster.data_node(addr);
        node.heard_at.is_some() && node.start_time != *started
    };
    let is_outdated = (proof.heirs.iter().any(has_restarted)
        && !mutant!("a target survives a power loss"))
        || (is_readable && proof.absent.contains(from) && !is_failing(cluster, dp, from));
    let is_uncompared = is_outdated || !proof.is_made;
    // The old replica may have been down during the copy. A new comparison decides, and no finding can.
    if is_relieved(mv) && is_uncompared {
        return Err(Refusal::Uncompared);
    }
    if !has_heir(mv) {
        check_records(cluster, dp, from)?;
    }
    if mv.raft_force && dp.hosts.len() == 2 && has_more_than_survivor(cluster, dp, from) {
        return Err(only_version(format!("{from} may have writes that the other replica lacks")));
    }
    if is_readable && is_uncompared && !mutant!("a removal compares nothing") {
        return Err(Refusal::Uncompared);
    }
    proof.objection.clone().map_or(Ok(()), |why| Err(only_version(why)))
}

/// Reads of this replica may fail.
pub fn is_failing(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> bool {
    crate::cluster::broken::is_broken(cluster, dp, addr)
        || super::mark::bad_hosts(cluster.reports, dp).contains(&addr)
}

fn has_more_than_survivor(cluster: &Cluster<'_>, dp: &DataPartition, lost: &str) -> bool {
    last_sizes::may_have_more(cluster, &record_of(cluster.state), dp.partition_id, lost)
        || cluster.state.scrubber().overdue.may_be_only_right(dp, lost)
}

fn has_own_version(state: &State, dp: &DataPartition, addr: &str) -> bool {
    may_hold_only_version(state, dp, addr) || holds_only_right_version(state, dp, addr)
}

fn is_approved(state: &State, addr: &str) -> bool {
    state.autopilot.as_ref().and_then(|it| it.outages.get(addr)).is_some_and(|it| it.is_approved)
}

/// Findings or its last size keep the replica, unless an operator has approved its node as lost.
pub(crate) fn is_kept(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    record: &Autopilot,
) -> bool {
    let is_down = !cluster.heard_data_node(addr).1.is_active();
    let may_have_more = || {
        is_down && dp.hosts.len() > 2 && last_sizes::may_have_open_file(cluster, record, dp, addr)
    };
    (has_own_version(cluster.state, dp, addr) || may_have_more())
        && !is_approved(cluster.state, addr)
}

fn check_records(cluster: &Cluster<'_>, dp: &DataPartition, addr: &str) -> Result<(), Refusal> {
    match is_kept(cluster, dp, addr, &record_of(cluster.state)) {
        true => Err(only_version(format!("{addr} may have the only correct version of an extent"))),
        false => Ok(()),
    }
}

fn was_compared(mv: &Move) -> bool {
    let proof = &mv.proof;
    proof.is_made && !proof.absent.contains(&mv.from)
}

/// The old replica leaves unread, and those that stay may be one replica and its copies. Their agreement then
/// proves nothing, also about the replicas that those copies have replaced.
pub fn loses_last_witness(state: &State, dp: &DataPartition, mv: &Move) -> bool {
    if was_compared(mv) {
        return false;
    }
    let overdue = overdue::with_last_copies(state, dp.partition_id);
    let staying = dp.hosts.iter().filter(|it| **it != mv.from && **it != mv.to.addr);
    overdue.has_copy(dp.partition_id)
        && Origins::of(state, &overdue, dp).may_share_source(&Vec::from_iter(staying.cloned()))
        && !mutant!("copies prove their source")
}

/// How long the old replica of a move stays on its node as a backup. `None`: those that stay are proven.
/// [`loses_last_witness`] overrides it for all backups of the partition.
pub fn retention(state: &State, dp: &DataPartition, mv: &Move) -> Option<Retention> {
    let proof = &mv.proof;
    // A copy of the only other replica cannot prove that one right.
    let others = dp.hosts.iter().filter(|it| **it != mv.from && **it != mv.to.addr).count();
    let may_have_more = others == 1
        || mv.phase != Phase::Leaving
        || is_pair_with_copy(state, dp)
        || mv.raft_force
        || is_forced(mv)
        || has_own_version(state, dp, &mv.from)
        || state.scrubber().overdue.were_others_down(dp, &mv.from, &mv.to.addr);
    // An old node accepts the append of an open file until the replica is deleted.
    let may_get_more = mv.fence.is_on && was_single(state, dp, &mv.from);
    if proof.may_have_more || may_get_more || (!was_compared(mv) && may_have_more) {
        return Some(Retention::UntilTimeout);
    }
    // A backup would keep a full disk full.
    let is_exposed = proof.may_be_unsynced
        && mv.duty != Some(Duty::Space)
        && !mutant!("a slow disk gets no backup");
    let is_proven = proof.is_complete && !is_exposed && !state.damage.contains_key(&mv.partition);
    (!is_proven).then_some(Retention::UntilProven)
}
