//! How masters read replicas to compare them: the settings that came after
//! [`ScrubSettings`](crate::model::ScrubSettings), and the limits that follow from both.

use crate::model::record::Extension;
use crate::state::State;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Part of the scrubber's record.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Reading {
    /// MiB/s that one master reads. The default leaves a third of 1 Gbit/s to raft and reports.
    pub master_mib: u64,
    /// MiB/s that a scrub reads from one disk through a verifier.
    pub scrub_disk_mib: u64,
    /// The `prof` port of meta nodes; 0: their contents are not compared.
    pub meta_http_port: u16,
    /// 0: verifiers are not used.
    pub verifier_port: u16,
    pub verifier_key: String,
}

impl Default for Reading {
    fn default() -> Self {
        let (meta_http_port, verifier_port, verifier_key) = Default::default();
        Self { master_mib: 80, scrub_disk_mib: 15, meta_http_port, verifier_port, verifier_key }
    }
}

impl Extension for Reading {
    const NAME: &'static str = "reading";
}

impl Reading {
    pub fn of(state: &State) -> Self {
        state.scrub.as_ref().map(|it| it.extra.part()).unwrap_or_default()
    }
}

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
