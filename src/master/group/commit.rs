//! Changes the replicated state: builds a transaction on the newest state and proposes it.
//!
//! Transactions are built one after the other and proposed in parallel. One that reads what another
//! one writes is built on the state that this will leave. After a conflict one is built again and
//! proposed alone: those under way end first, and new ones wait. So parallel changes cannot starve
//! it.

use crate::limits;
use crate::marks::Branch;
use crate::master::access::{audit, caller};
use crate::master::group::speculative::Prepared;
use crate::master::{Master, setting_history};
use crate::model::{Autopilot, Key};
use crate::mutants::mutant;
use crate::raft::{Draft, ProposeError, Refusal};
use crate::state::{Outcome, State, Stored, Txn};
use crate::wire::reply::{ApiError, errors};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};

/// How often a transaction is built again after a conflict.
pub const CONFLICT_RETRIES_MAX: usize = 64;

/// Permits to propose a transaction. First come, first served.
pub struct Proposers(Semaphore);

/// All permits. A transaction that is proposed alone takes them all.
const PLACES: u32 = 1 << 20;

impl Default for Proposers {
    fn default() -> Self {
        Self(Semaphore::new(PLACES as usize))
    }
}

impl Proposers {
    /// The right to propose one transaction, held until its outcome is known.
    async fn turn(&self, alone: bool) -> SemaphorePermit<'_> {
        self.0.acquire_many(if alone { PLACES } else { 1 }).await.expect("it is never closed")
    }
}

/// Puts a change into a transaction.
type Build<'a> = &'a mut (dyn FnMut(&State, &mut Txn) -> Result<(), ApiError> + Send);

impl Master {
    /// Commits what `build` puts into the transaction and returns its value, after the change is
    /// applied here.
    ///
    /// `build` may run several times, so it must have no effect besides the transaction. A change
    /// of what it has read through the transaction is a conflict. `actor` names the caller.
    ///
    /// # Errors
    /// What `build` refuses; [`errors::PERSISTENCE_BY_RAFT`] when this master does not lead, or when
    /// the outcome is not known.
    pub async fn commit<T>(
        &self,
        actor: &str,
        mut build: impl FnMut(&State, &mut Txn) -> Result<T, ApiError> + Send,
    ) -> Result<T, ApiError>
    where
        T: Send,
    {
        let mut value = None;
        self.commit_built(actor, &mut |state, txn| {
            value = Some(build(state, txn)?);
            Ok(())
        })
        .await?;
        Ok(value.expect("a committed transaction was built"))
    }

    /// [`Master::commit`] for a change that cannot be refused. Puts the record that `build` returns.
    pub(crate) async fn commit_record<R: Stored>(
        &self,
        actor: &str,
        mut build: impl FnMut(&mut Txn) -> Option<R> + Send,
    ) -> Result<(), ApiError> {
        let committed = self.commit(actor, |_, txn| {
            if let Some(record) = build(txn) {
                txn.put(record);
            }
            Ok(())
        });
        committed.await
    }

    /// Changes the autopilot's record.
    pub(crate) async fn edit_autopilot(
        &self,
        actor: &str,
        edit: impl Fn(&mut Autopilot) + Send + Sync,
    ) -> Result<(), ApiError> {
        let edited = self.commit_record(actor, |txn| {
            let stored = txn.read::<Autopilot>(&Key::Autopilot.to_string()).unwrap_or_default();
            let mut record = Autopilot::clone(&stored);
            edit(&mut record);
            Some(record)
        });
        edited.await
    }

    /// [`Master::commit`] without the value: compiled once, not for each caller.
    async fn commit_built(&self, actor: &str, build: Build<'_>) -> Result<(), ApiError> {
        let mut build = |state: &State, txn: &mut Txn<'_>| {
            build(state, txn)?;
            crate::master::access::owner_limits::check(state, txn)
        };
        caller::end_dry_run(|| {
            let state = self.state();
            build(&state, &mut Txn::new(&state))
        })?;
        let deadline = self.env.now() + limits::PROPOSAL_DEADLINE;
        let (mut conflicts, mut only_committed) = (0, false);
        while conflicts < CONFLICT_RETRIES_MAX {
            let Ok(turn) = self.env.until(deadline, self.proposers.turn(conflicts > 0)).await
            else {
                break;
            };
            let mut opens = false;
            let prepared = self.speculative.prepare(
                || self.state(),
                only_committed,
                |state| {
                    let mut txn = Txn::new(state);
                    build(state, &mut txn)?;
                    if txn.is_empty() {
                        return Ok(None);
                    }
                    let wall = self.env.wall().secs();
                    setting_history::note(state, &mut txn, actor, wall);
                    audit::note(&self.audit_numbers, state, &mut txn, wall);
                    Ok(Some(txn.finish(actor, self.env.wall().0)))
                },
                |draft, guess| {
                    opens = matches!(draft, Draft::Open { .. });
                    self.raft.send_guessed(draft, guess, deadline)
                },
            );
            let (outcome, under_way) = match prepared {
                Prepared::Ended(answer) => return answer,
                Prepared::Sent(sent, under_way) => (sent.outcome(&self.env, deadline), under_way),
                Prepared::NotSent(why) => return self.not_committed(actor, &why),
                Prepared::Unsure(number) => {
                    Branch::CommitUnsure.reach();
                    drop(turn);
                    if self.env.until(deadline, self.speculative.decided(number)).await.is_err() {
                        break;
                    }
                    only_committed = true;
                    continue;
                }
            };
            if opens {
                // The requests that are ready to run can still merge into the entry.
                self.env.give_way().await;
                self.raft.release();
            }
            let proposed = match mutant!("acknowledge before commit") {
                false => outcome.await,
                true => {
                    match self.env.until(self.env.now() + Duration::from_millis(30), outcome).await
                    {
                        Ok(proposed) => proposed,
                        Err(_) => return Ok(()),
                    }
                }
            };
            match proposed {
                Ok((index, Outcome::Done)) => {
                    under_way.done();
                    audit::committed();
                    tracing::debug!(actor, index = index.0, "change committed");
                    return Ok(());
                }
                Ok((_, Outcome::Conflict { .. })) if mutant!("conflict answered as done") => {
                    return Ok(());
                }
                Ok((_, Outcome::Conflict { key })) => {
                    Branch::CommitConflicts.reach();
                    tracing::debug!(actor, key, "retrying transaction after a conflict");
                    conflicts += 1;
                }
                Err(ProposeError::Refused(Refusal::Displaced)) => conflicts += 1,
                Ok((_, Outcome::Invalid { key, reason })) => {
                    return Err(ApiError::internal(format!(
                        "the change to {key} was rejected: {reason}"
                    )));
                }
                Err(why) => return self.not_committed(actor, &why),
            }
        }
        tracing::warn!(actor, "transaction aborted: too many conflicts; nothing was changed");
        Err(refusal("other changes took too long"))
    }

    /// The answer to a change that was not committed, or may not have been.
    fn not_committed(&self, actor: &str, why: &ProposeError) -> Result<(), ApiError> {
        match why {
            ProposeError::Refused(Refusal::TooLarge { bytes }) => Err(ApiError::internal(format!(
                "the change is {bytes} bytes, which exceeds the limit of {}",
                limits::COMMAND_BYTES_MAX
            ))),
            ProposeError::Refused(why) => {
                tracing::warn!(actor, %why, "transaction rejected by raft: nothing was changed");
                Err(refusal(why))
            }
            ProposeError::Unknown if mutant!("unknown outcome answered as done") => Ok(()),
            ProposeError::Unknown => {
                Branch::CommitUnknown.reach();
                tracing::warn!(actor, "transaction outcome unknown: it may have been committed");
                Err(errors::PERSISTENCE_BY_RAFT
                    .more("the change may have been applied: check the outcome before retrying"))
            }
        }
    }
}

/// The error of a transaction that will never be applied. Its request may have committed others.
fn refusal(why: impl std::fmt::Display) -> ApiError {
    let outcome = match audit::has_committed() {
        true => "earlier steps may have been applied, so check the outcome before retrying",
        false => "nothing was changed, and it is safe to retry",
    };
    errors::PERSISTENCE_BY_RAFT.more(format!("{outcome}: {why}"))
}
