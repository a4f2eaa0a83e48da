//! A histogram of request durations that is counted without a lock.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Buckets per doubling, so a percentile is at most 19 % too high.
const STEPS: u32 = 4;
const BUCKETS: usize = (u32::BITS * STEPS) as usize;

pub struct Latencies([AtomicU64; BUCKETS]);

/// The requests of one period.
pub struct Counts([u64; BUCKETS]);

impl Default for Latencies {
    fn default() -> Self {
        Self(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl Latencies {
    pub fn count(&self, took: Duration) {
        let bucket = took.as_micros().clamp(1, u32::MAX.into()).pow(STEPS).ilog2();
        self.0[bucket as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Ends a period, and begins the next.
    pub fn take(&self) -> Counts {
        Counts(self.0.each_ref().map(|it| it.swap(0, Ordering::Relaxed)))
    }
}

impl Counts {
    pub fn total(&self) -> u64 {
        self.0.iter().sum()
    }

    /// An upper bound; 0 without requests.
    pub fn percentile_micros(&self, percent: u64) -> u64 {
        let (rank, mut seen) = ((self.total() * percent).div_ceil(100).max(1), 0);
        let bucket = self.0.iter().position(|count| {
            seen += count;
            seen >= rank
        });
        bucket.map_or(0, |it| ((it + 1) as f64 / f64::from(STEPS)).exp2() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_close_and_a_period_starts_empty() {
        let all = Latencies::default();
        (0..999).for_each(|ms| all.count(Duration::from_millis(ms)));
        all.count(Duration::MAX);
        let counts = all.take();
        assert_eq!(counts.total(), 1000);
        assert!((499_000..595_000).contains(&counts.percentile_micros(50)));
        assert!((989_000..1_180_000).contains(&counts.percentile_micros(99)));
        assert_eq!(all.take().percentile_micros(99), 0);
    }
}
