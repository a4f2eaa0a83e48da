//! Whether a node can take partitions, by its record, its last report and its liveness.

use crate::cluster::liveness::Liveness;
use crate::cluster::reports::{DataNodeReport, MetaNodeReport};
use crate::cluster::settings::Rules;
use crate::ids::NodeId;
use crate::limits::DATA_NODE_RESERVED;
use crate::model::record::set_or;
use crate::model::{DataNode, MetaNode};
use crate::wire::report::ReplicaReport;

/// Most meta partitions of a node, whatever its limit.
const META_PARTITIONS_PER_NODE_MAX: u32 = 10_000;

/// The data node is alive and has more than `size` bytes to give.
pub fn data_node_has_room(
    node: &DataNode,
    report: &DataNodeReport,
    liveness: Liveness,
    size: u64,
) -> bool {
    liveness.is_active() && !node.rd_only && has_space(report, size)
}

pub(crate) fn has_space(report: &DataNodeReport, size: u64) -> bool {
    report.available > size && report.total.saturating_sub(report.used) > size
}

/// The data node is alive and has the room that a data partition needs (`IsWriteAble` of the
/// views).
pub fn data_node_writable(node: &DataNode, report: &DataNodeReport, liveness: Liveness) -> bool {
    data_node_has_room(node, report, liveness, DATA_NODE_RESERVED)
}

/// Its disks lack that room. `available` does not tell: a node leaves out the disks that a decommission
/// has marked, and the master what it has reserved.
pub fn data_node_is_full(report: &DataNodeReport) -> bool {
    let disks = &report.disk_stats;
    let has_no_room =
        !disks.is_empty() && disks.iter().all(|disk| disk.available <= DATA_NODE_RESERVED);
    report.total.saturating_sub(report.used) <= DATA_NODE_RESERVED
        || (has_no_room && report.available <= DATA_NODE_RESERVED)
}

/// Data partitions that the node may have: its own limit or the cluster's.
pub fn data_partition_limit(node: &DataNode, rules: &Rules) -> u64 {
    set_or(node.max_dp_cnt_limit, rules.data_partitions_per_node)
}

/// The node is not over its limit of data partitions. At the limit counts as below, as in v3.5.3.
pub fn data_count_ok(node: &DataNode, report: &DataNodeReport, rules: &Rules) -> bool {
    u64::from(report.partition_count) <= data_partition_limit(node, rules)
}

/// Every disk of the node was decommissioned.
fn all_disks_decommissioned(node: &DataNode) -> bool {
    !node.all_disks.is_empty()
        && node.all_disks.iter().all(|disk| node.decommissioned_disks.contains(disk))
}

/// The node is being decommissioned, as a whole or disk by disk.
pub fn data_node_offline(node: &DataNode) -> bool {
    node.to_be_offline || all_disks_decommissioned(node)
}

/// `CanAllocPartition` of the views.
pub fn data_node_can_allocate(
    node: &DataNode,
    report: &DataNodeReport,
    liveness: Liveness,
    rules: &Rules,
) -> bool {
    let promised = match rules.load_factor > 0.0 {
        true => (report.total as f32 * rules.load_factor) as u64,
        false => u64::MAX,
    };
    data_node_writable(node, report, liveness)
        && !data_node_offline(node)
        && data_count_ok(node, report, rules)
        && report.total_partition_size <= promised
}

/// The node uses more of its memory than the threshold.
pub fn meta_node_over_threshold(report: &MetaNodeReport, rules: &Rules) -> bool {
    report.ratio() > f64::from(rules.meta_threshold)
}

/// The meta node is alive and has memory to give (`IsWriteAble` of the views).
pub fn meta_node_writable(
    node: &MetaNode,
    report: &MetaNodeReport,
    liveness: Liveness,
    rules: &Rules,
) -> bool {
    liveness.is_active() && !node.rd_only && has_memory(report, rules)
}

pub(crate) fn has_memory(report: &MetaNodeReport, rules: &Rules) -> bool {
    report.available() > rules.meta_node_reserved
        && !meta_node_over_threshold(report, rules)
        && report.partition_count < META_PARTITIONS_PER_NODE_MAX
}

/// Meta partitions that the node may have: its own limit or the cluster's.
pub fn meta_partition_limit(report: Option<&MetaNodeReport>, rules: &Rules) -> u64 {
    set_or(report.map_or(0, |r| r.partition_limit), rules.meta_partitions_per_node)
}

/// The node is not over its limit of meta partitions. At the limit counts as below, as in v3.5.3.
pub fn meta_count_ok(report: &MetaNodeReport, rules: &Rules) -> bool {
    u64::from(report.partition_count) <= meta_partition_limit(Some(report), rules)
}

/// `CanAllowPartition` of the views.
pub fn meta_node_can_allocate(
    node: &MetaNode,
    report: &MetaNodeReport,
    liveness: Liveness,
    rules: &Rules,
) -> bool {
    meta_node_writable(node, report, liveness, rules) && meta_count_ok(report, rules)
}

/// Replicas without a record know their node by another id.
pub(crate) fn has_other_id(strays: &[impl ReplicaReport], id: NodeId, addr: &str) -> bool {
    strays.iter().flat_map(ReplicaReport::members).any(|peer| peer.addr == addr && peer.id != id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::GIB;

    fn data(total: u64, used: u64, available: u64) -> DataNodeReport {
        DataNodeReport {
            total: total * GIB,
            used: used * GIB,
            available: available * GIB,
            ..Default::default()
        }
    }

    #[test]
    fn a_data_node_needs_more_than_ten_gib_by_both_measures() {
        let node = DataNode::default();
        let writable = |r: &DataNodeReport| data_node_writable(&node, r, Liveness::Active);
        assert!(writable(&data(100, 0, 100)));
        assert!(!writable(&data(100, 0, 10)));
        assert!(!writable(&data(100, 90, 100)));
        assert!(!writable(&data(100, 101, 100)));
        assert!(!data_node_writable(&node, &data(100, 0, 100), Liveness::Inactive));
        assert!(!data_node_writable(&node, &data(100, 0, 100), Liveness::Unknown));
        let read_only = DataNode { rd_only: true, ..DataNode::default() };
        assert!(!data_node_writable(&read_only, &data(100, 0, 100), Liveness::Active));
    }

    #[test]
    fn a_count_at_the_limit_is_still_below() {
        let rules = Rules::default();
        let node = DataNode { max_dp_cnt_limit: 2, ..DataNode::default() };
        let with = |count| DataNodeReport { partition_count: count, ..data(100, 0, 100) };
        assert!(data_count_ok(&node, &with(2), &rules));
        assert!(!data_count_ok(&node, &with(3), &rules));
        assert!(data_count_ok(&DataNode::default(), &with(3000), &rules));
        assert!(!data_count_ok(&DataNode::default(), &with(3001), &rules));
    }

    #[test]
    fn a_node_whose_disks_all_left_is_offline() {
        let disks = |names: &[&str]| names.iter().map(|d| (*d).to_owned()).collect();
        let node = |all: &[&str], gone: &[&str]| DataNode {
            all_disks: disks(all),
            decommissioned_disks: disks(gone),
            ..Default::default()
        };
        assert!(!data_node_offline(&node(&[], &[])));
        assert!(!data_node_offline(&node(&["/a", "/b"], &["/a"])));
        assert!(data_node_offline(&node(&["/a", "/b"], &["/b", "/a", "/c"])));
        assert!(data_node_offline(&DataNode { to_be_offline: true, ..Default::default() }));
    }

    #[test]
    fn a_meta_node_is_writable_up_to_its_threshold() {
        let rules = Rules::default();
        let node = MetaNode::default();
        let with =
            |used| MetaNodeReport { total: 100 * GIB, used: used * GIB, ..Default::default() };
        let writable = |r: &MetaNodeReport, rules: &Rules| {
            meta_node_writable(&node, r, Liveness::Active, rules)
        };
        assert!(writable(&with(75), &rules));
        assert!(!writable(&with(76), &rules));
        let loose = Rules { meta_threshold: 1.0, ..Rules::default() };
        assert!(!writable(&with(99), &loose), "the reserve of one GiB stays");
        assert!(!writable(&MetaNodeReport::default(), &rules), "nothing known is no room");
    }
}
