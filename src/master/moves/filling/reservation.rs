//! Keeps priming from filling the target's disk: replicas take turns, or are copied without it.
//!
//! Without priming a replica misses the overwrites of its copying time. So that is tried only for an idle
//! partition, and given up before raft starts if there was one. The verification finds any that come later.

use super::target::Target;
use crate::master::moves::tracker::Priming;
use crate::mutants::mutant;
use crate::plan::moves::attempts::is_last;
use crate::plan::moves::reservations::{Claim, Room};
use crate::plan::waits::Reason;
use crate::wire::reply::ApiError;
use std::time::Duration;

const IDLE_AFTER: Duration = Duration::from_secs(5);
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Waits until the replica may be primed. False: it is to be copied without.
pub(super) async fn await_turn(target: Target<'_>) -> Result<bool, ApiError> {
    let Target { master, mv, .. } = target;
    // An interrupted step has its reservation already.
    while target.applied().await? == 0 {
        match reserve_if(target, Room::Enough) {
            Room::Enough => break,
            Room::Taken => {
                target.note_wait(Reason::PrimingTurn { to: target.addr().to_owned() });
                master.env.sleep(LOOK_AGAIN).await;
            }
            Room::Lacking if may_skip(target).await? => return Ok(false),
            Room::Lacking => {
                reserve_if(target, Room::Lacking);
                tracing::warn!(partition = %mv.partition, node = target.addr(), "priming a replica on a disk with less than a partition size free: it refuses new data meanwhile");
                break;
            }
        }
    }
    master.live().moves.progress(mv).priming = Priming::Needed;
    Ok(true)
}

fn reserve_if(target: Target<'_>, expected: Room) -> Room {
    let (moment, mut live) = (target.master.moment(), target.master.live());
    let Some(claim) = Claim::of(&moment.view(&live.reports), target.mv) else {
        return Room::Enough;
    };
    let room = live.moves.reservations.room(&claim, moment.now);
    if room == expected {
        live.moves.reservations.add(claim, moment.now);
    }
    room
}

async fn may_skip(target: Target<'_>) -> Result<bool, ApiError> {
    let has_failed =
        target.master.live().moves.was_overwritten(target.mv.partition, target.master.env.now().0);
    if has_failed
        || is_last(target.mv)
        || priming(target) == Priming::Needed
        || mutant!("an idle replica is primed on a small disk")
    {
        return Ok(false);
    }
    let before = last_applied(target).await?;
    target.master.env.sleep(IDLE_AFTER).await;
    Ok(last_applied(target).await? == before)
}

/// `applied`: the sources' index before the copy.
pub(super) fn note_skipped(target: Target<'_>, applied: u64) {
    target.master.live().moves.progress(target.mv).priming = Priming::Skipped { applied };
}

/// The copy is complete. Markers will now raise the sources' index, and are no overwrites.
pub(super) fn note_copied(target: Target<'_>) {
    target.master.live().moves.progress(target.mv).priming = Priming::Needed;
}

/// Why the copy is in vain: the replica was not primed, and the partition has not stayed idle.
pub(super) async fn missed_overwrites(target: Target<'_>) -> Result<Option<ApiError>, ApiError> {
    let Priming::Skipped { applied } = priming(target) else { return Ok(None) };
    if last_applied(target).await? <= applied {
        return Ok(None);
    }
    target.master.live().moves.note_overwrite(target.mv.partition, target.master.env.now().0);
    let why = format!(
        "the partition was overwritten during a copy without priming, for which {} lacks the space",
        target.addr()
    );
    Ok(Some(ApiError::internal(why)))
}

fn priming(target: Target<'_>) -> Priming {
    target.master.live().moves.progress(target.mv).priming
}

async fn last_applied(target: Target<'_>) -> Result<u64, ApiError> {
    Ok(target.replicas().applied_range(target.from).await?.1)
}
