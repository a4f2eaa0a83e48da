//! How verification and scrubs grow with the cluster, with verifiers.

use super::shape::{DISK_BYTES, Shape, addr};
use super::{DAY, Figure, HOUR, MINUTE, Model, NODES, highest};
use cfs_master::master::rehearsal::{Event, Link};
use cfs_master::model::{Reading, ScrubRun, ScrubSettings, Window};
use cfs_master::plan::integrity::bandwidth::time_for;
use cfs_master::plan::integrity::overdue::at_risk;
use cfs_master::plan::integrity::scrub::window;
use cfs_master::plan::integrity::scrub::window::{
    BY_MASTERS_MAX, OWED_STEP_BYTES, OWED_WIDTH, STEP_BYTES, WIDTH, lanes, sort_by_backlog,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Of a hard disk, MiB/s.
const DISK_MIB: f64 = 150.0;
/// What a scrub reads of each partition between two choices of partitions, and its pause then.
const STEP: (u64, Duration) = (STEP_BYTES, Duration::from_secs(2));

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

fn petabyte(seed: u64) -> Model {
    let fill = 3e15 / (1_200 * DISK_BYTES) as f64;
    Shape { sets: 5, set_size: 20, disks: 12, fill, ..Shape::USUAL }.found(seed)
}

/// The scrubber's real choice of partitions, each read at the default limit.
pub fn a_petabyte_is_scrubbed(seed: u64) -> Vec<Figure> {
    let model = petabyte(seed);
    let (state, mib) = (&model.state, Reading::default().scrub_disk_mib);
    let (mut window, mut took, mut most) = (Window::default(), Duration::ZERO, 0.0);
    loop {
        window::fill(&mut window, state, &ScrubRun::default(), WIDTH);
        // Steps stand for extents. The choice stays the same until a partition ends.
        let lanes = window::lanes(state, &window.open, 1, |_| true);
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

/// Every node has restarted, and one partition in a hundred was overwritten just before. For a rolling restart this is an
/// upper bound: most of its scrubs end while it still runs.
pub fn a_petabyte_restarts(seed: u64) -> Vec<Figure> {
    let model = petabyte(seed);
    let hours =
        |has_verifiers, one_in| owed_scrubs(&model, has_verifiers, one_in).div_duration_f64(HOUR);
    vec![
        (
            "1 PB restarts, with verifiers, all extents of 1 % overwritten: hours",
            hours(true, 1),
            1.0,
        ),
        ("1 PB restarts, without verifiers, 1 % of their extents: hours", hours(false, 100), 6.0),
    ]
}

/// The scrubber's real choice of extents and of partitions, at the default limits. `one_in`: of the extents of an
/// overwritten partition.
fn owed_scrubs(model: &Model, has_verifiers: bool, one_in: u64) -> Duration {
    /// A full partition has 20,000 extents, and each takes this much in a listing.
    const EXTENT_BYTES: u64 = 6 << 20;
    const LISTED_BYTES: u64 = 150;
    const ROUND_TRIPS: Duration = Duration::from_millis(50);
    const OUTAGE: i64 = 1_800_000_000;
    let (limits, master_mib) = (ScrubSettings::default(), Reading::default().master_mib);
    let extents = |id| model.world.data[&id].size / EXTENT_BYTES;
    let mut queue = model.state.data_partitions.keys().map(|id| {
        let written = (0..extents(*id) * u64::from(id.0 % 100 == 0))
            .map(|n| (n, if n % one_in == 0 { OUTAGE } else { 0 }, EXTENT_BYTES));
        (*id, at_risk(written, OUTAGE).len() as u64 * EXTENT_BYTES)
    });
    let (step, width) =
        if has_verifiers { (OWED_STEP_BYTES, OWED_WIDTH) } else { (STEP_BYTES, WIDTH) };
    let (mut open, mut took) = (Vec::new(), Duration::ZERO);
    let mut begun = BTreeSet::new();
    loop {
        open.extend(queue.by_ref().take(width - open.len()));
        sort_by_backlog(&model.state, &mut open, |it| !begun.contains(&it.0));
        let lanes = lanes(&model.state, &open, BY_MASTERS_MAX, |_| has_verifiers);
        // Listings queue for the leader's link, and each read follows its listing.
        let (mut listed, mut read) = (Duration::ZERO, Duration::ZERO);
        for (id, left) in &lanes {
            begun.insert(*id);
            listed += time_for(3 * extents(*id) * LISTED_BYTES, master_mib);
            read = match has_verifiers {
                true => read.max(listed + time_for(step.min(*left), limits.disk_mib)),
                false => read + time_for(3 * step.min(*left), limits.scrub_mib),
            };
            let at = open.iter().position(|it| it.0 == *id).expect("it is open");
            open[at].1 = left.saturating_sub(step);
            if *left <= step {
                open.remove(at);
            }
        }
        if lanes.is_empty() {
            return took;
        }
        took += ROUND_TRIPS + if has_verifiers { read } else { listed + read };
    }
}
