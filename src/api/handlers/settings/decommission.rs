//! Settings that limit and trigger decommissions.

use super::{not_worked, set};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::go;
use crate::model::ClusterValue;
use crate::wire::reply::ApiError;

/// `/cluster/forbidMetaPartitionDecommission`.
pub async fn forbid_mp_decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.forbid_mp_decommission = on).await?;
    Ok(Reply::text(format!("set ForbidMpDecommission to {on} successfully")))
}

/// `/admin/setDiskBrokenThreshold`.
pub async fn set_disk_broken_threshold(ctx: Ctx) -> Result<Reply, ApiError> {
    let given = ctx.form()?.value::<f64>("markDiskBrokenThreshold")?;
    let set =
        set(&ctx, |c| c.mark_disk_broken_threshold = ClusterValue::disk_broken_threshold(given));
    set.await
        .map_err(|e| ApiError::internal(format!("set disk broken ratio failed:{e}")).more_of(&e))?;
    Ok(Reply::text(format!("disk broken rationis set to {} ", go::text::float(given))))
}

/// `/admin/queryDiskBrokenThreshold`.
pub async fn query_disk_broken_threshold(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::text(format!(
        "disk broken ratio is {} ",
        go::text::float(ctx.master.state().settings.mark_disk_broken_threshold)
    )))
}

/// `/admin/updateDecommissionLimit`.
pub async fn update_decommission_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let limit = ctx.form()?.value::<u32>("decommissionLimit")?;
    set(&ctx, |c| c.decommission_limit = u64::from(limit)).await.map_err(not_worked)?;
    Ok(Reply::text(format!("set decommission limit to {limit} successfully")))
}

/// `/admin/queryDecommissionLimit`.
pub async fn query_decommission_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::text(format!(
        "decommission limit is {}",
        ctx.master.state().settings.decommission_limit
    )))
}

/// `/admin/updateDecommissionDiskLimit`.
pub async fn update_decommission_disk_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let limit = ctx.form()?.value::<u32>("decommissionDiskLimit")?;
    set(&ctx, |c| c.set_disk_limit(limit)).await?;
    Ok(Reply::text(format!("set decommission factor to {limit} successfully")))
}

/// `/admin/enableAutoDecommissionDisk`.
pub async fn enable_auto_decommission_disk(ctx: Ctx) -> Result<Reply, ApiError> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.enable_auto_decommission_disk = on).await.map_err(not_worked)?;
    Ok(Reply::text(format!("set auto decommission disk to {on} successfully")))
}

/// `/admin/queryAutoDecommissionDisk`.
pub async fn query_auto_decommission_disk(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&ctx.master.state().settings.enable_auto_decommission_disk))
}

/// `/admin/updateDecommissionFirstHostDiskParallelLimit`; 0 is stored as the default.
pub async fn update_first_host_disk_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let limit = ctx.form()?.value::<u64>("decommissionFirstHostDiskParallelLimit")?;
    set(&ctx, |c| {
        c.decommission_first_host_disk_parallel_limit = if limit == 0 { 10 } else { limit }
    })
    .await
    .map_err(not_worked)?;
    Ok(Reply::text(format!(
        "set decommission first host disk parallel limit to {limit} successfully"
    )))
}

/// `/admin/queryDecommissionFirstHostDiskParallelLimit`.
pub async fn query_first_host_disk_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let limit = ctx.master.state().settings.decommission_first_host_disk_parallel_limit;
    Ok(Reply::text(format!("decommission first host disk parallel limit is {limit}")))
}
