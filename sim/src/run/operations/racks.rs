//! O4 with racks: the autopilot spreads the replicas over them, so that a rack can be stopped.

use super::desk::{Desk, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use cfs_master::model::Duty;
use std::collections::{BTreeMap, BTreeSet};

const KINDS: [Kind; 2] = [Kind::Data, Kind::Meta];

/// The zone and the rack of each node.
type Racks = BTreeMap<String, (String, usize)>;

impl Desk {
    pub(super) async fn use_racks(&mut self) -> Judged {
        let (racks, level) = (self.assign_racks().await?, self.stream.range(1, 2));
        self.order(&format!("/admin/setNodeInfo?rackAware={level}")).await?;
        self.order("/autopilot/set?wait=1m&format=json").await?;
        if !self.is_spread(VOLUME, &racks) {
            self.let_work(Duty::Placement, |it| it.is_spread(VOLUME, &racks)).await?;
        }
        if self.holders(Kind::Data, VOLUME).values().all(|it| it.len() == 3) {
            self.stop_rack(&racks).await?;
        }
        self.order("/admin/setNodeInfo?rackAware=0").await?;
        self.order(&format!("/admin/setRack?rack=default&addr={}", self.fleet().addrs().join(",")))
            .await
            .map(drop)
    }

    /// Three racks in each zone. One node is upgraded to CubeFS 3.6, and names its rack itself.
    async fn assign_racks(&mut self) -> Judged<Racks> {
        let (mut racks, mut counts) = (Racks::new(), BTreeMap::new());
        for node in self.fleet().dump() {
            let count = counts.entry((node.kind, node.zone.clone())).or_insert(0);
            racks.insert(node.addr, (node.zone, *count % 3));
            *count += 1;
        }
        let upgraded = self.stream.pick(&self.cluster.fleet().addrs()).clone();
        for (addr, (_, rack)) in racks.iter().filter(|it| *it.0 != upgraded) {
            self.order(&format!("/admin/setRack?addr={addr}&rack=r{rack}")).await?;
        }
        let rack = format!("r{}", racks[&upgraded].1);
        self.stop(&upgraded);
        self.fleet().upgrade(&upgraded, &rack);
        self.start(&upgraded);
        self.pass(2 * REPORTED_WITHIN).await?;
        // The stored rack must survive a start without one.
        self.fleet().upgrade(&upgraded, "");
        let target = format!("/status/node?addr={upgraded}");
        self.shows_now(&target, "its rack and version", |it| {
            it["Rack"] == rack && it["Version"] == "v3.6.0"
        })
        .await?;
        Ok(racks)
    }

    fn is_spread(&self, volume: &str, racks: &Racks) -> bool {
        let mut all = KINDS.into_iter().flat_map(|kind| self.holders(kind, volume).into_values());
        all.all(|hosts| {
            hosts.iter().map(|it| &racks[it]).collect::<BTreeSet<_>>().len() == hosts.len()
        })
    }

    async fn stop_rack(&mut self, racks: &Racks) -> Judged {
        let place @ (zone, rack) = &racks[&self.any_host(Kind::Data).addr];
        let (named, nodes) = (
            format!("rack=r{rack}&zone={zone}&format=json"),
            racks.keys().filter(|it| racks[*it] == *place),
        );
        self.shows(&format!("/okToStop?keepWritable=false&{named}"), "a yes", |it| {
            it["Ok"] == true && it["Partitions"] != 0
        })
        .await?;
        self.order(&format!("/maintenance?{named}")).await?;
        nodes.clone().for_each(|it| self.stop(it));
        self.pass(4 * REPORTED_WITHIN).await?;
        self.health_has("NODE_DOWN", 0).await?;
        self.health_has("PARTITION_NO_MAJORITY", 0).await?;
        self.order(&format!("/maintenance?{named}&end=true")).await?;
        self.health_has("NODE_DOWN", nodes.clone().count()).await?;
        nodes.for_each(|it| self.start(it));
        Ok(())
    }
}
