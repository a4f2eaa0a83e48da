//! Rare rows of docs/internals/node-hazards.md.

use crate::support::partition::{AGED, OnPartition, on_partition, on_single_master, with_options};
use crate::support::{led, reply};
use cfs_master::limits::IDS_LEFT_OUT;
use cfs_master::plan::placement::{machine, refuse_same_machine};
use cfs_sim::nodes::{Kind, MOUNTS};
use cfs_sim::run::setup::conditions::Condition;
use cfs_sim::run::setup::options::Options;
use cfs_sim::world::Crash;
use cfs_sim::world::disk::Image;
use std::time::Duration;

const GROW: &str = "/dataPartition/create?name=vol1&count=20&force=true";

/// Gives each node replicas on both of its disks.
async fn use_both_disks(it: &OnPartition) {
    let fleet = it.cluster.fleet();
    fleet.addrs().iter().for_each(|addr| fleet.resize(addr, Some(1 << 44)));
    it.ask(GROW).await;
    it.pass(120).await;
}

async fn move_off(it: &OnPartition, id: u64, host: &str) {
    it.ask(&format!("/dataPartition/decommission?id={id}&addr={host}")).await;
    it.pass(10).await;
    it.find(false, |state| state.moves.is_empty().then_some(())).await;
}

#[test]
fn a_failed_disk_that_returns_displaces_no_replica() {
    on_partition(AGED, |it| async move {
        use_both_disks(&it).await;
        let (fleet, host) = (it.cluster.fleet(), it.hosts().await.remove(2));
        fleet.lose_disk(&host, "/disk1");
        it.pass(30).await;
        move_off(&it, it.id, &host).await;
        it.pass(330).await;
        it.ask(&format!("/dataReplica/add?id={}&addr={host}", it.id)).await;
        it.pass(120).await;
        assert_eq!(fleet.held(&host)[&it.id], "/disk2");
        it.kill(&host);
        fleet.mount_again(&host);
        it.start(&host);
        it.pass(15).await;
        assert_eq!(fleet.breaches(), []);
        assert!(fleet.serves(&host, it.id));
    });
}

#[test]
fn an_unmounted_disk_gets_no_replica() {
    on_single_master(AGED, |it| async move {
        use_both_disks(&it).await;
        let (fleet, host) = (it.cluster.fleet(), it.hosts().await.remove(0));
        let node = fleet.addrs().iter().position(|addr| *addr == host).unwrap();
        it.cluster.kill_node(node, Crash::Process);
        fleet.unmount(&host, "/disk1");
        it.pass(2).await;
        it.start(&host);
        // Before its first report, and after it.
        for pause in [100, 15_000] {
            it.cluster.world().sleep(Duration::from_millis(pause)).await;
            it.ask(GROW).await;
            assert_eq!(fleet.breaches(), []);
        }
    });
}

#[test]
fn an_unmounted_disk_is_found_by_a_leader_that_has_missed_the_start() {
    on_single_master(AGED, |it| async move {
        use_both_disks(&it).await;
        let (fleet, host) = (it.cluster.fleet(), it.hosts().await.remove(0));
        it.kill(&host);
        fleet.unmount(&host, "/disk1");
        it.cluster.kill_master(0, Crash::Process);
        it.start(&host);
        it.pass(200).await;
        it.cluster.start_master(0);
        it.pass(30).await;
        it.ask(GROW).await;
        assert_eq!(fleet.breaches(), []);
    });
}

#[test]
fn an_outdated_replica_does_not_become_a_host() {
    on_partition(AGED, |it| async move {
        let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
        let mut nodes = fleet.dump().into_iter().filter(|it| it.kind == Kind::Data);
        let part = nodes.clone().find_map(|node| node.parts.get(&it.id).cloned()).unwrap();
        let mut other = nodes.find(|node| !hosts.contains(&node.addr)).unwrap();
        other.parts.insert(it.id, part);
        fleet.inherit(std::slice::from_ref(&other));
        it.pass(15).await;
        let add = format!("/dataReplica/add?id={}&addr={}", it.id, other.addr);
        let response = reply(&it.cluster, &it.env, &add).await;
        assert!(!it.hosts().await.contains(&other.addr), "it is a host: {response}");
        assert!(response["msg"].as_str().unwrap().contains("earlier replica"), "{response}");
    });
}

#[test]
fn a_needed_backup_survives_a_swap_of_disks() {
    on_partition(AGED, |it| async move {
        use_both_disks(&it).await;
        let (fleet, host) = (it.cluster.fleet(), it.hosts().await.remove(2));
        let (later, _) = fleet.held(&host).into_iter().find(|it| it.1 == "/disk2").unwrap();
        move_off(&it, it.id, &host).await;
        it.pass(300).await;
        move_off(&it, later, &host).await;
        it.pass(15).await;
        assert!(fleet.keeps(&host, it.id) && fleet.keeps(&host, later));
        it.kill(&host);
        fleet.remount(&host, MOUNTS[1]);
        it.start(&host);
        // Only the first backup is older than ten minutes then.
        it.pass(400).await;
        assert!(fleet.keeps(&host, later), "the backup is gone");
    });
}

#[test]
fn data_replicas_avoid_sharing_a_machine() {
    let conditions = vec![Condition::SharedMachines];
    with_options(Options { data_nodes: 5, conditions, ..Options::calm() }, AGED, |it| async move {
        it.ask("/autopilot/set?duty=placement&mode=off&format=json").await;
        it.ask(GROW).await;
        it.pass(15).await;
        let (_, state) = led(&it.cluster).await;
        for dp in state.data_partitions.values().take(10) {
            move_off(&it, dp.partition_id.0, &dp.hosts[2]).await;
        }
        for dp in led(&it.cluster).await.1.data_partitions.values() {
            assert!(
                refuse_same_machine(&dp.hosts.to_vec()).is_ok(),
                "{:?} share a machine",
                dp.hosts
            );
        }
    });
}

#[test]
fn data_replicas_on_one_machine_are_separated_by_default() {
    let conditions = vec![Condition::SharedMachines];
    with_options(
        Options { data_nodes: 5, conditions, ..Options::calm() },
        AGED,
        |mut it| async move {
            let state = led(&it.cluster).await.1;
            let addrs = || state.data_nodes.values().map(|it| &it.addr);
            let mut pairs = addrs().flat_map(|one| addrs().map(move |other| (one, other)));
            let (host, new) = pairs.find(|(a, b)| a != b && machine(a) == machine(b)).unwrap();
            let dp = state.data_partitions_on(host).next().unwrap();
            let old = dp.hosts.iter().find(|it| *it != host).unwrap();
            it.id = dp.partition_id.0;
            it.ask(&format!("/dataReplica/add?id={}&addr={new}", it.id)).await;
            it.until_moved(false).await;
            it.ask(&format!("/dataReplica/delete?id={}&addr={old}", it.id)).await;
            assert!(refuse_same_machine(&it.hosts().await).is_err());
            it.pass(1_500).await;
            let hosts = it.hosts().await;
            assert!(refuse_same_machine(&hosts).is_ok(), "{hosts:?} share a machine");
        },
    );
}

#[test]
fn a_meta_replica_receives_its_snapshot_from_one_leader() {
    on_partition(1, |it| async move {
        let (fleet, mut followers) = (it.cluster.fleet(), it.holders(Kind::Meta));
        followers.retain(|host| Some(host) != fleet.leader_of(Kind::Meta, 1).as_ref());
        fleet.receive_snapshot(&followers[0], 1);
        let transfer = format!("/metaPartition/changeleader?id=1&addr={}", followers[1]);
        reply(&it.cluster, &it.env, &transfer).await;
        assert_eq!(fleet.breaches(), []);
    });
}

#[test]
fn emptied_masters_reuse_no_id_of_a_hidden_meta_partition() {
    on_single_master(AGED, |it| async move {
        let (fleet, world) = (it.cluster.fleet(), it.cluster.world());
        it.cluster.kill_master(0, Crash::Power);
        world.disk(it.cluster.masters()[0]).replace(Image::default());
        for addr in fleet.addrs() {
            it.kill(&addr);
            fleet.load_slowly(&addr, Duration::from_secs(1));
        }
        it.cluster.start_all();
        it.pass(60).await;
        let create = "/admin/createVol?name=vol2&owner=alice&capacity=10";
        reply(&it.cluster, &it.env, create).await;
        let mut breaches = fleet.breaches();
        // Nothing tells these masters the former IDs of nodes.
        breaches.retain(|it| !it.what.starts_with("registered as"));
        assert_eq!(breaches, []);
        assert!(!fleet.answered(Kind::Meta, IDS_LEFT_OUT + 1).is_empty(), "none was created");
    });
}
