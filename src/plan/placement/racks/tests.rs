use super::*;
use crate::model::Pool;
use crate::model::{ClusterValue, Damage, DataPartition, Finding, MediaType, ReplicaDisk};
use crate::placement::eligibility::{Chooser, NewReplica, Site};
use crate::placement::{Policy, Selectors, choose, distinct};
use crate::wire::reply::ApiError;
use crate::wire::report::BadDiskStat;
use crate::world::{World, data_addr, data_heartbeat, data_report, random};

/// A space begins another node set.
fn racked(racks: &str, level: u8) -> World {
    let mut sizes = racks.split(' ').map(|it| it.len() as u64);
    let mut world = World::one_zone(sizes.next().unwrap());
    sizes.zip(2..).for_each(|(nodes, set)| world.set("default", MediaType::SSD, set, nodes, 0));
    world.hear_all();
    world.put(ClusterValue::new("test", 0));
    world.rack(&racks.replace(' ', ""), level);
    world
}

fn check_target(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    from: &str,
    to: &str,
) -> Result<(), ApiError> {
    let node = Site::of(cluster, PartitionKind::Data, to).unwrap();
    NewReplica::data(cluster, Chooser::Request, dp, from).on(cluster, &node).check()
}

fn must_stay_apart(cluster: &Cluster<'_>, dp: &DataPartition, from: &str) -> bool {
    check_target(cluster, dp, from, &data_addr(1, 4)).is_err()
}

#[test]
fn a_new_partition_gets_as_many_racks_as_its_level_demands() {
    for (racks, level, fewest) in [
        ("aaaabc", 0, Some(1)),
        ("aaaabc", 1, Some(3)),
        ("aaaabc", 2, Some(3)),
        ("aaa abc", 1, Some(3)),
        ("aaaab", 1, Some(2)),
        ("aaaab", 2, None),
    ] {
        let (mut world, mut selectors) = (racked(racks, level), Selectors::default());
        let volume = world.volume(1);
        let demand = Policy::of(&world.view(), &volume, Pool::Data(MediaType::SSD));
        let spans = (0..20).map(|seed| {
            let hosts =
                choose(&world.view(), &mut selectors, &demand, &mut random(seed)).ok()?.hosts;
            Some(distinct(hosts.iter().map(|it| Rack::of(&world.state, PartitionKind::Data, it))))
        });
        assert_eq!(spans.min().flatten(), fewest, "{racks} at level {level}");
    }
}

#[test]
fn at_the_strong_level_only_a_repair_joins_the_rack_of_another_replica() {
    for (racks, level, is_dead, target) in [
        ("abcbca", 1, false, Some(6)),
        ("abcbca", 2, true, Some(6)),
        ("abcb", 1, false, Some(4)),
        ("abcb", 2, false, None),
        ("abcb", 2, true, Some(4)),
        ("aaaa", 2, false, Some(4)),
    ] {
        let (mut world, from) = (racked(racks, level), data_addr(1, 1));
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 1);
        world.hear_data_partitions(&[&partition]);
        if is_dead {
            world.pass(600);
            world.hear_all_but(&from);
        }
        let found = world.target_of(&partition, &from, None);
        assert_eq!(found.ok(), target.map(|n| data_addr(1, n)), "{racks} at level {level}");
        assert_eq!(
            check_target(&world.view(), &partition, &from, &data_addr(1, 4)).is_ok(),
            target.is_some()
        );
    }
}

#[test]
fn a_rack_fills_a_third_of_a_node_set() {
    let world = racked("aaaaaab", 1);
    let set = |name| set_for(&world.view(), PartitionKind::Data, Rack { zone: "default", name });
    assert_eq!([set("a"), set("b")], [None, Some(NodeSetId(1))]);
}

#[test]
fn a_drain_that_leaves_its_node_set_keeps_its_racks() {
    let (mut world, from) = (racked("abc bcbca", 1), data_addr(1, 1));
    let volume = world.volume(1);
    let partition = world.data_partition(&volume, 1);
    assert_eq!(world.target_of(&partition, &from, None), Ok(data_addr(2, 5)));
}

#[test]
fn a_damaged_replica_may_move_to_any_rack() {
    let (mut world, from) = (racked("abcb", 2), data_addr(1, 1));
    let volume = world.volume(1);
    let partition = world.data_partition(&volume, 1);
    world.hear_data_partitions(&[&partition]);
    assert!(must_stay_apart(&world.view(), &partition, &from));
    let finding = Finding { nodes: vec![from.clone()], certain: true, ..Finding::default() };
    world.put(Damage {
        partition: partition.partition_id,
        findings: vec![finding],
        ..Damage::default()
    });
    assert!(!must_stay_apart(&world.view(), &partition, &from));
}

#[test]
fn the_strong_level_needs_its_racks_within_one_node_set() {
    for (racks, lacking) in [("aaa bbb ccc", "no new data"), ("aaa abc", "no new meta")] {
        let mut world = racked(racks, 1);
        world.volume(1);
        assert!(
            guard::check_strong(&world.view()).unwrap_err().to_string().contains(lacking),
            "{racks}"
        );
    }
}

#[test]
fn a_replica_may_move_to_any_rack_only_if_the_broken_disk_is_its_own() {
    let (mut world, from) = (racked("abcb", 2), data_addr(1, 1));
    let volume = world.volume(1);
    let mut partition = world.data_partition(&volume, 1);
    partition.replicas = (partition.hosts.iter().zip(["/disk1", "/disk2", "/disk2"]))
        .map(|(host, disk)| ReplicaDisk::new(host, disk))
        .collect();
    world.put(partition.clone());
    world.put(ClusterValue {
        mark_disk_broken_threshold: 0.5,
        ..ClusterValue::clone(&world.state.settings)
    });
    // One partition of so many has errors.
    for (broken, total_partition_cnt, stays_apart) in
        [("/disk2", 2, true), ("/disk1", 2, false), ("/disk1", 9, true)]
    {
        let mut heartbeat = data_heartbeat(1000, 0, &[data_report(&partition, true)]);
        heartbeat.bad_disk_stats = vec![BadDiskStat {
            disk_path: broken.into(),
            total_partition_cnt,
            disk_err_partition_list: vec![77].into(),
            ..Default::default()
        }]
        .into();
        world.hear_data(&from, heartbeat);
        assert_eq!(must_stay_apart(&world.view(), &partition, &from), stays_apart, "{broken}");
    }
}
