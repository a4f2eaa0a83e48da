//! Decommissions replicas of data partitions on request.

use super::displace::read_move;
use super::replicas::commit_request;
use super::requests::{Requests, put_derived};
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::Master;
use crate::model::{Actor, DataPartition, Key, Move, PartitionKey, PartitionKind, Phase};
use crate::plan::moves::fields;
use crate::plan::moves::mark::DecommissionRequest;
use crate::state::{State, Txn};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::StopDataPartitionRepairRequest;
use crate::wire::task::Subject;

/// Tries of a request to stop or resume a repair.
pub const STOP_REPAIR_TRIES: u32 = 6;

/// The outcome of marking a replica.
#[derive(Clone, Debug, PartialEq)]
pub enum Marked {
    /// Queued. In some cases v3.5.3 answers this error all the same.
    Queued(Option<ApiError>),
    /// Resumed after a pause. This node has to go on with its repair.
    Resumed {
        repairs_on: Option<String>,
    },
    /// Another move is under way.
    Performing {
        same_source: bool,
        why: ApiError,
    },
    Refused(ApiError),
}

/// Marks a replica to be moved.
///
/// # Errors
/// There is no such replica, it is being moved, or nothing could be committed. Also an error:
/// it is queued, but a replica with disk errors goes first.
pub async fn decommission_data_replica(
    master: &Master,
    id: PartitionId,
    request: &DecommissionRequest,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let marked = commit_request(master, &request.actor, term, |it, txn| {
        txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        Ok(it.decommission(txn, id, request))
    })
    .await?;
    master.moves.tell();
    match marked {
        Marked::Queued(None) => Ok(()),
        Marked::Queued(Some(why)) | Marked::Performing { why, .. } | Marked::Refused(why) => {
            Err(why)
        }
        Marked::Resumed { repairs_on } => resume_repair(master, id, repairs_on).await,
    }
}

/// Marks a replica within a transaction.
pub(crate) fn mark_in(
    master: &Master,
    state: &State,
    txn: &mut Txn,
    id: PartitionId,
    request: &DecommissionRequest,
    term: Term,
) -> Marked {
    Requests::now(master, state, &request.actor, term, |it| it.decommission(txn, id, request))
}

pub(crate) async fn resume_repair(
    master: &Master,
    id: PartitionId,
    on: Option<String>,
) -> Result<(), ApiError> {
    match on {
        Some(on) => stop_repair(master, id, &on, false).await.map_err(|_| {
            ApiError::internal(format!(
                "action[MarkDecommissionStatus] dp [{id}] recover from stop failed"
            ))
        }),
        None => Ok(()),
    }
}

/// Has the node of a new replica stop its repair, or go on with it (v3.5.3: six tries, a second
/// apart).
async fn stop_repair(
    master: &Master,
    id: PartitionId,
    on: &str,
    stop: bool,
) -> Result<(), ApiError> {
    let mut last = errors::NO_LEADER;
    for _ in 0..STOP_REPAIR_TRIES {
        let request = StopDataPartitionRepairRequest { partition_id: id, stop };
        match master
            .call(on, Opcode::STOP_DATA_PARTITION_REPAIR, Subject::DataPartition(id), request)
            .await
        {
            Ok(_) => return Ok(()),
            Err(why) => last = why.into(),
        }
        master.env.sleep(limits::MOVES_REST).await;
    }
    Err(last)
}

/// Pauses the move of a partition. What has not begun waits; a repair stops.
///
/// # Errors
/// It is in a step that has to end first, or the node does not stop.
pub(crate) async fn pause_move(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
) -> Result<(), ApiError> {
    let state = master.state();
    let Some(mv) =
        state.moves.get(&(PartitionKind::Data, id)).filter(|mv| mv.task.is_decommission())
    else {
        return Ok(());
    };
    match mv.phase {
        Phase::Waiting | Phase::Priming | Phase::Verifying => {}
        Phase::Repairing => stop_repair(master, id, &mv.to.addr, true).await?,
        _ => return Err(ApiError::internal("a step of the move is in progress")),
    }
    master
        .commit(actor, |_, txn| {
            if let (Some(now), Some(dp)) = (read_move(txn, id), txn.data_partition(id))
                && now.phase == mv.phase
            {
                txn.put(DataPartition { is_recover: false, ..DataPartition::clone(&dp) });
                put_derived(txn, now.with_pause(true));
            }
            Ok(())
        })
        .await
}

/// Cancels moves of data partitions: they are undone, or finished if the source is gone.
///
/// # Errors
/// Nothing could be committed.
pub async fn cancel_moves(
    master: &Master,
    actor: &Actor,
    ids: &[PartitionId],
) -> Result<(), ApiError> {
    let keys: Vec<PartitionKey> = ids.iter().map(|id| (PartitionKind::Data, *id)).collect();
    cancel_moves_of(master, actor, &keys).await
}

/// As [`cancel_moves`], of either kind.
///
/// # Errors
/// Nothing could be committed.
pub async fn cancel_moves_of(
    master: &Master,
    actor: &Actor,
    keys: &[PartitionKey],
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let before = master.state();
    for keys in keys.chunks(limits::records_per_commit_max()) {
        master
            .commit(actor, |state, txn| {
                for key in keys {
                    Requests::now(master, state, actor, term, |it| it.cancel(txn, *key));
                }
                Ok(())
            })
            .await?;
    }
    master.moves.tell();
    let after = master.state();
    for mv in keys.iter().filter_map(|key| after.moves.get(key)) {
        let was_paused = before.moves.get(&(mv.kind, mv.partition)).is_some_and(|it| it.is_paused);
        if mv.phase == Phase::Repairing && was_paused && !mv.is_paused {
            // On failure the copy times out, and the move tries another node.
            let _ = stop_repair(master, mv.partition, &mv.to.addr, false).await;
        }
    }
    Ok(())
}

/// Cancels the move of a partition. Without a move, resets its decommission fields.
///
/// # Errors
/// The partition is unknown, or nothing could be committed.
pub async fn reset_decommission(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    commit_request(master, actor, term, |it, txn| {
        txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        it.cancel(txn, (PartitionKind::Data, id));
        let key = Key::Move(PartitionKind::Data, id).to_string();
        if txn.read::<Move>(&key).is_none()
            && let Some(dp) = txn.data_partition(id)
        {
            let mut dp = DataPartition::clone(&dp);
            fields::clear(&mut dp);
            txn.put(dp);
        }
        Ok(())
    })
    .await?;
    master.moves.tell();
    Ok(())
}
