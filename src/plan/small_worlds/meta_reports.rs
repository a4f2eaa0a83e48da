//! What follows from the reports of meta replicas: their leader, new views for clients, and balanced leaders.

use crate::cluster::reports::Change;
use crate::model::PartitionStatus;
use crate::placement::leaders::spread;
use crate::volumes::meta_partition::assess_one;
use crate::wire::report::MetaPartitionReport;
use crate::world::choices::for_all;
use crate::world::{World, meta_addr, meta_heartbeat, meta_report};

fn hear(world: &mut World, node: u64, reports: &[MetaPartitionReport]) -> Vec<Change> {
    world.hear_meta(&meta_addr(1, node), meta_heartbeat(64, 1, reports))
}

#[test]
fn the_last_report_of_a_dead_replica_decides_nothing() {
    let (mut start, volume, _) = World::with_data_partition(3);
    let mp = start.meta_partition(&volume, 1, 0, 100);
    start.meta_partition(&volume, 2, 101, 200);
    for_all(|choose| {
        let mut world = start.clone();
        let (former, is_full) = (choose.one(1..=3), choose.flag());
        for node in 1..=3 {
            let reports = [meta_report(&mp, node == former, 1)];
            let used = if is_full { 63 } else { 1 };
            world.hear_meta(&meta_addr(1, node), meta_heartbeat(64, used, &reports));
        }
        world.pass(3_600);
        let up = choose.subset(1..=3);
        let leader = (up.len() > 1).then(|| *choose.one(&up));
        for node in &up {
            hear(&mut world, *node, &[meta_report(&mp, leader == Some(*node), 1)]);
        }
        let it = assess_one(&world.view(), &mp);
        let case = format!("{former} has led, full {is_full}, up {up:?}");
        assert_eq!(it.leader.as_deref(), leader.map(|it| meta_addr(1, it)).as_deref(), "{case}");
        assert_eq!(it.status == PartitionStatus::READ_WRITE, leader.is_some(), "{case}");
    });
}

#[test]
fn views_are_rebuilt_exactly_if_something_that_they_show_has_changed() {
    let shown: [fn(&mut MetaPartitionReport); 9] = [
        |it| it.status = 1,
        |it| it.is_leader = false,
        |it| it.max_inode_id += 1,
        |it| it.inode_cnt += 1,
        |it| it.dentry_cnt += 1,
        |it| it.tx_cnt += 1,
        |it| it.tx_rb_ino_cnt += 1,
        |it| it.tx_rb_den_cnt += 1,
        |it| it.free_list_len += 1,
    ];
    let (mut start, volume, _) = World::with_data_partition(3);
    let mp = start.meta_partition(&volume, 1, 0, 100);
    start.hear_meta_partitions(&[&mp], 1);
    for_all(|choose| {
        let (edits, mut report) = (choose.subset(shown), meta_report(&mp, true, 1));
        edits.iter().for_each(|edit| edit(&mut report));
        let changes = hear(&mut start.clone(), 1, std::slice::from_ref(&report));
        let is_rebuilt = changes.contains(&Change::MetaPartition(mp.partition_id));
        assert_eq!(is_rebuilt, !edits.is_empty(), "{report:?}");
    });
}

#[test]
fn each_transfer_evens_out_the_leaders_and_some_is_made_while_they_are_uneven() {
    let (mut start, volume, _) = World::with_data_partition(3);
    let all = Vec::from_iter((0..6).map(|id| start.meta_partition(&volume, id, id, id)));
    let nodes = [1, 2, 3].map(|it| meta_addr(1, it));
    for_all(|choose| {
        let (mut world, mut leaders) = (start.clone(), choose.list(all.len(), &nodes));
        for (node, addr) in (1..).zip(&nodes) {
            let reports = all.iter().zip(&leaders).map(|(mp, it)| meta_report(mp, it == addr, 0));
            hear(&mut world, node, &Vec::from_iter(reports));
        }
        let led =
            |leaders: &[String], addr: &String| leaders.iter().filter(|it| *it == addr).count();
        let transfers = spread(&world.view(), &nodes.clone().into());
        let is_even = nodes.iter().all(|it| led(&leaders, it) == 2);
        assert_eq!(transfers.is_empty(), is_even, "{leaders:?}");
        for it in transfers {
            let at = it.partition.0 as usize;
            assert!(led(&leaders, &leaders[at]) > led(&leaders, &it.to) + 1, "{it:?}: {leaders:?}");
            leaders[at] = it.to;
        }
    });
}
