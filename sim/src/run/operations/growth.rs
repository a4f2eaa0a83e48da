//! O5: a volume gets data partitions when too few are writable, unless the cluster is frozen.
//! A full volume is read-only until it is expanded.

use super::Judged;
use super::desk::{CAPACITY, CHECKED_WITHIN, Desk};
use crate::nodes::Kind;
use crate::run::clients::request::AUTH_KEY;
use cfs_master::limits::GIB;
use serde_json::{Value, json};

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
}
