//! Requests to a master that does not lead.

use crate::support::led;
use crate::support::partition::{AGED, OnPartition, on_partition};
use ::http::Method;
use cfs_sim::http;
use cfs_sim::run::master_addr;
use cfs_sim::world::Crash;
use serde_json::Value;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

async fn follower(it: &OnPartition) -> usize {
    (led(&it.cluster).await.0 + 1) % 3
}

async fn succeeds(
    it: &OnPartition,
    master: usize,
    head: (Method, &[(&str, &str)]),
    target: &str,
) -> bool {
    let (addr, by) = (master_addr(master), it.env.now() + SEC * 30);
    let answer = http::call_with(&it.env, &addr, head, target, "".into(), by, by).await.unwrap();
    serde_json::from_slice::<Value>(&answer.body).is_ok_and(|it| it["code"] == 0)
}

#[test]
fn a_request_is_forwarded_only_once() {
    on_partition(AGED, |it| async move {
        let (follower, target) = (follower(&it).await, "/cluster/freeze?enable=false");
        assert!(succeeds(&it, follower, (Method::GET, &[]), target).await);
        let forwarded = [("x-cfs-passed-on-by", "10.0.0.1:17010")];
        assert!(!succeeds(&it, follower, (Method::GET, &forwarded), target).await);
    });
}

/// It would take a refusal for an empty list, and set all its replicas aside.
#[test]
fn a_starting_node_is_answered_after_an_election() {
    on_partition(AGED, |it| async move {
        let target = format!("/dataNode/get?addr={}", it.hosts().await[0]);
        it.cluster.kill_master(0, Crash::Process);
        it.cluster.kill_master(1, Crash::Process);
        it.pass(20).await;
        it.cluster.start_all();
        assert!(succeeds(&it, 2, (Method::GET, &[]), &target).await, "the node was refused");
    });
}

/// Its node is marked down after 18 s, and must reach another master before that.
#[test]
fn a_master_without_a_leader_refuses_a_report_early() {
    on_partition(AGED, |it| async move {
        let follower = follower(&it).await;
        it.cut_from_masters(follower);
        it.pass(20).await;
        let sent = it.env.now();
        assert!(!succeeds(&it, follower, (Method::POST, &[]), "/dataNode/response").await);
        assert!(it.env.now().since(sent) < SEC * 12, "the report was held");
    });
}

/// Followers fetch views every 5 s, so the leader freezes at each second of that period.
#[test]
fn a_follower_serves_views_while_the_old_leader_is_frozen() {
    for offset in 0..5 {
        on_partition(AGED, move |it| async move {
            it.pass(offset).await;
            let old = led(&it.cluster).await.0;
            it.cluster.world().pause(it.cluster.masters()[old]);
            it.pass(15).await;
            for _ in 0..25 {
                for master in (0..3).filter(|it| *it != old) {
                    let target = "/client/partitions?name=vol1";
                    let is_served = succeeds(&it, master, (Method::GET, &[]), target).await;
                    assert!(is_served, "master {master} has no view");
                }
                it.pass(1).await;
            }
        });
    }
}
