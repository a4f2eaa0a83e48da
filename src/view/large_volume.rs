//! The data partitions of a large volume as clients read them. Only pieces with a change are rendered again.

use super::client::{data_partition_view, without_partitions};
use super::data_partition::DataPartitionsView;
use crate::go;
use crate::model::{DataPartition, MediaType, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::pieces::{Pieces, Scope};
use crate::plan::volumes::steering::Detour;
use crate::plan::volumes::volume::Facts;
use crate::wire::spliced::Piece;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

#[derive(Default)]
pub(crate) struct LargeView {
    pieces: Pieces<Rendered>,
    /// What every entry depends on.
    basis: (Facts, Vec<MediaType>),
}

struct Rendered {
    /// Of each entry.
    hashes: Vec<u64>,
    text: Arc<Piece>,
}

impl LargeView {
    /// Updates the [`Self::items`], and returns the rest of the view.
    pub fn refresh(
        &mut self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        mut scope: Scope,
    ) -> DataPartitionsView {
        let facts = Facts::of(cluster, volume);
        let detour = Detour::of(cluster, volume, &facts);
        let basis = (facts.clone(), detour.media().to_vec());
        scope.is_all |= self.basis != basis;
        self.basis = basis;
        let entry = |dp: &Arc<DataPartition>| {
            let view = data_partition_view(cluster, dp, &facts, &detour)?;
            Some(go::json::to_vec(&view).expect("it has no floats"))
        };
        scope.partitions.retain(|id| {
            let both =
                cluster.state.data_partitions.get(id).and_then(entry).zip(self.pieces.get(*id));
            both.is_none_or(|(entry, piece)| !piece.hashes.contains(&xxh3_64(&entry)))
        });
        self.pieces.refresh((cluster.state, volume.id), &scope, |members, last| {
            let entries = Vec::from_iter(members.iter().copied().filter_map(entry));
            let hashes = Vec::from_iter(entries.iter().map(|it| xxh3_64(it)));
            let unchanged = last.filter(|it| it.hashes == hashes);
            unchanged.unwrap_or_else(|| Rendered { hashes, text: Piece::new(entries.join(&b',')) })
        });
        without_partitions(cluster, volume, &facts)
    }

    pub fn items(&self) -> Vec<Arc<Piece>> {
        self.pieces.iter().map(|it| it.text.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{World, random};
    use crate::view::client::data_partitions;
    use crate::wire::spliced::Prepared;

    #[test]
    fn the_view_equals_a_new_one_and_keeps_its_unchanged_pieces() {
        let (mut world, mut random) = (World::one_zone(3), random(7));
        let (volume, mut view) = (world.volume(1), LargeView::default());
        world.data_partitions(&volume, 1_000);
        for round in 0..15 {
            let dp = world.data_partition(&volume, random() % 2_200);
            let scope = Scope { partitions: [dp.partition_id].into(), is_all: round % 7 == 6 };
            match round % 3 {
                0 => world.delete(&dp),
                1 => world.put(DataPartition { is_recover: true, ..dp }),
                _ => {}
            }
            let before = view.items();
            let frame = go::json::to_vec(&view.refresh(&world.view(), &volume, scope)).unwrap();
            let text = Prepared::filled(&frame, &[("DataPartitions", &view.items())]).whole().plain;
            assert!(text == go::json::to_vec(&data_partitions(&world.view(), &volume)).unwrap());
            let replaced = before
                .iter()
                .filter(|old| !view.items().into_iter().any(|it| Arc::ptr_eq(old, &it)));
            assert!(replaced.count() <= 1);
        }
    }
}
