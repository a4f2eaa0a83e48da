//! Watches the old replicas of a fenced move for appends, which an open file can still make.
//!
//! The copy picks up a single one. After the copy, the new replica would apply later overwrites beyond the end
//! of its file, and could then have the right size with a hole in it. So its own size proves nothing.

use super::extents::last_extent;
use super::target::Target;
use super::verify::record;
use crate::ids::Term;
use crate::master::Master;
use crate::master::moves::changes::change_move;
use crate::master::replicas::replica::on;
use crate::model::own::move_details::Proof;
use crate::model::{Move, Phase, Settling, Task};
use crate::mutants::mutant;
use crate::plan::cluster::partition::live_hosts;
use crate::plan::moves::{MoveChange, Reached};
use crate::plan::volumes::fence;
use crate::wire::reply::ApiError;
use futures::future::{join_all, try_join_all};
use std::future::Future;
use std::time::Duration;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Before its verification, an attempt is abandoned when so many polls have seen its sources grow.
const GROWTHS_MAX: u32 = 3;
/// The polls begin so long before the end of the wait for the fence. The last growth then follows every refresh.
const POLLED_FOR_SECS: u64 = 20;

/// What this leader has seen of the old replicas during one attempt.
#[derive(Default)]
pub(crate) struct Sources {
    /// The size of the largest one at the last poll.
    bytes: Option<u64>,
    growths: u32,
}

/// One round over all fenced moves. It rolls back those whose long steps are in vain.
pub(crate) async fn watch_appends(master: &Master, term: Term) {
    let state = master.state();
    let fenced = state.moves.values().filter(|mv| mv.phase.fills() && mv.fence.is_on);
    join_all(fenced.map(|mv| watch(master, mv, term))).await;
}

async fn watch(master: &Master, mv: &Move, term: Term) {
    let is_current =
        || master.state().moves.get(&(mv.kind, mv.partition)).is_some_and(|it| **it == *mv);
    if !is_current() || wait_left_secs(master, mv) > POLLED_FOR_SECS {
        return;
    }
    let from = live_sources(master, mv);
    let target = Target { master, mv, from: &from };
    let Ok(bytes) = largest(target).await else { return };
    if is_current() && note_size(target, bytes) {
        let why = fence::appends_continue();
        change_move(master, mv, MoveChange::Reject { why }, term).await;
        master.moves.tell();
    }
}

/// Until all senders know the fence.
pub(super) fn wait_left_secs(master: &Master, mv: &Move) -> u64 {
    let moment = master.moment();
    let lasted = master.live().moves.progress(mv).memory.lasted(moment.now);
    fence::secs_left(&moment.view(&master.reports()), mv, lasted)
}

/// Runs the verification between two polls.
pub(super) async fn guard(
    target: Target<'_>,
    verification: impl Future<Output = Result<Reached, ApiError>>,
) -> Result<Reached, ApiError> {
    if !target.mv.fence.is_on {
        return verification.await;
    }
    if !note_size(target, largest(target).await?) {
        let reached = verification.await?;
        if !note_size(target, largest(target).await?) {
            return Ok(reached);
        }
    }
    Ok(Reached::Flawed(fence::appends_continue()))
}

/// Precedes each request to remove the old replica of a verified move, which may be long after the verification.
/// After an append it withdraws the proof, and fails.
pub(crate) async fn confirm(master: &Master, mv: &Move) -> Result<(), ApiError> {
    let is_proven = mv.task == Task::Relay && mv.proof.source_bytes.is_some();
    if !is_proven || mv.phase != Phase::Leaving || mutant!("no append follows a verification") {
        return Ok(());
    }
    let from = live_sources(master, mv);
    let target = Target { master, mv, from: &from };
    if note_size(target, largest(target).await?) {
        record(target, Settling::default(), Proof::default()).await?;
        return Err(fence::appends_continue());
    }
    Ok(())
}

/// Completes the proof of a fenced move. The next leader needs the size. An open file can also get an append
/// between the last poll and the deletion of the old replica, so a backup and a scrub follow.
pub(super) fn complete(target: Target<'_>, proof: &mut Proof) {
    if target.mv.fence.is_on && proof.is_made {
        proof.source_bytes = target.master.live().moves.progress(target.mv).sources.bytes;
        proof.is_complete = false;
    }
}

fn live_sources(master: &Master, mv: &Move) -> Vec<String> {
    let (moment, reports) = (master.moment(), master.reports());
    let dp = moment.state.data_partitions.get(&mv.partition);
    let live = dp.into_iter().flat_map(|dp| live_hosts(&moment.view(&reports), &**dp));
    live.filter(|it| *it != mv.to.addr).map(str::to_owned).collect()
}

async fn largest(Target { master, mv, from }: Target<'_>) -> Result<Option<u64>, ApiError> {
    let size =
        |host| async move { last_extent(master, host, mv.partition).await.map_err(on(host)) };
    let sizes = try_join_all(from.iter().map(|host| size(host.as_str()))).await?;
    Ok(sizes.into_iter().map(|(_, bytes)| bytes).max())
}

/// Returns whether appends have spoiled the attempt.
fn note_size(Target { master, mv, .. }: Target<'_>, bytes: Option<u64>) -> bool {
    let mut live = master.live();
    let seen = &mut live.moves.progress(mv).sources;
    let before = seen.bytes.or(mv.proof.source_bytes);
    if before.is_some() && bytes > before {
        seen.growths +=
            if matches!(mv.phase, Phase::Priming | Phase::Repairing) { 1 } else { GROWTHS_MAX };
    }
    seen.bytes = bytes.or(before);
    seen.growths >= GROWTHS_MAX && !mutant!("a fence stops an open file")
}
