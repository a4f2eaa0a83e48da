//! Every bound and interval of the program, named with its unit. A limit that a user sets lives in
//! the configuration; its default and its range stand here. Defaults of the settings that a cluster
//! stores stand in `model::cluster`. Those that only large clusters and long runs reach are in
//! `small.rs`.

mod small;
pub mod work;

pub use small::*;
use std::time::Duration;

// ---- raft

/// Log entries kept behind the applied index when the configuration does not say (`retainLogs`).
pub const RETAIN_LOGS_DEFAULT: u64 = 20_000;
/// `tickInterval` when missing or not above [`TICK_INTERVAL_FLOOR`].
pub const TICK_INTERVAL_DEFAULT: Duration = Duration::from_millis(500);
/// v3.5.3 takes the default for any tick of 300 ms or less.
pub const TICK_INTERVAL_FLOOR: Duration = Duration::from_millis(300);
/// `electionTick` when missing or 3 or less.
pub const ELECTION_TICK_DEFAULT: usize = 5;
/// The largest command that is proposed, bytes.
pub const COMMAND_BYTES_MAX: usize = 64 << 20;
/// How long a proposal may take before its outcome is called unknown.
pub const PROPOSAL_DEADLINE: Duration = Duration::from_secs(20);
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
/// Pause after a failed connection to another master, at first and at most.
pub const RAFT_BACKOFF_MIN: Duration = Duration::from_millis(50);
pub const RAFT_BACKOFF_MAX: Duration = Duration::from_secs(1);
/// Asking another master for its identity.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause between rounds of asking the other masters for their identity.
pub const HELLO_INTERVAL: Duration = Duration::from_millis(500);
/// A leader whose tasks panic hands over at most this often: they may panic on every master.
pub const HANDOVER_AFTER_PANIC_INTERVAL: Duration = Duration::from_secs(300);
/// How long a leader that stops waits for another to take over.
pub const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Period of checking for disks that keep writes waiting.
pub const DISKS_WATCH_INTERVAL: Duration = Duration::from_millis(500);
/// A master exits when its disk keeps a write waiting for longer than this.
pub const DISK_HANGS_FOR: Duration = Duration::from_secs(30);
/// A missing leader is logged after this time.
pub const LEADERLESS_SAID_AFTER: Duration = Duration::from_secs(10);
/// A warning that still holds is repeated this often.
pub const COMPLAINT_INTERVAL: Duration = Duration::from_secs(60);
/// Problems, nodes and zones that operators need not be told of, at the same time.
pub const QUIETS_MAX: usize = 1_000;
/// Changes of the cluster's settings that are remembered.
pub const SETTING_CHANGES_KEPT: usize = 200;
/// Audit records are kept this long, seconds.
pub const AUDIT_KEPT_SECS: i64 = 180 * 86_400;
/// Roles that are given to tokens, addresses and certificates.
pub const RIGHTS_MAX: usize = 1_000;
/// Callers whose requests without the right to them are counted apart.
pub const UNENTITLED_CALLERS_MAX: usize = 1_000;
/// Requests that one caller has under way; further ones wait.
pub const CALLER_REQUESTS_MAX: usize = 256;
/// So many of them wait, each with a connection; further ones are refused.
pub const CALLER_WAITING_MAX: usize = 1_024;
/// They wait this long at most, and are refused then.
pub const CALLER_WAITS_MAX: Duration = Duration::from_secs(10);
/// A snapshot that is received, bytes.
pub const SNAPSHOT_BYTES_MAX: usize = 16 << 30;
/// Sending a whole snapshot.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);
/// Waiting for the answer to a whole snapshot. In a group of two, nothing is committed meanwhile.
pub const SNAPSHOT_ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Period of checking which masters were heard.
pub const HEARD_LOOK_INTERVAL: Duration = Duration::from_millis(50);
/// A snapshot is kept this long after its last sending, for the next peer that needs it.
pub const SNAPSHOT_KEPT_FOR: Duration = Duration::from_secs(10);
/// A learner whose log is this close to the leader's is made a voter, entries.
pub const PROMOTION_LAG_MAX: u64 = 256;
/// How often a transaction is built again after a conflict.
pub const CONFLICT_RETRIES_MAX: usize = 64;

// ---- storage nodes

/// Period of heartbeat tasks to every kind of node.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(6);
/// The heartbeats of a round to many nodes take so long.
pub const HEARTBEATS_SPREAD_OVER: Duration = Duration::from_secs(5);
/// Meanwhile they show a change of the records after this time.
pub const HEARTBEAT_KEPT_FOR: Duration = Duration::from_secs(1);
/// A new leader asks for the reports of so many data partitions in one round of heartbeats.
pub const FIRST_REPORTS_A_ROUND: usize = 150_000;
/// The longest `dataNodeReportInterval`.
pub const DATA_NODE_REPORT_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// A node without a good heartbeat response for this long is inactive.
pub const NODE_TIMEOUT: Duration = Duration::from_secs(18);
/// An emptied data node that is silent for this long is removed, although it has not confirmed the
/// deletion of its replicas. No request to it is still under way then.
pub const NODE_GIVEN_UP_AFTER: Duration = Duration::from_secs(600);
/// Period of a node's task queue: expire, then send what is due.
pub const TASK_ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A task is sent again when more than this many whole seconds passed since it was sent.
pub const TASK_RESEND_AFTER_SECS: i64 = 5;
/// A task leaves the queue this many seconds after its last sending.
pub const TASK_EXPIRES_AFTER_SECS: i64 = 100;
/// A task is sent at most this often.
pub const TASK_SENDS_MAX: u8 = 5;
/// Tasks waiting in one node's queue.
pub const TASKS_PER_NODE_MAX: usize = 4_096;
/// Idle connections kept for all nodes together, unless the process may have fewer connections.
pub const POOLS_IDLE_MAX: usize = 16_384;
/// Commands under way to all nodes together, unless the process may have fewer connections.
pub const NODE_COMMANDS_MAX: usize = 16_384;
/// A further command waits this long for its turn.
pub const NODE_COMMAND_WAITS_MAX: Duration = Duration::from_secs(5);
/// An idle connection is closed after this time.
pub const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Connecting to a node.
pub const NODE_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Writing a packet to a node.
pub const NODE_WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Waiting for the acknowledgement of an asynchronous task.
pub const NODE_ACK_TIMEOUT: Duration = Duration::from_secs(5);
/// Waiting for the result of a synchronous task.
pub const NODE_REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest reply of a node that is read, bytes: far above anything that a node sends.
pub const PACKET_BODY_BYTES_MAX: usize = 256 << 20;
/// Room for so much of a packet or frame is made before it has arrived, bytes.
pub const BODY_BYTES_TRUSTED: usize = 64 << 10;
/// The largest argument of a packet that is read, bytes.
pub const PACKET_ARG_BYTES_MAX: usize = 1 << 20;

// ---- HTTP

/// A ready view of a volume that has changed is shown for so long; afterwards clients that ask get a
/// new one.
pub const READY_VIEW_KEPT_FOR: Duration = Duration::from_millis(500);
/// Reads that follow others at once wait so long at most, to share a round of raft's heartbeats.
pub const READS_GATHERED_FOR: Duration = Duration::from_millis(1);
/// So many do not wait for more.
pub const READS_GATHERED_MAX: usize = 16;
/// A follower applies what was committed meanwhile as one batch.
pub const FOLLOWER_APPLIES_EVERY: Duration = Duration::from_millis(10);
/// A reply of a read is kept for so long while nothing changes that it shows.
pub const REPLY_KEPT_FOR: Duration = Duration::from_millis(200);
/// What is kept ready may lack reports for so many times as long as it took to make.
pub const BUILDS_APART: u32 = 20;
/// Of a volume with more data partitions, `/admin/getVol` shows how many took writes at the last check.
pub const PARTITIONS_COUNTED_MAX: usize = 1_000;
/// All kept replies together, bytes.
pub const REPLIES_KEPT_BYTES_MAX: usize = 64 << 20;
/// The body of a report, bytes: heartbeat responses of a full data node are many MiB.
pub const HTTP_REPORT_BYTES_MAX: usize = 256 << 20;
/// The body of any other request, bytes.
pub const HTTP_BODY_BYTES_MAX: usize = 10 << 20;
/// A body must arrive within this time, and a second more for each
/// [`HTTP_BODY_BYTES_PER_SEC_MIN`] of it.
pub const HTTP_BODY_TIMEOUT: Duration = Duration::from_secs(30);
pub const HTTP_BODY_BYTES_PER_SEC_MIN: usize = 1 << 20;
/// Headers of one request.
pub const HTTP_HEADERS_MAX: usize = 100;
/// Connections served at a time, unless the process may have fewer; above it idle ones are closed.
pub const HTTP_CONNECTIONS_MAX: usize = 16_384;
/// Reading a whole request, and writing a whole reply.
pub const HTTP_TIMEOUT: Duration = Duration::from_secs(300);
/// Wait for a former leader's answers to passed-on requests, after the next leader is known.
pub const FORMER_LEADER_ANSWERS_WITHIN: Duration = Duration::from_secs(2);
/// How long a request waits for a leader. Clients of v3.5.3 wait 30 s for the answer.
pub const WAITING_FOR_LEADER: Duration = Duration::from_secs(20);
/// The same for a request with a ticket, which is refused when it is 10 s old.
pub const WAITING_WITH_TICKET: Duration = Duration::from_secs(8);
/// Period of looking for a leader while no change of leadership is seen.
pub const WAITING_LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Pause before the next leader is asked after a master that did not lead.
pub const WAITING_PAUSE: Duration = Duration::from_millis(50);
/// The largest body that is kept so that its request can be sent again, bytes.
pub const WAITING_BODY_BYTES_MAX: u64 = 16 << 10;
/// A change is answered within this, even if it is not done. Its wait for a leader counts.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(25);
/// Resolving a host name in a parameter.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// A follower's view of a volume is served no longer than this after the leader gave it.
pub const FOLLOWER_VIEW_AGE_MAX: Duration = Duration::from_secs(300);
/// Views that the leader gives a follower at a time, bytes; one at least.
pub const CHANGED_VIEWS_BYTES_MAX: usize = 4 << 20;
/// Fetching them.
pub const FOLLOWER_FETCH_TIMEOUT: Duration = Duration::from_secs(30);
/// One request to an auth node.
pub const AUTH_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between two rounds over the auth nodes.
pub const AUTH_RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long requests may go on while the service stops.
pub const HTTP_STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// Connecting to the leader as a proxy.
pub const PROXY_CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

// ---- cluster

/// Period of the partition checks and of the views.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Period of noting what needs care, for its age.
pub const HEALTH_INTERVAL: Duration = Duration::from_secs(10);
/// Period of loading the meta partitions of volumes that have changed.
pub const META_LOAD_INTERVAL: Duration = Duration::from_secs(10);
/// A wall clock has jumped when it is off by more than this between two checks.
pub const CLOCK_JUMP_MIN: Duration = Duration::from_secs(5);
/// Period of dividing flow limits among clients.
pub const FLOW_LIMITS_INTERVAL: Duration = Duration::from_millis(500);
/// Period of checking lifecycle scans under way, and whether the daily scan is due.
pub const LC_CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// A new leader refuses to start scans by hand before this.
pub const LC_START_AFTER: Duration = Duration::from_secs(12);
/// A deletion of a version is dropped this long after its end, or after its last report.
pub const LC_DELETION_KEPT: Duration = Duration::from_secs(600);
/// Versions that wait for deletion at a time.
pub const LC_DELETIONS_WAITING_MAX: usize = 10_000;
/// One request by HTTP to an lc node or a flash node.
pub const NODE_HTTP_TIMEOUT: Duration = Duration::from_secs(5);
/// A reply by HTTP of an lc node or a flash node, bytes.
pub const NODE_HTTP_BYTES_MAX: usize = 64 << 10;
/// How often an lc node is asked to stop a scan that it says it does not have, with this pause
/// between.
pub const LC_STOP_TRIES: usize = 4;
pub const LC_STOP_PAUSE: Duration = Duration::from_secs(1);
/// Period of checking flash groups and manual flash tasks.
pub const FLASH_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A flash group that gains or loses its slots gradually takes a step this often.
pub const FLASH_STEP_INTERVAL: Duration = Duration::from_secs(60);
/// Pause between the parts of its slots that such a group gives up.
pub const FLASH_REDUCE_INTERVAL: Duration = Duration::from_secs(30);
/// The same for slots that a group takes back after it had none for [`flash_empty_for_long_secs`].
pub const FLASH_RESTORE_INTERVAL: Duration = Duration::from_secs(20);
/// The cache of a flash node that left its group is emptied after this: clients know of it by then.
pub const FLASH_EVICT_AFTER: Duration = Duration::from_secs(65);
/// Slots of a flash group for each unit of its weight.
pub const FLASH_SLOTS_PER_WEIGHT: usize = 32;
/// The largest weight of a flash group: 2^20 slots.
pub const FLASH_WEIGHT_MAX: u32 = 1 << 15;
/// Slots that a request may name.
pub const FLASH_SLOTS_NAMED_MAX: usize = 32;
/// Manual flash tasks at a time.
pub const FLASH_TASKS_MAX: i32 = 8;
/// Period of looking for a manual flash task to start, and the pause after one was started.
pub const FLASH_DISPATCH_INTERVAL: Duration = Duration::from_secs(120);
pub const FLASH_DISPATCH_AGAIN: Duration = Duration::from_secs(60);
/// A manual flash task without a report for this long has failed.
pub const FLASH_TASK_LOST_AFTER: Duration = Duration::from_secs(300);
/// Warming up needs a volume whose blocks stay in the cache for at least this long, seconds.
pub const FLASH_WARMUP_TTL_MIN_SECS: i64 = 600;
/// Period of carrying out the version strategies of volumes.
pub const VERSION_STRATEGY_INTERVAL: Duration = Duration::from_secs(300);
/// Every node answers a phase of the work on a version within this.
pub const VERSION_PHASE_TIMEOUT: Duration = Duration::from_secs(6);
/// Period of checking whether they did.
pub const VERSION_PHASE_POLL: Duration = Duration::from_millis(100);
/// The highest id that an operator may give to a node: ids above it are left to the cluster.
pub const NODE_ID_MAX: u64 = u64::MAX / 2;
/// The last inode number of a volume.
pub const INODE_MAX: u64 = i64::MAX as u64;
/// 1 GiB.
pub const GIB: u64 = 1 << 30;
/// Size of a data partition when the volume does not say, bytes.
pub const DATA_PARTITION_SIZE_DEFAULT: u64 = 120 * GIB;
/// What a data node must have free to take a data partition, bytes.
pub const DATA_NODE_RESERVED: u64 = 10 * GIB;
/// Data partitions created by one request.
pub const DATA_PARTITIONS_PER_REQUEST_MAX: u64 = 200;
/// A volume starts with at least this many data partitions.
pub const DATA_PARTITIONS_INITIAL_MIN: u64 = 3;
/// Period of the cluster statistics.
pub const STATISTICS_INTERVAL: Duration = Duration::from_secs(120);
/// Confirming leadership with a quorum before nodes are told to change something.
pub const CONFIRM_LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(5);
/// Period of resetting replicas that still report a repair although none is under way.
pub const REPAIRING_CHECK_INTERVAL: Duration = Duration::from_secs(300);
/// Members of a partition's raft group apply what their leader committed within this, as a rule.
pub const RAFT_GROUP_HEARS_WITHIN: Duration = Duration::from_secs(1);
/// Questions about the extents of one replica.
pub const EXTENT_QUESTIONS_MAX: usize = 4_096;
/// Moves are checked this often even if nothing happens.
pub const MOVES_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Pause of a move whose step could not be taken because nothing could be committed.
pub const MOVES_REST: Duration = Duration::from_secs(1);
/// Period of letting raft leaders come back to a restarted node.
pub const LEADERS_BACK_INTERVAL: Duration = Duration::from_secs(5);
/// A running plan for balancing meta nodes is checked this often.
pub const BALANCE_LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Automatic plans are drawn up, and old ones deleted, this often.
pub const BALANCE_PLANS_INTERVAL: Duration = Duration::from_secs(60);
/// A request to add or delete a replica waits this long for another move of the partition to end
/// (v3.5.3: five tries, a second apart).
pub const MOVE_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a meta replica: the other move's replica has to catch up first.
pub const META_MOVE_WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// A request to add or delete a replica waits this long for its own move; the move goes on without
/// it.
pub const MOVE_REPLY_TIMEOUT: Duration = Duration::from_secs(120);
/// Pause between the hosts of a raft group without a leader that are asked to change its members.
pub const MEMBER_ASK_PAUSE: Duration = Duration::from_secs(3);
/// After this the next host is not asked: what allowed the change may no longer hold.
pub const MEMBER_ASK_WITHIN: Duration = Duration::from_secs(8);
/// Tries of a request to stop or resume a repair.
pub const STOP_REPAIR_TRIES: u32 = 6;
/// A request to move a meta replica waits this long for the end of the move, once the new one exists.
pub const META_MOVE_AWAITED_FOR: Duration = Duration::from_secs(15);
/// Interval of checking whether partitions that have moved may take appends again.
pub const MOVED_CHECK_INTERVAL: Duration = Duration::from_secs(5);

// ---- comparisons of replicas

/// One master compares this much of each replica in one go, bytes.
pub const SCAN_BYTES_MAX: u64 = 32 << 20;
/// Extents in one go.
pub const SCAN_SPANS_MAX: usize = 256;
/// Scans that a master runs for the leader at a time.
pub const SCANS_MAX: usize = 4;
/// The leader does a scan itself when another master has not answered by then.
pub const SCAN_TIMEOUT: Duration = Duration::from_secs(20);
/// Interval of the scrubber's rounds.
pub const SCRUB_INTERVAL: Duration = Duration::from_secs(1);

// ---- the group's version

/// The highest version that this program supports: see `model::GroupVersion`.
pub const GROUP_VERSION: u32 = 4;
/// Interval of asking the masters for their versions while the group's is lower.
pub const VERSION_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Disks and nodes that are being decommissioned are checked this often.
pub const DISKS_LOOK_INTERVAL: Duration = Duration::from_secs(2);

// ---- after a restore

/// New ids begin so far above the last one of a backup.
pub const IDS_LEFT_OUT: u64 = 1_000_000;
/// If nodes hold ids above even that, new ones begin so far above the highest: silent nodes may hold
/// the next ones.
pub const IDS_LEFT_OUT_AGAIN: u64 = 10_000;
/// Inodes left out behind the last recorded range of a volume, where that has an end.
pub const INODES_LEFT_OUT: u64 = 1 << 40;
/// A node has loaded its replicas within this time after its start.
pub const NODE_LOADS_WITHIN: Duration = Duration::from_secs(600);
/// Period of the look at what nodes hold besides the records.
pub const SURVEY_INTERVAL: Duration = Duration::from_secs(30);
/// Unknown addresses that a leader remembers: those that it holds, and those that call it.
pub const UNKNOWN_ADDRESSES_MAX: usize = 4_096;
/// A node answers a heartbeat that a request waits for within this time.
pub const REPORT_AWAITED_FOR: Duration = Duration::from_secs(8);
/// Nodes that one request asks for such a report at a time.
pub const REPORTS_AWAITED_AT_A_TIME: usize = 64;

// ---- input

/// Bytes of one text in a request that changes something.
pub const TEXT_BYTES_MAX: usize = 4_096;
/// The same for a parameter that is a list, a ticket or a GraphQL document.
pub const LONG_TEXT_BYTES_MAX: usize = 256 << 10;
/// Bytes of the name of a zone.
pub const ZONE_NAME_BYTES_MAX: usize = 255;
/// Directories of one quota.
pub const QUOTA_PATHS_MAX: usize = 100;

// ---- health

/// The leader asks the other masters for their backups and certificates this often.
pub const SAFEGUARDS_INTERVAL: Duration = Duration::from_secs(10);
/// The placement of changed volumes is checked this often.
pub const PLACEMENT_INTERVAL: Duration = Duration::from_secs(10);
