//! `/admin/setNodeInfo` and `/admin/getNodeInfo`.

use crate::api::handlers::racks;
use crate::api::handlers::topology::{SELECTORS, selectors};
use crate::api::routing::params::{Params, Value};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::go::duration;
use crate::model::{ClusterValue, MediaType};
use crate::wire::reply::{ApiError, quoted};
use crate::{go, master};
use std::collections::BTreeMap;

/// A shorter backup time-out is raised to this. Meant as seconds by v3.5.3, used as nanoseconds.
const DP_BACKUP_TIMEOUT_MIN: u64 = 604_800;

/// `/admin/getNodeInfo`: texts by name.
pub async fn get_node_info(ctx: Ctx) -> Result<Reply, ApiError> {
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
    ("csiCapacityOff", |c, t| read(t, |on| c.csi_capacity_off = on)),
    ("flashReadFlowLimit", |c, t| read(t, |n| c.flash_read_flow_limit = n)),
    ("flashWriteFlowLimit", |c, t| read(t, |n| c.flash_write_flow_limit = n)),
    ("flashKeyFlowLimit", |c, t| read(t, |n| c.flash_key_flow_limit = n)),
    ("remoteClientFlowLimit", |c, t| read(t, |n| c.remote_client_flow_limit = n)),
    ("rackAware", |c, t| {
        read(t, |n: u32| c.rack_aware_level = n.min(3) as u8).filter(|_| c.rack_aware_level <= 2)
    }),
    ("followerReadLeaseTime", |c, t| {
        read(t, |n| c.follower_read_lease_time = n)
            .filter(|_| matches!(c.follower_read_lease_time, 0 | 2..=60))
    }),
    ("decommissionFirstHostDiskParallelLimit", |c, t| {
        read(t, |n| c.decommission_first_host_disk_parallel_limit = n)
    }),
];

/// Sets what the request names, and shows it.
fn read_node_info(
    p: &Params,
    c: &mut ClusterValue,
) -> Result<BTreeMap<&'static str, String>, ApiError> {
    let mut shown = BTreeMap::new();
    for (key, set) in NODE_INFO {
        let Some(text) = p.optional(key) else { continue };
        let value = set(c, text).ok_or_else(|| {
            // v3.5.3 blames the wrong key here.
            let blamed = if *key == "deleteWorkerSleepMs" { "markDeleteRate" } else { key };
            ApiError::bad_key(blamed).more(format!("{key} cannot be {}", quoted(text)))
        })?;
        shown.insert(*key, value);
    }
    Ok(shown)
}

/// `/admin/setNodeInfo`: sets all named settings, or none. v3.5.3 keeps those before a failure.
pub async fn set_node_info(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let mut named = ClusterValue::default();
    let mut shown = read_node_info(&p, &mut named)?;
    for key in SELECTORS.iter().map(|input| input.name).chain(["clusterCreateTime"]) {
        shown.extend(p.optional(key).map(|text| (key, text.to_owned())));
    }
    if shown.is_empty() {
        return Err(ApiError::param("no key assigned")
            .more("no setting was specified: see cfs-master ctl settings"));
    }
    if named.rack_aware_level == 2 {
        racks::check_enough(&ctx)?;
    }
    let created = p.optional("clusterCreateTime").map(go::date::parse_date_time);
    let created = created.transpose().map_err(ApiError::internal)?;
    let media_type = p.has("dataMediaType").then_some(named.legacy_data_media_type);
    let change = |c: &mut ClusterValue| {
        c.create_time = created.unwrap_or(c.create_time);
        read_node_info(&p, c).map(drop)
    };
    master::settings::set_node_info(&ctx.master, media_type, &selectors(&p), change).await?;
    Ok(Reply::text(format!("set nodeinfo params {} successfully", go::text::map(&shown))))
}
