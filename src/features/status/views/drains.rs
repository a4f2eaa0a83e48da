//! The progress of draining nodes and disks, counted from the records.

use super::work::{Work, WorkState, bytes_moved, copied_and_left};
use crate::ids::PartitionId;
use crate::model::{DataNode, DecommissionDisk, DecommissionStatus, Ending, PartitionKind};
use crate::plan::autopilot::Targets;
use crate::plan::cluster::records::is_stalled;
use crate::plan::cluster::reports::sum;
use crate::plan::cluster::{Cluster, meta_drains};
use crate::plan::moves::disks::{has_failed, is_stuck, leavers};
use crate::plan::moves::drain::node::has_rest;
use crate::plan::schedule::meta_drain::round;
use crate::plan::waits::Reason;
use crate::state::State;
use crate::view::deletion::encoded;
use crate::view::units::count;
use std::sync::Arc;

/// The drains that run or need an operator. A disk that is part of its node's drain is not listed.
pub(super) fn unfinished(cluster: &Cluster<'_>) -> Vec<Work> {
    let state = cluster.state;
    let is_open = |it: &Work| !matches!(it.state, WorkState::Done | WorkState::Cancelled);
    let data = state.data_nodes.values().filter_map(|it| of_data_node(cluster, it));
    let meta = state.meta_nodes.values().filter_map(|it| of_meta_node(cluster, &it.addr));
    let nodes: Vec<Work> = data.chain(meta).filter(is_open).collect();
    let disks = state.decommission_disks.values().filter(|disk| {
        disk.decommission_status != DecommissionStatus::SUCCESS
            && !nodes.iter().any(|it| it.node == disk.src_addr)
    });
    let disks = disks.map(|it| of_disk(cluster, it)).filter(is_open).collect();
    [nodes, disks].concat()
}

fn work_state(status: DecommissionStatus) -> WorkState {
    match status {
        DecommissionStatus::RUNNING => WorkState::Running,
        DecommissionStatus::PAUSE => WorkState::Paused,
        DecommissionStatus::SUCCESS => WorkState::Done,
        DecommissionStatus::FAIL => WorkState::Failed,
        DecommissionStatus::CANCEL => WorkState::Cancelled,
        _ => WorkState::Queued,
    }
}

fn drain(node: &str, state: WorkState) -> Work {
    Work { kind: "drain".into(), node: node.into(), state, ..Work::default() }
}

/// The node's last drain.
pub(super) fn of_data_node(cluster: &Cluster<'_>, node: &DataNode) -> Option<Work> {
    if node.decommission_status == DecommissionStatus::INITIAL {
        return None;
    }
    let (state, mut work) =
        (cluster.state, drain(&node.addr, work_state(node.decommission_status)));
    if work.state == WorkState::Done && node.to_be_offline {
        work.state = WorkState::Finishing;
        work.note = match cluster.heard_data_node(&node.addr).1.is_active() {
            true => "waiting for the node to delete its old replicas",
            false => "the node is removed once it has been unreachable for 10 minutes",
        }
        .into();
    }
    work.resumed_by = (work.state == WorkState::Paused).then(|| resumption(node));
    let since = node.decommission_time as i64;
    if work.state == WorkState::Queued && node.decommission_disk_list.is_empty() {
        let limit = usize::try_from(node.decommission_limit).ok().filter(|it| *it > 0);
        let all = state.data_partitions_on(&node.addr).take(limit.unwrap_or(usize::MAX));
        return Some(counted(cluster, work, all.map(|it| it.partition_id).collect(), 0, since));
    }
    let disks = state.decommission_disks_of(&node.addr);
    let disks = disks.filter(|it| node.decommission_disk_list.contains(&it.disk_path));
    // The drain's records forget a replica whose move was cancelled.
    let stays = work.state == WorkState::Failed && has_rest(state, node);
    let left = match stays {
        true => state.data_partitions_on(&node.addr).map(|it| it.partition_id).collect(),
        false => disks.flat_map(|it| left_on(state, it)).collect(),
    };
    let mut work = counted(cluster, work, left, node.decommission_dp_total, since);
    if stays && work.note.is_empty() {
        work.note = format!("{} left: repeat the drain", count(work.left, "replica"));
    }
    Some(work)
}

fn resumption(node: &DataNode) -> String {
    let addr = encoded(&node.addr);
    let start = match node.decommission_dst_addr.as_str() {
        "" => format!("/dataNode/decommission?addr={addr}"),
        to => format!("/dataNode/migrate?srcAddr={addr}&targetAddr={}", encoded(to)),
    };
    let verify = if node.verifies_bytes { "&verify=full" } else { "" };
    format!(
        "{start}&count={}&raftForceDel={}{verify}",
        node.decommission_limit, node.decommission_raft_force
    )
}

pub(super) fn of_disk(cluster: &Cluster<'_>, disk: &DecommissionDisk) -> Work {
    // The record keeps the other options.
    let resumed_by = (disk.decommission_status == DecommissionStatus::PAUSE).then(|| {
        let (addr, path) = (encoded(&disk.src_addr), encoded(&disk.disk_path));
        format!("/disk/decommission?addr={addr}&disk={path}&diskDisable={}", disk.disk_disable)
    });
    let work = Work {
        resumed_by,
        disk: disk.disk_path.clone(),
        ..drain(&disk.src_addr, work_state(disk.decommission_status))
    };
    counted(
        cluster,
        work,
        left_on(cluster.state, disk),
        disk.decommission_dp_total,
        disk.decommission_term as i64,
    )
}

fn left_on(state: &State, disk: &DecommissionDisk) -> Vec<PartitionId> {
    match disk.decommission_status {
        DecommissionStatus::SUCCESS | DecommissionStatus::CANCEL => Vec::new(),
        _ => leavers(state, disk),
    }
}

/// Why the drain, or a part of it, does not progress.
fn waits_for(state: &State, work: &Work, left: &[PartitionId]) -> Option<Reason> {
    let moves = left.iter().filter_map(|id| state.moves.get(&(PartitionKind::Data, *id)));
    let held: Vec<_> =
        moves.clone().filter(|mv| mv.from != work.node || is_stalled(state, mv)).collect();
    let has_queued_disk = || {
        let mut disks = state.decommission_disks_of(&work.node);
        disks.any(|it| it.decommission_status == DecommissionStatus::MARKED)
    };
    let is_running = |it: &&Arc<DecommissionDisk>| {
        it.decommission_status == DecommissionStatus::RUNNING && !is_stuck(state, it)
    };
    let set = |addr: &str| state.data_node_by_addr(addr).map(|it| it.node_set_id);
    match held.first().filter(|_| work.state == WorkState::Running) {
        Some(mv) => Some(Reason::Moves { count: held.len(), first: mv.number }),
        None if moves.count() == 0 && has_queued_disk() => {
            let mut others = state.decommission_disks.values().filter(is_running);
            let first = others.find(|it| set(&it.src_addr) == set(&work.node))?;
            Some(Reason::Drain { node: first.src_addr.clone(), disk: first.disk_path.clone() })
        }
        None => None,
    }
}

/// Adds the figures of a drain of `total` data partitions, which began or resumed at `since`.
fn counted(
    cluster: &Cluster<'_>,
    mut work: Work,
    left: Vec<PartitionId>,
    total: i64,
    since: i64,
) -> Work {
    let state = cluster.state;

    let moved = state.past_moves.values().filter(|it| {
        it.ended >= since
            && it.ending == Ending::Done
            && it.last.from == work.node
            && (work.disk.is_empty() || it.last.origin.from_disk == work.disk)
    });
    let moved: Vec<u64> = moved.map(|it| bytes_moved(cluster, it)).collect();
    let (copied, rest): (Vec<u64>, Vec<u64>) =
        left.iter().map(|id| copied_and_left(cluster, *id)).unzip();
    let records = left.iter().filter_map(|id| state.data_partitions.get(id));
    let failed: Vec<_> =
        records.filter(|it| work.state != WorkState::Queued && has_failed(state, it)).collect();
    if let Some(it) = failed.first() {
        work.note = format!(
            "{} failed; partition {}: {}",
            count(failed.len(), "move"),
            it.partition_id,
            it.decommission_error_message
        );
    }
    if work.note.is_empty() {
        work.note = waits_for(state, &work, &left).map(|it| it.to_string()).unwrap_or_default();
    }
    (work.done, work.left) = (moved.len(), left.len());
    (work.bytes_done, work.bytes_left) = (sum(moved.into_iter().chain(copied)), sum(rest));
    // The rate is that since the last start. The count includes what was moved before a pause.
    let secs_left = work.clone().estimated(cluster.wall_secs.saturating_sub(since)).secs_left;
    if work.state != WorkState::Cancelled {
        work.done = usize::try_from(total).unwrap_or_default().saturating_sub(work.left);
    }
    Work { secs_left, ..work.estimated(0) }
}

pub(super) fn of_meta_node(cluster: &Cluster<'_>, addr: &str) -> Option<Work> {
    let state = cluster.state;
    let status = match meta_drains::status(state, addr)? {
        meta_drains::Status::Running => WorkState::Running,
        meta_drains::Status::Finishing => WorkState::Finishing,
        meta_drains::Status::Paused => WorkState::Paused,
        meta_drains::Status::Failed => WorkState::Failed,
    };
    let (plan, request) = (meta_drains::plan_of(state, addr), state.empty_nodes.get(addr));
    let (mut work, left) = (drain(addr, status), state.meta_partition_count_on(addr));
    if let Some(plan) = plan.filter(|_| work.state == WorkState::Failed) {
        let mut texts = [&plan.msg].into_iter().chain(plan.plan.iter().map(|it| &it.msg));
        work.note = texts.find(|it| !it.is_empty()).cloned().unwrap_or_default();
    }
    if let Some(why) = request.and_then(|it| meta_drains::failure(state, it)).filter(|_| left > 0) {
        work.note = why;
    }
    if meta_drains::goals(state).contains(addr) {
        let round = round(cluster, &mut Targets::new(cluster), addr);
        let mut waits = round.into_iter().filter_map(|(id, target)| Some((id, target.err()?)));
        if let Some((id, reason)) = waits.find(|(_, reason)| *reason != Reason::CopyLimit) {
            work.note = format!("partition {id}: {reason}");
        }
    }
    let past = state.past_moves.values().rev();
    let moved = past.filter(|it| {
        it.kind == PartitionKind::Meta && it.ending == Ending::Done && it.last.from == addr
    });
    let starts: Vec<i64> = moved.map(|it| it.last.asked).collect();
    let done = match plan {
        Some(plan) => (plan.total as usize).saturating_sub(left),
        None => starts.iter().filter(|at| request.is_some_and(|it| **at >= it.asked)).count(),
    };
    let since = starts.into_iter().take(done).min().unwrap_or(cluster.wall_secs);
    Some(Work { done, left, ..work }.estimated(cluster.wall_secs.saturating_sub(since)))
}
