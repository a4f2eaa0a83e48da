//! What a [`Move`] keeps besides its goal and its phase.

use crate::{
    Cause, DataPartition, DecommissionDisk, DecommissionStatus, DecommissionType, Evidence, Move,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Why a move was started, and which disk it empties.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Origin {
    /// `None` unless the autopilot has started it.
    pub cause: Option<Cause>,
    /// Empty unless it is the decommission of a data replica.
    pub from_disk: String,
    /// Of a data replica's decommission: whether an operator or a broken disk has started it.
    pub kind: DecommissionType,
}

impl Move {
    /// A decommission with what the Go master keeps in the partition's record: its type, its disk and its pause.
    #[must_use]
    pub fn with_fields_of(&self, dp: &DataPartition) -> Self {
        let mut mv = self.clone();
        if mv.task.is_decommission() {
            mv.origin.kind = dp.decommission_type;
            mv.origin.from_disk = dp.decommission_src_disk_path.to_string();
            mv.is_paused = dp.decommission_status == DecommissionStatus::PAUSE;
        }
        mv
    }
}

/// The result of comparing its replicas.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Proof {
    pub is_made: bool,
    /// Every extent was compared. Otherwise a scrub follows.
    pub is_complete: bool,
    /// The hosts that could not be read.
    pub absent: Vec<String>,
    /// When the nodes that take over had started, unix seconds. A power loss can undo what they had.
    pub heirs: BTreeMap<String, i64>,
    /// A slow disk may not have the new replica yet.
    pub may_be_unsynced: bool,
    /// The leaving replica took appends, so not all of its extents could be listed; or a hole was taken for
    /// a deletion.
    pub may_have_more: bool,
    /// What the leaving replica has, and those that stay lack.
    pub objection: Option<String>,
    /// The size of the largest old replica, if the move has a fence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_bytes: Option<u64>,
}

/// A copy that is proven, and has yet to reach the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Settling {
    pub evidence: Option<Evidence>,
    pub bytes_read: u64,
    /// When the target's process started, unix seconds. The proof does not survive its restart.
    pub target_started: i64,
}

/// Stops appends on nodes without a repairing flag. It outlasts an upgrade of the nodes, which would
/// not set their flag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Fence {
    pub is_on: bool,
    /// It was turned on without an old replica that could refuse the senders that do not know it yet.
    pub is_late: bool,
    /// An attempt of the move has failed because a client keeps appending to an open file.
    pub is_bypassed: bool,
}

/// A queued move, and what its partition's record said of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Displaced {
    pub mv: Move,
    pub disk: String,
    /// The generation of its drain.
    pub term: u64,
}

impl Displaced {
    /// The move that waits behind this one.
    pub fn behind(mv: &Move) -> Option<Self> {
        let mut it = Self::clone(mv.displaced.as_ref()?);
        (it.mv.kind, it.mv.partition) = (mv.kind, mv.partition);
        Some(it)
    }

    /// All moves that wait behind this one.
    pub fn chain(mv: &Move) -> impl Iterator<Item = Self> + use<> {
        std::iter::successors(Self::behind(mv), |it| Self::behind(&it.mv))
    }

    /// Takes the move with this number out of the queue behind `first`.
    pub fn remove(first: &mut Move, number: u64) -> Option<Move> {
        let mut next = Self::behind(first)?;
        if next.mv.number == number {
            first.displaced = next.mv.displaced.clone();
            return Some(next.mv);
        }
        let removed = Self::remove(&mut next.mv, number);
        first.displaced = Some(Box::new(next));
        removed
    }

    /// Marks the move with this number as cancelled, and leaves it in the queue behind `first`.
    pub fn mark_cancelled(first: &mut Move, number: u64) {
        let Some(mut next) = Self::behind(first) else { return };
        if next.mv.number == number {
            next.mv.cancelled = true;
            next.mv.is_paused = false;
        } else {
            Self::mark_cancelled(&mut next.mv, number);
        }
        first.displaced = Some(Box::new(next));
    }

    pub fn is_of(&self, drain: &DecommissionDisk) -> bool {
        (&self.mv.from, &self.disk) == (&drain.src_addr, &drain.disk_path)
    }
}
