//! Replicas move beside nodes without a repairing flag. Nothing relies on a behaviour that a node's release lacks,
//! and operators are told what is too old.

use crate::scrub::{found, scrub};
use crate::support::partition::{AGED, OnPartition, on_partition, on_single_master};
use crate::support::{led, reply};
use cfs_master::model::{Ending, Evidence, Move, PastMove, Phase, Task};
use cfs_master::wire::release::Release::{self, *};
use cfs_sim::nodes::{Damage, Kind, Write};
use serde_json::json;

const NEEDS: &str = "needs CubeFS v3.4.0 or later";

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
    on_partition(AGED, |it| async move {
        let release = V3_3_2;
        let (data, spare) = (it.hosts().await, spares(&it).await.remove(0));
        let meta = led(&it.cluster).await.1.meta_partitions.values().next().unwrap().hosts.to_vec();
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
        assert_says(&it, "/health?format=json", &format!("{} ({release} or older)", meta[0])).await;
        assert_says(&it, "/fsck?format=json", &meta[0]).await;
    });
}

#[test]
fn healing_waits_for_the_upgrade_of_hosts_or_targets_but_not_of_the_dead_node() {
    for are_hosts_old in [true, false] {
        on_partition(AGED, move |it| async move {
            let hosts = it.hosts().await;
            let old = if are_hosts_old { hosts[1..].to_vec() } else { spares(&it).await };
            run(&it, &[&old, &hosts[..1]].concat(), V3_3_2).await;
            it.ask("/autopilot/set?duty=heal&mode=on&wait=1m&format=json").await;
            it.kill(&hosts[0]);
            it.pass(300).await;
            assert_eq!(it.hosts().await, hosts);
            assert_says(&it, "/health?format=json", "cannot be rebuilt, because nodes are too old")
                .await;
            run(&it, &old, V3_5_0).await;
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
        assert_eq!(
            it.ask(&format!("/okToStop?keepWritable=false&addr={bad}&format=json")).await["Ok"],
            true
        );
        it.cluster.fleet().damage(&bad, it.id, 1_025, Damage::Rot(5_000));
        assert_eq!(
            found(&scrub(&it, "&deep=true").await),
            json!([[1_025, "differs", [bad], false]])
        );
    });
}

/// The hosts that clients are told.
async fn view(it: &OnPartition) -> Vec<String> {
    let view = it.ask("/client/partitions?name=vol1").await;
    let own =
        view["DataPartitions"].as_array().unwrap().iter().find(|dp| dp["PartitionID"] == it.id);
    serde_json::from_value(own.unwrap()["Hosts"].clone()).unwrap()
}

/// Writes once a second until the move has ended, with hosts that are up to two minutes old. If `appends` says so,
/// it also appends to a file that was opened before the move, until that fails.
async fn write_through(
    it: &OnPartition,
    request: &str,
    appends: impl Fn(&Move) -> bool,
) -> PastMove {
    let (fleet, mut hosts) = (it.cluster.fleet(), view(it).await);
    let mut open = Some(hosts.clone());
    let ask = it.ask(request);
    let write = async {
        for second in 1..600 {
            it.pass(1).await;
            if second % 120 == 0 {
                hosts = view(it).await;
            }
            let state = led(&it.cluster).await.1;
            let write = [Write::Append, Write::Overwrite, Write::Delete][second as usize % 3];
            fleet.write(it.env.wall().0, it.id, &hosts, write, second);
            if state.moves.values().any(|mv| appends(mv)) {
                open.take_if(|hosts| !fleet.append_to_log(it.id, hosts));
            }
            for host in it.counted().await {
                assert_eq!(fleet.lost_write(Kind::Data, &host, it.id), None, "{host}");
            }
            if let Some(past) = state.past_moves.values().next_back() {
                return PastMove::clone(past);
            }
        }
        panic!("the move does not end");
    };
    tokio::join!(ask, write).1
}

async fn decommission(it: &OnPartition) -> String {
    format!("/dataPartition/decommission?id={}&addr={}", it.id, it.hosts().await[2])
}

#[test]
fn a_data_replica_moves_at_the_first_attempt_whichever_nodes_are_old() {
    // The three hosts, and the spare node.
    for old in [&[0, 1, 2, 3][..], &[0, 1, 2], &[0], &[2], &[3]] {
        on_single_master(AGED, move |it| async move {
            let nodes = [it.hosts().await, spares(&it).await].concat();
            run(&it, &Vec::from_iter(old.iter().map(|n| nodes[*n].clone())), V3_5_0).await;
            let PastMove { ending, last, .. } =
                write_through(&it, &decommission(&it).await, |_| false).await;
            assert_eq!((ending, last.task), (Ending::Done, Task::Relay), "{old:?}");
            assert_eq!(last.attempts, [], "an attempt has failed");
            assert_eq!(last.transfer.evidence, Some(Evidence::Bytes));
            it.pass(20).await;
            assert_eq!(view(&it).await, it.hosts().await);
            assert!(it.cluster.fleet().takes_append(it.id, &it.hosts().await), "{old:?}");
            assert!(!it.ask("/health").await.to_string().contains("NODE_VERSION"));
        });
    }
}

#[test]
fn an_added_replica_misses_no_append() {
    on_single_master(AGED, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_5_1).await;
        let add = format!("/dataReplica/add?id={AGED}&addr={}", spares(&it).await[0]);
        let moved = write_through(&it, &add, |_| false).await;
        assert_eq!((moved.ending, moved.last.attempts), (Ending::Done, vec![]), "appends went on");
    });
}

#[test]
fn an_open_file_makes_the_old_replica_leave_first_and_keep_a_backup() {
    let is_due = [
        |_: &Move| true,
        |mv: &Move| mv.phase == Phase::Repairing || mv.phase == Phase::Verifying,
        |mv: &Move| cfs_sim::checks::copies::is_declared_verified(mv),
    ];
    for appends in is_due {
        on_single_master(AGED, move |it| async move {
            run(&it, &it.cluster.fleet().addrs(), V3_4_0).await;
            let from = it.hosts().await.remove(2);
            let PastMove { ending, last, .. } =
                write_through(&it, &decommission(&it).await, appends).await;
            assert_eq!((ending, last.task), (Ending::Done, Task::Replace), "it has stayed");
            assert!(last.attempts[0].error.contains("keeps appending"), "{:?}", last.attempts);
            let left = last.steps.iter().find(|it| it.step == format!("{from} has left")).unwrap();
            assert!(left.at - last.attempts[0].at < 60, "the retry is late: {:?}", last.steps);
            assert_says(
                &it,
                &format!("/dataNode/get?addr={from}"),
                &format!(r#""BackupDataPartitions":[{AGED}]"#),
            )
            .await;
        });
    }
}

/// Turns to a partition of the new volume `few`, on old nodes.
async fn with_replicas(it: OnPartition, count: usize) -> OnPartition {
    run(&it, &it.cluster.fleet().addrs(), V3_5_0).await;
    let replicas = format!("replicaNum={count}&followerRead=true");
    it.ask(&format!("/admin/createVol?name=few&owner=alice&capacity=10&{replicas}")).await;
    it.pass(20).await;
    let state = led(&it.cluster).await.1;
    let dp = state.data_partitions.values().find(|it| it.hosts.len() == count).unwrap();
    OnPartition { id: dp.partition_id.0, ..it }
}

#[test]
fn the_only_replica_stays_on_an_old_node() {
    on_single_master(AGED, |it| async move {
        let it = with_replicas(it, 1).await;
        let request =
            format!("/dataPartition/decommission?id={}&addr={}", it.id, it.hosts().await[0]);
        assert_says(&it, &request, "only replica of a data partition needs CubeFS v3.5.2").await;
    });
}

#[test]
fn a_damaged_replica_is_hidden_behind_a_fence_and_replaced() {
    on_single_master(AGED, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_5_0).await;
        let (fleet, bad) = (it.cluster.fleet(), it.hosts().await.remove(2));
        fleet.damage(&bad, it.id, 1_025, Damage::Rot(5_000));
        assert_eq!(
            found(&scrub(&it, "&deep=true").await),
            json!([[1_025, "differs", [bad], true]])
        );
        it.pass(10).await;
        let hosts = view(&it).await;
        assert!(!hosts.contains(&bad) && !fleet.takes_append(it.id, &hosts), "{hosts:?}");
        scrub(&it, "&deep=true&repair=true").await;
        assert_eq!(it.until_moved(true).await.ending, Ending::Done);
        it.pass(20).await;
        assert!(fleet.takes_append(it.id, &view(&it).await) && !it.hosts().await.contains(&bad));
    });
}

#[test]
fn a_meta_replica_moves_and_a_failed_attempt_leaves_nothing_behind() {
    on_single_master(1, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_5_0).await;
        let state = led(&it.cluster).await.1;
        let hosts = state.meta_partitions.values().next().unwrap().hosts.to_vec();
        let spare = state.meta_nodes.values().find(|it| !hosts.contains(&it.addr)).unwrap();
        it.kill(&spare.addr);
        reply(&it.cluster, &it.env, &format!("/metaReplica/add?id=1&addr={}", spare.addr)).await;
        it.start(&spare.addr);
        it.find(false, |state| {
            (state.moves.is_empty() && state.leftovers.is_empty()).then_some(())
        })
        .await;
        it.pass(15).await;
        it.ask(&format!("/metaPartition/decommission?id=1&addr={}", hosts[0])).await;
        it.find(false, |state| {
            (state.moves.is_empty() && state.leftovers.is_empty()).then_some(())
        })
        .await;
        let holders = it.holders(Kind::Meta);
        assert!(holders.len() == 3 && !holders.contains(&hosts[0]), "{holders:?}");
    });
}

#[test]
fn an_append_after_the_verification_keeps_the_old_replica() {
    on_single_master(AGED, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_5_0).await;
        let open = it.hosts().await;
        it.decommission("").await;
        it.until(Phase::Electing, false).await;
        assert!(it.cluster.fleet().append_to_log(it.id, &open));
        it.pass(3).await;
        assert!(it.hosts().await.contains(&open[2]), "it has left");
        let PastMove { ending, last, .. } = it.until_moved(false).await;
        assert_eq!((ending, last.attempts.len()), (Ending::Done, 1));
    });
}

#[test]
fn no_replica_moves_from_newer_nodes_to_v3_4_0() {
    on_single_master(AGED, |it| async move {
        let spare = spares(&it).await;
        run(&it, &spare, V3_4_0).await;
        let add = format!("/dataReplica/add?id={AGED}&addr={}", spare[0]);
        assert_says(&it, &add, "joining replicas on newer nodes needs CubeFS v3.5.0").await;
    });
}

#[test]
fn a_missing_replica_is_added_at_the_first_attempt() {
    on_single_master(AGED, |it| async move {
        run(&it, &it.cluster.fleet().addrs(), V3_5_0).await;
        it.ask(&format!("/dataReplica/delete?id={AGED}&addr={}", it.hosts().await[2])).await;
        it.ask("/admin/setNodeInfo?autoDpMetaRepair=true").await;
        it.until(Phase::Priming, false).await;
        let PastMove { ending, last, .. } = it.until_moved(false).await;
        assert_eq!((ending, last.attempts), (Ending::Done, vec![]));
    });
}

#[test]
fn a_refusal_that_an_old_follower_hides_deletes_no_replica() {
    on_single_master(AGED, |it| async move {
        let it = with_replicas(it, 2).await;
        let (fleet, id, hosts) = (it.cluster.fleet(), it.id, it.hosts().await);
        let leader = fleet.leader_of(Kind::Data, id).unwrap();
        let from = hosts.iter().find(|it| **it != leader).unwrap();
        it.ask(&format!("/dataPartition/decommission?id={id}&addr={from}")).await;
        it.until(Phase::Verifying, false).await;
        it.report(&leader, id, "IsLeader", false);
        it.report(from, id, "IsLeader", true);
        let to = it.until(Phase::Leaving, false).await.to.addr;
        it.kill(&to);
        it.pass(15).await;
        assert!(it.holders(Kind::Data).contains(from), "the deleted replica is still a member");
    });
}

#[test]
fn a_replica_that_was_the_only_one_is_kept_for_its_open_files() {
    on_single_master(AGED, |it| async move {
        let it = with_replicas(it, 1).await;
        let (id, first) = (it.id, it.hosts().await.remove(0));
        it.ask("/vol/update?name=few&authKey=6384e2b2184bcbf58eccf10ca7a6563c&replicaNum=2&followerRead=true").await;
        it.find(false, |state| {
            (state.moves.is_empty()
                && state.data_partitions_on(&first).all(|dp| dp.hosts.len() > 1))
            .then_some(())
        })
        .await;
        it.ask(&format!("/dataPartition/decommission?id={id}&addr={first}")).await;
        assert_eq!(it.until_moved(false).await.last.task, Task::Relay);
        it.pass(1_800).await;
        assert_says(
            &it,
            &format!("/dataNode/get?addr={first}"),
            &format!(r#""BackupDataPartitions":[{id}]"#),
        )
        .await;
    });
}
