//! The drain of a meta node is a goal: it waits for room and serves late replicas, but stops where an operator says so.

use cfs_master::model::{BalancePlan, PartitionKind};
use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::desk::{CHECKED_WITHIN, Desk, REPORTED_WITHIN, read_only};
use cfs_sim::run::operations::{Judged, VOLUME};
use serde_json::Value;

fn drain_of(addr: &str) -> String {
    format!("/status/node?addr={addr}")
}

/// The other meta nodes use this share of their memory besides their replicas.
fn occupy_others(desk: &Desk, addr: &str, percent: u64) {
    for node in desk.nodes(Kind::Meta).iter().filter(|it| it.addr != addr) {
        let total = desk.fleet().disks(&node.addr)[0].total;
        desk.fleet().occupy(&node.addr, [total / 100 * percent, 0]);
    }
}

async fn is_removed(desk: &mut Desk, addr: &str) -> Judged {
    desk.until("the node is removed", |it| it.state().meta_node_by_addr(addr).is_none()).await?;
    desk.expect(desk.held(addr, None).is_empty(), "it is empty")?;
    desk.stop(addr);
    desk.start(addr);
    desk.ask(&format!("/admit?addr={addr}")).await;
    desk.pass(CHECKED_WITHIN).await
}

async fn no_route_moves_a_replica(desk: &mut Desk) -> Judged {
    let (id, hosts) = desk.holders(Kind::Meta, VOLUME).pop_first().unwrap();
    let spare = desk.nodes(Kind::Meta).into_iter().find(|it| !hosts.contains(&it.addr)).unwrap();
    for target in [
        format!("/metaPartition/decommission?id={id}&addr={}", hosts[0]),
        format!(
            "/metaNode/migratePartition?id={id}&srcAddr={}&targetAddr={}",
            hosts[0], spare.addr
        ),
    ] {
        let reply = desk.ask(&target).await.to_string();
        desk.expect(reply.contains("switch is disabled"), format!("{target} is refused: {reply}"))?;
    }
    Ok(())
}

/// It has started with room for its replicas, and a second volume is deleted while it waits.
pub async fn waits_for_room(desk: &mut Desk) -> Judged {
    desk.create("doomed", &format!("dpCount=3&{}", desk.zones(false))).await?;
    let addr = desk.holders(Kind::Meta, "doomed").into_values().flatten().next().unwrap();
    let (held, forbid) =
        (desk.held(&addr, None), "/cluster/forbidMetaPartitionDecommission?enable");
    desk.order("/autopilot/set?duty=all&mode=off&format=json").await?;
    // A new leader starts no move before all nodes have reported.
    desk.fail_over();
    desk.pass(REPORTED_WITHIN).await?;
    desk.order(&format!("/metaNode/offline?addr={addr}")).await?;
    desk.order(&format!("{forbid}=true")).await?;
    no_route_moves_a_replica(desk).await?;
    occupy_others(desk, &addr, 80);
    desk.pass(CHECKED_WITHIN).await?;
    desk.order(&format!("{forbid}=false")).await?;
    desk.pass(1_000).await?;
    let lacks_room = |it: &Value| {
        it["Drain"]["State"] == "running" && it["Drain"]["Note"].to_string().contains("75 %")
    };
    desk.shows_now(&drain_of(&addr), "that it waits for room", lacks_room).await?;
    desk.expect(held == desk.held(&addr, None), "nothing has moved")?;
    desk.delete("doomed").await?;
    occupy_others(desk, &addr, 0);
    is_removed(desk, &addr).await?;
    let is_done = |it: &Value| it["status"] == "done" && it["doneCount"] == held.len();
    desk.shows_now("/metaNode/getBalanceTask", "a finished plan", is_done).await
}

/// A plan that lacks a replica, as one does whose node has got it late, or that the Go master has made.
pub async fn moves_what_its_plan_lacks(desk: &mut Desk) -> Judged {
    let addr = desk.any_host(Kind::Meta).addr;
    desk.order(&format!("/metaNode/offline?addr={addr}")).await?;
    desk.order("/metaNode/stopBalanceTask").await?;
    let planned =
        |it: &Desk| it.state().balance_plan.as_deref().map_or(0, |it: &BalancePlan| it.total);
    let before = planned(desk);
    desk.order(&format!("{}false", read_only(Kind::Meta, &addr))).await?;
    desk.pass(REPORTED_WITHIN).await?;
    desk.create("late", &format!("dpCount=3&{}", desk.zones(false))).await?;
    desk.order("/metaNode/runBalanceTask").await?;
    is_removed(desk, &addr).await?;
    desk.expect(planned(desk) > before, "the plan has gained the late replicas")?;
    desk.delete("late").await
}

/// With and without a plan. Several other nodes could take the replica.
pub async fn repeats_no_cancelled_move(desk: &mut Desk) -> Judged {
    for without_plan in [false, true] {
        let addr = desk.any_host(Kind::Meta).addr;
        let drain = format!("/metaNode/offline?addr={addr}&withoutPlan={without_plan}");
        // No new replica is verified, so each move can still be rolled back.
        desk.fleet().addrs().iter().for_each(|it| desk.fleet().fail_to_store(it, true));
        desk.order(&drain).await?;
        desk.until("a move begins", |it| !it.state().moves.is_empty()).await?;
        let mv = desk.state().moves.values().next().unwrap().clone();
        desk.order(&format!("/moves/cancel?number={}", mv.number)).await?;
        desk.until("it ends", |it| it.state().past_moves.contains_key(&mv.number)).await?;
        desk.fleet().addrs().iter().for_each(|it| desk.fleet().fail_to_store(it, false));
        let has_failed = |it: &Value| it["Drain"]["State"] == "failed";
        desk.shows(&drain_of(&addr), "a failed drain", has_failed).await?;
        desk.pass(400).await?;
        let says_why =
            |it: &Value| has_failed(it) && it["Drain"]["Note"].to_string().contains("cancelled");
        desk.shows_now(&drain_of(&addr), "the cancelled move", says_why).await?;
        let is_kept =
            mv.kind == PartitionKind::Meta && desk.held(&addr, None).contains(&mv.partition.0);
        desk.expect(is_kept, "its replica stays")?;
        desk.order(&drain).await?;
        is_removed(desk, &addr).await?;
    }
    Ok(())
}
