//! R12: the same applied index means the same state. R10: what a master has applied never goes back
//! while it runs.

use super::{Sample, Violation};
use crate::checks::Invariant;
use std::collections::BTreeMap;

/// Digests seen so far.
#[derive(Default)]
pub struct Digests {
    /// By applied index: the digest, and the master that showed it first.
    by_index: BTreeMap<u64, (u64, usize)>,
    last: BTreeMap<usize, (u64, u64)>,
    compared: u64,
}

impl Digests {
    pub fn observe(&mut self, sample: &Sample) -> Result<(), Violation> {
        super::ran("digests");
        let Sample { master, incarnation, applied, digest, .. } = *sample;
        let last = self.last.entry(master).or_default();
        if last.0 == incarnation && applied < last.1 {
            return Err(Violation::new(
                Invariant::R10,
                format!("master {} goes back from index {} to {applied}", master + 1, last.1),
            ));
        }
        *last = (incarnation, applied);
        let (first, who) = *self.by_index.entry(applied).or_insert((digest, master));
        if first != digest {
            let text = format!(
                "at index {applied} master {} has digest {digest:016x}, master {} had {first:016x}",
                master + 1,
                who + 1
            );
            return Err(Violation::new(Invariant::R12, text));
        }
        self.compared += u64::from(who != master);
        Ok(())
    }

    /// Has this master, whose state store was damaged, the state of another one again?
    ///
    /// # Errors
    /// It leads without.
    pub fn confirms(&self, sample: &Sample) -> Result<bool, Violation> {
        super::ran("digests");
        let other = self.by_index.get(&sample.applied);
        let is_equal = other.is_some_and(|(digest, _)| *digest == sample.digest);
        if sample.leads && other.is_some() && !is_equal {
            let text = format!("master {} leads with a damaged state", sample.master + 1);
            return Err(Violation::new(Invariant::R12, text));
        }
        Ok(is_equal)
    }

    /// How often two masters were found equal.
    pub fn compared(&self) -> u64 {
        self.compared
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(master: usize, incarnation: u64, applied: u64, digest: u64) -> Sample {
        Sample {
            at: Default::default(),
            master,
            incarnation,
            disk: 1,
            term: 1,
            leads: false,
            role: 'F',
            applied,
            digest,
        }
    }

    #[test]
    fn two_states_of_one_index_are_seen() {
        let mut digests = Digests::default();
        assert_eq!(digests.observe(&sample(0, 1, 5, 77)), Ok(()));
        assert_eq!(digests.observe(&sample(1, 1, 5, 77)), Ok(()));
        assert_eq!(
            digests.observe(&sample(2, 1, 5, 78)).map_err(|v| v.invariant),
            Err(Invariant::R12)
        );
    }

    #[test]
    fn a_damaged_state_must_not_lead() {
        let mut digests = Digests::default();
        assert_eq!(digests.observe(&sample(0, 1, 5, 77)), Ok(()));
        let damaged = sample(1, 1, 5, 78);
        assert_eq!(digests.confirms(&damaged), Ok(false));
        assert!(digests.confirms(&Sample { leads: true, ..damaged }).is_err());
        assert_eq!(digests.confirms(&sample(1, 1, 5, 77)), Ok(true));
    }

    #[test]
    fn an_index_goes_back_only_over_a_restart() {
        let mut digests = Digests::default();
        assert_eq!(digests.observe(&sample(0, 1, 5, 77)), Ok(()));
        assert_eq!(digests.observe(&sample(0, 2, 4, 76)), Ok(()));
        assert_eq!(
            digests.observe(&sample(0, 2, 3, 75)).map_err(|v| v.invariant),
            Err(Invariant::R10)
        );
    }
}
