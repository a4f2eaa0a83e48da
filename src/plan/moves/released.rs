//! Released items that the product no longer decides with, and their conversions.

use super::queue::{self, Loads};
use super::{Action, Ask, MoveChange, MoveView};
use crate::autopilot::{Cause, Drains};
use crate::cluster::Cluster;
use crate::model::{DataPartition, Move};
use crate::placement::{Random, Selectors};
use crate::waits::Reason;
use std::time::Duration;

/// What a move does next.
#[derive(Clone, Debug, PartialEq)]
pub enum Next {
    Wait(Wait),
    /// It may begin once it has a target and a place under the limits.
    Begin,
    /// Ask nodes; [`MoveView::after_answer`] says what follows.
    Ask(Ask),
    Change(MoveChange),
}

/// What a move waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wait {
    /// Shown to operators.
    pub why: String,
    /// Monotonic time at which to check again, even if nothing happens.
    pub until: Option<Duration>,
}

impl Wait {
    pub fn of(reason: &Reason, until: Option<Duration>) -> Self {
        Self { why: reason.to_string(), until }
    }
}

impl From<Action> for Next {
    fn from(action: Action) -> Self {
        match action {
            Action::Wait(reason, until) => Self::Wait(Wait::of(&reason, until)),
            Action::Begin => Self::Begin,
            Action::Ask(ask) => Self::Ask(ask),
            Action::Change(change) => Self::Change(change),
        }
    }
}

impl MoveView<'_> {
    pub fn next(&self) -> Next {
        self.action().into()
    }
}

/// The decision about a decommission that may begin.
#[derive(Clone, Debug, PartialEq)]
pub enum Start {
    Change(MoveChange),
    Wait(String),
}

/// Decides whether a decommission begins. What it takes of the limits is added to `loads`.
pub fn start(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    loads: &mut Loads,
    dp: &DataPartition,
    mv: &Move,
    random: &mut Random<'_>,
) -> Start {
    queue::admit(cluster, selectors, (loads, &mut Drains::new(cluster)), dp, mv, random)
        .map_or_else(|reason| Start::Wait(reason.to_string()), Start::Change)
}

/// A move that 857264c has stored has its cause only in these words. No other one steers a move.
pub(super) fn cause_in(why: &str) -> Option<Cause> {
    match why {
        "a replica's disk is broken" => Some(Cause::DiskBroken),
        "a replica is damaged" => Some(Cause::Damaged),
        _ => None,
    }
}

/// The same for the disk that a drain's move empties, from v3.5.3's text `disk(NODE_PATH)_KIND_dp(ID)`.
pub(super) fn disk_in(mv: &Move) -> Option<&str> {
    let rest = mv.why.strip_prefix("disk(")?.strip_prefix(&mv.from)?.strip_prefix('_')?;
    rest.rsplit_once(")_").map(|(disk, _)| disk)
}
