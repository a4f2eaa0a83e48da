//! Balance plans: they relieve full meta nodes, or empty one.

use crate::api::handlers::data_node::unregistered;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::meta_plans::run;
use crate::features::meta_plans::run::{DRAW_UP, NoPlan};
use crate::master;
use crate::wire::reply::{ApiError, errors};

pub const ROUTES: &[Route] = &[
    open(
        "/metaNode/createBalanceTask",
        GET_POST,
        Leader,
        Change,
        Operator,
        "create a meta node balance plan",
    )
    .to(&create_balance_task),
    open("/metaNode/getBalanceTask", GET, Leader, Read, Reader, "get the balance plan")
        .to(&get_balance_task),
    open("/metaNode/runBalanceTask", GET_POST, Leader, Change, Operator, "run the balance plan")
        .to(&run_balance_task),
    open("/metaNode/stopBalanceTask", GET_POST, Leader, Change, Operator, "stop the balance plan")
        .to(&stop_balance_task),
    open(
        "/metaNode/deleteBalanceTask",
        GET_POST,
        Leader,
        Change,
        Operator,
        "delete the balance plan",
    )
    .to(&delete_balance_task),
    open(
        "/metaNode/offline",
        GET_POST,
        Leader,
        Change,
        Operator,
        "create a plan that drains a meta node",
    )
    .reads(&[must("addr", Text), may("plan", Bool), may("withoutPlan", Bool)])
    .awaited()
    .to(&offline),
];

/// A refusal shows the plan that it is about.
fn refused(none: NoPlan) -> Result<Reply, ApiError> {
    match none.plan {
        Some(plan) => Ok(Reply::refused(&none.why, &plan)),
        None => Err(none.why),
    }
}

/// `/metaNode/createBalanceTask`.
pub async fn create_balance_task(ctx: Ctx) -> Result<Reply, ApiError> {
    match run::create_plan(&ctx.master, &ctx.actor()).await {
        Ok(plan) => Ok(Reply::ok(&plan)),
        Err(none) => refused(*none),
    }
}

/// `/metaNode/getBalanceTask`.
pub async fn get_balance_task(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let plan = state
        .balance_plan
        .as_ref()
        .ok_or_else(|| ApiError::internal("no meta partition migrate plan").more(DRAW_UP))?;
    if plan.total <= 0 {
        return Err(
            ApiError::internal("Meta partition migrate plan doesn't existed.").more(DRAW_UP)
        );
    }
    Ok(Reply::ok(&**plan))
}

/// `/metaNode/runBalanceTask`.
pub async fn run_balance_task(ctx: Ctx) -> Result<Reply, ApiError> {
    run::run_plan(&ctx.master, &ctx.actor()).await?;
    Ok(Reply::text("Start running balance task successfully."))
}

/// `/metaNode/stopBalanceTask`.
pub async fn stop_balance_task(ctx: Ctx) -> Result<Reply, ApiError> {
    run::stop_plan(&ctx.master, &ctx.actor()).await?;
    Ok(Reply::text("Stop balance task successfully."))
}

/// `/metaNode/deleteBalanceTask`.
pub async fn delete_balance_task(ctx: Ctx) -> Result<Reply, ApiError> {
    run::delete_plan(&ctx.master, &ctx.actor()).await?;
    Ok(Reply::text("Delete balance plan task successfully."))
}

/// `/metaNode/offline`: removes an empty node at once, any other when it has been drained. `withoutPlan` leaves the
/// one plan to another node, or to balancing.
pub async fn offline(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = p.optional("addr").ok_or_else(|| errors::PARAM_ERROR.more("addr is missing"))?;
    let (addr, is_plan) = (ctx.resolved(addr).await, p.bool_val_or("plan", false)?);
    let has_plan = !p.bool_val_or("withoutPlan", false)?;
    let state = ctx.master.state();
    state
        .meta_node_by_addr(&addr)
        .ok_or_else(|| errors::META_NODE_NOT_EXISTS.more(unregistered(&addr)))?;
    if state.meta_partition_count_on(&addr) > 0 {
        crate::api::handlers::meta_replica::allowed(&ctx)?;
    }
    if is_plan {
        return Ok(Reply::ok(&run::preview_drain(&ctx.master, &addr, has_plan)?));
    }
    if state.meta_partition_count_on(&addr) > 0 {
        return match run::drain_node(&ctx.master, &ctx.actor(), &addr, has_plan).await {
            Ok(()) => {
                Ok(Reply::text(format!("Offline metanode {addr} at background successfully")))
            }
            Err(none) => refused(*none),
        };
    }
    if !master::moves::drains::meta_nodes::remove_meta_node_if_empty(&ctx.master, &addr).await? {
        return Err(ApiError::internal(format!(
            "meta node {addr} is still needed by meta partition moves"
        )));
    }
    Ok(Reply::text(format!("Offline metanode {addr} successfully")))
}
