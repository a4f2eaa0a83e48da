//! Masters that crash, stall or are cut off at an exact step.

use crate::support::led;
use crate::support::partition::{on_partition, AGED, TICK};
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::Mishap;
use cfs_sim::run::crash_point::CrashPoint;
use cfs_sim::run::options::Options;
use cfs_sim::run::Cluster;
use cfs_sim::world::probe::Verdict;
use cfs_sim::world::{self, Crash};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

#[test]
fn a_bootstrap_survives_a_kill_and_then_a_power_loss() {
    // A power loss keeps some unsynced writes.
    for seed in 1..=12 {
        world::run(seed, move |world| async move {
            let cluster = Cluster::new(world.clone(), &Options { masters: 1, ..Options::calm() });
            for (step, mut skipped, verdict) in [
                (CrashPoint::BeforeStateSync, 0, Verdict::Stall(SEC * 6)),
                (CrashPoint::AfterLogSync, seed as i64 % 3, Verdict::Crash),
            ] {
                world.set_hook(Some(Box::new(move |_, point, place| {
                    let is_step = CrashPoint::of(point, place) == Some(step);
                    skipped -= i64::from(is_step);
                    if is_step && skipped < 0 {
                        verdict
                    } else {
                        Verdict::Go
                    }
                })));
                cluster.start_master(0);
                world.sleep(SEC * 5).await;
                cluster.kill_master(0, Crash::Process);
            }
            world.set_hook(None);
            cluster.start_master(0);
            world.sleep(SEC * 10).await;
            assert!(cluster.ready_leader().is_some(), "it does not start");
        });
    }
}

#[test]
fn a_paused_leader_does_not_wake_up_as_one() {
    on_partition(AGED, |it| async move {
        let (leader, _) = led(&it.cluster).await;
        let host = it.cluster.masters()[leader];
        it.cluster.world().pause(host);
        it.pass(20).await;
        assert_ne!(led(&it.cluster).await.0, leader);
        it.cluster.world().resume(host);
        assert!(!it.cluster.master(leader).unwrap().raft().role().leads(), "two masters lead");
    });
}

#[test]
fn a_leader_that_has_just_been_cut_off_removes_no_replica() {
    on_partition(AGED, |it| async move {
        let (fleet, removal) = (it.cluster.fleet(), Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER);
        it.decommission("").await;
        it.until(Phase::Leaving, false).await;
        fleet.mishap(None, removal.0, Mishap::Refuse, 1_000);
        let first = it.next_request(removal).await;
        it.pass(1).await;
        let interval = it.next_request(removal).await - first;
        it.cluster.world().sleep(interval - TICK * 3).await;
        it.cut_from_masters(led(&it.cluster).await.0);
        fleet.take_log();
        it.pass(2).await;
        assert!(fleet.take_log().iter().all(|it| it.op != removal.0), "retried without a quorum");
    });
}
