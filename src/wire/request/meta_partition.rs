//! Commands to meta nodes about partitions. The key is `PartitionID` or `PartitionId`.

use crate::go::List;
use crate::ids::PartitionId;
use crate::peer::Peer;
use serde::{Deserialize, Serialize};

/// 0x40. Never sent to a node that has the partition: it would move the running partition's
/// directory away.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct CreateMetaPartitionRequest {
    /// "".
    pub meta_id: String,
    pub vol_name: String,
    pub start: u64,
    pub end: u64,
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
    pub members: List<Peer>,
    pub ver_seq: u64,
    /// For CubeFS 3.6: 1 is in memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub store_mode: Option<u8>,
}

/// 0x42 delete, 0x44 load, 0x4A back up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct MetaPartitionRequest {
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
}

/// 0x43.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct UpdateMetaPartitionRequest {
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
    pub vol_name: String,
    /// 0.
    pub start: u64,
    pub end: u64,
}

/// 0x46.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct AddMetaPartitionRaftMemberRequest {
    pub partition_id: PartitionId,
    pub add_peer: Peer,
}

/// 0x47.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct RemoveMetaPartitionRaftMemberRequest {
    pub partition_id: PartitionId,
    pub remove_peer: Peer,
    /// Without it, v3.6.0 refuses to remove a member that is gone already.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub auto_remove: bool,
    /// v3.6.0: the node drops the member by itself, and logs nothing. Earlier releases ignore it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// 0x49.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct FreezeMetaPartitionRequest {
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
    pub freeze: bool,
}

/// 0x4C. The reply's data is the same structure with `ready` filled in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct IsRaftStatusOkRequest {
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
    pub ready: bool,
    pub replica_num: i64,
}

/// 0x74, without a task around it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ListMultipartsRequest {
    pub vol: String,
    pub pid: PartitionId,
    /// The most uploads to list.
    pub max: u64,
}

/// 0xAC, without a task around it. It goes through the raft log, also for no numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GetUniqIdRequest {
    pub vol: String,
    pub pid: PartitionId,
    pub num: u32,
}

/// 0x93, without a task around it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EvictInodesRequest {
    pub vol: String,
    pub pid: PartitionId,
    pub inos: Vec<u64>,
}
