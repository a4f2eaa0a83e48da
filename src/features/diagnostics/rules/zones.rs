//! Partitions that lie in other zones, or in fewer, than a new one of their volume would.

use crate::model::{InPool, PartitionKey, PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::Partition;
use crate::plan::placement::eligibility::Site;
use crate::plan::placement::{Policy, ZoneMap};
use std::collections::BTreeMap;

/// Where each node stands, and the zones that have nodes.
pub struct Zones<'a> {
    sites: BTreeMap<(PartitionKind, &'a str), Site<'a>>,
    map: ZoneMap<'a>,
}

impl<'a> Zones<'a> {
    pub fn of(cluster: &Cluster<'a>) -> Self {
        let sites = cluster.nodes().filter_map(|(kind, addr, _)| Site::of(cluster, kind, addr));
        Self {
            sites: sites.map(|it| ((it.kind, it.addr), it)).collect(),
            map: ZoneMap::of(cluster),
        }
    }

    /// Those of a volume that are not being moved.
    pub(crate) fn misplaced(&self, cluster: &Cluster<'_>, volume: &Volume) -> Vec<PartitionKey> {
        if volume.is_deleted() {
            return Vec::new();
        }
        let state = cluster.state;
        let data = state.data_partitions_of_volume(volume.id).filter(|it| !it.is_discard);
        let data = data.filter(|it| self.is_misplaced(cluster, volume, &***it));
        let meta = state.meta_partitions_of_volume(volume.id);
        let meta = meta.filter(|it| self.is_misplaced(cluster, volume, &***it));
        let keys = data.map(|it| it.key()).chain(meta.map(|it| it.key()));
        keys.filter(|key| !state.moves.contains_key(key)).collect()
    }

    fn is_misplaced<P: Partition + InPool>(
        &self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        partition: &P,
    ) -> bool {
        let site = |host: &'_ String| self.sites.get(&(P::KIND, host.as_str())).copied();
        let hosts = Vec::from_iter(partition.hosts().iter().filter_map(site));
        let policy = Policy::of(cluster, volume, cluster.pool_of(partition));
        policy.fit(cluster, &self.map, hosts.iter()).zones > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::MediaType;
    use crate::plan::world::World;

    #[test]
    fn a_partition_in_fewer_zones_than_its_volume_asks_for_is_misplaced() {
        let mut world = World::one_zone(3);
        world.zone("other", MediaType::SSD, 2, 3, 3);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 1);
        let misplaced = |zones: &str, cross_zone| {
            let volume = Volume { zone_name: zones.into(), cross_zone, ..volume.clone() };
            Zones::of(&world.view()).misplaced(&world.view(), &volume)
        };
        let it = [(PartitionKind::Data, partition.partition_id)];
        assert_eq!(misplaced("default", false), []);
        assert_eq!(misplaced("other", false), it);
        assert_eq!(misplaced("default,other", true), it);
    }
}
