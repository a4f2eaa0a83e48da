//! T1: a task is sent only by a master that leads, and at most [`SENDS_MAX`] times.

use super::Violation;
use crate::checks::Invariant;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

/// How often a task is sent at most.
pub const SENDS_MAX: u32 = 5;

/// A master sends something to a storage node. `leads`: it believes that it leads.
pub fn sent(master: usize, leads: bool) -> Result<(), Violation> {
    super::ran("tasks");
    if leads {
        return Ok(());
    }
    Err(Violation::new(
        Invariant::T1,
        format!("master {} does not lead and sends a task", master + 1),
    ))
}

/// The tasks seen so far.
#[derive(Default)]
pub struct Tasks {
    /// Packets by a hash of node and the task's request id.
    received: BTreeMap<u128, u32>,
}

impl Tasks {
    /// A node got a packet of a task.
    pub fn received(&mut self, node: &str, task: &str, request: &str) -> Result<(), Violation> {
        super::ran("tasks");
        if request.is_empty() {
            return Ok(());
        }
        let key = xxh3_128_with_seed(request.as_bytes(), xxh3_64(node.as_bytes()));
        let count = self.received.entry(key).or_default();
        *count += 1;
        match *count <= SENDS_MAX {
            true => Ok(()),
            false => {
                Err(Violation::new(Invariant::T1, format!("{node} got task {task} {count} times")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_that_does_not_lead_and_one_that_never_stops_are_seen() {
        assert!(sent(0, true).is_ok());
        assert!(sent(0, false).is_err());
        let mut tasks = Tasks::default();
        let mut got = || tasks.received("127.0.0.1:1", "addr[127.0.0.1:1]_op[96]", "uuid").is_ok();
        assert_eq!(
            (0..6).map(|_| got()).collect::<Vec<_>>(),
            [true, true, true, true, true, false]
        );
    }
}
