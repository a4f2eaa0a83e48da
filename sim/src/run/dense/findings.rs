//! T13: clients are sent to the only live right copy of a page, and not to a condemned replica beside a
//! good one. T14: damage that nodes can show is found, and stays known.

use super::{Judged, Run, SEC};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::bytes::{has, lacks};
use crate::checks::diff::written;
use crate::nodes::{Cause, Fleet, Holding, Page};
use cfs_master::ids::PartitionId;
use cfs_master::model::Finding;
use cfs_master::state::State;
use cfs_master::view::client;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const STATUS: &str = "/scrub/status?format=json";

#[derive(Default)]
pub(super) struct Told {
    /// The pages that were wrong on a replica when it was condemned for them, with the hosts that were right.
    proven: BTreeMap<(PartitionId, Page), Vec<String>>,
    /// The pages that all hosts have lost together. The scrub after their restart finds no difference, even if a
    /// later copy gets the page from the raft log.
    lost_by_all: Vec<(PartitionId, Page, Option<Cause>)>,
    /// The pages that were found to differ when no restart explained it.
    unexplained: BTreeSet<(PartitionId, Page)>,
    /// Since when clients are sent to the wrong hosts.
    misled: BTreeMap<PartitionId, Duration>,
}

impl Told {
    pub fn committed(&mut self, fleet: &Fleet, last: &State, state: &State) {
        for (id, damage) in written(&last.damage, &state.damage) {
            let all = fleet.holdings(id.0).by_node;
            let unexplained = damage.findings.iter().filter(|it| it.suspects.is_empty());
            self.unexplained.extend(unexplained.map(|it| (*id, (it.extent, it.offset / 4_096))));
            for finding in damage.findings.iter().filter(|it| it.certain) {
                let page = (finding.extent, finding.offset / 4_096);
                let is_wrong =
                    finding.nodes.iter().filter_map(|it| all.get(it)).any(|it| !has(it, page));
                // If the other hosts share earlier damage of this page, the finding does not show that.
                let hosts = state.data_partitions[id].hosts.iter();
                let witnesses = Vec::from_iter(
                    hosts.filter(|it| all.get(*it).is_some_and(|it| has(it, page))).cloned(),
                );
                self.proven.extend(
                    (is_wrong && !witnesses.is_empty()).then_some(((*id, page), witnesses)),
                );
            }
        }
        // An overwrite ends it. And the finding does not show that a witness has rotted in the same page since.
        self.proven.retain(|(id, page), witnesses| {
            let all = fleet.holdings(id.0).by_node;
            let has_rotted =
                |it: &Holding| matches!(it.wrong.get(page), Some(Some(Cause::Silent(_))));
            let mut hosts = state.data_partitions[id].hosts.iter().filter_map(|it| all.get(it));
            hosts.any(|it| !has(it, *page))
                && !witnesses.iter().filter_map(|it| all.get(it)).any(has_rotted)
        });
    }
}

impl Run {
    fn replicas(&self, id: PartitionId) -> BTreeMap<String, Holding> {
        let (mut all, hosts) = (self.rig.fleet.holdings(id.0).by_node, self.hosts(id));
        all.retain(|addr, _| hosts.contains(addr));
        all
    }

    pub(super) fn note_shared_losses(&mut self) {
        for id in self.ids() {
            let all = self.replicas(id);
            let shared = all
                .values()
                .flat_map(lacks)
                .filter(|(page, _)| all.values().all(|it| !has(it, *page)));
            let now = self.rig.fleet.holdings(id.0).now;
            for (page, cause) in shared {
                self.told.lost_by_all.push((id, page, cause));
                // Replicas that this has made equal look overwritten.
                if cause == Some(Cause::Power(now)) {
                    self.told.proven.remove(&(id, page));
                }
            }
        }
    }

    pub(super) fn has_damage(&self) -> bool {
        self.ids().into_iter().flat_map(|id| self.replicas(id)).any(|(_, it)| !it.wrong.is_empty())
    }

    pub(super) fn clients_see_right_copies(&mut self, id: PartitionId) -> Judged {
        let now = self.rig.world.now();
        let Some(what) = self.misleads(id) else {
            self.told.misled.remove(&id);
            return Ok(());
        };
        match now > *self.told.misled.entry(id).or_insert(now) + 45 * SEC {
            true => {
                Err(Violation::new(Invariant::T13, format!("clients of partition {id} {what}")))
            }
            false => Ok(()),
        }
    }

    fn misleads(&self, id: PartitionId) -> Option<String> {
        let damage = self.state.damage.get(&id)?;
        let embedded = self.rig.embedded();
        let (moment, reports) = (embedded.master().moment(), embedded.master().reports());
        let volume = &self.state.volumes[&self.state.data_partitions[&id].vol_id];
        let told = client::data_partitions(&moment.view(&reports), volume)?
            .data_partitions
            .remove(0)
            .hosts;
        let live = self.replicas(id).into_iter().filter(|(_, it)| it.unreachable_since.is_none());
        let (shown, hidden): (Vec<_>, Vec<_>) =
            live.partition(|(addr, _)| told.iter().any(|it| it == addr));
        let is_found = |(page, cause): &(Page, Option<Cause>)| {
            // A verdict on an earlier difference says nothing about a later fault in the same page.
            let is_later = matches!(cause, Some(Cause::Power(at) | Cause::Silent(at)) if at / 1_000_000_000 > damage.since);
            // Rot that is first seen after another host's restart looks like that host's lost write. So does its copy.
            let is_disguised = matches!(cause, Some(Cause::Silent(_) | Cause::Inherited))
                && !self.told.unexplained.contains(&(id, *page));
            let is_excused = |it: &Finding| match it.suspects.is_empty() {
                true => it.certain && is_later,
                false => is_later || is_disguised,
            };
            let mut findings = damage.findings.iter();
            findings.any(|it| (it.extent, it.offset / 4_096) == *page && !is_excused(it))
        };
        let lacking = shown.iter().flat_map(|it| lacks(&it.1)).filter(is_found).map(|it| it.0);
        let lacking =
            Vec::from_iter(lacking.filter(|page| shown.iter().all(|it| !has(&it.1, *page))));
        let is_needed =
            |it: &Holding| shown.is_empty() || lacking.iter().any(|page| has(it, *page));
        if let Some((addr, _)) = hidden.iter().find(|it| is_needed(&it.1)) {
            return Some(format!(
                "are not told of {addr}, which has the only live right copy of a page"
            ));
        }
        let is_clear = damage.findings.iter().all(|it| it.certain)
            && shown.iter().any(|it| !damage.condemns(&it.0));
        let bad = shown.iter().find(|it| is_clear && damage.condemns(&it.0))?;
        Some(format!("are sent to the condemned replica on {}", bad.0))
    }

    /// What a power loss or a copy has destroyed is found without a request, and all other damage by a deep scrub.
    pub(super) async fn damage_is_told(&mut self) -> Judged {
        if !self.has_damage() {
            return Ok(());
        }
        self.is_listed(false).await?;
        self.is_listed(true).await?;
        if !self.told.proven.is_empty() {
            // Findings are checked again every minute.
            self.pass(70).await?;
            self.is_listed(true).await?;
        }
        Ok(())
    }

    async fn is_listed(&mut self, scrubs: bool) -> Judged {
        let mut missing = None;
        // The scrub of a large copy waits for its CRCs.
        let looks = if self.are_large { 90 } else { 20 };
        for _ in 0..if scrubs { 3 } else { looks } {
            self.moves_end().await?;
            // A scrub clears the CRCs that it reads, so they are looked at first.
            let before = self.evident(scrubs);
            if scrubs {
                self.scrub(false).await?;
            }
            let status = self.rig.read(STATUS).await;
            let is_listed = |id: PartitionId, extent: u64| {
                let mut all = status["Findings"].as_array().into_iter().flatten();
                all.any(|it| it["PartitionID"] == id.0 && it["Extent"] == extent)
            };
            missing = before.into_iter().find(|(id, page)| !is_listed(*id, page.0));
            if missing.is_none() {
                return Ok(());
            }
            self.pass(if scrubs { 70 } else { 10 }).await?;
        }
        let when = if scrubs { "after a deep scrub" } else { "after a power loss or a copy" };
        Err(Violation::new(
            Invariant::T14,
            format!("{missing:?} is damaged, and not listed {when}"),
        ))
    }

    /// The wrong pages that another replica, all CRCs or an earlier finding show.
    fn evident(&self, of_any_cause: bool) -> Vec<(PartitionId, Page)> {
        let mut evident = Vec::new();
        for id in self.ids() {
            let all = self.replicas(id);
            for (page, cause) in all.values().flat_map(lacks) {
                let shows = match cause {
                    // Nodes even that out by themselves.
                    Some(Cause::Bypassed(_)) => false,
                    _ if all.values().any(|it| has(it, page)) => {
                        of_any_cause
                            || (matches!(
                                cause,
                                Some(Cause::Power(_) | Cause::Inherited | Cause::LostReplay)
                            ) && !self.told.lost_by_all.contains(&(id, page, cause)))
                    }
                    _ => {
                        of_any_cause
                            && (self.crcs_show(&all, page)
                                || self.told.proven.contains_key(&(id, page)))
                    }
                };
                evident.extend(shows.then_some((id, page)));
            }
        }
        evident
    }

    /// All replicas contradict their CRC, but for copies of one that does. After a later write, its CRC may be the wrong part.
    fn crcs_show(&self, all: &BTreeMap<String, Holding>, page: Page) -> bool {
        let contradicts = |it: &Holding| it.against_crc.contains(&page);
        let is_copy = |it: &Holding| {
            !self.has_written && it.wrong.get(&page) == Some(&Some(Cause::Inherited))
        };
        all.values().any(contradicts) && all.values().all(|it| contradicts(it) || is_copy(it))
    }

    /// The oracle judges each backup that is deleted. The others must be listed.
    pub(super) async fn backups_end(&mut self) -> Judged {
        self.pass(960).await?;
        let listed = self.rig.read(STATUS).await["Backups"].to_string();
        for (id, addr) in self.state.past_moves.values().map(|it| (it.partition, &it.last.from)) {
            let is_kept =
                !self.state.data_partitions[&id].has_host(addr) && self.rig.fleet.keeps(addr, id.0);
            let is_moving = !self.state.moves.is_empty() || !self.state.leftovers.is_empty();
            if is_kept && !is_moving && !listed.contains(addr) {
                return Err(Violation::late(
                    Invariant::T4,
                    format!("{addr} keeps a backup of partition {id} that is not listed"),
                ));
            }
        }
        Ok(())
    }
}
