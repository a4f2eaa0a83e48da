//! Scrubs that are still owed: partitions that a run has skipped, those of restarted nodes, and those
//! with a new replica. That may share damage with its source, so the two are not two votes.
//!
//! A data node syncs its applied index but not its overwrites, so a power loss can undo acknowledged
//! writes permanently. No report tells a power loss from any other restart. Nodes that go down together
//! can lose the same overwrites, and then agree on stale bytes.

use crate::ids::PartitionId;
use crate::model::record::Extension;
use crate::model::{DataPartition, Ending, PartitionKind, PastMove};
use crate::moves::gate::Proof;
use crate::mutants::mutant;
use crate::state::State;
use rangemap::RangeSet;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A write is on disk after this time, and a failure is noticed.
pub const SAFE_AFTER_SECS: i64 = 300;
/// Beyond these limits entries are merged. That only makes more partitions due.
const SCRUBS_MAX: usize = 64;
const RANGES_MAX: usize = 1_024;
const RESTARTS_MAX: usize = 256;
/// Partitions that [`Overdue::waiting`] examines.
const LOOKS_MAX: usize = 20_000;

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
    fn suggests_power_loss(&self) -> bool {
        self.is_observed || self.is_adoption
    }

    fn has_restarted(&self, host: &str) -> bool {
        self.nodes.contains(host) && !self.unreachable.contains(host)
    }

    pub(crate) fn count(&self, dp: &DataPartition) -> usize {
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
struct Owed {
    cause: Cause,
    /// Counts restarts; 0 for the other causes.
    number: u64,
    /// Of these, only the ones with a restarted host are due.
    partitions: RangeSet<u64>,
    restarts: Vec<Restart>,
    deep: bool,
    /// Unix seconds: since when they are due, and when they were last scrubbed.
    since: i64,
    scrubbed: i64,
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

/// Part of the scrubber's record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Overdue {
    scrubs: Vec<Owed>,
    last_restart: u64,
    /// The numbers of the past moves that have been looked at.
    moves: RangeSet<u64>,
    /// Nodes that were unreachable during a restart, and have not reported since.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    away: BTreeSet<String>,
    /// When the last finished run over the whole cluster started, unix seconds.
    pub covered: i64,
    /// By partition: the scrub that has begun, and the extent at which it resumes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    positions: BTreeMap<u64, (Due, u64)>,
}

impl Extension for Overdue {
    const NAME: &'static str = "overdue";
    const ITEM_KEYS: &'static [&'static str] = &["cause", "number", "deep", "nodes"];
}

impl Overdue {
    pub fn of(state: &State) -> Self {
        state.scrub.as_ref().map(|it| it.extra.part()).unwrap_or_default()
    }

    pub fn last_restart(&self) -> u64 {
        self.last_restart
    }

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

    /// Adds the partitions whose moves have ended without a complete proof since the last call.
    pub fn add_copies(&mut self, state: &State, wall_secs: i64) {
        let all = state.past_moves.keys().map(|number| *number..number + 1).collect();
        let known = std::mem::replace(&mut self.moves, all);
        for past in state.past_moves.values().filter(|it| !known.contains(&it.number)) {
            self.add_copy(state, past, wall_secs);
        }
    }

    fn add_copy(&mut self, state: &State, past: &PastMove, wall_secs: i64) {
        let proof: Proof = past.last.extra.part();
        if has_copied(past) && (!proof.is_complete || state.damage.contains_key(&past.partition)) {
            self.add(past.partition, (Cause::Copied, false), wall_secs);
        } else if proof.is_made && !proof.is_complete && past.ending == Ending::Done {
            self.add(past.partition, (Cause::Copied, true), wall_secs);
        }
    }

    /// The record, with the moves of this partition that have ended since it was written.
    pub fn with_last_copies(state: &State, id: PartitionId) -> Self {
        let mut it = Self::of(state);
        for past in state.past_moves.values().filter(|past| past.partition == id) {
            if !it.moves.contains(&past.number) {
                it.add_copy(state, past, 0);
            }
        }
        it
    }

    /// The partition has a copy that has not been compared with all other replicas.
    pub fn has_copy(&self, id: PartitionId) -> bool {
        self.scrubs.iter().any(|it| it.cause == Cause::Copied && it.partitions.contains(&id.0))
    }

    fn add(&mut self, id: PartitionId, (cause, deep): (Cause, bool), wall_secs: i64) {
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
            // Equal CRCs can be stored beside stale bytes. A stale replica can lack an overwrite in any
            // extent, because an overwrite changes no listed time.
            deep: all.clone().any(|it| it.deep)
                || !dp.stale_hosts().is_empty()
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

    /// The partitions that may have lost power in a restart after this one.
    pub fn restarted_after(&self, state: &State, number: u64) -> BTreeSet<PartitionId> {
        let mut all = BTreeSet::new();
        for owed in self.scrubs.iter().filter(|it| it.number > number) {
            let restarts = owed.restarts.iter().filter(|it| it.suggests_power_loss());
            let nodes = BTreeSet::from_iter(restarts.flat_map(|it| &it.nodes));
            let held = nodes.into_iter().flat_map(|it| state.data_partitions_on(it));
            all.extend(held.map(|it| it.partition_id).filter(|id| owed.partitions.contains(&id.0)));
        }
        all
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
    #[cfg(any(test, feature = "testing"))]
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

    /// The first partitions that are due and have no findings.
    pub fn waiting(&self, state: &State) -> Vec<(PartitionId, Due)> {
        let ids = self.candidates().into_iter();
        let all = ids
            .flat_map(|it| state.data_partitions.range(PartitionId(it.start)..PartitionId(it.end)));
        let plain = all.take(LOOKS_MAX).filter(|(id, _)| !state.damage.contains_key(*id));
        plain.filter_map(|(id, dp)| Some((*id, self.due(dp)?))).collect()
    }

    pub fn has_skipped(&self) -> bool {
        self.scrubs.iter().any(|it| it.cause == Cause::Skipped)
    }

    /// Every data partition has been scrubbed, or created, within so many seconds. Before the first
    /// scrub this counts from when the masters could start one.
    pub fn oldest_scrub_secs(&self, state: &State, wall_secs: i64) -> u64 {
        let skipped = self.scrubs.iter().filter(|it| it.cause == Cause::Skipped);
        let oldest = skipped.map(|it| it.scrubbed).fold(self.covered, i64::min);
        let first = state.version.as_ref().map(|it| it.since).filter(|_| oldest == 0);
        let since = first.unwrap_or(if oldest == 0 { wall_secs } else { oldest });
        let age = u64::try_from(wall_secs.saturating_sub(since)).unwrap_or_default();
        age * u64::from(!state.data_partitions.is_empty())
    }
}

/// The extents that a restart may have damaged, from the time and the size of each.
///
/// File times come from the nodes' clocks. In case those are behind, the newest extents from before `since` count
/// too, within limits that keep the cost low.
pub fn at_risk(extents: impl Iterator<Item = (u64, i64, u64)>, since: i64) -> BTreeSet<u64> {
    const MARGIN_SECS: i64 = 2 * 3_600;
    const MARGIN_BYTES: u64 = 512 << 20;
    let mut recent = Vec::from_iter(extents.filter(|it| it.1 >= since.saturating_sub(MARGIN_SECS)));
    recent.sort_by_key(|it| std::cmp::Reverse(it.1));
    let mut room = Some(MARGIN_BYTES);
    recent.retain(|(_, modified, bytes)| {
        if *modified < since {
            room = room.and_then(|it| it.checked_sub(*bytes));
        }
        room.is_some()
    });
    recent.into_iter().map(|it| it.0).collect()
}

fn others<'a>(
    dp: &'a DataPartition,
    addr: &'a str,
    new: &'a str,
) -> impl Iterator<Item = &'a String> {
    dp.hosts.iter().filter(move |host| *host != addr && *host != new)
}

/// The move has left a new data replica. One that failed after its verification has kept it.
pub(crate) fn has_copied(past: &PastMove) -> bool {
    past.kind == PartitionKind::Data
        && !past.last.to.addr.is_empty()
        && (past.ending == Ending::Done || past.last.transfer.evidence.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, data_addr};

    fn restart(nodes: &[u64]) -> Restart {
        Restart {
            nodes: nodes.iter().map(|n| data_addr(1, *n)).collect(),
            is_observed: true,
            ..Restart::default()
        }
    }

    fn partition() -> (World, DataPartition) {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let dp = world.data_partition(&volume, 7);
        (world, DataPartition::clone(&dp))
    }

    #[test]
    fn only_hosts_that_restart_together_may_share_a_loss() {
        let ((_, dp), mut overdue) = (partition(), Overdue::default());
        overdue.add_restart(restart(&[9]), PartitionId(7), 0);
        assert_eq!(overdue.due(&dp), None);
        overdue.add_restart(restart(&[1]), PartitionId(7), 10);
        overdue.add_restart(restart(&[2]), PartitionId(7), 20);
        assert_eq!(
            overdue.due(&dp),
            Some(Due {
                cause: Cause::Restart,
                restart: 3,
                deep: false,
                at_risk_since: None,
                reads_without_crc: true,
                since: 10
            })
        );
        let before = overdue.clone();
        overdue.add_restart(restart(&[2, 3]), PartitionId(7), 30);
        assert!(overdue.may_share_loss(&dp) && overdue.due(&dp).is_some_and(|it| it.deep));
        // A scrub that began before a restart does not count for it.
        let all = std::iter::once(0..8).collect();
        overdue.add_skipped(dp.partition_id, false, 40);
        overdue.settle(&all, &before);
        assert!(overdue.has_skipped());
        assert!(overdue.may_share_loss(&dp));
        overdue.settle(&all, &overdue.clone());
        assert_eq!(overdue.scrubs, []);
    }

    #[test]
    fn the_record_is_bounded_and_forgets_nothing() {
        let ((_, dp), mut overdue) = (partition(), Overdue::default());
        overdue.add_restart(restart(&[1, 2]), PartitionId(7), 0);
        (10..1_000).for_each(|n| overdue.add_restart(restart(&[n]), PartitionId(7), 0));
        (0..3_000).for_each(|n| overdue.add_skipped(PartitionId(10 + 2 * n), false, 0));
        assert!(overdue.scrubs.len() <= SCRUBS_MAX + 1);
        assert!(overdue.scrubs.iter().all(|it| it.partitions.len() <= RANGES_MAX));
        let candidates = overdue.candidates();
        assert!((0..3_000).all(|n| candidates.contains(&(10 + 2 * n))));
        overdue.settle(&RangeSet::new(), &Overdue::default());
        assert!(overdue.scrubs.iter().all(|it| it.restarts.len() <= RESTARTS_MAX));
        assert!(overdue.may_share_loss(&dp));
    }

    #[test]
    fn a_skipped_partition_keeps_the_age_of_its_last_scrub() {
        let ((world, dp), mut overdue) =
            (partition(), Overdue { covered: 100, ..Overdue::default() });
        overdue.add_skipped(dp.partition_id, false, 500);
        overdue.covered = 500;
        assert_eq!(overdue.oldest_scrub_secs(&world.state, 600), 500);
        overdue.settle(&overdue.candidates(), &overdue.clone());
        assert_eq!(overdue.oldest_scrub_secs(&world.state, 600), 100);
    }

    #[test]
    fn a_scrub_resumes_until_another_restart_and_keeps_the_earliest_risk() {
        let ((_, dp), mut overdue) = (partition(), Overdue::default());
        let dated = |since| Restart { at_risk_since: Some(since), ..restart(&[1, 2]) };
        let id = dp.partition_id;
        overdue.add_restart(dated(100), id, 200);
        let due = overdue.due(&dp).unwrap();
        assert_eq!((due.deep, due.reads_without_crc, due.at_risk_since), (false, false, Some(100)));
        overdue.set_position(id, due, 2_000);
        assert_eq!(overdue.position(id, due), 2_000);
        overdue.add_restart(dated(300), id, 400);
        let due = overdue.due(&dp).unwrap();
        assert_eq!((overdue.position(id, due), due.at_risk_since), (0, Some(100)));
    }

    #[test]
    fn all_later_extents_are_at_risk_and_the_newest_earlier_ones() {
        let of = |times: &[i64]| {
            Vec::from_iter(at_risk((0..).zip(times).map(|(id, at)| (id, *at, 256 << 20)), 10_000))
        };
        assert_eq!(of(&[10_000, 10_001, 10_002, 2_799, 2_800]), [0, 1, 2, 4]);
        assert_eq!(of(&[9_997, 9_998, 9_999, 10_000]), [1, 2, 3]);
    }

    #[test]
    fn the_scrub_of_a_stale_replica_reads_old_extents_too() {
        let (_, _, mut dp) = crate::world::World::with_data_partition(3);
        let nodes = dp.hosts.iter().cloned().collect();
        let restart =
            Restart { nodes, is_observed: true, at_risk_since: Some(9), ..Restart::default() };
        let mut overdue = Overdue::default();
        overdue.add_restart(restart, dp.partition_id, 10);
        assert!(!overdue.due(&dp).unwrap().deep);
        let hosts = vec![dp.hosts[0].clone()];
        dp.stale = Some(Box::new(crate::model::Stale { hosts, ..Default::default() }));
        assert!(overdue.due(&dp).unwrap().deep);
    }
}
