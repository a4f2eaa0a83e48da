//! Which moves take a copy slot, for G13, P5 and P6. The planner's rules for that are what is being
//! judged, so this goes by the fake nodes and the stored records.

use super::copies::is_declared_verified;
use super::ground::Ground;
use crate::nodes::Fleet;
use cfs_master::model::{Move, PartitionKind, Phase};

/// The record says that the copy is over.
pub fn is_past_copy(mv: &Move) -> bool {
    mv.kind == PartitionKind::Data && (mv.phase == Phase::Verifying || is_declared_verified(mv))
}

/// The target's node confirms that.
pub fn has_copied(fleet: &Fleet, mv: &Move) -> bool {
    is_past_copy(mv) && !fleet.lacks_extents(&mv.to.addr, mv.partition.0)
}

pub fn is_paused(mv: &Move) -> bool {
    mv.is_paused
}

/// Half of the partition's hosts are recorded as unreachable. A record may lag, but does not count for a
/// node that has long been well.
pub fn lacks_quorum(ground: &Ground<'_>, mv: &Move) -> bool {
    let state = ground.state;
    let hosts = match mv.kind {
        PartitionKind::Data => state.data_partitions.get(&mv.partition).map(|it| &it.hosts),
        PartitionKind::Meta => state.meta_partitions.get(&mv.partition).map(|it| &it.hosts),
    };
    hosts.zip(state.autopilot.as_ref()).is_some_and(|(hosts, record)| {
        let is_down =
            |host: &&String| record.outages.contains_key(*host) && !ground.known.contains(*host);
        hosts.iter().filter(is_down).count() * 2 >= hosts.len()
    })
}

/// A decommission that has begun copies nothing now.
pub fn is_idle(ground: &Ground<'_>, mv: &Move) -> bool {
    is_paused(mv) || (!mv.raft_force && lacks_quorum(ground, mv)) || has_copied(ground.fleet, mv)
}
