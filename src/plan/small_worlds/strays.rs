//! A replica that no partition lists may hold the only copy, unless a record of that very replica explains it.

use crate::ids::PartitionId;
use crate::model::{
    CreateIntent, DataPartition, Leftover, Move, PartitionKind, Restored, Tombstone,
};
use crate::recovery::strays::Stray;
use crate::recovery::unrecorded::is_unrecorded;
use crate::world::World;
use crate::world::choices::for_all;

const KINDS: [PartitionKind; 2] = [PartitionKind::Data, PartitionKind::Meta];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Event {
    Deleted,
    Removed,
    Creating,
    Moving,
    Discarded,
}

#[test]
fn no_record_of_another_partition_or_node_explains_a_replica() {
    use Event::*;
    let (mut start, volume, dp) = World::with_data_partition(3);
    start.meta_partition(&volume, 7, 0, 100);
    for_all(|choose| {
        let mut world = start.clone();
        let event = choose.one([Deleted, Removed, Creating, Moving, Discarded]);
        let kind = if event == Discarded { PartitionKind::Data } else { choose.one(KINDS) };
        let (id, addr) = (dp.partition_id, "here".to_owned());
        match event {
            Deleted => world.put(Tombstone { kind, id, hosts: vec![addr], ..Default::default() }),
            Removed => world.put(Leftover { kind, partition: id, addr, ..Default::default() }),
            Creating => world.put(CreateIntent { kind, id, ..Default::default() }),
            Moving => world.put(Move { kind, partition: id, ..Default::default() }),
            Discarded => world.put(DataPartition { is_discard: true, ..dp.clone() }),
        }
        let is_restored = choose.flag();
        if is_restored {
            world.put(Restored::default());
        }
        for_all(|choose| {
            let stray = Stray {
                of: (choose.one(KINDS), choose.one([id, PartitionId(8)])),
                vol_name: &volume.name,
                on: choose.one(["here", "elsewhere"]),
                is_leader: false,
                members: &[],
                range: (0, 100),
                fill: (0, 0),
                is_filling: false,
            };
            let is_subject = match event {
                Deleted | Removed => stray.on == "here",
                Creating | Moving => true,
                // An operator may have taken the discard back after the backup.
                Discarded => !is_restored,
            };
            assert_eq!(
                !is_unrecorded(&world.view(), &stray),
                stray.of == (kind, id) && is_subject,
                "{:?} {} after {event:?} {kind:?}, restored {is_restored}",
                stray.of,
                stray.on
            );
        });
    });
}
