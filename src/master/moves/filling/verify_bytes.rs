//! Compares a new data replica with its sources. After an error it resumes where it stopped.

use super::target::Target;
use crate::limits::PAGE;
use crate::master::replicas::compare::{Difference, Holes, Span, Use, compare};
use crate::model::FindingKind;
use crate::plan::cluster::reports::sum;
use crate::plan::waits::Reason;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use serde_json::json;

/// The position is noted after about so many bytes.
pub(super) const PIECE_BYTES: u64 = 64 << 20;
/// Longer comparisons by masters wait for their turn. Side by side, all would end late.
const LONG_BYTES: u64 = 2 << 30;

/// Compares each extent with the replica that it is to be a copy of. Returns the first difference, with
/// that source.
pub(super) async fn first_difference(
    target: Target<'_>,
    wanted: &[Extent],
) -> Result<Option<(String, Difference)>, ApiError> {
    let all = sum(wanted.iter().map(Extent::bytes));
    let todo: Vec<_> = target.from.iter().map(|it| (it, pieces(target, wanted, it))).collect();
    let len = |spans: &[Span]| sum(spans.iter().map(|it| it.range.end - it.range.start));
    let mut left = sum(todo.iter().flat_map(|it| &it.1).map(|spans| len(spans)));
    let hosts = target.from.iter().chain([&target.mv.to.addr]);
    let _place = if left > LONG_BYTES && !target.master.has_verifiers(hosts) {
        target.note_wait(Reason::Verifying {
            to: target.addr().to_owned(),
            done: all.saturating_sub(left),
            all,
        });
        target.master.comparisons.long.acquire().await.ok()
    } else {
        None
    };
    for (source, pieces) in todo {
        for spans in pieces {
            if let Some(found) = compare_piece(target, source, &spans).await? {
                return Ok(Some((source.clone(), found)));
            }
            left -= len(&spans);
            target.remember(|it| {
                for Span { extent, range } in spans {
                    it.compared.entry((source.clone(), extent)).or_default().insert(range);
                }
            });
            let (to, done) = (target.addr().to_owned(), all.saturating_sub(left));
            target.note_progress(Reason::Verifying { to, done, all });
        }
    }
    Ok(None)
}

/// What is left to compare with this source.
fn pieces(target: Target<'_>, wanted: &[Extent], source: &String) -> Vec<Vec<Span>> {
    let compared = target.remember(|it| it.compared.clone());
    let (mut pieces, mut room) = (Vec::<Vec<Span>>::new(), 0);
    for extent in wanted.iter().filter(|extent| extent.source == *source) {
        let done = compared.get(&(source.clone(), extent.id)).cloned().unwrap_or_default();
        for gap in extent.ranges().flat_map(|range| done.gaps(&range).collect::<Vec<_>>()) {
            // A read begins at a page.
            let first = gap.start - gap.start % PAGE as u64;
            for start in (first..gap.end).step_by(PIECE_BYTES as usize) {
                let range = start..gap.end.min(start + PIECE_BYTES);
                if room == 0 {
                    pieces.push(Vec::new());
                    room = PIECE_BYTES;
                }
                room = room.saturating_sub(range.end - start);
                pieces.last_mut().expect("just pushed").push(Span { extent: extent.id, range });
            }
        }
    }
    pieces
}

async fn compare_piece(
    target: Target<'_>,
    source: &str,
    spans: &[Span],
) -> Result<Option<Difference>, ApiError> {
    let (hosts, mut punched) = ([source.to_owned(), target.addr().to_owned()], Vec::new());
    loop {
        let (compared, _) =
            compare(target.replicas(), &hosts, spans, (Use::Move, Holes::Each)).await?;
        target.remember(|it| it.bytes_read += compared.bytes_read);
        let is_deleted = |it: &Difference| {
            it.kind == FindingKind::Differs
                && it.holes == hosts[..1]
                && Extent::SHARED.contains(&it.extent)
                && !punched.contains(&(it.extent, it.offset))
        };
        let (deleted, real): (Vec<_>, Vec<_>) =
            compared.differences.into_iter().partition(is_deleted);
        if deleted.is_empty() || !real.is_empty() {
            return Ok(real.into_iter().next());
        }
        // The source has deleted these pages. The new replica does so too, and is compared again: a
        // comparison returns only so many differences.
        for Difference { extent, offset, .. } in deleted {
            let page = json!({"ExtentId": extent, "ExtentOffset": offset - offset % PAGE as u64, "Size": PAGE});
            target.send(Opcode::MARK_DELETE, extent, &page).await?;
            target.remember(|it| it.written_at = Some(target.master.env.now()));
            punched.push((extent, offset));
        }
    }
}
