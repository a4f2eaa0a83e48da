//! The autopilot keeps a replica that has reported more data than those that would stay.

use crate::support::partition::{AGED, OnPartition, on_partition};
use crate::support::reply;
use cfs_master::limits::GIB;
use cfs_sim::world::Crash;
use serde_json::{Map, json};

/// The MD5 of the owner's name.
const UPDATE: &str = "/vol/update?name=vol1&authKey=6384e2b2184bcbf58eccf10ca7a6563c";

async fn lower(it: &OnPartition, count: usize) -> Vec<String> {
    it.ask(&format!("{UPDATE}&replicaNum={count}&followerRead=true")).await;
    it.pass(400).await;
    let hosts = it.hosts().await;
    assert_eq!(hosts.len(), count);
    hosts
}

async fn report_size(it: &OnPartition, host: &str, bytes: u64) {
    it.report(host, it.id, "Used", bytes);
    it.pass(15).await;
}

#[test]
fn a_lower_count_keeps_the_largest_replica() {
    for n in 0..3 {
        on_partition(AGED, move |it| async move {
            let largest = it.hosts().await.remove(n);
            report_size(&it, &largest, 2 * GIB).await;
            lower(&it, 2).await;
            assert_eq!(lower(&it, 1).await, [largest], "the largest replica stays");
        });
    }
}

#[test]
fn a_pair_is_healed_only_if_the_survivor_has_had_as_much() {
    // Both have reported 2 GiB. Then: the sizes of the lost and the surviving replica, the seconds from the
    // loss to a failover, and whether the pair is healed.
    for (sizes, failover, is_healed) in [
        ([2 * GIB + 1, 2 * GIB], None, false),
        ([2 * GIB + 1, 2 * GIB], Some(40), false),
        ([2 * GIB + 1, 2 * GIB], Some(0), false),
        ([GIB + 1, GIB], None, false),
        ([2 * GIB, GIB], None, true),
        ([2 * GIB, GIB], Some(40), true),
        ([3 * GIB, 4 * GIB], Some(40), true),
    ] {
        on_partition(AGED, move |it| async move {
            let hosts = lower(&it, 2).await;
            for (host, bytes) in hosts.iter().cycle().zip([[2 * GIB; 2], sizes].concat()) {
                report_size(&it, host, bytes).await;
            }
            it.ask("/autopilot/set?duty=heal&mode=on&healPairs=true&wait=2m&format=json").await;
            it.kill(&hosts[0]);
            if let Some(secs) = failover {
                it.pass(secs).await;
                it.cluster.kill_master(it.cluster.leader().unwrap(), Crash::Power);
            }
            it.pass(600).await;
            let has_left = !it.hosts().await.contains(&hosts[0]);
            assert_eq!(has_left, is_healed, "forced out: {sizes:?} {failover:?}");
        });
    }
}

#[test]
fn an_operator_can_recover_a_pair_whose_larger_replica_is_on_a_broken_disk() {
    on_partition(AGED, |it| async move {
        it.stop_healing().await;
        let (fleet, hosts) = (it.cluster.fleet(), lower(&it, 2).await);
        let recover = format!("/recover?addr={}&yes=true&format=json", hosts[0]);
        fleet.bad_disk(&hosts[0], &fleet.held(&hosts[0])[&it.id]);
        it.pass(15).await;
        reply(&it.cluster, &it.env, &recover).await;
        assert_eq!(it.hosts().await, hosts, "a replica that still works stays");

        let stopped = json!({"PartitionStatus": -1, "Used": 2 * GIB});
        fleet.report(&hosts[0], Map::new(), stopped.as_object().unwrap().clone(), it.id);
        it.report(&hosts[1], it.id, "PartitionStatus", -1);
        it.pass(15).await;
        assert_ne!(reply(&it.cluster, &it.env, &recover).await["code"], 0, "no healthy survivor");

        fleet.truth(&hosts[1]);
        for _ in 0..2 {
            it.pass(15).await;
            it.ask(&recover).await;
        }
        it.until_moved(false).await;
        let after = it.counted().await;
        assert!(after.len() == 2 && !after.contains(&hosts[0]), "{after:?}");
    });
}
