//! What the autopilot does, would do, or cannot do, and why.

use crate::model::{Brake, Cause, Duty, MediaType, PartitionKey};
use serde::Serialize;
use std::collections::BTreeMap;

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

/// A move of a replica, or a transfer of leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub cause: Cause,
    pub key: PartitionKey,
    /// Empty if a replica is only added.
    pub from: String,
    /// Empty if the partition has a spare replica already.
    pub to: String,
    /// Empty: any.
    pub to_disk: String,
    /// The host that is copied from.
    pub source: String,
    pub bytes: u64,
}

/// The state of one duty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Progress {
    pub brake: Option<Brake>,
    /// Moves in flight.
    pub running: usize,
    /// Partitions that are known to need a move or a transfer, including the `blocked` ones.
    pub waiting: usize,
    pub blocked: Vec<(Obstacle, usize)>,
    pub bytes_left: u64,
    /// An estimate, while moves run.
    pub secs_left: Option<u64>,
    /// In `advise`: what `on` would start now.
    pub next: Vec<Proposal>,
}

impl Progress {
    /// Partitions that a pass does not wait for.
    pub(super) fn stuck(&self) -> usize {
        self.blocked
            .iter()
            .filter(|it| it.0.needs_operator() && it.0 != Obstacle::CommonCause)
            .map(|it| it.1)
            .sum()
    }

    pub fn has_work(&self) -> bool {
        self.running + self.waiting + self.next.len() > 0 || self.bytes_left > 0
    }
}

/// How full the data nodes of a zone and medium are, 0 to 1.
#[derive(Clone, Debug, PartialEq)]
pub struct Spread {
    pub zone: String,
    pub media: MediaType,
    pub nodes: usize,
    pub lowest: f64,
    pub mean: f64,
    pub highest: f64,
}

#[derive(Clone, Debug, Default)]
pub struct Status {
    /// The record's clock.
    pub clock: u64,
    pub duties: BTreeMap<Duty, Progress>,
    pub spread: Vec<Spread>,
}
