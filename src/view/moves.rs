//! Moves of replicas as `/moves` shows them, and what a decommission would do. Our own: v3.5.3 has
//! nothing of the kind.

use crate::go::GoTime;
use crate::model::{Ending, Evidence, Move, PartitionKind, PastMove, Phase, Task};
use crate::plan::cluster::Cluster;
use crate::plan::waits::Reason;
use serde::{Deserialize, Serialize};

/// A move, under way or over.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MoveView {
    pub number: u64,
    /// `dp` or `mp`.
    pub kind: String,
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub vol_name: String,
    pub task: Task,
    pub phase: Phase,
    pub from: String,
    pub to: String,
    pub raft_force: bool,
    pub weight: i64,
    /// The requester, and the reason.
    pub actor: String,
    pub why: String,
    pub asked_at: GoTime,
    /// When the phase began.
    pub since: GoTime,
    pub cancelled: bool,
    /// How much a new data replica has of what the others have, 0 to 1, once it has reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
    /// What it waits for now; empty: nothing, or not known here.
    pub waits_for: String,
    pub failures: u32,
    pub error: String,
    pub steps: Vec<StepView>,
    /// The last ones that failed.
    pub attempts: Vec<AttemptView>,
    /// `applied-index` or `bytes`; empty until the new replica is verified.
    pub proof: &'static str,
    pub bytes_copied: u64,
    /// File data that masters have read for the proof.
    pub bytes_read: u64,
    /// How and when it ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ending: Option<Ending>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<GoTime>,
}

/// A step that was taken, with its outcome.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct StepView {
    pub step: String,
    pub time: GoTime,
    pub error: String,
}

/// What a decommission would do with one partition.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PlannedMove {
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub from: String,
    /// The node that would take it now; empty: see `Outcome`.
    pub to: String,
    /// `move`, or why it would not move, or not yet.
    pub outcome: String,
}

/// An attempt that failed.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AttemptView {
    pub to: String,
    pub time: GoTime,
    pub error: String,
}

impl MoveView {
    /// A move under way.
    pub fn of(cluster: &Cluster<'_>, mv: &Move, wait: Option<&Reason>) -> Self {
        let steps = mv.steps.iter().map(|step| StepView {
            step: step.step.clone(),
            time: GoTime::of_secs(step.at),
            error: step.error.clone(),
        });
        let attempts = mv.attempts.iter().map(|attempt| AttemptView {
            to: attempt.to.clone(),
            time: GoTime::of_secs(attempt.at),
            error: attempt.error.clone(),
        });
        Self {
            attempts: attempts.collect(),
            proof: match mv.transfer.evidence {
                None => "",
                Some(Evidence::AppliedIndex) => "applied-index",
                Some(Evidence::Bytes) => "bytes",
            },
            bytes_copied: mv.transfer.bytes_copied,
            bytes_read: mv.transfer.bytes_read,
            number: mv.number,
            kind: mv.kind.text().to_owned(),
            partition_id: mv.partition.0,
            vol_name: cluster
                .state
                .volumes
                .get(&mv.volume)
                .map(|volume| volume.name.clone())
                .unwrap_or_default(),
            task: mv.task,
            phase: mv.phase,
            from: mv.from.clone(),
            to: mv.to.addr.clone(),
            raft_force: mv.raft_force,
            weight: mv.weight,
            actor: mv.actor.to_string(),
            why: mv.why.clone(),
            asked_at: GoTime::of_secs(mv.asked),
            since: GoTime::of_secs(mv.since),
            cancelled: mv.cancelled,
            progress: progress(cluster, mv),
            waits_for: wait.map(Reason::to_string).unwrap_or_default(),
            failures: mv.failures,
            error: mv.error.clone(),
            steps: steps.collect(),
            ending: None,
            ended_at: None,
        }
    }

    /// A move that has ended.
    pub fn of_past(cluster: &Cluster<'_>, past: &PastMove) -> Self {
        Self {
            number: past.number,
            kind: past.kind.text().to_owned(),
            partition_id: past.partition.0,
            progress: None,
            ending: Some(past.ending),
            ended_at: Some(GoTime::of_secs(past.ended)),
            ..Self::of(cluster, &past.last, None)
        }
    }
}

pub(crate) fn progress(cluster: &Cluster<'_>, mv: &Move) -> Option<f64> {
    let reported = cluster.reports.data_partition(mv.partition);
    let new = reported.filter(|_| mv.kind == PartitionKind::Data)?.replica(&mv.to.addr)?;
    (!new.assumed).then(|| new.contents.repair_progress.clamp(0.0, 1.0))
}
