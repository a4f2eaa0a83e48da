//! Heartbeats to nodes, and their responses.
//!
//! A response becomes a compact report in memory. Zones, disk lists, disk paths of replicas and
//! ports of peers are also in the records: the plan returns their changes, which are committed
//! after the lock is released.

use super::fresh::of_visitor;
use super::reported::record_reported;
use super::Master;
use crate::features::hooks;
use crate::go::{duration, json, List};
use crate::ids::{NodeId, PartitionId, VolumeId};
use crate::limits;
use crate::master::checks::split;
use crate::master::cleanup::reported;
use crate::master::loading::data_partition_loaded;
use crate::master::register::{move_data_node, move_meta_node};
use crate::master::volume::volume_name;
use crate::model::{DataNode, MetaNode, PartitionKind, Quota, UidLimit, Volume};
use crate::mutants::mutant;
use crate::nodes::encode;
use crate::observe::ALWAYS;
use crate::plan::cluster::Moment;
use crate::plan::meta_partition::Split;
use crate::plan::reports::{self, Change, Repeats};
use crate::plan::{data_partition, usage_limits};
use crate::state::State;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::reply::Fault;
use crate::wire::report::{Incoming, PostedHeartbeat, Response};
use crate::wire::request::{
    HeartBeatRequest, QuotaHeartBeatInfo, QuotaLimitedInfo, TxInfo, UidSpaceInfo,
    UpdateMetaPartitionRequest,
};
use crate::wire::task::{status, Subject};
use bytes::Bytes;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// One round: every node gets a heartbeat task, unless the last one is still in its queue.
pub(crate) async fn heartbeat_round(master: &Arc<Master>) {
    let state = master.state();
    master.senders.retain(|addr| {
        let stores =
            state.data_node_by_addr(addr).is_some() || state.meta_node_by_addr(addr).is_some();
        stores || state.lc_nodes.contains_key(addr) || state.flash_node_by_addr(addr).is_some()
    });
    hooks::send_heartbeats(master, &state).await;
    let nodes = state.data_nodes.len() + state.meta_nodes.len();
    let (age, last_asked) = {
        let reports = &master.live().reports;
        (reports.age(master.env.now().0), reports.last_asked())
    };
    // A new leader knows no replica yet, and asks all nodes at once if they are not too many.
    let is_urgent = age < limits::HEARTBEAT_INTERVAL && last_asked.is_zero();
    // Otherwise they are asked one after the other, so that no report waits behind many others.
    let is_spread = nodes > limits::heartbeats_at_a_time() && !is_urgent;
    let within = if is_spread { limits::HEARTBEATS_SPREAD_OVER } else { Duration::ZERO };
    let rounds = 1 + last_asked.as_secs() / limits::HEARTBEAT_INTERVAL.as_secs();
    let is_due = move |id: NodeId| age >= limits::HEARTBEAT_INTERVAL * (id.0 % rounds) as u32;
    let data = in_turn(master, state.data_nodes.keys().copied().collect(), within, |state| {
        let (common, mut encoded) = (data_heartbeat(master, &state), BTreeMap::new());
        move |id| {
            let Some(node) = state.data_nodes.get(&id) else { return };
            match between_reports(master, node) {
                Some(replica) => ask_for_sign_of_life(master, node, replica),
                None if is_due(id) => {
                    let alike = (node.zone_name.clone(), node.decommissioned_disks.to_vec());
                    let request =
                        encoded.entry(alike).or_insert_with(|| for_node(&state, node, &common));
                    send_data_heartbeat(master, node, request.clone());
                }
                None => {}
            }
        }
    });
    let meta = in_turn(master, state.meta_nodes.keys().copied().collect(), within, |state| {
        let request = encode(&meta_heartbeat(master, &state));
        move |id| {
            if let Some(node) = state.meta_nodes.get(&id) {
                send_meta_heartbeat(master, node, request.clone());
            }
        }
    });
    drop(state);
    futures::future::join(data, meta).await;
}

/// Asks nodes one after the other, evenly `within` this time. `prepare` makes what asks a node, and
/// makes it anew when the records have changed.
async fn in_turn<Ask: FnMut(NodeId)>(
    master: &Master,
    nodes: Vec<NodeId>,
    within: Duration,
    prepare: impl Fn(Arc<State>) -> Ask,
) {
    /// Not more: a thread that wakes for one node spends most of its time on waking.
    const STEPS: u32 = 100;
    let env = &master.env;
    let newest = || {
        let state = master.state();
        (state.applied, env.now(), prepare(state))
    };
    let (mut applied, mut made_at, mut ask) = newest();
    let (began, count) = (made_at, nodes.len() as u32);
    for (id, turn) in nodes.into_iter().zip(0..) {
        let at = began + within * (turn * STEPS / count) / STEPS;
        if at > env.now() {
            env.clock.sleep_until(at).await;
        }
        if env.now().since(made_at) >= limits::HEARTBEAT_KEPT_FOR
            && master.state().applied != applied
        {
            (applied, made_at, ask) = newest();
        }
        ask(id);
    }
}

/// A replica of a data node that need not report in this round.
fn between_reports(master: &Master, node: &DataNode) -> Option<PartitionId> {
    let (now, round) = (master.env.now().0, limits::HEARTBEAT_INTERVAL.as_secs());
    let every = master.config.data_node_report_interval;
    // In each round another part of the nodes reports.
    let has_turn = (now.as_secs() / round + node.id.0) % (every.as_secs() / round).max(1) == 0;
    let live = master.live();
    let report = live.reports.data_node(&node.addr)?;
    let is_late = now.saturating_sub(report.heard_at?) >= every;
    report.partitions.first().copied().filter(|_| !has_turn && !is_late)
}

/// Asks for a number of one replica, which costs a node nothing. One that does not answer well is
/// asked for its report.
fn ask_for_sign_of_life(master: &Arc<Master>, node: &DataNode, replica: PartitionId) {
    let (master, addr) = (master.clone(), node.addr.clone());
    let env = master.env.clone();
    drop(env.spawn("sign of life", async move {
        let request = Packet::request(Opcode::GET_APPLIED_ID, 0, replica, Bytes::new());
        let by = master.env.now() + limits::HEARTBEAT_INTERVAL;
        match master.env.until(by, master.call_plain(&addr, request)).await {
            Ok(Ok(_)) => master.live().reports.data_node_lives(&addr, master.env.now().0),
            _ => send_heartbeat_now(&master, PartitionKind::Data, &addr),
        }
    }));
}

/// Sends a node a heartbeat before the next round.
pub(crate) fn send_heartbeat_now(master: &Master, kind: PartitionKind, addr: &str) {
    let state = master.state();
    match kind {
        PartitionKind::Data => {
            if let Some(node) = state.data_node_by_addr(addr) {
                let request = for_node(&state, node, &data_heartbeat(master, &state));
                send_data_heartbeat(master, node, request);
            }
        }
        PartitionKind::Meta => {
            if let Some(node) = state.meta_node_by_addr(addr) {
                send_meta_heartbeat(master, node, encode(&meta_heartbeat(master, &state)));
            }
        }
    }
}

/// The heartbeat of a node, also of one without a record.
pub(super) fn heartbeat_for(master: &Master, kind: PartitionKind, addr: &str) -> Arc<RawValue> {
    let state = master.state();
    match (kind, state.data_node_by_addr(addr)) {
        (PartitionKind::Data, Some(node)) => {
            for_node(&state, node, &data_heartbeat(master, &state))
        }
        (PartitionKind::Data, None) => encode(&data_heartbeat(master, &state)),
        (PartitionKind::Meta, _) => encode(&meta_heartbeat(master, &state)),
    }
}

/// The heartbeat with what concerns a node's disks and its zone.
fn for_node(state: &State, node: &DataNode, common: &HeartBeatRequest) -> Arc<RawValue> {
    let mut request = common.clone();
    request.decommission_disks = node.decommissioned_disks.clone();
    if let Some(zone) = state.zones.get(node.effective_zone_name()) {
        request.qos_iops_read_limit = zone.qos_iops_r_limit;
        request.qos_iops_write_limit = zone.qos_iops_w_limit;
        request.qos_flow_read_limit = zone.qos_flow_r_limit;
        request.qos_flow_write_limit = zone.qos_flow_w_limit;
    }
    encode(&request)
}

fn send_data_heartbeat(master: &Master, node: &DataNode, request: Arc<RawValue>) {
    master.enqueue_encoded(&node.addr, Opcode::DATA_NODE_HEARTBEAT, Subject::Node, request);
}

fn send_meta_heartbeat(master: &Master, node: &MetaNode, request: Arc<RawValue>) {
    master.enqueue_encoded(&node.addr, Opcode::META_NODE_HEARTBEAT, Subject::Node, request);
}

fn common_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    HeartBeatRequest {
        curr_time: master.env.wall().secs(),
        master_addr: master.own_addr(),
        raft_partition_can_using_different_port_enabled: different_ports(master, state),
        forbidden_vols: names(state, |v| v.forbidden),
        notify_forbid_write_op_of_proto_ver0: state.settings.forbid_write_op_of_proto_ver0,
        vols_forbid_write_op_of_proto_ver0: names(state, |v| v.forbid_write_op_of_proto_ver0),
        ..Default::default()
    }
}

/// The heartbeat fields that all data nodes get.
fn data_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    let sizes =
        state.volumes.values().map(|v| (v.name.clone(), v.effective_dp_repair_block_size()));
    HeartBeatRequest {
        enable_disk_qos: state.settings.disk_qos_enable,
        vol_dp_repair_block_size: Some(
            sizes.filter(|(_, size)| *size != Volume::REPAIR_BLOCK_SIZE).collect(),
        ),
        dp_backup_timeout: duration::to_text(
            state.settings.effective_dp_backup_time_out().as_nanos() as i64,
        ),
        direct_read_vols: names(state, |v| v.direct_read),
        ignore_tiny_recover_vols: names(state, |v| v.ignore_tiny_recover),
        data_node_gogc: state.settings.data_node_gogc,
        ..common_heartbeat(master, state)
    }
}

/// The limits of users and directories in all volumes, and whether they are reached.
fn usage_limits(master: &Master, state: &State) -> (Vec<UidLimit>, Vec<Quota>) {
    let live = master.live();
    let limited = state.uid_spaces.keys().filter_map(|id| state.volumes.get(id));
    let users =
        limited.flat_map(|volume| usage_limits::users(state, &live.reports, volume)).collect();
    let with_quotas: BTreeSet<VolumeId> = state.quotas.keys().map(|(volume, _)| *volume).collect();
    let quotas = with_quotas
        .into_iter()
        .flat_map(|id| usage_limits::quotas(state, &live.reports, id))
        .collect();
    (users, quotas)
}

/// The heartbeat fields that all meta nodes get.
fn meta_heartbeat(master: &Master, state: &State) -> HeartBeatRequest {
    let (users, quotas) = usage_limits(master, state);
    let enabled = |id| state.volumes.get(&id).is_some_and(|v| v.enable_quota);
    HeartBeatRequest {
        follower_read_vols: names(state, |v| v.follower_read),
        file_stats_enable: state.settings.file_stats_enable,
        file_stats_thresholds: state.settings.file_stats_thresholds.clone(),
        uid_limit_info: users.iter().map(uid_limit).collect(),
        quota_hb_infos: quotas
            .iter()
            .map(|quota| quota_limit(quota, enabled(quota.volume)))
            .collect(),
        tx_info: state
            .volumes
            .values()
            .map(|v| TxInfo {
                volume: v.name.clone(),
                mask: v.enable_transaction,
                op_limit_val: v.tx_op_limit,
            })
            .collect(),
        disable_audit_vols: names(state, |v| v.disable_audit_log),
        meta_node_gogc: state.settings.meta_node_gogc,
        ..common_heartbeat(master, state)
    }
}

/// Whether raft peers may use their own ports: recorded, or configured and known for all nodes.
pub fn different_ports(master: &Master, state: &State) -> bool {
    let are_known = |heartbeat: &str, replica: &str| !heartbeat.is_empty() && !replica.is_empty();
    let (mut data, mut meta) = (state.data_nodes.values(), state.meta_nodes.values());
    state.settings.raft_partition_already_use_different_port
        || (master.config.raft_partition_can_use_different_port
            && data.all(|node| are_known(&node.heartbeat_port, &node.replica_port))
            && meta.all(|node| are_known(&node.heartbeat_port, &node.replica_port)))
}

/// Reads what a node posts, but for reports of replicas that say the same as before.
///
/// # Errors
/// It does not begin with a task.
pub fn read(master: &Master, body: &[u8]) -> Result<(Incoming, Repeats), json::Error> {
    if mutant!("a report stays in memory") {
        std::mem::forget(body.to_vec());
    }
    match without_repeats(master, body) {
        Some(read) => Ok(read),
        // What is wrong with it is said of the whole body.
        None => Ok((Incoming::decode(body)?, Repeats::default())),
    }
}

fn without_repeats(master: &Master, body: &[u8]) -> Option<(Incoming, Repeats)> {
    let heartbeat = PostedHeartbeat::of(body)?;
    let (heartbeat, repeats) = Repeats::of(&master.moment().view(&master.reports()), heartbeat)?;
    let task = Incoming::decode(&heartbeat.rest()).ok()?;
    (task.operator_addr == heartbeat.node).then_some((task, repeats))
}

/// Takes in the response to an asynchronous task.
pub async fn task_answered(master: &Master, mut task: Incoming, repeats: Repeats) {
    let Some(awaited) = master.awaited.take(&task.request_id) else {
        return take_answer(master, task, repeats).await;
    };
    let (addr, asked) = (task.operator_addr.clone(), master.env.now().0);
    let kind = if task.opcode == Opcode::DATA_NODE_HEARTBEAT {
        PartitionKind::Data
    } else {
        PartitionKind::Meta
    };
    let Ok(response) = task.response else { return };
    if let Some(response) = of_visitor(master, &addr, response) {
        task.response = Ok(response);
        take_answer(master, task, repeats).await;
        if master.reports().heard(kind, &addr, asked).0 < Some(asked) {
            return;
        }
    }
    // The request may have ended.
    let _ = awaited.send(());
}

async fn take_answer(master: &Master, task: Incoming, repeats: Repeats) {
    let addr = task.operator_addr.as_str();
    if let Some(sender) = master.senders.known(addr) {
        sender.answered(&task.id);
    }
    let response = match task.response {
        Ok(response) => response,
        Err(why) => {
            return tracing::warn!(node = addr, task = task.id, %why, "answer to an admin task ignored: it cannot be read")
        }
    };
    let moment = master.moment();
    let changes = match response {
        Response::DataNodeHeartbeat(heartbeat) => {
            let (kind, mut live) = (PartitionKind::Data, master.live());
            for report in heartbeat.partition_reports.iter() {
                reported(&mut live, &moment.state, kind, report.partition_id, addr);
            }
            // The start time is the only reading of a node's own clock.
            let ahead = heartbeat.start_time.saturating_sub(master.env.wall().secs());
            let told = live
                .reports
                .data_node(addr)
                .is_some_and(|node| node.start_time == heartbeat.start_time);
            if ahead > limits::CLOCK_JUMP_MIN.as_secs() as i64 && !told {
                tracing::warn!(target: ALWAYS, "the wall clock of data node {addr} is {ahead} s or more ahead of this master's: set the clocks");
            }
            reports::apply_data_heartbeat(&moment, &mut live.reports, addr, *heartbeat, repeats)
        }
        Response::MetaNodeHeartbeat(heartbeat) => {
            let (kind, mut live) = (PartitionKind::Meta, master.live());
            for report in heartbeat.meta_partition_reports.iter() {
                reported(&mut live, &moment.state, kind, report.partition_id, addr);
            }
            reports::apply_meta_heartbeat(&moment, &mut live.reports, addr, *heartbeat)
        }
        Response::UpdateMetaPartition(answer) if answer.status == status::FAILED => {
            return tracing::warn!(
                node = addr,
                partition = answer.partition_id.0,
                result = answer.result,
                "meta node failed to update a meta partition"
            );
        }
        Response::LoadDataPartition(answer) => return data_partition_loaded(master, addr, &answer),
        other => return hooks::answered(master, addr, other).await,
    };
    if mutant!("each reported replica has its volume checked") {
        let reports = &mut master.live().reports;
        for partition in moment.state.data_partitions_on(addr) {
            data_partition::check_volume(
                &moment,
                reports,
                &moment.state.volumes[&partition.vol_id],
            );
        }
    }
    note_changed(master, &moment, &changes);
    master.moves.wake();
    record_reported(master, addr, &changes).await;
    for change in changes {
        if let Err(why) = carry_out(master, change.clone()).await {
            tracing::warn!(node = addr, ?change, %why, "change that a node reported not recorded: will retry");
        }
    }
}

/// Notes the volumes of which the next checks will find something else.
fn note_changed(master: &Master, moment: &Moment, changes: &[Change]) {
    let volumes: BTreeSet<VolumeId> = changes
        .iter()
        .filter_map(|change| match change {
            Change::DataPartition(id) => moment.state.data_partitions.get(id).map(|p| p.vol_id),
            Change::MetaPartition(id) => moment.state.meta_partitions.get(id).map(|p| p.vol_id),
            _ => None,
        })
        .collect();
    if !volumes.is_empty() {
        // Not as of the moment: a view may have been built since, without these reports.
        let (now, mut live) = (master.env.now().0, master.live());
        volumes.into_iter().for_each(|volume| live.changed.note(volume, now));
    }
}

async fn carry_out(master: &Master, change: Change) -> Result<(), Fault> {
    match change {
        // The node may know better than the records of a backup.
        Change::MetaEnd { .. } | Change::Split { .. } if master.is_restored() => Ok(()),
        Change::MetaEnd { volume, partition, end, leader } => {
            if let Some(leader) = leader {
                tell_end(master, &leader, volume, partition, end);
            }
            Ok(())
        }
        Change::Split { volume, partition, end } => {
            split(master, volume, Split { partition, end, needs_leader: false }).await
        }
        Change::DataNodeZone { addr, zone } => move_data_node(master, &addr, &zone).await,
        Change::MetaNodeZone { addr, zone } => move_meta_node(master, &addr, &zone).await,
        Change::ZoneRefused { addr, zone } => {
            tracing::warn!(node = addr, zone, "heartbeat ignored: zone of another media type");
            Ok(())
        }
        // They are recorded already.
        Change::Record(_) => Ok(()),
        // Views are built from the reports when they are due.
        Change::DataPartition(_) | Change::MetaPartition(_) => Ok(()),
    }
}

/// Tells the leader of a meta partition where its range ends (0x43).
pub(crate) fn tell_end(
    master: &Master,
    leader: &str,
    volume: VolumeId,
    partition: PartitionId,
    end: u64,
) {
    let vol_name = volume_name(master, volume);
    let request = UpdateMetaPartitionRequest { partition_id: partition, vol_name, start: 0, end };
    master.enqueue(
        leader,
        Opcode::UPDATE_META_PARTITION,
        Subject::MetaPartition(partition),
        request,
    );
}

fn names(state: &State, test: impl Fn(&Volume) -> bool) -> List<String> {
    state.volumes.values().filter(|v| test(v)).map(|v| v.name.clone()).collect()
}

fn uid_limit(limit: &UidLimit) -> UidSpaceInfo {
    UidSpaceInfo {
        vol_name: limit.vol_name.clone(),
        uid: limit.uid,
        c_time: limit.create_time,
        enabled: limit.enabled,
        limited: limit.limited,
        used_size: limit.used_size,
        limit_size: limit.limit_size,
        rsv: limit.reserved.clone(),
    }
}

fn quota_limit(quota: &Quota, enable: bool) -> QuotaHeartBeatInfo {
    let limited =
        QuotaLimitedInfo { limited_files: quota.limited.files, limited_bytes: quota.limited.bytes };
    QuotaHeartBeatInfo {
        vol_name: quota.vol_name.clone(),
        quota_id: quota.quota_id,
        limited_info: limited,
        enable,
    }
}
