//! A meta node's reply to a load: the state of a replica and of its raft group.

use crate::go::{GoTime, List, json::uint_keys};
use crate::ids::{NodeId, PartitionId};
use crate::peer::Peer;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The reply's data of 0x44.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct MetaPartitionLoadResponse {
    #[serde(rename = "PartitionID")]
    pub partition_id: PartitionId,
    /// False: nothing to compare.
    pub do_compare: bool,
    #[serde(rename = "ApplyID")]
    pub apply_id: u64,
    #[serde(rename = "CommittedID")]
    pub committed_id: u64,
    pub max_inode: u64,
    pub dentry_count: u64,
    pub inode_count: u64,
    /// "" on the wire; the master puts the asked host here.
    pub addr: String,
    pub raft_info: RaftInfo,
}

impl MetaPartitionLoadResponse {
    /// `None`: the node is older than v3.5.2. Its commit index is then 0 while it stores a snapshot.
    pub fn raft_status(&self) -> Option<&RaftStatus> {
        Some(&self.raft_info.raft_status).filter(|it| **it != RaftStatus::default())
    }

    /// The status of a raft that runs, unless it is receiving a snapshot.
    pub fn running_raft(&self) -> Option<&RaftStatus> {
        self.raft_status().filter(|it| !it.stopped && !it.restoring_snapshot)
    }

    /// Its snapshot has entries that its raft log has lost. The next entry that it applies hides that.
    pub fn is_ahead_of_log(&self) -> bool {
        self.running_raft().is_some_and(|it| self.apply_id > it.index)
    }

    /// It already shows the index and the counts of a snapshot that it has not stored yet.
    pub fn is_storing_snapshot(&self) -> bool {
        self.raft_status().map_or(self.committed_id < self.apply_id, |it| it.restoring_snapshot)
    }
}

/// A raft group as a member sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct RaftInfo {
    pub raft_status: RaftStatus,
    pub pending_peers: List<u64>,
    pub down_replicas: List<DownReplica>,
    pub hosts: List<Peer>,
}

/// State of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct RaftStatus {
    #[serde(rename = "ID")]
    pub id: u64,
    #[serde(rename = "NodeID")]
    pub node_id: NodeId,
    pub leader: u64,
    pub term: u64,
    pub index: u64,
    pub commit: u64,
    pub applied: u64,
    pub vote: u64,
    pub pend_queue: i64,
    pub recv_queue: i64,
    pub app_queue: i64,
    pub ticket_queue: i64,
    pub stopped: bool,
    pub restoring_snapshot: bool,
    /// `StateLeader`, `StateFollower`, `StateCandidate` or `statePreCandidate`.
    pub state: String,
    /// By node id; only the leader has it.
    #[serde(with = "uint_keys")]
    pub replicas: Option<BTreeMap<u64, ReplicaStatus>>,
}

impl RaftStatus {
    pub fn leads(&self) -> bool {
        self.leader != 0 && self.leader == self.node_id.0
    }

    /// This leader has had a response to an append from that member, in its own term.
    pub fn has_reached(&self, member: NodeId) -> bool {
        self.replicas.as_ref().and_then(|it| it.get(&member.0)).is_some_and(|it| it.r#match > 0)
    }
}

/// What the leader knows of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct ReplicaStatus {
    pub r#match: u64,
    pub commit: u64,
    pub next: u64,
    /// `ReplicaStateProbe`, `ReplicaStateReplicate` or `ReplicaStateSnapshot`.
    pub state: String,
    pub snapshoting: bool,
    pub paused: bool,
    pub active: bool,
    pub last_active: GoTime,
    pub inflight: i64,
}

/// A member that the leader does not hear.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct DownReplica {
    #[serde(rename = "NodeID")]
    pub node_id: NodeId,
    pub down_seconds: i64,
}
