//! A client: carries out its steps of the workload, one at a time, and records the answers.

use crate::run::clients::caller::Caller;
use crate::run::clients::history::{Event, Op};
use crate::run::setup::workload::Step;
use crate::world::trace::What;
use crate::world::{HostId, World};
use std::time::Duration;

/// A step that is later than this is left out: a client does not catch up after a wait.
const LATE_MAX: Duration = Duration::from_secs(2);

pub struct Client {
    pub world: World,
    pub host: HostId,
    pub caller: Caller,
    /// It asks the next master when one does not answer, as v3.5.3's SDK does.
    pub insists: bool,
}

impl Client {
    /// Carries out its steps until `until`. Leaves out those that were due while it waited for an
    /// answer.
    pub async fn work(self, steps: Vec<Step>, until: Duration) {
        for step in steps {
            if self.world.now() > step.at + LATE_MAX {
                continue;
            }
            self.world.sleep_until(step.at).await;
            if self.world.now() >= until {
                return;
            }
            self.insist(step.master, step.op, until).await;
        }
    }

    /// Sends a request, and the same to each other master as long as none answers.
    async fn insist(&self, first: usize, op: Op, until: Duration) {
        let masters = self.caller.masters.len();
        for next in 0..if self.insists { masters } else { 1 } {
            let event = self.perform((first + next) % masters, op.clone()).await;
            if event.is_answered() || self.world.now() >= until {
                return;
            }
        }
    }

    /// Performs one operation and writes it into the history.
    pub async fn perform(&self, master: usize, op: Op) -> Event {
        let event = self.caller.perform(master, op, || self.world.now()).await;
        self.world.note(Some(self.host), What::Client(event.to_string()));
        event
    }
}
