//! After a power cut, and behind closed raft ports: overwrites are kept, and `health` says what probes find.

use crate::stale::is_shown;
use crate::support::led;
use crate::support::partition::{AGED, OnPartition, TICK, on_partition, with_options};
use cfs_master::ids::PartitionId;
use cfs_master::model::{PartitionKind, Phase};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Kind, Write};
use cfs_sim::run::setup::options::Options;
use cfs_sim::world::Crash;

/// Stops all hosts, whose raft logs come back shorter than their applied indexes. Returns them.
async fn cut(it: &OnPartition) -> Vec<String> {
    for _ in 0..60 {
        assert!(it.write(Write::Overwrite).await);
    }
    it.pass(40).await;
    let hosts = it.hosts().await;
    hosts.iter().for_each(|host| it.kill(host));
    it.cluster.fleet().shorten_log(it.id, 50);
    it.pass(30).await;
    hosts
}

/// Each write checks what the replicas hold.
async fn overwrite(it: &OnPartition) {
    for _ in 0..20 {
        assert!(it.write(Write::Overwrite).await);
    }
}

#[test]
fn overwrites_are_applied_after_each_cut() {
    on_partition(AGED, |it| async move {
        for _ in 0..2 {
            cut(&it).await.iter().for_each(|host| it.start(host));
            it.next_request(Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER).await;
            it.cluster.world().sleep(TICK).await;
            overwrite(&it).await;
        }
        it.pass(20).await;
        let told = it.ask("/health").await["Problems"].to_string();
        assert!(told.contains("--at-risk-since 20") && told.contains("partitions 2)"), "{told}");
    });
}

#[test]
fn the_masters_lose_their_power_too() {
    on_partition(AGED, |it| async move {
        let hosts = cut(&it).await;
        (0..it.cluster.masters().len()).for_each(|n| it.cluster.kill_master(n, Crash::Power));
        hosts.iter().for_each(|host| it.start(host));
        it.pass(10).await;
        it.cluster.start_all();
        it.pass(30).await;
        overwrite(&it).await;
    });
}

#[test]
fn hosts_return_one_by_one_under_changing_leaders() {
    on_partition(AGED, |it| async move {
        for host in cut(&it).await {
            it.start(&host);
            it.pass(150).await;
            let leader = led(&it.cluster).await.0;
            it.cluster.kill_master(leader, Crash::Process);
            it.cluster.start_master(leader);
        }
        it.pass(30).await;
        overwrite(&it).await;
    });
}

#[test]
fn the_cut_comes_during_a_move() {
    for phase in [Phase::Repairing, Phase::Verifying] {
        on_partition(AGED, move |it| async move {
            overwrite(&it).await;
            it.decommission("").await;
            it.until(phase, true).await;
            let hosts = it.counted().await;
            hosts.iter().for_each(|host| it.stop(host));
            it.cluster.fleet().shorten_log(it.id, 15);
            it.pass(5).await;
            hosts.iter().for_each(|host| it.start(host));
            it.pass(30).await;
            overwrite(&it).await;
        });
    }
}

/// The first hosts come back with a hole in their logs, at which v3.6.0 would exit. Returns all hosts.
async fn cut_with_holes(it: &OnPartition, holes: usize) -> Vec<String> {
    it.cluster.fleet().downgrade_all();
    let hosts = cut(it).await;
    hosts[..holes].iter().for_each(|host| it.cluster.fleet().set_hole(host, it.id, true));
    hosts.iter().for_each(|host| it.start(host));
    hosts
}

async fn codes(it: &OnPartition) -> String {
    let health = it.ask("/health").await;
    let problems = health["Problems"].as_array().into_iter().flatten();
    let codes = problems.filter_map(|it| it["Code"].as_str());
    Vec::from_iter(codes.filter(|it| *it != "VOLUME_NEARLY_FULL")).join(" ")
}

/// Three replicas run raft, and have every overwrite.
async fn is_whole(it: &OnPartition) {
    overwrite(it).await;
    let nodes = it.cluster.fleet().dump().into_iter().filter(|node| node.kind == Kind::Data);
    let parts = Vec::from_iter(nodes.filter_map(|mut node| node.parts.remove(&it.id)));
    assert!(parts.len() == 3 && parts.iter().all(|it| it.is_member()), "{parts:?}");
    assert_eq!(it.counted().await.len(), 3);
}

#[test]
fn replicas_with_a_hole_are_rebuilt_and_stay_as_backups() {
    for (data_nodes, holes) in [(3, 1), (3, 2), (5, 1), (5, 2)] {
        let options = Options { data_nodes, meta_nodes: 3, ..Options::calm() };
        with_options(options, AGED, move |it| async move {
            let hosts = cut_with_holes(&it, holes).await;
            it.pass(90).await;
            overwrite(&it).await;
            let parts = it.cluster.fleet().dump().into_iter().filter(|it| it.kind == Kind::Data);
            let mut left = parts.filter_map(|mut node| node.parts.remove(&it.id));
            assert!(left.all(|it| !it.has_hole), "it waits as for a node that is loading");
            it.pass(900).await;
            is_whole(&it).await;
            assert!(hosts[..holes].iter().all(|host| it.cluster.fleet().keeps(host, it.id)));
            assert_eq!(codes(&it).await, "POWER_LOSS");
        });
    }
}

#[test]
fn a_replica_that_returns_with_a_longer_log_soon_serves_no_reads() {
    for data_nodes in [3, 5] {
        with_options(
            Options { data_nodes, meta_nodes: 3, ..Options::calm() },
            AGED,
            |it| async move {
                let hosts = cut(&it).await;
                it.cluster.fleet().leave_ahead(&hosts[0], it.id);
                for host in hosts.iter().rev() {
                    it.start(host);
                    it.pass(40).await;
                }
                it.pass(60).await;
                assert!(it.cluster.fleet().keeps(&hosts[0], it.id));
                it.pass(600).await;
                is_whole(&it).await;
            },
        );
    }
}

/// The first host comes back with a longer log than the others, or has kept it, and misses so many overwrites.
/// Nothing heals it. Returns all hosts.
async fn fork(it: &OnPartition, keeps_running: bool, overwrites: u64) -> Vec<String> {
    it.stop_healing().await;
    let fleet = it.cluster.fleet();
    let hosts = if keeps_running {
        let hosts = it.hosts().await;
        overwrite(it).await;
        it.pass(40).await;
        hosts[1..].iter().for_each(|host| it.kill(host));
        it.pass(30).await;
        hosts
    } else {
        cut(it).await
    };
    fleet.leave_ahead(&hosts[0], it.id);
    hosts[usize::from(keeps_running)..].iter().rev().for_each(|host| it.start(host));
    it.pass(120).await;
    for draw in 0..overwrites {
        assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, draw));
    }
    hosts
}

/// For so long, clients are told of no replica with old bytes.
async fn shows_no_old_bytes(it: &OnPartition, secs: u32) {
    for _ in 0..secs / 5 {
        it.pass(5).await;
        for host in it.hosts().await {
            let is_wrong = it.cluster.fleet().serves_wrong_bytes(&host, it.id);
            assert!(!(is_wrong && is_shown(it, &host).await), "{host} serves old bytes");
        }
    }
}

#[test]
fn a_replica_that_rejoins_by_a_snapshot_is_shown_only_if_it_lacks_nothing() {
    for (keeps_running, overwrites) in [(false, 0), (false, 5), (true, 5)] {
        on_partition(AGED, move |it| async move {
            let forked = fork(&it, keeps_running, overwrites).await.remove(0);
            shows_no_old_bytes(&it, 850).await;
            it.cluster.fail_over();
            shows_no_old_bytes(&it, 150).await;
            assert!(!codes(&it).await.contains("REPLICA_STUCK"), "it has not rejoined");
            assert_eq!(it.cluster.fleet().serves_wrong_bytes(&forked, it.id), overwrites > 0);
            assert_eq!(is_shown(&it, &forked).await, overwrites == 0);
        });
    }
}

#[test]
fn no_move_brings_the_old_bytes_of_a_rejoined_replica_to_clients() {
    // Another host leaves, or the forked one: just after the rejoin, or after the scrub.
    for (leaving, after_secs) in [(2, 0), (0, 0), (0, 800)] {
        on_partition(AGED, move |it| async move {
            let hosts = fork(&it, false, 5).await;
            shows_no_old_bytes(&it, after_secs).await;
            let (id, addr) = (it.id, &hosts[leaving]);
            while codes(&it).await.contains("REPLICA_STUCK") {
                shows_no_old_bytes(&it, 5).await;
            }
            it.ask(&format!("/dataPartition/decommission?id={id}&addr={addr}")).await;
            shows_no_old_bytes(&it, 500).await;
            assert!(!it.hosts().await.contains(addr), "{:?}", it.ask("/moves").await);
        });
    }
}

#[test]
fn a_failover_at_any_moment_does_not_end_a_rebuild() {
    for secs in (30..60).step_by(6) {
        on_partition(AGED, move |it| async move {
            cut_with_holes(&it, 2).await;
            it.pass(secs).await;
            it.cluster.fail_over();
            it.pass(800).await;
            is_whole(&it).await;
        });
    }
}

#[test]
fn no_replica_leaves_if_every_log_has_a_hole() {
    on_partition(AGED, |it| async move {
        let hosts = cut_with_holes(&it, 3).await;
        it.pass(900).await;
        assert_eq!(it.hosts().await, hosts, "a replica has left");
        let told = it.ask("/health").await.to_string();
        assert!(
            told.contains("PARTITION_NO_MAJORITY") && told.contains("docs/operating/power.md"),
            "{told}"
        );
        // The step of the manual.
        for host in &hosts {
            it.kill(host);
            it.cluster.fleet().set_hole(host, it.id, false);
            it.start(host);
        }
        it.pass(30).await;
        is_whole(&it).await;
    });
}

#[test]
fn without_healing_an_operator_recovers_the_partition() {
    on_partition(AGED, |it| async move {
        it.stop_healing().await;
        let hosts = cut_with_holes(&it, 2).await;
        it.pass(300).await;
        assert_eq!(it.hosts().await, hosts);
        for _ in 0..20 {
            it.ask(&format!("/recover?addr={}&yes=true&format=json", hosts[..2].join(","))).await;
            it.pass(30).await;
        }
        is_whole(&it).await;
    });
}

#[test]
fn a_replica_behind_closed_raft_ports_counts_as_down_and_stays() {
    let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
    with_options(options, AGED, |it| async move {
        let hosts = it.hosts().await;
        // A restart must not make it look like the victim of a power cut.
        it.kill(&hosts[2]);
        it.cluster.fleet().close_raft_ports(&hosts[2], true);
        it.start(&hosts[2]);
        it.pass(1_200).await;
        assert!(codes(&it).await.contains("REPLICA_STUCK"));
        assert_eq!(it.hosts().await, hosts);
        let view = it.ask("/client/partitions?name=vol1").await;
        assert!(view["DataPartitions"].as_array().unwrap().iter().all(|it| it["Status"] == 2));
        it.cluster.fleet().close_raft_ports(&hosts[2], false);
        it.pass(90).await;
        assert_eq!(codes(&it).await, "");
    });
}

#[test]
fn appends_that_no_first_host_can_forward_are_reported() {
    on_partition(AGED, |it| async move {
        let last = it.hosts().await.remove(2);
        it.cluster.fleet().block_forwarding(&last, true);
        it.pass(700).await;
        assert_eq!(codes(&it).await, "PARTITION_NO_WRITES", "it is not reported");
        it.cluster.fleet().block_forwarding(&last, false);
        it.pass(90).await;
        assert_eq!(codes(&it).await, "");
    });
}

#[test]
fn one_failing_partition_leads_to_the_others_of_its_hosts() {
    let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
    with_options(options, AGED, |it| async move {
        let failing = async || {
            let health = it.ask("/health").await;
            let mut problems = health["Problems"].as_array().into_iter().flatten();
            problems.find(|it| it["Code"] == "PARTITION_NO_WRITES").map(|it| it["Count"].clone())
        };
        let hosts = it.hosts().await;
        hosts.iter().for_each(|host| it.cluster.fleet().block_forwarding(host, true));
        for _ in 0..120 {
            if failing().await.is_none() {
                it.pass(5).await;
            }
        }
        it.pass(30).await;
        assert_eq!(failing().await, Some(led(&it.cluster).await.1.data_partitions.len().into()));
    });
}

#[test]
fn a_fault_after_a_cold_start_is_no_part_of_it() {
    let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
    with_options(options, AGED, |it| async move {
        let hosts = cut(&it).await;
        hosts.iter().for_each(|host| it.start(host));
        it.pass(90).await;
        hosts.iter().for_each(|host| it.cluster.fleet().block_forwarding(host, true));
        it.pass(150).await;
        let codes = codes(&it).await;
        assert!(codes.contains("PARTITION_NO_WRITES") && !codes.contains("STARTING"), "{codes}");
    });
}

#[test]
fn the_incident_names_the_step_for_a_node_that_exits_at_a_hole() {
    on_partition(AGED, |it| async move {
        let hosts = cut_with_holes(&it, 1).await;
        it.cluster.fleet().upgrade(&hosts[0], "");
        // Its supervisor gives up.
        it.pass(20).await;
        it.kill(&hosts[0]);
        it.pass(60).await;
        let told = it.ask("/health").await.to_string();
        assert!(told.contains("append discontinuous log"), "{told}");
        it.cluster.fleet().set_hole(&hosts[0], it.id, false);
        it.start(&hosts[0]);
        it.pass(60).await;
        is_whole(&it).await;
    });
}

#[test]
fn a_stop_is_refused_just_after_raft_ports_have_closed() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        let stop = format!("/okToStop?addr={}&keepWritable=false&format=json", hosts[0]);
        assert_eq!(it.ask(&stop).await["Ok"], true);
        it.pass(6).await;
        it.cluster.fleet().close_raft_ports(&hosts[2], true);
        assert_eq!(it.ask(&stop).await["Ok"], false, "the stop is approved");
    });
}

#[test]
fn a_new_leader_records_a_restart_before_it_proves_a_copy() {
    on_partition(AGED, |it| async move {
        let (id, source) = (PartitionId(it.id), it.hosts().await.remove(0));
        it.decommission("").await;
        it.until(Phase::Verifying, false).await;
        // The new leader waits for this node's report before it looks for restarts.
        let (hosts, nodes) = (it.hosts().await, it.cluster.fleet().dump());
        let spare = nodes.iter().find(|it| it.kind == Kind::Data && !hosts.contains(&it.addr));
        it.stop(&spare.expect("a fifth node").addr);
        it.stop(&source);
        it.cluster.fail_over();
        it.start(&source);
        let is_on_record = it.find(false, |state| {
            let proof = &state.moves.get(&(PartitionKind::Data, id))?.proof;
            proof.is_made.then(|| state.scrubber().overdue.has_restarted(id, &source))
        });
        assert!(is_on_record.await, "the proof ignores the restart");
    });
}
