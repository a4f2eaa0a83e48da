//! The route of the recovery.

use super::rules::{
    Broken, broken, has_left, incomplete, incomplete_meta, missing, possible_survivor,
};
use super::run::{self, Work};
use super::views::RecoveryView;
use crate::api::handlers::named::{self, Among};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master::nodes::fresh::{STARTING, report_now};
use crate::model::{Actor, PartitionKey, PartitionKind};
use crate::plan::cluster::capability::MOVES;
use crate::plan::cluster::liveness::Liveness;
use crate::wire::reply::ApiError;
use crate::wire::verdict::Verdict;
use std::collections::BTreeMap;

pub const ROUTES: &[Route] = &[route(
    "/recover",
    GET_POST,
    Leader,
    Change,
    Admin,
    "recover partitions that have permanently lost quorum",
)
.waits_for_nodes()
.reads(&[must("addr", Text), may("yes", Bool), may("format", Text)])
.own_ticket("master:recover")
.acts_with("yes")
.to(&recover)];

/// `/recover`: `addr` names nodes that are permanently lost, or that run and have lost replicas,
/// separated by commas. Only `yes=true` changes something.
pub async fn recover(ctx: Ctx) -> Result<Reply, ApiError> {
    let (p, master) = (ctx.form()?, &ctx.master);
    let yes = p.bool_val_or("yes", false)?;
    let named = named::all(&ctx, p.required("addr")?, Among::Storage).await?;
    let state = master.state();
    if yes && state.restored.is_some() {
        return Err(ApiError::param(
            "the metadata was restored from a backup and may list the wrong hosts",
        )
        .more("finish the restore first: cfs-master ctl adopt --yes --force"));
    }
    let mut nodes = Vec::new();
    for addr in &named {
        let kind = [PartitionKind::Data, PartitionKind::Meta]
            .into_iter()
            .find(|kind| state.peer(*kind, addr).is_some());
        let kind = kind
            .ok_or_else(|| ApiError::param(format!("no storage node has the address {addr:?}")))?;
        nodes.push((kind, addr.clone()));
    }
    // A node may have just come back, or loaded more.
    let silent = report_now(master, nodes.iter().cloned().collect()).await;
    if let Some(((_, addr), _)) = silent.iter().find(|(_, why)| *why == STARTING) {
        return Err(ApiError::param(format!("{addr} is not lost: {STARTING}"))
            .more("wait until it has loaded its partitions"));
    }
    let mut failed = BTreeMap::new();
    let mut work = look(&ctx, &nodes);
    if let (true, Ok((due, _))) = (yes, &work) {
        failed = run::carry_out(master, due).await;
        work = look(&ctx, &nodes);
    }
    let (work, unreachable) = match work {
        Ok(found) => found,
        // A node that has just died counts as live for some seconds.
        Err(why) => return Ok(Reply::refused(&why, &()).with_verdict(Verdict::No)),
    };
    let (moment, reports) = (master.moment(), master.reports());
    let cluster = moment.view(&reports);
    for it in work.broken.iter().chain(&work.missing) {
        failed.extend(MOVES.require(&reports, &it.left).err().map(|why| (it.of, why)));
    }
    let mut known = work.broken;
    known.retain(|it| !unreachable.contains_key(&it.of));
    let mut view = RecoveryView::of(&cluster, &known, work.incomplete.len());
    view.ok &= unreachable.is_empty();
    failed.extend(unreachable.iter().map(|(of, host)| (*of, no_known_survivor(host))));
    view.add(&master.state(), &work.missing, work.incomplete_meta.len(), &failed);
    ctx.verdict(&view, view.text())
}

fn no_known_survivor(host: &str) -> ApiError {
    ApiError::internal(format!("its last replica is on {host}, which is unreachable"))
        .more("start it, or specify it as lost too")
}

/// The work, and the partitions whose last replica may be on an unreachable host, with that host.
fn look(
    ctx: &Ctx,
    nodes: &[(PartitionKind, String)],
) -> Result<(Work, BTreeMap<PartitionKey, String>), ApiError> {
    let moment = ctx.master.moment();
    let reports = ctx.master.reports();
    let (cluster, state) = (moment.view(&reports), &moment.state);
    let named: Vec<String> = nodes.iter().map(|(_, addr)| addr.clone()).collect();
    let (broken, missing) = (broken(&cluster, &named), missing(&cluster, &named));
    for (kind, addr) in nodes {
        let has_lost = broken.iter().chain(&missing).any(|it| it.lost.contains(addr))
            || state.moves.values().any(|mv| mv.actor == Actor::Recover && mv.from == *addr)
            || state.past_moves.values().any(|past| has_left(past, addr));
        match reports.liveness(*kind, addr, cluster.now) {
            Liveness::Inactive => {}
            Liveness::Active if has_lost => {}
            _ => {
                return Err(ApiError::param(format!("{addr} is not known to be unreachable"))
                    .more(
                        "specify only nodes that are permanently lost, or that have lost replicas",
                    ));
            }
        }
    }
    let incomplete_meta = incomplete_meta(&cluster, &named);
    let survivor = |it: &Broken| Some((it.of, possible_survivor(&cluster, it)?.to_owned()));
    let unreachable = broken.iter().filter_map(survivor).collect();
    Ok((
        Work { broken, missing, incomplete: incomplete(state), incomplete_meta, named },
        unreachable,
    ))
}
