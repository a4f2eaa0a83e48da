//! Data nodes and meta nodes as replies show them.

use super::held::{self, PartitionOnDisk};
use super::pools::InPool;
use super::replica_report::{ReplicaReport, local_peers};
use crate::go::{GoTime, List};
use crate::ids::{NodeId, PartitionId};
use crate::model::cubefs::pools::DEFAULT_REGION;
use crate::model::{DataNode, MetaNode, MetaPartition, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::{Cluster, usable};
use crate::plan::placement::racks::name_or_default;
use crate::plan::recovery::unrecorded::is_id_certain;
use crate::wire::peer::Peer;
use crate::wire::report::{MetaPartitionReport, OpLog};
use serde::Serialize;
use std::collections::BTreeMap;

/// A node in lists. `MediaType` is 0 for meta and flash nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeView {
    pub addr: String,
    pub status: bool,
    pub domain_addr: String,
    #[serde(rename = "ID")]
    pub id: u64,
    pub is_writable: bool,
    pub media_type: u32,
    pub forbid_write_op_of_proto_ver0: bool,
    pub zone_name: String,
    pub rack: String,
    /// Of a meta node.
    pub region: &'static str,
    #[serde(flatten)]
    pub pool: Option<InPool>,
}

/// A meta node in the topology: [`NodeView`] and how full its memory is.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetaNodeView {
    #[serde(flatten)]
    pub node: NodeView,
    pub ratio: f64,
    pub system_ratio: f64,
}

/// A node of a node set with its space, bytes.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeStatView {
    pub addr: String,
    pub status: bool,
    pub domain_addr: String,
    #[serde(rename = "ID")]
    pub id: u64,
    pub is_writable: bool,
    pub total: u64,
    pub used: u64,
    pub avail: u64,
    pub rack: String,
}

/// A node whose id differs from the one in the peers of some partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct InvalidNodeView {
    #[serde(rename = "Addr")]
    pub addr: String,
    #[serde(rename = "ID")]
    pub id: u64,
    #[serde(rename = "OldID")]
    pub old_id: u64,
    #[serde(rename = "NodeType")]
    pub node_type: &'static str,
}
/// Reply of `/dataNode/get`. Absent lists are null as long as the node has not reported.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DataNodeInfo<'a> {
    pub total_weight: u64,
    pub used_weight: u64,
    pub available_space: u64,
    #[serde(rename = "ID")]
    pub id: u64,
    pub zone: String,
    pub addr: String,
    pub raft_heartbeat_port: String,
    pub raft_replica_port: String,
    pub domain_addr: String,
    pub report_time: GoTime,
    pub is_active: bool,
    pub to_be_offline: bool,
    pub is_write_able: bool,
    pub usage_ratio: f64,
    pub selected_times: u64,
    pub data_partition_reports: List<ReplicaReport<'a>>,
    pub data_partition_count: u32,
    #[serde(rename = "NodeSetID")]
    pub node_set_id: u64,
    pub persistence_data_partitions: List<u64>,
    pub persistence_data_partitions_with_disk_path: List<PartitionOnDisk<'a>>,
    pub all_disks: List<String>,
    pub bad_disks: List<String>,
    pub lost_disks: List<String>,
    pub rd_only: bool,
    pub can_alloc_partition: bool,
    #[serde(rename = "maxDpCntLimit")]
    pub max_dp_cnt_limit: u64,
    #[serde(rename = "cpuUtil")]
    pub cpu_util: f64,
    #[serde(rename = "ioUtil")]
    pub io_util: Option<BTreeMap<String, f64>>,
    pub decommissioned_disk: List<String>,
    pub decommission_success_disk: List<String>,
    pub backup_data_partitions: List<u64>,
    pub media_type: u32,
    pub disk_op_logs: List<OpLog>,
    pub dp_op_logs: List<OpLog>,
    pub rack: String,
    #[serde(flatten)]
    pub pool: InPool,
}

/// Reply of `/metaNode/get`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetaNodeInfo {
    #[serde(rename = "ID")]
    pub id: u64,
    pub addr: String,
    pub raft_heartbeat_port: String,
    pub raft_replica_port: String,
    pub domain_addr: String,
    pub is_active: bool,
    pub is_write_able: bool,
    pub zone: String,
    pub max_mem_avail_weight: u64,
    pub total_weight: u64,
    pub used_weight: u64,
    pub ratio: f64,
    pub select_count: u64,
    pub threshold: f32,
    pub report_time: GoTime,
    pub meta_partition_count: i64,
    #[serde(rename = "NodeSetID")]
    pub node_set_id: u64,
    pub persistence_meta_partitions: List<u64>,
    pub rd_only: bool,
    pub can_allow_partition: bool,
    #[serde(rename = "maxMpCntLimit")]
    pub max_mp_cnt_limit: u64,
    #[serde(rename = "cpuUtil")]
    pub cpu_util: f64,
    pub rack: String,
    pub region: &'static str,
}

impl NodeView {
    /// A data node in a list. The topology shows `forbid_write_op_of_proto_ver0` as false.
    pub fn of_data_node(cluster: &Cluster<'_>, node: &DataNode) -> Self {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        Self {
            addr: node.addr.clone(),
            status: liveness.is_active(),
            id: node.id.0,
            is_writable: usable::data_node_writable(node, report, liveness),
            zone_name: node.effective_zone_name().to_owned(),
            rack: name_or_default(&node.rack).to_owned(),
            pool: Some(InPool::of(cluster.pool_of(node).media())),
            media_type: cluster.pool_of(node).media().0,
            forbid_write_op_of_proto_ver0: report.forbids_proto_0,
            ..Self::default()
        }
    }

    /// A meta node in a list.
    pub fn of_meta_node(cluster: &Cluster<'_>, node: &MetaNode) -> Self {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        Self {
            addr: node.addr.clone(),
            status: liveness.is_active(),
            id: node.id.0,
            is_writable: usable::meta_node_writable(node, report, liveness, cluster.rules),
            zone_name: node.effective_zone_name().to_owned(),
            rack: name_or_default(&node.rack).to_owned(),
            region: DEFAULT_REGION,
            forbid_write_op_of_proto_ver0: report.forbids_proto_0,
            ..Self::default()
        }
    }

    /// All data nodes, by id.
    pub fn data_nodes(cluster: &Cluster<'_>) -> Vec<Self> {
        cluster.state.data_nodes.values().map(|node| Self::of_data_node(cluster, node)).collect()
    }

    /// The same without those whose raft groups may know another id, after a restore.
    pub(crate) fn data_nodes_with_certain_ids(cluster: &Cluster<'_>) -> Vec<Self> {
        let all = cluster.state.data_nodes.values();
        let certain = all.filter(|it| {
            is_id_certain(cluster, it.id, &it.addr) || mutant!("an uncertain id is shown")
        });
        certain.map(|node| Self::of_data_node(cluster, node)).collect()
    }

    /// All meta nodes, by id.
    pub fn meta_nodes(cluster: &Cluster<'_>) -> Vec<Self> {
        cluster.state.meta_nodes.values().map(|node| Self::of_meta_node(cluster, node)).collect()
    }
}

/// The addresses of the nodes of a kind that are not active, by id.
pub(super) fn inactive_nodes(cluster: &Cluster<'_>, kind: PartitionKind) -> Vec<String> {
    let addrs = cluster.nodes().filter(|it| it.0 == kind).map(|it| it.1);
    let is_active = |addr: &str| cluster.reports.liveness(kind, addr, cluster.now).is_active();
    addrs.filter(|addr| !is_active(addr)).map(str::to_owned).collect()
}

impl NodeStatView {
    /// A data node with its space.
    pub fn of_data_node(cluster: &Cluster<'_>, node: &DataNode) -> Self {
        let report = cluster.data_node(&node.addr);
        Self::new(NodeView::of_data_node(cluster, node), report.total, report.used)
    }

    /// A meta node with its memory.
    pub fn of_meta_node(cluster: &Cluster<'_>, node: &MetaNode) -> Self {
        let report = cluster.meta_node(&node.addr);
        Self::new(NodeView::of_meta_node(cluster, node), report.total, report.used)
    }

    fn new(view: NodeView, total: u64, used: u64) -> Self {
        let NodeView { addr, status, domain_addr, id, is_writable, rack, .. } = view;
        // v3.5.3 lets the difference wrap.
        Self {
            addr,
            status,
            domain_addr,
            id,
            is_writable,
            total,
            used,
            rack,
            avail: total.wrapping_sub(used),
        }
    }
}

impl InvalidNodeView {
    /// Nodes whose id differs from the one in some partition's peers, meta nodes first.
    pub fn all(cluster: &Cluster<'_>) -> List<Self> {
        let state = cluster.state;
        let meta = state.meta_nodes.values().filter_map(|node| {
            let peers = state.meta_partitions_on(&node.addr).flat_map(|mp| &mp.peers);
            Self::of("meta", &node.addr, node.id, peers)
        });
        let data = state.data_nodes.values().filter_map(|node| {
            let peers = state.data_partitions_on(&node.addr).flat_map(|dp| &dp.peers);
            Self::of("data", &node.addr, node.id, peers)
        });
        meta.chain(data).collect()
    }

    fn of<'a>(
        node_type: &'static str,
        addr: &str,
        id: NodeId,
        mut peers: impl Iterator<Item = &'a Peer>,
    ) -> Option<Self> {
        let old = peers.find(|peer| peer.addr == addr && peer.id != id)?;
        Some(Self { addr: addr.to_owned(), id: id.0, old_id: old.id.0, node_type })
    }
}

impl<'a> DataNodeInfo<'a> {
    /// What fault domains show of a data node. `selected` is how often placement chose it.
    pub fn brief(cluster: &Cluster<'_>, node: &DataNode, selected: u64) -> Self {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        Self {
            total_weight: report.total,
            used_weight: report.used,
            available_space: report.available,
            id: node.id.0,
            zone: node.effective_zone_name().to_owned(),
            rack: name_or_default(&node.rack).to_owned(),
            pool: InPool::of(cluster.pool_of(node).media()),
            addr: node.addr.clone(),
            report_time: GoTime::of_secs(if report.heard_wall_secs == 0 {
                cluster.wall_of(cluster.reports.since())
            } else {
                report.heard_wall_secs
            }),
            is_active: liveness.is_active(),
            is_write_able: usable::data_node_writable(node, report, liveness),
            usage_ratio: report.usage_ratio(),
            selected_times: selected,
            data_partition_count: report.partition_count,
            node_set_id: node.node_set_id.0,
            max_dp_cnt_limit: usable::data_partition_limit(node, cluster.rules),
            ..Self::default()
        }
    }

    /// Everything about it.
    pub fn of(
        cluster: &Cluster<'a>,
        node: &DataNode,
        shows_discarded: impl Fn(PartitionId) -> bool,
        selected: u64,
    ) -> Self {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        let held = held::data_partitions(cluster.state, &node.addr, shows_discarded);
        let record_of = held::records(cluster.state, &node.addr);
        let held = held::and_unknown(cluster, PartitionKind::Data, &node.addr, held);
        Self {
            raft_heartbeat_port: node.heartbeat_port.clone(),
            raft_replica_port: node.replica_port.clone(),
            to_be_offline: node.to_be_offline,
            data_partition_reports: ReplicaReport::by(cluster, &node.addr, &record_of),
            persistence_data_partitions_with_disk_path: held::disks(&record_of, node, &held).into(),
            persistence_data_partitions: held::and_brought(
                cluster,
                PartitionKind::Data,
                &node.addr,
                held,
            )
            .into(),
            all_disks: node.all_disks.clone(),
            bad_disks: node.bad_disks.clone(),
            lost_disks: report.lost_disks.clone(),
            rd_only: node.rd_only,
            can_alloc_partition: usable::data_node_can_allocate(
                node,
                report,
                liveness,
                cluster.rules,
            ),
            cpu_util: report.cpu_util,
            io_util: report.io_utils.clone(),
            decommissioned_disk: node.decommissioned_disks.iter().cloned().collect(),
            decommission_success_disk: node.decommission_success_disks.iter().cloned().collect(),
            backup_data_partitions: report
                .backup_partitions
                .iter()
                .map(|backup| backup.partition_id.0)
                .collect::<Vec<_>>()
                .into(),
            media_type: cluster.pool_of(node).media().0,
            disk_op_logs: report.disk_op_logs.clone(),
            dp_op_logs: report.partition_op_logs.clone(),
            ..Self::brief(cluster, node, selected)
        }
    }
}

impl MetaNodeInfo {
    /// What fault domains show of a meta node. `selected` is how often placement chose it.
    pub fn brief(cluster: &Cluster<'_>, node: &MetaNode, selected: u64) -> Self {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        Self {
            id: node.id.0,
            addr: node.addr.clone(),
            is_active: liveness.is_active(),
            is_write_able: usable::meta_node_writable(node, report, liveness, cluster.rules),
            zone: node.effective_zone_name().to_owned(),
            rack: name_or_default(&node.rack).to_owned(),
            region: DEFAULT_REGION,
            max_mem_avail_weight: report.available(),
            total_weight: report.total,
            used_weight: report.used,
            ratio: report.ratio(),
            select_count: selected,
            // A heartbeat brings the cluster's threshold to the node; before the first there is
            // none.
            threshold: if report.heard_at.is_some() { cluster.rules.meta_threshold } else { 0.0 },
            report_time: GoTime::of_secs(report.heard_wall_secs),
            meta_partition_count: i64::from(report.partition_count),
            node_set_id: node.node_set_id.0,
            max_mp_cnt_limit: usable::meta_partition_limit(Some(report), cluster.rules),
            ..Self::default()
        }
    }

    /// Everything about it.
    pub fn of(cluster: &Cluster<'_>, node: &MetaNode, selected: u64) -> Self {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        let held = held::meta_partitions(cluster.state, &node.addr);
        let held = held::and_unknown(cluster, PartitionKind::Meta, &node.addr, held);
        let held = held::and_brought(cluster, PartitionKind::Meta, &node.addr, held);
        Self {
            raft_heartbeat_port: node.heartbeat_port.clone(),
            raft_replica_port: node.replica_port.clone(),
            persistence_meta_partitions: held.into(),
            rd_only: node.rd_only,
            can_allow_partition: usable::meta_node_can_allocate(
                node,
                report,
                liveness,
                cluster.rules,
            ),
            cpu_util: report.cpu_util,
            ..Self::brief(cluster, node, selected)
        }
    }

    /// The partition reports of the last heartbeat, rebuilt from what is kept of them.
    pub fn partition_reports(cluster: &Cluster<'_>, addr: &str) -> Vec<MetaPartitionReport> {
        cluster
            .state
            .meta_partitions_on(addr)
            .filter_map(|mp| meta_partition_report(cluster, addr, mp))
            .collect()
    }
}

fn meta_partition_report(
    cluster: &Cluster<'_>,
    addr: &str,
    record: &MetaPartition,
) -> Option<MetaPartitionReport> {
    let reports = cluster.reports.meta_partition(record.partition_id)?;
    let replica = reports.replica(addr).filter(|replica| !replica.assumed)?;
    Some(MetaPartitionReport {
        partition_id: record.partition_id,
        start: replica.contents.start,
        end: replica.contents.end,
        status: i64::from(replica.status.0),
        size: replica.contents.size,
        max_inode_id: replica.contents.max_inode_id,
        is_leader: replica.is_leader,
        vol_name: record.vol_name.clone(),
        inode_cnt: replica.contents.inode_count,
        dentry_cnt: replica.contents.dentry_count,
        tx_cnt: replica.contents.tx_count,
        tx_rb_ino_cnt: replica.contents.tx_rollback_inode_count,
        tx_rb_den_cnt: replica.contents.tx_rollback_dentry_count,
        free_list_len: replica.contents.free_list_len,
        forbid_write_op_of_proto_ver0: replica.forbids_proto_0,
        store_mode: replica.contents.store_mode,
        uid_info: if replica.is_leader { reports.more.uids.clone().into() } else { List::NIL },
        quota_report_infos: if replica.is_leader {
            reports.more.quotas.clone().into()
        } else {
            List::NIL
        },
        stat_by_storage_class: replica.contents.stats.clone().into(),
        stat_by_migrate_storage_class: replica.contents.migrate_stats.clone().into(),
        local_peers: local_peers(&replica.local_peers, &record.peers),
        read_only_reasons: replica.read_only_reasons,
    })
}
