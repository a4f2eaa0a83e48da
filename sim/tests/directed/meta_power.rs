//! Meta partitions after a power cut, behind closed raft ports, and with most of their nodes lost.

use crate::support::led;
use crate::support::partition::{OnPartition, with_options};
use cfs_master::ids::PartitionId;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Kind, Mishap};
use cfs_sim::run::setup::options::Options;
use serde_json::Value;

const ID: u64 = 1;
const NAMES: u64 = 20;

/// The test gets the hosts of a meta partition with some files.
fn on_meta_nodes<F: Future<Output = ()> + 'static>(
    meta_nodes: usize,
    test: impl FnOnce(OnPartition, Vec<String>) -> F + Send + 'static,
) {
    with_options(Options { meta_nodes, ..Options::calm() }, ID, |it| async move {
        it.cluster.fleet().downgrade_all();
        assert!(it.cluster.fleet().add_names(ID, NAMES, 0));
        let all = hosts(&it).await;
        test(it, all).await
    });
}

async fn hosts(it: &OnPartition) -> Vec<String> {
    led(&it.cluster).await.1.meta_partitions[&PartitionId(ID)].hosts.to_vec()
}

fn upgrade(it: &OnPartition) {
    let fleet = it.cluster.fleet();
    let nodes = fleet.dump().into_iter().filter(|it| it.kind == Kind::Meta);
    nodes.for_each(|it| fleet.upgrade(&it.addr, ""));
}

/// Three hosts take a new file, and have all others.
async fn assert_whole(it: &OnPartition, names: u64) {
    let (fleet, hosts) = (it.cluster.fleet(), hosts(it).await);
    assert!(fleet.add_names(ID, 1, 0), "it commits nothing");
    let nodes = fleet.dump().into_iter().filter(|it| hosts.contains(&it.addr));
    assert_eq!(Vec::from_iter(nodes.map(|it| it.parts[&ID].names)), [names + 1; 3]);
    assert_eq!(fleet.breaches(), []);
}

async fn health(it: &OnPartition) -> String {
    it.ask("/health").await["Problems"].to_string()
}

async fn recover(it: &OnPartition, lost: &[String]) -> Value {
    it.ask(&format!("/recover?addr={}&yes=true&format=json", lost.join(","))).await
}

#[test]
fn a_replica_with_a_forked_log_is_replaced() {
    for (meta_nodes, later, fails_over) in
        [(3, 0, false), (3, 90, true), (4, 90, false), (4, 9, true)]
    {
        on_meta_nodes(meta_nodes, move |it, hosts| async move {
            hosts.iter().for_each(|host| it.kill(host));
            it.cluster.fleet().fork_meta_log(&hosts[0], ID, 10);
            hosts[1..].iter().for_each(|host| it.start(host));
            it.pass(20).await;
            assert!(it.cluster.fleet().add_names(ID, later, 0));
            it.start(&hosts[0]);
            it.pass(2).await;
            if fails_over {
                it.cluster.fail_over();
            }
            it.pass(480).await;
            assert_whole(&it, NAMES + later).await;
            assert!(health(&it).await.contains("raft logs of meta partitions 1)"));
        });
    }
}

#[test]
fn a_log_is_filled_beyond_its_snapshot_before_health_is_ok() {
    on_meta_nodes(3, |it, hosts| async move {
        hosts.iter().for_each(|host| it.kill(host));
        it.cluster.fleet().leave_snapshots_ahead(ID, 3_000);
        it.pass(30).await;
        hosts.iter().for_each(|host| it.start(host));
        while ["PARTITION_", "PROBES_PENDING"].iter().any({
            let told = health(&it).await;
            move |code| told.contains(code)
        }) {
            it.pass(1).await;
        }
        assert!(!it.cluster.fleet().is_behind_snapshots(ID), "a restart would skip entries");
    });
}

#[test]
fn a_follower_with_more_is_replaced_only_after_a_cut() {
    for is_cut in [true, false] {
        on_meta_nodes(4, move |it, before| async move {
            before.iter().for_each(|host| it.kill(host));
            if is_cut {
                it.cluster.fleet().leave_snapshots_ahead(ID, 5);
            }
            let nodes = it.cluster.fleet().dump().into_iter();
            let last = nodes.filter(|it| before.contains(&it.addr)).max_by_key(|it| it.id).unwrap();
            it.cluster.fleet().revive_name(&last.addr, ID);
            before.iter().for_each(|host| it.start(host));
            it.pass(300).await;
            assert_eq!(hosts(&it).await.contains(&last.addr), !is_cut);
            assert_eq!(health(&it).await.contains("META_REPLICAS_DIFFER"), !is_cut);
        });
    }
}

#[test]
fn a_replica_behind_closed_raft_ports_counts_as_down_and_stays() {
    on_meta_nodes(4, |it, before| async move {
        let stop = format!("/okToStop?addr={}&format=json", before[0]);
        it.cluster.fleet().close_raft_ports(&before[2], true);
        assert_eq!(it.ask(&stop).await["Ok"], false);
        it.pass(900).await;
        assert_eq!(hosts(&it).await, before, "it was replaced");
        assert!(health(&it).await.contains("REPLICA_STUCK"));
        it.cluster.fleet().close_raft_ports(&before[2], false);
        it.pass(90).await;
        assert_eq!(it.ask(&stop).await["Ok"], true);
    });
}

#[test]
fn only_an_operator_lets_a_leader_go_on_without_two_forked_logs() {
    for is_upgraded in [true, false] {
        on_meta_nodes(4, move |it, before| async move {
            if is_upgraded {
                upgrade(&it);
            }
            for host in &before[1..] {
                it.kill(host);
                it.cluster.fleet().fork_meta_log(host, ID, 100);
            }
            before[1..].iter().for_each(|host| it.start(host));
            it.pass(900).await;
            assert_eq!(hosts(&it).await, before);
            assert!(health(&it).await.contains("PARTITION_NO_MAJORITY"));
            for _ in 0..12 {
                recover(&it, &before[1..]).await;
                it.pass(10).await;
            }
            match is_upgraded {
                true => assert_whole(&it, NAMES).await,
                false => assert_eq!(hosts(&it).await, before),
            }
        });
    }
}

#[test]
fn a_partition_is_recovered_from_its_last_replica() {
    let faults = [
        None,
        Some((Opcode::REMOVE_META_PARTITION_RAFT_MEMBER, Mishap::LoseReply)),
        Some((Opcode::CREATE_META_PARTITION, Mishap::Refuse)),
    ];
    for fault in faults {
        on_meta_nodes(6, move |it, hosts| async move {
            upgrade(&it);
            // It has been stuck, and is all that is left.
            it.cluster.fleet().close_raft_ports(&hosts[0], true);
            assert!(it.cluster.fleet().add_names(ID, 1, 0));
            it.pass(200).await;
            hosts[1..].iter().for_each(|host| it.kill(host));
            it.cluster.fleet().close_raft_ports(&hosts[0], false);
            it.pass(100).await;
            fault.inspect(|(op, mishap)| it.cluster.fleet().mishap(None, op.0, *mishap, 1));
            for _ in 0..12 {
                recover(&it, &hosts[1..]).await;
                it.pass(10).await;
            }
            let told = recover(&it, &hosts[1..]).await;
            assert_eq!(told["Ok"], true, "{told}");
            hosts[1..].iter().for_each(|host| it.start(host));
            it.pass(60).await;
            assert_whole(&it, NAMES + 1).await;
        });
    }
}

#[test]
fn neither_an_old_node_nor_a_wrong_replica_goes_on_alone() {
    for (is_upgraded, refusal) in [(false, "v3.6.0 or later"), (true, "no complete replica")] {
        on_meta_nodes(6, move |it, before| async move {
            it.stop_healing().await;
            if is_upgraded {
                upgrade(&it);
                it.cluster.fleet().wipe_names(&before[0], ID);
                it.pass(120).await;
            }
            before[1..].iter().for_each(|host| it.kill(host));
            it.pass(60).await;
            let told = recover(&it, &before[1..]).await;
            assert!(told["Meta"].to_string().contains(refusal), "{told}");
            assert_eq!(hosts(&it).await, before);
        });
    }
}
