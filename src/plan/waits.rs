//! What work waits for, and how that is put to operators.

use crate::ids::NodeSetId;
use crate::model::{Brake, Duty, DutyMode};
use cfs_master_base::spans::age;
use serde::Serialize;
use std::fmt;
use std::time::Duration;

/// What ends a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaits {
    Time,
    /// A node has to start, report or elect a leader.
    Node,
    Room,
    Operator,
    /// Other work, or a long step of its own.
    Work,
}

/// Why work does not take its next step. `why` is the text of an error, and decides nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    // Time.
    Retry {
        secs: u64,
        why: String,
    },
    SortedByWeight,
    NextAttempt {
        secs: u64,
        why: String,
    },
    NextTarget {
        secs: u64,
        why: String,
    },
    NewMasterLeader,
    Election,
    LateReopening,
    /// Clients and meta nodes may still append and delete.
    ViewsLackFence {
        secs: u64,
    },
    LateAddition {
        node: String,
    },
    LateRemoval {
        node: String,
    },
    /// Some replicas report it as a raft member, and others do not.
    MemberDisputed {
        node: String,
    },
    /// Clients do not know the only replica that will be left.
    ViewsLackTarget {
        from: String,
        to: String,
        secs: u64,
    },
    /// Clients on the machine of its first host may still prefer the partition.
    LocalClients {
        secs: u64,
    },
    LocalClientsAndRestart,
    /// Clients still know an earlier replica on the target.
    ViewsHaveTarget {
        to: String,
        secs: u64,
    },
    OutdatedReport {
        node: String,
    },
    PrimingTurn {
        to: String,
    },
    Flush {
        to: String,
    },
    /// The same where the old replica has no room to stay as a backup.
    SlowFlush {
        to: String,
    },
    AppendsPaused,
    /// The autopilot skips the partition after a move that has failed or was cancelled.
    Backoff {
        secs: u64,
    },
    /// The autopilot has not declared an unreachable node lost yet.
    NodeMayReturn {
        secs: u64,
    },
    /// A request about a leftover may still be executed.
    LatePacket,
    LateCopy,

    // Nodes.
    SourceDown {
        from: String,
    },
    TargetDown {
        to: String,
    },
    VerifiedTargetDown {
        from: String,
        to: String,
    },
    NoReport {
        to: String,
    },
    NotAvailable {
        to: String,
    },
    NoLeader,
    SilentLeader,
    NoCandidate,
    SourceLeads {
        from: String,
    },
    NoCompleteSource,
    TooFewSources,
    NoQuorumToRollBack {
        to: String,
    },
    MayNotLeave {
        node: String,
        why: String,
    },
    MayNotJoin {
        why: String,
    },
    LeftoverNodeDown,
    MembersUnknown,

    // Room.
    /// The last attempt has found no target.
    NextSearch {
        secs: u64,
        why: String,
    },
    NoTarget {
        why: String,
    },
    Reserved {
        why: String,
    },

    // Operators.
    Paused,
    OldNode {
        why: String,
    },
    OnlyVersion {
        from: String,
    },
    DutyNotOn {
        duty: Duty,
        mode: DutyMode,
    },

    // Any of these.
    DutyHeld {
        duty: Duty,
        brake: Brake,
    },
    NodeHeld {
        node: String,
        brake: Brake,
    },
    Obstacle(Obstacle),

    // Work.
    Copying {
        to: String,
        done: u64,
        all: u64,
    },
    Verifying {
        to: String,
        done: u64,
        all: u64,
    },
    Crcs {
        bytes: u64,
    },
    Comparing {
        done: u64,
        all: u64,
    },
    Scrub,
    LeftoverOn {
        node: String,
    },
    LeftoverInZone,
    Leftover {
        why: String,
    },
    NodeLimit {
        node: String,
        used: u64,
    },
    DiskLimit {
        node: String,
        disk: String,
        used: u64,
    },
    VolumeLimit {
        repaired: usize,
        all: usize,
    },
    OnlyWritable,
    WriteBudget {
        moving: usize,
    },
    SetLimit {
        set: NodeSetId,
        used: usize,
    },
    /// The nodes that a drain's move needs have as many copies in flight as the autopilot allows.
    CopyLimit,
    Displaced {
        by: u64,
        actor: String,
    },
    Moves {
        count: usize,
        first: u64,
    },
    Drain {
        node: String,
        disk: String,
    },
    /// The autopilot has no free slot, or has not come to it yet.
    Queued,
    NodeLost,
    /// The node of a leftover is a host, or its move deletes the replica.
    LeftoverInUse,
}

impl Reason {
    pub fn awaits(&self) -> Awaits {
        use Reason::*;
        match self {
            Retry { .. }
            | SortedByWeight
            | NextAttempt { .. }
            | NextTarget { .. }
            | NewMasterLeader
            | Election
            | LateReopening
            | LateAddition { .. }
            | LateRemoval { .. }
            | MemberDisputed { .. }
            | ViewsLackFence { .. }
            | ViewsLackTarget { .. }
            | WriteBudget { moving: 0 }
            | LocalClients { .. }
            | LocalClientsAndRestart
            | ViewsHaveTarget { .. }
            | PrimingTurn { .. }
            | OutdatedReport { .. }
            | Flush { .. }
            | SlowFlush { .. }
            | AppendsPaused
            | Backoff { .. }
            | NodeMayReturn { .. }
            | LatePacket
            | LateCopy => Awaits::Time,
            SourceDown { .. }
            | TargetDown { .. }
            | VerifiedTargetDown { .. }
            | NoReport { .. }
            | NotAvailable { .. }
            | NoLeader
            | SilentLeader
            | NoCandidate
            | SourceLeads { .. }
            | NoCompleteSource
            | TooFewSources
            | NoQuorumToRollBack { .. }
            | MayNotLeave { .. }
            | MayNotJoin { .. }
            | LeftoverNodeDown
            | MembersUnknown => Awaits::Node,
            NextSearch { .. } | NoTarget { .. } | Reserved { .. } | OnlyWritable => Awaits::Room,
            Paused | OldNode { .. } | OnlyVersion { .. } | DutyNotOn { .. } => Awaits::Operator,
            DutyHeld { brake, .. } | NodeHeld { brake, .. } => end_of_brake(*brake),
            Obstacle(obstacle) => end_of_obstacle(*obstacle),
            Copying { .. }
            | Verifying { .. }
            | Crcs { .. }
            | Comparing { .. }
            | Scrub
            | LeftoverOn { .. }
            | LeftoverInZone
            | Leftover { .. }
            | NodeLimit { .. }
            | DiskLimit { .. }
            | VolumeLimit { .. }
            | WriteBudget { .. }
            | SetLimit { .. }
            | CopyLimit
            | Displaced { .. }
            | Moves { .. }
            | Drain { .. }
            | Queued
            | NodeLost
            | LeftoverInUse => Awaits::Work,
        }
    }

    /// The same wait after an attempt that has found no target.
    pub fn for_room(self) -> Self {
        match self {
            Self::NextAttempt { secs, why } | Self::NextTarget { secs, why } => {
                Self::NextSearch { secs, why }
            }
            other => other,
        }
    }
}

fn end_of_brake(brake: Brake) -> Awaits {
    use Brake::*;
    match brake {
        NewLeader | Maintenance | Window | Budget => Awaits::Time,
        CommonCause | SecondOpinion => Awaits::Node,
        Hold | Restore | Fuse => Awaits::Operator,
        HealFirst => Awaits::Work,
    }
}

fn end_of_obstacle(obstacle: Obstacle) -> Awaits {
    use Obstacle::*;
    match obstacle {
        MayReturn | BackingOff => Awaits::Time,
        NoQuorum | NotWhole => Awaits::Node,
        NoTarget => Awaits::Room,
        NoHealthyCopy | CommonCause | Forbidden | SingleReplica => Awaits::Operator,
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        use Reason::*;
        match self {
            Retry { secs, why } => write!(f, "retrying within {secs} s: {why}"),
            SortedByWeight => write!(
                f,
                "the move starts within {BEGIN_AFTER_SECS} s: moves requested together are sorted by weight"
            ),
            NextAttempt { secs, why } | NextSearch { secs, why } => {
                write!(f, "retrying the move in {secs} s: {why}")
            }
            NextTarget { secs, why } => write!(f, "retrying on another node in {secs} s: {why}"),
            NewMasterLeader => {
                write!(f, "the master leader has just changed: waiting for all hosts to report")
            }
            Election => write!(f, "the raft group is electing a leader"),
            LateReopening => {
                write!(f, "an earlier request to allow appends again may still be in flight")
            }
            LateAddition { node } => {
                write!(f, "an earlier request to add {node} may still be in flight")
            }
            LateRemoval { node } => {
                write!(f, "a previous leader may have requested the removal of {node}")
            }
            MemberDisputed { node } => write!(
                f,
                "the replicas disagree whether {node} is a raft member: waiting for their next reports"
            ),
            ViewsLackFence { secs } => write!(
                f,
                "the copy starts in {secs} s, once clients have stopped appending: a node is older than v3.5.2"
            ),
            ViewsLackTarget { from, to, secs } => {
                write!(f, "{from} will be removed in {secs} s, once all clients know about {to}")
            }
            ViewsHaveTarget { to, secs } => write!(
                f,
                "clients may list {to} as a host: waiting {secs} s until none reads from it"
            ),
            OutdatedReport { node } => {
                write!(f, "the leader is behind: waiting for a current report of {node}")
            }
            PrimingTurn { to } => {
                write!(f, "the disk on {to} is short of space, so its new replicas start in turn")
            }
            Flush { to } => write!(
                f,
                "the copy is correct; {to} gets {} s to write it to disk",
                ON_DISK_AFTER.as_secs()
            ),
            SlowFlush { to } => write!(
                f,
                "the copy is correct; {to} gets {} s to write it to disk, because the old disk has no room for a backup",
                ON_SLOW_DISK_AFTER.as_secs()
            ),
            AppendsPaused => write!(
                f,
                "it takes no appends for about two minutes after a move, until all clients know its hosts"
            ),
            Backoff { secs } => write!(f, "waiting {} after the previous move", age(*secs)),
            NodeMayReturn { secs } => write!(
                f,
                "the autopilot declares it lost unless it is back within {}, and then rebuilds the replicas that it can",
                age(*secs)
            ),
            LatePacket => write!(f, "a packet from an earlier request may still be in flight"),
            LateCopy => write!(f, "the last copy request may still be running"),

            SourceDown { from } => write!(
                f,
                "{from} is down: it will be removed first unless it is back within {} s",
                BACK_WITHIN.as_secs()
            ),
            TargetDown { to } => {
                write!(f, "{to} is down: start it, or it will be abandoned after a timeout")
            }
            VerifiedTargetDown { from, to } => {
                write!(f, "target {to} is down: {from} is kept unless the target comes back")
            }
            NoReport { to } => write!(f, "waiting for a report from {to}"),
            NotAvailable { to } => write!(f, "waiting for {to} to report its replica as available"),
            NoLeader => write!(f, "the raft group has no leader: start its other nodes"),
            SilentLeader => write!(
                f,
                "the partition's raft leader is unresponsive: it must report before another node is tried"
            ),
            NoCandidate => write!(f, "the partition has no replica that can become leader"),
            SourceLeads { from } => write!(f, "{from} still leads: start the dead replica's node"),
            NoCompleteSource => write!(f, "no complete old replica is up: start their nodes"),
            TooFewSources => {
                write!(f, "too few old replicas are up to verify the new one: start their nodes")
            }
            NoQuorumToRollBack { to } => write!(
                f,
                "the raft group cannot remove {to} without a quorum: start the other nodes"
            ),
            MayNotLeave { node, why } => write!(f, "{node} cannot be removed yet: {why}"),
            MayNotJoin { why } | NoTarget { why } => f.write_str(why),
            LeftoverNodeDown => write!(f, "the node is down"),
            MembersUnknown => write!(
                f,
                "no host has reported the raft members yet; nodes older than v3.5.2 may need an upgrade"
            ),

            Reserved { why } => {
                write!(f, "other new replicas reserve disk space for a moment: {why}")
            }

            Paused => write!(f, "paused: request the decommission again to resume it"),
            OldNode { why } => f.write_str(why),
            OnlyVersion { from } => write!(
                f,
                "{from} may have the only correct version of an extent, by a finding (cfs-master ctl scrub --status) or by its reported size"
            ),
            DutyNotOn { duty, mode } => write!(
                f,
                "{0} is set to {1}; to enable it: cfs-master ctl autopilot set {0} on",
                duty.text(),
                mode.text()
            ),

            DutyHeld { duty, brake } => write!(f, "{} is held: {}", duty.text(), explain(*brake)),
            NodeHeld { node, brake } => write!(
                f,
                "{}; if it is lost: cfs-master ctl autopilot approve {node}",
                explain(*brake)
            ),
            Obstacle(obstacle) => f.write_str(obstacle.text()),

            Copying { to, done, all } => {
                write!(f, "{to} copies: {} of {} MiB", done >> 20, all >> 20)
            }
            Verifying { to, done, all } => {
                write!(f, "{to} is being verified: {} of {} MiB", done >> 20, all >> 20)
            }
            Crcs { bytes } => write!(
                f,
                "waiting for the nodes to compute the CRCs of {} MiB, which they do 10 minutes after a copy",
                bytes >> 20
            ),
            Comparing { done, all } => {
                write!(f, "the replicas are being compared: {} of {} MiB", done >> 20, all >> 20)
            }
            Scrub => write!(
                f,
                "the other hosts have restarted, and may have lost overwrites: the partition is scrubbed first"
            ),
            LeftoverOn { node } => {
                write!(f, "the replica from the previous attempt is being deleted on {node}")
            }
            LeftoverInZone => {
                write!(f, "an earlier replica in the same zone is still being deleted")
            }
            Leftover { why } => write!(f, "an earlier replica is still being deleted: {why}"),
            NodeLimit { node, used } => write!(
                f,
                "{node} is at its limit as the source of {used} concurrent copies; to raise it: cfs-master ctl node set {node} --copies N"
            ),
            DiskLimit { node, disk, used } => write!(
                f,
                "{disk} on {node} is at its limit as the source of {used} concurrent copies; to raise it: cfs-master ctl settings set DecommissionFirstHostDiskParallelLimit N"
            ),
            VolumeLimit { repaired, all } => write!(
                f,
                "{repaired} of the volume's {all} data partitions are being repaired, which is the limit"
            ),
            LocalClientsAndRestart => write!(
                f,
                "it starts after the restart of a data node, once the clients on data nodes' machines write elsewhere"
            ),
            LocalClients { secs } => write!(
                f,
                "it starts in {secs} s, once the clients on data nodes' machines write elsewhere"
            ),
            OnlyWritable => write!(
                f,
                "clients can write only to this partition: let its volume get another, or make it read-only to accept failed writes"
            ),
            WriteBudget { moving: 0 } => write!(
                f,
                "clients need this partition for writes until they can use others again after a move or restart"
            ),
            WriteBudget { moving } => write!(
                f,
                "clients need this partition for writes while {moving} of the volume's data partitions are being moved"
            ),
            SetLimit { set, used } => write!(
                f,
                "node set {set} is at its limit with {used} concurrent moves; to raise it: cfs-master ctl settings set DecommissionLimit N"
            ),
            CopyLimit => write!(
                f,
                "its source or its targets are at their limit of concurrent copies; to raise it: cfs-master ctl autopilot set --node-copies N --disk-copies N"
            ),
            Displaced { by, actor } => {
                write!(f, "move {by} ({actor}) goes first; then this move is queued again")
            }
            Moves { count, first } => {
                let plural = if *count == 1 { "" } else { "s" };
                write!(
                    f,
                    "{count} move{plural} waiting; for the cause: cfs-master ctl why move {first}"
                )
            }
            Drain { node, disk } => write!(
                f,
                "waiting for the drain of {disk} on {node}; to drain more at a time: cfs-master ctl settings set DecommissionDiskLimit N"
            ),
            Queued => write!(f, "it is queued"),
            NodeLost => {
                write!(f, "the autopilot has given it up, and rebuilds the replicas that it can")
            }
            LeftoverInUse => {
                write!(f, "the node is a host of the partition, or its move deletes the replica")
            }
        }
    }
}

/// Why a partition that needs a move gets none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    NoQuorum,
    NoHealthyCopy,
    NoTarget,
    CommonCause,
    Forbidden,
    SingleReplica,
    NotWhole,
    MayReturn,
    BackingOff,
}

impl Obstacle {
    /// It does not end by itself.
    pub fn needs_operator(self) -> bool {
        self < Self::MayReturn
    }

    pub fn text(self) -> &'static str {
        match self {
            Self::NoQuorum => {
                "no raft quorum or leader; start the nodes, or run: cfs-master ctl recover ADDR"
            }
            Self::NoHealthyCopy => {
                "no healthy replica to copy from, or the faulty one may have the only correct version, by a scrub's finding, a restart of the others, or a last size that is larger or unknown; start its node, or choose one, remove the others and add new ones"
            }
            Self::NoTarget => "no eligible node is left, or none has room; add nodes or free space",
            Self::CommonCause => {
                "many running nodes have lost replicas; check their disks, or replace the replicas: cfs-master ctl autopilot run heal"
            }
            Self::Forbidden => {
                "a host needs an upgrade (NODE_VERSION in health), or moves of meta partitions are disabled; to enable those: cfs-master ctl settings set ForbidMpDecommission false"
            }
            Self::SingleReplica => {
                "a single replica, or a volume's only writable partition, moves only on request, because that blocks writes"
            }
            Self::NotWhole => {
                "a replica is unhealthy, missing or surplus, or a failed operation has not been reset"
            }
            Self::MayReturn => {
                "the autopilot's wait has not passed, in which the replica may return or be added; a node that has just started gets 10 minutes to load it"
            }
            Self::BackingOff => {
                "waiting after the previous move, or for a scrub after a node's restart"
            }
        }
    }
}

/// A brake's cause, and how it lifts.
pub fn explain(brake: Brake) -> &'static str {
    match brake {
        Brake::Hold => {
            "an operator has put the autopilot on hold; to end that: cfs-master ctl autopilot hold --end"
        }
        Brake::Restore => "the restored metadata may be incomplete; see: cfs-master ctl adopt",
        Brake::NewLeader => "a new master leader watches the nodes for a minute first",
        Brake::Maintenance => "maintenance or a planned restart is in progress",
        Brake::CommonCause => {
            "several nodes have failed together, or the master leader is cut off from them"
        }
        Brake::SecondOpinion => {
            "a node sends no heartbeats, but accepts connections from a master, still leads raft groups, or retries a refused registration"
        }
        Brake::Fuse => "the limit of nodes that are given up in 24 hours has been reached",
        Brake::HealFirst => "a node is unreachable or being healed, or was recently",
        Brake::Window => "it is outside its time window",
        Brake::Budget => {
            "its budget for 24 hours is spent; to raise it: cfs-master ctl autopilot set --balance-gib N"
        }
    }
}

/// Linux writes a dirty page back after 35 s by default. The rest is for a busy disk.
pub const ON_DISK_AFTER: Duration = Duration::from_secs(60);

/// Linux only starts the writeback then. Until this time the old replica stays, or its backup does.
pub const ON_SLOW_DISK_AFTER: Duration = Duration::from_mins(10);

/// A node that restarts is back by then. Only after that does its replica leave before the new one
/// is verified.
pub(crate) const BACK_WITHIN: Duration = Duration::from_secs(60);

/// A marked decommission begins no sooner, as in v3.5.3: one that is requested meanwhile may have a
/// higher weight.
pub const BEGIN_AFTER_SECS: i64 = 5;
