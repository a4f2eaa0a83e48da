//! What duties, unreachable nodes and partitions wait for.

use super::{Pilot, Status};
use crate::model::{Autopilot, Cause, Duty, DutyMode, PartitionKey};
use crate::waits::{Obstacle, Reason};

impl Status {
    /// Why a duty starts nothing; `None` if it does.
    pub fn reason_of_duty(&self, record: &Autopilot, duty: Duty) -> Option<Reason> {
        match record.mode(duty) {
            DutyMode::On => Some(Reason::DutyHeld { duty, brake: self.duties.get(&duty)?.brake? }),
            mode => Some(Reason::DutyNotOn { duty, mode }),
        }
    }

    /// What the replicas of an unreachable node wait for.
    pub fn reason_of_outage(&self, record: &Autopilot, addr: &str) -> Reason {
        let (outage, wait) = (record.outages.get(addr), record.settings.wait_secs);
        match (outage.and_then(|it| it.brake), self.reason_of_duty(record, Duty::Heal)) {
            (Some(brake), _) => Reason::NodeHeld { node: addr.to_owned(), brake },
            (_, Some(reason)) => reason,
            _ if outage.is_some_and(|it| it.is_lost) => Reason::NodeLost,
            _ => {
                let ends = outage.map(|it| it.not_before.max(it.since + wait));
                Reason::NodeMayReturn {
                    secs: ends.map_or(wait, |it| it.saturating_sub(self.clock)),
                }
            }
        }
    }

    /// Why a partition that needs a move has none yet.
    pub fn reason_of_need(
        &self,
        record: &Autopilot,
        (cause, obstacle): (Cause, Option<Obstacle>),
    ) -> Reason {
        let duty = cause.duty();
        // A duty that is off or held does not look whether an obstacle is still there.
        let looks = record.mode(duty) != DutyMode::Off
            && self.duties.get(&duty).is_none_or(|it| it.brake.is_none());
        let obstacle = obstacle.filter(|_| looks).map(Reason::Obstacle);
        obstacle.or_else(|| self.reason_of_duty(record, duty)).unwrap_or(Reason::Queued)
    }
}

impl Pilot {
    /// Why the partition needs a move, and has none yet.
    pub fn reason_of(&self, record: &Autopilot, key: PartitionKey) -> Option<(Cause, Reason)> {
        let need @ (cause, _) = self.need_of(key)?;
        let reason = self.status.reason_of_need(record, need);
        let backs_off = reason == Reason::Obstacle(Obstacle::BackingOff);
        Some((cause, self.backoff_of(key, cause.duty()).filter(|_| backs_off).unwrap_or(reason)))
    }

    /// The pause of a duty after the partition's last move.
    pub fn backoff_of(&self, key: PartitionKey, duty: Duty) -> Option<Reason> {
        let secs = self.history.backoff_secs(key, duty);
        (secs > 0).then_some(Reason::Backoff { secs })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::autopilot::Progress;
    use crate::model::Brake;

    #[test]
    fn a_duty_that_does_not_look_shows_no_old_obstacle() {
        let reason = |mode, brake| {
            let (mut record, mut status) = (Autopilot::default(), Status::default());
            record.settings.set_mode(&[Duty::Heal], mode);
            status.duties.insert(Duty::Heal, Progress { brake, ..Progress::default() });
            status.reason_of_need(&record, (Cause::NodeLost, Some(Obstacle::NoTarget)))
        };
        let (duty, brake, mode) = (Duty::Heal, Brake::Hold, DutyMode::Off);
        assert_eq!(reason(DutyMode::Advise, None), Reason::Obstacle(Obstacle::NoTarget));
        assert_eq!(reason(DutyMode::On, Some(brake)), Reason::DutyHeld { duty, brake });
        assert_eq!(reason(mode, None), Reason::DutyNotOn { duty, mode });
    }
}
