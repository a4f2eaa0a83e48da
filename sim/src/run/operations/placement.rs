//! O4: a volume is created exactly if enough nodes can take it. Its replicas lie only on those, in the zones
//! and on the media that it asks for, and as the node selector says.

use super::desk::{creation, read_only, Desk, CHECKED_WITHIN, REPORTED_WITHIN};
use super::Judged;
use crate::nodes::{Kind, Mishap, NodeView};
use crate::run::request::AUTH_KEY;
use cfs_master::limits::GIB;
use cfs_master::wire::opcode::Opcode;
use serde_json::json;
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

    /// A new leader that no node has reported to goes by the records, and creates nothing by itself.
    pub(super) async fn place_unheard(&mut self) -> Judged {
        let barred = [Kind::Meta, Kind::Data].map(|kind| (kind, self.nodes(kind).remove(0).addr));
        for (kind, addr) in &barred {
            self.order(&(read_only(*kind, addr) + "true")).await?;
        }
        for opcode in [Opcode::DATA_NODE_HEARTBEAT, Opcode::META_NODE_HEARTBEAT] {
            self.fleet().mishap(None, opcode.0, Mishap::LoseReport, u32::MAX);
        }
        self.fail_over();
        self.pass(REPORTED_WITHIN / 2).await?;
        self.create(PLACED, &format!("dpCount=6&{}", self.zones(false))).await?;
        self.fleet().heal();
        for (kind, addr) in &barred {
            let mut hosts = self.holders(*kind, PLACED).into_values().flatten();
            self.expect(hosts.all(|it| it != *addr), format!("{addr} gets no replica"))?;
            self.order(&(read_only(*kind, addr) + "false")).await?;
        }
        self.pass(CHECKED_WITHIN).await?;
        self.expect(self.holders(Kind::Data, PLACED).len() == 6, "a new leader adds no partition")?;
        self.delete(PLACED).await
    }

    /// With `singleNodeMode`, meta partitions have one replica. A volume in the blob store has no data partitions,
    /// and its clients are told where that is.
    pub(super) async fn place_by_keys(&mut self) -> Judged {
        const STORE: &str = "10.0.5.1:8500";
        let is_single = self.stream.chance(500) && !self.is_set("faultDomain");
        let prefix = *self.stream.pick(&["bStore", "ebs"]);
        let keys = json!({"singleNodeMode": is_single, format!("{prefix}Addr"): STORE, format!("{prefix}ServicePath"): "access"});
        self.reconfigure(&keys).await?;
        self.shows_now("/admin/getIp", STORE, |it| {
            it["EbsAddr"] == STORE && it["ServicePath"] == "access"
        })
        .await?;
        self.create(PLACED, &format!("volStorageClass=3&deleteLockTime=2&{}", self.zones(false)))
            .await?;
        self.shows_now(&format!("/admin/getVol?name={PLACED}"), "the lock", |it| {
            it["DeleteLockTime"] == 2
        })
        .await?;
        self.mounts(PLACED).await?;
        let counts = [Kind::Meta, Kind::Data]
            .map(|kind| self.holders(kind, PLACED).values().map(Vec::len).max());
        let wanted = [Some(if is_single { 1 } else { 3 }), None];
        self.expect(
            counts == wanted,
            format!("meta and data replicas are {wanted:?}, not {counts:?}"),
        )?;
        self.delete(PLACED).await?;
        self.reconfigure(&json!({})).await
    }

    pub(super) async fn select(&mut self, nodes: &str, sets: &str) -> Judged {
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

    /// A volume gets partitions on hard disks once it may use them, and no partition mixes media.
    pub(super) async fn tier(&mut self) -> Judged {
        const VOLUME: &str = "tiered";
        let on_hdd = |it: &Self| -> BTreeSet<usize> {
            let count = |hosts: Vec<String>| {
                hosts.iter().filter(|host| it.fleet().zone_of(host) == "hdd").count()
            };
            it.holders(Kind::Data, VOLUME).into_values().map(count).collect()
        };
        self.create(VOLUME, "dpCount=3&crossZone=true&volStorageClass=1").await?;
        self.expect(on_hdd(self) == [0].into(), "an SSD volume uses no hard disk")?;
        let of_owner = format!("name={VOLUME}&authKey={AUTH_KEY}");
        self.order(&format!(
            "/vol/addAllowedStorageClass?{of_owner}&allowedStorageClass=2&force=true"
        ))
        .await?;
        self.until("both media have whole partitions", |it| on_hdd(it) == [0, 3].into()).await?;
        self.mounts(VOLUME).await?;
        let rule = json!({"ID": "cold", "Status": "Enabled", "Transition": [{"Days": 30, "StorageClass": "HDD"}]});
        self.post("/s3/setLifecycle", json!({"VolName": VOLUME, "Rules": [rule]})).await?;
        self.health_has("LC_NODE_DOWN", 1).await?;
        self.delete(VOLUME).await
    }
}
