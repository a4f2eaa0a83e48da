//! What each step of a move changes in its record and in that of the data partition.

use crate::cluster::partition::Partition;
use crate::integrity::copies::is_relieved;
use crate::model::own::move_details::Proof;
use crate::model::{
    DataPartition, Duty, Ending, Leftover, Move, Phase, ReplicaDisk, Task, Transfer,
};
use crate::moves::movable::{Effect, Stamp, leftover};
use crate::moves::{MoveChange, advance, allowed, attempts, fields};
use crate::mutants::mutant;
use crate::wire::reply::Lack;

pub(super) fn change(
    dp: &mut DataPartition,
    change: &MoveChange,
    mv: &mut Move,
    stamp: &Stamp,
    effect: &mut Effect,
) {
    let why = change.why();
    let condition = match change {
        MoveChange::Fail { condition, .. } => condition.as_str(),
        _ => "failed",
    };
    if let Some(why) = why {
        mv.note_failure(why);
    }
    effect.ending = step(dp, change, mv, stamp, &mut effect.left);
    match effect.ending {
        Some(ending) => {
            fields::ended(dp, mv, ending, (condition, why.map_or(&mv.error, |it| &it.msg)), stamp)
        }
        None => fields::stepped(dp, mv, change, stamp),
    }
}

/// Returns how the move ends with this step. `left` gets a replica that is to be deleted.
fn step(
    dp: &mut DataPartition,
    change: &MoveChange,
    mv: &mut Move,
    stamp: &Stamp,
    left: &mut Option<Leftover>,
) -> Option<Ending> {
    let next = match change {
        MoveChange::Begin { to, repaired_from, old_first } => {
            mv.to = to.clone();
            (mv.repaired_from, mv.repaired_from_disk) = repaired_from.clone();
            first_phase(mv, dp, *old_first, stamp)
        }
        // See `gate::was_removed_by_go`. The move goes on where it is.
        MoveChange::Left if mv.phase != Phase::Leaving => {
            take_off(dp, &mv.from);
            *left = Some(Leftover { force: true, ..leftover(mv, &mv.from, true, stamp) });
            mv.task = Task::Replace;
            // The only replica can be neither compared nor rolled back.
            return dp.hosts.iter().eq([&mv.to.addr]).then_some(Ending::Done);
        }
        MoveChange::Left => {
            take_off(dp, &mv.from);
            let mut old = leftover(mv, &mv.from, stamp.in_doubt, stamp);
            // It has left without a verification, so its node keeps a backup.
            old.force |= is_relieved(mv) && mv.unverified().is_some();
            // Nobody watches the autopilot's repair, and the other replicas may fail during it.
            old.force |= mv.duty.is_some_and(|it| it != Duty::Replicas) && !is_relieved(mv);
            *left = Some(old);
            match mv.task {
                Task::Replace if !mv.to.addr.is_empty() => Phase::Joining,
                Task::Replace | Task::Relay => return Some(Ending::Done),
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
                    Phase::Deleting
                }
            }
        }
        MoveChange::Joined => {
            dp.add_host(&mv.to);
            Phase::Creating
        }
        MoveChange::Created { disk } => {
            dp.replicas.retain(|replica| replica.addr != mv.to.addr);
            dp.replicas.push(ReplicaDisk::new(&mv.to.addr, disk));
            // The nodes repair a restored replica by themselves, as in v3.5.3.
            if mv.restores() {
                return Some(Ending::Done);
            }
            dp.is_recover = true;
            Phase::Priming
        }
        MoveChange::Primed { baseline } => {
            mv.transfer.baseline = *baseline;
            Phase::Repairing
        }
        MoveChange::Copied { bytes, baseline } => {
            (mv.transfer.bytes_copied, mv.transfer.baseline) = (*bytes, *baseline);
            Phase::Verifying
        }
        MoveChange::Doubted => {
            mv.transfer.evidence = None;
            Phase::Verifying
        }
        MoveChange::Verified { .. } if mv.phase == Phase::Leaving => {
            mv.proof = Proof { is_made: true, ..Proof::default() };
            return None;
        }
        MoveChange::RepairedFrom { host } => {
            dp.hosts.edit(|hosts| hosts.sort_by_key(|other| other != host));
            return None;
        }
        MoveChange::Verified { evidence, bytes_read } => {
            (mv.transfer.evidence, mv.transfer.bytes_read) = (Some(*evidence), *bytes_read);
            mv.proof.is_made = true;
            if mv.task == Task::Add {
                // If the volume's count was lowered again, a surplus host would make it read-only.
                dp.raise_replica_num(if mv.duty.is_some() { u8::MAX } else { stamp.wanted });
            }
            if mv.task != Task::Relay || !dp.has_host(&mv.from) {
                return Some(Ending::Done);
            }
            Phase::Electing
        }
        MoveChange::Elected => Phase::Leaving,
        MoveChange::Retract { doubtful, .. } => {
            mv.doubtful |= *doubtful;
            roll_back(mv)
        }
        MoveChange::Reject { why } => {
            mv.fence.is_bypassed |= why.lacks(Lack::PauseOfAppends);
            mv.is_retried = true;
            roll_back(mv)
        }
        MoveChange::Restart => {
            let restarted_on = Some(mv.to.id);
            mv.transfer = Transfer { skips_priming: true, restarted_on, ..Transfer::default() };
            Phase::Retracting
        }
        MoveChange::Retracted => {
            let may_copy = std::mem::take(&mut mv.transfer.is_broken_off);
            *left = Some(Leftover { may_copy, ..leftover(mv, &mv.to.addr, mv.doubtful, stamp) });
            return retracted(mv, dp);
        }
        MoveChange::Later { .. } => {
            attempts::retry(mv, mv.duty.is_none());
            return None;
        }
        MoveChange::Fail { .. } => return Some(Ending::Failed),
        MoveChange::Finish { ending, .. } => return Some(*ending),
    };
    advance(mv, next);
    None
}

fn take_off(dp: &mut DataPartition, addr: &str) {
    dp.remove_host(addr);
    dp.replicas.retain(|replica| replica.addr != addr);
}

/// Also decides whether the old replica of a decommission leaves first.
fn first_phase(mv: &mut Move, dp: &DataPartition, old_first: bool, stamp: &Stamp) -> Phase {
    if mv.task.is_decommission() && !mv.to.addr.is_empty() {
        let is_needed = !mv.raft_force
            && (dp.has_special_replica_num() || allowed::lacks_replica(dp, stamp.wanted));
        let stays = dp.has_host(&mv.from) && (is_needed || !old_first);
        mv.task = if stays { Task::Relay } else { Task::Replace };
    }
    let leaves = mv.task.takes_away()
        && !is_relieved(mv)
        && (mv.task == Task::Remove || dp.has_host(&mv.from));
    if leaves { Phase::Leaving } else { Phase::Joining }
}

fn roll_back(mv: &mut Move) -> Phase {
    mv.transfer = Transfer { is_broken_off: mv.phase == Phase::Repairing, ..Transfer::default() };
    Phase::Retracting
}

/// The target was removed again. Another attempt follows, unless this was the last one.
fn retracted(mv: &mut Move, dp: &mut DataPartition) -> Option<Ending> {
    match mutant!("rollback of a move forgets peers") {
        false => take_off(dp, &mv.to.addr),
        true => dp.hosts.retain(|host| *host != mv.to.addr),
    }
    dp.is_recover = false;
    // Only a restart keeps this.
    if mv.transfer.skips_priming && !mv.cancelled {
        attempts::requeue(mv);
        return None;
    }
    let is_retried = std::mem::take(&mut mv.is_retried) || mv.task.is_decommission();
    let may_end = !mv.task.is_decommission() || dp.has_host(&mv.from);
    if may_end && (!is_retried || attempts::is_last(mv)) {
        return Some(if mv.cancelled { Ending::Cancelled } else { Ending::Failed });
    }
    // For the autopilot any target will do now.
    attempts::retry(mv, mv.duty.is_none());
    None
}
