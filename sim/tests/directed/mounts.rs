//! A mount's writes succeed, whichever partitions it prefers or is offered.

use crate::scrub::scrub;
use crate::support::led;
use crate::support::partition::{AGED, OnPartition, on_single_master};
use cfs_sim::nodes::Damage;
use cfs_sim::run::clients::mount::Mount;
use cfs_sim::world::Crash;
use cfs_sim::world::entropy::Stream;
use futures::future::select_all;
use std::future::Future;

/// Each keeps other partitions when its view shrinks.
const MOUNTS: u64 = 6;

/// Does `work` just after the refresh of some mounts on this machine.
async fn beside_a_mount(it: &OnPartition, ip: Option<&str>, work: impl Future<Output = ()>) {
    it.ask("/cluster/freeze?enable=true").await;
    it.pass(200).await;
    let mount = |seed| Mount {
        cluster: it.cluster.clone(),
        env: it.env.clone(),
        volume: "vol1".to_owned(),
        beside: ip.map(str::to_owned),
        stream: Stream::new(seed, &["mount"]),
    };
    let mounts = select_all((1..=MOUNTS).map(|seed| Box::pin(mount(seed).work())));
    let work = async {
        it.pass(61).await;
        work.await;
        it.pass(200).await;
    };
    tokio::select! {
        biased;
        (Err(failed), ..) = mounts => panic!("{failed}"),
        () = work => {}
    }
}

/// The same on the machine of the first host, where the mount prefers the tested partition alone.
async fn beside_a_local_mount(it: &OnPartition, work: impl Future<Output = ()>) {
    let first = it.hosts().await.remove(0);
    for dp in led(&it.cluster).await.1.data_partitions.values() {
        if dp.hosts[0] == first && dp.partition_id.0 != it.id {
            it.ask(&format!("/admin/setDpRdOnly?id={}&rdOnly=true", dp.partition_id)).await;
        }
    }
    beside_a_mount(it, first.split(':').next(), work).await;
}

/// The partitions that clients may write to.
async fn offered(it: &OnPartition) -> Vec<u64> {
    let view = it.ask("/client/partitions?name=vol1").await;
    let writable = view["DataPartitions"].as_array().unwrap().iter().filter(|dp| dp["Status"] == 2);
    writable.map(|dp| dp["PartitionID"].as_u64().unwrap()).collect()
}

#[test]
fn a_local_partition_moves_just_after_it_was_made_read_only() {
    on_single_master(AGED, |it| async move {
        beside_a_local_mount(&it, async {
            it.ask(&format!("/admin/setDpRdOnly?id={AGED}&rdOnly=true")).await;
            it.decommission("").await;
        })
        .await;
    });
}

#[test]
fn a_local_partition_moves_while_a_restart_takes_most_others() {
    on_single_master(AGED, |it| async move {
        it.ask("/dataPartition/create?name=vol1&count=30&force=true").await;
        let (hosts, state) = (it.hosts().await, led(&it.cluster).await.1);
        let other = state.data_nodes.values().find(|node| !hosts.contains(&node.addr)).unwrap();
        beside_a_local_mount(&it, async {
            it.ask(&format!("/prepareRestart?addr={}&format=json", other.addr)).await;
            it.decommission("").await;
            it.pass(400).await;
            assert_ne!(it.hosts().await, hosts);
        })
        .await;
    });
}

#[test]
fn a_damaged_replica_of_a_local_partition_is_hidden() {
    on_single_master(AGED, |it| async move {
        beside_a_local_mount(&it, async {
            it.cluster.fleet().damage(&it.hosts().await[2], AGED, 1_025, Damage::Rot(5_000));
            scrub(&it, "&deep=true").await;
        })
        .await;
    });
}

#[test]
fn the_fastest_partition_moves() {
    on_single_master(1, |it| async move {
        let volume = "name=vol1&authKey=6384e2b2184bcbf58eccf10ca7a6563c";
        it.ask(&format!("/vol/update?{volume}&dpSelectorName=kfaster&dpSelectorParm=1")).await;
        beside_a_mount(&it, None, it.decommission("")).await;
    });
}

#[test]
fn a_discarded_partition_is_not_offered() {
    on_single_master(AGED, |it| async move {
        it.ask(&format!("/admin/setDpDiscard?id={AGED}&dpDiscard=true&force=true")).await;
        it.pass(10).await;
        let offered = offered(&it).await;
        assert!(!offered.is_empty() && !offered.contains(&AGED), "it offers {offered:?}");
    });
}

#[test]
fn a_leader_without_reports_offers_no_more_than_a_write_tries() {
    on_single_master(AGED, |it| async move {
        it.ask("/dataPartition/create?name=vol1&count=40").await;
        it.pass(20).await;
        let before = offered(&it).await;
        it.cluster.kill_master(0, Crash::Process);
        it.cluster.fleet().addrs().iter().for_each(|addr| it.kill(addr));
        it.cluster.start_master(0);
        let after = offered(&it).await;
        assert!((10..32).contains(&after.len()) && before.ends_with(&after), "it offers {after:?}");
    });
}
