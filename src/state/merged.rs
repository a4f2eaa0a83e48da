//! Merges commands that were built on each other into one, which writes each record once.

use super::command::{Command, Expect, Op, Raise};
use crate::mutants::mutant;
use bytes::Bytes;
use std::collections::BTreeMap;

/// Commands for one log entry. It leaves the state that [`State::amended`](super::State::amended)
/// gives for each in turn, if they all succeed there.
#[derive(Default)]
pub struct Merged {
    expects: BTreeMap<String, Option<u64>>,
    ops: BTreeMap<String, Option<Bytes>>,
    raises: BTreeMap<String, u64>,
    /// Actor and time of the first command.
    origin: Option<(String, i64)>,
}

impl Merged {
    /// Adds a command that was built on the earlier ones.
    pub fn push(&mut self, command: Command) {
        for Expect { key, revision } in command.expects {
            if !self.ops.contains_key(&key) && !self.raises.contains_key(&key) {
                self.expects.insert(key, revision);
            }
        }
        for Op { key, value } in command.ops {
            if !(mutant!("a merged entry keeps the first write") && self.ops.contains_key(&key)) {
                self.ops.insert(key, value);
            }
        }
        for Raise { key, to } in command.raises {
            let highest = self.raises.entry(key).or_default();
            *highest = to.max(*highest);
        }
        self.origin.get_or_insert((command.actor, command.wall));
    }

    /// An ordinary command, which every release can apply.
    pub fn finish(self) -> Command {
        let (actor, wall) = self.origin.unwrap_or_default();
        Command::new(self.expects, self.ops, self.raises, actor, wall)
    }
}
