//! Jobs of lc nodes, which are lifecycle scans and deletions of snapshot versions: which wait,
//! which run, and where.
//!
//! Waiting scans and results are records. Unlike in v3.5.3 a running scan has a record too, so that
//! a new leader knows of it. [`Jobs`] adds what only the leader knows: last reports and progress.

pub mod configuration;

use crate::go::{self, Time};
use crate::limits;
use crate::model::{LcConfiguration, LcResult, LcRule, LcTask, VersionList, VersionStatus};
use crate::mutants::mutant;
use crate::state::State;
use crate::wire::report::{
    LcNodeHeartbeatResponse, LcNodeRuleTaskResponse, SnapshotVerDelTaskResponse,
};
use crate::wire::request::{RuleTask, SnapshotVerDelTask, VolVersionInfo};
use crate::wire::task::status;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A new leader refuses to start scans by hand before this.
pub const LC_START_AFTER: Duration = Duration::from_secs(12);
/// A deletion of a version is dropped this long after its end, or after its last report.
pub const LC_DELETION_KEPT: Duration = Duration::from_mins(10);
/// Versions that wait for deletion at a time.
pub const LC_DELETIONS_WAITING_MAX: usize = 10_000;

/// Volumes with enabled rules while there is no lc node. One that falls silent is removed.
pub(crate) fn unscanned(state: &State) -> Vec<String> {
    let all = state.lc_configurations.values().filter(|_| state.lc_nodes.is_empty());
    let is_due = |it: &&std::sync::Arc<LcConfiguration>| {
        state.volume_by_name(&it.vol_name).is_some_and(|volume| !volume.is_deleted())
            && it.rules.iter().any(|rule| rule.status == "Enabled")
    };
    all.filter(is_due).map(|it| it.vol_name.clone()).collect()
}

/// What the leader knows of lc nodes and their jobs besides the records.
#[derive(Clone, Debug, Default)]
pub struct Jobs {
    /// When this master became leader.
    began: Duration,
    nodes: BTreeMap<String, Load>,
    /// Scans under way, by id.
    scans: BTreeMap<String, Scan>,
    /// Deletions under way or just done, by id.
    deletions: BTreeMap<String, Deletion>,
    /// When scans were last started, and when all of them had ended.
    pub started: Option<Time>,
    pub ended: Option<Time>,
    /// When the daily scans are due, unix seconds; 0 before the first look.
    daily_due: i64,
}

/// An lc node.
#[derive(Clone, Copy, Debug, Default)]
struct Load {
    heard: Duration,
    scans: usize,
    deletions: usize,
}

#[derive(Clone, Debug)]
struct Scan {
    heard: Duration,
    progress: LcResult,
}

#[derive(Clone, Debug)]
struct Deletion {
    heard: Duration,
    progress: SnapshotVerDelTaskResponse,
}

/// Which scans are meant: all, those of a volume, or one rule's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope<'a> {
    All,
    Volume(&'a str),
    Rule { volume: &'a str, rule: &'a str },
}

impl Scope<'_> {
    fn has(self, id: &str, of_volume: &str) -> bool {
        match self {
            Self::All => true,
            Self::Volume(volume) => volume == of_volume,
            Self::Rule { volume, rule } => volume == of_volume && id == task_id(volume, rule),
        }
    }

    fn has_task(self, task: &LcTask) -> bool {
        self.has(&task.id, &task.vol_name)
    }

    fn has_result(self, result: &LcResult) -> bool {
        self.has(&result.id, &result.volume)
    }
}

/// What changes when scans are started.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Start {
    /// Results of earlier scans, to be deleted.
    pub results: Vec<String>,
    /// Waiting scans to be deleted.
    pub waiting: Vec<String>,
    pub tasks: Vec<LcTask>,
    /// Scans left out, because one over the same files waits or runs.
    pub left_out: Vec<String>,
}

/// What changes when scans are stopped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stop {
    /// Waiting scans to be deleted.
    pub waiting: Vec<String>,
    /// Running scans that are dropped, because they were silent for too long.
    pub silent: Vec<String>,
    /// Running scans, each with the node that must stop it.
    pub running: Vec<(String, String)>,
}

/// What a node may be given after a heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Room {
    pub scan: bool,
    /// Number of deletions.
    pub deletions: usize,
}

/// Id of a scan.
pub fn task_id(volume: &str, rule: &str) -> String {
    format!("{volume}:{rule}")
}

/// Converts a record into the message with the same JSON, or back.
fn recast<From: Serialize, To: DeserializeOwned>(from: &From) -> Option<To> {
    go::json::from_str(&go::json::to_string(from).ok()?).ok()
}

/// A waiting scan as sent to a node.
pub fn rule_task(task: &LcTask) -> Option<RuleTask> {
    recast(task)
}

/// The record of what a node reports about a scan.
pub fn result_of(response: &LcNodeRuleTaskResponse) -> Option<LcResult> {
    recast(response)
}

/// The record of a scan that starts on a node.
pub fn given(task: &LcTask, node: &str, now: Time) -> LcResult {
    LcResult {
        id: task.id.clone(),
        lc_node: node.to_owned(),
        update_time: Some(now),
        volume: task.vol_name.clone(),
        rule: task.rule.clone(),
        ..LcResult::default()
    }
}

const DAY_SECS: i64 = 86_400;

/// When it is next this hour in UTC, unix seconds.
fn next_at(wall_secs: i64, hour: u8) -> i64 {
    let today = wall_secs.div_euclid(DAY_SECS) * DAY_SECS + i64::from(hour) * 3600;
    if today > wall_secs { today } else { today + DAY_SECS }
}

/// Scans that the enabled rules of the volumes in `scope` ask for.
fn wanted(state: &State, scope: Scope<'_>) -> Vec<LcTask> {
    let configurations = state.lc_configurations.values().filter(|configuration| {
        let is_meant = match scope {
            Scope::All => true,
            Scope::Volume(volume) | Scope::Rule { volume, .. } => volume == configuration.vol_name,
        };
        is_meant && may_be_scanned(state, &configuration.vol_name)
    });
    let tasks = configurations.flat_map(|configuration| {
        configuration.rules.iter().filter(is_scanned).map(|rule| task(configuration, rule))
    });
    tasks.filter(|task| scope.has_task(task)).collect()
}

/// A lifecycle node panics when the meta nodes say that the volume is forbidden.
fn may_be_scanned(state: &State, volume: &str) -> bool {
    state.volume_by_name(volume).is_some_and(|it| {
        !it.is_deleted() && (!it.forbidden || mutant!("a forbidden volume is scanned"))
    })
}

/// A waiting scan by its rule as that is now. `None`: it is no longer wanted.
pub fn current(state: &State, task: &LcTask) -> Option<LcTask> {
    if mutant!("a waiting scan keeps its rule") {
        return Some(task.clone());
    }
    wanted(state, Scope::Volume(&task.vol_name)).into_iter().find(|it| it.id == task.id)
}

fn is_scanned(rule: &&LcRule) -> bool {
    rule.status == LcRule::ENABLED && (rule.expiration.is_none() || mutant!("files expire"))
}

fn task(configuration: &LcConfiguration, rule: &LcRule) -> LcTask {
    let volume = &configuration.vol_name;
    LcTask {
        id: task_id(volume, &rule.id),
        vol_name: volume.clone(),
        rule: Some(Box::new(rule.clone())),
        ..LcTask::default()
    }
}

/// A new scan for the rule of an old one, if the rule still exists.
pub fn again(state: &State, result: &LcResult) -> Option<LcTask> {
    wanted(state, Scope::Volume(&result.volume)).into_iter().find(|task| task.id == result.id)
}

fn prefix(rule: Option<&LcRule>) -> &str {
    rule.and_then(|rule| rule.filter.as_ref()).map_or("", |filter| filter.prefix.as_str())
}

/// Do two rules of one volume look at the same files?
fn overlap(one: Option<&LcRule>, other: Option<&LcRule>) -> bool {
    let (one, other) = (prefix(one), prefix(other));
    one.starts_with(other) || other.starts_with(one)
}

impl Jobs {
    /// Nothing reported yet.
    pub fn new(now: Duration) -> Self {
        Self { began: now, ..Self::default() }
    }

    /// May nodes be given jobs? Not before they had time to report those of an earlier leader.
    pub fn may_give(&self, now: Duration) -> bool {
        now.saturating_sub(self.began) >= limits::lc_jobs_after()
    }

    /// How long until scans may be started by hand; `None` when they may.
    pub fn start_delay(&self, now: Duration) -> Option<Duration> {
        (self.began + LC_START_AFTER).checked_sub(now).filter(|left| !left.is_zero())
    }

    /// Are the daily scans due? They stay so until [`Jobs::daily_started`]. `hour` is in UTC. A new
    /// leader waits until it is that hour again.
    pub fn daily_due(&mut self, wall_secs: i64, hour: u8) -> bool {
        if self.daily_due == 0 || self.daily_due - wall_secs > DAY_SECS {
            self.daily_due = next_at(wall_secs, hour);
        }
        wall_secs >= self.daily_due
    }

    /// The daily scans were started.
    pub fn daily_started(&mut self, wall_secs: i64, hour: u8) {
        self.daily_due = next_at(wall_secs, hour);
    }

    /// A node registered.
    pub fn registered(&mut self, addr: &str, now: Duration) {
        self.nodes.insert(addr.to_owned(), Load { heard: now, ..Load::default() });
    }

    /// A node was removed from the cluster.
    pub fn forget_node(&mut self, addr: &str) {
        self.nodes.remove(addr);
    }

    /// When the node last reported or registered.
    pub(crate) fn heard(&self, addr: &str) -> Option<Duration> {
        self.nodes.get(addr).map(|load| load.heard)
    }

    /// Nodes that were silent for too long.
    pub fn silent_nodes(&self, state: &State, now: Duration) -> Vec<String> {
        let heard = |addr: &str| self.heard(addr).unwrap_or(self.began);
        let silent = |addr: &&String| now.saturating_sub(heard(addr)) > limits::NODE_TIMEOUT;
        state.lc_nodes.keys().filter(silent).cloned().collect()
    }

    /// The numbers of scans and deletions that a node runs.
    pub fn load(&self, addr: &str) -> (usize, usize) {
        self.nodes.get(addr).map_or((0, 0), |load| (load.scans, load.deletions))
    }

    /// Takes a node's heartbeat and returns what the node may be given.
    pub fn heartbeat(
        &mut self,
        state: &State,
        addr: &str,
        said: LcNodeHeartbeatResponse,
        now: Duration,
        wall: Time,
    ) -> Room {
        let (scans, deletions) = (said.lc_scanning_tasks.len(), said.snapshot_scanning_tasks.len());
        let most = usize::try_from(said.lc_task_count_limit).unwrap_or(0);
        self.nodes.insert(addr.to_owned(), Load { heard: now, scans, deletions });
        for (id, response) in said.lc_scanning_tasks {
            if state.lc_results.get(&id).is_some_and(|stored| stored.done) {
                continue;
            }
            if let Some(progress) = result_of(&response) {
                self.scan_heard(id, LcResult { update_time: Some(wall), ..progress }, now);
            }
        }
        for (id, response) in said.snapshot_scanning_tasks {
            if !self.deletions.get(&id).is_some_and(|known| known.progress.done) {
                let progress = SnapshotVerDelTaskResponse { update_time: Some(wall), ..response };
                self.deletions.insert(id, Deletion { heard: now, progress });
            }
        }
        Room { scan: scans < most, deletions: most.saturating_sub(deletions) }
    }

    fn load_mut(&mut self, node: &str, now: Duration) -> &mut Load {
        self.nodes.entry(node.to_owned()).or_insert(Load { heard: now, ..Load::default() })
    }

    /// A scan was given to a node.
    pub fn scan_given(&mut self, id: String, node: &str, progress: LcResult, now: Duration) {
        self.load_mut(node, now).scans += 1;
        self.scan_heard(id, progress, now);
    }

    /// A running scan was reported.
    pub fn scan_heard(&mut self, id: String, progress: LcResult, now: Duration) {
        self.scans.insert(id, Scan { heard: now, progress });
    }

    /// A scan has ended or was dropped.
    pub fn scan_closed(&mut self, id: &str) {
        self.scans.remove(id);
    }

    /// All results: the records, with the last reported progress of scans that are not done.
    pub fn results(&self, state: &State) -> BTreeMap<String, LcResult> {
        let mut results: BTreeMap<String, LcResult> =
            state.lc_results.iter().map(|(id, result)| (id.clone(), (**result).clone())).collect();
        for (id, scan) in &self.scans {
            if !results.get(id).is_some_and(|stored| stored.done) {
                results.insert(id.clone(), scan.progress.clone());
            }
        }
        results
    }

    fn running(&self, state: &State) -> impl Iterator<Item = LcResult> + use<> {
        self.results(state).into_values().filter(|result| !result.done)
    }

    fn scan_silence(&self, id: &str, now: Duration) -> Duration {
        now.saturating_sub(self.scans.get(id).map_or(self.began, |scan| scan.heard))
    }

    /// What changes when the scans in `scope` are started now.
    pub fn start(&self, state: &State, scope: Scope<'_>) -> Start {
        let done =
            state.lc_results.values().filter(|result| result.done && scope.has_result(result));
        let mut start =
            Start { results: done.map(|result| result.id.clone()).collect(), ..Start::default() };
        // Running scans: volume, id, rule.
        let mut at_work: Vec<(String, String, Option<Box<LcRule>>)> =
            self.running(state).map(|result| (result.volume, result.id, result.rule)).collect();
        let waiting = state.lc_tasks.values();
        match scope {
            Scope::All => start.waiting = waiting.map(|task| task.id.clone()).collect(),
            _ => at_work.extend(
                waiting.map(|task| (task.vol_name.clone(), task.id.clone(), task.rule.clone())),
            ),
        }
        for task in wanted(state, scope) {
            let in_the_way = at_work.iter().find(|(volume, id, rule)| {
                *volume == task.vol_name
                    && (*id == task.id || overlap(rule.as_deref(), task.rule.as_deref()))
            });
            match in_the_way {
                Some(_) => start.left_out.push(task.id),
                None => start.tasks.push(task),
            }
        }
        start
    }

    /// What changes when the scans in `scope` are stopped now.
    pub fn stop(&self, state: &State, scope: Scope<'_>, now: Duration) -> Stop {
        let waiting = state.lc_tasks.values().filter(|task| scope.has_task(task));
        let mut stop =
            Stop { waiting: waiting.map(|task| task.id.clone()).collect(), ..Stop::default() };
        for result in self.running(state).filter(|result| scope.has_result(result)) {
            if self.scan_silence(&result.id, now) > limits::NODE_TIMEOUT {
                stop.silent.push(result.id);
            } else {
                stop.running.push((result.id, result.lc_node));
            }
        }
        stop
    }

    /// Running scans that were silent for so long that their node no longer runs them.
    pub fn lost_scans(&self, state: &State, now: Duration) -> Vec<LcResult> {
        self.running(state)
            .filter(|result| self.scan_silence(&result.id, now) > limits::lc_scan_lost_after())
            .collect()
    }

    /// Volumes that are deleted or forbidden and still have scans, or with a running scan whose rule has
    /// been disabled or deleted.
    pub fn volumes_to_stop(&self, state: &State) -> BTreeSet<String> {
        let waiting = state.lc_tasks.values().map(|task| task.vol_name.clone());
        let running = self.running(state).filter(|it| again(state, it).is_none());
        let running = running.map(|result| result.volume);
        waiting.filter(|name| !may_be_scanned(state, name)).chain(running).collect()
    }

    /// No scan waits or runs.
    pub fn all_done(&self, state: &State) -> bool {
        state.lc_tasks.is_empty() && self.running(state).next().is_none()
    }

    /// Versions of volumes that wait for a node to delete them, by job id; at most
    /// [`LC_DELETIONS_WAITING_MAX`].
    pub fn waiting_deletions(&self, state: &State) -> BTreeMap<String, SnapshotVerDelTask> {
        let lists = state
            .version_lists
            .values()
            .filter_map(|list| Some((&state.volumes.get(&list.volume)?.name, list)));
        let tasks = lists.flat_map(|(name, list)| deletions_of(name, list));
        tasks
            .filter(|task| !self.deletions.contains_key(&task.id))
            .take(LC_DELETIONS_WAITING_MAX)
            .map(|task| (task.id.clone(), task))
            .collect()
    }

    /// The node that runs the fewest deletions.
    pub fn idlest(&self, state: &State) -> Option<String> {
        state.lc_nodes.keys().min_by_key(|addr| self.load(addr).1).cloned()
    }

    /// A deletion was given to a node.
    pub fn deletion_given(
        &mut self,
        task: &SnapshotVerDelTask,
        node: &str,
        now: Duration,
        wall: Time,
    ) {
        self.load_mut(node, now).deletions += 1;
        let progress = SnapshotVerDelTaskResponse {
            id: task.id.clone(),
            lc_node: node.to_owned(),
            update_time: Some(wall),
            vol_name: task.vol_name.clone(),
            ver_seq: task.vol_version_info.unwrap_or_default().ver,
            snapshot_ver_del_task: Some(task.clone()),
            ..SnapshotVerDelTaskResponse::default()
        };
        self.deletions.insert(task.id.clone(), Deletion { heard: now, progress });
    }

    /// A node ended a deletion. A failed one waits again.
    pub fn deletion_ended(&mut self, progress: SnapshotVerDelTaskResponse, now: Duration) {
        if progress.status == status::SUCCEEDED {
            self.deletions.insert(progress.id.clone(), Deletion { heard: now, progress });
        } else {
            self.deletions.remove(&progress.id);
        }
    }

    /// Forgets deletions that ended or were last heard of long ago.
    pub fn expire_deletions(&mut self, now: Duration) {
        self.deletions.retain(|_, deletion| now.saturating_sub(deletion.heard) <= LC_DELETION_KEPT);
    }

    /// Deletions under way or just done.
    pub fn deletions(&self) -> BTreeMap<String, SnapshotVerDelTaskResponse> {
        self.deletions
            .iter()
            .map(|(id, deletion)| (id.clone(), deletion.progress.clone()))
            .collect()
    }
}

fn deletions_of<'a>(
    volume: &'a str,
    list: &'a VersionList,
) -> impl Iterator<Item = SnapshotVerDelTask> + 'a {
    let going = list.versions.iter().filter(|version| version.status == VersionStatus::DELETING);
    going.map(move |version| SnapshotVerDelTask {
        id: format!("{volume}:{}", version.ver),
        vol_name: volume.to_owned(),
        vol_version_info: Some(VolVersionInfo {
            ver: version.ver,
            del_time: version.delete_time,
            status: version.status.0,
        }),
    })
}

#[cfg(test)]
mod tests;
