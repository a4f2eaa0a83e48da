//! What the autopilot does, would do, or cannot do, and why.

use crate::model::{Brake, Cause, Duty, MediaType, PartitionKey};
use crate::waits::Obstacle;
use std::collections::BTreeMap;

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
