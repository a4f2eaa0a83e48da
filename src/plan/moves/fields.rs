//! v3.5.3's decommission fields in a data partition's record, derived from the partition's move.
//!
//! Views, nodes and Go masters read them. A move never does. A failed decommission
//! has no move: its fields stay, and drains count it by them.

use super::movable::Stamp;
use super::{MoveChange, ROLLBACKS_MAX};
use crate::integrity::copies::is_relieved;
use crate::model::{
    Actor, DataPartition, DecommissionDisk, DecommissionStatus as Status, DecommissionStatusRecord,
    DecommissionType, Ending, Move, Phase, RestoreReplica, Task,
};
use crate::wire::reply::ApiError;

const FAILED_BEFORE_ADDITION: &str = "it failed before a replica was added: request it again";

/// Sets the fields that follow the course of a move.
pub fn derive(dp: &mut DataPartition, mv: &Move) {
    dp.offline_peer_id = if mv.phase == Phase::Leaving { mv.from_id.0 } else { 0 };
    let is_rollback = mv.phase == Phase::Retracting && !mv.transfer.skips_priming;
    let status = match mv.phase {
        _ if mv.task == Task::Remove => return,
        _ if mv.is_paused => Status::PAUSE,
        Phase::Waiting => Status::MARKED,
        _ if mv.phase.fills() => Status::RUNNING,
        // v3.5.3 shows an added replica only once it exists.
        _ if mv.task == Task::Add => return,
        Phase::Leaving if is_relieved(mv) => Status::RUNNING,
        Phase::Leaving | Phase::Joining | Phase::Creating => Status::PREPARE,
        _ if is_rollback => Status::FAIL,
        _ => Status::RUNNING,
    };
    dp.decommission_status = status;
    dp.decommission_dst_addr = mv.to.addr.as_str().into();
    dp.decommission_retry = mv.failures.into();
    dp.decommission_error_message = mv.error.as_str().into();
    if mv.task == Task::Add {
        if mv.phase.fills() {
            dp.decommission_type = if mv.to_given {
                DecommissionType::MANUAL_ADD_REPLICA
            } else {
                DecommissionType::AUTO_ADD_REPLICA
            };
        }
        return;
    }
    dp.restore_replica =
        if status == Status::PAUSE { RestoreReplica::STOP } else { RestoreReplica::FORBIDDEN };
    dp.decommission_type = mv.origin.kind;
    dp.decommission_weight = mv.weight;
    dp.decommission_dst_addr_specify = mv.to_given;
    dp.decommission_need_rollback = is_rollback;
    // v3.5.3 numbers the steps only for one or two replicas.
    dp.special_replica_decommission_step = match mv.phase {
        _ if mv.task != Task::Relay || !dp.has_special_replica_num() => 0,
        Phase::Waiting | Phase::Deleting => 0,
        Phase::Joining | Phase::Creating => 1,
        Phase::Priming | Phase::Repairing | Phase::Verifying => 2,
        Phase::Electing => 3,
        Phase::Leaving => 4,
        Phase::Retracting => dp.special_replica_decommission_step,
    };
}

/// Sets the fields of a decommission that is queued. `term`: the generation of its drain.
pub(super) fn queued(dp: &mut DataPartition, mv: &Move, term: u64) {
    dp.reset_decommission();
    dp.decommission_src_addr = mv.from.as_str().into();
    dp.decommission_src_disk_path = mv.origin.from_disk.clone().into();
    dp.decommission_dst_node_set = mv.to_set;
    dp.decommission_raft_force = mv.raft_force;
    dp.decommission_term = term;
    derive(dp, mv);
}

/// Sets the fields after a step of a move that continues, and logs the step as v3.5.3 does.
pub(super) fn stepped(dp: &mut DataPartition, mv: &Move, change: &MoveChange, stamp: &Stamp) {
    let failures = dp.decommission_retry;
    derive(dp, mv);
    let moves = mv.task.is_decommission();
    match change {
        MoveChange::Begin { .. } if moves => log(dp, Status::PREPARE, ("begin", ""), stamp),
        MoveChange::Created { .. } => {
            (dp.recover_start_time, dp.recover_update_time) = (stamp.secs, stamp.secs);
            let added = if mv.to_given { "manualAddReplica" } else { "autoAddReplica" };
            log(dp, Status::RUNNING, (if moves { "addDataReplica" } else { added }, ""), stamp);
        }
        MoveChange::Retract { why, .. } | MoveChange::Reject { why } if moves => {
            log(dp, Status::FAIL, ("rollback", &why.msg), stamp)
        }
        MoveChange::Retracted | MoveChange::Later { .. } if dp.decommission_retry > failures => {
            // At the limit, v3.5.3 takes a decommission for failed.
            let rollbacks = dp.decommission_need_rollback_times
                + u32::from(moves && *change == MoveChange::Retracted);
            dp.decommission_need_rollback_times = rollbacks.min(ROLLBACKS_MAX - 1);
            dp.decommission_retry_time = stamp.secs;
            log(dp, Status::MARKED, ("retry", &mv.error), stamp);
        }
        MoveChange::Retracted => log(dp, Status::MARKED, ("retry", ""), stamp),
        _ => {}
    }
}

/// Sets the fields when a move ends. Those of an operator's failed decommission stay, and show what has failed.
pub(super) fn ended(
    dp: &mut DataPartition,
    mv: &Move,
    ending: Ending,
    why: (&str, &str),
    stamp: &Stamp,
) {
    dp.offline_peer_id = 0;
    let disk = format!("{}_{}", dp.decommission_src_addr, dp.decommission_src_disk_path);
    match (mv.task, ending) {
        (Task::Remove, _) => return,
        (Task::Add, _) => {
            (dp.decommission_retry, dp.decommission_error_message) = (0, "".into());
            dp.decommission_dst_addr = "".into();
            (dp.decommission_type, dp.decommission_status) =
                (DecommissionType::INITIAL, Status::INITIAL);
            dp.decommission_status_update_records.clear();
            dp.is_recover = false;
            if mv.actor == Actor::GoMaster {
                // v3.5.3 names a source for an added replica too.
                dp.reset_decommission();
            } else if !dp.decommission_src_addr.is_empty() {
                // Its drain still counts the decommission that had failed before.
                dp.decommission_error_message = FAILED_BEFORE_ADDITION.into();
                dp.decommission_need_rollback_times = ROLLBACKS_MAX;
                dp.decommission_status = Status::FAIL;
            }
            // As in v3.5.3 the flag then blocks the next request until a reset.
            if ending == Ending::Failed && mv.leaves_flag() {
                return;
            }
        }
        (_, Ending::Failed) if mv.duty.is_none() => {
            // A verified replica stays. A step that stayed would keep the partition read-only.
            dp.is_recover &= mv.transfer.evidence.is_none();
            dp.special_replica_decommission_step = 0;
            dp.decommission_error_message = mv.error.as_str().into();
            (dp.decommission_need_rollback, dp.decommission_need_rollback_times) =
                (false, ROLLBACKS_MAX);
            *dp.decommission_disk_retry_map.entry(disk).or_default() += 1;
            dp.decommission_status = Status::FAIL;
            log(dp, Status::FAIL, why, stamp);
        }
        _ => {
            dp.reset_decommission();
            if ending == Ending::Done {
                dp.decommission_disk_retry_map.remove(&disk);
            }
        }
    }
    dp.restore_replica = RestoreReplica::STOP;
}

/// Sets the fields of a partition whose move a disk's drain could not queue.
pub(super) fn refused(dp: &mut DataPartition, disk: &DecommissionDisk, why: &ApiError) {
    dp.reset_decommission();
    dp.decommission_src_addr = disk.src_addr.as_str().into();
    dp.decommission_src_disk_path = disk.disk_path.as_str().into();
    dp.decommission_term = disk.decommission_term;
    dp.decommission_type = disk.decommission_type;
    dp.decommission_weight = disk.decommission_weight;
    dp.decommission_status = Status::FAIL;
    dp.decommission_need_rollback_times = ROLLBACKS_MAX;
    dp.decommission_error_message = why.to_string().into();
    *dp.decommission_disk_retry_map.entry(disk.name()).or_default() += 1;
}

/// Clears the fields of a partition that has no move, so that another one may start.
pub fn clear(dp: &mut DataPartition) {
    dp.reset_decommission();
    dp.restore_replica = RestoreReplica::STOP;
}

pub(super) fn log(
    dp: &mut DataPartition,
    status: Status,
    (condition, error): (&str, &str),
    stamp: &Stamp,
) {
    dp.decommission_status_update_records.push(DecommissionStatusRecord {
        condition: condition.to_owned(),
        status: status.text(),
        time: stamp.text.clone(),
        err_message: error.to_owned(),
        ..DecommissionStatusRecord::default()
    });
}
