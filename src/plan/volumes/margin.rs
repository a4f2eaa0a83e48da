//! How many nodes, racks and zones may fail before a partition is unavailable, or is lost.

use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, lives};
use crate::cluster::replica_life::Life;
use crate::integrity::copies::is_complete;
use crate::model::{Members, PartitionKind, Volume};
use crate::placement::racks::Rack;
use crate::quorum::Quorum;
use crate::volumes::volume::Facts;
use crate::volumes::writes::takes_new_data;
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
    pub fn min(self, other: Self) -> Self {
        Self { working: self.working.min(other.working), whole: self.whole.min(other.whole) }
    }

    fn of_nodes<P: Partition>(partition: &P, is_copy: impl Fn(&str) -> bool) -> Self {
        let copies = partition.hosts().iter().filter(|host| is_copy(host)).count();
        Self {
            working: quorum(partition, is_copy).spare().unwrap_or(0),
            whole: copies.saturating_sub(1),
        }
    }

    /// This margin of nodes as one of racks or zones. `places` has that of each replica.
    #[must_use]
    pub fn among<T: PartialEq>(self, places: impl Iterator<Item = T>) -> Self {
        let mut counts: Vec<(T, usize)> = Vec::new();
        for place in places {
            match counts.iter_mut().find(|it| it.0 == place) {
                Some((_, replicas)) => *replicas += 1,
                None => counts.push((place, 1)),
            }
        }
        // At worst those with the most replicas fail.
        counts.sort_by_key(|it| Reverse(it.1));
        let within = |room: usize| {
            let lost = counts.iter().scan(0, |lost, it| {
                *lost += it.1;
                Some(*lost)
            });
            lost.take_while(|lost| *lost <= room).count()
        };
        Self { working: within(self.working), whole: within(self.whole) }
    }
}

/// The margin of a volume in the racks or zones that `place` names. Like a node, one that every writable partition
/// needs cannot fail without downtime. The partitions are examined only until the margin `is_final`.
pub fn of_volume<'a, T: PartialEq>(
    cluster: &Cluster<'a>,
    volume: &Volume,
    place: impl Fn(Rack<'a>) -> T,
    is_final: impl Fn(Margin) -> bool,
) -> Margin {
    let (state, facts) = (cluster.state, Facts::of(cluster, volume));
    let (mut least, mut needed) = (Margins::default().zones, None::<Vec<T>>);
    for mp in state.meta_partitions_of_volume(volume.id) {
        least = least.min(of_places(cluster, &**mp, &place));
    }
    for dp in state.data_partitions_of_volume(volume.id).filter(|it| !it.is_discard) {
        if is_final(least) {
            return least;
        }
        least = least.min(of_places(cluster, &**dp, &place));
        if needed.as_ref().is_none_or(|it| !it.is_empty()) && takes_new_data(cluster, dp, &facts) {
            let places = Vec::from_iter(
                dp.hosts.iter().map(|it| place(Rack::of(state, PartitionKind::Data, it))),
            );
            match &mut needed {
                Some(needed) => needed.retain(|it| places.contains(it)),
                None => needed = Some(places),
            }
        }
    }
    Margin {
        working: if needed.is_some_and(|it| !it.is_empty()) { 0 } else { least.working },
        ..least
    }
}

/// A replica that is lost already costs nothing more when its place fails.
pub(crate) fn of_places<'a, P: Partition, T: PartialEq>(
    cluster: &Cluster<'a>,
    partition: &P,
    place: impl Fn(Rack<'a>) -> T,
) -> Margin {
    let is_copy = |(host, life): &(&str, Life)| {
        *life != Life::Dead && is_complete(cluster.state, (P::KIND, partition.id()), host)
    };
    let copies = Vec::from_iter(lives(cluster, partition).filter(is_copy).map(|(host, _)| host));
    let places = copies.iter().map(|host| place(Rack::of(cluster.state, P::KIND, host)));
    Margin::of_nodes(partition, |host| copies.contains(&host)).among(places)
}

impl Margins {
    /// Those of a partition of which these hosts have a complete replica.
    pub fn of<P: Partition>(
        cluster: &Cluster<'_>,
        partition: &P,
        is_copy: impl Fn(&str) -> bool,
    ) -> Self {
        let nodes = Margin::of_nodes(partition, is_copy);
        let zones = partition.hosts().iter().map(|it| Rack::of(cluster.state, P::KIND, it).zone);
        Self { nodes, zones: nodes.among(zones) }
    }

    /// What both survive.
    pub fn min(self, other: Self) -> Self {
        Self { nodes: self.nodes.min(other.nodes), zones: self.zones.min(other.zones) }
    }
}

/// The raft group of a partition while these hosts are up. A recorded peer that is no host votes too, and is down.
pub fn quorum<P: Partition>(partition: &P, is_up: impl Fn(&str) -> bool) -> Quorum {
    let (members, peers) = (partition.members(), partition.peers());
    if peers.len() <= members.voters() {
        return members.quorum(is_up);
    }
    members.quorum_among(members.voters().max(Members::of_peers(peers).voters()), is_up)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{DataPartition, MediaType};
    use crate::world::{World, data_addr, data_report};

    #[test]
    fn a_rack_that_all_writable_partitions_need_cannot_fail_without_downtime() {
        for (racks, spread, margin) in
            [("aab", false, [0, 1]), ("abc", false, [0, 2]), ("abcdef", true, [1, 2])]
        {
            let mut world = World::one_zone(racks.len() as u64);
            world.rack(racks, 1);
            let volume = world.volume(1);
            let mut all = vec![world.data_partition(&volume, 1)];
            if spread {
                let hosts = (4..=6).map(|n| data_addr(1, n)).collect::<Vec<_>>().into();
                all.push(DataPartition { hosts, ..world.data_partition(&volume, 2) });
                world.put(all[1].clone());
            }
            for (dp, host) in all.iter().flat_map(|dp| dp.hosts.iter().map(move |host| (dp, host)))
            {
                world.hear_replicas(host, &[data_report(dp, dp.hosts[0] == *host)]);
            }
            let found = of_volume(&world.view(), &volume, |it| it, |_| false);
            assert_eq!([found.working, found.whole], margin, "{racks}");
        }
    }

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
            let Margins { nodes, zones } = Margins::of(&world.view(), &partition, |host| {
                partition.hosts.iter().take(live).any(|it| it == host)
            });
            [nodes.working, nodes.whole, zones.working, zones.whole]
        };
        assert_eq!(on([(1, 1), (1, 2), (1, 3)], 3), [1, 2, 0, 0]);
        assert_eq!(on([(1, 1), (1, 2), (2, 1)], 3), [1, 2, 0, 1]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 3), [1, 2, 1, 2]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 2), [0, 1, 0, 1]);
        assert_eq!(on([(1, 1), (2, 1), (3, 1)], 0), [0, 0, 0, 0]);
    }
}
