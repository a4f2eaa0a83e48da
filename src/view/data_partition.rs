//! Data partitions as replies show them.

use super::held;
use super::node::inactive_nodes;
use super::pools::PoolStat;
use super::replica_report::{ReplicaReport, local_peers};
use crate::go::{self, GoTime, List, json::uint_keys};
use crate::ids::PartitionId;
use crate::model::cubefs::pools;
use crate::model::{
    DataNode, DataPartition, DecommissionStatus, DecommissionType, InternedList, PartitionKind,
    RestoreReplica, Volume, VolumeType,
};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, forbids_proto_0, lost_its_leader};
use crate::plan::cluster::reports::{DataPartitionReports, DataReplica as Reported};
use crate::plan::placement::racks;
use crate::plan::volumes::data_partition::assess;
use crate::plan::volumes::findings::Assessment;
use crate::plan::volumes::volume::Facts;
use crate::wire::peer::Peer;
use crate::wire::report::StatOfStorageClass;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// Reply of `/dataPartition/get`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DataPartitionInfo {
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub partition_type: i64,
    pub last_loaded_time: i64,
    pub replica_num: u8,
    pub status: i8,
    pub recover: bool,
    pub replicas: Vec<DataReplica>,
    pub hosts: Vec<String>,
    pub peers: Vec<Peer>,
    pub zones: Vec<String>,
    pub node_sets: Vec<u64>,
    pub missing_nodes: BTreeMap<String, i64>,
    pub vol_name: String,
    #[serde(rename = "VolID")]
    pub vol_id: u64,
    #[serde(rename = "OfflinePeerID")]
    pub offline_peer_id: u64,
    pub file_in_core_map: BTreeMap<String, FileInCore>,
    pub is_recover: bool,
    pub files_with_missing_replica: BTreeMap<String, i64>,
    pub single_decommission_status: u32,
    pub single_decommission_addr: String,
    pub rd_only: bool,
    pub is_discard: bool,
    pub forbidden: bool,
    pub media_type: u32,
    pub forbid_write_op_of_proto_ver0: bool,
    pub pool_id: u8,
    pub racks: Vec<String>,
}

/// One replica of a data partition.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DataReplica {
    pub addr: String,
    pub domain_addr: String,
    pub report_time: i64,
    pub file_count: u32,
    pub status: i8,
    pub has_load_response: bool,
    pub total_size: u64,
    pub used_size: u64,
    pub is_leader: bool,
    pub needs_to_compare: bool,
    pub disk_path: String,
    pub decommission_repair_progress: f64,
    pub local_peers: List<Peer>,
    pub trigger_disk_error: bool,
    pub forbid_write_op_of_proto_ver0: bool,
    pub read_only_reasons: u32,
    pub is_missing_tiny_extent: bool,
    pub is_repairing: bool,
}

/// An extent as the replicas reported it at the last load.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FileInCore {
    pub name: String,
    pub last_modify: i64,
    pub metadata_array: Vec<FileMetadata>,
}

/// One replica's view of an extent. `ApplyID` is 0 in replies.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FileMetadata {
    pub crc: u32,
    pub loc_addr: String,
    pub size: u32,
    #[serde(rename = "ApplyID")]
    pub apply_id: u64,
}

/// Reply of `/client/partitions`.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct DataPartitionsView {
    pub data_partitions: Vec<DataPartitionResponse>,
    pub vol_read_only: bool,
    pub stat_by_class: List<StatOfStorageClass>,
    pub stat_by_pool: List<PoolStat>,
}

/// A data partition as clients see it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct DataPartitionResponse {
    pub partition_type: i64,
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub status: i8,
    pub replica_num: u8,
    pub hosts: InternedList<String>,
    pub leader_addr: String,
    pub epoch: u64,
    pub is_recover: bool,
    pub is_discard: bool,
    pub media_type: u32,
    pub pool_id: u8,
}

/// Reply of `/dataPartition/diagnose`.
#[derive(Clone, Debug, Default, Serialize)]
pub struct DataPartitionDiagnosis {
    #[serde(rename = "InactiveDataNodes")]
    pub inactive_data_nodes: Vec<String>,
    #[serde(rename = "CorruptDataPartitionIDs")]
    pub corrupt: Vec<u64>,
    #[serde(rename = "LackReplicaDataPartitionIDs")]
    pub lack_replica: Vec<u64>,
    #[serde(rename = "RepFileCountDifferDpIDs")]
    pub file_count_differs: Vec<u64>,
    #[serde(rename = "RepUsedSizeDifferDpIDs")]
    pub used_size_differs: Vec<u64>,
    #[serde(rename = "ExcessReplicaDpIDs")]
    pub excess_replica: Vec<u64>,
    #[serde(rename = "MissingTinyExtentDpIDs")]
    pub missing_tiny_extent: Vec<u64>,
    #[serde(rename = "BadDataPartitionInfos")]
    pub bad: Vec<BadPartitionRepairView>,
    #[serde(rename = "BadReplicaDataPartitionIDs")]
    pub bad_replica: Vec<u64>,
    #[serde(rename = "DiskErrorDataPartitionInfos")]
    pub disk_error: DiskErrPartitionView,
}

/// Partitions being recovered from one disk; the path is `addr:disk`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BadPartitionRepairView {
    pub path: String,
    pub partition_infos: Vec<DpRepairInfo>,
}

/// How far the recovery of one partition is.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DpRepairInfo {
    #[serde(rename = "PartitionID")]
    pub partition_id: u64,
    pub decommission_repair_progress: f64,
    pub recover_start_time: GoTime,
    pub recover_update_time: GoTime,
    pub decommission_type: u32,
}

/// Replicas on broken disks by partition id.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DiskErrPartitionView {
    #[serde(with = "uint_keys")]
    pub disk_err_replicas: Option<BTreeMap<u64, Vec<DiskErrReplicaInfo>>>,
}

/// A replica on a broken disk.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DiskErrReplicaInfo {
    pub addr: String,
    pub disk: String,
}

/// Reply of `/dataPartition/queryDecommissionStatus`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DecommissionDataPartitionInfo {
    pub partition_id: u64,
    pub replica_num: u8,
    pub status: String,
    pub special_step: String,
    pub progress: String,
    pub disk_retry_map: BTreeMap<String, i64>,
    pub retry: i64,
    pub raft_force: bool,
    pub recover: bool,
    pub src_address: String,
    pub src_disk_path: String,
    pub dst_address: String,
    pub dst_node_set: u64,
    pub term: u64,
    pub weight: i64,
    pub replicas: List<String>,
    pub error_message: String,
    pub need_rollback_times: u32,
    pub decommission_type: String,
    pub restore_replica_type: String,
    pub is_discard: bool,
    pub recover_start_time: String,
    pub recover_update_time: String,
    pub decommission_retry_time: String,
}

/// Reply of `/dataPartition/checkReplicaMeta`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BadReplicaMetaResponse {
    pub infos: List<BadReplicaMetaInfo>,
}

/// A replica whose members differ from the master's.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BadReplicaMetaInfo {
    pub partition_id: u64,
    /// `addr_disk`.
    pub replica: String,
    pub bad_peer: List<Peer>,
    pub expect_peer: Vec<Peer>,
}

/// Reply of `/admin/getDiscardDp`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DiscardDataPartitionInfos {
    pub discard_dps: List<DataPartitionInfo>,
}

/// Reply of `/client/disk/partitions`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DiskDataPartitionsView<'a> {
    pub data_partitions: List<ReplicaReport<'a>>,
}

/// Used sizes of replicas may differ by this much, bytes.
const USED_SIZE_DIFFERENCE_MAX: u64 = 1 << 30;
/// Files of replicas may differ by this many.
const FILE_COUNT_DIFFERENCE_MAX: u32 = 20;

static UNREPORTED: LazyLock<DataPartitionReports> = LazyLock::new(DataPartitionReports::default);

fn reported<'a>(cluster: &Cluster<'a>, id: PartitionId) -> &'a DataPartitionReports {
    cluster.reports.data_partition(id).unwrap_or(&UNREPORTED)
}

/// A partition as clients and checks see it; a partition of an unknown volume as that of an empty
/// one.
pub fn assessment(cluster: &Cluster<'_>, partition: &DataPartition) -> Assessment {
    let nothing = Volume::default();
    let volume = cluster.state.volumes.get(&partition.vol_id).map_or(&nothing, |volume| volume);
    assess(cluster, partition, &Facts::of(cluster, volume))
}

impl DataPartitionInfo {
    /// Everything about a data partition.
    pub fn of(cluster: &Cluster<'_>, partition: &DataPartition) -> Self {
        let seen = assessment(cluster, partition);
        let reported = reported(cluster, partition.partition_id);
        let (zones, node_sets) = cluster.places(PartitionKind::Data, &partition.hosts);
        let replicas = reported.replicas.iter().zip(&seen.replicas);
        let replicas =
            replicas.filter(|(r, _)| partition.has_host(&r.addr)).map(|(replica, state)| {
                let shown = DataReplica::of(cluster, partition, replica);
                DataReplica {
                    status: state.status.0,
                    is_leader: state.is_leader,
                    read_only_reasons: state.read_only_reasons,
                    ..shown
                }
            });
        Self {
            partition_id: partition.partition_id.0,
            partition_type: partition.partition_type,
            last_loaded_time: reported.more.last_loaded_wall_secs,
            replica_num: partition.replica_num,
            status: seen.status.0,
            replicas: replicas.collect(),
            hosts: partition.hosts.to_vec(),
            peers: partition.peers.to_vec(),
            zones,
            node_sets,
            missing_nodes: reported
                .missing
                .iter()
                .map(|(addr, at)| (addr.to_string(), *at))
                .collect(),
            vol_name: partition.vol_name.to_string(),
            vol_id: partition.vol_id.0,
            offline_peer_id: partition.offline_peer_id,
            is_recover: partition.is_recover,
            single_decommission_status: partition.special_replica_decommission_step,
            rd_only: partition.rd_only,
            is_discard: partition.is_discard,
            forbidden: cluster
                .state
                .volumes
                .get(&partition.vol_id)
                .is_none_or(|volume| volume.forbidden),
            media_type: cluster.pool_of(partition).media().0,
            pool_id: pools::of_media(cluster.pool_of(partition).media()),
            racks: racks::names(cluster.state, partition),
            forbid_write_op_of_proto_ver0: forbids_proto_0(cluster, partition),
            ..Self::default()
        }
    }
}

impl DataReplica {
    fn of(cluster: &Cluster<'_>, partition: &DataPartition, replica: &Reported) -> Self {
        Self {
            addr: replica.addr.to_string(),
            report_time: cluster.wall_of(replica.heard_at()),
            file_count: replica.contents.file_count,
            has_load_response: replica.contents.has_load_response,
            total_size: replica.contents.total,
            used_size: replica.contents.used,
            needs_to_compare: replica.contents.needs_compare && !replica.assumed,
            disk_path: replica.contents.disk.to_string(),
            decommission_repair_progress: replica.contents.repair_progress,
            local_peers: local_peers(&replica.local_peers, &partition.peers),
            trigger_disk_error: replica.contents.trigger_disk_error,
            forbid_write_op_of_proto_ver0: replica.forbids_proto_0,
            is_missing_tiny_extent: replica.contents.is_missing_tiny_extent,
            is_repairing: replica.contents.is_repairing,
            ..Self::default()
        }
    }
}

impl DiscardDataPartitionInfos {
    /// All discarded data partitions.
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let discarded = cluster.state.data_partitions.values().filter(|dp| dp.is_discard);
        Self { discard_dps: discarded.map(|dp| DataPartitionInfo::of(cluster, dp)).collect() }
    }
}

impl<'a> DiskDataPartitionsView<'a> {
    /// What a node last reported of the partitions on one of its disks.
    pub fn of(cluster: &Cluster<'a>, node: &DataNode, disk: &str) -> Self {
        let record_of = held::records(cluster.state, &node.addr);
        let reports = ReplicaReport::by(cluster, &node.addr, record_of).into_iter();
        Self { data_partitions: reports.filter(|report| report.disk() == disk).collect() }
    }
}

impl BadReplicaMetaResponse {
    /// Replicas that reported other members than the master has; one that has not reported differs
    /// too.
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let mut infos = Vec::new();
        for partition in cluster.state.data_partitions.values() {
            let replicas = partition.on_hosts(cluster.reports);
            for replica in replicas.filter(|r| r.local_peers.differ_from(&partition.peers)) {
                infos.push(BadReplicaMetaInfo {
                    partition_id: partition.partition_id.0,
                    replica: format!("{}_{}", replica.addr, replica.contents.disk),
                    bad_peer: local_peers(&replica.local_peers, &partition.peers),
                    expect_peer: partition.peers.to_vec(),
                });
            }
        }
        Self { infos: infos.into_iter().collect() }
    }
}

impl DecommissionDataPartitionInfo {
    /// How far the decommission of a partition is.
    pub fn of(cluster: &Cluster<'_>, partition: &DataPartition) -> Self {
        let reported = reported(cluster, partition.partition_id);
        let progress =
            reported.replica(&partition.decommission_dst_addr).map(|r| r.contents.repair_progress);
        let date = |at: i64| go::date::date_time(at);
        Self {
            partition_id: partition.partition_id.0,
            replica_num: partition.replica_num,
            status: partition.decommission_status.text(),
            special_step: special_step_text(partition.special_replica_decommission_step),
            progress: progress.map_or_else(String::new, |p| format!("{:.2}%", p * 100.0)),
            disk_retry_map: BTreeMap::clone(&partition.decommission_disk_retry_map),
            retry: partition.decommission_retry,
            raft_force: partition.decommission_raft_force,
            recover: partition.is_recover,
            src_address: partition.decommission_src_addr.to_string(),
            src_disk_path: partition.decommission_src_disk_path.to_string(),
            dst_address: partition.decommission_dst_addr.to_string(),
            dst_node_set: partition.decommission_dst_node_set.0,
            term: partition.decommission_term,
            weight: partition.decommission_weight,
            replicas: partition.on_hosts(cluster.reports).map(|r| r.addr.to_string()).collect(),
            error_message: partition.decommission_error_message.to_string(),
            need_rollback_times: partition.decommission_need_rollback_times,
            decommission_type: decommission_type_text(partition.decommission_type),
            restore_replica_type: restore_text(partition.restore_replica),
            is_discard: partition.is_discard,
            recover_start_time: date(partition.recover_start_time),
            recover_update_time: date(partition.recover_update_time),
            decommission_retry_time: date(partition.decommission_retry_time),
        }
    }
}

/// Name of a decommission type; the balancing ones have none in v3.5.3.
pub fn decommission_type_text(kind: DecommissionType) -> String {
    let names = [
        "InitialDecommission",
        "ManualDecommission",
        "AutoDecommission",
        "QueryDecommission",
        "AutoAddReplica",
        "ManualAddReplica",
    ];
    named(&names, kind.0)
}

pub(super) fn special_step_text(step: u32) -> String {
    let names = [
        "SpecialDecommissionInitial",
        "SpecialDecommissionEnter",
        "SpecialDecommissionWaitAddRes",
        "SpecialDecommissionWaitAddResFin",
        "SpecialDecommissionRemoveOld",
    ];
    named(&names, step)
}

pub(super) fn restore_text(restore: RestoreReplica) -> String {
    named(
        &["RestoreReplicaMetaStop", "RestoreReplicaMetaRunning", "RestoreReplicaMetaForbidden"],
        restore.0,
    )
}

fn named(names: &[&str], number: u32) -> String {
    names.get(number as usize).map_or_else(|| format!("Unkown:{number}"), |name| (*name).to_owned())
}

impl DataPartitionDiagnosis {
    /// Data partitions in trouble, of volumes that are not marked deleted.
    pub fn of(cluster: &Cluster<'_>, ignore_discarded: bool) -> Self {
        let mut found = Self {
            inactive_data_nodes: inactive_nodes(cluster, PartitionKind::Data),
            disk_error: DiskErrPartitionView::of(cluster),
            ..Self::default()
        };
        for volume in cluster.state.volumes.values().filter(|volume| !volume.is_deleted()) {
            let facts = Facts::of(cluster, volume);
            let partitions = cluster.state.data_partitions_of_volume(volume.id);
            for partition in partitions.filter(|dp| !(ignore_discarded && dp.is_discard)) {
                found.diagnose(cluster, volume, partition, &facts);
            }
        }
        found
    }

    fn diagnose(
        &mut self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        partition: &DataPartition,
        facts: &Facts,
    ) {
        let id = partition.partition_id.0;
        let reported = || partition.on_hosts(cluster.reports);
        let seen = assess(cluster, partition, facts);
        let wanted = usize::from(volume.dp_replica_num);
        let hosts = partition.hosts.len();
        let status = partition.decommission_status;
        if volume.vol_type == VolumeType::HOT && lost_its_leader(cluster, partition) {
            self.corrupt.push(id);
        }
        if wanted > hosts || wanted > seen.live {
            self.lack_replica.push(id);
        }
        let settled = status == DecommissionStatus::INITIAL || status == DecommissionStatus::FAIL;
        if settled && hosts > usize::from(partition.replica_num) {
            self.excess_replica.push(id);
        }
        if status == DecommissionStatus::RUNNING
            && reported().any(|r| r.contents.is_missing_tiny_extent)
        {
            self.missing_tiny_extent.push(id);
        }
        if seen.has_unavailable(partition.hosts()) {
            self.bad_replica.push(id);
        }
        let moving =
            (DecommissionStatus::MARKED.0..=DecommissionStatus::RUNNING.0).contains(&status.0);
        let Some(first) = reported().next().filter(|_| !moving) else { return };
        if reported()
            .any(|r| r.contents.used.abs_diff(first.contents.used) > USED_SIZE_DIFFERENCE_MAX)
        {
            self.used_size_differs.push(id);
        }
        // v3.5.3 subtracts without a sign: a smaller count is a huge difference.
        if reported().any(|r| {
            r.contents.file_count.wrapping_sub(first.contents.file_count)
                > FILE_COUNT_DIFFERENCE_MAX
        }) {
            self.file_count_differs.push(id);
        }
    }
}

impl DiskErrPartitionView {
    /// Replicas on broken disks, as their nodes reported; unknown and discarded partitions are left
    /// out.
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let mut replicas: BTreeMap<u64, Vec<DiskErrReplicaInfo>> = BTreeMap::new();
        for node in cluster.state.data_nodes.values() {
            for stat in cluster.data_node(&node.addr).bad_disk_stats.iter() {
                for id in stat.disk_err_partition_list.iter() {
                    if cluster
                        .state
                        .data_partitions
                        .get(&PartitionId(*id))
                        .is_some_and(|dp| !dp.is_discard)
                    {
                        let replica = DiskErrReplicaInfo {
                            addr: node.addr.clone(),
                            disk: stat.disk_path.clone(),
                        };
                        replicas.entry(*id).or_default().push(replica);
                    }
                }
            }
        }
        Self { disk_err_replicas: Some(replicas) }
    }
}
