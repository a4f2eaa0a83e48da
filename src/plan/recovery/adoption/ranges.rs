//! The inode ranges of a volume's meta partitions. A wrong range could give an inode twice.

use super::volumes::{Held, root};
use super::{Group, Step};
use crate::ids::{PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::{MetaPartition, PartitionKind};
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// First and last inode by partition.
pub type Ranges = BTreeMap<PartitionId, (u64, u64)>;

/// How the ranges fit each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    Whole,
    /// Some meta partition has not been reported.
    Gap,
    Overlap,
}

/// The recorded ranges, corrected by what raft leaders report. `force`: partitions that do not report
/// are given up.
pub fn of(state: &State, volume: VolumeId, held: &Held<'_>, force: bool) -> (Ranges, Fit) {
    let recorded = state.meta_partitions_of_volume(volume);
    let mut ranges: Ranges = recorded.map(|mp| (mp.partition_id, (mp.start, mp.end))).collect();
    // Empty partitions may have been cleaned away.
    let known_gaps: BTreeSet<(u64, u64)> = borders(&ranges).collect();
    // Older ones belong to an earlier volume of that name.
    let first = root(held).map(|(of, _)| of.1).unwrap_or_default();
    let led = held
        .iter()
        .filter(|(of, seen)| of.0 == PartitionKind::Meta && of.1 >= first && seen.has_leader);
    let led = Ranges::from_iter(led.map(|(of, seen)| (of.1, seen.group.range)));
    ranges.extend(&led);
    // The masters were lost in the midst of a split: the old partition has not been told its end.
    // An earlier forced adoption may also have ended it beyond a partition that was missing.
    let starts: Vec<(PartitionId, u64)> = ranges.iter().map(|(id, range)| (*id, range.0)).collect();
    for (id, range) in &mut ranges {
        if !force && (range.1 != INODE_MAX || !led.contains_key(id)) {
            continue;
        }
        let later = starts.iter().filter(|(other, start)| other > id && *start > range.0);
        let next = later.map(|(_, start)| *start).min();
        // A node refuses an end below the inodes that it has issued.
        let seen = held.iter().filter(|(of, _)| *of == (PartitionKind::Meta, *id));
        let highest = seen.flat_map(|(_, seen)| seen.on.values()).max();
        if let Some(next) = next.filter(|next| highest < Some(next)) {
            range.1 = range.1.min(next - 1);
        }
    }
    let is_bounded =
        ranges.values().any(|it| it.0 == 0) && ranges.values().any(|it| it.1 == INODE_MAX);
    let is_gap =
        |border: (u64, u64)| border.0.saturating_add(1) < border.1 && !known_gaps.contains(&border);
    let fit = if borders(&ranges).any(|(end, start)| start <= end) {
        Fit::Overlap
    } else if !is_bounded || borders(&ranges).any(is_gap) {
        Fit::Gap
    } else {
        Fit::Whole
    };
    (ranges, fit)
}

/// The partitions whose records must get a lower end.
pub fn shortened<'a>(
    state: &'a State,
    ranges: &'a Ranges,
) -> impl Iterator<Item = &'a Arc<MetaPartition>> {
    ranges
        .iter()
        .filter_map(|(id, range)| state.meta_partitions.get(id).filter(|it| range.1 < it.end))
}

/// Ends the recorded partitions that have no leader where their successors begin. One that came back with an open
/// range would issue its successor's inodes.
pub fn of_abandoned(state: &State, held: &Held<'_>, ranges: &Ranges) -> Vec<Step> {
    let change = |record: &Arc<MetaPartition>| {
        let of = (PartitionKind::Meta, record.partition_id);
        let is_led = held.iter().any(|(other, seen)| *other == of && seen.has_leader);
        let group = Group {
            members: record.peers.to_vec(),
            vol_name: record.vol_name.clone(),
            range: ranges[&of.1],
        };
        (!is_led).then_some(Step::Change { of, group })
    };
    shortened(state, ranges).filter_map(change).collect()
}

/// The end of each range with the start of the next.
fn borders(ranges: &Ranges) -> impl Iterator<Item = (u64, u64)> + use<> {
    let mut sorted: Vec<(u64, u64)> = ranges.values().copied().collect();
    sorted.sort_unstable();
    (1..sorted.len()).map(move |at| (sorted[at - 1].1, sorted[at].0))
}
