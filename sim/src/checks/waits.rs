//! L5: what a move says that it waits for is true, and lasts no longer than the manual says.

use super::Violation;
use cfs_master::plan::waits::{Awaits, Reason};
use std::collections::BTreeMap;
use std::mem::{discriminant, Discriminant};
use std::time::Duration;

/// For the requests that follow a wait before the next one is shown, seconds.
const SLACK: u64 = 45;
/// Nodes that run have reported and elected by then, and late requests to them are over.
const NODES_SETTLE_WITHIN: u64 = 180;

/// The wait of one attempt of a move, as one leader shows it.
pub struct Stated {
    pub number: u64,
    pub failures: u32,
    pub reason: Reason,
    /// The partition's hosts and the move's target really run, and every host has its replica.
    pub nodes_are_up: bool,
}

impl Stated {
    /// Seconds, from docs/internals/moves.md and not from the product. `None`: any time.
    fn lasts_at_most(&self) -> Option<u64> {
        match self.reason {
            Reason::Election => Some(3),
            Reason::SortedByWeight => Some(5),
            Reason::NextTarget { .. } => Some(30),
            Reason::NewMasterLeader | Reason::Flush { .. } | Reason::SourceDown { .. } => Some(60),
            Reason::LateReopening => Some(120),
            Reason::ViewsLackTarget { .. } | Reason::ViewsHaveTarget { .. } => Some(130),
            // A wall clock that was set back can double it.
            Reason::NextAttempt { .. } => Some(2 * 300),
            // One retry follows the other.
            Reason::Retry { .. } => None,
            _ => {
                let ends = matches!(self.reason.awaits(), Awaits::Time | Awaits::Node);
                (ends && self.nodes_are_up).then_some(NODES_SETTLE_WITHIN)
            }
        }
    }
}

/// Since when each wait that has a limit has been shown without a break, by term, move and attempt.
#[derive(Default)]
pub struct Waits(BTreeMap<(u64, u64, u32), (Discriminant<Reason>, Duration)>);

impl Waits {
    /// Judges what the leader of `term` shows while no fault delays it.
    pub fn observe(&mut self, now: Duration, term: u64, all: &[Stated]) -> Result<(), Violation> {
        super::ran("waits");
        let before = std::mem::take(&mut self.0);
        for wait in all {
            let Some(limit) = wait.lasts_at_most() else { continue };
            let (key, kind) = ((term, wait.number, wait.failures), discriminant(&wait.reason));
            let since = before.get(&key).filter(|it| it.0 == kind).map_or(now, |it| it.1);
            let secs = (now - since).as_secs();
            if secs > limit + SLACK {
                let (number, reason) = (wait.number, &wait.reason);
                let text = format!("move {number} has said for {secs} s, not {limit}: {reason}");
                return Err(Violation::late("L5", text));
            }
            self.0.insert(key, (kind, since));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether these waits pass, each shown at a time in seconds.
    fn pass(nodes_are_up: bool, shown: &[(u64, Reason)]) -> bool {
        let mut waits = Waits::default();
        shown.iter().cloned().all(|(at, reason)| {
            let stated = Stated { number: 1, failures: 0, reason, nodes_are_up };
            waits.observe(Duration::from_secs(at), 1, &[stated]).is_ok()
        })
    }

    #[test]
    fn a_timer_ends_whatever_the_nodes_do() {
        assert!(pass(false, &[(0, Reason::Election), (48, Reason::Election)]));
        assert!(!pass(false, &[(0, Reason::Election), (49, Reason::Election)]));
        assert!(pass(false, &[(0, Reason::Election), (9, Reason::Paused), (49, Reason::Election)]));
    }

    #[test]
    fn a_wait_for_nodes_is_false_if_they_are_up() {
        let shown = [(0, Reason::NoLeader), (1_000, Reason::NoLeader)];
        assert!(pass(false, &shown) && !pass(true, &shown));
    }
}
