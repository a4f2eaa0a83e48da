//! What the nodes of a rehearsal have.

use crate::ids::PartitionId;
use crate::model::{PartitionKey, PartitionKind, PartitionStatus, Phase};
use crate::plan::cluster::partition::{self, leader, lives};
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::reports::sum;
use crate::plan::cluster::{Cluster, broken};
use crate::plan::placement::meta_size::MetaSizes;
use crate::plan::placement::room::size_of;
use crate::state::State;
use crate::wire::release::Release;
use cfs_master_base::quorum::Quorum;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The memory of a meta node, and of a meta replica, where nothing was reported.
const ASSUMED_MEMORY: (u64, u64) = (256 << 30, 256 << 20);

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    #[default]
    Up,
    Down,
    /// Only the leading master cannot reach it.
    CutOff,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Disk {
    /// Empty for a meta node's memory, and for a node that reports no disks.
    pub path: String,
    pub total: u64,
    /// Like a real node, it counts a new replica in full at once.
    pub used: u64,
    pub status: PartitionStatus,
}

impl Disk {
    pub fn new(path: &str, total: u64, used: u64) -> Self {
        Self { path: path.to_owned(), total, used, status: PartitionStatus::READ_WRITE }
    }

    pub fn works(&self) -> bool {
        self.status != PartitionStatus::UNAVAILABLE
    }

    pub fn fill(&self) -> f64 {
        self.used as f64 / self.total.max(1) as f64
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Node {
    pub kind: PartitionKind,
    pub link: Link,
    pub disks: Vec<Disk>,
    /// The disk of each replica.
    pub replicas: BTreeMap<PartitionId, usize>,
    /// Replicas with I/O errors.
    pub failing: Vec<u64>,
    #[serde(default)]
    pub release: Release,
    /// When a data node's process started. The proof of a copy in flight holds only for that process.
    #[serde(default)]
    pub started: i64,
}

impl Node {
    pub fn used(&self) -> u64 {
        sum(self.disks.iter().filter(|it| it.works()).map(|it| it.used))
    }

    pub(super) fn disk_of(&self, id: PartitionId) -> Option<&Disk> {
        self.disks.get(*self.replicas.get(&id)?)
    }

    pub(super) fn position(&self, path: &str) -> Option<usize> {
        self.disks.iter().position(|it| it.path == path)
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Partition {
    pub size: u64,
    /// Empty without a quorum.
    pub leader: String,
}

/// A master that votes.
#[derive(Clone, Serialize, Deserialize)]
pub struct Voter {
    pub addr: String,
    /// The IP address of its host.
    pub machine: String,
    pub is_up: bool,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct World {
    /// Empty where they are unknown, as in a backup.
    #[serde(default)]
    pub masters: Vec<Voter>,
    pub nodes: BTreeMap<String, Node>,
    pub data: BTreeMap<PartitionId, Partition>,
    pub meta: BTreeMap<PartitionId, Partition>,
    /// The bytes that the data copies in flight at the beginning have already transferred.
    #[serde(default)]
    pub copied: BTreeMap<PartitionId, u64>,
}

impl World {
    /// As reported.
    pub(super) fn of(cluster: &Cluster<'_>) -> Self {
        let nodes =
            cluster.nodes().map(|(kind, addr, _)| (addr.to_owned(), reported(cluster, kind, addr)));
        let (mut it, memory) =
            (Self { nodes: nodes.collect(), ..Self::default() }, MetaSizes::default());
        for (id, dp) in &cluster.state.data_partitions {
            it.add(cluster, &**dp, size_of(cluster, *id), |host| dp.disk_on(host));
        }
        for mp in cluster.state.meta_partitions.values() {
            it.add(cluster, &**mp, memory.of(cluster, mp), |_| None);
        }
        let moves = cluster.state.moves.values();
        for mv in moves.filter(|it| (it.kind, it.phase) == (PartitionKind::Data, Phase::Repairing))
        {
            let reported = cluster.reports.data_partition(mv.partition);
            let target = reported.and_then(|it| it.replica(&mv.to.addr));
            it.copied.extend(target.map(|it| (mv.partition, it.contents.used)));
        }
        it
    }

    fn add<'a, P: partition::Partition>(
        &mut self,
        cluster: &Cluster<'_>,
        record: &P,
        size: u64,
        disk_on: impl Fn(&str) -> Option<&'a str>,
    ) {
        let key = (P::KIND, record.id());
        let leader = leader(cluster, record).as_deref().unwrap_or_default().to_owned();
        // Until its raft group has started, its nodes report its replicas as unavailable.
        let created_at = record.reported(cluster.reports).and_then(|it| it.created_at);
        let is_just_created =
            created_at.is_some_and(|at| cluster.now < at + crate::limits::NODE_TIMEOUT);
        for (host, life) in lives(cluster, record) {
            let Some(node) = self.nodes.get_mut(host) else { continue };
            let is_new = cluster.state.moves.get(&key).is_some_and(|mv| mv.to.addr == host)
                || is_just_created;
            // A meta replica without a leader reports itself as unavailable.
            let may_be_there = node.link == Link::Down
                || is_new
                || (P::KIND == PartitionKind::Meta && leader.is_empty());
            if life != Life::Dead || may_be_there {
                let disk = disk_on(host).and_then(|path| node.position(path));
                node.replicas.insert(key.1, disk.unwrap_or_default());
            }
        }
        *self.partition(key) = Partition { size, leader };
    }

    /// For records alone: all nodes are up, and have the disks that their replicas name.
    pub(super) fn assumed(state: &State, disk_bytes: u64, partition_bytes: u64) -> Self {
        let mut it = Self::default();
        for record in state.data_nodes.values() {
            let mut node = Node { kind: PartitionKind::Data, ..Node::default() };
            node.disks.extend(record.all_disks.iter().map(|path| Disk::new(path, disk_bytes, 0)));
            for dp in state.data_partitions_on(&record.addr) {
                let path = dp.disk_on(&record.addr).unwrap_or_default();
                let disk = node.position(path).unwrap_or_else(|| {
                    node.disks.push(Disk::new(path, disk_bytes, 0));
                    node.disks.len() - 1
                });
                node.disks[disk].used = node.disks[disk].used.saturating_add(partition_bytes);
                node.replicas.insert(dp.partition_id, disk);
                it.data.insert(
                    dp.partition_id,
                    Partition { size: partition_bytes, leader: dp.hosts[0].clone() },
                );
            }
            node.disks.extend(node.disks.is_empty().then(|| Disk::new("", disk_bytes, 0)));
            it.nodes.insert(record.addr.clone(), node);
        }
        for record in state.meta_nodes.values() {
            let (mut node, (total, size)) =
                (Node { kind: PartitionKind::Meta, ..Node::default() }, ASSUMED_MEMORY);
            for mp in state.meta_partitions_on(&record.addr) {
                node.replicas.insert(mp.partition_id, 0);
                it.meta.insert(mp.partition_id, Partition { size, leader: mp.hosts[0].clone() });
            }
            node.disks.push(Disk::new("", total, size * node.replicas.len() as u64));
            it.nodes.insert(record.addr.clone(), node);
        }
        it
    }

    pub(super) fn partition(&mut self, (kind, id): PartitionKey) -> &mut Partition {
        let all = if kind == PartitionKind::Data { &mut self.data } else { &mut self.meta };
        all.entry(id).or_default()
    }

    pub(super) fn has_master_quorum(&self) -> bool {
        let up = self.masters.iter().filter(|it| it.is_up).count();
        self.masters.is_empty() || Quorum::new(up, self.masters.len()).holds()
    }

    /// The master reaches the node.
    pub(super) fn is_up(&self, addr: &str) -> bool {
        self.nodes.get(addr).is_some_and(|it| it.link == Link::Up)
    }

    /// Clients and other nodes can use this replica.
    pub(super) fn serves(&self, addr: &str, id: PartitionId) -> bool {
        self.nodes
            .get(addr)
            .is_some_and(|it| it.link != Link::Down && it.disk_of(id).is_some_and(Disk::works))
    }

    /// The data disk with the highest fill, and its node.
    pub(super) fn fullest(&self) -> Option<(&String, &Disk)> {
        let nodes = self
            .nodes
            .iter()
            .filter(|it| it.1.kind == PartitionKind::Data && it.1.link != Link::Down);
        let disks = nodes.flat_map(|(addr, it)| it.disks.iter().map(move |disk| (addr, disk)));
        disks.filter(|it| it.1.works()).max_by(|a, b| a.1.fill().total_cmp(&b.1.fill()))
    }
}

fn reported(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Node {
    let link = if cluster.reports.liveness(kind, addr, cluster.now).is_active() {
        Link::Up
    } else {
        Link::Down
    };
    let release = cluster.reports.old_nodes().get(addr).copied().unwrap_or_default();
    let mut node = Node { kind, link, release, ..Node::default() };
    if kind == PartitionKind::Meta {
        let report = cluster.meta_node(addr);
        return Node { disks: vec![Disk::new("", report.total, report.used)], ..node };
    }
    let report = cluster.data_node(addr);
    node.started = report.start_time;
    node.disks.extend(report.disk_stats.iter().map(|it| Disk {
        status: PartitionStatus(it.status as i8),
        ..Disk::new(&it.disk_path, it.total, it.used)
    }));
    node.disks.extend(node.disks.is_empty().then(|| Disk::new("", report.total, report.used)));
    node.failing.extend(broken::partitions(report));
    for path in broken::disks(cluster.state, report) {
        node.disks.retain(|it| it.path != path);
        node.disks.push(Disk { status: PartitionStatus::UNAVAILABLE, ..Disk::new(path, 0, 0) });
    }
    node
}
