//! Reads a suspect block again until it is settled or surely differs (`plan::integrity::compare`).

use super::scan::Readers;
use super::{Charges, Span};
use crate::limits::PAGE;
use crate::master::replicas::replica::Replicas;
use crate::model::FindingKind;
use crate::nodes::read::Contents;
use crate::plan::integrity::compare::Suspects;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::time::Duration;

/// Rounds in which a byte must differ in the same way while the partition is being overwritten.
const ROUNDS: u32 = 10;
const BETWEEN_ROUNDS: Duration = Duration::from_millis(30);

/// The replicas differ in one page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub extent: u64,
    pub offset: u64,
    pub kind: FindingKind,
    /// The hosts, grouped by what they have. With `Missing`: those that have the page, then the others.
    pub groups: Vec<Vec<String>>,
    /// The hosts that have a hole there.
    pub holes: Vec<String>,
}

impl Difference {
    /// Some hosts have a hole, and the others differ from each other.
    pub(crate) fn differs_beside_hole(&self) -> bool {
        let has_bytes = |group: &&Vec<String>| group.iter().any(|it| !self.holes.contains(it));
        !self.holes.is_empty() && self.groups.iter().filter(has_bytes).count() > 1
    }
}

pub(super) async fn confirm(
    replicas: Replicas<'_>,
    hosts: &[String],
    Span { extent, range }: &Span,
    bytes_read: &mut u64,
) -> Result<Vec<Difference>, ApiError> {
    let env = &replicas.master.env;
    let mut readers = Readers::new(env, replicas.id, hosts);
    let (mut suspects, mut holes, mut applied) = (None::<Suspects>, Vec::new(), None);
    let mut last: Vec<Vec<u8>> = Vec::new();
    // Nearly all suspects are settled in one round.
    Charges::new(replicas.master, (range.end - range.start) * hosts.len() as u64)
        .await_link(&[replicas.master.config.id])
        .await;
    for _ in 0..ROUNDS {
        replicas.catch_up(hosts).await?;
        let read = readers.read(*extent, range.clone(), bytes_read).await?;
        if read.iter().any(Option::is_none) {
            let those = |has| {
                hosts
                    .iter()
                    .zip(&read)
                    .filter(move |(_, it)| it.is_some() == has)
                    .map(|(host, _)| host.clone())
            };
            let groups: Vec<Vec<String>> = vec![those(true).collect(), those(false).collect()];
            let (offset, kind) = (range.start, FindingKind::Missing);
            let found = Difference { extent: *extent, offset, kind, groups, holes: Vec::new() };
            // What none has was deleted.
            return Ok(Vec::from_iter(Some(found).filter(|it| !it.groups[0].is_empty())));
        }
        (last, holes) =
            read.into_iter().flatten().map(|Contents { bytes, holes, .. }| (bytes, holes)).unzip();
        match &mut suspects {
            Some(suspects) => suspects.narrow(&last),
            None => suspects = Some(Suspects::of(last.clone())),
        }
        if suspects.as_ref().is_some_and(Suspects::are_settled) {
            break;
        }
        // Without any write in between, two rounds are enough.
        let now = replicas.applied_range(hosts).await?;
        if applied.replace(now) == Some(now) && now.0 == now.1 {
            break;
        }
        env.sleep(BETWEEN_ROUNDS).await;
    }
    // With snapshots a deletion also punches normal extents, whose holes are read as plain zeros.
    let may_be_punched = replicas.master.config.enable_snapshot && !Extent::SHARED.contains(extent);
    let difference = |(at, groups): (usize, Vec<Vec<usize>>)| {
        let offset = range.start + at as u64;
        let named = |group: Vec<usize>| group.into_iter().map(|n| hosts[n].clone()).collect();
        let is_zeroed = |n: usize| {
            last[n].chunks(PAGE).nth(at / PAGE).is_some_and(|page| page.iter().all(|it| *it == 0))
        };
        let with_hole = (0..hosts.len()).filter(|n| {
            holes[*n].iter().any(|hole| hole.contains(&offset)) || (may_be_punched && is_zeroed(*n))
        });
        let groups = groups.into_iter().map(named).collect();
        Difference {
            extent: *extent,
            offset,
            kind: FindingKind::Differs,
            groups,
            holes: named(with_hole.collect()),
        }
    };
    Ok(suspects.iter().flat_map(Suspects::by_page).map(difference).collect())
}
