//! A wrong number of replicas is corrected if, and only if, that is enabled.

use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::desk::{CHECKED_WITHIN, Desk};
use cfs_sim::run::operations::{Judged, VOLUME};

pub async fn repair_replicas(desk: &mut Desk) -> Judged {
    let all = Vec::from_iter(desk.holders(Kind::Data, VOLUME));
    let (id, hosts) = desk.stream.pick(&all).clone();
    let count = |it: &Desk| it.holders(Kind::Data, VOLUME).get(&id).map_or(0, Vec::len);
    let zone = desk.fleet().zone_of(&hosts[0]);
    let free =
        desk.nodes(Kind::Data).into_iter().find(|it| it.zone == zone && !hosts.contains(&it.addr));
    let free = free.expect("a zone has a spare node").addr;
    let wrong = match desk.stream.below(3) {
        0 => return abort_a_move(desk, id, &hosts).await,
        1 => {
            desk.order(&format!("/dataReplica/delete?id={id}&addr={}", hosts[0])).await?;
            desk.health_has("PARTITION_SHORT", 1).await?;
            desk.is_refused(&format!("/dataReplica/delete?id={id}&addr={}", hosts[1])).await?;
            hosts.len() - 1
        }
        _ => {
            desk.order(&format!("/dataReplica/add?id={id}&addr={free}")).await?;
            hosts.len() + 1
        }
    };
    desk.moves_end().await?;
    desk.pass(CHECKED_WITHIN).await?;
    desk.expect(count(desk) == wrong, format!("partition {id} keeps {wrong} replicas"))?;
    desk.order("/admin/setNodeInfo?autoDpMetaRepair=true").await?;
    let is_corrected = |it: &Desk| it.state().moves.is_empty() && count(it) == hosts.len();
    desk.until("the number of replicas is corrected", is_corrected).await?;
    desk.order("/admin/setNodeInfo?autoDpMetaRepair=false").await.map(drop)
}

/// A move that is cancelled by force before its verification leaves the old replicas, and no other.
async fn abort_a_move(desk: &mut Desk, id: u64, hosts: &[String]) -> Judged {
    desk.order(&format!("/dataPartition/decommission?id={id}&addr={}", hosts[0])).await?;
    let filling =
        |it: &Desk| it.state().moves.values().find(|mv| mv.phase.fills()).map(|mv| mv.number);
    desk.until("the move begins", |it| filling(it).is_some() || it.state().moves.is_empty())
        .await?;
    let Some(number) = filling(desk) else { return Ok(()) };
    desk.ask(&format!("/moves/cancel?number={number}&force=true")).await;
    desk.moves_end().await?;
    let was_verified = desk.state().past_moves[&number].last.transfer.evidence.is_some();
    let now = desk.holders(Kind::Data, VOLUME).remove(&id).unwrap_or_default();
    desk.expect(
        now == hosts || was_verified,
        format!("partition {id} stays on {hosts:?}, not {now:?}"),
    )
}
