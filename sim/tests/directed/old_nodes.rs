//! Nothing relies on a behaviour that a node's release lacks, and operators are told so.

use crate::scrub::{found, scrub};
use crate::support::partition::{on_partition, OnPartition, AGED};
use crate::support::{led, reply};
use cfs_master::internal::wire::release::Release::{self, *};
use cfs_sim::nodes::Damage;
use serde_json::json;

const NEEDS: &str = "needs CubeFS v3.5.2 or later";

async fn run(it: &OnPartition, nodes: &[String], release: Release) {
    nodes.iter().for_each(|addr| it.cluster.fleet().set_release(addr, release));
    it.pass(15).await;
}

async fn assert_says(it: &OnPartition, target: &str, text: &str) {
    let said = reply(&it.cluster, &it.env, target).await.to_string();
    assert!(said.contains(text), "{target}: {said}");
}

async fn spares(it: &OnPartition) -> Vec<String> {
    let hosts = it.hosts().await;
    let (_, state) = led(&it.cluster).await;
    state.data_nodes.values().map(|it| it.addr.clone()).filter(|it| !hosts.contains(it)).collect()
}

#[test]
fn no_request_starts_a_move_beside_an_old_host() {
    for release in [V3_3_2, V3_4_0, V3_5_0, V3_5_1] {
        on_partition(AGED, move |it| async move {
            let (data, spare) = (it.hosts().await, spares(&it).await.remove(0));
            let meta =
                led(&it.cluster).await.1.meta_partitions.values().next().unwrap().hosts.to_vec();
            run(&it, &[data[0].clone(), meta[0].clone()], release).await;
            for target in [
                format!("/dataPartition/decommission?id={AGED}&addr={}", data[0]),
                format!("/dataPartition/decommission?id={AGED}&addr={}", data[1]),
                format!("/dataReplica/add?id={AGED}&addr={spare}"),
                format!("/metaPartition/decommission?id=1&addr={}", meta[1]),
                format!("/why?node={}&format=json", data[0]),
                format!("/why?dataPartition={AGED}&format=json"),
            ] {
                assert_says(&it, &target, NEEDS).await;
            }
            assert!(led(&it.cluster).await.1.moves.is_empty());
            assert_says(&it, "/health?format=json", &format!("{} ({release} or older)", meta[0]))
                .await;
            assert_says(&it, "/fsck?format=json", &meta[0]).await;
        });
    }
}

#[test]
fn healing_waits_for_the_upgrade_of_hosts_or_targets_but_not_of_the_dead_node() {
    for are_hosts_old in [true, false] {
        on_partition(AGED, move |it| async move {
            let hosts = it.hosts().await;
            let old = if are_hosts_old { hosts[1..].to_vec() } else { spares(&it).await };
            run(&it, &[&old, &hosts[..1]].concat(), V3_5_0).await;
            it.ask("/autopilot/set?duty=heal&mode=on&wait=1m&format=json").await;
            it.kill(&hosts[0]);
            it.pass(300).await;
            assert_eq!(it.hosts().await, hosts);
            assert_says(&it, "/health?format=json", "cannot be rebuilt, because nodes are too old")
                .await;
            run(&it, &old, V3_5_2).await;
            it.pass(600).await;
            let healed = it.counted().await;
            assert!(healed.len() == 3 && !healed.contains(&hosts[0]), "{healed:?}");
        });
    }
}

#[test]
fn the_oldest_nodes_may_stop_and_their_damage_is_named_but_not_condemned() {
    on_partition(AGED, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_3_2).await;
        let bad = it.hosts().await.remove(2);
        assert_eq!(it.ask(&format!("/okToStop?addr={bad}&format=json")).await["Ok"], true);
        it.cluster.fleet().damage(&bad, it.id, 1_025, Damage::Rot(5_000));
        assert_eq!(
            found(&scrub(&it, "&deep=true").await),
            json!([[1_025, "differs", [bad], false]])
        );
    });
}
