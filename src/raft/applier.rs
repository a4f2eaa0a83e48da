//! The task that owns the state machine. It applies the driver's entries in order and answers the
//! callers that wait for them. The state is read for a snapshot beside it.
//!
//! A follower rests for a moment after each batch. So under load its batches are larger, and cost less.

use super::agreement::Digest;
use super::{Entry, Membership, Payload, ProposeError, StateMachine, Stopped};
use crate::env::storage::Pair;
use crate::env::{Env, StoreError, TaskHandle};
use crate::ids::Index;
use crate::limits;
use crate::mutants::mutant;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{mpsc, oneshot};

/// Where the outcome of an entry goes.
pub enum Reply<O> {
    Command(oneshot::Sender<Result<(Index, O), ProposeError>>),
    Change(oneshot::Sender<Result<Index, ProposeError>>),
}

impl<O> Reply<O> {
    /// The entry was not applied, or its outcome is unknown.
    pub fn fail(self, error: ProposeError) {
        // The caller may have stopped waiting.
        match self {
            Reply::Command(reply) => drop(reply.send(Err(error))),
            Reply::Change(reply) => drop(reply.send(Err(error))),
        }
    }
}

/// Entries to apply.
pub struct Committed<O> {
    pub entries: Vec<Entry>,
    /// As it is after them.
    pub membership: Arc<Membership>,
    /// The waiting callers by entry, in order of the indexes.
    pub replies: Vec<(Index, Reply<O>)>,
    pub bytes: usize,
    /// This master leads: reads and changes wait for them.
    pub is_urgent: bool,
}

impl<O> Committed<O> {
    /// Adds the entries that wait behind these, unless they are urgent. Returns the work after them.
    fn join(&mut self, work: &mut mpsc::UnboundedReceiver<Work<O>>) -> Option<Work<O>> {
        loop {
            match work.try_recv().ok()? {
                Work::Apply(mut more)
                    if !more.is_urgent
                        && self.bytes + more.bytes
                            <= limits::apply_bytes_per_batch_max() as usize =>
                {
                    self.entries.append(&mut more.entries);
                    self.replies.append(&mut more.replies);
                    self.membership = more.membership;
                    self.bytes += more.bytes;
                }
                other => return Some(other),
            }
        }
    }
}

/// Work for the applier, done in the order of its arrival.
pub enum Work<O> {
    Apply(Committed<O>),
    /// Reads the whole state out.
    Snapshot,
    /// Brings everything applied so far to stable storage.
    Sync,
    /// Replaces the whole state; it must then stand at `index`.
    Install {
        index: Index,
        pairs: Vec<Pair>,
        done: oneshot::Sender<Result<(Membership, Option<Digest>), String>>,
    },
}

/// Finished work.
pub enum Done {
    Applied { index: Index, bytes: usize, digest: Option<Digest> },
    Snapshot { index: Index, membership: Membership, pairs: Vec<Pair> },
    Synced { index: Index },
    Failed(Stopped),
}

/// Runs until the driver is gone or the disk fails. `applied` follows the state, before any caller
/// gets its outcome.
pub async fn run<M: StateMachine>(
    env: Env,
    mut machine: M,
    mut work: mpsc::UnboundedReceiver<Work<M::Outcome>>,
    done: mpsc::UnboundedSender<Done>,
    applied: Arc<AtomicU64>,
) {
    applied.store(machine.applied().0, Ordering::Release);
    let mut reading: Option<TaskHandle> = None;
    let (mut behind, mut rests_until) = (None, None);
    loop {
        if let Some(until) = rests_until.take() {
            env.clock.sleep_until(until).await;
        }
        let next = match behind.take() {
            None => work.recv().await,
            next => next,
        };
        let Some(next) = next else { break };
        let finished = match next {
            Work::Apply(mut committed) => {
                if !committed.is_urgent {
                    behind = committed.join(&mut work);
                    rests_until =
                        behind.is_none().then(|| env.now() + limits::FOLLOWER_APPLIES_EVERY);
                }
                apply(&mut machine, committed, &applied).await
            }
            Work::Snapshot => match machine.membership() {
                Some(membership) => {
                    let index = machine.applied();
                    let made = move |pairs| Done::Snapshot { index, membership, pairs };
                    let is_beside = !mutant!("commits wait while a snapshot is read");
                    if let Some(snapshot) = machine.snapshot_beside().filter(|_| is_beside) {
                        let done = done.clone();
                        let read = async move {
                            // The driver may have ended.
                            let _ = done.send(snapshot.await.map(made).unwrap_or_else(failed));
                        };
                        reading = Some(env.tasks.spawn_apart("snapshot", Box::pin(read)));
                        continue;
                    }
                    machine.snapshot().await.map(made)
                }
                None => {
                    Ok(Done::Failed(Stopped::Failed("the state has no raft membership".into())))
                }
            },
            Work::Sync => {
                let index = machine.applied();
                machine.sync().await.map(|()| Done::Synced { index })
            }
            Work::Install { index, pairs, done } => {
                let installed = install(&mut machine, index, pairs).await;
                applied.store(machine.applied().0, Ordering::Release);
                // The driver waits for it, and ends when it fails.
                let _ = done.send(installed);
                continue;
            }
        };
        let finished = finished.unwrap_or_else(failed);
        let has_failed = matches!(finished, Done::Failed(_));
        if done.send(finished).is_err() || has_failed {
            break;
        }
    }
    // It keeps the store open.
    if let Some(reading) = reading {
        reading.abort();
        reading.join().await;
    }
    if let Err(e) = machine.sync().await {
        tracing::error!("failed to sync storeDir when raft stopped: {e}");
    }
}

fn failed(error: StoreError) -> Done {
    Done::Failed(Stopped::Failed(error.to_string()))
}

async fn apply<M: StateMachine>(
    machine: &mut M,
    Committed { entries, membership, replies, bytes, .. }: Committed<M::Outcome>,
    applied: &AtomicU64,
) -> Result<Done, StoreError> {
    let index = entries.last().expect("something is applied").index;
    assert_eq!(entries[0].index.0, machine.applied().0 + 1, "entries are applied in order");
    let commands: Vec<Index> = entries
        .iter()
        .filter(|e| matches!(e.payload, Payload::Command(_)))
        .map(|e| e.index)
        .collect();
    let outcomes = machine.apply(entries, &membership).await?;
    assert_eq!(outcomes.len(), commands.len(), "each command has one outcome");
    assert_eq!(machine.applied(), index, "the applied index moves with the data");
    applied.store(index.0, Ordering::Release);
    let mut outcomes = commands.into_iter().zip(outcomes).peekable();
    for (at, reply) in replies {
        while outcomes.next_if(|(index, _)| *index < at).is_some() {}
        match reply {
            Reply::Change(reply) => drop(reply.send(Ok(at))),
            Reply::Command(reply) => {
                let outcome = outcomes
                    .next_if(|(index, _)| *index == at)
                    .expect("the caller that waits for an outcome proposed a command");
                drop(reply.send(Ok(outcome)));
            }
        }
    }
    Ok(Done::Applied { index, bytes, digest: digest(machine) })
}

/// The digest of the current state.
pub fn digest(machine: &impl StateMachine) -> Option<Digest> {
    machine.digest().map(|sum| Digest { index: machine.applied().0, sum })
}

async fn install<M: StateMachine>(
    machine: &mut M,
    index: Index,
    pairs: Vec<Pair>,
) -> Result<(Membership, Option<Digest>), String> {
    machine.install(pairs).await.map_err(|e| e.to_string())?;
    match machine.membership() {
        Some(membership) if machine.applied() == index => Ok((membership, digest(machine))),
        _ => Err(format!(
            "after installing the snapshot at index {index}, the applied index is {}",
            machine.applied()
        )),
    }
}
