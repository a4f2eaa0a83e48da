//! The records that follow from what storage nodes hold.
//!
//! Ids, members, inode ranges and disks are as the nodes tell them. Nodes do not know the owner, the
//! capacity and the settings of a volume, nor its users.

use super::census::Census;
use super::groups::{Group, groups};
use crate::ids::{NodeSetId, PartitionId, VolumeId};
use crate::limits::{GIB, INODE_MAX};
use crate::model::cubefs::topology::zone_or_default;
use crate::model::cubefs::volume::usual_count;
use crate::model::{
    ClusterValue, Counter, DataNode, DataPartition, MediaType, MetaNode, MetaPartition, NodeSet,
    PartitionKind, Record, ReplicaDisk, Volume, Zone, key,
};
use crate::offline::restore::Pairs;
use crate::wire::peer::Peer;
use crate::wire::reply::quoted;
use crate::wire::report::{DataPartitionReport, MetaPartitionReport, ReplicaReport};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// What nodes cannot tell.
pub struct Given<'a> {
    pub cluster: &'a str,
    /// Disks of the data nodes.
    pub media: MediaType,
    /// Nodes of each kind in a node set.
    pub node_set_cap: u64,
    /// Owners by volume. A volume without one here belongs to a user of its own name.
    pub owners: &'a BTreeMap<String, String>,
    /// Unix seconds.
    pub now: i64,
}

/// A volume as the nodes know it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    pub owner: String,
    pub data_partitions: usize,
    pub meta_partitions: usize,
    /// Bytes in its data partitions, copies not counted.
    pub bytes: u64,
    /// What is missing, or not certain.
    pub doubts: Vec<String>,
}

/// The records, as in a backup, and the volumes in them by name.
pub struct Rebuilt {
    pub pairs: Pairs,
    pub volumes: BTreeMap<String, Found>,
}

impl Rebuilt {
    /// What a person reads before the records are written.
    pub fn text(&self, census: &Census, media: MediaType) -> String {
        let mut text = format!(
            "{} data nodes and {} meta nodes responded. Data nodes are assumed to have {} disks (legacyDataMediaType).\n",
            census.data.len(),
            census.meta.len(),
            media.text()
        );
        for (_, addr) in &census.silent {
            let _ = writeln!(text, "  {addr} is unreachable");
        }
        for (name, found) in &self.volumes {
            let Found { owner, data_partitions, meta_partitions, bytes, doubts } = found;
            let (name, owner) = (quoted(name), quoted(owner));
            let _ = writeln!(
                text,
                "volume {name}, owner {owner}: {data_partitions} data partitions, {meta_partitions} meta partitions, {bytes} bytes"
            );
            doubts.iter().for_each(|doubt| _ = writeln!(text, "  {doubt}"));
        }
        text
    }
}

type Groups<'a, R> = BTreeMap<PartitionId, Group<'a, R>>;

/// Makes the records.
pub fn records(census: &Census, given: &Given<'_>) -> Rebuilt {
    let data = census.data.iter().flat_map(|(addr, node)| {
        node.partition_reports.iter().map(move |report| (addr.as_str(), report))
    });
    let meta = census.meta.iter().flat_map(|(addr, node)| {
        node.meta_partition_reports.iter().map(move |report| (addr.as_str(), report))
    });
    let (data, meta) = (groups(data), groups(meta));
    let mut made = Making { given, pairs: Pairs::new(), zones: BTreeMap::new(), last_id: 0 };
    made.put(&ClusterValue::new(given.cluster, given.now));
    made.add_nodes(census, members(&data), members(&meta));
    let names: BTreeSet<&str> = data
        .values()
        .map(|it| it.best.volume())
        .chain(meta.values().map(|it| it.best.volume()))
        .collect();
    let volumes =
        names.into_iter().map(|name| (name.to_owned(), made.add_volume(name, &data, &meta)));
    let volumes = volumes.collect();
    let last = |id: Option<&PartitionId>| id.map_or(0, |id| id.0);
    let counters = [
        (Counter::DataPartition, last(data.keys().next_back())),
        (Counter::MetaPartition, last(meta.keys().next_back())),
        (Counter::Common, made.last_id),
    ];
    let mut pairs = made.pairs;
    pairs.extend(counters.map(|(counter, last)| (counter.key().into(), last.to_string().into())));
    pairs.insert(key::APPLIED.into(), b"1".to_vec());
    Rebuilt { pairs, volumes }
}

/// All members of some groups, by address.
fn members<R: ReplicaReport>(groups: &Groups<'_, R>) -> BTreeMap<String, Peer> {
    let members = groups.values().flat_map(|group| group.best.members());
    members.map(|peer| (peer.addr.clone(), peer.clone())).collect()
}

/// Records under construction.
struct Making<'a> {
    given: &'a Given<'a>,
    pairs: Pairs,
    /// Zones of the data nodes.
    zones: BTreeMap<String, String>,
    last_id: u64,
}

impl Making<'_> {
    fn put(&mut self, record: &impl Record) {
        self.pairs.insert(record.key().into_bytes(), record.encode());
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Nodes keep the ids that raft groups know. A node that is silent gets the zone of another one
    /// until it reports.
    fn add_nodes(
        &mut self,
        census: &Census,
        data: BTreeMap<String, Peer>,
        meta: BTreeMap<String, Peer>,
    ) {
        let ids = data.values().chain(meta.values()).map(|peer| peer.id.0);
        // Nodes that no group has named may have the next ids.
        self.last_id = ids.max().unwrap_or_default() + crate::limits::IDS_LEFT_OUT_AGAIN;
        let said = census.data.values().map(|node| &node.zone_name);
        let fallback = said.chain(census.meta.values().map(|node| &node.zone_name)).next();
        let fallback = fallback.cloned().unwrap_or_default();
        let zone = |said: Option<&String>| zone_or_default(said.unwrap_or(&fallback)).to_owned();
        let data = data.into_values().map(|peer| {
            let zone = zone(census.data.get(&peer.addr).map(|node| &node.zone_name));
            (PartitionKind::Data, peer, zone)
        });
        let meta = meta.into_values().map(|peer| {
            let zone = zone(census.meta.get(&peer.addr).map(|node| &node.zone_name));
            (PartitionKind::Meta, peer, zone)
        });
        let mut sets: BTreeMap<String, Vec<NodeSetId>> = BTreeMap::new();
        let mut placed: BTreeMap<(PartitionKind, String), u64> = BTreeMap::new();
        for (kind, peer, zone) in data.chain(meta) {
            let place = placed.entry((kind, zone.clone())).or_default();
            let set = (*place / self.given.node_set_cap) as usize;
            *place += 1;
            let sets = sets.entry(zone.clone()).or_default();
            if sets.is_empty() {
                self.put(&Zone::new(&zone, self.given.media));
            }
            if sets.len() == set {
                let id = NodeSetId(self.next_id());
                self.put(&NodeSet::new(id, self.given.node_set_cap, &zone));
                sets.push(id);
            }
            self.add_node(kind, peer, zone, sets[set]);
        }
    }

    fn add_node(&mut self, kind: PartitionKind, peer: Peer, zone: String, set: NodeSetId) {
        let Peer { id, addr, raft_heartbeat: heartbeat_port, raft_replica: replica_port, .. } =
            peer;
        match kind {
            PartitionKind::Data => {
                let node = DataNode::new(id, &addr, &zone, set, self.given.media);
                self.put(&DataNode { heartbeat_port, replica_port, ..node });
                self.zones.insert(addr, zone);
            }
            PartitionKind::Meta => {
                let node = MetaNode::new(id, &addr, &zone, set);
                self.put(&MetaNode { heartbeat_port, replica_port, ..node });
            }
        }
    }

    fn add_volume(
        &mut self,
        name: &str,
        data: &Groups<'_, DataPartitionReport>,
        meta: &Groups<'_, MetaPartitionReport>,
    ) -> Found {
        let data: Vec<_> = data.values().filter(|group| group.best.vol_name == name).collect();
        let meta: Vec<_> = meta.values().filter(|group| group.best.vol_name == name).collect();
        let owner = self.given.owners.get(name).map_or(name, String::as_str);
        let class = self.given.media.storage_class();
        let mut volume = Volume::new(VolumeId(self.next_id()), name, owner, self.given.now, class);
        let replicas = |counts: Vec<usize>| usual_count(counts).unwrap_or(3);
        volume.dp_replica_num = replicas(data.iter().map(|it| it.best.members().len()).collect());
        volume.replica_num = replicas(meta.iter().map(|it| it.best.members().len()).collect());
        volume.capacity = data.iter().map(|it| it.best.total).sum::<u64>().div_ceil(GIB).max(1);
        let hosts = data.iter().flat_map(|group| group.best.members());
        let zones: BTreeSet<&str> =
            hosts.filter_map(|peer| self.zones.get(&peer.addr)).map(String::as_str).collect();
        volume.cross_zone = zones.len() > 1;
        volume.zone_name = zones.into_iter().collect::<Vec<_>>().join(",");
        self.put(&volume);
        data.iter().for_each(|group| self.add_data_partition(&volume, group));
        let gaps = gaps(meta.iter().map(|group| (group.best.start, group.best.end)).collect());
        // A gap in the records would pass for cleaned partitions. The adoption adds the later ones once
        // it has found what lies between.
        let last = end_before_gap(&gaps);
        let joined = meta.iter().filter(|group| group.best.start <= last);
        joined.for_each(|group| self.add_meta_partition(&volume, group));
        let of_data = data.iter().filter_map(|group| {
            Some(format!("data partition {} {}", group.best.id(), group.doubt()?))
        });
        let of_meta = meta.iter().filter_map(|group| {
            Some(format!("meta partition {} {}", group.best.id(), group.doubt()?))
        });
        let of_gaps =
            gaps.iter().map(|(from, to)| format!("no meta partition covers inodes {from} to {to}"));
        Found {
            owner: owner.to_owned(),
            data_partitions: data.len(),
            meta_partitions: meta.len(),
            bytes: data.iter().map(|group| group.best.used).sum(),
            doubts: of_data.chain(of_meta).chain(of_gaps).collect(),
        }
    }

    fn add_data_partition(&mut self, volume: &Volume, group: &Group<'_, DataPartitionReport>) {
        let mut peers = group.best.members().to_vec();
        // One more was being moved, and may be incomplete: the adoption takes it back.
        peers.truncate(volume.dp_replica_num.into());
        let mut hosts: Vec<String> = peers.iter().map(|peer| peer.addr.clone()).collect();
        // Clients write to the first host, and it repairs the others.
        hosts.sort_by_key(|addr| Reverse(group.replicas.get(addr.as_str()).map(|it| it.used)));
        let disk = |addr: &String| {
            let report = group.replicas.get(addr.as_str())?;
            Some(ReplicaDisk::new(addr, &report.disk_path))
        };
        let replicas = hosts.iter().filter_map(disk).collect();
        let new = DataPartition::new(group.best.id(), volume, hosts, peers, self.given.media);
        self.put(&DataPartition { replicas, ..new });
    }

    fn add_meta_partition(&mut self, volume: &Volume, group: &Group<'_, MetaPartitionReport>) {
        let MetaPartitionReport { partition_id, start, end, .. } = *group.best;
        let peers = group.best.members().to_vec();
        let hosts = peers.iter().map(|peer| peer.addr.clone()).collect();
        self.put(&MetaPartition::new(partition_id, start, end, volume, hosts, peers));
    }
}

/// The last inode of the ranges that join the lowest one.
fn end_before_gap(gaps: &[(u64, u64)]) -> u64 {
    gaps.iter().find_map(|(from, _)| from.checked_sub(1)).unwrap_or(INODE_MAX)
}

/// Inodes that no meta partition of a volume has.
fn gaps(mut ranges: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    ranges.sort_unstable();
    ranges.push((INODE_MAX + 1, INODE_MAX + 1));
    let mut next = 0;
    let mut gaps = Vec::new();
    for (start, end) in ranges {
        if start > next {
            gaps.push((next, start - 1));
        }
        next = end.saturating_add(1).max(next);
    }
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;
    use crate::state::{State, invariants};
    use crate::wire::report::{DataNodeHeartbeatResponse, MetaNodeHeartbeatResponse};

    #[test]
    fn ranges_beyond_a_gap_are_left_to_the_adoption() {
        let end = |ranges| end_before_gap(&gaps(ranges));
        assert_eq!(end(vec![(21, INODE_MAX), (0, 10), (11, 20)]), INODE_MAX);
        assert_eq!(end(vec![(0, 10), (21, 30), (31, INODE_MAX)]), 10);
        assert_eq!(end(vec![(5, 10), (21, INODE_MAX)]), 10);
        assert_eq!(end(vec![(0, INODE_MAX), (11, 20)]), INODE_MAX);
    }

    fn peer(id: u64) -> Peer {
        Peer { id: NodeId(id), addr: format!("n{id}:1"), ..Peer::default() }
    }

    /// Three data nodes and three meta nodes. Data partition 7 of "vol" has lost its leader, and the
    /// first inodes of "old" are on no node that answers.
    fn census() -> Census {
        let mut census = Census::default();
        for id in 1..=3 {
            let report = |pid: u64, vol: &str, leads| DataPartitionReport {
                vol_name: vol.into(),
                partition_id: PartitionId(pid),
                total: 120 * GIB,
                used: id,
                disk_path: "/disk1".into(),
                is_leader: leads && id == 2,
                local_peers: vec![peer(1), peer(2), peer(3)].into(),
                ..DataPartitionReport::default()
            };
            let node = DataNodeHeartbeatResponse {
                zone_name: "z1".into(),
                partition_reports: vec![report(5, "vol", true), report(7, "vol", false)].into(),
                ..DataNodeHeartbeatResponse::default()
            };
            census.data.insert(peer(id).addr, node);
            let report = |pid: u64, vol: &str, start| MetaPartitionReport {
                vol_name: vol.into(),
                partition_id: PartitionId(pid),
                start,
                end: INODE_MAX,
                is_leader: id == 3,
                local_peers: vec![peer(11), peer(12), peer(13)].into(),
                ..MetaPartitionReport::default()
            };
            let node = MetaNodeHeartbeatResponse {
                meta_partition_reports: vec![report(1, "vol", 0), report(2, "old", 100)].into(),
                ..MetaNodeHeartbeatResponse::default()
            };
            census.meta.insert(peer(id + 10).addr, node);
        }
        census
    }

    #[test]
    fn a_master_can_go_on_with_what_the_nodes_hold() {
        let owners = BTreeMap::from([("vol".to_owned(), "ann".to_owned())]);
        let given =
            Given { cluster: "c", media: MediaType::SSD, node_set_cap: 2, owners: &owners, now: 9 };
        let Rebuilt { pairs, volumes } = records(&census(), &given);
        let [vol, old] = [&volumes["vol"], &volumes["old"]];
        assert_eq!((vol.owner.as_str(), vol.data_partitions, vol.bytes), ("ann", 2, 5));
        assert_eq!(vol.doubts, ["data partition 7 has no raft leader: 3 of 3 replicas responded"]);
        assert_eq!(old.doubts, ["no meta partition covers inodes 0 to 99"]);

        let state = State::from_pairs(pairs).expect("records of our own");
        let partition = &state.data_partitions[&PartitionId(5)];
        assert_eq!(partition.hosts, ["n3:1", "n2:1", "n1:1"]);
        assert_eq!(partition.disk_on("n1:1"), Some("/disk1"));
        assert_eq!(state.data_node_by_addr("n2:1").unwrap().id, NodeId(2));
        assert_eq!(state.volume_by_name("vol").unwrap().capacity, 240);
        // Two nodes of a kind fit into a node set.
        assert_eq!((state.node_sets.len(), state.zones.len()), (4, 2));
        let odd = invariants::ALWAYS.iter().filter_map(|holds| holds(&state).err());
        let odd: Vec<String> = odd.map(|violation| violation.what).collect();
        assert!(odd.len() == 1 && odd[0].contains("of volume old"), "{odd:?}");
    }
}
