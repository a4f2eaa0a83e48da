//! Decommissions replicas of data partitions on request.

use super::changes::make;
use super::replicas::start;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::moves::changes::stamp;
use crate::master::Master;
use crate::model::{
    DataPartition, DecommissionStatus, Ending, Key, Move, PartitionKey, PartitionKind, Phase,
    RestoreReplica,
};
use crate::mutants::mutant;
use crate::plan::moves::mark::{self, DecommissionRequest, Verdict};
use crate::plan::moves::MoveChange;
use crate::state::{State, Txn};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{errors, ApiError};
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
    let marked = master
        .commit(&request.actor, |state, txn| {
            txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
            Ok(mark_in(master, state, txn, id, request, term))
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
    let Some(dp) = txn.data_partition(id) else {
        return Marked::Refused(errors::DATA_PARTITION_NOT_EXISTS);
    };
    let under_way = txn.read::<Move>(&Key::Move(PartitionKind::Data, id).to_string());
    let under_way = under_way.filter(|_| !mutant!("two moves of a partition at once"));
    let rules = master.rules_of(state);
    let live = master.live();
    let cluster = master.view_of(state, &rules, &live.reports);
    let verdict = mark::judge(&cluster, &dp, under_way.as_deref(), request);
    match verdict {
        Verdict::Refuse(why) => Marked::Refused(why),
        Verdict::Performing { heavier, same_source, why } => {
            if let Some((weight, mv)) = heavier.zip(under_way) {
                txn.put(Move { weight, ..Move::clone(&mv) });
                txn.put(DataPartition { decommission_weight: weight, ..DataPartition::clone(&dp) });
            }
            Marked::Performing { same_source, why }
        }
        Verdict::Resume => {
            let mut repairs_on = None;
            if let Some(mv) = under_way {
                repairs_on = (mv.phase == Phase::Repairing).then(|| mv.to.addr.clone());
                let status = if mv.phase.fills() {
                    DecommissionStatus::RUNNING
                } else {
                    DecommissionStatus::MARKED
                };
                let changed = DataPartition {
                    decommission_status: status,
                    decommission_retry: 0,
                    decommission_term: request.term,
                    decommission_weight: request.weight,
                    decommission_type: request.kind,
                    restore_replica: RestoreReplica::FORBIDDEN,
                    ..DataPartition::clone(&dp)
                };
                txn.put(changed);
                let verifies_bytes = mv.verifies_bytes || request.verifies_bytes;
                txn.put(Move { weight: request.weight, verifies_bytes, ..Move::clone(&mv) });
            }
            Marked::Resumed { repairs_on }
        }
        Verdict::Mark { from, raft_force, weight, carried } => {
            let mut dp = DataPartition::clone(&dp);
            let stamp = stamp(master, term, false, 0);
            let mv = mark::mark(&cluster, &mut dp, request, &from, raft_force, weight, &stamp);
            match start(txn, mv) {
                Ok(_) => txn.put(dp),
                Err(()) => {
                    return Marked::Performing { same_source: false, why: mark::performing() }
                }
            }
            Marked::Queued(carried)
        }
    }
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
    actor: &str,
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
            let now = txn.read::<Move>(&Key::Move(PartitionKind::Data, id).to_string());
            if let (Some(now), Some(dp)) = (now, txn.data_partition(id)) {
                if now.phase == mv.phase {
                    let restore_replica = RestoreReplica::STOP;
                    let status = DecommissionStatus::PAUSE;
                    txn.put(DataPartition {
                        decommission_status: status,
                        restore_replica,
                        is_recover: false,
                        ..DataPartition::clone(&dp)
                    });
                }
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
    actor: &str,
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
    actor: &str,
    keys: &[PartitionKey],
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    for keys in keys.chunks(limits::records_per_commit_max()) {
        master
            .commit(actor, |state, txn| {
                for key in keys {
                    cancel_in(master, state, txn, *key, term);
                }
                Ok(())
            })
            .await?;
    }
    master.moves.tell();
    Ok(())
}

/// Cancels a move within a transaction.
pub(crate) fn cancel_in(
    master: &Master,
    state: &State,
    txn: &mut Txn,
    (kind, id): PartitionKey,
    term: Term,
) {
    let Some(mv) = txn.read::<Move>(&Key::Move(kind, id).to_string()) else { return };
    let has_source = match kind {
        PartitionKind::Data => txn.data_partition(id).is_some_and(|dp| dp.has_host(&mv.from)),
        PartitionKind::Meta => txn.meta_partition(id).is_some_and(|mp| mp.has_host(&mv.from)),
    };
    if mv.phase == Phase::Waiting && has_source {
        let change = MoveChange::Finish { ending: Ending::Cancelled, why: None, confirmed: false };
        make(state, txn, &change, &mv, &stamp(master, term, false, 0));
    } else if !mv.cancelled {
        txn.put(Move { cancelled: true, ..Move::clone(&mv) });
    }
}

/// Cancels the move of a partition. Without a move, resets its decommission fields.
///
/// # Errors
/// The partition is unknown, or nothing could be committed.
pub async fn reset_decommission(
    master: &Master,
    actor: &str,
    id: PartitionId,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    master
        .commit(actor, |state, txn| {
            txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
            cancel_in(master, state, txn, (PartitionKind::Data, id), term);
            let key = Key::Move(PartitionKind::Data, id).to_string();
            if txn.read::<Move>(&key).is_none() {
                if let Some(dp) = txn.data_partition(id) {
                    let mut dp = DataPartition::clone(&dp);
                    dp.reset_decommission();
                    dp.restore_replica = RestoreReplica::STOP;
                    txn.put(dp);
                }
            }
            Ok(())
        })
        .await?;
    master.moves.tell();
    Ok(())
}
