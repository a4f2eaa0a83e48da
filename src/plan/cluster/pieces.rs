//! Results for the data partitions of a large volume, kept in pieces so that a change recomputes only its own.

use crate::ids::{PartitionId, VolumeId};
use crate::limits::{partitions_per_piece, work};
use crate::model::DataPartition;
use crate::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The data partitions of a volume that may have changed.
#[derive(Clone, Debug, Default)]
pub struct Scope {
    pub partitions: BTreeSet<PartitionId>,
    /// All others may have too.
    pub is_all: bool,
}

/// The volume has more than one piece. Nothing is kept for a smaller one.
pub fn is_large(state: &State, volume: VolumeId) -> bool {
    state.data_partition_count_of(volume) > partitions_per_piece()
}

/// By the lowest ID that belongs to each piece.
pub struct Pieces<T>(BTreeMap<PartitionId, T>);

impl<T> Default for Pieces<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T> Pieces<T> {
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.values()
    }

    /// The piece to which this ID belongs.
    pub fn get(&self, id: PartitionId) -> Option<&T> {
        self.0.range(..=id).next_back().map(|(_, it)| it)
    }

    /// Recomputes the pieces in the scope, and splits those that have grown. `make` also gets the last result.
    pub fn refresh(
        &mut self,
        (state, volume): (&State, VolumeId),
        scope: &Scope,
        mut make: impl FnMut(&[&Arc<DataPartition>], Option<T>) -> T,
    ) {
        let start_of = |id: &PartitionId| Some(*self.0.range(..=id).next_back()?.0);
        let starts: BTreeSet<_> = match scope.is_all {
            _ if self.0.is_empty() => [PartitionId(0)].into(),
            true => self.0.keys().copied().collect(),
            false => scope.partitions.iter().filter_map(start_of).collect(),
        };
        for start in starts {
            let last = self.0.remove(&start);
            let end = self.0.range(start..).next().map(|(it, _)| *it);
            let members: Vec<_> = state
                .data_partitions_from(volume, start)
                .take_while(|it| end.is_none_or(|end| it.partition_id < end))
                .inspect(|_| work::touch())
                .collect();
            let mut pieces = members.chunks(partitions_per_piece());
            self.0.insert(start, make(pieces.next().unwrap_or_default(), last));
            self.0.extend(pieces.map(|it| (it[0].partition_id, make(it, None))));
        }
    }
}
