//! Routes of data partitions: creation, views, checks, decommission, discarding.

use super::addr::check_ip;
use super::disk::DISK;
use super::{data_node, look, volume};
use crate::api::load::cache::cached;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::number::parse_bool;
use crate::ids::{NodeSetId, PartitionId};
use crate::limits::DATA_PARTITIONS_PER_REQUEST_MAX;
use crate::master;
use crate::master::moves::filling::extents::last_extent;
use crate::master::replicas::partitions::create_data_partitions;
use crate::master::replicas::replica::Replicas;
use crate::master::scrub;
use crate::master::settings::UNFREEZE;
use crate::model::{DataPartition, MediaType, PartitionStatus, RestoreReplica, Volume};
use crate::mutants::mutant;
use crate::plan::cluster::partition::Partition;
use crate::plan::cluster::records::generation;
use crate::plan::moves::mark::DecommissionRequest;
use crate::plan::volumes::volume::{used_bytes, writable_by_media};
use crate::view::data_partition::{
    BadReplicaMetaResponse, DataPartitionDiagnosis, DataPartitionInfo,
    DecommissionDataPartitionInfo, DiscardDataPartitionInfos, DiskDataPartitionsView, assessment,
};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::task::Subject;
use futures::future::join_all;
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    open("/dataPartition/get", GET, Leader, Read, Reader, "details of one data partition")
        .limiter("admingetdatapartition")
        .reads(&[must("id", U64), may("name", Text)])
        .to(&get),
    route("/dataPartition/create", GET_POST, Leader, Change, Operator, "create data partitions")
        .ticket(0xb0100, "master:createdatapartition")
        .limiter("admincreatedatapartition")
        .waits_for_nodes()
        .reads(&[must("name", Text), must("count", I64), may("mediaType", U32), may("force", Bool)])
        .to(&create),
    route(
        "/dataPartition/changeleader",
        GET_POST,
        Leader,
        Change,
        Operator,
        "change the raft leader of a data partition",
    )
    .ticket(0xb0200, "master:changedatapartitionleader")
    .limiter("admindatapartitionchangeleader")
    .reads(&[must("addr", Text), must("id", U64)])
    .to(&change_leader),
    route(
        "/dataPartition/load",
        GET_POST,
        Leader,
        Change,
        Operator,
        "load and compare the replicas of a data partition",
    )
    .ticket(0xb0300, "master:loaddatapartition")
    .limiter("adminloaddatapartition")
    .reads(&[must("id", U64)])
    .to(&load),
    route(
        "/dataPartition/decommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "decommission one replica of a data partition",
    )
    .ticket(0xb0400, "master:decommissiondatapartition")
    .limiter("admindecommissiondatapartition")
    .reads(&[
        must("id", U64),
        must("addr", Text),
        may("dstNodeSet", U64),
        may("raftForceDel", Bool),
        may("verify", Text),
        may("weight", I64),
        may("decommissionType", I32),
        may("plan", Bool),
    ])
    .strict()
    .to(&decommission),
    open(
        "/dataPartition/diagnose",
        GET_POST,
        Leader,
        Read,
        Reader,
        "list unhealthy data partitions",
    )
    .limiter("admindiagnosedatapartition")
    .reads(&[may("ignoreDiscard", Bool)])
    .to(&diagnose),
    open(
        "/client/disk/partitions",
        GET,
        Leader,
        Read,
        Reader,
        "data partitions of one disk as last reported",
    )
    .reads(DISK)
    .to(&on_disk),
    open(
        "/dataPartition/resetDecommissionStatus",
        GET_POST,
        Leader,
        Change,
        Operator,
        "reset the decommission status of a data partition",
    )
    .reads(&[must("id", U64)])
    .to(&reset_decommission),
    open(
        "/dataPartition/queryDecommissionStatus",
        GET,
        Leader,
        Read,
        Reader,
        "decommission status of a data partition",
    )
    .reads(&[must("id", U64)])
    .reads(&[may("showQueuedTask", Bool)])
    .to(&decommission_status),
    open(
        "/dataPartition/queryDecommissionStatusUpdateRecords",
        GET,
        Leader,
        Read,
        Reader,
        "decommission status history of a data partition",
    )
    .reads(&[must("id", U64)])
    .to(&decommission_records),
    open(
        "/dataPartition/checkReplicaMeta",
        GET,
        Leader,
        Read,
        Reader,
        "find mismatches between hosts and raft members",
    )
    .to(&check_replica_meta),
    open(
        "/dataPartition/recoverReplicaMeta",
        GET,
        Leader,
        Change,
        Operator,
        "repair a mismatch between hosts and raft members",
    )
    .reads(&[must("id", U64)])
    .to(&recover_replica_meta),
    open(
        "/admin/resetDataPartitionRestoreStatus",
        GET_POST,
        Leader,
        Change,
        Operator,
        "reset the replica restore status of a data partition",
    )
    .reads(&[must("id", U64)])
    .to(&reset_restore),
    route(
        "/admin/setDpRdOnly",
        GET_POST,
        Leader,
        Change,
        Operator,
        "mark a data partition read-only",
    )
    .ticket(0xb0700, "master:setdprdonly")
    .limiter("adminsetdprdonly")
    .reads(&[must("id", U64), must("rdOnly", Bool)])
    .to(&set_read_only),
    open(
        "/admin/setDpDiscard",
        GET_POST,
        Leader,
        Change,
        Operator,
        "mark a data partition as discarded",
    )
    .limiter("adminsetdpdiscard")
    .reads(&[must("id", U64), must("dpDiscard", Bool), may("force", Bool)])
    .to(&set_discard),
    open("/admin/getDiscardDp", GET_POST, Leader, Read, Reader, "list discarded data partitions")
        .limiter("admingetdiscarddp")
        .to(&discarded),
];

/// The data partition of that id.
pub(super) fn known(ctx: &Ctx, id: PartitionId) -> Result<Arc<DataPartition>, ApiError> {
    ctx.master.state().data_partitions.get(&id).cloned().ok_or(errors::DATA_PARTITION_NOT_EXISTS)
}

/// The partition that `id` names.
pub(crate) fn named(ctx: &Ctx, p: &Params) -> Result<Arc<DataPartition>, ApiError> {
    known(ctx, p.partition_id()?)
}

fn unknown_text(id: PartitionId) -> String {
    format!("data partition[{id}] not found")
}

/// Changes a data partition's record.
async fn change(
    ctx: &Ctx,
    id: PartitionId,
    set: impl Fn(&mut DataPartition) + Sync,
) -> Result<(), ApiError> {
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let partition = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
            let mut changed = (*partition).clone();
            set(&mut changed);
            txn.put(changed);
            Ok(())
        })
        .await
}

/// `/dataPartition/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || {
        let p = ctx.form()?;
        let id = p.partition_id()?;
        let partition = known(&ctx, id).inspect_err(|_| {
            if p.has("name") {
                master::adoption::has_asked_for(&ctx.master, id);
            }
        })?;
        if p.optional("name").is_some_and(|name| name != *partition.vol_name) {
            return Err(errors::DATA_PARTITION_NOT_EXISTS.more(format!(
                "partition {id} belongs to another volume: {}",
                partition.vol_name
            )));
        }
        Ok(Reply::ok(&look(&ctx, |cluster| DataPartitionInfo::of(cluster, &partition))))
    })
}

/// `/dataPartition/create`.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let count = p.partition_count()?;
    let name = p.name()?;
    let media = MediaType(p.value_or("mediaType", 0)?);
    let force = p.bool_val_or("force", false)?;
    if count > DATA_PARTITIONS_PER_REQUEST_MAX as i64 {
        return Err(ApiError::param(format!(
            "count[{count}] exceeds maximum limit[{DATA_PARTITIONS_PER_REQUEST_MAX}]"
        )));
    }
    let record = volume::named(&ctx, name)?;
    let media = creatable_media(&record, media, &ctx)?;
    if !force {
        let most = ctx.master.config.writable_data_partitions_max;
        let now = look(&ctx, |cluster| {
            writable_by_media(cluster, &record).get(&media).copied().unwrap_or(0)
        });
        if now as u64 >= most {
            let media = media.0;
            let text = format!(
                "CheckReadWritableCntUnderLimit: mediatype({media}) RWDpCnt({now}) reach limit({most})"
            );
            return Err(ApiError::internal(text).more("force=true creates partitions anyway"));
        }
    }
    if record.is_deleted() {
        return Err(errors::VOL_NOT_EXISTS);
    }
    if record.capacity == 0 || is_full(&ctx, &record) {
        return Err(errors::VOL_NO_AVAILABLE_SPACE.more(format!(
            "the volume has reached its capacity of {} GB: increase it with cfs-master ctl volume set NAME --capacity SIZE",
            record.capacity
        )));
    }
    let counts = |ctx: &Ctx| {
        let state = ctx.master.state();
        (state.data_partitions.len(), state.data_partition_count_of(record.id))
    };
    let (all, before) = counts(&ctx);
    let mut left = usize::try_from(count).unwrap_or(0);
    while left > 0 {
        let state = ctx.master.state();
        if state.settings.disable_auto_allocate {
            return Err(
                ApiError::internal("cluster is disable auto allocate dataPartition").more(UNFREEZE)
            );
        }
        if state.volumes.get(&record.id).is_some_and(|volume| volume.forbidden) {
            return Err(ApiError::internal("volume is forbidden")
                .more("to allow writes again: cfs-master ctl volume set NAME --forbidden false"));
        }
        let created = create_data_partitions(&ctx.master, record.id, media, left).await;
        if let Some(why) = created.failed {
            return Err(why.into_internal());
        }
        left -= created.count;
    }
    let (_, after) = counts(&ctx);
    Ok(Reply::text(format!(
        " createDataPartition succeeeds. clusterLastTotalDataPartitions[{all}],vol[{name}] has {before} data partitions previously and \
         {after} data partitions now"
    )))
}

/// The medium of a volume's new data partitions.
fn creatable_media(record: &Volume, media: MediaType, ctx: &Ctx) -> Result<MediaType, ApiError> {
    let legacy = ctx.master.state().settings.legacy_data_media_type;
    let class = record.effective_storage_class(legacy);
    if !class.is_replica() {
        return Err(ApiError::internal("low frequency vol can't create dp")
            .more("the volume stores its data in the blobstore"));
    }
    match media {
        MediaType::UNSPECIFIED => Ok(class.media_type()),
        media if media.is_valid() => Ok(media),
        MediaType(other) => Err(ApiError::param(format!("invalid param mediaType({other})"))
            .more("mediaType must be 1 (SSD) or 2 (HDD)")),
    }
}

fn is_full(ctx: &Ctx, record: &Volume) -> bool {
    record.dp_read_only_when_vol_full
        && look(ctx, |cluster| used_bytes(cluster, record)) / crate::limits::GIB >= record.capacity
}

/// `/dataPartition/load`: asks the replicas for their files and compares them, in the background.
pub async fn load(ctx: Ctx) -> Result<Reply, ApiError> {
    let partition = named(&ctx, &ctx.form()?)?;
    master::replicas::loading::load_data_partition(&ctx.master, partition.partition_id);
    scrub::compare_replicas(&ctx.master, ctx.route.path, partition.partition_id).await;
    Ok(Reply::text(format!(
        "{}partitionID :{}  load data partition successfully",
        ctx.route.path, partition.partition_id
    )))
}

/// `/dataPartition/changeleader`. Without an address v3.5.3 sends an empty reply.
pub async fn change_leader(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let partition = named(&ctx, &p)?;
    let addr = ctx.addr(&p).await?;
    check_ip(&addr)?;
    if !partition.has_host(&addr) {
        return Err(ApiError::param(format!("host not found[{addr}]"))
            .more(format!("the partition's hosts are {}", partition.hosts.join(", "))));
    }
    let key = (crate::model::PartitionKind::Data, partition.partition_id);
    if !crate::plan::integrity::copies::is_complete(&ctx.master.state(), key, &addr) {
        return Err(ApiError::param(format!("the replica on {addr} cannot become leader"))
            .more("it has not been verified yet, or a scrub found it damaged"));
    }
    let subject = Subject::DataPartition(partition.partition_id);
    let sent = ctx.master.call(&addr, Opcode::DATA_PARTITION_TRY_TO_LEADER, subject, ()).await;
    sent.map_err(|e| ApiError::param(e.to_string()))?;
    Ok(Reply::text(" changeDataPartitionLeader command success send to dest host but need check. "))
}

/// `/dataPartition/decommission`.
pub async fn decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.partition_id()?;
    let addr = ctx.addr(&p).await?;
    known(&ctx, id)?;
    let to_set = NodeSetId(p.dst_node_set()?);
    let raft_force = p.raft_force()?;
    let weight = p.weight()?;
    let kind = p.decommission_type()?;
    if ctx.master.state().data_node_by_addr(&addr).is_none() {
        return Err(ApiError::param(format!(
            " dataPartitionID :{id} not find datanode for addr {addr}"
        )));
    }
    let request = DecommissionRequest {
        from: addr,
        to_set,
        raft_force,
        weight,
        kind,
        term: generation(ctx.master.env.wall().secs()),
        verifies_bytes: p.verifies_bytes()?,
        condition: format!("manualDecommission_dp({id})"),
        actor: ctx.actor(),
        ..DecommissionRequest::default()
    };
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::preview::preview_decommission(
            &ctx.master,
            &[id],
            &request,
        )));
    }
    master::moves::decommission::decommission_data_replica(&ctx.master, id, &request).await?;
    Ok(Reply::text(format!(
        "/dataPartition/decommission dataPartitionID :{id}  on node:{} successfully",
        request.from
    )))
}

/// `/dataPartition/diagnose`.
pub async fn diagnose(ctx: Ctx) -> Result<Reply, ApiError> {
    let ignore_discarded = ctx.params().bool_val_or("ignoreDiscard", false)?;
    Ok(Reply::ok(&look(&ctx, |cluster| DataPartitionDiagnosis::of(cluster, ignore_discarded))))
}

/// `/dataPartition/resetDecommissionStatus`: ends a decommission. v3.5.3 keeps the stored record.
pub async fn reset_decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let id = named(&ctx, &ctx.form()?)?.partition_id;
    master::moves::decommission::reset_decommission(&ctx.master, &ctx.actor(), id).await?;
    Ok(Reply::text(format!("partitionID :{id}  reset decommission status successfully")))
}

/// `/dataPartition/queryDecommissionStatus`.
pub async fn decommission_status(ctx: Ctx) -> Result<Reply, ApiError> {
    let partition = named(&ctx, &ctx.form()?)?;
    let info = look(&ctx, |cluster| DecommissionDataPartitionInfo::of(cluster, &partition));
    // Only CubeFS 3.6 sends this parameter. A partition has one move at a time here.
    Ok(match ctx.form()?.has("showQueuedTask") {
        true => Reply::ok(
            &serde_json::json!({"DecommissionInfo": info, "QueuedTaskNum": 0, "TaskQueue": []}),
        ),
        false => Reply::ok(&info),
    })
}

/// `/dataPartition/queryDecommissionStatusUpdateRecords`.
pub async fn decommission_records(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&named(&ctx, &ctx.form()?)?.decommission_status_update_records))
}

/// `/dataPartition/checkReplicaMeta`.
pub async fn check_replica_meta(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, BadReplicaMetaResponse::of)))
}

/// `/dataPartition/recoverReplicaMeta`: sends the right members to replicas that have others.
pub async fn recover_replica_meta(ctx: Ctx) -> Result<Reply, ApiError> {
    let partition = named(&ctx, &ctx.form()?)?;
    let id = partition.partition_id;
    let differing: Vec<String> = look(&ctx, |cluster| {
        partition
            .on_hosts(cluster.reports)
            .filter(|r| r.local_peers.differ_from(&partition.peers))
            .map(|r| r.addr.to_string())
            .collect()
    });
    let mut failed = None;
    for addr in differing {
        let told =
            Replicas { master: &ctx.master, id }.reset_members(&addr, &partition, |_| true).await;
        if let Err(e) = told {
            failed.get_or_insert(e);
        }
    }
    match failed {
        Some(fault) => Err(fault),
        None => Ok(Reply::text(format!("recover meta for dp ({id}) replica success"))),
    }
}

/// `/admin/resetDataPartitionRestoreStatus`: stops a running restore. Answers whether one ran.
pub async fn reset_restore(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form().map_err(ApiError::into_internal)?;
    let id = p.partition_id().map_err(ApiError::into_internal)?;
    let stopped = ctx
        .master
        .commit(ctx.route.path, |_, txn| {
            let partition =
                txn.data_partition(id).ok_or_else(|| ApiError::internal(unknown_text(id)))?;
            let running = partition.restore_replica == RestoreReplica::RUNNING;
            if running {
                txn.put(DataPartition {
                    restore_replica: RestoreReplica::STOP,
                    ..(*partition).clone()
                });
            }
            Ok(running)
        })
        .await?;
    Ok(Reply::ok(&stopped))
}

/// The parameter `id`, refused in the name of v3.5.3's `parser`.
fn id_of(p: &Params, parser: &str) -> Result<PartitionId, ApiError> {
    let wrong = |e: ApiError| ApiError::param(format!("{parser} get dpid error {e}")).more_of(&e);
    p.partition_id().map_err(wrong)
}

/// A required parameter that must be a bool.
pub(super) fn word(p: &Params, parser: &str, key: &str) -> Result<bool, ApiError> {
    let text = p.optional(key).ok_or_else(|| {
        ApiError::param(format!("{parser} {key} is empty")).more(p.also_missing(key))
    })?;
    parse_bool(text)
        .map_err(|_| ApiError::param(format!("{parser} {key} is not bool value {text}")))
}

/// `/admin/setDpRdOnly`.
pub async fn set_read_only(ctx: Ctx) -> Result<Reply, ApiError> {
    const PARSER: &str = "parseSetDpRdOnlyParam";
    let p = ctx.form()?;
    let id = id_of(&p, PARSER)?;
    let on = word(&p, PARSER, "rdOnly")?;
    let unknown = || {
        ApiError::param(format!(
            "[setPartitionRdOnly] getDataPartitionByID err({})",
            unknown_text(id)
        ))
    };
    let was_on = known(&ctx, id).map_err(|_| unknown())?.rd_only;
    ctx.master.live().reports.withdrawals.note_mark(ctx.master.env.now().0);
    if was_on && !on {
        ctx.master.live().reports.offer_partition_again(id, ctx.master.env.now().0);
    }
    change(&ctx, id, |dp| dp.rd_only = on).await.map_err(|why| {
        if why.code == errors::DATA_PARTITION_NOT_EXISTS.code { unknown() } else { why }
    })?;
    Ok(Reply::text(format!("[setNodeRdOnlyHandler] set dpid {id} to rdOnly({on}) success")))
}

/// `/admin/setDpDiscard`: marks a partition as discarded, or takes that back.
pub async fn set_discard(ctx: Ctx) -> Result<Reply, ApiError> {
    const PARSER: &str = "parseSetDpDiscardParam";
    let p = ctx.form()?;
    let id = id_of(&p, PARSER)?;
    let on = word(&p, PARSER, "dpDiscard")?;
    let force = if p.has("force") { word(&p, PARSER, "force")? } else { false };
    let unknown = || {
        ApiError::param(format!("[setDpDiacard] getDataPartitionByID err({})", unknown_text(id)))
    };
    let partition = known(&ctx, id).map_err(|_| unknown())?;
    let mut missing = Vec::new();
    let lost = look(&ctx, |cluster| {
        assessment(cluster, &partition).status == PartitionStatus::UNAVAILABLE
    });
    if on && !force && !lost {
        let way_out = "force=true discards the partition anyway, and its data is lost";
        return Err(
            ApiError::param(format!("data partition {id} is not unavailable")).more(way_out)
        );
    }
    let term = ctx.master.ready_term();
    let _undiscarding = (!on).then(|| ctx.master.live().in_flight.undiscards.begin(id));
    // A reply that was kept for a starting node does not list the partition.
    ctx.service.cache.outdate();
    if !on && partition.is_discard && !mutant!("a discard is taken back without replicas") {
        missing = without_replica(&ctx, &partition).await?;
        // Another leader has let starting nodes set their replicas aside.
        if ctx.master.ready_term() != term {
            return Err(errors::NO_LEADER);
        }
    }
    change(&ctx, id, |dp| dp.is_discard = on).await?;
    let done = format!("[setDpDiscardHandler] set dpid {id} to discard({on}) success");
    Ok(Reply::text(if on {
        format!(
            "{done}; this can be undone until its data nodes restart and set its replicas aside"
        )
    } else if missing.is_empty() {
        done
    } else {
        format!("{done}; decommission it on {}, where its replica is missing", missing.join(", "))
    }))
}

/// Asks the hosts of a discarded partition for their replicas, and returns those that have none. A
/// data node that restarts sets discarded replicas aside and deletes them after seven days.
///
/// # Errors
/// Most of the hosts do not have theirs.
async fn without_replica(ctx: &Ctx, partition: &DataPartition) -> Result<Vec<String>, ApiError> {
    let id = partition.partition_id;
    let asked = partition.hosts.iter().map(|host| last_extent(&ctx.master, host, id));
    let answers = join_all(asked).await;
    let hosts = partition.hosts.iter().zip(answers);
    let missing: Vec<String> =
        hosts.filter(|(_, answer)| answer.is_err()).map(|(host, _)| host.clone()).collect();
    if partition.members().quorum(|host| missing.iter().all(|it| it != host)).holds() {
        return Ok(missing);
    }
    Err(ApiError::param(format!(
        "data partition {id} remains discarded: no replica is reported by {}. Start any nodes \
         that are down. A node that has restarted since the discard keeps the replica in \
         expired_datapartition_{id}_… on its disk",
        missing.join(", ")
    )))
}

/// `/admin/getDiscardDp`.
pub async fn discarded(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, DiscardDataPartitionInfos::of)))
}

/// `/client/disk/partitions`.
pub async fn on_disk(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let disk = p.required("disk")?;
    let node = data_node::known(&ctx.master.state(), &addr)?;
    Ok(look(&ctx, |cluster| Reply::ok(&DiskDataPartitionsView::of(cluster, &node, disk))))
}
