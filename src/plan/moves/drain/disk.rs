//! Draining one disk of a data node.

use super::{DrainError, are_late, check_target, is_in_progress, is_needed, with, without};
use crate::cluster::records::generation;
use crate::ids::PartitionId;
use crate::limits;
use crate::model::{
    Actor, DataNode, DataPartition, DecommissionDisk, DecommissionStatus, DecommissionType,
    IgnoredPartition, Key, Record,
};
use crate::moves::disks::{Tally, is_on, on_disk, skipped_on, status_with};
use crate::moves::fields;
use crate::moves::mark::DecommissionRequest;
use crate::state::{State, Txn};
use crate::wire::reply::ApiError;
use std::sync::Arc;

/// A request to drain a disk.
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

/// What the leader does next for the record of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Delete the record: its node is gone, or the drain ended long ago.
    Forget,
    SetStatus(DecommissionStatus),
    /// Queue the partitions that were skipped because another replica of theirs moved first.
    RetrySkipped,
}

pub fn next(state: &State, tally: &Tally, disk: &DecommissionDisk, wall_secs: i64) -> Option<Step> {
    if state.data_node_by_addr(&disk.src_addr).is_none() {
        return Some(Step::Forget);
    }
    let age_secs = wall_secs - disk.decommission_complete_time;
    match status(state, tally, disk) {
        status if status != disk.decommission_status => Some(Step::SetStatus(status)),
        DecommissionStatus::RUNNING if !disk.ignore_decommission_dps.is_empty() => {
            Some(Step::RetrySkipped)
        }
        DecommissionStatus::SUCCESS if age_secs > limits::emptied_disk_kept_secs() => {
            Some(Step::Forget)
        }
        _ => None,
    }
}

/// The status that the record should have.
pub fn status(state: &State, tally: &Tally, disk: &DecommissionDisk) -> DecommissionStatus {
    // A recorded failure counts only until something else has moved that replica.
    let recorded = disk.residual_decommission_dps.iter();
    let failed = recorded.filter(|it| is_on(state, disk, it.partition_id)).count();
    match status_with(tally, disk, failed) {
        DecommissionStatus::SUCCESS if disk.decommission_status != DecommissionStatus::SUCCESS => {
            ending(state, disk)
        }
        status => status,
    }
}

/// The status once all moves have ended. A drain that was to empty the disk is queued again for replicas that have
/// arrived late, and has failed if others are left.
fn ending(state: &State, disk: &DecommissionDisk) -> DecommissionStatus {
    let (addr, began) = (&disk.src_addr, disk.decommission_term);
    let node = state.data_node_by_addr(addr);
    let is_disabled = node.is_some_and(|it| it.decommissioned_disks.contains(&disk.disk_path));
    if !has_rest(state, disk) {
        DecommissionStatus::SUCCESS
    } else if is_disabled
        && disk.decommission_status != DecommissionStatus::FAIL
        && are_late(state, (addr, began), on_disk(state, addr, &disk.disk_path))
    {
        DecommissionStatus::MARKED
    } else {
        DecommissionStatus::FAIL
    }
}

fn has_rest(state: &State, disk: &DecommissionDisk) -> bool {
    let is_whole = disk.decommission_limit == 0 && disk.dst_addr.is_empty() && disk.disk_disable;
    is_whole && on_disk(state, &disk.src_addr, &disk.disk_path).any(|dp| is_needed(state, dp))
}

/// Queues the drain of a disk, or resumes a paused one.
///
/// # Errors
/// A node is unknown, the media types differ, or the drain is already in progress.
pub fn queue(txn: &mut Txn, request: &DiskDecommission, wall_secs: i64) -> Result<(), DrainError> {
    let DiskDecommission { addr, disk, .. } = request;
    let node = txn.data_node_by_addr(addr).ok_or(DrainError::NoSuchNode)?;
    check_target(txn.base(), &node, &request.to, |source, target| DrainError::DiskMediaDiffer {
        source,
        target,
    })?;
    let old = read(txn, addr, disk);
    let status = old.as_ref().map(|old| old.decommission_status);
    if status.is_some_and(is_in_progress) {
        return Err(DrainError::DiskInProgress { addr: addr.clone(), disk: disk.clone() });
    }
    let resumes = status == Some(DecommissionStatus::PAUSE);
    let mut record = old.map_or_else(|| DecommissionDisk::new(addr, disk), Arc::unwrap_or_clone);
    record.decommission_type = request.kind;
    record.disk_disable = request.disable;
    record.decommission_weight = request.weight;
    record.verifies_bytes = request.verifies_bytes || (record.verifies_bytes && resumes);
    let failed = std::mem::replace(&mut record.residual_decommission_dps, Vec::new().into());
    if resumes {
        // They are retried. Their partitions no longer name this drain.
        let again = record.ignore_decommission_dps.iter().chain(failed.iter());
        record.ignore_decommission_dps = Vec::from_iter(again.cloned()).into();
    } else {
        record.ignore_decommission_dps = Vec::new().into();
        record.decommission_dp_total = -1;
        record.decommission_limit = request.count.max(0);
        record.decommission_raft_force = request.raft_force;
        record.dst_addr.clone_from(&request.to);
        record.decommission_times = 0;
    }
    record.decommission_term = generation(wall_secs);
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

/// The request that moves one partition off the disk.
pub fn request_for(disk: &DecommissionDisk, id: PartitionId) -> DecommissionRequest {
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
        actor: Actor::DiskDrain,
        ..DecommissionRequest::default()
    }
}

/// Counts a partition whose move cannot be queued as a failure of the disk's drain.
pub fn fail_partition(txn: &mut Txn, disk: &DecommissionDisk, id: PartitionId, why: &ApiError) {
    let Some(dp) = txn.data_partition(id) else { return };
    let mut dp = DataPartition::clone(&dp);
    fields::refused(&mut dp, disk, why);
    txn.put(dp);
}

/// Moves a drain's failure into the drain's record, if another move has overwritten it on the partition.
pub fn keep_failure(txn: &mut Txn, before: &DataPartition, after: &DataPartition) {
    let has_failed = |dp: &DataPartition| dp.decommission_status == DecommissionStatus::FAIL;
    if !has_failed(before) || has_failed(after) {
        return;
    }
    let drain = read(txn, &before.decommission_src_addr, &before.decommission_src_disk_path);
    let Some(drain) = drain.filter(|it| it.decommission_term == before.decommission_term) else {
        return;
    };
    let mut failed = drain.residual_decommission_dps.to_vec();
    failed.push(IgnoredPartition {
        partition_id: before.partition_id,
        err_msg: before.decommission_error_message.to_string(),
        ..Default::default()
    });
    txn.put(DecommissionDisk {
        residual_decommission_dps: failed.into(),
        ..DecommissionDisk::clone(&drain)
    });
}

/// Records that the moves of `count` partitions are queued, except for the `skipped` ones.
pub fn start(
    txn: &mut Txn,
    disk: &DecommissionDisk,
    count: usize,
    skipped: &[IgnoredPartition],
    wall_secs: i64,
) {
    if !is_unchanged(txn, disk) {
        return;
    }
    let is_done = count == 0;
    let status = if is_done { ending(txn.base(), disk) } else { DecommissionStatus::RUNNING };
    if status == DecommissionStatus::MARKED {
        return requeue(txn, disk);
    }
    let was_counted = disk.decommission_dp_total >= 0;
    txn.put(DecommissionDisk {
        decommission_status: status,
        decommission_dp_total: if was_counted { disk.decommission_dp_total } else { count as i64 },
        decommission_complete_time: if is_done { wall_secs } else { 0 },
        ignore_decommission_dps: skipped.to_vec().into(),
        ..disk.clone()
    });
    if is_done {
        note_at_node(txn, disk, status);
    }
}

/// Carries out [`Step::SetStatus`].
pub fn set_status(
    txn: &mut Txn,
    disk: &DecommissionDisk,
    status: DecommissionStatus,
    wall_secs: i64,
) {
    if !is_unchanged(txn, disk) {
        return;
    }
    if status == DecommissionStatus::MARKED {
        return requeue(txn, disk);
    }
    let completed = if status == DecommissionStatus::RUNNING { 0 } else { wall_secs };
    txn.put(DecommissionDisk {
        decommission_status: status,
        decommission_complete_time: completed,
        ..disk.clone()
    });
    note_at_node(txn, disk, status);
}

/// The drain starts again with the replicas that are on the disk now.
fn requeue(txn: &mut Txn, disk: &DecommissionDisk) {
    txn.put(DecommissionDisk {
        decommission_status: DecommissionStatus::MARKED,
        decommission_dp_total: -1,
        ..disk.clone()
    });
}

/// Carries out [`Step::Forget`].
pub fn forget(txn: &mut Txn, disk: &DecommissionDisk) {
    if is_unchanged(txn, disk) {
        txn.remove(disk);
    }
}

/// The skipped partitions that still have a replica on the disk.
pub fn skipped(state: &State, disk: &DecommissionDisk) -> Vec<PartitionId> {
    skipped_on(state, disk)
}

/// Records which partitions are still skipped after [`Step::RetrySkipped`].
pub fn set_skipped(txn: &mut Txn, disk: &DecommissionDisk, skipped: &[IgnoredPartition]) {
    if is_unchanged(txn, disk) {
        let ignore_decommission_dps = skipped.to_vec().into();
        txn.put(DecommissionDisk { ignore_decommission_dps, ..disk.clone() });
    }
}

/// The partitions that this drain has queued, and that have not left yet. Paused ones get the generation of a
/// resumed drain only when it starts.
pub fn leaving(state: &State, disk: &DecommissionDisk) -> Vec<PartitionId> {
    let of_drain = |dp: &&Arc<DataPartition>| {
        dp.decommission_src_disk_path == disk.disk_path
            && (dp.decommission_term == disk.decommission_term
                || dp.decommission_status == DecommissionStatus::PAUSE)
    };
    let leaving = state.data_partitions_leaving(&disk.src_addr);
    leaving.filter(of_drain).map(|dp| dp.partition_id).collect()
}

/// Counts a move that was leaving the disk already as part of its drain.
pub fn adopt(txn: &mut Txn, disk: &DecommissionDisk, id: PartitionId) {
    if let Some(dp) =
        txn.data_partition(id).filter(|it| it.decommission_term != disk.decommission_term)
    {
        txn.put(DataPartition {
            decommission_term: disk.decommission_term,
            ..DataPartition::clone(&dp)
        });
    }
}

/// # Errors
/// The drain has ended.
pub fn may_pause(disk: &DecommissionDisk) -> Result<(), DrainError> {
    match disk.decommission_status {
        status if is_in_progress(status) || status == DecommissionStatus::PAUSE => Ok(()),
        status => Err(DrainError::NotInProgress { addr: disk.src_addr.clone(), status }),
    }
}

/// Pauses or cancels a drain. A cancelled disk takes new partitions again, unless it is broken.
pub fn stop(txn: &mut Txn, addr: &str, disk: &str, status: DecommissionStatus, wall_secs: i64) {
    let Some(record) = read(txn, addr, disk) else { return };
    txn.put(DecommissionDisk {
        decommission_status: status,
        decommission_complete_time: wall_secs,
        ..DecommissionDisk::clone(&record)
    });
    if status != DecommissionStatus::CANCEL {
        return;
    }
    let node = txn.data_node_by_addr(addr);
    if let Some(node) = node.filter(|node| !node.bad_disks.iter().any(|bad| bad == disk)) {
        txn.put(DataNode {
            decommissioned_disks: without(&node.decommissioned_disks, disk),
            ..DataNode::clone(&node)
        });
    }
}

pub(super) fn read(txn: &mut Txn, addr: &str, disk: &str) -> Option<Arc<DecommissionDisk>> {
    txn.read(&Key::DecommissionDisk(addr.to_owned(), disk.to_owned()).to_string())
}

/// A step that was planned for an earlier version of the record is dropped.
pub fn is_unchanged(txn: &mut Txn, disk: &DecommissionDisk) -> bool {
    txn.read::<DecommissionDisk>(&disk.key()).is_some_and(|now| *now == *disk)
}

/// Notes a drained disk at its node. One that was drained only in part may be used again.
fn note_at_node(txn: &mut Txn, disk: &DecommissionDisk, status: DecommissionStatus) {
    let (addr, path) = (&disk.src_addr, &disk.disk_path);
    let Some(node) = txn.data_node_by_addr(addr) else { return };
    let mut changed = DataNode::clone(&node);
    if on_disk(txn.base(), addr, path).next().is_some() {
        let partly = node.decommission_limit != 0
            && !node.bad_disks.contains(path)
            && !node.decommission_success_disks.contains(path);
        if partly && status != DecommissionStatus::RUNNING {
            changed.decommissioned_disks = without(&node.decommissioned_disks, path);
        }
    } else if status == DecommissionStatus::SUCCESS {
        changed.decommission_success_disks = with(&node.decommission_success_disks, path);
    }
    if changed != *node {
        txn.put(changed);
    }
}
