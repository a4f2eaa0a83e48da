//! Nodes, node sets and zones as selection sees them: records, reports and liveness put together.

use super::distinct;
use super::node_selector::{Node, Usable};
use super::node_set_selector::Set;
use crate::cluster::Cluster;
use crate::cluster::liveness::Liveness;
use crate::ids::{NodeId, NodeSetId};

use crate::cluster::reports::sum;
use crate::model::{MediaType, PartitionKind, Zone};
use crate::placement::racks::{Rack, RackLevel};

use crate::placement::eligibility::{DRAINING, Facts, Force, NewReplica, Overrides, Site};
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
    /// `None`: the first one of any new partition.
    pub replica: Option<&'a NewReplica<'a>>,
    pub overrides: Overrides<'a>,
    /// Nodes that an earlier pass has ruled out.
    pub barred: &'a [String],
}

/// A node, with what only sums over nodes need.
#[derive(Clone, Copy)]
pub(super) struct Counted<'a> {
    pub node: Node<'a>,
    pub to_be_offline: bool,
    pub liveness: Liveness,
}

impl<'a> Census<'a> {
    pub fn new(cluster: &'a Cluster<'a>, kind: PartitionKind) -> Self {
        Self {
            cluster,
            kind,
            presume: true,
            racks: RackLevel::None,
            replica: None,
            overrides: &[],
            barred: &[],
        }
    }

    /// The nodes of a set, by id.
    pub fn set_nodes(&self, set: NodeSetId) -> Vec<Counted<'a>> {
        let (cluster, any) = (self.cluster, NewReplica::default());
        let counted = |site: Site<'a>| self.counted(&site, self.replica.unwrap_or(&any));
        let mut nodes: Vec<Counted<'a>> = match self.kind {
            PartitionKind::Data => cluster
                .state
                .data_nodes_of_set(set)
                .map(|it| counted(Site::data(cluster, it)))
                .collect(),
            PartitionKind::Meta => cluster
                .state
                .meta_nodes_of_set(set)
                .map(|it| counted(Site::meta(cluster, it)))
                .collect(),
        };
        nodes.sort_by_key(|n| n.node.id);
        nodes
    }

    fn counted(&self, site: &Site<'a>, replica: &NewReplica<'_>) -> Counted<'a> {
        let (Site { id, addr, .. }, liveness) = (*site, site.liveness());
        let is_barred = (liveness == Liveness::Unknown && !self.presume)
            || self.barred.iter().any(|it| it == addr);
        let fit = match replica.on(self.cluster, site).verdict(self.overrides) {
            Force::Waived if !is_barred => Usable::Yes,
            Force::LastResort if !is_barred => Usable::Presumed,
            _ => Usable::No,
        };
        let (total, used, available, to_be_offline) = match site.facts {
            Facts::Data(node, it, _) => (it.total, it.used, it.available, node.to_be_offline),
            Facts::Meta(_, it, _) => (
                it.total,
                it.used,
                it.available(),
                replica.on(self.cluster, site).force_of(&DRAINING) > Force::Waived,
            ),
        };
        let node = Node { id, addr, total, used, available, fit, excluded: false };
        Counted { node, to_be_offline, liveness }
    }

    /// The replica that is placed, after these hosts have been chosen.
    pub fn beside(&self, hosts: &[String]) -> NewReplica<'a> {
        let staying = hosts.iter().filter_map(|it| Site::of(self.cluster, self.kind, it)).collect();
        NewReplica { staying, ..self.replica.cloned().unwrap_or_default() }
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
        nodes.filter(|n| n.node.fit > Usable::No).take(n).count() == n
    }

    /// Bytes left in the zone; a node that is not alive counts as full.
    pub fn space_left(&self, zone: &str) -> u64 {
        let left = |n: &Counted<'_>| {
            if n.liveness.is_active() { n.node.total.saturating_sub(n.node.used) } else { 0 }
        };
        sum(self.zone_nodes(zone).iter().map(left))
    }

    /// The node set as its zone's selector sees it, for `n` hosts.
    pub fn set(&self, id: NodeSetId, n: usize) -> Set {
        let nodes = self.set_nodes(id);
        let fit = nodes.iter().filter(|c| c.node.fit > Usable::No);
        let places = match self.racks {
            RackLevel::Strong => distinct(fit.map(|c| self.rack(c.node.addr))),
            _ => fit.count(),
        };
        let usable = places >= n;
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
