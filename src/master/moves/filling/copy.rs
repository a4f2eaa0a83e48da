//! Lets a new data replica copy all extents while its raft is stopped, and then starts that.
//!
//! The step keeps nothing but what the replica holds, so the next leader goes on where it stopped.

use super::prime::{FIRST_JOINING, RAFT_STARTS_AFTER};
use super::target::Target;
use crate::model::Baseline;
use crate::mutants::mutant;
use crate::plan::cluster::capability::DIRECTED_START;
use crate::plan::cluster::reports::sum;
use crate::plan::moves::{Answer, Reached};
use crate::plan::waits::Reason;
use crate::wire::opcode::Opcode;
use crate::wire::reply::ApiError;
use crate::wire::request::{Extent, RepairExtentsRequest};
use std::time::Duration;

/// One request copies this much at most, to be answered in time by a slow disk. Bytes.
const BATCH_BYTES_MAX: u64 = 256 << 20;
const BATCH_EXTENTS_MAX: usize = 200;
/// A copy that the node accepts and does not make is given up after this time. By then the sources list
/// every extent as it is.
const STUCK_AFTER: Duration = Duration::from_secs(90);
const STUCK_PAUSE: Duration = Duration::from_secs(5);
/// A slow copy is looked at this often, and has ended if it has not grown for the second time.
const GROWTH_INTERVAL: Duration = Duration::from_secs(2);
const STOPPED_AFTER: Duration = Duration::from_secs(30);
/// A node's check whether it may start raft is two requests to the first host.
const CHECK_ENDS_WITHIN: Duration = Duration::from_secs(2);

pub(crate) async fn copy(target: Target<'_>) -> Result<Reached, ApiError> {
    let env = &target.master.env;
    target.pause(false).await?;
    if mutant!("a replica applies the log during the copy") {
        env.sleep(STUCK_PAUSE).await;
    }
    let (mut least_left, mut progressed_at) = (u64::MAX, env.now());
    let mut is_first = true;
    let bytes = loop {
        let wanted = target.wanted().await?;
        let mut lacking = target.lacking(&wanted).await?;
        // What must not come from the first host goes first, before that host's timer copies it.
        lacking.sort_by_key(|(extent, _)| Some(&extent.source) == target.from.first());
        let all = sum(wanted.iter().map(Extent::bytes));
        let mut left = sum(lacking.iter().map(|(extent, has)| extent.bytes() - has));
        let Some((first, _)) = lacking.first() else { break all };
        // The order of an earlier step or leader may still be running.
        if std::mem::take(&mut is_first) && left < all {
            let extents: Vec<Extent> = lacking.iter().map(|it| it.0.clone()).collect();
            let has = target.bytes(1, u64::MAX).await?;
            env.sleep(GROWTH_INTERVAL).await;
            if outwait(target, extents, has, all).await? {
                continue;
            }
        }
        if left < least_left {
            (least_left, progressed_at) = (left, env.now());
        } else if mutant!("tiny extents are not locked") {
            break all;
        } else if env.now().since(progressed_at) > STUCK_AFTER {
            let (to, id, source) = (target.addr(), first.id, &first.source);
            let why = format!(
                "{to} is not copying extent {id} from {source}: check its log, and whether its auto repair is disabled"
            );
            return Ok(Reached::Flawed(ApiError::internal(why)));
        } else {
            env.sleep(STUCK_PAUSE).await;
            reopen_tiny_extents(target, &lacking).await?;
        }
        for (batch, bytes) in batches(&lacking) {
            let own = batch.iter().filter(|extent| !Extent::SHARED.contains(&extent.id));
            let order = RepairExtentsRequest {
                extents_to_be_created: own.cloned().collect(),
                extents_to_be_repaired: batch,
            };
            let has = target.bytes(1, u64::MAX).await?;
            if let Err(why) = target.send(Opcode::NOTIFY_REPLICAS_TO_REPAIR, 0, &order).await {
                if !outwait(target, order.extents_to_be_repaired, has, all).await? {
                    return Err(why);
                }
                break;
            }
            left -= bytes;
            target.note_progress(Reason::Copying {
                to: target.addr().to_owned(),
                done: all - left,
                all,
            });
        }
    };
    Ok(Reached::Copied { bytes, baseline: start_raft(target).await? })
}

/// Waits while the replica grows and lacks some of these extents. A node goes on copying after its
/// request has timed out, and another order would copy the same bytes again. False: it has not grown.
async fn outwait(
    target: Target<'_>,
    mut extents: Vec<Extent>,
    mut had: u64,
    all: u64,
) -> Result<bool, ApiError> {
    let (env, mut grown_at) = (&target.master.env, None);
    extents.sort_by_key(|it| it.id);
    loop {
        let has = target.bytes(1, u64::MAX).await?;
        if has > had && !mutant!("a slow copy is ordered again") {
            (had, grown_at) = (has, Some(env.now()));
            target.note_progress(Reason::Copying { to: target.addr().to_owned(), done: has, all });
        }
        let Some(at) = grown_at else { return Ok(false) };
        if env.now().since(at) > STOPPED_AFTER || target.lacking(&extents).await?.is_empty() {
            return Ok(true);
        }
        env.sleep(GROWTH_INTERVAL).await;
    }
}

/// Cuts what is lacking into requests, each with its bytes. A tiny extent can be larger than one, and
/// is asked for up to a size.
fn batches(lacking: &[(Extent, u64)]) -> Vec<(Vec<Extent>, u64)> {
    let mut batches: Vec<(Vec<Extent>, u64)> = Vec::new();
    for (extent, has) in lacking {
        let is_tiny = Extent::SHARED.contains(&extent.id);
        let mut at = *has;
        while at < extent.bytes() {
            let len = (extent.bytes() - at).min(if is_tiny { BATCH_BYTES_MAX } else { u64::MAX });
            at += len;
            let piece = match is_tiny {
                true => Extent { size: at, ..extent.clone() },
                // With a lower one the node reads as for snapshots, and may crash.
                false => Extent {
                    snapshot_end: extent.snapshot_end.max(Extent::SIZE_MAX),
                    ..extent.clone()
                },
            };
            match batches.last_mut() {
                Some((batch, bytes))
                    if *bytes + len <= BATCH_BYTES_MAX && batch.len() < BATCH_EXTENTS_MAX =>
                {
                    batch.push(piece);
                    *bytes += len;
                }
                _ => batches.push((vec![piece], len)),
            }
        }
    }
    batches
}

/// Two copies of a tiny extent at once, ours and that of the first host's timer, can leave its size
/// behind the end of its file, where the node refuses the next hole. It takes the size from the file
/// when it opens that again.
async fn reopen_tiny_extents(
    target: Target<'_>,
    lacking: &[(Extent, u64)],
) -> Result<(), ApiError> {
    let tiny: Vec<u64> =
        lacking.iter().map(|(it, _)| it.id).filter(|id| Extent::SHARED.contains(id)).collect();
    if !tiny.is_empty() {
        reopen(target).await?;
    }
    for id in tiny {
        let _ = target.peek(id, 0).await;
    }
    Ok(())
}

/// By itself the node would start raft a minute after the copy. The reload also ends every copy that is
/// still in flight, and could land on top of a replayed overwrite. Returns the baseline, unless raft has
/// run meanwhile.
async fn start_raft(target: Target<'_>) -> Result<Option<Baseline>, ApiError> {
    if target.lacks(DIRECTED_START) {
        return let_raft_start(target).await.map(|()| None);
    }
    let before = target.applied().await?;
    target.confirm_leadership().await?;
    if let Answer::No(why) | Answer::Unknown(why) =
        target.replicas().remove_nobody(target.addr(), true).await
    {
        return Err(why);
    }
    target.reload(false).await?;
    let Some(mut baseline) = target.mv.transfer.baseline.filter(|it| it.target_applied == before)
    else {
        return Ok(None);
    };
    // One that replays old overwrites must replay them all, or none. A snapshot would skip the rest, and
    // would not raise its applied index.
    let has_all = target.replicas().reach(&[target.addr().to_owned()], baseline.applied).await?;
    // Priming ends with a marker, but not beside a single replica. That one sends its log or a snapshot.
    let is_alone = target.from.len() == 1;
    let lacks_overwrites = is_alone || baseline.applied > before.max(FIRST_JOINING) + 1;
    baseline.replays |= has_all && lacks_overwrites;
    let holds = has_all || !lacks_overwrites || (is_alone && target.applied().await? == 0);
    Ok(holds.then_some(baseline))
}

/// An older node starts raft at its next check of the sizes, whatever it is told. The reload has to follow that:
/// before it, the node would reserve a partition size. The verification finds a copy that landed in between.
async fn let_raft_start(target: Target<'_>) -> Result<(), ApiError> {
    target.master.env.sleep(RAFT_STARTS_AFTER + CHECK_ENDS_WITHIN).await;
    let all = Vec::from_iter(target.from.iter().chain([&target.mv.to.addr]).cloned());
    let has_started = target.replicas().pass_markers(&all).await;
    // Otherwise it learns the present first host, whose size it has to reach.
    reopen(target).await?;
    has_started.map(drop)
}

/// Reloads a replica that is free to copy. On an older node, a check of the sizes that is in flight would then
/// start raft on the closed replica, so the checks are paused first.
async fn reopen(target: Target<'_>) -> Result<(), ApiError> {
    if !target.lacks(DIRECTED_START) {
        return target.reload(false).await;
    }
    target.pause(true).await?;
    target.master.env.sleep(CHECK_ENDS_WITHIN).await;
    target.reload(false).await?;
    target.pause(false).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_tiny_extent_is_asked_for_in_steps_and_a_normal_one_whole() {
        const MIB: u64 = 1 << 20;
        let lacks = |id, mib, has| (Extent { id, size: mib * MIB, ..Extent::default() }, has * MIB);
        let cut = batches(&[lacks(1, 600, 50), lacks(1_025, 128, 0), lacks(1_026, 128, 0)]);
        let sizes =
            |batch: &[Extent]| batch.iter().map(|it| (it.id, it.size / MIB)).collect::<Vec<_>>();
        assert_eq!(
            cut.iter().map(|(batch, bytes)| (sizes(batch), bytes / MIB)).collect::<Vec<_>>(),
            [
                (vec![(1, 306)], 256),
                (vec![(1, 562)], 256),
                (vec![(1, 600), (1_025, 128)], 166),
                (vec![(1_026, 128)], 128)
            ]
        );
        assert_eq!(cut[3].0[0].snapshot_end, Extent::SIZE_MAX);
    }
}
