//! Lists the partitions that a starting node compares its disks with.
//!
//! A node sets aside every replica whose partition is not in the list. So the list has all that the
//! node may hold, even partitions that are being created or moved, or whose record cannot be read.
//! A partition that the node does not hold only costs a line in its log.

use crate::ids::PartitionId;
use crate::model::key::Key;
use crate::model::{DataNode, DataPartition, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::{is_surveyed, was_restored};
use crate::plan::recovery::readdressed::may_bring;
use crate::plan::recovery::strays::strays_on;
use crate::plan::recovery::unrecorded::{has_moved_away, ids_in_doubt, is_unrecorded};
use crate::state::State;
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A data partition and the disk that holds it.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct PartitionOnDisk<'a> {
    #[serde(rename = "PartitionId")]
    pub partition_id: u64,
    #[serde(rename = "Disk")]
    pub disk: &'a str,
}

/// Data partitions that the node may hold. Discarded ones are left out unless `shows_discarded`.
pub fn data_partitions(
    state: &State,
    addr: &str,
    shows_discarded: impl Fn(PartitionId) -> bool,
) -> Vec<u64> {
    let is_shown = |dp: &&Arc<DataPartition>| !dp.is_discard || shows_discarded(dp.partition_id);
    // In a pass of its own, the processor fetches several records from memory at a time.
    let recorded: Vec<_> = state.data_partitions_on(addr).collect();
    let recorded = recorded.into_iter().filter(is_shown).map(|dp| dp.partition_id);
    let unsettled = unsettled(state, PartitionKind::Data, addr)
        .filter(|id| state.data_partitions.get(id).as_ref().is_none_or(is_shown));
    let mut ids: Vec<_> = recorded.map(|id| id.0).collect();
    ids.extend(unsettled.map(|id| id.0));
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// Meta partitions that the node may hold.
pub fn meta_partitions(state: &State, addr: &str) -> Vec<u64> {
    let recorded = state.meta_partitions_on(addr).map(|mp| mp.partition_id);
    let ids: BTreeSet<_> = recorded.chain(unsettled(state, PartitionKind::Meta, addr)).collect();
    ids.into_iter().map(|id| id.0).collect()
}

/// Adds what the node may hold without a record: what it has reported, and until it is surveyed after
/// a restore, all that lost masters may have put there.
pub fn and_unknown(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    addr: &str,
    mut held: Vec<u64>,
) -> Vec<u64> {
    let state = cluster.state;
    let reported = strays_on(cluster, kind, addr).filter(|it| is_unrecorded(cluster, it));
    held.extend(reported.map(|it| it.of.1.0));
    // A meta node never reports a replica whose volume has no record: it cannot load it.
    let may_hide = kind == PartitionKind::Meta && was_restored(state);
    if (may_hide || !is_surveyed(state, addr)) && !mutant!("a restored list has the records alone")
    {
        let recorded: Vec<PartitionId> = match kind {
            PartitionKind::Data => state.data_partitions.keys().copied().collect(),
            PartitionKind::Meta => state.meta_partitions.keys().copied().collect(),
        };
        let is_gone = |id: &PartitionId| {
            state.restored.is_none() && has_moved_away(cluster, (kind, *id), addr)
        };
        let all = recorded.into_iter().chain(ids_in_doubt(state, kind));
        held.extend(all.filter(|id| !is_gone(id)).map(|id| id.0));
    }
    held.sort_unstable();
    held.dedup();
    held
}

/// Adds what a starting node may have had under another address.
pub fn and_brought(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    addr: &str,
    mut held: Vec<u64>,
) -> Vec<u64> {
    let brought = may_bring(cluster, kind, addr);
    if !brought.is_empty() && !mutant!("a node is known by its address") {
        held.extend(brought.into_iter().map(|id| id.0));
        held.sort_unstable();
        held.dedup();
    }
    held
}

/// The disks of those data partitions. A node sets aside a replica that is missing here or has
/// another path, but compares nothing with an empty list.
///
/// Paths change with mounts, so the list is empty unless a failed disk may bring back a second copy of
/// a replica, which would displace the first. It is also empty while any disk is unknown.
pub fn disks<'a>(
    record_of: impl Fn(PartitionId) -> Option<&'a DataPartition>,
    node: &DataNode,
    partitions: &[u64],
) -> Vec<PartitionOnDisk<'a>> {
    let addr = &node.addr;
    let is_elsewhere = |id: &u64, failed: &str| {
        record_of(PartitionId(*id)).and_then(|it| it.disk_on(addr)).is_some_and(|it| it != failed)
    };
    let mut failed = node.failed_disks.iter();
    let may_have_two = failed.any(|(disk, ids)| ids.iter().any(|id| is_elsewhere(id, disk)));
    if !may_have_two && !mutant!("a node compares its mount paths") {
        return Vec::new();
    }
    let on_disk = |id: &u64| {
        let record = record_of(PartitionId(*id))?;
        let disk = record.disk_on(addr).filter(|disk| !disk.is_empty())?;
        Some(PartitionOnDisk { partition_id: *id, disk })
    };
    partitions.iter().map(on_disk).collect::<Option<_>>().unwrap_or_default()
}

/// Finds the record of a data partition, first among the few of a node.
pub(super) fn records<'a>(
    state: &'a State,
    addr: &str,
) -> impl Fn(PartitionId) -> Option<&'a DataPartition> + use<'a> {
    let own: Vec<_> = state.data_partitions_on(addr).map(|dp| (dp.partition_id, dp)).collect();
    move |id| match own.binary_search_by_key(&id, |(id, _)| *id) {
        Ok(at) => Some(&**own[at].1),
        Err(_) => state.data_partitions.get(&id).map(|dp| &**dp),
    }
}

/// Partitions that are being created on the node or moved to or from it, and those whose record
/// cannot be read.
fn unsettled<'a>(
    state: &'a State,
    kind: PartitionKind,
    addr: &'a str,
) -> impl Iterator<Item = PartitionId> + 'a {
    let created = state
        .create_intents
        .values()
        .filter(move |intent| intent.kind == kind && intent.hosts.iter().any(|host| host == addr));
    let moved = state
        .moves
        .values()
        .filter(move |mv| mv.kind == kind && (mv.from == addr || mv.to.addr == addr));
    let unreadable = state.unreadable.keys().filter_map(move |key| {
        match Key::parse(std::str::from_utf8(key).ok()?)? {
            Key::DataPartition(_, id) if kind == PartitionKind::Data => Some(id),
            Key::MetaPartition(_, id) if kind == PartitionKind::Meta => Some(id),
            _ => None,
        }
    });
    let is_left_out = mutant!("partitions under way are not listed");
    let under_way = created.map(|intent| intent.id).chain(moved.map(|mv| mv.partition));
    under_way.filter(move |_| !is_left_out).chain(unreadable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::VolumeId;
    use crate::model::{
        Counter, CounterValue, CreateIntent, Move, Record, ReplicaDisk, Restored, Survey,
    };
    use crate::plan::world::World;
    use crate::wire::peer::Peer;

    const NODE: &str = "10.0.0.1:17310";
    type Pair = (Vec<u8>, Vec<u8>);

    fn pair(record: &impl Record) -> Pair {
        (record.key().into_bytes(), record.encode())
    }

    fn partition(id: u64, disk: &str) -> DataPartition {
        let replicas = vec![ReplicaDisk {
            addr: NODE.into(),
            disk_path: disk.into(),
            ..ReplicaDisk::default()
        }];
        DataPartition {
            partition_id: PartitionId(id),
            vol_id: VolumeId(1),
            hosts: vec![NODE.into()].into(),
            replicas: replicas.into(),
            ..DataPartition::default()
        }
    }

    fn with_failed_disk() -> DataNode {
        let failed_disks = [("/disk3".into(), [7].into())].into();
        DataNode { addr: NODE.into(), failed_disks, ..DataNode::default() }
    }

    #[test]
    fn a_node_compares_paths_only_if_it_may_have_a_replica_twice() {
        let state = State::from_pairs(vec![pair(&partition(7, "/disk1"))]).unwrap();
        let listed = |disk: &str, id| {
            let failed_disks = [(disk.into(), [id].into())].into();
            disks(records(&state, NODE), &DataNode { failed_disks, ..with_failed_disk() }, &[7])
                .len()
        };
        assert_eq!([listed("/disk3", 7), listed("/disk3", 8), listed("/disk1", 7)], [1, 0, 0]);
    }

    /// What the node is told: ids and the number of disks. A discard of 6 is being taken back.
    fn told(more: &[Pair]) -> (Vec<u64>, usize) {
        let mut pairs = vec![pair(&partition(7, "/disk1")), pair(&partition(8, "/disk2"))];
        pairs.extend_from_slice(more);
        pairs.sort();
        let state = State::from_pairs(pairs).unwrap();
        let ids = data_partitions(&state, NODE, |id| id == PartitionId(6));
        let disks = disks(records(&state, NODE), &with_failed_disk(), &ids).len();
        (ids, disks)
    }

    #[test]
    fn a_starting_node_is_told_of_all_partitions_that_it_may_hold() {
        assert_eq!(told(&[]), (vec![7, 8], 2));
        let id = PartitionId(5);
        let created = CreateIntent { id, hosts: vec![NODE.into()], ..CreateIntent::default() };
        assert_eq!(told(&[pair(&created)]), (vec![5, 7, 8], 0));
        let moved = Move {
            partition: id,
            to: Peer { addr: NODE.into(), ..Peer::default() },
            ..Move::default()
        };
        assert_eq!(told(&[pair(&moved)]), (vec![5, 7, 8], 0));
        assert_eq!(told(&[(b"#dp#1#5".to_vec(), b"damaged".to_vec())]), (vec![5, 7, 8], 0));
        let discarded = |id| pair(&DataPartition { is_discard: true, ..partition(id, "/disk1") });
        assert_eq!(told(&[discarded(5), discarded(6)]), (vec![6, 7, 8], 3));
    }

    #[test]
    fn after_a_restore_no_node_sets_anything_aside() {
        let mut world = World::one_zone(1);
        world.put(partition(7, "/disk1"));
        world.put(CounterValue { counter: Counter::DataPartition, last: 1_000_008 });
        world.put(Restored::default());
        let told = |world: &World| and_unknown(&world.view(), PartitionKind::Data, NODE, vec![7]);
        // Before the backup, behind it, and behind an earlier and a later restore.
        let all = told(&world);
        assert!([1, 7, 100_008, 1_000_001, 1_100_008, 2_000_001].iter().all(|id| all.contains(id)));
        assert_eq!(disks(records(&world.state, NODE), &with_failed_disk(), &all), []);
        world.delete(&Restored::default());
        world.put(Survey::default());
        assert_eq!(told(&world), all, "the node has not been surveyed");
        world.put(Survey { surveyed: [NODE.to_owned()].into(), ..Survey::default() });
        assert_eq!(told(&world), [7]);
    }

    #[test]
    fn no_node_compares_disks_with_a_list_that_lacks_one() {
        assert_eq!(told(&[pair(&partition(5, ""))]), (vec![5, 7, 8], 0));
        assert_eq!(
            told(&[pair(&DataPartition { replicas: Default::default(), ..partition(5, "") })]),
            (vec![5, 7, 8], 0)
        );
    }
}
