//! The settings of the cluster.

mod config;
mod decommission;
mod node_info;

use super::topology::SELECTORS;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::GoTime;
use crate::go::number::{parse_bool, parse_uint};
use crate::master::setting_history;
use crate::model::ClusterValue;
use crate::view::settings::{self as view, SettingView};
use crate::wire::reply::ApiError;
use crate::{go, master};

pub const ROUTES: &[Route] = &[
    open(
        "/settings",
        GET,
        Leader,
        Read,
        Reader,
        "all settings, their defaults, and who changed them last",
    )
    .reads(&[may("changed", Bool), may("format", Text)])
    .to(&settings),
    route("/settings/undo", GET_POST, Leader, Change, Operator, "revert a change to a setting")
        .reads(&[must("number", U64), may("format", Text)])
        .own_ticket("master:settingsundo")
        .dry_runs()
        .to(&undo),
    open(
        "/admin/setClusterInfo",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the maximum number of entries in a directory",
    )
    .limiter("adminsetclusterinfo")
    .reads(&[may("dirSizeLimit", U32), may("dirQuota", U32)])
    .dry_runs()
    .to(&set_cluster_info),
    route(
        "/cluster/freeze",
        GET_POST,
        Leader,
        Change,
        Operator,
        "disable or enable automatic partition allocation",
    )
    .ticket(0x80100, "master:clusterfreeze")
    .limiter("adminclusterfreeze")
    .reads(&[must("enable", Bool)])
    .dry_runs()
    .to(&freeze),
    open(
        "/cluster/forbidMetaPartitionDecommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "forbid meta partition decommission",
    )
    .limiter("adminclusterforbidmpdecommission")
    .reads(&[must("enable", Bool)])
    .dry_runs()
    .to(&decommission::forbid_mp_decommission),
    open(
        "/cluster/setCheckDataReplicasEnable",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable the data replica check",
    )
    .reads(&[must("enable", Bool)])
    .dry_runs()
    .to(&set_check_data_replicas),
    open(
        "/admin/setConfig",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set runtime configuration values",
    )
    .reads(&[
        may("metaPartitionInodeIdStep", U64),
        may("metaNodeMemoryHighPer", F64),
        may("metaNodeMemoryLowPer", F64),
        may("autoMetaPartitionMigrate", Bool),
        may("flashNodeHandleReadTimeout", I64),
        may("flashNodeReadDataNodeTimeout", I64),
        may("flashHotKeyMissCount", I64),
        may("flashReadFlowLimit", I64),
        may("flashWriteFlowLimit", I64),
    ])
    .dry_runs()
    .to(&config::set_config),
    open("/admin/getConfig", GET_POST, Leader, Read, Reader, "get a runtime configuration value")
        .reads(&[must("config", Text)])
        .to(&config::get_config),
    open(
        "/admin/updateDecommissionFirstHostDiskParallelLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the limit on parallel repairs from a source disk",
    )
    .reads(&[must("decommissionFirstHostDiskParallelLimit", U64)])
    .dry_runs()
    .to(&decommission::update_first_host_disk_limit),
    open(
        "/admin/queryDecommissionFirstHostDiskParallelLimit",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get the limit on parallel repairs from a source disk",
    )
    .to(&decommission::query_first_host_disk_limit),
    open(
        "/admin/updateDecommissionLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the decommission token limit of every node set",
    )
    .reads(&[must("decommissionLimit", U32)])
    .dry_runs()
    .to(&decommission::update_decommission_limit),
    open(
        "/admin/queryDecommissionLimit",
        GET,
        Leader,
        Read,
        Reader,
        "get the decommission token limit",
    )
    .to(&decommission::query_decommission_limit),
    open(
        "/admin/setFileStats",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable file size statistics, and set their thresholds",
    )
    .reads(&[may("enable", Bool), may("threshold", Text)])
    .dry_runs()
    .to(&set_file_stats),
    open("/admin/getFileStats", GET, Leader, Read, Reader, "get the file size statistics settings")
        .to(&get_file_stats),
    open(
        "/admin/setClusterUuidEnable",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable the cluster UUID",
    )
    .reads(&[must("enable", Bool)])
    .dry_runs()
    .to(&set_uuid_enable),
    open(
        "/admin/getClusterUuid",
        GET,
        Leader,
        Read,
        Reader,
        "get the cluster UUID and whether it is enabled",
    )
    .to(&get_uuid),
    open(
        "/admin/generateClusterUuid",
        GET_POST,
        Leader,
        Change,
        Operator,
        "generate the cluster UUID (only once)",
    )
    .to(&generate_uuid),
    open(
        "/admin/updateDecommissionDiskLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the limit on disks decommissioned in parallel",
    )
    .reads(&[must("decommissionDiskLimit", U32)])
    .dry_runs()
    .to(&decommission::update_decommission_disk_limit),
    open(
        "/admin/enableAutoDecommissionDisk",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable automatic disk decommission",
    )
    .reads(&[must("enable", Bool)])
    .dry_runs()
    .to(&decommission::enable_auto_decommission_disk),
    open(
        "/admin/queryAutoDecommissionDisk",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get whether automatic disk decommission is enabled",
    )
    .to(&decommission::query_auto_decommission_disk),
    open(
        "/admin/setDiskBrokenThreshold",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the ratio of broken partitions at which a disk is marked broken",
    )
    .reads(&[must("markDiskBrokenThreshold", F64)])
    .to(&decommission::set_disk_broken_threshold),
    open(
        "/admin/queryDiskBrokenThreshold",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get the ratio of broken partitions at which a disk is marked broken",
    )
    .to(&decommission::query_disk_broken_threshold),
    route(
        "/qos/masterLimit",
        GET,
        Leader,
        Change,
        Operator,
        "set how many client QoS reports the master accepts per second",
    )
    .ticket(0xa0900, "master:qosupdatemasterlimit")
    .limiter("qosupdatemasterlimit")
    .reads(&[must("qosLimit", U64)])
    .dry_runs()
    .to(&set_qos_master_limit),
    route(
        "/threshold/set",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the memory threshold of meta nodes",
    )
    .ticket(0xc0400, "master:setmetanodethreshold")
    .limiter("adminsetmetanodethreshold")
    .reads(&[must("threshold", F64)])
    .dry_runs()
    .to(&set_threshold),
    open(
        "/volDeletionDelayTime/set",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the delay in hours before a deleted volume is permanently removed",
    )
    .limiter("adminsetmastervoldeletiondelaytime")
    .reads(&[must("volDeletionDelayTime", I64)])
    .dry_runs()
    .to(&set_volume_deletion_delay),
    open("/metaNodeGOGC/set", GET_POST, Leader, Change, Operator, "set GOGC for meta nodes")
        .reads(&[must("metaNodeGOGC", I64)])
        .dry_runs()
        .to(&set_meta_node_gogc),
    open("/dataNodeGOGC/set", GET_POST, Leader, Change, Operator, "set GOGC for data nodes")
        .reads(&[must("dataNodeGOGC", I64)])
        .dry_runs()
        .to(&set_data_node_gogc),
    route(
        "/admin/setNodeInfo",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set cluster and node parameters",
    )
    .ticket(0x80400, "master:setnodeinfo")
    .limiter("adminsetnodeinfo")
    .reads(&[
        may("batchCount", U64),
        may("markDeleteRate", U64),
        may("autoRepairRate", U64),
        may("deleteWorkerSleepMs", U64),
        may("loadFactor", F64),
        may("maxDpCntLimit", U64),
        may("maxMpCntLimit", U64),
        may("dpRepairTimeOut", U64),
        may("dpBackupTimeout", U64),
        may("dpMaxRepairErrCnt", U64),
        may("clusterCreateTime", Text),
        may("markDiskBrokenThreshold", F64),
        may("flashNodeHandleReadTimeout", I32),
        may("flashHotKeyMissCount", I32),
        may("flashNodeReadDataNodeTimeout", I32),
        may("autoDecommissionDisk", Bool),
        may("autoDecommissionDiskInterval", I64),
        may("autoDpMetaRepair", Bool),
        may("autoDpMetaRepairParallelCnt", I32),
        may("dpTimeout", I64),
        may("mpTimeout", I64),
        may("decommissionLimit", U64),
        may("decommissionDiskLimit", U64),
        may("dataMediaType", U64),
        may("rackAware", U32),
        may("followerReadLeaseTime", U64),
        may("decommissionFirstHostDiskParallelLimit", U64),
        may("forbidWriteOpOfProtoVersion0", Bool),
        may("csiCapacityOff", Bool),
        may("flashReadFlowLimit", I64),
        may("flashWriteFlowLimit", I64),
        may("flashKeyFlowLimit", I64),
        may("remoteClientFlowLimit", I64),
    ])
    .reads(SELECTORS)
    .dry_runs()
    .to(&node_info::set_node_info),
    open(
        "/admin/getNodeInfo",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get a subset of the cluster and node parameters",
    )
    .limiter("admingetnodeinfo")
    .to(&node_info::get_node_info),
];

const GOGC_MIN: i64 = 30;
const GOGC_MAX: i64 = 100;
/// Default thresholds of the file size statistics, bytes.
const FILE_STATS_DEFAULT: [u64; 7] =
    [1 << 10, 1 << 20, 16 << 20, 32 << 20, 64 << 20, 128 << 20, 256 << 20];

/// Changes the cluster record.
pub(crate) async fn set(
    ctx: &Ctx,
    change: impl Fn(&mut ClusterValue) + Sync,
) -> Result<(), ApiError> {
    let change = |c: &mut ClusterValue| {
        change(c);
        Ok(())
    };
    master::settings::change_settings(&ctx.master, ctx.route.path, change).await
}

fn not_worked(e: ApiError) -> ApiError {
    ApiError::internal(format!("set master not worked {e}")).more_of(&e)
}

/// `/settings`. With `changed=true` those that differ from the default, or were changed.
pub async fn settings(ctx: Ctx) -> Result<Reply, ApiError> {
    let only_changed = ctx.form()?.bool_val_or("changed", false)?;
    let state = ctx.master.state();
    let [values, defaults] = [&*state.settings, &view::defaults()].map(|record| {
        // These are stored only once they are set.
        let unset =
            ["FollowerReadLeaseTime", "RackAwareLevel"].map(|it| (it.to_owned(), "0".to_owned()));
        unset.into_iter().chain(setting_history::settings(record)).collect()
    });
    let changes = state.setting_changes.values().map(|change| &**change);
    let mut all = SettingView::all(values, &defaults, changes);
    all.retain(|setting| !only_changed || setting.differs());
    let text = view::text(&all, |at| GoTime::of_secs(at).to_string());
    ctx.answer(&all, text)
}

/// `/settings/undo`.
pub async fn undo(ctx: Ctx) -> Result<Reply, ApiError> {
    let number = ctx.form()?.value::<u64>("number")?;
    let change = setting_history::undo(&ctx.master, ctx.route.path, number).await?;
    let said = format!("{} reverted to {}", change.setting, change.before);
    ctx.answer(&said, format!("{said}\n"))
}

/// `/admin/setClusterInfo`: the limit of directory children.
pub async fn set_cluster_info(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let key = if !p.has("dirSizeLimit") && p.has("dirQuota") { "dirQuota" } else { "dirSizeLimit" };
    let limit = p.value::<u32>(key)?.max(ClusterValue::DIR_CHILDREN_MIN);
    set(&ctx, |c| c.dir_children_num_limit = limit).await?;
    Ok(Reply::text(format!(
        "set dir limit(min:{}, max:{}) to {limit} successfully",
        ClusterValue::DIR_CHILDREN_MIN,
        u32::MAX
    )))
}

/// `/cluster/freeze`: a frozen cluster allocates no partitions by itself and creates no volumes.
pub async fn freeze(ctx: Ctx) -> Result<Reply, ApiError> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.disable_auto_allocate = on).await?;
    Ok(Reply::text(format!("set DisableAutoAllocate to {on} successfully")))
}

/// `/threshold/set`: the share of its memory that a meta node may use.
pub async fn set_threshold(ctx: Ctx) -> Result<Reply, ApiError> {
    let given = ctx.form()?.value::<f64>("threshold")?;
    let threshold = given as f32;
    let text = go::text::float(given);
    // NaN passes the comparison of v3.5.3 and then cannot be stored.
    if !threshold.is_nan() && !(0.0..=1.0).contains(&threshold) {
        let text = go::text::float32(threshold);
        return Err(ApiError::internal(format!(
            "set threshold failed: threshold ({text}) should between 0.0 and 1.0"
        )));
    }
    set(&ctx, |c| c.threshold = threshold).await?;
    Ok(Reply::text(format!("set threshold to {text} successfully")))
}

/// `/volDeletionDelayTime/set`, hours.
pub async fn set_volume_deletion_delay(ctx: Ctx) -> Result<Reply, ApiError> {
    let hours = ctx.form()?.value::<isize>("volDeletionDelayTime")? as i64;
    // A stored 0 would mean the default.
    let stored = if hours == 0 { -1 } else { hours };
    set(&ctx, |c| c.vol_deletion_delay_time_hour = stored).await?;
    Ok(Reply::text(format!("set volDeletionDelayTime to {hours} h successfully")))
}

/// `/metaNodeGOGC/set`. v3.5.3 stores a value that it refuses; here a refusal changes nothing.
pub async fn set_meta_node_gogc(ctx: Ctx) -> Result<Reply, ApiError> {
    set_gogc(ctx, "metaNodeGOGC", |c, n| c.meta_node_gogc = n).await
}

/// `/dataNodeGOGC/set`.
pub async fn set_data_node_gogc(ctx: Ctx) -> Result<Reply, ApiError> {
    set_gogc(ctx, "dataNodeGOGC", |c, n| c.data_node_gogc = n).await
}

async fn set_gogc(
    ctx: Ctx,
    key: &str,
    change: fn(&mut ClusterValue, i64),
) -> Result<Reply, ApiError> {
    let value = ctx.form()?.value::<isize>(key)? as i64;
    if !(GOGC_MIN..=GOGC_MAX).contains(&value) {
        return Err(ApiError::param(format!(
            "{key} must be greater than or equal to {GOGC_MIN} and less than or equal to {GOGC_MAX}"
        )));
    }
    set(&ctx, |c| change(c, value)).await?;
    Ok(Reply::text(format!("set {key} to {value} successfully")))
}

/// `/cluster/setCheckDataReplicasEnable`.
pub async fn set_check_data_replicas(ctx: Ctx) -> Result<Reply, ApiError> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.check_data_replicas_enable = on).await?;
    Ok(Reply::text(format!("set checkDataReplicasEnable to [{on}] successfully")))
}

/// `/admin/setFileStats`: what cannot be read is left as it is.
pub async fn set_file_stats(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let on = p.optional("enable").and_then(|text| parse_bool(text).ok());
    let sizes = p.optional("threshold").and_then(|text| {
        text.split(',').map(|part| parse_uint(part, 64).ok()).collect::<Option<Vec<_>>>()
    });
    if sizes.iter().flatten().any(|size| *size == 0) {
        return Err(ApiError::internal("threshold can't be zero"));
    }
    let (on, sizes) = master::settings::change_settings(&ctx.master, ctx.route.path, |c| {
        c.file_stats_enable = on.unwrap_or(c.file_stats_enable);
        if let Some(sizes) = &sizes {
            c.file_stats_thresholds = sizes.clone().into();
        }
        Ok((c.file_stats_enable, c.file_stats_thresholds.clone()))
    })
    .await?;
    Ok(Reply::text(format!(
        "set setFileStats enable to [{on}] thresholds to [{}] successfully",
        go::text::list(&sizes)
    )))
}

/// `/admin/getFileStats`.
pub async fn get_file_stats(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let sizes = &state.settings.file_stats_thresholds;
    let sizes = if sizes.is_empty() { FILE_STATS_DEFAULT.to_vec() } else { sizes.to_vec() };
    Ok(Reply::text(format!(
        "getFileStats enable value [{}] thresholds value [{}]",
        state.settings.file_stats_enable,
        go::text::list(&sizes)
    )))
}

/// `/admin/generateClusterUuid`.
pub async fn generate_uuid(ctx: Ctx) -> Result<Reply, ApiError> {
    let uuid = master::settings::generate_cluster_uuid(&ctx.master).await?;
    Ok(Reply::text(format!("generate ClusterUUID [{uuid}] successfully")))
}

/// `/admin/getClusterUuid`.
pub async fn get_uuid(ctx: Ctx) -> Result<Reply, ApiError> {
    let state = ctx.master.state();
    let settings = &state.settings;
    Ok(Reply::text(format!(
        "ClusterUUID [{}], enable value [{}]",
        settings.cluster_uuid, settings.cluster_uuid_enable
    )))
}

/// `/admin/setClusterUuidEnable`.
pub async fn set_uuid_enable(ctx: Ctx) -> Result<Reply, ApiError> {
    if ctx.master.state().settings.cluster_uuid.is_empty() {
        return Err(ApiError::internal("no ClusterUuid, generate it first")
            .more("call /admin/generateClusterUuid"));
    }
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.cluster_uuid_enable = on).await?;
    Ok(Reply::text(format!("set clusterUuIdEnable to [{on}] successfully")))
}

/// `/qos/masterLimit`: how many uploads of client statistics are taken a second.
pub async fn set_qos_master_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let text = p
        .optional("qosLimit")
        .ok_or_else(|| ApiError::internal("no param of limit").more("qosLimit is missing"))?;
    let limit = parse_uint(text, 64).map_err(|_| {
        ApiError::internal("wrong param of limit").more(must_be("qosLimit", Type::U64))
    })?;
    if limit < ClusterValue::QOS_LIMIT_MIN {
        return Err(ApiError::internal("limit too less than 3000"));
    }
    set(&ctx, |c| c.qos_limit_upload = limit).await.map_err(not_worked)?;
    Ok(Reply::text("success"))
}
