//! A yes means that clients keep working.

use crate::support::partition::{AGED, OnPartition, on_partition, on_single_master};
use crate::support::{led, reply};
use cfs_sim::run::master_addr;
use cfs_sim::world::Crash;

async fn is_approved(it: &OnPartition, addr: &str) -> bool {
    let question = format!("/okToStop?addr={addr}&reserve=true&keepWritable=false&format=json");
    it.ask(&question).await["Ok"] == true
}

#[test]
fn two_hosts_of_a_partition_are_never_both_approved() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        let (first, second) =
            tokio::join!(is_approved(&it, &hosts[0]), is_approved(&it, &hosts[1]));
        assert!(first != second, "both or neither may stop");
        let (stopping, other) = if first { (&hosts[0], &hosts[1]) } else { (&hosts[1], &hosts[0]) };
        assert_eq!(it.ask("/status").await["ApprovedStops"][0]["Addr"], **stopping);

        it.cluster.kill_master(led(&it.cluster).await.0, Crash::Process);
        it.cluster.start_all();
        it.pass(30).await;
        assert!(!is_approved(&it, other).await, "the next leader has forgotten it");
        it.kill(stopping);
        it.start(stopping);
        it.pass(30).await;
        assert!(is_approved(&it, other).await);
        it.pass(300).await;
        assert!(is_approved(&it, stopping).await, "an unused approval expires");
    });
}

#[test]
fn approvals_of_masters_and_maintenance_count_too() {
    on_partition(AGED, |it| async move {
        assert!(is_approved(&it, &master_addr(0)).await);
        assert!(!is_approved(&it, &master_addr(1)).await);
        it.ask(&format!("/maintenance?node={}&end=true&format=json", master_addr(0))).await;
        assert!(is_approved(&it, &master_addr(1)).await);

        let hosts = it.hosts().await;
        it.ask(&format!("/maintenance?node={}&format=json", hosts[0])).await;
        assert!(!is_approved(&it, &hosts[1]).await);
        assert!(is_approved(&it, &hosts[0]).await);
    });
}

#[test]
fn the_only_writable_partition_moves_once_clients_know_another() {
    on_single_master(AGED, |it| async move {
        it.ask("/cluster/freeze?enable=true").await;
        for id in led(&it.cluster).await.1.data_partitions.keys().filter(|id| id.0 != it.id) {
            it.ask(&format!("/admin/setDpRdOnly?id={id}&rdOnly=true")).await;
        }
        it.pass(100).await;
        let (hosts, (_, state)) = (it.hosts().await, led(&it.cluster).await);
        let spare = state.data_nodes.values().find(|it| !hosts.contains(&it.addr)).unwrap();
        for (change, addr) in [("add", &spare.addr), ("delete", &hosts[2])] {
            let request = format!("/dataReplica/{change}?id={}&addr={addr}", it.id);
            let response = reply(&it.cluster, &it.env, &request).await;
            assert!(response["msg"].as_str().unwrap().contains("only to this"), "{response}");
        }
        it.ask(&format!("/dataPartition/decommission?id={}&addr={}", it.id, hosts[2])).await;
        it.pass(200).await;
        assert_eq!(it.hosts().await, hosts, "it has moved");
        it.ask("/cluster/freeze?enable=false").await;
        it.pass(60).await;
        assert_eq!(it.hosts().await, hosts, "clients may not know the new one yet");
        it.pass(300).await;
        assert!(!it.hosts().await.contains(&hosts[2]));
    });
}

#[test]
fn no_move_takes_the_partition_that_an_approval_relies_on() {
    on_single_master(AGED, |it| async move {
        it.ask("/cluster/freeze?enable=true").await;
        let (hosts, (_, state)) = (it.hosts().await, led(&it.cluster).await);
        let spare = state.data_nodes.values().find(|it| !hosts.contains(&it.addr)).unwrap();
        let others = state.data_partitions.values().filter(|dp| dp.partition_id.0 != it.id);
        for dp in others.filter(|dp| !dp.has_host(&spare.addr)) {
            it.ask(&format!("/admin/setDpRdOnly?id={}&rdOnly=true", dp.partition_id)).await;
        }
        it.pass(100).await;
        let question = format!("/okToStop?addr={}&reserve=true&format=json", spare.addr);
        assert_eq!(it.ask(&question).await["Ok"], true);
        it.ask(&format!("/dataPartition/decommission?id={}&addr={}", it.id, hosts[2])).await;
        it.pass(280).await;
        assert_eq!(it.hosts().await, hosts);
        it.pass(300).await;
        assert!(!it.hosts().await.contains(&hosts[2]));
    });
}

#[test]
fn no_stop_is_approved_before_clients_know_that_a_volume_is_writable_again() {
    on_single_master(AGED, |it| async move {
        it.ask("/dataPartition/create?name=vol1&count=10&force=true").await;
        it.ask("/vol/forbidden?name=vol1&forbidden=true").await;
        it.pass(100).await;
        it.ask("/vol/forbidden?name=vol1&forbidden=false").await;
        let question = format!("/okToStop?addr={}&format=json", it.hosts().await[0]);
        for (secs, is_ok) in [(20, false), (70, true)] {
            it.pass(secs).await;
            assert_eq!(it.ask(&question).await["Ok"], is_ok);
        }
    });
}
