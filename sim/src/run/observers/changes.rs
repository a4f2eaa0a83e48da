//! Passes the records that differ between two states to their checks.

use crate::checks::diff::{changes, new, written};
use crate::checks::ids::{Ids, Space};
use crate::checks::transitions::{self, Shape};
use crate::checks::{Violation, blame, drains, first_host, replies};
use crate::nodes::{Fleet, Kind};
use cfs_master::model::{DataPartition, MetaPartition, PartitionKind, Volume};
use cfs_master::state::State;
use imbl::OrdMap;
use std::collections::BTreeSet;
use std::sync::Arc;

/// G10 and T10, and tells the nodes of new first hosts. For each change once, whichever master shows it.
pub fn look_at_hosts(fleet: &Fleet, last: &State, state: &State) -> Result<(), Violation> {
    for (id, old, new) in changes(&last.data_partitions, &state.data_partitions) {
        if let Some(first) = new.and_then(|new| new.hosts.first()) {
            fleet.repairs_others(id.0, first);
        }
        if let Some((old, new)) = old.zip(new) {
            // Nodes are looked at a moment later. A host that has moved up may have got another replica by then.
            let key = (PartitionKind::Data, *id);
            let is_target = |it: &State| {
                it.moves.get(&key).is_some_and(|mv| new.hosts.first() == Some(&mv.to.addr))
            };
            if old.hosts.iter().skip(1).ne(new.hosts.iter()) || is_target(last) || is_target(state)
            {
                first_host::check(old, new, |host| fleet.is_complete(host, id.0))?;
            }
        }
    }
    for (id, damage) in written(&last.damage, &state.damage) {
        blame::check(damage, |host| fleet.is_intact(host, id.0))?;
    }
    // An outage that is over justifies no later repair (P3).
    let outages = last.autopilot.iter().flat_map(|it| it.outages.keys());
    let is_over = |addr: &&String| state.autopilot.iter().all(|it| !it.outages.contains_key(*addr));
    outages.filter(is_over).for_each(|addr| fleet.forget_silences(addr));
    Ok(())
}

/// Checks the ids that are new since the last look.
pub fn look_at_ids(ids: &mut Ids, last: &State, state: &State) -> Result<(), Violation> {
    let common = Space::Common;
    for (id, volume) in written(&last.volumes, &state.volumes) {
        ids.observe(common, id.0, &format!("volume {}", volume.name))?;
    }
    for (id, node) in written(&last.data_nodes, &state.data_nodes) {
        ids.observe(common, id.0, &format!("data node {}", node.addr))?;
    }
    for (id, node) in written(&last.meta_nodes, &state.meta_nodes) {
        ids.observe(common, id.0, &format!("meta node {}", node.addr))?;
    }
    for (id, set) in written(&last.node_sets, &state.node_sets) {
        ids.observe(common, id.0, &format!("node set of {}", set.zone_name))?;
    }
    for (id, partition) in written(&last.data_partitions, &state.data_partitions) {
        ids.observe(
            Space::DataPartition,
            id.0,
            &format!("data partition of {}", partition.vol_name),
        )?;
    }
    for (id, partition) in written(&last.meta_partitions, &state.meta_partitions) {
        ids.observe(
            Space::MetaPartition,
            id.0,
            &format!("meta partition of {} from {}", partition.vol_name, partition.start),
        )?;
    }
    Ok(())
}

/// G5 and G15: each change of a record since the last look.
pub fn look_at_changes(last: &State, state: &State) -> Result<(), Violation> {
    for (_, old, new) in changes(&last.decommission_disks, &state.decommission_disks) {
        old.zip(new).map_or(Ok(()), |(old, new)| drains::check(old, new))?;
    }
    for (_, old, new) in changes(&last.data_partitions, &state.data_partitions) {
        old.zip(new)
            .map_or(Ok(()), |(old, new)| transitions::replica_count([last, state], old, new))?;
    }
    judge(&last.volumes, &state.volumes, |id| id.0, volume_shape)?;
    judge(&last.meta_partitions, &state.meta_partitions, |id| id.0, meta_shape)?;
    judge(&last.data_partitions, &state.data_partitions, |id| id.0, data_shape)
}

fn volume_shape(volume: &Volume) -> Shape {
    let status = match volume.waits_for_deletion() {
        true => transitions::DELETION_DELAYED,
        false => u64::from(volume.status.0),
    };
    Shape::Volume { name: volume.name.clone(), status }
}

fn meta_shape(partition: &MetaPartition) -> Shape {
    Shape::MetaPartition { volume: partition.vol_id.0, start: partition.start, end: partition.end }
}

fn data_shape(partition: &DataPartition) -> Shape {
    Shape::DataPartition { volume: partition.vol_id.0, replicas: u64::from(partition.replica_num) }
}

fn judge<K: Ord + Clone, V: PartialEq>(
    from: &OrdMap<K, Arc<V>>,
    to: &OrdMap<K, Arc<V>>,
    number: impl Fn(&K) -> u64,
    shape: impl Fn(&V) -> Shape,
) -> Result<(), Violation> {
    let shape = |record: Option<&Arc<V>>| record.map(|record| shape(record));
    changes(from, to).try_for_each(|(key, old, new)| {
        transitions::check(number(key), shape(old).as_ref(), shape(new).as_ref())
    })
}

/// T2: checks each partition that is new since the last look. Leaves out the target of a move,
/// because a host joins before it has a replica.
pub fn look_at_replies(fleet: &Fleet, last: &State, state: &State) -> Result<(), Violation> {
    let settled = |kind, id, mut hosts: Vec<String>| {
        hosts.retain(|host| state.moves.get(&(kind, id)).is_none_or(|mv| mv.to.addr != *host));
        hosts
    };
    for (id, partition) in new(&last.data_partitions, &state.data_partitions) {
        let answered: BTreeSet<String> = fleet.answered(Kind::Data, id.0);
        let hosts = settled(PartitionKind::Data, *id, partition.hosts.to_vec());
        replies::check("data", id.0, &hosts, &answered)?;
    }
    for (id, partition) in new(&last.meta_partitions, &state.meta_partitions) {
        let answered: BTreeSet<String> = fleet.answered(Kind::Meta, id.0);
        let hosts = settled(PartitionKind::Meta, *id, partition.hosts.to_vec());
        replies::check("meta", id.0, &hosts, &answered)?;
    }
    Ok(())
}
