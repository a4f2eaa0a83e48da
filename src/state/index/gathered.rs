//! Indexes the data partitions of a whole store at once.
#![allow(clippy::disallowed_types, reason = "the hash has no random part")]

use super::{ById, Counts, Indexes, has_wrong_host_number, source};
use crate::ids::{PartitionId, VolumeId};
use crate::model::{DataPartition, MediaType};
use rustc_hash::FxHashMap;
use std::sync::Arc;

type List = Vec<(PartitionId, Arc<DataPartition>)>;

#[derive(Default)]
pub(crate) struct Gathered {
    by_host: FxHashMap<Arc<str>, List>,
    by_volume: FxHashMap<VolumeId, List>,
    counts: FxHashMap<(VolumeId, MediaType), Counts>,
    by_source: Vec<(Arc<str>, PartitionId)>,
}

impl Gathered {
    /// Each partition must come once.
    pub fn add(&mut self, partition: Arc<DataPartition>) {
        let id = partition.partition_id;
        for host in partition.hosts.iter().map(String::as_str) {
            match self.by_host.get_mut(host) {
                // A record can name a host twice.
                Some(list) if list.last().is_some_and(|it| it.0 == id) => {}
                Some(list) => list.push((id, partition.clone())),
                None => drop(self.by_host.insert(host.into(), vec![(id, partition.clone())])),
            }
        }
        self.by_source.extend(source(&partition).map(|it| (it.into(), id)));
        let counts = self.counts.entry((partition.vol_id, partition.media_type)).or_default();
        counts.all += 1;
        counts.wrong_host_number += usize::from(has_wrong_host_number(&partition));
        self.by_volume.entry(partition.vol_id).or_default().push((id, partition));
    }

    /// `indexes` must have no data partitions.
    pub fn fill(self, indexes: &mut Indexes) {
        fn by_id<K>((key, list): (K, List)) -> (K, ById<DataPartition>) {
            (key, ById::loaded(list.len(), || list.into_iter().collect()))
        }
        indexes.data_partitions_by_host.extend(self.by_host.into_iter().map(by_id));
        indexes.data_partitions_by_volume.extend(self.by_volume.into_iter().map(by_id));
        indexes.counts.extend(self.counts);
        indexes.data_partitions_by_source.extend(self.by_source);
    }
}
