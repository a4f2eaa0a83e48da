//! Admin tasks and what nodes answer, as a program that talks to storage nodes or a fuzzer used them.
#![allow(
    clippy::needless_update,
    reason = "a later version may add fields: a program takes their defaults"
)]

use cfs_master::go::{self, GoTime};
use cfs_master::ids::{NodeId, PartitionId};
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::packet::Packet;
use cfs_master::wire::peer::Peer;
use cfs_master::wire::report::*;
use cfs_master::wire::request::*;
use cfs_master::wire::task::{AdminTask, EncodedTask, Subject, status, task_id, uuid_text};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

/// The JSON of a type in `tasks.txt`.
fn json(name: &str) -> &'static str {
    let lines = include_str!("tasks.txt").lines().filter_map(|line| line.split_once(' '));
    lines
        .into_iter()
        .find(|(of, _)| *of == name)
        .unwrap_or_else(|| panic!("{name} is not in tasks.txt"))
        .1
}

/// A value with each field set, to its number where it has one.
trait Sample {
    fn sample() -> Self;
}

fn text(number: u32) -> String {
    format!("t{number}")
}

fn time(secs: i64) -> GoTime {
    GoTime::from_unix_nanos(secs * 1_000_000_000)
}

fn keeps_its_json<T: Sample + Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    name: &str,
) {
    assert_eq!(go::json::to_string(&T::sample()).unwrap(), json(name), "{name}");
    assert_eq!(go::json::from_str::<T>(json(name)).unwrap(), T::sample(), "{name}");
}

macro_rules! samples {
    ($($type:ident { $($field:ident: $value:expr),* $(,)? })*) => {
        $(impl Sample for $type {
            fn sample() -> Self {
                $type { $($field: $value,)* ..$type::default() }
            }
        })*

        #[test]
        fn every_type_keeps_its_fields_and_its_json() {
            $(keeps_its_json::<$type>(stringify!($type));)*
        }
    };
}

samples! {
    Peer { id: NodeId(1), addr: text(2), raft_heartbeat: text(3), raft_replica: text(4) }
    VolVersionInfo { ver: 1, del_time: 2, status: 3 }
    MultiVersionOpRequest {
        volume_id: text(1), ver_seq: 2, op: 3, addr: text(4),
        vol_ver_list: vec![VolVersionInfo::sample()].into(),
    }
    CreateDataPartitionRequest {
        partition_typ: 1, partition_id: PartitionId(2), partition_size: 3, replica_num: 4,
        volume_id: text(5), is_random_write: true, members: vec![Peer::sample()].into(),
        hosts: vec![text(8)].into(), create_type: 9, leader_size: 10,
        decommissioned_disks: vec![text(11)].into(), is_multi_ver: true, ver_seq: 13,
    }
    DeleteDataPartitionRequest {
        data_partition_type: text(1), partition_id: PartitionId(2), partition_size: 3, force: true,
        decommission_type: 5,
    }
    LoadDataPartitionRequest { partition_id: PartitionId(1) }
    AddDataPartitionRaftMemberRequest {
        partition_id: PartitionId(1), add_peer: Peer::sample(), repairing_status: true,
    }
    RemoveDataPartitionRaftMemberRequest {
        partition_id: PartitionId(1), remove_peer: Peer::sample(), repairing_status: true,
        force: true, auto_remove: true,
    }
    StopDataPartitionRepairRequest { partition_id: PartitionId(1), stop: true }
    RecoverDataReplicaMetaRequest {
        partition_id: PartitionId(1), peers: vec![Peer::sample()].into(),
        hosts: vec![text(3)].into(),
    }
    RecoverBackupDataReplicaRequest { partition_id: PartitionId(1), disk: text(2) }
    SetDataPartitionRepairingStatusRequest { partition_id: PartitionId(1), repairing_status: true }
    Extent { id: 1, size: 2, snapshot_end: 3, source: text(4) }
    RepairExtentsRequest {
        extents_to_be_created: vec![Extent::sample()],
        extents_to_be_repaired: vec![Extent::sample()],
    }
    DiskRequest { disk_path: text(1) }
    FlashNodeManualTaskRequest {
        master_addr: text(1), fn_node_addr: text(2), task: Some(FlashManualTask::sample()),
    }
    FlashManualTask {
        id: text(1), action: text(2), vol_name: text(3), status: 4,
        manual_task_config: ManualTaskConfig::sample(),
        manual_task_statistics: Some(ManualTaskStatistics::sample()), start_time: Some(time(7)),
        update_time: Some(time(8)), end_time: Some(time(9)), done: true,
    }
    ManualTaskConfig {
        prefix: text(1), traverse_file_concurrency: 2, handler_file_concurrency: 3,
        total_file_size_limit: 4, min_file_size_limit: 5, max_file_size_limit: 6,
        warm_up_path_expire: 7,
    }
    ManualTaskStatistics {
        total_file_scanned_num: 1, total_file_cached_num: 2, total_dir_scanned_num: 3,
        total_extent_key_num: 4, error_cache_num: 5, error_read_dir_num: 6, total_cache_size: 7,
        last_cache_size: 8, flash_node: text(9),
    }
    FlashNodeManualTaskCommand { id: text(1), command: text(2) }
    FlashNodeSetIoLimitsRequest { iocc: 1, flow: 2, factor: 3 }
    HeartBeatRequest {
        curr_time: 1, master_addr: text(2), follower_read_vols: vec![text(3)].into(),
        enable_disk_qos: true, qos_iops_read_limit: 5, qos_iops_write_limit: 6,
        qos_flow_read_limit: 7, qos_flow_write_limit: 8, file_stats_enable: true,
        file_stats_thresholds: vec![10].into(),
        raft_partition_can_using_different_port_enabled: true,
        uid_limit_info: vec![UidSpaceInfo::sample()].into(),
        quota_hb_infos: vec![QuotaHeartBeatInfo::sample()].into(),
        tx_info: vec![TxInfo::sample()].into(), forbidden_vols: vec![text(15)].into(),
        disable_audit_vols: vec![text(16)].into(), decommission_disks: vec![text(17)].into(),
        vol_dp_repair_block_size: Some([(text(18), 18)].into()), dp_backup_timeout: text(19),
        notify_forbid_write_op_of_proto_ver0: true,
        vols_forbid_write_op_of_proto_ver0: vec![text(21)].into(),
        direct_read_vols: vec![text(22)].into(), ignore_tiny_recover_vols: vec![text(23)].into(),
        meta_node_gogc: 24, data_node_gogc: 25, flash_node_handle_read_timeout: 26,
        flash_node_read_data_node_timeout: 27, flash_hot_key_miss_count: 28,
        flash_read_flow_limit: 29, flash_write_flow_limit: 30, flash_key_flow_limit: 31,
    }
    UidSpaceInfo {
        vol_name: text(1), uid: 2, c_time: 3, enabled: true, limited: true, used_size: 6,
        limit_size: 7, rsv: text(8),
    }
    QuotaHeartBeatInfo {
        vol_name: text(1), quota_id: 2, limited_info: QuotaLimitedInfo::sample(), enable: true,
    }
    QuotaLimitedInfo { limited_files: true, limited_bytes: true }
    TxInfo { volume: text(1), mask: 2, op_limit_val: 3 }
    LcNodeRuleTaskRequest {
        master_addr: text(1), lc_node_addr: text(2), task: Some(RuleTask::sample()),
    }
    RuleTask { id: text(1), vol_name: text(2), rule: Some(Rule::sample()) }
    Rule {
        id: text(1), status: text(2), filter: Some(Filter::sample()),
        expiration: Some(Expiration::sample()), transition: vec![Transition::sample()],
    }
    Filter { prefix: text(1), min_size: 2 }
    Expiration { date: Some(time(1)), days: Some(2) }
    Transition { date: Some(time(1)), days: Some(2), storage_class: text(3) }
    SnapshotVerDelTaskRequest {
        master_addr: text(1), lc_node_addr: text(2), task: Some(SnapshotVerDelTask::sample()),
    }
    SnapshotVerDelTask {
        id: text(1), vol_name: text(2), vol_version_info: Some(VolVersionInfo::sample()),
    }
    CreateMetaPartitionRequest {
        meta_id: text(1), vol_name: text(2), start: 3, end: 4, partition_id: PartitionId(5),
        members: vec![Peer::sample()].into(), ver_seq: 7,
    }
    MetaPartitionRequest { partition_id: PartitionId(1) }
    UpdateMetaPartitionRequest { partition_id: PartitionId(1), vol_name: text(2), start: 3, end: 4 }
    AddMetaPartitionRaftMemberRequest { partition_id: PartitionId(1), add_peer: Peer::sample() }
    RemoveMetaPartitionRaftMemberRequest {
        partition_id: PartitionId(1), remove_peer: Peer::sample(),
    }
    FreezeMetaPartitionRequest { partition_id: PartitionId(1), freeze: true }
    IsRaftStatusOkRequest { partition_id: PartitionId(1), ready: true, replica_num: 3 }
    DataNodeHeartbeatResponse {
        total: 1, used: 2, available: 3, total_partition_size: 4, remaining_capacity: 5,
        created_partition_cnt: 6, max_capacity: 7, start_time: 8, zone_name: text(9),
        partition_reports: vec![DataPartitionReport::sample()].into(), status: 11,
        result: text(12), all_disks: vec![text(13)].into(),
        disk_stats: vec![DiskStat::sample()].into(), bad_disks: vec![text(15)].into(),
        bad_disk_stats: vec![BadDiskStat::sample()].into(), lost_disks: vec![text(17)].into(),
        cpu_util: 18.5, io_util: Some([(text(19), 19.5)].into()),
        backup_data_partitions: vec![BackupDataPartitionInfo::sample()].into(),
        disk_op_logs: vec![OpLog::sample()].into(), dp_op_logs: vec![OpLog::sample()].into(),
        received_forbid_write_op_of_proto_ver0: true,
    }
    DataPartitionReport {
        vol_name: text(1), partition_id: PartitionId(2), partition_status: 3, total: 4, used: 5,
        disk_path: text(6), is_leader: true, extent_count: 8, need_compare: true,
        decommission_repair_progress: 10.5, local_peers: vec![Peer::sample()].into(),
        trigger_disk_error: true, forbid_write_op_of_proto_ver0: true, read_only_reasons: 14,
        is_missing_tiny_extent: true, is_repairing: true,
    }
    DiskStat {
        status: 1, disk_path: text(2), total: 3, used: 4, available: 5, io_util: 6.5,
        total_partition_cnt: 7, disk_err_partition_list: vec![8].into(),
    }
    BadDiskStat {
        disk_path: text(1), total_partition_cnt: 2, disk_err_partition_list: vec![3].into(),
        first_report_time: time(4),
    }
    BackupDataPartitionInfo { addr: text(1), disk: text(2), partition_id: PartitionId(3) }
    OpLog { name: text(1), op: text(2), count: 3 }
    BadDiskRecoverProgress {
        total_partitions_num: 1, bad_data_partitions: vec![2].into(), bad_data_partitions_num: 3,
        status: text(4),
    }
    FlashNodeHeartbeatResponse {
        status: 1, result: text(2), version: text(3), zone_name: text(4),
        stat: vec![FlashNodeDiskCacheStat::sample()].into(),
        limiter_status: Some(FlashNodeLimiterStatusInfo::sample()), flash_node_task_count_limit: 7,
        manual_scanning_tasks: [(text(8), FlashNodeManualTaskResponse::sample())].into(),
    }
    FlashNodeDiskCacheStat {
        data_path: text(1), medium: text(2), total: 3, max_alloc: 4, has_alloc: 5, free_space: 6,
        hit_rate: 7.5, evicts: 8, read_rps: 9, key_num: 10, status: 11,
    }
    FlashNodeLimiterStatusInfo {
        write_status: FlashNodeLimiterStatus::sample(),
        read_status: FlashNodeLimiterStatus::sample(),
    }
    FlashNodeLimiterStatus { status: LimiterStatus::sample(), disk_num: 2, read_timeout: 3 }
    LimiterStatus {
        flow_limit: 1, flow_used: 2, io_concurrency: 3, io_queue: 4, io_running: 5, io_waiting: 6,
        io_hanging: 7, factor: 8,
    }
    FlashNodeManualTaskResponse {
        id: text(1), flash_node: text(2), start_time: Some(time(3)), end_time: Some(time(4)),
        update_time: Some(time(5)), done: true, status: 7, start_err: text(8), volume: text(9),
        rcv_stop: true, total_file_scanned_num: 11, total_file_cached_num: 12,
        total_dir_scanned_num: 13, total_extent_key_num: 14, error_cache_num: 15,
        error_read_dir_num: 16, total_cache_size: 17, last_cache_size: 18,
    }
    LcNodeHeartbeatResponse {
        status: 1, result: text(2), lc_task_count_limit: 3,
        lc_scanning_tasks: [(text(4), LcNodeRuleTaskResponse::sample())].into(),
        snapshot_scanning_tasks: [(text(5), SnapshotVerDelTaskResponse::sample())].into(),
    }
    LcNodeRuleTaskResponse {
        id: text(1), lc_node: text(2), start_time: Some(time(3)), end_time: Some(time(4)),
        update_time: Some(time(5)), done: true, status: 7, start_err: text(8), volume: text(9),
        rcv_stop: true, rule: Some(Rule::sample()), total_file_scanned_num: 12,
        total_file_expired_num: 13, total_dir_scanned_num: 14, expired_delete_num: 15,
        expired_m_to_hdd_num: 16, expired_m_to_hdd_bytes: 17, expired_m_to_blobstore_num: 18,
        expired_m_to_blobstore_bytes: 19, expired_skip_num: 20, error_delete_num: 21,
        error_m_to_hdd_num: 22, error_m_to_blobstore_num: 23, error_read_dir_num: 24,
    }
    SnapshotVerDelTaskResponse {
        id: text(1), lc_node: text(2), start_time: Some(time(3)), end_time: Some(time(4)),
        update_time: Some(time(5)), done: true, status: 7, result: text(8),
        snapshot_ver_del_task: Some(SnapshotVerDelTask::sample()), vol_name: text(10), ver_seq: 11,
        total_inode_num: 12, file_num: 13, dir_num: 14, error_skipped_num: 15,
    }
    MetaNodeHeartbeatResponse {
        zone_name: text(1), total: 2, used: 3, node_mem_total: 4, node_mem_used: 5,
        meta_partition_reports: vec![MetaPartitionReport::sample()].into(), status: 7,
        result: text(8), cpu_util: 9.5, received_forbid_write_op_of_proto_ver0: true,
    }
    MetaPartitionReport {
        partition_id: PartitionId(1), start: 2, end: 3, status: 4, size: 5, max_inode_id: 6,
        is_leader: true, vol_name: text(8), inode_cnt: 9, dentry_cnt: 10, tx_cnt: 11,
        tx_rb_ino_cnt: 12, tx_rb_den_cnt: 13, free_list_len: 14,
        forbid_write_op_of_proto_ver0: true, uid_info: vec![UidReportSpaceInfo::sample()].into(),
        quota_report_infos: vec![QuotaReportInfo::sample()].into(),
        stat_by_storage_class: vec![StatOfStorageClass::sample()].into(),
        stat_by_migrate_storage_class: vec![StatOfStorageClass::sample()].into(),
        local_peers: vec![Peer::sample()].into(), read_only_reasons: 21,
    }
    UidReportSpaceInfo { uid: 1, size: 2, rsv: text(3), m_time: 4 }
    QuotaReportInfo { quota_id: 1, used_info: QuotaUsedInfo::sample() }
    QuotaUsedInfo { used_files: 1, used_bytes: 2 }
    StatOfStorageClass { storage_class: 1, inode_count: 2, used_size_bytes: 3, quota_gb: 4 }
    MetaPartitionLoadResponse {
        partition_id: PartitionId(1), do_compare: true, apply_id: 3, committed_id: 4, max_inode: 5,
        dentry_count: 6, inode_count: 7, addr: text(8), raft_info: RaftInfo::sample(),
    }
    RaftInfo {
        raft_status: RaftStatus::sample(), pending_peers: vec![2].into(),
        down_replicas: vec![DownReplica::sample()].into(), hosts: vec![Peer::sample()].into(),
    }
    RaftStatus {
        id: 1, node_id: NodeId(2), leader: 3, term: 4, index: 5, commit: 6, applied: 7, vote: 8,
        pend_queue: 9, recv_queue: 10, app_queue: 11, ticket_queue: 12, stopped: true,
        restoring_snapshot: true, state: text(15),
        replicas: Some([(16, ReplicaStatus::sample())].into()),
    }
    ReplicaStatus {
        r#match: 1, commit: 2, next: 3, state: text(4), snapshoting: true, paused: true,
        active: true, last_active: time(8), inflight: 9,
    }
    DownReplica { node_id: NodeId(1), down_seconds: 2 }
    DeleteDataPartitionResponse { status: 1, result: text(2), partition_id: PartitionId(3) }
    LoadDataPartitionResponse {
        partition_id: PartitionId(1), used: 2, partition_snapshot: vec![File::sample()].into(),
        status: 4, partition_status: 5, result: text(6), vol_name: text(7),
    }
    File { name: text(1), crc: 2, size: 3, modified: 4, apply_id: 5 }
    MultiVersionOpResponse {
        volume_id: text(1), addr: text(2), op: 3, ver_seq: 4, status: 5, result: text(6),
    }
    DeleteMetaPartitionResponse { partition_id: PartitionId(1), status: 2, result: text(3) }
    UpdateMetaPartitionResponse {
        partition_id: PartitionId(1), vol_name: text(2), end: 3, status: 4, result: text(5),
    }
}

#[test]
fn a_task_becomes_a_packet() {
    let new = |subject, request_id: &str| {
        AdminTask::new(
            Opcode::LOAD_META_PARTITION,
            "a:1",
            subject,
            DiskRequest::sample(),
            5,
            request_id.to_owned(),
        )
    };
    let task: AdminTask<DiskRequest> = new(Subject::MetaPartition(PartitionId(3)), "r");
    let wanted = r#"{"ID":"addr[a:1]_op[68]_pid[3]","PartitionID":3,"Disk":"","OpCode":68,"OperatorAddr":"a:1","Status":0,"SendTime":0,"#
        .to_owned()
        + r#""CreateTime":5,"SendCount":0,"Request":{"DiskPath":"t1"},"Response":null,"RequestID":"r"}"#;
    let packet: Packet = task.to_packet(7).unwrap();
    assert_eq!(
        packet,
        Packet::request(Opcode::LOAD_META_PARTITION, 7, PartitionId(3), wanted.clone().into())
    );
    let encoded: EncodedTask = task.clone().into_encoded().unwrap();
    assert_eq!(go::json::to_string(&encoded).unwrap(), wanted);
    assert_eq!(go::json::from_str::<AdminTask<DiskRequest>>(&wanted).unwrap(), task);
    let raw: AdminTask<Box<RawValue>> = go::json::from_str(&wanted).unwrap();
    assert_eq!(raw.request.get(), r#"{"DiskPath":"t1"}"#);

    let made_by_hand = AdminTask {
        id: task_id(Opcode::LOAD_META_PARTITION, "a:1", Subject::Job("j")),
        partition_id: PartitionId(0),
        disk: String::new(),
        opcode: Opcode::LOAD_META_PARTITION,
        operator_addr: "a:1".to_owned(),
        status: status::START,
        send_time: 0,
        create_time: 5,
        send_count: 0,
        request: DiskRequest::sample(),
        response: (),
        request_id: String::new(),
    };
    assert_eq!(new(Subject::Job("j"), "r"), made_by_hand);
    assert_eq!(new(Subject::Node, "").id, "addr[a:1]_op[68]");
    assert_eq!(
        new(Subject::DataPartition(PartitionId(3)), "").id,
        "addr[a:1]_op[68]_DataPartitionID[3]"
    );
    assert_eq!([status::SUCCEEDED, status::FAILED, status::RUNNING, status::STOPPED], [1, 2, 3, 4]);
    assert_eq!(uuid_text([0, 0]), "00000000-0000-4000-8000-000000000000");
}

#[test]
fn a_posted_task_is_read_with_its_response() {
    let (heartbeat, scan) = (Opcode::DATA_NODE_HEARTBEAT, Opcode::LC_NODE_SCAN);
    for (opcode, name, response) in [
        (
            heartbeat,
            "DataNodeHeartbeatResponse",
            Response::DataNodeHeartbeat(Box::new(Sample::sample())),
        ),
        (
            Opcode::LOAD_DATA_PARTITION,
            "LoadDataPartitionResponse",
            Response::LoadDataPartition(Sample::sample()),
        ),
        (
            Opcode::DELETE_DATA_PARTITION,
            "DeleteDataPartitionResponse",
            Response::DeleteDataPartition(Sample::sample()),
        ),
        (
            Opcode::META_NODE_HEARTBEAT,
            "MetaNodeHeartbeatResponse",
            Response::MetaNodeHeartbeat(Box::new(Sample::sample())),
        ),
        (
            Opcode::DELETE_META_PARTITION,
            "DeleteMetaPartitionResponse",
            Response::DeleteMetaPartition(Sample::sample()),
        ),
        (
            Opcode::UPDATE_META_PARTITION,
            "UpdateMetaPartitionResponse",
            Response::UpdateMetaPartition(Sample::sample()),
        ),
        (
            Opcode::VERSION_OPERATION,
            "MultiVersionOpResponse",
            Response::VersionOperation(Sample::sample()),
        ),
        (
            Opcode::LC_NODE_HEARTBEAT,
            "LcNodeHeartbeatResponse",
            Response::LcNodeHeartbeat(Sample::sample()),
        ),
        (scan, "LcNodeRuleTaskResponse", Response::LcNodeScan(Box::new(Sample::sample()))),
        (
            Opcode::LC_NODE_SNAPSHOT_VER_DEL,
            "SnapshotVerDelTaskResponse",
            Response::SnapshotVerDel(Box::new(Sample::sample())),
        ),
        (
            Opcode::FLASH_NODE_HEARTBEAT,
            "FlashNodeHeartbeatResponse",
            Response::FlashNodeHeartbeat(Box::new(Sample::sample())),
        ),
        (
            Opcode::FLASH_NODE_SCAN,
            "FlashNodeManualTaskResponse",
            Response::FlashNodeScan(Box::new(Sample::sample())),
        ),
        (Opcode::PING, "Peer", Response::Other),
    ] {
        assert_eq!(Response::decode(opcode, json(name)).unwrap(), response);
        let posted = format!(
            r#"{{"ID":"i","PartitionID":4,"OpCode":{},"OperatorAddr":"a:1","Response":{},"RequestID":"r"}}"#,
            opcode.0,
            json(name)
        );
        let task = Incoming::decode(posted.as_bytes()).unwrap();
        assert_eq!(
            (task.id.as_str(), task.partition_id, task.opcode),
            ("i", PartitionId(4), opcode)
        );
        assert_eq!((task.operator_addr.as_str(), task.request_id.as_str()), ("a:1", "r"));
        assert_eq!(task.response.unwrap(), response);
    }
    assert!(Incoming::decode(b"no task").is_err());
}

#[test]
fn extents_and_versions_have_their_constants() {
    assert_eq!((Extent::SHARED, Extent::SIZE_MAX), (1..=64, 128 << 20));
    assert_eq!(
        Extent { size: 5, snapshot_end: Extent::SIZE_MAX + 2, ..Extent::default() }.bytes(),
        7
    );
    assert_eq!(
        [
            version_op::CREATE,
            version_op::DELETE,
            version_op::CREATE_PREPARE,
            version_op::CREATE_COMMIT
        ],
        [1, 2, 3, 4]
    );
}
