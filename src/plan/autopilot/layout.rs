//! Nodes and disks as they will be when the moves in flight have ended.

use super::history::History;
use crate::cluster::maintenance::is_in_maintenance;
use crate::cluster::usable::data_node_offline;
use crate::cluster::{Cluster, broken, meta_drains};
use crate::ids::NodeSetId;
use crate::model::{Autopilot, DataNode, Duty, MetaNode, Overdue, PartitionKind, PartitionStatus};
use crate::placement::ZoneMap;
use crate::placement::eligibility::{
    Chooser, Force, NewReplica, OF_NODES, Site, UNSTEADY, of_disk, partitions_and_limit,
};
use crate::placement::meta_size::MetaSizes;
use crate::placement::racks::Rack;
use crate::wire::report::DiskStat;
use std::collections::BTreeMap;
use std::ops::Deref;

/// The bytes of a node or disk, and the copies that write to it and read from it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    pub total: u64,
    pub used: u64,
    /// Bytes that are not counted as used, but are still there.
    pub leaving: u64,
    pub writes: u32,
    pub reads: u32,
}

impl Load {
    pub fn new(total: u64, used: u64) -> Self {
        Self { total, used, ..Self::default() }
    }

    /// 0 to 1.
    pub fn fill(&self) -> f64 {
        self.share(self.used)
    }

    pub fn share(&self, bytes: u64) -> f64 {
        bytes as f64 / self.total.max(1) as f64
    }

    /// The highest fill on the way, if it takes so many bytes more.
    pub fn peak(&self, bytes: u64) -> f64 {
        self.fill() + self.share(self.leaving) + self.share(bytes)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Disk<'a> {
    /// Empty for a meta node's memory, and for a node that reports no disks.
    pub path: &'a str,
    pub load: Load,
    pub is_open: bool,
    /// It works, but has had an I/O error.
    pub is_doubtful: bool,
    /// `space` is relieving it.
    pub is_full: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Node<'a> {
    pub site: Site<'a>,
    pub load: Load,
    pub disks: Vec<Disk<'a>>,
    pub broken_disks: Vec<&'a str>,
    /// Partitions with I/O errors.
    pub failing: Vec<u64>,
    /// How many more replicas it may take; 0 if it is no target.
    pub vacancies: u64,
    /// Moves that are recorded to come to it later.
    pub pending: u32,
    pub is_up: bool,
    pub is_lost: bool,
    /// It flaps or is slow.
    pub is_unsteady: bool,
    /// An operator drains it, or has set it read-only.
    pub is_withdrawn: bool,
    /// Its broken and missing replicas are not replaced now.
    pub is_spared: bool,
    /// Its reported use includes no replica that is leaving or has just left.
    pub is_settled: bool,
}

impl<'a> Deref for Node<'a> {
    type Target = Site<'a>;

    fn deref(&self) -> &Site<'a> {
        &self.site
    }
}

impl<'a> Node<'a> {
    fn new(site: Site<'a>, load: Load) -> Self {
        Self {
            site,
            load,
            disks: Vec::new(),
            broken_disks: Vec::new(),
            failing: Vec::new(),
            vacancies: 0,
            pending: 0,
            is_up: site.liveness().is_active(),
            is_lost: false,
            is_unsteady: false,
            is_withdrawn: false,
            is_spared: false,
            is_settled: false,
        }
    }

    pub fn disk(&self, path: &str) -> Option<usize> {
        self.disks.iter().position(|it| it.path == path || it.path.is_empty())
    }

    /// Changes the load of the node and of one of its disks.
    pub fn change(&mut self, disk: Option<usize>, change: impl Fn(&mut Load)) {
        change(&mut self.load);
        disk.into_iter().for_each(|disk| change(&mut self.disks[disk].load));
    }
}

/// Nodes are named by their position in `nodes`.
#[derive(Clone)]
pub(super) struct Layout<'a> {
    pub cluster: Cluster<'a>,
    pub nodes: Vec<Node<'a>>,
    pub sets: BTreeMap<(PartitionKind, NodeSetId), Vec<usize>>,
    /// The node sets, split by rack.
    pub racks: BTreeMap<(PartitionKind, NodeSetId, Option<Rack<'a>>), Vec<usize>>,
    pub zones: ZoneMap<'a>,
    pub overdue: &'a Overdue,
    pub memory: MetaSizes,
    positions: BTreeMap<(PartitionKind, &'a str), usize>,
}

impl<'a> Layout<'a> {
    /// As reported. [`super::planner::Planner::new`] adds the moves.
    pub fn of(cluster: Cluster<'a>, record: &Autopilot, history: &History) -> Self {
        let (state, zones) = (cluster.state, ZoneMap::of(&cluster));
        let (nodes, sets, racks, positions) = Default::default();
        let overdue = &state.scrubber().overdue;
        let mut layout = Self {
            cluster,
            nodes,
            sets,
            racks,
            zones,
            overdue,
            memory: MetaSizes::default(),
            positions,
        };
        let data = state.data_nodes.values().map(|it| data_node(&cluster, it));
        for mut node in data.chain(state.meta_nodes.values().map(|it| meta_node(&cluster, it))) {
            let any = NewReplica { chooser: Chooser::Duty(Duty::Heal), ..NewReplica::default() };
            if any.on(&cluster, &node).passes(OF_NODES) && !history.is_barred(node.addr) {
                node.vacancies = vacancies(&cluster, &node);
            }
            node.is_unsteady = any.on(&cluster, &node).force_of(&UNSTEADY) > Force::Waived;
            node.is_lost = record.outages.get(node.addr).is_some_and(|it| it.is_lost);
            node.is_spared =
                is_in_maintenance(&cluster, node.addr, node.zone) || state.may_lack_replicas();
            node.is_settled = history.is_settled(node.addr);
            if node.disks.is_empty() {
                node.disks.push(Disk { load: node.load, is_open: true, ..Disk::default() });
            }
            layout.add(node);
        }
        layout
    }

    /// An operator's move uses the nodes and disks that the duties leave alone, such as those in maintenance, if no others are left.
    pub fn admit_last_resorts(&mut self) {
        let (cluster, any) =
            (&self.cluster, NewReplica { chooser: Chooser::Drain, ..NewReplica::default() });
        for node in self.nodes.iter_mut().filter(|it| it.takes_replicas(cluster)) {
            // As in v3.5.3, a node that is exactly at its limit takes one more.
            let free = vacancies(cluster, node);
            node.vacancies = free.max(1);
            node.is_unsteady |= free == 0
                || OF_NODES.iter().any(|rule| any.on(cluster, node).force_of(rule) > Force::Waived);
            if node.disks.iter().all(|disk| !disk.is_open) {
                node.disks.iter_mut().for_each(|disk| disk.is_open = disk.is_doubtful);
                node.is_unsteady = true;
            }
        }
    }

    pub fn add(&mut self, node: Node<'a>) {
        self.positions.insert((node.kind, node.addr), self.nodes.len());
        self.sets.entry((node.kind, node.set)).or_default().push(self.nodes.len());
        self.racks.entry((node.kind, node.set, node.rack)).or_default().push(self.nodes.len());
        self.nodes.push(node);
    }

    pub fn position(&self, kind: PartitionKind, addr: &str) -> Option<usize> {
        self.positions.get(&(kind, addr)).copied()
    }
}

fn vacancies(cluster: &Cluster<'_>, node: &Site<'_>) -> u64 {
    let held = match node.kind {
        PartitionKind::Data => cluster.state.data_partition_count_on(node.addr),
        PartitionKind::Meta => cluster.state.meta_partition_count_on(node.addr),
    };
    partitions_and_limit(node.facts, cluster.rules).1.saturating_sub(held as u64)
}

fn data_node<'a>(cluster: &Cluster<'a>, record: &'a DataNode) -> Node<'a> {
    let report = cluster.data_node(&record.addr);

    let has = |disk: &DiskStat, status: PartitionStatus| disk.status == i64::from(status.0);

    let disk = |it: &'a DiskStat| Disk {
        path: &it.disk_path,
        load: Load::new(it.total, it.used),
        is_open: of_disk(Some(record), report, it) == Force::Waived,
        is_doubtful: of_disk(Some(record), report, it) == Force::LastResort,
        is_full: false,
    };
    let mut node = Node {
        disks: report.disk_stats.iter().map(disk).collect(),
        broken_disks: broken::disks(cluster.state, report).collect(),
        failing: broken::partitions(report).collect(),
        is_withdrawn: data_node_offline(record) || record.rd_only,
        ..Node::new(Site::data(cluster, record), Load::new(report.total, report.used))
    };
    // The node counts a drained disk as capacity.
    let is_drained = |it: &&DiskStat| {
        !has(it, PartitionStatus::UNAVAILABLE)
            && record.decommissioned_disks.contains(&it.disk_path)
    };
    for disk in report.disk_stats.iter().filter(is_drained) {
        node.load = Load::new(
            node.load.total.saturating_sub(disk.total),
            node.load.used.saturating_sub(disk.used),
        );
    }
    node
}

fn meta_node<'a>(cluster: &Cluster<'a>, record: &'a MetaNode) -> Node<'a> {
    let report = cluster.meta_node(&record.addr);
    Node {
        is_withdrawn: record.rd_only
            || report.to_be_offline
            || meta_drains::is_active(cluster.state, &record.addr),
        ..Node::new(Site::meta(cluster, record), Load::new(report.total, report.used))
    }
}
