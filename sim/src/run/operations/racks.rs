//! O4 with racks: new partitions, moves and the autopilot keep replicas in different racks, so a rack can be stopped.

use super::desk::{Desk, CHECKED_WITHIN, REPORTED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use cfs_master::model::{Duty, Ending};
use std::collections::{BTreeMap, BTreeSet};

const RACKED: &str = "racked";
const KINDS: [Kind; 2] = [Kind::Data, Kind::Meta];

/// The zone and the rack of each node.
type Racks = BTreeMap<String, (String, usize)>;

impl Desk {
    pub(super) async fn use_racks(&mut self) -> Judged {
        let (racks, level) = (self.assign_racks().await?, self.stream.range(1, 2));
        self.order(&format!("/admin/setNodeInfo?rackAware={level}")).await?;
        self.order("/autopilot/set?wait=1m&format=json").await?;
        let spans = self.options.zones > 1 && self.stream.chance(500);
        self.create(RACKED, &format!("dpCount=10&{}", self.zones(spans))).await?;
        self.expect(self.is_spread(RACKED, &racks), "no new partition has two replicas in a rack")?;
        self.pass(2 * REPORTED_WITHIN).await?;
        // Rack 0 has a spare node in each zone that volumes use.
        for (kind, path) in KINDS.into_iter().zip(["dataPartition", "metaPartition"]) {
            for (id, hosts) in self.holders(kind, RACKED).into_iter().take(3) {
                if let Some(from) = hosts.iter().find(|it| racks[*it].1 == 0) {
                    self.order(&format!("/{path}/decommission?id={id}&addr={from}")).await?;
                }
            }
        }
        self.moves_end().await?;
        self.expect(self.is_spread(RACKED, &racks), "no move puts two replicas into a rack")?;
        self.delete(RACKED).await?;
        if !self.is_spread(VOLUME, &racks) {
            self.outlast_backoff().await?;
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
        self.shows(&target, 0, "its rack and version", |it| {
            it["Rack"] == rack && it["Version"] == "v3.6.0"
        })
        .await?;
        Ok(racks)
    }

    /// `placement` skips a partition for an hour after a failed or cancelled move.
    pub(super) async fn outlast_backoff(&mut self) -> Judged {
        let state = self.state();
        let stopped = state
            .past_moves
            .values()
            .filter(|it| matches!(it.ending, Ending::Failed | Ending::Cancelled));
        let left = stopped.map(|it| it.ended + 3_600 - self.env.wall().secs()).fold(0, i64::max);
        self.pass(left.unsigned_abs()).await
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
        self.shows(&format!("/okToStop?{named}"), CHECKED_WITHIN, "a yes", |it| {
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
