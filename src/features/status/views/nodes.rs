//! Nodes and their disks.

use super::{Work, WorkState, drains, first_word, words};
use crate::model::{DataNode, MetaNode, PartitionKind, QuietKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::broken::{fault_of, faults_on};
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::maintenance::quiet;
use crate::plan::cluster::usable::meta_node_over_threshold;
use crate::plan::placement::racks::Rack;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeRow {
    pub addr: String,
    /// `data`, `meta`, `flash` or `lc`.
    pub kind: String,
    pub zone: String,
    pub rack: String,
    /// Empty unless the node tells it.
    pub version: String,
    pub node_set: u64,
    /// Of a data node.
    pub media: String,
    /// `up`, `down`, or `unknown` until a new leader has heard it.
    pub state: String,
    /// Any of `draining`, `drain failed`, `drain paused`, `maintenance`, `read-only`, `full`, `broken disk`, `disabled`,
    /// `slow`, `slow disk`, `flapping`, `space reserved`.
    pub flags: Vec<String>,
    /// Bytes of space, or of a meta node's memory, as last reported.
    pub used: u64,
    pub total: u64,
    pub partitions: usize,
    /// The age of its last report.
    pub heard_secs: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DiskRow {
    pub node: String,
    pub path: String,
    /// `ok`, `broken`, `lost`, `missing`, `draining`, `drained`, `disabled`, `slow`, or `unknown` while its node is not up.
    pub state: String,
    pub used: u64,
    pub total: u64,
    pub partitions: usize,
    /// It gets no new replicas.
    pub disabled: bool,
    /// It is disabled, and no replica is on it, is leaving it, or may be arriving.
    pub replaceable: bool,
    /// The last one.
    pub drain: Option<Work>,
}

/// The reply of `/status/node`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct NodeDetails {
    #[serde(flatten)]
    pub node: NodeRow,
    pub disks: Vec<DiskRow>,
    /// The last one.
    pub drain: Option<Work>,
}

impl NodeRow {
    /// `flash_down`: the flash nodes that are unreachable.
    pub(crate) fn all(cluster: &Cluster<'_>, flash_down: &[String]) -> Vec<Self> {
        let state = cluster.state;
        let data = state.data_nodes.values().map(|it| Self::of_data(cluster, it));
        let meta = state.meta_nodes.values().map(|it| Self::of_meta(cluster, it));
        data.chain(meta).chain(Self::others(cluster, flash_down)).collect()
    }

    fn others(cluster: &Cluster<'_>, flash_down: &[String]) -> Vec<Self> {
        let flash = cluster.state.flash_nodes.values().map(|it| Self {
            addr: it.addr.clone(),
            kind: "flash".into(),
            zone: it.zone_name.clone(),
            state: first_word(
                [(flash_down.contains(&it.addr), "down"), (!it.is_enable, "unknown")],
                "up",
            ),
            flags: words([(!it.is_enable, "disabled")]).collect(),
            ..Self::default()
        });
        // An lc node that goes down loses its record.
        let lc = cluster.state.lc_nodes.keys().map(|addr| Self {
            addr: addr.clone(),
            kind: "lc".into(),
            state: "up".into(),
            ..Self::default()
        });
        flash.chain(lc).collect()
    }

    fn of_storage(
        cluster: &Cluster<'_>,
        kind: PartitionKind,
        (addr, zone): (&str, &str),
        drain: Option<Work>,
        flags: impl Iterator<Item = String>,
    ) -> Self {
        let (heard, liveness) = cluster.reports.heard(kind, addr, cluster.now);
        let (places, drain) =
            ([(QuietKind::Node, addr), (QuietKind::Zone, zone)], drain.map(|it| it.state));
        let slow = || cluster.reports.slow().current().filter(|it| it.device.node == addr);
        let common = words([
            (drain.is_some_and(WorkState::is_active), "draining"),
            (drain == Some(WorkState::Failed), "drain failed"),
            (drain == Some(WorkState::Paused), "drain paused"),
            (quiet(cluster).any(|it| places.contains(&(it.kind, &it.name))), "maintenance"),
            (slow().any(|it| it.device.disk.is_empty()), "slow"),
            (slow().any(|it| !it.device.disk.is_empty()), "slow disk"),
            (cluster.reports.flapping().contains_key(addr), "flapping"),
        ]);
        Self {
            addr: addr.into(),
            kind: kind.word().to_owned(),
            zone: zone.into(),
            rack: Rack::of(cluster.state, kind, addr).name.into(),
            state: first_word(
                [(liveness == Liveness::Active, "up"), (liveness == Liveness::Inactive, "down")],
                "unknown",
            ),
            flags: common.chain(flags).collect(),
            heard_secs: heard.map(|at| cluster.now.saturating_sub(at).as_secs()),
            ..Self::default()
        }
    }

    fn of_data(cluster: &Cluster<'_>, node: &DataNode) -> Self {
        let (report, place) =
            (cluster.data_node(&node.addr), (&*node.addr, node.effective_zone_name()));
        let (used, total) = report.heard_at.map_or((0, 0), |_| report.net_space());
        let flags = words([
            (node.rd_only, "read-only"),
            (total > 0 && report.is_filled(), "full"),
            (!faults_on(cluster, node).is_empty(), "broken disk"),
            (report.reserved_bytes() > 0, "space reserved"),
        ]);
        let media = cluster.pool_of(node).media();
        Self {
            node_set: node.node_set_id.0,
            media: if media.is_valid() { media.text().to_string() } else { String::new() },
            used,
            total,
            partitions: cluster.state.data_partition_count_on(&node.addr),
            ..Self::of_storage(
                cluster,
                PartitionKind::Data,
                place,
                drains::of_data_node(cluster, node),
                flags,
            )
        }
    }

    fn of_meta(cluster: &Cluster<'_>, node: &MetaNode) -> Self {
        let (report, place) =
            (cluster.meta_node(&node.addr), (&*node.addr, node.effective_zone_name()));
        let flags = words([
            (node.rd_only, "read-only"),
            (meta_node_over_threshold(report, cluster.rules), "full"),
        ]);
        Self {
            node_set: node.node_set_id.0,
            used: report.used,
            total: report.total,
            partitions: cluster.state.meta_partition_count_on(&node.addr),
            ..Self::of_storage(
                cluster,
                PartitionKind::Meta,
                place,
                drains::of_meta_node(cluster, &node.addr),
                flags,
            )
        }
    }
}

impl NodeDetails {
    pub(crate) fn of(cluster: &Cluster<'_>, addr: &str, flash_down: &[String]) -> Option<Self> {
        if let Some(node) = cluster.state.data_node_by_addr(addr) {
            let (disks, drain) = (DiskRow::all(cluster, node), drains::of_data_node(cluster, node));
            return Some(Self { node: NodeRow::of_data(cluster, node), disks, drain });
        }
        let meta = cluster.state.meta_node_by_addr(addr).map(|it| NodeRow::of_meta(cluster, it));
        let node = meta.or_else(|| {
            NodeRow::others(cluster, flash_down).into_iter().find(|it| it.addr == addr)
        })?;
        Some(Self { node, disks: Vec::new(), drain: drains::of_meta_node(cluster, addr) })
    }
}

impl DiskRow {
    pub(crate) fn all(cluster: &Cluster<'_>, node: &DataNode) -> Vec<Self> {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        let known = node
            .all_disks
            .iter()
            .chain(node.bad_disks.iter())
            .chain(report.lost_disks.iter())
            .chain(node.decommissioned_disks.iter());
        let mut held: BTreeMap<&str, usize> = known.map(|it| (it.as_str(), 0)).collect();
        let paths =
            cluster.state.data_partitions_on(&node.addr).filter_map(|it| it.disk_on(&node.addr));
        paths.filter(|it| !it.is_empty()).for_each(|it| *held.entry(it).or_default() += 1);
        // The node chooses the disk of a new replica, and may have done so before the drain.
        let are_located = held.values().sum::<usize>()
            == cluster.state.data_partition_count_on(&node.addr)
            && !cluster.state.create_intents.values().any(|it| it.hosts.contains(&node.addr));
        let row = |(path, partitions): (&str, usize)| {
            let key = (node.addr.clone(), path.to_owned());
            let drain =
                cluster.state.decommission_disks.get(&key).map(|it| drains::of_disk(cluster, it));
            let stat = report.disk_stats.iter().find(|it| it.disk_path == path);
            let is_disabled = node.decommissioned_disks.contains(&key.1);
            let is_over = drain.as_ref().is_none_or(|it| it.state == WorkState::Done);
            let replaceable = is_disabled && partitions == 0 && is_over && are_located;
            let fault = fault_of(node, report, path);
            let mut slow = cluster.reports.slow().current().map(|it| &it.device);
            let states = [
                (fault.is_some(), fault.unwrap_or_default()),
                (drain.as_ref().is_some_and(|it| it.state.is_active()), "draining"),
                (replaceable, "drained"),
                (is_disabled, "disabled"),
                (!liveness.is_active(), "unknown"),
                (slow.any(|it| it.node == node.addr && it.disk == path), "slow"),
            ];
            let (used, total) = stat.map_or((0, 0), |it| (report.net_used_of(it), it.total));
            Self {
                node: key.0,
                path: key.1,
                state: first_word(states, "ok"),
                used,
                total,
                partitions,
                disabled: is_disabled,
                replaceable,
                drain,
            }
        };
        held.into_iter().map(row).collect()
    }
}
