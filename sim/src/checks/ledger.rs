//! C1: transactions on counters are strictly serializable. No increment is lost, none is applied twice or in
//! part, a refused one never is, and a read shows all that were acknowledged before it began.
//! G1: no transaction gets the ID of another one.

use super::Violation;
use std::collections::{BTreeMap, BTreeSet};

/// A counter: its value, and the number of the operation that wrote it last.
pub type Counter = (u64, u64);

/// Counters by number.
pub type Counters = BTreeMap<u64, Counter>;

/// The highest value of each counter that a client had seen at some moment.
pub type Floor = BTreeMap<u64, u64>;

#[derive(Default)]
pub struct Ledger {
    floor: Floor,
    /// The operation that has written each value of each counter, as far as known.
    writers: BTreeMap<(u64, u64), u64>,
    begun: u64,
    refused: BTreeSet<u64>,
    ids: BTreeSet<u64>,
}

fn violation(text: String) -> Result<(), Violation> {
    Err(Violation::new("C1", text))
}

impl Ledger {
    /// What a read that begins now must show at least.
    pub fn floor(&self) -> Floor {
        self.floor.clone()
    }

    /// The same for an increment.
    pub fn begin(&mut self) -> Floor {
        self.begun += 1;
        self.floor()
    }

    /// Increments that were acknowledged.
    pub fn acknowledged(&self) -> usize {
        self.ids.len()
    }

    /// The masters say that this operation was not applied, and never will be.
    pub fn refused(&mut self, op: u64) -> Result<(), Violation> {
        super::ran("ledger");
        self.refused.insert(op);
        match self.writers.values().any(|writer| *writer == op) {
            true => violation(format!("operation {op} was refused, and was applied")),
            false => Ok(()),
        }
    }

    /// Operation `op` was acknowledged. It has read `before`, and got this ID.
    pub fn incremented(
        &mut self,
        op: u64,
        floor: &Floor,
        before: &Counters,
        id: u64,
    ) -> Result<(), Violation> {
        super::ran("ledger");
        if !self.ids.insert(id) {
            return Err(Violation::new(
                "G1",
                format!("operation {op} got the ID {id} of another one"),
            ));
        }
        self.see(floor, before)?;
        self.see(
            floor,
            &before.iter().map(|(counter, (value, _))| (*counter, (value + 1, op))).collect(),
        )
    }

    /// A read of all counters has succeeded.
    pub fn read(&mut self, floor: &Floor, all: &Counters) -> Result<(), Violation> {
        super::ran("ledger");
        let sum: u64 = all.values().map(|(value, _)| value).sum();
        let most = 2 * (self.begun - self.refused.len() as u64);
        if sum % 2 != 0 || sum > most {
            return violation(format!(
                "the counters add up to {sum}, not to an even number up to {most}"
            ));
        }
        self.see(floor, all)
    }

    fn see(&mut self, floor: &Floor, counters: &Counters) -> Result<(), Violation> {
        for (counter, (value, op)) in counters {
            let least = floor.get(counter).copied().unwrap_or_default();
            let writer = *self.writers.entry((*counter, *value)).or_insert(*op);
            if *value < least {
                return violation(format!(
                    "counter {counter} is at {value}, and was seen at {least} before"
                ));
            } else if writer != *op {
                return violation(format!(
                    "operations {writer} and {op} both set counter {counter} to {value}"
                ));
            } else if self.refused.contains(op) {
                return violation(format!("operation {op} was refused, and was applied"));
            }
            let highest = self.floor.entry(*counter).or_default();
            *highest = (*highest).max(*value);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two operations have begun, and the first is acknowledged.
    fn ledger() -> (Ledger, Floor, Counters) {
        let (mut ledger, zero) = (Ledger::default(), Counters::from([(0, (0, 0)), (1, (0, 0))]));
        let (floor, _) = (ledger.begin(), ledger.begin());
        assert!(ledger.incremented(1, &floor, &zero, 1).is_ok());
        (ledger, floor, zero)
    }

    #[test]
    fn a_lost_update_a_stale_read_half_a_change_and_a_false_refusal_are_seen() {
        let (_, floor, zero) = ledger();
        assert!(ledger().0.incremented(2, &floor, &zero, 2).is_err());
        assert!(ledger().0.read(&floor, &zero).is_ok(), "it began first");
        assert!(ledger().0.read(&ledger().0.floor(), &zero).is_err());
        assert!(ledger().0.read(&floor, &[(0, (1, 1)), (1, (0, 0))].into()).is_err());
        assert!(ledger().0.refused(2).is_ok() && ledger().0.refused(1).is_err());
    }
}
