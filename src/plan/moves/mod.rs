//! Moves of replicas: the next step of each, from the records, the reports and the time.
//!
//! A move is a record ([`Move`]). [`MoveView::action`] gives its next step,
//! [`MoveView::after_answer`] what follows from a node's answer, and [`movable::apply_change`]
//! changes the records. Requests may be repeated, so the next leader continues from the stored
//! phase.
//!
//! Invariants, for any answers of nodes and any change of leader (see `tests.rs`):
//! * A live replica leaves only after the one that replaces it is verified.
//! * The last healthy replica is never removed, and one that the raft majority needs only by force.
//! * A node that may still hold a removed replica does not become a host before that is settled.
//! * Hosts and peers match the raft members as far as known: a node becomes a host before it
//!   creates its replica, and stays one until the raft group has removed it.
//!
//! Invariant: pure, as all of plan. A lost answer means neither done nor refused.

pub mod allowed;
pub mod attempts;
pub mod data;
pub mod disks;
pub mod drain;
pub mod fields;
pub mod gate;
pub mod known_targets;
pub mod leftover;
pub mod mark;
pub mod meta;
pub mod movable;
pub mod precedence;
pub mod replica_meta;
pub mod reservations;
pub mod settling;
#[cfg(test)]
mod stage;
#[cfg(test)]
mod tests;

use crate::cluster::Cluster;
use crate::ids::Term;
use crate::model::{
    Baseline, DataPartition, Ending, Evidence, InternedList, MetaPartition, Move, PartitionKind,
    Phase,
};
use crate::waits::Reason;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use bytes::Bytes;
use movable::{Movable, MoveOf};
use std::sync::Arc;
use std::time::Duration;

/// What a move does next.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// With the monotonic time at which to check again, even if nothing happens.
    Wait(Reason, Option<Duration>),
    /// It may begin once it has a target and a place under the limits.
    Begin,
    /// Ask nodes; [`MoveView::after_answer`] says what follows.
    Ask(Ask),
    Change(MoveChange),
}

/// A request to nodes. Each may be repeated, except for creating a meta partition on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    /// Add a member to the raft group. Each of `via` is asked until one agrees.
    AddMember { via: Vec<String>, peer: Peer },
    /// Remove a member from the raft group.
    RemoveMember { via: Vec<String>, peer: Peer, force: bool },
    /// Each of `via` drops the member by itself, without a majority. Done when all have.
    Forget { via: Vec<String>, peer: Peer },
    /// Create the new member's replica.
    Create { on: String },
    /// Does the node have its replica? Meta nodes only: a data node is asked to create it again.
    Find { on: String },
    /// Restore the replica from what the node kept of an earlier one.
    Restore { on: String, disk: String },
    /// Give the empty data replica its place in the raft log. `from`, here and below: the old hosts
    /// that are up, the first host first.
    Prime { from: Vec<String> },
    /// Let it copy all extents, and then start its raft.
    Copy { from: Vec<String> },
    /// Prove that the new replica is complete. In phase `Leaving`: that the others have all that the old one has.
    Verify { from: Vec<String> },
    /// Let the node try to become leader.
    Lead { on: String },
    /// Delete the node's replica, then let `lead` try to become leader.
    Delete { on: String, force: bool, lead: Option<String> },
}

/// The outcome of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// Done; the text that came with it.
    Done(String),
    /// Not done for certain: refused, or never sent.
    No(ApiError),
    /// Done or not, or it may still be done later.
    Unknown(ApiError),
    /// A step of many requests has reached this result.
    Reached(Reached),
}

impl From<Result<Reached, ApiError>> for Answer {
    fn from(result: Result<Reached, ApiError>) -> Self {
        result.map_or_else(Answer::No, Answer::Reached)
    }
}

impl<E: Into<Answer>> From<Result<Bytes, E>> for Answer {
    fn from(result: Result<Bytes, E>) -> Self {
        result
            .map_or_else(E::into, |body| Answer::Done(String::from_utf8_lossy(&body).into_owned()))
    }
}

/// The result of priming, copying or verifying.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reached {
    /// `None`: applied indexes cannot prove the copy.
    Primed(Option<Baseline>),
    /// The replica has replayed its own joining, and its raft cannot be stopped any more.
    RaftRuns,
    Copied {
        bytes: u64,
        baseline: Option<Baseline>,
    },
    Verified {
        evidence: Evidence,
        bytes_read: u64,
    },
    /// The replica is wrong, and will stay so.
    Flawed(ApiError),
}

impl Ask {
    /// It may take hours. It is broken off as soon as the move has another next step.
    pub fn is_long(&self) -> bool {
        matches!(self, Ask::Prime { .. } | Ask::Copy { .. } | Ask::Verify { .. })
    }
}

/// A change of the records.
#[derive(Clone, Debug, PartialEq)]
pub enum MoveChange {
    /// The first step may be taken. `to` is empty where the partition has one replica too many.
    /// `old_first`: the old replica is dead, and leaves before the new one joins.
    Begin { to: Peer, repaired_from: (String, String), old_first: bool },
    /// The raft group has removed `from`.
    Left,
    /// The raft group has added `to`.
    Joined,
    /// `to` has its replica, on this disk.
    Created { disk: String },
    /// It may copy now.
    Primed { baseline: Option<Baseline> },
    /// It has all extents, and runs raft.
    Copied { bytes: u64, baseline: Option<Baseline> },
    /// This host becomes the first one: it repairs the new replica.
    RepairedFrom { host: String },
    /// The new replica is complete.
    Verified { evidence: Evidence, bytes_read: u64 },
    /// Its proof is missing or outdated: verify it.
    Doubted,
    /// The raft group has a leader.
    Elected,
    /// Remove `to` again.
    Retract { why: ApiError, doubtful: bool },
    /// The same after its replica was created: another attempt follows, also of an `Add`.
    Reject { why: ApiError },
    /// Remove `to`, and begin again at once without priming. This is no failure.
    Restart,
    /// The raft group has removed `to` again.
    Retracted,
    /// The attempt failed and left nothing behind: try again later.
    Later { why: ApiError },
    /// It cannot be done. `condition` is v3.5.3's text for where it failed.
    Fail { condition: String, why: ApiError },
    /// The end. `confirmed`: the node that lost its replica confirmed it, and nothing more is under
    /// way there.
    Finish { ending: Ending, why: Option<ApiError>, confirmed: bool },
}

impl MoveChange {
    /// The error that has led to it.
    fn why(&self) -> Option<&ApiError> {
        match self {
            Self::Retract { why, .. }
            | Self::Reject { why }
            | Self::Later { why }
            | Self::Fail { why, .. } => Some(why),
            Self::Finish { why, .. } => why.as_ref(),
            _ => None,
        }
    }
}

/// What follows from an answer.
#[derive(Clone, Debug, PartialEq)]
pub enum AfterAnswer {
    /// The records change.
    Change(MoveChange),
    /// Ask again later.
    Again(ApiError),
    /// Ask again later, knowing that it may have been done.
    InDoubt(ApiError),
}

/// What the executor remembers of a move between steps; lost with its process.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Memory {
    /// A request of this phase was sent, and its outcome is not known.
    pub in_doubt: bool,
    /// When the last such request was given up, monotonic. `None`: it may be the very last request.
    pub doubted_at: Option<Duration>,
    /// When the last request of this phase failed, monotonic.
    pub failed_at: Option<Duration>,
    /// Why the last request failed, in this phase or an earlier one.
    pub fault: Option<ApiError>,
    /// When the last request of this phase was answered or given up, monotonic.
    pub asked_at: Option<Duration>,
    /// Number of requests in this phase.
    pub asked: u32,
    /// Since when they fail without any progress in between, monotonic.
    pub failing_since: Option<Duration>,
    /// When this leader first saw the move in this phase, monotonic.
    pub since: Option<Duration>,
    /// Until when a request to clear the partition's repairing flag may still be executed, monotonic.
    pub may_reopen_until: Option<Duration>,
}

impl Memory {
    /// How long this leader has seen the move in its phase.
    pub fn lasted(&self, now: Duration) -> Duration {
        now.saturating_sub(self.since.unwrap_or(now))
    }

    /// The pause after a failed request, if it is not over.
    fn resting(&self, now: Duration) -> Option<Action> {
        let at = self.failed_at? + ASK_AGAIN_AFTER;
        let why = self.fault.as_ref().map(ApiError::to_string).unwrap_or_default();
        (now < at).then(|| wait_until(Reason::Retry { secs: ASK_AGAIN_AFTER.as_secs(), why }, at))
    }

    /// Notes why a request failed, if it did.
    pub fn note(&mut self, outcome: &AfterAnswer, now: Duration) {
        if let AfterAnswer::Again(why) | AfterAnswer::InDoubt(why) = outcome {
            (self.failed_at, self.fault) = (Some(now), Some(why.clone()));
            self.failing_since.get_or_insert(now);
        }
        if matches!(outcome, AfterAnswer::InDoubt(_)) {
            (self.in_doubt, self.doubted_at) = (true, Some(now));
        }
    }

    /// Notes that some request may have been executed without a trace in the records.
    pub fn doubt(&mut self) {
        (self.in_doubt, self.doubted_at) = (true, None);
    }
}

/// A move of either kind, with what its next step is decided on.
#[derive(Clone, Copy)]
pub struct MoveView<'a> {
    pub cluster: Cluster<'a>,
    pub mv: &'a Move,
    pub memory: &'a Memory,
    /// The term in which this master leads.
    pub term: Term,
}

impl<'a> MoveView<'a> {
    fn of<P>(&self, partition: Option<&'a Arc<P>>) -> MoveOf<'a, P> {
        let MoveView { cluster, mv, memory, term } = *self;
        MoveOf { cluster, mv, partition: partition.map(|partition| &**partition), memory, term }
    }

    fn data(&self) -> MoveOf<'a, DataPartition> {
        self.of(self.cluster.state.data_partitions.get(&self.mv.partition))
    }

    fn meta(&self) -> MoveOf<'a, MetaPartition> {
        self.of(self.cluster.state.meta_partitions.get(&self.mv.partition))
    }

    pub fn action(&self) -> Action {
        match self.mv.kind {
            PartitionKind::Data => self.data().action(),
            PartitionKind::Meta => self.meta().action(),
        }
    }

    pub fn after_answer(&self, ask: &Ask, answer: Answer) -> AfterAnswer {
        match self.mv.kind {
            PartitionKind::Data => Movable::after_answer(&self.data(), ask, answer),
            PartitionKind::Meta => Movable::after_answer(&self.meta(), ask, answer),
        }
    }

    /// A request of this phase may have been executed, or may still be.
    pub fn in_doubt(&self) -> bool {
        match self.mv.kind {
            PartitionKind::Data => self.data().in_doubt(),
            PartitionKind::Meta => self.meta().in_doubt(),
        }
    }
}

/// Which phase may follow which. A move may end in any.
pub const LEGAL: &[(Phase, Phase)] = &[
    (Phase::Waiting, Phase::Leaving),
    (Phase::Waiting, Phase::Joining),
    (Phase::Waiting, Phase::Waiting),
    (Phase::Leaving, Phase::Deleting),
    (Phase::Leaving, Phase::Joining),
    (Phase::Leaving, Phase::Waiting),
    (Phase::Leaving, Phase::Retracting),
    (Phase::Joining, Phase::Creating),
    (Phase::Joining, Phase::Retracting),
    (Phase::Joining, Phase::Waiting),
    (Phase::Leaving, Phase::Verifying),
    (Phase::Creating, Phase::Priming),
    (Phase::Priming, Phase::Repairing),
    (Phase::Priming, Phase::Retracting),
    (Phase::Repairing, Phase::Verifying),
    (Phase::Verifying, Phase::Electing),
    (Phase::Verifying, Phase::Retracting),
    (Phase::Electing, Phase::Verifying),
    (Phase::Creating, Phase::Repairing),
    (Phase::Creating, Phase::Retracting),
    (Phase::Repairing, Phase::Leaving),
    (Phase::Repairing, Phase::Retracting),
    (Phase::Electing, Phase::Leaving),
    (Phase::Electing, Phase::Retracting),
    (Phase::Retracting, Phase::Waiting),
    (Phase::Retracting, Phase::Repairing),
    (Phase::Retracting, Phase::Retracting),
];

/// Pause after a failed request.
pub const ASK_AGAIN_AFTER: Duration = Duration::from_secs(3);
/// If a replica may not leave yet, the attempt fails only after this. A node that restarts is back
/// by then, and the next attempt is minutes away.
pub const PATIENCE_SECS: i64 = 60;
/// Pause between two attempts of a decommission.
pub const RETRY_AFTER_SECS: i64 = 300;
/// The same pause where the old replica has left already: the partition lacks one until an attempt
/// succeeds.
pub const RETRY_LACKING_AFTER: Duration = Duration::from_secs(30);
/// A raft group elects a new leader in this time. Before that it refuses new members.
pub const ELECTED_WITHIN: Duration = Duration::from_secs(3);
/// Tries to add a member before another node is chosen: a group without a leader refuses some.
pub const JOIN_TRIES: u32 = 5;
/// Attempts of a decommission that may fail while the old replica is still there.
pub const FAILURES_MAX: i64 = 5;
/// The same for a replica that is only added, and for a meta move. v3.5.3 has this limit for rollbacks.
pub const ROLLBACKS_MAX: u32 = 3;
/// Requests to become leader before a decommission gives up.
pub const ELECTIONS_MAX: u32 = 60;
/// Pause between two of these requests.
pub const ELECTION_INTERVAL: Duration = Duration::from_secs(5);
/// How late a request of an earlier leader, or one with a lost answer, may still be executed. A
/// master sends only within seconds of a confirmed leadership; the rest is for a node that hangs.
pub const LATE_MAX: Duration = Duration::from_mins(2);
/// A request whose answer was lost is surely over after this long.
pub const IN_DOUBT_FOR: Duration = Duration::from_secs(60);

fn wait(reason: Reason) -> Action {
    Action::Wait(reason, None)
}

fn wait_until(reason: Reason, until: Duration) -> Action {
    Action::Wait(reason, Some(until))
}

fn wait_to_remove(node: &str, why: &ApiError) -> Action {
    wait(Reason::MayNotLeave { node: node.to_owned(), why: why.explanation().to_owned() })
}

fn finish(ending: Ending, why: Option<ApiError>) -> Action {
    Action::Change(MoveChange::Finish { ending, why, confirmed: false })
}

/// The raft identity of the source: that of the record's peers, else that of its node.
fn source(peers: &InternedList<Peer>, mv: &Move) -> Peer {
    let peer = peers.iter().find(|peer| peer.addr == mv.from).cloned();
    peer.unwrap_or_else(|| Peer { id: mv.from_id, addr: mv.from.clone(), ..Peer::default() })
}

/// Puts a move into another phase.
pub(crate) fn advance(mv: &mut Move, phase: Phase) {
    assert!(LEGAL.contains(&(mv.phase, phase)), "a move goes from {:?} to {phase:?}", mv.phase);
    mv.phase = phase;
    mv.settling = Default::default();
    if !matches!(phase, Phase::Electing | Phase::Leaving | Phase::Deleting) {
        mv.proof = Default::default();
    }
}
