//! A data node that does not come back.

use crate::support::partition::{AGED, on_partition};
use crate::support::{done, led, visitor};
use cfs_master::plan::moves::disks::NODE_GIVEN_UP_AFTER;
use cfs_sim::run::Cluster;
use cfs_sim::run::setup::options::Options;
use cfs_sim::world::{self, Crash};
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn a_dead_data_node_leaves_the_cluster_after_its_decommission() {
    world::run(1, |world| async move {
        let cluster = Cluster::new(world.clone(), &Options::calm());
        cluster.start_all();
        let env = visitor(&world).await;
        led(&cluster).await;
        world.sleep(MINUTE).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        world.sleep(MINUTE).await;

        let node = cluster.nodes()[0].1.clone();
        cluster.kill_node(0, Crash::Process);
        world.sleep(MINUTE).await;
        done(&cluster, &env, &format!("/dataNode/decommission?addr={node}")).await;
        world.sleep(NODE_GIVEN_UP_AFTER - MINUTE * 2).await;
        let (_, state) = led(&cluster).await;
        assert_eq!(state.data_partition_count_on(&node), 0);
        assert!(!state.leftovers.is_empty(), "it may still come back and delete its replicas");
        assert!(state.data_node_by_addr(&node).is_some());

        world.sleep(MINUTE * 2).await;
        let (_, state) = led(&cluster).await;
        assert!(state.data_node_by_addr(&node).is_none(), "it is still in the cluster");
        assert!(state.leftovers.is_empty());
    });
}

#[test]
fn a_node_keeps_its_replicas_while_it_retries_a_refused_registration() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.ask("/autopilot/set?duty=heal&mode=on&wait=1m&format=json").await;
        it.kill(&hosts[2]);
        for _ in 0..100 {
            let register = format!("/dataNode/add?addr={}&poolId=20", hosts[2]);
            assert_eq!(crate::support::reply(&it.cluster, &it.env, &register).await["code"], 1);
            it.cluster.world().sleep(MINUTE / 20).await;
        }
        assert_eq!(it.hosts().await, hosts);
        it.cluster.world().sleep(MINUTE * 15).await;
        assert!(!it.hosts().await.contains(&hosts[2]));
    });
}

#[test]
fn nodes_that_fail_together_are_not_healed() {
    on_partition(AGED, |it| async move {
        it.ask("/autopilot/set?duty=heal&mode=on&wait=1m&format=json").await;
        it.hosts().await[..2].iter().for_each(|host| it.kill(host));
        it.pass(300).await;
        let (_, state) = led(&it.cluster).await;
        assert!(state.moves.is_empty() && state.past_moves.is_empty(), "replicas were moved");
    });
}
