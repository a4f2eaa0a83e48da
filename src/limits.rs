//! Limits and intervals that several files of this crate share, and those of the lower layers. One
//! that a single file uses is defined in that file.

pub use cfs_master_raft::limits::*;

use std::time::Duration;

// ---- storage nodes

/// Period of heartbeat tasks to every kind of node.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(6);
/// A task is sent at most this often.
pub const TASK_SENDS_MAX: u8 = 5;
/// An idle connection is closed after this time.
pub const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(90);

// ---- HTTP

/// What is kept ready may lack reports for so many times as long as it took to make.
pub const BUILDS_APART: u32 = 20;
/// The body of a report, bytes: heartbeat responses of a full data node are many MiB.
pub const HTTP_REPORT_BYTES_MAX: usize = 256 << 20;
/// Reading a whole request, and writing a whole reply.
pub const HTTP_TIMEOUT: Duration = Duration::from_mins(5);
/// How long a request waits for a leader. Clients of v3.5.3 wait 30 s for the answer.
pub const WAITING_FOR_LEADER: Duration = Duration::from_secs(20);
/// Resolving a host name in a parameter.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);

// ---- cluster

/// Data partitions created by one request.
pub const DATA_PARTITIONS_PER_REQUEST_MAX: u64 = 200;
/// A volume starts with at least this many data partitions.
pub const DATA_PARTITIONS_INITIAL_MIN: u64 = 3;
/// Period of the cluster statistics.
pub const STATISTICS_INTERVAL: Duration = Duration::from_mins(2);
/// Confirming leadership with a quorum before nodes are told to change something.
pub const CONFIRM_LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(5);
/// Members of a partition's raft group apply what their leader committed within this, as a rule.
pub const RAFT_GROUP_HEARS_WITHIN: Duration = Duration::from_secs(1);
/// Moves are checked this often even if nothing happens.
pub const MOVES_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause of a move whose step could not be taken because nothing could be committed.
pub const MOVES_REST: Duration = Duration::from_secs(1);
/// A request to add or delete a replica waits this long for its own move; the move goes on without
/// it.
pub const MOVE_REPLY_TIMEOUT: Duration = Duration::from_mins(2);

// ---- comparisons of replicas

/// One master compares this much of each replica in one go, bytes.
pub(crate) const SCAN_BYTES_MAX: u64 = 32 << 20;
/// One request to a node reads this much, bytes.
pub(crate) const READ_BYTES: u64 = 1 << 20;
/// Extents in one go.
pub(crate) const SCAN_SPANS_MAX: usize = 256;

// ---- after a restore

/// If nodes hold IDs above a restore's new ones, IDs continue this far above the highest: unreachable
/// nodes may hold the next ones.
pub(crate) const IDS_LEFT_OUT_AGAIN: u64 = 10_000;

// ---- input

/// Bytes of one text in a request that changes something.
pub const TEXT_BYTES_MAX: usize = 4_096;
/// Bytes of a parameter that is a list, a ticket or a GraphQL document.
pub(crate) const LONG_TEXT_BYTES_MAX: usize = 256 << 10;
/// Directories of one quota.
pub const QUOTA_PATHS_MAX: usize = 100;
