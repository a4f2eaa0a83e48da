//! What each step of a move changes in its record and in that of the data partition.

use crate::model::{
    DataPartition, DecommissionStatus, DecommissionStatusRecord, DecommissionType, Duty, Ending,
    Leftover, Move, Phase, ReplicaDisk, RestoreReplica, Task, Transfer, NEVER,
};
use crate::moves::movable::{is_relieved, leftover, Effect, Stamp};
use crate::moves::{advance, allowed, MoveChange, ROLLBACKS_MAX};
use crate::mutants::mutant;
use crate::partition::Partition;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;

pub(super) fn change(
    dp: &mut DataPartition,
    change: &MoveChange,
    mv: &mut Move,
    stamp: &Stamp,
    effect: &mut Effect,
) {
    match change {
        MoveChange::Begin { to, repaired_from, old_first } => {
            begin(mv, dp, to, repaired_from, *old_first, stamp)
        }
        MoveChange::Left => {
            take_off(dp, &mv.from);
            dp.offline_peer_id = 0;
            let mut left = leftover(mv, &mv.from, stamp.in_doubt, stamp);
            // Removed by a master of version 2, without verification: its node keeps a backup.
            left.force |= is_relieved(mv) && mv.unverified().is_some();
            // Nobody watches the autopilot's repair, and the other replicas may fail during it.
            left.force |= mv.duty.is_some_and(|it| it != Duty::Replicas) && !is_relieved(mv);
            effect.left = Some(left);
            match mv.task {
                Task::Replace if !mv.to.addr.is_empty() => {
                    advance(mv, Phase::Joining);
                }
                Task::Replace | Task::Relay => {
                    effect.ending = Some(Ending::Done);
                    end(mv, dp, Ending::Done, None, stamp);
                }
                _ => {
                    if !dp.is_recover
                        && stamp.wanted == 2
                        && dp.replica_num == 3
                        && dp.hosts.len() == 2
                    {
                        dp.replica_num = 2;
                    }
                    if mv.duty == Some(Duty::Replicas) {
                        dp.replica_num = u8::try_from(dp.hosts.len()).unwrap_or(dp.replica_num);
                    }
                    advance(mv, Phase::Deleting);
                }
            }
        }
        MoveChange::Joined => {
            dp.add_host(&mv.to);
            advance(mv, Phase::Creating);
        }
        MoveChange::Created { disk, .. } if mv.restores() => {
            // The nodes repair a restored replica by themselves, as in v3.5.3.
            dp.replicas.retain(|replica| replica.addr != mv.to.addr);
            dp.replicas.push(ReplicaDisk::new(&mv.to.addr, disk));
            effect.ending = Some(Ending::Done);
            end(mv, dp, Ending::Done, None, stamp);
        }
        MoveChange::Created { disk } => created(mv, dp, disk, stamp),
        MoveChange::Primed { baseline } => {
            mv.transfer.baseline = *baseline;
            advance(mv, Phase::Repairing);
        }
        MoveChange::Copied { bytes, baseline } => {
            (mv.transfer.bytes_copied, mv.transfer.baseline) = (*bytes, *baseline);
            advance(mv, Phase::Verifying);
        }
        MoveChange::CaughtUp => {
            mv.transfer.baseline = None;
            advance(mv, Phase::Verifying);
        }
        MoveChange::Doubted => {
            dp.offline_peer_id = 0;
            advance(mv, Phase::Verifying);
        }
        MoveChange::RepairedFrom { host } => {
            dp.hosts.edit(|hosts| hosts.sort_by_key(|other| other != host))
        }
        MoveChange::Verified { evidence, bytes_read } => {
            (mv.transfer.evidence, mv.transfer.bytes_read) = (Some(*evidence), *bytes_read);
            if mv.task == Task::Add {
                // If the volume's count was lowered again, a surplus host would make it read-only.
                dp.raise_replica_num(if mv.duty.is_some() { u8::MAX } else { stamp.wanted });
            }
            if mv.task == Task::Relay && dp.has_host(&mv.from) {
                special_step(dp, 3);
                advance(mv, Phase::Electing);
            } else {
                effect.ending = Some(Ending::Done);
                end(mv, dp, Ending::Done, None, stamp);
            }
        }
        MoveChange::Elected => {
            special_step(dp, 4);
            dp.offline_peer_id = mv.from_id.0;
            advance(mv, Phase::Leaving);
        }
        MoveChange::Retract { why, doubtful } => {
            mv.doubtful |= *doubtful;
            retract(mv, dp, why, stamp);
        }
        MoveChange::Reject { why } => {
            mv.is_retried = true;
            retract(mv, dp, why, stamp);
        }
        MoveChange::Restart => {
            mv.transfer = Transfer { skips_priming: true, ..Transfer::default() };
            advance(mv, Phase::Retracting);
        }
        MoveChange::Retracted => retracted(mv, dp, effect, stamp),
        MoveChange::Later { why } => {
            later(mv, dp, why, stamp);
        }
        MoveChange::Fail { why, .. } if mv.task == Task::Add || mv.duty.is_some() => {
            effect.ending = Some(Ending::Failed);
            end(mv, dp, Ending::Failed, Some(why), stamp);
        }
        MoveChange::Fail { condition, why } => {
            effect.ending = Some(Ending::Failed);
            fail(mv, dp, why, condition, stamp);
        }
        MoveChange::Finish { ending, why, .. } => end(mv, dp, *ending, why.as_ref(), stamp),
    }
}

fn take_off(dp: &mut DataPartition, addr: &str) {
    dp.remove_host(addr);
    dp.replicas.retain(|replica| replica.addr != addr);
}

/// Records a status and its reason, as v3.5.3 does.
fn status(
    dp: &mut DataPartition,
    status: DecommissionStatus,
    condition: &str,
    error: &str,
    stamp: &Stamp,
) {
    // A pause outlasts the rollback of a copy.
    if dp.decommission_status != DecommissionStatus::PAUSE
        || !["rollback", "retry"].contains(&condition)
    {
        dp.decommission_status = status;
    }
    dp.decommission_status_update_records.push(DecommissionStatusRecord {
        condition: condition.to_owned(),
        status: status.text(),
        time: stamp.text.clone(),
        err_message: error.to_owned(),
        ..DecommissionStatusRecord::default()
    });
}

fn begin(
    mv: &mut Move,
    dp: &mut DataPartition,
    to: &Peer,
    repaired_from: &(String, String),
    old_first: bool,
    stamp: &Stamp,
) {
    mv.to = to.clone();
    (mv.repaired_from, mv.repaired_from_disk) = repaired_from.clone();
    if mv.task.is_decommission() {
        dp.decommission_dst_addr = to.addr.as_str().into();
        status(dp, DecommissionStatus::PREPARE, "begin", "", stamp);
    }
    if mv.task.is_decommission() && !to.addr.is_empty() {
        let is_needed = !mv.raft_force
            && (dp.has_special_replica_num() || allowed::lacks_replica(dp, stamp.wanted));
        let stays = dp.has_host(&mv.from) && (is_needed || !old_first);
        mv.task = if stays { Task::Relay } else { Task::Replace };
    }
    if mv.task == Task::Relay {
        special_step(dp, 1);
    }
    let leaves = mv.task.takes_away()
        && !is_relieved(mv)
        && (mv.task == Task::Remove || dp.has_host(&mv.from));
    if leaves {
        dp.offline_peer_id = mv.from_id.0;
    }
    advance(mv, if leaves { Phase::Leaving } else { Phase::Joining });
}

fn created(mv: &mut Move, dp: &mut DataPartition, disk: &str, stamp: &Stamp) {
    let to = mv.to.addr.clone();
    dp.replicas.retain(|replica| replica.addr != to);
    dp.replicas.push(ReplicaDisk::new(&to, disk));
    dp.is_recover = true;
    dp.recover_start_time = stamp.secs;
    dp.recover_update_time = stamp.secs;
    dp.decommission_dst_addr = to.into();
    let condition = match mv.task {
        Task::Add if mv.to_given => {
            dp.decommission_type = DecommissionType::MANUAL_ADD_REPLICA;
            "manualAddReplica"
        }
        Task::Add => {
            dp.decommission_type = DecommissionType::AUTO_ADD_REPLICA;
            "autoAddReplica"
        }
        Task::Relay => {
            special_step(dp, 2);
            "addDataReplica"
        }
        _ => "addDataReplica",
    };
    status(dp, DecommissionStatus::RUNNING, condition, "", stamp);
    advance(mv, Phase::Priming);
}

/// v3.5.3 numbers the steps of a move only for one or two replicas.
fn special_step(dp: &mut DataPartition, step: u32) {
    if dp.has_special_replica_num() {
        dp.special_replica_decommission_step = step;
    }
}

fn retract(mv: &mut Move, dp: &mut DataPartition, why: &ApiError, stamp: &Stamp) {
    mv.error = why.to_string();
    mv.transfer = Transfer { is_broken_off: mv.phase == Phase::Repairing, ..Transfer::default() };
    dp.offline_peer_id = 0;
    if mv.task.is_decommission() {
        dp.decommission_need_rollback = true;
        dp.decommission_error_message = why.to_string().into();
        status(dp, DecommissionStatus::FAIL, "rollback", &why.msg, stamp);
    }
    advance(mv, Phase::Retracting);
}

/// The target was removed again. Tries another one later, or fails after [`ROLLBACKS_MAX`] of them.
fn retracted(mv: &mut Move, dp: &mut DataPartition, effect: &mut Effect, stamp: &Stamp) {
    match mutant!("rollback of a move forgets peers") {
        false => take_off(dp, &mv.to.addr),
        true => dp.hosts.retain(|host| *host != mv.to.addr),
    }
    let may_copy = std::mem::take(&mut mv.transfer.is_broken_off);
    effect.left = Some(Leftover { may_copy, ..leftover(mv, &mv.to.addr, mv.doubtful, stamp) });
    dp.is_recover = false;
    let why = ApiError::internal(mv.error.clone());
    // Only a restart keeps this.
    if mv.transfer.skips_priming && !mv.cancelled {
        dp.special_replica_decommission_step = 0;
        return back_to_start(mv, dp, "", stamp);
    }
    if !mv.task.is_decommission() {
        if std::mem::take(&mut mv.is_retried) && !mv.cancelled && mv.failures + 1 < ROLLBACKS_MAX {
            return later(mv, dp, &why, stamp);
        }
        effect.ending = Some(if mv.cancelled { Ending::Cancelled } else { Ending::Failed });
        return end(mv, dp, Ending::Failed, Some(&why), stamp);
    }
    mv.is_retried = false;
    dp.decommission_need_rollback = false;
    dp.decommission_need_rollback_times += 1;
    dp.special_replica_decommission_step = 0;
    let has_source = dp.has_host(&mv.from);
    if mv.cancelled && has_source {
        effect.ending = Some(Ending::Cancelled);
        return end(mv, dp, Ending::Cancelled, None, stamp);
    }
    if dp.decommission_need_rollback_times >= ROLLBACKS_MAX && has_source {
        effect.ending = Some(Ending::Failed);
        return end(mv, dp, Ending::Failed, Some(&why), stamp);
    }
    dp.decommission_need_rollback_times = dp.decommission_need_rollback_times.min(ROLLBACKS_MAX);
    later(mv, dp, &why, stamp);
}

/// The attempt has failed: the next one follows after a pause.
fn later(mv: &mut Move, dp: &mut DataPartition, why: &ApiError, stamp: &Stamp) {
    if mv.duty.is_some() {
        // Any target will do now.
        (mv.to_given, dp.decommission_dst_addr_specify) = (false, false);
        mv.to_disk.clear();
    }
    mv.failures += 1;
    mv.error = why.to_string();
    dp.decommission_retry += 1;
    dp.decommission_retry_time = stamp.secs;
    dp.decommission_error_message = why.to_string().into();
    back_to_start(mv, dp, &why.msg, stamp);
}

fn back_to_start(mv: &mut Move, dp: &mut DataPartition, error: &str, stamp: &Stamp) {
    mv.doubtful = false;
    (mv.repaired_from, mv.repaired_from_disk) = Default::default();
    if !mv.to_given {
        mv.to = Peer::default();
        dp.decommission_dst_addr = "".into();
    }
    dp.offline_peer_id = 0;
    status(dp, DecommissionStatus::MARKED, "retry", error, stamp);
    advance(mv, Phase::Waiting);
}

/// Ends a decommission as failed. The record keeps its fields, so that operators see what failed.
fn fail(mv: &mut Move, dp: &mut DataPartition, why: &ApiError, condition: &str, stamp: &Stamp) {
    mv.error = why.to_string();
    dp.offline_peer_id = 0;
    // A step that stayed would keep the partition read-only.
    dp.special_replica_decommission_step = 0;
    dp.decommission_error_message = why.to_string().into();
    dp.decommission_need_rollback = false;
    dp.decommission_need_rollback_times = ROLLBACKS_MAX;
    dp.restore_replica = RestoreReplica::STOP;
    let disk = format!("{}_{}", dp.decommission_src_addr, dp.decommission_src_disk_path);
    *dp.decommission_disk_retry_map.entry(disk).or_default() += 1;
    status(dp, DecommissionStatus::FAIL, condition, &why.msg, stamp);
}

/// Ends a move in the partition's record.
fn end(
    mv: &mut Move,
    dp: &mut DataPartition,
    ending: Ending,
    why: Option<&ApiError>,
    stamp: &Stamp,
) {
    if let Some(why) = why {
        mv.error = why.to_string();
    }
    dp.offline_peer_id = 0;
    let disk = format!("{}_{}", dp.decommission_src_addr, dp.decommission_src_disk_path);
    match (mv.task, ending) {
        (Task::Remove, _) => {}
        // As in v3.5.3 a failed request leaves the flag set; it blocks the next one until a reset.
        (Task::Add, Ending::Failed)
            if dp.decommission_status == DecommissionStatus::INITIAL
                && mv.phase <= Phase::Joining
                && mv.leaves_flag() => {}
        (Task::Add, _) => {
            (dp.decommission_retry, dp.decommission_error_message) = (0, "".into());
            dp.decommission_dst_addr = "".into();
            dp.decommission_type = DecommissionType::INITIAL;
            dp.decommission_status = DecommissionStatus::INITIAL;
            dp.decommission_status_update_records.clear();
            dp.is_recover = false;
            if ending != Ending::Failed || !mv.leaves_flag() {
                dp.restore_replica = RestoreReplica::STOP;
            }
        }
        (_, Ending::Failed) if mv.duty.is_none() => {
            let why = why.cloned().unwrap_or_else(|| ApiError::internal("failed"));
            // A verified replica stays.
            dp.is_recover &= mv.transfer.evidence.is_none();
            fail(mv, dp, &why, "failed", stamp);
        }
        _ => {
            dp.reset_decommission();
            dp.restore_replica = RestoreReplica::STOP;
            dp.recover_update_time = NEVER;
            if ending == Ending::Done {
                dp.decommission_disk_retry_map.remove(&disk);
            }
        }
    }
}
