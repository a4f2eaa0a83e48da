//! Volumes as replies show them.

use super::meta_partition::MetaPartitionView;
use super::pools::{Pool, PoolStat, stats};
use super::tx_mask;
use crate::go::{self, List};
use crate::limits::GIB;
use crate::model::cubefs::pools::{self, DEFAULT_REGION, MEMORY_STORE};
use crate::model::{MediaType, StorageClass, Volume, VolumeType};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::{MetaPartitionReports, sum};
use crate::plan::volumes::findings::Findings;
use crate::plan::volumes::{usage_limits, volume};
use crate::wire::report::StatOfStorageClass;
use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;

/// Of a volume with more data partitions, `/admin/getVol` shows how many took writes at the last check.
pub const PARTITIONS_COUNTED_MAX: usize = 100;

/// Reply of `/admin/getVol`: the record, and what is counted.
pub struct SimpleVolView {
    volume: Volume,
    inode_count: u64,
    dentry_count: u64,
    max_meta_partition_id: u64,
    max_data_partition_id: u64,
    meta_partitions: usize,
    data_partitions: BTreeMap<MediaType, usize>,
    writable: BTreeMap<MediaType, usize>,
    need_to_lower_replica: bool,
    uids: List<UidSimple>,
    limits_users: bool,
    latest_ver: u64,
    flow: FlowUse,
    pub(crate) blobstore_addr: String,
}

/// A uid whose space is limited.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct UidSimple {
    #[serde(rename = "UID")]
    pub uid: u32,
    #[serde(rename = "Limited")]
    pub limited: bool,
}

/// Flow limits in [`SimpleVolView`].
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct QosSimpleInfo {
    pub qos_items: [QosItem; 2],
    pub qos_enable: bool,
}

/// One flow limit, bytes per second.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct QosItem {
    pub name: &'static str,
    #[serde(rename = "Type")]
    pub factor: u32,
    pub total: u64,
    pub cli_used: u64,
}

/// Reply of `/client/vol`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct VolView {
    pub name: String,
    pub owner: String,
    pub status: u8,
    pub follower_read: bool,
    pub meta_partitions: Vec<MetaPartitionView>,
    /// Always empty.
    pub data_partitions: Vec<()>,
    pub domain_on: bool,
    #[serde(rename = "OSSSecure")]
    pub oss_secure: OssSecure,
    pub create_time: i64,
    pub delete_lock_time: i64,
    pub vol_type: i64,
}

/// Keys of the object gateway.
#[derive(Clone, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct OssSecure {
    pub access_key: String,
    pub secret_key: String,
}

/// Keys stay out of logs.
impl std::fmt::Debug for OssSecure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OssSecure")
    }
}

/// Element of `/vol/list`; sizes in bytes.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct VolInfo {
    pub name: String,
    pub owner: String,
    pub create_time: i64,
    pub status: u8,
    pub total_size: u64,
    pub used_size: u64,
    pub dp_read_only_when_vol_full: bool,
    pub default_pool_id: u8,
    pub allowed_pools: Vec<u8>,
}

/// Reply of `/client/volStat`, element of the cluster view.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct VolStatInfo {
    pub name: String,
    pub total_size: u64,
    pub used_size: u64,
    pub used_ratio: String,
    pub cache_total_size: u64,
    pub cache_used_size: u64,
    pub cache_used_ratio: String,
    pub enable_token: bool,
    pub inode_count: u64,
    pub tx_cnt: u64,
    pub tx_rb_ino_cnt: u64,
    pub tx_rb_den_cnt: u64,
    pub dp_read_only_when_vol_full: bool,
    pub trash_interval_v2: i64,
    pub default_storage_class: u32,
    pub meta_follower_read: bool,
    pub maximally_read: bool,
    pub leader_retry_time_out: i64,
    pub stat_by_storage_class: List<StatOfStorageClass>,
    pub stat_migrate_storage_class: List<StatOfStorageClass>,
    pub stat_by_dp_media_type: List<StatOfStorageClass>,
    pub default_pool_id: u8,
    pub default_meta_region: &'static str,
    pub stat_by_pool: List<PoolStat>,
    pub stat_by_migrate_pool: List<PoolStat>,
    pub stat_by_dp_pool: List<PoolStat>,
}

/// What clients use of a volume's flow limits, bytes per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlowUse {
    pub read: u64,
    pub write: u64,
}

impl SimpleVolView {
    /// All attributes of a volume. `checked`: what the last check of its data partitions found.
    pub fn of(
        cluster: &Cluster<'_>,
        record: &Volume,
        flow: FlowUse,
        checked: Option<&Findings>,
    ) -> Self {
        let (state, legacy) = (cluster.state, cluster.rules.legacy_media_type);
        let meta_partitions = || state.meta_partitions_of_volume(record.id);
        let newest = state.data_partitions_of_volume(record.id).next_back();
        let effective = record.effective(legacy);
        let is_large = state.data_partition_count_of(record.id) > PARTITIONS_COUNTED_MAX;
        Self {
            // v3.5.3 shows the interval as it is stored.
            volume: Volume {
                access_time_interval: record.access_time_interval,
                remote_cache_max_file_size_mb: match record.remote_cache_max_file_size_mb {
                    0 => effective.remote_cache_max_file_size_gb.saturating_mul(1_024),
                    set => set,
                },
                ..effective
            },
            inode_count: volume::inode_count(cluster, record),
            dentry_count: volume::dentry_count(cluster, record),
            max_meta_partition_id: meta_partitions().map(|mp| mp.partition_id.0).max().unwrap_or(0),
            max_data_partition_id: newest.map_or(0, |dp| dp.partition_id.0),
            meta_partitions: meta_partitions().count(),
            data_partitions: volume::count_by_media(cluster, record),
            writable: match checked {
                Some(checked) if is_large => checked.writable.clone(),
                _ => volume::writable_by_media(cluster, record),
            },
            need_to_lower_replica: state
                .counts_of_volume(record.id)
                .any(|(_, counts)| counts.wrong_host_number > 0),
            uids: uids(cluster, record),
            limits_users: state.uid_spaces.get(&record.id).is_some_and(|it| !it.limits.is_empty()),
            latest_ver: state.version_lists.get(&record.id).map_or(0, |list| list.ver_seq),
            flow,
            blobstore_addr: String::new(),
        }
    }
}

/// By hand, because most of it is the record.
impl Serialize for SimpleVolView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let v = &self.volume;
        let (all, writable) = (&self.data_partitions, &self.writable);
        let on = |media, of: &BTreeMap<_, usize>| of.get(&media).copied().unwrap_or(0);
        let quotas = v.quota_of_class.iter().map(|quota| StatOfStorageClass {
            storage_class: quota.storage_class.0,
            quota_gb: quota.quota_gb,
            ..Default::default()
        });
        let quotas: Vec<_> = quotas.collect();
        let limit = |name, factor, total, cli_used| QosItem { name, factor, total, cli_used };
        let qos = QosSimpleInfo {
            qos_items: [
                limit("FlowRead", 3, v.flow_r_limit, self.flow.read),
                limit("FlowWrite", 4, v.flow_w_limit, self.flow.write),
            ],
            qos_enable: v.vol_qos_enable,
        };
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("ID", &v.id)?;
        map.serialize_entry("Name", &v.name)?;
        map.serialize_entry("Owner", &v.owner)?;
        map.serialize_entry("ZoneName", &v.zone_name)?;
        map.serialize_entry("DpReplicaNum", &v.dp_replica_num)?;
        map.serialize_entry("MpReplicaNum", &v.replica_num)?;
        map.serialize_entry("InodeCount", &self.inode_count)?;
        map.serialize_entry("DentryCount", &self.dentry_count)?;
        map.serialize_entry("MaxMetaPartitionID", &self.max_meta_partition_id)?;
        map.serialize_entry("MaxDataPartitionID", &self.max_data_partition_id)?;
        map.serialize_entry("Status", &v.status)?;
        map.serialize_entry("Capacity", &v.capacity)?;
        map.serialize_entry("RwDpCnt", &writable.values().sum::<usize>())?;
        map.serialize_entry("RwDpOfSSDCnt", &on(MediaType::SSD, writable))?;
        map.serialize_entry("RwDpOfHDDCnt", &on(MediaType::HDD, writable))?;
        map.serialize_entry("MpCnt", &self.meta_partitions)?;
        map.serialize_entry("DpCnt", &all.values().sum::<usize>())?;
        map.serialize_entry("DpOfSSDCnt", &on(MediaType::SSD, all))?;
        map.serialize_entry("DpOfHDDCnt", &on(MediaType::HDD, all))?;
        map.serialize_entry("FollowerRead", &v.follower_read)?;
        map.serialize_entry("MetaFollowerRead", &v.meta_follower_read)?;
        map.serialize_entry("DirectRead", &v.direct_read)?;
        map.serialize_entry("IgnoreTinyRecover", &v.ignore_tiny_recover)?;
        map.serialize_entry("MaximallyRead", &v.maximally_read)?;
        map.serialize_entry("NeedToLowerReplica", &self.need_to_lower_replica)?;
        map.serialize_entry("Authenticate", &v.authenticate)?;
        map.serialize_entry("CrossZone", &v.cross_zone)?;
        map.serialize_entry("DefaultPriority", &v.default_priority)?;
        map.serialize_entry("DomainOn", &v.domain_on)?;
        map.serialize_entry("CreateTime", &go::date::date_time(v.create_time))?;
        map.serialize_entry("DeleteLockTime", &v.delete_lock_time)?;
        map.serialize_entry("LeaderRetryTimeOut", &v.leader_retry_time_out)?;
        map.serialize_entry("EnableToken", &false)?;
        map.serialize_entry("EnablePosixAcl", &v.enable_posix_acl)?;
        // Only such a mount heeds the limits of users.
        map.serialize_entry("EnableQuota", &(v.enable_quota || self.limits_users))?;
        map.serialize_entry("EnableTransactionV1", &tx_mask::text(v.enable_transaction))?;
        map.serialize_entry("EnableTransaction", "off")?;
        map.serialize_entry("TxTimeout", &v.tx_timeout)?;
        map.serialize_entry("TxConflictRetryNum", &v.tx_conflict_retry_num)?;
        map.serialize_entry("TxConflictRetryInterval", &v.tx_conflict_retry_interval)?;
        map.serialize_entry("TxOpLimit", &v.tx_op_limit)?;
        map.serialize_entry("Description", &v.description)?;
        map.serialize_entry("DpSelectorName", &v.dp_selector_name)?;
        map.serialize_entry("DpSelectorParm", &v.dp_selector_parm)?;
        map.serialize_entry("DefaultZonePrior", &false)?;
        map.serialize_entry("DpReadOnlyWhenVolFull", &v.dp_read_only_when_vol_full)?;
        // Decoders that ignore case may take it for `LeaderRetryTimeOut`: it comes later.
        map.serialize_entry("LeaderRetryTimeout", &0)?;
        map.serialize_entry("VolType", &v.vol_type)?;
        map.serialize_entry("ObjBlockSize", &v.ebs_blk_size)?;
        map.serialize_entry("Uids", &self.uids)?;
        map.serialize_entry("TrashInterval", &v.trash_interval)?;
        map.serialize_entry("LatestVer", &self.latest_ver)?;
        map.serialize_entry("Forbidden", &v.forbidden)?;
        map.serialize_entry("DisableAuditLog", &v.disable_audit_log)?;
        map.serialize_entry("DeleteExecTime", &v.delete_exec_time)?;
        map.serialize_entry("DpRepairBlockSize", &v.dp_repair_block_size)?;
        map.serialize_entry("EnableAutoDpMetaRepair", &v.enable_auto_meta_repair)?;
        map.serialize_entry("AccessTimeInterval", &v.access_time_interval)?;
        map.serialize_entry("EnablePersistAccessTime", &v.enable_persist_access_time)?;
        map.serialize_entry("VolStorageClass", &v.vol_storage_class)?;
        map.serialize_entry("AllowedStorageClass", &v.allowed_storage_class)?;
        map.serialize_entry("ForbidWriteOpOfProtoVer0", &v.forbid_write_op_of_proto_ver0)?;
        map.serialize_entry("QuotaOfStorageClass", &quotas)?;
        for attribute in Volume::ATTRIBUTES {
            map.serialize_entry(attribute.key, &(attribute.shown)(v))?;
        }
        map.serialize_entry("QosInfo", &qos)?;
        map.serialize_entry("RemoteCacheRemoveDupReq", &false)?;
        map.serialize_entry("QuotaOfPool", &stats(&quotas))?;
        self.write_pools(&mut map)?;
        map.end()
    }
}

impl SimpleVolView {
    /// What CubeFS 3.6 reads in addition.
    fn write_pools<M: SerializeMap>(&self, map: &mut M) -> Result<(), M::Error> {
        let classes =
            self.volume.allowed_storage_class.iter().chain([&self.volume.vol_storage_class]);
        let allowed: BTreeMap<u8, Pool> =
            classes.map(|it| Pool::of(*it, &self.blobstore_addr)).map(|it| (it.id, it)).collect();
        let by_pool = |of: &BTreeMap<MediaType, usize>| -> BTreeMap<u8, usize> {
            of.iter().map(|(media, count)| (pools::of_media(*media), *count)).collect()
        };
        map.serialize_entry("DefaultPoolId", &pools::of_class(self.volume.vol_storage_class))?;
        map.serialize_entry("pools", &allowed)?;
        map.serialize_entry("DpCntByPoolId", &by_pool(&self.data_partitions))?;
        map.serialize_entry("RwDpCntByPoolId", &by_pool(&self.writable))?;
        map.serialize_entry("DefaultRegion", DEFAULT_REGION)?;
        map.serialize_entry("AllowedRegions", &[DEFAULT_REGION])?;
        map.serialize_entry("DefaultStoreMode", &MEMORY_STORE)?;
        map.serialize_entry("MemoryMpCount", &self.meta_partitions)
    }
}

fn uids(cluster: &Cluster<'_>, record: &Volume) -> List<UidSimple> {
    let users = usage_limits::users(cluster.state, cluster.reports, record);
    users.iter().map(|limit| UidSimple { uid: limit.uid, limited: limit.limited }).collect()
}

impl VolInfo {
    /// A volume in a list.
    pub fn of(cluster: &Cluster<'_>, volume: &Volume) -> Self {
        Self {
            name: volume.name.clone(),
            owner: volume.owner.clone(),
            create_time: volume.create_time,
            status: volume.status.0,
            total_size: total_size(volume),
            used_size: shown_use(cluster, volume, false),
            default_pool_id: pools::of_class(
                volume.effective_storage_class(cluster.rules.legacy_media_type),
            ),
            allowed_pools: volume
                .effective_allowed_storage_class(cluster.rules.legacy_media_type)
                .into_iter()
                .map(pools::of_class)
                .collect(),
            dp_read_only_when_vol_full: volume.dp_read_only_when_vol_full,
        }
    }
}

/// Capacity in bytes. It wraps where it does not fit, as in v3.5.3.
fn total_size(volume: &Volume) -> u64 {
    volume.capacity.wrapping_mul(GIB)
}

/// Used bytes as clients see them: counted by meta partitions on request, and for the blobstore.
fn shown_use(cluster: &Cluster<'_>, record: &Volume, by_meta: bool) -> u64 {
    let cold = record.vol_type == VolumeType::COLD
        || record.allowed_storage_class.contains(&StorageClass::BLOBSTORE);
    if by_meta || cold {
        volume::sum_meta(cluster, record, MetaPartitionReports::size)
    } else {
        sum(volume::used_by_media(cluster, record).into_values())
    }
}

impl VolStatInfo {
    /// Capacity and use of a volume for a mounted client.
    pub fn of(cluster: &Cluster<'_>, record: &Volume, by_meta: bool) -> Self {
        let of_meta = |of: fn(&MetaPartitionReports) -> u64| volume::sum_meta(cluster, record, of);
        let total = total_size(record);
        let used = shown_use(cluster, record, by_meta);
        let by_media = volume::used_by_media(cluster, record);
        let cold = record.vol_type == VolumeType::COLD;
        let cache_used = if cold { sum(by_media.values().copied()) } else { 0 };
        Self {
            name: record.name.clone(),
            total_size: total,
            used_size: used,
            used_ratio: ratio_text(used, total),
            cache_used_size: cache_used,
            cache_used_ratio: if cold { ratio_text(cache_used, 0) } else { String::new() },
            inode_count: of_meta(MetaPartitionReports::inode_count),
            tx_cnt: of_meta(MetaPartitionReports::tx_count),
            tx_rb_ino_cnt: of_meta(MetaPartitionReports::tx_rollback_inode_count),
            tx_rb_den_cnt: of_meta(MetaPartitionReports::tx_rollback_dentry_count),
            dp_read_only_when_vol_full: record.dp_read_only_when_vol_full,
            trash_interval_v2: record.trash_interval,
            default_storage_class: record
                .effective_storage_class(cluster.rules.legacy_media_type)
                .0,
            meta_follower_read: record.meta_follower_read,
            maximally_read: record.maximally_read,
            leader_retry_time_out: record.leader_retry_time_out,
            stat_by_storage_class: volume::class_stats(cluster, record).into(),
            stat_migrate_storage_class: volume::migrate_stats(cluster, record).into(),
            stat_by_dp_media_type: if unreported(cluster, record) {
                List::NIL
            } else {
                let stat = |(media, used): (MediaType, u64)| StatOfStorageClass {
                    storage_class: media.storage_class().0,
                    used_size_bytes: used,
                    ..Default::default()
                };
                by_media.into_iter().map(stat).collect::<Vec<_>>().into()
            },
            ..Self::default()
        }
        .with_pools()
    }

    fn with_pools(self) -> Self {
        Self {
            default_pool_id: pools::of_class(StorageClass(self.default_storage_class)),
            default_meta_region: DEFAULT_REGION,
            stat_by_pool: stats(&self.stat_by_storage_class),
            stat_by_migrate_pool: stats(&self.stat_migrate_storage_class),
            stat_by_dp_pool: stats(&self.stat_by_dp_media_type),
            ..self
        }
    }
}

/// The volume has data partitions, but no node has reported one yet.
fn unreported(cluster: &Cluster<'_>, record: &Volume) -> bool {
    let mut partitions = cluster.state.data_partitions_of_volume(record.id).peekable();
    let heard = |id| cluster.reports.data_partition(id).is_some_and(|dp| dp.total().is_some());
    partitions.peek().is_some() && !partitions.any(|dp| heard(dp.partition_id))
}

/// Used by total with two decimals, computed with 32 bits; `NaN` and `+Inf` for a total of 0.
fn ratio_text(used: u64, total: u64) -> String {
    let ratio = used as f32 / total as f32;
    if ratio.is_nan() {
        "NaN".into()
    } else if ratio.is_infinite() {
        "+Inf".into()
    } else {
        format!("{ratio:.2}")
    }
}
