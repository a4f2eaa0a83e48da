//! G13: a decommission starts only within the limits of its target's node set, its source and its volume.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::{Move, PartitionKind, Phase};
use cfs_master::plan::schedule::queue::SET_LIMIT_DEFAULT;
use cfs_master::state::State;

/// Judges the state in which `mv` has just got its target. Moves that copy nothing now do not count.
pub fn check(state: &State, mv: &Move, is_idle: impl Fn(&Move) -> bool) -> Result<(), Violation> {
    super::ran("concurrency");
    let copies = |it: &Move| {
        it.kind == PartitionKind::Data
            && it.task.is_decommission()
            && it.phase != Phase::Waiting
            && !it.to.addr.is_empty()
            && (it.number == mv.number || !is_idle(it))
    };
    if !copies(mv) {
        return Ok(());
    }
    let count = |shares: &dyn Fn(&Move) -> bool| {
        state.moves.values().filter(|it| copies(it) && shares(it)).count() as u64
    };
    let set = |it: &Move| state.data_node_by_addr(&it.to.addr).map(|node| node.node_set_id);
    let has_source = |it: &Move| it.repaired_from == mv.repaired_from;
    let source = state.data_node_by_addr(&mv.repaired_from);
    let is_replaced =
        mv.duty.is_some() && state.settings.decommission_limit == SET_LIMIT_DEFAULT as u64;
    let set_limit = if is_replaced { 0 } else { state.settings.decommission_limit };
    let limits = [
        ("node set", count(&|it| set(it) == set(mv)), set_limit),
        (
            "source",
            count(&has_source),
            source.map_or(0, |it| it.decommission_first_host_parallel_limit),
        ),
        (
            "source disk",
            count(&|it| has_source(it) && it.repaired_from_disk == mv.repaired_from_disk),
            state.settings.decommission_first_host_disk_parallel_limit,
        ),
        (
            "volume",
            count(&|it| it.volume == mv.volume),
            (state.data_partition_count_of(mv.volume) as u64 / 2).max(1),
        ),
    ];
    match limits.into_iter().find(|(_, moves, limit)| *limit > 0 && moves > limit) {
        Some((of, moves, limit)) => Err(Violation::new(
            Invariant::G13,
            format!(
                "with Data partition {} its {of} has {moves} moves, above {limit}",
                mv.partition
            ),
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::{Index, PartitionId};
    use cfs_master::model::Task;
    use cfs_master::state::Txn;

    #[test]
    fn a_second_move_of_a_small_volume_is_seen() {
        let mut state = State::new();
        let verdicts = [1, 2].map(|id| {
            let (kind, partition) = (PartitionKind::Data, PartitionId(id));
            let mut mv = Move {
                kind,
                partition,
                task: Task::Relay,
                phase: Phase::Joining,
                ..Move::default()
            };
            mv.to.addr = "a:1".into();
            let base = state.clone();
            let mut txn = Txn::new(&base);
            txn.put(mv.clone());
            state.apply(Index(id), &txn.finish("test", 0));
            check(&state, &mv, |_| false).is_ok()
        });
        assert_eq!(verdicts, [true, false]);
    }
}
