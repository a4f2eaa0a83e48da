//! Moves of data replicas under overwrites: what proves them, and what a failure in their midst costs.

use crate::support::led;
use crate::support::partition::{AGED, TICK, YOUNG, on_partition};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Ending, Evidence, Phase};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Damage, Kind, Mishap, Write};
use cfs_sim::world::Crash;
use serde_json::json;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// A small copy is read once beside a replica that was not its source.
const BESIDE_WITNESS: u64 = 2 * 4 * 4_096;

#[test]
fn an_idle_partition_is_compared_with_its_source_only_if_that_is_asked_for() {
    on_partition(AGED, |it| async move {
        for (verify, evidence) in [("auto", Evidence::AppliedIndex), ("full", Evidence::Bytes)] {
            it.decommission(&format!("&verify={verify}")).await;
            it.until(Phase::Priming, false).await;
            let other = &it.hosts().await[1];
            it.ask(&format!("/dataPartition/changeleader?id={}&addr={other}", it.id)).await;
            let moved = it.until_moved(false).await.last;
            assert_eq!(moved.transfer.evidence, Some(evidence));
            assert_eq!(moved.transfer.bytes_read > BESIDE_WITNESS, evidence == Evidence::Bytes);
        }
    });
}

#[test]
fn a_disk_or_a_node_is_emptied_with_a_comparison_of_bytes_if_that_is_asked_for() {
    for route in ["/disk/decommission", "/dataNode/decommission", "/dataNode/migrate"] {
        on_partition(AGED, move |it| async move {
            let state = led(&it.cluster).await.1;
            let dp = &state.data_partitions[&PartitionId(it.id)];
            let from = &dp.hosts[2];
            let disk = dp.disk_on(from).unwrap();
            let to = &state.data_nodes.values().find(|node| !dp.has_host(&node.addr)).unwrap().addr;
            let places = match route {
                "/disk/decommission" => format!("addr={from}&disk={disk}"),
                "/dataNode/decommission" => format!("addr={from}"),
                _ => format!("srcAddr={from}&targetAddr={to}"),
            };
            it.ask(&format!("{route}?{places}&verify=full")).await;
            it.until(Phase::Priming, false).await;
            it.until_moved(false).await;
            for moved in led(&it.cluster).await.1.past_moves.values() {
                let proof = moved.last.transfer.evidence;
                assert!(
                    proof == Some(Evidence::Bytes) || moved.ending != Ending::Done,
                    "{moved:?}"
                );
            }
        });
    }
}

#[test]
fn under_overwrites_the_first_attempt_succeeds_whether_or_not_the_log_was_cut() {
    for kind in [AGED, YOUNG] {
        on_partition(kind, |it| async move {
            it.decommission("").await;
            let moved = it.until_moved(true).await;
            assert_eq!((moved.ending, moved.last.attempts), (Ending::Done, vec![]));
            assert_eq!(moved.last.transfer.evidence, Some(Evidence::Bytes));
        });
    }
}

#[test]
fn a_move_that_restarts_on_a_small_disk_fails_no_attempt() {
    on_partition(YOUNG, |it| async move {
        let (hosts, state) = (it.hosts().await, led(&it.cluster).await.1);
        let to = &state.data_nodes.values().find(|node| !hosts.contains(&node.addr)).unwrap().addr;
        it.cluster.fleet().resize(to, Some(200 << 30));
        it.cluster.world().sleep(SEC * 10).await;
        it.ask(&format!("/dataReplica/add?id={}&addr={to}", it.id)).await;
        let moved = it.until_moved(false).await;
        assert_eq!((moved.ending, moved.last.attempts), (Ending::Done, vec![]));
    });
}

#[test]
fn a_replica_on_a_small_disk_gets_a_size_that_fits() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        for node in fleet.dump().iter().filter(|it| it.kind == Kind::Data) {
            fleet.resize(&node.addr, Some(100 << 30));
        }
        it.pass(10).await;
        it.decommission("").await;
        it.until(Phase::Repairing, false).await;
        it.write(Write::Overwrite).await;
        let moved = it.until_moved(false).await;
        assert_eq!((moved.ending, moved.last.attempts), (Ending::Done, vec![]));
        let node = fleet.dump().into_iter().find(|it| it.addr == moved.last.to.addr).unwrap();
        assert!((30..50).contains(&(node.parts[&it.id].total >> 30)));
    });
}

#[test]
fn a_new_partition_is_not_copied_while_clients_ask_for_all_its_hosts() {
    on_partition(AGED, |mut it| async move {
        it.ask("/dataPartition/create?name=vol1&count=1&force=true").await;
        it.id = led(&it.cluster).await.1.data_partitions.keys().next_back().unwrap().0;
        let created = it.cluster.world().now();
        it.pass(10).await;
        it.write(Write::Append).await;
        it.decommission("").await;
        it.until(Phase::Repairing, false).await;
        assert!(it.cluster.world().now() - created > SEC * 75, "clients may read from it");
    });
}

#[test]
fn clients_are_told_of_the_new_replica_when_it_is_verified() {
    on_partition(AGED, |it| async move {
        let told = || async {
            let view = it.ask("/client/partitions?name=vol1").await;
            let mut all = view["DataPartitions"].as_array().unwrap().iter();
            all.find(|dp| dp["PartitionID"] == it.id).unwrap()["Hosts"].to_string()
        };
        it.decommission("").await;
        let new = it.until(Phase::Priming, false).await.to.addr;
        it.cluster.world().sleep(SEC * 6).await;
        assert!(it.hosts().await.contains(&new) && !told().await.contains(&new));
        it.until_moved(false).await;
        it.cluster.world().sleep(SEC * 6).await;
        assert!(told().await.contains(&new));
    });
}

#[test]
fn a_copy_that_differs_is_taken_back_and_made_again() {
    on_partition(AGED, |it| async move {
        let before = it.hosts().await;
        it.decommission("").await;
        let new = it.until(Phase::Repairing, false).await.to.addr.clone();
        it.write(Write::Overwrite).await;
        while it.cluster.fleet().is_complete(&new, it.id) != Some(true) {
            it.cluster.world().sleep(Duration::from_micros(100)).await;
        }
        it.cluster.fleet().damage(&new, it.id, 1, Damage::Rot(9_000));
        it.cluster.fleet().damage(&new, it.id, 1_025, Damage::Rot(9));
        let mv = it.until(Phase::Waiting, false).await;
        assert!(mv.attempts[0].error.contains("differs"), "{:?}", mv.attempts);
        assert_eq!(it.hosts().await, before);
        assert_eq!(it.until_moved(false).await.ending, Ending::Done);
    });
}

#[test]
fn an_extent_that_the_old_replicas_disagree_on_is_compared_even_without_overwrites() {
    on_partition(AGED, |it| async move {
        it.stop_healing().await;
        let stale = it.hosts().await.remove(0);
        it.cluster.fleet().damage(&stale, it.id, 1_025, Damage::Stale(4_096));
        it.ask(&format!("/dataPartition/decommission?id={}&addr={stale}", it.id)).await;
        // As if the first host's timer had copied the extent.
        let new = it.until(Phase::Verifying, false).await.to.addr;
        it.cluster.fleet().damage(&new, it.id, 1_025, Damage::Stale(4_096));
        let moved = it.until_moved(false).await.last;
        assert!(moved.attempts[0].error.contains("extent 1025"), "{:?}", moved.attempts);
    });
}

#[test]
fn a_move_waits_for_the_only_free_node_to_settle_its_leftover_and_does_not_fail() {
    on_partition(AGED, |it| async move {
        let (hosts, state) = (it.hosts().await, led(&it.cluster).await.1);
        it.kill(&state.data_nodes.values().find(|node| !hosts.contains(&node.addr)).unwrap().addr);
        it.cluster.world().sleep(SEC * 30).await;
        it.decommission("").await;
        // The next leader knows nothing of requests in flight, so the leftover stays for two minutes.
        it.until(Phase::Leaving, false).await;
        it.cluster.kill_master(led(&it.cluster).await.0, Crash::Power);
        it.until_moved(false).await;
        it.cluster.world().sleep(SEC * 30).await;
        it.decommission("").await;
        let moved = it.until_moved(false).await;
        assert_eq!((moved.last.to.addr, moved.last.failures), (hosts[2].clone(), 0));
    });
}

#[test]
fn pages_of_a_deleted_small_file_that_the_log_brings_back_are_deleted_again() {
    on_partition(YOUNG, |it| async move {
        for _ in 0..20 {
            it.write(Write::Overwrite).await;
        }
        it.cluster.fleet().delete_small_file(it.id, &it.hosts().await);
        it.decommission("").await;
        let moved = it.until_moved(false).await;
        assert_eq!((moved.ending, moved.last.attempts), (Ending::Done, vec![]));
        let used = |host: &String| it.cluster.fleet().bytes_on_disk(host, it.id);
        let used: Vec<u64> = it.hosts().await.iter().map(used).collect();
        assert_eq!(used, [used[0]; 3]);
    });
}

#[test]
fn the_last_copy_but_one_waits_for_a_majority_to_verify_it() {
    on_partition(AGED, |it| async move {
        let before = it.hosts().await;
        it.decommission("&verify=full").await;
        let new = it.until(Phase::Verifying, false).await.to.addr;
        before[1..].iter().for_each(|host| it.kill(host));
        it.cluster.world().sleep(SEC * 900).await;
        assert!(it.hosts().await.contains(&new));
        assert_eq!(it.cluster.fleet().is_complete(&new, it.id), Some(true));
    });
}

#[test]
fn overwrites_resume_within_30_s_whoever_dies_in_any_phase() {
    use Phase::*;
    for phase in [Joining, Creating, Priming, Repairing, Verifying, Leaving] {
        for victim in ["first host", "old host", "target", "master"] {
            on_partition(AGED, move |it| async move {
                let before = it.hosts().await;
                it.decommission("").await;
                let mv = it.until(phase, true).await;
                let dead = match victim {
                    "first host" => before[0].clone(),
                    "old host" => mv.from.clone(),
                    "target" => mv.to.addr.clone(),
                    _ => String::new(),
                };
                match it.cluster.leader().filter(|_| dead.is_empty()) {
                    Some(leader) => it.cluster.kill_master(leader, Crash::Power),
                    None => it.kill(&dead),
                }
                let (began, mut written_at) = (it.env.now(), it.env.now());
                while it.env.now().since(began) < SEC * 60 {
                    if it.write(Write::Overwrite).await {
                        written_at = it.env.now();
                    }
                    assert!(
                        it.env.now().since(written_at) < SEC * 30,
                        "{victim} died in {phase:?}"
                    );
                    it.cluster.world().sleep(TICK).await;
                }
                let lacks = |host: &String| it.cluster.fleet().lost_write(Kind::Data, host, it.id);
                let counted = it.counted().await;
                let copies = counted.iter().filter(|host| **host != dead && lacks(host).is_none());
                assert!(copies.count() >= 2, "{victim} died in {phase:?}");
            });
        }
    }
}

/// Seed 3000035: the abandoned replica made a client's outdated list of hosts work again.
#[test]
fn appends_wait_while_an_abandoned_replica_is_on_a_recent_host() {
    on_partition(AGED, |it| async move {
        let old = it.hosts().await;
        it.decommission("").await;
        it.until_moved(false).await;
        it.cluster.world().sleep(TICK * 100).await;
        assert!(it.write(Write::Append).await && it.write(Write::Delete).await);
        it.ask(&format!("/dataReplica/add?id={AGED}&addr={}", old[2])).await;
        let number = it.until(Phase::Repairing, false).await.number;
        it.ask(&format!("/moves/cancel?number={number}")).await;
        it.until_moved(false).await;
        it.cluster.world().sleep(TICK * 100).await;
        assert!(!it.write(Write::Append).await);
        it.cluster.world().sleep(TICK * 1500).await;
        assert!(it.write(Write::Append).await);
    });
}

#[test]
fn a_copy_whose_disk_breaks_is_abandoned_at_once() {
    for phase in [Phase::Priming, Phase::Repairing, Phase::Verifying] {
        on_partition(AGED, move |it| async move {
            it.stop_healing().await;
            let before = it.hosts().await;
            it.decommission("").await;
            let new = it.until(phase, false).await.to.addr;
            let state = led(&it.cluster).await.1;
            let disk = state.data_partitions[&PartitionId(it.id)].disk_on(&new).unwrap();
            let unavailable = json!({"PartitionStatus": -1}).as_object().unwrap().clone();
            it.cluster.fleet().bad_disk(&new, disk);
            it.cluster.fleet().report(&new, Default::default(), unavailable, it.id);
            it.cluster.world().sleep(SEC * 30).await;
            assert_eq!(it.hosts().await, before, "{phase:?}");
            it.cluster.fleet().truth(&new);
            let moved = it.until_moved(false).await;
            assert!(moved.last.attempts[0].error.contains("broken disk"), "{moved:?}");
            assert_eq!(moved.ending, Ending::Done, "{phase:?}: {moved:?}");
        });
    }
}

#[test]
fn a_normal_extent_is_read_only_if_it_was_overwritten_even_when_its_crc_is_back() {
    // The first page is of a tiny extent, and the third of a normal one. Each extent has two.
    for (page, pages_read) in [(0, 2), (2, 4)] {
        on_partition(AGED, move |it| async move {
            let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
            assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, 2));
            it.cluster.world().sleep(SEC * 70).await;
            it.decommission("").await;
            let new = it.until(Phase::Repairing, false).await.to.addr;
            fleet.mishap(Some(&new), Opcode::GET_PARTITION_SIZE.0, Mishap::AnswerLate(SEC * 8), 10);
            assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, page));
            let moved = it.until_moved(false).await.last;
            assert_eq!(
                (moved.attempts, moved.transfer.bytes_read),
                (vec![], BESIDE_WITNESS + 2 * pages_read * 4_096)
            );
        });
    }
}

#[test]
fn earlier_overwrites_are_compared_too_if_the_snapshot_was_not_seen() {
    on_partition(AGED, |it| async move {
        let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
        assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, 2));
        it.cluster.world().sleep(SEC * 70).await;
        hosts.iter().for_each(|host| fleet.fail(host, Opcode::RANDOM_WRITE.0, 100));
        it.decommission("").await;
        it.until(Phase::Repairing, false).await;
        assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, 0));
        // As if one leader had sent the start of the log, and the next one a snapshot.
        let new = it.until(Phase::Verifying, false).await.to.addr;
        fleet.damage(&new, it.id, 1_025, Damage::Stale(0));
        let moved = it.until_moved(false).await.last;
        assert!(moved.attempts[0].error.contains("extent 1025"), "{:?}", moved.attempts);
    });
}

#[test]
fn overwrites_resume_when_a_host_dies_during_a_long_copy() {
    on_partition(AGED, |it| async move {
        let fleet = it.cluster.fleet();
        fleet.addrs().iter().for_each(|addr| fleet.copy_slowly(addr, Some(SEC * 60)));
        it.decommission("").await;
        it.until(Phase::Repairing, true).await;
        it.kill(&it.hosts().await[1]);
        assert!(!it.write(Write::Overwrite).await);
        it.pass(30).await;
        assert!(it.write(Write::Overwrite).await, "overwrites still fail");
    });
}

/// Nodes repair from the first host.
#[test]
fn a_first_host_that_dies_during_a_move_loses_its_place() {
    on_partition(AGED, |it| async move {
        it.decommission("").await;
        it.until(Phase::Verifying, true).await;
        let first = it.hosts().await.remove(0);
        it.pass(10).await;
        it.kill(&first);
        it.pass(30).await;
        assert_ne!(it.hosts().await[0], first, "the first host is dead");
    });
}

#[test]
fn no_force_removes_the_last_healthy_replica() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        hosts[1..].iter().for_each(|host| it.report(host, it.id, "PartitionStatus", -1));
        it.pass(15).await;
        let target = format!(
            "/dataReplica/delete?id={}&addr={}&raftForceDel=true&force=true",
            it.id, hosts[0]
        );
        crate::support::reply(&it.cluster, &it.env, &target).await;
        it.pass(15).await;
        assert!(it.cluster.fleet().serves(&hosts[0], it.id), "the healthy replica is gone");
    });
}

#[test]
fn no_other_host_restarts_before_clients_know_the_new_one() {
    on_partition(AGED, |it| async move {
        let staying = it.hosts().await.remove(0);
        it.decommission("").await;
        it.until_moved(false).await;
        let question = format!("/okToStop?addr={staying}&keepWritable=true&format=json");
        let early = it.ask(&question).await;
        assert!(
            early["Ok"] == false && early["Starting"].to_string().contains("new host"),
            "{early}"
        );
        it.pass(90).await;
        assert_eq!(it.ask(&question).await["Starting"], serde_json::json!([]));
    });
}
