//! When a node's silence is the leader's fault. Such a node keeps the state of its last report.

use crate::limits::NODE_TIMEOUT;
use imbl::OrdMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The leader looks at the nodes more often, unless it gets no CPU.
const LOOKS_WITHIN: Duration = Duration::from_secs(5);
/// A leader counts as behind for this long after it last was, so that its incident does not flap.
const BEHIND_FOR: Duration = Duration::from_secs(12);

/// Times are monotonic. A clone costs nothing.
#[derive(Clone, Debug, Default)]
pub struct Lag {
    looked_at: Option<Duration>,
    /// Nodes that respond, and whose reports the leader has not requested or processed in time.
    excused: Arc<BTreeSet<String>>,
    /// When a report arrived that is dated earlier.
    late_arrivals: OrdMap<String, Duration>,
    /// The leader's address, and when it was last behind.
    behind: Option<(Arc<str>, Duration)>,
}

impl Lag {
    /// `behind`: the leader's address, if it is behind now.
    pub fn look(&mut self, excused: BTreeSet<String>, behind: Option<&str>, now: Duration) {
        self.looked_at = Some(now);
        self.excused = Arc::new(excused);
        let arrivals = std::mem::take(&mut self.late_arrivals).into_iter();
        self.late_arrivals = arrivals.filter(|(_, at)| now <= *at + NODE_TIMEOUT).collect();
        let before = self.behind.take().filter(|(_, at)| now < *at + BEHIND_FOR);
        self.behind = behind.map(|it| (it.into(), now)).or(before);
    }

    pub fn arrived_late(&mut self, addr: &str, now: Duration) {
        self.late_arrivals.insert(addr.to_owned(), now);
    }

    /// The time up to which silence counts. It stands still while the leader does.
    pub fn clock(&self, now: Duration) -> Duration {
        self.looked_at.map_or(now, |at| now.min(at + LOOKS_WITHIN))
    }

    pub(crate) fn excuses(&self, addr: &str, now: Duration) -> bool {
        self.excused.contains(addr)
            || self.late_arrivals.get(addr).is_some_and(|at| now <= *at + NODE_TIMEOUT)
    }

    /// The leader's address, if its reports are outdated.
    pub fn overloaded_leader(&self) -> Option<&str> {
        self.behind.as_ref().map(|(addr, _)| &**addr)
    }

    pub fn is_behind(&self) -> bool {
        self.behind.is_some()
    }
}
