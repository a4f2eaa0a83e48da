//! Proves that a new data replica is complete, by the cheapest evidence that is sound, and waits until
//! it is on disk.

use super::target::Target;
use super::untouched::untouched;
use super::verify_bytes::first_difference;
use super::{appends, numbering, survivors};
use crate::env::Mono;
use crate::master::replicas::compare::Difference;
use crate::model::own::move_details::Proof;
use crate::model::{Baseline, Duty, Evidence, Move, Record, Settling, Task};
use crate::mutants::mutant;
use crate::plan::cluster::reports::sum;
use crate::plan::integrity::backups::has_room;
use crate::plan::integrity::compare::contested;
use crate::plan::moves::Reached;
use crate::plan::waits::{ON_DISK_AFTER, ON_SLOW_DISK_AFTER, Reason};
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::time::Duration;

const RESTART_POLL_INTERVAL: Duration = Duration::from_secs(10);
const LISTS_VALID_FOR: Duration = Duration::from_secs(5);

pub(crate) async fn verify(target: Target<'_>) -> Result<Reached, ApiError> {
    appends::guard(target, Box::pin(prove_and_wait(target))).await
}

async fn prove_and_wait(target: Target<'_>) -> Result<Reached, ApiError> {
    let to = target.addr();
    let settling = &target.mv.settling;
    // A leader of an earlier release has compared the copy with its source alone.
    let Some(evidence) = settling.evidence.filter(|_| target.mv.proof.is_made) else {
        let target_started = target.started();
        target.remember(|it| it.follow_start(target_started));
        let (evidence, mut proof) = match prove(target).await? {
            Ok(proven) => proven,
            Err(flaw) => return Ok(Reached::Flawed(ApiError::internal(flaw))),
        };
        if numbering::hand_over(target).await? && target.mv.task == Task::Relay {
            // The counter is not synced either, and the old one will be gone.
            target.remember(|it| it.is_empty = false);
        }
        if has_restarted(target_started, target.started()) {
            return Err(ApiError::internal(format!("{to} restarted during the comparison")));
        }
        let (bytes_read, is_empty) = target.remember(|it| (it.bytes_read, it.is_empty));
        proof.is_made = true;
        proof.heirs.insert(to.to_owned(), target_started);
        proof.may_be_unsynced = !is_empty && leaves_early(target);
        let settling = Settling { evidence: Some(evidence), bytes_read, target_started };
        return store(target, settling, proof).await;
    };
    let (env, until) = (&target.master.env, begin_flush(target));
    while env.now() < until {
        // 0: it has not reported to this leader yet.
        if target.started() != 0 && has_restarted(settling.target_started, target.started()) {
            return store(target, Settling::default(), Proof::default()).await;
        }
        env.clock.sleep_until(until.min(env.now() + RESTART_POLL_INTERVAL)).await;
    }
    let all: Vec<String> = target.from.iter().cloned().chain([to.to_owned()]).collect();
    target.replicas().pass_markers(&all).await?;
    if has_restarted(settling.target_started, started_now(target).await?) {
        return store(target, Settling::default(), Proof::default()).await;
    }
    // A host that has not refused appends meanwhile would have more than the new replica.
    if let Some(why) = wrong_extents(target, &target.wanted().await?).await? {
        return Ok(Reached::Flawed(ApiError::internal(why)));
    }
    Ok(Reached::Verified { evidence, bytes_read: settling.bytes_read })
}

fn written_at(target: Target<'_>) -> Mono {
    target.remember(|it| *it.written_at.get_or_insert(target.master.env.now()))
}

/// The old replica will leave before a slow disk has the new one.
fn leaves_early(target: Target<'_>) -> bool {
    let Target { master, mv, .. } = target;
    mv.task == Task::Relay
        && master.env.now() < written_at(target) + ON_SLOW_DISK_AFTER
        && (mv.duty == Some(Duty::Space) || has_room(&master.moment().view(&master.reports()), mv))
}

/// Shows the wait for the target's disk, and returns its end.
fn begin_flush(target: Target<'_>) -> Mono {
    let is_empty = target.mv.transfer.bytes_copied == 0 && target.remember(|it| it.is_empty);
    if is_empty || mutant!("a copy is on disk at once") {
        return target.master.env.now();
    }
    let to = target.addr().to_owned();
    let proof = &target.mv.proof;
    let is_final = target.mv.task == Task::Relay
        && !proof.may_be_unsynced
        && target.mv.transfer.bytes_copied > 0;
    let (time, reason) = match is_final {
        true => (ON_SLOW_DISK_AFTER, Reason::SlowFlush { to }),
        false => (ON_DISK_AFTER, Reason::Flush { to }),
    };
    target.note_wait(reason);
    let times = if mutant!("a move waits longer than it says") { 3 } else { 1 };
    written_at(target) + time * times
}

/// Changes the move's record, which ends this step.
pub(super) async fn store(
    target: Target<'_>,
    settling: Settling,
    proof: Proof,
) -> Result<Reached, ApiError> {
    record(target, settling, proof).await?;
    std::future::pending().await
}

pub(super) async fn record(
    target: Target<'_>,
    settling: Settling,
    mut proof: Proof,
) -> Result<(), ApiError> {
    appends::complete(target, &mut proof);
    let stored = target.master.commit_record(&target.mv.actor, |txn| {
        let now = txn.read::<Move>(&target.mv.key()).filter(|now| **now == *target.mv)?;
        let mut mv = Move::clone(&now);
        mv.settling = settling;
        mv.proof.clone_from(&proof);
        Some(mv)
    });
    stored.await?;
    target.master.moves.proofs.send_replace(());
    Ok(())
}

/// The inner error says what is wrong with the copy.
async fn prove(target: Target<'_>) -> Result<Result<(Evidence, Proof), String>, ApiError> {
    let (replicas, to) = (target.replicas(), target.addr());
    let all: Vec<String> = target.from.iter().cloned().chain([to.to_owned()]).collect();
    let markers = replicas.pass_markers(&all).await?;
    // It has replayed the log now. Later overwrites are as safe as on any replica.
    written_at(target);
    // These bugs are those of a master that does not verify.
    let as_before = [
        mutant!("a replica gets its snapshot after the copy"),
        mutant!("a replica applies the log during the copy"),
        mutant!("tiny extents are not locked"),
    ];
    if as_before.contains(&true) {
        return Ok(Ok((Evidence::AppliedIndex, Proof::default())));
    }
    let (_, applied) = replicas.applied_range(&all).await?;
    let listed_at = target.master.env.now();
    let lists = target.lists().await?;
    let mut wanted = target.wanted_of(&lists)?;
    target.remember(|it| it.is_empty = wanted.is_empty());
    if let Some(why) = wrong_extents(target, &wanted).await? {
        return Ok(Err(why));
    }
    let trusts_all = mutant!("applied indexes prove every copy");
    let baseline = match target.mv.transfer.baseline.filter(|_| !is_doubted(target) || trusts_all) {
        Some(baseline) if !may_have_restarted(target, &baseline).await => Some(baseline),
        _ => None,
    };
    // If the markers are all that the log has got, the sources have not changed since before the copy,
    // and the replica has missed nothing that it would have to replay.
    let is_unchanged = baseline.is_some_and(|it| applied == it.applied + markers || trusts_all);
    let copied = wanted.clone();
    if let Some(baseline) = baseline {
        let untouched = if is_unchanged { None } else { Some(untouched(target, &baseline).await?) };
        let may_differ = |it: &Extent| match &untouched {
            Some(untouched) => !untouched.contains(&(it.id, it.bytes())),
            // Old overwrites that it replays bring back pages of small files that were deleted since.
            None => baseline.replays && Extent::SHARED.contains(&it.id),
        };
        // The first host's timer orders copies too, always of its own version.
        let contested = contested(&lists);
        wanted.retain(|it| {
            may_differ(it)
                || (contested.contains(&it.id) && !mutant!("each extent comes from its source"))
        });
    }
    if let Some((source, Difference { extent, offset, .. })) =
        first_difference(target, &wanted).await?
    {
        let why =
            format!("the copy on {to} differs from {source} in extent {extent} at offset {offset}");
        return Ok(Err(why));
    }
    // These planted bugs are in the comparison with the source, which the next one would make up for.
    let trusts_source = [
        trusts_all,
        mutant!("a copy is compared with its source alone"),
        mutant!("each extent comes from its source"),
        mutant!("an unseen snapshot is trusted"),
        mutant!("a target survives a power loss"),
    ];
    let proof = match trusts_source.contains(&true) {
        true => Proof::default(),
        false => survivors::prove(target, copied, is_unchanged).await?,
    };
    if let Some(why) = proof.objection {
        return Ok(Err(why));
    }
    if !is_unchanged {
        // That took time: it must still be a member that follows.
        replicas.pass_markers(&all).await?;
    }
    // An append, or the nodes' own repair, may have made a source longer meanwhile.
    if (!is_unchanged || target.master.env.now().since(listed_at) > LISTS_VALID_FOR)
        && let Some(why) = wrong_extents(target, &target.wanted().await?).await?
    {
        return Ok(Err(why));
    }
    let evidence = if is_unchanged { Evidence::AppliedIndex } else { Evidence::Bytes };
    Ok(Ok((evidence, proof)))
}

/// Only all bytes can prove the copy. Behind a fence, appends and the replica's own start of raft can have
/// overlapped with it. After a power cut of the sources, their log can have used its indexes again.
fn is_doubted(target: Target<'_>) -> bool {
    let (state, id) = (target.master.state(), target.mv.partition);
    let dp = state.data_partitions.get(&id);
    target.mv.verifies_bytes
        || dp.is_some_and(|dp| state.scrubber().overdue.joint_restarts(dp).next().is_some())
        || target.mv.fence.is_on
        || !target.has_all_hosts()
        || state.damage.contains_key(&id)
}

/// By the start times of its process. A machine that lost power may have lost copied bytes.
fn has_restarted(before: i64, now: i64) -> bool {
    now != before && !mutant!("a target survives a power loss")
}

async fn may_have_restarted(target: Target<'_>, baseline: &Baseline) -> bool {
    has_restarted(baseline.target_started, started_now(target).await.unwrap_or(i64::MAX))
}

/// When its node's process started.
async fn started_now(target: Target<'_>) -> Result<i64, ApiError> {
    target.report_now().await.map(|()| target.started())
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
