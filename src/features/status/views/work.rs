//! Work that takes long, as one progress bar each: drains, the autopilot's duties, scrubs, other moves.

use super::drains;
use crate::ids::PartitionId;
use crate::model::{Duty, DutyMode, Ending, Move, PartitionKind, PastMove, Phase, ScrubRun};
use crate::plan::autopilot::forecast::DrainEnds;
use crate::plan::autopilot::{Progress, Status};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::record_of;
use crate::plan::cluster::reports::sum;
use crate::plan::waits::explain;
use crate::view::moves::progress;
use serde::{Deserialize, Serialize};

const STALLED_SECS: i64 = 20;
/// The time left of a drain that takes longer than its forecast, until the next one.
const OVERDUE_SECS: i64 = 10;
/// An empty partition takes about as long as copying so many bytes.
const PARTITION_OVERHEAD_BYTES: f64 = (1u64 << 30) as f64;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WorkState {
    Queued,
    #[default]
    Running,
    /// The node is empty, and has yet to leave the cluster.
    Finishing,
    Paused,
    Failed,
    Cancelled,
    Done,
}

impl WorkState {
    /// It goes on without an operator.
    pub fn is_active(self) -> bool {
        matches!(self, Self::Queued | Self::Running | Self::Finishing)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Work {
    /// `drain`, `scrub`, `moves`, or a duty of the autopilot.
    pub kind: String,
    /// What is drained. The disk is empty for a whole node.
    pub node: String,
    pub disk: String,
    /// Of a scrub.
    pub number: u64,
    pub state: WorkState,
    /// Partitions.
    pub done: usize,
    pub left: usize,
    pub bytes_done: u64,
    pub bytes_left: u64,
    /// From 0 to 1; `None` for work that has no beginning.
    pub progress: Option<f64>,
    /// An estimate.
    pub secs_left: Option<u64>,
    /// What it waits for, or why it has failed.
    pub note: String,
    /// The request that resumes a paused drain of data replicas with the options it had.
    pub resumed_by: Option<String>,
}

impl Work {
    pub(super) fn unfinished(cluster: &Cluster<'_>, autopilot: &Status) -> Vec<Self> {
        let (state, record) = (cluster.state, record_of(cluster.state));
        let mut all = drains::unfinished(cluster);
        let is_other = |mv: &&Move| {
            mv.duty.is_none() && !all.iter().any(|it| it.node == mv.from && it.state.is_active())
        };
        let others: Vec<&Move> = state.moves.values().map(|it| &**it).filter(is_other).collect();
        let is_busy = |(duty, it): &(&Duty, &Progress)| {
            it.running > 0
                || record.passes.contains(duty)
                || (it.waiting > 0 && record.mode(**duty) == DutyMode::On)
        };
        all.extend(autopilot.duties.iter().filter(is_busy).map(Self::of_duty));
        let scrubs = state.scrub.iter().flat_map(|it| &it.runs).filter(|it| it.ended.is_none());
        all.extend(scrubs.map(|it| Self::of_scrub(cluster, it)));
        let copies = others.iter().filter(|it| it.kind == PartitionKind::Data && it.task.adds());
        all.extend((!others.is_empty()).then(|| Self {
            kind: "moves".into(),
            left: others.len(),
            bytes_left: sum(copies.map(|it| copied_and_left(cluster, it.partition).1)),
            ..Self::default()
        }));
        all
    }

    fn of_duty((duty, it): (&Duty, &Progress)) -> Self {
        let obstacle = it.blocked.first().filter(|_| it.running == 0).map(|it| it.0.text());
        let pause = (it.running + it.waiting == 0)
            .then_some("waiting for usage reports after the last moves");
        Self {
            kind: duty.text().into(),
            state: if it.running > 0 { WorkState::Running } else { WorkState::Queued },
            left: it.running + it.waiting,
            bytes_left: it.bytes_left,
            secs_left: it.secs_left.filter(|_| it.running > 0),
            note: it.brake.map(explain).or(obstacle).or(pause).unwrap_or_default().into(),
            ..Self::default()
        }
    }

    fn of_scrub(cluster: &Cluster<'_>, run: &ScrubRun) -> Self {
        let done = (run.compared + run.skipped) as usize;
        let left = (run.total as usize).saturating_sub(done);
        let work = Self { kind: "scrub".into(), number: run.number, done, left, ..Self::default() };
        Self {
            bytes_done: run.bytes_read,
            ..work.estimated(cluster.wall_secs.saturating_sub(run.started))
        }
    }

    /// Takes a drain's time left from the forecast. If that lacks it, the rate so far counts, once a replica has left.
    pub(crate) fn take_end(&mut self, ends: &DrainEnds, wall_secs: i64) {
        if self.kind != "drain" || !matches!(self.state, WorkState::Queued | WorkState::Running) {
            return;
        }
        self.secs_left = match ends.get(&(self.node.clone(), self.disk.clone())) {
            Some(end) => end.map(|at| (at - wall_secs).max(OVERDUE_SECS).unsigned_abs()),
            None => self.secs_left.filter(|_| self.done > 0),
        };
    }

    /// Says what holds up a drain whose moves have all been waiting for a while. Its end is unknown then.
    pub(crate) fn explain_stall(
        &mut self,
        cluster: &Cluster<'_>,
        waits_for: impl Fn(&Move) -> Option<String>,
    ) {
        let mut own = cluster
            .state
            .moves
            .values()
            .filter(|it| self.kind == "drain" && it.from == self.node)
            .collect::<Vec<_>>();
        if own
            .iter()
            .any(|it| it.phase.fills() || cluster.wall_secs.saturating_sub(it.since) < STALLED_SECS)
        {
            return;
        }
        own.sort_by_key(|it| it.phase == Phase::Waiting);
        let note = own
            .iter()
            .find_map(|it| Some(format!("move {} is waiting: {}", it.number, waits_for(it)?)));
        if let Some(note) = note.filter(|_| self.state == WorkState::Running) {
            (self.note, self.secs_left) = (note, None);
        }
    }

    /// With its progress, and the time left if it goes on as fast as it has so far.
    pub fn estimated(self, elapsed_secs: i64) -> Self {
        let effort =
            |count: usize, bytes: u64| count as f64 * PARTITION_OVERHEAD_BYTES + bytes as f64;
        let (done, left) = (effort(self.done, self.bytes_done), effort(self.left, self.bytes_left));
        let has_rate = self.state == WorkState::Running && done > 0.0 && elapsed_secs > 0;
        Self {
            progress: Some(if left > 0.0 { done / (done + left) } else { 1.0 }),
            secs_left: has_rate.then(|| (elapsed_secs as f64 * left / done).ceil() as u64),
            ..self
        }
    }
}

/// The size of the data partition that a move has copied. It is measured like that of one yet to move.
pub(crate) fn bytes_moved(cluster: &Cluster<'_>, past: &PastMove) -> u64 {
    let has_copied =
        past.kind == PartitionKind::Data && past.ending == Ending::Done && past.last.task.adds();
    cluster.reports.data_partition(past.partition).filter(|_| has_copied).map_or(0, |it| it.used())
}

/// The bytes of a data partition that its move has copied, and the rest.
pub(super) fn copied_and_left(cluster: &Cluster<'_>, id: PartitionId) -> (u64, u64) {
    let used = cluster.reports.data_partition(id).map_or(0, |it| it.used());
    let copied = match cluster.state.moves.get(&(PartitionKind::Data, id)) {
        Some(mv) if mv.transfer.bytes_copied > 0 => used,
        Some(mv) => (used as f64 * progress(cluster, mv).unwrap_or_default()) as u64,
        None => 0,
    };
    (copied, used.saturating_sub(copied))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_bytes_and_is_unknown_without_progress() {
        let work = Work {
            done: 1,
            left: 1,
            bytes_done: 99 << 30,
            bytes_left: 299 << 30,
            ..Work::default()
        };
        let running = work.clone().estimated(100);
        assert_eq!((running.progress, running.secs_left), (Some(0.25), Some(300)));
        assert_eq!(Work { state: WorkState::Paused, ..work }.estimated(100).secs_left, None);
        assert_eq!(Work { left: 1, ..Work::default() }.estimated(100).secs_left, None);
    }
}
