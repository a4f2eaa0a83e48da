//! Empty meta partitions: freezing and cleaning them.

use super::look;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master;
use crate::model::Volume;
use crate::view::meta_partition::VolEmptyMpStats;
use crate::wire::reply::ApiError;
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    open("/metaPartition/emptyStatus", GET, Leader, Read, Reader, "list empty meta partitions")
        .to(&status),
    open(
        "/metaPartition/freezeEmpty",
        GET_POST,
        Leader,
        Change,
        Operator,
        "freeze empty meta partitions",
    )
    .reads(&[must("name", Text), may("count", U32)])
    .strict()
    .to(&freeze),
    open(
        "/metaPartition/cleanEmpty",
        GET_POST,
        Leader,
        Change,
        Operator,
        "remove frozen empty meta partitions",
    )
    .reads(&[must("name", Text)])
    .to(&clean),
    open(
        "/metaPartition/removeBackup",
        GET_POST,
        Leader,
        Change,
        Operator,
        "delete the backups of removed meta partitions",
    )
    .to(&remove_backup),
    open(
        "/metaPartition/getCleanTask",
        GET,
        Leader,
        Read,
        Reader,
        "status of the cleanup of empty meta partitions",
    )
    .reads(&[may("name", Text)])
    .to(&tasks),
];

/// `/metaPartition/emptyStatus`.
pub async fn status(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, VolEmptyMpStats::all)))
}

fn volume(ctx: &Ctx, p: &Params) -> Result<Arc<Volume>, ApiError> {
    ctx.master
        .state()
        .volume_by_name(p.name()?)
        .cloned()
        .ok_or_else(|| ApiError::param("vol not exists"))
}

fn deleted(volume: &Volume) -> Option<Reply> {
    volume
        .is_deleted()
        .then(|| Reply::text(format!("volume ({}) is deleted already.", volume.name)))
}

/// `/metaPartition/freezeEmpty`. A refusal marks no partitions, unlike in v3.5.3.
pub async fn freeze(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    p.name()?;
    let keep = p.legal_u32("count")?;
    let volume = volume(&ctx, &p)?;
    if let Some(reply) = deleted(&volume) {
        return Ok(reply);
    }
    let name = volume.name.as_str();
    master::replicas::empty_partitions::freeze_empty(
        &ctx.master,
        ctx.route.path,
        (volume.id, name),
        usize::try_from(keep).unwrap_or(usize::MAX),
    )
    .await?;
    Ok(Reply::text(format!(
        "Master will freeze empty meta partition of volume ({name}) after 10 minutes. Task id: {name}"
    )))
}

/// `/metaPartition/cleanEmpty`.
pub async fn clean(ctx: Ctx) -> Result<Reply, ApiError> {
    let volume = volume(&ctx, &ctx.form()?)?;
    if let Some(reply) = deleted(&volume) {
        return Ok(reply);
    }
    let name = volume.name.as_str();
    master::replicas::empty_partitions::clean_empty(&ctx.master, (volume.id, name))?;
    Ok(Reply::text(format!(
        "Clean frozen meta partition for volume ({name}) in the background. It may takes several hours. task id: {name}"
    )))
}

/// `/metaPartition/removeBackup`.
pub async fn remove_backup(ctx: Ctx) -> Result<Reply, ApiError> {
    master::replicas::empty_partitions::remove_backups(&ctx.master).await;
    Ok(Reply::text("Remove all backup meta partitions successfully."))
}

/// `/metaPartition/getCleanTask`.
pub async fn tasks(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    match p.optional("name") {
        Some(name) => {
            Ok(Reply::ok(&[master::replicas::empty_partitions::clean_task(&ctx.master, name)?]))
        }
        None => Ok(Reply::ok(&master::replicas::empty_partitions::clean_tasks(&ctx.master))),
    }
}
