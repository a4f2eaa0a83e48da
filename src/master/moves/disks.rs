//! Decommissions disks of data nodes.
//!
//! The partitions of a disk are marked one by one, and its progress follows from their records.

use super::decommission::Marked;
use crate::go::List;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::moves::decommission::{
    cancel_moves, decommission_data_replica, mark_in, pause_move, reset_decommission, resume_repair,
};
use crate::master::moves::meta_nodes::look_at_meta_nodes;
use crate::master::moves::nodes::look_at_nodes;
use crate::master::version::require_verification;
use crate::master::Master;
use crate::model::{
    DataNode, DataPartition, DecommissionDisk, DecommissionStatus, DecommissionType,
    IgnoredPartition, Key, MediaType, PartitionKind, NEVER,
};
use crate::plan::maintenance::maintained;
use crate::plan::moves::disks::{self, DiskKey, Tally};
use crate::plan::moves::mark::DecommissionRequest;
use crate::state::{State, Txn};
use crate::wire::reply::{fault, Fault};

#[derive(Clone, Debug, Default)]
pub struct DiskDecommission {
    pub addr: String,
    pub disk: String,
    /// The node that takes the replicas; empty: any.
    pub to: String,
    pub raft_force: bool,
    /// `verify=full`.
    pub verifies_bytes: bool,
    /// Partitions to move; 0 or less is all.
    pub count: i64,
    /// No partition is created on it any more.
    pub disable: bool,
    pub kind: DecommissionType,
    pub weight: i64,
}

fn key_of(addr: &str, disk: &str) -> String {
    Key::DecommissionDisk(addr.to_owned(), disk.to_owned()).to_string()
}

/// The list with a disk added.
fn with(list: &List<String>, disk: &str) -> List<String> {
    let mut disks: Vec<String> = list.iter().cloned().collect();
    if !disks.iter().any(|known| known == disk) {
        disks.push(disk.to_owned());
    }
    disks.into()
}

fn without(list: &List<String>, disk: &str) -> List<String> {
    list.iter().filter(|known| *known != disk).cloned().collect()
}

/// Starts to decommission a disk.
///
/// # Errors
/// It is under way already, the target has another media type, nothing could be committed.
pub async fn decommission_disk(
    master: &Master,
    actor: &str,
    request: &DiskDecommission,
) -> Result<(), Fault> {
    let term = master.env.wall().secs().max(0).unsigned_abs();
    master.commit(actor, |state, txn| mark_disk(state, txn, request, term)).await?;
    master.moves.tell();
    Ok(())
}

/// Marks a disk within a transaction.
pub(crate) fn mark_disk(
    state: &State,
    txn: &mut Txn,
    request: &DiskDecommission,
    term: u64,
) -> Result<(), Fault> {
    let DiskDecommission { addr, disk, .. } = request;
    let node = txn.data_node_by_addr(addr).ok_or(fault::DATA_NODE_NOT_EXISTS)?;
    if request.verifies_bytes {
        require_verification(state)?;
    }
    if !request.to.is_empty() {
        let unknown = || {
            Fault::internal(format!("{to} not found :: data node[{to}] not found", to = request.to))
        };
        let to = state.data_node_by_addr(&request.to).ok_or_else(unknown)?;
        let media = |node: &DataNode| -> MediaType {
            node.effective_media_type(state.settings.legacy_data_media_type)
        };
        if media(to) != media(&node) {
            let (to, from) = (media(to).text(), media(&node).text());
            return Err(Fault::internal(format!(
                "dstNode mediaType({to}) not match srcNode mediaType({from})"
            )));
        }
    }
    let old = txn.read::<DecommissionDisk>(&key_of(addr, disk));
    let status = old.as_ref().map(|old| old.decommission_status);
    if matches!(status, Some(DecommissionStatus::MARKED | DecommissionStatus::RUNNING)) {
        return Err(Fault::internal(format!(
            "migrate src({addr}) diskPath({disk})s still on working, please wait,check or cancel if abnormal"
        )));
    }
    let mut record =
        old.map_or_else(|| DecommissionDisk::new(addr, disk), |old| DecommissionDisk::clone(&old));
    record.decommission_type = request.kind;
    record.disk_disable = request.disable;
    record.decommission_weight = request.weight;
    // A paused decommission that is resumed keeps it.
    record.verifies_bytes = request.verifies_bytes
        || (record.verifies_bytes && status == Some(DecommissionStatus::PAUSE));
    record.ignore_decommission_dps = Vec::new().into();
    record.residual_decommission_dps = Vec::new().into();
    if status != Some(DecommissionStatus::PAUSE) {
        record.decommission_dp_total = -1;
        record.decommission_limit = request.count.max(0);
        record.decommission_raft_force = request.raft_force;
        record.dst_addr.clone_from(&request.to);
        record.decommission_times = 0;
    }
    record.decommission_term = term;
    record.decommission_complete_time = 0;
    record.decommission_status = DecommissionStatus::MARKED;
    txn.put(record);
    if request.disable {
        txn.put(DataNode {
            decommissioned_disks: with(&node.decommissioned_disks, disk),
            ..DataNode::clone(&node)
        });
    }
    Ok(())
}

/// One round over the nodes and disks that are being decommissioned.
pub(crate) async fn look_at_disks(master: &Master, term: Term) {
    look_at_nodes(master, term).await;
    look_at_meta_nodes(master, term).await;
    mark_bad_disks(master, term).await;
    let state = master.state();
    if state.decommission_disks.is_empty() {
        return;
    }
    let tally = Tally::of(&state);
    for disk in state.decommission_disks.values() {
        if master.ready_term() != Some(term) {
            return;
        }
        if state.data_node_by_addr(&disk.src_addr).is_none() {
            forget_disk(master, disk).await;
            continue;
        }
        let standing = disks::standing(&tally, disk);
        if standing != disk.decommission_status {
            disk_stands(master, disk, standing).await;
        } else if disk.decommission_status == DecommissionStatus::RUNNING
            && !disk.ignore_decommission_dps.is_empty()
        {
            mark_ignored(master, disk, term).await;
        } else if disk.decommission_status == DecommissionStatus::SUCCESS
            && master.env.wall().secs() - disk.decommission_complete_time
                > limits::emptied_disk_kept_secs()
        {
            forget_disk(master, disk).await;
        }
    }
    let state = master.state();
    for (addr, disk) in disks::to_start(&state, state.settings.disk_limit()) {
        start_disk(master, &(addr, disk), term).await;
    }
}

async fn forget_disk(master: &Master, disk: &DecommissionDisk) {
    let key = crate::model::Record::key(disk);
    let done = master
        .commit("forget disk", |_, txn| {
            if txn.read::<DecommissionDisk>(&key).is_some_and(|now| *now == *disk) {
                txn.delete::<DecommissionDisk>(&key);
            }
            Ok(())
        })
        .await;
    done.unwrap_or_else(|why| tracing::info!(disk = disk.name(), %why, "record of an ended disk decommission not deleted: will retry"));
}

/// Records how the decommission of a disk ended, or that it goes on.
async fn disk_stands(master: &Master, disk: &DecommissionDisk, standing: DecommissionStatus) {
    let key = crate::model::Record::key(disk);
    let wall = master.env.wall().secs();
    let done = master
        .commit("disk stands", |state, txn| {
            let Some(now) = txn.read::<DecommissionDisk>(&key).filter(|now| **now == *disk) else {
                return Ok(());
            };
            let complete = if standing == DecommissionStatus::RUNNING { 0 } else { wall };
            txn.put(DecommissionDisk {
                decommission_status: standing,
                decommission_complete_time: complete,
                ..DecommissionDisk::clone(&now)
            });
            note_emptied(state, txn, disk, standing);
            Ok(())
        })
        .await;
    match done {
        Ok(()) => tracing::info!(
            disk = disk.name(),
            status = standing.text(),
            "decommission of a disk has another status"
        ),
        Err(why) => {
            tracing::info!(disk = disk.name(), %why, "status of a disk decommission not recorded: will retry")
        }
    }
}

/// Notes an emptied disk at its node. One that was emptied only in part may be used again.
fn note_emptied(
    state: &State,
    txn: &mut Txn,
    disk: &DecommissionDisk,
    standing: DecommissionStatus,
) {
    let (addr, path) = (&disk.src_addr, &disk.disk_path);
    let Some(node) = txn.data_node_by_addr(addr) else { return };
    let mut changed = DataNode::clone(&node);
    if disks::on_disk(state, addr, path).next().is_some() {
        let partly = node.decommission_limit != 0
            && !node.bad_disks.contains(path)
            && !node.decommission_success_disks.contains(path);
        if partly && standing != DecommissionStatus::RUNNING {
            changed.decommissioned_disks = without(&node.decommissioned_disks, path);
        }
    } else if standing == DecommissionStatus::SUCCESS {
        changed.decommission_success_disks = with(&node.decommission_success_disks, path);
    }
    if changed != *node {
        txn.put(changed);
    }
}

/// Marks the partitions of a disk, and then the disk as running.
async fn start_disk(master: &Master, key: &DiskKey, term: Term) {
    let state = master.state();
    let Some(disk) = state.decommission_disks.get(key).cloned() else { return };
    let ids = disks::leavers(&state, &disk);
    let mut ignored = Vec::new();
    for batch in ids.chunks(limits::records_per_commit_max() / 2) {
        match mark_of_disk(master, &disk, batch, term).await {
            Ok(mut left) => ignored.append(&mut left),
            Err(why) => {
                return tracing::info!(disk = disk.name(), %why, "decommission of a disk not begun: will retry")
            }
        }
    }
    let record = crate::model::Record::key(&*disk);
    let total =
        if disk.decommission_dp_total >= 0 { disk.decommission_dp_total } else { ids.len() as i64 };
    let wall = master.env.wall().secs();
    let done = master
        .commit("disk runs", |state, txn| {
            let Some(now) = txn.read::<DecommissionDisk>(&record).filter(|now| **now == *disk)
            else {
                return Ok(());
            };
            let standing = if ids.is_empty() {
                DecommissionStatus::SUCCESS
            } else {
                DecommissionStatus::RUNNING
            };
            txn.put(DecommissionDisk {
                decommission_status: standing,
                decommission_dp_total: total,
                decommission_complete_time: if ids.is_empty() { wall } else { 0 },
                ignore_decommission_dps: ignored.clone().into(),
                ..DecommissionDisk::clone(&now)
            });
            if ids.is_empty() {
                note_emptied(state, txn, &disk, standing);
            }
            Ok(())
        })
        .await;
    done.unwrap_or_else(
        |why| tracing::info!(disk = disk.name(), %why, "start of a disk decommission not recorded: will retry"),
    );
    master.moves.tell();
}

fn request_of(disk: &DecommissionDisk, id: PartitionId) -> DecommissionRequest {
    let (name, kind) = (disk.name(), disk.decommission_type.0);
    DecommissionRequest {
        from: disk.src_addr.clone(),
        to: disk.dst_addr.clone(),
        raft_force: disk.decommission_raft_force,
        verifies_bytes: disk.verifies_bytes,
        weight: disk.decommission_weight,
        kind: disk.decommission_type,
        term: disk.decommission_term,
        condition: format!("disk({name})_{kind}_dp({id})"),
        actor: "disk decommission".into(),
        ..DecommissionRequest::default()
    }
}

/// Marks partitions of a disk in one transaction. Returns those that are left out, because
/// another replica of theirs moves first.
async fn mark_of_disk(
    master: &Master,
    disk: &DecommissionDisk,
    ids: &[PartitionId],
    term: Term,
) -> Result<Vec<IgnoredPartition>, Fault> {
    let (marked, repairs) = master
        .commit("disk decommission", |state, txn| {
            let (mut ignored, mut repairs) = (Vec::new(), Vec::new());
            for id in ids {
                let ignore = |why: &Fault| IgnoredPartition {
                    partition_id: *id,
                    err_msg: why.to_string(),
                    ..Default::default()
                };
                match mark_in(master, state, txn, *id, &request_of(disk, *id), term) {
                    Marked::Queued(None) | Marked::Performing { same_source: true, .. } => {}
                    Marked::Resumed { repairs_on } => {
                        repairs.extend(repairs_on.map(|on| (*id, on)))
                    }
                    Marked::Queued(Some(why)) | Marked::Performing { why, .. } => {
                        ignored.push(ignore(&why))
                    }
                    Marked::Refused(why) => fail_of_disk(txn, disk, *id, &why),
                }
            }
            Ok((ignored, repairs))
        })
        .await?;
    for (id, on) in repairs {
        if let Err(why) = resume_repair(master, id, Some(on)).await {
            tracing::warn!(partition = id.0, %why, "data node did not resume the repair of its new replica");
        }
    }
    Ok(marked)
}

/// A partition of the disk cannot be marked: it counts as failed.
fn fail_of_disk(txn: &mut Txn, disk: &DecommissionDisk, id: PartitionId, why: &Fault) {
    let Some(dp) = txn.data_partition(id) else { return };
    let mut dp = DataPartition::clone(&dp);
    dp.reset_decommission();
    dp.decommission_src_addr = disk.src_addr.as_str().into();
    dp.decommission_src_disk_path = disk.disk_path.as_str().into();
    dp.decommission_term = disk.decommission_term;
    dp.decommission_type = disk.decommission_type;
    dp.decommission_weight = disk.decommission_weight;
    dp.decommission_status = DecommissionStatus::FAIL;
    dp.decommission_need_rollback_times = crate::plan::moves::ROLLBACKS_MAX;
    dp.decommission_error_message = why.to_string().into();
    dp.recover_update_time = NEVER;
    *dp.decommission_disk_retry_map.entry(disk.name()).or_default() += 1;
    txn.put(dp);
}

/// Marks the partitions again that were left out because another replica of theirs moved first.
async fn mark_ignored(master: &Master, disk: &DecommissionDisk, term: Term) {
    let state = master.state();
    let there = |id: &PartitionId| {
        state
            .data_partitions
            .get(id)
            .is_some_and(|dp| dp.disk_on(&disk.src_addr) == Some(&disk.disk_path))
    };
    let ids: Vec<PartitionId> =
        disk.ignore_decommission_dps.iter().map(|ignored| ignored.partition_id).collect();
    let left: Vec<PartitionId> = ids.iter().copied().filter(there).collect();
    let (now, later) = left.split_at(left.len().min(limits::records_per_commit_max() / 2));
    let Ok(mut ignored) = mark_of_disk(master, disk, now, term).await else { return };
    ignored.extend(
        disk.ignore_decommission_dps
            .iter()
            .filter(|ignored| later.contains(&ignored.partition_id))
            .cloned(),
    );
    if ignored.len() == ids.len() {
        return;
    }
    let key = crate::model::Record::key(disk);
    let done = master
        .commit("disk decommission", |_, txn| {
            if let Some(now) = txn.read::<DecommissionDisk>(&key).filter(|now| **now == *disk) {
                txn.put(DecommissionDisk {
                    ignore_decommission_dps: ignored.clone().into(),
                    ..DecommissionDisk::clone(&now)
                });
            }
            Ok(())
        })
        .await;
    done.unwrap_or_else(|why| tracing::info!(disk = disk.name(), %why, "partitions left out of a disk decommission not recorded: will retry"));
}

fn leaving(master: &Master, disk: &DecommissionDisk) -> Vec<PartitionId> {
    let state = master.state();
    let of_disk = |dp: &&std::sync::Arc<DataPartition>| {
        dp.decommission_src_disk_path == disk.disk_path
            && dp.decommission_term == disk.decommission_term
    };
    state
        .data_partitions_leaving(&disk.src_addr)
        .filter(of_disk)
        .map(|dp| dp.partition_id)
        .collect()
}

async fn set_disk_status(
    master: &Master,
    actor: &str,
    addr: &str,
    disk: &str,
    status: DecommissionStatus,
) -> Result<(), Fault> {
    let wall = master.env.wall().secs();
    master
        .commit(actor, |_, txn| {
            let Some(now) = txn.read::<DecommissionDisk>(&key_of(addr, disk)) else {
                return Ok(());
            };
            txn.put(DecommissionDisk {
                decommission_status: status,
                decommission_complete_time: wall,
                ..DecommissionDisk::clone(&now)
            });
            if status == DecommissionStatus::CANCEL {
                if let Some(node) = txn
                    .data_node_by_addr(addr)
                    .filter(|node| !node.bad_disks.iter().any(|bad| bad == disk))
                {
                    txn.put(DataNode {
                        decommissioned_disks: without(&node.decommissioned_disks, disk),
                        ..DataNode::clone(&node)
                    });
                }
            }
            Ok(())
        })
        .await
}

/// Pauses the decommission of a disk. Returns the partitions that could not be paused.
///
/// # Errors
/// It is not under way, or nothing could be committed.
pub async fn pause_disk(
    master: &Master,
    actor: &str,
    addr: &str,
    disk: &str,
) -> Result<Vec<PartitionId>, Fault> {
    let state = master.state();
    let Some(record) = state.decommission_disks.get(&(addr.to_owned(), disk.to_owned())) else {
        return Ok(Vec::new());
    };
    let status = record.decommission_status;
    if ![DecommissionStatus::RUNNING, DecommissionStatus::MARKED, DecommissionStatus::PAUSE]
        .contains(&status)
    {
        let status = status.0;
        return Err(Fault::internal(format!(
            "action[decommissionDiskPause] dataNode[{addr}] disk[{addr}] status[{status}] donot support cancel"
        )));
    }
    set_disk_status(master, actor, addr, disk, DecommissionStatus::PAUSE).await?;
    let mut failed = Vec::new();
    for id in leaving(master, record) {
        if let Err(why) = pause_move(master, actor, id).await {
            tracing::info!(partition = id.0, %why, "decommission of a partition not paused");
            failed.push(id);
        }
    }
    Ok(failed)
}

/// Cancels the decommission of a disk.
///
/// # Errors
/// Nothing could be committed.
pub async fn cancel_disk(
    master: &Master,
    actor: &str,
    addr: &str,
    disk: &str,
) -> Result<(), Fault> {
    let state = master.state();
    let Some(record) = state.decommission_disks.get(&(addr.to_owned(), disk.to_owned())) else {
        return Ok(());
    };
    set_disk_status(master, actor, addr, disk, DecommissionStatus::CANCEL).await?;
    cancel_moves(master, actor, &leaving(master, record)).await?;
    // Decommissions that had failed before are reset too.
    for id in leaving(master, record)
        .into_iter()
        .filter(|id| !super::replicas::is_moving(&master.state(), *id))
    {
        reset_decommission(master, actor, id).await?;
    }
    Ok(())
}

/// Decommissions disks that nodes report as broken. If the ratio of partitions with errors is
/// below the threshold, only their replicas are moved.
async fn mark_bad_disks(master: &Master, term: Term) {
    let state = master.state();
    if !state.settings.enable_auto_decommission_disk {
        return;
    }
    let threshold = state.settings.mark_disk_broken_threshold;
    let is_maintained = |addr: &str| {
        let (moment, live) = (master.moment(), master.live());
        maintained(&moment.view(&live.reports)).contains(&(PartitionKind::Data, addr))
    };
    for node in state.data_nodes.values() {
        let bad = master
            .live()
            .reports
            .data_node(&node.addr)
            .map(|report| report.bad_disk_stats.clone())
            .unwrap_or_default();
        if bad.is_empty() || is_maintained(&node.addr) {
            continue;
        }
        for stat in
            bad.iter().filter(|stat| !node.decommission_success_disks.contains(&stat.disk_path))
        {
            let record = state.decommission_disks.get(&(node.addr.clone(), stat.disk_path.clone()));
            let status = record.map(|record| record.decommission_status);
            if status == Some(DecommissionStatus::SUCCESS) {
                continue;
            }
            let there = disks::on_disk(&state, &node.addr, &stat.disk_path).count();
            let ratio = if there == 0 {
                0.0
            } else {
                stat.disk_err_partition_list.len() as f64 / there as f64
            };
            if threshold == 0.0 || ratio >= threshold || status == Some(DecommissionStatus::FAIL) {
                mark_whole_disk(master, &node.addr, &stat.disk_path, status).await;
            } else {
                let ids: Vec<PartitionId> =
                    stat.disk_err_partition_list.iter().map(|id| PartitionId(*id)).collect();
                mark_bad_replicas(master, &state, &node.addr, &stat.disk_path, &ids, term).await;
            }
        }
    }
}

async fn mark_whole_disk(
    master: &Master,
    addr: &str,
    disk: &str,
    status: Option<DecommissionStatus>,
) {
    if matches!(
        status,
        Some(
            DecommissionStatus::MARKED
                | DecommissionStatus::RUNNING
                | DecommissionStatus::PAUSE
                | DecommissionStatus::CANCEL
        )
    ) {
        return;
    }
    let request = DiskDecommission {
        addr: addr.to_owned(),
        disk: disk.to_owned(),
        disable: true,
        kind: DecommissionType::AUTO,
        weight: AUTO_DISK_WEIGHT,
        ..DiskDecommission::default()
    };
    if let Err(why) = decommission_disk(master, "bad disk", &request).await {
        tracing::info!(addr, disk, %why, "decommission of a bad disk not begun: will retry");
    }
}

async fn mark_bad_replicas(
    master: &Master,
    state: &State,
    addr: &str,
    disk: &str,
    ids: &[PartitionId],
    term: Term,
) {
    let there = |id: &&PartitionId| {
        let dp = state.data_partitions.get(*id);
        dp.is_some_and(|dp| {
            dp.disk_on(addr) == Some(disk) && dp.decommission_status == DecommissionStatus::INITIAL
        })
    };
    for id in ids.iter().filter(there) {
        let request = DecommissionRequest {
            from: addr.to_owned(),
            weight: BAD_REPLICA_WEIGHT,
            kind: DecommissionType::AUTO,
            term: master.env.wall().secs().max(0).unsigned_abs(),
            condition: format!("autoDecommission_dp({id})"),
            actor: "bad disk".into(),
            ..DecommissionRequest::default()
        };
        if master.ready_term() == Some(term) {
            if let Err(why) = decommission_data_replica(master, *id, &request).await {
                tracing::info!(partition = id.0, %why, "decommission of a replica on a bad disk not begun: will retry");
            }
        }
    }
}

/// Weights of automatic decommissions, as in v3.5.3.
const AUTO_DISK_WEIGHT: i64 = 4;
const BAD_REPLICA_WEIGHT: i64 = 6;
