//! One step of a scrub: some extents of one partition.

use super::examine::Examiner;
use super::findings;
use crate::features::scrub::rules::lists::Listed;
use crate::ids::PartitionId;
use crate::master::Master;
use crate::model::{Finding, FindingKind};
use crate::plan::reports::sum;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::collections::BTreeMap;

/// A step reads whole extents up to this much of each replica, bytes.
const STEP_BYTES: u64 = 256 << 20;

/// Which extents are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// Those whose CRCs differ.
    Crcs,
    /// Also those that lack a CRC. If there are many of these, a patient step fails instead.
    CrcsOrBytes {
        is_patient: bool,
    },
    Bytes,
}

/// Compares a partition from an extent on. Returns the extent to go on with, if any is left.
pub(super) async fn step(
    master: &Master,
    (id, from): (PartitionId, u64),
    depth: Depth,
    repair: bool,
    bytes_read: &mut u64,
) -> Result<Option<u64>, ApiError> {
    if from == 0 && master.state().damage.contains_key(&id) {
        findings::try_to_confirm(master, id, Vec::new()).await;
    }
    let mut examiner = Examiner::of(master, id)?;
    let lists = examiner.lists().await?;
    let unsummed = lists.iter().filter(|(id, it)| !Extent::SHARED.contains(id) && it.lacks_crc());
    let is_early = depth == Depth::CrcsOrBytes { is_patient: true }
        && sum(unsummed.map(|(_, it)| it.common().bytes())) > STEP_BYTES;
    let is_read = |listed: &Listed| match depth {
        Depth::Bytes => true,
        Depth::CrcsOrBytes { .. } if !is_early && listed.lacks_crc() => true,
        _ => listed.crcs_differ(),
    };
    let (mut to_read, mut bytes, mut next) = (BTreeMap::new(), 0, None);
    for (extent, listed) in lists.range(from..).filter(|(_, listed)| is_read(listed)) {
        if bytes >= STEP_BYTES {
            next = Some(*extent);
            break;
        }
        bytes += listed.common().bytes();
        to_read.insert(*extent, listed);
    }
    let seen = examiner.read(&to_read).await;
    *bytes_read += examiner.bytes_read;
    let mut seen = seen?;
    seen.absences.extend(examiner.uneven(&lists));
    findings::suspect(master, id, seen.absences);
    let is_equal_now = |old: &Finding| {
        old.kind == FindingKind::Differs
            && to_read.contains_key(&old.extent)
            && seen.findings.iter().all(|it| it.extent != old.extent)
    };
    findings::record(master, &examiner.dp, &seen.findings, is_equal_now, repair).await?;
    match is_early {
        true => Err(ApiError::internal("many of its extents have no CRC yet")),
        false => Ok(next),
    }
}
