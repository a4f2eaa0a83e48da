//! L1 in the midst of a run: while a single master has a fault, the others have a leader.

use crate::checks::Invariant;
use crate::checks::Violation;
use crate::run::faults::fault::Fault;
use std::time::Duration;

/// From the fault's begin, or from the moment in which the last leader was seen.
const LEADER_WITHIN: Duration = Duration::from_secs(15);

/// The fault of a single master that is at work, if no other one is.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Lone {
    since: Option<Duration>,
    /// The master that cannot lead meanwhile.
    out: Option<usize>,
}

impl Lone {
    /// A fault of the masters begins at `now`, and hits `victim`.
    pub fn begin(&mut self, now: Duration, fault: Fault, victim: usize) {
        let out = match fault {
            Fault::Kill { .. }
            | Fault::KillMachine { .. }
            | Fault::Isolate { .. }
            | Fault::CutFromMasters { .. }
            | Fault::Pause { .. }
            | Fault::AsleepAndCut { .. }
            | Fault::DiskHangs { .. } => Some(victim),
            Fault::CutFromOthers { .. }
            | Fault::CutPair { .. }
            | Fault::OneWay { .. }
            | Fault::DiskFull { .. }
            | Fault::Panic { .. }
            | Fault::Jump { .. } => None,
            _ => return self.end(),
        };
        *self = Self { since: Some(now), out };
    }

    /// A fault of the masters ends, or a master is under repair.
    pub fn end(&mut self) {
        *self = Self::default();
    }

    /// Judges the ready leader.
    pub fn judge(&mut self, now: Duration, leader: Option<usize>) -> Result<(), Violation> {
        let Some(since) = &mut self.since else { return Ok(()) };
        if leader.is_some() && leader != self.out {
            *since = now;
        }
        match now.saturating_sub(*since) > LEADER_WITHIN {
            false => Ok(()),
            true => {
                let text = format!("no leader for {} s beside one fault", LEADER_WITHIN.as_secs());
                Err(Violation::late(Invariant::L1, text))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::faults::fault::Target;

    #[test]
    fn others_without_a_leader_are_seen() {
        let secs = Duration::from_secs;
        let mut lone = Lone::default();
        assert!(lone.judge(secs(100), None).is_ok(), "nothing is known of other faults");
        lone.begin(secs(100), Fault::Pause { who: Target::Leader }, 1);
        assert!(lone.judge(secs(110), Some(2)).is_ok());
        assert!(lone.judge(secs(120), Some(1)).is_ok());
        assert!(lone.judge(secs(126), Some(1)).is_err(), "it sleeps");
        lone.end();
        assert!(lone.judge(secs(130), None).is_ok());
    }
}
