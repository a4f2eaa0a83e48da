//! Puts a data partition into the midst of a decommission of v3.5.3: its record, and what its nodes
//! hold.

use crate::nodes::{Kind, NodeView, Part};
use crate::world::entropy::Stream;
use cfs_master::ids::NodeId;
use cfs_master::model::{DataPartition, DecommissionStatus, DecommissionType, ReplicaDisk};
use cfs_master::wire::peer::Peer;

/// What v3.5.3 does one after the other. It may have stopped after any of them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    /// The old replica leaves the raft group.
    Expel,
    /// It leaves the record.
    Leave,
    Delete,
    /// The new one joins raft group and record.
    Join,
    Create,
    Repair,
}

/// Three replicas: the old one goes first.
const OF_THREE: [Step; 6] =
    [Step::Expel, Step::Leave, Step::Delete, Step::Join, Step::Create, Step::Repair];
/// One or two replicas: the new one comes first.
const OF_FEWER: [Step; 6] =
    [Step::Join, Step::Create, Step::Repair, Step::Expel, Step::Leave, Step::Delete];

/// Begins the decommission of a replica, and stops it after a drawn step. `may_move` says whether
/// a replica may go from one node to another.
pub fn begin(
    stream: &mut Stream,
    partition: &mut DataPartition,
    nodes: &mut [NodeView],
    may_move: impl Fn(&str, &str) -> bool,
) {
    let from = stream.pick(&partition.hosts.to_vec()).clone();
    let may_take = |node: &&NodeView| {
        node.kind == Kind::Data
            && node.id > 0
            && !partition.has_host(&node.addr)
            && may_move(&from, &node.addr)
    };
    let free: Vec<&NodeView> = nodes.iter().filter(may_take).collect();
    if free.is_empty() {
        return;
    }
    let node = stream.pick(&free);
    let to = Peer { id: NodeId(node.id), addr: node.addr.clone(), ..Peer::default() };
    let steps = if partition.has_special_replica_num() { OF_FEWER } else { OF_THREE };
    let done = &steps[..stream.below(steps.len() as u64 + 1) as usize];
    partition.decommission_src_disk_path = partition.disk_on(&from).unwrap_or_default().into();
    partition.decommission_type = DecommissionType::MANUAL;
    partition.decommission_term = 1;
    partition.decommission_weight = 2;
    partition.decommission_status = status(stream, done);
    partition.decommission_need_rollback =
        partition.decommission_status == DecommissionStatus::FAIL;
    partition.is_recover = done.contains(&Step::Create);
    // The target is chosen shortly before the first step.
    if !done.is_empty() || stream.chance(500) {
        partition.decommission_dst_addr = to.addr.as_str().into();
    }
    // The migration of a node names one target for all partitions, also for those that it hosts.
    let other = partition.hosts.iter().find(|it| **it != from).cloned();
    if let Some(host) = other.filter(|_| done.is_empty() && stream.chance(500)) {
        partition.decommission_dst_addr = host.into();
        partition.decommission_dst_addr_specify = true;
    }
    for step in done {
        take(*step, partition, nodes, &from, &to);
    }
    partition.decommission_src_addr = from.into();
}

/// A status that v3.5.3 may have written by then.
fn status(stream: &mut Stream, done: &[Step]) -> DecommissionStatus {
    let is_created = done.contains(&Step::Create);
    let mut may_be = vec![DecommissionStatus::PAUSE];
    may_be.push(match done.len() {
        0 => DecommissionStatus::MARKED,
        6 => DecommissionStatus::SUCCESS,
        _ if is_created => DecommissionStatus::RUNNING,
        _ => DecommissionStatus::PREPARE,
    });
    // The new replica is to be taken back.
    if done.last().is_some_and(|step| matches!(step, Step::Join | Step::Create)) {
        may_be.push(DecommissionStatus::FAIL);
    }
    *stream.pick(&may_be)
}

fn take(step: Step, record: &mut DataPartition, nodes: &mut [NodeView], from: &str, to: &Peer) {
    let id = record.partition_id.0;
    // Meta partitions have the same ids.
    let mut nodes: Vec<&mut NodeView> =
        nodes.iter_mut().filter(|node| node.kind == Kind::Data).collect();
    match step {
        Step::Leave => {
            record.hosts.retain(|host| host != from);
            record.peers.retain(|peer| peer.addr != from);
            record.replicas.retain(|replica| replica.addr != from);
        }
        Step::Expel => {
            nodes.iter_mut().filter_map(|node| node.parts.get_mut(&id)).for_each(|part| {
                part.hosts.retain(|host| host != from);
                part.peers.retain(|peer| peer.addr != from);
            });
        }
        Step::Delete => {
            let node = nodes.iter_mut().find(|node| node.addr == from);
            node.into_iter().for_each(|node| drop(node.parts.remove(&id)));
        }
        Step::Join => {
            record.hosts.push(to.addr.clone());
            record.peers.push(to.clone());
            nodes.iter_mut().filter_map(|node| node.parts.get_mut(&id)).for_each(|part| {
                part.hosts.push(to.addr.clone());
                part.peers.push(to.clone());
            });
        }
        Step::Create => {
            let held = nodes.iter().find_map(|node| node.parts.get(&id)).cloned();
            let new = Part { is_stopped: true, is_recovering: true, ..held.unwrap_or_default() };
            record.replicas.push(ReplicaDisk::new(&to.addr, &new.disk));
            let node = nodes.iter_mut().find(|node| node.addr == to.addr);
            node.into_iter().for_each(|node| drop(node.parts.insert(id, new.clone())));
        }
        Step::Repair => {
            let node = nodes.iter_mut().find(|node| node.addr == to.addr);
            let part = node.and_then(|node| node.parts.get_mut(&id));
            part.into_iter()
                .for_each(|part| (part.is_stopped, part.is_recovering) = (false, false));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::{PartitionId, VolumeId};
    use cfs_master::model::{MediaType, StorageClass, Volume};
    use std::collections::BTreeSet;

    /// A data partition with this many replicas on the first of five nodes.
    fn partition(replicas: u8) -> (DataPartition, Vec<NodeView>) {
        let name = |i: u64| format!("10.0.1.{i}:17310");
        let peer = |i: u64| Peer { id: NodeId(i), addr: name(i), ..Peer::default() };
        let hosts: Vec<String> = (1..=u64::from(replicas)).map(name).collect();
        let peers: Vec<Peer> = (1..=u64::from(replicas)).map(peer).collect();
        let mut volume = Volume::new(VolumeId(1), "v", "o", 0, StorageClass::REPLICA_SSD);
        volume.dp_replica_num = replicas;
        let id = PartitionId(7);
        let record = DataPartition::new(id, &volume, hosts.clone(), peers.clone(), MediaType::SSD);
        let part = Part { hosts: hosts.clone(), peers, ..Part::default() };
        let node = |i: u64| NodeView {
            addr: name(i),
            kind: Kind::Data,
            id: i,
            up: true,
            zone: "default".into(),
            parts: hosts.contains(&name(i)).then(|| (id.0, part.clone())).into_iter().collect(),
        };
        (record, (1..=5).map(node).collect())
    }

    #[test]
    fn a_complete_replica_stays_and_at_most_two_nodes_differ_from_the_record() {
        let mut seen = BTreeSet::new();
        for (seed, replicas) in (0..300).zip([1, 2, 3].into_iter().cycle()) {
            let (mut record, mut nodes) = partition(replicas);
            begin(&mut Stream::new(seed, &["test"]), &mut record, &mut nodes, |_, _| true);
            let held = |node: &&NodeView| node.parts.contains_key(&7);
            let complete = nodes
                .iter()
                .filter(held)
                .filter(|node| !node.parts[&7].is_stopped && record.has_host(&node.addr));
            assert!(complete.count() >= usize::from(replicas.max(2) - 1), "{seed}: {record:?}");
            let moved = [&*record.decommission_src_addr, &*record.decommission_dst_addr];
            for node in nodes.iter().filter(|node| !moved.contains(&&node.addr)) {
                assert_eq!(held(&node), record.has_host(&node.addr), "{seed}: {record:?}");
            }
            seen.insert((replicas, record.hosts.len(), nodes.iter().filter(held).count()));
        }
        // (replicas, hosts, nodes that hold one): every step of both orders.
        let of_three = [(3, 3, 3), (3, 2, 3), (3, 2, 2), (3, 3, 2)];
        let of_one = [(1, 1, 1), (1, 2, 1), (1, 2, 2), (1, 1, 2)];
        assert!(of_three.iter().chain(&of_one).all(|step| seen.contains(step)), "{seen:?}");
    }
}
