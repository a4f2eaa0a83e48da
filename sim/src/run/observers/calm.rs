//! L1 in the midst of a run: without a fault of the masters their leader stays and answers, whatever
//! clients ask and storage nodes do.

use crate::checks::Invariant;
use crate::checks::Violation;
use std::time::Duration;

/// After the end of a fault the masters may elect for so long.
const SETTLED_AFTER: Duration = Duration::from_secs(15);

/// A client that asks every few seconds is answered at least this often.
pub const ANSWERS_EVERY: Duration = Duration::from_secs(20);
/// Where work takes time, the view of a large cluster alone takes most of ten seconds.
pub const ANSWERS_EVERY_WHEN_BUSY: Duration = Duration::from_secs(60);

/// The leader since the last fault of the masters.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Calm {
    /// The last fault ended then; `None` while one is at work.
    since: Option<Duration>,
    leader: Option<usize>,
}

impl Calm {
    pub fn begin(&mut self, now: Duration) {
        *self = Self { since: Some(now), leader: None };
    }

    /// The masters may elect now, unless a fault is at work anyway.
    pub fn interrupt(&mut self, now: Duration) {
        if self.since.is_some() {
            self.begin(now);
        }
    }

    /// A fault of the masters begins, or a master is under repair.
    pub fn end(&mut self) {
        *self = Self::default();
    }

    /// The masters have had no fault since then, and had elected before: at `elected`, or in the time allowed.
    pub fn has_lasted_since(&self, then: Duration, elected: Duration) -> bool {
        self.since.is_some_and(|since| elected.clamp(since, since + SETTLED_AFTER) <= then)
    }

    /// Judges the ready leader, which last answered at `answered` and has to do so `every` so often.
    pub fn judge(
        &mut self,
        now: Duration,
        leader: Option<usize>,
        answered: Duration,
        every: Duration,
    ) -> Result<(), Violation> {
        let Some(since) = self.since.filter(|since| now >= *since + SETTLED_AFTER) else {
            return Ok(());
        };
        if now > answered.max(since + SETTLED_AFTER) + every {
            let text = format!("the leader answers nothing since {answered:?}, without a fault");
            return Err(Violation::late(Invariant::L1, text));
        }
        let Some(leader) = leader else {
            return Err(Violation::late(Invariant::L1, "no master leads, without a fault"));
        };
        match *self.leader.get_or_insert(leader) {
            before if before == leader => Ok(()),
            before => {
                let text = format!("master {} leads after master {}", leader + 1, before + 1);
                Err(Violation::late(Invariant::L1, text + ", without a fault"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_may_change_only_with_a_fault() {
        let secs = Duration::from_secs;
        let mut calm = Calm::default();
        let judge = |calm: &mut Calm, at, leader| calm.judge(secs(at), leader, secs(at), secs(20));
        assert!(judge(&mut calm, 5, None).is_ok(), "a fault may be at work");
        calm.begin(secs(10));
        assert!(judge(&mut calm, 20, None).is_ok(), "they elect");
        assert!(judge(&mut calm, 30, Some(1)).is_ok());
        assert!(judge(&mut { calm }, 40, Some(2)).is_err());
        assert!(judge(&mut { calm }, 40, None).is_err());
        calm.end();
        assert!(judge(&mut calm, 40, Some(2)).is_ok());
    }

    #[test]
    fn a_leader_that_answers_nothing_is_seen() {
        let secs = Duration::from_secs;
        let mut calm = Calm::default();
        calm.begin(secs(10));
        assert!(calm.judge(secs(45), Some(1), secs(5), secs(20)).is_ok());
        assert!(calm.judge(secs(46), Some(1), secs(5), secs(20)).is_err());
    }
}
