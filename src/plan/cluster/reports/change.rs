//! What the master has to commit or to send because of a heartbeat.

use crate::go::List;
use crate::ids::{PartitionId, VolumeId};
use crate::wire::peer::Peer;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One consequence of a heartbeat.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// The data node reports another zone than its record: move it (a node set with room, or a new
    /// one), commit node and set.
    DataNodeZone { addr: String, zone: String },
    /// The same for a meta node.
    MetaNodeZone { addr: String, zone: String },
    /// A data node reports a zone whose media type is not its own: nothing of the heartbeat was
    /// taken. For the log.
    ZoneRefused { addr: String, zone: String },
    /// A record is out of date. All of one heartbeat are committed together.
    Record(Correction),
    /// A replica of a meta partition has another end than the record: queue an update task (0x43)
    /// to this host.
    MetaEnd { volume: VolumeId, partition: PartitionId, end: u64, via: Option<Arc<str>> },
    /// The node of a volume's last meta partition is over its memory threshold: split at this end.
    Split { volume: VolumeId, partition: PartitionId, end: u64 },
    /// Something changed that client views show of a data partition.
    DataPartition(PartitionId),
    /// Something changed that client views show of a meta partition.
    MetaPartition(PartitionId),
}

/// What a heartbeat corrects in the records of its node and of partitions.
#[derive(Clone, Debug, PartialEq)]
pub enum Correction {
    /// The disk lists differ from the record: commit the node with these, both sorted.
    Disks { addr: String, all: List<String>, bad: List<String> },
    /// Disks have failed with replicas on them, or are back: commit the node with these.
    FailedDisks { addr: String, disks: BTreeMap<String, BTreeSet<u64>> },
    /// A node has replicas although these masters have created none: treat their store as a restored one.
    Emptied,
    /// A disk is no longer bad and its decommission was cancelled: delete that record, take it off
    /// the decommissioned disks.
    DiskRecovered { addr: String, disk: String },
    /// A replica lies on another disk than the record of its data partition says: commit the
    /// partition.
    ReplicaDisk { partition: PartitionId, addr: String, disk: String },
    /// Raft ports of peers became known: commit the data partition with the ports of these peers.
    DataPeers { partition: PartitionId, peers: Vec<Peer> },
    /// The same for a meta partition.
    MetaPeers { partition: PartitionId, peers: Vec<Peer> },
    /// The lost masters had split this meta partition: commit it with the end that its leader has.
    MetaEnd { partition: PartitionId, end: u64 },
}
