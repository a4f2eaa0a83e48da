//! Limits the bandwidth of comparisons. A scan is paid for afterwards, by what it has read: the next
//! one on the same disk, or for the same use, waits until that is worked off.

use crate::env::Mono;
use crate::model::ScrubSettings;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a comparison is for. Each use has a limit of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    Move,
    Scrub,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Limited {
    Use(Use),
    Disk(String),
}

/// When each may be read again.
#[derive(Default)]
pub(super) struct Pace(BTreeMap<Limited, Mono>);

impl Pace {
    pub fn free_at(&self, of: Use, disks: &[String]) -> Mono {
        let all = disks.iter().cloned().map(Limited::Disk).chain([Limited::Use(of)]);
        all.filter_map(|it| self.0.get(&it).copied()).max().unwrap_or(Mono(Duration::ZERO))
    }

    /// A scan that began at this time has read so many bytes from these disks together.
    pub(crate) fn charge(
        &mut self,
        limits: &ScrubSettings,
        of: Use,
        disks: &[String],
        bytes: u64,
        began: Mono,
    ) {
        self.0.retain(|_, free_at| *free_at > began);
        let mut charge = |limited: Limited, bytes: u64, mib: u64| {
            let free_at = self.0.entry(limited).or_insert(began);
            *free_at = *free_at + Duration::from_secs_f64(bytes as f64 / (mib.max(1) << 20) as f64);
        };
        charge(
            Limited::Use(of),
            bytes,
            if of == Use::Move { limits.verify_mib } else { limits.scrub_mib },
        );
        for disk in disks {
            charge(Limited::Disk(disk.clone()), bytes / disks.len() as u64, limits.disk_mib);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_scan_waits_for_the_limit_of_its_use_and_of_its_disks() {
        let limits = ScrubSettings { verify_mib: 100, disk_mib: 10, ..ScrubSettings::default() };
        let at = |secs| Mono(Duration::from_secs(secs));
        let disks = ["a/1".to_owned(), "b/1".to_owned(), "c/1".to_owned()];
        let mut pace = Pace::default();
        for _ in 0..2 {
            pace.charge(&limits, Use::Move, &disks[..2], 100 << 20, at(50));
        }
        assert_eq!(pace.free_at(Use::Move, &disks[2..]), at(52));
        assert_eq!(pace.free_at(Use::Scrub, &disks[1..]), at(60));
        assert_eq!(pace.free_at(Use::Scrub, &disks[2..]), at(0));
    }
}
