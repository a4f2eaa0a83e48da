//! P8: the cause that the autopilot states for a move is true.

use super::Violation;
use super::ground::{Ground, distinct, machine};
use crate::checks::Invariant;
use cfs_master::model::{Cause, Move, PartitionKind};
use cfs_master::plan::cluster::records::record_of;
use cfs_master::wire::release::Release;

/// `space` relieves a disk down to 85 %. A report may still count replicas that have left.
const NEARLY_FULL_PERCENT: u64 = 78;

/// Judges a new move by the state before it.
pub fn check(ground: &Ground<'_>, mv: &Move) -> Result<(), Violation> {
    super::ran("causes");
    // A pending move continues what an earlier one has begun.
    let is_pending = record_of(ground.state).pending.iter().any(|it| it.partition == mv.partition);
    match mv.origin.cause.filter(|it| !is_pending && !may_hold(ground, mv, *it)) {
        Some(cause) => {
            let (Move { kind, partition, from, .. }, cause) = (mv, cause.text());
            let text = format!(
                "{kind:?} partition {partition} leaves {from:?}, but it is false that {cause}"
            );
            Err(Violation::new(Invariant::P8, text))
        }
        None => Ok(()),
    }
}

fn may_hold(ground: &Ground<'_>, mv: &Move, cause: Cause) -> bool {
    let (state, hosts) = (ground.state, ground.hosts((mv.kind, mv.partition), &[]));
    let Some(volume) = state.volumes.get(&mv.volume) else { return true };
    let dp = state.data_partitions.get(&mv.partition).filter(|_| mv.kind == PartitionKind::Data);
    let mp = state.meta_partitions.get(&mv.partition);
    let wanted = dp.map(|it| it.replica_num).or(mp.map(|it| it.replica_num)).unwrap_or_default();
    let is_unknown = !ground.known.contains(&mv.from);
    let disk = || {
        let path = dp?.disk_on(&mv.from)?;
        ground.fleet.disks(&mv.from).into_iter().find(|it| it.disk_path == path)
    };
    match cause {
        Cause::DiskBroken => is_unknown,
        Cause::ReplicaLost => is_unknown || !ground.fleet.serves(&mv.from, mv.partition.0),
        Cause::Damaged if dp.is_none() => mp.is_some_and(|it| it.deviates(&mv.from)),
        Cause::Damaged => state.damage.get(&mv.partition).is_some_and(|it| it.condemns(&mv.from)),
        Cause::TooFewReplicas => hosts.len() < wanted.into(),
        Cause::MoreReplicas => {
            dp.is_some() && [wanted.into(), hosts.len()] != [usize::from(volume.dp_replica_num); 2]
        }
        // Such a node reports only the sum of its disks.
        Cause::DiskFull if dp.is_some() && ground.fleet.release(&mv.from) < Release::V3_5_1 => {
            let (total, used) = ground.fleet.space(&mv.from);
            is_unknown || used > total / 100 * NEARLY_FULL_PERCENT
        }
        Cause::DiskFull => {
            is_unknown || disk().is_none_or(|it| it.used > it.total / 100 * NEARLY_FULL_PERCENT)
        }
        Cause::WrongZones => ground.zone_flaws(volume, &Vec::from_iter(&hosts)) > 0,
        Cause::SameMachine => distinct(hosts.iter().map(|it| machine(it.addr))) < hosts.len(),
        Cause::SameRack => distinct(hosts.iter().map(|it| it.rack)) < hosts.len(),
        Cause::SeveralSets => {
            distinct(hosts.iter().map(|it| it.set)) > distinct(hosts.iter().map(|it| it.zone))
        }
        // P3 judges lost nodes. What is uneven depends on the moves in flight.
        Cause::NodeLost | Cause::UnevenNodes | Cause::UnevenDisks | Cause::UnevenLeaders => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::ground::tests::{Stage, move_to};

    #[test]
    fn a_cause_that_is_not_true_is_seen() {
        let (stage, mut mv) = (Stage::new(), move_to(6));
        for (cause, holds) in
            [(Cause::WrongZones, false), (Cause::Damaged, false), (Cause::SameRack, true)]
        {
            mv.origin.cause = Some(cause);
            assert_eq!(check(&stage.ground(), &mv).is_ok(), holds, "{cause:?}");
        }
    }
}
