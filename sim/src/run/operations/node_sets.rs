//! O4 in a zone of two node sets: each partition lies in one, which is chosen as the selector says.

use super::desk::{read_only, Desk, REPORTED_WITHIN};
use super::Judged;
use crate::nodes::Kind;
use cfs_master::limits::{GIB, NODE_TIMEOUT};
use serde_json::json;

const SPREAD: &str = crate::nodes::EMPTY_VOLUME;
const PARTITIONS: usize = 24;

impl Desk {
    /// The data nodes of each node set.
    fn node_sets(&self) -> Vec<Vec<String>> {
        let state = self.state();
        let nodes = |id| state.data_nodes_of_set(id).map(|it| it.addr.clone()).collect();
        state.node_sets.keys().copied().map(nodes).collect()
    }

    async fn set_read_only(&mut self, nodes: &[String], is: bool) -> Judged {
        for addr in nodes {
            self.order(&format!("{}{is}", read_only(Kind::Data, addr))).await?;
        }
        Ok(())
    }

    pub(super) async fn select_sets(&mut self) -> Judged {
        let mut sets = self.node_sets();
        self.expect(sets.iter().map(Vec::len).eq([4, 4]), format!("both sets are full: {sets:?}"))?;
        sets.rotate_left(self.stream.below(2) as usize);
        // The first set has three quarters of the free space.
        for (set, tib) in sets.iter().zip([3, 1]) {
            let space = json!({"Total": 4_096 * GIB, "Available": tib * 1_024 * GIB, "Used": (4 - tib) * 1_024 * GIB});
            set.iter().for_each(|addr| self.reports(addr, &space));
        }
        let shares = [
            ("RoundRobin", 11..=13),
            ("CarryWeight", 16..=20),
            ("AvailableSpaceFirst", PARTITIONS..=PARTITIONS),
            ("Straw", 7..=PARTITIONS),
        ];
        let (selector, share) = self.stream.pick(&shares);
        let barred = if self.stream.chance(250) { &sets[0][..2] } else { &[] };
        let share = if barred.is_empty() { share.clone() } else { 0..=0 };
        self.set_read_only(barred, true).await?;
        self.select("CarryWeight", selector).await?;
        // The leader takes over a rise of free space only this often.
        self.pass(NODE_TIMEOUT.as_secs() + REPORTED_WITHIN).await?;
        self.create(SPREAD, &format!("dpCount={PARTITIONS}")).await?;
        let holders = self.holders(Kind::Data, SPREAD);
        let within = |set: &[String]| {
            holders.values().filter(|hosts| hosts.iter().all(|it| set.contains(it))).count()
        };
        let counts = [within(&sets[0]), within(&sets[1])];
        self.expect(
            counts[0] + counts[1] == PARTITIONS && share.contains(&counts[0]),
            format!("{selector} gives {:?} {share:?} partitions: {holders:?}", sets[0]),
        )?;
        self.set_read_only(barred, false).await?;
        self.delete(SPREAD).await?;
        self.select("CarryWeight", "RoundRobin").await
    }
}
