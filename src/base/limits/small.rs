//! Limits that the simulation makes small in some runs, because only large clusters and long runs
//! reach them. Without the feature `simulation`, which no release has, each is a constant.

use std::time::Duration;

macro_rules! limits {
    ($($(#[$doc:meta])* $name:ident: $type:ty = $value:expr, small: $small:expr;)*) => {
        $(
            $(#[$doc])*
            #[cfg(not(feature = "simulation"))]
            pub const fn $name() -> $type {
                $value
            }

            $(#[$doc])*
            #[cfg(feature = "simulation")]
            pub fn $name() -> $type {
                if chosen::contains(stringify!($name)) { $small } else { $value }
            }
        )*

        /// The names of all.
        #[cfg(feature = "simulation")]
        pub const NAMES: &[&str] = &[$(stringify!($name)),*];
    };
}

limits! {
    /// Proposals waiting in the raft driver; a further one is refused.
    proposals_pending_max: usize = 4_096, small: 16;
    /// Reads waiting in the raft driver; a further one is refused.
    reads_pending_max: usize = 16_384, small: 16;
    /// Requests and messages that the driver takes in before it writes to the log.
    raft_inputs_per_round_max: usize = 1_024, small: 1;
    /// Messages received and not yet taken in by the driver; connections wait for room.
    raft_inbox_max: usize = 1_024, small: 2;
    /// Entries of one message to a peer, bytes, unless a single one is larger.
    raft_message_entries_bytes_max: u64 = 1 << 20, small: 1;
    /// Messages with entries on their way to one peer.
    raft_inflight_max: usize = 128, small: 1;
    /// Committed entries handed to the state machine at a time, bytes, unless a single one is larger.
    apply_bytes_per_batch_max: u64 = 16 << 20, small: 1;
    /// Committed entries that wait for the state machine, bytes; the driver waits when there are more.
    apply_backlog_bytes_max: usize = 64 << 20, small: 1 << 10;
    /// Entries of the raft log kept in memory, bytes.
    log_cache_bytes_max: usize = 4 << 20, small: 1 << 10;
    /// Messages waiting for one peer; the oldest is dropped for a further one.
    peer_queue_max: usize = 512, small: 8;
    /// A snapshot's pairs in one frame, bytes, unless a single one is larger.
    snapshot_frame_bytes: usize = 1 << 20, small: 4 << 10;
    /// Nodes that get a heartbeat at the same time. With more of them, they get it one by one.
    heartbeats_at_a_time: usize = 50, small: 1;
    /// Tasks picked in one round. Heartbeats and urgent tasks count too, but are never left out.
    tasks_per_round_max: usize = 30, small: 1;
    /// Idle connections kept per node.
    pool_idle_max: usize = 80, small: 1;
    /// The bodies of all requests under way, bytes; a single one may exceed it.
    http_bodies_bytes_max: usize = 512 << 20, small: 64 << 10;
    /// The first bytes of each body, which do not count among them.
    http_body_bytes_free: usize = 16 << 10, small: 16;
    /// Requests that wait for a leader; others are answered at once, but for those of starting nodes.
    waiting_for_leader_max: usize = 4_096, small: 1;
    /// The outcome of such a request is kept this long, for a client that repeats it.
    outcome_kept_for: Duration = Duration::from_mins(10), small: Duration::from_secs(120);
    /// A node that did not answer a creation is avoided for this long, if the others suffice.
    silent_node_avoided_for: Duration = Duration::from_mins(5), small: Duration::from_secs(1);
    /// How often the remaining delay of a deletion is stored: a change of leader adds up to this.
    deletion_count_interval: Duration = Duration::from_mins(10), small: Duration::from_secs(30);
    /// A new leader gives no job to lc nodes before this.
    lc_jobs_after: Duration = Duration::from_mins(10), small: Duration::from_secs(12);
    /// A scan without a report for this long is queued again.
    lc_scan_lost_after: Duration = Duration::from_mins(20), small: Duration::from_secs(60);
    /// A flash group without an active node begins to give up its slots after this.
    flash_group_lost_after: Duration = Duration::from_mins(10), small: Duration::from_secs(30);
    /// A flash group that had no slots for this long, seconds, gets them back bit by bit.
    flash_empty_for_long_secs: i64 = 2 * 86_400, small: 60;
    /// A tombstone of a partition stays at least this long: longer than any packet that could bring a
    /// replica back.
    tombstone_kept: Duration = Duration::from_mins(10), small: Duration::from_secs(150);
    /// Replicas that are deleted because of tombstones in one round.
    deletions_per_round_max: usize = 1_024, small: 8;
    /// Deletions that wait for nodes at a time.
    deletions_at_a_time: usize = 16, small: 1;
    /// Records that one commit of a background task changes.
    records_per_commit_max: usize = 256, small: 2;
    /// Moves of replicas, and deletions of the replicas that they left, that are worked on at a time.
    moves_at_a_time: usize = 64, small: 2;
    /// Ended moves that are kept.
    moves_remembered: usize = 4_096, small: 3;
    /// Changes of which it is remembered who asked for them.
    audit_records_kept: usize = 10_000, small: 20;
    /// Empty meta partitions are frozen this long after they became read-only.
    freeze_after: Duration = Duration::from_mins(10), small: Duration::from_secs(30);
    /// The outcome of freezing or cleaning them is kept this long.
    clean_task_kept: Duration = Duration::from_secs(24 * 3600), small: Duration::from_secs(60);
    /// The record of a disk that was emptied is kept this long, seconds.
    emptied_disk_kept_secs: i64 = 120 * 3_600, small: 60;
    /// The default of how long the autopilot waits for an unreachable node.
    autopilot_wait_secs: u64 = 600, small: 60;
    /// How hard a backup is compressed, as gzip counts.
    backup_compression: u32 = 1, small: 0;
    /// Partitions of each kind that a cluster may get between a backup and its return.
    ids_since_backup_max: u64 = 100_000, small: 200;
    /// Up to this size the replicas of a partition are read at once. A larger copy waits for its CRCs.
    read_at_once_bytes: u64 = 2 << 30, small: 1;
    /// Data partitions of a volume that are checked, rendered and compressed together.
    partitions_per_piece: usize = 256, small: 2;
    /// A new leader's first reports change every volume all the time. It checks so many data partitions a second for them.
    first_checked_a_second: usize = 10_000, small: 1;
    /// Findings that are stored for a data partition. Of further ones only the extent is stored.
    findings_listed: usize = 16, small: 2;
}

/// Those that are small in this thread.
#[cfg(feature = "simulation")]
pub mod chosen {
    use std::cell::RefCell;

    thread_local!(static SMALL: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) });

    pub fn set(names: Vec<String>) {
        SMALL.set(names);
    }

    pub(super) fn contains(name: &str) -> bool {
        SMALL.with_borrow(|small| small.iter().any(|other| other == name))
    }
}
