//! The autopilot's record: its settings, and what must survive a change of leader.

use super::Handover;
use super::slow::Marks;
use crate::ids::PartitionId;
use crate::limits::autopilot_wait_secs;
use crate::record::{is_unset, record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A job of the autopilot, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Duty {
    Heal,
    /// Adds the replicas that an operator has ordered for a volume. It has no mode.
    Replicas,
    Space,
    Placement,
    Balance,
    Leaders,
    /// Steers clients away from slow nodes. It moves no replica, and has no plan and no end.
    Slow,
}

impl Duty {
    /// What [`Self::list`] accepts, for error messages.
    pub const EXPECTED: &str = "all, or any of heal, space, placement, balance, leaders and slow";
    pub const WITH_MODE: [Self; 6] =
        [Self::Heal, Self::Space, Self::Placement, Self::Balance, Self::Leaders, Self::Slow];
    /// Those of them that can be planned, and run to an end.
    pub const PLANNED: [Self; 5] =
        [Self::Heal, Self::Space, Self::Placement, Self::Balance, Self::Leaders];

    pub fn text(self) -> &'static str {
        match self {
            Self::Heal => "heal",
            Self::Replicas => "replicas",
            Self::Space => "space",
            Self::Placement => "placement",
            Self::Balance => "balance",
            Self::Leaders => "leaders",
            Self::Slow => "slow",
        }
    }

    /// Parses `all`, or names separated by commas.
    pub fn list(text: &str) -> Option<Vec<Self>> {
        let named = |name: &str| Self::WITH_MODE.into_iter().find(|it| it.text() == name.trim());
        match text {
            "all" => Some(Self::WITH_MODE.to_vec()),
            _ => text.split(',').map(named).collect(),
        }
    }
}

/// Why a replica or a leader moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    NodeLost,
    DiskBroken,
    ReplicaLost,
    Damaged,
    TooFewReplicas,
    MoreReplicas,
    DiskFull,
    WrongZones,
    SameMachine,
    SameRack,
    SeveralSets,
    UnevenNodes,
    UnevenDisks,
    UnevenLeaders,
}

impl Cause {
    pub fn duty(self) -> Duty {
        match self {
            Self::NodeLost
            | Self::DiskBroken
            | Self::ReplicaLost
            | Self::Damaged
            | Self::TooFewReplicas => Duty::Heal,
            Self::MoreReplicas => Duty::Replicas,
            Self::DiskFull => Duty::Space,
            Self::WrongZones | Self::SameMachine | Self::SameRack => Duty::Placement,
            Self::SeveralSets | Self::UnevenNodes | Self::UnevenDisks => Duty::Balance,
            Self::UnevenLeaders => Duty::Leaders,
        }
    }

    pub fn text(self) -> &'static str {
        match self {
            Self::NodeLost => "a replica's node is lost",
            Self::DiskBroken => "a replica's disk is broken",
            Self::ReplicaLost => "a node has lost or stopped its replica",
            Self::Damaged => "a replica is damaged",
            Self::TooFewReplicas => "the partition has too few hosts",
            Self::MoreReplicas => "the volume's replica count was changed",
            Self::DiskFull => "a disk or a meta node's memory is nearly full",
            Self::WrongZones => "the replicas are in the wrong zones or in too few",
            Self::SameMachine => "two replicas share a machine",
            Self::SameRack => "two replicas share a rack",
            Self::SeveralSets => "the replicas are in several node sets of one zone",
            Self::UnevenNodes => "nodes are unevenly filled",
            Self::UnevenDisks => "disks are unevenly filled",
            Self::UnevenLeaders => "raft leaders are unevenly spread",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DutyMode {
    Off,
    /// Shows what `On` would start.
    #[default]
    Advise,
    On,
}

impl DutyMode {
    pub const ALL: [Self; 3] = [Self::Off, Self::Advise, Self::On];

    pub fn text(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Advise => "advise",
            Self::On => "on",
        }
    }
}

/// Why a duty starts nothing, or why an unreachable node keeps its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Brake {
    Hold,
    Restore,
    NewLeader,
    Maintenance,
    CommonCause,
    SecondOpinion,
    Fuse,
    HealFirst,
    Window,
    Budget,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct AutopilotSettings {
    /// By [`Duty::text`].
    pub modes: BTreeMap<String, DutyMode>,
    /// How long a node is unreachable, or a replica missing, before it is replaced.
    pub wait_secs: u64,
    /// Concurrent repairs into a node, and as many out of it.
    pub node_copies: u32,
    pub disk_copies: u32,
    /// What `balance` may copy in 24 hours; 0: a share of the stored bytes.
    pub balance_gib: u64,
    /// When `balance` may start moves, in minutes after midnight UTC. It may span midnight.
    pub window: Option<(u32, u32)>,
}

impl Default for AutopilotSettings {
    fn default() -> Self {
        let (modes, wait_secs) = (BTreeMap::new(), autopilot_wait_secs());
        Self { modes, wait_secs, node_copies: 4, disk_copies: 2, balance_gib: 0, window: None }
    }
}

impl AutopilotSettings {
    pub fn mode(&self, duty: Duty) -> DutyMode {
        match duty {
            Duty::Replicas => DutyMode::On,
            _ => self.modes.get(duty.text()).copied().unwrap_or_default(),
        }
    }

    pub fn set_mode(&mut self, duties: &[Duty], mode: DutyMode) {
        self.modes.extend(duties.iter().map(|duty| (duty.text().to_owned(), mode)));
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Hold {
    /// Unix seconds.
    pub until: i64,
    pub reason: String,
}

/// A node with replicas is unreachable. Times are on [`Autopilot::clock`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Outage {
    pub since: u64,
    /// The node is not given up before this, because a brake has just lifted.
    pub not_before: u64,
    pub brake: Option<Brake>,
    /// Its replicas are to be replaced.
    pub is_lost: bool,
    /// An operator has said so.
    pub is_approved: bool,
}

/// A data replica that follows the others of its partition into another node set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct PendingMove {
    pub duty: Duty,
    pub partition: PartitionId,
    pub from: String,
    pub to: String,
}

/// A planned restart holds the duties for this long, seconds.
const RESTART_SECS: i64 = 600;

/// Whether and when the autopilot heals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Healing {
    /// `heal` may force the raft group of two data replicas when one is lost.
    pub heals_pairs: bool,
    /// When a node was last prepared for a restart, unix seconds.
    pub restart_prepared: Option<i64>,
    /// Repairs are due, or were within the wait. A new leader starts that wait again.
    pub is_healing: bool,
}

impl Healing {
    pub fn is_restart_planned(&self, wall_secs: i64) -> bool {
        self.restart_prepared.is_some_and(|at| at.abs_diff(wall_secs) < RESTART_SECS.unsigned_abs())
    }
}

/// What an unreachable node has last reported of its replicas of pairs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LastSizes {
    /// The start of the outage.
    pub since: u64,
    /// Bytes of its replicas that the other one of the pair had not matched; `None`: unknown.
    pub unmatched: BTreeMap<u64, Option<u64>>,
}

record! {
    /// `~autopilot`.
    pub struct Autopilot at Key::Autopilot {
        settings: AutopilotSettings = "settings";
        hold: Option<Hold> = "hold";
        /// Duties that run until nothing is left to do, whatever their mode.
        passes: BTreeSet<Duty> = "passes";
        /// Seconds that leaders have counted on their monotonic clocks. It ignores wall clocks, and stops
        /// while there is no leader.
        clock: u64 = "clock";
        /// By address.
        outages: BTreeMap<String, Outage> = "outages";
        /// The nodes whose healing began without approval in the last 24 hours, and when.
        given_up: BTreeMap<String, u64> = "given-up";
        /// The end of each hour in which `balance` started moves, and their bytes.
        spent: Vec<(u64, u64)> = "spent";
        /// Zones and disks that have crossed a threshold, and have not reached their goal since.
        uneven: BTreeSet<String> = "uneven";
        pending: Vec<PendingMove> = "pending";
        healing: Healing = "kept", unless is_unset;
        handover: Handover = "handover", unless is_unset;
        /// By address.
        last_sizes: BTreeMap<String, LastSizes> = "last-sizes", unless is_unset;
        /// When a client on a data node's machine was last seen, unix seconds. It holds for all volumes and
        /// machines, because a scheduler can start the next one anywhere.
        local_client_seen: Option<i64> = "local-clients", unless is_unset;
        slow: Marks = "slow", unless is_unset;
    }
}

impl Autopilot {
    /// The mode in force, with passes.
    pub fn mode(&self, duty: Duty) -> DutyMode {
        match self.passes.contains(&duty) {
            true => DutyMode::On,
            false => self.settings.mode(duty),
        }
    }

    /// The duty may start moves, as far as operators are concerned.
    pub fn allows(&self, duty: Duty) -> bool {
        self.mode(duty) == DutyMode::On && self.hold.is_none()
    }
}
