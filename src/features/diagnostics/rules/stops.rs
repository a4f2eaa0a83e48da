//! May these nodes stop? Not if a partition would lack a majority of its replicas then. And which volumes
//! would take no appends, which need all hosts of a partition?

use super::writable::takers;
use crate::ids::{PartitionId, VolumeId};
use crate::model::{InternedList, Members, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, life, lives};
use crate::plan::cluster::records::was_restored;
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::reports::NodeKey;
use crate::plan::integrity::copies::is_complete;
use crate::plan::recovery::unrecorded::unrecorded;
use crate::plan::volumes::margin::quorum;
use std::collections::{BTreeMap, BTreeSet};

/// How many further nodes are named that could stop too.
const OTHERS_MAX: usize = 10;
/// No more are looked for after so many partitions.
const LOOKED_AT_MAX: usize = 1_500;

/// A partition that would have no majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    pub kind: PartitionKind,
    pub id: PartitionId,
    pub volume: VolumeId,
    /// The nodes in question that have a replica.
    pub on: Vec<String>,
    /// Live replicas that would be left, and how many there should be.
    pub left: usize,
    pub replicas: usize,
}

impl Blocked {
    /// One of two data replicas stays. It serves reads, and clients retry their overwrites for ten minutes.
    pub(crate) fn only_stalls(&self, cluster: &Cluster<'_>) -> bool {
        (self.kind, self.replicas, self.left) == (PartitionKind::Data, 2, 1)
            && cluster.state.data_partitions.get(&self.id).is_some_and(|it| it.hosts.len() == 2)
            && cluster.state.volumes.get(&self.volume).is_some_and(|it| it.follower_read)
    }
}

/// Looks at what `stopping` nodes hold. Also returns the number of these partitions.
pub fn blocked(cluster: &Cluster<'_>, stopping: &[&str]) -> (usize, Vec<Blocked>) {
    blocked_without(cluster, stopping, stopping)
}

/// The same when all nodes in `gone` are down: those that stop, and those that have just failed.
pub(crate) fn blocked_without(
    cluster: &Cluster<'_>,
    stopping: &[&str],
    gone: &[&str],
) -> (usize, Vec<Blocked>) {
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for addr in stopping {
        for partition in cluster.state.data_partitions_on(addr).filter(|it| !it.is_discard) {
            if seen.insert((PartitionKind::Data, partition.partition_id)) {
                found.extend(look(cluster, &**partition, partition.vol_id, stopping, gone));
            }
        }
        for partition in cluster.state.meta_partitions_on(addr) {
            if seen.insert((PartitionKind::Meta, partition.partition_id)) {
                found.extend(look(cluster, &**partition, partition.vol_id, stopping, gone));
            }
        }
    }
    (seen.len(), found)
}

fn look<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    volume: VolumeId,
    stopping: &[&str],
    gone: &[&str],
) -> Option<Blocked> {
    let left = left(cluster, partition, gone);
    let goes = |host: &&String| stopping.contains(&host.as_str());
    // Also where the replicas in question seem to be down: they may be back, and are needed.
    (!quorum(partition, |host| left.contains(&host)).holds()).then(|| Blocked {
        kind: P::KIND,
        id: partition.id(),
        volume,
        on: partition.hosts().iter().filter(goes).cloned().collect(),
        left: left.len(),
        replicas: partition.replica_num().into(),
    })
}

/// Hosts whose replicas live on when these nodes stop.
fn left<'a, P: Partition>(
    cluster: &Cluster<'_>,
    partition: &'a P,
    stopping: &[&str],
) -> Vec<&'a str> {
    let counts = |host: &str| {
        is_complete(cluster.state, (P::KIND, partition.id()), host)
            || mutant!("ok-to-stop counts an unverified replica")
    };
    let is_suspect = |host: &str| cluster.reports.probed.suspect(partition.key(), host).is_some();
    let stays = |host: &str| counts(host) && !stopping.contains(&host) && !is_suspect(host);
    let is_live = |life| life == Life::Live || mutant!("a node may stop although another is down");
    let left = lives(cluster, partition).filter(|(host, life)| stays(host) && is_live(*life));
    left.map(|(host, _)| host).collect()
}

/// Whether the records cannot tell what these nodes are needed for: they come from a backup, or a
/// partition that they lack would lose its majority.
pub(crate) fn is_in_doubt(cluster: &Cluster<'_>, stopping: &[&str], gone: &[&str]) -> bool {
    let mut holders: BTreeMap<_, (usize, Vec<&str>)> = BTreeMap::new();
    for replica in unrecorded(cluster) {
        let (members, on) = holders.entry(replica.of).or_default();
        *members = Members::of_peers(replica.members).voters().max(*members);
        on.push(replica.on);
    }
    let loses_majority = |(members, on): &(usize, Vec<&str>)| {
        let holders = Members::of_voters(on.iter().copied());
        on.iter().any(|addr| stopping.contains(addr))
            && holders.quorum_among(*members, |_| true).holds()
            && !holders.quorum_among(*members, |addr| !gone.contains(&addr)).holds()
    };
    cluster.state.restored.is_some()
        || (was_restored(cluster.state) && holders.values().any(loses_majority))
}

/// Each volume on the `stopping` nodes that is meant to take writes, with the hosts of a data partition
/// that would still take them without the nodes in `gone`.
pub fn writable<'a>(
    cluster: &Cluster<'a>,
    stopping: &[&str],
    gone: &[&str],
) -> Vec<(&'a str, Option<&'a InternedList<String>>)> {
    takers(cluster, stopping, gone)
        .into_iter()
        .map(|it| (it.volume.name.as_str(), it.partition().map(|it| &it.hosts)))
        .collect()
}

/// The nodes on whose word the quorums rest.
pub(crate) fn witnesses(cluster: &Cluster<'_>, stopping: &[&str]) -> BTreeSet<NodeKey> {
    let state = cluster.state;
    let data = stopping.iter().flat_map(|addr| state.data_partitions_on(addr)).map(|it| &it.hosts);
    let meta = stopping.iter().flat_map(|addr| state.meta_partitions_on(addr)).map(|it| &it.hosts);
    let data = data.flat_map(|hosts| hosts.iter()).map(|host| (PartitionKind::Data, host));
    let meta = meta.flat_map(|hosts| hosts.iter()).map(|host| (PartitionKind::Meta, host));
    let all: BTreeSet<_> = data.chain(meta).collect();
    all.into_iter().map(|(kind, host)| (kind, host.clone())).collect()
}

/// The node reports, and each of its replicas works.
pub(crate) fn has_loaded(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    fn works<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
        life(cluster, partition, addr) == Life::Live
            || cluster.state.moves.contains_key(&(P::KIND, partition.id()))
    }
    let state = cluster.state;
    cluster.reports.liveness(kind, addr, cluster.now).is_active()
        && match kind {
            PartitionKind::Data => state
                .data_partitions_on(addr)
                .all(|it| it.is_discard || works(cluster, &**it, addr)),
            PartitionKind::Meta => {
                state.meta_partitions_on(addr).all(|it| works(cluster, &**it, addr))
            }
        }
}

/// Nodes that could stop together with these and each other, those of the same zones first.
pub fn others(cluster: &Cluster<'_>, stopping: &[&str]) -> Vec<String> {
    let mut nodes: Vec<(&str, &str)> =
        cluster.nodes().map(|(_, addr, zone)| (zone, addr)).collect();
    let zones: BTreeSet<&str> =
        nodes.iter().filter(|(_, addr)| stopping.contains(addr)).map(|(zone, _)| *zone).collect();
    nodes.retain(|(_, addr)| !stopping.contains(addr));
    nodes.sort_by_key(|(zone, addr)| (!zones.contains(zone), *zone, *addr));
    let mut together = stopping.to_vec();
    let mut needed = BTreeSet::new();
    for addr in stopping {
        needed.extend(needed_without(cluster, addr, &together).unwrap_or_default());
    }
    let mut looked_at = 0;
    for (_, addr) in nodes {
        if together.len() == stopping.len() + OTHERS_MAX || looked_at >= LOOKED_AT_MAX {
            break;
        }
        if needed.contains(addr) {
            continue;
        }
        looked_at += cluster.state.data_partition_count_on(addr);
        together.push(addr);
        match needed_without(cluster, addr, &together) {
            Some(more) => needed.extend(more),
            None => drop(together.pop()),
        }
    }
    together[stopping.len()..].iter().map(|addr| (*addr).to_owned()).collect()
}

/// Nodes that no partition of this one can spare when all of these stop. `None`: one lacks a majority
/// then.
fn needed_without<'a>(
    cluster: &Cluster<'a>,
    addr: &str,
    stopping: &[&str],
) -> Option<BTreeSet<&'a str>> {
    let mut needed = BTreeSet::new();
    for partition in cluster.state.data_partitions_on(addr).filter(|it| !it.is_discard) {
        needed.extend(spares_none(cluster, &**partition, stopping)?);
    }
    for partition in cluster.state.meta_partitions_on(addr) {
        needed.extend(spares_none(cluster, &**partition, stopping)?);
    }
    Some(needed)
}

/// The hosts that are left, where they are just a majority.
fn spares_none<'a, P: Partition>(
    cluster: &Cluster<'_>,
    partition: &'a P,
    stopping: &[&str],
) -> Option<Vec<&'a str>> {
    let left = left(cluster, partition, stopping);
    let spare = quorum(partition, |host| left.contains(&host)).spare()?;
    Some(if spare == 0 { left } else { Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::DataPartition;
    use crate::plan::world::{World, data_addr, data_heartbeat, data_report};

    const NODES: u64 = 6;

    /// Partition 1 lies on the first three nodes, partition 2 on the last three.
    fn world() -> (World, [DataPartition; 2]) {
        let mut world = World::one_zone(NODES);
        let volume = world.volume(1);
        let partitions = [(1, [1, 2, 3]), (2, [4, 5, 6])].map(|(id, nodes)| {
            let mut partition = world.data_partition(&volume, id);
            partition.hosts = nodes.iter().map(|node| data_addr(1, *node)).collect();
            let peer = |addr: &String| world.state.peer(PartitionKind::Data, addr);
            partition.peers = partition.hosts.iter().filter_map(peer).collect();
            world.put(partition.clone());
            partition
        });
        hear(&mut world, &partitions, 0);
        (world, partitions)
    }

    /// All data nodes report what they hold, but for one.
    fn hear(world: &mut World, partitions: &[DataPartition], silent: u64) {
        for node in (1..=NODES).filter(|node| *node != silent) {
            let addr = data_addr(1, node);
            let here = partitions.iter().filter(|p| p.has_host(&addr));
            let reports: Vec<_> = here.map(|p| data_report(p, p.hosts[0] == addr)).collect();
            world.hear_data(&addr, data_heartbeat(1000, 0, &reports));
        }
    }

    fn look_at(world: &World, nodes: &[u64]) -> (usize, Vec<Blocked>) {
        let addrs: Vec<String> = nodes.iter().map(|node| data_addr(1, *node)).collect();
        blocked(&world.view(), &addrs.iter().map(String::as_str).collect::<Vec<_>>())
    }

    #[test]
    fn nodes_may_stop_while_each_partition_keeps_a_majority() {
        let (world, _) = world();
        assert_eq!(look_at(&world, &[1]), (1, vec![]));
        assert_eq!(look_at(&world, &[1, 4]), (2, vec![]));
        let (partitions, found) = look_at(&world, &[1, 2]);
        assert_eq!((partitions, found.len()), (1, 1));
        assert_eq!((found[0].id, found[0].left, found[0].on.len()), (PartitionId(1), 1, 2));
    }

    #[test]
    fn a_silent_replica_counts_as_gone() {
        let (mut world, partitions) = world();
        world.pass(20);
        hear(&mut world, &partitions, 3);
        assert_eq!(look_at(&world, &[1]).1.len(), 1);
        assert_eq!(look_at(&world, &[3]).1, [], "it is down already, and the others suffice");
        assert_eq!(look_at(&world, &[4]).1, []);
    }

    #[test]
    fn others_are_named_that_could_stop_too() {
        let (world, _) = world();
        let others = others(&world.view(), &[&data_addr(1, 1)]);
        let could = |node| others.contains(&data_addr(1, node));
        assert_eq!([2, 3, 4, 5, 6].map(could), [false, false, true, false, false]);
    }

    #[test]
    fn a_discarded_partition_blocks_nothing() {
        let (mut world, [first, _]) = world();
        world.put(DataPartition { is_discard: true, ..first });
        assert_eq!(look_at(&world, &[1, 2]), (0, vec![]));
    }
}
