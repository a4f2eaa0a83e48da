//! Racks, and how strictly replicas are kept in different ones.

pub mod guard;
#[cfg(test)]
mod tests;

use crate::cluster::Cluster;

use crate::ids::NodeSetId;

use crate::cluster::names::compare;
use crate::cluster::partition::Partition;
use crate::model::PartitionKind;
use crate::model::cubefs::nodes::DEFAULT_RACK;
use crate::model::record::set_or;
use crate::state::State;
use std::cmp::Ordering;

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

/// Racks of one name in two zones are different racks. The case of a name does not matter.
#[derive(Clone, Copy, Debug, Default, Eq)]
pub struct Rack<'a> {
    pub zone: &'a str,
    pub name: &'a str,
}

impl Ord for Rack<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.zone.cmp(other.zone).then_with(|| compare(self.name, other.name))
    }
}

impl PartialOrd for Rack<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Rack<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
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
    set_or(stored, DEFAULT_RACK)
}

/// The rack of each host.
pub fn names<P: Partition>(state: &State, partition: &P) -> Vec<String> {
    partition.hosts().iter().map(|it| Rack::of(state, P::KIND, it).name.to_owned()).collect()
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
            && racks.iter().filter(|it| compare(it, rack.name).is_eq()).count()
                < capacity.div_ceil(RACKS_NEEDED)
    });
    open.map(|it| it.id).min()
}
