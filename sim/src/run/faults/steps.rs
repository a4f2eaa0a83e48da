//! Faults that wait for a master's next step of a kind, and how often each step was passed.

use crate::run::faults::crash_point::CrashPoint;
use crate::world::HostId;
use crate::world::probe::Verdict;
use cfs_master::model::{Phase, Task};
use cfs_master::state::State;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A crash, a failure or a stall that waits for its step.
#[derive(Clone, Copy)]
pub struct Armed {
    pub host: HostId,
    pub point: CrashPoint,
    /// Steps that still pass, and steps that it hits after that.
    pub after: u32,
    pub times: u32,
    pub verdict: Verdict,
}

/// A crash of the master that leads when a move is at this step.
#[derive(Clone, Copy)]
pub struct InMove {
    pub task: Task,
    pub phase: Phase,
    pub point: CrashPoint,
}

impl InMove {
    fn is_under_way(&self, state: &State) -> bool {
        state.moves.values().any(|mv| (mv.task, mv.phase) == (self.task, self.phase))
    }
}

/// Steps that masters passed, and those at which one lost power.
#[derive(Default)]
pub struct Steps {
    pub armed: Vec<Armed>,
    pub in_move: Option<InMove>,
    pub passed: BTreeMap<CrashPoint, u64>,
    pub crashed: BTreeMap<CrashPoint, u64>,
}

impl Steps {
    /// Decides about a step of a master; `led` is its state if it leads.
    pub fn judge(
        &mut self,
        host: HostId,
        point: CrashPoint,
        led: impl FnOnce() -> Option<Arc<State>>,
    ) -> Verdict {
        *self.passed.entry(point).or_default() += 1;
        if self.in_move.is_some_and(|aim| {
            aim.point == point && led().is_some_and(|state| aim.is_under_way(&state))
        }) {
            self.in_move = None;
            *self.crashed.entry(point).or_default() += 1;
            return Verdict::Crash;
        }
        let Some(at) = self.armed.iter().position(|one| one.host == host && one.point == point)
        else {
            return Verdict::Go;
        };
        if self.armed[at].after > 0 {
            self.armed[at].after -= 1;
            return Verdict::Go;
        }
        let verdict = self.armed[at].verdict;
        self.armed[at].times -= 1;
        if self.armed[at].times == 0 {
            self.armed.swap_remove(at);
        }
        if verdict == Verdict::Crash {
            *self.crashed.entry(point).or_default() += 1;
        }
        verdict
    }
}
