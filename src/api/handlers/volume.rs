//! Volumes: creating, showing, changing and deleting them.

mod create;
pub mod flow;
mod shared;
mod update;

use crate::master;
use crate::mutants::mutant;
use crate::plan::cluster::partition::{forbids_proto_0, live_hosts};
pub use update::auth_key;
pub(super) use update::{is_auth_key, wrong_key};

use super::look;
use crate::api::access::programs;
use crate::api::load::cache::cached;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::hooks;
use crate::model::{PartitionKind, Volume, VolumeType};
use crate::plan::cluster::Cluster;
use crate::plan::placement::zone_check;
use crate::plan::volumes::storage_class::{available, class_name, class_names, scope};
use crate::plan::volumes::volume;
use crate::plan::volumes::writes::note_reopening;
use crate::view::tx_mask;
use crate::view::volume::{SimpleVolView, VolInfo};
use crate::wire::reply::{ApiError, code, errors, quoted};
use std::sync::Arc;

/// Transactions of a volume.
const TRANSACTIONS: &[Input] = &[
    may("enableTxMask", Text),
    may("txForceReset", Bool),
    may("txTimeout", U64),
    may("txConflictRetryNum", U64),
    may("txConflictRetryInterval", U64),
];

pub const ROUTES: &[Route] = &[
    open("/vol/forbidden", GET_POST, Leader, Change, Owner, "forbid or allow writes to a volume")
        .reads(&[must("name", Text), must("forbidden", Bool)])
        .dry_runs()
        .to(&set_forbidden),
    open(
        "/vol/auditlog",
        GET_POST,
        Leader,
        Change,
        Owner,
        "disable (enable=true) or enable a volume's audit log on its meta nodes",
    )
    .reads(&[must("name", Text), must("enable", Bool)])
    .to(&set_audit_log),
    route("/admin/createVol", GET_POST, Leader, Change, Role::ObjectNode, "create a volume")
        .ticket(0x90100, "master:createvol")
        .limiter("admincreatevol")
        .waits_for_nodes()
        .reads(&[
            must("name", Text),
            must("owner", Text),
            must("capacity", U32),
            may("mpCount", I64),
            may("dpCount", I64),
            may("dpSize", I64),
            may("replicaNum", U32),
            may("ebsBlkSize", U32),
            may("deleteLockTime", I64),
            may("volStorageClass", U32),
            may("volType", U32),
            may("allowedStorageClass", Text),
            may("followerRead", Bool),
            may("metaFollowerRead", Bool),
            may("maximallyRead", Bool),
            may("authenticate", Bool),
            may("crossZone", Bool),
            may("normalZonesFirst", Bool),
            may("zoneName", Text),
            may("description", Text),
            may("domainId", U64),
            may("qosEnable", Bool),
            may("flowRKey", I64),
            may("flowWKey", I64),
            may("enablePosixAcl", Bool),
            may("dpReadOnlyWhenVolFull", Bool),
            may("enableQuota", Bool),
            may("trashInterval", I64),
            may("accessTimeValidInterval", I64),
            may("enablePersistAccessTime", Bool),
        ])
        .reads(TRANSACTIONS)
        .reads(shared::ATTRIBUTES)
        .dry_runs()
        .called_by(&[Program::ObjectNode, Program::Csi])
        .to(&create),
    open("/admin/getVol", GET, Leader, Read, Reader, "full attributes of a volume (simple view)")
        .limiter("admingetvol")
        .reads(&[must("name", Text)])
        .to(&get),
    route(
        "/vol/delete",
        GET_POST,
        Leader,
        Change,
        Owner,
        "delete a volume, or cancel a delayed deletion",
    )
    .ticket(0x90200, "master:deletevol")
    .limiter("admindeletevol")
    .reads(&[
        must("name", Text),
        must("authKey", Text),
        may("delete", Bool),
        may("forceDelVol", Bool),
    ])
    .strict()
    .dry_runs()
    .called_by(&[Program::ObjectNode, Program::Csi])
    .to(&delete),
    route("/vol/update", GET_POST, Leader, Change, Owner, "change volume attributes")
        .ticket(0x90300, "master:updatevol")
        .limiter("adminupdatevol")
        .reads(&[
            must("name", Text),
            must("authKey", Text),
            may("description", Text),
            may("zoneName", Text),
            may("crossZone", Bool),
            may("capacity", U64),
            may("deleteLockTime", I64),
            may("leaderRetryTimeout", I64),
            may("enablePosixAcl", Bool),
            may("enableQuota", Bool),
            may("txOpLimit", I64),
            may("authenticate", Bool),
            may("followerRead", Bool),
            may("metaFollowerRead", Bool),
            may("maximallyRead", Bool),
            may("directRead", Bool),
            may("ignoreTinyRecover", Bool),
            may("dpReadOnlyWhenVolFull", Bool),
            may("trashInterval", I64),
            may("accessTimeValidInterval", I64),
            may("enablePersistAccessTime", Bool),
            may("autoDpMetaRepair", Bool),
            may("forbidWriteOpOfProtoVersion0", Bool),
            may("dpSelectorName", Text),
            may("dpSelectorParm", Text),
            may("volStorageClass", U32),
            may("ebsBlkSize", I64),
            may("quotaClass", U32),
            may("quotaOfStorageClass", U64),
            may("replicaNum", I32),
        ])
        .reads(TRANSACTIONS)
        .reads(shared::ATTRIBUTES)
        .dry_runs()
        .to(&update),
    route("/vol/shrink", GET_POST, Leader, Change, Owner, "reduce the capacity of a volume")
        .ticket(0x90400, "master:volshrink")
        .limiter("adminvolshrink")
        .reads(&[must("name", Text), must("authKey", Text), may("capacity", U32)])
        .to(&shrink),
    route("/vol/expand", GET_POST, Leader, Change, Owner, "increase the capacity of a volume")
        .ticket(0x90500, "master:volexpand")
        .limiter("adminvolexpand")
        .reads(&[must("name", Text), must("authKey", Text), must("capacity", U32)])
        .called_by(&[Program::Csi])
        .to(&expand),
    open("/vol/list", GET, Leader, Read, Reader, "list volumes by substring")
        .limiter("adminlistvols")
        .reads(&[may("keywords", Text)])
        .to(&list),
    open(
        "/vol/setDpRepairBlockSize",
        GET_POST,
        Leader,
        Change,
        Owner,
        "set the repair block size of a volume",
    )
    .reads(&[must("name", Text), must("dpRepairBlockSize", U64)])
    .to(&set_repair_block_size),
    route(
        "/vol/addAllowedStorageClass",
        GET_POST,
        Leader,
        Change,
        Owner,
        "add a storage class to a volume",
    )
    .ticket(0x90501, "master:voladdallowedStorageClass")
    .limiter("adminvoladdallowedstorageclass")
    .reads(&[
        must("name", Text),
        must("authKey", Text),
        may("allowedStorageClass", U32),
        may("ebsBlkSize", U32),
        may("force", Bool),
    ])
    .to(&add_storage_class),
    open(
        "/vol/setTrashInterval",
        GET_POST,
        Leader,
        Change,
        Owner,
        "set the trash interval of a volume",
    )
    .reads(&[must("name", Text), must("authKey", Text), may("trashInterval", I64)])
    .to(&set_trash_interval),
];

/// Bytes that data nodes repair at a time: the range, and what 0 means.
const REPAIR_BLOCK_SIZE: std::ops::RangeInclusive<u64> = 131_072..=5_242_880;
const REPAIR_BLOCK_SIZE_DEFAULT: u64 = 524_288;

pub(crate) fn named(ctx: &Ctx, name: &str) -> Result<Arc<Volume>, ApiError> {
    ctx.master.state().volume_by_name(name).cloned().ok_or_else(|| unknown(name))
}

fn unknown(name: &str) -> ApiError {
    errors::VOL_NOT_EXISTS.more(format!("volume {} does not exist", quoted(name)))
}

/// `/admin/createVol`.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let mut new = create::new_volume(
        &p,
        &ctx.master.moment().view(&ctx.master.live().reports),
        &ctx.master.config,
    )?;
    if programs::is_creation_by_csi(&ctx) && !p.has("dpReadOnlyWhenVolFull") {
        new.record.dp_read_only_when_vol_full = !ctx.master.state().settings.csi_capacity_off;
    }
    let name = new.record.name.clone();
    let partitions =
        master::volumes::volume::create_volume(&ctx.master, new).await.map_err(|why| {
            // Only the SDK's object node needs this code. Scripts expect that of v3.5.3.
            match why.code == errors::DUPLICATE_VOL.code
                && !programs::is_from_sdk(&ctx)
                && !mutant!("a script gets the SDK's code for a name that is taken")
            {
                true => why.with_code(code::INTERNAL_ERROR),
                false => why,
            }
        })?;
    Ok(Reply::text(format!(
        "create vol[{name}] successfully, has allocate [{partitions}] data partitions"
    )))
}

/// `/admin/getVol`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || {
        let volume = named(&ctx, ctx.form()?.name()?)?;
        let flow = hooks::flow_use(&ctx.master, &volume);
        let checked =
            ctx.master.live().checks.found().get(&(PartitionKind::Data, volume.id)).cloned();
        let mut view =
            look(&ctx, |cluster| SimpleVolView::of(cluster, &volume, flow, checked.as_deref()));
        view.blobstore_addr.clone_from(&ctx.master.config.blobstore_addr);
        Ok(Reply::ok(&view))
    })
}

/// `/vol/list`.
pub async fn list(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || {
        let p = ctx.form()?;
        let part = p.get("keywords");
        let volumes = look(&ctx, |cluster| {
            let found = cluster.state.volumes.values().filter(|volume| volume.name.contains(part));
            found.map(|volume| VolInfo::of(cluster, volume)).collect::<Vec<_>>()
        });
        Ok(Reply::ok(&volumes))
    })
}

/// Commits the record that `wanted` makes of the present one, if [`update::check`] accepts it.
async fn change(
    ctx: &Ctx,
    p: &Params,
    name: &str,
    wanted: impl Fn(&Cluster<'_>, &Volume) -> Result<Volume, ApiError> + Sync,
) -> Result<Volume, ApiError> {
    let master = &ctx.master;
    let used = look(ctx, |cluster| {
        let volume = cluster.state.volume_by_name(name)?;
        Some(volume::used_bytes(cluster, volume))
    });
    let used = used.ok_or_else(|| unknown(name))?;
    let auth_key = p.get("authKey").to_owned();
    let changed = master
        .commit(ctx.route.path, |state, txn| {
            let present = txn.volume_by_name(name).ok_or_else(|| unknown(name))?;
            let moment = master.moment_of(state);
            let wanted = {
                let live = master.live();
                wanted(&moment.view(&live.reports), &present)?
            };
            let cluster = &master.config.cluster_name;
            let zone = |volume: &Volume| {
                zone_check::zone_name(&moment.view(&master.live().reports), volume)
            };
            let mut changed = update::check(cluster, &present, wanted, &auth_key, used, zone)?;
            note_reopening(&moment.view(&master.live().reports), &present, &mut changed);
            if changed.capacity < present.capacity && !mutant!("an unreported partition is empty") {
                volume::known_use(&moment.view(&master.live().reports), &present)?;
            }
            txn.put(changed.clone());
            Ok(changed)
        })
        .await;
    // A failed write is wrapped like the other refusals of this operation.
    changed.map_err(|e| match e {
        e if e == errors::PERSISTENCE_BY_RAFT => {
            update::refused(&master.config.cluster_name, name, &e)
        }
        e => e,
    })
}

/// `/vol/update`.
pub async fn update(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?.to_owned();
    let changed =
        change(&ctx, &p, &name, |cluster, present| update::wanted(&p, cluster.state, present))
            .await?;
    if p.has("enableTxMask") || p.has("txTimeout") {
        let mask = tx_mask::text(changed.enable_transaction);
        let timeout = changed.tx_timeout;
        return Ok(Reply::text(format!(
            "update vol[{name}] successfully, txTimeout[{timeout}] enableTransaction[{mask}]"
        )));
    }
    Ok(Reply::text(format!("update vol[{name}] successfully")))
}

/// `refuse` gets the new capacity, the present one, and the smallest possible one.
async fn resize(
    ctx: Ctx,
    refuse: fn(u64, u64, u64) -> Option<ApiError>,
) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?.to_owned();
    p.required("authKey")?;
    let capacity = u64::from(p.legal_u32("capacity")?);
    change(&ctx, &p, &name, |cluster, present| {
        let least = update::least_capacity(volume::used_bytes(cluster, present));
        match refuse(capacity, present.capacity, least) {
            Some(why) => Err(why),
            None => Ok(Volume { capacity, ..present.clone() }),
        }
    })
    .await?;
    Ok(Reply::text(format!("update vol[{name}] successfully\n")))
}

/// `/vol/expand`. A repeat succeeds. A capacity of 0 is also what a missing one is read as.
pub async fn expand(ctx: Ctx) -> Result<Reply, ApiError> {
    resize(ctx, |new, old, _| {
        (new < old || new == 0).then(|| {
            ApiError::param(format!(
                "expand capacity[{new}] should be larger than the old capacity[{old}]"
            ))
        })
    })
    .await
}

fn no_shrink(new: u64, old: u64, least: u64) -> Option<ApiError> {
    let range = match old.saturating_sub(1) {
        largest if least > largest => "the volume holds too much data to shrink".to_owned(),
        largest if least == largest => format!("the only valid capacity is {least} GB"),
        largest => format!("valid capacities are {least} to {largest} GB"),
    };
    (new >= old).then(|| {
        ApiError::param(format!(
            "shrink capacity[{new}] should be less than the old capacity[{old}]"
        ))
        .more(range)
    })
}

/// `/vol/shrink`.
pub async fn shrink(ctx: Ctx) -> Result<Reply, ApiError> {
    resize(ctx, no_shrink).await
}

/// `/vol/setTrashInterval`.
pub async fn set_trash_interval(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?.to_owned();
    p.required("authKey")?;
    let minutes = shared::trash_interval(&p, 0)?;
    change(&ctx, &p, &name, |_, present| Ok(Volume { trash_interval: minutes, ..present.clone() }))
        .await?;
    Ok(Reply::text(format!("update vol[{name}] TrashInterval to {minutes} min successfully\n")))
}

/// Changes one volume's record without checking `authKey`.
async fn set(
    ctx: &Ctx,
    name: &str,
    set: impl Fn(&mut Volume) -> Result<(), ApiError> + Sync,
) -> Result<(), ApiError> {
    let is_old = mutant!("a setting is put into an old record");
    let old = is_old.then(|| named(ctx, name)).transpose()?;
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            let present = txn.volume_by_name(name).ok_or_else(|| unknown(name))?;
            let mut changed = (**old.as_ref().unwrap_or(&present)).clone();
            set(&mut changed)?;
            let moment = ctx.master.moment_of(state);
            note_reopening(&moment.view(&ctx.master.live().reports), &present, &mut changed);
            txn.put(changed);
            Ok(())
        })
        .await
}

/// `/vol/setDpRepairBlockSize`. Out of range v3.5.3 sends an empty reply.
pub async fn set_repair_block_size(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let size = match p.value::<u64>("dpRepairBlockSize")? {
        0 => REPAIR_BLOCK_SIZE_DEFAULT,
        size => size,
    };
    if !REPAIR_BLOCK_SIZE.contains(&size) {
        let (least, most) = (REPAIR_BLOCK_SIZE.start(), REPAIR_BLOCK_SIZE.end());
        return Err(ApiError::param(format!(
            "dpRepairBlockSize({size}) should be between {least} and {most}"
        )));
    }
    set(&ctx, name, |volume| {
        volume.dp_repair_block_size = size;
        Ok(())
    })
    .await?;
    Ok(Reply::text(format!("set volume dp repair block size to ({size}) success")))
}

/// `/vol/forbidden`: forbids writes, or allows them again.
pub async fn set_forbidden(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let on = p.value::<bool>("forbidden")?;
    set(&ctx, name, |volume| {
        if volume.is_deleted() {
            let text = "vol has been mark delete, freeze operation is not allowed";
            return Err(ApiError::new(code::VOL_HAS_DELETED, text));
        }
        volume.forbidden = on;
        Ok(())
    })
    .await?;
    Ok(Reply::text(format!("set volume forbidden to ({on}) success")))
}

/// `/vol/auditlog`: `enable=true` switches the volume's audit log on meta nodes off, as in v3.5.3.
pub async fn set_audit_log(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let on = p.enable()?;
    set(&ctx, name, |volume| {
        volume.disable_audit_log = on;
        Ok(())
    })
    .await?;
    Ok(Reply::text(format!("set volume audit log to ({on}) success")))
}

/// `/vol/addAllowedStorageClass`.
pub async fn add_storage_class(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?.to_owned();
    p.required("authKey")?;
    let force = p.valid_or("force", false)?;
    if !crate::view::cluster::media_types_known(&ctx.master.state()) {
        let way_out =
            "set it with cfs-master ctl settings set LegacyDataMediaType 1 (SSD) or 2 (HDD)";
        return Err(ApiError::param("cluster media type still not set, can't add storage class")
            .more(way_out));
    }
    let class = p.valid_or("allowedStorageClass", 0)?;
    let block_size = p.legal_u32("ebsBlkSize")?;
    let class = update::addable(class)?;
    let fault_domain = ctx.master.config.fault_domain;
    change(&ctx, &p, &name, |cluster, present| {
        if !forbids_old_clients(cluster, present, force) {
            let way_out = match present.forbid_write_op_of_proto_ver0 {
                true => "wait until all of the volume's partitions have reported this setting, or use force=true",
                false => {
                    "first block writes from protocol version 0 clients: cfs-master ctl volume set NAME --option forbidWriteOpOfProtoVersion0=true"
                }
            };
            return Err(ApiError::new(code::VOL_NOT_EXISTS, "there is still some dp or mp not forbidden write").more(way_out));
        }
        let wanted = update::with_class(present, class, block_size)?;
        let available = available(cluster, &present.zone_name);
        if !available.contains(&class) {
            let (scope, class, cross) = (scope(&present.zone_name), class_name(class), present.cross_zone);
            let text = format!("{scope} has no resoure to support storageClass({class}), and be sure crossZone({cross}) enabled");
            return Err(ApiError::param(text).more(format!("available storage classes: {}", class_names(&available))));
        }
        if fault_domain {
            return Err(ApiError::internal("cluster fault domain is on, not support multiple allowedStorageClass at the same time"));
        }
        let versions = cluster.state.version_lists.get(&present.id).map_or(1, |list| list.versions.len());
        if versions != 1 {
            return Err(ApiError::internal(format!(
                "vol({name}) now has or used to have snapshot version, not support multiple allowedStorageClass, verListLen({versions})"
            )));
        }
        Ok(wanted)
    })
    .await?;
    Ok(Reply::text("success"))
}

/// Whether the volume keeps clients of protocol version 0 from writing. Without `force` all its
/// partitions must do so too; data partitions without a live host do not count.
fn forbids_old_clients(cluster: &Cluster<'_>, volume: &Volume, force: bool) -> bool {
    let data = |dp: &Arc<crate::model::DataPartition>| {
        live_hosts(cluster, &**dp).is_empty() || forbids_proto_0(cluster, &**dp)
    };
    let meta = |mp: &Arc<crate::model::MetaPartition>| forbids_proto_0(cluster, &**mp);
    volume.forbid_write_op_of_proto_ver0
        && (force
            || (cluster.state.data_partitions_of_volume(volume.id).all(data)
                && cluster.state.meta_partitions_of_volume(volume.id).all(meta)))
}

/// `/vol/delete`: after a delay, or at once (see [`master::volumes::marking::deletes_at_once`]). `delete=false`
/// takes back a deletion that still waits, and never deletes.
pub async fn delete(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let auth_key = p.required("authKey")?;
    let delete = p.valid_or("delete", true)?;
    p.valid_or("forceDelVol", false)?;
    let from = ctx.peer;
    let volume = named(&ctx, name)?;
    let is_key = |owner: &str| update::is_auth_key(auth_key, owner);
    let explained = |why: ApiError| {
        if why == errors::VOL_AUTH_KEY_NOT_MATCH { wrong_key(name, auth_key) } else { why }
    };
    if !delete && !mutant!("taking a deletion back deletes") {
        master::volumes::marking::undelete_volume(&ctx.master, ctx.route.path, name, is_key)
            .await
            .map_err(explained)?;
        return Ok(Reply::text(format!(
            "undelete vol: unforbid vol[{name}] successfully,from[{from}]"
        )));
    }
    // The CSI driver repeats a deletion until it succeeds.
    if volume.is_deleted() && is_key(&volume.owner) {
        return Ok(Reply::text(format!("vol[{name}] is already being deleted")));
    }
    if master::volumes::marking::deletes_at_once(&ctx.master, volume.id).await {
        may_be_deleted(&ctx, &volume).await?;
        master::volumes::marking::mark_volume_deleted(&ctx.master, ctx.route.path, name, is_key)
            .await
            .map_err(explained)?;
        return Ok(Reply::text(format!("delete vol[{name}] successfully,from[{from}]")));
    }
    if volume.is_deleted() {
        return Err(ApiError::new(
            code::VOL_HAS_DELETED,
            "vol has been mark delete, repeated deletions are not allowed",
        ));
    }
    may_be_deleted(&ctx, &volume).await?;
    master::volumes::marking::delete_volume_later(
        &ctx.master,
        ctx.route.path,
        name,
        auth_key,
        is_key,
    )
    .await
    .map_err(explained)?;
    Ok(Reply::text(format!("delete vol: forbid vol[{name}] successfully,from[{from}]")))
}

/// Refuses to delete a volume that is not empty. `volForceDeletion` allows it for replicated ones.
async fn may_be_deleted(ctx: &Ctx, volume: &Volume) -> Result<(), ApiError> {
    let (config, name) = (&ctx.master.config, &volume.name);
    if !config.volume_force_deletion {
        let (dentries, most) = (
            master::replicas::loading::count_dentries(&ctx.master, volume.id).await?,
            config.volume_deletion_dentry_threshold,
        );
        if dentries > most {
            return Err(ApiError::internal(format!(
                "vol {name} is not empty ! it's dentry count {dentries} > dentry count deletion threshold {most}, deletion not permitted ! "
            ))
            .more("delete its files first, or set volForceDeletion in the master configuration"));
        }
    }
    if volume.vol_type == VolumeType::COLD {
        let used = look(ctx, |cluster| volume::known_use(cluster, volume))?;
        if used > 0 {
            let text = format!("ec-vol can't be deleted if ec used size not equal 0, now({used})");
            return Err(ApiError::internal(text).more("delete its files first"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_shrink_says_what_is_possible() {
        let refused =
            |new, old, least| no_shrink(new, old, least).map(|why| why.text().into_owned());
        assert_eq!(refused(9, 10, 3), None);
        let text = "shrink capacity[10] should be less than the old capacity[10]";
        assert_eq!(refused(10, 10, 3), Some(format!("{text}; valid capacities are 3 to 9 GB")));
        assert_eq!(refused(10, 10, 9), Some(format!("{text}; the only valid capacity is 9 GB")));
        assert_eq!(
            refused(10, 10, 10),
            Some(format!("{text}; the volume holds too much data to shrink"))
        );
    }
}
