//! Running a balance plan, one replica at a time: the next step, from records, reports and time.
//!
//! The plan's record says which replica is moving, and the move's own record how far it is: the
//! next leader continues there. v3.5.3 skips partitions that were begun.

pub use crate::model::cubefs::balance::DONE_KEPT_SECS;

use super::{ends, kind, not_enough, other_destinations, replica_after, status};
use crate::ids::PartitionId;
use crate::model::{BalancePlan, MetaPartition, PartitionBalance, PartitionKind, ReplicaBalance};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::replica_life::Life;
use crate::plan::moves::meta::allowed;
use crate::plan::placement::eligibility::Site;
use crate::plan::volumes::meta_partition::{leader, life};
use crate::wire::reply::{ApiError, errors};
use std::time::Duration;

/// Longest wait for a recovering or leaderless partition, and for a leader to leave the source.
pub const READY_TIMEOUT: Duration = Duration::from_secs(300);
/// Between two requests to become leader.
const LEAD_AGAIN_AFTER: Duration = Duration::from_secs(30);
/// A move may take this long, and so may the new replica to become healthy after it.
const MOVED_TIMEOUT: Duration = Duration::from_secs(600);

/// The position in a plan: a partition, the index of its move, and the stage of that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Place {
    partition: PartitionId,
    at: usize,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Waiting,
    Leaving,
    Moved,
}

/// What this leader remembers besides the records.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    place: Option<Place>,
    /// When this leader first saw the plan at this position.
    since: Duration,
    /// The replica that was last asked to become leader, and when.
    lead: Option<(String, Duration)>,
    /// The destination answered that its raft group is healthy.
    in_order: bool,
}

impl Memory {
    fn come_to(&mut self, place: Place, now: Duration) {
        if self.place != Some(place) {
            *self = Self { place: Some(place), since: now, ..Self::default() };
        }
    }

    /// A request to become leader was sent.
    pub fn asked_to_lead(&mut self, on: String, now: Duration) {
        self.lead = Some((on, now));
    }

    /// The destination's answer.
    pub fn answered_in_order(&mut self, in_order: bool) {
        self.in_order = in_order;
    }
}

/// The next step of a plan.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Nothing now.
    Wait,
    /// Store the plan like this.
    Record(Box<BalancePlan>),
    /// Ask a replica to become leader of its raft group.
    Lead { partition: PartitionId, on: String },
    /// Start a move. Its outcome is read from the records, unless it cannot begin.
    Migrate { partition: PartitionId, from: String, to: String },
    /// Ask the moved replica whether its raft group is healthy.
    IsInOrder { partition: PartitionId, on: String, replicas: usize },
}

/// A plan at one moment.
pub struct PlanView<'a> {
    pub cluster: Cluster<'a>,
    pub plan: &'a BalancePlan,
    pub memory: &'a mut Memory,
}

impl PlanView<'_> {
    /// The next step of a plan that runs.
    pub fn next_step(&mut self) -> Step {
        for (i, entry) in self.plan.plan.iter().enumerate() {
            // Skipped, or failed in an earlier run.
            if !entry.msg.is_empty() || entry.moves.iter().any(|mv| mv.status == status::ERROR) {
                continue;
            }
            if let Some(j) = entry.moves.iter().position(|mv| mv.status != status::DONE) {
                return self.step(i, j);
            }
        }
        record(self.plan.finished(self.cluster.wall_secs))
    }

    fn step(&mut self, i: usize, j: usize) -> Step {
        let (plan, cluster) = (self.plan, self.cluster);
        let (entry, mv) = (&plan.plan[i], &plan.plan[i].moves[j]);
        let Some(mp) = cluster.state.meta_partitions.get(&entry.id) else {
            let why = errors::META_PARTITION_NOT_EXISTS.to_string();
            return record(passed_by(plan, i, why, true));
        };
        let moving = cluster.state.moves.contains_key(&(PartitionKind::Meta, entry.id));
        let begun = mv.status == status::RUNNING;
        let stage = match begun {
            false => Stage::Waiting,
            true if moving || mp.has_host(&mv.source) => Stage::Leaving,
            true => Stage::Moved,
        };
        self.memory.come_to(Place { partition: entry.id, at: j, stage }, cluster.now);
        match stage {
            Stage::Waiting => self.begin(i, j, mp, moving),
            Stage::Leaving if moving => match self.lasted() > MOVED_TIMEOUT {
                true => record(failed(plan, i, j, timed_out(entry, mv))),
                false => Step::Wait,
            },
            Stage::Leaving => self.leave(i, j, mp),
            Stage::Moved => self.moved(i, j, mp),
        }
    }

    fn lasted(&self) -> Duration {
        self.cluster.now.saturating_sub(self.memory.since)
    }

    fn leader(&self, mp: &MetaPartition) -> Option<String> {
        leader(&self.cluster, mp).map(|addr| addr.to_string())
    }

    fn begin(&mut self, i: usize, j: usize, mp: &MetaPartition, moving: bool) -> Step {
        let (plan, id) = (self.plan, mp.partition_id);
        let entry = &plan.plan[i];
        // Checked before the first move of a partition only.
        if entry.moves.iter().all(|mv| mv.status == status::INIT) {
            if !entry.original.iter().all(|replica| mp.has_host(&replica.source)) {
                let why = format!("skip rebalance meta partition({id}) because source changed");
                return record(passed_by(plan, i, why, false));
            }
            if entry.moves.iter().any(|mv| {
                self.cluster.reports.meta_liveness(&mv.destination, self.cluster.now)
                    == Liveness::Unknown
            }) {
                return Step::Wait;
            }
            if !(0..entry.moves.len()).all(|at| self.takes_more(mp, &entry.moves, at)) {
                return record(match other_destinations(&self.cluster, entry) {
                    Ok(moves) if moves != *entry.moves => replanned(plan, i, moves),
                    Ok(_) => failed_entry(plan, i, &not_enough()),
                    Err(why) => failed_entry(plan, i, &why),
                });
            }
            let recovers = mp.is_recover || moving;
            if recovers || self.leader(mp).is_none() {
                if self.lasted() < READY_TIMEOUT {
                    return Step::Wait;
                }
                let why = if recovers { "it is recovering" } else { "no leader exist" };
                return record(passed_by(
                    plan,
                    i,
                    format!("skip rebalance meta partition({id}), because {why}."),
                    true,
                ));
            }
        }
        record(with_move(plan, i, j, |mv| mv.status = status::RUNNING.into()))
    }

    /// May the destination still take the replica, as when the plan was made?
    fn takes_more(&self, mp: &MetaPartition, moves: &[ReplicaBalance], at: usize) -> bool {
        let (cluster, (from, to)) = (&self.cluster, ends(&moves[at]));
        let replica = replica_after(cluster, mp, from, moves[..at].iter().map(ends));
        let is_eligible = |site| replica.on(cluster, &site).check().is_ok();
        let report = cluster.meta_node(to);
        let mid = cluster.state.settings.effective_meta_node_memory_mid_per();
        report.ratio().max(report.system_ratio()) < mid
            && Site::of(cluster, PartitionKind::Meta, to).is_some_and(is_eligible)
    }

    /// Starts the move, after the leader has left the source.
    fn leave(&mut self, i: usize, j: usize, mp: &MetaPartition) -> Step {
        let (plan, id) = (self.plan, mp.partition_id);
        let (entry, mv) = (&plan.plan[i], &plan.plan[i].moves[j]);
        let fail = |why: String| record(failed(plan, i, j, why));
        if mp.has_host(&mv.destination) {
            return fail(format!(
                "destination {} is in mpid({id}) meta replicas[[{}]]",
                mv.destination,
                mp.hosts.join(" ")
            ));
        }
        if allowed::has_unheard_hosts(&self.cluster, mp) {
            return Step::Wait;
        }
        let late = self.lasted() >= READY_TIMEOUT;
        let Some(leader) = self.leader(mp) else {
            return if late { fail(errors::NO_LEADER.to_string()) } else { Step::Wait };
        };
        if leader == mv.source {
            let asked = self.memory.lead.clone();
            if late {
                let on = asked.map_or_else(String::new, |(on, _)| on);
                return fail(format!(
                    "Try to change leader to {on} failed. leader: {leader}, migrate source: {}",
                    mv.source
                ));
            }
            if asked.as_ref().is_some_and(|(_, at)| *at + LEAD_AGAIN_AFTER > self.cluster.now) {
                return Step::Wait;
            }
            let last = asked.map(|(on, _)| on);
            return match self.next_leader(entry, mv, mp, last.as_deref()) {
                Some(on) => Step::Lead { partition: id, on },
                None => fail(format!("selectOneLeaderAddr mp[{id}] source: {} failed", mv.source)),
            };
        }
        // A partition may lose a replica only every 300 s.
        match allowed::is_time(mp, self.cluster.wall_secs) {
            Ok(()) => {
                Step::Migrate { partition: id, from: mv.source.clone(), to: mv.destination.clone() }
            }
            Err(_) => Step::Wait,
        }
    }

    /// The next replica to ask: not the last one asked, and rather one that does not move as well.
    fn next_leader(
        &self,
        entry: &PartitionBalance,
        mv: &ReplicaBalance,
        mp: &MetaPartition,
        last: Option<&str>,
    ) -> Option<String> {
        let fit =
            |host: &&String| **host != mv.source && life(&self.cluster, mp, host) == Life::Live;
        let mut hosts: Vec<&String> = mp.hosts.iter().filter(fit).collect();
        hosts.sort_by_key(|host| {
            (last == Some(host.as_str()), entry.moves.iter().any(|other| other.source == **host))
        });
        hosts.first().map(|host| (*host).clone())
    }

    /// The source has lost its replica: waits until the new one is healthy.
    fn moved(&mut self, i: usize, j: usize, mp: &MetaPartition) -> Step {
        let plan = self.plan;
        let (entry, mv) = (&plan.plan[i], &plan.plan[i].moves[j]);
        if !mp.has_host(&mv.destination) {
            let why = format!("the replica was moved to a node other than {}", mv.destination);
            return record(arrived(plan, i, j, &why));
        }
        if self.memory.in_order {
            return record(arrived(plan, i, j, ""));
        }
        if self.lasted() > MOVED_TIMEOUT {
            return record(failed(plan, i, j, timed_out(entry, mv)));
        }
        match mp.is_recover || self.leader(mp).is_none() {
            true => Step::Wait,
            false => Step::IsInOrder {
                partition: entry.id,
                on: mv.destination.clone(),
                replicas: mp.hosts.len(),
            },
        }
    }
}

fn record(plan: BalancePlan) -> Step {
    Step::Record(Box::new(plan))
}

fn timed_out(entry: &PartitionBalance, mv: &ReplicaBalance) -> String {
    format!("Waiting for meta partition({}) destination({}) timeout", entry.id, mv.destination)
}

fn with_move(
    plan: &BalancePlan,
    i: usize,
    j: usize,
    change: impl FnOnce(&mut ReplicaBalance),
) -> BalancePlan {
    let mut plan = plan.clone();
    change(&mut plan.plan[i].moves[j]);
    plan
}

fn arrived(plan: &BalancePlan, i: usize, j: usize, msg: &str) -> BalancePlan {
    let mut plan =
        with_move(plan, i, j, |mv| (mv.status, mv.msg) = (status::DONE.into(), msg.into()));
    plan.done_count = plan.count_done();
    plan
}

fn passed_by(plan: &BalancePlan, i: usize, why: String, tell: bool) -> BalancePlan {
    let mut plan = plan.clone();
    if tell {
        plan.msg.clone_from(&why);
    }
    plan.plan[i].msg = why;
    plan
}

fn replanned(plan: &BalancePlan, i: usize, moves: Vec<ReplicaBalance>) -> BalancePlan {
    let mut plan = plan.clone();
    plan.plan[i].moves = moves.into();
    plan
}

fn failed_entry(plan: &BalancePlan, i: usize, why: &ApiError) -> BalancePlan {
    let mut plan = passed_by(plan, i, why.to_string(), true);
    plan.status = status::ERROR.into();
    plan
}

/// The plan, ended by a failed move.
pub fn failed(plan: &BalancePlan, i: usize, j: usize, why: String) -> BalancePlan {
    let mut plan =
        with_move(plan, i, j, |mv| (mv.status, mv.msg) = (status::ERROR.into(), why.clone()));
    (plan.status, plan.msg) = (status::ERROR.into(), why);
    plan
}

/// The plan, ended because the move of a replica off `from` could not begin.
pub fn could_not_begin(
    plan: &BalancePlan,
    partition: PartitionId,
    from: &str,
    why: &ApiError,
) -> Option<BalancePlan> {
    let i = plan.plan.iter().position(|entry| entry.id == partition)?;
    let begun = |mv: &ReplicaBalance| mv.source == from && mv.status == status::RUNNING;
    let j = plan.plan[i].moves.iter().position(begun)?;
    Some(failed(plan, i, j, why.to_string()))
}

/// The plan, started or resumed. Partitions that were skipped are tried again, and a drain also retries its failed moves.
pub fn run(plan: &BalancePlan) -> BalancePlan {
    let mut plan = BalancePlan { status: status::RUNNING.into(), ..plan.clone() };
    if plan.kind == kind::OFFLINE {
        let moves = plan.plan.iter_mut().flat_map(|entry| entry.moves.iter_mut());
        moves
            .filter(|mv| mv.status == status::ERROR)
            .for_each(|mv| mv.status = status::INIT.into());
        plan.msg.clear();
    }
    for entry in
        plan.plan.iter_mut().filter(|entry| entry.moves.iter().all(|mv| mv.status == status::INIT))
    {
        entry.msg = String::new();
    }
    plan
}

/// The plan, stopped. A move under way still finishes, and a later run continues after it.
pub fn stop(plan: &BalancePlan) -> BalancePlan {
    BalancePlan {
        status: status::STOP.into(),
        msg: "migrate plan is stopped".into(),
        ..plan.clone()
    }
}
