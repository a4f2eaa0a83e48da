//! Compares what two masters say of one cluster. What follows from reports, such as leaders and usage, is left out.

use super::Catalog;
use crate::ids::NodeId;
use crate::model::{DataPartition, MetaPartition, Volume};
use crate::state::State;
use std::collections::BTreeMap;

/// A description of each node, volume and partition, by its name.
pub struct Inventory(BTreeMap<String, String>);

impl Inventory {
    pub fn served(it: &Catalog) -> Self {
        let nodes = it.cluster.nodes();
        let all = nodes.map(|it| node(&it.addr, it.id)).chain(it.volumes.iter().map(volume));
        Self(all.chain(it.data.values().map(data)).chain(it.meta.values().map(meta)).collect())
    }

    pub fn stored(it: &State) -> Self {
        let mut all = BTreeMap::from_iter(it.data_nodes.values().map(|it| node(&it.addr, it.id)));
        all.extend(it.meta_nodes.values().map(|it| node(&it.addr, it.id)));
        all.extend(it.volumes.values().map(|it| volume(it)));
        all.extend(it.data_partitions.values().map(|it| data(it)));
        all.extend(it.meta_partitions.values().map(|it| meta(it)));
        Self(all)
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// What `later` lacks or has otherwise. What it has in addition was created meanwhile.
    pub fn differences(&self, later: &Self) -> Vec<String> {
        let differing = self.0.iter().filter(|(name, was)| later.0.get(*name) != Some(was));
        let now = |name| later.0.get(name).map_or("absent", String::as_str);
        differing.map(|(name, was)| format!("{name}: was {was}; is {}", now(name))).collect()
    }
}

fn node(addr: &str, id: NodeId) -> (String, String) {
    (format!("node {addr}"), format!("ID {id}"))
}

fn volume(it: &Volume) -> (String, String) {
    let Volume { id, owner, capacity, dp_replica_num, forbidden, .. } = it;
    let text = format!(
        "ID {id}, owner {owner}, {capacity} GiB, {dp_replica_num} replicas, forbidden: {forbidden}"
    );
    (format!("volume {}", it.name), text)
}

fn data(it: &DataPartition) -> (String, String) {
    let text =
        format!("of volume {} on {}, discarded: {}", it.vol_id, it.hosts.join(" "), it.is_discard);
    (format!("data partition {}", it.partition_id), text)
}

fn meta(it: &MetaPartition) -> (String, String) {
    let text = format!(
        "inodes {} to {} of volume {} on {}",
        it.start,
        it.end,
        it.vol_id,
        it.hosts.join(" ")
    );
    (format!("meta partition {}", it.partition_id), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::World;

    #[test]
    fn a_lost_or_changed_record_is_named_and_a_new_one_is_not() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let before = Inventory::stored(&world.state);
        world.data_partition(&volume, 7);
        let grown = Inventory::stored(&world.state);
        assert!(before.differences(&grown).is_empty());
        assert!(grown.differences(&before)[0].starts_with("data partition 7: "));
        world.put(Volume { forbidden: true, ..volume });
        assert_eq!(grown.differences(&Inventory::stored(&world.state)).len(), 1);
    }
}
