//! The inode ranges of a volume's meta partitions. A wrong range could give an inode twice.

use super::volumes::{root, Held};
use crate::ids::{PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::PartitionKind;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};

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
    let highest: BTreeMap<PartitionId, u64> =
        led.clone().map(|(of, seen)| (of.1, seen.fill.0)).collect();
    ranges.extend(led.map(|(of, seen)| (of.1, seen.group.range)));
    // The masters were lost in the midst of a split: the old partition has not been told its end.
    let starts: Vec<(PartitionId, u64)> = ranges.iter().map(|(id, range)| (*id, range.0)).collect();
    for (id, range) in ranges.iter_mut().filter(|(_, range)| range.1 == INODE_MAX) {
        let later = starts.iter().filter(|(other, start)| other > id && *start > range.0);
        let next = later.map(|(_, start)| *start).min();
        if let Some(next) = next.filter(|next| highest.get(id).map_or(force, |it| it < next)) {
            range.1 = next - 1;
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

/// The end of each range with the start of the next.
fn borders(ranges: &Ranges) -> impl Iterator<Item = (u64, u64)> {
    let mut sorted: Vec<(u64, u64)> = ranges.values().copied().collect();
    sorted.sort_unstable();
    (1..sorted.len()).map(move |at| (sorted[at - 1].1, sorted[at].0))
}
