//! The extents that no overwrite has touched during a copy, by the CRCs that data nodes store.
//!
//! Every write clears the CRC of its extent. The node computes it again later, and stamps it with its applied
//! index. So a CRC with an old stamp proves that no later entry has written the extent. Opening a file clears
//! its CRC too, so the witness is usually a host that was not copied from. Tiny extents have no CRC.

use super::extents::{NORMAL, Watermark, listing};
use super::prime::FIRST_JOINING;
use super::target::Target;
use crate::master::replicas::replica::on;
use crate::model::Baseline;
use crate::mutants::mutant;
use crate::wire::reply::ApiError;
use bytes::Bytes;
use std::collections::BTreeSet;

/// Each with its size. All hosts must have applied what the new replica has replayed.
pub(super) async fn untouched(
    target: Target<'_>,
    baseline: &Baseline,
) -> Result<BTreeSet<(u64, u64)>, ApiError> {
    // If a snapshot cuts the replay of old entries short, their extents are left as they were long ago.
    // That takes two writes, which no extent has had at the very beginning of the log.
    let before = match mutant!("an unseen snapshot is trusted") {
        false => baseline.target_applied.max(FIRST_JOINING).min(baseline.applied),
        true => baseline.applied,
    };
    let mut all = BTreeSet::new();
    for host in target.from {
        // A node publishes a CRC just before its stamp.
        let first = stamped_before(target, host, before).await?;
        all.extend(first.intersection(&stamped_before(target, host, before).await?));
    }
    Ok(all)
}

/// A stamp can be one behind the write that was being applied, so an equal one proves nothing.
async fn stamped_before(
    target: Target<'_>,
    host: &str,
    index: u64,
) -> Result<BTreeSet<(u64, u64)>, ApiError> {
    let listed = listing(target.master, host, target.mv.partition, (NORMAL, Bytes::new()));
    let is_old = |it: &Watermark| {
        it.crc != 0
            && (it.stamp.is_some_and(|it| it < index)
                || mutant!("any CRC proves an extent untouched"))
    };
    Ok(listed
        .await
        .map_err(on(host))?
        .into_iter()
        .filter(is_old)
        .map(|it| (it.file_id, it.size))
        .collect())
}
