//! The handle through which the rest of the program uses raft.

use super::applier::Reply;
use super::draft::{Draft, Proposed};
use super::hello::{Identity, ask};
use super::reader::{Leading, Promise};
use super::reads::Read;
use super::{Change, Membership, MembershipError, ProposeError, Refusal, Role, Status, Stopped};
use crate::env::{Env, Mono};
use crate::guessed_indexes::Guess;
use crate::ids::{Index, MasterId};
use crate::limits;
use crate::mutants::mutant;
use bytes::Bytes;
use parking_lot::Mutex;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

/// A handle on this master's raft; clones are the same raft.
pub struct Raft<O> {
    pub(super) shared: Arc<Shared<O>>,
}

impl<O> Clone for Raft<O> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone() }
    }
}

/// What handles and driver share.
pub struct Shared<O> {
    pub env: Env,
    pub identity: Arc<Identity>,
    pub errands: crate::side_requests::Errands,
    pub replica_port: u16,
    /// Unbounded, because each request holds its permits.
    pub requests: mpsc::UnboundedSender<Request<O>>,
    pub permits: Permits,
    pub role: watch::Sender<Role>,
    pub status: Mutex<Arc<Status>>,
    pub membership: Mutex<Arc<Membership>>,
    /// Unlike `status`, it is never behind what the driver has sent or handed on to be applied.
    pub(super) leading: Mutex<Option<Leading>>,
    pub pulse: Pulse,
    /// Index of the last entry that is applied here.
    pub applied: Arc<AtomicU64>,
    /// Set to ask the driver to end.
    pub stop: watch::Sender<bool>,
    /// Set when everything has ended.
    pub ended: watch::Sender<Option<Stopped>>,
}

/// The time of the driver's last round. A driver that waits for a hanging disk makes none. Its role
/// does not count after an election time-out: the others may have elected a leader by then.
pub struct Pulse {
    /// Nanoseconds of the monotonic clock; 0 before the first round.
    beat: AtomicU64,
    /// The shortest election time-out.
    pub lasts: Duration,
}

impl Pulse {
    pub fn new(lasts: Duration) -> Self {
        Self { beat: AtomicU64::new(0), lasts }
    }

    pub fn beat(&self, now: Mono) {
        self.beat.store(now.0.as_nanos() as u64, Ordering::Relaxed);
    }

    /// Time since the driver's last round, if longer than its role lasts.
    fn missing(&self, now: Mono) -> Option<Duration> {
        let beat = self.beat.load(Ordering::Relaxed);
        let since = now.since(Mono(Duration::from_nanos(beat)));
        (beat != 0 && since > self.lasts).then_some(since)
    }
}

/// Limits on waiting requests.
pub struct Permits {
    proposals: Arc<Semaphore>,
    /// In KiB.
    proposal_kib: Arc<Semaphore>,
    pub(super) reads: Arc<Semaphore>,
    changes: Arc<Semaphore>,
}

impl Default for Permits {
    fn default() -> Self {
        let room = |permits: usize| Arc::new(Semaphore::new(permits));
        Self {
            proposals: room(limits::proposals_pending_max()),
            proposal_kib: room(limits::PROPOSAL_BYTES_PENDING_MAX >> 10),
            reads: room(limits::reads_pending_max()),
            changes: room(limits::MEMBERSHIP_CHANGES_PENDING_MAX),
        }
    }
}

/// Requests to the driver. One that is dropped without an answer means that raft has ended.
pub enum Request<O> {
    Propose {
        command: Draft,
        guess: Option<Guess>,
        deadline: Mono,
        reply: Reply<O>,
        room: (OwnedSemaphorePermit, OwnedSemaphorePermit),
    },
    Change {
        change: Change,
        deadline: Mono,
        reply: Reply<O>,
        room: OwnedSemaphorePermit,
    },
    Release,
    Read(Read),
    Campaign,
    HandOver,
}

impl<O: Clone + Send + Sync + 'static> Raft<O> {
    /// Proposes a command, not an empty one. Returns its index and outcome once it is applied here.
    ///
    /// # Errors
    /// Refused: it was not applied and never will be. Unknown: leadership was lost or `deadline`
    /// passed after it may have been appended to the log.
    pub async fn propose(
        &self,
        command: Bytes,
        deadline: Mono,
    ) -> Result<(Index, O), ProposeError> {
        self.send(command, deadline)?.await
    }

    /// Proposes a command behind those that were sent before. The returned future waits for its
    /// outcome, as [`Raft::propose`] does.
    ///
    /// # Errors
    /// Refused, as by [`Raft::propose`].
    pub fn send(
        &self,
        command: Bytes,
        deadline: Mono,
    ) -> Result<impl Future<Output = Result<(Index, O), ProposeError>> + Send + '_, ProposeError>
    {
        let proposed = self.send_guessed(Draft::Final(command), None, deadline)?;
        Ok(proposed.outcome(&self.shared.env, deadline))
    }

    /// The same for a command whose log index was guessed.
    ///
    /// # Errors
    /// As [`Raft::send`]. The outcome can also be [`Refusal::Displaced`].
    pub fn send_guessed(
        &self,
        command: Draft,
        guess: Option<Guess>,
        deadline: Mono,
    ) -> Result<Proposed<O>, ProposeError> {
        let bytes = command.bytes();
        assert!(bytes > 0, "an empty entry is no command");
        if bytes > limits::COMMAND_BYTES_MAX {
            return Err(Refusal::TooLarge { bytes }.into());
        }
        self.check_leads()?;
        let permits = &self.shared.permits;
        let slot = permits.proposals.clone().try_acquire_owned().map_err(|_| Refusal::Busy)?;
        let room = permits
            .proposal_kib
            .clone()
            .try_acquire_many_owned((bytes >> 10) as u32 + 1)
            .map_err(|_| Refusal::Busy)?;
        let (reply, outcome) = oneshot::channel();
        self.request(Request::Propose {
            command,
            guess,
            deadline,
            reply: Reply::Command(reply),
            room: (slot, room),
        })?;
        Ok(Proposed::new(outcome))
    }

    /// Lets the last [`Draft::Open`] be appended. Otherwise it may wait until the next tick.
    pub fn release(&self) {
        // Nothing to do when raft has ended.
        let _ = self.request(Request::Release);
    }

    /// Confirms that this master still leads, and waits until everything that was committed before
    /// the call is applied here. Many callers share one round of heartbeats.
    pub async fn read_index(&self, deadline: Mono) -> Result<Index, Refusal> {
        let promise = Promise::new(&self.shared);
        match self.read_index_alone()? {
            Some(index) => Ok(index),
            None => self.read_by_driver(None, deadline).await.map(|it| promise.kept_by(it)),
        }
    }

    /// `confirmed`: a quorum has confirmed this commit index already, and it only has to be applied.
    pub(super) async fn read_by_driver(
        &self,
        confirmed: Option<u64>,
        deadline: Mono,
    ) -> Result<Index, Refusal> {
        let room =
            self.shared.permits.reads.clone().try_acquire_owned().map_err(|_| Refusal::Busy)?;
        let (reply, index) = oneshot::channel();
        self.request(Request::Read(Read { confirmed, reply, _room: Some(room) }))?;
        match self.shared.env.until(deadline, index).await {
            Ok(Ok(index)) => index,
            Ok(Err(_)) => Err(Refusal::Stopped),
            Err(_) => Err(Refusal::Deadline),
        }
    }

    /// The index of a read that needs no round. `None`: there are other voters.
    pub(super) fn read_index_alone(&self) -> Result<Option<Index>, Refusal> {
        self.check_leads()?;
        // No other master can lead without the vote of the only voter.
        let status = self.status();
        let is_alone = status.role.ready && status.voters().eq([status.id]);
        let is_sure = is_alone || mutant!("stale read after losing leadership");
        Ok(is_sure.then(|| Index(self.shared.applied.load(Ordering::Acquire))))
    }

    /// Changes the group by one member and waits until that is applied here. An added master is
    /// asked for its disk first, or is tied to it later. It becomes a voter when it has caught up.
    pub async fn change(&self, change: Change, deadline: Mono) -> Result<Index, ProposeError> {
        self.check_leads()?;
        let room =
            self.shared.permits.changes.clone().try_acquire_owned().map_err(|_| Refusal::Busy)?;
        let change = match change {
            Change::Add { id, addr, incarnation: None } => self.with_incarnation(id, addr).await?,
            other => other,
        };
        let (reply, index) = oneshot::channel();
        self.request(Request::Change { change, deadline, reply: Reply::Change(reply), room })?;
        match self.shared.env.until(deadline, index).await {
            Ok(Ok(index)) => index,
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        }
    }

    /// A requested change of the members is neither committed nor refused yet.
    pub fn is_changing(&self) -> bool {
        self.shared.permits.changes.available_permits() < limits::MEMBERSHIP_CHANGES_PENDING_MAX
    }

    async fn with_incarnation(&self, id: MasterId, addr: String) -> Result<Change, Refusal> {
        let group = self.membership().group;
        let incarnation =
            match ask(&self.shared.env, &self.shared.identity, &addr, self.shared.replica_port)
                .await
            {
                Ok(reply) if reply.id != id.0 => {
                    return Err(
                        MembershipError::OtherMaster { addr, id: MasterId(reply.id) }.into()
                    );
                }
                Ok(reply) if reply.group.is_some_and(|theirs| theirs != group) => {
                    return Err(MembershipError::OtherGroup(id).into());
                }
                Ok(reply) => {
                    self.shared.identity.accepts_version(&reply).then_some(reply.incarnation)
                }
                Err(_) => None,
            };
        Ok(Change::Add { id, addr, incarnation })
    }

    /// Tries to become the leader: asks the leader to hand over, or asks for votes where there is
    /// none. Returns at once.
    pub fn campaign(&self) {
        // Nothing to do when raft has ended.
        let _ = self.request(Request::Campaign);
    }

    /// If this master leads, waits for another to take over, [`limits::HANDOVER_TIMEOUT`] at most.
    pub async fn hand_over(&self) {
        if !self.role().leads() || self.request(Request::HandOver).is_err() {
            return;
        }
        let mut role = self.watch();
        let taken = role.wait_for(|role| role.leader.is_some() && !role.leads());
        // If no master takes over, the next leader is elected when this one is gone.
        let _ =
            self.shared.env.until(self.shared.env.now() + limits::HANDOVER_TIMEOUT, taken).await;
    }

    /// The other masters have a group, and this one has received nothing from it yet.
    pub fn is_outside(&self) -> bool {
        self.shared.identity.is_outside.load(Ordering::Relaxed)
            && self.shared.applied.load(Ordering::Relaxed) == 0
    }

    /// The HTTP addresses of such masters that have lately asked this one.
    pub fn outsiders(&self) -> Vec<String> {
        self.shared.identity.outsiders.all(self.shared.env.now())
    }

    /// The current role. No leader is known if raft has stood still for an election time-out.
    pub fn role(&self) -> Role {
        let role = *self.shared.role.borrow();
        match self.stands_still() {
            Some(_) if !mutant!("role of a raft that stands still") => {
                Role { term: role.term, ..Role::default() }
            }
            _ => role,
        }
    }

    /// How long raft has stood still, if longer than an election time-out: disk or machine hang.
    pub fn stands_still(&self) -> Option<Duration> {
        self.shared.pulse.missing(self.shared.env.now())
    }

    /// The shortest time after which masters that do not hear their leader elect another one.
    pub fn election_timeout(&self) -> Duration {
        self.shared.pulse.lasts
    }

    /// Receives changes of the role. Only the latest one is kept.
    pub fn watch(&self) -> watch::Receiver<Role> {
        self.shared.role.subscribe()
    }

    /// The status of this master's raft after its last round.
    pub fn status(&self) -> Arc<Status> {
        self.shared.status.lock().clone()
    }

    /// The group as of the last change that was committed here; empty as long as this master is not
    /// in one.
    pub fn membership(&self) -> Arc<Membership> {
        self.shared.membership.lock().clone()
    }

    /// Hands leadership over if it can, and waits until all has ended. The stores are free then.
    pub async fn stop(&self) -> Stopped {
        self.shared.stop.send_replace(true);
        self.stopped().await
    }

    /// Waits until raft has ended. Ending by itself means that this process must not go on.
    pub async fn stopped(&self) -> Stopped {
        let mut ended = self.shared.ended.subscribe();
        let reason = ended.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        reason.expect("the sender lives as long as this handle")
    }

    fn check_leads(&self) -> Result<(), Refusal> {
        match self.role() {
            _ if self.shared.ended.borrow().is_some() => Err(Refusal::Stopped),
            role if role.leads() => Ok(()),
            role => Err(Refusal::NotLeader { leader: role.leader }),
        }
    }

    fn request(&self, request: Request<O>) -> Result<(), Refusal> {
        self.shared.requests.send(request).map_err(|_| Refusal::Stopped)
    }
}
