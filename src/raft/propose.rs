//! Requests to the driver: commands and changes of the membership.

use super::applier::Reply;
use super::draft::Draft;
use super::driver::Driver;
use super::handle::Request;
use super::{Change, Refusal};
use crate::env::Mono;
use crate::guessed_indexes::Guess;
use crate::limits;
use crate::marks::Branch;
use prost::Message as _;
use raft::eraftpb::{self, EntryType, MessageType};
use tokio::sync::OwnedSemaphorePermit;

/// A caller that waits for an entry.
pub(super) struct Waiter<O> {
    pub index: u64,
    pub term: u64,
    pub reply: Reply<O>,
    room: Room,
}

impl<O> Waiter<O> {
    /// Changes of the membership have a limit of their own.
    pub fn is_proposal(&self) -> bool {
        matches!(self.room, Room::Proposal { .. })
    }
}

/// The permits of a request, held until it is answered.
pub(super) enum Room {
    Proposal { _slot: OwnedSemaphorePermit, _kib: OwnedSemaphorePermit },
    Change { _slot: OwnedSemaphorePermit },
}

pub(super) struct Proposal<O> {
    command: Draft,
    guess: Option<Guess>,
    pub reply: Reply<O>,
    room: Room,
}

/// A change of the membership that waits until the one before it was applied.
pub(super) struct PendingChange<O> {
    change: Change,
    deadline: Mono,
    /// `None` for the leader's own.
    pub reply: Option<(Reply<O>, Room)>,
}

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    pub(super) fn take_request(&mut self, request: Request<O>) {
        let now = self.env.now();
        match request {
            Request::Propose { reply, .. } | Request::Change { reply, .. }
                if !self.leads() || self.leaving.is_some() =>
            {
                reply.fail(self.not_leader().into())
            }
            Request::Propose { deadline, reply, .. } | Request::Change { deadline, reply, .. }
                if deadline <= now =>
            {
                reply.fail(Refusal::Deadline.into())
            }
            Request::Propose { command, guess, reply, room: (_slot, _kib), .. } => {
                self.is_released = false;
                self.proposals.push(Proposal {
                    command,
                    guess,
                    reply,
                    room: Room::Proposal { _slot, _kib },
                });
            }
            Request::Change { change, deadline, reply, room } => {
                self.changes.push_back(PendingChange {
                    change,
                    deadline,
                    reply: Some((reply, Room::Change { _slot: room })),
                });
            }
            Request::Release => self.is_released = true,
            Request::Read(read) => {
                self.reads.add(read);
                self.reads.applied(self.applied);
            }
            Request::Campaign if self.leads() => {}
            Request::Campaign if self.leader().is_some() => {
                self.node.transfer_leader(self.options.id.0)
            }
            Request::Campaign => self.campaign(),
            Request::HandOver => {
                self.hand_over();
            }
        }
    }

    /// A lone open entry collects commands until it is released and those before it are committed.
    pub(super) fn append_due_proposals(&mut self) {
        let log = &self.node.raft.raft_log;
        let is_open = matches!(self.proposals[..], [Proposal { command: Draft::Open { .. }, .. }]);
        let is_due = self.is_released && log.committed == log.last_index();
        // A change of the membership would take the index that was guessed for it.
        if !is_open || is_due || !self.changes.is_empty() {
            self.append_proposals();
        }
    }

    /// Appends everything that was proposed in this round as one message: one broadcast, one sync.
    pub(super) fn append_proposals(&mut self) {
        let (term, next) = (self.node.raft.term, self.node.raft.raft_log.last_index() + 1);
        let (mut entries, mut waiting, mut courses) = (Vec::new(), Vec::new(), Vec::new());
        for Proposal { command, guess, reply, room } in std::mem::take(&mut self.proposals) {
            if guess.as_ref().is_some_and(|guess| !guess.admits(term, next + entries.len() as u64))
            {
                Branch::ProposalDisplaced.reach();
                reply.fail(Refusal::Displaced.into());
                continue;
            }
            courses.extend(guess.map(|guess| guess.course));
            entries.push(eraftpb::Entry { data: command.close().into(), ..Default::default() });
            waiting.push((reply, room));
        }
        if entries.is_empty() {
            return;
        }
        match self.append(entries) {
            Ok((first, term)) => {
                for (at, (reply, room)) in waiting.into_iter().enumerate() {
                    self.waiters.push_back(Waiter { index: first + at as u64, term, reply, room });
                }
            }
            Err(why) => {
                courses.iter().for_each(|course| course.abandon());
                waiting.into_iter().for_each(|(reply, _)| reply.fail(why.clone().into()));
            }
        }
    }

    /// Returns the index of the first entry, and the term of all.
    fn append(&mut self, entries: Vec<eraftpb::Entry>) -> Result<(u64, u64), Refusal> {
        let first = self.node.raft.raft_log.last_index() + 1;
        let count = entries.len() as u64;
        let message = eraftpb::Message {
            msg_type: MessageType::MsgPropose as i32,
            from: self.options.id.0,
            entries,
            ..Default::default()
        };
        self.node.step(message).map_err(|why| {
            tracing::debug!("raft rejected the proposals: {why}");
            match self.node.raft.lead_transferee {
                Some(_) => Refusal::HandingOver,
                None => Refusal::Busy,
            }
        })?;
        assert_eq!(
            self.node.raft.raft_log.last_index() + 1,
            first + count,
            "the leader appends what it takes"
        );
        Ok((first, self.node.raft.term))
    }

    /// Proposes the next change of the membership once the one before it is applied.
    pub(super) fn begin_change(&mut self) {
        if !self.leads_ready() || self.node.raft.has_pending_conf() {
            return;
        }
        while let Some(PendingChange { change, deadline, reply }) = self.changes.pop_front() {
            let refusal = match self.membership.after(&change) {
                _ if deadline <= self.env.now() => Refusal::Deadline,
                Err(e) => e.into(),
                Ok(_) => match self.append(vec![change_entry(&change)]) {
                    Ok((index, term)) => {
                        if let Some((reply, room)) = reply {
                            self.waiters.push_back(Waiter { index, term, reply, room });
                        }
                        return;
                    }
                    Err(why) => why,
                },
            };
            if let Some((reply, _)) = reply {
                reply.fail(refusal.into());
            }
        }
    }

    /// Queues a change of the leader itself, unless others wait.
    pub(super) fn propose_own(&mut self, change: Change) {
        if self.changes.is_empty() {
            self.changes.push_back(PendingChange {
                change,
                deadline: self.env.now() + limits::PROPOSAL_DEADLINE,
                reply: None,
            });
        }
    }
}

/// The entry that carries a change. One that leaves voters and learners as they are is an ordinary
/// entry to the library.
fn change_entry(change: &Change) -> eraftpb::Entry {
    let mut entry = eraftpb::Entry { context: change.encode(), ..Default::default() };
    if let Some(conf_change) = change.conf_change() {
        entry.entry_type = EntryType::EntryConfChangeV2 as i32;
        entry.data = conf_change.encode_to_vec();
    }
    entry
}
