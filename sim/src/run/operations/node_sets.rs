//! O4 in a zone of two node sets: each partition lies in one, which is chosen as the selector says. A replica
//! leaves its set only if that has no spare node.

use super::desk::{Desk, REPORTED_WITHIN};
use super::Judged;
use crate::nodes::Kind;
use cfs_master::limits::{GIB, NODE_TIMEOUT};
use serde_json::json;
use std::collections::BTreeSet;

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
            self.order(&format!("/admin/setNodeRdOnly?addr={addr}&nodeType=2&rdOnly={is}")).await?;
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
        self.moves_in_its_set(&sets).await?;
        self.delete(SPREAD).await?;
        self.select("CarryWeight", "RoundRobin").await
    }

    async fn moves_in_its_set(&mut self, sets: &[Vec<String>]) -> Judged {
        let (id, hosts) = self.holders(Kind::Data, SPREAD).pop_first().unwrap_or_default();
        let mut spare = sets.iter().find(|it| it.contains(&hosts[0])).cloned().unwrap_or_default();
        spare.retain(|it| !hosts.contains(it));
        let has_spare = self.stream.chance(500);
        self.set_read_only(&spare, !has_spare).await?;
        self.pass(REPORTED_WITHIN).await?;
        self.order(&format!("/dataPartition/decommission?id={id}&addr={}", hosts[0])).await?;
        self.moves_end().await?;
        let now =
            BTreeSet::from_iter(self.holders(Kind::Data, SPREAD).remove(&id).unwrap_or_default());
        self.expect(
            now.len() == 3 && !now.contains(&hosts[0]) && now.contains(&spare[0]) == has_spare,
            format!("{} is chosen exactly if it is writable: {now:?}", spare[0]),
        )?;
        self.set_read_only(&spare, false).await
    }
}
