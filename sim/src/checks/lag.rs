//! L4: a leader applies what is committed at once, whatever else it has to do. Its callers wait for
//! that.

use super::Violation;
use crate::checks::Invariant;
use std::time::Duration;

const APPLIED_WITHIN: Duration = Duration::from_secs(1);

/// The oldest commit index that a master has not applied yet, and when it was seen.
#[derive(Default)]
pub struct Lag(Option<(u64, Duration)>);

impl Lag {
    /// Judges the indexes of a ready leader whose process runs and whose disk answers.
    pub fn observe(&mut self, now: Duration, commit: u64, applied: u64) -> Result<(), Violation> {
        super::ran("lag");
        self.0 = self.0.filter(|(index, _)| applied < *index).or(Some((commit, now)));
        match self.0 {
            Some((index, since)) if applied < index && now > since + APPLIED_WITHIN => {
                let text = format!("the leader has not applied entry {index} since {since:?}");
                Err(Violation::late(Invariant::L4, text))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_may_be_behind_but_not_for_long() {
        let mut lag = Lag::default();
        let mut is_good = |(millis, commit, applied)| {
            lag.observe(Duration::from_millis(millis), commit, applied).is_ok()
        };
        assert!(
            [(0, 5, 5), (5_000, 6, 5), (5_900, 8, 6), (6_800, 9, 7)].into_iter().all(&mut is_good)
        );
        assert!(!is_good((7_000, 9, 7)));
    }
}
