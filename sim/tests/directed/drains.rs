//! Drains and moves that an operator interrupts, or that meet each other.

use crate::support::led;
use crate::support::partition::{AGED, on_partition, on_single_master};
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Kind, Mishap, Write};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

#[test]
fn an_aborted_move_keeps_no_host_that_has_left_the_raft_group() {
    on_partition(AGED, |it| async move {
        let old = it.hosts().await.pop().unwrap();
        it.decommission("").await;
        let mv = it.until(Phase::Electing, false).await;
        let removal = Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER.0;
        it.cluster.fleet().mishap(None, removal, Mishap::AnswerLate(SEC * 20), 1);
        it.cluster.world().sleep(SEC).await;
        it.until(Phase::Leaving, false).await;
        it.ask(&format!("/moves/cancel?number={}&force=true", mv.number)).await;
        let hosts = it.hosts().await;
        assert!(hosts.contains(&mv.to.addr) && !hosts.contains(&old), "{hosts:?}");
        it.cluster.world().sleep(SEC * 180).await;
        assert!(it.write(Write::Overwrite).await && it.write(Write::Append).await);
    });
}

#[test]
fn a_paused_repair_completes_whether_its_drain_is_cancelled_or_resumed() {
    for order in ["cancelDecommission", "decommission"] {
        on_partition(AGED, move |it| async move {
            let dead = it.hosts().await.pop().unwrap();
            it.kill(&dead);
            it.cluster.world().sleep(SEC * 90).await;
            it.ask(&format!("/dataNode/decommission?addr={dead}")).await;
            let mv = it.until(Phase::Repairing, false).await;
            crate::support::reply(
                &it.cluster,
                &it.env,
                &format!("/dataNode/pauseDecommission?addr={dead}"),
            )
            .await;
            it.cluster.world().sleep(SEC * 60).await;
            assert_eq!(it.counted().await.len(), 2);
            it.ask(&format!("/dataNode/{order}?addr={dead}")).await;
            // The copy has a minute to reach the disk.
            it.cluster.world().sleep(SEC * 120).await;
            assert!(it.counted().await.contains(&mv.to.addr), "{order}");
        });
    }
}

#[test]
fn a_drain_waits_for_a_move_that_was_leaving_its_node_already() {
    on_partition(AGED, |it| async move {
        let old = it.hosts().await.pop().unwrap();
        it.cluster.fleet().mishap(None, Opcode::CREATE_DATA_PARTITION.0, Mishap::LoseRequest, 1);
        it.decommission("").await;
        it.until(Phase::Retracting, false).await;
        it.ask(&format!("/dataNode/decommission?addr={old}")).await;
        it.cluster.world().sleep(SEC * 900).await;
        assert!(led(&it.cluster).await.1.data_node_by_addr(&old).is_none());
    });
}

#[test]
fn a_replica_that_leads_when_its_move_is_aborted_is_expelled() {
    on_partition(AGED, |it| async move {
        let (fleet, old) = (it.cluster.fleet(), it.hosts().await.pop().unwrap());
        it.decommission("").await;
        it.until(Phase::Electing, false).await;
        for opcode in [Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER, Opcode::DELETE_DATA_PARTITION] {
            fleet.mishap(None, opcode.0, Mishap::Refuse, u32::MAX);
        }
        let mv = it.until(Phase::Leaving, false).await;
        it.ask(&format!("/dataPartition/changeleader?id={AGED}&addr={old}")).await;
        it.ask(&format!("/moves/cancel?number={}&force=true", mv.number)).await;
        // After 15 s without a leader among the hosts, a probe would start an election.
        it.cluster.world().sleep(SEC * 10).await;
        assert_eq!(fleet.leader_of(Kind::Data, AGED), Some(old));
        fleet.heal();
        it.cluster.world().sleep(SEC * 180).await;
        assert!(it.write(Write::Overwrite).await);
        assert!(led(&it.cluster).await.1.leftovers.is_empty());
    });
}

#[test]
fn status_counts_the_replica_that_a_cancelled_move_leaves_on_a_drained_node() {
    on_partition(AGED, |it| async move {
        let old = it.hosts().await.pop().unwrap();
        it.ask(&format!("/dataNode/decommission?addr={old}")).await;
        let number = it.until(Phase::Verifying, false).await.number;
        it.ask(&format!("/moves/cancel?number={number}")).await;
        it.cluster.world().sleep(SEC * 600).await;
        let status = it.ask("/status?format=json").await;
        let drain = &status["Work"][0];
        assert!(drain["State"] == "failed" && drain["Left"] == 1, "{status}");
        assert_eq!(drain["Note"], "1 replica left: repeat the drain");
    });
}

#[test]
fn the_time_left_of_a_drain_agrees_with_its_end() {
    for kind in [Kind::Data, Kind::Meta] {
        on_single_master(AGED, move |it| async move {
            let old = it.holders(kind).pop().unwrap();
            it.ask(&match kind {
                Kind::Data => format!("/dataNode/decommission?addr={old}"),
                Kind::Meta => format!("/metaNode/offline?addr={old}"),
            })
            .await;
            let mut stated = Vec::new();
            loop {
                let drain = it.ask("/status?format=json").await["Work"][0].clone();
                if drain["Left"].as_u64().unwrap_or_default() == 0 {
                    break;
                }
                // A drain that says what holds it up states no time.
                assert!(drain["SecsLeft"].is_u64() || drain["Note"] != "", "{drain}");
                stated.push(drain["SecsLeft"].as_u64());
                it.pass(5).await;
            }
            assert!(stated[0].is_some(), "{kind:?}: {stated:?}");
            for (secs, taken) in stated.iter().rev().zip((5..).step_by(5)) {
                let error = secs.map_or(0, |it| it.abs_diff(taken));
                assert!(error <= 30 + taken / 3, "{kind:?}: {stated:?}");
            }
        });
    }
}
