//! The world of a run: machines, node sets, racks, volumes and their partitions.

use super::{Scene, alterations, creation};
use crate::nodes::{Fleet, Kind};
use crate::run::clients::request::{OWNER, data_replicas};
use crate::run::setup::options::Options;
use crate::run::setup::parts::VOLUMES;
use crate::world::entropy::Stream;
use cfs_master::ids::{NodeId, NodeSetId, VolumeId};
use cfs_master::limits::{DATA_PARTITION_SIZE_DEFAULT, GIB, INODE_MAX};
use cfs_master::model::{
    Autopilot, ClusterValue, Counter, DataNode, Duty, DutyMode, MediaType, MetaNode, NodeSet,
    StorageClass, Volume, Zone,
};
use cfs_master::state::Txn;
use std::collections::{BTreeMap, BTreeSet};

const META_PARTITIONS: u64 = 6;
const INODES: u64 = 1 << 22;
/// Nodes are so small, and partitions so many times as large as usual, that the fill limits matter.
const NODE_BYTES_MIN: u64 = 300 * GIB;
const WEIGHT: u64 = 4;

/// In a third of the runs, the last of four or more nodes of a kind and zone runs on the machine of the first.
pub fn share_machines(fleet: &Fleet, stream: &mut Stream) {
    let shares = stream.chance(333);
    for addrs in groups(fleet).values().filter(|it| shares && it.len() > 3) {
        fleet.relocate(&addrs[addrs.len() - 1], &format!("{}1", addrs[0].trim_end_matches('0')));
    }
}

fn groups(fleet: &Fleet) -> BTreeMap<(String, Kind), Vec<String>> {
    let mut all: BTreeMap<_, Vec<String>> = BTreeMap::new();
    fleet
        .dump()
        .into_iter()
        .for_each(|it| all.entry((it.zone, it.kind)).or_default().push(it.addr));
    all
}

pub fn found(scene: &Scene, options: &Options) {
    {
        let store = &mut *scene.store();
        store.planning.commits_at_once = true;
        store.rules.several_replicas_per_machine = scene.draw(2) == 0;
        store.rules.fault_domain_zones = [3, 3, 2][scene.draw(3) as usize];
    }
    let founded = scene.commit(|it, txn| {
        let created = it.cluster.wall_secs - 3_600;
        cfs_master::state::migrations::advance(it.cluster.state, txn, created);
        txn.put(ClusterValue {
            decommission_limit: [3, 10, 0][scene.draw(3) as usize],
            decommission_first_host_disk_parallel_limit: [2, 10][scene.draw(2) as usize],
            ..ClusterValue::new("sim", created)
        });
        if options.config.contains_key("autopilot") {
            let mut autopilot = Autopilot::default();
            autopilot.settings.set_mode(&Duty::WITH_MODE, DutyMode::On);
            txn.put(autopilot);
        }
        register(scene, txn);
        for (n, name) in VOLUMES.into_iter().enumerate() {
            let id = VolumeId(txn.alloc(Counter::Common));
            let (zone_name, cross_zone) = match zones_of_a_volume(scene) {
                (zones, _) if n == 3 && options.hdd_nodes > 0 => {
                    (format!("{},hdd", zones.split(',').next().unwrap_or_default()), true)
                }
                drawn => drawn,
            };
            txn.put(Volume {
                zone_name,
                cross_zone,
                dp_replica_num: data_replicas(name) as u8,
                data_partition_size: DATA_PARTITION_SIZE_DEFAULT,
                capacity: 10_000,
                ..Volume::new(id, name, OWNER, created, StorageClass::REPLICA_SSD)
            });
        }
        Ok(())
    });
    founded.expect("no fault has begun");
    for volume in scene.state().volumes.values() {
        for n in 0..META_PARTITIONS {
            let range = (
                n * INODES + n.min(1),
                if n + 1 == META_PARTITIONS { INODE_MAX } else { (n + 1) * INODES },
            );
            insist(|| creation::meta_partition(scene, volume, range));
        }
        (0..options.large / VOLUMES.len())
            .for_each(|_| insist(|| creation::data_partition(scene, volume)));
    }
    scene.fleet.weigh(WEIGHT, scene.state().counter(Counter::DataPartition));
    scene.fleet.weigh_meta(scene.draw(3) << 30);
    for node in scene.state().data_nodes.values() {
        scene.fleet.resize(&node.addr, Some((1 + scene.draw(4) / 3) * NODE_BYTES_MIN));
    }
    (0..scene.draw(40)).for_each(|_| alterations::alter(scene, scene.draw(u64::MAX)));
}

/// Hosts that share a machine are refused.
fn insist(create: impl Fn() -> Option<()>) {
    (0..100).find_map(|_| create()).expect("each zone has three machines");
}

/// One zone, or several that its partitions span.
pub fn zones_of_a_volume(scene: &Scene) -> (String, bool) {
    let zones: BTreeSet<String> =
        groups(&scene.fleet).into_keys().map(|it| it.0).filter(|it| it != "hdd").collect();
    let mut zones = Vec::from_iter(zones);
    let first = scene.draw(zones.len() as u64) as usize;
    zones.rotate_left(first);
    zones.truncate(1 + scene.draw(zones.len() as u64) as usize);
    (zones.join(","), zones.len() > 1)
}

/// Where six nodes of a kind share a zone, half of the runs have two node sets there.
fn register(scene: &Scene, txn: &mut Txn) {
    let (mut sets, splits, racks) =
        (BTreeMap::new(), scene.draw(2) == 0, 2 + scene.draw(3) as usize);
    for ((zone, kind), addrs) in groups(&scene.fleet) {
        let media = if zone == "hdd" { MediaType::HDD } else { MediaType::SSD };
        txn.put(Zone::new(&zone, media));
        for (n, addr) in addrs.iter().enumerate() {
            let is_second = splits && addrs.len() >= 6 && n >= addrs.len() / 2;
            let set = *sets.entry((zone.clone(), is_second)).or_insert_with(|| {
                let set = NodeSetId(txn.alloc(Counter::Common));
                txn.put(NodeSet::new(set, 18, &zone));
                set
            });
            let (id, rack) = (NodeId(txn.alloc(Counter::Common)), format!("r{}", n % racks));
            match kind {
                Kind::Data => txn.put(DataNode {
                    rack,
                    decommission_first_host_parallel_limit: [0, 0, 2][scene.draw(3) as usize],
                    ..DataNode::new(id, addr, &zone, set, media)
                }),
                Kind::Meta => txn.put(MetaNode { rack, ..MetaNode::new(id, addr, &zone, set) }),
            }
            scene.fleet.switch_on(addr, id.0, scene.wall());
        }
    }
}
