//! The data partitions that a run has begun, and those of them that it reads at the same time.

use crate::ids::PartitionId;
use crate::model::{DataPartition, Scrub, ScrubRun, Window};
use crate::state::State;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Partitions that a deep scrub with verifiers has begun at a time.
pub const WIDTH: usize = 512;
/// The same for owed scrubs. Most take one step, and queue behind the few long ones on their disks.
pub const OWED_WIDTH: usize = 4_096;
/// Owed scrubs without verifiers that run at a time. They share one read limit.
pub const BY_MASTERS_MAX: usize = 4;
/// A step reads whole extents up to this much of each replica, bytes. Each step lists all extents again, so
/// those of owed scrubs through verifiers, which are ten times as fast, are larger.
pub const STEP_BYTES: u64 = 256 << 20;
pub const OWED_STEP_BYTES: u64 = 2 << 30;

fn disks(dp: &DataPartition) -> impl Iterator<Item = (&String, Option<&str>)> {
    dp.hosts.iter().map(|host| (host, dp.disk_on(host)))
}

/// Sorts by `rank`, and then puts the partitions of the disks with the longest queues first: those would end last.
pub fn sort_by_backlog<T, R: Ord>(
    state: &State,
    open: &mut [(PartitionId, T)],
    rank: impl Fn(&(PartitionId, T)) -> R,
) {
    let disks_of =
        |id: PartitionId| state.data_partitions.get(&id).into_iter().flat_map(|dp| disks(dp));
    let mut queues = BTreeMap::new();
    for disk in open.iter().flat_map(|it| disks_of(it.0)) {
        *queues.entry(disk).or_insert(0_usize) += 1;
    }
    open.sort_by_cached_key(|it| {
        (rank(it), Reverse(disks_of(it.0).map(|disk| queues[&disk]).max()))
    });
}

/// The first of these partitions on each disk, but only so many that masters read.
pub fn lanes<T: Copy>(
    state: &State,
    open: &[(PartitionId, T)],
    mut by_masters: usize,
    has_verifiers: impl Fn(&DataPartition) -> bool,
) -> Vec<(PartitionId, T)> {
    let mut busy = BTreeSet::new();
    let is_free = |(id, _): &(PartitionId, T)| {
        let Some(dp) = state.data_partitions.get(id) else { return true };
        let cost = usize::from(!has_verifiers(dp));
        let is_free = cost <= by_masters && !disks(dp).any(|it| busy.contains(&it));
        if is_free {
            by_masters -= cost;
            busy.extend(disks(dp));
        }
        is_free
    };
    open.iter().copied().filter(is_free).collect()
}

/// Where a run resumes. One that has no stored window yet begins at its own position.
pub fn of(scrub: &Scrub, run: &ScrubRun) -> Window {
    let stored = scrub.windows.get(&run.number).cloned();
    stored.filter(|it| it.position() == run.next).unwrap_or_else(|| match run.next {
        (end, 0) => Window { open: Vec::new(), end },
        (id, _) => Window { open: vec![run.next], end: PartitionId(id.0 + 1) },
    })
}

/// Begins further partitions of the run, up to `width`.
pub fn fill(window: &mut Window, state: &State, run: &ScrubRun, width: usize) {
    window.open.retain(|it| run.partition.is_some() || state.data_partitions.contains_key(&it.0));
    while window.open.len() < width {
        let next = match (run.partition, run.volume) {
            (Some(id), _) => Some(id).filter(|id| *id >= window.end),
            (_, Some(volume)) => state.data_partition_from(volume, window.end),
            _ => state.data_partitions.range(window.end..).next().map(|(id, _)| *id),
        };
        let Some(id) = next else { break };
        window.open.push((id, 0));
        window.end = PartitionId(id.0 + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::work;
    use crate::world::World;

    #[test]
    fn a_volume_is_gone_through_in_linear_time() {
        let mut world = World::one_zone(3);
        let volumes = [world.volume(1), world.volume(2)];
        (0..200).for_each(|id| drop(world.data_partition(&volumes[id as usize % 2], id + 1)));
        let run = ScrubRun { volume: Some(volumes[1].id), ..ScrubRun::default() };
        let mut window = Window::default();
        work::take();
        for id in (2..=200).step_by(2).map(PartitionId) {
            fill(&mut window, &world.state, &run, 1);
            assert_eq!(lanes(&world.state, &window.open, 1, |_| false), [(id, 0)]);
            window.advance(id, None);
        }
        assert!(work::take().0 <= 100);
    }

    #[test]
    fn a_stored_window_holds_unless_an_earlier_release_has_advanced_the_run() {
        let [a, b, end] = [3, 7, 8].map(PartitionId);
        let (window, mut scrub) = (Window { open: vec![(a, 5), (b, 9)], end }, Scrub::default());
        scrub.windows = [(0, window.clone())].into();
        let at = |next| of(&scrub, &ScrubRun { next, ..ScrubRun::default() });
        assert_eq!(at((a, 5)), window);
        assert_eq!(at((a, 6)), Window { open: vec![(a, 6)], end: PartitionId(4) });
        assert_eq!(at((b, 0)), Window { open: Vec::new(), end: b });
    }
}
