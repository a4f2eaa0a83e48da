//! Drains data nodes: the executor of `plan::moves::drain::node`.

use super::disks::{cancel_disk, pause_disk, record};
use crate::ids::{PartitionId, Term};
use crate::marks::Branch;
use crate::master::Master;
use crate::model::{Actor, DataNode, DecommissionStatus, PartitionKind};
use crate::plan::moves::disks::{Tally, is_given_up};
use crate::plan::moves::drain::node::{self, Step};
use crate::wire::reply::ApiError;
use std::sync::Arc;

pub use node::NodeDecommission;

/// Queues the drain of a node.
///
/// # Errors
/// The planner refuses it, or the commit fails.
pub async fn decommission_data_node(
    master: &Master,
    actor: &Actor,
    request: &NodeDecommission,
) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    master.commit(actor, |_, txn| Ok(node::queue(txn, request, wall)?)).await?;
    master.moves.tell();
    Ok(())
}

/// One round over the nodes that are being drained.
pub(super) async fn poll_nodes(master: &Master, term: Term) {
    let state = master.state();
    let drains = |node: &&Arc<DataNode>| node.decommission_status != DecommissionStatus::INITIAL;
    let nodes: Vec<_> = state.data_nodes.values().filter(drains).cloned().collect();
    if nodes.is_empty() {
        return;
    }
    let tally = Tally::of(&state);
    for node in nodes {
        if master.ready_term() != Some(term) {
            return;
        }
        let given_up = is_given_up(&master.live().reports, &node.addr, master.env.now().0);
        let done = match node::next(&state, &tally, &node, given_up) {
            None => Ok(()),
            Some(Step::Start) => start(master, &node.addr).await,
            Some(Step::Finish(status)) => finish(master, &node, status).await,
            Some(Step::Remove) => remove(master, &node, given_up).await,
        };
        if let Err(why) = done {
            tracing::info!(node = node.addr.as_str(), %why, "data node drain step failed; will retry");
        }
    }
}

async fn start(master: &Master, addr: &str) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    let started = master.commit("node decommission", |_, txn| Ok(node::start(txn, addr, wall)));
    for (disk, why) in started.await? {
        tracing::warn!(node = addr, disk, why = %ApiError::from(why), "disk excluded from the drain of its data node");
    }
    Ok(())
}

async fn finish(
    master: &Master,
    node: &DataNode,
    status: DecommissionStatus,
) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    record(master, "node stands", |txn| node::finish(txn, node, status, wall)).await
}

async fn remove(master: &Master, node: &DataNode, given_up: bool) -> Result<(), ApiError> {
    Branch::NodeDrained.reach();
    if master.commit("remove data node", |_, txn| Ok(node::remove(txn, node, given_up))).await? {
        tracing::info!(node = node.addr.as_str(), "empty data node removed from the cluster");
        let mut live = master.live();
        live.reports.forget_data_node(&node.addr);
        live.selectors.forget(PartitionKind::Data, &node.addr);
    }
    Ok(())
}

/// Pauses the drain of a node and of its disks. Returns the partitions that could not be paused.
///
/// # Errors
/// The node is unknown, or the commit fails.
pub async fn pause_data_node(
    master: &Master,
    actor: &Actor,
    addr: &str,
) -> Result<Vec<PartitionId>, ApiError> {
    let wall = master.env.wall().secs();
    let disks = master.commit(actor, |_, txn| Ok(node::pause(txn, addr, wall)?)).await?;
    let mut failed = Vec::new();
    for disk in disks.iter() {
        match pause_disk(master, actor, addr, disk).await {
            Ok(mut ids) => failed.append(&mut ids),
            Err(why) => tracing::info!(addr, disk, %why, "failed to pause a disk drain"),
        }
    }
    Ok(failed)
}

/// Cancels the drains of a node's disks.
///
/// # Errors
/// The node is unknown, or a commit fails.
pub async fn cancel_data_node(master: &Master, actor: &Actor, addr: &str) -> Result<(), ApiError> {
    let disks = master.commit(actor, |_, txn| Ok(node::cancel(txn, addr)?)).await?;
    for disk in node::unfinished(&master.state(), addr, &disks) {
        cancel_disk(master, actor, addr, &disk).await?;
    }
    record(master, actor, |txn| node::enable_disks(txn, addr)).await
}
