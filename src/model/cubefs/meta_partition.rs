//! The meta partition record `#mp#<volume>#<id>`.

use super::codes::{Freeze, PartitionStatus};
use super::hosts::Joined;
use super::volume::Volume;
use crate::ids::{PartitionId, VolumeId};
use crate::interned::InternedList;
use crate::limits::INODE_MAX;
use crate::record::record;
use crate::wire::peer::Peer;

record! {
    /// A meta partition: a range of a volume's inodes on a few meta nodes.
    pub struct MetaPartition at Key::MetaPartition(vol_id, partition_id) {
        partition_id: PartitionId = "PartitionID";
        /// First inode of the range.
        start: u64 = "Start";
        /// Last inode of the range; [`INODE_MAX`] in the volume's last partition.
        end: u64 = "End";
        vol_id: VolumeId = "VolID";
        replica_num: u8 = "ReplicaNum";
        /// As of the last write. The current status follows from the nodes' reports.
        status: PartitionStatus = "Status";
        vol_name: String = "VolName";
        /// Addresses.
        hosts: InternedList<String> = "Hosts" as Joined;
        offline_peer_id: u64 = "OfflinePeerID";
        /// In order of selection, not that of `hosts`.
        peers: InternedList<Peer> = "Peers";
        is_recover: bool = "IsRecover";
        freeze: Freeze = "Freeze";
        /// Unix seconds.
        last_del_replica_time: i64 = "LastDelReplicaTime";
        /// The end that the replicas are told during a split. Clients get it once the replicas have agreed.
        proposed_end: Option<u64> = "proposed-end", unless Option::is_none;
        divergence: Option<Box<Divergence>> = "divergence", unless Option::is_none;
    }
}

record! {
    /// The replicas of a meta partition have different contents.
    pub struct Divergence {
        /// The hosts of the wrong replicas. Empty if nobody knows which are right.
        deviating: Vec<String> = "deviating";
        /// Their counts are equal, so only a scrub can see the difference, or its end.
        has_equal_counts: bool = "has-equal-counts";
        /// For operators.
        text: String = "text";
        /// Unix seconds.
        since: i64 = "since";
    }
}

impl MetaPartition {
    /// A partition that its nodes have just created.
    pub fn new(
        partition_id: PartitionId,
        start: u64,
        end: u64,
        volume: &Volume,
        hosts: Vec<String>,
        peers: Vec<Peer>,
    ) -> Self {
        Self {
            partition_id,
            start,
            end,
            vol_id: volume.id,
            replica_num: volume.replica_num,
            status: PartitionStatus::READ_WRITE,
            vol_name: volume.name.clone(),
            hosts: hosts.into(),
            peers: peers.into(),
            ..Self::default()
        }
    }

    /// The volume's last partition, which takes all further inodes.
    pub fn is_open(&self) -> bool {
        self.end == INODE_MAX
    }

    /// The end of a split that is in progress. Release 1.0.0 leaves the proposal behind when it splits.
    pub fn pending_end(&self) -> Option<u64> {
        self.proposed_end.filter(|_| self.is_open())
    }

    /// The end that its replicas are to have.
    pub fn end_for_replicas(&self) -> u64 {
        self.pending_end().unwrap_or(self.end)
    }

    /// The replica on this node is known to be wrong.
    pub fn deviates(&self, addr: &str) -> bool {
        self.divergence.as_ref().is_some_and(|it| it.deviating.iter().any(|host| host == addr))
    }

    /// The replicas differ, and any of them may be the right one.
    pub fn is_disputed(&self) -> bool {
        self.divergence.as_ref().is_some_and(|it| it.deviating.is_empty())
    }

    /// The replica on this node has left, and its deviation with it. A dispute has to be found again.
    pub fn forget_deviation(&mut self, addr: &str) {
        self.divergence.iter_mut().for_each(|it| it.deviating.retain(|host| host != addr));
        self.divergence.take_if(|it| it.deviating.is_empty());
    }

    /// A replica lies on this node.
    pub fn has_host(&self, addr: &str) -> bool {
        self.hosts.iter().any(|host| host == addr)
    }
}
