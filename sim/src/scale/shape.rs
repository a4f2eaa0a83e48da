//! The cluster that a scenario begins with: node sets of 18 data nodes, evenly filled, and all duties on.

use super::model::Model;
use crate::world::entropy::Stream;
use cfs_master::ids::{NodeId, NodeSetId, PartitionId, VolumeId};
use cfs_master::limits::{GIB, GROUP_VERSION};
use cfs_master::master::rehearsal::{Disk, Engine, Link, Node, Partition, Snapshot, Speeds, World};
use cfs_master::model::{
    Autopilot, Counter, DataNode, DataPartition, Duty, DutyMode, GroupVersion, MediaType, NodeSet,
    Record, ReplicaDisk, StorageClass, Volume,
};
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::plan::placement::{self, NodeMemory, NodeSelector, Usable};
use cfs_master::state::State;
use std::collections::BTreeMap;
use std::ops::Range;

pub const SET_SIZE: usize = 18;
pub const DISK_BYTES: u64 = 4_096 * GIB;
pub const NODE_BYTES: u64 = DISK_BYTES * Shape::USUAL.disks;
const WALL_SECS: i64 = 1_800_000_000;
const VOLUMES: u64 = 10;
/// A new replica goes to one of so many emptiest nodes of its set.
const CHOICES: usize = 5;

#[derive(Clone, Copy)]
pub struct Shape {
    pub sets: usize,
    pub set_size: usize,
    pub disks: u64,
    /// Each set is a zone, and partitions span them. Otherwise there is one zone.
    pub is_zoned: bool,
    pub fill: f64,
    /// Partitions have from 1 GiB to this.
    pub gib_max: u64,
    /// Partitions that lie in two zones instead of three.
    pub misplaced: u64,
    /// The master's default selector picks the hosts, and does not know their sizes. Otherwise nodes fill evenly.
    pub is_selected: bool,
}

pub fn addr(n: usize) -> String {
    format!("10.0.{}.{}:17310", n / SET_SIZE, n % SET_SIZE)
}

fn pair(record: &impl Record) -> (Vec<u8>, Vec<u8>) {
    (record.key().into_bytes(), record.encode())
}

impl Shape {
    pub const USUAL: Self = Self {
        sets: 3,
        set_size: SET_SIZE,
        disks: 8,
        is_zoned: false,
        fill: 0.6,
        gib_max: 120,
        misplaced: 0,
        is_selected: false,
    };
    pub const ZONED: Self = Self { is_zoned: true, ..Self::USUAL };

    fn node(self) -> Node {
        let disks = (0..self.disks).map(|n| Disk::new(&format!("/{n}"), DISK_BYTES, 0));
        Node { disks: disks.collect(), ..Node::default() }
    }

    fn records(self, n: usize) -> (NodeSet, DataNode) {
        let (set, zone) = (
            NodeSetId(1 + (n / self.set_size) as u64),
            format!("z{}", n / self.set_size * usize::from(self.is_zoned)),
        );
        (
            NodeSet::new(set, self.set_size as u64, &zone),
            DataNode::new(NodeId(1_000 + n as u64), addr(n), &zone, set, MediaType::SSD),
        )
    }

    /// The hosts that the master gives a new partition in this set, shuffled as it does.
    fn select(
        self,
        nodes: &[Node],
        set: usize,
        memory: &mut NodeMemory,
        stream: &mut Stream,
    ) -> Vec<usize> {
        let total = self.disks * DISK_BYTES;
        let candidates = (set * self.set_size..).take(self.set_size).map(|n| placement::Node {
            id: NodeId(n as u64),
            addr: "",
            total,
            used: nodes[n].used(),
            available: total - nodes[n].used(),
            fit: Usable::Yes,
            excluded: false,
        });
        let (candidates, mut random) = (Vec::from_iter(candidates), || stream.below(u64::MAX));
        let chosen =
            placement::select(NodeSelector::default(), &candidates, 3, memory, &mut random);
        let mut hosts = Vec::from_iter(chosen.expect("nodes").into_iter().map(|it| it.0 as usize));
        hosts.sort_by_cached_key(|_| random());
        hosts
    }

    pub fn found(self, seed: u64) -> Model {
        let (mut stream, count) = (Stream::new(seed, &["scale"]), self.sets * self.set_size);
        let records: Vec<_> = (0..count).map(|n| self.records(n)).collect();
        let volume = |n| Volume {
            cross_zone: self.is_zoned,
            zone_name: String::new(),
            ..Volume::new(
                VolumeId(100 + n),
                format!("vol{n}"),
                "owner",
                WALL_SECS,
                StorageClass::REPLICA_SSD,
            )
        };
        let volumes: Vec<Volume> = (0..VOLUMES).map(volume).collect();
        let mut autopilot = Autopilot::default();
        autopilot.settings.set_mode(&Duty::WITH_MODE, DutyMode::On);
        let mut pairs = BTreeMap::from([
            pair(&autopilot),
            pair(&GroupVersion { version: GROUP_VERSION, ..Default::default() }),
        ]);
        pairs.extend(
            records
                .iter()
                .flat_map(|(set, node)| [pair(set), pair(node)])
                .chain(volumes.iter().map(pair)),
        );
        let mut nodes: Vec<Node> = records.iter().map(|_| self.node()).collect();
        let (mut partitions, mut in_sets, mut owed) =
            (BTreeMap::new(), vec![0; self.sets], vec![0; count]);
        let mut memories = vec![NodeMemory::default(); self.sets];
        while (in_sets.iter().sum::<u64>() as f64)
            < self.fill * (count as u64 * self.disks * DISK_BYTES) as f64
        {
            let (id, size) =
                (PartitionId(partitions.len() as u64 + 1), stream.range(GIB, self.gib_max * GIB));
            let emptiest = (0..self.sets).min_by_key(|set| in_sets[*set]).expect("a set");
            let sets = match self.is_zoned {
                true => [0, 1, if id.0 > self.misplaced { 2 } else { 0 }]
                    .map(|n| (id.0 as usize + n) % self.sets),
                false => [emptiest; 3],
            };
            let mut selected = match self.is_selected {
                true => self.select(&nodes, emptiest, &mut memories[emptiest], &mut stream),
                false => Vec::new(),
            };
            let hosts = sets.map(|set| {
                let n = selected.pop().unwrap_or_else(|| {
                    let mut free: Vec<usize> =
                        (set * self.set_size..).take(self.set_size).collect();
                    free.retain(|n| {
                        nodes[*n].replicas.last_key_value().is_none_or(|it| *it.0 != id)
                    });
                    free.sort_by_cached_key(|n| nodes[*n].used());
                    *stream.pick(&free[..CHOICES])
                });
                let disk = (0..self.disks as usize)
                    .min_by_key(|disk| nodes[n].disks[*disk].used)
                    .expect("a disk");
                nodes[n].replicas.insert(id, disk);
                nodes[n].disks[disk].used += size;
                (in_sets[set], owed[n]) = (in_sets[set] + size, owed[n] + 1);
                (n, disk)
            });
            let leader = hosts.into_iter().map(|it| it.0).max_by_key(|n| owed[*n]).expect("a host");
            owed[leader] -= 3;
            partitions.insert(id, Partition { size, leader: addr(leader) });
            let (addrs, peers) =
                hosts.iter().map(|(n, _)| (addr(*n), records[*n].1.peer())).unzip();
            let replicas = hosts
                .iter()
                .map(|(n, disk)| ReplicaDisk::new(addr(*n), &*nodes[*n].disks[*disk].path))
                .collect();
            pairs.extend([pair(&DataPartition {
                replicas,
                ..DataPartition::new(id, stream.pick(&volumes), addrs, peers, MediaType::SSD)
            })]);
        }
        let (state, last) =
            (State::from_pairs(pairs).expect("our own records"), partitions.len() as u64);
        let world = World {
            nodes: (0..).map(addr).zip(nodes).collect(),
            data: partitions,
            ..World::default()
        };
        let rules = Rules { data_partitions_per_node: 10_000, ..Rules::default() };
        let snapshot =
            Snapshot { speeds: Speeds::of(&state, 3), state, rules, wall_secs: WALL_SECS, world };
        let mut model = Model::new(Engine::new(snapshot, seed), stream);
        model.commit(|_, txn| {
            (txn.raise(Counter::DataPartition, last), txn.raise(Counter::Common, 10_000))
        });
        model
    }

    /// These nodes join, empty.
    pub fn join(self, model: &mut Model, nodes: Range<usize>) {
        for n in nodes {
            let (set, node) = self.records(n);
            model.commit(|_, txn| (txn.put(set), txn.put(node)));
            model.world.nodes.insert(addr(n), self.node());
            model.link(&addr(n), Link::Up);
        }
    }
}
