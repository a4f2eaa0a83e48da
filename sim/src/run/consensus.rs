//! Runs of raft, the state machine and the commit path alone: no HTTP, no storage nodes, no tasks of a leader.
//! Faults and invariants are those of whole clusters.

use super::clients::caller::History;
use super::clients::history::Op;
use super::clients::hostile::Villain;
use super::clients::operator::Operator;
use super::execute::{Ended, LOOK_EVERY};
use super::faults::inject::Injector;
use super::observers::calm::ANSWERS_EVERY;
use super::observers::observe::Observer;
use super::setup::cluster::Cluster;
use super::setup::options::Options;
use crate::checks::Invariant;

use super::clients::transactions::Clients;
use super::report::Verdict;
use super::setup::workload::Step;

use crate::checks::{Violation, bounds, contents};
use crate::run::faults::crash_point::{LOG_DIR, STATE_DIR};
use crate::world::World;
use crate::world::trace::What;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// Entries that may arrive while a log is compacted.
const UNCOMPACTED_MAX: u64 = 50;

/// Plays a run to its verdict.
pub async fn play(world: World, options: &Options, observer: Observer) -> Ended {
    let cluster = Cluster::new(world.clone(), options);
    world.set_buffer(options.buffer);
    let (operator, watch) = (Operator::new(cluster.clone()), observer.watch().clone());
    let villain = Villain::new(world.clone(), History::default());
    let injector = Injector::new(cluster.clone(), operator.clone(), villain, watch, options);
    let clients = Clients::new(cluster);
    let mut run = Run { clients, operator, injector, observer };
    // A wrong transaction explains more than what follows from it.
    let played = run.judge(options).await;
    let judged = match played {
        Err(Verdict::Safety(_)) => played,
        _ => run.clients.judge(run.observer.newest()).map_err(Verdict::from).and(played),
    };
    let verdict = judged.err().unwrap_or_default();
    world.note(None, What::Mark(verdict.to_string()));
    let (steps, crashes) = run.injector.steps();
    let acknowledged = run.clients.ledger().acknowledged() as u64;
    let marks =
        [("leaders", run.observer.leaders.terms() as u64), ("transactions", acknowledged)].into();
    Ended {
        verdict,
        faults: run.injector.begun(),
        pairs: run.injector.pairs(),
        marks,
        steps,
        crashes,
        ..Ended::default()
    }
}

struct Run {
    clients: Arc<Clients>,
    operator: Arc<Operator>,
    injector: Arc<Injector>,
    observer: Observer,
}

impl Run {
    async fn judge(&mut self, options: &Options) -> Result<(), Verdict> {
        let cluster = self.clients.cluster.clone();
        self.observer.begin(&cluster);
        cluster.start_all();
        let (injector, schedule) = (self.injector.clone(), options.faults.clone());
        drop(madsim::task::spawn(async move { injector.carry_out(&schedule).await }));
        for step in options.steps.clone() {
            let clients = self.clients.clone();
            cluster.world().call(step.at, move || clients.perform(&step));
        }
        self.look_until(options.length).await?;
        self.injector.heal();
        while !self.is_whole() {
            let (now, missed) =
                (cluster.world().now(), Violation::late(Invariant::L1, cluster.roles()));
            self.observer.planning.convergence.judge(options.length, now, &missed)?;
            self.look_until(now + SEC).await?;
        }
        self.stores_are_equal()?;
        // The leader's log may be held back by a snapshot in flight.
        let entries = |host: &_| {
            let log = cluster.world().disk(*host).read(Path::new(LOG_DIR)).unwrap_or_default();
            log.iter().filter(|(key, _)| key.starts_with(b"entry/")).count() as u64
        };
        let shortest = cluster.masters().iter().map(entries).min().unwrap_or_default();
        bounds::check(
            "entries in the shortest log",
            shortest,
            2 * options.retain_logs + UNCOMPACTED_MAX,
        )?;
        (self.clients.ledger().acknowledged() >= options.writes_min)
            .then_some(())
            .ok_or(Verdict::Quiet)
    }

    /// Checks the masters until this time.
    async fn look_until(&mut self, until: Duration) -> Result<(), Verdict> {
        let cluster = self.clients.cluster.clone();
        let world = cluster.world();
        while world.now() < until {
            world.sleep(LOOK_EVERY).await;
            self.observer.look(&cluster, self.operator.distrusted())?;
            self.clients.saw(self.observer.newest());
            if world.now().as_millis() % SEC.as_millis() < LOOK_EVERY.as_millis() {
                self.observer.look_at_bounds(&cluster)?;
                // A read of its own: the schedule may have none.
                self.clients.perform(&Step {
                    at: world.now(),
                    client: 0,
                    master: 0,
                    op: Op::ReadRecords,
                });
                let answered = *self.clients.answered.lock().expect("lock");
                self.injector.judge_leader(answered, ANSWERS_EVERY)?;
                world.tidy();
            }
        }
        Ok(())
    }

    /// All masters vote, and have applied the same entries.
    fn is_whole(&self) -> bool {
        let cluster = &self.clients.cluster;
        cluster.ready_leader().is_some()
            && self.operator.busy_with().is_none()
            && cluster.damaged().is_none()
            && cluster.is_together()
    }

    /// D2.
    fn stores_are_equal(&self) -> Result<(), Violation> {
        let cluster = &self.clients.cluster;
        let store = |n: usize| {
            cluster
                .world()
                .disk(cluster.masters()[n])
                .read(Path::new(STATE_DIR))
                .unwrap_or_default()
        };
        (1..cluster.masters().len()).try_for_each(|n| {
            contents::check(("master 1", &format!("master {}", n + 1)), &store(0), &store(n))
        })
    }
}
