//! What storage nodes do wrong: false reports, and mishaps with the requests of moves.

use crate::nodes::{Kind, Mishap};
use crate::run::fault;
use cfs_master::model::Phase;
use cfs_master::wire::opcode::Opcode;
use serde_json::{json, Map, Value};
use std::time::Duration;

/// The false members of a heartbeat response.
pub fn wrong(what: fault::WrongReport, kind: Kind) -> Map<String, Value> {
    use fault::WrongReport::*;
    let list = if kind == Kind::Data { "PartitionReports" } else { "MetaPartitionReports" };
    let value = match what {
        NoSpace => {
            json!({"Total": 0, "Used": 0, "Available": 0, "MaxCapacity": 0, "RemainingCapacity": 0})
        }
        HugeSpace => {
            json!({"Total": u64::MAX, "Used": u64::MAX, "Available": u64::MAX, "MaxCapacity": u64::MAX, "RemainingCapacity": u64::MAX})
        }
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
