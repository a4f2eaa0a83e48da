//! Draining a data node. Each of its disks is drained, and its progress follows from theirs.

use super::disk::{self, DiskDecommission};
use super::{DrainError, are_late, check_target, is_in_progress, is_needed};
use crate::cluster::records::generation;
use crate::go::List;
use crate::model::{DataNode, DecommissionDisk, DecommissionStatus, DecommissionType};
use crate::moves::disks::{Tally, holds_data, is_empty};
use crate::mutants::mutant;
use crate::state::{State, Txn};
use std::collections::BTreeMap;

/// A request to drain a data node.
#[derive(Clone, Debug, Default)]
pub struct NodeDecommission {
    pub addr: String,
    /// The node that takes the replicas; empty: any.
    pub to: String,
    pub raft_force: bool,
    /// `verify=full`.
    pub verifies_bytes: bool,
    /// Partitions to move; 0 or less is all.
    pub count: i64,
    pub weight: i64,
}

/// What the leader does next for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Start,
    /// With `MARKED`, the drain starts again for replicas that have arrived late.
    Finish(DecommissionStatus),
    /// The node is empty, and leaves the cluster.
    Remove,
}

/// `given_up`: the node has been unreachable for so long that its deletions are not awaited.
pub fn next(state: &State, tally: &Tally, node: &DataNode, given_up: bool) -> Option<Step> {
    match node.decommission_status {
        DecommissionStatus::MARKED => Some(Step::Start),
        DecommissionStatus::RUNNING => outcome(state, tally, node).map(Step::Finish),
        // A move or a creation that had chosen it before the drain has ended since.
        DecommissionStatus::SUCCESS if node.to_be_offline && holds_data(state, &node.addr) => {
            Some(Step::Finish(with_rest(state, node)))
        }
        // As in v3.5.3, a failed drain succeeds once an operator has moved the rest.
        DecommissionStatus::FAIL if node.to_be_offline && !holds_data(state, &node.addr) => {
            // An operator who has enabled a disk again wants to keep the node.
            let is_closed = are_disks_disabled(node);
            let has_succeeded = outcome(state, tally, node) == Some(DecommissionStatus::SUCCESS);
            (is_closed && has_succeeded).then_some(Step::Finish(DecommissionStatus::SUCCESS))
        }
        // A node that went back into service stays, even if it is emptied later.
        DecommissionStatus::SUCCESS if node.to_be_offline => {
            is_empty(state, node, given_up).then_some(Step::Remove)
        }
        _ => None,
    }
}

/// Queues the drain of a node, or resumes a paused one.
///
/// # Errors
/// A node is unknown, the media types differ, or the drain is already in progress.
pub fn queue(txn: &mut Txn, request: &NodeDecommission, wall_secs: i64) -> Result<(), DrainError> {
    let NodeDecommission { addr, to, .. } = request;
    let node =
        txn.data_node_by_addr(addr).ok_or_else(|| DrainError::UnknownAddress(addr.clone()))?;
    check_target(txn.base(), &node, to, |source, target| DrainError::NodeMediaDiffer {
        source,
        target,
    })?;
    let status = node.decommission_status;
    if is_in_progress(status) {
        return Err(DrainError::NodeInProgress { addr: addr.clone(), status });
    }
    // A cancel leaves the node's status as it is, but not its disks'.
    let mut drains = txn.base().decommission_disks_of(addr);
    let is_cancelled = drains.any(|it| {
        it.decommission_status == DecommissionStatus::CANCEL
            && node.decommission_disk_list.contains(&it.disk_path)
    });
    let resumes = status == DecommissionStatus::PAUSE && !is_cancelled;
    let disks = if resumes { node.decommission_disk_list.clone() } else { Vec::new().into() };
    txn.put(DataNode {
        decommission_status: DecommissionStatus::MARKED,
        decommission_raft_force: request.raft_force,
        verifies_bytes: request.verifies_bytes,
        decommission_dst_addr: to.clone(),
        // v3.5.3 accepts a negative count, and crashes.
        decommission_limit: request.count.max(0),
        decommission_weight: request.weight,
        decommission_disk_list: disks,
        decommission_time: generation(wall_secs),
        decommission_complete_time: 0,
        ..DataNode::clone(&node)
    });
    Ok(())
}

/// Carries out [`Step::Start`]: queues the node's disks. Returns those that had to be left out.
pub fn start(txn: &mut Txn, addr: &str, wall_secs: i64) -> Vec<(String, DrainError)> {
    let node = txn.data_node_by_addr(addr);
    let Some(node) = node.filter(|it| it.decommission_status == DecommissionStatus::MARKED) else {
        return Vec::new();
    };
    if !node.decommission_disk_list.is_empty() {
        resume(txn, &node, wall_secs);
        return Vec::new();
    }
    let (by_disk, holds_any) = partitions_by_disk(txn.base(), &node);
    if by_disk.is_empty() {
        // If it holds some, the target already has a replica of each.
        let status = if holds_any { DecommissionStatus::FAIL } else { DecommissionStatus::SUCCESS };
        txn.put(DataNode {
            decommission_status: status,
            decommission_complete_time: wall_secs,
            to_be_offline: !holds_any,
            decommission_dp_total: 0,
            ..DataNode::clone(&node)
        });
        return Vec::new();
    }
    let limit = usize::try_from(node.decommission_limit).ok().filter(|limit| *limit > 0);
    let (mut disks, mut total, mut left_out) = (Vec::new(), 0, Vec::new());
    for (path, held) in &by_disk {
        let count = limit.map_or(*held, |limit| (limit - total).min(*held));
        if count == 0 {
            break;
        }
        match disk::queue(txn, &request_for(&node, path, count), wall_secs) {
            // A drain that is in progress becomes part of the node's.
            Ok(()) | Err(DrainError::DiskInProgress { .. }) => {
                total += count;
                disks.push(path.clone());
            }
            Err(why) => left_out.push((path.clone(), why)),
        }
    }
    let Some(queued) = txn.data_node_by_addr(addr) else { return left_out };
    let disabled = &queued.decommissioned_disks;
    let unused = node.all_disks.iter().filter(|it| !by_disk.contains_key(*it));
    // After a partial drain, nothing would enable them again.
    let is_whole = limit.is_none_or(|limit| limit >= by_disk.values().sum());
    let unused = unused.filter(|it| is_whole && !disabled.contains(it));
    txn.put(DataNode {
        decommission_status: DecommissionStatus::RUNNING,
        to_be_offline: true,
        decommission_disk_list: disks.into(),
        decommission_dp_total: total as i64,
        decommissioned_disks: disabled.iter().chain(unused).cloned().collect::<Vec<_>>().into(),
        ..DataNode::clone(&queued)
    });
    left_out
}

/// Carries out [`Step::Finish`]. A node that was drained only in part goes back into service.
pub fn finish(txn: &mut Txn, node: &DataNode, status: DecommissionStatus, wall_secs: i64) {
    if !is_unchanged(txn, node) {
        return;
    }
    if status == DecommissionStatus::MARKED {
        let decommission_disk_list = Vec::new().into();
        return txn.put(DataNode {
            decommission_status: status,
            decommission_disk_list,
            ..node.clone()
        });
    }
    let has_data = holds_data(txn.base(), &node.addr);
    let stays = match status {
        DecommissionStatus::SUCCESS => has_data,
        _ => node.decommission_limit != 0,
    };
    txn.put(DataNode {
        decommission_status: status,
        decommission_complete_time: wall_secs,
        to_be_offline: node.to_be_offline && !stays,
        ..node.clone()
    });
}

/// Carries out [`Step::Remove`], with the records of the node's disks. False: it is no longer due.
pub fn remove(txn: &mut Txn, node: &DataNode, given_up: bool) -> bool {
    let state = txn.base();
    if !is_unchanged(txn, node) || !is_empty(state, node, given_up) {
        return false;
    }
    for disk in state.decommission_disks_of(&node.addr) {
        txn.remove::<DecommissionDisk>(disk);
    }
    txn.remove(node);
    true
}

/// Pauses the drain of a node. Returns the disks that have to pause too.
///
/// # Errors
/// The node is unknown.
pub fn pause(txn: &mut Txn, addr: &str, wall_secs: i64) -> Result<List<String>, DrainError> {
    let node = txn.data_node_by_addr(addr).ok_or(DrainError::NoSuchNode)?;
    txn.put(DataNode {
        decommission_status: DecommissionStatus::PAUSE,
        to_be_offline: false,
        decommission_complete_time: wall_secs,
        ..DataNode::clone(&node)
    });
    Ok(node.decommission_disk_list.clone())
}

/// Puts a node back into service, and returns the disks of its drain. Its status stays, as in
/// v3.5.3, unless the drain has yet to start.
///
/// # Errors
/// The node is unknown.
pub fn cancel(txn: &mut Txn, addr: &str) -> Result<List<String>, DrainError> {
    let node = txn.data_node_by_addr(addr).ok_or(DrainError::NoSuchNode)?;
    let decommission_status = match node.decommission_status {
        DecommissionStatus::MARKED => DecommissionStatus::CANCEL,
        other => other,
    };
    txn.put(DataNode { decommission_status, to_be_offline: false, ..DataNode::clone(&node) });
    Ok(node.decommission_disk_list.clone())
}

/// Those of `disks` whose drain has neither succeeded nor failed.
pub fn unfinished(state: &State, addr: &str, disks: &[String]) -> Vec<String> {
    let ended = [DecommissionStatus::SUCCESS, DecommissionStatus::FAIL];
    let records = state.decommission_disks_of(addr).filter(|it| disks.contains(&it.disk_path));
    let open = records.filter(|it| !ended.contains(&it.decommission_status));
    open.map(|it| it.disk_path.clone()).collect()
}

/// Lets the disks of a node take new partitions again, except for broken and drained ones.
pub fn enable_disks(txn: &mut Txn, addr: &str) {
    let Some(node) = txn.data_node_by_addr(addr) else { return };
    let stays_disabled = |disk: &&String| {
        node.bad_disks.contains(disk) || node.decommission_success_disks.contains(disk)
    };
    let disabled = node.decommissioned_disks.iter().filter(stays_disabled).cloned().collect();
    txn.put(DataNode { decommissioned_disks: disabled, ..DataNode::clone(&node) });
}

fn resume(txn: &mut Txn, node: &DataNode, wall_secs: i64) {
    for path in node.decommission_disk_list.iter() {
        let record = disk::read(txn, &node.addr, path);
        if let Some(it) = record.filter(|it| it.decommission_status == DecommissionStatus::PAUSE) {
            txn.put(DecommissionDisk {
                decommission_status: DecommissionStatus::MARKED,
                decommission_term: generation(wall_secs),
                verifies_bytes: it.verifies_bytes || node.verifies_bytes,
                ..DecommissionDisk::clone(&it)
            });
        }
    }
    txn.put(DataNode {
        decommission_status: DecommissionStatus::RUNNING,
        to_be_offline: true,
        ..node.clone()
    });
}

fn request_for(node: &DataNode, disk: &str, count: usize) -> DiskDecommission {
    DiskDecommission {
        addr: node.addr.clone(),
        disk: disk.to_owned(),
        to: node.decommission_dst_addr.clone(),
        raft_force: node.decommission_raft_force,
        verifies_bytes: node.verifies_bytes,
        count: count as i64,
        disable: true,
        kind: DecommissionType::MANUAL,
        weight: node.decommission_weight,
    }
}

/// How many partitions can leave each disk, and whether the node holds any at all.
fn partitions_by_disk(state: &State, node: &DataNode) -> (BTreeMap<String, usize>, bool) {
    let (addr, to) = (&node.addr, &node.decommission_dst_addr);
    let mut by_disk: BTreeMap<String, usize> = BTreeMap::new();
    let mut holds_any = false;
    for dp in state.data_partitions_on(addr) {
        holds_any = true;
        if to.is_empty() || !dp.has_host(to) {
            *by_disk.entry(dp.disk_on(addr).unwrap_or_default().to_owned()).or_default() += 1;
        }
    }
    for dp in state.data_partitions_leaving(addr).filter(|dp| !dp.has_host(addr)) {
        *by_disk.entry(dp.decommission_src_disk_path.to_string()).or_default() += 1;
    }
    (by_disk, holds_any)
}

/// How the drain has ended, once that of every disk has. A disk without a record counts as drained. A drain
/// of all replicas that has left some has not succeeded.
fn outcome(state: &State, tally: &Tally, node: &DataNode) -> Option<DecommissionStatus> {
    let status = |disk: &String| {
        let record = state.decommission_disks.get(&(node.addr.clone(), disk.clone()));
        record.map_or(DecommissionStatus::SUCCESS, |record| disk::status(state, tally, record))
    };
    let statuses: Vec<DecommissionStatus> =
        node.decommission_disk_list.iter().map(status).collect();
    match worst_ending(&statuses)? {
        DecommissionStatus::SUCCESS if has_rest(state, node) => {
            // The replicas of a deleted volume are not moved, but go soon.
            let stays = state.data_partitions_on(&node.addr).any(|dp| is_needed(state, dp));
            stays.then(|| with_rest(state, node))
        }
        worst => Some(worst),
    }
}

fn are_disks_disabled(node: &DataNode) -> bool {
    node.decommission_disk_list.iter().all(|it| node.decommissioned_disks.contains(it))
}

/// The status of a drain whose moves have ended, and whose node still has replicas.
fn with_rest(state: &State, node: &DataNode) -> DecommissionStatus {
    let (addr, began) = (&node.addr, node.decommission_time);
    // An operator who has cancelled the drain or enabled a disk wants to keep the node.
    let is_closed = node.to_be_offline && are_disks_disabled(node);
    match is_closed
        && has_rest(state, node)
        && are_late(state, (addr, began), state.data_partitions_on(addr))
    {
        true => DecommissionStatus::MARKED,
        false => DecommissionStatus::FAIL,
    }
}

/// The worst of the disks' statuses, if all their drains have ended.
pub fn worst_ending(disks: &[DecommissionStatus]) -> Option<DecommissionStatus> {
    let endings =
        [DecommissionStatus::SUCCESS, DecommissionStatus::FAIL, DecommissionStatus::CANCEL];
    let rank = |status| endings.iter().position(|it| it == status);
    Some(endings[disks.iter().try_fold(0, |worst, it| Some(rank(it)?.max(worst)))?])
}

/// The drain is to move all replicas of the node, and some are still there.
pub fn has_rest(state: &State, node: &DataNode) -> bool {
    let is_whole = node.decommission_limit == 0 && node.decommission_dst_addr.is_empty();
    is_whole && holds_data(state, &node.addr) && !mutant!("a drain succeeds with replicas left")
}

/// A step that was planned for an earlier version of the record is dropped.
fn is_unchanged(txn: &mut Txn, node: &DataNode) -> bool {
    txn.data_node(node.id).is_some_and(|now| *now == *node)
}
