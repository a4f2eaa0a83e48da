//! Routes of directory quotas.

use crate::api::handlers::{look, volume};
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::quotas::run;
use crate::features::quotas::run::{QuotaMaximum, no_quota};
use crate::features::quotas::views::{ListMasterQuotaResponse, QuotaInfo};
use crate::go;
use crate::go::json::{Json, Object};
use crate::limits::QUOTA_PATHS_MAX;
use crate::model::{Quota, QuotaPath};
use crate::plan::volumes::usage_limits;
use crate::view::volume::VolInfo;
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    open("/quota/create", GET_POST, Leader, Change, Owner, "create a directory quota")
        .reads(&[must("name", Text), may("maxFiles", U64), may("maxBytes", U64)])
        .body("QuotaPathInfo", r#"[{"FullPath": "/dir", "RootInode": 100, "PartitionId": 1}]"#)
        .strict()
        .members(&["FullPath", "RootInode", "PartitionId"])
        .dry_runs()
        .to(&create),
    open(
        "/quota/update",
        GET_POST,
        Leader,
        Change,
        Owner,
        "change the limits of a directory quota",
    )
    .reads(&[must("name", Text), must("quotaId", U32), may("maxFiles", U64), may("maxBytes", U64)])
    .strict()
    .dry_runs()
    .to(&update),
    open("/quota/delete", GET_POST, Leader, Change, Owner, "delete a directory quota")
        .reads(&[must("name", Text), must("quotaId", U32)])
        .dry_runs()
        .to(&delete),
    open("/quota/list", GET, Leader, Read, Reader, "list the quotas of a volume")
        .reads(&[must("name", Text)])
        .to(&list),
    open("/quota/get", GET, Leader, Read, Reader, "details of a quota")
        .reads(&[must("name", Text), must("quotaId", U32)])
        .to(&get),
    open("/quota/listAll", GET, Leader, Read, Reader, "list volumes that have quotas").to(&volumes),
];

const UNLIMITED: QuotaMaximum = QuotaMaximum { files: u64::MAX, bytes: u64::MAX };

/// `maxFiles` and `maxBytes`; what is missing is as in `or`.
fn maximum(p: &Params, or: QuotaMaximum) -> Result<QuotaMaximum, ApiError> {
    Ok(QuotaMaximum {
        files: p.valid_or("maxFiles", or.files)?,
        bytes: p.valid_or("maxBytes", or.bytes)?,
    })
}

fn paths(body: &[u8]) -> Result<Vec<QuotaPath>, go::json::Error> {
    let json = go::json::parse(body)?;
    let items = match &json {
        Json::Array(items) => items.as_slice(),
        Json::Null => &[],
        other => return Err(go::json::wrong_type(other, "[]proto.QuotaPathInfo")),
    };
    let read = |item: &Json| {
        let mut object = Object::new(item, "proto.QuotaPathInfo")?;
        let path = QuotaPath {
            full_path: object.text("FullPath"),
            root_inode: object.number("RootInode", "uint64"),
            partition_id: object.number("PartitionId", "uint64"),
            ..QuotaPath::default()
        };
        object.finish(path)
    };
    items.iter().map(read).collect()
}

/// `/quota/create`: the directories are the body, also of a GET.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let maximum = maximum(&p, UNLIMITED)?;
    let paths = paths(ctx.unread_body())?;
    if paths.len() > QUOTA_PATHS_MAX {
        return Err(ApiError::param(format!(
            "a quota can have at most {QUOTA_PATHS_MAX} directories"
        )));
    }
    let id = run::create(&ctx.master, ctx.route.path, name, paths, maximum).await?;
    Ok(Reply::ok(&id))
}

/// `/quota/update`: a limit that is missing stays. v3.5.3 lifts it.
pub async fn update(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let id = p.value::<u32>("quotaId")?;
    maximum(&p, UNLIMITED)?;
    let changed = run::change(&ctx.master, ctx.route.path, name, id, |now| maximum(&p, now));
    let QuotaMaximum { files, bytes } = changed.await?;
    Ok(Reply::text(format!("update quota successfully, req &{{{name} {id} {files} {bytes}}}")))
}

/// `/quota/delete`.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let id = p.value::<u32>("quotaId")?;
    run::delete(&ctx.master, ctx.route.path, name, id).await?;
    Ok(Reply::text(format!("delete quota successfully, vol [{name}] quotaId [{id}]")))
}

fn of_volume(ctx: &Ctx, name: &str) -> Result<Vec<Quota>, ApiError> {
    let id = volume::named(ctx, name)?.id;
    Ok(look(ctx, |cluster| usage_limits::quotas(cluster.state, cluster.reports, id)))
}

/// `/quota/list`.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let quotas = of_volume(&ctx, p.name()?)?;
    Ok(Reply::ok(&ListMasterQuotaResponse { quotas: quotas.iter().map(QuotaInfo::of).collect() }))
}

/// `/quota/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let id = p.value::<u32>("quotaId")?;
    let quotas = of_volume(&ctx, name)?;
    let quota = quotas.iter().find(|quota| quota.quota_id == id).ok_or_else(no_quota)?;
    Ok(Reply::ok(&QuotaInfo::of(quota)))
}

/// `/quota/listAll`: volumes with quotas, null when there is none.
pub async fn volumes(ctx: Ctx) -> Result<Reply, ApiError> {
    let with_quotas: Vec<VolInfo> = look(&ctx, |cluster| {
        let found = cluster
            .state
            .volumes
            .values()
            .filter(|volume| cluster.state.quotas_of_volume(volume.id).next().is_some());
        found.map(|volume| VolInfo::of(cluster, volume)).collect()
    });
    Ok(Reply::ok(&Some(with_quotas).filter(|volumes| !volumes.is_empty())))
}
