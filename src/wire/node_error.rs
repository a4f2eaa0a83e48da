//! The errors of storage nodes that the master acts on. Nodes tell them apart only by their text.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeError {
    /// No disk has room for a new data partition.
    NoDiskSpace,
    /// The disk has failed.
    InputOutput,
    /// The partition's volume is forbidden.
    Forbidden,
    NotLeader,
    RaftStopped,
    /// The node is at its `autoRepairRate`.
    RepairLimit,
    /// The extent is still listed, but its file is gone. A deletion in progress has only the end of this text.
    ExtentVanished,
    EndOfFile,
}

impl NodeError {
    /// Whether a node's message reports this error.
    pub fn is_in(self, message: &str) -> bool {
        match self {
            Self::NoDiskSpace => message.contains("No disk space to create a data partition"),
            Self::InputOutput => message.contains("input/output error"),
            Self::Forbidden => message.contains("the data partition is forbidden"),
            Self::NotLeader => message.contains("raft is not the leader"),
            Self::RaftStopped => message.contains("raft is already shutdown"),
            Self::RepairLimit => message.contains("repair limit"),
            Self::ExtentVanished => {
                message.contains("restore from file") && message.contains("extent does not exist")
            }
            Self::EndOfFile => message.ends_with("EOF"),
        }
    }
}
