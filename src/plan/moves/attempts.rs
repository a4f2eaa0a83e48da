//! The attempts of a move: when the next one starts, and when none follows. [`Move::failures`] counts them.

use super::{FAILURES_MAX, RETRY_LACKING_AFTER, ROLLBACKS_MAX, advance};
use crate::model::{Move, PartitionKind, Phase};
use crate::wire::peer::Peer;

/// If this attempt fails, the move does. That holds only while the old replica is still there: without it, a move
/// is retried until it succeeds.
pub fn is_last(mv: &Move) -> bool {
    let is_patient = mv.kind == PartitionKind::Data && mv.task.is_decommission();
    let most = if is_patient { FAILURES_MAX } else { ROLLBACKS_MAX.into() };
    mv.cancelled || i64::from(mv.failures) + 1 >= most
}

/// When the last attempt of a queued move has failed, unix seconds. A restart is no failure.
pub(super) fn failed_at(mv: &Move) -> Option<i64> {
    match mv.transfer.skips_priming {
        _ if mv.failures == 0 => None,
        true => mv.attempts.last().map(|it| it.at),
        false => Some(mv.since),
    }
}

/// The pause before the next attempt of a data move whose old replica has left or died, seconds. It grows, because some
/// causes last. After a power cut, a copy can replay old overwrites without the later ones, until nodes truncate the log.
pub(super) fn pause_while_lacking(mv: &Move) -> i64 {
    let times = i64::from(mv.failures.saturating_sub(2).clamp(1, 4));
    times * RETRY_LACKING_AFTER.as_secs().cast_signed()
}

/// Ends an attempt that has failed, and queues the move again.
pub(super) fn retry(mv: &mut Move, keeps_target: bool) {
    mv.failures += 1;
    if !keeps_target {
        mv.to_given = false;
    }
    requeue(mv);
}

pub(super) fn requeue(mv: &mut Move) {
    mv.doubtful = false;
    (mv.repaired_from, mv.repaired_from_disk) = Default::default();
    if !mv.to_given {
        mv.to = Peer::default();
        mv.to_disk.clear();
    }
    advance(mv, Phase::Waiting);
}
