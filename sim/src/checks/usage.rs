//! T5: a directory or user that is over the limit stays stopped on all meta nodes, whoever leads.

use super::Violation;
use crate::nodes::{Order, LIMITED_VOLUME};
use std::collections::BTreeMap;

/// After so many heartbeats that say the same, a leader has had time to record it.
const SURE_AFTER: u32 = 4;

/// For each meta node: how many heartbeats in a row have stopped the directory, and the user.
#[derive(Default)]
pub struct Stopped(BTreeMap<String, [u32; 2]>);

impl Stopped {
    /// Judges a heartbeat. `is_over`: both hold more than they may.
    pub fn observe(&mut self, order: Order, is_over: bool) -> Result<(), Violation> {
        super::ran("usage");
        let Order { node, stops } = order;
        let counts = self.0.entry(node.clone()).or_default();
        for ((count, stops), who) in counts.iter_mut().zip(stops).zip(["directory", "user"]) {
            if is_over && !stops && *count >= SURE_AFTER {
                let text =
                    format!("{node} lets a {who} of {LIMITED_VOLUME} write again, over the limit");
                return Err(Violation::new("T5", text));
            }
            *count = if stops { *count + 1 } else { 0 };
        }
        Ok(())
    }

    /// Nodes that were last told just this of both.
    pub fn nodes_told(&self, stops: bool) -> usize {
        self.0.values().filter(|counts| counts.map(|count| count > 0) == [stops; 2]).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_that_is_lifted_too_early_is_seen() {
        let order = |stops| Order { node: "a".into(), stops };
        let mut stopped = Stopped::default();
        for _ in 0..SURE_AFTER {
            assert!(stopped.observe(order([true; 2]), true).is_ok());
        }
        assert_eq!((stopped.nodes_told(true), stopped.nodes_told(false)), (1, 0));
        assert!(stopped.observe(order([true, false]), true).is_err());
        assert!(stopped.observe(order([false; 2]), false).is_ok());
        assert_eq!(stopped.nodes_told(false), 1);
    }
}
