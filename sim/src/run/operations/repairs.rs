//! O2: a wrong number of replicas is corrected if, and only if, that is enabled.

use super::desk::{Desk, CHECKED_WITHIN};
use super::{Judged, VOLUME};
use crate::nodes::Kind;

impl Desk {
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
        self.until("the number of replicas is corrected", is_corrected).await?;
        self.order("/admin/setNodeInfo?autoDpMetaRepair=false").await.map(drop)
    }

    /// A move that is cancelled by force before its verification leaves the old replicas, and no other.
    async fn abort_a_move(&mut self, id: u64, hosts: &[String]) -> Judged {
        self.order(&format!("/dataPartition/decommission?id={id}&addr={}", hosts[0])).await?;
        let filling =
            |it: &Self| it.state().moves.values().find(|mv| mv.phase.fills()).map(|mv| mv.number);
        self.until("the move begins", |it| filling(it).is_some() || it.state().moves.is_empty())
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
