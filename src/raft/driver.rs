//! The task that owns the node of the raft library. Each round takes in all input that waits
//! (requests, messages, ticks, results of the state machine) and then handles its consequences at
//! once (`ready.rs`): the log is synced once for all proposals.

use super::agreement::Digest;
use super::applier::{Done, Work};
use super::clocks::Clocks;
use super::election::{self, ElectionTimeout};
use super::handle::{Request, Shared};
use super::heartbeats::Heartbeats;
use super::hello::{Identity, Own};
use super::listener::Incoming;
use super::log::Log;
use super::message::{Envelope, Hello, is_request};
use super::outgoing::Outgoing;
use super::propose::{PendingChange, Proposal, Waiter};
use super::reads::Reads;
use super::states::States;
use super::transport::Transport;
use super::{Change, Membership, Options, ProposeError, Refusal, Stopped};
use crate::env::storage::Pair;
use crate::env::{Batch, Env, Mono, Store, Wall};
use crate::ids::MasterId;
use crate::limits;
use raft::eraftpb::{HardState, MessageType};
use raft::{Config, RawNode, ReadOnlyOption, StateRole};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// Events from the driver's own background tasks.
pub enum Event {
    /// A peer could not be reached.
    Unreachable(MasterId),
    /// The machine of a peer answers, and no process listens there.
    Ended(MasterId),
    /// A snapshot arrived at a peer, or did not.
    SnapshotSent { to: MasterId, arrived: bool },
    /// A member whose disk was not known has told it.
    Met { id: MasterId, incarnation: u64 },
}

/// Where the driver's input comes from.
pub struct Inputs<O> {
    pub requests: mpsc::UnboundedReceiver<Request<O>>,
    pub inbox: mpsc::Receiver<Incoming>,
    pub done: mpsc::UnboundedReceiver<Done>,
    pub events: mpsc::UnboundedReceiver<Event>,
    pub stop: watch::Receiver<bool>,
}

/// What a driver starts with.
pub struct Beginning {
    pub log: Log,
    pub store: Arc<dyn Store>,
    /// As of the applied index; empty while this master waits for a snapshot.
    pub membership: Membership,
    pub applied: u64,
    /// This master has just founded the group: no other one can lead yet.
    pub campaign: bool,
    /// Digest of the state at the applied index.
    pub digest: Option<Digest>,
    /// Why the state is damaged.
    pub damage: Option<String>,
}

/// Address and disk with which a peer last sent a request.
pub(super) struct Contact {
    pub addr: String,
    pub incarnation: u64,
}

pub struct Driver<O> {
    pub(super) env: Env,
    pub(super) options: Options,
    pub(super) identity: Arc<Identity>,
    pub(super) shared: Arc<Shared<O>>,
    inputs: Inputs<O>,
    pub(super) node: RawNode<Log>,
    pub(super) store: Arc<dyn Store>,
    election: ElectionTimeout,
    pub(super) transport: Transport,
    pub(super) work: mpsc::UnboundedSender<Work<O>>,
    pub(super) events: mpsc::UnboundedSender<Event>,
    pub(super) membership: Arc<Membership>,
    pub(super) contacts: BTreeMap<MasterId, Contact>,
    /// When each member was last heard.
    pub(super) heard: BTreeMap<MasterId, Mono>,
    /// Term, vote and commit as they must be on disk with the next write.
    pub(super) hard: HardState,
    /// Last entry that the state machine has applied, and last one that it was given.
    pub(super) applied: u64,
    pub(super) dispatched: u64,
    pub(super) backlog_bytes: usize,
    /// Not yet in the log.
    pub(super) proposals: Vec<Proposal<O>>,
    /// The last of them need not wait for its proposer any longer.
    pub(super) is_released: bool,
    pub(super) waiters: VecDeque<Waiter<O>>,
    pub(super) reads: Reads,
    pub(super) changes: VecDeque<PendingChange<O>>,
    /// A received snapshot that the library has not looked at yet.
    pub(super) received: Option<(u64, Vec<Pair>)>,
    pub(super) outgoing: Outgoing,
    /// What is written to the log's store with the next batch.
    pub(super) deferred: Batch,
    pub(super) compacting: bool,
    pub(super) states: States,
    pub(super) clocks: Clocks,
    pub(super) heartbeats: Heartbeats,
    pub(super) next_look: Mono,
    pub(super) campaign_soon: bool,
    /// The term in which this master leads, as of the last call of `settle`.
    leading: Option<u64>,
    /// When the wait for another master to take over ends. Set when raft was asked to stop.
    pub(super) leaving: Option<Mono>,
    complained_at: Option<Mono>,
    /// Since when no leader is known, and when that was last logged.
    pub(super) leaderless: Option<(Mono, Option<Mono>)>,
}

enum Input<O> {
    Stop,
    Tick,
    Done(Option<Done>),
    Event(Event),
    Incoming(Incoming),
    Request(Request<O>),
}

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    /// Errors: the library refuses what the disk holds.
    pub fn new(
        options: Options,
        shared: Arc<Shared<O>>,
        beginning: Beginning,
        inputs: Inputs<O>,
        work: mpsc::UnboundedSender<Work<O>>,
        events: mpsc::UnboundedSender<Event>,
    ) -> Result<Self, Stopped> {
        let Beginning { mut log, store, membership, applied, campaign, digest, damage } = beginning;
        let env = shared.env.clone();
        log.start_at(applied, membership.conf_state());
        let hard = log.hard_state().clone();
        let config = Config {
            id: options.id.0,
            election_tick: options.election_ticks,
            heartbeat_tick: 1,
            applied,
            max_size_per_msg: limits::raft_message_entries_bytes_max(),
            max_inflight_msgs: limits::raft_inflight_max(),
            check_quorum: true,
            pre_vote: true,
            // Followers learn of a commit with the next entry or heartbeat.
            skip_bcast_commit: true,
            read_only_option: ReadOnlyOption::Safe,
            max_uncommitted_size: limits::PROPOSAL_BYTES_PENDING_MAX as u64,
            max_committed_size_per_ready: limits::apply_bytes_per_batch_max(),
            ..Config::default()
        };
        let node = RawNode::new(&config, log, &super::logger::logger())
            .map_err(|e| Stopped::Failed(e.to_string()))?;
        let mut driver = Self {
            election: ElectionTimeout::new(env.clone(), options.election_ticks),
            transport: Transport::new(env.clone(), options.replica_port, events.clone()),
            identity: shared.identity.clone(),
            heartbeats: Heartbeats::new(env.now()),
            membership: Arc::default(),
            contacts: BTreeMap::new(),
            heard: BTreeMap::new(),
            dispatched: applied,
            backlog_bytes: 0,
            proposals: Vec::new(),
            is_released: false,
            waiters: VecDeque::new(),
            reads: Reads::default(),
            changes: VecDeque::new(),
            received: None,
            outgoing: Outgoing::default(),
            deferred: Batch::default(),
            compacting: false,
            states: States::new(digest, damage),
            clocks: Clocks::default(),
            next_look: Mono::default(),
            campaign_soon: campaign,
            leading: None,
            leaving: None,
            complained_at: None,
            leaderless: None,
            env,
            options,
            shared,
            inputs,
            node,
            store,
            work,
            events,
            hard,
            applied,
        };
        driver.election.settle(&mut driver.node);
        // If there is a leader, the others refuse. After a restart of all, none waits for one.
        election::hasten(&mut driver.node);
        if !membership.members.is_empty() {
            driver.set_membership(membership);
        }
        Ok(driver)
    }

    /// Runs until it is asked to stop or cannot go on.
    pub async fn run(mut self) -> Stopped {
        if self.campaign_soon || self.membership.voters().eq([self.options.id]) {
            self.campaign();
        }
        loop {
            match self.round().await {
                Ok(()) => {}
                Err(reason) => return reason,
            }
        }
    }

    async fn round(&mut self) -> Result<(), Stopped> {
        self.handle_ready().await?;
        self.publish();
        let first = self.next_input().await;
        self.take(first)?;
        self.take_what_is_there()?;
        self.append_due_proposals();
        self.begin_change();
        self.confirm_reads();
        self.settle();
        Ok(())
    }

    /// Begins a round for the reads that wait, unless one is in flight.
    pub(super) fn confirm_reads(&mut self) {
        if !self.leads() {
            self.reads.fail(&self.not_leader());
        }
        if let Some(round) = self.leads_ready().then(|| self.reads.begin_round()).flatten() {
            self.node.read_index(round.to_be_bytes().to_vec());
        }
    }

    async fn next_input(&mut self) -> Input<O> {
        let tick = self.next_tick();
        let inputs = &mut self.inputs;
        let leaving = self.leaving.is_some();
        tokio::select! {
            biased;
            () = async { drop(inputs.stop.wait_for(|stop| *stop).await) }, if !leaving => Input::Stop,
            () = self.env.clock.sleep_until(tick) => Input::Tick,
            done = inputs.done.recv() => Input::Done(done),
            Some(event) = inputs.events.recv() => Input::Event(event),
            Some(incoming) = inputs.inbox.recv() => Input::Incoming(incoming),
            Some(request) = inputs.requests.recv() => Input::Request(request),
        }
    }

    fn take_what_is_there(&mut self) -> Result<(), Stopped> {
        for _ in 0..limits::raft_inputs_per_round_max() {
            let inputs = &mut self.inputs;
            let input = if let Ok(done) = inputs.done.try_recv() {
                Input::Done(Some(done))
            } else if let Ok(event) = inputs.events.try_recv() {
                Input::Event(event)
            } else if let Some(incoming) =
                self.received.is_none().then(|| inputs.inbox.try_recv().ok()).flatten()
            {
                Input::Incoming(incoming)
            } else if let Ok(request) = inputs.requests.try_recv() {
                Input::Request(request)
            } else {
                break;
            };
            self.take(input)?;
        }
        Ok(())
    }

    fn take(&mut self, input: Input<O>) -> Result<(), Stopped> {
        match input {
            Input::Stop => self.begin_to_leave()?,
            Input::Tick => self.tick()?,
            Input::Done(Some(done)) => self.take_done(done)?,
            Input::Done(None) => {
                return Err(Stopped::Failed("the state machine task has exited".into()));
            }
            Input::Event(event) => self.take_event(event),
            Input::Incoming(Incoming::Message(envelope)) => self.take_message(*envelope),
            Input::Incoming(Incoming::Snapshot(received)) => {
                self.received = Some((received.envelope.snapshot_index(), received.pairs));
                self.step(*received.envelope);
            }
            Input::Incoming(Incoming::Hello(hello)) => self.take_hello(&hello),
            Input::Request(request) => self.take_request(request),
        }
        self.settle();
        Ok(())
    }

    /// Called after every use of the node. Sets the election time-out. If this master has lost
    /// leadership, answers the callers that waited for it as leader.
    pub(super) fn settle(&mut self) {
        self.election.settle(&mut self.node);
        let leading = self.leads().then_some(self.node.raft.term);
        if leading == self.leading {
            return;
        }
        if self.leading.is_some() {
            let refusal = self.not_leader();
            self.reads.fail(&refusal);
            for proposal in self.proposals.drain(..) {
                proposal.reply.fail(refusal.clone().into());
            }
            for waiter in self.waiters.drain(..) {
                waiter.reply.fail(ProposeError::Unknown);
            }
            for (reply, _) in self.changes.drain(..).filter_map(|pending| pending.reply) {
                reply.fail(refusal.clone().into());
            }
        }
        self.leading = leading;
    }

    pub(super) fn not_leader(&self) -> Refusal {
        Refusal::NotLeader { leader: self.leader() }
    }

    pub(super) fn leader(&self) -> Option<MasterId> {
        Some(MasterId(self.node.raft.leader_id)).filter(|id| id.0 != 0)
    }

    pub(super) fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// It leads, and has applied an entry of its own term.
    pub(super) fn leads_ready(&self) -> bool {
        self.leads() && self.node.raft.apply_to_current_term()
    }

    /// The state machine's task ends only with an error, which it reports.
    pub(super) fn give(&self, work: Work<O>) {
        let _ = self.work.send(work);
    }

    fn take_hello(&mut self, hello: &Hello) {
        let id = MasterId(hello.from);
        // Only its reply to a question tells its version.
        if self.membership.is_unbound(id) {
            self.next_look = self.env.now();
        }
        // The sender has just learnt that it is a member: now it can vote for the founder.
        if self.leader().is_none() && self.membership.knows(id, hello.incarnation) {
            self.campaign_soon = true;
        }
    }

    fn take_event(&mut self, event: Event) {
        match event {
            Event::Unreachable(id) => self.node.report_unreachable(id.0),
            Event::Ended(id) => {
                self.node.report_unreachable(id.0);
                self.heartbeats.awaited.insert(id);
                if self.leader() == Some(id) {
                    election::hasten(&mut self.node);
                }
            }
            Event::SnapshotSent { to, arrived } => self.snapshot_sent(to, arrived),
            Event::Met { id, incarnation } => {
                if self.membership.is_unbound(id) && self.leads_ready() {
                    self.propose_own(Change::Bind { id, incarnation });
                }
            }
        }
    }

    fn take_done(&mut self, done: Done) -> Result<(), Stopped> {
        match done {
            Done::Applied { index, bytes, digest } => {
                self.backlog_bytes -= bytes;
                // Otherwise a snapshot was installed since then, which covers the entry.
                if index.0 > self.applied {
                    self.applied = index.0;
                    digest.into_iter().for_each(|digest| self.states.agreement.applied(digest));
                    self.node.advance_apply_to(index.0);
                    self.reads.applied(self.applied);
                }
            }
            Done::Snapshot { index, membership, pairs } => {
                self.snapshot_made(index.0, &membership, pairs)
            }
            Done::Synced { index } => self.compact(index.0),
            Done::Failed(reason) => return Err(reason),
        }
        Ok(())
    }

    pub(super) async fn wait_for_state_machine(&mut self) -> Result<(), Stopped> {
        let done = self.inputs.done.recv().await;
        self.take(Input::Done(done))
    }

    fn take_message(&mut self, envelope: Envelope) {
        // Snapshots arrive with their contents, as `Incoming::Snapshot`.
        if !envelope.is_snapshot() {
            self.step(envelope);
        }
    }

    /// Hands a message to the library if it is from and to the right disks.
    fn step(&mut self, mut envelope: Envelope) {
        let from = MasterId(envelope.from);
        let Some(mut message) = envelope.message.take() else { return };
        if (envelope.to, envelope.to_incarnation) != (self.options.id.0, self.identity.incarnation)
        {
            return;
        }
        if self.membership.knows(from, envelope.from_incarnation) {
            self.heard.insert(from, self.env.now());
            self.compare_with(from, &envelope);
            if envelope.wall != 0 {
                self.clocks.told(from, Wall(envelope.wall), self.env.wall());
            }
        }
        if is_request(&message) {
            // Requests are taken from any disk: terms and logs decide. That disk gets the answer.
            self.contacts.insert(
                from,
                Contact { addr: envelope.from_addr, incarnation: envelope.from_incarnation },
            );
        } else if !self.membership.knows(from, envelope.from_incarnation) {
            // Answers are counted, so they must come from the disk that the membership means.
            return;
        }
        if message.msg_type() == MessageType::MsgHeartbeat
            && message.commit > self.node.raft.raft_log.last_index()
        {
            self.complain("the leader expects a longer raft log than this master has; walDir may be an old copy. Fetching the missing entries");
            message.commit = 0;
        }
        if message.msg_type() == MessageType::MsgTimeoutNow && self.states.distrusted.is_some() {
            return;
        }
        if message.msg_type() == MessageType::MsgHeartbeatResponse {
            self.heartbeats.awaited.remove(&from);
        }
        if message.msg_type() == MessageType::MsgTransferLeader {
            self.append_proposals();
        }
        // raft-rs keeps a request for a snapshot across terms, although its index may be overwritten.
        let is_pre_vote = matches!(
            message.msg_type(),
            MessageType::MsgRequestPreVote | MessageType::MsgRequestPreVoteResponse
        );
        if message.term > self.node.raft.term && !is_pre_vote {
            self.node.raft.pending_request_snapshot = raft::INVALID_INDEX;
        }
        if let Err(e) = self.node.step(message) {
            tracing::debug!(from = from.0, "ignored a raft message from another master: {e}");
        }
    }

    pub(super) fn complain(&mut self, complaint: &str) {
        let now = self.env.now();
        if self.complained_at.is_none_or(|at| now.since(at) >= limits::COMPLAINT_INTERVAL) {
            self.complained_at = Some(now);
            tracing::error!("{complaint}");
        }
    }

    pub(super) fn set_membership(&mut self, membership: Membership) {
        self.contacts.retain(|id, _| membership.members.contains_key(id));
        self.heard.retain(|id, _| membership.members.contains_key(id));
        self.transport.retain(|id| membership.members.contains_key(&id));
        for id in self.options.peers.keys().filter(|id| !membership.members.contains_key(id)) {
            tracing::warn!(
                master = id.0,
                "master is listed in peers but is not a group member: add it with cfs-master ctl master add"
            );
        }
        self.node.mut_store().stage_members(&mut self.deferred, &membership);
        self.identity.set(Own::Member(membership.clone()));
        let before = std::mem::replace(&mut self.membership, Arc::new(membership));
        *self.shared.membership.lock() = self.membership.clone();
        // Those who watch the role look up the leader's address, which a follower can learn late.
        self.shared.role.send_if_modified(|role| {
            let addr = |all: &Membership| Some(all.members.get(&role.leader?)?.addr.clone());
            addr(&before) != addr(&self.membership)
        });
    }
}
