//! Compares the wall clocks of the masters: times in records are those of the leader at the time.

use super::driver::Driver;
use crate::env::{Mono, Wall};
use crate::ids::MasterId;
use crate::limits;
use crate::log_targets::ALWAYS;
use std::collections::BTreeMap;

/// How far other masters' wall clocks are ahead, nanoseconds: the least, as messages may take long.
#[derive(Default)]
pub struct Clocks {
    ahead: BTreeMap<MasterId, i64>,
    next_look: Mono,
    /// What the last look found: by how many seconds each clock that differs is ahead.
    pub found: BTreeMap<MasterId, i64>,
}

impl Clocks {
    /// Notes the time in a message of another master.
    pub fn told(&mut self, id: MasterId, theirs: Wall, own: Wall) {
        let ahead = theirs.0.saturating_sub(own.0);
        let least = self.ahead.entry(id).or_insert(ahead);
        if ahead.unsigned_abs() < least.unsigned_abs() {
            *least = ahead;
        }
    }

    /// Masters whose clock has differed since the last call, and by how many seconds it is ahead.
    fn differing(&mut self) -> Vec<(MasterId, i64)> {
        let differs =
            |ahead: &i64| u128::from(ahead.unsigned_abs()) > limits::CLOCK_JUMP_MIN.as_nanos();
        std::mem::take(&mut self.ahead)
            .into_iter()
            .filter(|(_, ahead)| differs(ahead))
            .map(|(id, by)| (id, by / 1_000_000_000))
            .collect()
    }
}

impl<O: Clone + Send + Sync + 'static> Driver<O> {
    /// Logs from time to time which clocks differ.
    pub(super) fn look_at_clocks(&mut self, now: Mono) {
        if now < self.clocks.next_look {
            return;
        }
        self.clocks.next_look = now + limits::COMPLAINT_INTERVAL;
        self.clocks.found = self.clocks.differing().into_iter().collect();
        for (id, &ahead) in &self.clocks.found {
            let than = if ahead < 0 { "behind" } else { "ahead of" };
            tracing::warn!(target: ALWAYS, "clock skew: master {id} is {} s {than} this master; synchronize the clocks", ahead.abs());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_differs_when_every_message_says_so() {
        let (mut clocks, at) = (Clocks::default(), |secs: i64| Wall(secs * 1_000_000_000));
        for (id, theirs) in [(1, 100), (1, 70), (2, 70), (2, 99), (3, 3700), (3, 3690)] {
            clocks.told(MasterId(id), at(theirs), at(100));
        }
        assert_eq!(clocks.differing(), [(MasterId(3), 3590)]);
        assert_eq!(clocks.differing(), []);
    }
}
