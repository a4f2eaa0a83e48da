//! G5: statuses and ranges change only in legal steps. A volume is created, marked deleted and
//! removed; only a delayed deletion can be cancelled. A meta partition keeps its start, and its end only
//! decreases, in a split. Between two looks there may be several steps.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::{DataPartition, PartitionKind, Task};
use cfs_master::state::State;

/// The part of a record whose changes are restricted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// 0: in use, 1: marked deleted, [`DELETION_DELAYED`].
    Volume {
        name: String,
        status: u64,
    },
    MetaPartition {
        volume: u64,
        start: u64,
        end: u64,
    },
    DataPartition {
        volume: u64,
        replicas: u64,
    },
}

/// The status of a volume that is marked deleted and can still be undeleted.
pub const DELETION_DELAYED: u64 = 2;

/// Legal changes of a volume's status.
const VOLUME: [(u64, u64); 4] =
    [(0, 1), (0, DELETION_DELAYED), (DELETION_DELAYED, 0), (DELETION_DELAYED, 1)];

/// Judges the change of one record between two looks; `None`: the record did not exist.
pub fn check(id: u64, before: Option<&Shape>, after: Option<&Shape>) -> Result<(), Violation> {
    super::ran("transitions");
    use Shape::*;
    let legal = match (before, after) {
        (Some(Volume { name, status }), Some(Volume { name: other, status: next })) => {
            name == other && (status == next || VOLUME.contains(&(*status, *next)))
        }
        (
            Some(MetaPartition { volume, start, end }),
            Some(MetaPartition { volume: other, start: begins, end: ends }),
        ) => volume == other && start == begins && ends <= end,
        (
            Some(DataPartition { volume, replicas }),
            Some(DataPartition { volume: other, replicas: count }),
        ) => {
            volume == other
                && (replicas == count
                    || (count.abs_diff(*replicas) == 1 && (1..=3).contains(count)))
        }
        _ => true,
    };
    match legal {
        true => Ok(()),
        false => {
            Err(Violation::new(Invariant::G5, format!("{id} goes from {before:?} to {after:?}")))
        }
    }
}

/// A partition's replica count changes only as far as its volume asks, in one of the two states. A move of the
/// autopilot also changes it if the volume's count has been changed back since it started.
pub fn replica_count(
    states: [&State; 2],
    old: &DataPartition,
    new: &DataPartition,
) -> Result<(), Violation> {
    let (id, count) = (new.partition_id, new.replica_num);
    let rises = count > old.replica_num;
    let asks = |state: &State| {
        let wanted = state.volumes.get(&new.vol_id).map(|it| it.dp_replica_num);
        let mv = state.moves.get(&(PartitionKind::Data, id)).filter(|it| it.duty.is_some());
        wanted.is_some_and(|it| if rises { it >= count } else { it <= count })
            || mv.is_some_and(|it| rises || it.task == Task::Remove)
    };
    match count == old.replica_num || states.into_iter().any(asks) {
        true => Ok(()),
        false => Err(Violation::new(
            Invariant::G5,
            format!("{id} gets {count} replicas, which its volume does not want"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::ground::tests::{KEY, Stage};
    use cfs_master::model::Volume;

    #[test]
    fn a_replica_that_the_volume_does_not_want_is_seen() {
        let passes = |dp_replica_num| {
            let mut stage = Stage::new();
            let dp = DataPartition::clone(&stage.state.data_partitions[&KEY.1]);
            let volume = Volume::clone(&stage.state.volumes[&dp.vol_id]);
            stage.change(|txn| txn.put(Volume { dp_replica_num, ..volume }));
            let [old, new] = [2, 3].map(|replica_num| DataPartition { replica_num, ..dp.clone() });
            replica_count([&stage.state; 2], &old, &new).is_ok()
        };
        assert!(passes(3) && !passes(2));
    }

    #[test]
    fn what_is_not_in_the_table_is_seen() {
        let volume = |status| Some(Shape::Volume { name: "v".into(), status });
        let meta = |start, end| Some(Shape::MetaPartition { volume: 1, start, end });
        let judge = |a: Option<Shape>, b: Option<Shape>| check(7, a.as_ref(), b.as_ref()).is_ok();
        assert!(judge(None, volume(0)) && judge(volume(0), volume(1)) && judge(volume(1), None));
        assert!(!judge(volume(1), volume(0)), "undone");
        assert!(judge(volume(DELETION_DELAYED), volume(0)), "cancelled in time");
        assert!(!judge(volume(1), volume(DELETION_DELAYED)), "final, then delayed");
        assert!(judge(meta(0, 100), meta(0, 50)) && judge(None, meta(51, 100)));
        assert!(!judge(meta(0, 50), meta(0, 100)) && !judge(meta(0, 50), meta(1, 50)));
    }
}
