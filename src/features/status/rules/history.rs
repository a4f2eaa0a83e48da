//! One sample a minute, for a day. It is kept in memory, outside the raft log.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub const SAMPLE_SECS: i64 = 60;
const KEPT_SECS: i64 = 86_400;
const SAMPLES_MAX: usize = (KEPT_SECS / SAMPLE_SECS) as usize;

/// The cluster at one time, and what happened since the sample before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Sample {
    /// Unix seconds.
    pub at: i64,
    pub used: u64,
    pub total: u64,
    pub degraded: usize,
    /// By moves that have finished.
    pub bytes_moved: u64,
    /// Handled by the leader.
    pub requests_per_sec: f32,
    pub p50_micros: u64,
    pub p99_micros: u64,
}

#[derive(Default)]
pub struct History(BTreeMap<i64, Sample>);

impl History {
    /// Samples are dropped by count, not by age, so a clock that jumps ahead erases nothing.
    pub fn add(&mut self, sample: Sample) {
        self.0.insert(sample.at, sample);
        if self.0.len() > SAMPLES_MAX {
            self.0.pop_first();
        }
    }

    pub fn since(&self, at: i64) -> Vec<Sample> {
        self.0.range(at..).map(|(_, it)| *it).collect()
    }

    pub fn last_day(&self, now: i64) -> Vec<Sample> {
        self.0.range(now.saturating_sub(KEPT_SECS)..=now).map(|(_, it)| *it).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_is_kept_whatever_the_clock_does() {
        let (mut history, now) = (History::default(), 3 * KEPT_SECS);
        for at in (0..=now).step_by(60).chain([now, 400 * KEPT_SECS]) {
            history.add(Sample { at, ..Sample::default() });
        }
        assert_eq!(history.since(0).len(), SAMPLES_MAX);
        assert_eq!(history.last_day(now).len(), SAMPLES_MAX - 1);
        assert_eq!(history.last_day(now + KEPT_SECS).len(), 1);
    }
}
