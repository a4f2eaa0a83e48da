//! Compares what two masters say of one cluster. What follows from reports, such as leaders and usage, is left out.

use super::Catalog;
use crate::ids::NodeId;
use crate::model::{DataPartition, DecommissionStatus, MetaPartition, Volume};
use crate::state::State;
use std::collections::BTreeMap;
use std::fmt;

/// A description of each node, volume and partition, by its name.
pub struct Inventory(BTreeMap<String, Description>);

struct Description {
    text: String,
    /// `None`: it has none, or is being moved. Then they change at any time, and cfs-master hides the new one.
    hosts: Option<String>,
}

impl Description {
    fn matches(&self, other: &Self) -> bool {
        let hosts = self.hosts.as_ref().zip(other.hosts.as_ref());
        self.text == other.text && hosts.is_none_or(|(ours, theirs)| ours == theirs)
    }
}

impl fmt::Display for Description {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        self.hosts.iter().try_for_each(|hosts| write!(f, ", on {hosts}"))
    }
}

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
        let differing = self
            .0
            .iter()
            .filter(|(name, was)| !later.0.get(*name).is_some_and(|it| it.matches(was)));
        let now = |name| later.0.get(name).map_or("absent".to_owned(), Description::to_string);
        differing.map(|(name, was)| format!("{name}: was {was}; is {}", now(name))).collect()
    }
}

fn node(addr: &str, id: NodeId) -> (String, Description) {
    (format!("node {addr}"), Description { text: format!("ID {id}"), hosts: None })
}

fn volume(it: &Volume) -> (String, Description) {
    let Volume { id, owner, capacity, dp_replica_num, forbidden, .. } = it;
    let text = format!(
        "ID {id}, owner {owner}, {capacity} GiB, {dp_replica_num} replicas, forbidden: {forbidden}"
    );
    (format!("volume {}", it.name), Description { text, hosts: None })
}

fn data(it: &DataPartition) -> (String, Description) {
    let text = format!("of volume {}, discarded: {}", it.vol_id, it.is_discard);
    let is_moving = it.is_recover || it.decommission_status != DecommissionStatus::INITIAL;
    let hosts = (!is_moving).then(|| it.hosts.join(" "));
    (format!("data partition {}", it.partition_id), Description { text, hosts })
}

fn meta(it: &MetaPartition) -> (String, Description) {
    let text = format!("inodes {} to {} of volume {}", it.start, it.end, it.vol_id);
    let hosts = (!it.is_recover).then(|| it.hosts.join(" "));
    (format!("meta partition {}", it.partition_id), Description { text, hosts })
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

    #[test]
    fn hosts_are_compared_unless_the_partition_is_being_moved() {
        let (mut world, _, dp) = World::with_data_partition(4);
        let before = Inventory::stored(&world.state);
        for is_recover in [false, true] {
            let hosts = dp.hosts.iter().skip(1).cloned().collect();
            world.put(DataPartition { hosts, is_recover, ..dp.clone() });
            let after = Inventory::stored(&world.state);
            assert_eq!(before.differences(&after).is_empty(), is_recover);
            assert_eq!(after.differences(&before).is_empty(), is_recover);
        }
    }
}
