//! C1: transactions are strictly serializable. They are replayed one by one, in the order of the log, on a
//! sequential model. Each must read there what it has really read, and so must every read.

use super::Violation;
use crate::checks::Invariant;
use std::collections::BTreeMap;

/// What a transaction does with a record, by its number, or with the counter of IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// With the attempt that has written the record.
    Read(u64, Option<usize>),
    /// A condition of the commit. It is not read.
    ExpectAbsent(u64),
    Put(u64),
    Delete(u64),
    /// With the ID.
    Alloc(u64),
    Raise(u64),
}

/// How an operation has ended. One whose outcome is unknown never ends.
pub enum Outcome {
    /// This attempt of it was committed.
    Committed(usize),
    Refused,
    /// It has changed nothing after these accesses. A deposed leader may do that on an old state.
    Saw(Vec<Access>),
    /// The same by a leader that was confirmed first.
    Read(Vec<Access>),
}

#[derive(Clone, Default)]
struct Model {
    records: BTreeMap<u64, usize>,
    last_id: u64,
}

impl Model {
    /// The state after an attempt, or its first access that is impossible in this state.
    fn after(&self, attempt: usize, accesses: &[Access]) -> Result<Self, Access> {
        let mut next = self.clone();
        for access in accesses {
            match *access {
                Access::Read(key, seen) if next.records.get(&key) == seen.as_ref() => {}
                Access::ExpectAbsent(key) if !self.records.contains_key(&key) => {}
                Access::Put(key) => _ = next.records.insert(key, attempt),
                Access::Delete(key) => _ = next.records.remove(&key),
                Access::Alloc(id) if id == next.last_id + 1 => next.last_id = id,
                Access::Raise(to) => next.last_id = next.last_id.max(to),
                impossible => return Err(impossible),
            }
        }
        Ok(next)
    }
}

/// The history of a run. Operations and attempts are numbered as they begin.
#[derive(Default)]
pub struct Ledger {
    /// For each operation: how many had ended when it began.
    begun: Vec<usize>,
    ended: Vec<(usize, Outcome)>,
    /// A transaction is built again after a conflict. With its operation.
    attempts: Vec<(usize, Vec<Access>)>,
    /// All records after so many applied attempts.
    states: BTreeMap<usize, Vec<Access>>,
}

impl Ledger {
    pub fn begin(&mut self) -> usize {
        self.begun.push(self.ended.len());
        self.begun.len() - 1
    }

    /// Records the accesses that `build` makes as the attempt whose number it gets.
    pub fn attempt(&mut self, op: usize, build: impl FnOnce(usize) -> Vec<Access>) -> usize {
        self.attempts.push((op, build(self.attempts.len())));
        self.attempts.len() - 1
    }

    pub fn end(&mut self, op: usize, outcome: Outcome) {
        self.ended.push((op, outcome));
    }

    /// The operation has ended with this attempt, and has sent nothing of it.
    pub fn end_unsent(&mut self, attempt: usize) {
        let (op, mut accesses) = self.attempts[attempt].clone();
        accesses.retain(|it| !matches!(it, Access::ExpectAbsent(_)));
        // It reads its own writes under its own number.
        for access in &mut accesses {
            if let Access::Read(_, Some(writer)) = access {
                *writer = if *writer == attempt { UNSENT } else { *writer };
            }
        }
        self.end(op, Outcome::Saw(accesses));
    }

    pub fn saw(&mut self, applied: usize, records: impl FnOnce() -> Vec<Access>) {
        self.states.entry(applied).or_insert_with(records);
    }

    pub fn acknowledged(&self) -> usize {
        self.ended.iter().filter(|(_, it)| matches!(it, Outcome::Committed(_))).count()
    }

    /// Judges the history by the attempts that were applied, in their order.
    pub fn check(&self, applied: &[usize]) -> Result<(), Violation> {
        super::ran("ledger");
        self.replay(applied).map_err(|text| Violation::new(Invariant::C1, text))
    }

    fn replay(&self, applied: &[usize]) -> Result<(), String> {
        // A position is the number of attempts that have been applied.
        let (mut states, mut positions) = (vec![Model::default()], BTreeMap::new());
        for (before, attempt) in applied.iter().enumerate() {
            let (op, accesses) = &self.attempts[*attempt];
            let next = states[before].after(*attempt, accesses);
            states.push(next.map_err(|it| format!("operation {op} was applied despite {it:?}"))?);
            if positions.insert(*op, before + 1).is_some() {
                return Err(format!("operation {op} was applied twice"));
            }
        }
        for (position, records) in &self.states {
            let seen =
                states.get(*position).ok_or("a transaction has vanished")?.after(UNSENT, records);
            seen.map_err(|it| format!("{position} transactions do not explain {it:?}"))?;
        }
        // The least position after so many operations have ended.
        let mut floors = vec![0];
        for (op, outcome) in &self.ended {
            let (floor, position) = (floors[self.begun[*op]], positions.get(op).copied());
            let first = |from, accesses: &[Access]| {
                let found =
                    (from..states.len()).find(|at| states[*at].after(UNSENT, accesses).is_ok());
                found.ok_or_else(|| {
                    format!("operation {op} saw a stale or uncommitted state: {accesses:?}")
                })
            };
            let reached = match (outcome, position) {
                (Outcome::Committed(attempt), Some(at)) if applied[at - 1] == *attempt => at,
                (Outcome::Committed(_), _) => {
                    return Err(format!("operation {op} was acknowledged, and is lost"));
                }
                (_, Some(_)) => return Err(format!("operation {op} was refused, and was applied")),
                (Outcome::Refused, None) => 0,
                (Outcome::Saw(accesses), None) => first(0, accesses)?,
                (Outcome::Read(accesses), None) => first(floor, accesses)?,
            };
            floors.push(reached.max(floors[floors.len() - 1]));
        }
        match positions.iter().find(|(op, at)| **at <= floors[self.begun[**op]]) {
            Some((op, _)) => {
                Err(format!("operation {op} was applied before one that had ended earlier"))
            }
            None => Ok(()),
        }
    }
}

/// The number of every attempt that only reads.
const UNSENT: usize = usize::MAX;

#[cfg(test)]
mod tests {
    use super::Access::*;
    use super::*;

    /// One operation has created record 0 with the ID 1. A second one makes these accesses afterwards.
    fn passes(accesses: &[Access], end: impl Fn(&mut Ledger, usize), applied: &[usize]) -> bool {
        let mut ledger = Ledger::default();
        let first = ledger.begin();
        ledger.attempt(first, |_| vec![Put(0), Alloc(1)]);
        ledger.end(first, Outcome::Committed(0));
        let second = ledger.begin();
        ledger.attempt(second, |_| accesses.to_vec());
        end(&mut ledger, second);
        ledger.saw(applied.len(), || vec![Read(0, Some(0))]);
        ledger.check(applied).is_ok()
    }

    #[test]
    fn a_commit_follows_all_that_was_acknowledged() {
        let commits = |accesses: &[Access], applied: &[usize]| {
            passes(accesses, |it, op| it.end(op, Outcome::Committed(1)), applied)
        };
        assert!(commits(&[Read(0, Some(0)), Put(1), Read(1, Some(1)), Alloc(2)], &[0, 1]));
        assert!(!commits(&[Read(0, None), Put(1)], &[0, 1]), "a stale read");
        assert!(!commits(&[ExpectAbsent(0), Put(1)], &[0, 1]), "a false condition");
        assert!(!commits(&[Alloc(1)], &[0, 1]), "an ID twice");
        assert!(!commits(&[Delete(0)], &[0, 1]), "applied in part");
        assert!(!commits(&[Put(1)], &[0]), "lost");
        assert!(!commits(&[Put(1)], &[0, 1, 1]), "applied twice");
        assert!(!commits(&[Put(1)], &[1, 0]), "out of order");
    }

    #[test]
    fn a_lost_write_is_seen_although_a_later_one_replaces_it() {
        let shows =
            |writer| passes(&[Put(0)], |it, _| it.saw(2, || vec![Read(0, Some(writer))]), &[0, 1]);
        assert!(shows(1) && !shows(0));
        assert!(!passes(&[Put(1)], |it, _| it.saw(1, || vec![Read(0, None)]), &[0, 1]));
    }

    #[test]
    fn only_an_unknown_outcome_may_be_either() {
        assert!(passes(&[Put(1)], |_, _| (), &[0]) && passes(&[Put(1)], |_, _| (), &[0, 1]));
        assert!(!passes(&[Put(1)], |it, op| it.end(op, Outcome::Refused), &[0, 1]));
    }

    #[test]
    fn a_confirmed_read_is_current_and_any_read_is_of_a_committed_state() {
        let reads =
            |seen| passes(&[], |it, op| it.end(op, Outcome::Read(vec![Read(0, seen)])), &[0]);
        assert!(reads(Some(0)) && !reads(None));
        let sees = |accesses: &[Access]| passes(accesses, |it, _| it.end_unsent(1), &[0]);
        assert!(sees(&[Read(0, None), Put(0), Read(0, Some(1))]) && !sees(&[Read(0, Some(7))]));
    }
}
