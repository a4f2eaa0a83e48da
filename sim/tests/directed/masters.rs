//! Masters that crash, stall or are cut off at an exact step.

use crate::support::partition::{AGED, TICK, on_partition};
use crate::support::{done, led, reply, visitor};
use ::http::Method;
use bytes::Bytes;
use cfs_master::limits::GROUP_VERSION;
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
use cfs_sim::http;
use cfs_sim::nodes::Mishap;
use cfs_sim::run::faults::crash_point::CrashPoint;
use cfs_sim::run::setup::conditions::Condition;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::world::network::link::Latency;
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
                    if is_step && skipped < 0 { verdict } else { Verdict::Go }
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
        // The first removal must not arrive before the test has seen that phase.
        let slow = Latency { min: SEC / 200, max: SEC / 200, ..Latency::default() };
        for master in it.cluster.masters() {
            for (node, _) in it.cluster.nodes() {
                it.cluster.world().change_link(*master, *node, |link| link.latency = slow);
            }
        }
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

#[test]
fn the_version_does_not_rise_while_an_older_master_is_being_added() {
    let mut added = 0;
    // The leader tries every 5 s, and one of these additions is in flight then.
    for delay in 0..50 {
        added += world::run(1, move |world| async move {
            let conditions = vec![Condition::Upgrade];
            let cluster = Cluster::new(world.clone(), &Options { conditions, ..Options::calm() });
            cluster.start_all();
            for n in 0..2 {
                world.sleep(SEC * 10).await;
                cluster.upgrade(n);
            }
            world.sleep(SEC * 10).await;
            let upgraded = cluster.master(0).unwrap();
            upgraded.raft().campaign();
            world.sleep(SEC * 6).await;
            let slow = Latency { min: SEC / 2, max: SEC / 2, ..Latency::default() };
            world.change_link(cluster.masters()[1], cluster.masters()[0], |it| it.latency = slow);
            let (env, id, addr) = (visitor(&world).await, cluster.id(2), master_addr(2));
            reply(&cluster, &env, &format!("/raftNode/remove?id={id}&addr={addr}")).await;
            world.sleep(SEC / 10 * delay).await;
            reply(&cluster, &env, &format!("/raftNode/add?id={id}&addr={addr}")).await;
            world.sleep(SEC * 20).await;
            let votes = upgraded.raft().membership().voters().any(|it| it == id);
            let is_raised = upgraded.state().group_version() > GROUP_VERSION;
            assert!(!(votes && is_raised), "an older master votes after a delay of {delay}");
            u32::from(votes)
        });
    }
    assert!(added > 0);
}

#[test]
fn a_follower_that_has_missed_the_new_address_of_its_leader_forwards_to_it() {
    world::run(1, |world| async move {
        let cluster = Cluster::new(world.clone(), &Options { masters: 5, ..Options::calm() });
        cluster.start_all();
        let (leader, _) = led(&cluster).await;
        let (moved, follower) = ((leader + 1) % 5, (leader + 2) % 5);
        let (env, id) = (visitor(&world).await, cluster.id(moved));
        let change = |verb| format!("/raftNode/{verb}?id={id}&addr={}", master_addr(moved));
        world.sleep(SEC * 10).await;
        cluster.kill_master(follower, Crash::Process);
        done(&cluster, &env, &change("remove")).await;
        cluster.kill_master(moved, Crash::Process);
        world.disk(cluster.masters()[moved]).replace(Default::default());
        cluster.readdress(moved);
        cluster.start_master(moved);
        done(&cluster, &env, &change("add")).await;
        world.sleep(SEC * 20).await;
        cluster.master(moved).unwrap().raft().campaign();
        world.sleep(SEC * 10).await;
        assert_eq!(cluster.leader(), Some(moved));

        cluster.start_master(follower);
        world.sleep(SEC * 20).await;
        let (addr, by) = (master_addr(follower), env.now() + SEC * 30);
        let answer = http::call(&env, &addr, Method::GET, "/user/list", Bytes::new(), by, by).await;
        assert_eq!(answer.expect("an answer").status, 200);
    });
}
