//! What storage nodes do wrong: false reports, damage, and mishaps with the requests of moves.

use crate::nodes::{Fleet, Harm, Kind, Mishap};
use crate::run::faults::fault;
use crate::run::setup::cluster::Cluster;
use crate::world::entropy::mix;
use cfs_master::model::{PartitionKind, Phase};
use cfs_master::wire::opcode::Opcode;
use serde_json::{Map, Value, json};
use std::time::Duration;

/// From now on the node's heartbeat responses are false.
pub fn report(fleet: &Fleet, addr: &str, what: fault::WrongReport) {
    let is_meta = fleet.kinds().contains(&(Kind::Meta, addr.to_owned()));
    let kind = if is_meta { Kind::Meta } else { Kind::Data };
    let fault::WrongReport::Odd(bits) = what else {
        return fleet.report(addr, wrong(what, kind), Map::new(), 0);
    };
    let some = |all: Value, bits: u32| {
        let all = all.as_object().cloned().unwrap_or_default().into_iter().enumerate();
        all.filter(|(n, _)| bits >> n & 1 == 1).map(|(_, it)| it).collect()
    };
    let [of_node, of_replicas] = odd(kind, addr);
    fleet.report(addr, some(of_node, bits), some(of_replicas, bits >> 16), 0);
}

/// Damages a data replica of the node. Prefers a partition that moves.
pub fn rot(cluster: &Cluster, addr: &str, draw: u64) {
    let Some((_, state)) = cluster.ready_leader() else { return };
    let held = state.data_partitions_on(addr).filter(|it| !it.is_discard).map(|it| it.partition_id);
    let chosen = held.min_by_key(|id| !state.moves.contains_key(&(PartitionKind::Data, *id)));
    let harm = Harm::OF_REPLICAS[draw as usize % Harm::OF_REPLICAS.len()];
    chosen.into_iter().for_each(|id| cluster.fleet().harm(addr, id.0, harm, mix(draw)));
}

/// Empties the meta replicas of the node.
pub fn wipe(fleet: &Fleet, addr: &str) {
    fleet.held(addr).into_keys().for_each(|id| fleet.wipe_names(addr, id));
}

/// Members of a node's report, and of those of its replicas.
fn odd(kind: Kind, addr: &str) -> [Value; 2] {
    let log = json!([{"Name": "dp_1", "Op": "write", "Count": 7}]);
    let by_class = json!([{"StorageClass": 2, "InodeCount": 3, "UsedSizeBytes": 4_096}]);
    let disk = |path| json!({"DiskPath": path, "Status": 1, "Total": 100, "Used": 99, "Available": 1, "IOUtil": 99.5, "TotalPartitionCnt": 9, "DiskErrPartitionList": [1]});
    match kind {
        Kind::Data => [
            json!({"Status": 2, "Result": "failed", "cpuUtil": 99.5, "ioUtil": {"sda": 99.5}, "DiskOpLog": log, "DpOpLog": log,
                "ReceivedForbidWriteOpOfProtoVer0": true, "AllDisks": ["/disk1", "/disk2", "/disk3"], "DiskStats": [disk("/disk1"), disk("/disk2")],
                "BackupDataPartitions": [{"Addr": addr, "Disk": "/disk1", "PartitionID": 1}]}),
            json!({"PartitionStatus": -1, "ExtentCount": 30_000, "NeedCompare": false, "TriggerDiskError": true,
                "ForbidWriteOpOfProtoVer0": true, "ReadOnlyReasons": 8, "IsMissingTinyExtent": true}),
        ],
        Kind::Meta => [
            json!({"Status": 2, "Result": "failed", "cpuUtil": 99.5, "ReceivedForbidWriteOpOfProtoVer0": true}),
            json!({"Status": 1, "TxCnt": 2, "TxRbInoCnt": 2, "TxRbDenCnt": 2, "FreeListLen": 9, "ForbidWriteOpOfProtoVer0": true,
                "StatByStorageClass": by_class, "StatByMigrateStorageClass": by_class, "ReadOnlyReasons": 2}),
        ],
    }
}

fn wrong(what: fault::WrongReport, kind: Kind) -> Map<String, Value> {
    use fault::WrongReport::*;
    let list = if kind == Kind::Data { "PartitionReports" } else { "MetaPartitionReports" };
    let value = match what {
        NoSpace => {
            json!({"Total": 0, "Used": 0, "Available": 0, "MaxCapacity": 0, "RemainingCapacity": 0})
        }
        HugeSpace => {
            json!({"Total": u64::MAX, "Used": u64::MAX, "Available": u64::MAX, "MaxCapacity": u64::MAX, "RemainingCapacity": u64::MAX})
        }
        Odd(_) => json!({}),
        NoPartitions => json!({list: []}),
        StrangePartition => {
            json!({list: [{"PartitionID": 900_000, "VolName": "nobody's", "Status": 2, "PartitionStatus": 2, "IsLeader": true}]})
        }
        LostDisk => json!({"LostDisks": ["/disk1"]}),
        BadDisk => {
            json!({"BadDisks": ["/disk1"], "BadDiskStats": [{"DiskPath": "/disk1", "TotalPartitionCnt": 1, "DiskErrPartitionList": [1, 2, 3]}]})
        }
        NearlyFull => {
            let (total, used) = (64_u64 << 30, 60_u64 << 30);
            json!({"Total": total, "Used": used, "Available": total - used, "NodeMemTotal": total, "NodeMemUsed": used})
        }
    };
    match value {
        Value::Object(map) => map,
        _ => Map::new(),
    }
}

/// Faults of the requests in a move's step. They let the crash leave changes that the next leader
/// does not know of, or make the step happen at all.
pub fn mishaps_of(phase: Phase) -> Vec<(Opcode, Mishap)> {
    let done_once = |opcodes: [Opcode; 2]| {
        opcodes
            .into_iter()
            .flat_map(|opcode| [(opcode, Mishap::LoseReply), (opcode, Mishap::Refuse)])
    };
    match phase {
        Phase::Leaving => done_once([
            Opcode::REMOVE_DATA_PARTITION_RAFT_MEMBER,
            Opcode::REMOVE_META_PARTITION_RAFT_MEMBER,
        ])
        .collect(),
        Phase::Joining => done_once([
            Opcode::ADD_DATA_PARTITION_RAFT_MEMBER,
            Opcode::ADD_META_PARTITION_RAFT_MEMBER,
        ])
        .collect(),
        // A move retracts because its new replica could not be created.
        Phase::Retracting => [Opcode::CREATE_DATA_PARTITION, Opcode::CREATE_META_PARTITION]
            .map(|opcode| (opcode, Mishap::Refuse))
            .into(),
        Phase::Deleting => {
            let late = Mishap::DoOnceBack(Duration::from_secs(45));
            [Opcode::DELETE_DATA_PARTITION, Opcode::DELETE_META_PARTITION]
                .map(|opcode| (opcode, late))
                .into()
        }
        _ => Vec::new(),
    }
}
