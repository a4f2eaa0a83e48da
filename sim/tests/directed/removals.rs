//! What operators see of the gate for removals, and of backups.

use crate::scrub::scrub;
use crate::support::partition::{on_partition, AGED};
use crate::support::reply;
use cfs_master::features::recovery::run::go_on;
use cfs_master::ids::PartitionId;
use cfs_sim::nodes::Damage;
use serde_json::json;

#[test]
fn the_backup_of_a_moved_replica_is_listed_and_deleted_after_ten_minutes() {
    on_partition(AGED, |it| async move {
        it.decommission("").await;
        let old = it.until_moved(false).await.last.from;
        it.pass(500).await;
        let listed = it.ask("/scrub/status").await["Backups"][0].take();
        assert_eq!((&listed["Node"], &listed["Partitions"]), (&json!(old), &json!([it.id])));
        assert!(it.cluster.fleet().keeps(&old, it.id));
        it.pass(200).await;
        assert!(!it.cluster.fleet().keeps(&old, it.id));
        assert_eq!(it.ask("/scrub/status").await["Backups"], json!([]));
    });
}

#[test]
fn only_force_removes_the_last_right_replica_and_the_damage_stays_known() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.cluster.fleet().damage(&hosts[0], it.id, 1, Damage::Rot(1));
        it.cluster.fleet().damage(&hosts[1], it.id, 1, Damage::Rot(2));
        let delete = format!("/dataReplica/delete?id={}&addr={}", it.id, hosts[2]);
        let refused = reply(&it.cluster, &it.env, &delete).await;
        assert!(refused["msg"].as_str().unwrap().contains("only correct version"), "{refused}");
        assert!(it.hosts().await.contains(&hosts[2]));

        it.pass(70).await;
        it.ask(&format!("{delete}&force=true")).await;
        it.pass(900).await;
        assert!(!it.hosts().await.contains(&hosts[2]));
        assert!(it.cluster.fleet().keeps(&hosts[2], it.id));
        assert_eq!(scrub(&it, "&deep=true").await["Findings"][0]["Extent"], 1);
        let health = it.ask("/health").await.to_string();
        assert!(health.contains("REPLICAS_DIFFER"), "{health}");
    });
}

#[test]
fn recover_adds_no_replica_to_a_partition_that_has_become_complete() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        let master = it.cluster.master(it.cluster.leader().unwrap()).unwrap();
        go_on(&master, "/recover", &[], &[PartitionId(it.id)]).await;
        it.pass(20).await;
        assert_eq!(it.hosts().await, hosts);
    });
}
