//! Routes of meta partitions: creation, views, leaders and checks.

use super::addr::check_ip;
use super::{look, volume};
use crate::api::load::cache::cached;
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::ids::PartitionId;
use crate::master;
use crate::model::MetaPartition;
use crate::view::meta_partition::{
    MetaPartitionDiagnosis, MetaPartitionDiagnosisV1, MetaPartitionInfo,
};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::task::Subject;
use std::collections::BTreeSet;
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    route(
        "/metaPartition/load",
        GET_POST,
        Leader,
        Change,
        Operator,
        "load and compare the replicas of a meta partition",
    )
    .ticket(0xa0100, "master:loadmetapartition")
    .limiter("adminloadmetapartition")
    .reads(&[must("id", U64)])
    .to(&load),
    route(
        "/metaPartition/changeleader",
        GET_POST,
        Leader,
        Change,
        Operator,
        "change the raft leader of a meta partition",
    )
    .ticket(0xa0300, "master:changemetapartitionleader")
    .limiter("adminchangemetapartitionleader")
    .reads(&[must("addr", Text), must("id", U64)])
    .to(&change_leader),
    open(
        "/metaPartition/balanceLeader",
        GET_POST,
        Leader,
        Change,
        Operator,
        "balance meta partition leaders",
    )
    .limiter("adminbalancemetapartitionleader")
    .reads(&[may("zoneName", Text), may("nodesetId", Text)])
    .awaited()
    .to(&balance_leader),
    open("/metaPartition/get", GET, Leader, Read, Reader, "details of one meta partition")
        .limiter("clientmetapartition")
        .reads(&[must("id", U64)])
        .to(&get),
    route(
        "/metaPartition/create",
        GET_POST,
        Leader,
        Change,
        Operator,
        "add meta partitions to a volume",
    )
    .ticket(0xa0400, "master:createmetapartition")
    .limiter("admincreatemetapartition")
    .waits_for_nodes()
    .reads(&[must("name", Text), must("count", I64)])
    .to(&create),
    open(
        "/metaPartition/diagnose",
        GET_POST,
        Leader,
        Read,
        Reader,
        "list unhealthy meta partitions",
    )
    .limiter("admindiagnosemetapartition")
    .reads(&[may("v1", Text)])
    .to(&diagnose),
];

/// Meta partitions that one request may create.
const COUNT_MAX: i64 = 10;

pub(super) fn known(ctx: &Ctx, id: PartitionId) -> Result<Arc<MetaPartition>, ApiError> {
    ctx.master.state().meta_partitions.get(&id).cloned().ok_or(errors::META_PARTITION_NOT_EXISTS)
}

pub(crate) fn named(ctx: &Ctx, p: &Params) -> Result<Arc<MetaPartition>, ApiError> {
    known(ctx, p.partition_id()?)
}

/// `/metaPartition/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    cached(&ctx, || {
        let partition = named(&ctx, &ctx.form()?)?;
        let loaded = ctx.master.live().loads.responses(partition.partition_id).cloned();
        let loaded = loaded.unwrap_or_else(|| Vec::new().into());
        Ok(Reply::ok(&look(&ctx, |cluster| MetaPartitionInfo::of(cluster, &partition, loaded))))
    })
}

/// `/metaPartition/create`.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let count = p.partition_count()?;
    if count > COUNT_MAX {
        return Err(ApiError::param(format!("count[{count}] exceeds maximum limit[{COUNT_MAX}]")));
    }
    let record = volume::named(&ctx, p.name()?)?;
    if record.is_deleted() || record.forbidden {
        // v3.5.3 answers success without doing anything.
        return Ok(Reply::text(""));
    }
    master::volumes::inode_ranges::add_meta_partitions(
        &ctx.master,
        ctx.route.path,
        record.id,
        count.max(0).unsigned_abs(),
    )
    .await?;
    Ok(Reply::text("create meta partition successfully"))
}

/// `/metaPartition/load`: asks the replicas for their state, in the background.
pub async fn load(ctx: Ctx) -> Result<Reply, ApiError> {
    let id = named(&ctx, &ctx.form()?)?.partition_id;
    let master = ctx.master.clone();
    ctx.master.env.spawn("load meta partition", async move {
        master::replicas::loading::load_meta_partition(&master, id).await
    });
    Ok(Reply::text(format!("{} partitionID :{id} Load successfully", ctx.route.path)))
}

/// `/metaPartition/changeleader`.
pub async fn change_leader(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let partition = named(&ctx, &p)?;
    let addr = ctx.addr(&p).await?;
    check_ip(&addr)?;
    if !partition.has_host(&addr) {
        return Err(ApiError::param(format!("host not found[{addr}]"))
            .more(format!("the partition's hosts are {}", partition.hosts.join(", "))));
    }
    let key = (crate::model::PartitionKind::Meta, partition.partition_id);
    let refused = ApiError::param(format!("the replica on {addr} cannot become leader"));
    if crate::plan::integrity::copies::unverified(&ctx.master.state(), key) == Some(&*addr) {
        return Err(refused.more("it has not been verified yet"));
    }
    if let Err(why) = crate::master::replicas::divergence::check_heir(&ctx.master, key, &addr).await
    {
        return Err(refused.more(why.to_string()));
    }
    let subject = Subject::MetaPartition(partition.partition_id);
    let sent = ctx.master.call(&addr, Opcode::META_PARTITION_TRY_TO_LEADER, subject, ()).await;
    sent.map_err(|e| ApiError::param(e.to_string()))?;
    Ok(Reply::text(" changeMetaPartitionLeader command success send to dest host but need check. "))
}

/// `/metaPartition/balanceLeader`.
pub async fn balance_leader(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    // An empty part counts: as a node set it is refused, as a zone it matches none.
    let list = |key: &str| {
        p.optional(key)
            .into_iter()
            .flat_map(|text| text.split(','))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let zones = list("zoneName");
    let mut sets = Vec::new();
    for part in list("nodesetId") {
        sets.push(parse::<u64>("each item of nodesetId", &part)?);
    }
    let state = ctx.master.state();
    let wanted = |node: &crate::model::MetaNode| match (sets.is_empty(), zones.is_empty()) {
        (false, _) => sets.contains(&node.node_set_id.0),
        (true, false) => zones.iter().any(|zone| zone == node.effective_zone_name()),
        (true, true) => true,
    };
    let nodes: BTreeSet<String> = state
        .meta_nodes
        .values()
        .filter(|node| wanted(node))
        .map(|node| node.addr.clone())
        .collect();
    if nodes.is_empty() {
        return Err(ApiError::param("no metaNode be selected")
            .more("no meta node is registered in these zones or node sets"));
    }
    master::replicas::leaders::balance_meta_leaders(&ctx.master, &nodes).await;
    Ok(Reply::text("balanceMetaPartitionLeader command sucess"))
}

/// `/metaPartition/diagnose`.
pub async fn diagnose(ctx: Ctx) -> Result<Reply, ApiError> {
    let unlike = ctx.master.live().loads.differences().clone();
    if ctx.params().has("v1") {
        return Ok(Reply::ok(&look(&ctx, |cluster| {
            MetaPartitionDiagnosisV1::of(cluster, &unlike)
        })));
    }
    Ok(Reply::ok(&look(&ctx, |cluster| MetaPartitionDiagnosis::of(cluster, &unlike))))
}
