//! Compares what the records, the raft groups and the nodes say of each partition.

use crate::ids::{PartitionId, VolumeId};
use crate::model::{DataPartition, InternedList, Move, PartitionKind, Phase, Volume};
use crate::plan::cluster::partition::{Partition, leader, lives};
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::{Cluster, capability};
use crate::plan::integrity::copies::describe;
use crate::plan::recovery::strays::{self, Stray};
use crate::plan::volumes::findings::{Findings, Found};
use crate::state::State;
use crate::wire::peer::Peer;
use crate::wire::reply::quoted;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An inconsistency.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    pub kind: PartitionKind,
    pub id: PartitionId,
    pub what: String,
}

/// All partitions, and what belongs to none: how many there are, and what does not agree. Of the
/// volumes that were checked it looks only at partitions that were doubtful then.
pub fn of_all(cluster: &Cluster<'_>, checked: &Found) -> (usize, Vec<Mismatch>) {
    let (mut partitions, mut found) = (0, Vec::new());
    for volume in cluster.state.volumes.values() {
        partitions += look_at_volume(cluster, volume, Some(checked), &mut found);
    }
    found.extend(strays(cluster));
    found.extend(damage(cluster, None));
    (partitions, found)
}

/// The same for the partitions of one volume. It looks at each.
pub fn of_volume(cluster: &Cluster<'_>, volume: &Volume) -> (usize, Vec<Mismatch>) {
    let mut found = damage(cluster, Some(volume));
    (look_at_volume(cluster, volume, None, &mut found), found)
}

/// The findings of the scrubber, in all volumes or in one.
fn damage(cluster: &Cluster<'_>, volume: Option<&Volume>) -> Vec<Mismatch> {
    let is_asked = |id: &PartitionId| {
        let dp = cluster.state.data_partitions.get(id);
        dp.is_some_and(|dp| volume.is_none_or(|volume| volume.id == dp.vol_id))
    };
    let asked = cluster.state.damage.iter().filter(|(id, _)| is_asked(id));
    let findings = asked.flat_map(|(id, damage)| damage.findings.iter().map(move |it| (*id, it)));
    let mismatch = |(id, finding)| Mismatch {
        kind: PartitionKind::Data,
        id,
        what: format!("has replicas that differ: {}", describe(finding)),
    };
    let corrupt = &cluster.state.scrubber().corrupt;
    let corrupt = corrupt.iter().filter(|(id, _)| is_asked(id)).map(|(id, it)| Mismatch {
        kind: PartitionKind::Data,
        id,
        what: format!("has corrupt data: {it}"),
    });
    findings.map(mismatch).chain(corrupt).collect()
}

/// Returns how many partitions there are.
fn look_at_volume(
    cluster: &Cluster<'_>,
    volume: &Volume,
    checked: Option<&Found>,
    found: &mut Vec<Mismatch>,
) -> usize {
    let (state, id) = (cluster.state, volume.id);
    let checked = |kind| checked?.get(&(kind, id)).map(|it| &**it);
    let is_kept = |dp: &&Arc<DataPartition>| !dp.is_discard;
    let data = (state.data_partitions_of_volume(id).filter(is_kept), |id: &PartitionId| {
        state.data_partitions.get(id).filter(is_kept)
    });
    let meta =
        (state.meta_partitions_of_volume(id), |id: &PartitionId| state.meta_partitions.get(id));
    look_at(cluster, checked(PartitionKind::Data), data, found)
        + look_at(cluster, checked(PartitionKind::Meta), meta, found)
}

/// The same for partitions of one kind: all of them, or the doubtful ones by their ids.
fn look_at<'a, P: Partition>(
    cluster: &Cluster<'_>,
    checked: Option<&Findings>,
    (all, by_id): (impl Iterator<Item = &'a Arc<P>>, impl Fn(&PartitionId) -> Option<&'a Arc<P>>),
    found: &mut Vec<Mismatch>,
) -> usize {
    match checked {
        Some(last) => {
            let doubtful = last.doubtful.iter().filter_map(by_id);
            doubtful.for_each(|partition| look(cluster, &**partition, found));
            last.checked
        }
        None => all.inspect(|partition| look(cluster, &***partition, found)).count(),
    }
}

/// While such a move is in progress, records and raft group differ on purpose.
fn has_begun(mv: &Move) -> bool {
    mv.phase != Phase::Waiting
}

/// The partitions that are not checked, in all volumes or in one.
pub(crate) fn skipped(state: &State, volume: Option<VolumeId>) -> usize {
    let asked = state.moves.values().filter(|mv| volume.is_none_or(|it| it == mv.volume));
    asked.filter(|mv| has_begun(mv)).count()
}

/// The nodes that are too old to report the raft members of their replicas.
pub(crate) fn without_members(cluster: &Cluster<'_>) -> Vec<String> {
    let old = cluster
        .nodes()
        .filter(|(kind, addr, _)| capability::members(*kind).is_missing(cluster.reports, addr));
    old.map(|(_, addr, _)| addr.to_owned()).collect()
}

fn look<P: Partition>(cluster: &Cluster<'_>, partition: &P, found: &mut Vec<Mismatch>) {
    if cluster.state.moves.get(&(P::KIND, partition.id())).is_some_and(|mv| has_begun(mv)) {
        return;
    }
    let mut say = |what: String| {
        found.push(Mismatch { kind: P::KIND, id: partition.id(), what });
    };
    let (hosts, wanted) = (partition.hosts(), usize::from(partition.replica_num()));
    if hosts.len() != wanted {
        say(format!("has {} replicas instead of {wanted}", hosts.len()));
    }
    let recorded = addrs(partition.peers());
    if !are_same(recorded.clone(), hosts.iter().map(String::as_str)) {
        say(format!(
            "is recorded on {}, with raft members {}",
            hosts.join(", "),
            listed(recorded.clone())
        ));
    }
    for (host, _) in lives(cluster, partition).filter(|(_, life)| *life == Life::Dead) {
        say(format!("has no live replica on {host}"));
    }
    let leader = leader(cluster, partition);
    let told = leader.as_ref().and_then(|leader| partition.replica(cluster.reports, leader));
    let members = told.and_then(|replica| replica.local_peers.list(partition.peers())).map(addrs);
    if let Some(members) = members.filter(|members| !are_same(members.clone(), recorded.clone())) {
        say(format!(
            "is recorded with raft members {}, but its leader reports {}",
            listed(recorded),
            listed(members)
        ));
    }
}

fn addrs(peers: &InternedList<Peer>) -> impl Iterator<Item = &str> + Clone {
    peers.iter().map(|peer| peer.addr.as_str())
}

/// In any order. Most are in the same one.
fn are_same<'a>(
    some: impl Iterator<Item = &'a str> + Clone,
    others: impl Iterator<Item = &'a str> + Clone,
) -> bool {
    some.clone().eq(others.clone()) || BTreeSet::from_iter(some) == BTreeSet::from_iter(others)
}

fn listed<'a>(addrs: impl Iterator<Item = &'a str>) -> String {
    addrs.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(", ")
}

/// Replicas on nodes that belong to no record. They are kept.
fn strays(cluster: &Cluster<'_>) -> Vec<Mismatch> {
    let mismatch = |Stray { of: (kind, id), vol_name, on, .. }| Mismatch {
        kind,
        id,
        what: format!(
            "of volume {} has a replica on {on} that is not in the metadata",
            quoted(vol_name)
        ),
    };
    strays::strays(cluster).map(mismatch).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::volumes::data_partition;
    use crate::plan::world::{World, data_addr, data_heartbeat, data_report};
    use imbl::OrdMap;

    #[test]
    fn what_does_not_agree_is_named() {
        let mut world = World::one_zone(4);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 1);
        world.hear_data_partitions(&[&partition]);
        let look = |world: &World| {
            let mut reports = world.reports.clone();
            let checked = data_partition::check_volume(&world.moment(), &mut reports, &volume);
            let kind = (PartitionKind::Data, volume.id);
            let (partitions, found) = of_all(&world.view(), &OrdMap::unit(kind, checked.into()));
            assert_eq!((partitions, found.clone()), of_all(&world.view(), &Found::new()));
            (partitions, found.into_iter().map(|it| it.what).collect::<Vec<_>>())
        };
        assert_eq!(look(&world), (1, vec![]));

        let mut leader = data_report(&partition, true);
        leader.local_peers = partition.peers.iter().take(2).cloned().collect();
        let mut unknown = data_report(&partition, false);
        unknown.partition_id = PartitionId(9);
        world.pass(1);
        world.hear_data(&data_addr(1, 1), data_heartbeat(1000, 0, &[leader]));
        world.hear_data(&data_addr(1, 3), data_heartbeat(1000, 0, &[]));
        world.hear_data(&data_addr(1, 4), data_heartbeat(1000, 0, &[unknown]));
        let [one, two, three] = [1, 2, 3].map(|node| data_addr(1, node));
        assert_eq!(
            look(&world).1,
            [
                format!("has no live replica on {three}"),
                format!(
                    "is recorded with raft members {one}, {two}, {three}, but its leader reports {one}, {two}"
                ),
                format!(
                    "of volume \"vol1\" has a replica on {} that is not in the metadata",
                    data_addr(1, 4)
                ),
            ]
        );
    }
}
