//! The gate for one meta replica. No node keeps a backup of it, so its removal is final.

use super::{Basis, Permit, Refusal, is_forced};
use crate::cluster::Cluster;
use crate::cluster::capability::may_force_meta;
use crate::cluster::partition::{Partition, life, runs_raft};
use crate::cluster::replica_life::Life;
use crate::integrity::copies::{is_complete, is_relieved};
use crate::model::{MetaPartition, Move};
use crate::moves::meta::allowed::majority_is_left;
use crate::mutants::mutant;
use crate::wire::reply::ApiError;

/// # Errors
/// The replica on `addr` has to stay.
pub fn permit_meta(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
    basis: Basis<'_>,
) -> Result<Permit, Refusal> {
    if mp.has_host(addr) || !matches!(basis, Basis::Rollback) {
        majority_is_left(cluster, mp, addr).map_err(Refusal::Needed)?;
    }
    if let Basis::Move(mv) = basis
        && mp.has_host(addr)
        && !is_forced(mv)
        && !mutant!("any meta replica is right")
    {
        check_move(cluster, mp, mv)?;
    }
    Ok(Permit(addr.to_owned()))
}

/// Judges a removal without a quorum. Also returns the replicas that stay, each of which has to drop the member.
///
/// # Errors
/// None of them is known to be complete, or a node cannot do that.
pub fn permit_meta_by_force(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    addr: &str,
) -> Result<(Permit, Vec<String>), ApiError> {
    let stays = |host: &&String| *host != addr && runs_raft(cluster, mp, host);
    let staying = Vec::from_iter(mp.hosts.iter().filter(stays).cloned());
    if !staying.iter().any(|host| is_complete(cluster.state, mp.key(), host)) {
        return Err(ApiError::internal("no complete replica is left")
            .more("start one of its nodes with its old directories"));
    }
    may_force_meta(cluster.reports, mp, &staying)?;
    Ok((Permit(addr.to_owned()), staying))
}

fn check_move(cluster: &Cluster<'_>, mp: &MetaPartition, mv: &Move) -> Result<(), Refusal> {
    let from = &mv.from;
    let is_readable = life(cluster, mp, from) == Life::Live;
    if is_readable && !mv.proof.is_made {
        return Err(Refusal::Uncompared);
    }
    if mp.divergence.is_none() || mp.deviates(from) {
        return Ok(());
    }
    // A verified copy takes over the vote of a right replica. Without one, a live right replica stays, or the
    // wrong ones would gain on those that are left. A dead one has no vote, and is needed only if it is the last.
    let has_right_heir = mp.hosts.iter().any(|host| host != from && !mp.deviates(host));
    if !mp.is_disputed() && has_right_heir && (is_relieved(mv) || !is_readable) {
        return Ok(());
    }
    let why = format!(
        "the replicas of meta partition {} differ, and {from} may have the correct contents",
        mp.partition_id
    );
    let remedy = format!(
        "see cfs-master ctl health; to remove it anyway, request /metaReplica/delete?id={}&addr={from}&force=true",
        mp.partition_id
    );
    Err(Refusal::OnlyVersion(ApiError::internal(why).more(remedy)))
}
