//! Carries out moves of replicas: the executor of `plan::moves`.
//!
//! While this master leads, one loop looks at every move and every leftover after each event (a
//! commit, a heartbeat, a response) and takes the step that the plan says. The records have the
//! phase of each: a new leader goes on from there, and may repeat a request to a node.
//!
//! * `decisions.rs`, `requests.rs`, `autopilot.rs`, `tracker.rs`: everything that needs no I/O. The
//!   simulation of moves runs these.
//! * `ask.rs`, `members.rs`: requests to nodes. `changes.rs`: changes of the records.
//! * `import.rs`: decommissions that a v3.5.3 master began.
//! * `begin.rs`: starting decommissions. `preview.rs`: what they would do.
//! * `decommission.rs`: decommissioning replicas. `drains`: disks and nodes.
//! * `replicas.rs`: adding, restoring and deleting a replica on request.
//! * `filling`: copying and verifying a new replica.
//! * `displace.rs`: a more urgent move takes the place of a queued one.
//! * `repairing.rs`: letting a partition take appends again.
//! * `replica_meta.rs`: records and raft groups that name different hosts.
//! * `meta.rs`, `ask_meta.rs`: the same for meta partitions.

pub mod abandon;
pub mod ask;
pub mod ask_meta;
pub mod begin;
pub mod changes;
pub mod decisions;
pub mod decommission;

pub mod members;
pub mod meta;
pub mod preview;
pub mod repairing;
pub mod replica_meta;
pub mod replicas;
pub mod requests;

mod autopilot;
pub(crate) mod backups;
mod departure;
pub(crate) mod displace;
pub mod drains;
pub mod filling;
mod forwarded;
mod import;
mod tracker;

use drains::{disks, meta_nodes, nodes};

use crate::master::moves::ask::{ask_leftover, ask_nodes, expel_leftover};
use crate::master::moves::begin::begin_moves;
use crate::master::moves::changes::{change_move, end_leftover};
use crate::master::moves::import::adopt_decommissions;
use crate::master::replicas::cleanup::still_leads;
use crate::plan::waits::Reason;
pub use disks::DiskDecommission;
pub use meta::MetaMove;
pub use meta_nodes::MetaNodeDecommission;
pub use nodes::NodeDecommission;
pub use replicas::Deletion;
pub use tracker::MoveTracker;

use super::Master;
use crate::env::Mono;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::marks::Branch;
use crate::model::{Move, PartitionKey, PartitionKind};
use crate::plan::moves::{Action, AfterAnswer, Ask, leftover};
use crate::state::State;
use decisions::{Decisions, Job};
use futures::stream::{FuturesUnordered, StreamExt};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{Notify, watch};

const SCANNED_PER_REPORT_MAX: usize = 32;

/// A partition, and the node that may still hold a replica of it.
pub type LeftoverKey = (PartitionKind, PartitionId, String);

/// Wakes the executor, and tells waiting requests that a move has changed.
pub struct Moves {
    wake: Notify,
    /// Counts the changes of moves.
    changed: watch::Sender<u64>,
    /// Tells that a long step has stored its result.
    proofs: watch::Sender<()>,
}

impl Default for Moves {
    fn default() -> Self {
        Self { wake: Notify::new(), changed: watch::Sender::new(0), proofs: watch::Sender::new(()) }
    }
}

impl Moves {
    /// Wakes the executor after an event that a move may wait for.
    pub fn wake(&self) {
        self.wake.notify_one();
    }

    /// Each wake scans all jobs. With many, that is left to the executor's timer.
    pub(crate) fn wake_for_report(&self, state: &State) {
        if state.moves.len() + state.leftovers.len() <= SCANNED_PER_REPORT_MAX {
            self.wake();
        }
    }

    fn tell(&self) {
        self.changed.send_modify(|count| *count += 1);
        self.wake();
    }
}

/// Runs `decision` on the cluster as it is now.
fn decide<T>(master: &Master, term: Term, decision: impl FnOnce(&mut Decisions<'_>) -> T) -> T {
    let moment = master.moment();
    decision(&mut Decisions { moment: &moment, live: &mut master.live(), term })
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
        let (due, look_at) = decide(&master, term, |it| it.due(&busy));
        // A replica is filled for hours, within the limits of moves. Short steps do not wait for that.
        let state = master.state();
        let is_long = |mv: &Move| {
            mv.phase.fills()
                || matches!(master.live().moves.waits_for(mv), Some(Reason::Comparing { .. }))
        };
        let is_short = |job: &Job| match job {
            Job::Move(key) => !state.moves.get(key).is_some_and(|mv| is_long(mv)),
            _ => true,
        };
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
        let sleep = master.env.clock.sleep_until(Mono(look_at));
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
        let Some((mv, next)) = decide(master, term, |it| it.take_action(key)) else { return };
        let went_on = match next {
            Action::Wait(..) | Action::Begin => return,
            Action::Change(change) => change_move(master, &mv, change, term).await,
            Action::Ask(ask) => ask_and_change(master, &mv, ask, term).await,
        };
        master.moves.tell();
        if !went_on {
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
}

/// Returns when this request is no longer the move's next step.
async fn overtaken(master: &Master, mv: &Move, ask: &Ask, term: Term) {
    let mut stored = master.moves.proofs.subscribe();
    loop {
        let _ = master
            .env
            .until(master.env.now() + limits::MOVES_LOOK_INTERVAL, stored.changed())
            .await;
        match decide(master, term, |it| it.action((mv.kind, mv.partition))) {
            Some((now, Action::Ask(next))) if *now == *mv && next == *ask => {}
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
    match decide(master, term, |it| it.answered(mv, &ask, answer)) {
        AfterAnswer::Change(change) => {
            let recorded = change_move(master, mv, change, term).await;
            if !recorded {
                // The node may have done it, but the records do not say so.
                Branch::StepNotCommitted.reach();
                decide(master, term, |it| it.doubt(mv));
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

async fn work_on_leftover(master: &Master, key: &LeftoverKey, term: Term) {
    while master.ready_term() == Some(term) {
        let Some((left, step)) = decide(master, term, |it| it.leftover(key)) else { return };
        let went_on = match step {
            leftover::Step::End => end_leftover(master, &left).await,
            leftover::Step::Ask => {
                still_leads(master, term).await && ask_leftover(master, &left, term).await
            }
            leftover::Step::Expel => {
                still_leads(master, term).await && expel_leftover(master, &left, term).await
            }
        };
        master.moves.tell();
        if !went_on {
            return master.env.sleep(limits::MOVES_REST).await;
        }
    }
}
