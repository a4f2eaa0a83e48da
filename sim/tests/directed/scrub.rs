//! The scrubber finds damage, blames only whom it can, and raises no false alarm.

use crate::support::partition::{AGED, OnPartition, TICK, on_partition};
use cfs_master::wire::opcode::Opcode;
use cfs_sim::nodes::{Damage, Kind, Write};
use cfs_sim::run::setup::verifiers::Mood;
use cfs_sim::world::Crash;
use serde_json::{Value, json};
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);

/// Waits for a run and its repairs, and returns its status.
pub async fn ended(it: &OnPartition, started: Value) -> Value {
    let target = format!("/scrub/status?number={}", started["Running"][0]["Number"]);
    for _ in 0..600 {
        it.cluster.world().sleep(SEC).await;
        let status = it.ask(&target).await;
        if status["Running"] == json!([]) && status["Repairing"] == 0 {
            return status;
        }
    }
    panic!("the scrub does not end");
}

pub async fn scrub(it: &OnPartition, more: &str) -> Value {
    ended(it, it.ask(&format!("/scrub/start?id={}{more}", it.id)).await).await
}

pub fn found(status: &Value) -> Value {
    let findings = status["Findings"].as_array().unwrap().iter();
    findings.map(|it| json!([it["Extent"], it["Kind"], it["Nodes"], it["Certain"]])).collect()
}

#[test]
fn a_flipped_byte_is_named_its_replica_stops_leading_and_is_replaced() {
    on_partition(AGED, |it| async move {
        it.stop_healing().await;
        let bad = it.hosts().await[0].clone();
        it.ask(&format!("/dataPartition/changeleader?id={}&addr={bad}", it.id)).await;
        it.cluster.fleet().damage(&bad, it.id, 1_025, Damage::Rot(5_000));
        assert_eq!(scrub(&it, "").await["Ok"], true, "its stored CRC is still that of the others");
        assert_eq!(
            found(&scrub(&it, "&deep=true").await),
            json!([[1_025, "differs", [bad], true]])
        );
        it.cluster.world().sleep(SEC * 70).await;
        assert_ne!(it.hosts().await[0], bad);
        let record = it.ask(&format!("/dataPartition/get?id={}", it.id)).await;
        let leader =
            record["Replicas"].as_array().unwrap().iter().find(|it| it["IsLeader"] == true);
        assert_ne!(leader.unwrap()["Addr"], json!(bad));
        let named = format!("extent 1025 differs at offset 5000 on {bad}");
        for route in ["/health", "/fsck"] {
            assert!(it.ask(route).await.to_string().contains(&named), "{route}");
        }
        assert_eq!(it.ask("/health").await["DataNodes"]["Whole"], 1, "two copies are left");
        assert_eq!(scrub(&it, "&repair=true").await["Ok"], true);
        let hosts = it.hosts().await;
        assert!(hosts.len() == 3 && !hosts.contains(&bad), "{hosts:?}");
        assert!(
            hosts.iter().all(|host| it
                .cluster
                .fleet()
                .lost_write(Kind::Data, host, it.id)
                .is_none())
        );
    });
}

#[test]
fn the_cheap_scrub_and_a_load_find_a_stale_block() {
    on_partition(AGED, |it| async move {
        let bad = it.hosts().await[2].clone();
        it.cluster.fleet().damage(&bad, it.id, 1_025, Damage::Stale(4_096));
        it.ask(&format!("/dataPartition/load?id={}", it.id)).await;
        let status = ended(&it, it.ask("/scrub/status").await).await;
        assert_eq!(found(&status), json!([[1_025, "differs", [bad], true]]));
    });
}

#[test]
fn an_extent_that_a_node_does_not_list_is_a_warning_after_an_hour_and_condemns_nothing() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.cluster.fleet().damage(&hosts[2], it.id, 1_025, Damage::Lost);
        it.kill(&hosts[2]);
        it.cluster.start_all();
        it.cluster.world().sleep(SEC * 60).await;
        let status = scrub(&it, "&deep=true&repair=true").await;
        assert_eq!((found(&status), &status["Suspected"]), (json!([]), &json!(1)));
        it.cluster.world().sleep(SEC * 3_700).await;
        let status = it.ask("/scrub/status").await;
        assert_eq!(found(&status), json!([[1_025, "missing", [hosts[2]], false]]));
        let health = it.ask("/health").await;
        let problems = health["Problems"].as_array().unwrap();
        assert!(problems.iter().any(|it| it["Code"] == "EXTENTS_ABSENT"), "{health}");
        assert_eq!(it.hosts().await, hosts);
    });
}

#[test]
fn where_all_replicas_differ_nothing_is_changed_and_an_overwrite_ends_the_finding() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.cluster.fleet().damage(&hosts[0], it.id, 1, Damage::Rot(1));
        it.cluster.fleet().damage(&hosts[1], it.id, 1, Damage::Rot(2));
        assert_eq!(
            found(&scrub(&it, "&deep=true&repair=true").await),
            json!([[1, "differs", hosts, false]])
        );
        it.cluster.world().sleep(SEC * 70).await;
        assert_eq!(it.hosts().await, hosts);
        assert_eq!(it.ask("/health").await["Problems"][0]["Code"], "REPLICAS_DIFFER");
        for _ in 0..700 {
            it.write(Write::Overwrite).await;
            it.cluster.world().sleep(TICK).await;
        }
        assert_eq!(it.ask("/scrub/status").await["Ok"], true);
    });
}

#[test]
fn a_scrub_does_not_report_an_extent_that_the_nodes_have_copied_since_the_last_one() {
    on_partition(AGED, |it| async move {
        let hosts = it.hosts().await;
        it.cluster.fleet().damage(&hosts[2], it.id, 1_025, Damage::Lost);
        let status = scrub(&it, "&deep=true").await;
        assert_eq!(found(&status), json!([[1_025, "missing", [hosts[2]], true]]));
        it.cluster.fleet().copy_extent([&hosts[0], &hosts[2]], it.id, 1_025);
        assert_eq!(scrub(&it, "").await["Ok"], true);
    });
}

#[test]
fn writes_raise_no_alarm() {
    on_partition(AGED, |it| async move {
        let scrubs = async {
            for _ in 0..10 {
                assert_eq!(scrub(&it, "&deep=true").await["Ok"], true);
            }
        };
        let writes = async {
            for write in [Write::Append, Write::Overwrite, Write::Overwrite, Write::Delete]
                .into_iter()
                .cycle()
            {
                it.write(write).await;
                it.cluster.world().sleep(Duration::from_millis(1)).await;
            }
        };
        futures::future::select(Box::pin(scrubs), Box::pin(writes)).await;
    });
}

#[test]
fn a_run_keeps_its_limit_its_position_and_its_findings_under_the_next_leader() {
    on_partition(AGED, |it| async move {
        it.ask("/dataPartition/create?name=vol1&count=100").await;
        it.ask("/dataPartition/create?name=vol1&count=100").await;
        it.cluster.world().sleep(SEC * 10).await;
        let bad = it.hosts().await[2].clone();
        it.cluster.fleet().damage(&bad, it.id, 1, Damage::Rot(1));
        it.ask("/scrub/set?scrubMiB=1").await;
        let started = it.ask("/scrub/start?volume=vol1&deep=true").await;
        while it.ask("/scrub/status").await["Running"][0]["Compared"] == 0 {
            it.cluster.world().sleep(TICK).await;
        }
        it.cluster.kill_master(it.cluster.leader().unwrap(), Crash::Power);
        let status = ended(&it, started).await;
        let run = &status["Ended"][0];
        assert_eq!((&run["Compared"], &run["Skipped"]), (&run["Total"], &json!(0)), "{run}");
        assert_eq!(found(&status), json!([[1, "differs", [bad], true]]));
    });
}

#[test]
fn the_findings_are_the_same_whatever_the_verifiers_do() {
    for mood in Mood::ALL {
        on_partition(AGED, move |it| async move {
            it.stop_healing().await;
            *it.cluster.verifier_mood() = Some(mood);
            it.ask("/verifier/set?port=17350").await;
            it.cluster.world().sleep(SEC * 45).await;
            let status = ended(&it, it.ask("/scrub/start?deep=true").await).await;
            assert_eq!(status["Ok"], true, "{mood:?}");
            assert_eq!(status["Ended"][0]["Compared"], status["Ended"][0]["Total"]);
            let verifiers = it.ask("/verifier/list").await;
            let are_used = verifiers.as_array().unwrap().iter().any(|it| it["BytesHashed"] != 0);
            assert_eq!(are_used, ![Mood::Hung, Mood::Dead].contains(&mood), "{verifiers}");
            let (bad, mut expected) = (it.hosts().await[2].clone(), Vec::new());
            for (extent, damage, kind) in
                [(1, Damage::Rot(9), "differs"), (1_025, Damage::Lost, "missing")]
            {
                it.cluster.world().sleep(SEC * 15).await;
                it.cluster.fleet().damage(&bad, it.id, extent, damage);
                expected.push(json!([extent, kind, [bad], true]));
                assert_eq!(found(&scrub(&it, "&deep=true").await), json!(expected), "{mood:?}");
            }
        });
    }
}

#[test]
fn one_inode_more_is_a_finding_only_at_an_equal_index_and_survives_a_failover() {
    on_partition(AGED, |it| async move {
        let bad = it.ask("/metaPartition/get?id=1").await["Hosts"][0].as_str().unwrap().to_owned();
        for (index, inodes, differs) in [(2, 2, false), (1, 2, true), (2, 1, true), (1, 1, false)] {
            let loaded = json!({"DoCompare": true, "ApplyID": index, "CommittedID": index, "MaxInode": 1, "InodeCount": inodes});
            it.cluster.fleet().answer(
                &bad,
                Opcode::LOAD_META_PARTITION.0,
                loaded.to_string().into(),
            );
            let status = ended(&it, it.ask("/scrub/start?volume=vol1").await).await;
            assert_eq!(status["Ok"], !differs, "{status}");
            assert_eq!(status["Ended"][0]["Meta"]["Skipped"] != 0, index == 2);
            it.cluster.fail_over();
            it.cluster.world().sleep(SEC * 30).await;
            assert_eq!(
                it.ask("/health").await.to_string().contains("META_REPLICAS_DIFFER"),
                differs
            );
        }
    });
}

#[test]
fn a_new_cluster_schedules_deep_scrubs() {
    on_partition(AGED, |it| async move {
        assert_eq!(it.ask("/scrub/status").await["Settings"]["DeepIntervalHours"], 720);
    });
}

#[test]
fn rot_on_all_replicas_is_known_until_it_is_overwritten() {
    on_partition(AGED, |it| async move {
        // With snapshots, a CRC need not match.
        it.cluster.configure(&json!({"enableSnapshot": false}));
        (0..it.cluster.masters().len()).for_each(|n| it.cluster.kill_master(n, Crash::Process));
        it.cluster.start_all();
        it.pass(200).await;
        let hosts = it.hosts().await;
        for host in &hosts {
            it.cluster.fleet().damage(host, it.id, 1_025, Damage::Rot(5_000));
        }
        assert_eq!(scrub(&it, "&deep=true&repair=true").await["Findings"][0]["Extent"], 1_025);
        it.pass(200).await;
        assert_eq!(it.ask("/health").await["Problems"][0]["Code"], "DATA_CORRUPT");
        assert_eq!(it.hosts().await, hosts);
        // The fourth page is the rotten one.
        assert!(it.cluster.fleet().write(it.env.wall().0, it.id, &hosts, Write::Overwrite, 3));
        it.pass(200).await;
        assert_eq!(scrub(&it, "&deep=true").await["Ok"], true);
    });
}

#[test]
fn damage_beyond_the_listed_findings_keeps_its_replica_condemned() {
    on_partition(AGED, |it| async move {
        it.stop_healing().await;
        cfs_master::limits::chosen::set(vec!["findings_listed".to_owned()]);
        while it.write(Write::Append).await {}
        let (fleet, hosts) = (it.cluster.fleet(), it.hosts().await);
        let (good, bad) = (&hosts[0], &hosts[2]);
        let repair = |extent| fleet.copy_extent([good, bad], it.id, extent);
        (1_025..=1_027).for_each(|extent| fleet.damage(bad, it.id, extent, Damage::Stale(0)));
        assert_eq!(found(&scrub(&it, "&deep=true").await).as_array().unwrap().len(), 2);
        (1_025..=1_026).for_each(repair);
        it.pass(200).await;
        let left = found(&it.ask("/scrub/status").await);
        assert_eq!(left, json!([[1_027, "differs", [bad], true]]), "it is acquitted");
        repair(1_027);
        it.pass(200).await;
        assert_eq!(found(&it.ask("/scrub/status").await), json!([]));
    });
}
