//! A meta partition that fills up is split, and a balance plan relieves an overloaded meta node.

use cfs_master::limits::GIB;
use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::Judged;
use cfs_sim::run::operations::desk::{CHECKED_WITHIN, Desk};
use serde_json::json;

const GROWING: &str = "growing";

/// The last meta partition is split above three quarters of a step of inodes.
pub async fn split(desk: &mut Desk) -> Judged {
    desk.create(GROWING, &format!("dpCount=3&{}", desk.zones(false))).await?;
    let ranges = |it: &Desk| {
        let parts = it.nodes(Kind::Meta).into_iter().flat_map(|node| node.parts);
        let own = parts.filter(|(_, part)| part.vol == GROWING);
        Vec::from_iter(std::collections::BTreeSet::from_iter(
            own.map(|(id, it)| (id, it.start, it.end)),
        ))
    };
    let before = ranges(desk);
    desk.expect(before.len() == 3, format!("a new volume has three inode ranges: {before:?}"))?;
    let (step, (last, start, _)) = (before[0].2, before[2]);
    let limit = start + step / 4 * 3;
    let is_frozen = desk.stream.chance(300);
    desk.order(&format!("/cluster/freeze?enable={is_frozen}")).await?;
    desk.replicas_report(Kind::Meta, last, &json!({"MaxInodeID": limit + u64::from(is_frozen)}));
    desk.pass(CHECKED_WITHIN).await?;
    desk.expect(ranges(desk) == before, "nothing is split yet")?;
    desk.order("/cluster/freeze?enable=false").await?;
    desk.replicas_report(Kind::Meta, last, &json!({"MaxInodeID": limit + 1}));
    let end = limit + 1 + step / 4;
    let is_split =
        |it: &Desk| matches!(ranges(it)[2..], [old, new] if (old.2, new.1) == (end, end + 1));
    desk.until("the nodes get the new ranges", is_split).await?;
    desk.delete(GROWING).await
}

pub async fn balance(desk: &mut Desk) -> Judged {
    desk.is_refused("/metaNode/createBalanceTask").await?;
    let addr = desk.any_host(Kind::Meta).addr;
    let before = desk.held(&addr, None);
    // A small node, so that any other one has room for its replicas.
    desk.reports(&addr, &json!({"Total": 5 * GIB, "Used": 4 * GIB}));
    desk.health_has("NODE_FULL", 1).await?;
    desk.order("/metaNode/createBalanceTask").await?;
    desk.order("/metaNode/runBalanceTask").await?;
    if desk.stream.chance(300) {
        desk.order("/metaNode/stopBalanceTask").await?;
        desk.pass(1).await?;
        desk.moves_end().await?;
        return desk.order("/metaNode/deleteBalanceTask").await.map(drop);
    }
    desk.plan_ends().await?;
    desk.moves_end().await?;
    desk.expect(!before.is_subset(&desk.held(&addr, None)), format!("{addr} is relieved"))
}
