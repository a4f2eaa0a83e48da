//! What `heal` will do about the replicas that are lost now: how long it takes, and what it cannot rebuild.
//! Also when drains end. The rehearsal engine computes both.

use crate::model::PartitionKey;
use crate::waits::Obstacle;
use std::collections::BTreeMap;
use std::ops::Range;

/// In a rehearsal reports arrive at once. Real moves wait for them, however small the replicas are.
const SECS_MIN: u64 = 60;

/// A node's address, and the path of a disk unless the whole node is drained.
pub type Drained = (String, String);

/// The Unix time at which each drain succeeds. `None`: it needs an operator. A truncated forecast omits drains.
pub type DrainEnds = BTreeMap<Drained, Option<i64>>;

#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Forecast {
    /// When each partition has a move, in seconds since the forecast began. Empty if it was truncated.
    pub moves: BTreeMap<PartitionKey, Range<u64>>,
    /// The partitions that are not rebuilt without an operator.
    pub stuck: BTreeMap<PartitionKey, Obstacle>,
}

impl Forecast {
    /// Seconds until the first move of these partitions. `None`: unknown, or none moves.
    pub fn starts_in(&self, partitions: &[PartitionKey]) -> Option<u64> {
        partitions.iter().filter_map(|key| Some(self.moves.get(key)?.start)).min()
    }

    /// Seconds from the first move of these partitions to the end of the last. `None`: unknown, or none moves.
    pub fn takes(&self, partitions: &[PartitionKey]) -> Option<u64> {
        let end = partitions.iter().filter_map(|key| Some(self.moves.get(key)?.end)).max()?;
        Some(SECS_MIN.max(end - self.starts_in(partitions)?))
    }

    /// How many of these partitions each obstacle holds.
    pub fn obstacles(&self, partitions: &[PartitionKey]) -> BTreeMap<Obstacle, usize> {
        let mut counts = BTreeMap::new();
        for obstacle in partitions.iter().filter_map(|key| self.stuck.get(key)) {
            *counts.entry(*obstacle).or_default() += 1;
        }
        counts
    }
}
