//! Which partitions cannot go on without the lost nodes, and what is left of them.

use crate::ids::{PartitionId, VolumeId};
use crate::model::{DataPartition, PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::plan::life::Life;
use crate::plan::margin::majority;
use crate::plan::moves::allowed::lacks_replica;
use crate::plan::partition::{life, Partition};
use crate::state::State;
use std::collections::BTreeMap;

/// A partition without a majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    pub of: PartitionKey,
    pub volume: VolumeId,
    /// Its hosts among the lost nodes.
    pub lost: Vec<String>,
    /// Those with a live replica.
    pub left: Vec<String>,
}

/// The partitions that have no majority without these nodes.
pub fn broken(cluster: &Cluster<'_>, lost: &[String]) -> Vec<Broken> {
    let mut found = BTreeMap::new();
    for addr in lost {
        for partition in cluster.state.data_partitions_on(addr).filter(|it| !it.is_discard) {
            found.insert(
                (PartitionKind::Data, partition.partition_id),
                look(cluster, &**partition, partition.vol_id, lost),
            );
        }
        for partition in cluster.state.meta_partitions_on(addr) {
            found.insert(
                (PartitionKind::Meta, partition.partition_id),
                look(cluster, &**partition, partition.vol_id, lost),
            );
        }
    }
    found.into_values().flatten().collect()
}

fn look<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    volume: VolumeId,
    lost: &[String],
) -> Option<Broken> {
    let (lost, stay): (Vec<&String>, Vec<&String>) =
        partition.hosts().iter().partition(|host| lost.contains(host));
    if stay.len() >= majority(partition) {
        return None;
    }
    let lives = |host: &&&String| life(cluster, partition, host) == Life::Live;
    Some(Broken {
        of: (P::KIND, partition.id()),
        volume,
        lost: lost.into_iter().cloned().collect(),
        left: stay.iter().filter(lives).map(|host| (*host).clone()).collect(),
    })
}

/// Data partitions that have fewer hosts than their volumes want.
pub fn incomplete(state: &State) -> Vec<PartitionId> {
    let is_incomplete = |dp: &DataPartition| {
        let volume = state.volumes.get(&dp.vol_id).filter(|volume| !volume.is_deleted());
        !dp.is_discard && volume.is_some_and(|volume| lacks_replica(dp, volume.dp_replica_num))
    };
    let all = state.data_partitions.values().filter(|dp| is_incomplete(dp));
    all.map(|dp| dp.partition_id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{data_heartbeat, data_report, World};

    #[test]
    fn a_partition_is_broken_when_most_of_its_hosts_are_lost() {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        let mut dp = world.data_partition(&volume, 1);
        for (i, host) in dp.hosts.iter().enumerate() {
            world.hear_data(host, data_heartbeat(1000, 0, &[data_report(&dp, i == 0)]));
        }
        let hosts = dp.hosts.to_vec();
        assert_eq!(broken(&world.view(), &hosts[..1]), []);
        let found = broken(&world.view(), &hosts[1..]);
        assert_eq!((&found[0].lost[..], &found[0].left[..]), (&hosts[1..], &hosts[..1]));
        assert_eq!(broken(&world.view(), &hosts)[0].left.len(), 0);
        assert_eq!(incomplete(&world.state), []);

        dp.hosts.truncate(1);
        dp.replicas.truncate(1);
        world.put(dp);
        assert_eq!(incomplete(&world.state), [PartitionId(1)]);
    }
}
