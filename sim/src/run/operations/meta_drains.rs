//! O1 for meta nodes: a drain empties and removes its node.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use crate::nodes::Kind;
use serde_json::Value;

/// A meta partition loses at most one replica in this time.
const BETWEEN_REMOVALS: i64 = 300;

impl Desk {
    async fn any_may_move(&mut self) -> Judged {
        let last = self.state().meta_partitions.values().map(|it| it.last_del_replica_time).max();
        let left = last.unwrap_or_default() + BETWEEN_REMOVALS + 2 - self.env.wall().secs();
        self.pass(left.max(0).unsigned_abs()).await
    }

    pub(super) async fn drain_meta_node(&mut self) -> Judged {
        self.any_may_move().await?;
        if self.options.zones > 1 && !self.is_set("faultDomain") && self.stream.chance(500) {
            return self.drain_in_full_zone().await;
        }
        let node = self.any_host(Kind::Meta);
        let (addr, count) = (node.addr.as_str(), node.parts.len());
        self.is_refused(&format!("/metaNode/update?addr={addr}&id=9999")).await?;
        self.order(&format!("/metaNode/update?addr={addr}&id={}", node.id)).await?;
        let drain = format!("/metaNode/decommission?addr={addr}&count={count}");
        self.order("/cluster/forbidMetaPartitionDecommission?enable=true").await?;
        self.is_refused(&drain).await?;
        self.order("/cluster/forbidMetaPartitionDecommission?enable=false").await?;
        let by_plan = self.stream.chance(500);
        self.order(&if by_plan { format!("/metaNode/offline?addr={addr}") } else { drain }).await?;
        self.is_removed_once_empty(addr).await?;
        if by_plan {
            self.plan_ends().await?;
        }
        self.rejoin(addr).await
    }

    /// The zone of a volume has no spare meta node, but others have. G12 judges where its replicas go.
    async fn drain_in_full_zone(&mut self) -> Judged {
        const OWN: &str = "confined";
        self.create(OWN, &self.zones(false)).await?;
        self.pass(REPORTED_WITHIN).await?;
        let addr = self.holders(Kind::Meta, OWN).into_values().flatten().next().unwrap_or_default();
        let mut near = self.nodes(Kind::Meta);
        near.retain(|it| it.zone == self.fleet().zone_of(&addr));
        let set =
            |addr: &str, on| format!("/admin/setNodeRdOnly?addr={addr}&nodeType=1&rdOnly={on}");
        // Otherwise other volumes would get new meta partitions that lack this zone.
        self.order("/cluster/freeze?enable=true").await?;
        for node in near.iter().filter(|it| it.addr != addr) {
            self.order(&set(&node.addr, true)).await?;
        }
        // G12 excuses a choice just after a change of other nodes.
        self.pass(REPORTED_WITHIN).await?;
        self.order(&set(&addr, true)).await?;
        if self.ask(&format!("/metaNode/offline?addr={addr}")).await["code"] == 0 {
            self.pass(REPORTED_WITHIN).await?;
            let is_waiting =
                |it: &Value| it["Drain"]["Note"].as_str().is_some_and(|it| !it.is_empty());
            self.moves_end().await?;
            self.shows(
                &format!("/status/node?addr={addr}&format=json"),
                "what the drain waits for",
                is_waiting,
            )
            .await?;
            self.order("/metaNode/stopBalanceTask").await?;
            self.order("/metaNode/deleteBalanceTask").await?;
        }
        self.expect(self.is_registered(&addr), "a node with replicas stays")?;
        for node in &near {
            self.order(&set(&node.addr, false)).await?;
        }
        self.pass(REPORTED_WITHIN).await?;
        self.order("/cluster/freeze?enable=false").await?;
        self.delete(OWN).await
    }

    pub async fn plan_ends(&mut self) -> Judged {
        let is_done = |plan: &Value| plan["status"] == "done";
        self.shows("/metaNode/getBalanceTask", "a finished plan", is_done).await?;
        self.order("/metaNode/deleteBalanceTask").await.map(drop)
    }
}
