//! Gathers the evidence about pages that differ, and turns them into findings.

use super::{Differences, Examiner, Seen, is_same_page, lacking, starts};
use crate::master::nodes::fresh::report_now;
use crate::master::replicas::compare::{Difference, crc_of};
use crate::master::scrub::restarts;
use crate::model::{Damage, Finding, PartitionKind};
use crate::mutants::mutant;
use crate::plan::integrity::origins::Origins;
use crate::plan::integrity::scrub::blame::{self, Blame, Crcs, Evidence};
use crate::plan::integrity::scrub::lists::Listed;
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;

/// The finding on record for a page.
#[derive(Clone, Copy)]
struct Earlier<'a> {
    finding: &'a Finding,
    holds: bool,
}

/// The hosts to hide for an uncertain finding. `restarted`: those that the restarts since the last scrub point to.
fn suspects(
    finding: &Finding,
    restarted: Option<Vec<String>>,
    earlier: Option<Earlier<'_>>,
) -> Vec<String> {
    match (restarted, earlier) {
        (Some(hosts), Some(earlier)) if !mutant!("a restart explains an older difference") => {
            hosts.into_iter().filter(|it| earlier.finding.suspects.contains(it)).collect()
        }
        (Some(hosts), _) => hosts,
        // The record of a restart ends with its scrub.
        (None, Some(earlier)) if earlier.holds && earlier.finding.nodes == finding.nodes => {
            earlier.finding.suspects.clone()
        }
        (None, _) => Vec::new(),
    }
}

impl Examiner<'_> {
    pub async fn judge(
        &mut self,
        lists: &BTreeMap<u64, &Listed>,
        Differences { pages, vanished }: Differences,
    ) -> Result<Seen, ApiError> {
        let (mut seen, mut differing) = (Seen::default(), Vec::new());
        if !vanished.is_empty() {
            self.find_catching_up().await;
        }
        for page in pages {
            let (nodes, Difference { extent, offset, kind, .. }) =
                (lacking(&page).to_vec(), page.clone());
            let has_vanished = |host: &String| vanished.contains(&(extent, host.clone()));
            if nodes.is_empty() {
                differing.push((lists[&extent], page));
            } else if !self.is_minority(&nodes) {
                continue;
            } else if nodes.iter().all(has_vanished) || mutant!("an absence is damage") {
                let (certain, suspects) = (self.may_hide(&nodes), Vec::new());
                seen.findings.push(Finding { extent, offset, kind, nodes, certain, suspects });
            } else {
                seen.absences.push((extent, offset + 1));
            }
        }
        seen.findings.extend(self.blame(differing).await?);
        Ok(seen)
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
        self.find_catching_up().await;
        let origins = self.fresh_origins().await?;
        let state = self.replicas.master.state();
        let damage = state.damage.get(&self.replicas.id);
        let judge = |(crcs, page): (Vec<Crcs>, Difference)| {
            let Difference { extent, offset, kind, groups, .. } = page;
            let mut finding = Finding { extent, offset, kind, ..Finding::default() };
            let earlier = damage.and_then(|it| self.earlier(it, &finding));
            // After a joint restart a later page of the extent may be right on the condemned host alone.
            let proven = earlier.filter(|it| it.holds && it.finding.certain);
            let known = proven.filter(|_| origins.restarts.is_empty());
            let known = known.map_or(&[][..], |it| &it.finding.nodes);
            let files = &self.files(extent);
            let evidence =
                Evidence { groups: &groups, crcs: &crcs, origins: &origins, files, known };
            Blame { nodes: finding.nodes, certain: finding.certain } =
                blame::of_difference(&state, &self.dp, &evidence);
            finding.certain &= self.may_hide(&finding.nodes);
            let suspects = suspects(&finding, origins.suspects(&groups), earlier);
            if !finding.certain && self.may_hide(&suspects) {
                finding.suspects = suspects;
            }
            finding
        };
        Ok(with_crcs.into_iter().map(judge).collect())
    }

    fn earlier<'a>(&self, damage: &'a Damage, page: &Finding) -> Option<Earlier<'a>> {
        let finding = damage.findings.iter().find(|it| is_same_page(it, page))?;
        Some(Earlier { finding, holds: self.still_holds(finding, damage.since) })
    }

    /// An overwrite may have repaired the condemned page, and another host may then have lost it with its power.
    /// The page still differs, but the other way round. `since`: no later than the finding, unix seconds.
    fn still_holds(&self, finding: &Finding, since: i64) -> bool {
        let was_written = self.listings.iter().any(|it| it.modified(finding.extent) >= Some(since));
        let mut others =
            self.dp.hosts.iter().zip(&self.starts).filter(|it| !finding.nodes.contains(it.0));
        !was_written
            || others.all(|(_, started)| *started < since)
            || mutant!("a proof survives an overwrite")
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
    async fn fresh_origins(&self) -> Result<Origins, ApiError> {
        let (master, hosts) = (self.replicas.master, &self.dp.hosts.to_vec());
        // A mirror sees no restarts, and repairs nothing.
        if master.mirror.get().is_some() {
            return Ok(self.origins().without_restarts());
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
        Ok(if has_entries { self.origins() } else { self.origins().without_restarts() })
    }
}
