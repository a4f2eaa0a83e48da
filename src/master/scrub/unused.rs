//! Ends the uncertain findings in bytes that no file uses, such as those of an append that was broken off.
//!
//! Such bytes are made equal, so that no later scrub or move stops at them. No client can race with that: it overwrites
//! only what its file has, and appends only beyond the sizes that were listed before the meta nodes were asked.

use super::examine::{Examiner, page_start};
use super::findings::{record, try_to_confirm};
use super::used::{self, Used};
use crate::ids::{PartitionId, Term, VolumeId};
use crate::limits::PAGE;
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::compare::{Difference, Holes, Span, Use, compare};
use crate::model::{Finding, FindingKind, Volume};
use crate::mutants::mutant;
use crate::nodes::read::Reader;
use crate::nodes::write;
use crate::plan::cluster::partition::leader;
use crate::plan::integrity::copies::is_hidden;
use crate::verifier::BLOCK;
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::Extent;
use rangemap::RangeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// A client that has stopped appending to an extent has told the meta nodes by then.
const LISTED_WITHIN: Duration = Duration::from_secs(60);
const RETRIED_AFTER: Duration = Duration::from_mins(10);
const WINDOW_MAX: u64 = 1 << 30;

/// A partition, an extent, and the offset of a finding.
type Place = (PartitionId, u64, u64);

#[derive(Default)]
pub(super) struct Memory {
    /// The findings that are left after a look at all files.
    judged: BTreeSet<Place>,
    /// When the last look at each volume failed.
    failed: BTreeMap<VolumeId, Duration>,
}

/// Looks at the files of one volume with new findings. That can take hours.
pub(crate) async fn round(master: &Master, term: Term) {
    let (state, now) = (master.state(), master.env.now().0);
    let mut by_volume: BTreeMap<VolumeId, BTreeSet<Place>> = BTreeMap::new();
    for (id, damage) in &state.damage {
        let Some(dp) = state.data_partitions.get(id) else { continue };
        let uncertain = damage.findings.iter().filter(|it| !it.certain);
        by_volume
            .entry(dp.vol_id)
            .or_default()
            .extend(uncertain.map(|it| (*id, it.extent, it.offset)));
    }
    let due = {
        let Memory { judged, failed } = &mut master.live().scrubber.unused;
        judged.retain(|it| by_volume.values().any(|all| all.contains(it)));
        failed.retain(|_, at| now < *at + RETRIED_AFTER);
        by_volume.into_iter().find_map(|(id, places)| {
            let is_new = !failed.contains_key(&id) && !places.is_subset(judged);
            Some((
                state.volumes.get(&id).filter(|it| is_new && used::is_listed(&state, it))?,
                places,
            ))
        })
    };
    let Some((volume, places)) = due else { return };
    let outcome = settle(master, term, volume, &places).await;
    let Memory { judged, failed } = &mut master.live().scrubber.unused;
    match outcome {
        Ok(()) => judged.extend(places),
        Err(why) => {
            tracing::info!(volume = volume.name, %why, "could not check whether files use differing bytes: will retry");
            failed.insert(volume.id, master.env.now().0);
        }
    }
}

/// A partition that cannot be compared now holds up no other.
async fn settle(
    master: &Master,
    term: Term,
    volume: &Volume,
    places: &BTreeSet<Place>,
) -> Result<(), ApiError> {
    let (mut sizes, mut outcome) = (BTreeMap::new(), Ok(()));
    for id in BTreeSet::from_iter(places.iter().map(|it| it.0)) {
        match async { Examiner::of(master, id)?.lists().await }.await {
            Ok(lists) => {
                let extents = places.iter().filter(|it| it.0 == id);
                let size = |it: &Place| Some((it.1, lists.get(&it.1)?.common().size));
                sizes.insert(id, BTreeMap::from_iter(extents.filter_map(size)));
            }
            Err(why) => outcome = Err(why),
        }
    }
    let extents = sizes.iter().flat_map(|(id, all)| all.keys().map(|extent| (*id, *extent)));
    let mut used = Used::from_iter(extents.map(|it| (it, RangeSet::new())));
    if used.is_empty() {
        return outcome;
    }
    master.env.sleep(LISTED_WITHIN).await;
    if !mutant!("no file uses differing bytes") {
        used::find(master, volume, &mut used).await?;
    }
    if !used::is_listed(&master.state(), volume) {
        return Err(ApiError::internal("the volume has changed"));
    }
    for (id, sizes) in &sizes {
        outcome = outcome.and(settle_partition(master, term, *id, sizes, &used).await);
    }
    outcome
}

async fn settle_partition(
    master: &Master,
    term: Term,
    id: PartitionId,
    sizes: &BTreeMap<u64, u64>,
    used: &Used,
) -> Result<(), ApiError> {
    let mut examiner = Examiner::of(master, id)?;
    let lists = examiner.lists().await?;
    let has_grown = |(extent, size): (&u64, &u64)| {
        !Extent::SHARED.contains(extent)
            && lists.get(extent).is_none_or(|it| it.common().size != *size)
    };
    if sizes.iter().any(has_grown) {
        return Err(ApiError::internal(format!("partition {id} has an extent that is still open")));
    }
    let findings = master.state().damage.get(&id).map(|it| it.findings.clone()).unwrap_or_default();
    for (extent, size) in sizes {
        let differs = |it: &&Finding| (it.extent, it.kind) == (*extent, FindingKind::Differs);
        let Some(first) = findings.iter().filter(differs).map(|it| it.offset).min() else {
            continue;
        };
        let unused = RangeSet::from_iter(used[&(id, *extent)].gaps(&(0..*size)));
        equalize(&examiner, term, *extent, &unused, page_start(first)).await?;
    }
    let is_unused = |it: &Finding| {
        let ranges = used.get(&(id, it.extent)).filter(|_| it.kind == FindingKind::Missing);
        !it.certain && ranges.is_some_and(|all| !all.overlaps(&(it.offset..u64::MAX)))
    };
    record(master, &examiner.dp, &[], is_unused, false).await?;
    try_to_confirm(master, id, Vec::new()).await;
    Ok(())
}

/// A comparison stops at its first difference, but reads ahead. So each one begins small after a difference.
async fn equalize(
    examiner: &Examiner<'_>,
    term: Term,
    extent: u64,
    unused: &RangeSet<u64>,
    mut at: u64,
) -> Result<(), ApiError> {
    // An overwrite would fill the holes of a tiny extent.
    let unit = if Extent::SHARED.contains(&extent) { PAGE as u64 } else { BLOCK as u64 };
    let (hosts, mut window) = (examiner.dp.hosts.to_vec(), unit);
    while let Some(next) = unused.overlapping(at..u64::MAX).next() {
        at = at.max(page_start(next.start));
        let end = at + window;
        let pages =
            unused.overlapping(at..end).map(|it| at.max(page_start(it.start))..it.end.min(end));
        let spans = Vec::from_iter(pages.map(|range| Span { extent, range }));
        let (compared, _) =
            compare(examiner.replicas, &hosts, &spans, (Use::Scrub, Holes::First)).await?;
        let differs = |it: &Difference| it.kind == FindingKind::Differs && it.holes.is_empty();
        let Some(first) = compared.differences.into_iter().find(differs) else {
            (at, window) = (end, WINDOW_MAX.min(2 * window));
            continue;
        };
        (at, window) = (page_start(first.offset) + PAGE as u64, unit);
        if let Some(gap) = unused.get(&first.offset) {
            at = (first.offset + 1).next_multiple_of(unit);
            copy(examiner, term, &first, first.offset..gap.end.min(at)).await?;
        }
    }
    Ok(())
}

/// Overwrites a range with the most likely version, in case a file uses it after all.
async fn copy(
    examiner: &Examiner<'_>,
    term: Term,
    page: &Difference,
    range: Range<u64>,
) -> Result<(), ApiError> {
    let (master, id) = (examiner.replicas.master, examiner.replicas.id);
    let state = master.state();
    let is_shown = |host: &String| !is_hidden(&state, &examiner.dp, host);
    let most = page
        .groups
        .iter()
        .max_by_key(|it| (it.iter().any(is_shown), it.len()))
        .and_then(|it| it.first());
    let (source, start) = (most.ok_or(errors::NO_ENOUGH_REPLICA)?, page_start(range.start));
    let read = Reader::new(&master.env, source, id).read(page.extent, start..range.end).await;
    let mut bytes = read.map_err(|why| ApiError::internal(format!("{source}: {why}")))?.bytes;
    let bytes = bytes.split_off((range.start - start) as usize);
    let host = leader(&master.moment().view(&master.reports()), &*examiner.dp);
    let host = host.ok_or(errors::NO_LEADER)?;
    if !still_leads(master, term).await {
        return Err(errors::NO_LEADER);
    }
    tracing::info!(partition = id.0, extent = page.extent, ?range, "making unused bytes equal");
    master.call_plain(&host, write::overwrite(id, page.extent, range.start, bytes.into())).await?;
    Ok(())
}
