//! What follows from nodes' reports, also from rare and outdated ones.

use crate::support::partition::{AGED, OnPartition, on_partition};
use crate::support::{done, led, visitor};
use cfs_master::ids::PartitionId;
use cfs_master::master::nodes::reported;
use cfs_master::plan::cluster::reports::Correction;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::Mishap;
use cfs_sim::run::Cluster;
use cfs_sim::run::setup::options::Options;
use cfs_sim::world::{self, Crash};
use serde_json::Map;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

#[test]
fn a_data_node_that_reports_rarely_is_missed_as_soon_as_any() {
    world::run(1, |world| async move {
        let config = Map::from_iter([("dataNodeReportInterval".to_owned(), 30.into())]);
        let cluster = Cluster::new(world.clone(), &Options { config, ..Options::calm() });
        cluster.start_all();
        let env = visitor(&world).await;
        led(&cluster).await;
        world.sleep(SEC * 20).await;
        done(&cluster, &env, "/admin/createVol?name=vol1&owner=alice&capacity=10").await;
        world.sleep(SEC * 30).await;

        cluster.fleet().take_log();
        world.sleep(SEC * 120).await;
        let node = cluster.nodes()[0].1.clone();
        let log = cluster.fleet().take_log();
        let got = |op: Opcode| log.iter().filter(|e| e.node == node && e.op == op.0).count();
        assert!((3..=5).contains(&got(Opcode::DATA_NODE_HEARTBEAT)), "{log:?}");
        let view = format!("/dataNode/get?addr={node}");
        assert_eq!(done(&cluster, &env, &view).await["IsActive"], true);

        cluster.kill_node(0, Crash::Process);
        world.sleep(SEC * 25).await;
        assert_eq!(done(&cluster, &env, &view).await["IsActive"], false);
    });
}

/// Commits what an outdated report has said.
async fn commit_late(it: &OnPartition, correction: Correction) {
    let master = it.cluster.master(led(&it.cluster).await.0).unwrap();
    master.commit("test", |_, txn| Ok(reported::record(txn, &correction))).await.unwrap().unwrap();
}

#[test]
fn an_unchanged_report_corrects_an_outdated_disk() {
    on_partition(AGED, |it| async move {
        let (partition, addr) = (PartitionId(it.id), it.hosts().await.remove(0));
        commit_late(
            &it,
            Correction::ReplicaDisk { partition, addr: addr.clone(), disk: "/old".into() },
        )
        .await;
        it.pass(15).await;
        let dp = &led(&it.cluster).await.1.data_partitions[&partition];
        let disk = &it.cluster.fleet().held(&addr)[&it.id];
        assert_eq!(dp.disk_on(&addr), Some(&**disk), "the record is outdated");
    });
}

#[test]
fn outdated_raft_ports_change_no_members() {
    on_partition(AGED, |it| async move {
        let partition = PartitionId(it.id);
        let peers = led(&it.cluster).await.1.data_partitions[&partition].peers.to_vec();
        it.decommission("").await;
        it.until_moved(false).await;
        commit_late(&it, Correction::DataPeers { partition, peers }).await;
        let dp = &led(&it.cluster).await.1.data_partitions[&partition];
        assert!(dp.peers.iter().all(|it| dp.has_host(&it.addr)), "a member is no host");
    });
}

#[test]
fn a_split_leaves_room_for_the_files_created_since_the_report() {
    on_partition(AGED, |it| async move {
        let state = led(&it.cluster).await.1;
        let last = state.meta_partitions.values().max_by_key(|it| it.start).unwrap();
        let (id, reported) = (last.partition_id, last.start + 5_000_000);
        last.hosts.iter().for_each(|host| it.report(host, id.0, "MaxInodeID", reported));
        let end = it
            .find(false, |state| Some(state.meta_partitions[&id].end).filter(|end| *end < last.end))
            .await;
        assert!(end > reported + 500_000, "the range ends at {end}");
    });
}

#[test]
fn clients_learn_a_new_leader_while_creations_hang() {
    on_partition(AGED, |it| async move {
        let (fleet, create) = (it.cluster.fleet(), Opcode::CREATE_DATA_PARTITION);
        fleet.mishap(None, create.0, Mishap::AnswerLate(SEC * 29), 1_000);
        fleet.addrs()[..5].iter().for_each(|addr| it.report(addr, 0, "PartitionStatus", 1));
        it.next_request(create).await;
        for host in it.hosts().await.into_iter().cycle().take(12) {
            it.ask(&format!("/dataPartition/changeleader?id={}&addr={host}", it.id)).await;
            it.pass(13).await;
            let view = it.ask("/client/partitions?name=vol1").await;
            let mut shown = view["DataPartitions"].as_array().unwrap().iter();
            let shown = shown.find(|dp| dp["PartitionID"] == it.id).unwrap();
            assert_eq!(shown["LeaderAddr"], host, "the view is stale");
        }
    });
}
