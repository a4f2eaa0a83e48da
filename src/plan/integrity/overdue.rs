//! Scrubs that are still owed: partitions that a run has skipped, those of restarted nodes, and those
//! with a new replica. That may share damage with its source, so the two are not two votes.
//!
//! A data node syncs its applied index but not its overwrites, so a power loss can undo acknowledged
//! writes permanently. No report tells a power loss from any other restart. Nodes that go down together
//! can lose the same overwrites, and then agree on stale bytes.

use crate::cluster::partition::Partition;
use crate::ids::PartitionId;
use crate::model::own::overdue::{Cause, Due, Restart};
use crate::model::{DataPartition, Ending, Overdue, PartitionKind, PastMove};
use crate::state::State;
use std::collections::BTreeSet;

/// A write is on disk after this time, and a failure is noticed.
pub const SAFE_AFTER_SECS: i64 = 300;
/// Partitions that [`waiting`] examines.
const LOOKS_MAX: usize = 20_000;

/// Adds the partitions whose moves have ended without a complete proof since the last call.
pub fn add_copies(overdue: &mut Overdue, state: &State, wall_secs: i64) {
    let all = state.past_moves.keys().map(|number| *number..number + 1).collect();
    let known = std::mem::replace(&mut overdue.moves, all);
    for past in state.past_moves.values().filter(|it| !known.contains(&it.number)) {
        add_copy(overdue, state, past, wall_secs);
    }
}

fn add_copy(overdue: &mut Overdue, state: &State, past: &PastMove, wall_secs: i64) {
    let proof = &past.last.proof;
    if has_copied(past) && (!proof.is_complete || state.damage.contains_key(&past.partition)) {
        overdue.add(past.partition, (Cause::Copied, false), wall_secs);
    } else if proof.is_made && !proof.is_complete && past.ending == Ending::Done {
        overdue.add(past.partition, (Cause::Copied, true), wall_secs);
    }
}

/// The record, with the moves of this partition that have ended since it was written.
pub fn with_last_copies(state: &State, id: PartitionId) -> Overdue {
    let mut it = state.scrubber().overdue.clone();
    for past in state.past_moves.values().filter(|past| past.partition == id) {
        if !it.moves.contains(&past.number) {
            add_copy(&mut it, state, past, 0);
        }
    }
    it
}

/// The partitions that may have lost power in a restart after this one.
pub fn restarted_after(state: &State, number: u64) -> BTreeSet<PartitionId> {
    let overdue = &state.scrubber().overdue;
    let mut all = BTreeSet::new();
    for owed in overdue.scrubs.iter().filter(|it| it.number > number) {
        let restarts = owed.restarts.iter().filter(|it| it.suggests_power_loss());
        let nodes = BTreeSet::from_iter(restarts.flat_map(|it| &it.nodes));
        let held = nodes.into_iter().flat_map(|it| state.data_partitions_on(it));
        all.extend(held.map(|it| it.partition_id).filter(|id| owed.partitions.contains(&id.0)));
    }
    all
}

/// The first partitions that are due and have no findings.
pub fn waiting(state: &State) -> Vec<(PartitionId, Due)> {
    let overdue = &state.scrubber().overdue;
    let ids = overdue.candidates().into_iter();
    let all =
        ids.flat_map(|it| state.data_partitions.range(PartitionId(it.start)..PartitionId(it.end)));
    let plain = all.take(LOOKS_MAX).filter(|(id, _)| !state.damage.contains_key(*id));
    plain.filter_map(|(id, dp)| Some((*id, overdue.due(dp)?))).collect()
}

/// Every data partition has been scrubbed, or created, within so many seconds. Before the first
/// scrub this counts from when the masters could start one.
pub fn oldest_scrub_secs(state: &State, wall_secs: i64) -> u64 {
    let overdue = &state.scrubber().overdue;
    let skipped = overdue.scrubs.iter().filter(|it| it.cause == Cause::Skipped);
    let oldest = skipped.map(|it| it.scrubbed).fold(overdue.covered, i64::min);
    let first = state.version.as_ref().map(|it| it.since).filter(|_| oldest == 0);
    let since = first.unwrap_or(if oldest == 0 { wall_secs } else { oldest });
    let age = u64::try_from(wall_secs.saturating_sub(since)).unwrap_or_default();
    age * u64::from(!state.data_partitions.is_empty())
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

/// The move has left a new data replica. One that failed after its verification has kept it.
pub(crate) fn has_copied(past: &PastMove) -> bool {
    past.kind == PartitionKind::Data
        && !past.last.to.addr.is_empty()
        && (past.ending == Ending::Done || past.last.transfer.evidence.is_some())
}

/// All other hosts may have lost the end of the log together, so this one can have entries that they lack.
/// A copy that has been added since, or has replaced one of them, has its log from them.
pub fn may_have_forked(state: &State, dp: &DataPartition, host: &str) -> bool {
    let others = || dp.hosts.iter().filter(|it| *it != host);
    let is_later_copy = |host: &String, restart: &Restart| {
        let ended = state.past_moves.values().filter(|it| Some(it.ended) > restart.at_risk_since);
        let moves = ended.map(|it| &it.last).chain(state.moves.get(&dp.key()).map(|it| &**it));
        let mut copies =
            moves.filter(|mv| (mv.kind, mv.partition) == dp.key() && mv.to.addr == *host);
        copies.any(|mv| {
            mv.from.is_empty() || dp.has_host(&mv.from) || restart.nodes.contains(&mv.from)
        })
    };
    let has_others = |restart: &Restart| {
        others().any(|it| restart.nodes.contains(it))
            && others().all(|it| restart.nodes.contains(it) || is_later_copy(it, restart))
    };
    let restarts = state.scrubber().overdue.restarts(dp.partition_id);
    restarts.filter(|it| it.is_observed).any(has_others)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::DataPartition;
    use crate::model::own::overdue::{RANGES_MAX, RESTARTS_MAX, Restart, SCRUBS_MAX};
    use crate::world::{World, data_addr};
    use rangemap::RangeSet;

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
        let (mut world, dp) = partition();
        let mut overdue = Overdue { covered: 100, ..Overdue::default() };
        let mut oldest = |overdue: &Overdue| {
            world.put(crate::model::Scrub { overdue: overdue.clone(), ..Default::default() });
            oldest_scrub_secs(&world.state, 600)
        };
        overdue.add_skipped(dp.partition_id, false, 500);
        overdue.covered = 500;
        assert_eq!(oldest(&overdue), 500);
        overdue.settle(&overdue.candidates(), &overdue.clone());
        assert_eq!(oldest(&overdue), 100);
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
    fn the_scrub_of_a_forked_replica_reads_old_extents_too() {
        let (_, _, mut dp) = crate::world::World::with_data_partition(3);
        let nodes = dp.hosts.iter().cloned().collect();
        let restart =
            Restart { nodes, is_observed: true, at_risk_since: Some(9), ..Restart::default() };
        let mut overdue = Overdue::default();
        overdue.add_restart(restart, dp.partition_id, 10);
        assert!(!overdue.due(&dp).unwrap().deep);
        let hosts = vec![dp.hosts[0].clone()];
        dp.stale = Some(Box::new(crate::model::Stale { hosts, ..Default::default() }));
        assert!(!overdue.due(&dp).unwrap().deep, "it only lags");
        dp.stale.as_mut().unwrap().may_be_forked = true;
        assert!(overdue.due(&dp).unwrap().deep);
    }
}
