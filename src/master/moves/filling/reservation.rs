//! Keeps priming from filling the target's disk: replicas take turns.

use super::target::Target;
use crate::mutants::mutant;
use crate::plan::moves::reservations::{Claim, Room};
use crate::plan::waits::Reason;
use crate::wire::reply::ApiError;
use std::time::Duration;

const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Waits until the replica may be primed. False: its disk has filled up since it was created.
pub(super) async fn await_turn(target: Target<'_>) -> Result<bool, ApiError> {
    let mut knows_size = false;
    // An interrupted step has its reservation already.
    while target.applied().await? == 0 {
        match reserve(target) {
            Room::Enough => break,
            Room::Taken => {
                target.note_wait(Reason::PrimingTurn { to: target.addr().to_owned() });
                target.master.env.sleep(LOOK_AGAIN).await;
            }
            Room::Lacking if mutant!("a replica has its whole size on a small disk") => break,
            Room::Lacking if knows_size => return Ok(false),
            Room::Lacking => {
                target.report_now().await?;
                knows_size = true;
            }
        }
    }
    Ok(true)
}

fn reserve(target: Target<'_>) -> Room {
    let (moment, mut live) = (target.master.moment(), target.master.live());
    let Some(claim) = Claim::of(&moment.view(&live.reports), target.mv) else {
        return Room::Enough;
    };
    let room = live.moves.reservations.room(&claim, moment.now);
    if room == Room::Enough {
        live.moves.reservations.add(claim, moment.now);
    }
    room
}
