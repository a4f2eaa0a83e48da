//! The space that operators are shown, against what the disks of a move's target really hold.

use super::{node, racked};
use crate::limits::{DATA_PARTITION_SIZE_DEFAULT, GIB};
use crate::model::{Move, Phase};
use crate::wire::report::DiskStat;
use crate::world::choices::for_all;
use crate::world::data_heartbeat;

#[test]
fn no_reservation_shows_as_data_or_as_capacity() {
    let (mut start, volume) = racked(&[0], 0);
    let mut mv = Move { volume: volume.id, phase: Phase::Priming, ..Move::default() };
    mv.to.addr = node(0);
    start.put(mv);
    for_all(|choose| {
        let mut world = start.clone();
        let total = choose.one([30, 500]) * GIB;
        let mut stored = [choose.one([0, 27]) * GIB; 2];
        let (target, mut reserved) = (choose.one(0..2), [0; 2]);
        for _ in 0..4 {
            let disk = |at: usize| DiskStat {
                disk_path: format!("/disk{at}"),
                total,
                used: stored[at] + reserved[at],
                available: total.saturating_sub(stored[at] + reserved[at]),
                ..DiskStat::default()
            };
            let disks = [0, 1].map(disk);
            let mut heartbeat = data_heartbeat(0, 0, &[]);
            for it in &disks {
                heartbeat.total += it.total.max(it.used);
                heartbeat.used += it.used;
                heartbeat.available += it.available;
            }
            heartbeat.disk_stats = disks.to_vec().into();
            world.hear_data(&node(0), heartbeat);

            let (report, used) = (world.view().data_node(&node(0)), stored[0] + stored[1]);
            assert_eq!(disks.map(|it| report.net_used_of(&it)), stored, "{reserved:?}");
            assert_eq!(report.net_space(), (used, 2 * total), "{reserved:?}");
            assert_eq!(report.is_filled(), reserved == [0; 2] && 2 * total - used < 10 * GIB);
            match choose.one([None, Some(0), Some(1)]) {
                Some(at) => stored[at] += GIB,
                None => reserved[target] = DATA_PARTITION_SIZE_DEFAULT - reserved[target],
            }
        }
    });
}
