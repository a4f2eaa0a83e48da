//! O2: a scrub blames exactly the damaged replicas, and replaces one only if it is certain.

use super::Judged;
use super::desk::{CHECKED_WITHIN, Desk, REPORTED_WITHIN};
use crate::nodes::{Damage, Kind};
use crate::run::clients::writer::Writer;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// An extent of two pages that every partition has.
pub(super) const EXTENT: u64 = 1_025;
const SCRUBBED: &str = "scrubbed";

impl Desk {
    pub(super) async fn scrub(&mut self) -> Judged {
        if self.options.seed.is_multiple_of(2) {
            self.order(&format!("/verifier/set?port={}", cfs_master::verifier::PORT_DEFAULT))
                .await?;
            self.pass(45).await?;
        }
        let findings = self.scrub_with("deep=true").await?;
        self.expect(findings == json!([]), format!("intact replicas raise no alarm: {findings}"))?;
        let (rot, stale) = (Damage::Rot(self.stream.below(8_192)), Damage::Stale(4_096));
        // The damage, and on how many of how many replicas.
        let cases = [(rot, 1, 3), (stale, 1, 3), (rot, 2, 3), (stale, 1, 2)];
        let (damage, count, replicas) =
            *self.stream.pick(&cases[..if self.is_set("faultDomain") { 3 } else { 4 }]);
        self.create(SCRUBBED, &format!("dpCount=3&replicaNum={replicas}&{}", self.zones(false)))
            .await?;
        self.pass(REPORTED_WITHIN).await?;
        let (id, mut hosts) = self.holders(Kind::Data, SCRUBBED).pop_first().unwrap_or_default();
        hosts.rotate_left(self.stream.below(replicas) as usize);
        self.writer = None;
        hosts[..count].iter().for_each(|bad| self.fleet().damage(bad, id, EXTENT, damage));
        // Rot contradicts the stored CRC, so even a majority is blamed. Of two other versions, either may be right.
        let is_certain = replicas == 3;
        let blamed = BTreeSet::from_iter(&hosts[..if is_certain { count } else { 2 }]);
        let findings = self.scrub_with(&format!("volume={SCRUBBED}&deep=true")).await?;
        self.expect(
            findings == json!([[EXTENT, blamed, is_certain]]),
            format!("{blamed:?} are blamed: {findings}"),
        )?;
        self.health_has(if is_certain { "REPLICA_DAMAGED" } else { "REPLICAS_DIFFER" }, 1).await?;
        self.order(&format!("/scrub/start?id={id}&deep=true&repair=true&format=json")).await?;
        match (is_certain, count) {
            (true, 1) => self.is_replaced(id, &hosts[0]).await?,
            _ => {
                self.pass(CHECKED_WITHIN).await?;
                let good = &hosts[count];
                self.expect(
                    self.held(good, None).contains(&id),
                    format!("{good} keeps the only good replica"),
                )?;
                self.expect(is_certain || self.state().moves.is_empty(), "nothing moves in doubt")?;
            }
        }
        self.delete(SCRUBBED).await?;
        self.writer = Some(Writer::new(self.options.seed));
        Ok(())
    }

    async fn is_replaced(&mut self, id: u64, bad: &str) -> Judged {
        self.until("the repair begins", |it| !it.state().moves.is_empty()).await?;
        self.fails_over = self.stream.chance(300);
        self.until("the replica is replaced", |it| !it.held(bad, None).contains(&id)).await?;
        self.moves_end().await?;
        let hosts = self.holders(Kind::Data, SCRUBBED).remove(&id).unwrap_or_default();
        let whole = hosts.iter().filter(|it| self.fleet().lost_write(Kind::Data, it, id).is_none());
        self.expect(
            whole.count() == 3,
            format!("partition {id} has three good replicas on {hosts:?}"),
        )?;
        self.health_has("REPLICA_DAMAGED", 0).await
    }

    /// Runs a scrub. Returns the extent, the sorted nodes and the certainty of each finding.
    pub(super) async fn scrub_with(&mut self, params: &str) -> Judged<Value> {
        const STATUS: &str = "/scrub/status?format=json";
        self.order(&format!("/scrub/start?{params}&format=json")).await?;
        self.shows(STATUS, "no running scrub", |it| it["Running"] == json!([])).await?;
        let status = self.order(STATUS).await?;
        let row = |it: &Value| {
            let nodes = it["Nodes"].as_array().into_iter().flatten().filter_map(Value::as_str);
            json!([it["Extent"], BTreeSet::from_iter(nodes), it["Certain"]])
        };
        Ok(status["Findings"].as_array().into_iter().flatten().map(row).collect())
    }
}
