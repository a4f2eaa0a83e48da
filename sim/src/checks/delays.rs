//! G7: a deletion that waits can be taken back for as long as was promised, whatever the clocks say.

use super::Violation;
use crate::checks::Invariant;
use crate::checks::deletions::is_finally_deleted;
use cfs_master::ids::VolumeId;
use cfs_master::model::Volume;
use std::collections::BTreeMap;
use std::time::Duration;

/// Masters count whole seconds, and a clock that runs fast gains some.
const SLACK: Duration = Duration::from_secs(60);

/// Until when each waiting deletion can be taken back, virtual time.
#[derive(Default)]
pub struct Delays(BTreeMap<VolumeId, Duration>);

impl Delays {
    /// Judges a volume's record after a change; `None`: the record is gone.
    pub fn observe(
        &mut self,
        now: Duration,
        id: VolumeId,
        volume: Option<&Volume>,
    ) -> Result<(), Violation> {
        super::ran("delays");
        if let Some(volume) = volume.filter(|volume| !is_finally_deleted(volume)) {
            if volume.waits_for_deletion() {
                let left = volume.deletion_remaining_secs.unwrap_or_default().unsigned_abs();
                self.0.entry(id).or_insert(now + Duration::from_secs(left));
            } else {
                self.0.remove(&id);
            }
            return Ok(());
        }
        match self.0.remove(&id) {
            Some(promised) if now + SLACK < promised => {
                let early = (promised - now).as_secs();
                let text = format!("the deletion of volume {id} is final {early} s early");
                Err(Violation::new(Invariant::G7, text))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::model::{StorageClass, VolumeStatus};

    #[test]
    fn a_deletion_that_is_final_early_is_seen() {
        const DAY: Duration = Duration::from_hours(24);
        let volume = Volume::new(VolumeId(8), "v", "o", 1, StorageClass::REPLICA_SSD);
        let marked = Volume { status: VolumeStatus::MARK_DELETE, ..volume.clone() };
        let left = Some(DAY.as_secs() as i64);
        let waits = Volume { forbidden: true, deletion_remaining_secs: left, ..marked.clone() };
        let judge = |changes: &[(Duration, Option<&Volume>)]| {
            let mut delays = Delays::default();
            changes.iter().all(|(at, to)| delays.observe(*at, VolumeId(8), *to).is_ok())
        };
        assert!(judge(&[(Duration::ZERO, Some(&waits)), (DAY, Some(&marked)), (DAY, None)]));
        assert!(!judge(&[(Duration::ZERO, Some(&waits)), (DAY / 2, Some(&marked))]));
        assert!(!judge(&[(Duration::ZERO, Some(&waits)), (DAY / 2, None)]));
        let taken_back = (Duration::ZERO, Some(&volume));
        assert!(judge(&[(Duration::ZERO, Some(&waits)), taken_back, (Duration::ZERO, None)]));
    }
}
