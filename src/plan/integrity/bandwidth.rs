//! Keeps the reads that compare replicas within their bandwidth limits.

use std::collections::BTreeMap;
use std::time::Duration;

/// Bandwidth limits, each a queue. A read is charged before it begins, so waiting reads never start together.
pub struct Pace<K>(BTreeMap<K, Duration>);

impl<K> Default for Pace<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Pace<K> {
    /// When the reads that were charged are worked off.
    pub fn free_at(&self, limit: &K) -> Duration {
        self.0.get(limit).copied().unwrap_or_default()
    }

    /// Returns when this read may begin.
    pub fn charge(&mut self, limit: K, bytes: u64, mib: u64, now: Duration) -> Duration {
        if !self.0.contains_key(&limit) {
            self.0.retain(|_, free_at| *free_at > now);
        }
        let free_at = self.0.entry(limit).or_default();
        let begins = now.max(*free_at);
        *free_at = begins + time_for(bytes, mib);
        begins
    }

    /// These bytes were charged, but were holes.
    pub fn refund(&mut self, limit: &K, bytes: u64, mib: u64) {
        if let Some(free_at) = self.0.get_mut(limit) {
            *free_at = free_at.saturating_sub(time_for(bytes, mib));
        }
    }
}

/// How long these bytes take at so many MiB/s.
pub fn time_for(bytes: u64, mib: u64) -> Duration {
    Duration::from_secs_f64(bytes as f64 / mib.max(1) as f64 / f64::from(1 << 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_that_wait_for_one_limit_begin_one_after_the_other() {
        let mut pace = Pace::default();
        let begins = |pace: &mut Pace<char>, limit, now| {
            pace.charge(limit, 100 << 20, 10, Duration::from_secs(now)).as_secs()
        };
        assert_eq!(['a', 'a', 'b', 'a'].map(|it| begins(&mut pace, it, 50)), [50, 60, 50, 70]);
        pace.refund(&'a', 50 << 20, 10);
        assert_eq!([51, 200].map(|now| begins(&mut pace, 'a', now)), [75, 200]);
    }
}
