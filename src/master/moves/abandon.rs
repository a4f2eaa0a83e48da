//! Ends a move that cannot go on, without the help of its raft group.
//!
//! Invariant: a replica that was never verified does not stay a host, nor does a replaced one that
//! the raft group may have removed. Its node keeps a backup of it.

use super::changes::{make, stamp};
use super::replicas::stray;
use crate::master::Master;
use crate::model::{Actor, DataPartition, Ending, Key, Leftover, Move, PartitionKind, Phase, Task};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::Partition;
use crate::plan::moves::MoveChange;
use crate::plan::moves::allowed::is_healthy;
use crate::plan::moves::gate::{Basis, permit};
use crate::wire::reply::{ApiError, errors};

/// Ends this move now.
///
/// # Errors
/// Its new replica may be all that is left of the partition, or nothing could be committed.
pub async fn abandon(master: &Master, actor: &Actor, mv: &Move) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let (id, stamp) = (mv.partition, stamp(master, term, true, 0));
    let before = master.state().data_partitions.get(&id).map(|dp| dp.peers.clone());
    let ended = master.commit(actor, |state, txn| {
        let now = txn.read::<Move>(&Key::Move(mv.kind, id).to_string());
        let Some(mv) = now.filter(|now| now.number == mv.number) else { return Ok(None) };
        let mut taken_off = None;
        let (rules, reports) = (master.rules_of(state), master.reports());
        let cluster = master.view_of(state, &rules, &reports);
        match (mv.kind, mv.unverified().or_else(|| replaced(&cluster, &mv))) {
            (PartitionKind::Data, Some(addr)) => {
                let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
                let has_copy = dp.hosts.iter().any(|host| is_healthy(&cluster, &dp, host));
                if dp.has_host(addr) && !has_copy && !dp.is_discard {
                    return Err(ApiError::internal(format!("the incomplete replica on {addr} may be the only copy left"))
                        .more("start another of the partition's nodes, or discard its data with /admin/setDpDiscard"));
                }
                let mut rest = DataPartition { is_recover: false, ..DataPartition::clone(&dp) };
                let may_copy = mv.phase == Phase::Repairing;
                let mut left = Leftover { may_copy, ..stray(&dp, addr, stamp.secs, term) };
                permit(&cluster, &dp, addr, Basis::Force)?.take_off(&mut rest, &mut left);
                txn.put(rest);
                txn.put(left);
                taken_off = Some(addr.to_owned());
            }
            // A meta replica is filled by raft, so one that is a host can stay.
            (PartitionKind::Meta, Some(new)) if txn.meta_partition(id).is_some_and(|mp| !mp.has_host(new)) => {
                let (kind, addr, volume, since) = (mv.kind, new.to_owned(), mv.volume, stamp.secs);
                txn.put(Leftover { kind, partition: id, addr, volume, term, doubtful: true, since, ..Leftover::default() });
            }
            _ => {}
        }
        let why = Some(ApiError::internal(format!("aborted by {actor}")));
        let change = MoveChange::Finish { ending: Ending::Cancelled, why, confirmed: false };
        make(state, txn, &change, &mv, &stamp);
        Ok(taken_off)
    });
    if let Some((addr, before)) = ended.await?.zip(before) {
        let mut live = master.live();
        let reported = live.reports.data_partition_mut(id);
        reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(&before));
        reported.remove_replica(&addr);
    }
    master.moves.tell();
    Ok(())
}

/// The old data replica, if its removal may have been requested and the partition works without it. As a host outside
/// the raft group it would miss all overwrites.
fn replaced<'a>(cluster: &Cluster<'_>, mv: &'a Move) -> Option<&'a str> {
    let is_leaving =
        (mv.kind, mv.task, mv.phase) == (PartitionKind::Data, Task::Relay, Phase::Leaving);
    let dp = cluster.state.data_partitions.get(&mv.partition).filter(|_| is_leaving)?;
    let stays = |host: &str| host != mv.from && dp.has_host(host) && is_healthy(cluster, dp, host);
    (stays(&mv.to.addr) && dp.members().quorum(stays).has_every_commit()).then_some(&mv.from)
}
