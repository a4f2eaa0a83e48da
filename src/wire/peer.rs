//! A member of a partition's raft group as packets, reports, records and views carry it.
//!
//! Must not know: which partition it belongs to.

use crate::ids::NodeId;
use serde::{Deserialize, Serialize};

/// One replica's raft identity. The ports are decimal text, "" where unknown; they are used only
/// with the different-port feature.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Peer {
    /// Node id, which is also the raft id.
    pub id: NodeId,
    /// `ip:port` of the node.
    pub addr: String,
    #[serde(rename = "raftHeartbeat")]
    pub raft_heartbeat: String,
    #[serde(rename = "raftReplica")]
    pub raft_replica: String,
    #[serde(rename = "type", skip_serializing_if = "PeerType::votes")]
    pub kind: PeerType,
}

/// Whether a member votes. Only CubeFS 3.6 has learners, which do not.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct PeerType(u8);

impl PeerType {
    pub const LEARNER: Self = Self(1);

    pub fn votes(&self) -> bool {
        *self != Self::LEARNER
    }
}

/// The machine of a node's address: its ip.
pub fn machine(addr: &str) -> &str {
    addr.split_once(':').map_or(addr, |(ip, _)| ip)
}
