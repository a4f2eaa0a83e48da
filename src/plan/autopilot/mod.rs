//! The autopilot: decides which replicas and raft leaders move, without an operator.
//!
//! [`Pilot::round`] turns the cluster into a [`Decision`]. Its moves are ordinary verified moves with a
//! named target.
//!
//! * `outages.rs`: when an unreachable node is lost. `brakes.rs`: when a duty starts nothing.
//! * `layout.rs`, `part.rs`: nodes, disks and partitions as they will be after the moves in flight.
//! * `backlog.rs`: the partitions that need a move. `history.rs`: what recent moves rule out.
//! * `planner.rs`: budgets. `correct.rs` works off the backlog, `level.rs` evens out bytes, `leaders.rs` leaders.
//! * `drains.rs`: the same targets and budgets for the replicas that drains move.
//! * `status.rs`, `reasons.rs`, `preview.rs`, `what_if_lost.rs`: what operators are shown.
//!
//! Invariant: none of these moves forces a raft group unless an operator has set `heals_pairs`, and no node is removed. A round examines a bounded number of
//! partitions.

mod backlog;
mod brakes;
pub mod capacity;
mod correct;
pub mod forecast;
mod history;
mod layout;
mod leaders;
mod level;
mod outages;
mod part;
mod planner;
mod preview;
mod reasons;
mod search;
mod status;
mod targets;
#[cfg(test)]
mod tests;
mod what_if_lost;

pub use outages::meets_fuse;
pub use planner::repair_room;
pub use preview::{Preview, WhatIf};
pub use status::{Progress, Proposal, Spread, Status};
pub use targets::{Refusal, Targets};
pub(crate) use what_if_lost::stranded;

use crate::cluster::Cluster;
use crate::cluster::records::record_of;
use crate::integrity::last_sizes;
use crate::model::{Autopilot, Cause, Duty, DutyMode, PartitionKey};
use crate::mutants::mutant;
use crate::state::State;
use crate::waits::Obstacle;
use backlog::Backlog;
use brakes::Conditions;
use cfs_master_base::marks::Branch;
use history::History;
use layout::Layout;
use leaders::Leaders;
use planner::Planner;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The interval of rounds.
pub const ROUND_INTERVAL: Duration = Duration::from_secs(5);
/// While the records do not change, reports are looked at this often.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// Partitions that each part of a round examines at most.
const LOOKS_MAX: usize = 1_500;
const HOUR_SECS: u64 = 3_600;
const DAY_SECS: u64 = 24 * HOUR_SECS;
/// The duties that move replicas, most urgent first.
const MOVING: [Duty; 5] = [Duty::Heal, Duty::Replicas, Duty::Space, Duty::Placement, Duty::Balance];

/// What a leader knows besides records and reports.
#[derive(Default)]
pub struct Senses {
    /// For the nodes of [`Pilot::to_probe`]: whether some master can connect to it.
    pub probed: BTreeMap<String, bool>,
    /// A node has been prepared for a restart.
    pub is_restart_planned: bool,
}

/// The outcome of a round. Record and moves are committed together, or not at all.
#[derive(Default)]
pub struct Decision {
    pub record: Option<Autopilot>,
    pub moves: Vec<Proposal>,
    /// Raft leaders to transfer.
    pub transfers: Vec<Proposal>,
}

/// The memory of one term as leader.
#[derive(Default)]
pub struct Pilot {
    /// The record's clock at the first round, and the time of that round.
    origin: Option<(u64, Duration)>,
    /// The records of the last planning, and when the next is due even if they stay the same.
    planned: Option<(State, Duration)>,
    /// When repairs were last due or possible.
    troubled_at: Option<Duration>,
    probe_at: Duration,
    /// Rounds that have used up their looks.
    turn: usize,
    backlog: Backlog,
    history: History,
    leaders: Leaders,
    status: Arc<Status>,
}

impl Pilot {
    /// One that has examined every partition, like that of a leader that is not new.
    pub fn informed(cluster: &Cluster<'_>) -> Self {
        let (mut it, record) = (Self::default(), Autopilot::clone(&record_of(cluster.state)));
        it.history.follow(cluster, None);
        let layout = Layout::of(*cluster, &record, &it.history);
        it.backlog.follow(&layout, None);
        it.backlog.rescan();
        it.backlog.refresh(&layout, usize::MAX);
        let spread = Planner::new(layout, record, &it.history, 0).spread();
        it.status = Arc::new(Status { spread, ..Status::default() });
        Self { planned: Some((cluster.state.clone(), cluster.now)), ..it }
    }

    /// The last round has left partitions to examine.
    pub fn is_behind(&self) -> bool {
        self.backlog.is_behind()
    }

    /// As of the last planning.
    pub fn status(&self) -> Arc<Status> {
        self.status.clone()
    }

    /// Why the partition is in the backlog, and what it waits for.
    pub fn need_of(&self, key: PartitionKey) -> Option<(Cause, Option<Obstacle>)> {
        self.backlog.get(key).map(|it| (it.cause, it.obstacle))
    }

    /// The unreachable nodes that the masters should try to connect to before the next round.
    pub fn to_probe(&mut self, cluster: &Cluster<'_>) -> Vec<String> {
        if cluster.now < self.probe_at {
            return Vec::new();
        }
        let due = outages::to_probe(cluster, &record_of(cluster.state), self.clock(cluster));
        if !due.is_empty() {
            self.probe_at = cluster.now + IDLE_INTERVAL;
        }
        due
    }

    fn clock(&mut self, cluster: &Cluster<'_>) -> u64 {
        let stored = cluster.state.autopilot.as_ref().map_or(0, |it| it.clock);
        let (clock, at) = *self.origin.get_or_insert((stored, cluster.now));
        stored.max(clock + cluster.now.saturating_sub(at).as_secs())
    }

    pub fn round(&mut self, cluster: &Cluster<'_>, senses: &Senses) -> Decision {
        let (state, stored) = (cluster.state, record_of(cluster.state));
        let mut record = Autopilot { clock: self.clock(cluster), ..Autopilot::clone(&stored) };
        record.hold.take_if(|hold| hold.until <= cluster.wall_secs);
        record.given_up.retain(|_, at| record.clock < *at + DAY_SECS);
        record.spent.retain(|(at, _)| record.clock < at + DAY_SECS);
        outages::follow(cluster, &mut record, &senses.probed);
        last_sizes::follow(cluster, &mut record);
        let is_same =
            |record: &Autopilot| Autopilot { clock: stored.clock, ..record.clone() } == *stored;
        let is_idle = self.planned.as_ref().is_some_and(|(then, until)| {
            cluster.now < *until
                && then.autopilot == state.autopilot
                && then.past_moves.ptr_eq(&state.past_moves)
                && then.quiets.ptr_eq(&state.quiets)
        });
        let mut decision = Decision::default();
        if !is_idle || !is_same(&record) {
            record = self.plan(cluster, senses, record, &mut decision);
        }
        Arc::make_mut(&mut self.status).clock = record.clock;
        if !decision.moves.is_empty() {
            Branch::MovesProposed.reach();
        }
        let is_due =
            clock_interval(&record).is_some_and(|secs| record.clock >= stored.clock + secs);
        let has_news = is_due || !is_same(&record) || !decision.moves.is_empty();
        decision.record = has_news.then_some(record);
        decision
    }

    /// Plans all duties. Returns the record with what the decision spends.
    fn plan(
        &mut self,
        cluster: &Cluster<'_>,
        senses: &Senses,
        record: Autopilot,
        decision: &mut Decision,
    ) -> Autopilot {
        let before = self.planned.take().map(|(state, _)| state);
        self.history.follow(cluster, before.as_ref());
        let layout = Layout::of(*cluster, &record, &self.history);
        let has_changed = self.backlog.follow(&layout, before.as_ref());
        self.backlog.refresh(&layout, LOOKS_MAX);
        let mut planner = Planner::new(layout, record, &self.history, self.turn);
        let mut conditions = Conditions::of(cluster, &planner.record, senses);
        let mut status = Status { spread: planner.spread(), ..Status::default() };
        let mut has_more = self.backlog.is_behind() || brakes::is_new_leader(cluster);
        for duty in MOVING {
            let mode = planner.record.mode(duty);
            let mut progress =
                Progress { brake: conditions.brake(duty, &planner), ..Progress::default() };
            let mut is_exhausted = false;
            let bytes_left = planner.bytes_left(duty);
            if mode != DutyMode::Off && progress.brake.is_none() {
                // Advice takes no budget from the duties that are on.
                let mut trial = (mode == DutyMode::Advise).then(|| planner.clone());
                let planner = trial.as_mut().unwrap_or(&mut planner);
                progress.next = planner.work(duty, &mut self.backlog);
                progress.brake = planner.brake.take();
                is_exhausted = planner.looks == 0;
            }
            self.backlog.count(duty, &mut progress);
            planner.estimate(duty, bytes_left, &mut progress);
            let is_active = progress.running > 0 || !progress.next.is_empty();
            if mode == DutyMode::On || mutant!("advice is carried out") {
                let backlog = progress.next.iter().filter_map(|it| self.backlog.get(it.key));
                let begun = backlog.filter(|it| it.cause.duty() == duty).count();
                progress.waiting = progress.waiting.saturating_sub(begun);
                progress.running += progress.next.len();
                decision.moves.append(&mut progress.next);
                self.turn += usize::from(is_exhausted);
            }
            if duty == Duty::Heal {
                let is_inherited = self.troubled_at.is_none() && planner.record.healing.is_healing;
                if is_active
                    || is_inherited
                    || planner.record.outages.values().any(|it| !it.is_lost)
                {
                    self.troubled_at = Some(cluster.now);
                }
                let rest = Duration::from_secs(planner.record.settings.wait_secs);
                conditions.is_healing = self.troubled_at.is_some_and(|at| cluster.now < at + rest);
                planner.record.healing.is_healing = conditions.is_healing;
            }
            let is_waiting = progress.waiting > progress.stuck();
            if !is_active
                && !is_waiting
                && !has_more
                && progress.brake.is_none()
                && planner.is_settled(duty)
            {
                planner.record.passes.remove(&duty);
            }
            status.duties.insert(duty, progress);
        }
        let brake = conditions.brake(Duty::Leaders, &planner);
        let Planner { layout, mut record, .. } = planner;
        let mut progress = self.leaders.work(&layout, &mut record, brake, has_changed);
        if record.allows(Duty::Leaders) {
            decision.transfers = std::mem::take(&mut progress.next);
            decision.transfers.retain(|it| decision.moves.iter().all(|mv| mv.key != it.key));
        }
        has_more |= self.leaders.is_busy(&record);
        status.duties.insert(Duty::Leaders, progress);
        decision.moves.iter().for_each(|it| self.history.requested(it.key));
        self.status = Arc::new(status);
        let pause = if has_more { Duration::ZERO } else { IDLE_INTERVAL };
        self.planned = Some((cluster.state.clone(), cluster.now + pause));
        record
    }
}

/// How often the clock is stored while something depends on it. A change of leader loses up to this time.
fn clock_interval(record: &Autopilot) -> Option<u64> {
    let is_waiting = record.outages.values().any(|it| !it.is_lost && it.brake.is_none());
    let is_timed =
        !record.outages.is_empty() || !record.given_up.is_empty() || !record.spent.is_empty();
    is_timed.then_some(if is_waiting { 15 } else { 120 })
}
