//! Data and meta nodes with the field names of v3.5.3's structures: from their records, from
//! `/dataNode/get` and `/metaNode/get`, and from their heartbeats.

use super::routes::value;
use crate::go::GoTime;
use crate::plan::cluster::Cluster;
use crate::view::node::{DataNodeInfo, MetaNodeInfo};
use serde::Serialize;
use serde_json::{Value, json};

/// The type `DataNode`; `None` for an unknown address. `selected`: how often placement chose it.
pub fn data_node(cluster: &Cluster<'_>, addr: &str, selected: u64) -> Option<Value> {
    let (node, report) = (cluster.state.data_node_by_addr(addr)?, cluster.data_node(addr));
    let info = DataNodeInfo::of(cluster, node, |_| true, selected);
    let more = json!({
        "DpCntLimit": node.max_dp_cnt_limit,
        "StartTime": report.start_time,
        "TotalPartitionSize": report.total_partition_size,
        "DiskStats": shown(&report.disk_stats),
        "BadDiskStats": shown(&report.bad_disk_stats),
        "BackupDataPartitions": shown(&report.backup_partitions),
        "LastUpdateTime": GoTime::of_secs(report.heard_wall_secs),
        "ReceivedForbidWriteOpOfProtoVer0": report.forbids_proto_0,
        "DecommissionSyncMutex": {},
        "MigrateLock": {},
    });
    Some(joined([shown(&**node), shown(&info), more], "DataPartitionReports"))
}

/// The type `metaNode`, likewise.
pub fn meta_node(cluster: &Cluster<'_>, addr: &str, selected: u64) -> Option<Value> {
    let (node, report) = (cluster.state.meta_node_by_addr(addr)?, cluster.meta_node(addr));
    let info = MetaNodeInfo::of(cluster, node, selected);
    let more = json!({
        "MpCntLimit": report.partition_limit,
        "NodeMemTotal": report.node_memory_total,
        "NodeMemUsed": report.node_memory_used,
        "MetaPartitionInfos": shown(&MetaNodeInfo::partition_reports(cluster, addr)),
        "ToBeOffline": report.to_be_offline,
        "ReceivedForbidWriteOpOfProtoVer0": report.forbids_proto_0,
        "MigrateLock": {},
    });
    Some(joined([shown(&**node), shown(&info), more], "MetaPartitionInfos"))
}

/// A view as JSON; null if that fails, which none of these does.
fn shown(view: &impl Serialize) -> Value {
    value(view).unwrap_or_default()
}

/// Joins the parts; the last member of a name counts. Renames some, and those of `reports`' peers.
fn joined(parts: [Value; 3], reports: &str) -> Value {
    let mut all: Value =
        parts.into_iter().filter_map(|part| part.as_object().cloned()).flatten().collect();
    for (name, of) in [("ZoneName", "Zone"), ("Total", "TotalWeight"), ("Used", "UsedWeight")] {
        all[name] = all[of].take();
    }
    for peer in all[reports]
        .as_array_mut()
        .into_iter()
        .flatten()
        .flat_map(|report| report["LocalPeers"].as_array_mut())
        .flatten()
    {
        *peer = json!({"iD": peer["id"], "addr": peer["addr"], "heartbeatPort": peer["raftHeartbeat"], "replicaPort": peer["raftReplica"]});
    }
    all
}
