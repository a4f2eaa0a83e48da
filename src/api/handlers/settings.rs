//! The settings of the cluster.

use super::topology::{selectors, SELECTORS};
use crate::api::params::{Params, Value};
use crate::api::reply::Reply;
use crate::api::request::Ctx;
use crate::api::route::*;
use crate::go;
use crate::go::duration;
use crate::go::number::{parse_bool, parse_uint};
use crate::go::GoTime;
use crate::master;
use crate::master::setting_history;
use crate::model::{ClusterValue, MediaType};
use crate::view::settings::{self as view, SettingView};
use crate::wire::reply::{quoted, Fault};
use std::collections::BTreeMap;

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
    .to(&forbid_mp_decommission),
    open(
        "/cluster/setCheckDataReplicasEnable",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable the data replica check",
    )
    .reads(&[must("enable", Bool)])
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
    .to(&set_config),
    open("/admin/getConfig", GET_POST, Leader, Read, Reader, "get a runtime configuration value")
        .reads(&[must("config", Text)])
        .to(&get_config),
    open(
        "/admin/updateDecommissionFirstHostDiskParallelLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the limit on parallel repairs from a source disk",
    )
    .reads(&[must("decommissionFirstHostDiskParallelLimit", U64)])
    .to(&update_first_host_disk_limit),
    open(
        "/admin/queryDecommissionFirstHostDiskParallelLimit",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get the limit on parallel repairs from a source disk",
    )
    .to(&query_first_host_disk_limit),
    open(
        "/admin/updateDecommissionLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the decommission token limit of every node set",
    )
    .reads(&[must("decommissionLimit", U32)])
    .to(&update_decommission_limit),
    open(
        "/admin/queryDecommissionLimit",
        GET,
        Leader,
        Read,
        Reader,
        "get the decommission token limit",
    )
    .to(&query_decommission_limit),
    open(
        "/admin/setFileStats",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable file size statistics, and set their thresholds",
    )
    .reads(&[may("enable", Bool), may("threshold", Text)])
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
    .to(&update_decommission_disk_limit),
    open(
        "/admin/enableAutoDecommissionDisk",
        GET_POST,
        Leader,
        Change,
        Operator,
        "enable or disable automatic disk decommission",
    )
    .reads(&[must("enable", Bool)])
    .to(&enable_auto_decommission_disk),
    open(
        "/admin/queryAutoDecommissionDisk",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get whether automatic disk decommission is enabled",
    )
    .to(&query_auto_decommission_disk),
    open(
        "/admin/setDiskBrokenThreshold",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the ratio of broken partitions at which a disk is marked broken",
    )
    .reads(&[must("markDiskBrokenThreshold", F64)])
    .to(&set_disk_broken_threshold),
    open(
        "/admin/queryDiskBrokenThreshold",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get the ratio of broken partitions at which a disk is marked broken",
    )
    .to(&query_disk_broken_threshold),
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
    .to(&set_volume_deletion_delay),
    open("/metaNodeGOGC/set", GET_POST, Leader, Change, Operator, "set GOGC for meta nodes")
        .reads(&[must("metaNodeGOGC", I64)])
        .to(&set_meta_node_gogc),
    open("/dataNodeGOGC/set", GET_POST, Leader, Change, Operator, "set GOGC for data nodes")
        .reads(&[must("dataNodeGOGC", I64)])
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
        may("forbidWriteOpOfProtoVersion0", Bool),
        may("flashReadFlowLimit", I64),
        may("flashWriteFlowLimit", I64),
        may("flashKeyFlowLimit", I64),
        may("remoteClientFlowLimit", I64),
    ])
    .reads(SELECTORS)
    .to(&set_node_info),
    open(
        "/admin/getNodeInfo",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get a subset of the cluster and node parameters",
    )
    .limiter("admingetnodeinfo")
    .to(&get_node_info),
];

const GOGC_MIN: i64 = 30;
const GOGC_MAX: i64 = 100;
/// A shorter backup time-out is raised to this. Meant as seconds by v3.5.3, used as nanoseconds.
const DP_BACKUP_TIMEOUT_MIN: u64 = 604_800;
/// Default thresholds of the file size statistics, bytes.
const FILE_STATS_DEFAULT: [u64; 7] =
    [1 << 10, 1 << 20, 16 << 20, 32 << 20, 64 << 20, 128 << 20, 256 << 20];

/// Changes the cluster record.
async fn set(ctx: &Ctx, change: impl Fn(&mut ClusterValue) + Sync) -> Result<(), Fault> {
    let change = |c: &mut ClusterValue| {
        change(c);
        Ok(())
    };
    master::settings::change_settings(&ctx.master, ctx.route.path, change).await
}

fn not_worked(e: Fault) -> Fault {
    Fault::internal(format!("set master not worked {e}")).more_of(&e)
}

/// `/settings`. With `changed=true` those that differ from the default, or were changed.
pub async fn settings(ctx: Ctx) -> Result<Reply, Fault> {
    let only_changed = ctx.form()?.bool_val_or("changed", false)?;
    let state = ctx.master.state();
    let (values, defaults) =
        (setting_history::settings(&state.settings), setting_history::settings(&view::defaults()));
    let changes = state.setting_changes.values().map(|change| &**change);
    let mut all = SettingView::all(values, &defaults, changes);
    all.retain(|setting| !only_changed || setting.differs());
    let text = view::text(&all, |at| GoTime::of_secs(at).to_string());
    ctx.answer(&all, text)
}

/// `/settings/undo`.
pub async fn undo(ctx: Ctx) -> Result<Reply, Fault> {
    let number = ctx.form()?.value::<u64>("number")?;
    let change = setting_history::undo(&ctx.master, ctx.route.path, number).await?;
    let said = format!("{} reverted to {}", change.setting, change.before);
    ctx.answer(&said, format!("{said}\n"))
}

/// `/admin/setClusterInfo`: the limit of directory children.
pub async fn set_cluster_info(ctx: Ctx) -> Result<Reply, Fault> {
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
pub async fn freeze(ctx: Ctx) -> Result<Reply, Fault> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.disable_auto_allocate = on).await?;
    Ok(Reply::text(format!("set DisableAutoAllocate to {on} successfully")))
}

/// `/cluster/forbidMetaPartitionDecommission`.
pub async fn forbid_mp_decommission(ctx: Ctx) -> Result<Reply, Fault> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.forbid_mp_decommission = on).await?;
    Ok(Reply::text(format!("set ForbidMpDecommission to {on} successfully")))
}

/// `/threshold/set`: the share of its memory that a meta node may use.
pub async fn set_threshold(ctx: Ctx) -> Result<Reply, Fault> {
    let given = ctx.form()?.value::<f64>("threshold")?;
    let threshold = given as f32;
    let text = go::text::float(given);
    // NaN passes the comparison of v3.5.3 and then cannot be stored.
    if !threshold.is_nan() && !(0.0..=1.0).contains(&threshold) {
        let text = go::text::float32(threshold);
        return Err(Fault::internal(format!(
            "set threshold failed: threshold ({text}) should between 0.0 and 1.0"
        )));
    }
    set(&ctx, |c| c.threshold = threshold).await?;
    Ok(Reply::text(format!("set threshold to {text} successfully")))
}

/// `/volDeletionDelayTime/set`, hours.
pub async fn set_volume_deletion_delay(ctx: Ctx) -> Result<Reply, Fault> {
    let hours = ctx.form()?.value::<isize>("volDeletionDelayTime")? as i64;
    // A stored 0 would mean the default.
    let stored = if hours == 0 { -1 } else { hours };
    set(&ctx, |c| c.vol_deletion_delay_time_hour = stored).await?;
    Ok(Reply::text(format!("set volDeletionDelayTime to {hours} h successfully")))
}

/// `/metaNodeGOGC/set`. v3.5.3 stores a value that it refuses; here a refusal changes nothing.
pub async fn set_meta_node_gogc(ctx: Ctx) -> Result<Reply, Fault> {
    set_gogc(ctx, "metaNodeGOGC", |c, n| c.meta_node_gogc = n).await
}

/// `/dataNodeGOGC/set`.
pub async fn set_data_node_gogc(ctx: Ctx) -> Result<Reply, Fault> {
    set_gogc(ctx, "dataNodeGOGC", |c, n| c.data_node_gogc = n).await
}

async fn set_gogc(ctx: Ctx, key: &str, change: fn(&mut ClusterValue, i64)) -> Result<Reply, Fault> {
    let value = ctx.form()?.value::<isize>(key)? as i64;
    if !(GOGC_MIN..=GOGC_MAX).contains(&value) {
        return Err(Fault::param(format!("{key} must be greater than or equal to {GOGC_MIN} and less than or equal to {GOGC_MAX}")));
    }
    set(&ctx, |c| change(c, value)).await?;
    Ok(Reply::text(format!("set {key} to {value} successfully")))
}

/// `/cluster/setCheckDataReplicasEnable`.
pub async fn set_check_data_replicas(ctx: Ctx) -> Result<Reply, Fault> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.check_data_replicas_enable = on).await?;
    Ok(Reply::text(format!("set checkDataReplicasEnable to [{on}] successfully")))
}

/// `/admin/setFileStats`: what cannot be read is left as it is.
pub async fn set_file_stats(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.params();
    let on = p.optional("enable").and_then(|text| parse_bool(text).ok());
    let sizes = p.optional("threshold").and_then(|text| {
        text.split(',').map(|part| parse_uint(part, 64).ok()).collect::<Option<Vec<_>>>()
    });
    if sizes.iter().flatten().any(|size| *size == 0) {
        return Err(Fault::internal("threshold can't be zero"));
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
pub async fn get_file_stats(ctx: Ctx) -> Result<Reply, Fault> {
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
pub async fn generate_uuid(ctx: Ctx) -> Result<Reply, Fault> {
    let uuid = master::settings::generate_cluster_uuid(&ctx.master).await?;
    Ok(Reply::text(format!("generate ClusterUUID [{uuid}] successfully")))
}

/// `/admin/getClusterUuid`.
pub async fn get_uuid(ctx: Ctx) -> Result<Reply, Fault> {
    let state = ctx.master.state();
    let settings = &state.settings;
    Ok(Reply::text(format!(
        "ClusterUUID [{}], enable value [{}]",
        settings.cluster_uuid, settings.cluster_uuid_enable
    )))
}

/// `/admin/setClusterUuidEnable`.
pub async fn set_uuid_enable(ctx: Ctx) -> Result<Reply, Fault> {
    if ctx.master.state().settings.cluster_uuid.is_empty() {
        return Err(Fault::internal("no ClusterUuid, generate it first")
            .more("call /admin/generateClusterUuid"));
    }
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.cluster_uuid_enable = on).await?;
    Ok(Reply::text(format!("set clusterUuIdEnable to [{on}] successfully")))
}

/// `/admin/setDiskBrokenThreshold`.
pub async fn set_disk_broken_threshold(ctx: Ctx) -> Result<Reply, Fault> {
    let given = ctx.form()?.value::<f64>("markDiskBrokenThreshold")?;
    let set =
        set(&ctx, |c| c.mark_disk_broken_threshold = ClusterValue::disk_broken_threshold(given));
    set.await
        .map_err(|e| Fault::internal(format!("set disk broken ratio failed:{e}")).more_of(&e))?;
    Ok(Reply::text(format!("disk broken rationis set to {} ", go::text::float(given))))
}

/// `/admin/queryDiskBrokenThreshold`.
pub async fn query_disk_broken_threshold(ctx: Ctx) -> Result<Reply, Fault> {
    Ok(Reply::text(format!(
        "disk broken ratio is {} ",
        go::text::float(ctx.master.state().settings.mark_disk_broken_threshold)
    )))
}

/// `/admin/getNodeInfo`: texts by name.
pub async fn get_node_info(ctx: Ctx) -> Result<Reply, Fault> {
    let state = ctx.master.state();
    let s = &state.settings;
    let info: BTreeMap<&str, String> = [
        ("autoRepairRate", s.data_node_auto_repair_limit_rate.to_string()),
        ("batchCount", s.meta_node_delete_batch_count.to_string()),
        ("deleteWorkerSleepMs", s.meta_node_delete_worker_sleep_ms.to_string()),
        ("dpMaxRepairErrCnt", s.dp_max_repair_err_cnt.to_string()),
        ("loadFactor", go::text::float32(s.load_factor)),
        ("markDeleteRate", s.data_node_delete_limit_rate.to_string()),
        ("maxDpCntLimit", s.max_dp_cnt_limit.to_string()),
        ("maxMpCntLimit", s.max_mp_cnt_limit.to_string()),
    ]
    .into();
    Ok(Reply::ok(&info))
}

/// Sets a field to what the text says, and shows it; `None` if the text says nothing.
fn read<T: Value>(text: &str, set: impl FnOnce(T)) -> Option<String> {
    let value = T::read(text).ok()?;
    let shown = value.to_string();
    set(value);
    Some(shown)
}

/// Reads a text into the cluster record, and shows what it has read.
type Setter = fn(&mut ClusterValue, &str) -> Option<String>;

/// The parameters of `/admin/setNodeInfo` that stand in the cluster record.
const NODE_INFO: &[(&str, Setter)] = &[
    ("batchCount", |c, t| read(t, |n| c.meta_node_delete_batch_count = n)),
    ("markDeleteRate", |c, t| read(t, |n| c.data_node_delete_limit_rate = n)),
    ("autoRepairRate", |c, t| read(t, |n| c.data_node_auto_repair_limit_rate = n)),
    ("deleteWorkerSleepMs", |c, t| read(t, |n| c.meta_node_delete_worker_sleep_ms = n)),
    ("loadFactor", |c, t| {
        c.load_factor = f64::read(t).ok().filter(|n| n.is_nan() || *n >= 0.0)? as f32;
        Some(go::text::float32(c.load_factor))
    }),
    ("maxDpCntLimit", |c, t| read(t, |n| c.max_dp_cnt_limit = n)),
    ("maxMpCntLimit", |c, t| read(t, |n| c.max_mp_cnt_limit = n)),
    ("dpRepairTimeOut", |c, t| read(t, |n| c.dp_repair_time_out = n)),
    ("dpBackupTimeout", |c, t| {
        read(t, |n: u64| c.dp_backup_time_out = n.max(DP_BACKUP_TIMEOUT_MIN))
    }),
    ("dpMaxRepairErrCnt", |c, t| read(t, |n| c.dp_max_repair_err_cnt = n)),
    ("markDiskBrokenThreshold", |c, t| {
        let share = f64::read(t).ok()?;
        c.mark_disk_broken_threshold = ClusterValue::disk_broken_threshold(share);
        Some(go::text::float(share))
    }),
    ("flashNodeHandleReadTimeout", |c, t| {
        read(t, |n: i32| c.flash_node_handle_read_timeout = n.into())
    }),
    ("flashHotKeyMissCount", |c, t| read(t, |n: i32| c.flash_hot_key_miss_count = n.into())),
    ("flashNodeReadDataNodeTimeout", |c, t| {
        read(t, |n: i32| c.flash_node_read_data_node_timeout = n.into())
    }),
    ("autoDecommissionDisk", |c, t| read(t, |on| c.enable_auto_decommission_disk = on)),
    ("autoDecommissionDiskInterval", |c, t| {
        c.auto_decommission_disk_interval = i64::read(t).ok()?;
        Some(duration::to_text(c.auto_decommission_disk_interval))
    }),
    ("autoDpMetaRepair", |c, t| read(t, |on| c.enable_auto_dp_meta_repair = on)),
    ("autoDpMetaRepairParallelCnt", |c, t| {
        read(t, |n: i32| c.auto_dp_meta_repair_parallel_cnt = n as u32)
    }),
    ("dpTimeout", |c, t| read(t, |n| c.data_partition_timeout_sec = n)),
    ("mpTimeout", |c, t| read(t, |n| c.meta_partition_timeout_sec = n)),
    ("decommissionLimit", |c, t| read(t, |n| c.decommission_limit = n)),
    ("decommissionDiskLimit", |c, t| read(t, |n: u64| c.set_disk_limit(n as u32))),
    ("dataMediaType", |c, t| read(t, |n: u64| c.legacy_data_media_type = MediaType(n as u32))),
    ("forbidWriteOpOfProtoVersion0", |c, t| read(t, |on| c.forbid_write_op_of_proto_ver0 = on)),
    ("flashReadFlowLimit", |c, t| read(t, |n| c.flash_read_flow_limit = n)),
    ("flashWriteFlowLimit", |c, t| read(t, |n| c.flash_write_flow_limit = n)),
    ("flashKeyFlowLimit", |c, t| read(t, |n| c.flash_key_flow_limit = n)),
    ("remoteClientFlowLimit", |c, t| read(t, |n| c.remote_client_flow_limit = n)),
];

/// Sets what the request names, and shows it.
fn read_node_info(
    p: &Params,
    c: &mut ClusterValue,
) -> Result<BTreeMap<&'static str, String>, Fault> {
    let mut shown = BTreeMap::new();
    for (key, set) in NODE_INFO {
        let Some(text) = p.optional(key) else { continue };
        let value = set(c, text).ok_or_else(|| {
            // v3.5.3 blames the wrong key here.
            let blamed = if *key == "deleteWorkerSleepMs" { "markDeleteRate" } else { key };
            Fault::bad_key(blamed).more(format!("{key} cannot be {}", quoted(text)))
        })?;
        shown.insert(*key, value);
    }
    Ok(shown)
}

/// `/admin/setNodeInfo`: sets all named settings, or none. v3.5.3 keeps those before a failure.
pub async fn set_node_info(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.form()?;
    let mut named = ClusterValue::default();
    let mut shown = read_node_info(&p, &mut named)?;
    for key in [
        "clusterCreateTime",
        "dataNodesetSelector",
        "metaNodesetSelector",
        "dataNodeSelector",
        "metaNodeSelector",
    ] {
        shown.extend(p.optional(key).map(|text| (key, text.to_owned())));
    }
    if shown.is_empty() {
        return Err(Fault::param("no key assigned")
            .more("no setting was specified: see /admin/getNodeInfo for examples"));
    }
    let created = p.optional("clusterCreateTime").map(go::date::parse_date_time);
    let created = created.transpose().map_err(Fault::internal)?;
    let media_type = p.has("dataMediaType").then_some(named.legacy_data_media_type);
    let change = |c: &mut ClusterValue| {
        c.create_time = created.unwrap_or(c.create_time);
        read_node_info(&p, c).map(drop)
    };
    master::settings::set_node_info(&ctx.master, media_type, &selectors(&p), change).await?;
    Ok(Reply::text(format!("set nodeinfo params {} successfully", go::text::map(&shown))))
}

/// A parameter of `/admin/setConfig`: sets the field to it if it is there, and shows the field.
type Config = fn(&mut ClusterValue, &Params, &str) -> Result<String, Fault>;

const CONFIG: [(&str, Config); 9] = [
    ("metaPartitionInodeIdStep", |c, p, k| config(p, k, &mut c.meta_partition_inode_id_step)),
    ("metaNodeMemoryHighPer", |c, p, k| config(p, k, &mut c.meta_node_memory_high_per)),
    ("metaNodeMemoryLowPer", |c, p, k| config(p, k, &mut c.meta_node_memory_low_per)),
    ("autoMetaPartitionMigrate", |c, p, k| config(p, k, &mut c.auto_mp_migrate)),
    ("flashNodeHandleReadTimeout", |c, p, k| {
        config_int(p, k, &mut c.flash_node_handle_read_timeout)
    }),
    ("flashNodeReadDataNodeTimeout", |c, p, k| {
        config_int(p, k, &mut c.flash_node_read_data_node_timeout)
    }),
    ("flashHotKeyMissCount", |c, p, k| config_int(p, k, &mut c.flash_hot_key_miss_count)),
    ("flashReadFlowLimit", |c, p, k| config(p, k, &mut c.flash_read_flow_limit)),
    ("flashWriteFlowLimit", |c, p, k| config(p, k, &mut c.flash_write_flow_limit)),
];

fn config<T: Value + Copy>(p: &Params, key: &str, field: &mut T) -> Result<String, Fault> {
    *field = p.value_or(key, *field)?;
    Ok(field.to_string())
}

/// For Go's `int`.
fn config_int(p: &Params, key: &str, field: &mut i64) -> Result<String, Fault> {
    *field = p.value_or(key, *field as isize)? as i64;
    Ok(field.to_string())
}

/// `/admin/setConfig`: sets all named values, or none.
pub async fn set_config(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.form()?;
    let given: BTreeMap<&str, String> =
        CONFIG.iter().filter_map(|(key, _)| Some((*key, p.optional(key)?.to_owned()))).collect();
    if given.is_empty() {
        let why = format!("specify at least one of {}", config_keys());
        return Err(Fault::no_key("config").more(why));
    }
    master::settings::change_settings(&ctx.master, ctx.route.path, |c| {
        let low = p.value_or("metaNodeMemoryLowPer", c.meta_node_memory_low_per)?;
        let high = p.value_or("metaNodeMemoryHighPer", c.meta_node_memory_high_per)?;
        if low >= high {
            let text = |share: f64| {
                if share.is_infinite() {
                    go::text::float(share)
                } else {
                    format!("{share:.6}")
                }
            };
            return Err(Fault::param(format!(
                "metaNodeMemoryLowPer({}) >= metaNodeMemoryHighPer({})",
                text(low),
                text(high)
            )));
        }
        if let Some(share) = [low, high].into_iter().find(|share| !share.is_finite()) {
            return Err(Fault::param(format!(
                "json: unsupported value: {}",
                go::text::float(share)
            )));
        }
        CONFIG.iter().try_for_each(|(key, set)| set(c, &p, key).map(drop))
    })
    .await?;
    Ok(Reply::text(format!("set config[{}] success", go::text::map(&given))))
}

fn config_keys() -> String {
    CONFIG.map(|(key, _)| key).join(", ")
}

/// `/admin/getConfig`: one value as text.
pub async fn get_config(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.form()?;
    let key = p.required("config")?;
    let mut settings = (*ctx.master.state().settings).clone();
    if key == "remoteClientFlowLimit" {
        return Ok(Reply::text(settings.remote_client_flow_limit.to_string()));
    }
    let Some((_, show)) = CONFIG.iter().find(|(name, _)| *name == key) else {
        let why = format!("{} is not one of {}, remoteClientFlowLimit", quoted(key), config_keys());
        return Err(Fault::no_key("config").more(why));
    };
    Ok(Reply::text(show(&mut settings, &Params::default(), key)?))
}

// ---- limits of decommissioning ------------------------------------------------------------------

/// `/admin/updateDecommissionLimit`.
pub async fn update_decommission_limit(ctx: Ctx) -> Result<Reply, Fault> {
    let limit = ctx.form()?.value::<u32>("decommissionLimit")?;
    set(&ctx, |c| c.decommission_limit = u64::from(limit)).await.map_err(not_worked)?;
    Ok(Reply::text(format!("set decommission limit to {limit} successfully")))
}

/// `/admin/queryDecommissionLimit`.
pub async fn query_decommission_limit(ctx: Ctx) -> Result<Reply, Fault> {
    Ok(Reply::text(format!(
        "decommission limit is {}",
        ctx.master.state().settings.decommission_limit
    )))
}

/// `/admin/updateDecommissionDiskLimit`.
pub async fn update_decommission_disk_limit(ctx: Ctx) -> Result<Reply, Fault> {
    let limit = ctx.form()?.value::<u32>("decommissionDiskLimit")?;
    set(&ctx, |c| c.set_disk_limit(limit)).await?;
    Ok(Reply::text(format!("set decommission factor to {limit} successfully")))
}

/// `/admin/enableAutoDecommissionDisk`.
pub async fn enable_auto_decommission_disk(ctx: Ctx) -> Result<Reply, Fault> {
    let on = ctx.form()?.enable()?;
    set(&ctx, |c| c.enable_auto_decommission_disk = on).await.map_err(not_worked)?;
    Ok(Reply::text(format!("set auto decommission disk to {on} successfully")))
}

/// `/admin/queryAutoDecommissionDisk`.
pub async fn query_auto_decommission_disk(ctx: Ctx) -> Result<Reply, Fault> {
    Ok(Reply::ok(&ctx.master.state().settings.enable_auto_decommission_disk))
}

/// `/admin/updateDecommissionFirstHostDiskParallelLimit`; 0 is stored as the default.
pub async fn update_first_host_disk_limit(ctx: Ctx) -> Result<Reply, Fault> {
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
pub async fn query_first_host_disk_limit(ctx: Ctx) -> Result<Reply, Fault> {
    let limit = ctx.master.state().settings.decommission_first_host_disk_parallel_limit;
    Ok(Reply::text(format!("decommission first host disk parallel limit is {limit}")))
}

/// `/qos/masterLimit`: how many uploads of client statistics are taken a second.
pub async fn set_qos_master_limit(ctx: Ctx) -> Result<Reply, Fault> {
    let p = ctx.params();
    let text = p
        .optional("qosLimit")
        .ok_or_else(|| Fault::internal("no param of limit").more("qosLimit is missing"))?;
    let limit = parse_uint(text, 64).map_err(|_| {
        Fault::internal("wrong param of limit").more(must_be("qosLimit", Type::U64))
    })?;
    if limit < ClusterValue::QOS_LIMIT_MIN {
        return Err(Fault::internal("limit too less than 3000"));
    }
    set(&ctx, |c| c.qos_limit_upload = limit).await.map_err(not_worked)?;
    Ok(Reply::text("success"))
}
