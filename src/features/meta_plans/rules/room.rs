//! Meta nodes with free memory, and how much of it a plan has reserved.

use super::{ends, replica_after};
use crate::ids::{NodeId, NodeSetId};
use crate::limits::GIB;
use crate::model::PartitionKind;
use crate::model::{MetaNode, PartitionBalance, ReplicaBalance};
use crate::plan::autopilot::Targets;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::MetaNodeReport;
use crate::plan::placement::eligibility::{self, Force, Site};
use std::collections::BTreeMap;

/// Memory that stays free on a node that takes replicas.
const RESERVED: u64 = 3 * GIB;
/// A target needs this many times the size of a replica free, and as much is reserved for it.
const SIZE_FACTOR: u64 = 2;

/// Memory of a node's process, or of its machine.
#[derive(Clone, Copy)]
struct Memory {
    total: u64,
    used: u64,
}

impl Memory {
    fn ratio(&self, more: u64) -> f64 {
        match self.total {
            0 => 0.0,
            total => self.used.saturating_add(more) as f64 / total as f64,
        }
    }

    fn free(&self, promised: u64) -> u64 {
        self.total.saturating_sub(self.used).saturating_sub(promised)
    }
}

struct Spare<'a> {
    node: &'a MetaNode,
    own: Memory,
    system: Memory,
    /// Sizes of the replicas that it is to take.
    promised: u64,
}

impl<'a> Spare<'a> {
    fn of(node: &'a MetaNode, report: &MetaNodeReport) -> Self {
        let own = Memory { total: report.total, used: report.used };
        let system = Memory { total: report.node_memory_total, used: report.node_memory_used };
        Self { node, own, system, promised: 0 }
    }

    /// The larger share of memory in use with `more` bytes.
    fn ratio(&self, more: u64) -> f64 {
        self.own.ratio(more).max(self.system.ratio(more))
    }

    fn counted(&self) -> u64 {
        self.promised.saturating_mul(SIZE_FACTOR)
    }

    /// It has room for one more replica, and does not become too full by it.
    fn has_room(&self, size: u64, high: f64) -> bool {
        let least = self.own.free(self.counted()).min(self.system.free(self.counted()));
        least > RESERVED
            && least > size.saturating_mul(SIZE_FACTOR)
            && self.ratio(self.promised.saturating_add(size)) < high
    }
}

/// Replicas of one partition that need target nodes.
pub(super) struct Need<'a> {
    pub entry: &'a PartitionBalance,
    /// Moves found for this partition before.
    pub moves: &'a [ReplicaBalance],
    pub leaving: &'a [&'a ReplicaBalance],
    /// Bytes per replica.
    pub size: u64,
}

impl Need<'_> {
    /// Targets among these nodes that stay below the ratio `high`, and the strongest objection to them.
    fn among(
        &self,
        cluster: &Cluster<'_>,
        targets: &mut Targets<'_>,
        nodes: &BTreeMap<NodeId, Spare<'_>>,
        high: f64,
    ) -> Option<(Force, Vec<NodeId>)> {
        let mp = cluster.state.meta_partitions.get(&self.entry.id)?;
        // No replica goes to a host that another one leaves.
        let has_room = |site: &Site<'_>| {
            self.entry.original.iter().all(|old| old.source != site.addr)
                && nodes.get(&site.id).is_some_and(|it| it.has_room(self.size, high))
        };
        let mut earlier = Vec::from_iter(self.moves.iter().map(ends));
        let mut objection = Force::Waived;
        let mut chosen = Vec::new();
        for old in self.leaving {
            let mut replica = replica_after(cluster, mp, &old.source, earlier.iter().copied());
            replica.room = Some(eligibility::Room::Planned(&has_room));
            let key = (PartitionKind::Meta, mp.partition_id);
            let to = targets.for_request(key, replica.clone(), &[]).ok()?;
            let site = Site::of(cluster, PartitionKind::Meta, &to)?;
            objection = objection.max(replica.on(cluster, &site).verdict(&[]));
            chosen.push(site.id);
            earlier.push((&old.source, site.addr));
        }
        Some((objection, chosen))
    }
}

/// Where targets are looked for, seen from a replica.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Set,
    /// The other node sets of its zone.
    Zone,
    OtherZones,
}

/// The nodes that use little of their memory.
pub(super) struct Room<'a> {
    pub cluster: Cluster<'a>,
    targets: Targets<'a>,
    /// By zone and node set.
    sets: BTreeMap<(String, NodeSetId), BTreeMap<NodeId, Spare<'a>>>,
    mid: f64,
    high: f64,
}

impl<'a> Room<'a> {
    pub(super) fn of(cluster: &Cluster<'a>) -> Self {
        let (state, settings) = (cluster.state, &cluster.state.settings);
        // The most that a target uses when a plan is made, when a move begins, and after the move.
        let low = settings.meta_node_memory_low_per;
        let mid = settings.effective_meta_node_memory_mid_per();
        let high = settings.meta_node_memory_high_per;
        let mut sets: BTreeMap<_, BTreeMap<NodeId, Spare<'a>>> = BTreeMap::new();
        for node in state.meta_nodes.values() {
            let Some(report) = cluster.reports.meta_node(&node.addr) else { continue };
            let spare = Spare::of(node, report);
            if Site::meta(cluster, node).takes_replicas(cluster) && spare.ratio(0) <= low {
                sets.entry((node.zone_name.clone(), node.node_set_id))
                    .or_default()
                    .insert(node.id, spare);
            }
        }
        Self { cluster: *cluster, targets: Targets::without_budgets(cluster), sets, mid, high }
    }

    /// A node for each replica that leaves, all of one node set.
    pub(super) fn find(
        &mut self,
        from: &ReplicaBalance,
        reach: Reach,
        need: &Need<'_>,
    ) -> Option<Vec<NodeId>> {
        let reach_of = |(zone, set): &(String, NodeSetId)| match () {
            () if *set == from.src_node_set_id => Reach::Set,
            () if *zone == from.src_zone_name => Reach::Zone,
            () => Reach::OtherZones,
        };
        let sets = self.sets.iter().filter(|(set, _)| reach_of(set) == reach);
        let found = sets.filter_map(|(_, nodes)| {
            need.among(&self.cluster, &mut self.targets, nodes, self.high)
        });
        found.min_by_key(|(objection, _)| *objection).map(|(_, nodes)| nodes)
    }

    /// Makes the moves to these nodes and reserves the room there.
    pub(super) fn take(
        &mut self,
        leaving: &[&ReplicaBalance],
        nodes: &[NodeId],
        size: u64,
    ) -> Vec<ReplicaBalance> {
        let mid = self.mid;
        let mut moves = Vec::new();
        for (replica, id) in leaving.iter().zip(nodes) {
            for set in self.sets.values_mut() {
                let Some(spare) = set.get_mut(id) else { continue };
                moves.push(ReplicaBalance {
                    destination: spare.node.addr.clone(),
                    dst_id: *id,
                    dst_node_set_id: spare.node.node_set_id,
                    dst_zone_name: spare.node.zone_name.clone(),
                    ..ReplicaBalance::clone(replica)
                });
                self.targets.reserve(&spare.node.addr, size.saturating_mul(SIZE_FACTOR));
                spare.promised = spare.promised.saturating_add(size);
                if spare.ratio(spare.counted()) >= mid {
                    set.remove(id);
                }
            }
        }
        moves
    }
}
