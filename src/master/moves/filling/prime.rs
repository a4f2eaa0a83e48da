//! Gives an empty data replica its place in the raft log, before it copies anything.
//!
//! A member that lacks the beginning of the log gets a snapshot, and a data node's snapshot is
//! empty. Taken after the copy, it would skip every overwrite of the copying time. So the replica
//! runs raft for a moment now, and replays all that follows on top of its copy.

use super::target::Target;
use super::{appends, reservation};
use crate::model::{Baseline, PartitionStatus};
use crate::mutants::mutant;
use crate::nodes::CallError;
use crate::plan::cluster::capability::DIRECTED_START;
use crate::plan::moves::Reached;
use crate::plan::moves::known_targets::known_for_secs;
use crate::plan::waits::Reason;
use crate::wire::node_error::NodeError;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use crate::wire::result_code::ResultCode;
use futures::future::join_all;
use serde_json::json;
use std::time::Duration;

/// A node never cuts this many entries off its log, so a shorter one is replayed whole.
const ENTRIES_RETAINED: u64 = 10;
/// A log without overwrites has applied this much when a member has joined: after its first leader's
/// entry.
pub(super) const FIRST_JOINING: u64 = 2;
/// A new replica that is its own first host starts raft after this time.
pub(super) const RAFT_STARTS_AFTER: Duration = Duration::from_secs(5);
/// The snapshot arrives within this time, and once more for each failed attempt. If it is not seen,
/// the verification compares more.
const SNAPSHOT_WITHIN: Duration = Duration::from_millis(2_500);
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// The lock that refuses writes.
const LOCKED_FOR_DELETION: u8 = 2;

pub(crate) async fn prime(target: Target<'_>) -> Result<Reached, ApiError> {
    let (replicas, from) = (target.replicas(), target.from);
    let target_started = target.started();
    target.pause(true).await?;
    await_fence(target).await?;
    outwait_old_views(target).await?;
    let (_, applied) = replicas.applied_range(from).await?;
    // Beside a silent member a single replica commits nothing.
    let is_alone = from.len() == 1 && target.has_all_hosts();
    let needs_snapshot = applied > ENTRIES_RETAINED
        && !is_alone
        && !target.mv.transfer.skips_priming
        && !mutant!("a replica gets its snapshot after the copy");
    if needs_snapshot {
        if !reservation::await_turn(target).await? {
            let why = format!("the disk of the new replica on {} has filled up", target.addr());
            return Ok(Reached::Flawed(ApiError::internal(why)));
        }
        take_snapshot(target).await?;
    }
    if is_ordinary(target).await? {
        return Ok(Reached::RaftRuns);
    }
    let (_, joined) = replicas.applied_range(from).await?;
    // The entry of a new raft leader does not count as applied: only a marker shows where the log ends.
    if target.has_all_hosts() && !is_alone {
        replicas.pass_markers(from).await?;
    }
    // The sources must have all that the snapshot stands for.
    let (_, applied) = replicas.applied_range(from).await?;
    if !replicas.reach(from, applied).await? {
        return Err(ApiError::internal(format!(
            "some replicas on {} are behind the raft log",
            from.join(", ")
        )));
    }
    let mut is_empty = target.bytes(1, u64::MAX).await? == 0;
    if needs_snapshot && !mutant!("tiny extents are not locked") {
        // Sizes do not show a file that an overwrite has made longer.
        for extent in target.wanted().await?.iter().filter(|it| Extent::SHARED.contains(&it.id)) {
            match target.peek(extent.id, 0).await {
                Ok(_) if is_empty => {
                    let why = format!(
                        "tiny extent {} on {} was written before it was copied",
                        extent.id,
                        target.addr()
                    );
                    return Ok(Reached::Flawed(ApiError::internal(why)));
                }
                Err(CallError::Refused { code: ResultCode::DP_REPAIR_ERR, .. }) => {}
                Err(CallError::Refused { message, .. })
                    if NodeError::EndOfFile.is_in(&message) && target.lacks(DIRECTED_START) => {}
                _ => is_empty = false,
            }
        }
    }
    let baseline = Baseline {
        applied,
        target_applied: target.applied().await?,
        target_started,
        replays: !needs_snapshot && !is_alone && joined > FIRST_JOINING,
    };
    Ok(Reached::Primed((is_empty && target.has_all_hosts()).then_some(baseline)))
}

/// Appends and deletions would spoil the copy.
async fn await_fence(target: Target<'_>) -> Result<(), ApiError> {
    let left = || appends::wait_left_secs(target.master, target.mv);
    if left() == 0 {
        return Ok(());
    }
    while let secs @ 1.. = left() {
        target.note_wait(Reason::ViewsLackFence { secs });
        target.master.env.sleep(Duration::from_secs(secs).min(appends::POLL_INTERVAL)).await;
    }
    target.pause(true).await
}

/// Clients that list the node as a host would read stale bytes from the copy. While the replica is empty,
/// it refuses their reads.
async fn outwait_old_views(target: Target<'_>) -> Result<(), ApiError> {
    let (env, to) = (&target.master.env, target.addr());
    let left = || known_for_secs(&target.master.moment().view(&target.master.reports()), target.mv);
    if left() == 0 || target.wanted().await?.is_empty() {
        return Ok(());
    }
    // An overload meanwhile makes the wait longer.
    while let secs @ 1.. = left() {
        target.note_wait(Reason::ViewsHaveTarget { to: to.to_owned(), secs });
        env.sleep(Duration::from_secs(secs)).await;
    }
    target.pause(true).await
}

/// Overwrites that the replica applies meanwhile find no normal extent, and are skipped. Tiny extents
/// exist from the start: a write would make the file longer, and the copy would then refuse its
/// holes. So they are locked. The first entry for one stops the replica's raft, and stays in its log.
async fn take_snapshot(target: Target<'_>) -> Result<(), ApiError> {
    let env = &target.master.env;
    // This step was interrupted. A reload just after another start of raft could leave that raft running.
    if target.applied().await? > 0 {
        return target.reload(false).await;
    }
    target.reload(true).await?;
    let starts_at = env.now() + RAFT_STARTS_AFTER;
    if !mutant!("tiny extents are not locked") {
        let extents: Vec<_> = Extent::SHARED.map(|id| json!({"ExtentId": id})).collect();
        let lock = json!({"IsCreate": true, "Flag": LOCKED_FOR_DELETION, "Eks": extents});
        if let Err(why) = target.send(Opcode::BATCH_LOCK_NORMAL_EXTENT, 0, &lock).await {
            target.reload(false).await?;
            return Err(why);
        }
    }
    env.clock.sleep_until(starts_at).await;
    let until = starts_at + SNAPSHOT_WITHIN * (1 + target.mv.failures.min(4));
    while env.now() < until && target.applied().await.is_ok_and(|applied| applied == 0) {
        let _ = env.until(until, append_empty_entry(target)).await;
        env.sleep(LOOK_AGAIN).await;
    }
    if mutant!("a replica applies the log during the copy") {
        return target.reload(true).await;
    }
    target.reload(false).await
}

/// Only the next applied entry shows that a snapshot has arrived, and a marker would end the repair.
async fn append_empty_entry(target: Target<'_>) {
    let (hosts, replicas) = (target.from.iter().chain([&target.mv.to.addr]), target.replicas());
    if DIRECTED_START.require(&target.master.reports(), hosts).is_ok() {
        join_all(target.from.iter().map(|host| replicas.overwrite_nothing(host))).await;
    }
}

/// A replica that has applied a change of members no longer counts as under repair, and runs raft
/// whatever it is told. Only one under repair has an answer of its own for a read beyond the end.
/// On an older node, only its reported status shows that.
async fn is_ordinary(target: Target<'_>) -> Result<bool, ApiError> {
    if !target.lacks(DIRECTED_START) {
        return Ok(target.read_error().await.is_some_and(|it| NodeError::EndOfFile.is_in(&it)));
    }
    target.report_now().await?;
    let reports = target.master.reports();
    let replica =
        reports.data_partition(target.mv.partition).and_then(|it| it.replica(target.addr()));
    Ok(replica.is_some_and(|it| it.status != PartitionStatus::RECOVERING))
}
