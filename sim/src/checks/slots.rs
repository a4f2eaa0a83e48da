//! Which moves take a copy slot, for G13, P5 and P6. The planner's rules for that are what is being
//! judged, so this goes by the fake nodes and the stored records.

use super::copies::is_declared_verified;
use crate::nodes::Fleet;
use cfs_master::internal::plan::moves::attempts::Paused;
use cfs_master::model::{Move, PartitionKind, Phase};
use cfs_master::state::State;

/// The record says that the copy is over.
pub fn is_past_copy(mv: &Move) -> bool {
    mv.kind == PartitionKind::Data && (mv.phase == Phase::Verifying || is_declared_verified(mv))
}

/// The target's node confirms that.
pub fn has_copied(fleet: &Fleet, mv: &Move) -> bool {
    is_past_copy(mv) && !fleet.lacks_extents(&mv.to.addr, mv.partition.0)
}

pub fn is_paused(mv: &Move) -> bool {
    mv.extra.part::<Paused>().0
}

/// Half of the partition's hosts are recorded as unreachable.
pub fn lacks_quorum(state: &State, mv: &Move) -> bool {
    let hosts = match mv.kind {
        PartitionKind::Data => state.data_partitions.get(&mv.partition).map(|it| &it.hosts),
        PartitionKind::Meta => state.meta_partitions.get(&mv.partition).map(|it| &it.hosts),
    };
    hosts.zip(state.autopilot.as_ref()).is_some_and(|(hosts, record)| {
        hosts.iter().filter(|host| record.outages.contains_key(*host)).count() * 2 >= hosts.len()
    })
}
