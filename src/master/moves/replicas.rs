//! Adds and deletes replicas of data partitions on request.
//!
//! The request starts a move and waits for it. After a time-out or a change of leader the move is
//! still finished or undone: its record has the phase.

use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::Master;
use crate::master::moves::ask::Hosts;
use crate::master::moves::requests::Requests;
use crate::master::replicas::cleanup::still_leads;
use crate::model::{
    Actor, Counter, DataPartition, Ending, Leftover, Move, PartitionKey, PartitionKind, Phase,
    RestoreReplica, StepTaken, Task,
};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::moves::gate::{Basis, permit};
use crate::plan::moves::precedence::{Rank, yields};
use crate::plan::moves::{ASK_AGAIN_AFTER, Answer, allowed};
use crate::state::{State, Txn};
use crate::wire::reply::Lack;
use crate::wire::reply::{ApiError, errors};
use std::time::Duration;

/// A request to add or delete a replica waits this long for another move of the partition to end
/// (v3.5.3: five tries, a second apart).
pub const MOVE_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// A request to move a meta replica waits this long for the end of the move, once the new one exists.
const META_MOVE_AWAITED_FOR: Duration = Duration::from_secs(15);

/// How a replica is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletion {
    /// The raft group may be changed without its leader.
    pub raft_force: bool,
    /// Deletes without a comparison, and even if too few replicas are left, but never the last healthy one.
    pub force: bool,
}

/// Adds a replica of a data partition. Returns when it is created; it catches up after that.
///
/// # Errors
/// The node cannot take it; another move of the partition is under way; the raft group or the
/// node refused, and nothing is left of it; or the outcome is not known, and it is undone or
/// finished later.
pub async fn add_data_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
) -> Result<(), ApiError> {
    join(master, actor, id, addr, "", false).await
}

/// As [`add_data_replica`]. Its bytes are compared even where applied indexes prove the copy.
///
/// # Errors
/// As there.
pub(crate) async fn add_compared_data_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
) -> Result<(), ApiError> {
    join(master, actor, id, addr, "", true).await
}

/// Restores a replica from the backup that its node kept. Returns the disk.
///
/// # Errors
/// The node reports no backup; otherwise as [`add_data_replica`].
pub async fn restore_data_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
) -> Result<String, ApiError> {
    let disk = {
        let live = master.live();
        let backups = live.reports.data_node(addr).map(|node| &node.backup_partitions);
        let backup = backups.and_then(|list| list.iter().find(|backup| backup.partition_id == id));
        backup.map(|backup| backup.disk.clone())
    };
    let disk = disk.ok_or_else(|| {
        ApiError::internal(format!("cannot find backup info for dp ({id}) on datanode ({addr})"))
    })?;
    if !master.state().data_partitions.get(&id).is_some_and(|dp| dp.has_host(addr)) {
        join(master, actor, id, addr, &disk, false).await?;
        return Ok(disk);
    }
    // A host that lost its replica is a member of the raft group already.
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    if is_moving(&master.state(), id) {
        return Err(taken());
    }
    if !still_leads(master, term).await {
        return Err(errors::NO_LEADER);
    }
    match Hosts::of_data(master, id).restore(addr, &disk).await {
        Answer::No(why) | Answer::Unknown(why) => Err(why),
        _ => Ok(disk),
    }
}

/// Adds a replica that is created, or restored from a backup on a disk.
async fn join(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
    backup_disk: &str,
    verifies_bytes: bool,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let adds =
        |mv: &Move| mv.task == Task::Add && mv.to.addr == addr && mv.backup_disk == backup_disk;
    if let Some(outcome) = same_move(master, (PartitionKind::Data, id), adds, term).await {
        return outcome;
    }
    // A decommission that has not begun is not waited for: the answer would depend on the moment.
    let is_queued = |mv: &Move| {
        mv.phase == Phase::Waiting && !mv.cancelled && !makes_way(&master.state(), id, actor)
    };
    if master.state().moves.get(&(PartitionKind::Data, id)).is_some_and(|mv| is_queued(mv)) {
        return Err(taken());
    }
    let free = |state: &State| {
        let unmarked = state
            .data_partitions
            .get(&id)
            .is_none_or(|dp| dp.restore_replica == RestoreReplica::STOP);
        (unmarked && !is_moving(state, id)) || makes_way(state, id, actor)
    };
    wait_until_free(master, MOVE_WAIT_TIMEOUT, free).await.map_err(|_| taken())?;
    let number = commit_request(master, actor, term, |it, txn| {
        it.add_data(txn, id, addr, (backup_disk, verifies_bytes))
    })
    .await?;
    match number {
        Some(number) => wait_for_move(master, (PartitionKind::Data, id), number, term).await,
        None => Ok(()),
    }
}

/// Deletes the replica of a data partition on a node. A node that is down is told later.
///
/// # Errors
/// It is the last healthy replica, or too few would be left; another move of the partition is
/// under way; the raft group refused, and nothing was changed; or the outcome is not known, and
/// the replica goes later.
pub async fn delete_data_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
    how: Deletion,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let removes = |mv: &Move| mv.task == Task::Remove && mv.from == addr;
    if let Some(outcome) = same_move(master, (PartitionKind::Data, id), removes, term).await {
        return outcome;
    }
    {
        // As in v3.5.3, a forbidden deletion is refused at once.
        let moment = master.moment();
        let dp = moment.state.data_partitions.get(&id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        check_deletion(&moment.view(&master.live().reports), dp, addr, how)?;
    }
    let free = |state: &State| !is_moving(state, id) || makes_way(state, id, actor);
    wait_until_free(master, MOVE_WAIT_TIMEOUT, free).await.map_err(|_| performing())?;
    let number =
        commit_request(master, actor, term, |it, txn| it.delete_data(txn, id, addr, how)).await?;
    wait_for_move(master, (PartitionKind::Data, id), number, term).await
}

/// Commits what `request` writes. It is checked against the present reports.
pub(crate) async fn commit_request<T: Send>(
    master: &Master,
    actor: &Actor,
    term: Term,
    request: impl Fn(&Requests<'_>, &mut Txn) -> Result<T, ApiError> + Send + Sync,
) -> Result<T, ApiError> {
    let committed = master.commit(actor, |state, txn| {
        Requests::now(master, state, actor, term, |it| request(it, txn))
    });
    committed.await
}

/// Waits for a move under way that does the same: clients and masters repeat slow requests.
pub(crate) async fn same_move(
    master: &Master,
    key: PartitionKey,
    same: impl Fn(&Move) -> bool,
    term: Term,
) -> Option<Result<(), ApiError>> {
    // A move that has been answered belongs to an earlier request.
    let number = master
        .state()
        .moves
        .get(&key)
        .filter(|mv| same(mv) && !mv.has_answered())
        .map(|mv| mv.number)?;
    Some(wait_for_move(master, key, number, term).await)
}

/// Waits until the partition is free for a move.
pub(crate) async fn wait_until_free(
    master: &Master,
    timeout: Duration,
    free: impl Fn(&State) -> bool,
) -> Result<(), ()> {
    let deadline = master.env.now() + timeout;
    let mut changed = master.moves.changed.subscribe();
    loop {
        if free(&master.state()) {
            return Ok(());
        }
        if master.env.now() >= deadline {
            return Err(());
        }
        // A reset frees it too, but changes no move.
        let _ = master
            .env
            .until(
                (master.env.now() + limits::MOVES_LOOK_INTERVAL).min(deadline),
                changed.changed(),
            )
            .await;
    }
}

/// Waits until a move has done what was asked for.
pub(crate) async fn wait_for_move(
    master: &Master,
    key: PartitionKey,
    number: u64,
    term: Term,
) -> Result<(), ApiError> {
    let deadline = master.env.now() + limits::MOVE_REPLY_TIMEOUT;
    let patient_until = master.env.now() + META_MOVE_AWAITED_FOR;
    let mut changed = master.moves.changed.subscribe();
    master.moves.wake();
    let mut last = ApiError::internal("the replica move is still in progress");
    loop {
        let state = master.state();
        match state.moves.get(&key).filter(|mv| mv.number == number) {
            Some(_) if mutant!("a move is answered when it begins") => return Ok(()),
            Some(mv) if mv.has_answered() => return Ok(()),
            // A large meta replica takes longer than a client waits. The old one leaves after this answer.
            Some(mv)
                if mv.task == Task::Relay
                    && (mv.phase.fills() || mv.transfer.evidence.is_some())
                    && master.env.now() >= patient_until =>
            {
                return Ok(());
            }
            // The move goes on after this answer, towards another node.
            Some(mv) if mv.kind == PartitionKind::Meta && mv.phase == Phase::Waiting => {
                return Err(ApiError::internal(mv.error.clone()));
            }
            Some(mv) => {
                let known = master.live().moves.fault(mv);
                last = known.clone().unwrap_or(last);
                // The outcome is unknown: the move goes on after this answer.
                if mv.phase == Phase::Leaving && mv.task != Task::Relay && known.is_some() {
                    return Err(last);
                }
            }
            None => return ended(&state, number).unwrap_or(Err(last)),
        }
        if master.ready_term() != Some(term) {
            return Err(ApiError::internal(format!("the leader has changed: {last}")));
        }
        // Leadership may end without a change of any move.
        let look = (master.env.now() + ASK_AGAIN_AFTER).min(deadline);
        let _ = master.env.until(look, changed.changed()).await;
        if master.env.now() >= deadline {
            return Err(last);
        }
    }
}

/// How a move ended, as far as it is remembered.
fn ended(state: &State, number: u64) -> Option<Result<(), ApiError>> {
    let past = state.past_moves.get(&number)?;
    Some(match past.ending {
        Ending::Done => Ok(()),
        Ending::PartitionGone if past.kind == PartitionKind::Meta => {
            Err(errors::META_PARTITION_NOT_EXISTS)
        }
        Ending::PartitionGone => Err(errors::DATA_PARTITION_NOT_EXISTS),
        Ending::Failed | Ending::Cancelled if past.last.lack == Some(Lack::Leader) => {
            Err(errors::NO_LEADER)
        }
        Ending::Cancelled if past.last.error.is_empty() => {
            Err(ApiError::internal("the move was cancelled"))
        }
        Ending::Failed | Ending::Cancelled => Err(ApiError::internal(past.last.error.clone())),
    })
}

/// Is a replica of the data partition being moved?
pub(crate) fn is_moving(state: &State, id: PartitionId) -> bool {
    state.moves.contains_key(&(PartitionKind::Data, id))
}

/// The partition has a queued move that yields to a request of this actor.
pub(crate) fn makes_way(state: &State, id: PartitionId, actor: &Actor) -> bool {
    let mv = state.moves.get(&(PartitionKind::Data, id));
    mv.is_some_and(|mv| yields(state, mv, Rank::of(actor, None), ""))
}

/// A new move of a replica of a data partition.
pub(crate) fn asked(dp: &DataPartition, actor: &Actor, wall: i64, term: Term) -> Move {
    Move {
        kind: PartitionKind::Data,
        partition: dp.partition_id,
        volume: dp.vol_id,
        ..asked_now(actor, wall, term)
    }
}

/// The fields of a new move that do not depend on the kind of its partition.
pub(crate) fn asked_now(actor: &Actor, wall: i64, term: Term) -> Move {
    Move {
        actor: actor.clone(),
        asked: wall,
        since: wall,
        term,
        steps: vec![StepTaken { step: "requested".into(), at: wall, error: String::new() }],
        ..Move::default()
    }
}

/// A replica that may still be on a node which is no host any more.
pub(crate) fn stray(dp: &DataPartition, addr: &str, wall: i64, term: Term) -> Leftover {
    Leftover {
        kind: PartitionKind::Data,
        partition: dp.partition_id,
        addr: addr.to_owned(),
        volume: dp.vol_id,
        term,
        doubtful: true,
        since: wall,
        ..Leftover::default()
    }
}

/// Starts a move, with the next number.
///
/// # Errors
/// The partition has a move already.
pub(crate) fn start(txn: &mut Txn, mv: Move) -> Result<u64, ()> {
    let key = crate::model::Record::key(&mv);
    if txn.read::<Move>(&key).is_some() && !mutant!("two moves of a partition at once") {
        return Err(());
    }
    let number = txn.alloc(Counter::Move);
    txn.put(Move { number, ..mv });
    Ok(number)
}

/// Another change of the partition's replicas came first.
pub(super) fn taken() -> ApiError {
    ApiError::internal("set RestoreReplicaMetaForbidden failed")
        .more("another change to its replicas is in progress (see cfs-master ctl move list), or has failed and needs /dataPartition/resetDecommissionStatus")
}

pub(super) fn performing() -> ApiError {
    ApiError::internal("one replica is performing decommission")
}

pub(super) fn check_deletion(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    addr: &str,
    how: Deletion,
) -> Result<(), ApiError> {
    if !how.force && !how.raft_force {
        allowed::may_lose(cluster, dp, addr, false)?;
    }
    // The move compares the replicas, and asks again.
    let basis = if how.force || how.raft_force { Basis::Force } else { Basis::Absent };
    permit(cluster, dp, addr, basis).map(drop).map_err(ApiError::from)
}
