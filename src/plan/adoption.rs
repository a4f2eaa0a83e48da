//! What records from a backup lack: the members and inode ranges that raft groups have got since,
//! and partitions and nodes that are new. The leaders of the raft groups tell it.

use super::cluster::Cluster;
use super::liveness::Liveness;
use super::partition::{leader, live_hosts, Partition};
use super::strays::{strays, Stray};
use crate::ids::{NodeId, PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::{MetaPartition, PartitionKey, PartitionKind, Volume};
use crate::state::State;
use crate::wire::peer::Peer;
use std::collections::{BTreeMap, BTreeSet};

/// What the leader of a raft group reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group {
    pub members: Vec<Peer>,
    pub vol_name: String,
    /// First and last inode of a meta partition.
    pub range: (u64, u64),
}

/// A change that brings the records closer to what the nodes hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A member of raft groups has no record.
    Node { kind: PartitionKind, node: Peer },
    /// A partition has other members, or another range, than in its record.
    Change { of: PartitionKey, group: Group },
    /// A partition of a known volume has no record.
    New { of: PartitionKey, volume: VolumeId, group: Group },
}

/// What is to be done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    pub steps: Vec<Step>,
    /// What is not known yet, and may need further steps.
    pub open: Vec<Open>,
    /// Partitions of each volume that has no record: they are kept, and nothing else is done.
    pub unknown: BTreeMap<String, usize>,
    /// Partitions whose leader does not report, each with a node that can lead instead: the leader may
    /// lie on a node without a record.
    pub to_lead: Vec<(PartitionKey, String)>,
    /// The leader is new: nodes that have not reported may be well.
    pub is_early: bool,
}

/// Something that the nodes have not told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Open {
    /// These nodes have not reported.
    Nodes(Vec<String>),
    /// No raft leader of these partitions reports.
    Leaderless(Vec<PartitionKey>),
    /// The inode ranges of this volume's meta partitions do not join.
    Ranges(String),
}

/// The raft groups whose leaders report.
pub fn groups(cluster: &Cluster<'_>) -> BTreeMap<PartitionKey, Group> {
    let mut groups = BTreeMap::new();
    for dp in cluster.state.data_partitions.values().filter(|dp| !dp.is_discard) {
        if let Some((members, _)) = led(cluster, &**dp) {
            let group = Group { members, vol_name: dp.vol_name.to_string(), range: (0, 0) };
            groups.insert((PartitionKind::Data, dp.partition_id), group);
        }
    }
    for mp in cluster.state.meta_partitions.values() {
        if let Some((members, holds)) = led(cluster, &**mp) {
            let range = (holds.start, holds.end);
            let group = Group { members, vol_name: mp.vol_name.clone(), range };
            groups.insert((PartitionKind::Meta, mp.partition_id), group);
        }
    }
    // Leaders on nodes that the record of their partition does not name.
    let lives = |stray: &Stray<'_>| {
        cluster.reports.liveness(stray.of.0, stray.on, cluster.now) == Liveness::Active
    };
    for stray in strays(cluster).filter(|stray| stray.is_leader && lives(stray)) {
        if !stray.members.is_empty() && !cluster.state.tombstones.contains_key(&stray.of) {
            groups.entry(stray.of).or_insert_with(|| Group {
                members: stray.members.to_vec(),
                vol_name: stray.vol_name.into(),
                range: stray.range,
            });
        }
    }
    groups
}

/// The members that the leader of a recorded partition reports, and what it holds.
fn led<'a, P: Partition>(
    cluster: &Cluster<'a>,
    partition: &P,
) -> Option<(Vec<Peer>, &'a P::Contents)> {
    let leader = leader(cluster, partition)?;
    let replica = partition.replica(cluster.reports, &leader)?;
    let members = replica.local_peers.list(partition.peers())?;
    Some((members.to_vec(), &replica.contents))
}

/// The id by which raft groups know a node that has no record.
pub fn former_id(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Option<NodeId> {
    let groups = groups(cluster).into_iter().filter(|((of, _), _)| *of == kind);
    let mut members = groups.flat_map(|(_, group)| group.members);
    members.find(|member| member.addr == addr).map(|member| member.id)
}

/// Compares the records with what the nodes report.
pub fn plan(cluster: &Cluster<'_>) -> Plan {
    let (state, groups) = (cluster.state, groups(cluster));
    let is_early = cluster.reports.presumes(cluster.now);
    let mut plan = Plan {
        open: unheard(cluster, &groups),
        to_lead: if is_early { Vec::new() } else { unled(cluster, &groups) },
        is_early,
        ..Plan::default()
    };
    let mut new = BTreeSet::new();
    for ((kind, _), group) in &groups {
        for node in group.members.iter().filter(|node| state.peer(*kind, &node.addr).is_none()) {
            if new.insert((*kind, &node.addr)) {
                plan.steps.push(Step::Node { kind: *kind, node: node.clone() });
            }
        }
    }
    let torn = torn_volumes(state, &groups);
    for (of, group) in &groups {
        let (of, group) = (*of, group.clone());
        // A wrong range could give an inode twice.
        let is_torn = of.0 == PartitionKind::Meta && torn.contains(&group.vol_name);
        match (is_recorded(state, of, &group), state.volume_by_name(&group.vol_name)) {
            (Some(true), _) => {}
            _ if is_torn => {}
            (Some(false), _) => plan.steps.push(Step::Change { of, group }),
            (None, Some(volume)) => plan.steps.push(Step::New { of, volume: volume.id, group }),
            (None, None) => *plan.unknown.entry(group.vol_name).or_default() += 1,
        }
    }
    plan.open.extend(torn.into_iter().map(Open::Ranges));
    plan
}

/// Whether the record of a partition says what its raft group says; `None` without a record.
fn is_recorded(state: &State, (kind, id): PartitionKey, group: &Group) -> Option<bool> {
    fn has<P: Partition>(partition: &P, group: &Group) -> bool {
        let set = |peers: &[Peer]| -> BTreeSet<(NodeId, String)> {
            peers.iter().map(|peer| (peer.id, peer.addr.clone())).collect()
        };
        let hosts =
            partition.hosts().iter().all(|host| group.members.iter().any(|m| m.addr == *host));
        set(&partition.peers().to_vec()) == set(&group.members)
            && hosts
            && partition.hosts().len() == group.members.len()
    }
    match kind {
        PartitionKind::Data => state.data_partitions.get(&id).map(|dp| has(&**dp, group)),
        PartitionKind::Meta => {
            let same_range = |mp: &MetaPartition| (mp.start, mp.end) == group.range;
            state.meta_partitions.get(&id).map(|mp| has(&**mp, group) && same_range(mp))
        }
    }
}

/// Nodes that have not reported, and partitions without a leader that does.
fn unheard(cluster: &Cluster<'_>, groups: &BTreeMap<PartitionKey, Group>) -> Vec<Open> {
    let state = cluster.state;
    let nodes = cluster.nodes().filter(|(kind, addr, _)| {
        cluster.reports.liveness(*kind, addr, cluster.now) != Liveness::Active
    });
    let nodes: Vec<String> = nodes.map(|(_, addr, _)| addr.to_owned()).collect();
    let is_there = |id: VolumeId| state.volumes.get(&id).is_some_and(|it| !it.is_deleted());
    let data = state.data_partitions.values().filter(|dp| !dp.is_discard && is_there(dp.vol_id));
    let meta = state.meta_partitions.values().filter(|mp| is_there(mp.vol_id));
    let leaderless: Vec<PartitionKey> = data
        .map(|dp| (PartitionKind::Data, dp.partition_id))
        .chain(meta.map(|mp| (PartitionKind::Meta, mp.partition_id)))
        .filter(|of| !groups.contains_key(of))
        .collect();
    let nodes = (!nodes.is_empty()).then_some(Open::Nodes(nodes));
    let leaderless = (!leaderless.is_empty()).then_some(Open::Leaderless(leaderless));
    nodes.into_iter().chain(leaderless).collect()
}

/// Partitions that are reported, but not by a leader, each with a node that reports it.
fn unled(
    cluster: &Cluster<'_>,
    groups: &BTreeMap<PartitionKey, Group>,
) -> Vec<(PartitionKey, String)> {
    let mut told: BTreeMap<PartitionKey, &str> = BTreeMap::new();
    for dp in cluster.state.data_partitions.values() {
        let host = live_hosts(cluster, &**dp).into_iter().next();
        told.extend(host.map(|host| ((PartitionKind::Data, dp.partition_id), host)));
    }
    for mp in cluster.state.meta_partitions.values() {
        let host = live_hosts(cluster, &**mp).into_iter().next();
        told.extend(host.map(|host| ((PartitionKind::Meta, mp.partition_id), host)));
    }
    for stray in strays(cluster) {
        told.entry(stray.of).or_insert(stray.on);
    }
    let is_unled =
        |of: &PartitionKey| !groups.contains_key(of) && !cluster.state.tombstones.contains_key(of);
    told.into_iter().filter(|(of, _)| is_unled(of)).map(|(of, on)| (of, on.to_owned())).collect()
}

/// Volumes whose inode ranges would not join: some meta partition has not been told of.
fn torn_volumes(state: &State, groups: &BTreeMap<PartitionKey, Group>) -> BTreeSet<String> {
    let mut told: BTreeMap<&str, BTreeMap<PartitionId, (u64, u64)>> = BTreeMap::new();
    for ((kind, id), group) in groups {
        if *kind == PartitionKind::Meta {
            told.entry(&group.vol_name).or_default().insert(*id, group.range);
        }
    }
    let is_torn = |volume: &Volume| {
        let recorded = state.meta_partitions_of_volume(volume.id);
        let mut ranges: BTreeMap<PartitionId, (u64, u64)> =
            recorded.map(|mp| (mp.partition_id, (mp.start, mp.end))).collect();
        ranges.extend(told.get(volume.name.as_str()).into_iter().flatten());
        let mut ranges: Vec<(u64, u64)> = ranges.into_values().collect();
        ranges.sort_unstable();
        let begins = ranges.first().is_some_and(|first| first.0 == 0);
        let ends = ranges.last().is_some_and(|last| last.1 == INODE_MAX);
        let joins = ranges.windows(2).all(|two| two[0].1.checked_add(1) == Some(two[1].0));
        !(begins && joins && ends)
    };
    let there = state.volumes.values().filter(|volume| !volume.is_deleted());
    there.filter(|volume| is_torn(volume)).map(|volume| volume.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::DataPartition;
    use crate::plan::world::{
        data_addr, data_heartbeat, data_report, meta_addr, meta_heartbeat, meta_report, World,
    };
    use crate::wire::report::{DataPartitionReport, MetaPartitionReport};

    /// A cluster with one volume that was restored. Its data partition 1 has moved from node 3 to
    /// node 4 since, its meta partition 1 was split at inode 99, and data partition 9 is new.
    fn world() -> World {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        let mut dp = world.data_partition(&volume, 1);
        let mut mp = world.meta_partition(&volume, 1, 0, INODE_MAX);
        let peer =
            |world: &World, i| world.state.data_node_by_addr(&data_addr(1, i)).unwrap().peer();
        dp.peers = vec![peer(&world, 1), peer(&world, 2), peer(&world, 4)].into();
        let other = DataPartition { partition_id: PartitionId(9), ..dp.clone() };
        for (i, leads) in [(1, false), (2, false), (3, false), (4, true)] {
            let mut reports: Vec<DataPartitionReport> = Vec::new();
            if i != 3 {
                reports = vec![data_report(&dp, leads), data_report(&other, leads)];
            }
            world.hear_data(&data_addr(1, i), data_heartbeat(1000, 0, &reports));
        }
        mp.end = 99;
        let next = MetaPartition {
            partition_id: PartitionId(2),
            start: 100,
            end: INODE_MAX,
            ..mp.clone()
        };
        for i in 1..=3 {
            let reports: Vec<MetaPartitionReport> =
                vec![meta_report(&mp, i == 1, 50), meta_report(&next, i == 2, 150)];
            world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &reports));
        }
        world
    }

    fn addrs(group: &Group) -> Vec<&str> {
        group.members.iter().map(|member| member.addr.as_str()).collect()
    }

    #[test]
    fn members_ranges_and_partitions_that_came_later_are_found() {
        let world = world();
        let plan = plan(&world.view());
        assert_eq!((plan.open.len(), plan.unknown.len()), (0, 0), "{plan:?}");
        let found: Vec<(PartitionKey, bool, (u64, u64))> = plan
            .steps
            .iter()
            .map(|step| match step {
                Step::Change { of, group } => (*of, false, group.range),
                Step::New { of, group, .. } => (*of, true, group.range),
                Step::Node { .. } => panic!("every node is known"),
            })
            .collect();
        let (data, meta) = (PartitionKind::Data, PartitionKind::Meta);
        assert_eq!(
            found,
            [
                ((data, PartitionId(1)), false, (0, 0)),
                ((data, PartitionId(9)), true, (0, 0)),
                ((meta, PartitionId(1)), false, (0, 99)),
                ((meta, PartitionId(2)), true, (100, INODE_MAX)),
            ]
        );
        let groups = groups(&world.view());
        assert_eq!(
            addrs(&groups[&(data, PartitionId(1))]),
            [data_addr(1, 1), data_addr(1, 2), data_addr(1, 4)]
        );
    }

    #[test]
    fn a_node_without_a_record_keeps_the_id_that_raft_groups_know() {
        let mut world = world();
        let node = world.state.data_node_by_addr(&data_addr(1, 2)).unwrap().clone();
        world.delete(&*node);
        let plan = plan(&world.view());
        assert_eq!(plan.steps[0], Step::Node { kind: PartitionKind::Data, node: node.peer() },);
        let id = former_id(&world.view(), PartitionKind::Data, &node.addr);
        assert_eq!(id, Some(node.id));
    }

    #[test]
    fn a_range_is_not_taken_before_the_next_one_is_known() {
        let mut world = world();
        // The meta node that leads the new partition is silent.
        world.pass(30);
        let plan = plan(&world.view());
        assert!(matches!(plan.open[0], Open::Nodes(_)) && plan.steps.is_empty(), "{plan:?}");

        let volume = world.state.volume_by_name("vol8").unwrap().clone();
        let mut world = World::one_zone(4);
        world.put((*volume).clone());
        let mut mp = world.meta_partition(&volume, 1, 0, INODE_MAX);
        mp.end = 99;
        for i in 1..=3 {
            let report = meta_report(&mp, i == 1, 50);
            world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &[report]));
        }
        let plan = super::plan(&world.view());
        assert_eq!((plan.open, plan.steps), (vec![Open::Ranges("vol8".into())], vec![]));
    }
}
