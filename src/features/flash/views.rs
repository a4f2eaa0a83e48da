//! The flash cache as replies show it.

use crate::features::flash::rules::{Fleet, active_groups};
use crate::go::{GoTime, List};
use crate::model::{FlashGroup, FlashNode, PartitionStatus};
use crate::plan::cluster::Cluster;
use crate::view::metrics;
use crate::view::node::NodeView;
use crate::wire::prometheus::Page;
use crate::wire::report::{FlashNodeDiskCacheStat, FlashNodeLimiterStatusInfo};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Reply of `/flashNode/get`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FlashNodeViewInfo {
    #[serde(rename = "ID")]
    pub id: u64,
    pub addr: String,
    pub report_time: GoTime,
    pub is_active: bool,
    pub version: String,
    pub zone_name: String,
    #[serde(rename = "FlashGroupID")]
    pub flash_group_id: u64,
    pub is_enable: bool,
    pub disk_stat: List<FlashNodeDiskCacheStat>,
    pub limiter_status: Option<FlashNodeLimiterStatusInfo>,
}

/// Reply of `/flashNode/list`: by zone.
pub type FlashNodesByZone = BTreeMap<String, Vec<FlashNodeViewInfo>>;

/// Reply of `/flashGroup/get`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FlashGroupAdminView {
    #[serde(rename = "ID")]
    pub id: u64,
    pub slots: List<u32>,
    pub reserved_slots: List<u32>,
    pub is_reducing_slots: bool,
    pub weight: u32,
    pub status: i64,
    pub slot_status: i64,
    pub pending_slots: List<u32>,
    pub step: u32,
    pub flash_node_count: usize,
    pub zone_flash_nodes: FlashNodesByZone,
}

/// Reply of `/flashGroup/list`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FlashGroupsAdminView {
    pub flash_groups: List<FlashGroupAdminView>,
}

/// Reply of `/client/flashGroups`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FlashGroupView {
    pub enable: bool,
    pub flash_groups: List<FlashGroupInfo>,
}

/// A group as clients use it.
#[derive(Clone, Debug, Serialize)]
pub struct FlashGroupInfo {
    #[serde(rename = "i")]
    pub id: u64,
    #[serde(rename = "s")]
    pub slots: List<u32>,
    #[serde(rename = "h")]
    pub hosts: Vec<String>,
}

impl FlashNodeViewInfo {
    pub fn of(cluster: &Cluster<'_>, fleet: &Fleet, node: &FlashNode) -> Self {
        let report = fleet.report(&node.addr).cloned().unwrap_or_default();
        Self {
            id: node.id.0,
            addr: node.addr.clone(),
            report_time: GoTime::of_secs(report.heard_wall_secs),
            is_active: fleet.is_active(&node.addr, cluster.now),
            version: node.version.clone(),
            zone_name: node.zone_name.clone(),
            flash_group_id: node.flash_group_id,
            is_enable: node.is_enable,
            disk_stat: report.stat,
            limiter_status: report.limiter_status,
        }
    }
}

/// The nodes that `wanted` accepts, by zone.
pub fn nodes_by_zone<'a>(
    cluster: &Cluster<'_>,
    fleet: &Fleet,
    nodes: impl Iterator<Item = &'a FlashNode>,
    wanted: impl Fn(&FlashNodeViewInfo) -> bool,
) -> FlashNodesByZone {
    let mut zones = FlashNodesByZone::new();
    for info in nodes.map(|node| FlashNodeViewInfo::of(cluster, fleet, node)).filter(wanted) {
        zones.entry(info.zone_name.clone()).or_default().push(info);
    }
    zones
}

impl FlashGroupAdminView {
    pub fn of(cluster: &Cluster<'_>, fleet: &Fleet, group: &FlashGroup) -> Self {
        let nodes = || cluster.state.flash_nodes_of_group(group.id).map(|node| &**node);
        Self {
            id: group.id,
            slots: group.slots.clone(),
            reserved_slots: group.reserved_slots.clone(),
            is_reducing_slots: fleet.is_losing_slots(group),
            weight: group.weight,
            status: group.status.0.into(),
            slot_status: group.slot_status.0.into(),
            pending_slots: group.pending_slots.clone(),
            step: group.step,
            flash_node_count: nodes().count(),
            zone_flash_nodes: nodes_by_zone(cluster, fleet, nodes(), |_| true),
        }
    }
}

impl FlashGroupView {
    /// Groups with slots, and their active nodes; nothing while the cache is switched off.
    pub fn of(cluster: &Cluster<'_>, fleet: &Fleet) -> Self {
        if cluster.state.cluster.as_ref().is_some_and(|cluster| cluster.flash_groups_off) {
            return Self { enable: false, flash_groups: List::NIL };
        }
        let groups = active_groups(cluster.state).filter(|group| !group.slots.is_empty());
        let info = |group: &FlashGroup| FlashGroupInfo {
            id: group.id,
            slots: group.slots.clone(),
            hosts: fleet
                .serving(cluster.state, group.id, cluster.now)
                .map(|node| node.addr.clone())
                .collect(),
        };
        Self { enable: true, flash_groups: groups.map(|group| info(group)).collect() }
    }
}

/// The flash nodes in the view of the cluster.
pub fn in_cluster(cluster: &Cluster<'_>, fleet: &Fleet) -> Vec<NodeView> {
    let shown = |node: &Arc<FlashNode>| NodeView {
        id: node.id.0,
        addr: node.addr.clone(),
        status: fleet.is_active(&node.addr, cluster.now),
        // v3.5.3 shows here whether the node can join a group.
        is_writable: fleet.may_join(node, cluster.now),
        ..Default::default()
    };
    cluster.state.flash_nodes.values().map(shown).collect()
}

/// Puts a gauge onto the page for each broken disk.
pub fn disk_errors(page: &mut Page, cluster: &Cluster<'_>, fleet: &Fleet) {
    for node in cluster.state.flash_nodes.values() {
        let disks = fleet.report(&node.addr).map(|report| &report.stat[..]).unwrap_or_default();
        disks
            .iter()
            .filter(|disk| disk.status == i64::from(PartitionStatus::UNAVAILABLE.0))
            .for_each(|disk| {
                metrics::disk(page, "flashNodes_disk_error", &node.addr, &disk.data_path)
            });
    }
}
