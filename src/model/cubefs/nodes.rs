//! Data nodes and meta nodes, and disks that are decommissioned.

use super::codes::{DecommissionStatus, DecommissionType, MediaType};
use super::topology::zone_or_default;
use crate::go::List;
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::record::record;
use crate::wire::peer::Peer;
use std::collections::{BTreeMap, BTreeSet};

/// The rack of the nodes that have been given none.
pub const DEFAULT_RACK: &str = "default";

record! {
    /// `#dn#<id>#<addr>`.
    pub struct DataNode at Key::DataNode(id, addr) {
        id: NodeId = "ID";
        node_set_id: NodeSetId = "NodeSetID";
        /// `ip:port`.
        addr: String = "Addr";
        /// Raft heartbeat port, decimal; empty on old nodes.
        heartbeat_port: String = "HeartbeatPort";
        /// Raft replica port, decimal; empty on old nodes.
        replica_port: String = "ReplicaPort";
        zone_name: String = "ZoneName";
        rd_only: bool = "RdOnly";
        /// Disks that are disabled because of a decommission, finished or not.
        decommissioned_disks: List<String> = "DecommissionedDisks";
        decommission_success_disks: List<String> = "DecommissionSuccessDisks";
        balanced_disk_usage: u64 = "BalancedDiskUsage";
        balanced_dp_count: u64 = "BalancedDPCount";
        decommission_status: DecommissionStatus = "DecommissionStatus";
        decommission_dst_addr: String = "DecommissionDstAddr";
        decommission_raft_force: bool = "DecommissionRaftForce";
        /// The decommission was requested with `verify=full`.
        verifies_bytes: bool = "verifies-bytes", unless std::ops::Not::not;
        /// Disks that failed, with the partitions whose replicas they may bring back after those were replaced.
        failed_disks: BTreeMap<String, BTreeSet<u64>> = "failed-disks", unless BTreeMap::is_empty;
        /// Data partitions to move; 0 is all.
        decommission_limit: i64 = "DecommissionLimit";
        decommission_weight: i64 = "DecommissionWeight";
        decommission_first_host_parallel_limit: u64 = "DecommissionFirstHostParallelLimit";
        /// The term of the decommission: unix seconds of the mark.
        decommission_time: u64 = "DecommissionTime";
        /// Unix seconds.
        decommission_complete_time: i64 = "DecommissionCompleteTime";
        to_be_offline: bool = "ToBeOffline";
        /// Disks of the decommission under way.
        decommission_disk_list: List<String> = "DecommissionDiskList";
        decommission_dp_total: i64 = "DecommissionDpTotal";
        bad_disks: List<String> = "BadDisks";
        all_disks: List<String> = "AllDisks";
        media_type: MediaType = "MediaType";
        /// Data partitions on this node; 0 means the cluster's limit.
        max_dp_cnt_limit: u64 = "MaxDpCntLimit";
        /// Empty: [`DEFAULT_RACK`].
        rack: String = "Rack", unless String::is_empty;
        /// Ours: the ID that its last registration returned. Stored only in a cluster that was restored.
        running_id: Option<NodeId> = "running-id", unless Option::is_none;
    }
}

impl DataNode {
    /// A node that has just registered.
    pub fn new(
        id: NodeId,
        addr: impl Into<String>,
        zone_name: impl Into<String>,
        node_set_id: NodeSetId,
        media_type: MediaType,
    ) -> Self {
        Self {
            id,
            node_set_id,
            addr: addr.into(),
            zone_name: zone_name.into(),
            media_type,
            all_disks: List::EMPTY,
            ..Self::default()
        }
    }

    /// The zone; empty means `default`.
    pub fn effective_zone_name(&self) -> &str {
        zone_or_default(&self.zone_name)
    }

    /// The node as a member of a partition's raft group.
    pub fn peer(&self) -> Peer {
        Peer {
            id: self.id,
            addr: self.addr.clone(),
            raft_heartbeat: self.heartbeat_port.clone(),
            raft_replica: self.replica_port.clone(),
            ..Peer::default()
        }
    }
}

record! {
    /// `#mn#<id>#<addr>`.
    pub struct MetaNode at Key::MetaNode(id, addr) {
        id: NodeId = "ID";
        node_set_id: NodeSetId = "NodeSetID";
        /// `ip:port`.
        addr: String = "Addr";
        /// Raft heartbeat port, decimal; empty on old nodes.
        heartbeat_port: String = "HeartbeatPort";
        /// Raft replica port, decimal; empty on old nodes.
        replica_port: String = "ReplicaPort";
        zone_name: String = "ZoneName";
        rd_only: bool = "RdOnly";
        /// Its own limit of partitions, 0 for the cluster's. Not in v3.5.3, which forgets it at a
        /// change of leader.
        partition_limit: u64 = "PartitionLimit", unless crate::record::is_unset;
        /// Empty: [`DEFAULT_RACK`].
        rack: String = "Rack", unless String::is_empty;
        /// Ours: the ID that its last registration returned. Stored only in a cluster that was restored.
        running_id: Option<NodeId> = "running-id", unless Option::is_none;
    }
}

impl MetaNode {
    /// A node that has just registered.
    pub fn new(
        id: NodeId,
        addr: impl Into<String>,
        zone_name: impl Into<String>,
        node_set_id: NodeSetId,
    ) -> Self {
        Self { id, node_set_id, addr: addr.into(), zone_name: zone_name.into(), ..Self::default() }
    }

    /// The zone; empty means `default`.
    pub fn effective_zone_name(&self) -> &str {
        zone_or_default(&self.zone_name)
    }

    /// The node as a member of a partition's raft group.
    pub fn peer(&self) -> Peer {
        Peer {
            id: self.id,
            addr: self.addr.clone(),
            raft_heartbeat: self.heartbeat_port.clone(),
            raft_replica: self.replica_port.clone(),
            ..Peer::default()
        }
    }
}

record! {
    /// A data partition that a decommission leaves where it is, and why.
    pub struct IgnoredPartition {
        partition_id: PartitionId = "PartitionID";
        err_msg: String = "ErrMsg";
    }
}

record! {
    /// `#dd#<addr>#<disk>`: the decommission of a disk.
    pub struct DecommissionDisk at Key::DecommissionDisk(src_addr, disk_path) {
        src_addr: String = "SrcAddr";
        dst_addr: String = "DstAddr";
        disk_path: String = "DiskPath";
        decommission_status: DecommissionStatus = "DecommissionStatus";
        decommission_raft_force: bool = "DecommissionRaftForce";
        /// The decommission was requested with `verify=full`.
        verifies_bytes: bool = "verifies-bytes", unless std::ops::Not::not;
        decommission_times: u8 = "DecommissionTimes";
        /// -1: not started.
        decommission_dp_total: i64 = "DecommissionDpTotal";
        decommission_term: u64 = "DecommissionTerm";
        decommission_weight: i64 = "DecommissionWeight";
        decommission_type: DecommissionType = "Type";
        /// Unix seconds.
        decommission_complete_time: i64 = "DecommissionCompleteTime";
        /// Data partitions to move; 0 is all.
        decommission_limit: i64 = "DecommissionLimit";
        ignore_decommission_dps: List<IgnoredPartition> = "IgnoreDecommissionDps";
        residual_decommission_dps: List<IgnoredPartition> = "ResidualDecommissionDps";
        disk_disable: bool = "DiskDisable";
    }
}

impl DecommissionDisk {
    /// A decommission that has not moved anything yet.
    pub fn new(src_addr: impl Into<String>, disk_path: impl Into<String>) -> Self {
        Self {
            src_addr: src_addr.into(),
            disk_path: disk_path.into(),
            decommission_dp_total: -1,
            ignore_decommission_dps: Vec::new().into(),
            residual_decommission_dps: Vec::new().into(),
            ..Self::default()
        }
    }

    /// v3.5.3's name of the disk in its lists, `<addr>_<disk>`.
    pub fn name(&self) -> String {
        format!("{}_{}", self.src_addr, self.disk_path)
    }
}
