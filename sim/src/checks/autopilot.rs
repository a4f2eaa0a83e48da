//! P1 to P7: what must hold for each move that the autopilot starts.

use super::Violation;
use super::exemptions::Exemption;
use super::ground::{Ground, distinct, machine};
use super::placement::first;
use super::slots::{has_copied, lacks_quorum};
use crate::checks::Invariant;
use cfs_master::limits::GIB;
use cfs_master::model::{Cause, Duty, Move, PartitionKind, Phase, Task};
use cfs_master::plan::cluster::records::record_of;
use cfs_master::state::State;
use cfs_master::wire::release::Release;

fn require(holds: bool, invariant: Invariant, mv: &Move, what: &str) -> Result<(), Violation> {
    let text = || {
        format!(
            "the move of {:?} partition {} from {:?} to {:?} ({}) {what}",
            mv.kind, mv.partition, mv.from, mv.to.addr, mv.why
        )
    };
    holds.then_some(()).ok_or_else(|| Violation::new(invariant, text()))
}

/// Judges a move that has changed since the state `last`. `is_new`: it has started.
pub fn check(ground: &Ground<'_>, last: &State, mv: &Move, is_new: bool) -> Result<(), Violation> {
    let (state, fleet, states) = (ground.state, ground.fleet, [last, ground.state]);
    let Some(duty) = mv.duty else { return Ok(()) };
    super::ran("autopilot");
    let is_pair = state.data_partitions.get(&mv.partition).is_some_and(|it| it.replica_num == 2);
    let may_force = mv.kind == PartitionKind::Data
        && duty == Duty::Heal
        && is_pair
        && (!is_new || states.iter().any(|it| record_of(it).healing.heals_pairs));
    require(!mv.raft_force || may_force, Invariant::P2, mv, "forces its raft group")?;
    let removes_first = mv.task == Task::Replace && mv.phase != Phase::Waiting;
    require(
        duty == Duty::Heal || !removes_first,
        Invariant::P4,
        mv,
        "removes the old replica first",
    )?;
    if !is_new {
        return Ok(());
    }
    crate::tally::count(format!("autopilot/{}", duty.text()));
    let hosts = ground.hosts((mv.kind, mv.partition), &[]).len();
    let wants_fewer = |it: &State| {
        it.volumes.get(&mv.volume).is_some_and(|it| usize::from(it.dp_replica_num) < hosts)
    };
    let lowers = (duty, mv.task) == (Duty::Replicas, Task::Remove);
    require(
        !lowers || states.into_iter().any(wants_fewer),
        Invariant::G5,
        mv,
        "removes a replica that its volume wants",
    )?;
    let records = states.map(record_of);
    require(
        records.iter().any(|it| it.allows(duty)),
        Invariant::P1,
        mv,
        "starts although its duty is not on",
    )?;
    let is_approved =
        records.iter().any(|it| it.outages.get(&mv.from).is_some_and(|it| it.is_approved));
    if mv.origin.cause == Some(Cause::NodeLost) && !is_approved {
        let (away, wait) = (fleet.longest_silence(&mv.from), records[0].settings.wait_secs);
        require(
            away >= wait,
            Invariant::P3,
            mv,
            &format!("starts after {away} s instead of {wait} s"),
        )?;
    }
    match records[0].settings == records[1].settings {
        true => budgets(
            state,
            mv,
            // A move copies nothing without a quorum. A fake group has a leader whenever it has a quorum.
            |it| !ground.has_leader((it.kind, it.partition)) || lacks_quorum(ground, it),
            |it| has_copied(fleet, it),
        ),
        false => Ok(()),
    }
}

/// P6, by the real use of its target's disk and source.
pub fn limits(ground: &Ground<'_>, mv: &Move) -> Result<(), Violation> {
    let (state, heals) = (ground.state, mv.duty == Some(Duty::Heal));
    let Some(to) = ground.site(mv.kind, &mv.to.addr).filter(|it| ground.known.contains(it.addr))
    else {
        return Ok(());
    };
    let key = |it: &Move| (it.kind, it.partition);
    let copies = |it: &&Move| {
        let is_filled = matches!(it.phase, Phase::Electing | Phase::Leaving | Phase::Retracting)
            || has_copied(ground.fleet, it);
        it.duty.is_some()
            && it.to_given
            && it.number <= mv.number
            && it.kind == PartitionKind::Data
            && !is_filled
            && is_whole(ground, it)
    };
    let copies: Vec<&Move> = state.moves.values().map(|it| &**it).filter(copies).collect();
    let incoming =
        copies.iter().filter(|it| (&it.to.addr, &it.to_disk) == (&mv.to.addr, &mv.to_disk));
    let incoming: u64 = incoming.map(|it| ground.size(key(it))).sum();
    let overfills = |(path, total, used): &(String, u64, u64)| {
        mv.kind == PartitionKind::Data
            && *path == mv.to_disk
            && (used + incoming) * 10 > total * if heals { 9 } else { 8 }
    };
    let source = |it: &Move| ground.hosts(key(it), &[]).first().map(|it| it.addr);
    let reads = copies
        .iter()
        .filter(|it| mv.kind == PartitionKind::Data && source(it) == source(mv))
        .count();
    let held = state.data_partition_count_on(to.addr) + state.meta_partition_count_on(to.addr);
    let shows_disks =
        mv.kind == PartitionKind::Data && ground.fleet.release(to.addr) >= Release::V3_5_1;
    let flaw = first([
        (ground.is_avoided(&to), "goes to a node in maintenance, or to a disabled zone"),
        // The node would choose one itself, whatever the limits.
        (shows_disks && mv.to_given && mv.to_disk.is_empty(), "names no disk"),
        (to.closed_disks.contains(&mv.to_disk), "goes to a drained disk"),
        (held as u64 >= to.partitions_max, "exceeds the partition limit of its target"),
        (ground.settled_disks(&to).iter().any(overfills), "exceeds the fill limit of its target"),
        (
            is_whole(ground, mv)
                && reads > if heals { record_of(state).settings.node_copies as usize } else { 1 },
            "exceeds the copies out of its source",
        ),
    ]);
    require(flaw.is_none(), Invariant::P6, mv, flaw.unwrap_or_default())
}

/// The leader knows that the replicas which stay are well.
fn is_whole(ground: &Ground<'_>, mv: &Move) -> bool {
    let hosts = ground.hosts((mv.kind, mv.partition), &[&mv.to.addr]);
    let is_well =
        |addr: &str| ground.known.contains(addr) && ground.fleet.serves(addr, mv.partition.0);
    let mut others =
        hosts.iter().enumerate().filter(|(n, it)| *n == 0 || hosts.len() < 3 || it.addr != mv.from);
    others.all(|(_, it)| is_well(it.addr)) && !ground.state.damage.contains_key(&mv.partition)
}

/// The window, in minutes after midnight, has opened more recently than it has closed.
pub fn is_in_window((from, to): (u32, u32), wall: i64) -> bool {
    let since = |minute: u32| (wall / 60 - i64::from(minute)).rem_euclid(24 * 60);
    since(from) < since(to)
}

/// P7. `bytes`: what `balance` has started in this run, which is shorter than a day.
pub fn allowance(ground: &Ground<'_>, mv: &Move, bytes: u64) -> Result<(), Violation> {
    let settings = &record_of(ground.state).settings;
    // The commit may come in the minute after the decision.
    let is_open = |it| is_in_window(it, ground.wall) || is_in_window(it, ground.wall - 60);
    require(settings.window.is_none_or(is_open), Invariant::P7, mv, "starts outside the window")?;
    require(
        settings.balance_gib == 0 || bytes <= settings.balance_gib * GIB,
        Invariant::P7,
        mv,
        "exceeds the daily budget",
    )
}

/// P5: the copies into the target and its disk, and the fuse.
pub fn budgets(
    state: &State,
    mv: &Move,
    is_stalled: impl Fn(&Move) -> bool,
    has_copied: impl Fn(&Move) -> bool,
) -> Result<(), Violation> {
    let record = record_of(state);
    let is_filled = |it: &Move| {
        has_copied(it)
            || (it.task == Task::Relay
                && matches!(it.phase, Phase::Electing | Phase::Leaving | Phase::Deleting))
    };
    let shares = |it: &&Move| {
        let is_ahead = it.duty.is_some() && it.to_given && it.number <= mv.number;
        is_ahead && it.to.addr == mv.to.addr && (it.number == mv.number || !is_filled(it))
    };
    let limit = if mv.duty == Some(Duty::Heal) { record.settings.node_copies } else { 1 };
    let fit = |to_node: &[&Move]| {
        let to_disk =
            to_node.iter().filter(|it| !it.to_disk.is_empty() && it.to_disk == mv.to_disk);
        to_node.len() <= limit as usize && to_disk.count() <= record.settings.disk_copies as usize
    };
    let mut to_node: Vec<&Move> = state.moves.values().map(|it| &**it).filter(shares).collect();
    let judged = require(fit(&to_node), Invariant::P5, mv, "exceeds the copies of its target");
    to_node.retain(|it| it.number == mv.number || !is_stalled(it));
    Exemption::StalledCopy.excuses(judged, fit(&to_node))?;
    let nodes = if mv.kind == PartitionKind::Data {
        state.data_nodes.len()
    } else {
        state.meta_nodes.len()
    };
    let given_up = distinct(
        record
            .given_up
            .keys()
            .filter(|addr| state.peer(mv.kind, addr).is_some())
            .map(|it| machine(it)),
    );
    require(given_up <= (nodes / 10).max(1), Invariant::P5, mv, "exceeds the fuse")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::ground::tests::{Stage, addr, move_to};
    use cfs_master::model::{Autopilot, AutopilotSettings};

    #[test]
    fn force_a_removal_first_and_a_start_under_advise_are_seen() {
        let (stage, mv) = (Stage::new(), Move { duty: Some(Duty::Balance), ..move_to(6) });
        let broken = |mv: &Move, is_new| {
            check(&stage.ground(), &stage.state, mv, is_new).err().map(|it| it.invariant)
        };
        assert_eq!((broken(&mv, false), broken(&mv, true)), (None, Some(Invariant::P1)));
        assert_eq!(broken(&Move { raft_force: true, ..mv.clone() }, false), Some(Invariant::P2));
        assert_eq!(
            broken(&Move { task: Task::Replace, phase: Phase::Leaving, ..mv }, false),
            Some(Invariant::P4)
        );
    }

    #[test]
    fn only_heal_fills_a_disk_beyond_four_fifths() {
        let stage = Stage::new();
        stage.fleet.resize(&addr(6), Some(200 * GIB));
        stage.fleet.occupy(&addr(6), [85 * GIB, 0]);
        let passes = |duty| {
            limits(
                &stage.ground(),
                &Move { duty: Some(duty), to_disk: "/disk1".into(), ..move_to(6) },
            )
            .is_ok()
        };
        assert!(passes(Duty::Heal) && !passes(Duty::Space));
    }

    #[test]
    fn a_move_outside_the_window_or_budget_is_seen() {
        let passes = |window, bytes| {
            let (mut stage, settings) = (
                Stage::new(),
                AutopilotSettings { window: Some(window), balance_gib: 1, ..Default::default() },
            );
            stage.change(|txn| txn.put(Autopilot { settings, ..Default::default() }));
            allowance(&stage.ground(), &move_to(6), bytes).is_ok()
        };
        assert!(passes((1_400, 60), GIB) && !passes((60, 1_400), GIB) && !passes((0, 60), GIB + 1));
    }
}
