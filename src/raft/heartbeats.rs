//! An idle leader sends fewer heartbeats. Raft tolerates the loss of any message, so that is safe.

use super::driver::Driver;
use crate::env::Mono;
use crate::ids::MasterId;
use std::collections::BTreeSet;

/// An idle leader sends at least so many heartbeats per election timeout.
const IDLE_HEARTBEATS: usize = 8;

pub struct Heartbeats {
    last_tick: Mono,
    /// Masters whose process has ended. One that starts again needs a heartbeat to find the leader.
    pub awaited: BTreeSet<MasterId>,
}

impl Heartbeats {
    pub fn new(now: Mono) -> Self {
        Self { last_tick: now, awaited: BTreeSet::new() }
    }
}

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    /// When the next tick is due. On the leader each tick sends heartbeats to all followers.
    pub(super) fn next_tick(&self) -> Mono {
        let ticks = if self.is_idle() { self.idle_ticks() } else { 1 };
        self.heartbeats.last_tick + self.options.tick * ticks
    }

    /// Counts the ticks that an idle leader has skipped, so that it checks its quorum on time. A
    /// follower counts one tick even after a pause: messages of its leader may wait to be read.
    pub(super) fn begin_tick(&mut self, now: Mono) {
        if self.leads() {
            let passed = now.since(self.heartbeats.last_tick).div_duration_f32(self.options.tick);
            self.node.raft.election_elapsed +=
                (passed as u32).clamp(1, self.idle_ticks()) as usize - 1;
        }
        self.heartbeats.last_tick = now;
    }

    fn idle_ticks(&self) -> u32 {
        (self.options.election_ticks / IDLE_HEARTBEATS).max(1) as u32
    }

    /// This master leads, nothing waits, and every follower knows that the whole log is committed.
    fn is_idle(&self) -> bool {
        let raft = &self.node.raft;
        let last = raft.raft_log.last_index();
        self.leads_ready()
            && self.leaving.is_none()
            && self.states.distrusted.is_none()
            && self.reads.len() == 0
            && self.proposals.is_empty()
            && !self.heartbeats.awaited.iter().any(|id| self.membership.members.contains_key(id))
            && raft.prs().iter().all(|(id, it)| *id == raft.id || it.committed_index == last)
    }
}
