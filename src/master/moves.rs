//! Carries out moves of replicas: the executor of `plan::moves`.
//!
//! While this master leads, one loop looks at every move and every leftover after each event (a
//! commit, a heartbeat, a response) and takes the step that the plan says. The records have the
//! phase of each: a new leader goes on from there, and may repeat a request to a node.
//!
//! * `ask.rs`: requests to nodes. `changes.rs`: changes of the records.
//! * `adopt.rs`: decommissions that a v3.5.3 master began.
//! * `begin.rs`: starting decommissions. `preview.rs`: what they would do.
//! * `decommission.rs`, `disks.rs`, `nodes.rs`: decommissioning replicas, disks and nodes.
//! * `replicas.rs`: adding, restoring and deleting a replica on request.
//! * `prime.rs`, `copy.rs`, `verify.rs`, with `target.rs` and `extents.rs`: filling a new data replica.
//! * `repairing.rs`: letting a partition take appends again.
//! * `replica_meta.rs`: records and raft groups that name different hosts.
//! * `meta.rs`, `ask_meta.rs`, `verify_meta.rs`, `meta_nodes.rs`: the same for meta partitions and meta nodes.

pub mod abandon;
pub mod adopt;
pub mod ask;
pub mod ask_meta;
pub mod begin;
pub mod changes;
pub mod decommission;
pub mod disks;
pub mod extents;
pub mod meta;
pub mod meta_nodes;
pub mod nodes;
pub mod preview;
pub mod repairing;
pub mod replica_meta;
pub mod replicas;

mod copy;
mod prime;
mod target;
mod verify;
mod verify_meta;

use crate::master::cleanup::still_leads;
use crate::master::moves::adopt::adopt_decommissions;
use crate::master::moves::ask::{ask_leftover, ask_nodes, expel_leftover};
use crate::master::moves::begin::begin_moves;
use crate::master::moves::changes::{change_move, end_leftover};
pub use disks::DiskDecommission;
pub use meta::MetaMove;
pub use meta_nodes::MetaNodeDecommission;
pub use nodes::NodeDecommission;
pub use replicas::Deletion;

use super::live::Live;
use super::Master;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::model::{Leftover, Move, PartitionKey, PartitionKind, Phase};
use crate::plan::cluster::Moment;
use crate::plan::moves::leftover::{self, Known};
use crate::plan::moves::{
    allowed, meta as meta_moves, AfterAnswer, Ask, Memory, MoveView, Next, Wait,
};
use crate::state::State;
use crate::wire::reply::ApiError;
use futures::stream::{FuturesUnordered, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{watch, Notify};

type LeftoverKey = (PartitionKind, PartitionId, String);

/// Wakes the executor, and tells waiting requests that a move has changed.
pub struct Moves {
    wake: Notify,
    /// Counts the changes of moves.
    changed: watch::Sender<u64>,
}

impl Default for Moves {
    fn default() -> Self {
        Self { wake: Notify::new(), changed: watch::Sender::new(0) }
    }
}

impl Moves {
    /// Wakes the executor after an event that a move may wait for.
    pub fn wake(&self) {
        self.wake.notify_one();
    }

    fn tell(&self) {
        self.changed.send_modify(|count| *count += 1);
        self.wake();
    }
}

/// What a leader knows of moves besides their records.
#[derive(Default)]
pub struct MoveTracker {
    moves: BTreeMap<PartitionKey, MoveProgress>,
    leftovers: BTreeMap<LeftoverKey, Known>,
    /// No waiting decommission found room: try again at this time, or when a move has changed.
    full_until: Option<Duration>,
    /// Meta nodes that are being emptied by a request.
    emptied_by_request: BTreeSet<String>,
    /// Unanswered requests to clear a repairing flag, and until when each may still be executed.
    reopenings: Vec<(PartitionKey, Duration)>,
}

/// A move as this leader carries it out.
#[derive(Default)]
struct MoveProgress {
    /// Number of the move. The memory of an earlier move is dropped.
    number: u64,
    /// Phase and failures of the move when `memory` began. Every attempt begins with an empty one.
    attempt: (Phase, u32),
    memory: Memory,
    wait: Option<Wait>,
}

impl MoveTracker {
    /// Work on the moves begins, maybe not for the first time in this term: what was asked before the
    /// panic of a task may still be done.
    pub(crate) fn begin(&mut self, state: &State, term: Term, now: Duration) {
        for mv in state.moves.values().filter(|mv| mv.term == term && mv.phase != Phase::Waiting) {
            self.progress(mv).memory.doubt();
        }
        for (key, _) in state.leftovers.iter().filter(|(_, left)| left.term == term) {
            self.known(key, now).lost = Some(now);
        }
    }

    fn progress(&mut self, mv: &Move) -> &mut MoveProgress {
        let progress = self.moves.entry((mv.kind, mv.partition)).or_default();
        if progress.number != mv.number {
            *progress = MoveProgress { number: mv.number, ..MoveProgress::default() };
        }
        let attempt = (mv.phase, mv.failures);
        if progress.attempt != attempt {
            let fault = progress.memory.fault.take();
            (progress.attempt, progress.memory) = (attempt, Memory { fault, ..Memory::default() });
        }
        let reopenings = self.reopenings.iter().filter(|(key, _)| *key == (mv.kind, mv.partition));
        progress.memory.may_reopen_until = reopenings.map(|(_, until)| *until).max();
        progress
    }

    /// A long step has got further.
    fn progressed(&mut self, mv: &Move, how_far: String) {
        let progress = self.progress(mv);
        progress.memory.failing_since = None;
        progress.wait = Some(Wait { why: how_far, until: None });
    }

    /// What this leader knows of a leftover, from now on if it is new.
    fn known(&mut self, key: &LeftoverKey, now: Duration) -> &mut Known {
        self.leftovers.entry(key.clone()).or_insert(Known::new(now))
    }

    /// A node reported a replica. After a confirmed deletion, a late request has created it again.
    pub(crate) fn reported(&mut self, (kind, id): PartitionKey, addr: &str) {
        let here = self
            .leftovers
            .range_mut((kind, id, String::new())..)
            .take_while(|(key, _)| (key.0, key.1) == (kind, id));
        for (_, known) in here.filter(|(key, _)| key.2 == addr) {
            known.confirmed = None;
        }
    }

    /// What the move waits for, as far as this leader knows.
    pub fn waits_for(&self, mv: &Move) -> Option<&Wait> {
        self.moves
            .get(&(mv.kind, mv.partition))
            .filter(|progress| progress.number == mv.number)?
            .wait
            .as_ref()
    }

    /// Why the last request of the move failed.
    fn fault(&self, mv: &Move) -> Option<ApiError> {
        self.moves
            .get(&(mv.kind, mv.partition))
            .filter(|progress| progress.number == mv.number)?
            .memory
            .fault
            .clone()
    }
}

/// One job of the executor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Job {
    /// All decommissions that may start: they share limits.
    Begin,
    Move(PartitionKey),
    Leftover(LeftoverKey),
}

/// The executor: runs as long as this master leads in `term`.
pub(crate) async fn carry_out_moves(master: Arc<Master>, term: Term) {
    adopt_decommissions(&master, term).await;
    let mut busy: BTreeSet<Job> = BTreeSet::new();
    let mut running = FuturesUnordered::new();
    loop {
        // Nothing can be committed, and another master may lead.
        if master.standstill().is_some() || master.is_restored() {
            master.env.sleep(limits::MOVES_REST).await;
            continue;
        }
        let (due, look_at) = due_jobs(&master, term, &busy);
        // A replica is filled for hours, within the limits of moves. Short steps do not wait for that.
        let state = master.state();
        let is_short = |job: &Job| !matches!(job, Job::Move(key) if state.moves.get(key).is_some_and(|mv| mv.phase.fills()));
        let mut short = busy.iter().filter(|job| is_short(job)).count();
        for job in due {
            if is_short(&job) && short >= limits::moves_at_a_time() {
                continue;
            }
            short += usize::from(is_short(&job));
            busy.insert(job.clone());
            running.push(work(&master, job, term));
        }
        drop(state);
        let sleep = master.env.clock.sleep_until(look_at);
        tokio::select! {
            biased;
            Some(job) = running.next(), if !running.is_empty() => {
                busy.remove(&job);
            }
            () = master.moves.wake.notified() => {}
            () = sleep => {}
        }
    }
}

/// What can be done now, and when to look again if nothing happens.
fn due_jobs(master: &Master, term: Term, busy: &BTreeSet<Job>) -> (Vec<Job>, crate::env::Mono) {
    let moment = master.moment();
    let state = &moment.state;
    let mut live = master.live();
    let live = &mut *live;
    let mut look_at = moment.now + limits::MOVES_LOOK_INTERVAL;
    let mut due = Vec::new();
    let mut may_begin = false;
    live.moves.moves.retain(|key, _| state.moves.contains_key(key));
    live.moves.leftovers.retain(|key, _| state.leftovers.contains_key(key));
    live.moves.reopenings.retain(|(_, until)| moment.now < *until);
    for (key, mv) in &state.moves {
        let job = Job::Move(*key);
        if busy.contains(&job) {
            continue;
        }
        let progress = live.moves.progress(mv);
        progress.memory.since.get_or_insert(moment.now);
        let view =
            MoveView { cluster: moment.view(&live.reports), mv, memory: &progress.memory, term };
        match view.next() {
            Next::Begin => may_begin = true,
            Next::Wait(wait) => {
                look_at = wait.until.map_or(look_at, |until| until.min(look_at));
                progress.wait = Some(wait);
            }
            _ => due.push(job),
        }
    }
    if may_begin && !busy.contains(&Job::Begin) {
        match live.moves.full_until.filter(|until| *until > moment.now) {
            Some(until) => look_at = until.min(look_at),
            None => due.push(Job::Begin),
        }
    }
    for (key, left) in &state.leftovers {
        let job = Job::Leftover(key.clone());
        if busy.contains(&job) {
            continue;
        }
        let known = *live.moves.known(key, moment.now);
        match leftover::next(
            left,
            &known,
            &leftover_now(master, &moment, live, left, known.since, term),
        ) {
            leftover::Step::Wait(wait) => {
                look_at = wait.until.map_or(look_at, |until| until.min(look_at))
            }
            _ => due.push(job),
        }
    }
    (due, crate::env::Mono(look_at))
}

async fn work(master: &Master, job: Job, term: Term) -> Job {
    match &job {
        Job::Begin => begin_moves(master, term).await,
        Job::Move(key) => work_on_move(master, *key, term).await,
        Job::Leftover(key) => work_on_leftover(master, key, term).await,
    }
    job
}

/// Takes steps of a move until it has to wait.
async fn work_on_move(master: &Master, key: PartitionKey, term: Term) {
    while master.ready_term() == Some(term) {
        let Some((mv, next)) = next_step(master, key, term) else { return };
        master.live().moves.progress(&mv).wait = match &next {
            Next::Wait(wait) => Some(wait.clone()),
            _ => None,
        };
        let went_on = match next {
            Next::Wait(_) | Next::Begin => return,
            Next::Change(change) => change_move(master, &mv, change, term).await,
            Next::Ask(ask) => ask_and_change(master, &mv, ask, term).await,
        };
        master.moves.tell();
        if !went_on {
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
}

fn next_step(master: &Master, key: PartitionKey, term: Term) -> Option<(Arc<Move>, Next)> {
    let moment = master.moment();
    let mv = moment.state.moves.get(&key)?.clone();
    let mut live = master.live();
    let live = &mut *live;
    let memory = &mut live.moves.progress(&mv).memory;
    memory.since.get_or_insert(moment.now);
    let next = MoveView { cluster: moment.view(&live.reports), mv: &mv, memory, term }.next();
    Some((mv, next))
}

/// Returns when this request is no longer the move's next step.
async fn overtaken(master: &Master, mv: &Move, ask: &Ask, term: Term) {
    loop {
        master.env.sleep(limits::MOVES_LOOK_INTERVAL).await;
        match next_step(master, (mv.kind, mv.partition), term) {
            Some((now, Next::Ask(next))) if *now == *mv && next == *ask => {}
            _ => return,
        }
    }
}

/// Sends the request of a step and records its outcome. False: try again after a pause.
async fn ask_and_change(master: &Master, mv: &Move, ask: Ask, term: Term) -> bool {
    if !still_leads(master, term).await {
        return false;
    }
    let answer = tokio::select! {
        biased;
        answer = ask_nodes(master, mv, &ask) => answer,
        () = overtaken(master, mv, &ask, term), if ask.is_long() => return true,
    };
    let outcome = {
        let moment = master.moment();
        let mut live = master.live();
        let live = &mut *live;
        let progress = live.moves.progress(mv);
        progress.memory.asked_at = Some(moment.now);
        progress.memory.asked += 1;
        let view =
            MoveView { cluster: moment.view(&live.reports), mv, memory: &progress.memory, term };
        let outcome = view.after_answer(&ask, answer);
        progress.memory.note(&outcome, moment.now);
        outcome
    };
    match outcome {
        AfterAnswer::Change(change) => {
            let recorded = change_move(master, mv, change, term).await;
            if !recorded {
                // The node may have done it, but the records do not say so.
                master.live().moves.progress(mv).memory.doubt();
            }
            recorded
        }
        // The plan says when it is asked again.
        AfterAnswer::Again(why) | AfterAnswer::InDoubt(why) => {
            tracing::info!(partition = mv.partition.0, phase = ?mv.phase, %why, "move step not complete yet: will retry");
            true
        }
    }
}

fn leftover_now(
    master: &Master,
    moment: &Moment,
    live: &Live,
    left: &Leftover,
    since: Duration,
    term: Term,
) -> leftover::Now {
    let (state, cluster) = (&moment.state, moment.view(&live.reports));
    // A deleted or discarded partition has no raft group.
    let none = (false, Some(false), false);
    let (is_host, is_member, can_expel) = match left.kind {
        PartitionKind::Data => state.data_partitions.get(&left.partition).map_or(none, |dp| {
            let is_member = match dp.is_discard {
                true => Some(false),
                false => allowed::is_member(&cluster, dp, &left.addr, since),
            };
            let can_expel = allowed::expelled_by(&cluster, dp, &left.addr).is_some();
            (dp.has_host(&left.addr), is_member, can_expel)
        }),
        PartitionKind::Meta => state.meta_partitions.get(&left.partition).map_or(none, |mp| {
            // Only the leader reports members, and only it can remove one.
            let is_member = meta_moves::allowed::is_member(&cluster, mp, &left.addr, since);
            (mp.has_host(&left.addr), is_member, is_member == Some(true))
        }),
    };
    let mv = state.moves.get(&(left.kind, left.partition));
    leftover::Now {
        term,
        now: moment.now,
        registered: state.peer(left.kind, &left.addr).is_some(),
        down: live.is_inactive(left.kind, &left.addr, master.env.now()),
        is_host,
        in_move: leftover::in_move(mv.map(|mv| &**mv), &left.addr),
        is_member,
        can_expel,
    }
}

async fn work_on_leftover(master: &Master, key: &LeftoverKey, term: Term) {
    while master.ready_term() == Some(term) {
        let moment = master.moment();
        let Some(left) = moment.state.leftovers.get(key) else { return };
        let step = {
            let mut live = master.live();
            let known = *live.moves.known(key, moment.now);
            leftover::next(
                left,
                &known,
                &leftover_now(master, &moment, &live, left, known.since, term),
            )
        };
        let went_on = match step {
            leftover::Step::Wait(_) => return,
            leftover::Step::End => end_leftover(master, left).await,
            leftover::Step::Ask => {
                still_leads(master, term).await && ask_leftover(master, key, left).await
            }
            leftover::Step::Expel => {
                still_leads(master, term).await && expel_leftover(master, key, left).await
            }
        };
        master.moves.tell();
        if !went_on {
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
}
