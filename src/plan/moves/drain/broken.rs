//! Automatic drains of disks that nodes report as broken.

use super::disk::DiskDecommission;
use super::is_in_progress;
use crate::cluster::records::generation;
use crate::ids::PartitionId;
use crate::model::{Actor, DataNode, DecommissionDisk, DecommissionStatus, DecommissionType};
use crate::moves::disks::on_disk;
use crate::moves::mark::DecommissionRequest;
use crate::state::State;
use crate::wire::report::BadDiskStat;

/// Weights of automatic decommissions, as in v3.5.3.
const DISK_WEIGHT: i64 = 4;
const REPLICA_WEIGHT: i64 = 6;

/// What is moved off a broken disk.
#[derive(Clone, Debug)]
pub enum Remedy {
    Disk(DiskDecommission),
    /// The share of partitions with errors is below the threshold: only these move.
    Replicas(Vec<PartitionId>),
}

/// `None`: the disk is drained, its drain is in progress, or an operator has stopped it.
/// An operator's drain that ended before the disk broke says nothing about this failure.
pub fn remedy(state: &State, node: &DataNode, report: &BadDiskStat) -> Option<Remedy> {
    let (addr, disk) = (&node.addr, &report.disk_path);
    let record = state.decommission_disks.get(&(addr.clone(), disk.clone()));
    let has_replicas = on_disk(state, addr, disk).next().is_some();
    let is_outdated = |it: &DecommissionDisk| {
        let says_nothing = match it.decommission_status {
            // A cancel enables the disk again, unless it is broken already.
            DecommissionStatus::CANCEL => !node.decommissioned_disks.contains(disk),
            status => status == DecommissionStatus::SUCCESS,
        };
        says_nothing && has_replicas && it.decommission_type != DecommissionType::AUTO
    };
    let status = record.filter(|it| !is_outdated(it)).map(|it| it.decommission_status);
    if node.decommission_success_disks.contains(disk) || status == Some(DecommissionStatus::SUCCESS)
    {
        return None;
    }
    let (failing, held) = (&report.disk_err_partition_list, on_disk(state, addr, disk).count());
    // The report may still list replicas that have moved away.
    let affected = on_disk(state, addr, disk).filter(|dp| failing.contains(&dp.partition_id.0));
    let ratio = if held == 0 { 0.0 } else { affected.count() as f64 / held as f64 };
    let threshold = state.settings.mark_disk_broken_threshold;
    if threshold == 0.0 || ratio >= threshold || status == Some(DecommissionStatus::FAIL) {
        let is_stopped =
            matches!(status, Some(DecommissionStatus::PAUSE | DecommissionStatus::CANCEL));
        let request = DiskDecommission {
            addr: addr.clone(),
            disk: disk.clone(),
            disable: true,
            kind: DecommissionType::AUTO,
            weight: DISK_WEIGHT,
            ..DiskDecommission::default()
        };
        return (!is_stopped && !status.is_some_and(is_in_progress))
            .then_some(Remedy::Disk(request));
    }
    let can_move = |id: &PartitionId| {
        state.data_partitions.get(id).is_some_and(|dp| {
            dp.disk_on(addr) == Some(disk) && dp.decommission_status == DecommissionStatus::INITIAL
        })
    };
    Some(Remedy::Replicas(failing.iter().map(|id| PartitionId(*id)).filter(can_move).collect()))
}

/// The request that moves one replica of [`Remedy::Replicas`].
pub fn request_for(addr: &str, id: PartitionId, wall_secs: i64) -> DecommissionRequest {
    DecommissionRequest {
        from: addr.to_owned(),
        weight: REPLICA_WEIGHT,
        kind: DecommissionType::AUTO,
        term: generation(wall_secs),
        condition: format!("autoDecommission_dp({id})"),
        actor: Actor::task("bad disk"),
        ..DecommissionRequest::default()
    }
}
