//! Routes of the disks of data nodes: views, decommission, and recovery of bad ones.

use super::addr::check_ip;
use super::data_node::{DRAIN, known};
use super::look;
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::List;
use crate::ids::PartitionId;
use crate::master::moves::DiskDecommission;
use crate::model::{DataNode, DecommissionDisk, DecommissionStatus, DecommissionType, Key};
use crate::plan::moves::drain::is_in_progress;
use crate::state::Txn;
use crate::view::disk::{
    DecommissionDiskInfo, DecommissionDisksResponse, DecommissionFailedDiskInfo,
    DecommissionInfoStat, DecommissionProgress, DecommissionTokenStatus, DiskInfo, DiskInfos,
};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::report::BadDiskRecoverProgress;
use crate::wire::request::DiskRequest;
use crate::wire::task::Subject;
use crate::{go, master};
use bytes::Bytes;
use std::sync::Arc;

/// A disk.
pub(super) const DISK: &[Input] = &[must("addr", Text), must("disk", Text)];
/// A disk and how it is decommissioned. Other routes about a disk read that too.
const OPTIONS: &[Input] = &[
    must("addr", Text),
    must("disk", Text),
    may("diskDisable", Bool),
    may("decommissionType", I32),
    may("count", I32),
];

pub const ROUTES: &[Route] = &[
    open(
        "/admin/queryDiskDecommissionInfoStat",
        GET,
        Leader,
        Read,
        Reader,
        "running decommissions by disk",
    )
    .to(&disk_repairs),
    open(
        "/admin/queryDataNodeDecommissionInfoStat",
        GET,
        Leader,
        Read,
        Reader,
        "running decommissions by data node",
    )
    .to(&node_repairs),
    open(
        "/admin/queryDecommissionToken",
        GET_POST,
        Leader,
        Read,
        Reader,
        "decommission tokens of all node sets",
    )
    .to(&tokens),
    open(
        "/admin/queryDecommissionFailedDisk",
        GET,
        Leader,
        Read,
        Reader,
        "disks whose decommission failed",
    )
    .reads(&[must("decommissionType", I32)])
    .to(&failed_disks),
    open(
        "/admin/abortDecommissionDisk",
        GET_POST,
        Leader,
        Change,
        Operator,
        "abort a disk decommission",
    )
    .reads(DISK)
    .to(&abort),
    route("/disk/decommission", GET_POST, Leader, Change, Operator, "decommission a disk")
        .ticket(0xd0500, "master:decommissiondisk")
        .limiter("decommissiondisk")
        .reads(OPTIONS)
        .reads(DRAIN)
        .reads(&[may("targetAddr", Text)])
        .strict()
        .dry_runs()
        .to(&decommission),
    route(
        "/disk/recommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "return a decommissioned disk to service",
    )
    .ticket(0xd0a00, "master:recommissiondisk")
    .reads(DISK)
    .dry_runs()
    .to(&recommission),
    open(
        "/disk/restoreStoppedAutoDecommissionDisk",
        GET_POST,
        Leader,
        Change,
        Operator,
        "resume a stopped automatic decommission (always fails, as in v3.5.3)",
    )
    .reads(OPTIONS)
    .to(&restore_stopped),
    open(
        "/disk/queryDecommissionProgress",
        GET_POST,
        Leader,
        Read,
        Reader,
        "progress of a disk decommission",
    )
    .reads(OPTIONS)
    .to(&progress),
    open(
        "/disk/deleteDecommissionDiskRecord",
        GET_POST,
        Leader,
        Change,
        Operator,
        "delete the decommission record of a disk",
    )
    .reads(OPTIONS)
    .to(&delete_decommission_record),
    open(
        "/disk/pauseDecommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "pause a disk decommission",
    )
    .reads(OPTIONS)
    .dry_runs()
    .to(&pause),
    open(
        "/disk/queryDecommissionFailedDps",
        GET_POST,
        Leader,
        Read,
        Reader,
        "partitions that failed in a disk decommission",
    )
    .reads(OPTIONS)
    .to(&failed_partitions),
    open("/disk/queryBadDisks", GET_POST, Leader, Read, Reader, "list bad disks").to(&bad),
    open("/disk/queryDisks", GET_POST, Leader, Read, Reader, "list all disks")
        .reads(&[may("addr", Text)])
        .to(&list),
    open("/disk/detail", GET_POST, Leader, Read, Reader, "details of a disk")
        .reads(DISK)
        .to(&detail),
    open(
        "/disk/queryAllDecommissionDisk",
        GET_POST,
        Leader,
        Read,
        Reader,
        "list all disk decommission records",
    )
    .reads(&[may("decommissionType", I32), may("showAll", Bool)])
    .to(&all_records),
    open(
        "/disk/cancelDecommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "cancel a disk decommission",
    )
    .reads(OPTIONS)
    .dry_runs()
    .to(&cancel),
    open("/disk/recoverBadDisk", GET_POST, Leader, Change, Operator, "recover a bad disk")
        .reads(OPTIONS)
        .to(&recover_bad),
    open(
        "/disk/queryBadDiskRecoverProgress",
        GET_POST,
        Leader,
        Read,
        Reader,
        "progress of a bad disk recovery",
    )
    .reads(OPTIONS)
    .to(&recover_progress),
    open(
        "/disk/deleteLostDisk",
        GET_POST,
        Leader,
        Change,
        Operator,
        "remove a lost disk from its node",
    )
    .reads(DISK)
    .to(&delete_lost),
    open("/disk/reloadDisk", GET_POST, Leader, Change, Operator, "reload a lost disk")
        .reads(DISK)
        .to(&reload),
    open(
        "/disk/deleteBackupDirectories",
        GET_POST,
        Leader,
        Change,
        Operator,
        "delete the replica backup directories on a disk",
    )
    .reads(OPTIONS)
    .to(&delete_backups),
    open(
        "/disk/queryBackupDirectories",
        GET_POST,
        Leader,
        Read,
        Reader,
        "list the replica backup directories on a disk",
    )
    .reads(OPTIONS)
    .to(&backups),
];

/// `decommissionType` that stands for every type.
const EVERY_TYPE: i32 = 3;

/// A disk that a request names.
struct Place {
    addr: String,
    disk: String,
}

impl Place {
    /// Reads `addr` and `disk`.
    async fn read(ctx: &Ctx) -> Result<Self, ApiError> {
        Self::named(ctx, &ctx.form()?).await
    }

    async fn named(ctx: &Ctx, p: &Params) -> Result<Self, ApiError> {
        let addr = ctx.addr(p).await?;
        Ok(Self { addr, disk: p.required("disk")?.to_owned() })
    }

    /// Reads the disk, and checks the parameters that only a decommission needs.
    async fn read_with_options(ctx: &Ctx) -> Result<Self, ApiError> {
        Ok(Self::read_request(ctx, &ctx.form()?).await?.0)
    }

    async fn read_request(ctx: &Ctx, p: &Params) -> Result<(Self, DiskDecommission), ApiError> {
        let place = Self::named(ctx, p).await?;
        let disable = p.value_or("diskDisable", true)?;
        let kind = p.decommission_type()?;
        let count = i64::from(p.legal_i32("count")?);
        let request = DiskDecommission {
            addr: place.addr.clone(),
            disk: place.disk.clone(),
            count,
            disable,
            kind,
            ..DiskDecommission::default()
        };
        Ok((place, request))
    }

    /// v3.5.3's name of the disk.
    fn name(&self) -> String {
        format!("{}_{}", self.addr, self.disk)
    }

    fn record(&self, ctx: &Ctx) -> Option<Arc<DecommissionDisk>> {
        ctx.master.state().decommission_disks.get(&(self.addr.clone(), self.disk.clone())).cloned()
    }

    fn key(&self) -> String {
        Key::DecommissionDisk(self.addr.clone(), self.disk.clone()).to_string()
    }

    fn node(&self, ctx: &Ctx) -> Result<Arc<DataNode>, ApiError> {
        known(&ctx.master.state(), &self.addr)
    }

    /// Sends the node a request about the disk.
    async fn ask(&self, ctx: &Ctx, opcode: Opcode) -> Result<Bytes, ApiError> {
        let request = DiskRequest { disk_path: self.disk.clone() };
        ctx.master
            .call(&self.addr, opcode, Subject::Node, request)
            .await
            .map_err(|e| ApiError::internal(e.to_string()))
    }

    /// Deletes the disk's record, its success mark and the mark that keeps new partitions off it.
    fn forget(&self, txn: &mut Txn) {
        if txn.read::<DecommissionDisk>(&self.key()).is_some() {
            txn.delete::<DecommissionDisk>(&self.key());
        }
        let Some(node) = txn.data_node_by_addr(&self.addr) else { return };
        let without =
            |list: &List<String>| list.iter().filter(|disk| **disk != self.disk).cloned().collect();
        let changed = DataNode {
            decommissioned_disks: without(&node.decommissioned_disks),
            decommission_success_disks: without(&node.decommission_success_disks),
            ..(*node).clone()
        };
        if changed != *node {
            txn.put(changed);
        }
    }
}

/// `/disk/queryDisks`.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = p.optional("addr");
    if let Some(addr) = addr {
        check_ip(addr)?;
    }
    Ok(Reply::ok(&look(&ctx, |cluster| DiskInfos::of(cluster, addr))))
}

/// `/disk/queryBadDisks`.
pub async fn bad(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, DiskInfos::bad)))
}

/// `/disk/detail`.
pub async fn detail(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read(&ctx).await?;
    let node = place.node(&ctx)?;
    let disk = look(&ctx, |cluster| DiskInfo::of(cluster, &node, &place.disk));
    Ok(Reply::ok(&disk.ok_or_else(|| no_disk(&node))?))
}

fn no_disk(node: &DataNode) -> ApiError {
    let disks =
        if node.all_disks.is_empty() { "none".to_owned() } else { node.all_disks.join(", ") };
    ApiError::internal("disk not exists").more(format!("disks reported by the node: {disks}"))
}

/// `/disk/decommission`.
pub async fn decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (place, mut request) = Place::read_request(&ctx, &p).await?;
    request.raft_force = p.raft_force()?;
    request.verifies_bytes = p.verifies_bytes()?;
    request.weight = p.weight()?;
    let node = place.node(&ctx)?;
    let state = ctx.master.state();
    // A node that has started without the disk no longer lists it.
    if !node.all_disks.contains(&place.disk)
        && crate::plan::moves::disks::on_disk(&state, &place.addr, &place.disk).next().is_none()
    {
        return Err(no_disk(&node));
    }
    if let Some(target) = p.optional("targetAddr") {
        request.to = ctx.resolved(target).await;
        if request.to == node.addr {
            return Err(ApiError::param("the target must be another node"));
        }
        super::data_node::check_target(&ctx, &node, &*known(&state, &request.to)?)?;
    }
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::preview::preview_disk(&ctx.master, &request)));
    }
    master::moves::drains::disks::decommission_disk(&ctx.master, &ctx.actor(), &request).await?;
    Ok(Reply::text(format!(
        "decommission disk [{}:{}] submited!need check status later!",
        place.addr, place.disk
    )))
}

fn no_task(action: &str, blank: &str, place: &Place) -> ApiError {
    let Place { addr, disk } = place;
    ApiError::param(format!(
        "action[{action}]cannot found decommission task for {blank}node[{addr}] disk[{disk}], may be already offline"
    ))
}

/// `/disk/queryDecommissionProgress`.
pub async fn progress(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    if let Some(record) = place.record(&ctx) {
        return Ok(Reply::ok(&look(&ctx, |cluster| DecommissionProgress::of(cluster, &record))));
    }
    let in_use = |node: Arc<DataNode>| {
        node.all_disks.contains(&place.disk) && !node.decommissioned_disks.contains(&place.disk)
    };
    if place.node(&ctx).is_ok_and(in_use) {
        return Ok(Reply::ok(&DecommissionProgress::initial()));
    }
    Err(no_task("queryDiskDecoProgress", "", &place))
}

/// `/disk/queryDecommissionFailedDps`: partitions that could not leave the disk.
pub async fn failed_partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    let state = ctx.master.state();
    let failed = state.data_partitions_leaving(&place.addr).filter(|dp| {
        dp.decommission_src_disk_path == place.disk
            && dp.decommission_status == DecommissionStatus::FAIL
    });
    let ids: List<PartitionId> = failed.map(|dp| dp.partition_id).collect();
    Ok(Reply::ok(&ids))
}

/// `/disk/queryAllDecommissionDisk`. Without `showAll` only failed, running and marked disks.
pub async fn all_records(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let kind = p.legal_i32("decommissionType")?;
    let show_all = p.bool_val_or("showAll", false)?;
    let open = [DecommissionStatus::FAIL, DecommissionStatus::RUNNING, DecommissionStatus::MARKED];
    let infos = look(&ctx, |cluster| {
        let records = cluster.state.decommission_disks.values();
        let wanted = records.filter(|record| {
            is_of_type(record, kind) && (show_all || open.contains(&record.decommission_status))
        });
        let infos = wanted.map(|record| DecommissionDiskInfo {
            src_addr: record.src_addr.clone(),
            disk_path: record.disk_path.clone(),
            progress_info: DecommissionProgress::of(cluster, record),
        });
        infos.collect()
    });
    Ok(Reply::ok(&DecommissionDisksResponse { infos }))
}

fn is_of_type(record: &DecommissionDisk, kind: i32) -> bool {
    kind == EVERY_TYPE
        || u32::try_from(kind).is_ok_and(|kind| record.decommission_type == DecommissionType(kind))
}

/// `/admin/queryDecommissionFailedDisk`.
pub async fn failed_disks(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let kind = parse::<i32>("decommissionType", p.required("decommissionType")?)?;
    let state = ctx.master.state();
    let failed = state
        .decommission_disks
        .values()
        .filter(|record| record.decommission_status == DecommissionStatus::FAIL);
    let infos: Vec<_> = failed
        .filter(|record| is_of_type(record, kind))
        .map(|record| DecommissionFailedDiskInfo::of(record))
        .collect();
    Ok(Reply::ok(&infos))
}

async fn delete_record(
    ctx: &Ctx,
    place: &Place,
    missing: impl Fn() -> ApiError + Sync,
) -> Result<(), ApiError> {
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            txn.read::<DecommissionDisk>(&place.key()).ok_or_else(&missing)?;
            txn.delete::<DecommissionDisk>(&place.key());
            Ok(())
        })
        .await
}

/// `/disk/deleteDecommissionDiskRecord`.
pub async fn delete_decommission_record(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    delete_record(&ctx, &place, || no_task("deleteDecommissionDiskRecord", " ", &place)).await?;
    Ok(Reply::text("success"))
}

/// `/admin/abortDecommissionDisk`: deletes only the record.
pub async fn abort(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read(&ctx).await?;
    let Place { addr, disk } = &place;
    delete_record(&ctx, &place, || {
        ApiError::param(format!("decommission datanode {addr} disk {disk} not found"))
    })
    .await?;
    Ok(Reply::text(format!("cancel decommission datanode({addr}) disk({disk}) success")))
}

/// `/disk/restoreStoppedAutoDecommissionDisk`: always refuses, because v3.5.3 has its test
/// inverted. Without a record v3.5.3 closes the connection.
pub async fn restore_stopped(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    Err(ApiError::internal(format!("cannot find auto decommission disk {}", place.name()))
        .more("to start a decommission manually: cfs-master ctl disk drain ADDR DISK"))
}

/// `/disk/pauseDecommission`.
pub async fn pause(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    place.record(&ctx).ok_or_else(|| no_task("queryDiskDecoProgress", "", &place))?;
    let Place { addr, disk } = &place;
    let failed = go::text::list(
        master::moves::drains::disks::pause_disk(&ctx.master, &ctx.actor(), addr, disk).await?,
    );
    Ok(Reply::text(format!(
        "cancel decommission data node [{addr}] disk[{disk}] successfully with failed dp {failed}"
    )))
}

/// `/disk/cancelDecommission`.
pub async fn cancel(ctx: Ctx) -> Result<Reply, ApiError> {
    const ACTION: &str = "cancelDecommissionDisk";
    let place = Place::read_with_options(&ctx).await?;
    let record = place.record(&ctx).ok_or_else(|| no_task(ACTION, "", &place))?;
    if place.node(&ctx).is_err() {
        return Err(ApiError::param(format!(
            "action[{ACTION}]cannot find dataNode[{}]",
            place.addr
        )));
    }
    if matches!(record.decommission_status, DecommissionStatus::SUCCESS | DecommissionStatus::FAIL)
    {
        let (name, status) = (place.name(), record.decommission_status.0);
        return Err(ApiError::param(format!(
            "action[{ACTION}] disk {name} status {status} do not support cancel"
        ))
        .more("the decommission has already finished"));
    }
    master::moves::drains::disks::cancel_disk(&ctx.master, &ctx.actor(), &place.addr, &place.disk)
        .await?;
    Ok(Reply::text(format!("cancel decommission disk[{}] successfully ", place.name())))
}

/// `/disk/recommission`: the disk may be used again.
pub async fn recommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read(&ctx).await?;
    let Place { addr, disk } = &place;
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let node = txn.data_node_by_addr(addr).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
            if let Some(record) = txn.read::<DecommissionDisk>(&place.key()) {
                let status = record.decommission_status;
                if is_in_progress(status) {
                    let text = status.text();
                    return Err(ApiError::internal(format!("disk.decommissionStatus is {text}, can't do recommission")));
                }
            }
            if node.bad_disks.contains(disk) {
                return Err(ApiError::internal(format!("disk {disk} on dataNode {addr} is bad disk, can't delete decommissionedDisk record")));
            }
            place.forget(txn);
            Ok(())
        })
        .await?;
    Ok(Reply::text(format!(
        "receive recommissionDisk node[{addr}] disk[{disk}] task, and recommission successfully"
    )))
}

/// `/disk/recoverBadDisk`.
pub async fn recover_bad(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    let node = place.node(&ctx)?;
    let bad = look(&ctx, |cluster| {
        cluster.data_node(&node.addr).bad_disk_stats.iter().any(|bad| bad.disk_path == place.disk)
    });
    if !bad {
        let Place { addr, disk } = &place;
        return Err(ApiError::param(format!(
            "disk {disk} is not bad disk on dataNode {addr}, do not support recover"
        )));
    }
    place.ask(&ctx, Opcode::RECOVER_BAD_DISK).await?;
    Ok(Reply::text(format!("recover bad disk[{}] task is submit ", place.name())))
}

/// `/disk/queryBadDiskRecoverProgress`: what the node says.
pub async fn recover_progress(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    place.node(&ctx)?;
    let answer = place.ask(&ctx, Opcode::QUERY_BAD_DISK_RECOVER_PROGRESS).await?;
    go::json::parse(&answer).map_err(|e| ApiError::internal(e.to_string()))?;
    let progress: BadDiskRecoverProgress =
        serde_json::from_slice(&answer).map_err(|e| ApiError::internal(e.to_string()))?;
    Ok(Reply::ok(&progress))
}

/// `/disk/deleteBackupDirectories`.
pub async fn delete_backups(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    place.node(&ctx)?;
    place.ask(&ctx, Opcode::DELETE_BACKUP_DIRECTORIES).await?;
    Ok(Reply::text(format!(
        "All backup directories in disk({}) is sumbited,please check later",
        place.name()
    )))
}

/// `/disk/queryBackupDirectories`. Disk and address are swapped in the text, as in v3.5.3.
pub async fn backups(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read_with_options(&ctx).await?;
    let node = place.node(&ctx)?;
    let ids = look(&ctx, |cluster| {
        let backups = cluster
            .data_node(&node.addr)
            .backup_partitions
            .iter()
            .filter(|backup| backup.disk == place.disk);
        go::text::list(backups.map(|backup| backup.partition_id))
    });
    Ok(Reply::text(format!(
        "There are backup directoires for({ids}) left on disk({}) datanode({})",
        place.addr, place.disk
    )))
}

/// Sends `opcode` for a lost disk without partitions, then deletes its decommission record.
async fn lost(ctx: &Ctx, place: &Place, left: &str, opcode: Opcode) -> Result<(), ApiError> {
    let node = place.node(ctx)?;
    let disk = &place.disk;
    if !look(ctx, |cluster| cluster.data_node(&node.addr).lost_disks.contains(disk)) {
        return Err(ApiError::internal(format!("disk {disk} is not lost")));
    }
    let state = ctx.master.state();
    let mut there = state
        .data_partitions_on(&node.addr)
        .filter(|dp| !dp.is_discard && dp.disk_on(&node.addr) == Some(disk));
    if there.next().is_some() {
        return Err(ApiError::internal(format!("disk {disk} still has partitions{left}"))
            .more("drain the disk first: cfs-master ctl disk drain ADDR DISK"));
    }
    place.ask(ctx, opcode).await?;
    let forgotten = ctx.master.commit(ctx.route.path, |_, txn| {
        place.forget(txn);
        Ok(())
    });
    forgotten.await
}

/// `/disk/deleteLostDisk`.
pub async fn delete_lost(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read(&ctx).await?;
    lost(&ctx, &place, ", can't delete", Opcode::DELETE_LOST_DISK).await?;
    Ok(Reply::text(format!("delete lost disk[{}] success", place.name())))
}

/// `/disk/reloadDisk`.
pub async fn reload(ctx: Ctx) -> Result<Reply, ApiError> {
    let place = Place::read(&ctx).await?;
    lost(&ctx, &place, " not decommission", Opcode::RELOAD_DISK).await?;
    Ok(Reply::text(format!("reload disk[{}] success", place.name())))
}

/// `/admin/queryDecommissionToken`.
pub async fn tokens(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, DecommissionTokenStatus::all)))
}

/// `/admin/queryDiskDecommissionInfoStat`.
pub async fn disk_repairs(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, |cluster| DecommissionInfoStat::all(cluster, true))))
}

/// `/admin/queryDataNodeDecommissionInfoStat`.
pub async fn node_repairs(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, |cluster| DecommissionInfoStat::all(cluster, false))))
}
