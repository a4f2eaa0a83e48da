//! Publishes the role and the status of the driver.

use super::driver::Driver;
use super::reader::Leading;
use super::{Member, MemberStatus, Progress, Role, State, Status};
use crate::env::Mono;
use crate::ids::{Index, MasterId, Term};
use raft::{ProgressState, StateRole, Storage};
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    fn state(&self) -> State {
        match self.membership.members.get(&self.options.id) {
            None => State::Out,
            Some(member) if member.learner => State::Learner,
            Some(_) => match self.node.raft.state {
                StateRole::Follower => State::Follower,
                StateRole::PreCandidate | StateRole::Candidate => State::Candidate,
                StateRole::Leader => State::Leader,
            },
        }
    }

    /// Publishes what readers rely on. Called before messages or committed entries leave the driver.
    pub(super) fn publish_term(&self) {
        let (term, commit) = (self.node.raft.term, self.node.raft.raft_log.committed);
        self.identity.term.store(term, Ordering::SeqCst);
        let leading = || Leading { term, commit, membership: self.membership.clone() };
        *self.shared.leading.lock() = self.leads_ready().then(leading);
    }

    /// Publishes role and status. A leader that is handing over no longer calls itself ready.
    pub(super) fn publish(&mut self) {
        self.publish_term();
        self.shared.pulse.beat(self.env.now());
        let ready =
            self.leads_ready() && self.leaving.is_none() && self.states.distrusted.is_none();
        let role = Role {
            term: Term(self.node.raft.term),
            leader: self.leader(),
            state: self.state(),
            ready,
        };
        self.shared.role.send_if_modified(|shown| std::mem::replace(shown, role) != role);
        let log = &self.node.raft.raft_log;
        let timeout = self.shared.pulse.lasts;
        let is_recent = |at: &Mono| self.env.now().since(*at) <= timeout;
        let progress = |id: &MasterId| {
            let progress = self.node.raft.prs().get(id.0).filter(|_| role.leads())?;
            Some(Progress {
                matched: Index(progress.matched),
                next: Index(progress.next_idx),
                commit: Index(progress.committed_index),
                // raft-rs clears its flag for all followers at each quorum check.
                active: progress.recent_active
                    || *id == self.options.id
                    || self.heard.get(id).is_some_and(is_recent),
                heard: self.heard.get(id).copied(),
                snapshot: progress.state == ProgressState::Snapshot,
            })
        };
        let mut shown = self.shared.status.lock();
        let shown = Arc::make_mut(&mut shown);
        let mut members = std::mem::take(&mut shown.members);
        if !members.iter().map(|(id, shown)| (id, &shown.member)).eq(&self.membership.members) {
            let new = |(id, member): (&MasterId, &Member)| {
                (*id, MemberStatus { member: member.clone(), progress: None, clock_ahead: None })
            };
            members = self.membership.members.iter().map(new).collect();
        }
        for (id, shown) in &mut members {
            shown.progress = progress(id);
            shown.clock_ahead = self.clocks.found.get(id).copied();
        }
        *shown = Status {
            id: self.options.id,
            incarnation: self.identity.incarnation,
            role,
            commit: Index(log.committed),
            applied: Index(self.applied),
            first: Index(self.node.store().first_index().expect("the log knows its first index")),
            last: Index(log.last_index()),
            proposals_waiting: self.waiters.iter().filter(|it| it.is_proposal()).count(),
            reads_waiting: self.reads.len(),
            members,
        };
    }
}
