//! The first records of a run, and the replicas on its nodes.

use super::Scene;
use crate::nodes::{Call, Kind, Part};
use crate::run::options::Options;
use crate::run::parts::VOLUMES;
use crate::run::request::{data_replicas, OWNER};
use cfs_master::ids::{NodeId, NodeSetId, PartitionId, VolumeId};
use cfs_master::limits::{DATA_PARTITION_SIZE_DEFAULT, GROUP_VERSION, INODE_MAX};
use cfs_master::model::{
    Autopilot, ClusterValue, Counter, DataNode, DataPartition, Duty, DutyMode, GroupVersion,
    MediaType, MetaNode, MetaPartition, NodeSet, ReplicaDisk, StorageClass, Volume, Zone,
};
use cfs_master::state::Txn;
use cfs_master::wire::peer::Peer;
use std::collections::BTreeMap;

const META_PARTITIONS: u64 = 6;
/// With the autopilot, nodes are so small that their fill differs.
const NODE_BYTES_MIN: u64 = 100 << 30;
const INODES: u64 = 1 << 22;

/// The nodes of each kind in each zone.
type Nodes = BTreeMap<(String, Kind), Vec<Peer>>;

pub fn found(scene: &Scene, options: &Options) {
    let founded = scene.commit(|it, txn| {
        let created = it.cluster.wall_secs - 3_600;
        let decommission_limit = [3, 10, 0][scene.draw(3) as usize];
        txn.put(ClusterValue {
            decommission_limit,
            decommission_first_host_disk_parallel_limit: [2, 10][scene.draw(2) as usize],
            ..ClusterValue::new("sim", created)
        });
        txn.put(GroupVersion { version: GROUP_VERSION, since: created, ..GroupVersion::default() });
        if options.config.contains_key("autopilot") {
            let mut autopilot = Autopilot::default();
            autopilot.settings.set_mode(&Duty::WITH_MODE, DutyMode::On);
            txn.put(autopilot);
            for addr in scene.fleet.addrs() {
                scene.fleet.resize(&addr, Some((1 + scene.draw(3)) * NODE_BYTES_MIN));
            }
        }
        let nodes = register(scene, txn);
        let zones: Vec<&String> = nodes.keys().map(|(zone, _)| zone).collect();
        for (n, name) in VOLUMES.into_iter().enumerate() {
            let id = VolumeId(txn.alloc(Counter::Common));
            let volume = Volume {
                zone_name: zones[n * zones.len() / VOLUMES.len()].clone(),
                dp_replica_num: data_replicas(name) as u8,
                data_partition_size: DATA_PARTITION_SIZE_DEFAULT,
                capacity: 10_000,
                ..Volume::new(id, name, OWNER, created, StorageClass::REPLICA_SSD)
            };
            fill(scene, txn, &nodes, &volume, options.large / VOLUMES.len());
            txn.put(volume);
        }
        Ok(())
    });
    founded.expect("no fault has begun");
}

/// Each zone has one node set. One node in ten is read-only.
fn register(scene: &Scene, txn: &mut Txn) -> Nodes {
    let (mut nodes, mut sets) = (Nodes::new(), BTreeMap::new());
    for node in scene.fleet.dump() {
        let set = *sets.entry(node.zone.clone()).or_insert_with(|| {
            let set = NodeSetId(txn.alloc(Counter::Common));
            txn.put(Zone::new(&node.zone, MediaType::SSD));
            txn.put(NodeSet::new(set, 18, &node.zone));
            set
        });
        let (id, rd_only) = (NodeId(txn.alloc(Counter::Common)), scene.draw(10) == 0);
        match node.kind {
            Kind::Data => txn.put(DataNode {
                rd_only,
                decommission_first_host_parallel_limit: [0, 0, 2][scene.draw(3) as usize],
                ..DataNode::new(id, &node.addr, &node.zone, set, MediaType::SSD)
            }),
            Kind::Meta => {
                txn.put(MetaNode { rd_only, ..MetaNode::new(id, &node.addr, &node.zone, set) })
            }
        }
        scene.fleet.switch_on(&node.addr, id.0, scene.wall());
        nodes.entry((node.zone, node.kind)).or_default().push(Peer {
            id,
            addr: node.addr,
            ..Peer::default()
        });
    }
    nodes
}

/// Gives a volume its meta partitions, and so many data partitions.
fn fill(scene: &Scene, txn: &mut Txn, nodes: &Nodes, volume: &Volume, data_partitions: usize) {
    let choose = |kind, count: u8| {
        let mut free = nodes[&(volume.zone_name.clone(), kind)].clone();
        let peers: Vec<Peer> =
            (0..count).map(|_| free.swap_remove(scene.draw(free.len() as u64) as usize)).collect();
        let hosts = peers.iter().map(|peer| peer.addr.clone()).collect();
        Part { vol: volume.name.clone(), peers, hosts, repl: count.into(), ..Part::default() }
    };
    let create = |id: PartitionId, part: &Part| -> Vec<ReplicaDisk> {
        let call = Call::Create { part: part.clone(), is_new: false };
        let on = |host| {
            scene.fleet.call(host, id.0, &call, (scene.wall(), false)).expect("an empty node")
        };
        part.hosts.iter().map(|host| ReplicaDisk::new(host, on(host))).collect()
    };
    for _ in 0..data_partitions {
        let id = PartitionId(txn.alloc(Counter::DataPartition));
        let part =
            Part { total: volume.data_partition_size, ..choose(Kind::Data, volume.dp_replica_num) };
        let replicas = create(id, &part).into();
        txn.put(DataPartition {
            replicas,
            ..DataPartition::new(id, volume, part.hosts, part.peers, MediaType::SSD)
        });
    }
    for n in 0..META_PARTITIONS {
        let id = PartitionId(txn.alloc(Counter::MetaPartition));
        let (start, end) = (
            n * INODES + n.min(1),
            if n + 1 == META_PARTITIONS { INODE_MAX } else { (n + 1) * INODES },
        );
        let part = Part { start, end, ..choose(Kind::Meta, volume.replica_num) };
        create(id, &part);
        txn.put(MetaPartition::new(id, start, end, volume, part.hosts, part.peers));
    }
}
