//! The engine of rehearsals, in steps of one autopilot round, with what the benchmarks check and count.

use crate::checks::autopilot::budgets;
use crate::checks::slots::is_past_copy;
use crate::world::entropy::Stream;
use cfs_master::ids::PartitionId;
use cfs_master::master::rehearsal::{Engine, Event, Link};
use cfs_master::plan::autopilot::ROUND_INTERVAL;
use rustix::time::{ClockId, clock_gettime};
use std::collections::BTreeSet;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

pub struct Model {
    engine: Engine,
    pub stream: Stream,
    pub transfers: usize,
    /// The CPU time of each round, if it is measured.
    pub rounds: Option<Vec<Duration>>,
    left: BTreeSet<(PartitionId, String)>,
}

impl Deref for Model {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

impl DerefMut for Model {
    fn deref_mut(&mut self) -> &mut Engine {
        &mut self.engine
    }
}

/// Of this thread.
pub fn cpu() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("it is positive")
}

impl Model {
    pub fn new(mut engine: Engine, stream: Stream) -> Self {
        engine.fail_over();
        Self { engine, stream, transfers: 0, rounds: None, left: BTreeSet::new() }
    }

    pub fn link(&mut self, addr: &str, link: Link) {
        self.apply(&Event::Link(vec![addr.to_owned()], link));
    }

    pub fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.now < until {
            self.step();
        }
    }

    pub fn step(&mut self) {
        self.engine.pass(ROUND_INTERVAL);
        let (began, decision) = (self.rounds.as_ref().map(|_| cpu()), self.round());
        self.rounds.iter_mut().for_each(|all| all.extend(began.map(|began| cpu() - began)));
        let (proposed, started) = (decision.moves.len(), self.start(decision));
        assert_eq!(started.moves.len(), proposed, "a move was refused");
        for it in started.moves {
            assert_eq!(
                budgets(&self.state, &self.state.moves[&it.key], |_| false, is_past_copy),
                Ok(())
            );
            assert!(!self.left.contains(&(it.key.1, it.to.clone())), "it returns: {it:?}");
            self.left.insert((it.key.1, it.from));
        }
        self.transfers += started.transfers.len();
        self.advance_moves();
    }
}
