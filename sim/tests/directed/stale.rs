//! Clients stop reading replicas that probably have old bytes, and bytes that no file uses need no operator.

use crate::support::led;
use crate::support::partition::{AGED, OnPartition, on_partition, with_options};
use cfs_master::ids::PartitionId;
use cfs_master::model::Finding;
use cfs_sim::nodes::{Damage, Write};
use cfs_sim::run::setup::options::Options;
use serde_json::Value;

const EXTENT: u64 = 1_025;

async fn view(it: &OnPartition) -> Value {
    let all = it.ask("/client/partitions?name=vol1").await;
    let mut all = all["DataPartitions"].as_array().unwrap().iter();
    all.find(|dp| dp["PartitionID"] == it.id).unwrap().clone()
}

pub(crate) async fn is_shown(it: &OnPartition, host: &str) -> bool {
    view(it).await["Hosts"].as_array().unwrap().contains(&host.into())
}

async fn findings(it: &OnPartition) -> Vec<Finding> {
    let state = led(&it.cluster).await.1;
    state.damage.get(&PartitionId(it.id)).map(|it| it.findings.clone()).unwrap_or_default()
}

#[test]
fn a_stuck_replica_is_hidden_while_it_lacks_overwrites() {
    on_partition(AGED, |it| async move {
        let (hosts, fleet) = (it.hosts().await, it.cluster.fleet());
        fleet.close_raft_ports(&hosts[2], true);
        it.pass(900).await;
        it.cluster.fail_over();
        it.pass(200).await;
        assert!(is_shown(&it, &hosts[2]).await && fleet.takes_append(it.id, &hosts));
        assert!(fleet.write(it.env.wall().0, it.id, &hosts, Write::Overwrite, 0));
        it.pass(75).await;
        for _ in 0..2 {
            assert!(!is_shown(&it, &hosts[2]).await, "it is shown");
            assert!(!fleet.takes_append(it.id, &hosts[..2]), "appends bypass it");
            it.cluster.fail_over();
            it.pass(200).await;
        }
        fleet.close_raft_ports(&hosts[2], false);
        it.pass(300).await;
        assert!(is_shown(&it, &hosts[2]).await && it.write(Write::Append).await);
        assert_eq!(view(&it).await["Status"], 2);
    });
}

#[test]
fn a_replica_that_differs_after_its_restart_serves_no_reads() {
    // With two that restart, the majority is the suspect.
    for restarted in [1, 2] {
        on_partition(AGED, move |it| async move {
            let hosts = it.hosts().await;
            let lost = &hosts[..restarted];
            it.stop_healing().await;
            for _ in 0..20 {
                assert!(it.write(Write::Overwrite).await);
            }
            it.pass(40).await;
            lost.iter().for_each(|host| it.kill(host));
            lost.iter()
                .for_each(|host| it.cluster.fleet().damage(host, it.id, EXTENT, Damage::Stale(0)));
            if restarted == 1 {
                // The other two are no independent majority.
                it.kill(&hosts[1]);
                it.cluster.fleet().damage(&hosts[1], it.id, EXTENT, Damage::Rot(0));
            }
            it.pass(30).await;
            hosts[..2].iter().for_each(|host| it.start(host));
            it.pass(400).await;
            let found = findings(&it).await;
            assert!(
                !found.is_empty() && found.iter().all(|it| !it.certain),
                "{restarted} {found:?} {}",
                it.ask("/scrub/status").await
            );
            assert_eq!(view(&it).await["Hosts"], Value::from(&hosts[2..]), "one is shown");
            assert_eq!(view(&it).await["LeaderAddr"], hosts[2]);
            it.stop(&hosts[2]);
            it.pass(60).await;
            assert!(is_shown(&it, &hosts[0]).await, "its other pages are unreadable");
        });
    }
}

#[test]
fn only_bytes_that_no_file_uses_are_made_equal() {
    for (is_used, pages) in [(false, 1), (false, 70), (true, 1)] {
        let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
        with_options(options, AGED, move |it| async move {
            let (hosts, fleet) = (it.hosts().await, it.cluster.fleet());
            for (n, host) in hosts.iter().enumerate() {
                fleet.break_off_append(host, it.id, EXTENT, &vec![n as u8 + 1; pages * 4_096 - 5]);
                if is_used && n > 0 {
                    fleet.damage(host, it.id, EXTENT, [Damage::Stale(0), Damage::Rot(0)][n - 1]);
                }
            }
            it.ask(&format!("/scrub/start?id={}&deep=true", it.id)).await;
            it.pass(30).await;
            assert_ne!(findings(&it).await, []);
            it.pass(150).await;
            let left = Vec::from_iter(findings(&it).await.into_iter().map(|it| it.offset));
            assert_eq!(left, Vec::from_iter(is_used.then_some(0)), "a version is gone");
            assert!(fleet.is_intact(&hosts[0], it.id));
        });
    }
}
