//! Moves of replicas: records of our own (prefix `~`) beside the fields that v3.5.3 has in a
//! partition's record.
//!
//! v3.5.3 persists only the progress of a data partition's decommission: no requester, no past
//! steps, nothing of what a failure left on nodes. The key allows one [`Move`] per partition.

use super::Actor;
use super::autopilot::Duty;
use super::backups::Backup;
use super::move_details::{Displaced, Fence, Origin, Proof, Settling};
use crate::ids::{NodeId, NodeSetId, PartitionId, Term, VolumeId};
use crate::key::{Key, PartitionKind};
use crate::record::{JsonRecord, is_unset, record};
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, Lack};
use serde::{Deserialize, Serialize};

/// The goal of a move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Add a replica on `to`.
    #[default]
    Add,
    /// Remove the replica on `from`.
    Remove,
    /// Replace the replica on `from` by one on `to`. The old one goes first if it is dead. Else the
    /// move becomes a `Relay` when it begins.
    Replace,
    /// The same, the new one first.
    Relay,
}

/// The phase of a move. `plan::moves` lists the legal transitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Nothing was done yet. The move waits for its turn and for a target.
    #[default]
    Waiting,
    /// The raft group is asked to remove `from`, which is still a host.
    Leaving,
    /// The raft group is asked to add `to`, which is no host yet.
    Joining,
    /// `to` is a host and is asked to create its replica.
    Creating,
    /// The empty data replica on `to` takes its place in the raft log, and stops raft again.
    Priming,
    /// The replica on `to` copies the data.
    Repairing,
    /// The data replica on `to` replays the raft log, and is compared with the others.
    Verifying,
    /// `to` is verified. The raft group needs another leader than `from` before that is removed.
    Electing,
    /// The raft group is asked to remove `to` again.
    Retracting,
    /// `from` is no longer a host and is asked to delete its replica.
    Deleting,
}

/// How a move ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    #[default]
    Done,
    /// The move failed, and the steps it had taken were undone.
    Failed,
    /// Cancelled on request.
    Cancelled,
    /// The partition was deleted.
    PartitionGone,
}

/// One step that was taken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct StepTaken {
    pub step: String,
    /// Unix seconds.
    pub at: i64,
    /// Empty on success.
    pub error: String,
}

/// An attempt that was given up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct FailedAttempt {
    /// Empty if no node was chosen.
    pub to: String,
    /// Unix seconds.
    pub at: i64,
    pub error: String,
}

/// What proves that a new replica is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evidence {
    /// Data: it has every extent, and nothing was overwritten during the copy. Meta: it has applied
    /// all that the others had.
    AppliedIndex,
    /// The bytes that may have changed during the copy were compared with those of the source.
    Bytes,
}

/// How things stood before the first byte was copied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Baseline {
    /// The applied index of all old replicas.
    pub applied: u64,
    /// That of the new one, and when its node's process started, unix seconds.
    pub target_applied: u64,
    pub target_started: i64,
    /// The new replica replays entries from before the copy.
    pub replays: bool,
}

/// The copy that one attempt makes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Transfer {
    /// The raft log has never been cut, so the new replica needs no snapshot.
    pub skips_priming: bool,
    /// The node on which priming turned out to be needless. Its replica was deleted to begin again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarted_on: Option<NodeId>,
    /// The attempt was given up during the copy.
    pub is_broken_off: bool,
    /// `None`: only a comparison of the bytes can prove the copy.
    pub baseline: Option<Baseline>,
    pub evidence: Option<Evidence>,
    pub bytes_copied: u64,
    /// File data that masters have read for the proof.
    pub bytes_read: u64,
}

record! {
    /// `~move#<kind>#<partition>`: a replica of the partition is being moved.
    pub struct Move at Key::Move keyed(kind: PartitionKind, partition: PartitionId) {
        /// Unique among all moves, past ones included.
        number: u64 = "number";
        volume: VolumeId = "volume";
        task: Task = "task";
        phase: Phase = "phase";
        /// The node that loses its replica; empty when none does.
        from: String = "from";
        /// Its raft identity.
        from_id: NodeId = "from-id";
        /// The node that gets a replica; empty until it is chosen.
        to: Peer = "to";
        /// The request named `to`.
        to_given: bool = "to-given";
        /// The new replica is restored from its backup on this disk of `to`; empty: it is created.
        backup_disk: String = "backup-disk", unless String::is_empty;
        /// `to` has to be in this node set; 0: any.
        to_set: NodeSetId = "to-set";
        /// The raft group may be changed without its leader.
        raft_force: bool = "raft-force";
        /// The larger weight moves first.
        weight: i64 = "weight";
        actor: Actor = "actor";
        /// The reason, as a text for operators.
        why: String = "why";
        /// Unix seconds.
        asked: i64 = "asked";
        /// Unix seconds at which `phase` began.
        since: i64 = "since";
        /// The term in which `phase` began. Later leaders do not know which requests are under way.
        term: Term = "term";
        /// Node and disk that the new replica is repaired from, while their limits count it.
        repaired_from: String = "repaired-from";
        repaired_from_disk: String = "repaired-from-disk";
        /// A request that creates a replica on `to`, or again on `from`, may still be under way.
        doubtful: bool = "doubtful";
        /// A client asked to cancel the move.
        cancelled: bool = "cancelled";
        /// Failed attempts.
        failures: u32 = "failures";
        /// The last failure.
        error: String = "error";
        /// What the move lacked then.
        lack: Option<Lack> = "lack", unless is_unset;
        steps: Vec<StepTaken> = "steps";
        /// The bytes are compared even where applied indexes prove the copy.
        verifies_bytes: bool = "verifies-bytes", unless is_unset;
        transfer: Transfer = "transfer", unless is_unset;
        /// The attempt that is being taken back is followed by another.
        is_retried: bool = "retried", unless is_unset;
        /// The last ones that failed.
        attempts: Vec<FailedAttempt> = "attempts", unless Vec::is_empty;
        /// The autopilot has started it.
        duty: Option<Duty> = "duty", unless is_unset;
        /// The disk of `to` that should take the replica; empty: any.
        to_disk: String = "to-disk", unless is_unset;
        origin: Origin = "origin", unless is_unset;
        /// An operator has requested it with `force`.
        is_forced: bool = "forced", unless is_unset;
        /// It takes no step until an operator resumes it.
        is_paused: bool = "paused", unless is_unset;
        fence: Fence = "fence", unless is_unset;
        /// Clients may not know its old replica, which then cannot refuse their appends after the move.
        has_hidden_source: bool = "hidden-source", unless is_unset;
        proof: Proof = "proof", unless is_unset;
        settling: Settling = "settling", unless is_unset;
        /// The move that is queued again when this one ends. Read it with [`Displaced::behind`].
        displaced: Option<Box<Displaced>> = "displaced", unless is_unset;
    }
}

impl Phase {
    /// The new replica exists, and is being filled or verified.
    pub fn fills(self) -> bool {
        matches!(self, Phase::Priming | Phase::Repairing | Phase::Verifying)
    }
}

impl Move {
    /// The request for this move is answered: the new replica exists, and only has to catch up.
    pub fn has_answered(&self) -> bool {
        match (self.kind, self.task) {
            (_, Task::Add) | (PartitionKind::Meta, Task::Replace) => self.phase.fills(),
            _ => false,
        }
    }

    /// The node whose replica is not known to be complete.
    pub fn unverified(&self) -> Option<&str> {
        let is_unverified = match self.phase {
            Phase::Waiting | Phase::Deleting => false,
            Phase::Retracting => true,
            _ => self.transfer.evidence.is_none(),
        };
        Some(self.to.addr.as_str()).filter(|to| is_unverified && !to.is_empty())
    }

    pub fn note_failure(&mut self, why: &ApiError) {
        self.error = why.to_string();
        self.lack = why.lack();
    }

    #[must_use]
    pub fn with_pause(&self, is_paused: bool) -> Self {
        Self { is_paused, ..self.clone() }
    }

    /// The new replica comes from a backup.
    pub fn restores(&self) -> bool {
        !self.backup_disk.is_empty()
    }

    /// A failed request for a replica on a given node leaves the partition's restore flag set, as
    /// in v3.5.3. The next such request is refused until a reset.
    pub fn leaves_flag(&self) -> bool {
        self.to_given && !self.restores() && self.duty.is_none()
    }
}

record! {
    /// `~moved#<number>`: a move that has ended. The oldest are deleted.
    pub struct PastMove keyed(number: u64) {
        kind: PartitionKind = "kind";
        partition: PartitionId = "partition";
        ending: Ending = "ending";
        /// Unix seconds.
        ended: i64 = "ended";
        /// As it was at its end.
        last: Move = "last";
    }
}

impl JsonRecord for PastMove {
    fn place(&self) -> Key {
        Key::PastMove(self.number)
    }

    fn adopt(&mut self, key: &Key) {
        if let Key::PastMove(number) = key {
            self.number = *number;
        }
        (self.last.kind, self.last.partition) = (self.kind, self.partition);
    }
}

record! {
    /// `~left#<kind>#<partition>#<addr>`: the node is no longer a host of the partition but may
    /// hold a replica. Until that is settled it cannot become a host again: a late deletion may
    /// come.
    pub struct Leftover at Key::Leftover
        keyed(kind: PartitionKind, partition: PartitionId, addr: String)
    {
        volume: VolumeId = "volume";
        /// Delete even what the node thinks is in use.
        force: bool = "force";
        /// The term in which it was written. Only its leader knows all requests about the replica.
        term: Term = "term";
        /// A request that brings the replica back may still be under way.
        doubtful: bool = "doubtful";
        /// A move has given it up while it copied, which it may still be doing.
        may_copy: bool = "may-copy", unless is_unset;
        /// Unix seconds.
        since: i64 = "since";
        /// What it is to become.
        backup: Option<Backup> = "undoable", unless is_unset;
    }
}

record! {
    /// `~empty#<addr>`: the meta node is being emptied and is removed when it is empty. It takes no
    /// replica meanwhile.
    pub struct EmptyNode at Key::EmptyNode keyed(addr: String) {
        /// The requester.
        actor: String = "actor";
        /// Unix seconds.
        asked: i64 = "asked";
        /// The term in which it was requested.
        term: Term = "term";
    }
}

impl Task {
    /// A replica is added.
    pub fn adds(self) -> bool {
        self != Task::Remove
    }

    /// A replica is removed.
    pub fn takes_away(self) -> bool {
        self != Task::Add
    }

    /// The task adds and removes a replica: a decommission.
    pub fn is_decommission(self) -> bool {
        matches!(self, Task::Replace | Task::Relay)
    }
}
