//! What a leader remembers of moves and leftovers between their steps.

use super::LeftoverKey;
use super::filling::appends::Sources;
use crate::env::Mono;
use crate::ids::Term;
use crate::master::live::Live;
use crate::model::{Move, PartitionKey, Phase};
use crate::plan::moves::Memory;
use crate::plan::moves::leftover::Known;
use crate::plan::moves::reservations::Reservations;
use crate::plan::waits::Reason;
use crate::state::State;
use crate::wire::reply::ApiError;
use rangemap::RangeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// What a leader knows of moves besides their records.
#[derive(Default)]
pub struct MoveTracker {
    pub(super) moves: BTreeMap<PartitionKey, MoveProgress>,
    pub(super) leftovers: BTreeMap<LeftoverKey, Known>,
    pub(super) leftover_waits: BTreeMap<LeftoverKey, Reason>,
    /// When a raft group last confirmed that a leftover is no member.
    pub(super) expelled: BTreeMap<LeftoverKey, Duration>,
    /// No waiting decommission found room: try again at this time, or when a move has changed.
    pub(super) full_until: Option<Duration>,
    /// Meta nodes that are being emptied by a request.
    pub(super) emptied_by_request: BTreeSet<String>,
    /// Unanswered requests to clear a repairing flag, and until when each may still be executed.
    pub(super) reopenings: Vec<(PartitionKey, Duration)>,
    pub(super) reservations: Reservations,
}

/// A move as this leader carries it out.
#[derive(Default)]
pub(super) struct MoveProgress {
    /// Number of the move. The memory of an earlier move is dropped.
    number: u64,
    /// Phase and failures of the move when `memory` began. Every attempt begins with an empty one.
    phase: (Phase, u32),
    pub(super) memory: Memory,
    pub(super) attempt: Attempt,
    pub(super) sources: Sources,
    /// The failures of the move after its last search for a target in vain.
    pub(super) lacked_target: Option<u32>,
    pub(super) wait: Option<Reason>,
}

/// What the long steps of one phase remember across their retries.
#[derive(Default)]
pub(super) struct Attempt {
    /// The raft index at which the disk of an old host was first seen nearly full.
    pub low_at_index: Option<u64>,
    /// The fields below hold for the target's process that started then.
    target_started: i64,
    /// What has been found equal, by source and extent, and the bytes read for that.
    pub compared: BTreeMap<(String, u64), RangeSet<u64>>,
    pub bytes_read: u64,
    /// The extents that were compared with the other replicas too, and the hosts that took part.
    pub proven: BTreeSet<u64>,
    pub witnesses: Vec<(String, i64)>,
    pub has_awaited_crcs: bool,
    /// When the target last got bytes that it does not sync.
    pub written_at: Option<Mono>,
    pub is_empty: bool,
}

impl Attempt {
    pub fn follow_start(&mut self, target_started: i64) {
        if self.target_started != target_started {
            *self = Self { target_started, ..Self::default() };
        }
    }
}

impl Live {
    /// What a leftover waits for. It stays while a request is in flight.
    pub fn reason_of_leftover(&self, key: &LeftoverKey) -> Option<&Reason> {
        self.moves.leftover_waits.get(key)
    }
}

impl MoveTracker {
    /// Work on the moves begins, maybe not for the first time in this term: what was asked before the
    /// panic of a task may still be done.
    pub(crate) fn begin(&mut self, state: &State, term: Term, now: Duration) {
        for mv in state.moves.values().filter(|mv| mv.term == term && mv.phase != Phase::Waiting) {
            self.progress(mv).memory.doubt();
        }
        for (key, _) in state.leftovers.iter().filter(|(_, left)| left.term == term) {
            self.known(key, now).lost = Some(now);
        }
    }

    pub(super) fn progress(&mut self, mv: &Move) -> &mut MoveProgress {
        let progress = self.moves.entry((mv.kind, mv.partition)).or_default();
        if progress.number != mv.number {
            *progress = MoveProgress { number: mv.number, ..MoveProgress::default() };
        }
        let phase = (mv.phase, mv.failures);
        if progress.phase != phase {
            progress.attempt = Attempt::default();
            let fault = progress.memory.fault.take();
            (progress.phase, progress.memory) = (phase, Memory { fault, ..Memory::default() });
        }
        let reopenings = self.reopenings.iter().filter(|(key, _)| *key == (mv.kind, mv.partition));
        progress.memory.may_reopen_until = reopenings.map(|(_, until)| *until).max();
        progress
    }

    fn get(&self, mv: &Move) -> Option<&MoveProgress> {
        self.moves.get(&(mv.kind, mv.partition)).filter(|progress| progress.number == mv.number)
    }

    /// A long step has got further.
    pub(super) fn progressed(&mut self, mv: &Move, how_far: Reason) {
        let progress = self.progress(mv);
        progress.memory.failing_since = None;
        progress.wait = Some(how_far);
    }

    /// What this leader knows of a leftover, from now on if it is new.
    pub(super) fn known(&mut self, key: &LeftoverKey, now: Duration) -> &mut Known {
        self.leftovers.entry(key.clone()).or_insert(Known::new(now))
    }

    /// A node reported a replica. After a confirmed deletion, a late request has created it again.
    pub(crate) fn reported(&mut self, (kind, id): PartitionKey, addr: &str) {
        let here = self
            .leftovers
            .range_mut((kind, id, String::new())..)
            .take_while(|(key, _)| (key.0, key.1) == (kind, id));
        for (_, known) in here.filter(|(key, _)| key.2 == addr) {
            known.confirmed = None;
        }
    }

    /// What the move waits for, as far as this leader knows.
    pub fn waits_for(&self, mv: &Move) -> Option<&Reason> {
        self.get(mv)?.wait.as_ref()
    }

    /// Why the last request of the move failed.
    pub(super) fn fault(&self, mv: &Move) -> Option<ApiError> {
        self.get(mv)?.memory.fault.clone()
    }
}
