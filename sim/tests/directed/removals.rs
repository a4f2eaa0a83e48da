//! What operators see of the gate for removals, and of backups.

use crate::scrub::scrub;
use crate::support::partition::{AGED, on_partition};
use crate::support::reply;
use cfs_master::features::recovery::run::{Work, carry_out};
use cfs_master::ids::PartitionId;
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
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
        it.stop_healing().await;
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
        let work = Work { incomplete: vec![PartitionId(it.id)], ..Work::default() };
        carry_out(&master, &work).await;
        it.pass(20).await;
        assert_eq!(it.hosts().await, hosts);
    });
}

#[test]
fn a_replica_gets_a_backup_if_all_others_have_a_hole_in_one_of_its_pages() {
    for with_hole in [2, 3] {
        on_partition(AGED, move |it| async move {
            it.stop_healing().await;
            let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
            assert!(fleet.delete_small_file(it.id, &hosts[..with_hole]));
            it.pass(70).await;
            it.ask(&format!("/dataReplica/delete?id={}&addr={}", it.id, hosts[2])).await;
            it.pass(900).await;
            assert_eq!(it.hosts().await, hosts[..2]);
            assert_eq!(fleet.keeps(&hosts[2], it.id), with_hole == 2);
        });
    }
}

#[test]
fn a_verification_that_reads_the_same_extents_again_and_again_times_out() {
    on_partition(AGED, |it| async move {
        let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
        // Each retry finds this difference, and then cannot read the third replica.
        fleet.damage(&hosts[2], it.id, 1_025, Damage::Rot(1));
        fleet.fail(&hosts[1], Opcode::EXTENT_REPAIR_READ.0, u32::MAX);
        it.decommission("").await;
        it.until(Phase::Verifying, false).await;
        it.pass(330).await;
        let failed =
            it.find(false, |state| state.moves.values().next()?.attempts.first().cloned()).await;
        assert!(failed.error.contains(&hosts[1]), "{failed:?}");
        assert!(it.hosts().await.contains(&hosts[2]));
    });
}

#[test]
fn a_stop_that_waits_for_a_damaged_replica_names_the_repair() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.cluster.fleet().damage(&hosts[0], it.id, 1_025, Damage::Rot(1));
        scrub(&it, "&deep=true").await;
        for (host, waits) in [(&hosts[0], false), (&hosts[1], true)] {
            let view =
                it.ask(&format!("/okToStop?keepWritable=false&addr={host}&format=json")).await;
            assert_eq!(view["Blocked"][0]["Damaged"] == true, waits, "{view}");
        }
    });
}
