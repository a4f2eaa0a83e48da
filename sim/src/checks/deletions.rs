//! T3: no stale or repeated task ever deletes a live replica, and none the last one that has all
//! that was written. No node sets one aside at its start because a master's answer lacked it. A
//! replica is live while the newest state that a master acted on has its node among the partition's
//! hosts, and the deletion of its volume is not final.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::{Deletion, Kind};
use cfs_master::ids::{PartitionId, VolumeId};
use cfs_master::model::{Volume, VolumeStatus};
use cfs_master::state::State;

/// As v3.5.3 stores it: a deletion that can still be cancelled also forbids the volume.
pub fn is_finally_deleted(volume: &Volume) -> bool {
    volume.status == VolumeStatus::MARK_DELETE && !volume.forbidden
}

/// Judges a deletion that is about to happen.
pub fn check(state: &State, deletion: &Deletion<'_>) -> Result<(), Violation> {
    super::ran("deletions");
    let Deletion { kind, partition, addr, is_member, is_last, told } = *deletion;
    let id = PartitionId(partition);
    let place = match kind {
        // A node gives up discarded replicas when it starts, and /admin/setDpDiscard says so.
        Kind::Data => state
            .data_partitions
            .get(&id)
            .filter(|dp| told || !dp.is_discard)
            .map(|dp| (dp.vol_id, dp.has_host(addr))),
        Kind::Meta => state.meta_partitions.get(&id).map(|mp| (mp.vol_id, mp.has_host(addr))),
    };
    let how = if told { "is told to delete" } else { "sets aside" };
    let what = match place {
        // One that never took part may be created anew.
        Some((_, true)) if !is_member => return Ok(()),
        Some((volume, true)) if stays(state, volume) => "its replica, as a host,",
        Some((volume, false)) if is_last && stays(state, volume) => "the last complete replica",
        _ => return Ok(()),
    };
    Err(Violation::new(Invariant::T3, format!("{addr} {how} {what} of {kind:?} partition {id}")))
}

/// The volume exists, and its deletion is not final.
pub fn stays(state: &State, volume: VolumeId) -> bool {
    state.volumes.get(&volume).is_some_and(|volume| !is_finally_deleted(volume))
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::{Index, NodeId};
    use cfs_master::model::{MetaPartition, StorageClass, Volume, VolumeStatus};
    use cfs_master::state::Txn;
    use cfs_master::wire::peer::Peer;

    #[test]
    fn deleting_the_replica_of_a_host_is_seen_unless_its_volume_goes() {
        let state = |status| {
            let mut state = State::new();
            let empty = state.clone();
            let mut txn = Txn::new(&empty);
            let volume = Volume {
                status,
                ..Volume::new(VolumeId(8), "v", "o", 1, StorageClass::REPLICA_SSD)
            };
            let peer = Peer { id: NodeId(2), addr: "a:1".into(), ..Peer::default() };
            txn.put(MetaPartition::new(
                PartitionId(1),
                0,
                9,
                &volume,
                vec!["a:1".into()],
                vec![peer],
            ));
            txn.put(volume);
            state.apply(Index(1), &txn.finish("test", 0));
            state
        };
        let stays = state(VolumeStatus::NORMAL);
        let deletes = |state, partition, addr, is_last| {
            let (kind, is_member, told) = (Kind::Meta, true, true);
            check(state, &Deletion { kind, partition, addr, is_member, is_last, told }).is_ok()
        };
        assert!(!deletes(&stays, 1, "a:1", false));
        assert!(deletes(&stays, 1, "b:1", false));
        assert!(!deletes(&stays, 1, "b:1", true));
        assert!(deletes(&stays, 2, "a:1", true));
        assert!(deletes(&state(VolumeStatus::MARK_DELETE), 1, "a:1", true));
    }
}
