//! The cluster record `#c#<name>`: the settings of the whole cluster.

use super::codes::MediaType;
use crate::go::List;
use crate::record::{is_unset, record, set_or};
use std::time::Duration;

record! {
    /// The settings of the cluster as stored. [`ClusterValue::effective`] is what they mean.
    pub struct ClusterValue at Key::Cluster(name) {
        name: String = "Name";
        /// Unix seconds.
        create_time: i64 = "CreateTime";
        /// Share of a meta node's memory above which it takes no more partitions.
        threshold: f32 = "Threshold";
        /// Over-sold factor of data nodes; 0 is no limit.
        load_factor: f32 = "LoadFactor";
        /// The cluster is frozen.
        disable_auto_allocate: bool = "DisableAutoAllocate";
        forbid_mp_decommission: bool = "ForbidMpDecommission";
        data_node_delete_limit_rate: u64 = "DataNodeDeleteLimitRate";
        meta_node_delete_batch_count: u64 = "MetaNodeDeleteBatchCount";
        meta_node_delete_worker_sleep_ms: u64 = "MetaNodeDeleteWorkerSleepMs";
        data_node_auto_repair_limit_rate: u64 = "DataNodeAutoRepairLimitRate";
        max_dp_cnt_limit: u64 = "MaxDpCntLimit", or 3000;
        max_mp_cnt_limit: u64 = "MaxMpCntLimit", or 300;
        /// Written, but the configuration file decides.
        fault_domain: bool = "FaultDomain";
        disk_qos_enable: bool = "DiskQosEnable";
        /// Accepted requests per second.
        qos_limit_upload: u64 = "QosLimitUpload";
        dir_children_num_limit: u32 = "DirChildrenNumLimit";
        /// Tokens of each node set; 0 is no limit.
        decommission_limit: u64 = "DecommissionLimit";
        decommission_first_host_disk_parallel_limit: u64 = "DecommissionFirstHostDiskParallelLimit",
            or 10;
        check_data_replicas_enable: bool = "CheckDataReplicasEnable";
        file_stats_enable: bool = "FileStatsEnable";
        file_stats_thresholds: List<u64> = "FileStatsThresholds";
        cluster_uuid: String = "ClusterUuid";
        cluster_uuid_enable: bool = "ClusterUuidEnable";
        meta_partition_inode_id_step: u64 = "MetaPartitionInodeIdStep", or 1 << 22;
        max_concurrent_lc_nodes: u64 = "MaxConcurrentLcNodes", or 3;
        dp_max_repair_err_cnt: u64 = "DpMaxRepairErrCnt";
        /// Nanoseconds.
        dp_repair_time_out: u64 = "DpRepairTimeOut";
        /// Nanoseconds.
        dp_backup_time_out: u64 = "DpBackupTimeOut";
        enable_auto_decommission_disk: bool = "EnableAutoDecommissionDisk";
        /// Nanoseconds.
        auto_decommission_disk_interval: i64 = "AutoDecommissionDiskInterval";
        /// Read it with [`ClusterValue::disk_limit`].
        decommission_disk_limit: u32 = "DecommissionDiskLimit", or 1;
        vol_deletion_delay_time_hour: i64 = "VolDeletionDelayTimeHour", or 48;
        meta_node_gogc: i64 = "MetaNodeGOGC";
        data_node_gogc: i64 = "DataNodeGOGC";
        mark_disk_broken_threshold: f64 = "MarkDiskBrokenThreshold";
        enable_auto_dp_meta_repair: bool = "EnableAutoDpMetaRepair";
        auto_dp_meta_repair_parallel_cnt: u32 = "AutoDpMetaRepairParallelCnt";
        data_partition_timeout_sec: i64 = "DataPartitionTimeoutSec";
        meta_partition_timeout_sec: i64 = "MetaPartitionTimeoutSec";
        forbid_write_op_of_proto_ver0: bool = "ForbidWriteOpOfProtoVer0";
        legacy_data_media_type: MediaType = "LegacyDataMediaType";
        raft_partition_already_use_different_port: bool = "RaftPartitionAlreadyUseDifferentPort";
        meta_node_memory_high_per: f64 = "MetaNodeMemoryHighPer";
        meta_node_memory_low_per: f64 = "MetaNodeMemoryLowPer";
        auto_mp_migrate: bool = "AutoMpMigrate";
        /// Milliseconds.
        flash_node_handle_read_timeout: i64 = "FlashNodeHandleReadTimeout", or 1000;
        /// Milliseconds.
        flash_node_read_data_node_timeout: i64 = "FlashNodeReadDataNodeTimeout", or 3000;
        flash_hot_key_miss_count: i64 = "FlashHotKeyMissCount", or 5;
        /// Bytes per second.
        flash_read_flow_limit: i64 = "FlashReadFlowLimit";
        /// Bytes per second.
        flash_write_flow_limit: i64 = "FlashWriteFlowLimit";
        flash_key_flow_limit: i64 = "FlashKeyFlowLimit";
        remote_client_flow_limit: i64 = "RemoteClientFlowLimit";
        /// Clients are shown no flash groups. Not in v3.5.3, which forgets it at a change of
        /// leader.
        flash_groups_off: bool = "FlashGroupsOff", unless is_unset;
        /// Ours: new volumes of the CSI driver may exceed their capacity.
        csi_capacity_off: bool = "CsiCapacityOff", unless is_unset;
        /// Limit of manual flash tasks at a time, if an operator set one. Not in v3.5.3 either.
        flash_task_limit: Option<i32> = "FlashTaskLimit", unless is_unset;
        /// Of CubeFS 3.6, as the next one. 0 is none, 1 weak, 2 strong.
        rack_aware_level: u8 = "RackAwareLevel", unless is_unset;
        /// Seconds; 0 is the default.
        follower_read_lease_time: u64 = "FollowerReadLeaseTime", unless is_unset;
    }
}

/// Stored for "no limit". v3.5.3 reads it as a limit that is never reached.
const DISKS_UNLIMITED: u32 = u32::MAX;
const AUTO_DECOMMISSION_INTERVAL: Duration = Duration::from_secs(10);

impl ClusterValue {
    pub const DIR_CHILDREN_MIN: u32 = 1_000_000;
    pub const QOS_LIMIT_MIN: u64 = 3000;

    /// The record of a new cluster, with the defaults. What the configuration file seeds (fault
    /// domain, memory bounds, automatic meta partition moves, partition time-outs, different ports)
    /// has the file's defaults here.
    pub fn new(name: impl Into<String>, create_time: i64) -> Self {
        let mut new = Self {
            name: name.into(),
            create_time,
            threshold: 0.75,
            qos_limit_upload: 20_000,
            dir_children_num_limit: 20_000_000,
            decommission_limit: 10,
            auto_decommission_disk_interval: AUTO_DECOMMISSION_INTERVAL.as_nanos() as i64,
            meta_node_gogc: 100,
            data_node_gogc: 100,
            data_partition_timeout_sec: 300,
            meta_partition_timeout_sec: 60,
            meta_node_memory_high_per: 0.75,
            meta_node_memory_low_per: 0.3,
            flash_read_flow_limit: 1 << 31,
            flash_write_flow_limit: 1 << 31,
            ..Self::default()
        };
        new.fill_in();
        new
    }

    /// The settings with the defaults in place of what older releases left out, as v3.5.3 has them
    /// after loading.
    pub fn effective(&self) -> Self {
        /// Keeps a field that is at least `min`.
        fn or<T: PartialOrd>(field: &mut T, min: T, default: T) {
            if *field < min {
                *field = default;
            }
        }
        let (mut s, new) = (self.clone(), Self::new("", 0));
        s.fill_in();
        or(&mut s.qos_limit_upload, Self::QOS_LIMIT_MIN, Self::QOS_LIMIT_MIN);
        or(&mut s.dir_children_num_limit, Self::DIR_CHILDREN_MIN, new.dir_children_num_limit);
        or(&mut s.meta_node_gogc, 1, new.meta_node_gogc);
        or(&mut s.data_node_gogc, 1, new.data_node_gogc);
        s.mark_disk_broken_threshold = Self::disk_broken_threshold(s.mark_disk_broken_threshold);
        for (share, default) in [
            (&mut s.meta_node_memory_high_per, new.meta_node_memory_high_per),
            (&mut s.meta_node_memory_low_per, new.meta_node_memory_low_per),
        ] {
            if *share <= 0.001 {
                *share = default;
            }
        }
        s
    }

    /// The ratio of broken partitions that makes a disk broken; a number that is no ratio is 0.
    pub fn disk_broken_threshold(wanted: f64) -> f64 {
        if wanted <= 0.0 || wanted > 1.0 { 0.0 } else { wanted }
    }

    /// Hours between the request to delete a volume and its delayed deletion. A stored 0 is the
    /// default. "No delay" is stored as a negative number, which v3.5.3 reads as its default.
    pub fn deletion_delay_hours(&self) -> i64 {
        self.effective().vol_deletion_delay_time_hour.max(0)
    }

    /// Disks of a node set that are decommissioned at a time; 0 is no limit. v3.5.3 reads a stored
    /// 0 as 1, so "no limit" is stored as the largest number.
    pub fn disk_limit(&self) -> u32 {
        match self.decommission_disk_limit {
            DISKS_UNLIMITED => 0,
            limit => limit.max(1),
        }
    }

    /// Sets what [`ClusterValue::disk_limit`] returns.
    pub fn set_disk_limit(&mut self, limit: u32) {
        self.decommission_disk_limit = if limit == 0 { DISKS_UNLIMITED } else { limit };
    }

    /// The record as v3.5.3 shows it: without our fields, and with 0 for "no delay" and "no limit".
    pub fn shown(&self) -> Self {
        Self {
            vol_deletion_delay_time_hour: self.vol_deletion_delay_time_hour.max(0),
            decommission_disk_limit: if self.decommission_disk_limit == DISKS_UNLIMITED {
                0
            } else {
                self.decommission_disk_limit
            },
            flash_groups_off: false,
            flash_task_limit: None,
            ..self.clone()
        }
    }

    /// How long the repair of a data partition may take; 0 means 2 hours.
    pub fn effective_dp_repair_time_out(&self) -> Duration {
        set_or(Duration::from_nanos(self.dp_repair_time_out), Duration::from_secs(2 * 3600))
    }

    /// Are all settings that are fractions finite numbers?
    pub fn is_finite(&self) -> bool {
        let shares = [
            self.mark_disk_broken_threshold,
            self.meta_node_memory_high_per,
            self.meta_node_memory_low_per,
        ];
        self.threshold.is_finite()
            && self.load_factor.is_finite()
            && shares.iter().all(|share| share.is_finite())
    }

    /// How long nodes keep the backup of a deleted data partition; 0 means 168 hours.
    pub fn effective_dp_backup_time_out(&self) -> Duration {
        set_or(Duration::from_nanos(self.dp_backup_time_out), Duration::from_secs(168 * 3600))
    }

    /// Period of the automatic decommission of bad disks; 0 means 10 s.
    pub fn effective_auto_decommission_disk_interval(&self) -> Duration {
        let nanos = self.auto_decommission_disk_interval.max(0) as u64;
        set_or(Duration::from_nanos(nanos), AUTO_DECOMMISSION_INTERVAL)
    }

    /// Data partitions whose metadata is repaired at a time; 0 means 100.
    pub fn effective_auto_dp_meta_repair_parallel_cnt(&self) -> u32 {
        set_or(self.auto_dp_meta_repair_parallel_cnt, 100)
    }

    /// A data replica that is silent for longer is unavailable, seconds; 0 means 300.
    pub fn effective_data_partition_timeout_sec(&self) -> i64 {
        set_or(self.data_partition_timeout_sec, 300)
    }

    /// A meta replica that is silent for longer is unavailable, seconds; 0 means 60.
    pub fn effective_meta_partition_timeout_sec(&self) -> i64 {
        set_or(self.meta_partition_timeout_sec, 60)
    }

    /// Share of memory that balancing aims at for a meta node: the middle of the two bounds.
    pub fn effective_meta_node_memory_mid_per(&self) -> f64 {
        let effective = self.effective();
        (effective.meta_node_memory_high_per + effective.meta_node_memory_low_per) / 2.0
    }
}
