//! Derived indexes: kept along with the tables, never stored. Each can be recounted from the
//! tables.

mod gathered;

pub(super) use gathered::Gathered;

use super::State;
use super::by_id::ById;
use super::by_text::ByText;
use super::contents::Contents;
use super::tables::Any;
use crate::ids::{NodeId, NodeSetId, PartitionId, VolumeId};
use crate::limits::work::touch;
use crate::model::{
    DataNode, DataPartition, DecommissionStatus, FlashNode, InternedList, MediaType, MetaNode,
    MetaPartition, NodeSet, PartitionKind, User, Volume,
};
use crate::wire::peer::Peer;
use crate::wire::peer::machine;
use imbl::{OrdMap, OrdSet};
use std::sync::Arc;

/// Data partitions by id.
pub type DataPartitions = OrdMap<PartitionId, Arc<DataPartition>>;

/// Sums over data partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub all: usize,
    /// Those with more or fewer hosts than they should have.
    pub wrong_host_number: usize,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Indexes {
    /// Ids by text, ascending; one per text, as a rule.
    volumes_by_name: ByText<Vec<VolumeId>>,
    data_nodes_by_addr: ByText<Vec<NodeId>>,
    data_nodes_by_machine: ByText<Vec<NodeId>>,
    meta_nodes_by_addr: ByText<Vec<NodeId>>,
    flash_nodes_by_addr: ByText<Vec<NodeId>>,
    node_sets_by_zone: ByText<Vec<NodeSetId>>,
    zones: OrdSet<Arc<str>>,
    data_nodes_by_set: OrdSet<(NodeSetId, NodeId)>,
    meta_nodes_by_set: OrdSet<(NodeSetId, NodeId)>,
    flash_nodes_by_group: OrdSet<(u64, NodeId)>,
    data_partitions_by_volume: OrdMap<VolumeId, ById<DataPartition>>,
    counts: OrdMap<(VolumeId, MediaType), Counts>,
    /// With the first inode.
    meta_partitions_by_volume: OrdSet<(VolumeId, u64, PartitionId)>,
    data_partitions_by_host: ByText<ById<DataPartition>>,
    meta_partitions_by_host: ByText<ById<MetaPartition>>,
    /// With a decommission in the record, by source node; "" where a replica is being added.
    data_partitions_by_source: OrdSet<(Arc<str>, PartitionId)>,
    recovering_meta_partitions: OrdSet<PartitionId>,
    leftovers_by_node: OrdMap<(PartitionKind, String), usize>,
}

/// The source node of a decommission, if the record holds one.
fn source(partition: &DataPartition) -> Option<&str> {
    let source = partition.decommission_src_addr.as_str();
    (!source.is_empty() || partition.decommission_status != DecommissionStatus::INITIAL)
        .then_some(source)
}

fn has_wrong_host_number(partition: &DataPartition) -> bool {
    partition.hosts.len() != usize::from(partition.replica_num)
}

fn in_text<Id: Copy + Ord>(index: &mut ByText<Vec<Id>>, text: &str, id: Id, present: bool) {
    match index.get_mut(text) {
        Some(ids) => match (ids.binary_search(&id), present) {
            (Err(at), true) => ids.insert(at, id),
            (Ok(at), false) => {
                ids.remove(at);
                if ids.is_empty() {
                    index.remove(text);
                }
            }
            _ => {}
        },
        None if present => {
            index.insert(text.into(), vec![id]);
        }
        None => {}
    }
}

fn in_set<T: Ord + Clone>(index: &mut OrdSet<T>, item: T, present: bool) {
    if present {
        index.insert(item);
    } else {
        index.remove(&item);
    }
}

/// `partition`: none takes it out.
fn in_hosts<P: Clone>(
    index: &mut ByText<ById<P>>,
    hosts: &InternedList<String>,
    id: PartitionId,
    partition: Option<&Arc<P>>,
) {
    for host in hosts.iter().map(String::as_str) {
        match (index.get_mut(host).map(ById::map_mut), partition) {
            (Some(held), Some(partition)) => drop(held.insert(id, partition.clone())),
            (None, Some(partition)) => {
                drop(index.insert(host.into(), ById::Sorted(OrdMap::unit(id, partition.clone()))))
            }
            (Some(held), None) => {
                held.remove(&id);
                if held.is_empty() {
                    index.remove(host);
                }
            }
            (None, None) => {}
        }
    }
}

impl Indexes {
    /// Builds all indexes from scratch.
    pub(super) fn of(contents: &Contents) -> Self {
        let mut indexes = Self::default();
        Any::each(contents, |record| indexes.note(&record, true));
        indexes
    }

    /// Updates the indexes for a record that was changed, added or removed.
    pub(super) fn change(&mut self, old: Option<&Any>, new: Option<&Any>) {
        if let Some(old) = old {
            self.note(old, false);
        }
        if let Some(new) = new {
            self.note(new, true);
        }
    }

    fn note(&mut self, record: &Any, present: bool) {
        match record {
            Any::Volume(volume) => {
                in_text(&mut self.volumes_by_name, &volume.name, volume.id, present)
            }
            Any::DataNode(node) => {
                in_text(&mut self.data_nodes_by_addr, &node.addr, node.id, present);
                in_text(&mut self.data_nodes_by_machine, machine(&node.addr), node.id, present);
                in_set(&mut self.data_nodes_by_set, (node.node_set_id, node.id), present);
            }
            Any::MetaNode(node) => {
                in_text(&mut self.meta_nodes_by_addr, &node.addr, node.id, present);
                in_set(&mut self.meta_nodes_by_set, (node.node_set_id, node.id), present);
            }
            Any::FlashNode(node) => {
                in_text(&mut self.flash_nodes_by_addr, &node.addr, node.id, present);
                in_set(&mut self.flash_nodes_by_group, (node.flash_group_id, node.id), present);
            }
            Any::NodeSet(set) => {
                let zone = set.effective_zone_name();
                in_text(&mut self.node_sets_by_zone, zone, set.id, present);
                let is_zone = self.node_sets_by_zone.contains_key(zone);
                in_set(&mut self.zones, zone.into(), is_zone);
            }
            Any::DataPartition(partition) => {
                self.in_volume(partition, present);
                in_hosts(
                    &mut self.data_partitions_by_host,
                    &partition.hosts,
                    partition.partition_id,
                    present.then_some(partition),
                );
                if let Some(source) = source(partition) {
                    in_set(
                        &mut self.data_partitions_by_source,
                        (source.into(), partition.partition_id),
                        present,
                    );
                }
            }
            Any::MetaPartition(partition) => {
                if partition.is_recover {
                    in_set(&mut self.recovering_meta_partitions, partition.partition_id, present);
                }
                in_set(
                    &mut self.meta_partitions_by_volume,
                    (partition.vol_id, partition.start, partition.partition_id),
                    present,
                );
                in_hosts(
                    &mut self.meta_partitions_by_host,
                    &partition.hosts,
                    partition.partition_id,
                    present.then_some(partition),
                );
            }
            Any::Leftover(left) => {
                let node = (left.kind, left.addr.clone());
                let before = self.leftovers_by_node.remove(&node).unwrap_or(0);
                let count = if present { before + 1 } else { before - 1 };
                self.leftovers_by_node.extend((count > 0).then_some((node, count)));
            }
            _ => {}
        }
    }

    fn in_volume(&mut self, partition: &Arc<DataPartition>, present: bool) {
        let (volume, media) = (partition.vol_id, partition.media_type);
        let all = self.data_partitions_by_volume.entry(volume).or_default().map_mut();
        let counts = self.counts.entry((volume, media)).or_default();
        let is_wrong = usize::from(has_wrong_host_number(partition));
        if present {
            all.insert(partition.partition_id, partition.clone());
            counts.all += 1;
            counts.wrong_host_number += is_wrong;
            return;
        }
        all.remove(&partition.partition_id);
        counts.all -= 1;
        counts.wrong_host_number -= is_wrong;
        if counts.all == 0 {
            self.counts.remove(&(volume, media));
        }
        if all.is_empty() {
            self.data_partitions_by_volume.remove(&volume);
        }
    }
}

const FIRST: u64 = u64::MIN;
const LAST: u64 = u64::MAX;

/// Look-ups by index. Records come in the order of their ids where nothing else is said.
impl State {
    pub fn recovering_meta_partitions(&self) -> impl Iterator<Item = &Arc<MetaPartition>> {
        self.indexes.recovering_meta_partitions.iter().filter_map(|id| self.meta_partitions.get(id))
    }

    pub fn nodes_with_leftovers(&self) -> impl Iterator<Item = &(PartitionKind, String)> {
        self.indexes.leftovers_by_node.keys()
    }

    /// Of several with one name, that with the highest id, as in v3.5.3.
    pub fn volume_by_name(&self, name: &str) -> Option<&Arc<Volume>> {
        self.volumes.get(self.indexes.volumes_by_name.get(name)?.last()?)
    }

    /// Nodes that may still hold a replica that was removed from this partition.
    pub fn leftovers_of(
        &self,
        kind: PartitionKind,
        id: PartitionId,
    ) -> impl Iterator<Item = &String> {
        let here = self.leftovers.range((kind, id, String::new())..).map(|(key, _)| key);
        here.take_while(move |(of, partition, _)| (*of, *partition) == (kind, id))
            .map(|(_, _, addr)| addr)
    }

    /// Of several with one address, that with the lowest id, as in v3.5.3.
    pub fn data_node_by_addr(&self, addr: &str) -> Option<&Arc<DataNode>> {
        self.data_nodes.get(self.indexes.data_nodes_by_addr.get(addr)?.first()?)
    }

    /// Some data nodes have the same IP address or host name.
    pub fn has_shared_machine(&self) -> bool {
        self.data_machine_count() < self.data_nodes.len()
    }

    pub fn data_machine_count(&self) -> usize {
        self.indexes.data_nodes_by_machine.len()
    }

    /// A data node has this IP address or host name.
    pub fn has_data_node_on(&self, machine: &str) -> bool {
        self.indexes.data_nodes_by_machine.contains_key(machine)
    }

    /// Of several with one address, that with the lowest id.
    pub fn meta_node_by_addr(&self, addr: &str) -> Option<&Arc<MetaNode>> {
        self.meta_nodes.get(self.indexes.meta_nodes_by_addr.get(addr)?.first()?)
    }

    /// The node that has replicas of this kind, as a member of their raft groups.
    pub fn peer(&self, kind: PartitionKind, addr: &str) -> Option<Peer> {
        match kind {
            PartitionKind::Data => self.data_node_by_addr(addr).map(|node| node.peer()),
            PartitionKind::Meta => self.meta_node_by_addr(addr).map(|node| node.peer()),
        }
    }

    /// Of several with one address, that with the lowest id.
    pub fn flash_node_by_addr(&self, addr: &str) -> Option<&Arc<FlashNode>> {
        self.flash_nodes.get(self.indexes.flash_nodes_by_addr.get(addr)?.first()?)
    }

    /// The user whose access key it is.
    pub fn user_by_access_key(&self, access_key: &str) -> Option<&Arc<User>> {
        self.users.get(&self.access_keys.get(access_key)?.user_id)
    }

    pub fn data_partitions_of_volume(
        &self,
        volume: VolumeId,
    ) -> impl DoubleEndedIterator<Item = &Arc<DataPartition>> {
        let of_volume = self.indexes.data_partitions_by_volume.get(&volume);
        of_volume.into_iter().flat_map(|it| it.map().values()).inspect(|_| touch())
    }

    /// The first of them whose ID is not below `from`.
    pub fn data_partition_from(&self, volume: VolumeId, from: PartitionId) -> Option<PartitionId> {
        self.data_partitions_from(volume, from).next().map(|it| it.partition_id)
    }

    /// All of them whose ID is not below `from`.
    pub fn data_partitions_from(
        &self,
        volume: VolumeId,
        from: PartitionId,
    ) -> impl Iterator<Item = &Arc<DataPartition>> {
        let of_volume = self.indexes.data_partitions_by_volume.get(&volume);
        of_volume.into_iter().flat_map(move |it| it.map().range(from..)).map(|(_, it)| it)
    }

    /// How many data partitions a volume has, by the medium in their records.
    pub fn counts_of_volume(&self, id: VolumeId) -> impl Iterator<Item = (MediaType, Counts)> + '_ {
        let counts = self.indexes.counts.range((id, MediaType(0))..=(id, MediaType(u32::MAX)));
        counts.map(|((_, media), counts)| (*media, *counts))
    }

    /// The same for all media.
    pub fn data_partition_count_of(&self, id: VolumeId) -> usize {
        self.indexes.data_partitions_by_volume.get(&id).map_or(0, ById::len)
    }

    /// Meta partitions of a volume, by first inode.
    pub fn meta_partitions_of_volume(
        &self,
        volume: VolumeId,
    ) -> impl DoubleEndedIterator<Item = &Arc<MetaPartition>> {
        let ids = self
            .indexes
            .meta_partitions_by_volume
            .range((volume, FIRST, PartitionId(FIRST))..=(volume, LAST, PartitionId(LAST)));
        ids.filter_map(|(_, _, id)| self.meta_partitions.get(id)).inspect(|_| touch())
    }

    /// Data partitions with a replica on this node.
    pub fn data_partitions_on(
        &self,
        addr: &str,
    ) -> impl DoubleEndedIterator<Item = &Arc<DataPartition>> + use<'_> {
        self.indexes.data_partitions_by_host.get(addr).into_iter().flat_map(|it| it.map().values())
    }

    /// The same to keep. It costs little to tell what has changed since.
    pub fn data_partitions_by_id_on(&self, addr: &str) -> DataPartitions {
        self.indexes.data_partitions_by_host.get(addr).map(ById::map).cloned().unwrap_or_default()
    }

    /// Meta partitions with a replica on this node.
    pub fn meta_partitions_on(
        &self,
        addr: &str,
    ) -> impl DoubleEndedIterator<Item = &Arc<MetaPartition>> + use<'_> {
        self.indexes.meta_partitions_by_host.get(addr).into_iter().flat_map(|it| it.map().values())
    }

    /// Data partitions whose record holds a decommission from this node.
    pub fn data_partitions_leaving(
        &self,
        addr: &str,
    ) -> impl DoubleEndedIterator<Item = &Arc<DataPartition>> + use<'_> {
        let addr: Arc<str> = addr.into();
        let ids = self
            .indexes
            .data_partitions_by_source
            .range((addr.clone(), PartitionId(FIRST))..=(addr, PartitionId(LAST)));
        ids.filter_map(|(_, id)| self.data_partitions.get(id))
    }

    /// Data partitions whose record holds a decommission or a replica being added, by source node.
    pub fn data_partitions_marked(&self) -> impl DoubleEndedIterator<Item = &Arc<DataPartition>> {
        self.indexes
            .data_partitions_by_source
            .iter()
            .filter_map(|(_, id)| self.data_partitions.get(id))
    }

    /// Number of partitions with a replica on this node.
    pub fn partition_count_on(&self, kind: PartitionKind, addr: &str) -> usize {
        match kind {
            PartitionKind::Data => self.data_partition_count_on(addr),
            PartitionKind::Meta => self.meta_partition_count_on(addr),
        }
    }

    /// Number of data partitions with a replica on this node.
    pub fn data_partition_count_on(&self, addr: &str) -> usize {
        self.indexes.data_partitions_by_host.get(addr).map_or(0, ById::len)
    }

    /// Number of meta partitions with a replica on this node.
    pub fn meta_partition_count_on(&self, addr: &str) -> usize {
        self.indexes.meta_partitions_by_host.get(addr).map_or(0, ById::len)
    }

    pub fn node_sets_of_zone(
        &self,
        zone: &str,
    ) -> impl DoubleEndedIterator<Item = &Arc<NodeSet>> + use<'_> {
        let ids = self.indexes.node_sets_by_zone.get(zone).into_iter().flatten();
        ids.filter_map(|id| self.node_sets.get(id))
    }

    /// Zones that have node sets, by name.
    pub fn zone_names(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.indexes.zones.iter().map(|name| &**name)
    }

    pub fn data_nodes_of_set(
        &self,
        set: NodeSetId,
    ) -> impl DoubleEndedIterator<Item = &Arc<DataNode>> {
        let ids = self.indexes.data_nodes_by_set.range((set, NodeId(FIRST))..=(set, NodeId(LAST)));
        ids.filter_map(|(_, id)| self.data_nodes.get(id))
    }

    pub fn meta_nodes_of_set(
        &self,
        set: NodeSetId,
    ) -> impl DoubleEndedIterator<Item = &Arc<MetaNode>> {
        let ids = self.indexes.meta_nodes_by_set.range((set, NodeId(FIRST))..=(set, NodeId(LAST)));
        ids.filter_map(|(_, id)| self.meta_nodes.get(id))
    }

    /// Flash nodes of a flash group; group 0 are the nodes in none.
    pub fn flash_nodes_of_group(
        &self,
        group: u64,
    ) -> impl DoubleEndedIterator<Item = &Arc<FlashNode>> {
        let ids =
            self.indexes.flash_nodes_by_group.range((group, NodeId(FIRST))..=(group, NodeId(LAST)));
        ids.filter_map(|(_, id)| self.flash_nodes.get(id))
    }
}
