//! P1 to P6: what must hold for each move that the autopilot starts.

use super::{copies, Violation};
use crate::nodes::{Fleet, Kind};
use cfs_master::model::{Duty, Move, PartitionKind, Phase, Task};
use cfs_master::plan::autopilot::{record_of, Cause, Kept};
use cfs_master::plan::moves::origin::Origin;
use cfs_master::plan::moves::settling::is_settling;
use cfs_master::state::State;
use std::collections::BTreeSet;

fn require(holds: bool, invariant: &'static str, mv: &Move, what: &str) -> Result<(), Violation> {
    let text = || {
        format!(
            "the move of {:?} partition {} from {:?} to {:?} ({}) {what}",
            mv.kind, mv.partition, mv.from, mv.to.addr, mv.why
        )
    };
    holds.then_some(()).ok_or_else(|| Violation::new(invariant, text()))
}

/// Judges a move that has changed between two states. `is_new`: it has started.
pub fn check(
    fleet: &Fleet,
    states @ [_, state]: [&State; 2],
    mv: &Move,
    is_new: bool,
) -> Result<(), Violation> {
    let Some(duty) = mv.duty else { return Ok(()) };
    super::ran("autopilot");
    let is_pair = state.data_partitions.get(&mv.partition).is_some_and(|it| it.replica_num == 2);
    let may_force = mv.kind == PartitionKind::Data
        && duty == Duty::Heal
        && is_pair
        && (!is_new || states.iter().any(|it| Kept::of(&record_of(it)).heals_pairs));
    require(!mv.raft_force || may_force, "P2", mv, "forces its raft group")?;
    let removes_first = mv.task == Task::Replace && mv.phase != Phase::Waiting;
    require(duty == Duty::Heal || !removes_first, "P4", mv, "removes the old replica first")?;
    if !is_new {
        return Ok(());
    }
    crate::tally::count(format!("autopilot/{}", duty.text()));
    let records = states.map(record_of);
    require(
        records.iter().any(|it| it.allows(duty)),
        "P1",
        mv,
        "starts although its duty is not on",
    )?;
    let is_approved =
        records.iter().any(|it| it.outages.get(&mv.from).is_some_and(|it| it.is_approved));
    if Origin::of(mv).cause == Some(Cause::NodeLost) && !is_approved {
        let (away, wait) = (fleet.longest_silence(&mv.from), records[0].settings.wait_secs);
        require(away >= wait, "P3", mv, &format!("starts after {away} s instead of {wait} s"))?;
    }
    if records[0].settings == records[1].settings {
        let has_leader = |it: &Move| {
            let kind = if it.kind == PartitionKind::Data { Kind::Data } else { Kind::Meta };
            fleet.leader_of(kind, it.partition.0).is_some()
        };
        budgets(state, mv, has_leader)?;
    }
    match duty != Duty::Heal && states[0].volumes.get(&mv.volume) == state.volumes.get(&mv.volume) {
        true => keeps_zones(fleet, states[0], mv),
        false => Ok(()),
    }
}

/// P5: the copies into the target and its disk, and the fuse.
pub fn budgets(
    state: &State,
    mv: &Move,
    has_leader: impl Fn(&Move) -> bool,
) -> Result<(), Violation> {
    let record = record_of(state);
    // A move copies nothing while its partition has no leader, or half of the hosts are down.
    let is_stalled = |it: &Move| {
        let hosts = match it.kind {
            PartitionKind::Data => state.data_partitions.get(&it.partition).map(|it| &it.hosts),
            PartitionKind::Meta => state.meta_partitions.get(&it.partition).map(|it| &it.hosts),
        };
        !has_leader(it)
            || hosts.is_some_and(|all| {
                all.iter().filter(|host| record.outages.contains_key(*host)).count() * 2
                    >= all.len()
            })
    };
    let shares = |it: &&Move| {
        let is_ahead = it.duty.is_some() && it.to_given && it.number <= mv.number;
        is_ahead
            && it.to.addr == mv.to.addr
            && (it.number == mv.number || !(is_stalled(it) || is_settling(it)))
    };
    let to_node: Vec<&Move> = state.moves.values().map(|it| &**it).filter(shares).collect();
    let to_disk =
        to_node.iter().filter(|it| !it.to_disk.is_empty() && it.to_disk == mv.to_disk).count();
    let limit = if mv.duty == Some(Duty::Heal) { record.settings.node_copies } else { 1 };
    require(
        to_node.len() <= limit as usize && to_disk <= record.settings.disk_copies as usize,
        "P5",
        mv,
        "exceeds the copies of its target",
    )?;
    let nodes = if mv.kind == PartitionKind::Data {
        state.data_nodes.len()
    } else {
        state.meta_nodes.len()
    };
    let given_up =
        record.given_up.keys().filter(|addr| state.peer(mv.kind, addr).is_some()).count();
    require(given_up <= (nodes / 10).max(1), "P5", mv, "exceeds the fuse")
}

/// P6, by where the nodes really are.
fn keeps_zones(fleet: &Fleet, before: &State, mv: &Move) -> Result<(), Violation> {
    let Some(volume) = before.volumes.get(&mv.volume).filter(|_| !mv.to.addr.is_empty()) else {
        return Ok(());
    };
    let hosts = copies::counted(before, (mv.kind, mv.partition));
    let is_named = |zone: &String| {
        volume.zone_name.is_empty() || volume.zone_name.split(',').any(|it| it == zone)
    };
    let named = |hosts: &mut dyn Iterator<Item = &String>| -> Vec<String> {
        hosts.map(|it| fleet.zone_of(it)).filter(is_named).collect()
    };
    let (old, new) = (
        named(&mut hosts.iter()),
        named(&mut hosts.iter().filter(|it| **it != mv.from).chain([&mv.to.addr])),
    );
    let span = |zones: &[String]| zones.iter().collect::<BTreeSet<_>>().len();
    require(
        new.len() >= old.len() && (!volume.cross_zone || span(&new) >= span(&old)),
        "P6",
        mv,
        "breaks the volume's zones",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nodes::{FleetOptions, Shape};

    #[test]
    fn force_a_removal_first_and_a_start_under_advise_are_seen() {
        let fleet = Fleet::new(
            Vec::new(),
            &Shape { data: 3, meta: 0, zones: 1, hdd: 0, net: 7 },
            FleetOptions::default(),
        );
        let (state, mv) = (State::new(), Move { duty: Some(Duty::Balance), ..Move::default() });
        let broken = |mv: &Move, is_new| {
            check(&fleet, [&state, &state], mv, is_new).err().map(|it| it.invariant)
        };
        assert_eq!((broken(&mv, false), broken(&mv, true)), (None, Some("P1")));
        assert_eq!(broken(&Move { raft_force: true, ..mv.clone() }, false), Some("P2"));
        assert_eq!(
            broken(&Move { task: Task::Replace, phase: Phase::Leaving, ..mv }, false),
            Some("P4")
        );
    }
}
