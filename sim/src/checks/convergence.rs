//! The one check of liveness for work that has no deadline. Without faults, a run waits for its goal as long as
//! the cluster gets closer. It fails when the cluster is stuck, or repeats its work (L6).

use super::Violation;
use crate::checks::Invariant;
use cfs_master::model::PartitionKey;
use std::collections::BTreeMap;
use std::time::Duration;

/// Nothing has changed for so long, and no timer has run. A moved partition takes appends again, and is
/// shown so, within 220 s.
const STUCK_AFTER: Duration = Duration::from_mins(4);
const LIVELOCK_AFTER: Duration = Duration::from_secs(3 * 3_600);

/// Work that is needed only so often for one goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effort {
    /// Changes of its moves and leftovers.
    Steps(PartitionKey),
    Copies(PartitionKey),
    /// Those that masters install.
    Snapshots,
}

impl Effort {
    fn most(self) -> u64 {
        match self {
            Self::Steps(_) => 200,
            Self::Copies(_) => 12,
            Self::Snapshots => 8,
        }
    }
}

#[derive(Default)]
pub struct Convergence {
    /// The last progress, or the end of the last timer.
    busy_until: Duration,
    /// Since when the present goal is awaited, and what has been spent on it.
    spent: (Duration, BTreeMap<Effort, u64>),
}

impl Convergence {
    /// The cluster has made progress at this time, or a timer runs until then.
    pub fn is_busy_until(&mut self, time: Duration) {
        self.busy_until = self.busy_until.max(time);
    }

    pub fn spend(&mut self, effort: Effort, times: u64) {
        *self.spent.1.entry(effort).or_default() += times;
    }

    /// Judges a goal that has been awaited `since` then. `missed` says what does not hold yet.
    pub fn judge(
        &mut self,
        since: Duration,
        now: Duration,
        missed: &Violation,
    ) -> Result<(), Violation> {
        super::ran("convergence");
        if self.spent.0 != since {
            self.spent = (since, BTreeMap::new());
        }
        let (Violation { invariant, text, .. }, secs) = (missed, (now - since).as_secs());
        if let Some((effort, times)) = self.spent.1.iter().find(|(it, times)| **times > it.most()) {
            Err(Violation::late(
                Invariant::L6,
                format!("{effort:?}: {times} in {secs} s without a fault; {text}"),
            ))
        } else if now > since + LIVELOCK_AFTER {
            Err(Violation::late(Invariant::L6, format!("still at work after {secs} s: {text}")))
        } else if now > since.max(self.busy_until) + STUCK_AFTER {
            Err(Violation::late(*invariant, format!("stuck after {secs} s: {text}")))
        } else {
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(it: &mut Convergence, secs: u64) -> Option<Invariant> {
        let judged = it.judge(
            Duration::ZERO,
            Duration::from_secs(secs),
            &Violation::new(Invariant::T4, "goal"),
        );
        judged.err().map(|it| it.invariant)
    }

    #[test]
    fn a_goal_may_take_long_only_with_progress() {
        let mut it = Convergence::default();
        assert_eq!([240, 241].map(|secs| verdict(&mut it, secs)), [None, Some(Invariant::T4)]);
        it.is_busy_until(LIVELOCK_AFTER);
        assert_eq!(
            [10_800, 10_801].map(|secs| verdict(&mut it, secs)),
            [None, Some(Invariant::L6)]
        );
    }

    #[test]
    fn repeated_work_is_seen() {
        let mut it = Convergence::default();
        it.spend(Effort::Snapshots, 8);
        assert_eq!(verdict(&mut it, 1), None);
        it.spend(Effort::Snapshots, 1);
        assert_eq!(verdict(&mut it, 2), Some(Invariant::L6));
    }
}
