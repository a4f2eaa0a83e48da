//! T5: a directory that is over the limit stays stopped on all meta nodes, and a user in all mounts, whoever leads.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::{LIMITED_VOLUME, Order};
use cfs_master::limits::CHECK_INTERVAL;
use std::collections::BTreeMap;
use std::time::Duration;

/// After so many heartbeats that say the same, a leader has had time to record it.
const SURE_AFTER: u32 = 4;
/// They must also span this time: heartbeats can come in a burst, and a leader commits once a round.
const COMMITTED_WITHIN: Duration = CHECK_INTERVAL.saturating_mul(2);

/// Consecutive heartbeats that block one writer.
#[derive(Clone, Copy, Default)]
struct Streak {
    count: u32,
    first: Duration,
    last: Duration,
}

impl Streak {
    fn extended(self, now: Duration) -> Self {
        let first = if self.count == 0 { now } else { self.first.min(now) };
        Self { count: self.count + 1, first, last: now }
    }

    fn is_committed(self) -> bool {
        self.count >= SURE_AFTER && self.last.saturating_sub(self.first) >= COMMITTED_WITHIN
    }
}

/// The streak of each one that enforces a limit.
#[derive(Default)]
pub struct Stopped(BTreeMap<String, Streak>);

impl Stopped {
    /// Judges a heartbeat or a view. `is_over`: the tenant holds more than the limit.
    pub fn observe(&mut self, order: Order, is_over: bool, now: Duration) -> Result<(), Violation> {
        super::ran("usage");
        let Order { node, stops } = order;
        let streak = self.0.entry(node.clone()).or_default();
        if is_over && !stops && streak.is_committed() {
            let text =
                format!("{node} lets the tenant of {LIMITED_VOLUME} write again, over the limit");
            return Err(Violation::new(Invariant::T5, text));
        }
        *streak = if stops { streak.extended(now) } else { Streak::default() };
        Ok(())
    }

    /// Another master leads. Several brief leaders may all have ended before their first round.
    pub fn begin_term(&mut self) {
        for streak in self.0.values_mut().filter(|it| !it.is_committed()) {
            streak.count = streak.count.min(1);
            streak.first = Duration::MAX;
        }
    }

    /// Nodes that were last told just this.
    pub fn nodes_told(&self, stops: bool) -> usize {
        self.0.values().filter(|streak| (streak.count > 0) == stops).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_that_is_lifted_too_early_is_seen() {
        let order = |stops| Order { node: "a".into(), stops };
        let mut stopped = Stopped::default();
        for n in 0..SURE_AFTER {
            assert!(stopped.observe(order(true), true, CHECK_INTERVAL * n).is_ok());
        }
        assert_eq!((stopped.nodes_told(true), stopped.nodes_told(false)), (1, 0));
        assert!(stopped.observe(order(false), true, Duration::MAX).is_err());
        assert!(stopped.observe(order(false), false, Duration::MAX).is_ok());
        assert_eq!(stopped.nodes_told(false), 1);
    }
}
