//! `/admin/createVol`: reads and checks the parameters in the order of v3.5.3, because the first
//! failure is the reply. The route declares them in `src/api/handlers/volume.rs`.

use super::flow;
use super::shared::{set_attributes, set_transactions, transaction_mask, trash_interval};
use crate::api::routing::params::Params;
use crate::config::Config;
use crate::go::number::parse_bool;
use crate::ids::VolumeId;
use crate::limits::{DATA_PARTITIONS_INITIAL_MIN, DATA_PARTITIONS_PER_REQUEST_MAX, GIB};
use crate::master::access::users::{is_user_id, why_no_user_id};
use crate::master::volumes::volume::NewVolume;
use crate::model::{ClassQuota, StorageClass, Volume, VolumeType};
use crate::plan::cluster::Cluster;
use crate::plan::volumes::storage_class;
use crate::wire::reply::ApiError;

/// A data partition must be larger than this, GB.
const PARTITION_GB_MIN: i64 = 10;
const HOT_REPLICAS_MAX: u32 = 3;
const COLD_REPLICAS_MAX: u32 = 16;
/// Shortest `accessTimeValidInterval` of a cold volume, seconds. The refusal names another number.
const ACCESS_TIME_INTERVAL_MIN: i64 = 43_200;
/// Shortest read time-out of the remote cache of a cold volume.
const REMOTE_CACHE_READ_TIMEOUT_MIN: i64 = 5;

/// A parsed request: the record, and the parameters that are not part of it.
struct Wanted {
    record: Volume,
    meta_partitions: i64,
    data_partitions: i64,
    /// GB, 0 for the default.
    partition_gb: i64,
    replicas: u32,
}

/// Reads and checks a request to create a volume.
///
/// # Errors
/// The text of the first parameter or rule that fails, code 2.
pub fn new_volume(
    p: &Params,
    cluster: &Cluster<'_>,
    config: &Config,
) -> Result<NewVolume, ApiError> {
    let mut wanted = read(p, config)?;
    check(&mut wanted, cluster)?;
    let Wanted { record, meta_partitions, data_partitions, .. } = wanted;
    // Both are checked to be 0 or more when they are read.
    Ok(NewVolume {
        record,
        meta_partitions: meta_partitions.unsigned_abs(),
        data_partitions: data_partitions.unsigned_abs(),
    })
}

fn read(p: &Params, config: &Config) -> Result<Wanted, ApiError> {
    let name = p.name()?;
    let owner = p.required("owner")?;
    if !is_user_id(owner) {
        return Err(
            ApiError::param("owner can only be number and letters").more(why_no_user_id(owner))
        );
    }
    let mut v = Volume::new(VolumeId(0), name, owner, 0, StorageClass::UNSPECIFIED);
    if config.single_node_mode {
        v.replica_num = 1;
    }
    v.zone_name = p.get("zoneName").to_owned();
    v.description = p.get("description").to_owned();
    v.ebs_blk_size = p.legal_u32("ebsBlkSize")?.into();
    let meta_partitions = p.valid_int_or("mpCount", 3)?;
    let data_partitions = p.valid_int_or("dpCount", 3)?;
    let replicas = p.legal_u32("replicaNum")?;
    if replicas > u32::from(u8::MAX) {
        return Err(ApiError::param(format!("invalid arg dpReplicaNum: {replicas}"))
            .more("replicaNum must be 1 to 3, or up to 16 for a blobstore volume"));
    }
    let partition_gb = p.valid_int_or("dpSize", 120)?;
    v.capacity = p.legal_u32("capacity")?.into();
    v.delete_lock_time = p.valid_or("deleteLockTime", 0)?;
    v.vol_storage_class = class(p)?;
    v.follower_read = follower_read(p, v.vol_storage_class, replicas)?;
    v.meta_follower_read = p.valid_or("metaFollowerRead", false)?;
    v.maximally_read = p.valid_or("maximallyRead", false)?;
    v.authenticate = p.valid_or("authenticate", false)?;
    v.cross_zone = p.valid_or("crossZone", false)?;
    v.default_priority = p.valid_or("normalZonesFirst", false)?;
    v.vol_qos_enable = parse_bool(p.get("qosEnable")).unwrap_or(false);
    let flow = flow::read(p)?;
    v.flow_r_limit = flow.read.unwrap_or(v.flow_r_limit);
    v.flow_w_limit = flow.write.unwrap_or(v.flow_w_limit);
    v.domain_id = p.valid_or("domainId", 0)?;
    v.enable_posix_acl = parse_bool(p.get("enablePosixAcl")).unwrap_or(false);
    v.dp_read_only_when_vol_full = p.valid_or("dpReadOnlyWhenVolFull", false)?;
    if let Some(mask @ 1..) = transaction_mask(p, 0)? {
        v.enable_transaction = mask;
    }
    set_transactions(p, &mut v)?;
    v.enable_quota = p.valid_or("enableQuota", false)?;
    v.trash_interval = trash_interval(p, 0)?;
    v.access_time_interval = p.valid_or("accessTimeValidInterval", v.access_time_interval)?;
    v.enable_persist_access_time = p.valid_or("enablePersistAccessTime", false)?;
    v.allowed_storage_class = allowed_classes(p)?;
    set_attributes(p, &mut v, true)?;
    Ok(Wanted { record: v, meta_partitions, data_partitions, partition_gb, replicas })
}

/// The class asked for by `volStorageClass`, or by the older `volType`.
fn class(p: &Params) -> Result<StorageClass, ApiError> {
    if p.has("volStorageClass") {
        return p.valid_or("volStorageClass", 0).map(StorageClass);
    }
    match p.legal_u32("volType")? {
        0 => Ok(StorageClass::UNSPECIFIED),
        1 => Ok(StorageClass::BLOBSTORE),
        other => Err(ApiError::param(format!("invalid volType: {other}"))
            .more("volType must be 0 (replicated) or 1 (blobstore)")),
    }
}

/// Volumes with one or two replicas are read from followers.
fn follower_read(p: &Params, class: StorageClass, replicas: u32) -> Result<bool, ApiError> {
    let needed = class != StorageClass::BLOBSTORE && (replicas == 1 || replicas == 2);
    if needed && p.has("followerRead") && !p.value::<bool>("followerRead")? {
        return Err(ApiError::param("vol with 1 ro 2 replia should enable followerRead"));
    }
    Ok(p.value_or("followerRead", false)? || needed)
}

/// `allowedStorageClass`: a comma list without repetitions, in the order given.
fn allowed_classes(p: &Params) -> Result<Vec<StorageClass>, ApiError> {
    let mut classes = Vec::new();
    let Some(text) = p.optional("allowedStorageClass") else { return Ok(classes) };
    for part in text.split(',') {
        let class = crate::go::number::parse_uint(part, 32).map_err(|e| {
            ApiError::param(format!(
                "parse (allowedStorageClass) failed, content({text}) is not valid uint32, err({e})"
            ))
        })?;
        let class = StorageClass(class as u32);
        if !classes.contains(&class) {
            classes.push(class);
        }
    }
    Ok(classes)
}

fn check(wanted: &mut Wanted, cluster: &Cluster<'_>) -> Result<(), ApiError> {
    let record = &mut wanted.record;
    let classes = storage_class::of_new_volume(
        cluster,
        &storage_class::Request {
            zone_name: record.zone_name.clone(),
            class: record.vol_storage_class,
            allowed: record.allowed_storage_class.clone(),
            cross_zone: record.cross_zone,
            blob_block_size: record.ebs_blk_size,
        },
    )?;
    record.vol_storage_class = classes.class;
    record.allowed_storage_class = classes.allowed;
    record.vol_type = classes.volume_type;
    record.ebs_blk_size = classes.blob_block_size;
    record.quota_of_class =
        record.allowed_storage_class.iter().map(|class| ClassQuota::of(*class)).collect();
    if record.capacity == 0 {
        return Err(ApiError::param("vol capacity can't be zero, 0")
            .more("capacity is the size of the volume in GB"));
    }
    if wanted.partition_gb > 0 {
        if wanted.partition_gb <= PARTITION_GB_MIN {
            return Err(ApiError::param("datapartition size must be bigger than 10 G"));
        }
        record.data_partition_size = wanted.partition_gb.unsigned_abs().saturating_mul(GIB);
    }
    if wanted.data_partitions > DATA_PARTITIONS_PER_REQUEST_MAX as i64 {
        let (count, most) = (wanted.data_partitions, DATA_PARTITIONS_PER_REQUEST_MAX);
        return Err(ApiError::param(format!("dpCount[{count}] exceeds maximum limit[{most}]")));
    }
    wanted.data_partitions = wanted.data_partitions.max(DATA_PARTITIONS_INITIAL_MIN as i64);
    let replicas = wanted.replicas;
    if record.vol_type == VolumeType::HOT {
        if replicas > HOT_REPLICAS_MAX {
            return Err(ApiError::param(format!(
                "hot vol's replicaNum should be 1 to 3, received replicaNum is[{replicas}]"
            )));
        }
        record.dp_replica_num = if replicas == 0 { 3 } else { replicas as u8 };
        return Ok(());
    }
    if replicas > COLD_REPLICAS_MAX {
        return Err(ApiError::param(format!(
            "cold vol's replicaNum should less then 17, received replicaNum is[{replicas}]"
        )));
    }
    record.dp_replica_num = replicas as u8;
    record.follower_read = true;
    let nodes = cluster.state.data_nodes.len();
    if replicas as usize > nodes {
        return Err(ApiError::param(format!(
            "dp replicaNum {replicas} can't be large than dataNodeCnt {nodes}"
        )));
    }
    if record.access_time_interval < ACCESS_TIME_INTERVAL_MIN {
        let least =
            format!("the minimum for a blobstore volume is {ACCESS_TIME_INTERVAL_MIN} seconds");
        return Err(ApiError::param("accessTimeValidInterval must greater than or equal to 1800")
            .more(least));
    }
    if record.remote_cache_read_timeout < REMOTE_CACHE_READ_TIMEOUT_MIN {
        return Err(ApiError::param(format!(
            "remoteCacheReadTimeout({}) less than 5",
            record.remote_cache_read_timeout
        )));
    }
    Ok(())
}
