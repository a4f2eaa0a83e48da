//! The manual's rolling restart.

use super::{SEC, Scene};
use crate::checks::{copies, stops};
use crate::run::report::Verdict;
use cfs_master::wire::reply::code;
use serde_json::Value;
use std::time::Duration;

impl Scene {
    /// Restarts each running node as soon as the masters say yes (A4). A start shows whether the masters
    /// name all that the node holds (B1).
    pub(super) async fn restart_all_in_turn(&mut self) -> Result<(), Verdict> {
        let nodes: Vec<usize> =
            (0..self.cluster.nodes().len()).filter(|node| self.is_up(*node)).collect();
        'nodes: for node in nodes {
            let (addr, since) = (self.addr(node), self.now());
            // The remains of a deleted volume may never have a majority again.
            loop {
                let reply = self.ask(&format!("/okToStop?addr={addr}&format=json")).await;
                let estate = self.estate();
                // One that came after the backup and holds no live volume is unknown until it restarts.
                let parts = &self.cluster.fleet().dump()[node].parts;
                let is_empty = !parts.values().any(|it| estate.has_volume(&it.vol));
                if is_empty && reply["code"] == code::PARAM_ERROR {
                    break;
                }
                let blocked = reply["data"]["Blocked"].as_array();
                if blocked.is_some_and(|all| {
                    !all.iter()
                        .any(|it| estate.has_volume(it["VolName"].as_str().unwrap_or_default()))
                }) {
                    break;
                }
                // Only a repair, which nobody has asked for, would end this refusal.
                if blocked
                    .is_some_and(|all| all.iter().any(|it| self.is_damaged_elsewhere(it, &addr)))
                {
                    continue 'nodes;
                }
                self.converges(since, format!("{addr} may never stop: {reply}"))?;
                self.sleep(SEC * 3).await;
            }
            let (state, working) = (self.state().await, self.cluster.fleet().working());
            for of in self.estate().0.keys() {
                let lacks = |host: &str| !working[host].1.contains(&of.1.0);
                stops::judge(&format!("{of:?}"), &copies::counted(&state, *of), &[&addr], lacks)?;
            }
            let after = self.stream.millis(Duration::ZERO, SEC * 3);
            self.restart(node, after);
            self.cluster.fleet().load_slowly(&addr, self.stream.millis(Duration::ZERO, SEC * 10));
        }
        self.sleep(SEC * 25).await;
        Ok(())
    }

    /// A fault has destroyed a page on another replica of this entry's partition.
    fn is_damaged_elsewhere(&self, blocked: &Value, addr: &str) -> bool {
        let Some(id) = blocked["PartitionID"].as_u64().filter(|_| blocked["Kind"] == "dp") else {
            return false;
        };
        let fleet = self.cluster.fleet();
        fleet.holdings(id).by_node.iter().any(|(host, it)| {
            host != addr && fleet.serves(host, id) && it.wrong.values().any(Option::is_some)
        })
    }
}
