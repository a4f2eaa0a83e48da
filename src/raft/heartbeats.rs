//! Spares heartbeats. An idle leader sends fewer, and a round of reads asks only as many followers as
//! a quorum needs. Raft tolerates the loss of any message, so neither affects safety.

use super::driver::Driver;
use crate::env::Mono;
use crate::ids::MasterId;
use raft::eraftpb::MessageType;
use std::collections::BTreeSet;

/// An idle leader sends at least so many heartbeats per election timeout.
const IDLE_HEARTBEATS: usize = 8;

pub struct Heartbeats {
    last_tick: Mono,
    /// The voters that were first to respond since the last tick.
    fastest: BTreeSet<u64>,
}

impl Heartbeats {
    pub fn new(now: Mono) -> Self {
        Self { last_tick: now, fastest: BTreeSet::new() }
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
        self.heartbeats = Heartbeats::new(now);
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
            && raft.prs().iter().all(|(id, it)| *id == raft.id || it.committed_index == last)
    }

    /// Followers that make a quorum with the leader.
    fn followers_needed(&self) -> usize {
        self.membership.voters().count() / 2
    }

    pub(super) fn heartbeat_answered(&mut self, by: MasterId) {
        let has_room = self.heartbeats.fastest.len() < self.followers_needed();
        if has_room && self.membership.voters().any(|id| id == by) {
            self.heartbeats.fastest.insert(by.0);
        }
    }

    /// Has a quorum confirm the leadership. If a chosen follower is silent, the next tick asks all.
    pub(super) fn confirm_leadership(&mut self, round: u64) {
        let earlier = self.node.raft.msgs.len();
        self.node.read_index(round.to_be_bytes().to_vec());
        let log = &self.node.raft.raft_log;
        // While entries are in flight, any follower may be waiting for its disk.
        let is_settled = log.committed == log.last_index();
        let fastest = &self.heartbeats.fastest;
        if is_settled && fastest.len() == self.followers_needed() {
            let messages = &mut self.node.raft.msgs;
            let asked = messages.split_off(earlier).into_iter().filter(|it| {
                it.msg_type() != MessageType::MsgHeartbeat || fastest.contains(&it.to)
            });
            messages.extend(asked);
        }
    }
}
