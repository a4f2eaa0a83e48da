//! Limits and intervals that several crates share. One that a single file uses is defined in that
//! file. Those that the simulation can make small are in `small.rs`.

mod small;
pub mod work;

pub use small::*;
use std::time::Duration;

/// Whether debug assertions are checked. The simulation checks them in every profile.
pub const ASSERTS: bool = cfg!(any(debug_assertions, feature = "simulation"));

// ---- raft

/// The largest command that is proposed, bytes.
pub const COMMAND_BYTES_MAX: usize = 64 << 20;
/// How long a proposal may take before its outcome is called unknown.
pub const PROPOSAL_DEADLINE: Duration = Duration::from_secs(20);
/// Asking another master for its identity.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(3);
/// A warning that still holds is repeated this often.
pub const COMPLAINT_INTERVAL: Duration = Duration::from_secs(60);
/// A snapshot that is received, bytes.
pub const SNAPSHOT_BYTES_MAX: usize = 16 << 30;

// ---- storage nodes

/// A node without a good heartbeat response for this long is inactive.
pub const NODE_TIMEOUT: Duration = Duration::from_secs(18);
/// Waiting for the result of a synchronous task.
pub const NODE_REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// Room for so much of a packet or frame is made before it has arrived, bytes.
pub const BODY_BYTES_TRUSTED: usize = 64 << 10;

// ---- cluster

/// Period of the partition checks and of the views.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A wall clock has jumped when it is off by more than this between two checks.
pub const CLOCK_JUMP_MIN: Duration = Duration::from_secs(5);
/// The last inode number of a volume.
pub const INODE_MAX: u64 = i64::MAX as u64;
/// 1 GiB.
pub const GIB: u64 = 1 << 30;
/// Size of a data partition when the volume does not say, bytes.
pub const DATA_PARTITION_SIZE_DEFAULT: u64 = 120 * GIB;
/// What a data node must have free to take a data partition, bytes.
pub const DATA_NODE_RESERVED: u64 = 10 * GIB;

// ---- the group's version

/// The highest version that this program supports: see `model::GroupVersion`.
pub const GROUP_VERSION: u32 = 4;

// ---- after a restore

/// New ids begin so far above the last one of a backup.
pub const IDS_LEFT_OUT: u64 = 1_000_000;
/// A restore skips up to so many more meta partition ids, one for each second of its clock.
pub const META_IDS_STAGGERED: u64 = 10_000;
/// A node has loaded its replicas within this time after its start.
pub const NODE_LOADS_WITHIN: Duration = Duration::from_mins(10);
/// Unknown addresses that a leader remembers: those that it holds, and those that call it.
pub const UNKNOWN_ADDRESSES_MAX: usize = 4_096;

// ---- input

/// Bytes of the name of a zone.
pub const ZONE_NAME_BYTES_MAX: usize = 255;

/// Differences are told for each page, bytes.
pub const PAGE: usize = 4_096;
