//! O2: a scrub blames exactly the damaged replica and replaces it. A wrong number of replicas is corrected
//! if, and only if, that is enabled.

use super::desk::{Desk, CHECKED_WITHIN, REPORTED_WITHIN};
use super::truth::MOVED_WITHIN;
use super::{Judged, VOLUME};
use crate::nodes::{Damage, Kind};
use crate::run::writer::Writer;
use serde_json::{json, Value};

/// An extent of two pages that every partition has.
const EXTENT: u64 = 1_025;
const SCRUBBED: &str = "scrubbed";

impl Desk {
    pub(super) async fn scrub(&mut self) -> Judged {
        let findings = self.scrub_with("deep=true").await?;
        self.expect(findings == json!([]), format!("intact replicas raise no alarm: {findings}"))?;
        self.create(SCRUBBED, &format!("dpCount=3&{}", self.zones(false))).await?;
        self.pass(REPORTED_WITHIN).await?;
        let (id, hosts) = self.holders(Kind::Data, SCRUBBED).pop_first().unwrap_or_default();
        let (bad, offset) = (self.stream.pick(&hosts).clone(), self.stream.below(8_192));
        self.writer = None;
        self.fleet().damage(&bad, id, EXTENT, Damage::Rot(offset));
        let findings = self.scrub_with(&format!("volume={SCRUBBED}&deep=true")).await?;
        self.expect(
            findings == json!([[EXTENT, [bad], true]]),
            format!("{bad} is blamed: {findings}"),
        )?;
        self.health_has("REPLICA_DAMAGED", 1).await?;
        self.fails_over = self.stream.chance(300);
        self.order(&format!("/scrub/start?id={id}&deep=true&repair=true&format=json")).await?;
        self.until(MOVED_WITHIN, "the replica is replaced", |it| {
            !it.held(&bad, None).contains(&id)
        })
        .await?;
        self.moves_end().await?;
        let hosts = self.holders(Kind::Data, SCRUBBED).remove(&id).unwrap_or_default();
        let whole = hosts.iter().filter(|it| self.fleet().lost_write(Kind::Data, it, id).is_none());
        self.expect(
            whole.count() == 3,
            format!("partition {id} has three good replicas on {hosts:?}"),
        )?;
        self.health_has("REPLICA_DAMAGED", 0).await?;
        self.writer = Some(Writer::new(self.options.seed));
        self.delete(SCRUBBED).await
    }

    /// Runs a scrub. Returns the extent, the nodes and the certainty of each finding.
    async fn scrub_with(&mut self, params: &str) -> Judged<Value> {
        const STATUS: &str = "/scrub/status?format=json";
        self.order(&format!("/scrub/start?{params}&format=json")).await?;
        self.shows(STATUS, MOVED_WITHIN, "no running scrub", |it| it["Running"] == json!([]))
            .await?;
        let status = self.order(STATUS).await?;
        let findings = status["Findings"].as_array().into_iter().flatten();
        Ok(findings.map(|it| json!([it["Extent"], it["Nodes"], it["Certain"]])).collect())
    }

    pub(super) async fn repair_replicas(&mut self) -> Judged {
        let all = Vec::from_iter(self.holders(Kind::Data, VOLUME));
        let (id, hosts) = self.stream.pick(&all).clone();
        let count = |it: &Self| it.holders(Kind::Data, VOLUME).get(&id).map_or(0, Vec::len);
        let zone = self.fleet().zone_of(&hosts[0]);
        let free = self
            .nodes(Kind::Data)
            .into_iter()
            .find(|it| it.zone == zone && !hosts.contains(&it.addr));
        let free = free.expect("a zone has a spare node").addr;
        let wrong = match self.stream.below(3) {
            0 => return self.abort_a_move(id, &hosts).await,
            1 => {
                self.order(&format!("/dataReplica/delete?id={id}&addr={}", hosts[0])).await?;
                self.health_has("PARTITION_SHORT", 1).await?;
                self.is_refused(&format!("/dataReplica/delete?id={id}&addr={}", hosts[1])).await?;
                hosts.len() - 1
            }
            _ => {
                self.order(&format!("/dataReplica/add?id={id}&addr={free}")).await?;
                hosts.len() + 1
            }
        };
        self.moves_end().await?;
        self.pass(CHECKED_WITHIN).await?;
        self.expect(count(self) == wrong, format!("partition {id} keeps {wrong} replicas"))?;
        self.order("/admin/setNodeInfo?autoDpMetaRepair=true").await?;
        let is_corrected = |it: &Self| it.state().moves.is_empty() && count(it) == hosts.len();
        self.until(MOVED_WITHIN, "the number of replicas is corrected", is_corrected).await?;
        self.order("/admin/setNodeInfo?autoDpMetaRepair=false").await.map(drop)
    }

    /// A move that is cancelled by force before its verification leaves the old replicas, and no other.
    async fn abort_a_move(&mut self, id: u64, hosts: &[String]) -> Judged {
        self.order(&format!("/dataPartition/decommission?id={id}&addr={}", hosts[0])).await?;
        let filling =
            |it: &Self| it.state().moves.values().find(|mv| mv.phase.fills()).map(|mv| mv.number);
        self.until(CHECKED_WITHIN, "the move begins", |it| {
            filling(it).is_some() || it.state().moves.is_empty()
        })
        .await?;
        let Some(number) = filling(self) else { return Ok(()) };
        self.ask(&format!("/moves/cancel?number={number}&force=true")).await;
        self.moves_end().await?;
        let was_verified = self.state().past_moves[&number].last.transfer.evidence.is_some();
        let now = self.holders(Kind::Data, VOLUME).remove(&id).unwrap_or_default();
        self.expect(
            now == hosts || was_verified,
            format!("partition {id} stays on {hosts:?}, not {now:?}"),
        )
    }
}
