//! The data partition record `#dp#<volume>#<id>`.

mod unmoved;

use super::codes::{
    DecommissionStatus, DecommissionType, MediaType, PartitionStatus, RestoreReplica,
};
use super::hosts::Joined;
use super::volume::Volume;
use crate::go::json;
use crate::ids::{NodeSetId, PartitionId, VolumeId};
use crate::interned::InternedList;
use crate::key::Key;
use crate::record::{JsonRecord, record};
use crate::thin::Thin;
use crate::wire::peer::Peer;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

record! {
    /// A data partition: extents of a volume on a few data nodes.
    pub struct DataPartition {
        partition_id: PartitionId = "PartitionID";
        replica_num: u8 = "ReplicaNum";
        /// Addresses; the first is the preferred leader.
        hosts: InternedList<String> = "Hosts" as Joined;
        /// In order of selection, not that of `hosts`.
        peers: InternedList<Peer> = "Peers";
        /// As of the last write. The current status follows from the nodes' reports.
        status: PartitionStatus = "Status";
        vol_id: VolumeId = "VolID";
        vol_name: Thin<String> = "VolName";
        offline_peer_id: u64 = "OfflinePeerID";
        replicas: InternedList<ReplicaDisk> = "Replicas";
        is_recover: bool = "IsRecover";
        partition_type: i64 = "PartitionType";
        rd_only: bool = "RdOnly";
        is_discard: bool = "IsDiscard";
        /// Tries by `<addr>_<disk>`.
        decommission_disk_retry_map: Thin<BTreeMap<String, i64>> = "DecommissionDiskRetryMap";
        decommission_status_update_records: Thin<Vec<DecommissionStatusRecord>> = "DecommissionStatusUpdateRecords";
        decommission_retry: i64 = "DecommissionRetry";
        decommission_status: DecommissionStatus = "DecommissionStatus";
        decommission_src_addr: Thin<String> = "DecommissionSrcAddr";
        decommission_dst_addr: Thin<String> = "DecommissionDstAddr";
        decommission_raft_force: bool = "DecommissionRaftForce";
        decommission_src_disk_path: Thin<String> = "DecommissionSrcDiskPath";
        decommission_term: u64 = "DecommissionTerm";
        /// 2, 4, 6 or 8.
        decommission_weight: i64 = "DecommissionWeight";
        /// 0 to 4.
        special_replica_decommission_step: u32 = "SpecialReplicaDecommissionStep";
        decommission_dst_addr_specify: bool = "DecommissionDstAddrSpecify";
        decommission_dst_node_set: NodeSetId = "DecommissionDstNodeSet";
        decommission_need_rollback: bool = "DecommissionNeedRollback";
        /// Unix seconds; [`NEVER`] when not set.
        recover_start_time: i64 = "RecoverStartTime";
        /// Unix seconds; [`NEVER`] when not set.
        recover_update_time: i64 = "RecoverUpdateTime";
        /// Seconds.
        recover_last_consume_time: f64 = "RecoverLastConsumeTime";
        /// Unix seconds; [`NEVER`] when not set.
        decommission_retry_time: i64 = "DecommissionRetryTime";
        forbidden: bool = "Forbidden";
        decommission_error_message: Thin<String> = "DecommissionErrorMessage";
        decommission_need_rollback_times: u32 = "DecommissionNeedRollbackTimes";
        decommission_type: DecommissionType = "DecommissionType";
        restore_replica: RestoreReplica = "RestoreReplica";
        media_type: MediaType = "MediaType";
        stale: Option<Box<Stale>> = "stale", unless Option::is_none;
    }
}

record! {
    /// Ours: a replica takes no part in raft.
    pub struct Stale {
        /// Those that have also missed overwrites. Clients are not told of them.
        hosts: Vec<String> = "hosts";
        /// The fence stops the appends that would bypass them, not the repairing flag.
        is_fenced: bool = "is-fenced";
        /// The log of one of them may have forked, so catching up does not prove it.
        may_be_forked: bool = "may-be-forked", unless std::ops::Not::not;
    }
}

record! {
    /// Where a replica lies on its node.
    pub struct ReplicaDisk {
        addr: String = "Addr";
        disk_path: String = "DiskPath";
    }
}

record! {
    /// A step of a decommission that was recorded.
    pub struct DecommissionStatusRecord {
        condition: String = "Condition";
        status: String = "Status";
        /// Local time, `2006-01-02 15:04:05`.
        time: String = "Time";
        err_message: String = "ErrMessage";
    }
}

/// Unix seconds of Go's zero time.
pub const NEVER: i64 = -62_135_596_800;

impl JsonRecord for DataPartition {
    fn place(&self) -> Key {
        Key::DataPartition(self.vol_id, self.partition_id)
    }

    fn read(text: &str) -> Result<Self, json::Error> {
        unmoved::read(text).map_or_else(|| json::from_str(text), Ok)
    }
}

fn never_moved(mut partition: DataPartition) -> DataPartition {
    partition.recover_start_time = NEVER;
    partition.recover_update_time = NEVER;
    partition.decommission_retry_time = NEVER;
    partition
}

impl DataPartition {
    pub fn stale_hosts(&self) -> &[String] {
        self.stale.as_ref().map_or(&[], |it| &it.hosts)
    }

    pub fn may_hide_fork(&self) -> bool {
        self.stale.as_ref().is_some_and(|it| it.may_be_forked && !it.hosts.is_empty())
    }

    /// Counts its hosts as regular replicas, as far as its volume wants them.
    pub fn raise_replica_num(&mut self, wanted: u8) {
        let hosts = u8::try_from(self.hosts.len()).unwrap_or(u8::MAX);
        self.replica_num = self.replica_num.max(hosts.min(wanted));
    }

    /// A partition that its nodes have just created, without replicas yet.
    pub fn new(
        partition_id: PartitionId,
        volume: &Volume,
        hosts: Vec<String>,
        peers: Vec<Peer>,
        media_type: MediaType,
    ) -> Self {
        never_moved(Self {
            partition_id,
            replica_num: volume.dp_replica_num,
            hosts: hosts.into(),
            peers: peers.into(),
            status: PartitionStatus::READ_WRITE,
            vol_id: volume.id,
            vol_name: volume.name.as_str().into(),
            media_type,
            ..Self::default()
        })
    }

    /// A replica lies on this node.
    pub fn has_host(&self, addr: &str) -> bool {
        self.hosts.iter().any(|host| host == addr)
    }

    /// The disk of the replica on this node, where it is known.
    pub fn disk_on(&self, addr: &str) -> Option<&str> {
        self.replicas
            .iter()
            .find(|replica| replica.addr == addr)
            .map(|replica| replica.disk_path.as_str())
    }

    /// Clears the state of a decommission, but as v3.5.3 neither restore flag nor tries by disk.
    pub fn reset_decommission(&mut self) {
        *self = Self {
            decommission_status_update_records: Thin::default(),
            decommission_retry: 0,
            decommission_status: DecommissionStatus::INITIAL,
            decommission_src_addr: Thin::default(),
            decommission_dst_addr: Thin::default(),
            decommission_raft_force: false,
            decommission_src_disk_path: Thin::default(),
            decommission_term: 0,
            decommission_weight: 0,
            special_replica_decommission_step: 0,
            decommission_dst_addr_specify: false,
            decommission_dst_node_set: NodeSetId(0),
            decommission_need_rollback: false,
            is_recover: false,
            recover_start_time: NEVER,
            recover_update_time: NEVER,
            decommission_retry_time: NEVER,
            decommission_error_message: Thin::default(),
            decommission_need_rollback_times: 0,
            decommission_type: DecommissionType::INITIAL,
            ..std::mem::take(self)
        };
    }

    /// With one or two replicas, a move adds the new one before it removes the old one.
    pub fn has_special_replica_num(&self) -> bool {
        self.replica_num == 1 || self.replica_num == 2
    }
}

impl Hash for ReplicaDisk {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.addr, &self.disk_path).hash(state);
    }
}

impl ReplicaDisk {
    /// A replica on a disk.
    pub fn new(addr: impl Into<String>, disk_path: impl Into<String>) -> Self {
        Self { addr: addr.into(), disk_path: disk_path.into(), ..Self::default() }
    }
}
