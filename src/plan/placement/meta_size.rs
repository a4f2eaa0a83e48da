//! The memory that a meta replica takes, and whether a node has room for it.

use crate::cluster::Cluster;
use crate::cluster::reports::sum;
use crate::ids::PartitionId;
use crate::model::{MetaPartition, PartitionKind};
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Move, Phase, Task};
    use crate::wire::report::MetaPartitionReport;
    use crate::world::{World, meta_addr, meta_heartbeat, meta_report};

    #[test]
    fn a_node_has_no_room_for_what_other_moves_are_bringing() {
        let (mut world, to) = (World::one_zone(4), meta_addr(1, 4));
        let volume = world.volume(1);
        let both = [1, 2].map(|id| world.meta_partition(&volume, id, id * 100, id * 100 + 99));
        let reports = both
            .each_ref()
            .map(|it| MetaPartitionReport { inode_cnt: 5, ..meta_report(it, false, 0) });
        for host in &both[0].hosts {
            world.hear_meta(host, meta_heartbeat(64, 40, &reports));
        }
        world.hear_meta(&to, meta_heartbeat(64, 30, &[]));
        let has_room = |world: &World| {
            both.each_ref()
                .map(|it| MetaSizes::default().check_room(&world.view(), it, &to).is_ok())
        };
        assert_eq!(has_room(&world), [true, true], "20 of 34 GiB");
        world.put(Move {
            kind: PartitionKind::Meta,
            partition: both[0].partition_id,
            task: Task::Relay,
            phase: Phase::Repairing,
            to: world.state.peer(PartitionKind::Meta, &to).unwrap(),
            ..Move::default()
        });
        assert_eq!(has_room(&world), [true, false]);
    }
}
