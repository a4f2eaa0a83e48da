//! One step of a scrub: some extents of one partition.

use super::examine::Examiner;
use super::{corrupt, findings};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::moves::filling::extents;
use crate::model::own::overdue::Due;
use crate::model::{Finding, FindingKind};
use crate::mutants::mutant;
use crate::plan::cluster::reports::sum;
use crate::plan::integrity::scrub::lists::Listed;
use crate::plan::integrity::scrub::window::{OWED_STEP_BYTES, STEP_BYTES};
use crate::plan::moves::settling::quickly_read_bytes;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::collections::{BTreeMap, BTreeSet};

/// Waiting so long for the nodes to compute many CRCs saves reading their extents.
const CRCS_AWAITED_SECS: i64 = 6 * 3_600;

/// Which extents are read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// Those whose CRCs differ.
    Crcs,
    /// Also those that an owed scrub is for.
    Owed(Due),
    Bytes,
}

/// What a step has done, even if it fails.
#[derive(Default)]
pub(super) struct Effort {
    pub bytes_read: u64,
    /// It may have left out an extent that a restart has damaged.
    pub has_gap: bool,
}

/// Compares a partition from an extent on. Returns the extent to go on with, if any is left.
pub(super) async fn step(
    master: &Master,
    (id, from): (PartitionId, u64),
    depth: Depth,
    repair: bool,
    effort: &mut Effort,
) -> Result<Option<u64>, ApiError> {
    if from == 0 && master.state().damage.contains_key(&id) {
        findings::try_to_confirm(master, id, Vec::new()).await;
    }
    let mut examiner = Examiner::of(master, id)?;
    if from == 0 && master.state().scrubber().corrupt.0.contains_key(&id.0) {
        corrupt::check(master, id).await?;
    }
    let applied = match depth {
        Depth::Crcs => None,
        _ => Some(examiner.replicas.applied_range(&examiner.dp.hosts.to_vec()).await?),
    };
    let lists = examiner.lists().await?;
    effort.has_gap = examiner.may_miss_writes_before_restart();
    let (mut at_risk, mut is_early, mut limit) = (BTreeSet::new(), false, STEP_BYTES);
    if let Depth::Owed(due) = depth {
        if effort.has_gap {
            return Err(ApiError::internal("its newest extents are not listed yet"));
        }
        if examiner.dp.hosts.len() == 1 && examiner.dp.replica_num > 1 {
            return Err(ApiError::internal("it has no second replica to compare"));
        }
        if let Some(since) = due.at_risk_since.filter(|_| !mutant!("equal CRCs settle a restart")) {
            at_risk = extents::at_risk(&examiner.listings, since);
        }
        let unsummed =
            lists.iter().filter(|(id, it)| !Extent::SHARED.contains(id) && it.lacks_crc());
        is_early = due.reads_without_crc
            && !due.deep
            && due.at_risk_since.is_none()
            && from == 0
            && master.env.wall().secs() < due.since + CRCS_AWAITED_SECS
            && sum(unsummed.map(|(_, it)| it.common().bytes())) > quickly_read_bytes();
        if master.has_verifiers(examiner.dp.hosts.iter()) {
            limit = OWED_STEP_BYTES;
        }
    }
    let is_read = |id: &u64, listed: &Listed| {
        listed.crcs_differ()
            || match depth {
                Depth::Crcs => false,
                Depth::Owed(due) => {
                    due.deep
                        || at_risk.contains(id)
                        || (due.reads_without_crc && !is_early && listed.lacks_crc())
                }
                Depth::Bytes => true,
            }
    };
    let (mut to_read, mut bytes, mut next) = (BTreeMap::new(), 0, None);
    let rest: Vec<_> = match (depth, from) {
        // Newest first, so that it does not chase the appends that follow a restart.
        (Depth::Owed(_), 0) => lists.iter().rev().collect(),
        (Depth::Owed(_), _) => lists.range(..=from).rev().collect(),
        _ => lists.range(from..).collect(),
    };
    for (extent, listed) in rest.into_iter().filter(|(id, listed)| is_read(id, listed)) {
        if bytes >= limit {
            next = Some(*extent);
            break;
        }
        bytes += listed.common().bytes();
        to_read.insert(*extent, listed);
    }
    let seen = examiner.read(&to_read).await;
    effort.bytes_read += examiner.bytes_read;
    let mut seen = seen?;
    seen.absences.extend(examiner.uneven(&lists));
    findings::suspect(master, id, seen.absences);
    let is_equal_now = |old: &Finding| {
        old.kind == FindingKind::Differs
            && to_read.contains_key(&old.extent)
            && seen.findings.iter().all(|it| it.extent != old.extent)
    };
    findings::record(master, &examiner.dp, &seen.findings, is_equal_now, repair).await?;
    corrupt::check_crcs(&mut examiner, applied).await?;
    match is_early {
        true => Err(ApiError::internal("many of its extents have no CRC yet")),
        false => Ok(next),
    }
}
