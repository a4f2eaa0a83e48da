//! The invariants, one file each, each with a case that must fail it. They
//! are pure functions of their arguments, except that they count their [`exemptions`].

pub mod acknowledged;
pub mod agreement;
pub mod at_rest;
pub mod audit;
pub mod autopilot;
pub mod backups;
pub mod blame;
pub mod bounds;
pub mod bytes;
pub mod causes;
pub mod claims;
pub mod cluster_state;
pub mod concurrency;
pub mod contents;
pub mod convergence;
pub mod copies;
pub mod delays;
pub mod deletions;
pub mod diagnosis;
pub mod diff;
pub mod digests;
pub mod drains;
pub mod durable;
pub mod envelope;
pub mod exemptions;
pub mod first_host;
pub mod ground;
pub mod ids;
pub mod in_flight;
pub mod incidents;
pub mod inodes;
pub mod intrusion;
mod invariant;
pub mod lag;
pub mod leaders;
pub mod ledger;
pub mod linear;
pub mod log;
pub mod model;
pub mod namespace;
pub mod orders;
pub mod patience;
pub mod placement;
pub mod progress;
pub mod promises;
pub mod reads;
pub mod records;
pub mod references;
pub mod repeat;
pub mod replies;
pub mod settings;
pub mod slots;
pub mod stops;
pub mod successes;
pub mod survival;
pub mod tasks;
pub mod times;
pub mod transitions;
pub mod usage;
pub mod versions;
pub mod views;
pub mod waits;

pub use invariant::Invariant;

use crate::tally::ran;
use std::fmt;
use std::time::Duration;

/// An invariant is broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub invariant: Invariant,
    pub text: String,
    /// Something did not happen in time. Otherwise something happened that never may.
    pub is_liveness: bool,
}

impl Violation {
    pub fn new(invariant: Invariant, text: impl Into<String>) -> Self {
        // A verdict is one line, whatever a reply says.
        Self { invariant, text: text.into().replace('\n', " "), is_liveness: false }
    }

    /// A failure of liveness.
    pub fn late(invariant: Invariant, text: impl Into<String>) -> Self {
        Self { is_liveness: true, ..Self::new(invariant, text) }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.text)
    }
}

/// The published state of a master at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    pub at: Duration,
    /// By position.
    pub master: usize,
    /// How often its program was started.
    pub incarnation: u64,
    /// The number of its disk: a new disk has made no promise yet.
    pub disk: u64,
    pub term: u64,
    pub leads: bool,
    /// For reports: `L`eader, `F`ollower, `C`andidate, `l`earner, `o`ut of the group.
    pub role: char,
    pub applied: u64,
    pub digest: u64,
}
