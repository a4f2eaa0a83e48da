//! When a node's silence is the leader's fault. Such a node keeps the state of its last report.

use crate::limits::NODE_TIMEOUT;
use crate::mutants::mutant;
use imbl::{OrdMap, Vector};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The leader looks at the nodes more often, unless it gets no CPU.
const LOOKS_WITHIN: Duration = Duration::from_secs(5);
/// A leader counts as behind for this long after it last was, so that its incident does not flap.
const BEHIND_FOR: Duration = Duration::from_secs(12);
/// Overload prolongs a wait for clients by this much at most. A leader that is behind usually still serves
/// views, and a lasting overload must not keep partitions read-only.
pub(crate) const PROLONGED_MAX: Duration = Duration::from_mins(5);
/// No wait for clients reaches further back.
const LAPSES_KEPT_FOR: Duration = Duration::from_mins(15);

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
    /// When it was behind or stalled, oldest first.
    lapses: Vector<Range<Duration>>,
}

impl Lag {
    /// `behind`: the leader's address, if it is behind now.
    pub fn look(&mut self, excused: BTreeSet<String>, behind: Option<&str>, now: Duration) {
        let from = self.looked_at.filter(|_| behind.is_some()).unwrap_or(self.clock(now));
        if from < now {
            self.lapses.push_back(from..now);
        }
        while self.lapses.front().is_some_and(|it| it.end + LAPSES_KEPT_FOR < now) {
            self.lapses.pop_front();
        }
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

    /// A late report excuses its node only while that is not known to have failed since.
    pub fn retain_late_arrivals(&mut self, responds: impl Fn(&str) -> bool) {
        let arrivals = std::mem::take(&mut self.late_arrivals).into_iter();
        self.late_arrivals = arrivals.filter(|(addr, _)| responds(addr)).collect();
    }

    /// The time up to which silence counts. It stands still while the leader does.
    pub fn clock(&self, now: Duration) -> Duration {
        self.looked_at.map_or(now, |at| now.min(at + LOOKS_WITHIN))
    }

    /// How far back the last `secs` seconds begin in which clients could get views, in seconds. Time in which
    /// this leader was behind or stalled does not count, because their polls may have timed out.
    pub fn reach_secs(&self, secs: i64, now: Duration) -> i64 {
        let (span, mut lost) = (Duration::from_secs(secs.unsigned_abs()), Duration::ZERO);
        let stall = self.clock(now)..now;
        for lapse in [&stall].into_iter().chain(self.lapses.iter().rev()) {
            if lapse.end + span + lost <= now
                || mutant!("clients refresh from an overloaded leader")
            {
                break;
            }
            lost += lapse.end - lapse.start;
        }
        secs + lost.min(PROLONGED_MAX).as_secs() as i64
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::choices::for_all;

    #[test]
    fn a_reach_holds_just_the_wanted_time_without_overload() {
        const STEP: u64 = 50;
        for_all(|choose| {
            // Whether the leader is behind in each step, or does not even look.
            let steps = choose.list(7, &[Some(false), Some(true), None]);
            let (mut lag, mut is_served) = (Lag::default(), vec![true; 200]);
            let mut looked_at = is_served.len();
            lag.look(BTreeSet::new(), None, Duration::from_secs(looked_at as u64));
            for step in steps.iter().flat_map(|it| [*it; STEP as usize]) {
                let now = is_served.len() + 1;
                is_served.push(now - looked_at <= LOOKS_WITHIN.as_secs() as usize);
                if let Some(is_behind) = step {
                    is_served[looked_at..].iter_mut().for_each(|it| *it &= !is_behind);
                    let behind = is_behind.then_some("leader");
                    lag.look(BTreeSet::new(), behind, Duration::from_secs(now as u64));
                    looked_at = now;
                }
            }
            let seconds = is_served.iter().rev().zip(1..).filter(|(is_served, _)| **is_served);
            let reach: i64 = seconds.map(|(_, ago)| ago).nth(129).unwrap();
            let now = Duration::from_secs(is_served.len() as u64);
            assert_eq!(lag.reach_secs(130, now), reach.min(430), "{steps:?}");
        });
    }
}
