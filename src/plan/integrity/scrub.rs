//! Which partition is scrubbed next, and what follows from a difference.

pub mod blame;
pub mod lists;
pub mod restarts;
pub mod window;

use crate::ids::{PartitionId, VolumeId};
use crate::model::{Scrub, ScrubRun};
use crate::state::State;
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;
use std::time::Duration;

/// Runs under way at a time.
pub const RUNS_MAX: usize = 16;
/// Runs that are remembered after their end.
const ENDED_MAX: usize = 16;
/// Suspect extents that one look at a partition follows up.
pub const FINDINGS_MAX: usize = 16;

/// What this leader knows of the scrubber besides its records. Times are monotonic.
#[derive(Default)]
pub struct Memory {
    /// When the findings of each partition were last confirmed.
    pub confirmed: BTreeMap<PartitionId, Duration>,
    /// Extents in which a replica lacked bytes, each with a size that includes them, and since when.
    pub short: BTreeMap<PartitionId, (Duration, Vec<(u64, u64)>)>,
}

/// What a run is to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Order {
    pub volume: Option<VolumeId>,
    pub partition: Option<PartitionId>,
    pub deep: bool,
    pub repair: bool,
    pub scheduled: bool,
}

impl Order {
    fn of(run: &ScrubRun) -> Self {
        let ScrubRun { volume, partition, deep, repair, scheduled, .. } = *run;
        Self { volume, partition, deep, repair, scheduled }
    }
}

/// Adds a run and returns its number, or that of the same one under way.
///
/// # Errors
/// Too many are under way.
pub fn start(
    state: &State,
    scrub: &mut Scrub,
    order: Order,
    wall_secs: i64,
) -> Result<u64, ApiError> {
    let under_way = || scrub.runs.iter().filter(|run| run.ended.is_none());
    if let Some(same) = under_way().find(|run| Order::of(run) == order) {
        return Ok(same.number);
    }
    if under_way().count() >= RUNS_MAX && !order.scheduled {
        return Err(ApiError::param(format!("{RUNS_MAX} scrubs are already running"))
            .more("wait for one to finish, or stop one"));
    }
    let Order { volume, partition, deep, repair, scheduled } = order;
    let total = match (partition, volume) {
        (Some(_), _) => 1,
        (_, Some(volume)) => state.data_partition_count_of(volume),
        _ => state.data_partitions.len(),
    } as u64;
    scrub.last_number += 1;
    let (number, started) = (scrub.last_number, wall_secs);
    scrub.runs.push(ScrubRun {
        number,
        volume,
        partition,
        deep,
        repair,
        scheduled,
        total,
        started,
        ..ScrubRun::default()
    });
    let ended: Vec<u64> =
        scrub.runs.iter().filter(|run| run.ended.is_some()).map(|run| run.number).collect();
    let forgotten = &ended[..ended.len().saturating_sub(ENDED_MAX)];
    scrub.runs.retain(|run| !forgotten.contains(&run.number));
    Ok(number)
}

/// The scheduled run that is due. The first one comes an interval after the group could scrub. But the first deep
/// one comes at once if there are partitions from before, which unverified moves may have left stale.
pub fn due(state: &State, wall_secs: i64) -> Option<Order> {
    let (version, none) = (state.version.as_ref()?, Scrub::default());
    let (since, scrub) = (version.since, state.scrub.as_deref().unwrap_or(&none));
    let is_owed = version.last_data_partition > 0 && scrub.deep_scheduled == 0;
    let kinds = [
        (true, scrub.settings.deep_interval_hours, scrub.deep_scheduled),
        (false, scrub.settings.interval_hours, scrub.scheduled),
    ];
    // A start that lies far ahead comes from a wrong clock.
    let is_due = |&(deep, hours, last): &(bool, u64, i64)| {
        hours > 0 && ((deep && is_owed) || wall_secs.abs_diff(since.max(last)) >= hours * 3_600)
    };
    let (deep, ..) = kinds.into_iter().find(is_due)?;
    Some(Order { deep, scheduled: true, ..Order::default() })
}

/// The run to work on: those of operators first, and the smaller before the larger.
pub fn current(scrub: &Scrub) -> Option<&ScrubRun> {
    let under_way = scrub.runs.iter().filter(|run| run.ended.is_none());
    under_way
        .min_by_key(|run| (run.scheduled, run.partition.is_none(), run.deep, run.total, run.number))
}

/// The run looks at this partition.
pub fn covers(state: &State, run: &ScrubRun, id: PartitionId) -> bool {
    let volume = state.data_partitions.get(&id).map(|dp| dp.vol_id);
    run.partition.is_none_or(|only| only == id)
        && run.volume.is_none_or(|only| Some(only) == volume)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{WALL, World};

    #[test]
    fn the_cheap_scrub_is_due_each_day_and_the_deep_one_by_a_setting() {
        let mut world = World::one_zone(3);
        let due = |world: &World, hours: i64| {
            due(&world.state, WALL + hours * 3_600).map(|order| order.deep)
        };
        assert_eq!(
            [due(&world, 23), due(&world, 24), due(&world, 9_000)],
            [None, Some(false), Some(false)]
        );
        let mut scrub = Scrub { scheduled: WALL + 24 * 3_600, ..Scrub::default() };
        scrub.settings.deep_interval_hours = 30;
        world.put(scrub);
        assert_eq!([due(&world, 29), due(&world, 30)], [None, Some(true)]);
    }

    #[test]
    fn the_same_order_joins_its_run_and_too_many_are_refused() {
        let (world, mut scrub) = (World::one_zone(3), Scrub::default());
        let mut start = |id| {
            start(
                &world.state,
                &mut scrub,
                Order { partition: Some(PartitionId(id)), ..Order::default() },
                0,
            )
            .ok()
        };
        assert!((1..=RUNS_MAX as u64).all(|id| start(id) == Some(id)));
        assert_eq!((start(3), start(99)), (Some(3), None));
    }
}
