//! Adoption after a restore, against what has really happened since the backup.

use super::{hear, partition};
use crate::ids::PartitionId;
use crate::limits::INODE_MAX;
use crate::model::{MetaPartition, Move, PartitionKind, Restored, Volume, VolumeUsers};
use crate::recovery::adoption::{Orders, Step, plan, plan_with};
use crate::world::choices::{all, for_all};
use crate::world::{World, meta_addr, meta_heartbeat, meta_report};
use std::collections::BTreeMap;

fn restored() -> (World, Volume, MetaPartition) {
    let mut world = World::one_zone(5);
    let volume = world.volume(8);
    world.put(Restored::default());
    world.put(VolumeUsers { volume: volume.name.clone(), ..VolumeUsers::default() });
    let root = world.meta_partition(&volume, 1, 0, INODE_MAX);
    (world, volume, root)
}

#[test]
fn adoption_records_only_true_hosts_and_never_ends_with_wrong_ones() {
    let (mut world, volume, root) = restored();
    let recorded = world.data_partition(&volume, 1);
    let triples = all(|it| it.subset(0..5)).into_iter().filter(|it| it.len() == 3);
    for_all(|choose| {
        let (mut world, hosts, up) =
            (world.clone(), choose.one(triples.clone()), choose.subset(0..5));
        let real = Vec::from_iter(
            (1..=choose.one(1..=2)).map(|id| partition(&world, &volume, id, &hosts)),
        );
        hear(&mut world, &real, &up);
        world.hear_meta_partitions(&[&root], 1);
        let plan = plan(&world.view());
        let mut records = BTreeMap::from([(recorded.partition_id, recorded.peers.to_vec())]);
        for step in &plan.steps {
            let (Step::New { of, group, .. } | Step::Change { of, group }) = step else {
                panic!("{hosts:?}, up: {up:?}: {step:?}");
            };
            assert_eq!(group.members, real[0].peers.to_vec(), "up: {up:?}");
            records.insert(of.1, group.members.clone());
        }
        let is_true = records.into_values().eq(real.iter().map(|it| it.peers.to_vec()));
        let is_decided = plan.open.is_empty() && plan.doubts.is_empty();
        assert!(is_true || !is_decided, "{hosts:?}, up: {up:?}: {plan:?}");
        assert!(is_decided || up.len() < 5, "{hosts:?}: {plan:?}");
    });
}

/// The meta partitions of a volume that has so many.
fn after_splits(root: &MetaPartition, count: u64) -> Vec<MetaPartition> {
    let nth = |n: u64| MetaPartition {
        partition_id: PartitionId(n),
        start: (n - 1) * 100,
        end: if n == count { INODE_MAX } else { n * 100 - 1 },
        ..root.clone()
    };
    (1..=count).map(nth).collect()
}

fn ranges_of<'a>(all: impl Iterator<Item = &'a MetaPartition>) -> Vec<(u64, u64)> {
    all.map(|it| (it.start, it.end)).collect()
}

/// Adopts the `real` partitions, which have each issued so many inodes. Returns the recorded ranges,
/// and whether nothing is left open.
fn adopt(
    world: &mut World,
    (real, issued): (&[MetaPartition], u64),
    led: &[u64],
    force: bool,
) -> (Vec<(u64, u64)>, bool) {
    for n in 1..=3 {
        let report = |it: &MetaPartition| {
            meta_report(it, n == 1 && led.contains(&it.partition_id.0), it.start + issued)
        };
        world.hear_meta(
            &meta_addr(1, n),
            meta_heartbeat(64, 1, &Vec::from_iter(real.iter().map(report))),
        );
    }
    let plan = plan_with(&world.view(), &Orders { force, ..Orders::default() });
    for step in &plan.steps {
        if let Step::New { of, group, .. } | Step::Change { of, group } = step {
            let (start, end) = group.range;
            world.put(MetaPartition { partition_id: of.1, start, end, ..real[0].clone() });
        }
    }
    let ranges = ranges_of(world.state.meta_partitions.values().map(|it| &**it));
    assert!(ranges.is_sorted_by(|one, next| one.1 < next.0), "led: {led:?}: {ranges:?}");
    assert!(ranges.iter().all(|it| it.1 >= it.0 + issued), "led: {led:?}: {ranges:?}");
    (ranges, plan.open.is_empty())
}

#[test]
fn adopted_inode_ranges_never_overlap_and_leave_room_for_late_partitions() {
    let (world, _, root) = restored();
    for_all(|choose| {
        let (mut world, count) = (world.clone(), choose.one(1..=3));
        let recorded = after_splits(&root, choose.one(1..=count));
        recorded.iter().for_each(|it| world.put(it.clone()));
        let (mut real, mut led) = (after_splits(&root, count), choose.subset(1..=count));
        let truth = ranges_of(real.iter());
        // The masters were lost before the last split was announced. With neither a record nor a leader,
        // no report tells its new partition from that of a failed split.
        let is_evident = led.contains(&count) || recorded.len() == real.len();
        if count > 1 && is_evident && choose.flag() {
            real[count as usize - 2].end = INODE_MAX;
        }
        let (ranges, is_done) = adopt(&mut world, (&real, 50), &led, choose.flag());
        assert_eq!(is_done, led.len() == real.len(), "led: {led:?}: {ranges:?}");
        assert!(!is_done || ranges == truth, "led: {led:?}: {ranges:?}");

        led.push(choose.one(1..=count));
        let (ranges, _) = adopt(&mut world, (&real, 50), &led, true);
        assert!(
            led.iter().all(|it| ranges.contains(&truth[*it as usize - 1])),
            "led: {led:?}: {ranges:?}"
        );
    });
}

#[test]
fn no_successor_is_adopted_while_a_range_cannot_be_ended() {
    for_all(|choose| {
        let (mut world, _, root) = restored();
        let real = [root.clone(), after_splits(&root, 2).remove(1)];
        let (is_moving, issued) = choose.one([(true, 50), (false, 100)]);
        if is_moving {
            world.put(Move {
                kind: PartitionKind::Meta,
                partition: root.partition_id,
                ..Move::default()
            });
        }
        let (ranges, _) = adopt(&mut world, (&real, issued), &choose.subset(1..=2), choose.flag());
        assert_eq!(ranges, [(0, INODE_MAX)]);
    });
}
