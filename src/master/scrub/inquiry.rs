//! Compares all replicas for a move, stores the findings, and says whether the move would make the data worse.

use super::examine::{Examiner, lacking, page_start};
use super::{corrupt, findings};
use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::moves::filling::survivors::{Inquiry, Ruling};
use crate::master::replicas::compare::{Difference, Use};
use crate::model::{Finding, FindingKind, PartitionKind};
use crate::mutants::mutant;
use crate::plan::integrity::copies::is_condemned;
use crate::plan::integrity::scrub::lists::{Listed, by_extent};
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use futures::future::BoxFuture;
use std::collections::BTreeMap;

pub(crate) fn inquire<'a>(
    master: &'a Master,
    id: PartitionId,
    inquiry: Inquiry<'a>,
) -> BoxFuture<'a, Result<Ruling, ApiError>> {
    Box::pin(async move {
        let Inquiry { hosts, listings, extents, new, .. } = inquiry;
        let mut examiner = Examiner::among(master, id, hosts, Use::Move)?;
        examiner.listings = listings.into();
        let mut lists: Vec<Vec<Extent>> = listings
            .iter()
            .map(|all| extents.iter().filter_map(|it| all.extents.get(&it.id).cloned()).collect())
            .collect();
        let old = by_extent(lists.clone());
        lists.extend(new.map(|new| {
            extents.iter().map(|it| Extent { source: new.clone(), crc: 0, ..it.clone() }).collect()
        }));
        let mut differences = examiner.differences(&borrowed(&by_extent(lists))).await?;
        let pages = differences.pages.clone();
        // The new replica has no vote: it has what its source gave it.
        differences.pages.retain_mut(|page| {
            page.groups
                .iter_mut()
                .chain([&mut page.holes])
                .for_each(|it| it.retain(|host| Some(host) != new));
            page.groups.retain(|it| !it.is_empty());
            page.groups.len() > 1
        });
        let found = examiner.judge(&borrowed(&old), differences).await?.findings;
        findings::record_during_move(master, &examiner.dp, &found).await?;
        corrupt::check_crcs(&mut examiner, None).await?;
        // Its repair must not wait for a deletion, which the nodes refuse until then.
        let sound = inquiry
            .leaving
            .filter(|it| !is_condemned(&master.state(), (PartitionKind::Data, id), it));
        let worse = pages.iter().find(|page| {
            is_worse(&inquiry, page, &found)
                || sound.is_some_and(|it| has_own_version_beside_hole(it, page))
        });
        let objection = worse.map(|Difference { extent, offset, .. }| {
            let place = format!("extent {extent} at offset {offset}");
            match new {
                Some(new) => format!("the copy on {new} differs from an old replica in {place}"),
                None => format!("no other replica has the same {place}"),
            }
        });
        let assumes_deletion = pages.iter().any(|page| {
            is_only_on_leaving(&inquiry, page)
                || (page.differs_beside_hole() && !mutant!("a hole hides a difference"))
        });
        Ok(Ruling { bytes_read: examiner.bytes_read, objection, assumes_deletion })
    })
}

fn borrowed(lists: &BTreeMap<u64, Listed>) -> BTreeMap<u64, &Listed> {
    lists.iter().map(|(id, it)| (*id, it)).collect()
}

/// All other replicas have a hole there. That is mostly a deletion, but a power loss can leave one too.
fn is_only_on_leaving(inquiry: &Inquiry<'_>, page: &Difference) -> bool {
    let having = page.groups.iter().flatten().filter(|host| !page.holes.contains(host));
    !page.holes.is_empty() && inquiry.leaving.is_some_and(|leaving| having.eq([leaving]))
}

/// If a power loss has left the hole, this may be the only right version.
fn has_own_version_beside_hole(host: &String, page: &Difference) -> bool {
    page.differs_beside_hole()
        && !page.holes.contains(host)
        && page.groups.iter().any(|it| it.iter().eq([host]))
}

/// Whether the move adds a wrong version of the page, or loses one that may be right.
fn is_worse(inquiry: &Inquiry<'_>, page: &Difference, found: &[Finding]) -> bool {
    let group = |host: &String| page.groups.iter().find(|it| it.contains(host));
    let condemning = |host: &String| {
        let all = found
            .iter()
            .filter(|it| it.certain && it.extent == page.extent && it.nodes.contains(host));
        Vec::from_iter(all.map(|it| page_start(it.offset)))
    };
    let is_wrong = |host: &String| {
        lacking(page).contains(host) || condemning(host).contains(&page_start(page.offset))
    };
    // A file is deleted before any of its pages is.
    if page.kind == FindingKind::Differs && page.holes.iter().any(|it| Some(it) != inquiry.new) {
        return false;
    }
    let leaving = inquiry.leaving.filter(|it| !is_wrong(it)).and_then(group);
    let Some(new) = inquiry.new.and_then(group) else {
        return leaving.is_some_and(|it| it.len() == 1);
    };
    // A copy takes each extent from one host.
    let has_better_source = inquiry.hosts.iter().any(|it| condemning(it).is_empty());
    new.len() == 1
        || leaving.is_some_and(|it| it != new)
        || (new.iter().any(is_wrong) && has_better_source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beside_a_hole_only_a_version_on_one_host_keeps_its_replica() {
        let hosts = |names: &str| Vec::from_iter(names.chars().map(String::from));
        // Hosts with equal bytes, those with a hole, and those that have to stay.
        for (groups, holes, kept) in
            [("a b c", "c", "ab"), ("ad b c", "c", "b"), ("ab c", "c", ""), ("a bc", "bc", "")]
        {
            let groups = groups.split(' ').map(hosts).collect();
            let page = Difference {
                extent: 1,
                offset: 0,
                kind: FindingKind::Differs,
                groups,
                holes: hosts(holes),
            };
            let found =
                hosts("abcd").into_iter().filter(|it| has_own_version_beside_hole(it, &page));
            assert_eq!(String::from_iter(found), kept);
        }
    }
}
