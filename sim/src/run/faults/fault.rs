//! Faults as values: their kind, host, beginning and duration. A run's schedule is drawn before its
//! first event (`draw.rs`); "the leader" is the master that leads when the fault begins.
//!
//! The classes of faults, and the faults that belong to them:
//!
//! | class | faults |
//! |---|---|
//! | FN1 partitions | isolate, cut from masters, cut from others, one way, bridge, asleep and cut, handover |
//! | FN2 clogging, flapping, delays | clog, flap, slow, slow pair, two modes, delay reports |
//! | FN3 silent death, stalls | silent death, stall |
//! | FN4 bytes in pieces, resets at a byte | chop, reset, reset at a byte |
//! | FN5 flipped, duplicated and replayed bytes | flip, replay between masters, replay reports |
//! | FP1 crashes | kill, crash at a step, crash in a move, panic |
//! | FP2 whole cluster, crash loop, disks | kill all, kill machine, crash loop, lost disk |
//! | FP3 pauses | pause, pause node, starve |
//! | FP4 rolling restart | rolling restart, in some runs into another version |
//! | FC1 clocks | drift, jump |
//! | FD1 disks that fail | failing sync, full disk, hanging disk, slow disk; a crash loses what is not synced |
//! | FD2 silent damage, interrupted snapshots | bad value, lost record, crash at a snapshot step |
//! | FM1 membership | replace |
//! | FS1 nodes do it late, twice, unheard | mishap |
//! | FS2 wrong reports | wrong report, rot |
//! | FS3 nodes come and go | kill node, isolate node, flap node, all nodes, kill helper |
//! | FA1 hostile clients | hostile |
//! | FR1 small limits | options of the run, not faults: see `Options::is_small` and below |

use crate::nodes::Mishap;
use crate::run::faults::crash_point::CrashPoint;
use cfs_master::marks::Branch;
use cfs_master::model::{Phase, Task};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// The master that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    Leader,
    /// A master that does not lead; the number chooses.
    Follower(u64),
    /// A master by position.
    Master(usize),
}

/// The hosts whose links with masters a network fault changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    Masters,
    Nodes,
    Clients,
}

/// The disk with which a master comes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Disk {
    Empty,
    /// A copy of another master's; the number chooses.
    Other(u64),
    /// Its disk before the last replacement, or an empty one. (Never an older copy of the same
    /// disk: no master could tell the two apart, and raft needs all promises.)
    Former,
}

/// A false report of a storage node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WrongReport {
    NoSpace,
    /// Capacities at the end of their range.
    HugeSpace,
    /// It reports none of its partitions.
    NoPartitions,
    /// It reports a partition that does not exist.
    StrangePartition,
    LostDisk,
    BadDisk,
    /// Nearly all memory or disk space is in use.
    NearlyFull,
    /// Fields that are otherwise constant have other values; the bits choose them.
    Odd(u32),
}

/// The behaviour of a hostile client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Hostile {
    /// Random bytes on the HTTP port, and on the raft port.
    Garbage,
    RaftGarbage,
    /// Half a request head, then silence.
    HalfHead,
    HugeHead,
    HugeBody,
    /// Many bodies that begin and never end.
    HalfBodies,
    /// Many requests and no answer read.
    NeverReads,
    /// A volume is asked for and the connection is reset at once.
    Abandons,
    OddParameters,
    /// Many connections, held.
    Crowd,
    /// The volumes are asked for again and again, of this master only; each answer is judged.
    Impatient,
    /// The same by many clients at a time, whose answers do not matter.
    Throng,
}

/// What is gone permanently when everything else heals: the cluster is judged without it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    /// A master, by position. The operator takes it out of the group. `errs`: another one first.
    Master { who: usize, errs: bool },
    /// The disk of a master, which answers nothing any more. The master stays in the group.
    Disk { who: usize },
    /// The way from one master to another.
    Link { from: usize, to: usize },
    /// A storage node, by position.
    Node { node: usize },
    /// A host of the data partition whose move began last, or else any data node; the number chooses.
    InMove { number: u64 },
    /// All storage nodes of a zone.
    Zone { zone: u64 },
}

impl Loss {
    pub fn is_of_nodes(&self) -> bool {
        matches!(self, Loss::Node { .. } | Loss::InMove { .. } | Loss::Zone { .. })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// A master loses power, and so do the storage nodes on its machine.
    KillMachine {
        who: Target,
    },
    /// A flash node or an lc node, by position.
    KillHelper {
        helper: usize,
        power: bool,
    },
    /// A master dies, starts again at the fault's end. `power`: it loses what it had not synced.
    Kill {
        who: Target,
        power: bool,
    },
    /// All masters die within moments of each other.
    KillAll {
        power: bool,
    },
    /// A master loses power at one of its next steps of a kind, starts again at the fault's end.
    CrashAt {
        who: Target,
        point: CrashPoint,
        after: u32,
    },
    /// A master dies several times, each time as soon as it runs.
    CrashLoop {
        who: Target,
        times: u64,
    },
    /// A master comes back with another disk. At the fault's end an operator empties, removes and
    /// adds it.
    LostDisk {
        who: Target,
        disk: Disk,
    },
    /// A value in a master's log is damaged. At the fault's end an operator empties, removes and
    /// adds it.
    BadValue {
        who: Target,
        number: u64,
    },
    /// A record in a master's state store is lost, or another one than it was.
    LostRecord {
        who: Target,
        number: u64,
        lost: bool,
        /// The seal of the store goes too, so that only the other masters can tell.
        #[serde(default)]
        unsealed: bool,
    },
    /// A master is removed from the group and added again, `emptied` or as it is.
    Replace {
        who: Target,
        emptied: bool,
    },
    /// All masters are restarted one after the other, with this pause. `asked`: each may finish
    /// what it does.
    RollingRestart {
        millis: u64,
        #[serde(default)]
        asked: bool,
    },
    /// A master's disk fails at its next sync. Its program must end, and is started again.
    DiskFails {
        who: Target,
    },
    /// One follower dies. Soon after, the program of the other one is killed while it syncs its
    /// log, and then its machine loses power.
    PowerAfterKill {
        who: Target,
        millis: u64,
    },
    /// A master's disk is full.
    DiskFull {
        who: Target,
    },
    /// A master's disk answers nothing, not even with an error.
    DiskHangs {
        who: Target,
    },
    /// A task of a master panics; the number chooses the task.
    Panic {
        who: Target,
        task: u64,
    },
    /// The next syncs of a master take longer by this time.
    DiskStalls {
        who: Target,
        millis: u64,
        times: u32,
    },
    /// A master is cut off from all other hosts.
    Isolate {
        who: Target,
    },
    /// A master is cut from the other masters only: clients and storage nodes still reach it.
    CutFromMasters {
        who: Target,
    },
    /// A master is cut off from all hosts but the masters.
    CutFromOthers {
        who: Target,
    },
    /// A master is heard by no other master, or hears none.
    OneWay {
        who: Target,
        deaf: bool,
    },
    /// Two masters do not hear each other; the third hears both.
    CutPair {
        a: usize,
        b: usize,
    },
    /// The leader loses power before or after it sends something, while a move is at this step. The
    /// requests of the step fail too.
    CrashInMove {
        task: Task,
        phase: Phase,
        sent: bool,
    },
    /// The links between masters are cut one by one, one way each, and joined again in another
    /// order.
    Clog {
        order: u64,
    },
    /// The links between masters take much longer.
    Slow {
        millis: u64,
    },
    /// The links between two masters take much longer.
    SlowPair {
        a: usize,
        b: usize,
        millis: u64,
    },
    /// Some messages between masters take much longer.
    TwoModes {
        millis: u64,
        per_mille: u64,
    },
    /// Connections stall permanently after this many bytes in one direction.
    Stall {
        reach: Reach,
        bytes: u64,
    },
    /// Every connection between two masters is reset.
    Reset {
        a: usize,
        b: usize,
    },
    /// Connections are reset after this many bytes in one direction.
    ResetAt {
        reach: Reach,
        bytes: u64,
    },
    /// A link between masters is cut and joined again and again.
    Flap {
        a: usize,
        b: usize,
    },
    /// Streams give and take a few bytes at a time.
    Chop {
        reach: Reach,
        bytes: usize,
    },
    /// Bits flip in raft messages between masters.
    Flip {
        one_in: u64,
    },
    /// Raft messages of a master are sent again at the fault's end.
    ReplayRaft {
        a: usize,
        b: usize,
    },
    /// Reports of a storage node are sent again at the fault's end.
    ReplayReports {
        node: u64,
        master: usize,
    },
    /// What one storage node posts, or all, arrives this much later, and so after newer reports.
    DelayReports {
        node: Option<u64>,
        millis: u64,
    },
    /// Each report costs the leader so much CPU time.
    Starve {
        millis: u64,
    },
    /// A master's program is paused.
    Pause {
        who: Target,
    },
    /// A master's program is paused, and goes on while it is still cut off from the other masters.
    /// It does not know of the next leader, and clients reach it.
    AsleepAndCut {
        who: Target,
    },
    /// A sequence: messages from or to a master are held, another master takes over and commits, the first
    /// one takes over again if it `returns`, and the messages arrive.
    Handover {
        who: Target,
        held: Reach,
        outgoing: bool,
        commits: u64,
        returns: bool,
    },
    /// A master's clock runs fast or slow.
    Drift {
        who: Target,
        ppm: i64,
    },
    /// A master's wall clock jumps.
    Jump {
        who: Target,
        seconds: i64,
    },
    /// A storage node dies, starts again at the fault's end; the number chooses.
    KillNode {
        node: u64,
        power: bool,
    },
    /// A storage node is cut off from all other hosts.
    IsolateNode {
        node: u64,
    },
    /// A storage node is cut off and joined again and again.
    FlapNode {
        node: u64,
    },
    /// A storage node's program is paused.
    PauseNode {
        node: u64,
    },
    /// All storage nodes of a zone die. When they start again, all register at once.
    KillZone {
        zone: u64,
        power: bool,
    },
    /// The next operations of a kind have a fault, on one storage node or on any.
    Mishap {
        node: Option<u64>,
        opcode: u8,
        /// Only operations on partitions whose replicas were moved, on any node.
        #[serde(default)]
        of_moves: bool,
        mishap: Mishap,
        times: u32,
    },
    WrongReport {
        node: u64,
        what: WrongReport,
    },
    /// The disk of a data node inverts a byte of a replica. That is undone when all faults heal.
    Rot {
        node: u64,
    },
    /// A data node stops, and starts with its disks at one of the [`MOUNTS`](crate::nodes::MOUNTS).
    Remount {
        node: u64,
        mounts: usize,
    },
    /// The replicas of a meta node lose their contents. That is undone when all faults heal.
    WipeNames {
        node: u64,
    },
    Hostile {
        master: usize,
        what: Hostile,
    },
}

/// A fault in its place in the schedule.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Planned {
    pub at: Duration,
    pub lasts: Duration,
    pub fault: Fault,
    pub aim: Option<Aim>,
}

/// A fault waits for a master to reach a mark, and hits that master. It lasts as much shorter as it may
/// wait, so it always ends within its place in the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Aim {
    /// `None`: any mark at which no fault has begun in this run.
    pub mark: Option<Branch>,
    /// After this time it begins anyway.
    pub within: Duration,
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:>8.3}s for {:>7.3}s {:?}",
            self.at.as_secs_f64(),
            self.lasts.as_secs_f64(),
            self.fault
        )?;
        match self.aim {
            Some(Aim { mark: Some(mark), .. }) => write!(f, " at {mark:?}"),
            Some(_) => write!(f, " at a mark"),
            None => Ok(()),
        }
    }
}

/// All classes, in the order of the table above.
pub const CLASSES: [&str; 18] = [
    "FN1", "FN2", "FN3", "FN4", "FN5", "FP1", "FP2", "FP3", "FP4", "FC1", "FD1", "FD2", "FM1",
    "FS1", "FS2", "FS3", "FA1", "FR1",
];

impl Fault {
    /// The class, and the name in the report.
    pub fn class(&self) -> (&'static str, &'static str) {
        match self {
            Fault::Kill { power: true, .. } => ("FN3", "silent death"),
            Fault::Kill { power: false, .. } => ("FP1", "kill"),
            Fault::KillMachine { .. } => ("FP2", "kill machine"),
            Fault::KillHelper { .. } => ("FS3", "kill helper"),
            Fault::KillAll { .. } => ("FP2", "kill all"),
            Fault::CrashAt { point, .. } if point.is_of_snapshot() => {
                ("FD2", "crash at a snapshot step")
            }
            Fault::CrashAt { .. } => ("FP1", "crash at a step"),
            Fault::CrashInMove { .. } => ("FP1", "crash in a move"),
            Fault::CrashLoop { .. } => ("FP2", "crash loop"),
            Fault::LostDisk { .. } => ("FP2", "lost disk"),
            Fault::BadValue { .. } => ("FD2", "bad value"),
            Fault::LostRecord { .. } => ("FD2", "lost record"),
            Fault::Replace { .. } => ("FM1", "replace"),
            Fault::RollingRestart { .. } => ("FP4", "rolling restart"),
            Fault::DiskFails { .. } => ("FD1", "failing sync"),
            Fault::PowerAfterKill { .. } => ("FD1", "power after a kill"),
            Fault::DiskFull { .. } => ("FD1", "full disk"),
            Fault::DiskHangs { .. } => ("FD1", "hanging disk"),
            Fault::DiskStalls { .. } => ("FD1", "slow disk"),
            Fault::Panic { .. } => ("FP1", "panic"),
            Fault::Isolate { .. } => ("FN1", "isolate"),
            Fault::CutFromMasters { .. } => ("FN1", "cut from masters"),
            Fault::CutFromOthers { .. } => ("FN1", "cut from others"),
            Fault::OneWay { .. } => ("FN1", "one way"),
            Fault::AsleepAndCut { .. } => ("FN1", "asleep and cut"),
            Fault::CutPair { .. } => ("FN1", "bridge"),
            Fault::Handover { .. } => ("FN1", "handover"),
            Fault::Clog { .. } => ("FN2", "clog"),
            Fault::Slow { .. } => ("FN2", "slow"),
            Fault::SlowPair { .. } => ("FN2", "slow pair"),
            Fault::TwoModes { .. } => ("FN2", "two modes"),
            Fault::Stall { .. } => ("FN3", "stall"),
            Fault::Reset { .. } => ("FN4", "reset"),
            Fault::ResetAt { .. } => ("FN4", "reset at a byte"),
            Fault::Flap { .. } => ("FN2", "flap"),
            Fault::Chop { .. } => ("FN4", "chop"),
            Fault::Flip { .. } => ("FN5", "flip"),
            Fault::ReplayRaft { .. } => ("FN5", "replay between masters"),
            Fault::ReplayReports { .. } => ("FN5", "replay reports"),
            Fault::DelayReports { .. } => ("FN2", "delay reports"),
            Fault::Starve { .. } => ("FP3", "starve"),
            Fault::Pause { .. } => ("FP3", "pause"),
            Fault::Drift { .. } => ("FC1", "drift"),
            Fault::Jump { .. } => ("FC1", "jump"),
            Fault::KillNode { .. } => ("FS3", "kill node"),
            Fault::IsolateNode { .. } => ("FS3", "isolate node"),
            Fault::FlapNode { .. } => ("FS3", "flap node"),
            Fault::PauseNode { .. } => ("FP3", "pause node"),
            Fault::KillZone { .. } => ("FS3", "kill zone"),
            Fault::Mishap { .. } => ("FS1", "mishap"),
            Fault::WrongReport { .. } => ("FS2", "wrong report"),
            Fault::Rot { .. } => ("FS2", "rot"),
            Fault::WipeNames { .. } => ("FS2", "wipe meta replicas"),
            Fault::Remount { .. } => ("FS3", "remount"),
            Fault::Hostile { .. } => ("FA1", "hostile"),
        }
    }

    /// The master that it hits, if it hits one.
    pub fn target(&self) -> Option<Target> {
        let mut fault = *self;
        fault.target_mut().copied()
    }

    fn target_mut(&mut self) -> Option<&mut Target> {
        match self {
            Fault::Kill { who, .. }
            | Fault::KillMachine { who }
            | Fault::CrashAt { who, .. }
            | Fault::CrashLoop { who, .. }
            | Fault::LostDisk { who, .. }
            | Fault::BadValue { who, .. }
            | Fault::LostRecord { who, .. }
            | Fault::Replace { who, .. }
            | Fault::DiskFails { who }
            | Fault::PowerAfterKill { who, .. }
            | Fault::DiskFull { who }
            | Fault::DiskHangs { who }
            | Fault::Panic { who, .. }
            | Fault::DiskStalls { who, .. }
            | Fault::Isolate { who }
            | Fault::CutFromMasters { who }
            | Fault::CutFromOthers { who }
            | Fault::OneWay { who, .. }
            | Fault::Pause { who }
            | Fault::AsleepAndCut { who }
            | Fault::Handover { who, .. }
            | Fault::Drift { who, .. }
            | Fault::Jump { who, .. } => Some(who),
            _ => None,
        }
    }

    /// The same fault on the storage node at this position, if it is one of a node.
    pub fn on_node(mut self, position: u64) -> Self {
        match &mut self {
            Fault::KillNode { node, .. }
            | Fault::IsolateNode { node }
            | Fault::FlapNode { node }
            | Fault::PauseNode { node }
            | Fault::Rot { node }
            | Fault::WrongReport { node, .. } => *node = position,
            _ => {}
        }
        self
    }

    /// The same fault for a cluster with a single master, if there is one.
    pub fn of_one(mut self) -> Option<Self> {
        if let Some(target) = self.target_mut() {
            *target = Target::Leader;
        }
        match &mut self {
            Fault::LostDisk { .. }
            | Fault::BadValue { .. }
            | Fault::LostRecord { .. }
            | Fault::Replace { .. }
            | Fault::PowerAfterKill { .. }
            | Fault::CutFromMasters { .. }
            | Fault::AsleepAndCut { .. }
            | Fault::OneWay { .. }
            | Fault::Handover { .. }
            | Fault::CutPair { .. }
            | Fault::Clog { .. }
            | Fault::Slow { .. }
            | Fault::SlowPair { .. }
            | Fault::TwoModes { .. }
            | Fault::Reset { .. }
            | Fault::Flap { .. }
            | Fault::Flip { .. }
            | Fault::ReplayRaft { .. }
            | Fault::Stall { reach: Reach::Masters, .. }
            | Fault::ResetAt { reach: Reach::Masters, .. }
            | Fault::Chop { reach: Reach::Masters, .. } => return None,
            Fault::ReplayReports { master, .. } | Fault::Hostile { master, .. } => *master = 0,
            _ => {}
        }
        Some(self)
    }

    /// Whether it may take a master, or the masters' quorum, out of action: a survivable run has
    /// one of these at a time.
    pub fn is_of_masters(&self) -> bool {
        !matches!(
            self,
            Fault::KillNode { .. }
                | Fault::IsolateNode { .. }
                | Fault::FlapNode { .. }
                | Fault::PauseNode { .. }
                | Fault::KillZone { .. }
                | Fault::KillHelper { .. }
                | Fault::Mishap { .. }
                | Fault::WrongReport { .. }
                | Fault::Hostile { .. }
                | Fault::Rot { .. }
                | Fault::Remount { .. }
                | Fault::WipeNames { .. }
                | Fault::ReplayReports { .. }
                | Fault::DelayReports { .. }
                | Fault::Starve { .. }
        )
    }
}
