//! Rules on every small case. Each test knows a ground truth that the rule cannot see, or tries all possibilities.

mod adoption;
mod decommissions;
mod differences;
mod gate;
mod lost_pages;
mod meta_reports;
mod node_removal;
mod owed_scrubs;
mod placement;
mod precedence;
mod reservations;
mod slots;
mod steering;
mod strays;
mod tolerance;
mod write_budget;

use crate::ids::PartitionId;
use crate::model::{ClusterValue, DataPartition, MediaType, PartitionKind, Volume};
use crate::world::{World, data_addr, data_report};

/// The data node at this position.
fn node(at: usize) -> String {
    data_addr(1, at as u64 + 1)
}

/// A data partition on these nodes, without a record.
fn partition(world: &World, volume: &Volume, id: u64, nodes: &[usize]) -> DataPartition {
    let hosts = Vec::from_iter(nodes.iter().map(|it| node(*it)));
    let peers = hosts.iter().filter_map(|it| world.state.peer(PartitionKind::Data, it)).collect();
    let dp = DataPartition::new(PartitionId(id), volume, hosts, peers, MediaType::SSD);
    DataPartition { replica_num: nodes.len() as u8, ..dp }
}

/// For an hour, only the nodes that are `up` report. The first such host leads, if most are up.
fn hear(world: &mut World, partitions: &[DataPartition], up: &[usize]) {
    let up = Vec::from_iter(up.iter().map(|it| node(*it)));
    world.pass(3_600);
    for addr in &up {
        let report = |dp: &DataPartition| {
            let voters = Vec::from_iter(dp.hosts.iter().filter(|it| up.contains(it)));
            data_report(dp, voters[0] == addr && voters.len() * 2 > dp.hosts.len())
        };
        let reports = Vec::from_iter(partitions.iter().filter(|it| it.has_host(addr)).map(report));
        world.hear_replicas(addr, &reports);
    }
}

/// Data nodes in these racks, and volume 1.
fn racked(racks: &[u8], level: u8) -> (World, Volume) {
    let mut world = World::new();
    world.put(ClusterValue::new("test", 0));
    world.zone("default", MediaType::SSD, 1, racks.len() as u64, 0);
    world.rack(&String::from_iter(racks.iter().map(|it| char::from(b'a' + it))), level);
    let volume = world.volume(1);
    (world, volume)
}
