//! Replicas of data partitions: adding, restoring and deleting one.

use super::data_partition::known;
use super::{data_node, look};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master;
use crate::master::moves::Deletion;
use crate::model::DataPartition;
use crate::plan::placement::refuse_same_machine;
use crate::plan::volumes::writes::Budgets;
use crate::view::decommission_text::decommission_text;
use crate::wire::reply::{ApiError, no_node};

pub const ROUTES: &[Route] = &[
    open(
        "/dataPartition/recoverBackupDataReplica",
        GET,
        Leader,
        Change,
        Operator,
        "restore a data replica from its backup directory",
    )
    .reads(&[must("id", U64), must("addr", Text)])
    .to(&restore),
    route("/dataReplica/add", GET_POST, Leader, Change, Operator, "add a data replica")
        .ticket(0xb0500, "master:adddatareplica")
        .limiter("adminadddatareplica")
        .waits_for_nodes()
        .reads(&[must("id", U64), must("addr", Text), may("verify", Text)])
        .dry_runs()
        .to(&add),
    route("/dataReplica/delete", GET_POST, Leader, Change, Operator, "delete a data replica")
        .ticket(0xb0600, "master:removedatareplica")
        .limiter("admindeletedatareplica")
        .waits_for_nodes()
        .reads(&[
            must("id", U64),
            must("addr", Text),
            may("raftForceDel", Bool),
            may("force", Bool),
        ])
        .dry_runs()
        .to(&delete),
];

/// These routes have no queue, so they refuse what a decommission would wait for.
fn keep_writable(ctx: &Ctx, dp: &DataPartition) -> Result<(), ApiError> {
    let verdict = look(ctx, |cluster| Budgets::of(cluster).leaves_another(cluster, dp));
    verdict.map_err(|why| ApiError::internal(why.to_string()))
}

/// `/dataReplica/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    data_node::known(&ctx.master.state(), &addr)?;
    let dp = known(&ctx, id)?;
    if !ctx.master.config.allow_multiple_replicas_on_same_machine && !dp.has_host(&addr) {
        let hosts: Vec<String> = dp.hosts.iter().cloned().chain([addr.clone()]).collect();
        refuse_same_machine(&hosts)?;
    }
    let verifies_bytes = p.verifies_bytes()?;
    let master = &ctx.master;
    let actor = &ctx.actor();
    if !dp.has_host(&addr) {
        keep_writable(&ctx, &dp)?;
    }
    match verifies_bytes {
        true => {
            master::moves::replicas::add_compared_data_replica(master, actor, id, &addr).await?
        }
        false => master::moves::replicas::add_data_replica(master, actor, id, &addr).await?,
    }
    Ok(Reply::text(format!("data partitionID :{id}  add replica [{addr}] successfully")))
}

/// `/dataPartition/recoverBackupDataReplica`. With enough replicas v3.5.3 answers an error and
/// restores one all the same; ours changes nothing.
pub async fn restore(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    let dp = known(&ctx, id)?;
    if ctx.master.state().data_node_by_addr(&addr).is_none() {
        return Err(ApiError::internal(no_node("data", &addr)));
    }
    let refused = |why: &str| {
        Err(ApiError::internal(format!("action[recoverBackupDataReplica] [{id}] {why}")))
    };
    if dp.partition_type != 0 {
        return refused("is not normal dp, not support add or delete replica");
    }
    if dp.replicas.len() == usize::from(dp.replica_num) {
        return refused(&format!("already have {} replicas", dp.replicas.len()));
    }
    let disk =
        master::moves::replicas::restore_data_replica(&ctx.master, &ctx.actor(), id, &addr).await?;
    let info = look(&ctx, |cluster| {
        cluster.state.data_partitions.get(&id).map(|dp| decommission_text(cluster, dp))
    });
    let info = info.unwrap_or_default();
    Ok(Reply::text(format!(
        "action[recoverBackupDataReplica] dp({info})  recover replica [{addr}_{disk}] successfully"
    )))
}

/// `/dataReplica/delete`.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    let dp = known(&ctx, id)?;
    let raft_force = p.raft_force()?;
    let force = p.bool_val_or("force", false)?;
    if dp.has_host(&addr) && !force && !raft_force {
        keep_writable(&ctx, &dp)?;
    }
    master::moves::replicas::delete_data_replica(
        &ctx.master,
        &ctx.actor(),
        id,
        &addr,
        Deletion { raft_force, force },
    )
    .await?;
    Ok(Reply::text(format!("data partitionID :{id}  delete replica [{addr}] successfully")))
}
