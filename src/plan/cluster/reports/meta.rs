//! Takes in the heartbeat of a meta node.

use super::Reports;
use super::change::{Change, Correction};
use super::data::with_ports;
use super::meta_partition::{MetaContents, MetaReplica};
use super::node::no_longer;
use crate::cluster::Moment;
use crate::cluster::partition::leader;
use crate::cluster::records::{is_surveyed, last_of_volume, was_restored};
use crate::cluster::usable::meta_node_over_threshold;
use crate::go::List;
use crate::ids::VolumeId;
use crate::model::cubefs::topology::zone_or_default;
use crate::model::{InternedList, MetaPartition, PartitionKind};
use crate::wire::peer::Peer;
use crate::wire::report::{MetaNodeHeartbeatResponse, MetaPartitionReport};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Stores a heartbeat and returns what follows: nothing if it failed, or if the node is unknown or
/// is being decommissioned.
pub fn apply_meta_heartbeat(
    moment: &Moment,
    reports: &mut Reports,
    addr: &str,
    response: MetaNodeHeartbeatResponse,
) -> Vec<Change> {
    apply_meta_heartbeat_sent_at(moment, reports, (addr, 0), response)
}

/// The same as [`apply_meta_heartbeat`] for the response to a heartbeat that was sent at this wall time, if
/// that is known. A node retries a response for minutes, so it may be older than the last one.
pub fn apply_meta_heartbeat_sent_at(
    moment: &Moment,
    reports: &mut Reports,
    (addr, sent_secs): (&str, i64),
    response: MetaNodeHeartbeatResponse,
) -> Vec<Change> {
    let moment = &moment.not_before(reports.meta_node(addr).and_then(|it| it.heard_at));
    let Moment { state, rules, now, wall_secs } = moment;
    let (now, wall_secs) = (*now, *wall_secs);
    let age = wall_secs.saturating_sub(sent_secs);
    let is_late = sent_secs != 0 && age > crate::limits::NODE_TIMEOUT.as_secs() as i64;
    let Some(node) = state.meta_node_by_addr(addr) else { return Vec::new() };
    // 2 is failed. 0 (the node could not read its memory) counts as good, as in v3.5.3.
    if response.status == 2 || reports.meta_node(addr).is_some_and(|n| n.to_be_offline) {
        return Vec::new();
    }
    let mut changes = Vec::new();
    let zone = zone_or_default(&response.zone_name);
    if zone != node.effective_zone_name() && crate::cluster::names::may_be_zone(state, zone) {
        changes.push(Change::MetaNodeZone { addr: addr.to_owned(), zone: zone.to_owned() });
    }
    let report = reports.meta_node_mut(addr);
    let was_full = meta_node_over_threshold(report, rules);
    report.heard_at = Some(now);
    report.heard_wall_secs = wall_secs;
    report.total = response.total;
    report.used = response.used;
    report.node_memory_total = response.node_mem_total;
    report.node_memory_used = response.node_mem_used;
    report.partition_count =
        u32::try_from(response.meta_partition_reports.len()).unwrap_or(u32::MAX);
    report.cpu_util = response.cpu_util;
    report.forbids_proto_0 = response.received_forbid_write_op_of_proto_ver0;
    let is_full = meta_node_over_threshold(report, rules);
    let before = std::mem::take(&mut report.partitions);

    let key = reports.meta_node_addr(addr);
    let (mut volumes, mut known, mut strays) = (BTreeSet::new(), Vec::new(), List::NIL);
    for report in response.meta_partition_reports {
        let record = state
            .meta_partitions
            .get(&report.partition_id)
            .filter(|p| p.vol_name == report.vol_name);
        if !record.is_some_and(|partition| partition.has_host(addr)) {
            strays.push(report.clone());
        }
        let Some(partition) = record else { continue };
        volumes.insert(partition.vol_id);
        known.push(partition.partition_id);
        take_replica(moment, reports, partition, &key, report, is_late, &mut changes);
    }
    known.sort_unstable();
    // The status of all of them depends on the room that the node has.
    let stayed = if is_full == was_full { &known[..] } else { &[] };
    changes.extend(no_longer(&before, stayed).map(Change::MetaPartition));
    let node = reports.meta_node_mut(addr);
    let is_reported =
        |id| known.binary_search(&id).is_ok() || strays.iter().any(|it| it.partition_id == id);
    node.unloaded_strays.retain(|it| !is_surveyed(state, addr) && !is_reported(it.partition_id));
    (node.partitions, node.strays) = (known, strays);
    if is_full && rules.auto_create {
        changes.extend(
            volumes
                .into_iter()
                .filter_map(|volume| split_of_full_node(moment, reports, volume, addr)),
        );
    }
    changes
}

/// The split of the volume's last partition, if that is on the full node.
fn split_of_full_node(
    moment: &Moment,
    reports: &Reports,
    volume: VolumeId,
    addr: &str,
) -> Option<Change> {
    let last = last_of_volume(&moment.state, volume).filter(|it| it.pending_end().is_none())?;
    let reported = reports.meta_partition(last.partition_id)?;
    let here = reported.replica(addr).filter(|r| !r.assumed)?;
    if here.contents.end < last.end && was_restored(&moment.state) {
        return None;
    }
    let largest = reported.max_inode_id().max(here.contents.max_inode_id);
    let from = if largest == 0 { last.start } else { largest };
    Some(Change::Split {
        volume,
        partition: last.partition_id,
        end: from.saturating_add(moment.rules.inode_step),
    })
}

fn take_replica(
    moment: &Moment,
    reports: &mut Reports,
    record: &MetaPartition,
    addr: &Arc<str>,
    report: MetaPartitionReport,
    is_late: bool,
    changes: &mut Vec<Change>,
) {
    let (state, rules, now) = (&moment.state, &moment.rules, moment.now);
    let (id, volume) = (record.partition_id, record.vol_id);
    // Restored records may lack a split. Raising the end would give the next partition's inodes again.
    let end = record.end_for_replicas();
    let has_split = report.end < end && record.pending_end().is_none() && was_restored(state);
    let wrong_end = report.end != end && !has_split;
    let is_certain = report.is_leader && report.max_inode_id <= report.end && record.has_host(addr);
    if has_split && is_certain && state.restored.is_none() {
        changes.push(Change::Record(Correction::MetaEnd { partition: id, end: report.end }));
    }
    if record.has_host(addr) {
        if rules.different_ports {
            let node = |addr: &str| state.peer(PartitionKind::Meta, addr);
            if let Some(peers) = with_ports(&record.peers, &report.local_peers, node) {
                changes.push(Change::Record(Correction::MetaPeers { partition: id, peers }));
            }
        }
        let partition = reports.meta_partition_mut(id);
        if report.is_leader {
            partition.more.uids = report.uid_info.to_vec();
            partition.more.quotas = report.quota_report_infos.to_vec();
            partition.more.is_late = is_late;
        }
        let replica = partition.heard(addr, report.is_leader, MetaContents::default(), now);
        if update(replica, report, &record.peers, now) {
            changes.push(Change::MetaPartition(id));
        }
        partition.more.complete |= partition.replicas.len() == usize::from(record.replica_num);
    }
    if wrong_end {
        // A follower forwards the request.
        let own = || record.has_host(addr).then(|| addr.clone());
        let via = leader(&moment.view(reports), record).or_else(own);
        let change = Change::MetaEnd { volume, partition: id, end, via };
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
}

/// Stores the report. True when something changed that client views show.
fn update(
    replica: &mut MetaReplica,
    report: MetaPartitionReport,
    recorded: &InternedList<Peer>,
    now: Duration,
) -> bool {
    let shown = |replica: &MetaReplica| {
        let has_others = replica.local_peers.are_others();
        let counts = counts(&replica.contents);
        (replica.status, replica.is_leader, replica.assumed, counts, has_others)
    };
    let before = shown(replica);
    replica.hear(report.status, &report.local_peers, recorded, now);
    replica.is_leader = report.is_leader;
    replica.forbids_proto_0 = report.forbid_write_op_of_proto_ver0;
    replica.read_only_reasons = report.read_only_reasons;
    replica.contents = MetaContents {
        start: report.start,
        end: report.end,
        max_inode_id: report.max_inode_id,
        inode_count: report.inode_cnt,
        dentry_count: report.dentry_cnt,
        tx_count: report.tx_cnt,
        tx_rollback_inode_count: report.tx_rb_ino_cnt,
        tx_rollback_dentry_count: report.tx_rb_den_cnt,
        free_list_len: report.free_list_len,
        size: report.size,
        stats: report.stat_by_storage_class.to_vec(),
        migrate_stats: report.stat_by_migrate_storage_class.to_vec(),
        store_mode: report.store_mode,
    };
    before != shown(replica)
}

fn counts(r: &MetaContents) -> [u64; 7] {
    [
        r.max_inode_id,
        r.inode_count,
        r.dentry_count,
        r.tx_count,
        r.tx_rollback_inode_count,
        r.tx_rollback_dentry_count,
        r.free_list_len,
    ]
}
