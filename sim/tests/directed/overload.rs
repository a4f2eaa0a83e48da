//! Moves and reports on a leader that is behind.

use crate::support::led;
use crate::support::partition::{AGED, OnPartition, on_partition};
use cfs_master::env::Stream;
use cfs_master::limits;
use cfs_master::model::Phase;
use cfs_sim::nodes::Write;
use cfs_sim::run::master_addr;
use cfs_sim::world::Crash;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const SEC: Duration = Duration::from_secs(1);

fn delay_reports(it: &OnPartition, secs: u32) {
    let fleet = it.cluster.fleet();
    fleet.addrs().iter().for_each(|addr| fleet.delay_posts(addr, SEC * secs));
}

#[test]
fn appends_resume_only_when_the_leader_has_kept_up_for_two_refreshes() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        let state = led(&it.cluster).await.1;
        let to = &state.data_nodes.values().find(|node| !hosts.contains(&node.addr)).unwrap().addr;
        it.ask(&format!("/dataReplica/add?id={AGED}&addr={to}")).await;
        it.until_moved(false).await;
        it.pass(10).await;
        delay_reports(&it, 200);
        it.pass(180).await;
        delay_reports(&it, 0);
        it.pass(40).await;
        assert!(!it.write(Write::Append).await, "appends resume before clients know the hosts");
        it.pass(180).await;
        assert!(it.write(Write::Append).await);
    });
}

#[test]
fn no_replica_leaves_while_the_reports_of_the_others_are_outdated() {
    on_partition(AGED, |it| async move {
        it.decommission("").await;
        let mv = it.until(Phase::Verifying, false).await;
        let old = mv.from;
        it.pass(10).await;
        delay_reports(&it, 200);
        // With the reports of these two, the verification can end.
        for addr in [&old, &mv.to.addr] {
            it.cluster.fleet().delay_posts(addr, Duration::ZERO);
        }
        it.pass(180).await;
        assert!(it.hosts().await.contains(&old), "the old replica has left");
        delay_reports(&it, 0);
        it.until_moved(false).await;
        assert!(!it.hosts().await.contains(&old));
    });
}

#[test]
fn no_member_joins_while_the_reports_of_the_hosts_are_outdated() {
    on_partition(AGED, |it| async move {
        delay_reports(&it, 200);
        it.pass(30).await;
        it.decommission("").await;
        it.pass(60).await;
        assert_eq!(it.hosts().await.len(), 3, "a member has joined");
        delay_reports(&it, 0);
        it.until(Phase::Verifying, false).await;
    });
}

/// Sends `sent` bytes of a body of `announced` bytes to the leader.
async fn post(it: &OnPartition, path: &str, sent: usize, announced: usize) -> Stream {
    let addr = master_addr(led(&it.cluster).await.0).parse().unwrap();
    let mut stream = it.env.network.connect(addr, it.env.now() + SEC).await.unwrap();
    let head = format!("POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: {announced}\r\n\r\n");
    stream.write_all((head + &" ".repeat(sent)).as_bytes()).await.expect("the body is read");
    stream
}

/// After any other status, a node would at once post its report three more times.
#[test]
fn a_report_that_gets_no_memory_is_acknowledged() {
    on_partition(AGED, |it| async move {
        limits::chosen::set(vec!["http_bodies_bytes_max".to_owned()]);
        // Masters reserve their budget when they start.
        for n in 0..it.cluster.masters().len() {
            it.cluster.kill_master(n, Crash::Process);
            it.cluster.start_master(n);
        }
        it.pass(30).await;
        let bytes = 8 * limits::http_bodies_bytes_max();
        let _unfinished = post(&it, "/dataNode/response", bytes, 2 * bytes).await;
        for (path, status) in [("/dataNode/response", "200"), ("/user/create", "429")] {
            let mut line = [0; 12];
            post(&it, path, bytes, bytes).await.read_exact(&mut line).await.unwrap();
            assert_eq!(String::from_utf8_lossy(&line), format!("HTTP/1.1 {status}"));
        }
    });
}
