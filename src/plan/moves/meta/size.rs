//! The memory that a meta replica takes, and whether a node has room for it.

use crate::cluster::Cluster;
use crate::ids::PartitionId;
use crate::model::{MetaPartition, PartitionKind};
use crate::reports::sum;
use crate::wire::reply::ApiError;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// Nodes report only their whole memory, so a replica counts by its share of its host's inodes.
#[derive(Clone, Default)]
pub struct MetaSizes {
    /// The inodes of each node, counted when first needed.
    inodes: RefCell<BTreeMap<String, u64>>,
}

fn inodes_of(cluster: &Cluster<'_>, id: PartitionId, host: &str) -> u64 {
    let replica = cluster.reports.meta_partition(id).and_then(|it| it.replica(host));
    replica.map_or(0, |it| it.contents.inode_count)
}

impl MetaSizes {
    /// Bytes. The smallest estimate of its hosts, because each includes a share of the process itself.
    pub fn of(&self, cluster: &Cluster<'_>, mp: &MetaPartition) -> u64 {
        let share = |host: &String| {
            let report = cluster.meta_node(host);
            let count = || sum(report.partitions.iter().map(|id| inodes_of(cluster, *id, host)));
            let all = *self.inodes.borrow_mut().entry(host.clone()).or_insert_with(count);
            let own = inodes_of(cluster, mp.partition_id, host).min(all);
            (u128::from(report.used) * u128::from(own) / u128::from(all.max(1))) as u64
        };
        mp.hosts.iter().map(share).filter(|it| *it > 0).min().unwrap_or_default()
    }

    /// # Errors
    /// With this replica and those on their way to it, the node would use more than its memory.
    pub fn check_room(
        &self,
        cluster: &Cluster<'_>,
        mp: &MetaPartition,
        to: &str,
    ) -> Result<(), ApiError> {
        let (state, report) = (cluster.state, cluster.meta_node(to));
        let moves = state.moves.values().filter(|mv| mv.kind == PartitionKind::Meta);
        let incoming =
            moves.filter(|mv| mv.unverified() == Some(to) && mv.partition != mp.partition_id);
        let incoming = incoming.filter_map(|mv| state.meta_partitions.get(&mv.partition));
        let free = report.available().saturating_sub(sum(incoming.map(|it| self.of(cluster, it))));
        let needed = self.of(cluster, mp);
        match needed > free && report.heard_at.is_some() {
            true => Err(ApiError::internal(format!(
                "{to} has no room for the replica: it needs about {} MiB, and {} MiB are free after counting incoming replicas",
                needed >> 20,
                free >> 20
            ))),
            false => Ok(()),
        }
    }
}
