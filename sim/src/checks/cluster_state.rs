//! G1 to G4 of every state that is looked at: the predicates of `src/state/invariants.rs`, and what
//! is stricter here by the workload: ranges leave no gap, unless empty partitions are cleaned, and a
//! partition that is not being moved has all its replicas, unless a client asked for one less.

use super::Violation;
use crate::checks::Invariant;
use cfs_master::ids::VolumeId;
use cfs_master::model::{Ending, PartitionKey, PartitionKind, PastMove, Phase, Task};
use cfs_master::state::State;
use cfs_master::state::invariants;
use std::collections::{BTreeMap, BTreeSet};

/// The only volume whose empty meta partitions are cleaned. O13 judges its gaps.
pub const CLEANED_VOLUME: &str = "emptied";

/// The invariants checked for a simulated cluster. The indexes of G6 are recounted less often.
const HERE: [invariants::Invariant; 6] = [
    invariants::counters_cover_ids,
    invariants::references_hold,
    invariants::hosts_are_distinct,
    |state| invariants::meta_ranges_have_gaps_only_in(state, |it| it.name == CLEANED_VOLUME),
    invariants::users_equal_recount,
    invariants::keys_belong_to_users,
];

/// How many replicas each partition may lack: masters do not remember their moves for ever.
#[derive(Default)]
pub struct TakenOff {
    allowed: BTreeMap<PartitionKey, usize>,
    /// The numbers of the moves that are counted.
    counted: BTreeSet<u64>,
}

impl TakenOff {
    /// A client may have a replica removed. The move of a dead one takes it off first, and ends without
    /// a new one if the partition is discarded meanwhile, or the operator aborts the move by force.
    fn follow(&mut self, state: &State) {
        let takes_off = |past: &PastMove| {
            past.last.task == Task::Remove
                || (past.last.task == Task::Replace && past.last.error.starts_with("aborted by"))
                || (past.last.phase, past.ending) == (Phase::Waiting, Ending::Done)
        };
        for past in state.past_moves.values().filter(|past| takes_off(past)) {
            if self.counted.insert(past.number) {
                *self.allowed.entry((past.kind, past.partition)).or_default() += 1;
            }
        }
    }

    /// Judges a partition at rest. What it has got back since, it must keep.
    fn lacks_more(&mut self, key: PartitionKey, lacking: usize) -> bool {
        let Some(allowed) = self.allowed.get_mut(&key) else { return lacking > 0 };
        lacking > std::mem::replace(allowed, lacking)
    }
}

pub fn check(state: &State, taken_off: &mut TakenOff) -> Result<(), Violation> {
    super::ran("cluster_state");
    for invariant in HERE {
        invariant(state)
            .map_err(|violation| Violation::new(violation.invariant.into(), violation.what))?;
    }
    let (data, meta) = (state.data_partitions.values(), state.meta_partitions.values());
    let data = data.map(|dp| {
        (
            PartitionKind::Data,
            dp.partition_id,
            dp.vol_id,
            dp.hosts.len(),
            usize::from(dp.replica_num),
        )
    });
    let meta = meta.map(|mp| {
        (
            PartitionKind::Meta,
            mp.partition_id,
            mp.vol_id,
            mp.hosts.len(),
            usize::from(mp.replica_num),
        )
    });
    let is_wanted =
        |volume: &VolumeId| state.volumes.get(volume).is_some_and(|volume| !volume.is_deleted());
    taken_off.follow(state);
    let lacks = |(kind, id, volume, hosts, replicas): &(PartitionKind, _, _, usize, usize)| {
        if state.moves.contains_key(&(*kind, *id)) || !is_wanted(volume) {
            return false;
        }
        taken_off.lacks_more((*kind, *id), replicas.saturating_sub(*hosts))
    };
    match data.chain(meta).find(lacks) {
        Some((kind, id, _, hosts, replicas)) => Err(Violation::new(
            Invariant::G3,
            format!(
                "{kind:?} partition {id} of {replicas} replicas has {hosts} and is not being moved"
            ),
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::{Index, NodeId, NodeSetId, PartitionId};
    use cfs_master::model::{
        Counter, Key, MetaNode, MetaPartition, Move, NodeSet, StorageClass, Volume,
    };
    use cfs_master::state::Txn;
    use cfs_master::wire::peer::Peer;

    fn change(state: &mut State, build: impl FnOnce(&mut Txn)) {
        let base = state.clone();
        let mut txn = Txn::new(&base);
        build(&mut txn);
        state.apply(Index(base.applied.0 + 1), &txn.finish("test", 0));
    }

    fn broken(state: &State) -> Option<Invariant> {
        check(state, &mut TakenOff::default()).err().map(|violation| violation.invariant)
    }

    #[test]
    fn a_state_that_breaks_a_predicate_is_seen() {
        let with_counter = |counter| {
            let mut state = State::new();
            change(&mut state, |txn| {
                txn.put(NodeSet::new(NodeSetId(3), 18, "z"));
                txn.raise(Counter::Common, counter);
            });
            state
        };
        assert_eq!(broken(&with_counter(3)), None);
        assert_eq!(broken(&with_counter(2)), Some(Invariant::G1));
    }

    #[test]
    fn only_a_partition_that_is_being_moved_may_lack_a_replica() {
        let mut state = State::new();
        change(&mut state, |txn| {
            let volume = Volume::new(VolumeId(8), "v", "o", 1, StorageClass::REPLICA_SSD);
            txn.put(NodeSet::new(NodeSetId(1), 18, "z"));
            for id in [2, 3] {
                txn.put(MetaNode::new(NodeId(id), format!("n{id}"), "z", NodeSetId(1)));
            }
            let (hosts, peers) = [2, 3]
                .map(|id| {
                    (
                        format!("n{id}"),
                        Peer { id: NodeId(id), addr: format!("n{id}"), ..Peer::default() },
                    )
                })
                .into_iter()
                .unzip();
            txn.put(MetaPartition::new(
                PartitionId(1),
                0,
                cfs_master::limits::INODE_MAX,
                &volume,
                hosts,
                peers,
            ));
            txn.put(volume);
            txn.raise(Counter::Common, 8);
            txn.raise(Counter::MetaPartition, 1);
        });
        assert_eq!(broken(&state), Some(Invariant::G3));
        change(&mut state, |txn| {
            txn.put(Move {
                kind: PartitionKind::Meta,
                partition: PartitionId(1),
                ..Move::default()
            })
        });
        assert_eq!(broken(&state), None);
        let asked = |task| PastMove {
            number: 1,
            kind: PartitionKind::Meta,
            partition: PartitionId(1),
            last: Move { task, phase: Phase::Deleting, ..Move::default() },
            ..PastMove::default()
        };
        change(&mut state, |txn| {
            txn.delete::<Move>(&Key::Move(PartitionKind::Meta, PartitionId(1)).to_string());
            txn.put(asked(Task::Replace));
        });
        assert_eq!(broken(&state), Some(Invariant::G3));
        change(&mut state, |txn| txn.put(asked(Task::Remove)));
        assert_eq!(broken(&state), None, "people asked for one less");
    }
}
