//! Partitions that lie in other zones, or in fewer, than a new one of their volume would.

use crate::model::{MediaType, PartitionKey, PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::partition::Partition;
use std::collections::{BTreeMap, BTreeSet};

/// The zones that have nodes, whether these are up or not. Meta nodes have no medium.
pub struct Zones<'a> {
    of_node: BTreeMap<(PartitionKind, &'a str), &'a str>,
    with: BTreeMap<(PartitionKind, MediaType), BTreeSet<&'a str>>,
}

impl<'a> Zones<'a> {
    pub fn of(cluster: &Cluster<'a>) -> Self {
        let mut zones = Self { of_node: BTreeMap::new(), with: BTreeMap::new() };
        for (kind, addr, zone) in cluster.nodes() {
            let node =
                cluster.state.data_node_by_addr(addr).filter(|_| kind == PartitionKind::Data);
            let media = node.map(|it| it.effective_media_type(cluster.rules.legacy_media_type));
            zones.of_node.insert((kind, addr), zone);
            zones.with.entry((kind, media.unwrap_or_default())).or_default().insert(zone);
        }
        zones
    }

    /// Those of a volume. Fault domains follow other rules.
    pub(crate) fn misplaced(&self, cluster: &Cluster<'_>, volume: &Volume) -> Vec<PartitionKey> {
        if volume.is_deleted() || cluster.rules.fault_domain {
            return Vec::new();
        }
        let allowed = |(of, zones): (&(PartitionKind, MediaType), &BTreeSet<&'a str>)| {
            let is_named = |zone: &&str| {
                volume.zone_name.is_empty() || volume.zone_name.split(',').any(|it| it == *zone)
            };
            (*of, zones.iter().copied().filter(is_named).collect::<Vec<_>>())
        };
        let allowed: BTreeMap<_, _> = self.with.iter().map(allowed).collect();
        let (state, legacy) = (cluster.state, cluster.rules.legacy_media_type);
        let data = state
            .data_partitions_of_volume(volume.id)
            .filter(|it| !it.is_discard)
            .filter_map(|it| {
                self.look(
                    cluster,
                    volume,
                    &**it,
                    allowed.get(&(PartitionKind::Data, it.effective_media_type(legacy)))?,
                )
            });
        let meta = state.meta_partitions_of_volume(volume.id).filter_map(|it| {
            self.look(
                cluster,
                volume,
                &**it,
                allowed.get(&(PartitionKind::Meta, MediaType::default()))?,
            )
        });
        data.chain(meta).collect()
    }

    fn look<P: Partition>(
        &self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        partition: &P,
        allowed: &[&str],
    ) -> Option<PartitionKey> {
        let hosts = partition.hosts().iter();
        let mut zones: Vec<&str> =
            hosts.filter_map(|host| self.of_node.get(&(P::KIND, host.as_str())).copied()).collect();
        let replicas = zones.len();
        zones.sort_unstable();
        zones.dedup();
        let most = if cluster.rules.fault_domain_zones == 3 { 3 } else { 2 };
        let wanted = if volume.cross_zone { replicas.min(allowed.len()).min(most) } else { 0 };
        let is_outside = !allowed.is_empty() && zones.iter().any(|zone| !allowed.contains(zone));
        let of = (P::KIND, partition.id());
        ((is_outside || zones.len() < wanted) && !cluster.state.moves.contains_key(&of))
            .then_some(of)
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
