//! Drains. A drain is a stored goal: this node or disk should be empty. v3.5.3's records hold it, so one that
//! another release has begun continues. The autopilot's planner ([`Targets`]) chooses each target, and when the copy starts.
//!
//! A data node is drained disk by disk, and a disk queues a move for each partition. Progress is counted from the
//! partitions' records (`disks.rs`). The leader polls [`node::next`], [`disk::next`] and [`round`], and commits
//! the transactions that the other functions build.

pub mod broken;
pub mod disk;
pub mod node;
#[cfg(test)]
mod tests;

use crate::cluster::records::{has_gaps, may_be_removed, stopped_moves};
use crate::go::List;
use crate::model::{DataNode, DataPartition, DecommissionStatus, InPool, MediaType, PartitionKind};
use crate::state::State;
use crate::wire::reply::{ApiError, errors, no_node};
use std::sync::Arc;

/// Why a drain cannot start or pause. Its `ApiError` has the text of v3.5.3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainError {
    /// The node is not in the records.
    NoSuchNode,
    /// The same, where v3.5.3 names the address.
    UnknownAddress(String),
    NodeMediaDiffer {
        source: MediaType,
        target: MediaType,
    },
    DiskMediaDiffer {
        source: MediaType,
        target: MediaType,
    },
    NodeInProgress {
        addr: String,
        status: DecommissionStatus,
    },
    DiskInProgress {
        addr: String,
        disk: String,
    },
    /// Only a drain that is queued, running or paused can be paused.
    NotInProgress {
        addr: String,
        status: DecommissionStatus,
    },
}

impl From<DrainError> for ApiError {
    fn from(error: DrainError) -> Self {
        const WAIT: &str = "still on working, please wait,check or cancel if abnormal";
        let media = |role: &str, source: MediaType, target: MediaType| {
            let (source, target) = (source.text(), target.text());
            format!("{role} mediaType({target}) not match srcNode mediaType({source})")
        };
        ApiError::internal(match error {
            DrainError::NoSuchNode => return errors::DATA_NODE_NOT_EXISTS,
            DrainError::UnknownAddress(addr) => no_node("data", &addr),
            DrainError::NodeMediaDiffer { source, target } => media("targetNode", source, target),
            DrainError::DiskMediaDiffer { source, target } => media("dstNode", source, target),
            DrainError::NodeInProgress { addr, status } => {
                format!("migrate src({addr}) is {WAIT}:{}", status.0)
            }
            DrainError::DiskInProgress { addr, disk } => {
                format!("migrate src({addr}) diskPath({disk})s {WAIT}")
            }
            DrainError::NotInProgress { addr, status } => format!(
                "action[decommissionDiskPause] dataNode[{addr}] disk[{addr}] status[{}] donot support cancel",
                status.0
            ),
        })
    }
}

/// Checks the target of a drain. An empty `to` means any node.
fn check_target(
    state: &State,
    node: &DataNode,
    to: &str,
    media_differ: fn(MediaType, MediaType) -> DrainError,
) -> Result<(), DrainError> {
    if to.is_empty() {
        return Ok(());
    }
    let target =
        state.data_node_by_addr(to).ok_or_else(|| DrainError::UnknownAddress(to.into()))?;
    let legacy = state.settings.legacy_data_media_type;
    let (source, target) = (node.pool(legacy).media(), target.pool(legacy).media());
    if source != target {
        return Err(media_differ(source, target));
    }
    Ok(())
}

/// The partition is neither discarded nor being deleted, so a drain has to move it.
fn is_needed(state: &State, dp: &DataPartition) -> bool {
    !dp.is_discard && state.volumes.get(&dp.vol_id).is_some_and(|it| !may_be_removed(it))
}

/// Replicas are left, and each has arrived since the drain began: no move of it has failed or was cancelled. A
/// creation or a move can have chosen the node just before.
fn are_late<'a>(
    state: &State,
    (addr, began): (&str, u64),
    rest: impl Iterator<Item = &'a Arc<DataPartition>>,
) -> bool {
    let was_tried = |dp: &DataPartition| {
        let mut stopped = stopped_moves(state, (PartitionKind::Data, addr), began);
        // A replica on an unknown disk is in no disk's drain.
        dp.disk_on(addr).is_none()
            || dp.decommission_status == DecommissionStatus::FAIL
            || stopped.any(|it| it.partition == dp.partition_id)
    };
    let mut needed = rest.filter(|dp| is_needed(state, dp)).peekable();
    !has_gaps(state, began) && needed.peek().is_some() && !needed.any(|dp| was_tried(dp))
}

/// The drain is queued or running.
pub fn is_in_progress(status: DecommissionStatus) -> bool {
    matches!(status, DecommissionStatus::MARKED | DecommissionStatus::RUNNING)
}

fn with(list: &List<String>, disk: &str) -> List<String> {
    let is_new = !list.iter().any(|known| known == disk);
    list.iter().cloned().chain(is_new.then(|| disk.to_owned())).collect()
}

fn without(list: &List<String>, disk: &str) -> List<String> {
    list.iter().filter(|known| *known != disk).cloned().collect()
}
