//! O3: `ok-to-stop` says yes exactly if every quorum survives, and `prepare-restart` moves the leaders away.
//! While nodes are down, health and statistics count what is so.

use super::desk::{Desk, REPORTED_WITHIN};
use super::truth::HEALTH;
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use cfs_master::limits::GIB;
use serde_json::Value;

/// A node that stops counts as down after 18 s without a heartbeat, and was heard up to 8 s before.
const STILL_UP_AFTER: u64 = 8;
const DOWN_WITHIN: u64 = 15;

impl Desk {
    pub(super) async fn restart(&mut self) -> Judged {
        // New partitions would change the counts.
        self.order("/cluster/freeze?enable=true").await?;
        self.pass(REPORTED_WITHIN).await?;
        let kind = *self.stream.pick(&[Kind::Data, Kind::Meta]);
        let mut down: Vec<String> =
            (0..self.stream.range(1, 2)).map(|_| self.any_host(kind).addr).collect();
        down.dedup();
        let holders = self.holders(kind, VOLUME);
        let live = |hosts: &Vec<String>| hosts.iter().filter(|it| !down.contains(it)).count();
        let hit = holders.values().filter(|hosts| live(hosts) < hosts.len()).count();
        let stopped = holders.values().filter(|hosts| live(hosts) * 2 <= hosts.len()).count();

        let verdict = self
            .order(&format!("/okToStop?keepWritable=false&addr={}&format=json", down.join(",")))
            .await?;
        self.expect(
            verdict["Ok"] == (stopped == 0),
            format!("{stopped} partitions block {down:?}: {verdict}"),
        )?;
        if stopped == 0 {
            self.order(&format!("/prepareRestart?keepWritable=false&addr={}&format=json", down[0]))
                .await?;
            let led = holders
                .keys()
                .find(|id| self.fleet().leader_of(kind, **id).as_ref() == down.first());
            self.expect(led.is_none(), format!("{} does not lead {led:?}", down[0]))?;
        }
        down.iter().for_each(|addr| self.stop(addr));
        self.is_down_in_time(kind, &down[0]).await?;
        self.health_has("NODE_DOWN", down.len()).await?;
        self.health_has("PARTITION_NO_MAJORITY", stopped).await?;
        self.health_has("PARTITION_SHORT", hit - stopped).await?;
        let spare = holders.values().map(live).min().unwrap_or_default().saturating_sub(1);
        let nodes = format!("{kind:?}Nodes");
        let is_true = |it: &Value| it[&nodes]["Whole"] == spare && it[&nodes]["Working"] == 0;
        self.shows_now(HEALTH, format!("that {spare} more may be lost"), is_true).await?;
        self.is_diagnosed(&down).await?;
        if kind == Kind::Meta {
            self.no_member_joins(&down).await?;
        }
        match self.stream.chance(500) {
            true => self.maintain(&down).await?,
            false => self.is_counted().await?,
        }
        down.iter().for_each(|addr| self.start(addr));
        self.health_has("NODE_DOWN", 0).await?;
        self.order("/cluster/freeze?enable=false").await.map(drop)
    }

    async fn is_down_in_time(&mut self, kind: Kind, addr: &str) -> Judged {
        let target =
            format!("/{}Node/get?addr={addr}", if kind == Kind::Data { "data" } else { "meta" });
        self.pass(STILL_UP_AFTER).await?;
        self.shows_now(&target, "an active node", |it| it["IsActive"] == true).await?;
        self.pass(DOWN_WITHIN).await?;
        self.shows_now(&target, "an inactive node", |it| it["IsActive"] == false).await
    }

    /// Beside a dead replica, a fourth member that fails to join would cost a meta partition its quorum.
    async fn no_member_joins(&mut self, down: &[String]) -> Judged {
        let mut all = self.holders(Kind::Meta, VOLUME).into_iter();
        let Some((id, hosts)) = all.find(|(_, hosts)| hosts.contains(&down[0])) else {
            return Ok(());
        };
        let mut free =
            self.nodes(Kind::Meta).into_iter().filter(|it| it.up && !hosts.contains(&it.addr));
        let Some(free) = free.next() else { return Ok(()) };
        self.is_refused(&format!("/metaReplica/add?id={id}&addr={}", free.addr)).await?;
        let is_unchanged =
            self.state().moves.is_empty() && !self.held(&free.addr, None).contains(&id);
        self.expect(is_unchanged, format!("{} does not join meta partition {id}", free.addr))
    }

    /// Maintenance hides a node until it expires, unless another one is down.
    async fn maintain(&mut self, down: &[String]) -> Judged {
        self.order(&format!("/maintenance?node={}&for=1m&format=json", down[0])).await?;
        let shown = if down.len() == 1 { 0 } else { down.len() as u64 };
        let is_right =
            |it: &Value| super::truth::problems(it).get("NODE_DOWN").unwrap_or(&0) == &shown;
        self.pass(50).await?;
        self.shows_now(HEALTH, format!("{shown} nodes down"), is_right).await?;
        self.pass(REPORTED_WITHIN + 1).await?;
        self.health_has("NODE_DOWN", down.len()).await
    }

    async fn is_counted(&mut self) -> Judged {
        let nodes = self.nodes(Kind::Data);
        let (mut total, mut used, mut available) = (0, 0, 0);
        for node in &nodes {
            let (size, taken) = self.fleet().space(&node.addr);
            (total, used) = (total + size, used + taken);
            available += if node.up { size - taken } else { 0 };
        }
        let zone = &nodes[0].zone;
        let up =
            |kind| self.nodes(kind).iter().filter(|it| it.up && it.zone == *zone).count() as f64;
        let in_zone = nodes.iter().filter(|it| it.zone == *zone);
        let of_zone = in_zone.map(|it| self.fleet().space(&it.addr));
        let (zone_total, zone_used) = of_zone.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
        let (gib, in_zone) =
            (|bytes: u64| bytes as f64 / GIB as f64, format!("/ZoneStatInfo/{zone}"));
        let wanted = [
            ("/DataNodeStatInfo/TotalGB".to_owned(), gib(total).floor()),
            ("/DataNodeStatInfo/UsedGB".to_owned(), gib(used).floor()),
            ("/DataNodeStatInfo/AvailGB".to_owned(), gib(available).floor()),
            ("/MetaNodeStatInfo/UsedGB".to_owned(), self.nodes(Kind::Meta).len() as f64),
            (format!("{in_zone}/DataNodeStat/TotalGB"), gib(zone_total)),
            (format!("{in_zone}/DataNodeStat/UsedGB"), gib(zone_used)),
            (format!("{in_zone}/DataNodeStat/AvailGB"), gib(zone_total - zone_used)),
            (format!("{in_zone}/DataNodeStat/UsedRatio"), gib(zone_used) / gib(zone_total)),
            (format!("{in_zone}/DataNodeStat/WritableNodes"), up(Kind::Data)),
            (format!("{in_zone}/MetaNodeStat/WritableNodes"), up(Kind::Meta)),
        ];
        // Figures are rounded to two decimals.
        let shown = |it: &Value, at: &str| it.pointer(at).and_then(Value::as_f64);
        let is_true = |it: &Value| {
            wanted.iter().all(|(at, n)| shown(it, at).is_some_and(|it| (it - n).abs() < 0.011))
        };
        self.shows("/cluster/stat", format!("{wanted:?}"), is_true).await
    }
}
