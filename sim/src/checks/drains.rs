//! G15: a drain does not fail while one of its partitions only waits for another move. P5 and P6: it keeps the
//! budgets and the fill limit of `heal`.

use super::Violation;
use super::ground::Ground;
use super::slots::is_idle;
use crate::checks::Invariant;
use cfs_master::model::{Actor, DecommissionDisk, DecommissionStatus, Move, PartitionKind, Phase};
use cfs_master::plan::cluster::records::record_of;

/// Judges the state in which a data move has just got a target that no request has named.
pub fn limits(ground: &Ground<'_>, mv: &Move) -> Result<(), Violation> {
    let state = ground.state;
    let is_of_drain = mv.kind == PartitionKind::Data
        && mv.actor == Actor::DiskDrain
        && state.volumes.get(&mv.volume).is_some_and(|it| !it.is_deleted());
    let Some(to) = ground.site(mv.kind, &mv.to.addr).filter(|_| is_of_drain) else { return Ok(()) };
    let broken = |code, what: &str| {
        Err(Violation::new(code, format!("the drain of {} {what}: {mv:?}", mv.from)))
    };
    let size = ground.size((mv.kind, mv.partition));
    let is_full = |(_, total, used): &(String, u64, u64)| (used + size) * 10 > total * 9;
    if ground.known.contains(to.addr) && ground.settled_disks(&to).iter().all(is_full) {
        return broken(Invariant::P6, "exceeds the fill limit of its target");
    }
    let is_well = |it: &Move| {
        let hosts = ground.hosts((it.kind, it.partition), &[&it.to.addr]);
        hosts.iter().all(|host| {
            ground.known.contains(host.addr) && ground.fleet.serves(host.addr, it.partition.0)
        })
    };
    let copies = state.moves.values().filter(|it| {
        (&it.actor, &it.to.addr, &it.to_disk) == (&mv.actor, &mv.to.addr, &mv.to_disk)
            && !it.to_disk.is_empty()
            && matches!(
                it.phase,
                Phase::Joining | Phase::Creating | Phase::Priming | Phase::Repairing
            )
            && !is_idle(ground, it)
            && is_well(it)
    });
    match copies.count() > record_of(state).settings.disk_copies as usize {
        true => broken(Invariant::P5, "exceeds the copies into a disk"),
        false => Ok(()),
    }
}

pub fn check(old: &DecommissionDisk, new: &DecommissionDisk) -> Result<(), Violation> {
    super::ran("drains");
    let fails = (old.decommission_status, new.decommission_status)
        == (DecommissionStatus::RUNNING, DecommissionStatus::FAIL);
    match new.ignore_decommission_dps.first().filter(|_| fails) {
        Some(it) => Err(Violation::new(
            Invariant::G15,
            format!("the drain of {} fails while partition {} waits", new.name(), it.partition_id),
        )),
        None => Ok(()),
    }
}
