//! Takes in the heartbeat of a data node. What follows from a bad disk is done by
//! `src/master/moves/drains/disks.rs`.

use super::Reports;
use super::arrivals::CLIENTS_KNOW_AFTER;
use super::change::{Change, Correction};
use super::data_partition::{DataContents, DataReplica};
use super::disks::Turn;
use super::node::{DataNodeReport, no_longer};
use super::repeats::Repeats;
use crate::cluster::Moment;
use crate::cluster::capability::REPAIRING_FLAG;
use crate::cluster::liveness::Liveness;
use crate::cluster::records::{is_blank, was_restored};
use crate::cluster::settings::Rules;
use crate::go::List;
use crate::limits::{DATA_NODE_RESERVED, NODE_LOADS_WITHIN, NODE_TIMEOUT};
use crate::model::cubefs::topology::zone_or_default;
use crate::model::{
    DataNode, DataPartition, DecommissionStatus, InPool, InternedList, PartitionKind,
    PartitionStatus,
};
use crate::state::State;
use crate::wire::peer::Peer;
use crate::wire::report::{DataNodeHeartbeatResponse, DataPartitionReport};
use std::sync::Arc;
use std::time::Duration;

/// Stores a heartbeat, which lacks the reports that are the same as before. Returns what follows:
/// nothing if it failed or the node is unknown.
pub fn apply_data_heartbeat(
    moment: &Moment,
    reports: &mut Reports,
    addr: &str,
    mut response: DataNodeHeartbeatResponse,
    repeats: Repeats,
) -> Vec<Change> {
    let moment = &moment.not_before(reports.data_node(addr).and_then(|it| it.heard_at));
    let Moment { state, rules, .. } = moment;
    let Some(node) = state.data_node_by_addr(addr) else { return Vec::new() };
    if response.status != 1 {
        return Vec::new();
    }
    let mut changes = Vec::new();
    let zone = zone_or_default(&response.zone_name);
    if zone != node.effective_zone_name() && crate::cluster::names::may_be_zone(state, zone) {
        if !media_fits(state, rules, node, zone) {
            return vec![Change::ZoneRefused { addr: addr.to_owned(), zone: zone.to_owned() }];
        }
        changes.push(Change::DataNodeZone { addr: addr.to_owned(), zone: zone.to_owned() });
    }
    disks(state, node, &mut response, &mut changes);
    let partition_reports = std::mem::take(&mut response.partition_reports);
    let has_returned = has_returned(moment, reports, addr, response.start_time);
    let may_load = response.start_time.abs_diff(moment.wall_secs) < NODE_LOADS_WITHIN.as_secs();
    let report = reports.data_node_mut(addr);
    let turn = match report.heard_at {
        Some(_) if report.start_time == response.start_time => Turn::Later,
        // It may have started under the last leader, which got no report.
        None if !may_load => Turn::FirstToLeader,
        _ => Turn::FirstOfProcess,
    };
    report.follow_reservations(state, addr, &response);
    report.keep_counters();
    take_node(moment, report, response);

    let key = reports.data_node_addr(addr);
    let mut known = Vec::with_capacity(partition_reports.len());
    let mut strays = if partition_reports.is_nil() { List::NIL } else { List::EMPTY };
    let link = reports.data_node_mut(addr).last.link.clone();
    let (mut texts, mut told) = (repeats.read.iter().copied(), Vec::new());
    let lacks_flag = REPAIRING_FLAG.is_missing(reports, addr);
    for mut report in partition_reports {
        // An absent flag does not say that a repair is over. Only the status does.
        report.is_repairing |=
            lacks_flag && report.partition_status == i64::from(PartitionStatus::RECOVERING.0);
        let text = texts.next();
        match record_of(state, &report).filter(|partition| partition.has_host(addr)) {
            Some(partition) => {
                known.push(partition.partition_id);
                let before = changes.len();
                let replica = take_replica(moment, reports, partition, &key, report, &mut changes);
                // What is to be recorded is said again until it is.
                let is_recorded = changes[before..]
                    .iter()
                    .all(|change| matches!(change, Change::DataPartition(_)));
                if let Some(text) = text.filter(|_| is_recorded) {
                    replica.link = Some(link.clone());
                    told.push((partition.partition_id, text));
                }
                reports.count_use(partition);
            }
            None => strays.push(report),
        }
    }
    known.extend(repeats.take(reports, &key, told, moment.now));
    known.sort_unstable();
    if !strays.is_empty() && is_blank(state) && !was_restored(state) {
        changes.push(Change::Record(Correction::Emptied));
    }
    let report = reports.data_node_mut(addr);
    report.strays = strays;
    let before = std::mem::take(&mut report.partitions);
    for id in no_longer(&before, &known) {
        // It was there until the last heartbeat.
        let partition = reports.data_partitions.get_mut(&id).map(Arc::make_mut);
        partition.and_then(|partition| partition.replica_mut(addr));
        changes.push(Change::DataPartition(id));
    }
    if has_returned {
        reports.withdrawals.remove_node(addr);
        changes.extend(known.iter().copied().map(Change::DataPartition));
    }
    let is_loading = may_load && known.len() < state.data_partition_count_on(addr);
    let has_loaded_more = known.len() > before.len() && reports.arrivals.is_loading(addr);
    if has_returned || has_loaded_more || (is_loading && before.is_empty()) {
        reports.arrivals.returned(addr, moment.now, is_loading);
    }
    reports.data_node_mut(addr).partitions = known;
    changes.extend(super::disks::review(moment, reports, node, turn).map(Change::Record));
    link.set(moment.now);
    changes
}

/// The node has restarted or was down. A new leader can tell only by the node's clock.
fn has_returned(moment: &Moment, reports: &Reports, addr: &str, started: i64) -> bool {
    match reports.data_node(addr).filter(|it| it.heard_at.is_some()) {
        Some(last) => {
            last.start_time != started
                || reports.data_liveness(addr, moment.now) == Liveness::Inactive
        }
        None => started.abs_diff(moment.wall_secs) < CLIENTS_KNOW_AFTER.as_secs(),
    }
}

/// The zone has the media type of the node, or none.
fn media_fits(state: &State, rules: &Rules, node: &DataNode, zone: &str) -> bool {
    let Some(zone) = state.zones.get(zone) else { return true };
    let (theirs, ours) = (
        zone.effective_media_type(rules.legacy_media_type),
        node.pool(rules.legacy_media_type).media(),
    );
    !theirs.is_valid() || theirs == ours
}

fn record_of<'a>(state: &'a State, report: &DataPartitionReport) -> Option<&'a Arc<DataPartition>> {
    let partition = state.data_partitions.get(&report.partition_id)?;
    (report.vol_name.is_empty() || report.vol_name == *partition.vol_name).then_some(partition)
}

/// Disk lists that differ from the record, and cancelled decommissions of disks that recovered.
fn disks(
    state: &State,
    node: &DataNode,
    response: &mut DataNodeHeartbeatResponse,
    changes: &mut Vec<Change>,
) {
    let (mut all, mut bad) =
        (std::mem::take(&mut response.all_disks), std::mem::take(&mut response.bad_disks));
    all.sort();
    bad.sort();
    if node.all_disks == all && node.bad_disks == bad {
        return;
    }
    for disk in node.bad_disks.iter().filter(|disk| !bad.contains(disk)) {
        let cancelled = state
            .decommission_disks
            .get(&(node.addr.clone(), disk.clone()))
            .is_some_and(|d| d.decommission_status == DecommissionStatus::CANCEL);
        if cancelled {
            changes.push(Change::Record(Correction::DiskRecovered {
                addr: node.addr.clone(),
                disk: disk.clone(),
            }));
        }
    }
    changes.push(Change::Record(Correction::Disks { addr: node.addr.clone(), all, bad }));
}

fn take_node(moment: &Moment, node: &mut DataNodeReport, response: DataNodeHeartbeatResponse) {
    let now = moment.now;
    node.heard_at = Some(now);
    node.heard_wall_secs = moment.wall_secs;
    // A node that starts reports no room until it has measured its disks.
    let was_starting = std::mem::replace(&mut node.total, response.total) == 0;
    node.used = response.used;
    // Space that the master reserved stays so for a while: only a smaller value is taken at once.
    let settled = node.available_at.is_none_or(|at| now.saturating_sub(at) > NODE_TIMEOUT);
    if settled || was_starting || response.available < node.available {
        node.available = response.available;
        node.available_at = Some(now);
    }
    node.partition_count = response.created_partition_cnt;
    node.total_partition_size = response.total_partition_size;
    node.lost_disks = response.lost_disks;
    node.disk_stats = response.disk_stats;
    node.bad_disk_stats = response.bad_disk_stats;
    node.cpu_util = response.cpu_util;
    node.io_utils = response.io_util;
    node.backup_partitions = response.backup_data_partitions;
    node.disk_op_logs = response.disk_op_logs;
    node.partition_op_logs = response.dp_op_logs;
    node.start_time = response.start_time;
    node.forbids_proto_0 = response.received_forbid_write_op_of_proto_ver0;
}

fn take_replica<'a>(
    moment: &Moment,
    reports: &'a mut Reports,
    record: &DataPartition,
    addr: &Arc<str>,
    report: DataPartitionReport,
    changes: &mut Vec<Change>,
) -> &'a mut DataReplica {
    let Moment { state, rules, now, wall_secs } = moment;
    let (now, wall_secs) = (*now, *wall_secs);
    let id = record.partition_id;
    let disk_known =
        reports.data_partition(id).and_then(|p| p.replica(addr)).map(|r| r.contents.disk.clone());
    let disk = match disk_known {
        Some(disk) if *disk == *report.disk_path || report.disk_path.is_empty() => disk,
        _ => reports.text(&report.disk_path),
    };
    if !report.disk_path.is_empty() && record.disk_on(addr) != Some(&*report.disk_path) {
        changes.push(Change::Record(Correction::ReplicaDisk {
            partition: id,
            addr: addr.to_string(),
            disk: report.disk_path.clone(),
        }));
    }
    if rules.different_ports {
        let node = |addr: &str| state.peer(PartitionKind::Data, addr);
        if let Some(peers) = with_ports(&record.peers, &report.local_peers, node) {
            changes.push(Change::Record(Correction::DataPeers { partition: id, peers }));
        }
    }

    let partition = reports.data_partition_mut(id);
    let repaired = partition.replica(addr).map_or(0.0, |r| r.contents.repair_progress);
    if report.decommission_repair_progress > repaired {
        partition.more.recover_updated_wall_secs = Some(wall_secs);
    }
    let contents = DataContents::created(disk.clone());
    let replica = partition.heard(addr, report.is_leader, contents, now);
    if update(replica, report, disk, &record.peers, now) {
        changes.push(Change::DataPartition(id));
    }
    replica
}

/// Stores the report. True when checks may find something else.
fn update(
    replica: &mut DataReplica,
    report: DataPartitionReport,
    disk: Arc<str>,
    recorded: &InternedList<Peer>,
    now: Duration,
) -> bool {
    let shown = |replica: &DataReplica| {
        let DataContents { total, used, is_repairing, .. } = replica.contents;
        let has_room = total.saturating_sub(used) > DATA_NODE_RESERVED;
        let has_others = replica.local_peers.are_others();
        (replica.status, replica.is_leader, replica.assumed, has_room, has_others, is_repairing)
    };
    let before = shown(replica);
    replica.hear(report.partition_status, &report.local_peers, recorded, now);
    replica.is_leader = report.is_leader;
    replica.forbids_proto_0 = report.forbid_write_op_of_proto_ver0;
    replica.read_only_reasons = report.read_only_reasons;
    replica.contents = DataContents {
        needs_compare: report.need_compare,
        trigger_disk_error: report.trigger_disk_error,
        is_missing_tiny_extent: report.is_missing_tiny_extent,
        is_repairing: report.is_repairing,
        has_load_response: replica.contents.has_load_response,
        files_loaded: replica.contents.files_loaded,
        extent_count: report.extent_count as u32,
        file_count: report.extent_count as u32,
        total: report.total,
        used: report.used,
        disk,
        repair_progress: report.decommission_repair_progress,
    };
    before != shown(replica)
}

pub(super) fn lacks_ports(peer: &Peer) -> bool {
    peer.raft_heartbeat.is_empty() || peer.raft_replica.is_empty()
}

/// The recorded peers with their missing raft ports filled in, if any could be: from what the
/// replica reports, else from the node.
pub(super) fn with_ports(
    recorded: &InternedList<Peer>,
    local: &[Peer],
    node: impl Fn(&str) -> Option<Peer>,
) -> Option<Vec<Peer>> {
    if !recorded.iter().any(lacks_ports) {
        return None;
    }
    let mut peers = recorded.to_vec();
    for peer in peers.iter_mut().filter(|peer| lacks_ports(peer)) {
        let reported = local.iter().find(|l| l.addr == peer.addr && !lacks_ports(l)).cloned();
        if let Some(known) = reported.or_else(|| node(&peer.addr)) {
            peer.raft_heartbeat = known.raft_heartbeat;
            peer.raft_replica = known.raft_replica;
        }
    }
    (*recorded != *peers).then_some(peers)
}
