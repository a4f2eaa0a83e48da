//! Routes of meta nodes: registration, views, limits, decommission and migration.

use super::data_node::{
    MIGRATION, REGISTRATION, id_known_to_partitions, keep_counter_above, migration, other_node_set,
    registration, unregistered, unusable_target,
};
use super::look;
use super::meta_replica::allowed;
use crate::api::load::cache::cached;
use crate::api::routing::params::parse;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::ids::{NodeId, PartitionId};
use crate::master;
use crate::master::moves::drains::meta_nodes;
use crate::master::moves::{MetaMove, MetaNodeDecommission};
use crate::model::{MetaNode, PartitionKind};
use crate::plan::cluster::usable::meta_node_can_allocate;
use crate::state::State;
use crate::view::node::MetaNodeInfo;
use crate::wire::reply::{ApiError, errors, no_node};
use std::sync::Arc;

pub const ROUTES: &[Route] = &[
    route("/metaNode/add", GET_POST, Leader, Change, Node, "register a meta node")
        .ticket(0xc0100, "master:addmetanode")
        .limiter("addmetanode")
        .asked_at_start()
        .reads(REGISTRATION)
        .registers(NewNode::Storage(crate::model::PartitionKind::Meta))
        .to(&add),
    route("/metaNode/decommission", GET_POST, Leader, Change, Operator, "decommission a meta node")
        .ticket(0xc0200, "master:decommissionmetanode")
        .limiter("decommissionmetanode")
        .reads(&[must("addr", Text), may("count", I32), may("plan", Bool)])
        .awaited()
        .strict()
        .to(&decommission),
    route("/metaNode/migrate", GET_POST, Leader, Change, Operator, "migrate a meta node")
        .ticket(0xc0300, "master:migratemetanode")
        .limiter("migratemetanode")
        .reads(MIGRATION)
        .reads(&[may("plan", Bool)])
        .awaited()
        .strict()
        .to(&migrate),
    open(
        "/metaNode/migratePartition",
        GET_POST,
        Leader,
        Change,
        Operator,
        "migrate listed meta partitions",
    )
    .reads(&[must("srcAddr", Text), must("targetAddr", Text), must("id", U64), may("plan", Bool)])
    .to(&migrate_partition),
    open("/metaNode/get", GET, Leader, Read, Anyone, "details of a meta node")
        .limiter("getmetanode")
        .asked_at_start()
        .reads(&[must("addr", Text)])
        .to(&get),
    open(
        "/metaNode/setMpCntLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the partition limit of a meta node",
    )
    .reads(&[must("addr", Text), must("maxMpCntLimit", U64)])
    .to(&set_partition_limit),
    route("/metaNode/update", GET_POST, Leader, Change, Operator, "change the ID of a meta node")
        .ticket(0xc0500, "master:updatemetanode")
        .limiter("adminupdatemetanode")
        .reads(&[must("addr", Text), must("id", U64)])
        .to(&update_id),
];

/// Meta partitions that one migration of a node may move.
const MIGRATION_MAX: i32 = 3;

fn known(state: &State, addr: &str) -> Result<Arc<MetaNode>, ApiError> {
    state
        .meta_node_by_addr(addr)
        .cloned()
        .ok_or_else(|| errors::META_NODE_NOT_EXISTS.more(unregistered(addr)))
}

/// `/metaNode/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let registration = registration(&ctx, &ctx.form()?).await?;
    Ok(Reply::ok(&master::nodes::register::register_meta_node(&ctx.master, registration).await?))
}

/// `/metaNode/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    cached(&ctx, || {
        let node = known(&ctx.master.state(), &addr)?;
        let selected = ctx.master.live().selectors.times_chosen(PartitionKind::Meta, &addr);
        Ok(Reply::ok(&look(&ctx, |cluster| MetaNodeInfo::of(cluster, &node, selected))))
    })
}

/// `/metaNode/setMpCntLimit`: 0 means the cluster's limit. v3.5.3 forgets it with its leader.
pub async fn set_partition_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    known(&ctx.master.state(), &addr)?;
    let limit = parse::<u64>("maxMpCntLimit", p.get("maxMpCntLimit"))?;
    let stored = ctx.master.commit(ctx.route.path, |_, txn| {
        let node = txn.meta_node_by_addr(&addr).ok_or(errors::META_NODE_NOT_EXISTS)?;
        txn.put(MetaNode { partition_limit: limit, ..MetaNode::clone(&node) });
        Ok(())
    });
    stored.await?;
    ctx.master.live().reports.meta_node_mut(&addr).partition_limit = limit;
    Ok(Reply::text(format!("set MpCntLimit to {limit} successfully")))
}

/// `/metaNode/update`: gives a node back the id that its partitions know.
pub async fn update_id(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let id = NodeId(p.value::<u64>("id")?);
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            let node = txn
                .meta_node_by_addr(&addr)
                .ok_or_else(|| ApiError::internal(format!("node {addr} is not exist")))?;
            if node.id == id {
                return Ok(());
            }
            if state.meta_nodes.contains_key(&id) {
                return Err(ApiError::internal(format!("node ID {id} is already in use")));
            }
            let peers = state.meta_partitions_on(&addr).flat_map(|mp| &mp.peers);
            id_known_to_partitions(peers, &addr, id)?;
            keep_counter_above(txn, id)?;
            txn.remove(&*node);
            txn.put(MetaNode { id, ..(*node).clone() });
            Ok(())
        })
        .await?;
    Ok(Reply::ok(&id))
}

/// `/metaNode/decommission`. `plan=true`, our own, only shows what it would do, also in migrations.
pub async fn decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let count = p.legal_i32("count")?;
    known(&ctx.master.state(), &addr)?;
    let done =
        format!("decommissionMetaNode metaNode [{addr}] limit {count} has offline successfully");
    drain(&ctx, MetaNodeDecommission { addr, to: String::new(), count }, done).await
}

/// Moves the node's replicas and answers `done`, or only shows the plan.
async fn drain(ctx: &Ctx, request: MetaNodeDecommission, done: String) -> Result<Reply, ApiError> {
    allowed(ctx)?;
    if ctx.form()?.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&meta_nodes::preview_meta_node(&ctx.master, &request)?));
    }
    meta_nodes::migrate_meta_node(&ctx.master, &ctx.actor(), &request).await?;
    Ok(Reply::text(done))
}

/// As [`known`], with the refusal of migrations.
fn migrating(state: &State, addr: &str) -> Result<Arc<MetaNode>, ApiError> {
    known(state, addr).map_err(|why| ApiError::new(why.code, no_node("meta", addr)))
}

fn check_target(ctx: &Ctx, node: &MetaNode) -> Result<(), ApiError> {
    let is_usable = look(ctx, |cluster| {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        meta_node_can_allocate(node, report, liveness, cluster.rules)
    });
    is_usable.then_some(()).ok_or_else(|| unusable_target(&node.addr))
}

/// `/metaNode/migrate`.
pub async fn migrate(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (source, target, count) = migration(&ctx, &p).await?;
    if count > MIGRATION_MAX {
        return Err(ApiError::internal(format!(
            "limit {count} can't be bigger than {MIGRATION_MAX}"
        )));
    }
    let state = ctx.master.state();
    let (from, to) = (migrating(&state, &source)?, migrating(&state, &target)?);
    if from.node_set_id != to.node_set_id {
        return Err(other_node_set((&source, from.node_set_id), (&target, to.node_set_id)));
    }
    check_target(&ctx, &to)?;
    let done = format!(
        "migrateMetaNodeHandler from src [{source}] to targaet[{target}] has migrate successfully"
    );
    drain(&ctx, MetaNodeDecommission { addr: source, to: target, count }, done).await
}

/// `/metaNode/migratePartition`.
pub async fn migrate_partition(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let wrong = |text: &str| ApiError::internal(format!("parseMigratePartitionParam {text}"));
    let missing = |text: &str, key: &str| wrong(text).more(p.also_missing(key));
    let source =
        p.optional("srcAddr").ok_or_else(|| missing("source address is empty", "srcAddr"))?;
    let target =
        p.optional("targetAddr").ok_or_else(|| missing("target address is empty", "targetAddr"))?;
    let (source, target) = (ctx.resolved(source).await, ctx.resolved(target).await);
    if source == target {
        return Err(wrong(&format!("srcAddr {source} can't be equal to targetAddr {target}")));
    }
    let id = p.optional("id").ok_or_else(|| wrong("meta partition id is needed"))?;
    let id = parse::<u64>("id", id).map_err(ApiError::into_internal)?;
    let state = ctx.master.state();
    let to = migrating(&state, &target)?;
    check_target(&ctx, &to)?;
    if !state.meta_partitions.contains_key(&PartitionId(id)) {
        return Err(ApiError::internal(format!("Failed to get meta partition ({id})")));
    }
    allowed(&ctx)?;
    let request = MetaMove { partition: PartitionId(id), from: source, to: target };
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::meta::preview_meta_moves(&ctx.master, &[request])));
    }
    master::moves::meta::migrate_meta_replica(&ctx.master, &ctx.actor(), &request).await?;
    let MetaMove { from, to, .. } = request;
    Ok(Reply::text(format!(
        "migrateMetaPartitionHandler id({id}) from src [{from}] to target[{to}] has migrate successfully"
    )))
}
