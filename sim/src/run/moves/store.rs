//! The records, and the memory of their leader. A commit is applied at once.

use super::Scene;
use crate::checks::Violation;
use crate::checks::diff::written;
use crate::checks::in_flight::InFlight;
use crate::run::observers::planning::{Leader, Planning};
use cfs_master::env::Mono;
use cfs_master::ids::{Index, Term};
use cfs_master::master::live::Live;
use cfs_master::master::moves::decisions::Decisions;
use cfs_master::master::moves::requests::Requests;
use cfs_master::model::{Actor, Move, Phase};
use cfs_master::plan::cluster::settings::Rules;
use cfs_master::plan::cluster::{Cluster, Moment};
use cfs_master::state::{Outcome, State, Txn};
use cfs_master::wire::reply::{ApiError, errors};
use std::sync::Arc;
use std::time::Duration;

#[derive(Default)]
pub struct Store {
    pub state: Arc<State>,
    pub live: Live,
    pub in_flight: InFlight,
    pub planning: Planning,
    /// Those of the configuration file.
    pub rules: Rules,
    term: Term,
    /// Seconds that the leader's wall clock is ahead.
    pub wall_ahead: i64,
    /// The outcome of so many further commits is unknown to the leader. Half of them are applied.
    pub commits_in_doubt: u32,
}

impl Store {
    pub fn begin_term(&mut self, now: Duration) {
        self.term = Term(self.term.0 + 1);
        self.live = Live::new(&self.state, Mono(now));
        self.in_flight.begin_term();
    }
}

impl Scene {
    pub(super) fn moment(&self) -> Moment {
        let store = self.store();
        let (state, wall_secs) =
            (store.state.clone(), self.wall() / 1_000_000_000 + store.wall_ahead);
        let rules = store.rules.clone().with_cluster(&state.settings);
        Moment { state, rules, now: self.world.now(), wall_secs }
    }

    fn with_leader<T>(&self, look: impl FnOnce(&mut Planning, &Leader<'_>) -> T) -> T {
        let (moment, store) = (self.moment(), &mut *self.store());
        look(
            &mut store.planning,
            &Leader { term: store.term.0, moment: &moment, live: &store.live },
        )
    }

    pub(super) fn follow_leader(&self) {
        self.with_leader(|planning, leader| {
            planning.follow(self.world.now(), &self.fleet, Some(leader))
        });
    }

    pub(super) fn look_at_waits(&self) -> Result<(), Violation> {
        self.with_leader(|planning, leader| {
            planning.look_at_waits(self.world.now(), &self.fleet, leader)
        })
    }

    /// Runs a decision of the executor.
    pub(super) fn decide<T>(&self, decision: impl FnOnce(&mut Decisions<'_>) -> T) -> T {
        let (moment, store) = (self.moment(), &mut *self.store());
        decision(&mut Decisions { moment: &moment, live: &mut store.live, term: store.term })
    }

    /// Commits what `build` writes, unless it refuses.
    pub(super) fn commit<T>(
        &self,
        build: impl FnOnce(&Requests<'_>, &mut Txn) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let (moment, mut store) = (self.moment(), self.store());
        let cluster: Cluster<'_> = moment.view(&store.live.reports);
        let mut txn = Txn::new(&moment.state);
        let built = build(
            &Requests { cluster, actor: &Actor::task("operator"), term: store.term },
            &mut txn,
        )?;
        if txn.is_empty() {
            return Ok(built);
        }
        let is_in_doubt = store.commits_in_doubt > 0;
        store.commits_in_doubt -= u32::from(is_in_doubt);
        if !is_in_doubt || self.draw(2) == 0 {
            let mut next = State::clone(&moment.state);
            let (outcome, _) = next.apply(Index(next.applied.0 + 1), &txn.finish("operator", 0));
            assert_eq!(outcome, Outcome::Done, "nothing else has changed the records");
            let Store { planning, live, term, .. } = &mut *store;
            // Most commits are steps that choose nothing.
            let chooses =
                |mv: &Move| matches!(mv.phase, Phase::Waiting | Phase::Joining | Phase::Leaving);
            if written(&moment.state.moves, &next.moves).any(|(_, mv)| chooses(mv)) {
                planning.follow(
                    moment.now,
                    &self.fleet,
                    Some(&Leader { term: term.0, moment: &moment, live }),
                );
            }
            self.judge(planning.committed(moment.now, &self.fleet, &moment.state, &next));
            store.state = Arc::new(next);
        }
        if is_in_doubt {
            return Err(errors::PERSISTENCE_BY_RAFT);
        }
        Ok(built)
    }
}
