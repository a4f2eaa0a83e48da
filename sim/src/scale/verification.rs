//! How verification and scrubs grow with the cluster, with verifiers.

use super::shape::{addr, Shape, DISK_BYTES};
use super::{highest, Figure, DAY, MINUTE, NODES};
use cfs_master::features::scrub::rules::window::{Window, WIDTH};
use cfs_master::internal::plan::reading::{time_for, Reading};
use cfs_master::master::rehearsal::{Event, Link};
use cfs_master::model::ScrubRun;
use std::collections::BTreeMap;
use std::time::Duration;

/// Of a hard disk, MiB/s.
const DISK_MIB: f64 = 150.0;
/// What a scrub reads of each partition between two choices of partitions, and its pause then.
const STEP: (u64, Duration) = (256 << 20, Duration::from_secs(2));

/// One node in 54 dies, and every byte is compared.
pub fn ten_times_the_nodes(seed: u64) -> Vec<Figure> {
    let [small, large] = [1, 10].map(|times| {
        let mut model = Shape { sets: 3 * times, ..Shape::USUAL }.found(seed);
        let it = &mut model.speeds;
        (it.has_verifiers, it.overwritten_percent, it.compared_percent) = (true, 100, 100);
        model.pass(5 * MINUTE);
        let dead = Vec::from_iter((0..times).map(|n| addr(n * NODES)));
        model.apply(&Event::Link(dead.clone(), Link::Down));
        model.apply(&Event::Approve(dead.clone()));
        let took = model.until(|it| {
            dead.iter().all(|addr| it.state.data_partition_count_on(addr) == 0)
                && it.state.moves.is_empty()
        });
        model.verified as f64 / took.as_secs_f64()
    });
    vec![("verified bytes per second: 54 nodes / 540 nodes", small / large, 1.0 / 8.0)]
}

/// The scrubber's real choice of partitions, each read at the default limit.
pub fn a_petabyte_is_scrubbed(seed: u64) -> Vec<Figure> {
    let fill = 3e15 / (1_200 * DISK_BYTES) as f64;
    let model = Shape { sets: 5, set_size: 20, disks: 12, fill, ..Shape::USUAL }.found(seed);
    let (state, mib) = (&model.state, Reading::default().scrub_disk_mib);
    let (mut window, mut took, mut most) = (Window::default(), Duration::ZERO, 0.0);
    loop {
        window.fill(state, &ScrubRun::default(), WIDTH);
        // Steps stand for extents. The choice stays the same until a partition ends.
        let lanes = window.lanes(state, |_| true);
        let steps = |id| model.world.data[&id].size.div_ceil(STEP.0);
        let Some(passed) = lanes.iter().map(|(id, done)| steps(*id) - done).min() else { break };
        let mut reads = BTreeMap::new();
        for (id, done) in lanes {
            let dp = &state.data_partitions[&id];
            dp.hosts
                .iter()
                .for_each(|it| *reads.entry((it, dp.disk_on(it))).or_insert(0.0) += mib as f64);
            window.advance(id, Some(done + passed).filter(|done| *done < steps(id)));
        }
        most = highest(reads.into_values().chain([most]));
        took += (time_for(STEP.0, mib) + STEP.1) * passed as u32;
    }
    vec![
        ("deep scrub of 1 PB on 1,200 disks: days", took.div_duration_f64(DAY), 7.0),
        (
            "deep scrub of 1 PB on 1,200 disks: busiest disk, % of 150 MiB/s",
            100.0 * most / DISK_MIB,
            10.0,
        ),
    ]
}
