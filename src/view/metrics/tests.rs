//! Which lines a page has: names, labels and units are those that v3.5.3 printed in the same
//! situation.

use super::*;
use crate::features::memory::Memory;
use crate::go::GoTime;
use crate::ids::NodeId;
use crate::model::{FlashNode, MediaType};
use crate::plan::world::{
    WALL, World, data_addr, data_heartbeat, meta_addr, meta_heartbeat, meta_report,
};
use crate::wire::report::{
    BadDiskStat, FlashNodeDiskCacheStat, FlashNodeHeartbeatResponse, StatOfStorageClass,
};
use std::time::Duration;

fn lines(page: &Page) -> Vec<String> {
    page.text().lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
}

fn of_leader(world: &World, features: &Memory, unlike: &[u64]) -> Vec<String> {
    let mut page = Page::new("");
    let unlike = unlike.iter().map(|id| (PartitionId(*id), Differences::default())).collect();
    of_cluster(&mut page, &world.view(), &Statistics::default(), &unlike);
    features.gauges(&mut page, &world.view());
    super::of_leader(&mut page, &world.view(), &[]);
    lines(&page)
}

fn assert_has(lines: &[String], wanted: &[&str]) {
    for line in wanted {
        assert!(lines.iter().any(|one| one == line), "{line} is not in {lines:#?}");
    }
}

#[test]
fn a_follower_shows_as_0_what_a_leader_shows_without_labels() {
    let mut page = Page::new("");
    follower(&mut page, true, false, std::iter::empty());
    let of_leader = of_leader(&World::new(), &Memory::default(), &[]);
    let without_labels: Vec<String> =
        of_leader.into_iter().filter(|line| !line.contains('{')).collect();
    assert_eq!(lines(&page), without_labels);

    follower(&mut page, false, true, ["vol1"].into_iter());
    assert_has(
        &lines(&page),
        &["master_no_leader 1", "master_snapshot 1", "master_no_cache{volName=\"vol1\"} 1"],
    );
}

#[test]
fn nodes_are_told_in_bytes_and_node_sets_in_gib() {
    let mut world = World::one_zone(3);
    world.set("default", MediaType::SSD, 2, 1, 0);
    let node = |stat: &str| {
        format!(
            "node_stat{{addr=\"{}\",alloc=\"true\",media=\"SSD\",set=\"1\",stat=\"{stat}\",type=\"dataNode\",writable=\"true\",zone=\"default\"}}",
            data_addr(1, 1)
        )
    };
    let memory = format!(
        "node_stat{{addr=\"{}\",alloc=\"true\",media=\"default\",set=\"1\",stat=\"memTotal\",type=\"metaNode\",writable=\"true\",zone=\"default\"}} 6.8719476736e+10",
        meta_addr(1, 1)
    );
    let wanted = [
        format!("{} 1.073741824e+12", node("diskTotal")),
        format!("{} 0", node("diskUsed")),
        memory,
        "nodeset_data_total_GB{nodeset=\"1\"} 3000".into(),
        "nodeset_data_total_GB{nodeset=\"2\"} 0".into(),
        "dataNodes_stats{media=\"SSD\",type=\"totalCnt\"} 4".into(),
        "dataNodes_stats{media=\"SSD\",type=\"allocCnt\"} 3".into(),
    ];
    let lines = of_leader(&world, &Memory::default(), &[]);
    assert_has(&lines, &wanted.each_ref().map(String::as_str));
}

#[test]
fn disks_in_trouble_are_told_with_their_nodes() {
    let mut world = World::one_zone(3);
    let addr = data_addr(1, 1);
    let disks = ["/d1".to_owned(), "/d2".to_owned()];
    world.edit_data_node(&addr, |node| {
        node.bad_disks = disks.to_vec().into();
        node.decommission_success_disks = disks[1..].to_vec().into();
    });
    let since = GoTime::from_unix_nanos((WALL + 3600 - 90_000) * 1_000_000_000);
    let bad = disks.map(|disk_path| BadDiskStat {
        disk_path,
        first_report_time: since,
        ..Default::default()
    });
    let mut heartbeat = data_heartbeat(1000, 0, &[]);
    heartbeat.bad_disk_stats = bad.to_vec().into();
    heartbeat.lost_disks = vec!["/d3".into()].into();
    world.hear_data(&addr, heartbeat);

    world.put(FlashNode { id: NodeId(9), addr: "f:1".into(), ..Default::default() });
    let mut features = Memory::default();
    let stat = [("/c1", -1), ("/c2", 2)].map(|(path, status)| FlashNodeDiskCacheStat {
        data_path: path.into(),
        status,
        ..Default::default()
    });
    features.flash.heartbeat(
        "f:1",
        &FlashNodeHeartbeatResponse { stat: stat.to_vec().into(), ..Default::default() },
        Duration::ZERO,
        0,
    );

    let lines = of_leader(&world, &features, &[]);
    let troubled = |name: &str| {
        lines.iter().filter(|line| line.starts_with(name)).cloned().collect::<Vec<_>>()
    };
    assert_eq!(troubled("disk_error").len(), 2);
    assert_eq!(
        troubled("disk_lost"),
        [r#"disk_lost{addr="10.1.1.1:17310",path="10.1.1.1:17310_/d3"} 1"#]
    );
    assert_eq!(
        troubled("disk_decommission_success"),
        [r#"disk_decommission_success{addr="10.1.1.1:17310",path="10.1.1.1:17310_/d2"} 1"#]
    );
    let late = r#"bad_disk_decommission_time_over_limit{addr="10.1.1.1:17310",firstReportTime="2027-01-14 08:00:00",path="/d1"} 25"#;
    assert_eq!(troubled("bad_disk_decommission_time_over_limit"), [late]);
    assert_eq!(
        troubled("flashNodes_disk_error"),
        [r#"flashNodes_disk_error{addr="f:1",path="f:1_/c1"} 1"#]
    );
}

#[test]
fn partitions_that_lack_something_are_counted() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let (data, meta) =
        (world.data_partition(&volume, 11), world.meta_partition(&volume, 21, 0, 1 << 24));
    world.hear_data_partitions(&[&data]);
    world.hear_meta_partitions(&[&meta], 100);
    let well = of_leader(&world, &Memory::default(), &[]);
    assert!(
        !well
            .iter()
            .any(|line| line.starts_with("replica_missing") || line.starts_with("dp_missing")),
        "{well:#?}"
    );
    assert_has(&well, &["mp_missing_Replica_count 0", "mp_missing_Leader_count 0"]);

    world.pass(3600);
    let lines = of_leader(&world, &Memory::default(), &[21]);
    let wanted = [
        r#"replica_missing_dp_count{media="SSD",replicaNum="3"} 1"#,
        r#"dp_missing_Leader_count{media="SSD",replicaNum="3"} 1"#,
        r#"mp_inconsistent{mpId="21",volume="vol1"} 1"#,
        "mp_missing_Replica_count 1",
        "mp_missing_Leader_count 1",
        r#"inactive_dataNodes_info{addr="10.1.1.1:17310",clusterName=""} 1"#,
    ];
    assert_has(&lines, &wanted);
}

#[test]
fn a_storage_class_without_a_quota_has_the_volumes_capacity() {
    let mut world = World::one_zone(3);
    let volume = world.volume(1);
    let partition = world.meta_partition(&volume, 21, 0, 1 << 24);
    let mut report = meta_report(&partition, true, 100);
    report.stat_by_storage_class = vec![StatOfStorageClass {
        storage_class: 1,
        used_size_bytes: 11 << 29,
        ..Default::default()
    }]
    .into();
    world.hear_meta(&meta_addr(1, 1), meta_heartbeat(64, 1, &[report]));
    let wanted = [
        r#"vol_stats{media="ReplicaSSD",type="total",volName="vol1"} 100"#,
        r#"vol_stats{media="ReplicaSSD",type="used",volName="vol1"} 5"#,
        r#"vol_stats{media="ReplicaSSD",type="ratio",volName="vol1"} 0.05"#,
    ];
    assert_has(&of_leader(&world, &Memory::default(), &[]), &wanted);
}
