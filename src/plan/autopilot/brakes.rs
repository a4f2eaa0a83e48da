//! When a whole duty starts nothing. `outages.rs` has the brakes of single nodes.

use super::planner::Planner;
use super::{DAY_SECS, Senses};
use crate::cluster::Cluster;
use crate::cluster::maintenance::quiet;
use crate::model::{Autopilot, Brake, Duty, QuietKind};
use crate::mutants::mutant;
use std::time::Duration;

/// A new leader watches the nodes for this long after it has asked all of them.
const NEW_LEADER_WAITS: Duration = Duration::from_secs(60);

pub(super) fn is_new_leader(cluster: &Cluster<'_>) -> bool {
    cluster.reports.age(cluster.now) < cluster.reports.last_asked() + NEW_LEADER_WAITS
        || cluster.reports.presumes(cluster.now)
}

pub(super) struct Conditions {
    /// Holds every duty.
    all: Option<Brake>,
    /// Holds every duty but `heal`.
    others: Option<Brake>,
    pub is_healing: bool,
}

pub(crate) fn first<const N: usize>(brakes: [(bool, Brake); N]) -> Option<Brake> {
    brakes.into_iter().find_map(|(holds, brake)| holds.then_some(brake))
}

impl Conditions {
    pub fn of(cluster: &Cluster<'_>, record: &Autopilot, senses: &Senses) -> Self {
        let all = first([
            (record.hold.is_some(), Brake::Hold),
            (cluster.state.restored.is_some(), Brake::Restore),
            (is_new_leader(cluster), Brake::NewLeader),
        ]);
        let others = first([
            (cluster.state.may_lack_replicas(), Brake::Restore),
            (
                senses.is_restart_planned || quiet(cluster).any(|it| it.kind != QuietKind::Code),
                Brake::Maintenance,
            ),
            (
                record.outages.values().any(|it| it.brake == Some(Brake::CommonCause)),
                Brake::CommonCause,
            ),
        ]);
        Self { all, others, is_healing: false }
    }

    pub fn brake(&self, duty: Duty, planner: &Planner<'_>) -> Option<Brake> {
        let minute = (planner.layout.cluster.wall_secs.rem_euclid(DAY_SECS as i64) / 60) as u32;
        let is_closed = planner.record.settings.window.is_some_and(|(from, to)| match from < to {
            true => !(from..to).contains(&minute),
            false => {
                (to..from).contains(&minute) && !mutant!("a window over midnight never closes")
            }
        });
        self.all.or(self.others.filter(|_| duty != Duty::Heal)).or(first([
            (self.is_healing && duty > Duty::Space, Brake::HealFirst),
            (is_closed && duty == Duty::Balance, Brake::Window),
        ]))
    }
}
