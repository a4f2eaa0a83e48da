//! Replicas of meta partitions: adding, deleting and moving one.

use super::meta_partition::known;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::number::parse_bool;
use crate::master;
use crate::master::moves::MetaMove;
use crate::plan::placement::refuse_same_machine;
use crate::wire::reply::{ApiError, code};

pub const ROUTES: &[Route] = &[
    route(
        "/metaPartition/decommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "move one replica of a meta partition",
    )
    .ticket(0xa0200, "master:decommissionmetapartition")
    .limiter("admindecommissionmetapartition")
    .waits_for_nodes()
    .reads(&[must("id", U64), must("addr", Text), may("plan", Bool)])
    .to(&decommission),
    route("/metaReplica/add", GET_POST, Leader, Change, Operator, "add a meta replica")
        .ticket(0xa0500, "master:addmetareplica")
        .limiter("adminaddmetareplica")
        .waits_for_nodes()
        .reads(&[must("id", U64), must("addr", Text)])
        .dry_runs()
        .to(&add),
    route("/metaReplica/delete", GET_POST, Leader, Change, Operator, "delete a meta replica")
        .ticket(0xa0600, "master:deletemetareplica")
        .limiter("admindeletemetareplica")
        .waits_for_nodes()
        .reads(&[must("id", U64), must("addr", Text), may("force", Bool)])
        .dry_runs()
        .to(&delete),
];

/// `/metaReplica/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    let partition = known(&ctx, id)?;
    if !ctx.master.config.allow_multiple_replicas_on_same_machine && !partition.has_host(&addr) {
        let hosts: Vec<String> = partition.hosts.iter().cloned().chain([addr.clone()]).collect();
        refuse_same_machine(&hosts).map_err(|why| why.with_code(code::PARAM_ERROR))?;
    }
    master::moves::meta::add_meta_replica(&ctx.master, &ctx.actor(), id, &addr).await?;
    Ok(Reply::text(format!("meta partitionID :{id}  add replica [{addr}] successfully")))
}

/// `/metaReplica/delete`.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    known(&ctx, id)?;
    // A bad value counts as false.
    let force = parse_bool(p.get("force")).unwrap_or(false);
    master::moves::meta::delete_meta_replica(&ctx.master, &ctx.actor(), id, &addr, force).await?;
    Ok(Reply::text(format!("meta partitionID :{id}  delete replica [{addr}] successfully")))
}

/// Refuses moves of meta partitions while the cluster forbids them.
pub fn allowed(ctx: &Ctx) -> Result<(), ApiError> {
    match ctx.master.state().settings.forbid_mp_decommission {
        true => Err(ApiError::internal("cluster mataPartition decommission switch is disabled")
            .more("to allow it again: cfs-master ctl settings set ForbidMpDecommission false")),
        false => Ok(()),
    }
}

/// `/metaPartition/decommission`. Our own `plan=true` only shows what it would do.
pub async fn decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    known(&ctx, id)?;
    allowed(&ctx)?;
    let request = MetaMove { partition: id, from: addr, to: String::new() };
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::meta::preview_meta_moves(&ctx.master, &[request])));
    }
    master::moves::meta::migrate_meta_replica(&ctx.master, &ctx.actor(), &request).await?;
    Ok(Reply::text(format!(
        "{} partitionID :{id}  decommissionMetaPartition successfully",
        ctx.route.path
    )))
}
