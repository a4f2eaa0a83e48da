//! Why a replica is read-only: the reasons that the master adds to those a node reports.

/// For a data replica. The node itself reports bits 0 to 3.
pub mod data_reason {
    pub const DISK_FULL: u32 = 1 << 3;
    pub const REPLICA_MISSING: u32 = 1 << 4;
    pub const NODE_READ_ONLY: u32 = 1 << 5;
    pub const PARTITION_READ_ONLY: u32 = 1 << 6;
}

/// For a meta replica. The node itself reports bits 0 and 1.
pub mod meta_reason {
    pub const NODE_READ_ONLY: u32 = 1 << 2;
}
