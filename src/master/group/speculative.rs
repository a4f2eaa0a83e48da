//! The state as the changes under way will leave it. A change that reads what one of them writes is
//! prepared on it. So changes of one record follow each other instead of colliding. Their log indexes
//! are guessed; raft refuses such a change unless every guess before it was right ([`Course`]).
//!
//! So if such a change is appended at all, it meets exactly the state that it was prepared on. That
//! lets those that wait together share one log entry, and one outcome.

use super::open_entry::OpenEntry;
use crate::ids::Index;
use crate::marks::Branch;
use crate::raft::{Course, Draft, Guess, ProposeError};
use crate::state::{Command, Expect, State};
use crate::wire::reply::ApiError;
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// `P` is a proposal in flight.
pub struct SpeculativeState<P> {
    line: Mutex<Line<P>>,
    /// The last change read what another one writes. The next one is likely to do so too.
    is_crowded: AtomicBool,
    /// One of the changes has ended.
    ended: Notify,
}

/// The changes under way, in the order of the log.
struct Line<P> {
    /// What each of them writes.
    under_way: BTreeMap<u64, Vec<String>>,
    /// The number of the last one that writes a key.
    writers: BTreeMap<String, u64>,
    /// The state with them, but for those in `sent`; `None` when that is not known.
    state: Option<(State, Course)>,
    sent: Vec<Bytes>,
    /// The last entry, if its changes succeed on `state` and raft appends it only as guessed.
    open: Option<(OpenEntry, P)>,
    /// The number of the last one.
    last: u64,
}

impl<P> Default for SpeculativeState<P> {
    fn default() -> Self {
        let (under_way, writers, sent) = Default::default();
        let line = Mutex::new(Line { under_way, writers, state: None, sent, open: None, last: 0 });
        Self { line, is_crowded: false.into(), ended: Notify::new() }
    }
}

/// Changes that are remembered without need.
const SENT_MAX: usize = 256;

/// What became of a change that was to be prepared.
pub enum Prepared<'a, P> {
    /// It was refused, or there is nothing to change. Both follow from committed changes alone.
    Ended(Result<(), ApiError>),
    /// The same, but it may follow from a change up to this one, which is not committed yet.
    Unsure(u64),
    NotSent(ProposeError),
    Sent(P, UnderWay<'a, P>),
}

/// A change under way. Dropped without [`UnderWay::done`] it may have failed.
pub struct UnderWay<'a, P> {
    speculative: &'a SpeculativeState<P>,
    number: u64,
    done: bool,
}

impl<P: Clone> SpeculativeState<P> {
    /// Prepares a change and sends it. `committed` is the newest applied state. `make` prepares it on
    /// a state, and `send` puts it into the log behind the ones before. With `only_committed` it is
    /// not prepared on changes under way.
    pub fn prepare(
        &self,
        committed: impl Fn() -> Arc<State>,
        only_committed: bool,
        mut make: impl FnMut(&State) -> Result<Option<Command>, ApiError>,
        send: impl FnOnce(Draft, Option<Guess>) -> Result<P, ProposeError>,
    ) -> Prepared<'_, P> {
        if !only_committed && self.is_crowded.load(Ordering::Relaxed) {
            let mut line = self.line.lock();
            let state = if line.under_way.is_empty() { None } else { line.follow() };
            match state.map(&mut make) {
                Some(Ok(Some(command))) if line.changes_what_is_read_by(&command) => {
                    return self.send(&mut line, command, true, send);
                }
                _ => self.is_crowded.store(false, Ordering::Relaxed),
            }
        }
        // Most changes read nothing that another one writes: they are prepared side by side.
        let mut command = match make(&committed()) {
            Ok(Some(command)) => command,
            ended => return Prepared::Ended(ended.map(drop)),
        };
        let mut line = self.line.lock();
        let committed = committed();
        if line.under_way.is_empty() {
            line.forget();
            line.state = Some((State::clone(&committed), Course::after(committed.applied)));
        }
        let speculative = match !only_committed && line.changes_what_is_read_by(&command) {
            true => line.follow(),
            false => None,
        };
        let is_speculative = speculative.is_some();
        if let Some(state) = speculative {
            command = match make(state) {
                Ok(Some(command)) => command,
                _ => return Prepared::Unsure(line.last),
            };
            self.is_crowded.store(true, Ordering::Relaxed);
        } else if !is_newest(&command, &committed) {
            command = match make(&committed) {
                Ok(Some(command)) => command,
                ended => return Prepared::Ended(ended.map(drop)),
            };
        }
        self.send(&mut line, command, is_speculative, send)
    }

    fn send(
        &self,
        line: &mut Line<P>,
        command: Command,
        is_binding: bool,
        send: impl FnOnce(Draft, Option<Guess>) -> Result<P, ProposeError>,
    ) -> Prepared<'_, P> {
        let guess = line.state.as_ref().map(|(state, course)| Guess {
            course: course.clone(),
            index: Index(state.applied.0 + line.sent.len() as u64 + 1),
            is_binding,
        });
        let raised = command.raises.iter().map(|it| &it.key);
        let written = command.ops.iter().map(|op| &op.key).chain(raised).cloned().collect();
        let may_share =
            is_binding && line.state.as_ref().is_some_and(|(state, _)| is_newest(&command, state));
        let merged = if may_share { line.merge(command) } else { Err(command) };
        match merged.or_else(|alone| line.propose(&alone, may_share, |draft| send(draft, guess))) {
            Ok(sent) => {
                let number = line.add(written);
                Prepared::Sent(sent, UnderWay { speculative: self, number, done: false })
            }
            Err(why) => Prepared::NotSent(why),
        }
    }

    /// Returns when all changes up to this one have ended.
    pub async fn decided(&self, number: u64) {
        loop {
            let mut ended = std::pin::pin!(self.ended.notified());
            ended.as_mut().enable();
            if self.line.lock().under_way.keys().next().is_none_or(|first| *first > number) {
                return;
            }
            ended.await;
        }
    }
}

impl<P: Clone> Line<P> {
    /// Adds a command that was prepared on all earlier ones to the last entry, or returns it.
    fn merge(&mut self, command: Command) -> Result<P, Command> {
        let Some((entry, proposed)) = &mut self.open else { return Err(command) };
        assert!(self.sent.is_empty(), "the state includes the last entry");
        // An invalid command must not fail the others.
        entry.merge(command, |command| {
            let amend = |(state, course): (State, Course)| Some((state.amended(command)?, course));
            self.state = self.state.take().and_then(amend);
            self.state.is_some()
        })?;
        Branch::CommitMerged.reach();
        Ok(proposed.clone())
    }

    /// Sends a command as the next entry.
    fn propose(
        &mut self,
        command: &Command,
        may_share: bool,
        send: impl FnOnce(Draft) -> Result<P, ProposeError>,
    ) -> Result<P, ProposeError> {
        let bytes = command.to_bytes();
        let (entry, draft) = may_share.then(|| OpenEntry::with(command)).flatten().unzip();
        let proposed = send(draft.unwrap_or_else(|| Draft::Final(bytes.clone())))?;
        self.open = entry.map(|entry| (entry, proposed.clone()));
        self.sent.push(bytes);
        if self.sent.len() > SENT_MAX {
            self.forget();
        }
        Ok(proposed)
    }
}

impl<P> Line<P> {
    fn add(&mut self, written: Vec<String>) -> u64 {
        self.last += 1;
        self.writers.extend(written.iter().map(|key| (key.clone(), self.last)));
        self.under_way.insert(self.last, written);
        self.last
    }

    fn end(&mut self, number: u64) {
        for key in self.under_way.remove(&number).unwrap_or_default() {
            if self.writers.get(&key) == Some(&number) {
                self.writers.remove(&key);
            }
        }
    }

    fn changes_what_is_read_by(&self, command: &Command) -> bool {
        command.expects.iter().any(|expect| self.writers.contains_key(&expect.key))
    }

    /// The state with all changes under way.
    fn follow(&mut self) -> Option<&State> {
        let (state, course) = self.state.take()?;
        let entries: Vec<_> = (state.applied.0 + 1..).map(Index).zip(self.sent.drain(..)).collect();
        Some(&self.state.insert((state.after(&entries)?.0, course)).0)
    }

    /// Until no change is under way, they are prepared on committed ones, and may collide.
    fn forget(&mut self) {
        (self.state, self.open) = (None, None);
        self.sent.clear();
    }
}

/// Whether this state has all that the command has read.
fn is_newest(command: &Command, state: &State) -> bool {
    let is_same = |expect: &Expect| state.revision(&expect.key).map(|it| it.0) == expect.revision;
    command.expects.iter().all(is_same)
}

impl<P> UnderWay<'_, P> {
    /// It was applied.
    pub fn done(mut self) {
        self.done = true;
    }
}

impl<P> Drop for UnderWay<'_, P> {
    fn drop(&mut self) {
        let mut line = self.speculative.line.lock();
        line.end(self.number);
        if !self.done {
            line.forget();
        }
        drop(line);
        self.speculative.ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::User;
    use crate::state::Txn;
    use crate::wire::reply::errors;

    /// A change that appends a letter to a user's description.
    fn write(state: &State, letter: &str) -> Result<Option<Command>, ApiError> {
        let mut txn = Txn::new(state);
        let user = txn.read::<User>("#user#a").map(|user| User::clone(&user)).unwrap_or_default();
        if user.description.ends_with(letter) {
            return Err(errors::DUPLICATE_USER_ID);
        }
        let description = user.description + letter;
        txn.put(User { user_id: "a".into(), description, ..Default::default() });
        Ok(Some(txn.finish("test", 0)))
    }

    fn prepare<'a>(
        speculative: &'a SpeculativeState<Bytes>,
        state: &Arc<State>,
        letter: &str,
    ) -> Prepared<'a, Bytes> {
        speculative.prepare(
            || state.clone(),
            false,
            |state| write(state, letter),
            |draft, _| Ok(draft.close()),
        )
    }

    fn apply(state: &mut Arc<State>, bytes: &[u8]) -> bool {
        let mut next = State::clone(state);
        let (outcome, _) = next.apply_bytes(Index(next.applied.0 + 1), bytes);
        *state = Arc::new(next);
        outcome == crate::state::Outcome::Done
    }

    #[test]
    fn changes_of_one_record_follow_each_other() {
        let (speculative, mut state) = (SpeculativeState::default(), Arc::new(State::new()));
        let mut sent = Vec::new();
        for letter in ["x", "y", "z"] {
            let Prepared::Sent(bytes, change) = prepare(&speculative, &state, letter) else {
                panic!("{letter} was not sent")
            };
            sent.push((bytes, change));
        }
        for (bytes, change) in sent {
            assert!(apply(&mut state, &bytes));
            change.done();
        }
        assert_eq!(state.users["a"].description, "xyz");
    }

    /// Prepares these changes before raft appends any. Returns the entry that each has got, whether
    /// each entry succeeds, and the state after all.
    fn waiting_together(letters: &[&str]) -> (Vec<usize>, Vec<bool>, Arc<State>) {
        let (speculative, mut state) = (SpeculativeState::default(), Arc::new(State::new()));
        let (mut drafts, mut entries, mut in_flight) = (Vec::new(), Vec::new(), Vec::new());
        for letter in letters {
            let make = |state: &State| {
                let mut command = write(state, letter)?.unwrap();
                match *letter {
                    "invalid" => command.ops[0].value = Some("{".into()),
                    "conflict" => command.expects[0].revision = None,
                    "stranger" => (command.expects, command.ops[0].key) = (vec![], "#other".into()),
                    _ => {}
                }
                Ok(Some(command))
            };
            let send = |draft, _| {
                drafts.push(draft);
                Ok(drafts.len())
            };
            let Prepared::Sent(entry, change) =
                speculative.prepare(|| state.clone(), false, make, send)
            else {
                panic!("{letter} was not sent")
            };
            entries.push(entry);
            in_flight.push(change);
        }
        let done = drafts.into_iter().map(|draft| apply(&mut state, &draft.close())).collect();
        (entries, done, state)
    }

    #[test]
    fn changes_that_wait_together_share_an_entry_until_another_follows_it() {
        let (entries, done, state) = waiting_together(&["a", "b", "c", "stranger", "d", "e"]);
        assert_eq!((entries, done), (vec![1, 2, 2, 3, 4, 4], vec![true; 4]));
        assert_eq!(state.users["a"].description, "abcde");
    }

    #[test]
    fn a_change_that_will_fail_shares_no_entry() {
        for bad in ["invalid", "conflict"] {
            let (entries, done, _) = waiting_together(&["a", "b", bad, "c"]);
            assert_eq!((entries, &done[..3]), (vec![1, 2, 3, 4], &[true, true, false][..]));
            assert_eq!(waiting_together(&["a", bad, "b"]).0, [1, 2, 3]);
        }
    }

    #[test]
    fn a_shared_entry_is_bounded() {
        let long = "a".repeat(super::super::open_entry::MERGED_BYTES_MAX / 3);
        assert_eq!(waiting_together(&[&long, "b", "c", "d"]).0, [1, 2, 2, 3]);
    }

    #[test]
    fn in_a_crowd_a_change_is_prepared_once_and_a_stranger_sees_only_what_is_committed() {
        let (speculative, state) = (SpeculativeState::default(), Arc::new(State::new()));
        let _before = [prepare(&speculative, &state, "x"), prepare(&speculative, &state, "y")];
        let mut times = 0;
        let make = |state: &State| {
            times += 1;
            write(state, "z")
        };
        let _third =
            speculative.prepare(|| state.clone(), false, make, |draft, _| Ok(draft.close()));
        assert_eq!(times, 1);
        let count_users = |state: &State| {
            let mut txn = Txn::new(state);
            txn.put(User { user_id: format!("saw{}", state.users.len()), ..Default::default() });
            Ok(Some(txn.finish("test", 0)))
        };
        let Prepared::Sent(bytes, _) =
            speculative.prepare(|| state.clone(), false, count_users, |draft, _| Ok(draft.close()))
        else {
            panic!("not sent")
        };
        assert_eq!(Command::from_bytes(&bytes).unwrap().ops[0].key, "#user#saw0");
    }

    #[test]
    fn a_refusal_waits_for_what_it_follows_from() {
        let (speculative, state) = (SpeculativeState::default(), Arc::new(State::new()));
        let Prepared::Sent(_, change) = prepare(&speculative, &state, "x") else {
            panic!("not sent")
        };
        assert!(matches!(prepare(&speculative, &state, "x"), Prepared::Unsure(1)));
        // The first one fails: nothing stands in the way of the second.
        drop(change);
        assert!(matches!(prepare(&speculative, &state, "x"), Prepared::Sent(..)));
    }
}
