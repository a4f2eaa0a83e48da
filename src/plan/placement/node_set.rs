//! The node set that a node joins when it registers or changes its zone.

use super::excluded_zones;
use crate::cluster::Cluster;
use crate::ids::NodeSetId;
use crate::model::{NodeSet, PartitionKind};
use std::sync::Arc;

/// The set of the zone with most room for a node of this kind; among equals for a meta node the one
/// with most nodes. During a restore the one with least. `None`: make one.
pub fn set_with_most_room(
    cluster: &Cluster<'_>,
    zone: &str,
    kind: PartitionKind,
) -> Option<NodeSetId> {
    let count = |set: &NodeSet| match kind {
        PartitionKind::Data => cluster.state.data_nodes_of_set(set.id).count(),
        PartitionKind::Meta => cluster.state.meta_nodes_of_set(set.id).count(),
    };
    let capacity = |set: &Arc<NodeSet>| set.effective_capacity(cluster.rules.node_set_capacity);
    let sets = cluster.state.node_sets_of_zone(zone).map(|set| (set.id, capacity(set), count(set)));
    let roomy = sets.filter_map(|(id, capacity, count)| {
        let room = capacity.checked_sub(count as u64).filter(|room| *room > 0)?;
        Some((id, room, if kind == PartitionKind::Meta { count } else { 0 }))
    });
    // Nodes that restored records lack were in a set together, and a partition needs three of one set.
    if cluster.state.restored.is_some() && !cluster.rules.fault_domain {
        return roomy.min_by_key(|(id, room, _)| (*room, *id)).map(|(id, _, _)| id);
    }
    // Among equals v3.5.3 takes any; the oldest keeps the choice the same on every master.
    roomy
        .min_by_key(|(id, room, count)| (std::cmp::Reverse(*room), std::cmp::Reverse(*count), *id))
        .map(|(id, _, _)| id)
}

/// How many node sets to create when the zone has none with room: one, or as many as a fault domain
/// of one or two zones needs there. The node joins the last one.
pub fn sets_to_make(cluster: &Cluster<'_>, zone: &str) -> usize {
    let outside = !cluster.rules.fault_domain
        || cluster.state.zone_domain.is_none()
        || excluded_zones(cluster).contains(&zone);
    let wanted: usize = match cluster.rules.fault_domain_zones {
        _ if outside => return 1,
        1 => 3,
        2 => 2,
        _ => return 1,
    };
    let there = cluster.state.node_sets_of_zone(zone).count();
    wanted.saturating_sub(there).max(1)
}

#[cfg(test)]
mod tests;
