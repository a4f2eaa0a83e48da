//! Questions that the records alone answer, and that decisions of all kinds ask.

use crate::cluster::partition::Partition;
use crate::ids::VolumeId;
use crate::limits;
use crate::model::{
    Autopilot, Ending, MetaPartition, Move, PartitionKind, PastMove, Phase, Volume,
};
use crate::state::State;
use std::sync::Arc;

/// The volume's deletion is final, so its partitions may be deleted: it is marked, and its record
/// has no delay left. From then on neither a clock nor an undelete can bring it back.
pub fn may_be_removed(volume: &Volume) -> bool {
    volume.is_deleted() && !volume.waits_for_deletion()
}

/// The last meta partition of a volume: the newest one, whose inode range ends at [`INODE_MAX`].
pub fn last_of_volume(state: &State, volume: VolumeId) -> Option<&Arc<MetaPartition>> {
    state.meta_partitions_of_volume(volume).max_by_key(|partition| partition.partition_id)
}

/// These masters have never created a partition. The cluster is new, or their store was emptied.
pub fn is_blank(state: &State) -> bool {
    state.counter(crate::model::Counter::DataPartition) == 0
        && state.data_partitions.is_empty()
        && state.meta_partitions.is_empty()
}

/// The records come from a backup, or did so once.
pub fn was_restored(state: &State) -> bool {
    state.restored.is_some() || state.survey.is_some()
}

/// The node is known to hold nothing but what the records say.
pub fn is_surveyed(state: &State, addr: &str) -> bool {
    state.restored.is_none() && state.survey.as_ref().is_none_or(|it| it.surveyed.contains(addr))
}

/// The record, or its defaults.
pub fn record_of(state: &State) -> Arc<Autopilot> {
    state.autopilot.clone().unwrap_or_default()
}

/// The move cannot progress now, so it holds no slot.
pub fn is_stalled(state: &State, mv: &Move) -> bool {
    let dp = state.data_partitions.get(&mv.partition).filter(|_| mv.kind == PartitionKind::Data);
    let Some(dp) = dp else { return false };
    let is_down =
        |host: &str| state.autopilot.as_ref().is_some_and(|it| it.outages.contains_key(host));
    mv.is_paused
        || match mv.phase {
            _ if mv.raft_force => mv.phase == Phase::Waiting && mv.failures > 0,
            Phase::Waiting => {
                mv.failures > 0 || dp.hosts.iter().any(|host| *host != mv.from && is_down(host))
            }
            _ => !dp.members().quorum(|host| !is_down(host)).holds(),
        }
}

/// The number that ties partitions to one drain of a disk: its start in Unix seconds. The records
/// call it `DecommissionTerm`; it is not a raft term.
pub fn generation(wall_secs: i64) -> u64 {
    wall_secs.max(0).unsigned_abs()
}

/// The moves off a node that have failed or were cancelled since a drain began.
pub(crate) fn stopped_moves<'a>(
    state: &'a State,
    (kind, addr): (PartitionKind, &'a str),
    began: u64,
) -> impl Iterator<Item = &'a Arc<PastMove>> {
    state.past_moves.values().filter(move |it| {
        it.kind == kind
            && it.last.from == addr
            && it.ending != Ending::Done
            && generation(it.ended) >= began
    })
}

/// A full history may have lost a move that an operator has cancelled since.
pub(crate) fn has_gaps(state: &State, began: u64) -> bool {
    state.past_moves.len() >= limits::moves_remembered()
        && state.past_moves.values().all(|it| generation(it.ended) >= began)
}
