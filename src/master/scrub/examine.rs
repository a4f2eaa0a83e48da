//! Compares the replicas of one data partition.
//!
//! Bytes that a replica lacks prove nothing. A deletion reaches the replicas one by one, and a meta node
//! retries a failed one only after minutes. No packet tells a deleted extent from a lost one.

mod hiding;
mod judge;

use crate::ids::PartitionId;
use crate::limits::PAGE;
use crate::master::Master;
use crate::master::moves::filling::extents::Listing;
use crate::master::moves::replica_meta::changes_members;
use crate::master::replicas::compare::{Difference, Holes, Span, Use, Vanished, compare};
use crate::master::replicas::replica::Replicas;
use crate::model::{DataPartition, Finding, FindingKind};
use crate::plan::cluster::partition::host_down;
use crate::plan::integrity::origins::{File, Files, Origins};
use crate::plan::integrity::scrub::lists::{Listed, by_extent};
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::Extent;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// An append reaches all replicas within this time. What differs is looked at again then.
const IN_FLIGHT_FOR: Duration = Duration::from_secs(3);
/// About what one extent takes in a node's list, bytes.
const LISTED_BYTES: u64 = 150;
/// Every host lists an extent this long after its last append.
const LISTED_AFTER_SECS: i64 = 120;

/// An extent, and a size whose last byte at most half of the replicas lack.
pub(super) type Absence = (u64, u64);

#[derive(Default)]
pub(super) struct Seen {
    pub findings: Vec<Finding>,
    pub absences: Vec<Absence>,
}

/// What reading has shown, before anything is judged.
#[derive(Default)]
pub(super) struct Differences {
    pub pages: Vec<Difference>,
    vanished: Vanished,
}

/// The replicas of a partition, all of which are up.
pub(super) struct Examiner<'a> {
    pub replicas: Replicas<'a>,
    pub of: Use,
    pub dp: Arc<DataPartition>,
    /// When the processes of the hosts started, as known before anything was read.
    starts: Vec<i64>,
    pub bytes_read: u64,
    /// What the hosts have listed last.
    pub listings: Cow<'a, [Listing]>,
    /// The extents whose replicas are equal, with the CRC of what was read.
    pub equal: Vec<(Listed, u32)>,
    /// Restored backups that lacked appends at the last judgement.
    pub catching_up: Vec<String>,
}

/// The hosts that lack the page.
pub(super) fn lacking(page: &Difference) -> &[String] {
    match page.kind {
        FindingKind::Missing => &page.groups[1],
        FindingKind::Differs => &page.holes,
    }
}

pub(super) fn page_start(offset: u64) -> u64 {
    offset - offset % PAGE as u64
}

pub(super) fn is_same_page(one: &Finding, other: &Finding) -> bool {
    let page = |it: &Finding| (it.extent, it.kind, it.offset / PAGE as u64);
    page(one) == page(other)
}

fn starts(master: &Master, dp: &DataPartition) -> Vec<i64> {
    let live = master.live();
    dp.hosts.iter().map(|it| live.reports.data_node(it).map_or(0, |it| it.start_time)).collect()
}

impl<'a> Examiner<'a> {
    /// # Errors
    /// The replicas cannot be compared now.
    pub fn of(master: &'a Master, id: PartitionId) -> Result<Self, ApiError> {
        let (moment, refuse) = (master.moment(), |why: &str| ApiError::internal(why.to_owned()));
        let dp = moment.state.data_partitions.get(&id);
        let dp = dp.filter(|dp| !dp.is_discard && !dp.hosts.is_empty());
        let dp = dp.ok_or_else(|| refuse("it is deleted or discarded"))?.clone();
        if changes_members(&moment.state, id) {
            return Err(refuse("a replica is being moved"));
        }
        if let Some(host) = host_down(&moment.view(&master.live().reports), &dp) {
            return Err(refuse(&format!("the replica on {host} is down")));
        }
        Ok(Self::new(master, dp, Use::Scrub))
    }

    /// Only these hosts, whether or not the partition moves.
    pub fn among(
        master: &'a Master,
        id: PartitionId,
        hosts: &[String],
        of: Use,
    ) -> Result<Self, ApiError> {
        let dp = master.state().data_partitions.get(&id).cloned();
        let mut dp = Arc::unwrap_or_clone(dp.ok_or(errors::DATA_PARTITION_NOT_EXISTS)?);
        dp.hosts.retain(|it| hosts.contains(it));
        Ok(Self::new(master, dp.into(), of))
    }

    fn new(master: &'a Master, dp: Arc<DataPartition>, of: Use) -> Self {
        let (replicas, starts) = (Replicas { master, id: dp.partition_id }, starts(master, &dp));
        Self {
            replicas,
            of,
            dp,
            starts,
            bytes_read: 0,
            listings: Cow::default(),
            equal: Vec::new(),
            catching_up: Vec::new(),
        }
    }

    /// While the partition takes appends, the extents that only some hosts list yet are left out.
    pub async fn lists(&mut self) -> Result<BTreeMap<u64, Listed>, ApiError> {
        let hosts = &self.dp.hosts.to_vec();
        self.listings = self.replicas.listings(hosts).await?.into();
        let lists = Vec::from_iter(
            self.listings.iter().map(|it| Vec::from_iter(it.extents.values().cloned())),
        );
        let bytes = lists.iter().map(Vec::len).sum::<usize>() as u64 * LISTED_BYTES;
        // Only now is their size known.
        self.replicas.await_turn(hosts, self.of, bytes).await;
        let mut lists = by_extent(lists);
        if !self.has_listed_all() {
            let settled = self.replicas.master.env.wall().secs() - LISTED_AFTER_SECS;
            lists.retain(|id, it| {
                it.0.len() == hosts.len()
                    || self.listings.iter().all(|it| it.modified(*id) < Some(settled))
            });
        }
        Ok(lists)
    }

    pub fn origins(&self) -> Origins {
        let state = self.replicas.master.state();
        Origins::of(&state, &state.scrubber().overdue, &self.dp)
    }

    /// As the hosts have listed them last.
    pub fn files(&self, extent: u64) -> Files {
        let file = |listing: &Listing| {
            let host = &listing.extents.get(&extent)?.source;
            let file = File {
                bytes: listing.bytes(extent),
                modified: listing.modified(extent)?,
                node_started: self.starts[self.dp.hosts.iter().position(|it| it == host)?],
                is_tiny: Extent::SHARED.contains(&extent),
            };
            Some((host.clone(), file))
        };
        self.listings.iter().filter_map(file).collect()
    }

    pub fn has_listed_all(&self) -> bool {
        self.listings.iter().all(|it| it.is_complete)
    }

    /// The listings may lack an extent that was last written before a host restarted.
    pub fn may_miss_writes_before_restart(&self) -> bool {
        let settled = self.replicas.master.env.wall().secs() - LISTED_AFTER_SECS;
        let started = self.starts.iter().copied().max().unwrap_or_default();
        // A node that repairs the end of an extent does not list it.
        let hides = |it: &Listing| {
            let is_old = |other: &Listing, id: u64| other.modified(id) < Some(started);
            self.listings.iter().any(|other| {
                other.extents.keys().any(|id| is_old(other, *id) && it.bytes(*id) == 0)
            })
        };
        self.listings.iter().any(|it| !it.is_complete && (started > settled || hides(it)))
    }

    /// The hosts that list less of an extent than this size.
    pub fn shorter(&self, listed: &Listed, size: u64) -> Vec<String> {
        self.dp.hosts.iter().filter(|host| listed.bytes_on(host) < size).cloned().collect()
    }

    /// The extents of which a replica lists less than is expected.
    pub fn uneven(&self, lists: &BTreeMap<u64, Listed>) -> Vec<Absence> {
        let expected = lists.iter().map(|(id, it)| (*id, it, it.expected(self.dp.hosts.len())));
        let uneven = expected.filter(|(_, listed, size)| !self.shorter(listed, *size).is_empty());
        uneven.map(|(id, _, size)| (id, size)).collect()
    }

    /// The warning about an absence that has lasted, unless it has ended.
    pub async fn still_absent(
        &mut self,
        listed: &Listed,
        (extent, size): Absence,
    ) -> Result<Option<Finding>, ApiError> {
        let mut nodes = self.shorter(listed, size);
        let mut offset = nodes.iter().map(|host| listed.bytes_on(host)).min();
        if let (None, Some(last)) = (offset, size.checked_sub(1))
            && let Some(page) = self.page(listed, extent, last).await?
        {
            (nodes, offset) = (lacking(&page).to_vec(), Some(page.offset));
        }
        let offset = offset.filter(|_| self.is_minority(&nodes));
        let kind = FindingKind::Missing;
        Ok(offset.map(|offset| Finding { extent, offset, kind, nodes, ..Finding::default() }))
    }

    /// What most replicas have deleted is dead space on the others.
    fn is_minority(&self, hosts: &[String]) -> bool {
        !hosts.is_empty() && hosts.len() * 2 <= self.dp.hosts.len()
    }

    /// Reads these extents on all replicas that have them.
    pub async fn read(&mut self, lists: &BTreeMap<u64, &Listed>) -> Result<Seen, ApiError> {
        let differences = self.differences(lists).await?;
        self.judge(lists, differences).await
    }

    /// At least one page for each pair of replicas that differ in an extent.
    pub async fn differences(
        &mut self,
        lists: &BTreeMap<u64, &Listed>,
    ) -> Result<Differences, ApiError> {
        let mut all = Differences::default();
        let mut by_hosts: BTreeMap<Vec<String>, Vec<Span>> = BTreeMap::new();
        for (id, listed) in lists.iter().filter(|(_, it)| it.0.len() > 1 || !it.lacks_crc()) {
            let common = Extent { id: *id, ..listed.common() };
            by_hosts.entry(listed.hosts()).or_default().extend(Span::all_of(&common));
            let longer = listed.having(common.size);
            if longer.0.len() > 1 && common.size < longer.common().size {
                let range = page_start(common.size)..longer.common().size;
                by_hosts.entry(longer.hosts()).or_default().push(Span { extent: *id, range });
            }
        }
        while let Some((hosts, spans)) = by_hosts.pop_first() {
            let (compared, read) =
                compare(self.replicas, &hosts, &spans, (self.of, Holes::First)).await?;
            self.bytes_read += compared.bytes_read;
            for listed in
                spans.iter().map(|it| lists[&it.extent]).filter(|it| it.0.len() == hosts.len())
            {
                let first = &listed.0[0];
                let is_equal = compared.differences.iter().all(|it| it.extent != first.id)
                    && listed.0.iter().all(|it| it.bytes() == first.bytes());
                self.equal.extend(
                    read.crc_of(first).filter(|_| is_equal).map(|crc| (listed.clone(), crc)),
                );
            }
            all.vanished.extend(read.vanished);
            if !compared.differences.is_empty() {
                self.replicas.master.env.sleep(IN_FLIGHT_FOR).await;
            }
            for first in compared.differences {
                let page = self.page(lists[&first.extent], first.extent, first.offset).await?;
                // The comparison has stopped here. Replicas that agree so far may differ further on.
                if first.kind == FindingKind::Missing || first.holes.is_empty() {
                    // An earlier proof holds for its page alone: the condemned replica may be right in the next one.
                    let goes_on = page.is_none() || self.is_condemned_page(&first);
                    let start = page_start(first.offset) + PAGE as u64 * u64::from(goes_on);
                    let groups = match first.kind {
                        FindingKind::Missing => &first.groups[..1],
                        FindingKind::Differs if goes_on => std::slice::from_ref(&hosts),
                        FindingKind::Differs => &first.groups[..],
                    };
                    let rest =
                        spans.iter().filter(|it| it.extent == first.extent && it.range.end > start);
                    let rest = rest
                        .map(|it| Span { range: start.max(it.range.start)..it.range.end, ..*it });
                    for group in groups.iter().filter(|it| it.len() > 1) {
                        by_hosts.entry(group.clone()).or_default().extend(rest.clone());
                    }
                }
                all.pages.extend(page.filter(|it| !all.pages.contains(it)));
            }
        }
        Ok(all)
    }

    fn is_condemned_page(&self, Difference { extent, offset, .. }: &Difference) -> bool {
        let page = Finding { extent: *extent, offset: *offset, ..Finding::default() };
        let damage = self.replicas.master.state().damage.get(&self.replicas.id).cloned();
        damage.is_some_and(|it| it.findings.iter().any(|it| it.certain && is_same_page(it, &page)))
    }

    /// How the page with this offset differs now.
    pub async fn page(
        &mut self,
        listed: &Listed,
        extent: u64,
        offset: u64,
    ) -> Result<Option<Difference>, ApiError> {
        let listed = listed.having(offset);
        let Some(end) = listed.common().ranges().map(|it| it.end).find(|end| *end > offset) else {
            return Ok(None);
        };
        let start = page_start(offset);
        let span = Span { extent, range: start..end.min(start + PAGE as u64) };
        let (mut compared, _) =
            compare(self.replicas, &listed.hosts(), &[span], (self.of, Holes::First)).await?;
        self.bytes_read += compared.bytes_read;
        Ok(compared.differences.pop())
    }
}
