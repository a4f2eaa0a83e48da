//! The gauges of a master, under the names and in the units of v3.5.3. Two of them, `vol_total_GB`
//! and `vol_used_GB`, are in bytes despite their names.

mod disks;
mod partitions;
#[cfg(test)]
mod tests;

use crate::ids::PartitionId;
use crate::limits::GIB;
use crate::model::{StorageClass, Volume};
use crate::plan::cluster::reports::MetaPartitionReports;
use crate::plan::cluster::{Cluster, usable};
use crate::plan::integrity::meta_contents::Differences;
use crate::plan::volumes::statistics::{NodesTotal, Statistics};
use crate::plan::volumes::storage_class::class_name;
use crate::plan::volumes::volume;
use crate::wire::prometheus::Page;
use std::collections::BTreeMap;

pub use disks::one as disk;

/// Gauges without labels that tell of the cluster. A follower shows them as 0.
const OF_THE_LEADER: [&str; 20] = [
    "dataNodes_allocable",
    "dataNodes_count",
    "dataNodes_inactive",
    "dataNodes_increased_GB",
    "dataNodes_not_writable",
    "dataNodes_total_GB",
    "dataNodes_used_GB",
    "dp_unable_decommission_count",
    "lc_nodes_count",
    "masters_inactive",
    "metaNodes_count",
    "metaNodes_inactive",
    "metaNodes_increased_GB",
    "metaNodes_not_writable",
    "metaNodes_total_GB",
    "metaNodes_used_GB",
    "mp_missing_Leader_count",
    "mp_missing_Replica_count",
    "scrub_oldest_age_seconds",
    "vol_count",
];

/// The gauges of nodes, volumes and partitions. `unlike`: meta partitions whose replicas differ.
pub(crate) fn of_cluster(
    page: &mut Page,
    cluster: &Cluster<'_>,
    statistics: &Statistics,
    unlike: &BTreeMap<PartitionId, Differences>,
) {
    counts(page, cluster);
    space(page, statistics);
    let mut sets: BTreeMap<u64, SetSums> =
        cluster.state.node_sets.keys().map(|id| (id.0, SetSums::default())).collect();
    data_nodes(page, cluster, &mut sets);
    meta_nodes(page, cluster, &mut sets);
    for (id, sums) in &sets {
        sums.show(page, &id.to_string());
    }
    disks::of_data_nodes(page, cluster);
    volumes(page, cluster);
    partitions::data(page, cluster);
    partitions::meta(page, cluster, unlike);
}

/// The gauges of the masters, as their leader sees them. `silent`: those that it does not hear.
pub(crate) fn of_leader(page: &mut Page, cluster: &Cluster<'_>, silent: &[String]) {
    masters(page, &cluster.state.settings.name, silent);
    standing(page, false, false);
}

/// The same for a follower. `without_view`: volumes whose data partitions it cannot serve.
pub fn follower<'a>(
    page: &mut Page,
    has_leader: bool,
    takes_snapshot: bool,
    without_view: impl Iterator<Item = &'a str>,
) {
    for name in OF_THE_LEADER {
        page.gauge(name, &[], 0.0);
    }
    standing(page, !has_leader, takes_snapshot);
    for volume in without_view {
        page.gauge("master_no_cache", &[("volName", volume)], 1.0);
    }
}

fn standing(page: &mut Page, no_leader: bool, takes_snapshot: bool) {
    page.gauge("master_no_leader", &[], flag(no_leader));
    page.gauge("master_snapshot", &[], flag(takes_snapshot));
}

fn masters(page: &mut Page, cluster: &str, silent: &[String]) {
    page.gauge("masters_inactive", &[], silent.len() as f64);
    for addr in silent {
        page.gauge("inactive_masters_info", &[("clusterName", cluster), ("addr", addr)], 1.0);
    }
}

fn counts(page: &mut Page, cluster: &Cluster<'_>) {
    let state = cluster.state;
    for (name, count) in [
        ("dataNodes_count", state.data_nodes.len()),
        ("metaNodes_count", state.meta_nodes.len()),
        ("lc_nodes_count", state.lc_nodes.len()),
        ("vol_count", state.volumes.len()),
    ] {
        page.gauge(name, &[], count as f64);
    }
}

fn space(page: &mut Page, statistics: &Statistics) {
    let mut total = |kind: &str, sums: &NodesTotal| {
        page.gauge(&format!("{kind}_total_GB"), &[], sums.total_gb as f64);
        page.gauge(&format!("{kind}_used_GB"), &[], sums.used_gb as f64);
        page.gauge(&format!("{kind}_increased_GB"), &[], sums.increased_gb as f64);
    };
    total("dataNodes", &statistics.data);
    total("metaNodes", &statistics.meta);
    for (medium, space) in &statistics.media {
        for (kind, bytes) in [("used", space.used), ("total", space.total)] {
            page.gauge(
                "dataNodes_stats",
                &[("media", medium.text()), ("type", kind)],
                (bytes / GIB) as f64,
            );
        }
    }
}

/// Sums over the nodes of a node set.
#[derive(Default)]
struct SetSums {
    data: (u64, u64, usize),
    meta: (u64, u64, usize),
}

impl SetSums {
    fn show(&self, page: &mut Page, set: &str) {
        for (kind, replicas, (total, used, count)) in
            [("data", "dp", self.data), ("meta", "mp", self.meta)]
        {
            let labels = [("nodeset", set)];
            page.gauge(&format!("nodeset_{kind}_total_GB"), &labels, gib(total));
            page.gauge(&format!("nodeset_{kind}_used_GB"), &labels, gib(used));
            page.gauge(&format!("nodeset_{kind}_usage_ratio"), &labels, ratio(used, total));
            page.gauge(&format!("nodeset_{replicas}_replica_count"), &labels, count as f64);
        }
    }
}

/// Counters of data nodes of one medium.
#[derive(Default)]
struct MediaSums {
    nodes: u64,
    allocable: u64,
    not_writable: u64,
}

fn data_nodes(page: &mut Page, cluster: &Cluster<'_>, sets: &mut BTreeMap<u64, SetSums>) {
    let mut media: BTreeMap<&str, MediaSums> = BTreeMap::new();
    let mut inactive = 0;
    for node in cluster.state.data_nodes.values() {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        let writable = usable::data_node_writable(node, report, liveness);
        let allocable = usable::data_node_can_allocate(node, report, liveness, cluster.rules);
        let medium = cluster.pool_of(node).media().text();
        let sums = media.entry(medium).or_default();
        sums.nodes += 1;
        sums.allocable += u64::from(allocable);
        sums.not_writable += u64::from(!writable);
        // A node that was never heard shows a total of one byte.
        if report.heard_at.is_some() {
            let set = &mut sets.entry(node.node_set_id.0).or_default().data;
            *set = (
                set.0.saturating_add(report.total),
                set.1.saturating_add(report.used),
                set.2 + report.partition_count as usize,
            );
        }
        inactive += u32::from(!liveness.is_active());
        let (zone, set) = (node.effective_zone_name(), node.node_set_id.to_string());
        let labels = NodeLabels {
            kind: "dataNode",
            addr: &node.addr,
            zone,
            set,
            media: medium,
            writable,
            allocable,
        };
        let stats = [
            ("dpCount", f64::from(report.partition_count)),
            ("diskTotal", report.total as f64),
            ("diskUsed", report.used as f64),
            ("diskAvail", report.available as f64),
            ("usageRatio", report.usage_ratio()),
            ("badDiskCount", node.bad_disks.len() as f64),
            ("lostDiskCount", report.lost_disks.len() as f64),
            ("active", flag(liveness.is_active())),
            ("writable", flag(writable)),
            ("canAlloc", flag(allocable)),
        ];
        labels.show(page, cluster, liveness.is_active(), &stats);
    }
    page.gauge("dataNodes_inactive", &[], f64::from(inactive));
    page.gauge(
        "dataNodes_not_writable",
        &[],
        media.values().map(|sums| sums.not_writable).sum::<u64>() as f64,
    );
    page.gauge(
        "dataNodes_allocable",
        &[],
        media.values().map(|sums| sums.allocable).sum::<u64>() as f64,
    );
    for (medium, sums) in media {
        for (kind, nodes) in [
            ("totalCnt", sums.nodes),
            ("allocCnt", sums.allocable),
            ("notWritable", sums.not_writable),
        ] {
            if nodes > 0 {
                page.gauge("dataNodes_stats", &[("media", medium), ("type", kind)], nodes as f64);
            }
        }
    }
}

fn meta_nodes(page: &mut Page, cluster: &Cluster<'_>, sets: &mut BTreeMap<u64, SetSums>) {
    let (mut inactive, mut not_writable) = (0, 0);
    for node in cluster.state.meta_nodes.values() {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        let writable = usable::meta_node_writable(node, report, liveness, cluster.rules);
        let allocable = usable::meta_node_can_allocate(node, report, liveness, cluster.rules);
        not_writable += u64::from(!writable);
        let set = &mut sets.entry(node.node_set_id.0).or_default().meta;
        *set = (
            set.0.saturating_add(report.total),
            set.1.saturating_add(report.used),
            set.2 + report.partition_count as usize,
        );
        inactive += u32::from(!liveness.is_active());
        let (zone, set) = (node.effective_zone_name(), node.node_set_id.to_string());
        let labels = NodeLabels {
            kind: "metaNode",
            addr: &node.addr,
            zone,
            set,
            media: "default",
            writable,
            allocable,
        };
        let stats = [
            ("usageRatio", report.ratio()),
            ("memTotal", report.total as f64),
            ("memUsed", report.used as f64),
            ("mpCount", f64::from(report.partition_count)),
            ("threshold", f64::from(cluster.rules.meta_threshold)),
            ("writable", flag(writable)),
            ("active", flag(liveness.is_active())),
            ("alloc", flag(allocable)),
        ];
        labels.show(page, cluster, liveness.is_active(), &stats);
    }
    page.gauge("metaNodes_inactive", &[], f64::from(inactive));
    page.gauge("metaNodes_not_writable", &[], not_writable as f64);
}

/// The labels of a node's `node_stat` gauges.
struct NodeLabels<'a> {
    kind: &'static str,
    addr: &'a str,
    zone: &'a str,
    set: String,
    media: &'a str,
    writable: bool,
    allocable: bool,
}

impl NodeLabels<'_> {
    fn show(&self, page: &mut Page, cluster: &Cluster<'_>, active: bool, stats: &[(&str, f64)]) {
        if !active {
            let labels = [("clusterName", &*cluster.state.settings.name), ("addr", self.addr)];
            page.gauge(&format!("inactive_{}s_info", self.kind), &labels, 1.0);
        }
        for (stat, value) in stats {
            let labels = [
                ("type", self.kind),
                ("addr", self.addr),
                ("stat", stat),
                ("zone", self.zone),
                ("set", &self.set),
                ("media", self.media),
                ("writable", truth(self.writable)),
                ("alloc", truth(self.allocable)),
            ];
            page.gauge("node_stat", &labels, *value);
        }
    }
}

fn volumes(page: &mut Page, cluster: &Cluster<'_>) {
    for record in cluster.state.volumes.values() {
        if record.capacity > 0 {
            let total = record.capacity.saturating_mul(GIB);
            let used = volume::used_bytes(cluster, record);
            let labels = [("volName", record.name.as_str())];
            page.gauge("vol_total_GB", &labels, total as f64);
            page.gauge("vol_used_GB", &labels, used as f64);
            page.gauge("vol_usage_ratio", &labels, ratio(used, total));
        }
        for stat in volume::class_stats(cluster, record) {
            let (class, used) =
                (class_name(StorageClass(stat.storage_class)), (stat.used_size_bytes / GIB) as f64);
            // A class without a quota of its own has the volume's.
            let quota = if stat.quota_gb == 0 { record.capacity } else { stat.quota_gb };
            let ratio =
                if quota == 0 { 0.0 } else { (used / quota as f64 * 1000.0).round() / 1000.0 };
            for (kind, value) in [("used", used), ("total", quota as f64), ("ratio", ratio)] {
                page.gauge(
                    "vol_stats",
                    &[("volName", &record.name), ("type", kind), ("media", &class)],
                    value,
                );
            }
        }
        volume_meta(page, cluster, record);
    }
}

fn volume_meta(page: &mut Page, cluster: &Cluster<'_>, record: &Volume) {
    let sum = |of: fn(&MetaPartitionReports) -> u64| volume::sum_meta(cluster, record, of) as f64;
    for (kind, value) in [
        ("inode", sum(MetaPartitionReports::inode_count)),
        ("dentry", sum(MetaPartitionReports::dentry_count)),
        ("mp", cluster.state.meta_partitions_of_volume(record.id).count() as f64),
        ("dp", cluster.state.data_partition_count_of(record.id) as f64),
        ("freeList", sum(MetaPartitionReports::free_list_len)),
        ("tx", sum(MetaPartitionReports::tx_count)),
    ] {
        page.gauge("vol_meta_count", &[("volName", &record.name), ("type", kind)], value);
    }
}

fn gib(bytes: u64) -> f64 {
    bytes as f64 / GIB as f64
}

fn ratio(used: u64, total: u64) -> f64 {
    if total == 0 { 0.0 } else { used as f64 / total as f64 }
}

fn flag(value: bool) -> f64 {
    f64::from(u8::from(value))
}

fn truth(value: bool) -> &'static str {
    if value { "true" } else { "false" }
}
