//! Who may move a data partition: `recover`, then `heal`, then operators, then the other duties.
//!
//! A partition has one move at a time. A queued one makes way for a more urgent request. It is kept in
//! the record of the move that has displaced it, and is queued again when that ends.

use super::fields;
use super::movable::left_at;
use crate::cluster::Cluster;
use crate::cluster::partition::life;
use crate::cluster::replica_life::Life;
use crate::ids::PartitionId;
use crate::model::{
    Actor, DataPartition, DecommissionDisk, DecommissionStatus, DecommissionType, Displaced, Duty,
    Move, PartitionKind, Phase, RestoreReplica, Task,
};
use crate::mutants::mutant;
use crate::state::State;
use crate::waits::Reason;

/// The most urgent one is the highest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    Duty,
    Operator,
    Heal,
    Recover,
}

impl Rank {
    pub fn of(actor: &Actor, duty: Option<Duty>) -> Self {
        match (actor, duty) {
            (Actor::Recover, _) => Self::Recover,
            (Actor::ScrubRepair, _) | (_, Some(Duty::Heal)) => Self::Heal,
            (_, Some(_)) => Self::Duty,
            (_, None) => Self::Operator,
        }
    }

    pub fn of_duty(duty: Duty) -> Self {
        Self::of(&Actor::Autopilot(duty), Some(duty))
    }

    pub fn of_move(mv: &Move) -> Self {
        Self::of(&mv.actor, mv.duty)
    }

    /// Draining a dead replica is healing. A queued move of a live one could not begin before it.
    pub fn of_drain(cluster: &Cluster<'_>, drain: &DecommissionDisk, id: PartitionId) -> Self {
        let (state, from) = (cluster.state, &drain.src_addr);
        let queued =
            state.data_partitions.get(&id).zip(state.moves.get(&(PartitionKind::Data, id)));
        let heals = queued.is_some_and(|(dp, mv)| {
            life(cluster, &**dp, from) == Life::Dead
                && life(cluster, &**dp, &mv.from) == Life::Live
                && !Displaced::chain(mv).any(|it| it.mv.from == *from)
        });
        if heals { Self::Heal } else { Self::Operator }
    }
}

/// The master has chosen the replica that this move removes.
pub fn is_automatic(mv: &Move) -> bool {
    mv.duty.is_some() || mv.actor == Actor::ScrubRepair || mv.origin.kind == DecommissionType::AUTO
}

/// Whether the move makes way for a request of this rank that replaces the replica on `replaced`, if any.
/// One that can do the same work keeps its place.
pub fn yields(state: &State, mv: &Move, rank: Rank, replaced: &str) -> bool {
    let dp = state.data_partitions.get(&mv.partition).filter(|_| mv.kind == PartitionKind::Data);
    let Some(dp) = dp.filter(|_| mv.phase == Phase::Waiting && rank > Rank::of_move(mv)) else {
        return false;
    };
    let is_beside = dp.has_host(&mv.from) && mv.from != replaced;
    (is_beside || mv.failures > 0 || mv.is_paused || Rank::of_move(mv) == Rank::Duty)
        && !mutant!("a queued move holds up healing")
}

/// Takes the move's marks off its partition.
pub fn displace(dp: &mut DataPartition, mv: &Move) -> Displaced {
    let displaced = Displaced {
        mv: mv.clone(),
        disk: dp.decommission_src_disk_path.to_string(),
        term: dp.decommission_term,
    };
    fields::clear(dp);
    displaced
}

/// All that will be queued again, each with the move that it waits for.
pub fn all_displaced(state: &State) -> impl Iterator<Item = (&Move, Displaced)> {
    state.moves.values().flat_map(|mv| Displaced::chain(mv).map(move |it| (&**mv, it)))
}

/// Its old replica has left, or a Go master may have removed it. Only the move itself can make up for that.
pub fn outlasts_cancellation(displaced: &Displaced, dp: &DataPartition) -> bool {
    displaced.mv.task.is_decommission()
        && (!dp.has_host(&displaced.mv.from) || displaced.mv.actor == Actor::GoMaster)
}

/// Marks the partition again, and returns the move. Its attempts and waits are reset.
pub fn requeue(
    displaced: Displaced,
    state: &State,
    dp: &mut DataPartition,
    wall_secs: i64,
) -> Move {
    let drain = state.decommission_disks_of(&displaced.mv.from).find(|it| displaced.is_of(it));
    let is_paused = displaced.mv.is_paused
        || drain.is_some_and(|it| it.decommission_status == DecommissionStatus::PAUSE);
    let mv = Move {
        failures: 0,
        error: String::new(),
        lack: None,
        asked: wall_secs,
        since: wall_secs,
        ..displaced.mv
    };
    let mut mv = mv.with_pause(is_paused && mv.task.is_decommission() && !mv.cancelled);
    // Another move has filled its old node meanwhile. The operator has not given up that replica.
    if left_at(&mv).is_some() && dp.has_host(&mv.from) {
        mv.raft_force = false;
        mv.is_forced = false;
    }
    dp.restore_replica = RestoreReplica::FORBIDDEN;
    if mv.task != Task::Add {
        fields::queued(dp, &mv, displaced.term);
    }
    mv
}

/// What a displaced move waits for.
pub fn waits_behind(first: &Move) -> Reason {
    Reason::Displaced { by: first.number, actor: first.actor.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::StepTaken;
    use crate::world::{World, data_addr, data_report};

    #[test]
    fn a_displaced_move_without_its_old_replica_is_queued_again_after_a_cancellation() {
        let mut world = World::one_zone(4);
        let volume = world.volume(1);
        let mut dp = DataPartition::clone(&world.data_partition(&volume, 7));
        let (partition, from) = (dp.partition_id, dp.hosts[0].clone());
        let drain = Move { number: 4, partition, task: Task::Replace, from, ..Move::default() };
        let displaced = displace(&mut dp, &drain.with_pause(true));
        assert!(!outlasts_cancellation(&displaced, &dp));
        dp.hosts.retain(|host| *host != drain.from);
        assert!(outlasts_cancellation(&displaced, &dp));

        let mut first = Move { number: 7, partition, ..Move::default() };
        first.displaced = Some(Box::new(displaced));
        Displaced::mark_cancelled(&mut first, 4);
        let again = requeue(Displaced::behind(&first).unwrap(), &world.state, &mut dp, 0);
        assert_eq!((again.number, again.cancelled, again.is_paused), (4, true, false));
    }

    #[test]
    fn the_force_of_a_displaced_move_does_not_apply_to_a_later_replica_on_its_node() {
        let mut world = World::one_zone(4);
        let volume = world.volume(1);
        for has_left in [false, true] {
            let mut dp = DataPartition::clone(&world.data_partition(&volume, 7));
            let from = dp.hosts[0].clone();
            let left = StepTaken { step: format!("{from} has left"), at: 1, error: String::new() };
            let steps = Vec::from_iter(has_left.then_some(left));
            let mut mv = Move { number: 4, from, steps, raft_force: true, ..Move::default() };
            mv.is_forced = true;
            let again = requeue(displace(&mut dp, &mv), &world.state, &mut dp, 0);
            assert_eq!([again.raft_force, again.is_forced], [!has_left; 2]);
        }
    }

    #[test]
    fn only_the_drain_of_a_dead_replica_ranks_above_the_move_of_a_live_one() {
        let (mut world, _, dp) = World::with_data_partition(4);
        let (partition, [dead, moved, other]) = (dp.partition_id, [0, 1, 2].map(|n| &dp.hosts[n]));
        world.hear_data_partitions(&[&dp]);
        world.pass(3_600);
        for host in [moved, other] {
            world.hear_replicas(host, &[data_report(&dp, host == moved)]);
        }
        let mut rank = |drained: &str, from: &str| {
            let (kind, from) = (PartitionKind::Data, from.to_owned());
            world.put(Move { number: 1, kind, partition, from, ..Move::default() });
            let drain = DecommissionDisk::new(drained, "/disk1");
            Rank::of_drain(&world.view(), &drain, partition)
        };
        assert_eq!(rank(dead, moved), Rank::Heal);
        assert_eq!([rank(other, moved), rank(dead, dead), rank(moved, dead)], [Rank::Operator; 3]);
    }

    #[test]
    fn a_queued_move_yields_to_a_higher_rank_unless_it_does_that_work() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 7).partition_id;
        let [dead, healthy] = [1, 2].map(|n| data_addr(1, n));
        let drain = Move { partition, task: Task::Replace, from: healthy, ..Move::default() };
        let yields = |mv: &Move, rank| yields(&world.state, mv, rank, &dead);
        assert!(yields(&drain, Rank::Heal) && yields(&drain, Rank::Recover));
        assert!(!yields(&drain, Rank::Operator) && !yields(&drain, Rank::Duty));
        assert!(!yields(&Move { phase: Phase::Repairing, ..drain.clone() }, Rank::Recover));
        let same = Move { from: dead.clone(), ..drain.clone() };
        assert!(!yields(&same, Rank::Heal) && yields(&Move { failures: 1, ..same }, Rank::Heal));
        assert!(yields(&Move { duty: Some(Duty::Balance), ..drain.clone() }, Rank::Operator));
        let heal = Move { duty: Some(Duty::Heal), ..drain };
        assert!(!yields(&heal, Rank::Operator) && yields(&heal, Rank::Recover));
    }
}
