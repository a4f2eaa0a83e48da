//! Scrubs that are still owed, and the restarts that they are for. `plan::integrity::overdue` says why.

use crate::DataPartition;
use crate::ids::PartitionId;
use crate::mutants::mutant;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Beyond these limits entries are merged. That only makes more partitions due.
pub const SCRUBS_MAX: usize = 64;
pub const RANGES_MAX: usize = 1_024;
pub const RESTARTS_MAX: usize = 256;

/// Data nodes that were down at about the same time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Restart {
    pub nodes: BTreeSet<String>,
    /// False: nothing is known of their past, because no master has recorded their starts.
    pub is_observed: bool,
    /// The masters had lost their records of these replicas, perhaps in a power loss that hit the nodes too.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_adoption: bool,
    /// Those of the nodes that were only unreachable. If one turns out to have restarted, that is a new entry.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unreachable: BTreeSet<String>,
    /// Earlier writes were on disk when the nodes went down, unix seconds. `None`: unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_risk_since: Option<i64>,
}

impl Restart {
    /// A power loss is likely enough to justify reading every byte.
    pub fn suggests_power_loss(&self) -> bool {
        self.is_observed || self.is_adoption
    }

    fn has_restarted(&self, host: &str) -> bool {
        self.nodes.contains(host) && !self.unreachable.contains(host)
    }

    pub fn count(&self, dp: &DataPartition) -> usize {
        dp.hosts.iter().filter(|host| self.nodes.contains(*host)).count()
    }
}

/// Why a scrub is owed, the most demanding cause last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    Skipped,
    Copied,
    #[default]
    Restart,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Owed {
    pub cause: Cause,
    /// Counts restarts; 0 for the other causes.
    pub number: u64,
    /// Of these, only the ones with a restarted host are due.
    pub partitions: RangeSet<u64>,
    pub restarts: Vec<Restart>,
    pub deep: bool,
    /// Unix seconds: since when they are due, and when they were last scrubbed.
    pub since: i64,
    pub scrubbed: i64,
}

impl Owed {
    fn includes(&self, dp: &DataPartition) -> bool {
        self.partitions.contains(&dp.partition_id.0)
            && (self.number == 0 || self.restarts.iter().any(|it| it.count(dp) > 0))
    }

    /// Closes the narrowest gaps.
    fn limit_ranges(&mut self) {
        let over = self.partitions.len().saturating_sub(RANGES_MAX);
        if over > 0 {
            let (ranges, next) = (self.partitions.iter(), self.partitions.iter().skip(1));
            let mut gaps: Vec<Range<u64>> = ranges.zip(next).map(|(a, b)| a.end..b.start).collect();
            gaps.sort_by_key(|gap| gap.end - gap.start);
            self.partitions.extend(gaps.into_iter().take(over));
        }
    }

    fn merge(&mut self, other: Self) {
        self.partitions.extend(other.partitions);
        self.restarts.extend(other.restarts);
        (self.number, self.since) = (self.number.max(other.number), self.since.min(other.since));
        while self.restarts.len() > RESTARTS_MAX {
            let oldest = self.restarts.remove(0);
            self.restarts[0].nodes.extend(oldest.nodes);
            self.restarts[0].is_observed |= oldest.is_observed;
            self.restarts[0].is_adoption |= oldest.is_adoption;
            self.restarts[0].unreachable.clear();
            self.restarts[0].at_risk_since =
                self.restarts[0].at_risk_since.min(oldest.at_risk_since);
        }
        self.limit_ranges();
    }
}

/// The scrub that a partition is owed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Due {
    pub cause: Cause,
    /// The newest restart that it is for; 0: none.
    pub restart: u64,
    pub deep: bool,
    /// The extents that were written since then are read, unix seconds.
    pub at_risk_since: Option<i64>,
    /// So are those without a CRC.
    pub reads_without_crc: bool,
    /// Unix seconds.
    pub since: i64,
}

/// The scrubs that are owed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Overdue {
    pub scrubs: Vec<Owed>,
    pub last_restart: u64,
    /// The numbers of the past moves that have been looked at.
    pub moves: RangeSet<u64>,
    /// Nodes that were unreachable during a restart, and have not reported since.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub away: BTreeSet<String>,
    /// When the last finished run over the whole cluster started, unix seconds.
    pub covered: i64,
    /// By partition: the scrub that has begun, and the extent at which it resumes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub positions: BTreeMap<u64, (Due, u64)>,
}

impl Overdue {
    /// The nodes' partitions with ids up to `last` become due.
    pub fn add_restart(&mut self, restart: Restart, last: PartitionId, wall_secs: i64) {
        self.add_restart_of(restart, std::iter::once(0..last.0 + 1).collect(), wall_secs);
    }

    /// Those of these partitions that are on the nodes become due.
    pub fn add_restart_of(
        &mut self,
        mut restart: Restart,
        mut partitions: RangeSet<u64>,
        wall_secs: i64,
    ) {
        let is_included = |old: &Restart| {
            (old.is_observed, old.is_adoption) == (restart.is_observed, restart.is_adoption)
                && old.nodes.is_subset(&restart.nodes)
                && !restart.unreachable.iter().any(|it| old.has_restarted(it))
        };
        self.away.extend(restart.unreachable.iter().cloned());
        let (included, others): (Vec<_>, _) = std::mem::take(&mut self.scrubs)
            .into_iter()
            .partition(|it| it.number > 0 && it.restarts.iter().all(is_included));
        self.scrubs = others;
        for old in included.iter().flat_map(|it| &it.restarts) {
            restart.at_risk_since = restart.at_risk_since.min(old.at_risk_since);
        }
        partitions.extend(included.iter().flat_map(|it| it.partitions.iter().cloned()));
        self.last_restart += 1;
        let mut new = Owed {
            number: self.last_restart,
            partitions,
            restarts: vec![restart],
            since: included.iter().map(|it| it.since).fold(wall_secs, i64::min),
            ..Owed::default()
        };
        new.limit_ranges();
        let is_full = self.scrubs.len() >= SCRUBS_MAX;
        match self.scrubs.iter_mut().rfind(|it| is_full && it.number > 0) {
            Some(newest) => newest.merge(new),
            None => self.scrubs.push(new),
        }
    }

    /// Forgets the nodes that are no longer away. Their restarts, if any, must have been added.
    pub fn retain_away(&mut self, is_away: impl FnMut(&String) -> bool) {
        self.away.retain(is_away);
    }

    /// A run has left this partition out.
    pub fn add_skipped(&mut self, id: PartitionId, deep: bool, wall_secs: i64) {
        self.add(id, (Cause::Skipped, deep), wall_secs);
    }

    /// The partition has a copy that has not been compared with all other replicas.
    pub fn has_copy(&self, id: PartitionId) -> bool {
        self.scrubs.iter().any(|it| it.cause == Cause::Copied && it.partitions.contains(&id.0))
    }

    pub fn add(&mut self, id: PartitionId, (cause, deep): (Cause, bool), wall_secs: i64) {
        let known = self.scrubs.iter().position(|it| (it.cause, it.deep) == (cause, deep));
        let at = known.unwrap_or_else(|| {
            let (since, scrubbed) = (wall_secs, self.covered);
            self.scrubs.push(Owed { cause, deep, since, scrubbed, ..Owed::default() });
            self.scrubs.len() - 1
        });
        self.scrubs[at].partitions.insert(id.0..id.0 + 1);
        self.scrubs[at].limit_ranges();
        self.positions.remove(&id.0);
    }

    /// These partitions no longer owe what they did in `seen`.
    pub fn settle(&mut self, done: &RangeSet<u64>, seen: &Self) {
        self.positions.retain(|id, _| !done.contains(id));
        for mut owed in std::mem::take(&mut self.scrubs) {
            let same = seen
                .scrubs
                .iter()
                .find(|it| (it.cause, it.deep, it.number) == (owed.cause, owed.deep, owed.number));
            for range in same.into_iter().flat_map(|it| it.partitions.intersection(done)) {
                owed.partitions.remove(range);
            }
            owed.limit_ranges();
            let is_alike = |it: &&mut Owed| {
                it.number > 0 && owed.number > 0 && it.partitions == owed.partitions
            };
            match self.scrubs.iter_mut().find(is_alike) {
                Some(alike) => alike.merge(owed),
                None if owed.partitions.is_empty() => {}
                None => self.scrubs.push(owed),
            }
        }
    }

    /// The extent at which this scrub of the partition resumes.
    pub fn position(&self, id: PartitionId, due: Due) -> u64 {
        self.positions.get(&id.0).filter(|it| it.0 == due).map_or(0, |it| it.1)
    }

    pub fn set_position(&mut self, id: PartitionId, due: Due, extent: u64) {
        if self.positions.len() < RANGES_MAX || self.positions.contains_key(&id.0) {
            self.positions.insert(id.0, (due, extent));
        }
    }

    /// The ids of all partitions that may be due.
    pub fn candidates(&self) -> RangeSet<u64> {
        self.scrubs.iter().flat_map(|it| it.partitions.iter().cloned()).collect()
    }

    pub fn due(&self, dp: &DataPartition) -> Option<Due> {
        let all = self.scrubs.iter().filter(|it| !dp.is_discard && it.includes(dp));
        let restarts = || self.restarts(dp.partition_id).filter(|it| it.count(dp) > 0);
        let undated = || restarts().filter(|it| it.at_risk_since.is_none());
        Some(Due {
            cause: all.clone().map(|it| it.cause).max()?,
            restart: all.clone().map(|it| it.number).max()?,
            // Equal CRCs can be stored beside stale bytes. A forked replica can lack an overwrite in any
            // extent, because an overwrite changes no listed time.
            deep: all.clone().any(|it| it.deep)
                || dp.may_hide_fork()
                || undated().any(|it| it.suggests_power_loss() && it.count(dp) > 1),
            at_risk_since: restarts().filter_map(|it| it.at_risk_since).min(),
            reads_without_crc: self.has_copy(dp.partition_id) || undated().next().is_some(),
            since: all.map(|it| it.since).min()?,
        })
    }

    /// The restarts that no scrub of the partition has followed yet.
    pub fn restarts(&self, id: PartitionId) -> impl Iterator<Item = &Restart> {
        let open = self.scrubs.iter().filter(move |it| it.partitions.contains(&id.0));
        open.flat_map(|it| &it.restarts)
    }

    /// The earliest write that a restart on record may have cost, unix seconds.
    pub fn at_risk_since(&self) -> Option<i64> {
        self.scrubs.iter().flat_map(|it| &it.restarts).filter_map(|it| it.at_risk_since).min()
    }

    /// Those of several of its hosts.
    pub fn joint_restarts<'a>(
        &'a self,
        dp: &'a DataPartition,
    ) -> impl Iterator<Item = &'a Restart> + 'a {
        self.restarts(dp.partition_id).filter(|it| it.count(dp) > 1)
    }

    /// Several hosts were seen to go down together.
    pub fn may_share_loss(&self, dp: &DataPartition) -> bool {
        self.joint_restarts(dp).any(|it| it.is_observed)
    }

    /// The host may have lost overwrites of the partition. One that has returned with the same process has not.
    pub fn has_restarted(&self, id: PartitionId, host: &str) -> bool {
        let is_away = self.away.contains(host) || mutant!("an unreachable node has restarted");
        let mut seen = self.restarts(id).filter(|it| it.is_observed);
        seen.any(|it| it.has_restarted(host) || (is_away && it.nodes.contains(host)))
    }

    /// All hosts but this one and `new` were seen to go down together.
    pub fn were_others_down(&self, dp: &DataPartition, addr: &str, new: &str) -> bool {
        let others = || others(dp, addr, new);
        let has_all = |it: &Restart| it.is_observed && others().all(|host| it.nodes.contains(host));
        others().next().is_some() && self.restarts(dp.partition_id).any(has_all)
    }

    /// All other hosts were down together and may have restarted, so this one alone may have an overwrite.
    pub fn may_be_only_right(&self, dp: &DataPartition, addr: &str) -> bool {
        self.were_others_down(dp, addr, "")
            && others(dp, addr, "").all(|host| self.has_restarted(dp.partition_id, host))
    }

    pub fn has_skipped(&self) -> bool {
        self.scrubs.iter().any(|it| it.cause == Cause::Skipped)
    }
}

fn others<'a>(
    dp: &'a DataPartition,
    addr: &'a str,
    new: &'a str,
) -> impl Iterator<Item = &'a String> {
    dp.hosts.iter().filter(move |host| *host != addr && *host != new)
}
