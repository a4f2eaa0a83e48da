//! Routes of the raft group of the masters: add, remove, status.

use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::ids::MasterId;
use crate::master;
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    route("/raftNode/add", GET_POST, Leader, Change, Admin, "add a master to the raft group")
        .ticket(0x80200, "master:addraftnode")
        .limiter("addraftnode")
        .reads(&[must("id", U64), must("addr", Text)])
        .dry_runs()
        .to(&add),
    route(
        "/raftNode/remove",
        GET_POST,
        Leader,
        Change,
        Admin,
        "remove a master from the raft group",
    )
    .ticket(0x80300, "master:removeraftnode")
    .limiter("removeraftnode")
    .reads(&[must("id", U64), must("addr", Text), may("force", Bool)])
    .dry_runs()
    .to(&remove),
    open("/get/raftStatus", GET_POST, Leader, Read, Reader, "raft status of the master group")
        .limiter("raftstatus")
        .to(&status),
];

/// `id` and `addr` of a master.
fn member(p: &Params) -> Result<(MasterId, &str), ApiError> {
    let id = p.value::<u64>("id")?;
    let addr = p.required("addr")?;
    if !addr.contains(':') {
        return Err(ApiError::bad_key("addr").more("addr must have the form ip:port"));
    }
    Ok((MasterId(id), addr))
}

/// `/raftNode/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (id, addr) = member(&p)?;
    let added = master::group::masters::add_master(&ctx.master, id, addr).await;
    added.map_err(|e| ApiError::internal(format!("action[addRaftNode] error: {e}")).more_of(&e))?;
    Ok(Reply::text(format!("add  raft node id :{id}, addr:{addr} successfully \n")))
}

/// `/raftNode/remove`. Our own `force=true` also removes a master that the quorum needs.
pub async fn remove(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (id, addr) = member(&p)?;
    let force = p.valid_or("force", false)?;
    let removed = master::group::masters::remove_master(&ctx.master, id, force).await;
    removed.map_err(|e| {
        ApiError::internal(format!("action[removeRaftNode] error: {e}")).more_of(&e)
    })?;
    Ok(Reply::text(format!("remove  raft node id :{id},adr:{addr} successfully\n")))
}

/// `/get/raftStatus`.
pub async fn status(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&ctx.master.raft_status()))
}
