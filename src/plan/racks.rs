//! Racks, and the rule that keeps the replicas of a partition in different ones.

pub mod guard;
#[cfg(test)]
mod tests;

use crate::cluster::Cluster;
use crate::copies::is_condemned;
use crate::ids::NodeSetId;
use crate::life::Life;
use crate::model::nodes::DEFAULT_RACK;
use crate::model::PartitionKind;
use crate::partition::{life, Partition};
use crate::state::State;
use crate::wire::reply::{quoted, ApiError};

/// The racks that a partition with the usual replica count needs.
pub const RACKS_NEEDED: usize = 3;

/// The setting `RackAwareLevel`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RackLevel {
    #[default]
    None,
    /// Replicas share a rack only if their node set has no other.
    Weak,
    /// Only a repair may put a replica into the rack of another.
    Strong,
}

impl RackLevel {
    pub fn of(state: &State) -> Self {
        match state.settings.rack_aware_level {
            0 => Self::None,
            1 => Self::Weak,
            _ => Self::Strong,
        }
    }
}

/// Racks of one name in two zones are different racks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rack<'a> {
    pub zone: &'a str,
    pub name: &'a str,
}

impl<'a> Rack<'a> {
    /// Empty for an unknown node.
    pub fn of(state: &'a State, kind: PartitionKind, addr: &str) -> Self {
        let stored = match kind {
            PartitionKind::Data => {
                state.data_node_by_addr(addr).map(|it| (it.effective_zone_name(), &it.rack))
            }
            PartitionKind::Meta => {
                state.meta_node_by_addr(addr).map(|it| (it.effective_zone_name(), &it.rack))
            }
        };
        stored.map(|(zone, name)| Self { zone, name: name_or_default(name) }).unwrap_or_default()
    }
}

pub fn name_or_default(stored: &str) -> &str {
    if stored.is_empty() {
        DEFAULT_RACK
    } else {
        stored
    }
}

/// The rack of each host.
pub fn names<P: Partition>(state: &State, partition: &P) -> Vec<String> {
    partition.hosts().iter().map(|it| Rack::of(state, P::KIND, it).name.to_owned()).collect()
}

/// Whether a node is in the rack of a replica that stays when the one on `from` leaves.
pub(crate) fn is_shared<P: Partition>(
    state: &State,
    partition: &P,
    from: &str,
    node: &str,
) -> bool {
    let rack = Rack::of(state, P::KIND, node);
    partition
        .hosts()
        .iter()
        .any(|it| it != from && it != node && Rack::of(state, P::KIND, it) == rack)
}

/// Whether the replica on `from` may only move to a rack without other replicas. One that needs repair, or shares its
/// rack already, cannot make things worse.
pub(crate) fn must_stay_apart<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    from: &str,
) -> bool {
    RackLevel::of(cluster.state) == RackLevel::Strong
        && partition.has_host(from)
        && !needs_repair(cluster, partition, from)
        && !is_shared(cluster.state, partition, from, from)
}

fn needs_repair<P: Partition>(cluster: &Cluster<'_>, partition: &P, host: &str) -> bool {
    let data = cluster
        .state
        .data_partitions
        .get(&partition.id())
        .filter(|_| P::KIND == PartitionKind::Data);
    let disk =
        data.and_then(|it| it.replicas.iter().find(|it| it.addr == host)).map(|it| &it.disk_path);
    life(cluster, partition, host) == Life::Dead
        || is_condemned(cluster.state, (P::KIND, partition.id()), host)
        || cluster
            .heard_data_node(host)
            .0
            .bad_disk_stats
            .iter()
            .any(|it| Some(&it.disk_path) == disk)
}

/// Refuses a target that the strong level forbids.
pub(crate) fn check_target<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    from: &str,
    to: &str,
) -> Result<(), ApiError> {
    if must_stay_apart(cluster, partition, from) && is_shared(cluster.state, partition, from, to) {
        let rack = quoted(Rack::of(cluster.state, P::KIND, to).name);
        return Err(ApiError::internal(format!(
            "rack {rack} of {to} already has a replica, and RackAwareLevel is 2"
        )));
    }
    Ok(())
}

/// The oldest node set with room in which the rack has less than a third of the capacity. Otherwise nodes that register
/// rack by rack would fill each set from a single rack.
pub fn set_for(cluster: &Cluster<'_>, kind: PartitionKind, rack: Rack<'_>) -> Option<NodeSetId> {
    let state = cluster.state;
    let open = state.node_sets_of_zone(rack.zone).filter(|set| {
        let racks: Vec<&String> = match kind {
            PartitionKind::Data => state.data_nodes_of_set(set.id).map(|it| &it.rack).collect(),
            PartitionKind::Meta => state.meta_nodes_of_set(set.id).map(|it| &it.rack).collect(),
        };
        let capacity = set.effective_capacity(cluster.rules.node_set_capacity) as usize;
        racks.len() < capacity
            && racks.iter().filter(|it| **it == rack.name).count() < capacity.div_ceil(RACKS_NEEDED)
    });
    open.map(|it| it.id).min()
}
