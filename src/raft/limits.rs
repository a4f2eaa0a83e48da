//! Limits and intervals of raft.

pub use cfs_master_base::limits::*;
use std::time::Duration;

/// Commands waiting in the raft driver, bytes; a further one is refused.
pub const PROPOSAL_BYTES_PENDING_MAX: usize = 256 << 20;
/// Membership changes waiting in the raft driver; a further one is refused.
pub const MEMBERSHIP_CHANGES_PENDING_MAX: usize = 16;
/// Messages waiting for one peer, bytes.
pub const PEER_QUEUE_BYTES_MAX: usize = 128 << 20;
/// A frame between masters, bytes: the largest command and what is around it.
pub const RAFT_FRAME_BYTES_MAX: usize = COMMAND_BYTES_MAX + (4 << 20);
/// Connections from other masters; a further one is closed.
pub const RAFT_CONNECTIONS_MAX: usize = 128;
/// Connecting to another master.
pub const RAFT_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Writing one frame to another master, and reading one that has begun.
pub const RAFT_FRAME_TIMEOUT: Duration = Duration::from_secs(20);
/// Period of pings on a connection to another master.
pub const RAFT_PING_INTERVAL: Duration = Duration::from_secs(1);
/// A connection to another master on which a ping is not answered for this long is closed.
pub const RAFT_PONG_TIMEOUT: Duration = Duration::from_secs(4);
/// A connection from another master on which nothing comes for this long is closed.
pub const RAFT_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// First pause after a failed connection to another master.
pub const RAFT_BACKOFF_MIN: Duration = Duration::from_millis(50);
/// The longest such pause.
pub const RAFT_BACKOFF_MAX: Duration = Duration::from_secs(1);
/// Pause between rounds of asking the other masters for their identity.
pub const HELLO_INTERVAL: Duration = Duration::from_millis(500);
/// How long a leader that stops waits for another to take over.
pub const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// A missing leader is logged after this time.
pub const LEADERLESS_SAID_AFTER: Duration = Duration::from_secs(10);
/// Sending a whole snapshot.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(10);
/// Waiting for the answer to a whole snapshot. In a group of two, nothing is committed meanwhile.
pub const SNAPSHOT_ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// A snapshot is kept this long after its last sending, for the next peer that needs it.
pub const SNAPSHOT_KEPT_FOR: Duration = Duration::from_secs(10);
/// A learner whose log is this close to the leader's is made a voter, entries.
pub const PROMOTION_LAG_MAX: u64 = 256;
/// Reads that follow others at once wait so long at most, to share a round.
pub const READS_GATHERED_FOR: Duration = Duration::from_millis(1);
/// So many do not wait for more.
pub const READS_GATHERED_MAX: usize = 16;
/// A follower applies what was committed meanwhile as one batch.
pub const FOLLOWER_APPLIES_EVERY: Duration = Duration::from_millis(10);
