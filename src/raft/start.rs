//! Starts and ends raft. The contents of the two stores decide how it begins.

use super::bootstrap::wait_for_group;
use super::driver::{Beginning, Driver, Event, Inputs};
use super::handle::{Permits, Pulse, Raft, Request, Shared};
use super::hello::{Identity, Own};
use super::listener::{Incoming, Server};
use super::log::{Log, Point};
use super::trust::{Access, Trust};
use super::{
    Entry, Member, Membership, Options, Payload, Role, StateMachine, Status, Stopped, applier,
};
use crate::env::{Batch, Durability, Env, Purpose, Store, StoreError};
use crate::ids::{Index, Term};
use crate::limits;
use crate::marks::Branch;
use crate::mutants::mutant;
use parking_lot::Mutex;
use raft::eraftpb::HardState;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// Why raft cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("cannot listen for other masters on {addr}: {error}")]
    Listen { addr: SocketAddr, error: io::Error },
    #[error("raft options: {0}")]
    Options(&'static str),
    /// The two directories do not fit each other.
    #[error("{0}")]
    Disks(String),
}

/// How this master begins.
enum Begin {
    /// It is in a group.
    Resume,
    /// It holds nothing of a group. `applied` is `None` when it was in one once, or its state was.
    Ask { applied: Option<u64> },
}

/// Starts raft with a log store of its own and a state machine. Returns when it listens.
/// [`Raft::watch`] tells when this master is in a group, and which master leads.
pub async fn start<M: StateMachine>(
    env: Env,
    options: Options,
    store: Arc<dyn Store>,
    machine: M,
) -> Result<Raft<M::Outcome>, StartError> {
    start_with(env, options, store, machine, Access::default()).await
}

/// As [`start`], for senders that `access` allows.
pub async fn start_with<M: StateMachine>(
    env: Env,
    options: Options,
    store: Arc<dyn Store>,
    mut machine: M,
    access: Access,
) -> Result<Raft<M::Outcome>, StartError> {
    check(&options)?;
    let mut log = Log::open(&env, store.clone()).await?;
    let begin = examine(&mut log, &store, &mut machine, &options).await?;
    let own = match &begin {
        Begin::Resume => Own::Member(members(&log, &machine).unwrap_or_default()),
        Begin::Ask { applied: Some(applied) } => Own::Fresh { applied: *applied },
        Begin::Ask { applied: None } => Own::Waiting,
    };
    let identity = Arc::new(Identity {
        token: env.entropy.next_u64(Purpose::Secret).max(1),
        cluster: access.cluster.clone(),
        ..Identity::new(&options, log.incarnation(), own)
    });
    let addr = SocketAddr::new(
        options.bind.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)),
        options.replica_port,
    );
    let listener =
        env.network.listen(addr).await.map_err(|error| StartError::Listen { addr, error })?;

    let (inbox_in, inbox) = mpsc::channel(limits::raft_inbox_max());
    let closing = watch::Sender::new(false);
    let errands = crate::side_requests::Errands::default();
    let server = Server {
        errands: errands.clone(),
        trust: Trust::new(env.clone(), identity.clone(), options.replica_port, access),
        env: env.clone(),
        identity: identity.clone(),
        inbox: inbox_in,
        closing: closing.subscribe(),
    };
    let server = env.spawn("raft listener", server.run(listener));

    let (requests_in, requests) = mpsc::unbounded_channel();
    let status = Status { id: options.id, incarnation: log.incarnation(), ..Status::default() };
    let shared = Arc::new(Shared {
        env: env.clone(),
        identity,
        errands,
        replica_port: options.replica_port,
        requests: requests_in,
        permits: Permits::default(),
        role: watch::Sender::new(Role::default()),
        status: Mutex::new(Arc::new(status)),
        membership: Mutex::default(),
        leading: Mutex::default(),
        pulse: Pulse::new(options.tick * options.election_ticks as u32),
        applied: Arc::default(),
        stop: watch::Sender::new(false),
        ended: watch::Sender::new(None),
    });
    let life = Life {
        env: env.clone(),
        options,
        shared: shared.clone(),
        log,
        store,
        machine,
        begin,
        inbox,
        requests,
    };
    let ending =
        Ending { shared: shared.clone(), reason: Stopped::Failed("the raft task panicked".into()) };
    env.spawn("raft driver", async move {
        let mut ending = ending;
        let reason = life.run().await;
        closing.send_replace(true);
        server.join().await;
        ending.reason = reason;
    });
    Ok(Raft { shared })
}

fn check(options: &Options) -> Result<(), StartError> {
    if options.id.0 == 0 || options.peers.keys().any(|id| id.0 == 0) {
        return Err(StartError::Options("0 is not a valid master ID"));
    }
    if !options.peers.contains_key(&options.id) {
        return Err(StartError::Options("this master is not listed in peers"));
    }
    if options.tick.is_zero() || options.election_ticks < 2 {
        return Err(StartError::Options(
            "the election timeout must be at least two ticks, and the tick interval must not be zero",
        ));
    }
    Ok(())
}

/// The members of the group. A damaged state may have lost them, or name others.
fn members(log: &Log, machine: &impl StateMachine) -> Option<Membership> {
    let kept = machine.damage().and_then(|_| log.members().cloned());
    kept.or_else(|| machine.membership())
}

/// Finishes what a crash interrupted and finds out where to begin.
async fn examine<M: StateMachine>(
    log: &mut Log,
    store: &Arc<dyn Store>,
    machine: &mut M,
    options: &Options,
) -> Result<Begin, StartError> {
    let applied = machine.applied().0;
    let membership = members(log, machine);
    let mut batch = Batch::default();
    if let Some(point) = log.installing() {
        Branch::InstallInterrupted.reach();
        match membership {
            Some(_) if point.index == applied => log.stage_base(&mut batch, point),
            _ => log.stage_not_installed(&mut batch),
        }
    }
    let founded_here =
        membership.as_ref().is_some_and(|membership| membership.group == log.incarnation());
    if log.base().is_none() && founded_here && !log.joined() {
        stage_founding(log, &mut batch, applied, founding_term(machine));
    }
    if !batch.is_empty() {
        // The log will begin behind this state, which an earlier process may have left unsynced.
        if !mutant!("log begins behind an unsynced state") {
            machine.sync().await?;
        }
        store.write(batch, Durability::Synced).await?;
    }
    if let Some(base) = log.base() {
        let last = log.last();
        let Some(membership) = &membership else {
            return Err(StartError::Disks(format!(
                "walDir holds a log starting at index {}, but storeDir has no raft membership",
                base.index + 1
            )));
        };
        let owner = membership.members.iter().find(|(id, member)| {
            **id != options.id && member.incarnation == Some(log.incarnation())
        });
        if let Some((id, _)) = owner.filter(|_| !mutant!("disk of another master")) {
            return Err(StartError::Disks(format!(
                "walDir belongs to master {id}: empty walDir and storeDir, then remove this master and add it again"
            )));
        }
        if applied < base.index || applied > last {
            return Err(StartError::Disks(format!(
                "storeDir is at index {applied}, but the log in walDir covers {} to {last}: they come from different masters or different points in time",
                base.index + 1
            )));
        }
        return Ok(Begin::Resume);
    }
    // Without its log a master may have forgotten promises to others. A single master made none.
    let alone = options.peers.len() == 1;
    let only_us = |membership: &Membership| membership.members.keys().eq([&options.id]);
    let fresh =
        !log.joined() && membership.as_ref().is_none_or(|membership| alone && only_us(membership));
    Ok(Begin::Ask { applied: fresh.then_some(applied) })
}

/// The term in which a group is founded from this state.
fn founding_term(machine: &impl StateMachine) -> u64 {
    machine.last_term().0 + 1
}

/// Starts the log behind the founding, which is the entry `applied`.
fn stage_founding(log: &mut Log, batch: &mut Batch, applied: u64, term: u64) {
    log.stage_base(batch, Point { index: applied, term });
    log.stage_hard_state(batch, HardState { term, vote: 0, commit: applied });
}

/// Everything that lives as long as raft does.
struct Life<M: StateMachine> {
    env: Env,
    options: Options,
    shared: Arc<Shared<M::Outcome>>,
    log: Log,
    store: Arc<dyn Store>,
    machine: M,
    begin: Begin,
    inbox: mpsc::Receiver<Incoming>,
    requests: mpsc::UnboundedReceiver<Request<M::Outcome>>,
}

impl<M: StateMachine> Life<M> {
    async fn run(mut self) -> Stopped {
        let campaign = match self.find_group().await {
            Ok(founded) => founded,
            Err(reason) => return reason,
        };
        let in_group = self.log.base().is_some();
        let membership = if in_group {
            members(&self.log, &self.machine).unwrap_or_default()
        } else {
            Membership::default()
        };
        let applied = if in_group { self.machine.applied().0 } else { 0 };
        let (digest, damage) =
            (applier::digest(&self.machine).filter(|_| in_group), self.machine.damage());
        let beginning = Beginning {
            log: self.log,
            store: self.store,
            membership,
            applied,
            campaign,
            digest,
            damage,
        };
        let (work_in, work) = mpsc::unbounded_channel();
        let (done_in, done) = mpsc::unbounded_channel();
        let (events_in, events) = mpsc::unbounded_channel::<Event>();
        let inputs = Inputs {
            requests: self.requests,
            inbox: self.inbox,
            done,
            events,
            stop: self.shared.stop.subscribe(),
        };
        // Making a snapshot may take long, and must not hold up the driver.
        let applier = applier::run(
            self.env.clone(),
            self.machine,
            work,
            done_in,
            self.shared.applied.clone(),
        );
        let applier = self.env.tasks.spawn_apart("state machine", Box::pin(applier));
        let reason =
            match Driver::new(self.options, self.shared, beginning, inputs, work_in, events_in) {
                Ok(driver) => driver.run().await,
                Err(reason) => reason,
            };
        // The driver is gone, so the applier gets no more work.
        applier.join().await;
        reason
    }

    /// Waits until this master is in a group. True if it founded the group.
    async fn find_group(&mut self) -> Result<bool, Stopped> {
        let Begin::Ask { applied } = self.begin else { return Ok(false) };
        let mut stop = self.shared.stop.subscribe();
        let found = tokio::select! {
            biased;
            () = async { drop(stop.wait_for(|stop| *stop).await) } => return Err(Stopped::Requested),
            () = discard(&mut self.inbox, &mut self.requests) => return Err(Stopped::Failed("the raft listener has exited".into())),
            found = wait_for_group(&self.env, &self.shared.identity, applied, &self.options) => found,
        };
        let failed = |error: StoreError| Stopped::Failed(error.to_string());
        match found {
            Some(membership) => self.found(membership).await.map_err(failed)?,
            None if self.log.joined() => {}
            None => {
                let mut batch = Batch::default();
                self.log.stage_joined(&mut batch);
                self.store.write(batch, Durability::Synced).await.map_err(failed)?;
            }
        }
        let founded = self.log.base().is_some();
        if !founded {
            tracing::info!("this master is a group member and is waiting for a snapshot");
            self.shared.identity.set(Own::Waiting);
        }
        Ok(founded)
    }

    /// The state is written first: no other master is told of the group before the log begins.
    async fn found(&mut self, membership: Membership) -> Result<(), StoreError> {
        let members: BTreeMap<_, &Member> = membership.members.iter().collect();
        tracing::info!("bootstrapping a raft group with members {members:?}");
        let index = self.machine.applied().0 + 1;
        let term = founding_term(&self.machine);
        let entry = Entry { index: Index(index), term: Term(term), payload: Payload::Membership };
        self.machine.apply(vec![entry], &membership).await?;
        self.machine.sync().await?;
        let mut batch = Batch::default();
        stage_founding(&mut self.log, &mut batch, index, term);
        self.store.write(batch, Durability::Synced).await
    }
}

/// Drops what arrives before there is a driver.
async fn discard<O>(
    inbox: &mut mpsc::Receiver<Incoming>,
    requests: &mut mpsc::UnboundedReceiver<Request<O>>,
) {
    loop {
        let more = tokio::select! {
            biased;
            incoming = inbox.recv() => incoming.is_some(),
            request = requests.recv() => request.is_some(),
        };
        if !more {
            return;
        }
    }
}

/// Reports that raft has ended, even after a panic.
struct Ending<O> {
    shared: Arc<Shared<O>>,
    reason: Stopped,
}

impl<O> Drop for Ending<O> {
    fn drop(&mut self) {
        if let Stopped::Failed(reason) = &self.reason {
            tracing::error!("raft has stopped, so this master is shutting down: {reason}");
        }
        *self.shared.leading.lock() = None;
        let term = self.shared.role.borrow().term;
        self.shared.role.send_replace(Role { term, ..Role::default() });
        self.shared.ended.send_replace(Some(self.reason.clone()));
    }
}
