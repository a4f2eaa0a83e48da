//! Partitions that lie in other zones, or in fewer, than a new one of their volume would.

use crate::model::{MediaType, PartitionKey, PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::placement::{ZoneMap, ZoneRule};
use crate::plan::volumes::partition::Partition;
use std::collections::BTreeMap;

/// The zone of each node, and the zones that have nodes.
pub struct Zones<'a> {
    of_node: BTreeMap<(PartitionKind, &'a str), &'a str>,
    map: ZoneMap<'a>,
}

impl<'a> Zones<'a> {
    pub fn of(cluster: &Cluster<'a>) -> Self {
        let of_node = cluster.nodes().map(|(kind, addr, zone)| ((kind, addr), zone)).collect();
        Self { of_node, map: ZoneMap::of(cluster) }
    }

    /// Those of a volume that are not being moved.
    pub(crate) fn misplaced(&self, cluster: &Cluster<'_>, volume: &Volume) -> Vec<PartitionKey> {
        if volume.is_deleted() {
            return Vec::new();
        }
        let (state, legacy) = (cluster.state, cluster.rules.legacy_media_type);
        let rule = |kind, media| self.map.rule(cluster, volume, (kind, media));
        let data = state.data_partitions_of_volume(volume.id).filter(|it| !it.is_discard);
        let data = data.filter_map(|it| {
            self.look(&**it, &rule(PartitionKind::Data, it.effective_media_type(legacy)))
        });
        let of_meta = rule(PartitionKind::Meta, MediaType::UNSPECIFIED);
        let meta =
            state.meta_partitions_of_volume(volume.id).filter_map(|it| self.look(&**it, &of_meta));
        data.chain(meta).filter(|key| !state.moves.contains_key(key)).collect()
    }

    fn look<P: Partition>(&self, partition: &P, rule: &ZoneRule<'_>) -> Option<PartitionKey> {
        let hosts = partition.hosts().iter();
        let zones: Vec<&str> =
            hosts.filter_map(|host| self.of_node.get(&(P::KIND, host.as_str())).copied()).collect();
        (rule.violations(zones.iter().copied()) > 0).then_some((P::KIND, partition.id()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
