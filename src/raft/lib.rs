//! Consensus: one raft group over the seams.
//!
//! What it promises:
//! * a proposal is acknowledged after a quorum has it on stable storage and it was applied here;
//!   everything else is either a [`Refusal`] (it will never be applied) or
//!   [`ProposeError::Unknown`];
//! * a master whose disk was emptied takes no part until it was removed and added again: every disk
//!   has its own incarnation, the membership names the incarnations, and messages from or to any
//!   other one are ignored (see `bootstrap`);
//! * a half-received snapshot is never used, and the log is never shortened below what the state
//!   machine has on disk.
//!
//! Invariant: this layer never looks into a command.

mod agreement;
mod applier;
mod batch_channel;
mod bootstrap;
mod clocks;
mod connection;
mod draft;
mod driver;
mod duties;
mod election;
pub mod frame;
mod guessed_indexes;
mod handle;
mod heartbeats;
mod hello;
pub mod limits;
mod listener;
mod log;
mod logger;
mod membership;
pub mod message;
mod outgoing;
mod outsiders;
mod propose;
mod publish;
mod reader;
mod reads;
mod ready;
mod side_requests;
mod snapshot;
mod start;
mod states;
mod status;
mod transport;
mod trust;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, log_targets, marks, mutants};
use cfs_master_env as env;

pub use draft::{Draft, Proposed};
pub use guessed_indexes::{Course, Guess};
pub use handle::Raft;
pub use log::Tail;
pub use membership::{Change, Member, Membership, MembershipError};
pub use reader::Reader;
pub use start::{StartError, start, start_with};
pub use status::{MemberStatus, Progress, Role, State, Status};
pub use trust::Access;

use bytes::Bytes;
use env::storage::Pair;
use env::{BoxFuture, StoreError};
use ids::{Index, MasterId, Term};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// What the configuration says about this master and its peers.
#[derive(Clone, Debug)]
pub struct Options {
    /// This master; never 0.
    pub id: MasterId,
    /// Every master of the configuration, this one too: HTTP address as "ip:port".
    pub peers: BTreeMap<MasterId, String>,
    /// Where raft listens; `None`: on every address.
    pub bind: Option<IpAddr>,
    /// The port of raft, the same on all masters (`replicaPort`).
    pub replica_port: u16,
    /// Length of a tick; the leader sends heartbeats once a tick.
    pub tick: Duration,
    /// Ticks without a leader until an election, at least; about a fifth more at most.
    pub election_ticks: usize,
    /// Log entries kept behind the applied index for peers that lag.
    pub retain_logs: u64,
}

/// What a committed entry holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// Nothing: a new leader's first entry.
    Empty,
    /// What was proposed.
    Command(Bytes),
    /// A change of the membership; it is in the membership handed to [`StateMachine::apply`].
    Membership,
}

/// A committed entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub index: Index,
    pub term: Term,
    pub payload: Payload,
}

/// The state machine that the log drives. One task owns it; no two of its futures run at a time.
pub trait StateMachine: Send + 'static {
    /// The outcome of a command.
    type Outcome: Clone + Send + Sync + 'static;

    /// Index of the last applied entry; at start, from its store.
    fn applied(&self) -> Index;

    /// The latest term that the state names. A new group begins behind it, so that no leader takes
    /// the requests of an earlier group for its own.
    fn last_term(&self) -> Term {
        Term(0)
    }

    /// The membership stored beside the applied index.
    fn membership(&self) -> Option<Membership>;

    /// Applies entries in order. Their data, the applied index and `membership` (as it is after the
    /// last of them) move in one batch, buffered. Returns an outcome for each `Payload::Command`.
    fn apply<'a>(
        &'a mut self,
        entries: Vec<Entry>,
        membership: &'a Membership,
    ) -> BoxFuture<'a, Result<Vec<Self::Outcome>, StoreError>>;

    /// The whole contents, with applied index and membership.
    fn snapshot(&self) -> BoxFuture<'_, Result<Vec<Pair>, StoreError>>;

    /// The same as of now, read while further entries are applied. `None`: that is not possible.
    fn snapshot_beside(&self) -> Option<BoxFuture<'static, Result<Vec<Pair>, StoreError>>> {
        None
    }

    /// Replaces the whole contents by a snapshot of another master, synced.
    fn install<'a>(&'a mut self, pairs: Vec<Pair>) -> BoxFuture<'a, Result<(), StoreError>>;

    /// Returns when everything applied so far is on stable storage; called before the log is
    /// compacted.
    fn sync(&self) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Digest of the state as of the last applied entry. It is the same on every master that has
    /// applied the same entries. `None`: there is nothing to compare.
    fn digest(&self) -> Option<u64> {
        None
    }

    /// Why the state is damaged, if it is. It is then replaced by that of another master.
    fn damage(&self) -> Option<String> {
        None
    }
}

/// Why something was not done. It will not be done later either.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// This master does not lead.
    #[error("not leader")]
    NotLeader { leader: Option<MasterId> },
    /// Too many or too large proposals are waiting.
    #[error("too many pending proposals")]
    Busy,
    /// Another master is about to take over.
    #[error("a leadership transfer is in progress")]
    HandingOver,
    /// A command above [`crate::limits::COMMAND_BYTES_MAX`].
    #[error("a command of {bytes} bytes is too large")]
    TooLarge { bytes: usize },
    /// Another leader's entry took its place in the log.
    #[error("leadership was lost before the proposal was replicated")]
    Superseded,
    /// The commands that it was prepared on did not get the log indexes that were guessed.
    #[error("other entries were appended between the proposal and those it depends on")]
    Displaced,
    /// The deadline passed before the request had an effect.
    #[error("deadline exceeded")]
    Deadline,
    /// The membership does not allow the change.
    #[error("{0}")]
    Membership(#[from] MembershipError),
    /// Raft was stopped, or its disk failed.
    #[error("raft is stopped")]
    Stopped,
}

/// The outcome of a proposal that was not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// It was not applied and never will be.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// It may have been applied, or may still be: leadership was lost or the deadline passed.
    #[error("the outcome of the proposal is unknown")]
    Unknown,
}

/// Why raft has ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stopped {
    /// [`Raft::stop`] was called.
    #[error("stopped on request")]
    Requested,
    /// A disk failed, or raft found its own promises broken: this process must not go on.
    #[error("{0}")]
    Failed(String),
}
