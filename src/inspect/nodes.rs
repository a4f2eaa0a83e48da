//! The storage nodes and their last reports. The leader keeps those of data nodes; meta nodes are queried.

use super::Catalog;
use super::source::Source;
use crate::go::{List, Time};
use crate::ids::{NodeId, NodeSetId};
use crate::master::Master;
use crate::master::mirror::{Unreached, is_available, meta_replica};
use crate::model::{DataNode, MediaType, MetaNode, MetaPartition, PartitionStatus};
use crate::nodes::go_master::Read;
use crate::wire::report::{
    BadDiskStat, DataNodeHeartbeatResponse, DataPartitionReport, DiskStat,
    MetaNodeHeartbeatResponse, MetaPartitionLoadResponse, MetaPartitionReport,
};
use futures::future::join_all;
use serde::Deserialize;
use std::time::Duration;

const META_NODES_AT_A_TIME: usize = 16;
/// A query passes through its partition's raft loop.
const QUERY_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Default)]
pub(super) struct Nodes {
    pub data: Vec<Node<DataNode, DataNodeHeartbeatResponse>>,
    pub meta: Vec<Node<MetaNode, MetaNodeHeartbeatResponse>>,
    /// Meta nodes that are up, but do not respond to this process. Their replicas are taken to be as recorded.
    pub unreached: Vec<String>,
}

pub(super) struct Node<Record, Report> {
    pub record: Record,
    pub report: Report,
    /// The time of its last report, if the leader considers it down.
    pub down_since: Option<Time>,
}

/// Of either kind.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NodeView {
    #[serde(rename = "ID")]
    id: NodeId,
    addr: String,
    zone: String,
    #[serde(rename = "NodeSetID")]
    set: NodeSetId,
    media_type: MediaType,
    rd_only: bool,
    to_be_offline: bool,
    #[serde(rename = "maxDpCntLimit", alias = "maxMpCntLimit")]
    partition_limit: u64,
    is_active: bool,
    report_time: Time,
    total_weight: u64,
    used_weight: u64,
    available_space: u64,
    data_partition_count: u32,
    all_disks: List<String>,
    bad_disks: List<String>,
    lost_disks: List<String>,
    decommissioned_disk: List<String>,
    data_partition_reports: List<DataPartitionReport>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct DiskView {
    path: String,
    status: String,
    total: u64,
    used: u64,
    available: u64,
    total_partition_cnt: i64,
    disk_err_partition_list: List<u64>,
}

impl Nodes {
    /// Takes one request for each node and each disk.
    pub async fn read(
        source: &mut Source,
        mirror: &Master,
        catalog: &Catalog,
    ) -> Result<Self, String> {
        let mut nodes = Self::default();
        for listed in &catalog.cluster.data_nodes {
            let Some(view) = source.find::<NodeView>(Read::DataNode(&listed.addr)).await? else {
                continue;
            };
            let mut disks = Vec::new();
            for path in &view.all_disks {
                disks.extend(source.find(Read::Disk(&view.addr, path)).await?.map(disk));
            }
            nodes.data.push(data_node(view, disks));
        }
        for listed in &catalog.cluster.meta_nodes {
            nodes.meta.extend(source.find(Read::MetaNode(&listed.addr)).await?.map(meta_node));
        }
        for some in nodes.meta.chunks_mut(META_NODES_AT_A_TIME) {
            let queried =
                join_all(some.iter_mut().map(|it| query_replicas(mirror, catalog, it))).await;
            nodes.unreached.extend(queried.into_iter().filter_map(Result::err));
        }
        Ok(nodes)
    }
}

fn disk(view: DiskView) -> DiskStat {
    let status = match view.status.as_str() {
        "ReadWrite" => PartitionStatus::READ_WRITE,
        "Unavailable" => PartitionStatus::UNAVAILABLE,
        _ => PartitionStatus::READ_ONLY,
    };
    let DiskView {
        path: disk_path,
        total,
        used,
        available,
        total_partition_cnt,
        disk_err_partition_list,
        ..
    } = view;
    DiskStat {
        status: status.0.into(),
        disk_path,
        total,
        used,
        available,
        io_util: 0.0,
        total_partition_cnt,
        disk_err_partition_list,
    }
}

fn data_node(view: NodeView, disks: Vec<DiskStat>) -> Node<DataNode, DataNodeHeartbeatResponse> {
    let bad =
        disks.iter().filter(|it| view.bad_disks.contains(&it.disk_path)).map(|it| BadDiskStat {
            disk_path: it.disk_path.clone(),
            total_partition_cnt: it.total_partition_cnt,
            disk_err_partition_list: it.disk_err_partition_list.clone(),
            ..BadDiskStat::default()
        });
    let report = DataNodeHeartbeatResponse {
        status: 1,
        zone_name: view.zone.clone(),
        total: view.total_weight,
        used: view.used_weight,
        available: view.available_space,
        created_partition_cnt: view.data_partition_count,
        partition_reports: view.data_partition_reports,
        bad_disk_stats: bad.collect(),
        disk_stats: disks.into(),
        lost_disks: view.lost_disks,
        ..Default::default()
    };
    let record = DataNode {
        rd_only: view.rd_only,
        to_be_offline: view.to_be_offline,
        max_dp_cnt_limit: view.partition_limit,
        all_disks: view.all_disks,
        bad_disks: view.bad_disks,
        decommissioned_disks: view.decommissioned_disk,
        ..DataNode::new(view.id, &view.addr, &view.zone, view.set, view.media_type)
    };
    Node { record, report, down_since: (!view.is_active).then_some(view.report_time) }
}

fn meta_node(view: NodeView) -> Node<MetaNode, MetaNodeHeartbeatResponse> {
    let NodeView { rd_only, partition_limit, total_weight: total, used_weight: used, .. } = view;
    Node {
        record: MetaNode {
            rd_only,
            partition_limit,
            ..MetaNode::new(view.id, &view.addr, &view.zone, view.set)
        },
        report: MetaNodeHeartbeatResponse {
            status: 1,
            zone_name: view.zone,
            total,
            used,
            ..Default::default()
        },
        down_since: (!view.is_active).then_some(view.report_time),
    }
}

/// Adds the node's replicas to its report. The error is the address of a live node that does not respond.
async fn query_replicas(
    mirror: &Master,
    catalog: &Catalog,
    node: &mut Node<MetaNode, MetaNodeHeartbeatResponse>,
) -> Result<(), String> {
    let (env, addr, mut outcome) = (&mirror.env, &node.record.addr, Ok(()));
    for mp in catalog.meta.values().filter(|it| it.has_host(addr)) {
        let (id, mut loaded) = (mp.partition_id, None);
        if node.down_since.is_none() && outcome.is_ok() {
            env.sleep(QUERY_INTERVAL).await;
            match meta_replica(mirror, addr, id).await {
                Ok(None) => continue,
                Ok(found) => loaded = found,
                Err(Unreached) => outcome = Err(addr.clone()),
            }
        }
        node.report.meta_partition_reports.push(replica(mp, loaded.unwrap_or_default()));
    }
    outcome
}

fn replica(mp: &MetaPartition, loaded: MetaPartitionLoadResponse) -> MetaPartitionReport {
    // Whether the partition is unavailable follows from its live replicas.
    let status = match mp.status {
        _ if !is_available(&loaded) => PartitionStatus::UNAVAILABLE,
        PartitionStatus::READ_ONLY => PartitionStatus::READ_ONLY,
        _ => PartitionStatus::READ_WRITE,
    };
    let raft = loaded.raft_info;
    MetaPartitionReport {
        partition_id: mp.partition_id,
        vol_name: mp.vol_name.clone(),
        start: mp.start,
        end: mp.end,
        status: status.0.into(),
        is_leader: raft.raft_status.state == "StateLeader",
        max_inode_id: loaded.max_inode,
        inode_cnt: loaded.inode_count,
        dentry_cnt: loaded.dentry_count,
        local_peers: if raft.hosts.is_empty() { mp.peers.to_vec().into() } else { raft.hosts },
        ..MetaPartitionReport::default()
    }
}
