//! A move holds a concurrency slot exactly if it could take its next step.

use super::{node, partition, racked};
use crate::cluster::records::is_stalled;
use crate::model::{Autopilot, Move, Phase};
use crate::world::choices::for_all;

#[test]
fn a_move_that_is_paused_retries_or_lacks_replicas_holds_no_slot() {
    let (start, volume) = racked(&[0; 5], 0);
    for_all(|choose| {
        let mut world = start.clone();
        // Node 0 leaves. Node 3 is a host once it has joined, and node 4 never.
        let (phase, hosts) = choose.one([(Phase::Waiting, 0..3), (Phase::Repairing, 0..4)]);
        let dp = partition(&world, &volume, 1, &Vec::from_iter(hosts.clone()));
        let down = choose.subset(0..5);
        let outages = down.iter().map(|it| (node(*it), Default::default())).collect();
        world.put(Autopilot { outages, ..Autopilot::default() });
        world.put(dp.clone());
        let up = Vec::from_iter(hosts.filter(|it| !down.contains(it)));
        for_all(|choose| {
            let (is_paused, raft_force, failures) =
                (choose.flag(), choose.flag(), choose.one(0..3));
            let (partition, from) = (dp.partition_id, node(0));
            let mv = Move { partition, from, phase, raft_force, failures, ..Move::default() };
            let can_step = match phase {
                Phase::Waiting => failures == 0 && (raft_force || up.ends_with(&[1, 2])),
                _ => raft_force || up.len() >= 3,
            };
            let holds_slot = !is_stalled(&world.state, &mv.with_pause(is_paused));
            assert_eq!(holds_slot, can_step && !is_paused, "up {up:?}: {mv:?}");
        });
    });
}
