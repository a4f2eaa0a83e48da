//! Steering begins for one slow machine, and not for two, whenever their pings happen to be quick.

use super::*;
use crate::ids::PartitionId;
use crate::model::{Autopilot, DataPartition, Duty};
use crate::plan::world::choices::for_all;
use crate::plan::world::{World, data_addr, data_report};
use std::time::Duration;

#[test]
fn a_slow_node_is_avoided_exactly_if_it_is_the_only_one() {
    // They form two groups of peers.
    const NODES: u64 = 12;
    let (mut start, _, dp) = World::with_data_partition(NODES);
    let mut record = Autopilot::default();
    record.settings.set_mode(&[Duty::Slow], DutyMode::On);
    start.put(record);
    let partitions = Vec::from_iter((1..=NODES).map(|n| DataPartition {
        partition_id: PartitionId(n),
        hosts: vec![data_addr(1, n)].into(),
        ..dp.clone()
    }));
    partitions.iter().for_each(|it| start.put(it.clone()));
    for_all(|choose| {
        // Each slow node, and the one round in four in which it is quick. The first is never quick when first pinged.
        let mut slow = vec![(data_addr(1, 1), choose.one([0, 1, 2]))];
        slow.extend(choose.flag().then(|| (data_addr(1, choose.one(2..=3)), choose.one(0..4))));
        let (mut world, mut samples, mut is_avoided) = (start.clone(), Samples::default(), false);
        let begins = choose.one(0..2);
        for round in 0..20 {
            world.pass(2);
            for dp in &partitions {
                world.hear_replicas(&dp.hosts[0], &[data_report(dp, true)]);
            }
            let ping = |peer: samples::Peer| {
                let is_late =
                    slow.iter().any(|(addr, quick)| *addr == peer.addr && round % 4 != *quick);
                (peer, Duration::from_millis(if is_late && round >= begins { 900 } else { 1 }))
            };
            for group in samples.next_round(&world.view()) {
                samples.add(&world.view(), &Vec::from_iter(group.into_iter().map(ping)));
            }
            is_avoided |= judge(&world.view(), &samples).avoided().next().is_some();
        }
        assert_eq!(is_avoided, slow.len() == 1, "{slow:?} from round {begins}");
    });
}
