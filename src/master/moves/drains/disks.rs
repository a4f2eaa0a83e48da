//! Drains disks of data nodes: the executor of `plan::moves::drain::{disk, broken}`.

use super::meta_nodes::look_at_meta_nodes;
use super::nodes::poll_nodes;
use super::requests::Queued;
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::moves::decommission::{
    cancel_moves, decommission_data_replica, pause_move, reset_decommission, resume_repair,
};
use crate::master::moves::displace;
use crate::master::moves::replicas::is_moving;
use crate::master::moves::requests::Requests;
use crate::model::{Actor, DecommissionDisk, DecommissionStatus, IgnoredPartition, PartitionKind};
use crate::plan::cluster::maintenance::maintained;
use crate::plan::moves::disks::{self, DiskKey, Tally};
use crate::plan::moves::drain::broken::{self, Remedy};
use crate::plan::moves::drain::disk::{self, Step};
use crate::state::Txn;
use crate::wire::reply::ApiError;

pub use disk::DiskDecommission;

const ACTOR: &Actor = &Actor::DiskDrain;

/// Queues the drain of a disk.
///
/// # Errors
/// The planner refuses it, or the commit fails.
pub async fn decommission_disk(
    master: &Master,
    actor: &Actor,
    request: &DiskDecommission,
) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    master.commit(actor, |_, txn| Ok(disk::queue(txn, request, wall)?)).await?;
    master.moves.tell();
    Ok(())
}

/// One round over the nodes and disks that are being drained.
pub(crate) async fn poll_drains(master: &Master, term: Term) {
    poll_nodes(master, term).await;
    look_at_meta_nodes(master, term).await;
    drain_broken_disks(master, term).await;
    let state = master.state();
    if state.decommission_disks.is_empty() {
        return;
    }
    let tally = Tally::of(&state);
    for disk in state.decommission_disks.values() {
        if master.ready_term() != Some(term) {
            return;
        }
        let wall = master.env.wall().secs();
        let done = match disk::next(&state, &tally, disk, wall) {
            None => Ok(()),
            Some(Step::Forget) => {
                record(master, "forget disk", |txn| disk::forget(txn, disk)).await
            }
            Some(Step::SetStatus(status)) => {
                let set =
                    record(master, "disk stands", |txn| disk::set_status(txn, disk, status, wall));
                set.await.inspect(|()| {
                    let (disk, status) = (disk.name(), status.text());
                    tracing::info!(disk, status, "disk drain status changed");
                })
            }
            Some(Step::RetrySkipped) => retry_skipped(master, disk, term).await,
        };
        if let Err(why) = done {
            tracing::info!(disk = disk.name(), %why, "disk drain step failed; will retry");
        }
    }
    let state = master.state();
    // A new leader does not know yet which nodes are down.
    let is_new = master.reports().presumes(master.env.now().0);
    let holds_slot = |disk: &DecommissionDisk| is_new || !disks::is_stuck(&state, disk);
    for key in disks::to_start(&state, state.settings.disk_limit(), holds_slot) {
        if let Err(why) = start(master, &key, term).await {
            tracing::info!(addr = key.0, disk = key.1, %why, "failed to start a disk drain; will retry");
        }
    }
}

/// Commits a change that the planner cannot refuse.
pub(super) async fn record(
    master: &Master,
    actor: &str,
    change: impl Fn(&mut Txn) + Send + Sync,
) -> Result<(), ApiError> {
    let committed = master.commit(actor, |_, txn| {
        change(txn);
        Ok(())
    });
    committed.await
}

/// Queues the moves of a disk's partitions, and then records the disk as running.
async fn start(master: &Master, key: &DiskKey, term: Term) -> Result<(), ApiError> {
    let state = master.state();
    let Some(disk) = state.decommission_disks.get(key) else { return Ok(()) };
    let ids = disks::leavers(&state, disk);
    let mut skipped = Vec::new();
    for batch in ids.chunks(limits::records_per_commit_max() / 2) {
        skipped.extend(queue_moves(master, disk, batch, term).await?);
    }
    Branch::DrainQueued.reach();
    let wall = master.env.wall().secs();
    let done =
        record(master, "disk runs", |txn| disk::start(txn, disk, ids.len(), &skipped, wall)).await;
    master.moves.tell();
    done
}

/// Queues moves in one transaction. Returns the partitions that are skipped because another replica
/// of theirs moves first.
async fn queue_moves(
    master: &Master,
    disk: &DecommissionDisk,
    ids: &[PartitionId],
    term: Term,
) -> Result<Vec<IgnoredPartition>, ApiError> {
    let queued = master.commit(ACTOR, |state, txn| {
        if !disk::is_unchanged(txn, disk) {
            return Err(ApiError::internal("the drain has changed in the meantime"));
        }
        Ok(Requests::now(master, state, ACTOR, term, |it| it.drain_disk(txn, disk, ids)))
    });
    let Queued { skipped, repairs } = queued.await?;
    for (id, on) in repairs {
        if let Err(why) = resume_repair(master, id, Some(on)).await {
            tracing::warn!(partition = id.0, %why, "data node did not resume the repair of its new replica");
        }
    }
    Ok(skipped)
}

async fn retry_skipped(
    master: &Master,
    disk: &DecommissionDisk,
    term: Term,
) -> Result<(), ApiError> {
    let (before, left) = (&disk.ignore_decommission_dps, disk::skipped(&master.state(), disk));
    let (now, later) = left.split_at(left.len().min(limits::records_per_commit_max() / 2));
    let mut skipped = queue_moves(master, disk, now, term).await?;
    skipped.extend(before.iter().filter(|it| later.contains(&it.partition_id)).cloned());
    if skipped.len() == before.len() {
        return Ok(());
    }
    record(master, ACTOR, |txn| disk::set_skipped(txn, disk, &skipped)).await
}

/// Pauses the drain of a disk. Returns the partitions that could not be paused.
///
/// # Errors
/// The drain has ended, or the commit fails.
pub async fn pause_disk(
    master: &Master,
    actor: &Actor,
    addr: &str,
    disk: &str,
) -> Result<Vec<PartitionId>, ApiError> {
    let state = master.state();
    let Some(drain) = state.decommission_disks.get(&(addr.to_owned(), disk.to_owned())) else {
        return Ok(Vec::new());
    };
    disk::may_pause(drain)?;
    let wall = master.env.wall().secs();
    record(master, actor, |txn| disk::stop(txn, addr, disk, DecommissionStatus::PAUSE, wall))
        .await?;
    let mut failed = Vec::new();
    for id in disk::leaving(&master.state(), drain) {
        if let Err(why) = pause_move(master, actor, id).await {
            tracing::info!(partition = id.0, %why, "failed to pause the move of a partition");
            failed.push(id);
        }
    }
    Ok(failed)
}

/// Cancels the drain of a disk.
///
/// # Errors
/// A commit fails.
pub async fn cancel_disk(
    master: &Master,
    actor: &Actor,
    addr: &str,
    disk: &str,
) -> Result<(), ApiError> {
    let state = master.state();
    let Some(drain) = state.decommission_disks.get(&(addr.to_owned(), disk.to_owned())) else {
        return Ok(());
    };
    let wall = master.env.wall().secs();
    record(master, actor, |txn| {
        disk::stop(txn, addr, disk, DecommissionStatus::CANCEL, wall);
        displace::cancel(txn.base(), txn, |it| it.is_of(drain), wall);
    })
    .await?;
    let leaving = || disk::leaving(&master.state(), drain);
    cancel_moves(master, actor, &leaving()).await?;
    // Moves that had failed before are reset too.
    for id in leaving().into_iter().filter(|id| !is_moving(&master.state(), *id)) {
        reset_decommission(master, actor, id).await?;
    }
    Ok(())
}

/// Moves replicas off the disks that nodes report as broken, if that is switched on.
async fn drain_broken_disks(master: &Master, term: Term) {
    let state = master.state();
    if !state.settings.enable_auto_decommission_disk {
        return;
    }
    let is_maintained = |addr: &str| {
        let (moment, live) = (master.moment(), master.live());
        maintained(&moment.view(&live.reports)).contains(&(PartitionKind::Data, addr))
    };
    for node in state.data_nodes.values() {
        let addr = node.addr.as_str();
        let reported = master.live().reports.data_node(addr).map(|it| it.bad_disk_stats.clone());
        let Some(reported) = reported.filter(|it| !it.is_empty() && !is_maintained(addr)) else {
            continue;
        };
        for report in reported.iter() {
            match broken::remedy(&state, node, report) {
                None => {}
                Some(Remedy::Replicas(ids)) => move_broken_replicas(master, addr, &ids, term).await,
                Some(Remedy::Disk(request)) => {
                    if let Err(why) =
                        decommission_disk(master, &Actor::task("bad disk"), &request).await
                    {
                        tracing::info!(addr, disk = request.disk, %why, "failed to queue the drain of a broken disk; will retry");
                    }
                }
            }
        }
    }
}

async fn move_broken_replicas(master: &Master, addr: &str, ids: &[PartitionId], term: Term) {
    for &id in ids.iter().filter(|_| master.ready_term() == Some(term)) {
        let request = broken::request_for(addr, id, master.env.wall().secs());
        if let Err(why) = decommission_data_replica(master, id, &request).await {
            tracing::info!(partition = id.0, %why, "failed to queue the move of a replica on a broken disk; will retry");
        }
    }
}
