//! Snapshot versions of a volume. Only the strategy creates them; `/multiVer/create` has no route.

use crate::api::handlers::volume::named;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::versions::restored::current_list;
use crate::features::versions::rules::version_info;
use crate::features::versions::run;
use crate::go::number::{parse_bool, parse_uint};
use crate::go::{GoTime, List};
use crate::model::{VersionStrategy, Volume, VolumeType};
use crate::wire::reply::{ApiError, code, errors};
use crate::wire::request::VolVersionInfo;
use serde::Serialize;
use std::collections::BTreeMap;

pub const ROUTES: &[Route] = &[
    open("/multiVer/del", GET, Leader, Change, Owner, "delete a snapshot version")
        .reads(&[must("name", Text), must("verSeq", U64), may("force", Bool)])
        .to(&delete),
    open("/multiVer/get", GET, Leader, Read, Reader, "details of a snapshot version")
        .reads(&[must("name", Text), may("verSeq", U64)])
        .to(&get),
    open(
        "/multiVer/getAll",
        GET,
        Leader,
        Read,
        Reader,
        "list the snapshot versions and the snapshot strategy",
    )
    .reads(&[must("name", Text)])
    .to(&get_all),
    open(
        "/vol/getVer",
        GET_POST,
        Leader,
        Read,
        Reader,
        "version state of a volume, for meta nodes and clients",
    )
    .reads(&[must("name", Text)])
    .to(&of_volume),
    open(
        "/vol/SetVerStrategy",
        GET_POST,
        Leader,
        Change,
        Owner,
        "set the periodic snapshot strategy",
    )
    .reads(&[
        must("name", Text),
        may("enable", Bool),
        may("periodic", I32),
        may("count", I32),
        may("force", Bool),
    ])
    .to(&set_strategy),
];

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct StrategyView {
    keep_ver_cnt: i64,
    periodic: i64,
    enable: bool,
    force_update: bool,
    u_time: GoTime,
}

#[derive(Serialize)]
struct ListView {
    #[serde(rename = "VerList")]
    versions: List<VolVersionInfo>,
    #[serde(rename = "Strategy")]
    strategy: StrategyView,
    #[serde(rename = "TemporaryVerMap")]
    temporary: Option<()>,
    #[serde(rename = "RWLock")]
    lock: BTreeMap<String, ()>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct VolumeVerInfo {
    name: String,
    ver_seq: u64,
    ver_seq_prepare: u64,
    ver_prepare_status: u8,
    enabled: bool,
}

fn hot(volume: &Volume, code: i32) -> Result<(), ApiError> {
    let cold = || {
        ApiError::new(code, "vol need be hot one")
            .more("blobstore volumes do not support snapshot versions")
    };
    (volume.vol_type == VolumeType::HOT).then_some(()).ok_or_else(cold)
}

/// `/multiVer/get`. To bad parameters v3.5.3 sends an empty reply.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (name, wanted) = (p.name()?, p.legal_u64("verSeq")?);
    let volume = named(&ctx, name)?;
    hot(&volume, code::VERSION_OP_ERROR)?;
    let list = current_list(&ctx.master, volume.id).await?;
    match list.versions.iter().find(|v| v.ver == wanted) {
        Some(version) => Ok(Reply::ok(&version_info(version))),
        None => Err(ApiError::new(code::VERSION_OP_ERROR, format!("ver [{wanted}] not found"))
            .more("/multiVer/getAll lists the volume's versions")),
    }
}

/// `/multiVer/getAll`.
pub async fn get_all(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let volume = named(&ctx, p.name()?)?;
    // A meta node deletes every version that the list lacks, and nothing after an error.
    let list = current_list(&ctx.master, volume.id).await?;
    let s = &list.strategy;
    Ok(Reply::ok(&ListView {
        versions: list.versions.iter().map(version_info).collect(),
        strategy: StrategyView {
            keep_ver_cnt: s.keep_ver_cnt,
            periodic: s.periodic,
            enable: s.enable,
            force_update: s.force_update,
            u_time: s.update_time,
        },
        temporary: None,
        lock: BTreeMap::new(),
    }))
}

/// `/vol/getVer`.
pub async fn of_volume(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let volume = named(&ctx, p.name()?)?;
    hot(&volume, code::VOL_NOT_EXISTS)?;
    let list = current_list(&ctx.master, volume.id).await?;
    let ver_seq = list.ver_seq;
    // `enabled` says whether a version was ever created, not whether the strategy is on.
    Ok(Reply::ok(&VolumeVerInfo {
        name: volume.name.clone(),
        ver_seq,
        ver_seq_prepare: 0,
        ver_prepare_status: 0,
        enabled: ver_seq != 0,
    }))
}

/// `/vol/SetVerStrategy`.
pub async fn set_strategy(ctx: Ctx) -> Result<Reply, ApiError> {
    snapshots_enabled(&ctx)?;
    let p = ctx.form()?;
    let name = p.name()?;
    let enable = p.value_or("enable", true)?;
    let (count, periodic) =
        if enable { (p.legal_i32("count")?, p.legal_i32("periodic")?) } else { (0, 0) };
    let force = p.optional("force").map(|_| p.value_or("force", false).unwrap_or(false));
    let volume = named(&ctx, name)?;
    hot(&volume, code::VOL_NOT_EXISTS)?;
    if enable && !((0..=30).contains(&count) && (0..=168).contains(&periodic)) {
        let text = format!(
            "SetVerStrategy.vol {name} keepCnt {count} need in [1-30], peroidic {periodic} need in [1-168] not qualified"
        );
        return Err(ApiError::new(code::VOL_NOT_EXISTS, text));
    }
    let now = GoTime::from_unix_nanos(ctx.master.env.wall().0);
    let id = volume.id;
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let mut list = run::read_list(txn, id);
            let kept = |wanted: i32, present: i64| {
                if enable && wanted != 0 { i64::from(wanted) } else { present }
            };
            list.strategy = VersionStrategy {
                keep_ver_cnt: kept(count, list.strategy.keep_ver_cnt),
                periodic: kept(periodic, list.strategy.periodic),
                enable,
                force_update: force.filter(|_| enable).unwrap_or(list.strategy.force_update),
                update_time: now,
                ..list.strategy
            };
            txn.put(list);
            Ok(())
        })
        .await
        .map_err(|e| e.with_code(code::VOL_NOT_EXISTS))?;
    Ok(Reply::text("success"))
}

/// `/multiVer/del`.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    snapshots_enabled(&ctx)?;
    let p = ctx.form()?;
    // v3.5.3 leaves the name out of this text.
    let name = p
        .name()
        .map_err(|why| ApiError::internal("volName  not exist").more(why.text().into_owned()))?;
    let wanted = p.optional("verSeq").ok_or_else(|| {
        ApiError::internal("verSeq not exist").more("parameter verSeq is missing")
    })?;
    let wanted = parse_uint(wanted, 64).unwrap_or(0);
    let volume = named(&ctx, name)?;
    hot(&volume, code::VERSION_OP_ERROR)?;
    let force = p.optional("force").is_some_and(|text| parse_bool(text).unwrap_or(false));
    run::delete(&ctx.master, ctx.route.path, volume.id, wanted, force).await?;
    Ok(Reply::text("success!"))
}

fn snapshots_enabled(ctx: &Ctx) -> Result<(), ApiError> {
    let way_out = "to enable snapshots, set enableSnapshot in the master configuration";
    ctx.master
        .config
        .enable_snapshot
        .then_some(())
        .ok_or_else(|| errors::SNAPSHOT_NOT_ENABLED.more(way_out))
}
