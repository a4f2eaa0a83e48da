//! What clients lose, by the replicas that really work.

use crate::ids::VolumeId;
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::plan::volumes::writes::is_open;
use crate::view::units::count;
use crate::wire::reply::abridged;
use std::collections::{BTreeMap, BTreeSet};

const NAMED_MAX: usize = 5;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    NoReplica,
    NoQuorum,
    Reduced,
}

#[derive(Default)]
pub(super) struct Impact {
    partitions: BTreeMap<PartitionKey, Harm>,
    counts: BTreeMap<(Harm, PartitionKind), BTreeMap<VolumeId, usize>>,
}

impl Impact {
    pub fn set(&mut self, key: PartitionKey, volume: VolumeId, harm: Option<Harm>) {
        if let Some(old) = self.partitions.remove(&key) {
            let volumes = self.counts.entry((old, key.0)).or_default();
            let left = volumes.remove(&volume).filter(|it| *it > 1);
            volumes.extend(left.map(|it| (volume, it - 1)));
            self.counts.retain(|_, it| !it.is_empty());
        }
        if let Some(harm) = harm {
            self.partitions.insert(key, harm);
            *self.counts.entry((harm, key.0)).or_default().entry(volume).or_default() += 1;
        }
    }

    /// Partitions that lack a replica.
    pub fn short(&self) -> usize {
        self.partitions.len()
    }

    pub fn keys(&self) -> impl Iterator<Item = PartitionKey> + '_ {
        self.partitions.keys().copied()
    }

    pub fn kinds(&self) -> Vec<(Harm, PartitionKind)> {
        self.counts.keys().copied().collect()
    }

    pub fn is_unavailable(&self) -> bool {
        self.counts.keys().any(|it| it.0 != Harm::Reduced)
    }

    pub fn lines(&self, cluster: &Cluster<'_>) -> Vec<String> {
        let state = cluster.state;
        let names = |ids: BTreeSet<&VolumeId>| {
            abridged(
                ids.into_iter()
                    .filter_map(|id| Some(&state.volumes.get(id)?.name))
                    .collect::<Vec<_>>(),
                NAMED_MAX,
            )
        };
        let (mut lines, mut closed) = (Vec::new(), BTreeSet::<&VolumeId>::new());
        for ((harm, kind), volumes) in &self.counts {
            let what = match (harm, kind) {
                (Harm::NoReplica, _) => "NOT READABLE, no replica is up",
                (Harm::NoQuorum, PartitionKind::Meta) => "NOT READABLE OR WRITABLE, no quorum",
                (Harm::NoQuorum, PartitionKind::Data) => {
                    "NOT WRITABLE, no quorum (follower reads work)"
                }
                (Harm::Reduced, _) => "reduced redundancy",
            };
            let partitions = count(volumes.values().sum(), &format!("{} partition", kind.word()));
            lines.push(format!("{what}: {partitions} of {}", names(volumes.keys().collect())));
            closed.extend(volumes.keys().filter(|_| *kind == PartitionKind::Data));
        }
        let is_whole = |id| !self.partitions.contains_key(&(PartitionKind::Data, id));
        closed.retain(|id| {
            !state
                .data_partitions_of_volume(**id)
                .rev()
                .any(|it| is_whole(it.partition_id) && is_open(cluster, it))
        });
        if !closed.is_empty() {
            let volumes = names(closed);
            lines.push(format!(
                "no appends until a data partition is rebuilt or created: {volumes}"
            ));
        }
        lines.extend(lines.is_empty().then(|| "all partitions have all their replicas".to_owned()));
        lines
    }
}
