//! Counts the phases of moves in which the leader was lost, so that another one had to go on.

use cfs_master::model::Move;
use cfs_master::state::State;
use std::collections::BTreeMap;

/// Counts what each new leader finds under way.
#[derive(Default)]
pub struct Takeovers {
    /// The last term in which a master was seen leading.
    term: u64,
    found: BTreeMap<String, u64>,
}

impl Takeovers {
    /// A master leads in this term, with this state.
    pub fn leads(&mut self, term: u64, state: &State) {
        if term > self.term {
            self.term = term;
            for mv in state.moves.values() {
                *self.found.entry(name(mv)).or_default() += 1;
            }
        }
    }

    /// By kind of partition, kind of move and phase, as `dp-replace-leaving`.
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.found.clone()
    }
}

fn name(mv: &Move) -> String {
    format!("{}-{:?}-{:?}", mv.kind.text(), mv.task, mv.phase).to_lowercase()
}
