//! How many nodes and zones may fail before a partition stands still, or is lost.

use super::cluster::Cluster;
use super::partition::Partition;
use crate::model::PartitionKind;
use crate::quorum::Quorum;
use std::cmp::Reverse;

/// So many may fail at the same time, whichever they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Margin {
    /// And every partition still has a majority of its replicas.
    pub working: usize,
    /// And every partition still has a replica.
    pub whole: usize,
}

/// The margins of one partition, or the least of many.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Margins {
    pub nodes: Margin,
    pub zones: Margin,
}

impl Default for Margins {
    /// Without a partition nothing is lost.
    fn default() -> Self {
        let any = Margin { working: usize::MAX, whole: usize::MAX };
        Self { nodes: any, zones: any }
    }
}

impl Margin {
    fn min(self, other: Self) -> Self {
        Self { working: self.working.min(other.working), whole: self.whole.min(other.whole) }
    }
}

impl Margins {
    /// Those of a partition of which so many replicas live.
    pub fn of<P: Partition>(cluster: &Cluster<'_>, partition: &P, live: usize) -> Self {
        let nodes = Margin {
            working: quorum(partition, live).spare().unwrap_or(0),
            whole: live.saturating_sub(1),
        };
        let mut zones: Vec<(&str, usize)> = Vec::with_capacity(partition.hosts().len());
        for host in partition.hosts() {
            let zone = zone_of(cluster, P::KIND, host);
            match zones.iter_mut().find(|(known, _)| *known == zone) {
                Some((_, replicas)) => *replicas += 1,
                None => zones.push((zone, 1)),
            }
        }
        // At worst the zones with the most replicas fail.
        zones.sort_by_key(|(_, replicas)| Reverse(*replicas));
        let zones_within = |room: usize| {
            let mut lost = 0;
            let fits = |(_, replicas): &&(&str, usize)| {
                lost += replicas;
                lost <= room
            };
            zones.iter().take_while(fits).count()
        };
        let zones =
            Margin { working: zones_within(nodes.working), whole: zones_within(nodes.whole) };
        Self { nodes, zones }
    }

    /// What both survive.
    pub fn min(self, other: Self) -> Self {
        Self { nodes: self.nodes.min(other.nodes), zones: self.zones.min(other.zones) }
    }
}

/// Replicas without which the raft group of a partition stands still.
pub fn majority<P: Partition>(partition: &P) -> usize {
    Quorum::size(members(partition))
}

/// The raft group of a partition of which so many replicas are up.
pub fn quorum<P: Partition>(partition: &P, up: usize) -> Quorum {
    Quorum::new(up, members(partition))
}

fn members<P: Partition>(partition: &P) -> usize {
    partition.peers().len().max(partition.hosts().len())
}

fn zone_of<'a>(cluster: &Cluster<'a>, kind: PartitionKind, host: &str) -> &'a str {
    let state = cluster.state;
    let zone = match kind {
        PartitionKind::Data => state.data_node_by_addr(host).map(|node| node.effective_zone_name()),
        PartitionKind::Meta => state.meta_node_by_addr(host).map(|node| node.effective_zone_name()),
    };
    zone.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::MediaType;
    use crate::world::{data_addr, World};

    #[test]
    fn a_partition_survives_what_leaves_it_a_majority_or_a_replica() {
        let mut world = World::new();
        world.zone("a", MediaType::SSD, 1, 3, 0);
        world.zone("b", MediaType::SSD, 2, 3, 0);
        world.zone("c", MediaType::SSD, 3, 3, 0);
        let volume = world.volume(1);
        let mut partition = world.data_partition(&volume, 1);
        let mut on = |hosts: [(u64, u64); 3], live| {
            partition.hosts = hosts.map(|(set, node)| data_addr(set, node)).to_vec().into();
            partition.peers.truncate(3);
            let Margins { nodes, zones } = Margins::of(&world.view(), &partition, live);
            [nodes.working, nodes.whole, zones.working, zones.whole]
        };
        assert_eq!(on([(1, 1), (1, 2), (1, 3)], 3), [1, 2, 0, 0]);
        assert_eq!(on([(1, 1), (1, 2), (2, 1)], 3), [1, 2, 0, 1]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 3), [1, 2, 1, 2]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 2), [0, 1, 0, 1]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 0), [0, 0, 0, 0]);
    }
}
