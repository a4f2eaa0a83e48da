//! O5: a volume gets data partitions when too few are writable, and a meta partition when its last one fills
//! up; neither while the cluster is frozen. A full volume is read-only until it is expanded.

use super::desk::{Desk, CAPACITY, CHECKED_WITHIN};
use super::Judged;
use crate::nodes::Kind;
use crate::run::request::AUTH_KEY;
use cfs_master::limits::GIB;
use serde_json::{json, Value};

const GROWING: &str = "growing";
/// The writable data partitions that a volume is kept at.
const WRITABLE: usize = 10;

impl Desk {
    async fn has_writable(&mut self, count: usize) -> Judged {
        let is_right = |view: &Value| {
            let all = view["DataPartitions"].as_array();
            all.is_some_and(|all| all.iter().filter(|it| it["Status"] == 2).count() == count)
        };
        let target = format!("/client/partitions?name={GROWING}");
        self.shows(&target, format!("{count} writable partitions"), is_right).await
    }

    pub(super) async fn fill(&mut self) -> Judged {
        self.create(
            GROWING,
            &format!("dpCount=3&dpReadOnlyWhenVolFull=true&{}", self.zones(false)),
        )
        .await?;
        self.order("/cluster/freeze?enable=true").await?;
        // Partitions that are being created still arrive.
        self.pass(3).await?;
        let ids: Vec<u64> = self.holders(Kind::Data, GROWING).into_keys().collect();
        let is_volume_full = self.stream.chance(500);
        if is_volume_full {
            ids.iter().for_each(|id| self.replicas_report(Kind::Data, *id, &json!({"Used": 0})));
            for (used, code) in [(CAPACITY - 1, "VOLUME_NEARLY_FULL"), (CAPACITY, "VOLUME_FULL")] {
                self.replicas_report(Kind::Data, ids[0], &json!({"Used": used * GIB}));
                self.health_has(code, 1).await?;
            }
            self.order("/cluster/freeze?enable=false").await?;
        } else {
            // A partition keeps 10 GiB free.
            let ways = [json!({"PartitionStatus": 1}), json!({"Total": 11 * GIB, "Used": GIB})];
            ids.iter()
                .zip(ways.iter().cycle())
                .for_each(|(id, way)| self.replicas_report(Kind::Data, *id, way));
            self.health_has("VOLUME_NO_WRITES", 1).await?;
        }
        self.has_writable(0).await?;
        self.pass(CHECKED_WITHIN).await?;
        self.expect(
            self.holders(Kind::Data, GROWING).len() == ids.len(),
            "no partition is created",
        )?;
        self.order(&match is_volume_full {
            true => {
                format!("/vol/expand?name={GROWING}&authKey={AUTH_KEY}&capacity={}", 2 * CAPACITY)
            }
            false => "/cluster/freeze?enable=false".to_owned(),
        })
        .await?;
        self.has_writable(WRITABLE).await?;
        self.delete(GROWING).await
    }

    /// The last meta partition is split above three quarters of a step of inodes.
    pub(super) async fn split(&mut self) -> Judged {
        self.create(GROWING, &format!("dpCount=3&{}", self.zones(false))).await?;
        let ranges = |it: &Self| {
            let parts = it.nodes(Kind::Meta).into_iter().flat_map(|node| node.parts);
            let own = parts.filter(|(_, part)| part.vol == GROWING);
            Vec::from_iter(std::collections::BTreeSet::from_iter(
                own.map(|(id, it)| (id, it.start, it.end)),
            ))
        };
        let before = ranges(self);
        self.expect(before.len() == 3, format!("a new volume has three inode ranges: {before:?}"))?;
        let (step, (last, start, _)) = (before[0].2, before[2]);
        let limit = start + step / 4 * 3;
        let is_frozen = self.stream.chance(300);
        self.order(&format!("/cluster/freeze?enable={is_frozen}")).await?;
        self.replicas_report(
            Kind::Meta,
            last,
            &json!({"MaxInodeID": limit + u64::from(is_frozen)}),
        );
        self.pass(CHECKED_WITHIN).await?;
        self.expect(ranges(self) == before, "nothing is split yet")?;
        self.order("/cluster/freeze?enable=false").await?;
        self.replicas_report(Kind::Meta, last, &json!({"MaxInodeID": limit + 1}));
        let end = limit + 1 + step / 4;
        let is_split =
            |it: &Self| matches!(ranges(it)[2..], [old, new] if (old.2, new.1) == (end, end + 1));
        self.until("the nodes get the new ranges", is_split).await?;
        self.delete(GROWING).await
    }
}
