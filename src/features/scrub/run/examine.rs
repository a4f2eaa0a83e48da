//! Compares the replicas of one data partition.

use crate::features::scrub::rules::blame::{self, Blame, CrcCheck};
use crate::features::scrub::rules::lists::{by_extent, Listed};
use crate::features::scrub::rules::FINDINGS_MAX;
use crate::master::compare::{compare, crc_of, Difference, Span, Use};
use crate::master::moves::extents::extents;
use crate::master::replica::{on, Replicas};
use crate::model::{DataPartition, Finding, FindingKind};
use crate::plan::compare::PAGE;
use crate::wire::reply::ApiError;
use futures::future::try_join_all;
use std::collections::BTreeMap;
use std::time::Duration;

/// An append or a deletion reaches all replicas within this time. What differs is looked at again then.
const IN_FLIGHT_FOR: Duration = Duration::from_secs(3);

/// The replicas of a partition, all of which are up.
#[derive(Clone, Copy)]
pub(super) struct Examiner<'a> {
    pub replicas: Replicas<'a>,
    pub dp: &'a DataPartition,
}

impl Examiner<'_> {
    pub async fn lists(&self) -> Result<BTreeMap<u64, Listed>, ApiError> {
        let Replicas { master, id } = self.replicas;
        let list = |host| async move { extents(master, host, id).await.map_err(on(host)) };
        Ok(by_extent(try_join_all(self.dp.hosts.iter().map(|host| list(host.as_str()))).await?))
    }

    /// The extents of which a replica has less than is expected, each with that size.
    pub fn uneven<'l>(
        &self,
        lists: impl Iterator<Item = (&'l u64, &'l Listed)>,
    ) -> Vec<(u64, u64)> {
        let expected =
            lists.map(|(id, listed)| (*id, listed, listed.expected(self.dp.hosts.len())));
        let is_uneven = |(_, listed, size): &(u64, &Listed, u64)| {
            self.dp.hosts.iter().any(|host| listed.bytes_on(host) < *size)
        };
        expected.filter(is_uneven).map(|(id, _, size)| (id, size)).collect()
    }

    /// Those of these extents that a replica still lacks after a pause, each with what it has of it.
    pub(crate) async fn still_missing(
        &self,
        uneven: &[(u64, u64)],
    ) -> Result<Vec<Finding>, ApiError> {
        if uneven.is_empty() {
            return Ok(Vec::new());
        }
        self.replicas.master.env.sleep(IN_FLIGHT_FOR).await;
        let (lists, hosts) = (self.lists().await?, &self.dp.hosts);
        let missing = |&(extent, size): &(u64, u64)| {
            let listed =
                lists.get(&extent).filter(|listed| listed.expected(hosts.len()) >= size)?;
            let lacking: Vec<String> =
                hosts.iter().filter(|host| listed.bytes_on(host) < size).cloned().collect();
            let offset = lacking.iter().map(|host| listed.bytes_on(host)).min()?;
            let having = hosts.len() - lacking.len();
            let Blame { nodes, certain } = blame::of_missing(lacking, having);
            Some(Finding { extent, offset, kind: FindingKind::Missing, nodes, certain })
        };
        Ok(uneven.iter().filter_map(missing).collect())
    }

    /// Reads these extents on all replicas that have them. Counts the bytes into `bytes_read`.
    pub async fn read(
        &self,
        lists: &[(u64, &Listed)],
        bytes_read: &mut u64,
    ) -> Result<Vec<Finding>, ApiError> {
        let mut by_hosts: BTreeMap<Vec<String>, Vec<Span>> = BTreeMap::new();
        for (extent, listed) in lists.iter().filter(|(_, listed)| listed.0.len() > 1) {
            let spans = listed.common().ranges().map(|range| Span { extent: *extent, range });
            by_hosts.entry(listed.hosts()).or_default().extend(spans);
        }
        let mut findings: Vec<Finding> = Vec::new();
        for (hosts, spans) in &by_hosts {
            let mut suspects = self.compare(hosts, spans, bytes_read).await?;
            if !suspects.is_empty() {
                self.replicas.master.env.sleep(IN_FLIGHT_FOR).await;
            }
            suspects.dedup_by_key(|it| it.extent);
            for Difference { extent, offset, .. } in suspects.into_iter().take(FINDINGS_MAX) {
                let end = spans
                    .iter()
                    .filter(|span| span.extent == extent)
                    .map(|span| span.range.end)
                    .find(|end| *end > offset);
                if let Some(found) =
                    self.page(hosts, extent, offset, end.unwrap_or(offset), bytes_read).await?
                {
                    findings.push(self.blame(found, bytes_read).await?);
                }
            }
        }
        Ok(findings)
    }

    /// How the page with this offset differs now. The extent ends at `end`.
    pub async fn page(
        &self,
        hosts: &[String],
        extent: u64,
        offset: u64,
        end: u64,
        bytes_read: &mut u64,
    ) -> Result<Option<Difference>, ApiError> {
        let start = offset - offset % PAGE as u64;
        let span = Span { extent, range: start..end.min(start + PAGE as u64) };
        Ok(self.compare(hosts, &[span], bytes_read).await?.pop())
    }

    /// What most replicas have deleted is dead space on the others, and no damage.
    async fn compare(
        &self,
        hosts: &[String],
        spans: &[Span],
        bytes_read: &mut u64,
    ) -> Result<Vec<Difference>, ApiError> {
        let mut compared = compare(self.replicas, hosts, spans, Use::Scrub, &|_| {}).await?;
        *bytes_read += compared.bytes_read;
        compared.differences.retain(|it| {
            let without = if it.kind == FindingKind::Missing { &it.groups[1] } else { &it.holes };
            without.len() * 2 <= hosts.len()
        });
        Ok(compared.differences)
    }

    async fn blame(&self, found: Difference, bytes_read: &mut u64) -> Result<Finding, ApiError> {
        let Difference { extent, offset, kind, mut groups, .. } = found;
        let Blame { nodes, certain } = match kind {
            FindingKind::Missing => blame::of_missing(groups.remove(1), groups[0].len()),
            FindingKind::Differs => {
                let crcs = self.check_crcs(extent, bytes_read).await?;
                blame::of_difference(&self.replicas.master.state(), self.dp, &groups, &crcs)
            }
        };
        Ok(Finding { extent, offset, kind, nodes, certain })
    }

    /// For each replica that has a CRC of the extent, and gets no overwrite meanwhile.
    async fn check_crcs(
        &self,
        extent: u64,
        bytes_read: &mut u64,
    ) -> Result<Vec<CrcCheck>, ApiError> {
        let before = self.lists().await?.remove(&extent).unwrap_or_default();
        let mut checks = Vec::new();
        for listed in before.0.iter().filter(|it| it.crc != 0 && it.bytes() == it.size) {
            let crc = crc_of(self.replicas, &listed.source, extent, listed.size).await?;
            *bytes_read += listed.size;
            checks.push((listed, crc == listed.crc));
        }
        let after = self.lists().await?.remove(&extent).unwrap_or_default();
        checks.retain(|(listed, _)| after.0.contains(listed));
        Ok(checks.into_iter().map(|(listed, matches)| (listed.source.clone(), matches)).collect())
    }
}
