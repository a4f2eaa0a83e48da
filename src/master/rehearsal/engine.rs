//! The master's side of a rehearsal: one autopilot round, and then all moves, in each step.

use super::impact::Impact;
use super::snapshot::Snapshot;
use super::traffic::{self, Job, Speeds};
use super::world::{Link, World};
use crate::env::Mono;
use crate::ids::{Index, Term};
use crate::master::live::Live;
use crate::master::moves::changes::{make_unless_overtaken, peers};
use crate::master::moves::decisions::Decisions;
use crate::master::moves::requests::Requests;
use crate::model::{Actor, Autopilot, Duty, DutyMode, Move, PartitionKey, PartitionKind, Phase};
use crate::plan::autopilot::{Decision, Pilot, ROUND_INTERVAL, Senses};
use crate::plan::cluster::Moment;
use crate::plan::cluster::records::record_of;
use crate::plan::cluster::settings::Rules;
use crate::plan::moves::{Action, AfterAnswer, MoveChange};
use crate::state::{State, Txn};
use oorandom::Rand64;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// At the beginning the master has led for so long.
const LED_FOR: Duration = Duration::from_hours(1);
/// While nothing happens, a step takes this part of the time since something did, up to the maximum.
const STRIDE: (u32, Duration) = (30, Duration::from_secs(600));
/// Budgets, windows and the fuse lift within this time.
const AT_REST_AFTER: Duration = Duration::from_secs(25 * 3_600);
/// By then every duty has seen the results of the last move.
const SETTLED_AFTER: Duration = Duration::from_hours(1);
/// Actions of one move in a step.
const ACTIONS_MAX: usize = 32;

pub struct Engine {
    pub state: Arc<State>,
    pub world: World,
    pub speeds: Speeds,
    pub pilot: Pilot,
    /// Since the beginning.
    pub now: Duration,
    /// Each copy that has begun, and all their bytes.
    pub copies: Vec<PartitionKey>,
    pub copied: u64,
    /// Bytes of new replicas that were compared.
    pub verified: u64,
    pub(super) live: Live,
    pub(super) jobs: BTreeMap<PartitionKey, Job>,
    pub(super) impact: Impact,
    pub(super) random: Rand64,
    /// When something last happened, and how long it is until the next job ends.
    pub(super) active_at: Duration,
    job_ends_in: Duration,
    rules: Rules,
    began_wall_secs: i64,
    term: Term,
}

impl Engine {
    pub fn new(Snapshot { state, rules, wall_secs, speeds, world }: Snapshot, seed: u64) -> Self {
        let (pilot, now, copies, copied, verified, jobs, impact, active_at, job_ends_in) =
            Default::default();
        let (live, term) = (Live::new(&state, Mono(Duration::ZERO)), state.last_term());
        let (state, random) = (Arc::new(state), Rand64::new(seed.into()));
        let mut it = Self {
            state,
            world,
            speeds,
            pilot,
            now,
            copies,
            copied,
            verified,
            live,
            jobs,
            impact,
            random,
            active_at,
            job_ends_in,
            rules,
            began_wall_secs: wall_secs,
            term,
        };
        // The scrubs that moves wait for count as done.
        it.commit(|it, txn| it.cluster.state.scrub.iter().for_each(|scrub| txn.remove(&**scrub)));
        // Nobody reads the advice, which costs most of a round. That of `heal` holds the other duties back.
        it.edit_autopilot(|it| {
            let advising = Duty::PLANNED
                .into_iter()
                .filter(|duty| *duty != Duty::Heal && it.settings.mode(*duty) == DutyMode::Advise);
            it.settings.set_mode(&Vec::from_iter(advising), DutyMode::Off);
        });
        it.report_all();
        it.inform_pilot();
        it
    }

    pub(super) fn inform_pilot(&mut self) {
        self.pilot = Pilot::informed(&self.moment().view(&self.live.reports));
    }

    /// Another master takes over.
    pub fn fail_over(&mut self) {
        self.pass(ROUND_INTERVAL);
        (self.term.0, self.pilot) = (self.term.0 + 1, Pilot::default());
        self.live = Live::new(&self.state, Mono(self.clock()));
        self.report_all();
    }

    pub fn snapshot(&self) -> Snapshot {
        Snapshot::of(&self.moment().view(&self.live.reports), self.speeds)
    }

    /// The master's monotonic time.
    pub(super) fn clock(&self) -> Duration {
        LED_FOR + self.now
    }

    pub(super) fn moment(&self) -> Moment {
        let wall_secs = self.began_wall_secs.saturating_add_unsigned(self.now.as_secs());
        Moment {
            state: self.state.clone(),
            rules: self.rules.clone(),
            now: self.clock(),
            wall_secs,
        }
    }

    /// How long the move had been in its phase at the beginning.
    pub(super) fn head_start(&self, mv: &Move) -> Duration {
        Duration::from_secs(self.began_wall_secs.saturating_sub(mv.since).max(0).unsigned_abs())
    }

    fn decide<T>(&mut self, decision: impl FnOnce(&mut Decisions<'_>) -> T) -> T {
        decision(&mut Decisions { moment: &self.moment(), live: &mut self.live, term: self.term })
    }

    pub fn commit<T>(&mut self, build: impl FnOnce(&Requests<'_>, &mut Txn) -> T) -> T {
        let moment = self.moment();
        let mut txn = Txn::new(&moment.state);
        let built = build(
            &Requests {
                cluster: moment.view(&self.live.reports),
                actor: &Actor::default(),
                term: self.term,
            },
            &mut txn,
        );
        let (command, index) = (txn.finish("", 0), Index(self.state.applied.0 + 1));
        drop(moment);
        let outcome = Arc::make_mut(&mut self.state).apply(index, &command).0;
        if crate::limits::ASSERTS {
            assert_eq!(outcome, crate::state::Outcome::Done);
        }
        built
    }

    pub fn edit_autopilot<T>(&mut self, edit: impl FnOnce(&mut Autopilot) -> T) -> T {
        let mut record = Autopilot::clone(&record_of(&self.state));
        let result = edit(&mut record);
        self.commit(|_, txn| txn.put(record));
        result
    }

    /// The masters or some partition have no quorum.
    pub(super) fn is_unavailable(&self) -> bool {
        self.impact.is_unavailable() || !self.world.has_master_quorum()
    }

    /// Nothing more happens without an event.
    pub(super) fn is_at_rest(&self) -> bool {
        if !self.world.has_master_quorum() {
            return self.now > self.active_at;
        }
        let record = record_of(&self.state);
        let is_held = self.pilot.status().duties.iter().any(|(duty, it)| {
            record.mode(*duty) == DutyMode::On && (it.brake.is_some() || it.has_work())
        });
        let is_done = !is_held && self.impact.short() == 0 && self.state.moves.is_empty();
        let rest = if is_done { SETTLED_AFTER } else { AT_REST_AFTER };
        let patience = rest + Duration::from_secs(record.settings.wait_secs);
        self.jobs.is_empty() && record.hold.is_none() && self.now > self.active_at + patience
    }

    /// One step of at most this time. Returns what the autopilot has started.
    pub(super) fn step(&mut self, at_most: Duration) -> Decision {
        let idle = if self.pilot.is_behind() { Duration::ZERO } else { self.now - self.active_at };
        let stride = (idle / STRIDE.0).min(STRIDE.1).min(self.job_ends_in).max(ROUND_INTERVAL);
        self.pass(Duration::from_secs(stride.as_secs()).min(at_most));
        if !self.world.has_master_quorum() {
            return Decision::default();
        }
        let decision = self.round();
        let started = self.start(decision);
        self.advance_drains();
        self.advance_moves();
        started
    }

    /// Time passes for the nodes.
    pub fn pass(&mut self, time: Duration) {
        self.now += time;
        self.job_ends_in = traffic::pass(&mut self.jobs, &self.speeds, time);
        self.send_heartbeats();
    }

    pub fn round(&mut self) -> Decision {
        let moment = self.moment();
        let cluster = moment.view(&self.live.reports);
        let connects =
            |addr: &String| self.world.nodes.get(addr).is_some_and(|it| it.link != Link::Down);
        let probed =
            self.pilot.to_probe(&cluster).iter().map(|it| (it.clone(), connects(it))).collect();
        let is_restart_planned =
            record_of(&self.state).healing.is_restart_planned(moment.wall_secs);
        self.pilot.round(&cluster, &Senses { probed, is_restart_planned })
    }

    /// Returns the decision without the moves that were refused.
    pub fn start(&mut self, mut decision: Decision) -> Decision {
        if decision.record.is_some() {
            let refusals = self.commit(|it, txn| it.autopilot(txn, it.cluster.state, &decision));
            if refusals != Ok(Vec::new()) {
                decision
                    .moves
                    .retain(|it| self.state.moves.get(&it.key).is_some_and(|mv| mv.duty.is_some()));
            }
        }
        decision.transfers.iter().for_each(|it| self.lead(it.key, &it.to));
        if decision.moves.len() + decision.transfers.len() > 0 {
            self.active_at = self.now;
        }
        decision
    }

    pub fn advance_moves(&mut self) {
        if self.state.moves.values().any(|it| it.phase == Phase::Waiting) {
            for (mv, change) in self.decide(|it| it.beginnings()) {
                self.make(&mv, &change);
            }
        }
        for key in self.state.moves.clone().keys() {
            for _ in 0..ACTIONS_MAX {
                if self.is_working(*key) || !self.advance(*key) {
                    break;
                }
            }
        }
        if !self.state.nodes_with_leftovers().any(|(_, addr)| self.world.is_up(addr)) {
            return;
        }
        for left in self.state.leftovers.clone().values() {
            if self.world.is_up(&left.addr) {
                self.delete((left.kind, left.partition), &left.addr);
                self.commit(|_, txn| txn.remove(&**left));
            }
        }
    }

    /// False: the move waits.
    fn advance(&mut self, key: PartitionKey) -> bool {
        let job = self.jobs.remove(&key);
        let (mv, change) = match self.decide(|it| it.take_action(key)) {
            Some((mv, Action::Change(change))) => (mv, change),
            Some((mv, Action::Ask(ask))) => {
                let Some(answer) = self.answer(&mv, &ask, job) else { return true };
                let AfterAnswer::Change(change) = self.decide(|it| it.answered(&mv, &ask, answer))
                else {
                    return true;
                };
                (mv, change)
            }
            _ => {
                self.jobs.extend(job.filter(|it| self.can_run(key, it)).map(|it| (key, it)));
                return false;
            }
        };
        self.make(&mv, &change);
        true
    }

    fn make(&mut self, mv: &Move, change: &MoveChange) {
        let (stamp, before) = (self.decide(|it| it.stamp(mv, change)), peers(&self.state, mv));
        let made =
            self.commit(|it, txn| make_unless_overtaken(it.cluster.state, txn, change, mv, &stamp));
        let Ok(effect) = made else { return };
        self.decide(|it| it.changed(mv, change, &effect, &before));
        // The scrubber drops the findings of a replica that was replaced.
        let damage =
            self.state.damage.get(&mv.partition).filter(|it| it.condemns(&mv.from)).cloned();
        if let (Some(damage), MoveChange::Left, PartitionKind::Data) = (damage, change, mv.kind) {
            self.commit(|_, txn| txn.remove(&*damage));
        }
        self.report((mv.kind, mv.partition));
    }
}
