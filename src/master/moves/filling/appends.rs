//! Watches the old replicas of a fenced move for appends, which an open file can still make.
//!
//! The copy picks up a single one. After the copy, the new replica would apply later overwrites beyond the end
//! of its file, and could then have the right size with a hole in it. So its own size proves nothing.

use super::extents::last_extent;
use super::target::Target;
use crate::ids::Term;
use crate::master::moves::changes::change_move;
use crate::master::replica::on;
use crate::master::Master;
use crate::model::{Move, Phase};
use crate::mutants::mutant;
use crate::plan::data_partition::live_hosts;
use crate::plan::fence::{Fence, APPENDS_CONTINUE, CLIENTS_STOP_AFTER};
use crate::plan::moves::gate::Proof;
use crate::plan::moves::{MoveChange, Reached};
use crate::wire::reply::ApiError;
use futures::future::{join_all, try_join_all};
use std::future::Future;
use std::time::Duration;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Before its verification, an attempt is abandoned when so many polls have seen its sources grow.
const GROWTHS_MAX: u32 = 3;

/// What this leader has seen of the old replicas during one attempt.
#[derive(Default)]
pub(crate) struct Sources {
    /// The size of the largest one at the last poll.
    bytes: Option<u64>,
    growths: u32,
}

impl Sources {
    pub fn keep_growing(&self) -> bool {
        self.growths >= GROWTHS_MAX && !mutant!("a fence stops an open file")
    }
}

pub(crate) fn rejection() -> MoveChange {
    MoveChange::Reject { why: ApiError::internal(APPENDS_CONTINUE) }
}

/// One round over all fenced moves. It rolls back those whose long steps are in vain.
pub(crate) async fn watch_appends(master: &Master, term: Term) {
    let state = master.state();
    let fenced = state.moves.values().filter(|mv| Fence::of(mv).is_on);
    join_all(fenced.map(|mv| watch(master, mv, term))).await;
}

async fn watch(master: &Master, mv: &Move, term: Term) {
    let (moment, reports) = (master.moment(), master.reports());
    let Some(dp) = moment.state.data_partitions.get(&mv.partition) else { return };
    let is_current =
        || master.state().moves.get(&(mv.kind, mv.partition)).is_some_and(|it| **it == *mv);
    let is_joining = mv.phase == Phase::Joining;
    let lasted = || master.live().moves.progress(mv).memory.lasted(moment.now);
    if !is_current() || !(mv.phase.fills() || (is_joining && lasted() >= CLIENTS_STOP_AFTER)) {
        return;
    }
    let live = live_hosts(&moment.view(&reports), &**dp).into_iter();
    let from = Vec::from_iter(live.filter(|it| *it != mv.to.addr).map(str::to_owned));
    let target = Target { master, mv, from: &from };
    let Ok(bytes) = largest(target).await else { return };
    // The executor rolls back a move that is joining: only it knows that no request is in flight.
    if is_current() && note_size(target, bytes) && !is_joining {
        change_move(master, mv, rejection(), term).await;
        master.moves.tell();
    }
}

/// Runs the verification between two polls.
pub(super) async fn guard(
    target: Target<'_>,
    verification: impl Future<Output = Result<Reached, ApiError>>,
) -> Result<Reached, ApiError> {
    if !Fence::of(target.mv).is_on {
        return verification.await;
    }
    if !note_size(target, largest(target).await?) {
        let reached = verification.await?;
        if !note_size(target, largest(target).await?) {
            return Ok(reached);
        }
    }
    Ok(Reached::Flawed(ApiError::internal(APPENDS_CONTINUE)))
}

/// Completes the proof of a fenced move. The next leader needs the size. An open file can also get an append
/// between the last poll and the deletion of the old replica, so a backup and a scrub follow.
pub(super) fn complete(target: Target<'_>, proof: &mut Proof) {
    if Fence::of(target.mv).is_on && proof.is_made {
        proof.source_bytes = target.master.live().moves.progress(target.mv).sources.bytes;
        proof.is_complete = false;
    }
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
    let before = seen.bytes.or(mv.extra.part::<Proof>().source_bytes);
    if before.is_some() && bytes > before {
        seen.growths += if mv.phase == Phase::Verifying { GROWTHS_MAX } else { 1 };
    }
    seen.bytes = bytes.or(before);
    seen.keep_growing()
}
