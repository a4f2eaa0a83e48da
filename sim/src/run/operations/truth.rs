//! What the nodes hold, and O8: after each chore the cluster is whole, and the masters say so.

use super::desk::{CHECKED_WITHIN, Desk};
use super::{Judged, VOLUME};
use crate::checks::Invariant;
use crate::checks::{Violation, at_rest};
use crate::nodes::{Kind, NodeView};
use crate::run::observers::diagnosis;
use cfs_master::model::Duty;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub const HEALTH: &str = "/health?format=json";

/// The count of each problem in a reply of `/health`.
pub fn problems(health: &Value) -> BTreeMap<&str, u64> {
    let all = health["Problems"].as_array().into_iter().flatten();
    all.filter_map(|it| it["Code"].as_str().zip(it["Count"].as_u64())).collect()
}

impl Desk {
    pub fn nodes(&self, kind: Kind) -> Vec<NodeView> {
        self.fleet().dump().into_iter().filter(|it| it.kind == kind).collect()
    }

    /// Any node that holds replicas.
    pub fn any_host(&mut self, kind: Kind) -> NodeView {
        let hosts: Vec<_> =
            self.nodes(kind).into_iter().filter(|it| !it.parts.is_empty()).collect();
        self.stream.pick(&hosts).clone()
    }

    /// The partitions on a node, or on one of its disks.
    pub fn held(&self, addr: &str, disk: Option<&str>) -> BTreeSet<u64> {
        let parts = self.fleet().held(addr).into_iter();
        parts.filter(|(_, on)| disk.is_none_or(|disk| on == disk)).map(|(id, _)| id).collect()
    }

    /// The nodes that hold each partition of a volume.
    pub fn holders(&self, kind: Kind, volume: &str) -> BTreeMap<u64, Vec<String>> {
        let mut all: BTreeMap<u64, Vec<String>> = BTreeMap::new();
        for node in self.nodes(kind) {
            for (id, _) in node.parts.iter().filter(|(_, part)| part.vol == volume) {
                all.entry(*id).or_default().push(node.addr.clone());
            }
        }
        all
    }

    /// `/health` has this problem so many times; 0: not at all.
    pub async fn health_has(&mut self, code: &str, count: usize) -> Judged {
        let has = |health: &Value| problems(health).get(code).copied().unwrap_or(0) == count as u64;
        self.shows(HEALTH, format!("{count} of {code}"), has).await
    }

    pub async fn mounts(&mut self, volume: &str) -> Judged {
        let mounted = self.fleet().mount_with_3_6(&self.env, volume).await;
        self.expect(
            mounted.is_ok(),
            format!("a client of CubeFS 3.6 can use {volume}: {mounted:?}"),
        )
    }

    pub async fn moves_end(&mut self) -> Judged {
        let have_ended = |it: &Self| it.state().moves.is_empty() && it.state().leftovers.is_empty();
        self.until("all moves end", have_ended).await
    }

    /// A6, A11, T8.
    pub(super) async fn is_diagnosed(&mut self, down: &[String]) -> Judged {
        let since = self.now();
        while let Err(missed) = diagnosis::judge(&self.env, &self.cluster, down).await {
            self.persist(since, &missed, 5).await?;
        }
        Ok(())
    }

    /// `/health` says how many nodes and zones may fail, whichever they are.
    async fn tolerates_what_it_says(&mut self) -> Judged {
        let [data, meta] = [Kind::Data, Kind::Meta].map(|kind| self.holders(kind, VOLUME));
        let fewest =
            |all: &BTreeMap<u64, Vec<String>>| all.values().map(Vec::len).min().unwrap_or(1);
        // Appends need every host of a partition that is not full.
        let open = || data.iter().filter(|it| !self.fleet().usage(*it.0).1).map(|it| it.1);
        let stops_appends = open().flatten().any(|host| open().all(|it| it.contains(host)));
        let zones = |hosts: &Vec<String>| {
            BTreeSet::from_iter(hosts.iter().map(|it| self.fleet().zone_of(it))).len()
        };
        let zone = |host: &String| self.fleet().zone_of(host);
        let needs_zone = open()
            .flatten()
            .any(|host| open().all(|it| it.iter().any(|it| zone(it) == zone(host))));
        let zones = data.values().chain(meta.values()).map(zones).min().unwrap_or(1);
        let wanted = json!([
            {"Working": if stops_appends { 0 } else { (fewest(&data) - 1) / 2 }, "Whole": fewest(&data) - 1},
            {"Working": (fewest(&meta) - 1) / 2, "Whole": fewest(&meta) - 1},
            // Of at most three replicas, a majority survives only if each has its own zone.
            {"Working": usize::from(zones == 3 && !needs_zone), "Whole": zones - 1},
        ]);
        let is_true = |it: &Value| json!([it["DataNodes"], it["MetaNodes"], it["Zones"]]) == wanted;
        self.shows(HEALTH, &wanted, is_true).await
    }

    pub(super) async fn is_healthy_again(&mut self) -> Judged {
        self.fleet().heal();
        self.moves_end().await?;
        self.returns_to_zones().await?;
        self.is_diagnosed(&[]).await?;
        // O16 judges whether a node really flaps.
        let is_well = |it: &Value| problems(it).keys().all(|code| *code == "NODE_FLAPPING");
        self.shows(HEALTH, "no problem", is_well).await?;
        if self.state().volumes.len() == 1 {
            self.tolerates_what_it_says().await?;
        }
        self.state().recount().map_err(|text| Violation::new(Invariant::G6, text))?;
        let since = self.now();
        while let Err(missed) = self.agrees() {
            self.persist(since, &missed, 1).await?;
        }
        at_rest::check(self.state(), &self.fleet().dump())
    }

    /// A repair that has failed at the last free node of its zone may go to another zone. The operator then does
    /// what `/health` advises.
    async fn returns_to_zones(&mut self) -> Judged {
        let mut past = self.state().past_moves.values().map(|it| &it.last);
        if !past.any(|it| it.duty == Some(Duty::Heal) && !it.attempts.is_empty()) {
            return Ok(());
        }
        self.restore_placement().await
    }

    /// Moves the replicas that `heal` has put into another zone back, as `/health` advises.
    pub(super) async fn restore_placement(&mut self) -> Judged {
        let is_back = |health: &Value| !problems(health).contains_key("VOLUME_ZONES");
        self.pass(CHECKED_WITHIN).await?;
        if !is_back(&self.ask(HEALTH).await["data"]) {
            self.pilot("run?duty=placement").await?;
            self.shows(HEALTH, "all replicas in their zones", is_back).await?;
        }
        self.moves_end().await
    }

    pub fn is_complete(&self, volume: &str) -> Judged {
        let holders = self.holders(Kind::Data, volume);
        let mut all = self
            .state()
            .data_partitions
            .values()
            .filter(|it| holders.contains_key(&it.partition_id.0));
        let lost = all.find_map(|it| {
            it.hosts
                .iter()
                .find_map(|host| self.fleet().lost_write(Kind::Data, host, it.partition_id.0))
        });
        self.expect(lost.is_none(), format!("every replica is complete: {lost:?}"))
    }
}
