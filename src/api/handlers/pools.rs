//! The default storage pools. A client of CubeFS 3.6 crashes without them.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::model::StorageClass;
use crate::model::cubefs::pools;
use crate::view::pools::{Pool, PoolInfo};
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    open(
        "/admin/pool/list",
        GET_POST,
        Leader,
        Read,
        Reader,
        "list the three default storage pools",
    )
    .to(&list),
    open("/admin/pool/get", GET_POST, Leader, Read, Reader, "get a default storage pool")
        .reads(&[must("id", U32)])
        .to(&get),
];

fn info(ctx: &Ctx, id: u32) -> PoolInfo {
    let (pool, created) = (
        Pool::of(StorageClass(id), &ctx.master.config.blobstore_addr),
        ctx.master.state().settings.create_time,
    );
    PoolInfo { pool, create_time: created, update_time: created, status: 1 }
}

async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&[1, 2, 3].map(|id| info(&ctx, id))))
}

async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let id: u32 = ctx.form()?.value("id")?;
    pools::name(id.into()).ok_or_else(|| {
        ApiError::param(format!("there is no pool {id}: only the default pools 1 to 3 exist"))
    })?;
    Ok(Reply::ok(&info(&ctx, id)))
}
