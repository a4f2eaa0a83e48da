//! O4: a volume is created exactly if enough nodes can take it. Its replicas lie only on those, in the zones
//! that it asks for, and as the node selector says.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN, creation, read_only};
use crate::checks::incidents::items;
use crate::nodes::{Kind, NodeView};
use cfs_master::limits::GIB;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const PLACED: &str = crate::nodes::EMPTY_VOLUME;
const PARTITIONS: usize = 24;
const SELECTORS: [&str; 4] = ["CarryWeight", "RoundRobin", "AvailableSpaceFirst", "Straw"];

impl Desk {
    pub(super) async fn place(&mut self) -> Judged {
        let (selector, of_sets) = (*self.stream.pick(&SELECTORS), *self.stream.pick(&SELECTORS));
        self.select(selector, of_sets).await?;
        let kind = *self.stream.pick(&[Kind::Data, Kind::Data, Kind::Meta]);
        let mut open = self.nodes(kind);
        let zone = open[0].zone.clone();
        open.retain(|it| it.zone == zone);
        let spans =
            self.is_set("faultDomain") || (self.options.zones > 1 && self.stream.chance(600));
        let mut barred = Vec::new();
        for _ in 0..self.stream.range(1, if spans { 1 } else { open.len() as u64 - 2 }) {
            let node = open.swap_remove(self.stream.below(open.len() as u64) as usize);
            barred.push((self.bar(&node).await?, node.addr));
        }
        self.pass(REPORTED_WITHIN).await?;
        self.says_whether_it_accepts(&barred[0].1, false).await?;
        self.says_whether_it_accepts(&open[0].addr, true).await?;
        let replicas = if spans { 3 } else { *self.stream.pick(&[1, 2, 3, 3]) };
        let params =
            format!("dpCount={PARTITIONS}&mpCount=6&replicaNum={replicas}&{}", self.zones(spans));
        let needed = if kind == Kind::Data { replicas } else { 3 };
        if open.len() < needed {
            self.is_refused(&creation(PLACED, &params)).await?;
        } else {
            self.create(PLACED, &params).await?;
            let holders = self.holders(kind, PLACED);
            let wanted = if spans { self.options.zones } else { 1 };
            for (id, hosts) in &holders {
                let zones: BTreeSet<String> =
                    hosts.iter().map(|it| self.fleet().zone_of(it)).collect();
                let is_right = (hosts.len(), zones.len()) == (needed, wanted)
                    && barred.iter().all(|(_, it)| !hosts.contains(it));
                self.expect(
                    is_right,
                    format!("partition {id} on {hosts:?} spans {wanted} zones, without {barred:?}"),
                )?;
            }
            if kind == Kind::Data && !spans {
                self.is_selected(
                    selector,
                    &open,
                    &holders.into_values().flatten().collect::<Vec<_>>(),
                )?;
            }
            self.delete(PLACED).await?;
        }
        for undo in barred.into_iter().filter_map(|(undo, _)| undo) {
            self.order(&undo).await?;
        }
        self.fleet().heal();
        self.pass(REPORTED_WITHIN).await?;
        if self.options.zones > 1 && !self.is_set("faultDomain") {
            self.avoids_a_disabled_zone(&zone).await?;
        }
        self.select("CarryWeight", "RoundRobin").await
    }

    pub async fn select(&mut self, nodes: &str, sets: &str) -> Judged {
        let of = |kind| format!("{kind}NodeSelector={nodes}&{kind}NodesetSelector={sets}");
        self.order(&format!("/admin/setNodeInfo?{}&{}", of("data"), of("meta"))).await.map(drop)
    }

    /// Makes a node unfit for new replicas. Returns the request that undoes it, if it takes one.
    async fn bar(&mut self, node: &NodeView) -> Judged<Option<String>> {
        let (addr, is_data) = (&node.addr, node.kind == Kind::Data);
        let (request, on, off) = match self.stream.below(4) {
            0 if node.parts.len() > 1 && is_data => {
                (format!("/dataNode/setDpCntLimit?addr={addr}&maxDpCntLimit="), "1", "3000")
            }
            0 if node.parts.len() > 1 => {
                (format!("/metaNode/setMpCntLimit?addr={addr}&maxMpCntLimit="), "1", "3000")
            }
            0 | 1 => (read_only(node.kind, addr), "true", "false"),
            way => {
                // A data node keeps 10 GiB free, a meta node a quarter of its memory.
                let report = match (is_data, way) {
                    (true, 2) => json!({"Available": 10 * GIB}),
                    (true, _) => json!({"Total": 100 * GIB, "Used": 90 * GIB}),
                    (false, _) => json!({"Total": 100 * GIB, "Used": 76 * GIB}),
                };
                self.reports(addr, &report);
                return Ok(None);
            }
        };
        self.order(&format!("{request}{on}")).await?;
        Ok(Some(request + off))
    }

    /// `chosen`: the node of each replica.
    fn is_selected(&self, selector: &str, open: &[NodeView], chosen: &[String]) -> Judged {
        let count = |node: &NodeView| chosen.iter().filter(|it| **it == node.addr).count();
        // The leader avoids a node that did not answer a creation.
        let leader = self.cluster.leader().and_then(|n| self.cluster.master(n));
        let is_avoided = |node: &&NodeView| {
            leader.as_ref().is_some_and(|it| {
                it.reports().leaves_creations_unanswered(&node.addr, it.env.now().0)
            })
        };
        let mut shares: Vec<_> = open
            .iter()
            .filter(|it| !is_avoided(it))
            .map(|it| (self.fleet().space(&it.addr).0, count(it)))
            .collect();
        shares.sort_unstable();
        let (smallest, largest) = (shares[0].1, shares[shares.len() - 1].1);
        let is_right = match selector {
            "RoundRobin" => shares.iter().all(|(_, count)| *count > 0),
            "CarryWeight" | "AvailableSpaceFirst" => smallest <= largest && largest > 0,
            _ => true,
        };
        self.expect(
            is_right,
            format!("{selector} spreads replicas by its rule; sizes and counts: {shares:?}"),
        )
    }

    async fn avoids_a_disabled_zone(&mut self, zone: &str) -> Judged {
        const VOLUME: &str = "elsewhere";
        self.order(&format!("/zone/update?name={zone}&enable=false")).await?;
        self.create(VOLUME, "dpCount=3&crossZone=true").await?;
        let mut hosts = self.holders(Kind::Data, VOLUME).into_values().flatten();
        self.expect(
            hosts.all(|it| self.fleet().zone_of(&it) != zone),
            format!("{zone} gets no replica"),
        )?;
        self.order(&format!("/zone/update?name={zone}&enable=true")).await?;
        self.delete(VOLUME).await
    }

    /// A node accepts new partitions exactly if it is not barred, and otherwise says why.
    async fn says_whether_it_accepts(&mut self, addr: &str, accepts: bool) -> Judged {
        // An outage in an earlier chore may have made it a last resort.
        let bars = |why: &Value| !why.to_string().contains("not responded to a recent creation");
        let is_true = |it: &Value| {
            (it["State"] == "accepts new partitions") == accepts
                && items(&it["Because"]).any(bars) != accepts
        };
        let what = format!("accepts: {accepts}");
        self.shows_now(&format!("/why?node={addr}&format=json"), what, is_true).await
    }
}
