//! Proves that a new data replica is complete, by the cheapest evidence that is sound.

use super::extents::disk_use;
use super::target::Target;
use crate::master::compare::{compare, Difference, Span, Use};
use crate::master::fresh::report_now;
use crate::master::replica::on;
use crate::model::{Baseline, Evidence, FindingKind, PartitionKind};
use crate::mutants::mutant;
use crate::plan::compare::{contested, PAGE};
use crate::plan::moves::Reached;
use crate::plan::reports::sum;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};

pub(super) async fn verify(target: Target<'_>) -> Result<Reached, ApiError> {
    let (replicas, to) = (target.replicas(), target.addr());
    let all: Vec<String> = target.from.iter().cloned().chain([to.to_owned()]).collect();
    let markers = replicas.pass_markers(&all).await?;
    // The moves of version 2 had no verification.
    let as_before = [
        mutant!("a replica gets its snapshot after the copy"),
        mutant!("a replica applies the log during the copy"),
        mutant!("tiny extents are not locked"),
    ];
    if as_before.contains(&true) {
        return Ok(Reached::Verified { evidence: Evidence::AppliedIndex, bytes_read: 0 });
    }
    let (_, applied) = replicas.applied_range(&all).await?;
    let lists = target.lists().await?;
    let mut wanted = target.wanted_of(&lists)?;
    if let Some(why) = wrong_extents(target, &wanted).await? {
        return Ok(Reached::Flawed(ApiError::internal(why)));
    }
    // If the markers are all that the log has got, the sources have not changed since before the copy,
    // and the replica has missed nothing that it would have to replay.
    let is_proof = |baseline: &Baseline| {
        let is_unchanged = applied == baseline.applied + markers && target.has_all_hosts();
        let is_doubted =
            target.mv.verifies_bytes || target.master.state().damage.contains_key(&replicas.id);
        (is_unchanged && !is_doubted) || mutant!("applied indexes prove every copy")
    };
    let baseline = match target.mv.transfer.baseline.filter(is_proof) {
        Some(baseline) if !may_have_restarted(target, &baseline).await => Some(baseline),
        _ => None,
    };
    if let Some(baseline) = baseline {
        // Old overwrites that it replays bring back pages of small files that were deleted since.
        let may_have_more = baseline.replays && has_holes(target).await?;
        // The first host's timer orders copies too, always of its own version.
        let contested = contested(&lists);
        wanted.retain(|it| {
            (may_have_more && Extent::SHARED.contains(&it.id))
                || (contested.contains(&it.id) && !mutant!("each extent comes from its source"))
        });
    }
    let (differences, bytes_read) = compare_with_sources(target, &wanted).await?;
    if let Some((source, Difference { extent, offset, .. })) = differences.first() {
        let why =
            format!("the copy on {to} differs from {source} in extent {extent} at offset {offset}");
        return Ok(Reached::Flawed(ApiError::internal(why)));
    }
    if baseline.is_none() {
        // That took time: it must still be a member that follows, and no append may have passed it.
        replicas.pass_markers(&all).await?;
        if let Some(why) = wrong_extents(target, &target.wanted().await?).await? {
            return Ok(Reached::Flawed(ApiError::internal(why)));
        }
    }
    let evidence = if baseline.is_some() { Evidence::AppliedIndex } else { Evidence::Bytes };
    Ok(Reached::Verified { evidence, bytes_read })
}

/// A machine that lost power may have lost copied bytes. Its last report can be older than that.
async fn may_have_restarted(target: Target<'_>, baseline: &Baseline) -> bool {
    let node = (PartitionKind::Data, target.addr().to_owned());
    let is_silent = !report_now(target.master, [node].into()).await.is_empty();
    (is_silent || target.started() != baseline.target_started)
        && !mutant!("a target survives a power loss")
}

/// What is wrong with the sizes of its extents.
async fn wrong_extents(target: Target<'_>, wanted: &[Extent]) -> Result<Option<String>, ApiError> {
    let to = target.addr();
    if let Some((extent, has)) = target.lacking(wanted).await?.first() {
        return Ok(Some(format!(
            "{to} has {has} of {} bytes of extent {}",
            extent.bytes(),
            extent.id
        )));
    }
    // A host that is down, or a damaged one, may have had more of an extent.
    let is_exact =
        target.has_all_hosts() && !target.master.state().damage.contains_key(&target.mv.partition);
    let surplus =
        target.bytes(1, u64::MAX).await?.saturating_sub(sum(wanted.iter().map(Extent::bytes)));
    Ok((is_exact && surplus > 0)
        .then(|| format!("{to} has {surplus} bytes that the other replicas have deleted")))
}

async fn has_holes(target: Target<'_>) -> Result<bool, ApiError> {
    let Some(first) = target.from.first() else { return Ok(false) };
    let (length, used) =
        disk_use(target.master, first, target.mv.partition).await.map_err(on(first))?;
    Ok(used < length)
}

/// Compares each extent with the replica that it is to be a copy of. Returns the differences, each with
/// that source, and the bytes that were read.
async fn compare_with_sources(
    target: Target<'_>,
    wanted: &[Extent],
) -> Result<(Vec<(String, Difference)>, u64), ApiError> {
    let (all, done) = (sum(wanted.iter().map(Extent::bytes)), AtomicU64::new(0));
    let progress = |bytes| {
        target.note_progress(
            "is being verified",
            all.min(done.fetch_add(bytes, Ordering::Relaxed) + bytes),
            all,
        )
    };
    let (mut differences, mut bytes_read) = (Vec::new(), 0);
    for source in target.from {
        let hosts = [source.clone(), target.addr().to_owned()];
        let own = wanted.iter().filter(|extent| extent.source == *source);
        let mut spans: Vec<Span> =
            own.flat_map(|it| it.ranges().map(|range| Span { extent: it.id, range })).collect();
        let mut punched = Vec::new();
        loop {
            let compared = compare(target.replicas(), &hosts, &spans, Use::Move, &progress).await?;
            bytes_read += compared.bytes_read;
            let is_deleted = |it: &Difference| {
                it.kind == FindingKind::Differs
                    && it.holes == hosts[..1]
                    && Extent::SHARED.contains(&it.extent)
                    && !punched.contains(&(it.extent, it.offset))
            };
            let (deleted, real): (Vec<_>, Vec<_>) =
                compared.differences.into_iter().partition(is_deleted);
            if deleted.is_empty() || !real.is_empty() {
                differences.extend(real.into_iter().map(|it| (source.clone(), it)));
                break;
            }
            // The source has deleted these pages. The new replica does so too, and is compared again
            // from there on: a comparison returns only so many differences.
            spans.retain(|span| span.extent >= deleted[0].extent);
            for Difference { extent, offset, .. } in deleted {
                let page = json!({"ExtentId": extent, "ExtentOffset": offset - offset % PAGE as u64, "Size": PAGE});
                target.send(Opcode::MARK_DELETE, extent, &page).await?;
                punched.push((extent, offset));
            }
        }
    }
    Ok((differences, bytes_read))
}
