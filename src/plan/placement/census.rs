//! Nodes, node sets and zones as selection sees them: records, reports and liveness put together.

use super::distinct;
use super::node_selector::{Fit, Node};
use super::node_set_selector::Set;
use crate::cluster::Cluster;
use crate::ids::{NodeId, NodeSetId};
use crate::liveness::Liveness;
use crate::maintenance::is_in_maintenance;
use crate::model::{MediaType, PartitionKind, Zone};
use crate::racks::{Rack, RackLevel};
use crate::reports::sum;
use crate::unrecorded::may_have_other_id;
use crate::usable::{data_node_fit, data_node_offline, meta_node_fit};
use crate::wire::peer::Peer;

/// The nodes of one kind at one moment.
#[derive(Clone, Copy)]
pub(super) struct Census<'a> {
    pub cluster: &'a Cluster<'a>,
    pub kind: PartitionKind,
    /// Nodes that a new leader has not heard yet count as usable.
    pub presume: bool,
    /// How the hosts of one choice are kept apart.
    pub racks: RackLevel,
}

/// A node, with what only sums over nodes need.
#[derive(Clone, Copy)]
pub(super) struct Counted<'a> {
    pub node: Node<'a>,
    pub to_be_offline: bool,
    pub liveness: Liveness,
}

impl<'a> Census<'a> {
    /// The nodes of a set, by id.
    pub fn set_nodes(&self, set: NodeSetId) -> Vec<Counted<'a>> {
        let (state, reports) = (self.cluster.state, self.cluster.reports);
        let mut nodes: Vec<Counted<'a>> = match self.kind {
            PartitionKind::Data => state
                .data_nodes_of_set(set)
                .map(|record| {
                    let report = reports.data_node(&record.addr);
                    let liveness = reports.data_liveness(&record.addr, self.cluster.now);
                    let fit = data_node_fit(record, report, liveness, self.cluster.rules);
                    let sizes = report.map_or((0, 0, 0), |r| (r.total, r.used, r.available));
                    let node = self.node(
                        record.id,
                        (&record.addr, record.effective_zone_name()),
                        sizes,
                        fit,
                        data_node_offline(record),
                    );
                    Counted { node, to_be_offline: record.to_be_offline, liveness }
                })
                .collect(),
            PartitionKind::Meta => state
                .meta_nodes_of_set(set)
                .map(|record| {
                    let liveness = reports.meta_liveness(&record.addr, self.cluster.now);
                    let report = reports.meta_node(&record.addr);
                    let leaving = state.empty_nodes.contains_key(&record.addr)
                        || report.is_some_and(|r| r.to_be_offline);
                    let fit = match state.empty_nodes.contains_key(&record.addr) {
                        true => Fit::No,
                        false => meta_node_fit(record, report, liveness, self.cluster.rules),
                    };
                    let sizes = report.map_or((0, 0, 0), |r| (r.total, r.used, r.available()));
                    Counted {
                        node: self.node(
                            record.id,
                            (&record.addr, record.effective_zone_name()),
                            sizes,
                            fit,
                            leaving,
                        ),
                        to_be_offline: leaving,
                        liveness,
                    }
                })
                .collect(),
        };
        nodes.sort_by_key(|n| n.node.id);
        nodes
    }

    fn node(
        &self,
        id: NodeId,
        (addr, zone): (&'a str, &str),
        (total, used, available): (u64, u64, u64),
        fit: Fit,
        offline: bool,
    ) -> Node<'a> {
        let is_uncertain = (fit == Fit::Presumed && !self.presume)
            || may_have_other_id(self.cluster, self.kind, id, addr);
        let fit = if is_uncertain { Fit::No } else { fit };
        // These are taken only if the others do not suffice.
        let fit = if self.cluster.reports.leaves_creations_unanswered(addr, self.cluster.now)
            || is_in_maintenance(self.cluster, addr, zone)
        {
            fit.min(Fit::Presumed)
        } else {
            fit
        };
        Node { id, addr, total, used, available, fit, offline, excluded: false }
    }

    pub fn zone_nodes(&self, zone: &str) -> Vec<Counted<'a>> {
        self.cluster.state.node_sets_of_zone(zone).flat_map(|set| self.set_nodes(set.id)).collect()
    }

    /// The zone has nodes of this kind.
    pub fn has_nodes(&self, zone: &str) -> bool {
        let state = self.cluster.state;
        state.node_sets_of_zone(zone).any(|set| match self.kind {
            PartitionKind::Data => state.data_nodes_of_set(set.id).next().is_some(),
            PartitionKind::Meta => state.meta_nodes_of_set(set.id).next().is_some(),
        })
    }

    /// At least `n` nodes of the zone can take a partition.
    pub fn zone_can_write(&self, zone: &str, n: usize) -> bool {
        let sets = self.cluster.state.node_sets_of_zone(zone);
        let nodes = sets.flat_map(|set| self.set_nodes(set.id));
        nodes.filter(|n| n.node.fit > Fit::No).take(n).count() == n
    }

    /// Bytes left in the zone; a node that is not alive counts as full.
    pub fn space_left(&self, zone: &str) -> u64 {
        let left = |n: &Counted<'_>| {
            if n.liveness.is_active() {
                n.node.total.saturating_sub(n.node.used)
            } else {
                0
            }
        };
        sum(self.zone_nodes(zone).iter().map(left))
    }

    /// The node set as its zone's selector sees it, for `n` hosts.
    pub fn set(&self, id: NodeSetId, n: usize, excluded: bool) -> Set {
        let nodes = self.set_nodes(id);
        let fit = nodes.iter().filter(|c| c.node.fit > Fit::No);
        let places = match self.racks {
            RackLevel::Strong => distinct(fit.map(|c| self.rack(c.node.addr))),
            _ => fit.count(),
        };
        let usable = !excluded && places >= n;
        let total = sum(nodes.iter().map(|c| c.node.total));
        let available = sum(nodes.iter().filter(|c| !c.to_be_offline).map(|c| c.node.available));
        Set { id, total, available, usable }
    }

    pub fn rack(&self, addr: &str) -> Rack<'a> {
        Rack::of(self.cluster.state, self.kind, addr)
    }

    /// The node as a member of a partition's raft group.
    pub fn peer(&self, id: NodeId) -> Option<Peer> {
        match self.kind {
            PartitionKind::Data => self.cluster.state.data_nodes.get(&id).map(|node| node.peer()),
            PartitionKind::Meta => self.cluster.state.meta_nodes.get(&id).map(|node| node.peer()),
        }
    }

    /// The zone has disks of this type; any zone where the type does not matter.
    pub fn zone_has_media(&self, zone: &str, media: MediaType) -> bool {
        media == MediaType::UNSPECIFIED || zone_media(self.cluster, zone) == media
    }
}

/// The disks of a zone; a zone without a record of its own has the cluster's legacy type.
pub fn zone_media(cluster: &Cluster<'_>, zone: &str) -> MediaType {
    let legacy = cluster.rules.legacy_media_type;
    cluster
        .state
        .zones
        .get(zone)
        .map_or(legacy, |record: &std::sync::Arc<Zone>| record.effective_media_type(legacy))
}
