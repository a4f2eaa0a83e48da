//! The volume record `#vol#<id>`.

use super::codes::{MediaType, StorageClass, VolumeStatus, VolumeType};
use crate::attribute::ANY;
use crate::go::Time;
use crate::ids::VolumeId;
use crate::key::Key;
use crate::limits::DATA_PARTITION_SIZE_DEFAULT;
use crate::record::{JsonRecord, is_unset, record};
use serde_json::Value;

record! {
    /// A volume as stored. [`Volume::effective`] is what it means.
    pub struct Volume {
        id: VolumeId = "ID";
        name: String = "Name";
        /// Replicas of a meta partition.
        replica_num: u8 = "ReplicaNum";
        /// Replicas of a data partition.
        dp_replica_num: u8 = "DpReplicaNum";
        status: VolumeStatus = "Status";
        /// Bytes.
        data_partition_size: u64 = "DataPartitionSize";
        /// GB.
        capacity: u64 = "Capacity";
        owner: String = "Owner";
        follower_read: bool = "FollowerRead";
        meta_follower_read: bool = "MetaFollowerRead";
        direct_read: bool = "DirectRead";
        ignore_tiny_recover: bool = "IgnoreTinyRecover";
        maximally_read: bool = "MaximallyRead";
        authenticate: bool = "Authenticate";
        dp_read_only_when_vol_full: bool = "DpReadOnlyWhenVolFull";
        /// md5 key remembered for the delayed deletion.
        auth_key: String = "AuthKey";
        /// When the delayed deletion happens.
        delete_exec_time: Time = "DeleteExecTime";
        /// Ours: seconds until a delayed deletion is due, whatever the wall clock says.
        deletion_remaining_secs: Option<i64> = "DeletionRemainingSecs", unless is_unset;
        /// A client has mounted it. That mount would take the next volume of this name for its own.
        was_mounted: bool = "was-mounted", unless is_unset;
        /// Unix seconds by which all clients have learned that they can write again, or elsewhere.
        reopened_by: i64 = "reopened-by", unless is_unset;
        /// Set by v3.5.3 while a delayed deletion waits; without useful contents.
        user: Option<Box<Value>> = "User";
        cross_zone: bool = "CrossZone";
        domain_on: bool = "DomainOn";
        /// Zones, separated by commas.
        zone_name: String = "ZoneName";
        oss_access_key: String = "OSSAccessKey";
        oss_secret_key: String = "OSSSecretKey";
        /// Unix seconds.
        create_time: i64 = "CreateTime";
        /// Hours.
        delete_lock_time: i64 = "DeleteLockTime";
        /// Seconds.
        leader_retry_time_out: i64 = "LeaderRetryTimeOut";
        description: String = "Description";
        dp_selector_name: String = "DpSelectorName";
        dp_selector_parm: String = "DpSelectorParm";
        default_priority: bool = "DefaultPriority";
        domain_id: u64 = "DomainId";
        vol_type: VolumeType = "VolType";
        /// Bytes.
        ebs_blk_size: i64 = "EbsBlkSize";
        enable_posix_acl: bool = "EnablePosixAcl";
        enable_quota: bool = "EnableQuota";
        /// Mask: 1 create, 2 mkdir, 4 remove, 8 rename, 16 mknod, 32 symlink, 64 link.
        enable_transaction: u8 = "EnableTransaction";
        /// Minutes.
        tx_timeout: i64 = "TxTimeout", or 1;
        tx_conflict_retry_num: i64 = "TxConflictRetryNum", or 121;
        /// Milliseconds.
        tx_conflict_retry_interval: i64 = "TxConflictRetryInterval", or 500;
        tx_op_limit: i64 = "TxOpLimit";
        vol_qos_enable: bool = "VolQosEnable";
        disk_qos_enable: bool = "DiskQosEnable";
        iops_r_limit: u64 = "IopsRLimit", or NO_LIMIT;
        iops_w_limit: u64 = "IopsWLimit", or NO_LIMIT;
        /// Bytes per second.
        flow_r_limit: u64 = "FlowRlimit", or NO_LIMIT;
        /// Bytes per second.
        flow_w_limit: u64 = "FlowWlimit", or NO_LIMIT;
        iops_r_magnify: u32 = "IopsRMagnify";
        iops_w_magnify: u32 = "IopsWMagnify";
        flow_r_magnify: u32 = "FlowRMagnify";
        flow_w_magnify: u32 = "FlowWMagnify";
        client_req_period: u32 = "ClientReqPeriod";
        client_hit_trigger_cnt: u32 = "ClientHitTriggerCnt";
        /// Minutes.
        trash_interval: i64 = "TrashInterval";
        disable_audit_log: bool = "DisableAuditLog";
        /// Seconds.
        access_time_interval: i64 = "AccessTimeInterval", or 86_400;
        enable_persist_access_time: bool = "EnablePersistAccessTime";
        forbidden: bool = "Forbidden";
        /// Bytes.
        dp_repair_block_size: u64 = "DpRepairBlockSize", or Volume::REPAIR_BLOCK_SIZE;
        enable_auto_meta_repair: bool = "EnableAutoMetaRepair";
        vol_storage_class: StorageClass = "VolStorageClass";
        allowed_storage_class: Vec<StorageClass> = "AllowedStorageClass";
        forbid_write_op_of_proto_ver0: bool = "ForbidWriteOpOfProtoVer0";
        quota_of_class: Vec<ClassQuota> = "QuotaOfClass";
        remote_cache_enable: bool = "RemoteCacheEnable", set by Flag("remoteCacheEnable");
        remote_cache_path: String = "RemoteCachePath", set by Text("remoteCachePath");
        remote_cache_auto_prepare: bool = "RemoteCacheAutoPrepare",
            set by Flag("remoteCacheAutoPrepare");
        /// Seconds.
        remote_cache_ttl: i64 = "RemoteCacheTTL", or 432_000, set by Number("remoteCacheTTL", ANY);
        /// Milliseconds.
        remote_cache_read_timeout: i64 = "RemoteCacheReadTimeout", or 2000,
            set by Number("remoteCacheReadTimeout", ANY);
        remote_cache_max_file_size_gb: i64 = "RemoteCacheMaxFileSizeGB", or 128,
            set by Number("remoteCacheMaxFileSizeGB", ANY);
        remote_cache_only_for_not_ssd: bool = "RemoteCacheOnlyForNotSSD",
            set by Flag("remoteCacheOnlyForNotSSD");
        remote_cache_multi_read: bool = "RemoteCacheMultiRead", set by Flag("remoteCacheMultiRead");
        flash_node_timeout_count: i64 = "FlashNodeTimeoutCount", or 5,
            set by Number("flashNodeTimeoutCount", ANY);
        /// Microseconds.
        remote_cache_same_zone_timeout: i64 = "RemoteCacheSameZoneTimeout", or 400,
            set by Number("remoteCacheSameZoneTimeout", ANY);
        /// Milliseconds.
        remote_cache_same_region_timeout: i64 = "RemoteCacheSameRegionTimeout", or 100,
            set by Number("remoteCacheSameRegionTimeout", ANY);
        /// For clients of CubeFS 3.6, as the next one. 0: the limit in GB applies.
        remote_cache_max_file_size_mb: i64 = "RemoteCacheMaxFileSizeMB", unless crate::record::is_unset,
            set by Number("remoteCacheMaxFileSizeMB", 0..=i64::MAX);
        min_read_ahead_size: i64 = "MinReadAheadSize", unless crate::record::is_unset,
            set by Number("minReadAheadSize", 0..=i64::MAX);
        /// Ours: its replica count was lowered under a master that removes replicas. The partitions of other
        /// volumes keep what they have beyond the count.
        removes_replicas: bool = "RemovesReplicas", unless std::ops::Not::not;
    }
}

record! {
    /// What a volume may keep, and keeps, in one storage class.
    pub struct ClassQuota {
        storage_class: StorageClass = "StorageClass";
        inode_count: u64 = "InodeCount";
        used_size_bytes: u64 = "UsedSizeBytes";
        /// GB; 0 is no limit.
        quota_gb: u64 = "QuotaGB";
    }
}

impl JsonRecord for Volume {
    fn place(&self) -> Key {
        Key::Volume(self.id)
    }

    fn read(text: &str) -> Result<Self, crate::go::json::Error> {
        Ok(crate::go::json::from_str::<Self>(text)?.read_3_6(text))
    }
}

/// What v3.5.3 writes for "no limit".
const NO_LIMIT: u64 = 1 << 35;

impl Volume {
    /// `DpRepairBlockSize` of a volume that says nothing, bytes.
    pub const REPAIR_BLOCK_SIZE: u64 = 131_072;

    /// A hot volume with three replicas in the given class, and defaults for the rest.
    pub fn new(
        id: VolumeId,
        name: impl Into<String>,
        owner: impl Into<String>,
        create_time: i64,
        class: StorageClass,
    ) -> Self {
        let mut new = Self {
            id,
            name: name.into(),
            owner: owner.into(),
            create_time,
            replica_num: 3,
            dp_replica_num: 3,
            data_partition_size: DATA_PARTITION_SIZE_DEFAULT,
            // Rename.
            enable_transaction: 8,
            client_req_period: 1,
            client_hit_trigger_cnt: 1,
            vol_storage_class: class,
            allowed_storage_class: vec![class],
            forbid_write_op_of_proto_ver0: true,
            quota_of_class: vec![ClassQuota::of(class)],
            // Not the default, which is what an old record without one means.
            remote_cache_read_timeout: 5,
            ..Self::default()
        };
        new.fill_in();
        new
    }

    /// The volume with the defaults in place of what older releases left out, as v3.5.3 has it
    /// after loading. `legacy` is the cluster's legacy media type, the class of hot volumes that
    /// name none.
    pub fn effective(&self, legacy: MediaType) -> Self {
        let mut volume = Self {
            vol_storage_class: self.effective_storage_class(legacy),
            allowed_storage_class: self.effective_allowed_storage_class(legacy),
            ..self.clone()
        };
        if volume.quota_of_class.is_empty() {
            let classes = volume.allowed_storage_class.iter();
            volume.quota_of_class = classes.map(|class| ClassQuota::of(*class)).collect();
        }
        volume.fill_in();
        volume
    }

    /// The class of new files: where none is stored, the blobstore for cold volumes, else that of
    /// the legacy media type.
    pub fn effective_storage_class(&self, legacy: MediaType) -> StorageClass {
        match (self.vol_storage_class, self.vol_type) {
            (StorageClass::UNSPECIFIED, VolumeType::COLD) => StorageClass::BLOBSTORE,
            (StorageClass::UNSPECIFIED, _) => legacy.storage_class(),
            (class, _) => class,
        }
    }

    /// The classes that files may move to: where no class is stored, just that of new files.
    pub fn effective_allowed_storage_class(&self, legacy: MediaType) -> Vec<StorageClass> {
        if self.vol_storage_class == StorageClass::UNSPECIFIED {
            vec![self.effective_storage_class(legacy)]
        } else {
            self.allowed_storage_class.clone()
        }
    }

    /// Bytes that data nodes repair at a time.
    pub fn effective_dp_repair_block_size(&self) -> u64 {
        if self.dp_repair_block_size == 0 {
            Self::REPAIR_BLOCK_SIZE
        } else {
            self.dp_repair_block_size
        }
    }

    /// Marked for deletion.
    pub fn is_deleted(&self) -> bool {
        self.status == VolumeStatus::MARK_DELETE
    }

    /// Marked for a delayed deletion: v3.5.3 sets `Forbidden` beside the status.
    pub fn waits_for_deletion(&self) -> bool {
        self.forbidden && self.is_deleted()
    }
}

impl ClassQuota {
    /// No limit, nothing used.
    pub fn of(storage_class: StorageClass) -> Self {
        Self { storage_class, ..Self::default() }
    }
}

/// The usual one of these numbers of raft members. A move adds one to a few partitions.
pub fn usual_count(mut counts: Vec<usize>) -> Option<u8> {
    /// No partition has more, unless it is being moved.
    const REPLICAS_MAX: usize = 3;
    counts.sort_unstable();
    let median = counts.get(counts.len().checked_sub(1)? / 2)?;
    Some(*median.clamp(&1, &REPLICAS_MAX) as u8)
}
