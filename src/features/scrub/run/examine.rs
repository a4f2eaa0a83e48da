//! Compares the replicas of one data partition.
//!
//! Bytes that a replica lacks prove nothing. A deletion reaches the replicas one by one, and a meta node
//! retries a failed one only after minutes. No packet tells a deleted extent from a lost one.

use super::restarts;
use crate::features::scrub::rules::blame::{self, Blame, Crcs, Evidence};
use crate::features::scrub::rules::lists::{by_extent, Listed};
use crate::ids::PartitionId;
use crate::master::compare::{compare, crc_of, Difference, Span, Use};
use crate::master::fresh::report_now;
use crate::master::moves::extents::extents;
use crate::master::moves::replica_meta::changes_members;
use crate::master::replica::{on, Replicas};
use crate::master::Master;
use crate::model::{DataPartition, Finding, FindingKind, PartitionKind};
use crate::mutants::mutant;
use crate::plan::capability::REPAIRING_FLAG;
use crate::plan::compare::PAGE;
use crate::plan::life::Life;
use crate::plan::overdue::{Overdue, Restart};
use crate::plan::partition::lives;
use crate::wire::reply::ApiError;
use futures::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// An append reaches all replicas within this time. What differs is looked at again then.
const IN_FLIGHT_FOR: Duration = Duration::from_secs(3);
/// About what one extent takes in a node's list, bytes.
const LISTED_BYTES: u64 = 150;

/// An extent, and a size whose last byte at most half of the replicas lack.
pub(super) type Absence = (u64, u64);

#[derive(Default)]
pub(super) struct Seen {
    pub findings: Vec<Finding>,
    pub absences: Vec<Absence>,
}

/// The replicas of a partition, all of which are up.
pub(super) struct Examiner<'a> {
    replicas: Replicas<'a>,
    pub dp: Arc<DataPartition>,
    /// When the processes of the hosts started, as known before anything was read.
    starts: Vec<i64>,
    pub bytes_read: u64,
}

/// The hosts that lack the page.
pub(super) fn lacking(page: &Difference) -> &[String] {
    match page.kind {
        FindingKind::Missing => &page.groups[1],
        FindingKind::Differs => &page.holes,
    }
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
        let down = lives(&moment.view(&master.live().reports), &*dp).find(|it| it.1 != Life::Live);
        if let Some((host, _)) = down {
            return Err(refuse(&format!("the replica on {host} is down")));
        }
        let starts = starts(master, &dp);
        Ok(Self { replicas: Replicas { master, id }, dp, starts, bytes_read: 0 })
    }

    pub async fn lists(&self) -> Result<BTreeMap<u64, Listed>, ApiError> {
        let (Replicas { master, id }, hosts) = (self.replicas, &self.dp.hosts.to_vec());
        let list = |host| async move { extents(master, host, id).await.map_err(on(host)) };
        let lists = try_join_all(hosts.iter().map(|host| list(host.as_str()))).await?;
        let bytes = lists.iter().map(Vec::len).sum::<usize>() as u64 * LISTED_BYTES;
        // Only now is their size known.
        self.replicas.await_turn(hosts, Use::Scrub, bytes).await;
        Ok(by_extent(lists))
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
        if let (None, Some(last)) = (offset, size.checked_sub(1)) {
            if let Some(page) = self.page(listed, extent, last).await? {
                (nodes, offset) = (lacking(&page).to_vec(), Some(page.offset));
            }
        }
        let offset = offset.filter(|_| self.is_minority(&nodes));
        let (kind, certain) = (FindingKind::Missing, false);
        Ok(offset.map(|offset| Finding { extent, offset, kind, nodes, certain }))
    }

    /// A condemned replica is hidden from clients, so every host has to refuse their appends.
    fn may_condemn(&self) -> bool {
        REPAIRING_FLAG.require(&self.replicas.master.live().reports, &self.dp.hosts).is_ok()
    }

    /// What most replicas have deleted is dead space on the others.
    fn is_minority(&self, hosts: &[String]) -> bool {
        !hosts.is_empty() && hosts.len() * 2 <= self.dp.hosts.len()
    }

    /// Reads these extents on all replicas that have them.
    pub async fn read(&mut self, lists: &BTreeMap<u64, &Listed>) -> Result<Seen, ApiError> {
        let mut by_hosts: BTreeMap<Vec<String>, Vec<Span>> = BTreeMap::new();
        for (extent, listed) in lists.iter().filter(|(_, listed)| listed.0.len() > 1) {
            let spans = listed.common().ranges().map(|range| Span { extent: *extent, range });
            by_hosts.entry(listed.hosts()).or_default().extend(spans);
        }
        let (mut seen, mut differing) = (Seen::default(), Vec::new());
        for (hosts, spans) in &by_hosts {
            let (compared, vanished) = compare(self.replicas, hosts, spans, Use::Scrub).await?;
            self.bytes_read += compared.bytes_read;
            if !compared.differences.is_empty() {
                self.replicas.master.env.sleep(IN_FLIGHT_FOR).await;
            }
            for Difference { extent, offset, .. } in compared.differences {
                let Some(page) = self.page(lists[&extent], extent, offset).await? else { continue };
                let (nodes, offset, kind) = (lacking(&page).to_vec(), page.offset, page.kind);
                let has_vanished = |host: &String| vanished.contains(&(extent, host.clone()));
                if nodes.is_empty() {
                    differing.push((lists[&extent], page));
                } else if !self.is_minority(&nodes) {
                    continue;
                } else if nodes.iter().all(has_vanished) || mutant!("an absence is damage") {
                    let certain = self.may_condemn();
                    seen.findings.push(Finding { extent, offset, kind, nodes, certain });
                } else {
                    seen.absences.push((extent, offset + 1));
                }
            }
        }
        seen.findings.extend(self.blame(differing).await?);
        Ok(seen)
    }

    /// How the page with this offset differs now.
    pub async fn page(
        &mut self,
        listed: &Listed,
        extent: u64,
        offset: u64,
    ) -> Result<Option<Difference>, ApiError> {
        let Some(end) = listed.common().ranges().map(|it| it.end).find(|end| *end > offset) else {
            return Ok(None);
        };
        let start = offset - offset % PAGE as u64;
        let span = Span { extent, range: start..end.min(start + PAGE as u64) };
        let (mut compared, _) =
            compare(self.replicas, &listed.hosts(), &[span], Use::Scrub).await?;
        self.bytes_read += compared.bytes_read;
        Ok(compared.differences.pop())
    }

    /// Judges pages that differ, each with its extent as listed before it was read.
    pub async fn blame(
        &mut self,
        pages: Vec<(&Listed, Difference)>,
    ) -> Result<Vec<Finding>, ApiError> {
        if pages.is_empty() {
            return Ok(Vec::new());
        }
        let mut with_crcs = Vec::new();
        for (listed, page) in pages {
            with_crcs.push((self.crcs(listed, page.extent).await?, page));
        }
        let restarts = self.joint_restarts().await?;
        let state = self.replicas.master.state();
        let has_copy = Overdue::of(&state).has_copy(self.replicas.id);
        let earlier = state.damage.get(&self.replicas.id).map_or(&[][..], |it| &it.findings);
        let judge = |(crcs, page): (Vec<Crcs>, Difference)| {
            let Difference { extent, offset, kind, groups, .. } = page;
            let mut finding = Finding { extent, offset, kind, ..Finding::default() };
            // After a joint restart a later page of the extent may be right on the condemned host alone.
            let same = earlier.iter().find(|it| it.certain && is_same_page(it, &finding));
            let same = same.filter(|_| !restarts.iter().any(|it| it.is_observed));
            let known = same.map_or(&[][..], |it| &it.nodes);
            let evidence =
                Evidence { groups: &groups, crcs: &crcs, restarts: &restarts, has_copy, known };
            Blame { nodes: finding.nodes, certain: finding.certain } =
                blame::of_difference(&state, &self.dp, &evidence);
            finding.certain &= self.may_condemn();
            finding
        };
        Ok(with_crcs.into_iter().map(judge).collect())
    }

    /// Empty if no replica has stored one.
    async fn crcs(&mut self, listed: &Listed, extent: u64) -> Result<Vec<Crcs>, ApiError> {
        let (mut all, has_any) = (Vec::new(), listed.0.iter().any(|it| it.crc != 0));
        for it in listed.0.iter().filter(|it| has_any && it.bytes() == it.size) {
            let computed = crc_of(self.replicas, &it.source, extent, it.size).await?;
            self.bytes_read += it.size;
            all.push(Crcs { host: it.source.clone(), stored: it.crc, computed });
        }
        Ok(all)
    }

    /// By reports that are newer than all that was read.
    async fn joint_restarts(&self) -> Result<Vec<Restart>, ApiError> {
        let (master, hosts) = (self.replicas.master, &self.dp.hosts.to_vec());
        // A mirror sees no restarts, and repairs nothing.
        if master.mirror.get().is_some() {
            return Ok(Vec::new());
        }
        let nodes = hosts.iter().map(|host| (PartitionKind::Data, host.clone())).collect();
        if let Some(((_, host), why)) = report_now(master, nodes).await.pop_first() {
            return Err(ApiError::internal(format!("{host} does not report: {why}")));
        }
        if starts(master, &self.dp) != self.starts {
            return Err(ApiError::internal("a host restarted during the scrub"));
        }
        restarts::record(master).await?;
        // A log without entries has had no overwrite to lose.
        let has_entries = self.replicas.applied_range(hosts).await?.1 > 0;
        let overdue = Overdue::of(&master.state());
        Ok(overdue.joint_restarts(&self.dp).filter(|_| has_entries).cloned().collect())
    }
}
