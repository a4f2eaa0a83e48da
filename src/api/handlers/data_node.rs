//! Routes of data nodes: registration, views, limits, decommission and migration.

use super::addr::check_ip_port;
use super::look;
use crate::api::load::cache::cached;
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go::number::parse_uint;
use crate::go::{self, List};
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::master;
use crate::master::moves::NodeDecommission;
use crate::master::nodes::register::Registration;
use crate::model::{
    Counter, DataNode, DecommissionDisk, DecommissionStatus, MetaNode, PartitionKind,
};
use crate::mutants::mutant;
use crate::plan::cluster::usable::{data_count_ok, data_node_writable};
use crate::state::{State, Txn};
use crate::view::disk::{DataDecommissionProgress, DecommissionedDisks, FirstHostRepairInfo};
use crate::view::node::DataNodeInfo;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, code, errors, no_node, quoted};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The highest id that an operator may give to a node: ids above it are left to the cluster.
pub const NODE_ID_MAX: u64 = u64::MAX / 2;

/// What [`registration`] reads.
pub(super) const REGISTRATION: &[Input] = &[
    must("addr", Text),
    may("zoneName", Text),
    may("mediaType", U32),
    may("id", U64),
    may("heartbeatPort", Text),
    may("replicaPort", Text),
    may("rack", Text),
];
/// What [`migration`] reads.
pub(super) const MIGRATION: &[Input] =
    &[must("srcAddr", Text), must("targetAddr", Text), may("count", I32)];
/// How a data node or a disk is drained.
pub(super) const DRAIN: &[Input] =
    &[may("raftForceDel", Bool), may("verify", Text), may("weight", I64), may("plan", Bool)];

pub const ROUTES: &[Route] = &[
    open(
        "/admin/updateDecommissionFirstHostParallelLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the limit on parallel repairs from a source node",
    )
    .reads(&[must("addr", Text), must("decommissionFirstHostParallelLimit", U64)])
    .to(&update_first_host_limit),
    open(
        "/admin/queryDecommissionFirstHostParallelLimit",
        GET_POST,
        Leader,
        Read,
        Reader,
        "get the limit on parallel repairs from a source node",
    )
    .reads(&[must("addr", Text)])
    .to(&query_first_host_limit),
    open(
        "/admin/queryDecommissionFirstHostParallelInfo",
        GET_POST,
        Leader,
        Read,
        Reader,
        "running repairs per source node",
    )
    .to(&first_host_repairs),
    open("/dataNode/update", GET_POST, Leader, Change, Operator, "change the ID of a data node")
        .limiter("adminupdatedatanode")
        .reads(&[must("addr", Text), must("id", U64)])
        .to(&update_id),
    route("/dataNode/add", GET_POST, Leader, Change, Node, "register a data node")
        .ticket(0xd0100, "master:adddatannode")
        .limiter("adddatanode")
        .asked_at_start()
        .reads(REGISTRATION)
        .registers(NewNode::Storage(crate::model::PartitionKind::Data))
        .to(&add),
    route("/dataNode/decommission", GET_POST, Leader, Change, Operator, "decommission a data node")
        .ticket(0xd0200, "master:decommissiondatannode")
        .limiter("decommissiondatanode")
        .reads(&[must("addr", Text), may("count", I32)])
        .reads(DRAIN)
        .awaited()
        .strict()
        .dry_runs()
        .to(&decommission),
    open(
        "/dataNode/queryDecommissionProgress",
        GET_POST,
        Leader,
        Read,
        Reader,
        "progress of a data node decommission",
    )
    .reads(&[must("addr", Text)])
    .to(&progress),
    route("/dataNode/migrate", GET_POST, Leader, Change, Operator, "migrate a data node")
        .ticket(0xd0300, "master:migratedatannode")
        .limiter("migratedatanode")
        .reads(MIGRATION)
        .reads(DRAIN)
        .awaited()
        .strict()
        .dry_runs()
        .to(&migrate),
    route(
        "/dataNode/pauseDecommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "pause a data node decommission",
    )
    .ticket(0xd0400, "master:canceldecommissiondatannode")
    .reads(&[must("addr", Text)])
    .dry_runs()
    .to(&pause_decommission),
    open(
        "/dataNode/cancelDecommission",
        GET_POST,
        Leader,
        Change,
        Operator,
        "cancel a data node decommission",
    )
    .limiter("canceldecommissiondatanode")
    .reads(&[must("addr", Text)])
    .dry_runs()
    .to(&cancel_decommission),
    open(
        "/dataNode/queryDecommissionFailedDps",
        GET_POST,
        Leader,
        Read,
        Reader,
        "partitions that failed in a data node decommission",
    )
    .reads(&[must("addr", Text)])
    .to(&failed_partitions),
    open(
        "/dataNode/resetDecommissionStatus",
        GET_POST,
        Leader,
        Change,
        Operator,
        "reset the decommission status of a data node",
    )
    .reads(&[must("addr", Text)])
    .to(&reset_decommission),
    open("/dataNode/get", GET, Leader, Read, Anyone, "details of a data node")
        .limiter("getdatanode")
        .asked_at_start()
        .reads(&[must("addr", Text), may("ignoreDiscard", Bool)])
        .to(&get),
    open(
        "/dataNode/setDpCntLimit",
        GET_POST,
        Leader,
        Change,
        Operator,
        "set the partition limit of a data node",
    )
    .reads(&[must("addr", Text), must("maxDpCntLimit", U64)])
    .to(&set_partition_limit),
    open("/dataNode/queryDisableDisk", GET_POST, Leader, Read, Reader, "disabled disks of a node")
        .reads(&[must("addr", Text)])
        .to(&disabled_disks),
    open(
        "/dataNode/queryDecommissionSuccessDisk",
        GET_POST,
        Leader,
        Read,
        Reader,
        "successfully decommissioned disks of a node",
    )
    .reads(&[must("addr", Text)])
    .to(&success_disks),
    route("/admin/setNodeRdOnly", GET_POST, Leader, Change, Operator, "mark a node read-only")
        .ticket(0x80500, "master:sernoderdonly")
        .limiter("adminsetnoderdonly")
        .reads(&[must("addr", Text), must("nodeType", U32), must("rdOnly", Bool)])
        .to(&set_read_only),
];

/// Why an address is unknown: no node has it, or its port is missing.
pub(crate) fn unregistered(addr: &str) -> String {
    let port = if addr.contains(':') { "" } else { "; the address must include a port" };
    format!("no node is registered as {}{port}", quoted(addr))
}

/// The data node of that address.
pub(super) fn known(state: &State, addr: &str) -> Result<Arc<DataNode>, ApiError> {
    state
        .data_node_by_addr(addr)
        .cloned()
        .ok_or_else(|| errors::DATA_NODE_NOT_EXISTS.more(unregistered(addr)))
}

/// The parameters of a registration. A meta node's media type is read too, but not used.
pub(super) async fn registration(ctx: &Ctx, p: &Params) -> Result<Registration, ApiError> {
    let addr = ctx.addr(p).await?;
    let media_type = p.value_or("mediaType", 0)?;
    check_ip_port(&addr)?;
    Ok(Registration {
        addr,
        heartbeat_port: p.get("heartbeatPort").to_owned(),
        replica_port: p.get("replicaPort").to_owned(),
        zone: p.get("zoneName").to_owned(),
        rack: super::racks::stored_name(p.get("rack"))?,
        node_set: p.value_or("id", 0)?,
        media_type: crate::model::MediaType(media_type),
    })
}

/// `/dataNode/add`.
pub async fn add(ctx: Ctx) -> Result<Reply, ApiError> {
    let registration = registration(&ctx, &ctx.form()?).await?;
    let id = master::nodes::register::register_data_node(&ctx.master, registration)
        .await
        .map_err(|why| refused(&why))?;
    Ok(Reply::ok(&id))
}

/// With the hint a data node exits permanently; otherwise it retries. Transient errors get no hint.
fn refused(why: &ApiError) -> ApiError {
    let passes = [code::PERSISTENCE_BY_RAFT, code::NO_LEADER].contains(&why.code)
        && !mutant!("every refusal ends a data node");
    let hint = if passes { "" } else { ", hint DataNode mediaType not match" };
    ApiError::internal(format!("add datanode failed, err {why}{hint}")).more_of(why)
}

/// `/dataNode/get`.
pub async fn get(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let ignore_discarded = p.bool_val_or("ignoreDiscard", true)?;
    cached(&ctx, || {
        let node = known(&ctx.master.state(), &addr)?;
        let selected = ctx.master.live().selectors.times_chosen(PartitionKind::Data, &addr);
        // A node that starts must not set aside a replica that it has just shown.
        let coming_back = ctx.master.live().in_flight.undiscards.keys();
        let shows_discarded = |id| !ignore_discarded || coming_back.contains(&id);
        Ok(look(&ctx, |cluster| {
            Reply::ok(&DataNodeInfo::of(cluster, &node, shows_discarded, selected))
        }))
    })
}

/// Changes a data node's record.
pub(super) async fn change(
    ctx: &Ctx,
    addr: &str,
    set: impl Fn(&mut DataNode) + Sync,
) -> Result<(), ApiError> {
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            let node = txn.data_node_by_addr(addr).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
            let mut changed = (*node).clone();
            set(&mut changed);
            txn.put(changed);
            Ok(())
        })
        .await
}

/// `/dataNode/setDpCntLimit`; 0 means the cluster's limit.
pub async fn set_partition_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    known(&ctx.master.state(), &addr)?;
    let limit = parse::<u64>("maxDpCntLimit", p.get("maxDpCntLimit"))?;
    change(&ctx, &addr, |node| node.max_dp_cnt_limit = limit).await?;
    Ok(Reply::text(format!("set dpCntLimit to {limit} successfully")))
}

/// A node may get only the id that its partitions know: the other nodes remove a peer with another id
/// from their raft groups. Without a partition it keeps its id, which it reads only at its start: new
/// partitions would not find it under another one.
pub(super) fn id_known_to_partitions<'a>(
    peers: impl Iterator<Item = &'a Peer>,
    addr: &str,
    id: NodeId,
) -> Result<(), ApiError> {
    let known: BTreeSet<_> = peers.filter(|peer| peer.addr == addr).map(|peer| peer.id).collect();
    if known.iter().eq([&id]) || mutant!("a node takes any id") {
        return Ok(());
    }
    let known: Vec<_> = known.iter().map(ToString::to_string).collect();
    Err(ApiError::internal(match known.is_empty() {
        true => format!("no partition lists {addr} with ID {id}: the node ID was not changed"),
        false => format!(
            "the partitions on {addr} list it with ID {}: with ID {id} the node would lose them",
            known.join(" and ")
        ),
    }))
}

/// The id that an operator gives to a node is not given to another one later.
pub(super) fn keep_counter_above(txn: &mut Txn, NodeId(id): NodeId) -> Result<(), ApiError> {
    if id > NODE_ID_MAX {
        return Err(ApiError::internal(format!(
            "node ID {id} exceeds the maximum of {NODE_ID_MAX}"
        )));
    }
    txn.raise(Counter::Common, id);
    Ok(())
}

/// `/dataNode/update`: gives a node back the id that its partitions know.
pub async fn update_id(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let id = NodeId(p.value::<u64>("id")?);
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            let node = txn
                .data_node_by_addr(&addr)
                .ok_or_else(|| ApiError::internal(format!("node {addr} is not exist")))?;
            if node.id == id {
                return Ok(());
            }
            if state.data_nodes.contains_key(&id) {
                return Err(ApiError::internal(format!("node ID {id} is already in use")));
            }
            let peers = state.data_partitions_on(&addr).flat_map(|dp| &dp.peers);
            id_known_to_partitions(peers, &addr, id)?;
            keep_counter_above(txn, id)?;
            txn.remove(&*node);
            txn.put(DataNode { id, ..(*node).clone() });
            Ok(())
        })
        .await?;
    Ok(Reply::ok(&id))
}

/// `/admin/setNodeRdOnly`, for data nodes and meta nodes.
pub async fn set_read_only(ctx: Ctx) -> Result<Reply, ApiError> {
    const DATA: u64 = 2;
    const META: u64 = 1;
    let p = ctx.form()?;
    let wrong = |text: &str| ApiError::param(format!("parseSetNodeRdOnlyParam {text}"));
    let empty = |key: &str| wrong(&format!("{key} is empty")).more(p.also_missing(key));
    let addr = p.optional("addr").ok_or_else(|| empty("addr"))?;
    let kind = p.optional("nodeType").ok_or_else(|| empty("nodeType"))?;
    let kind =
        parse_uint(kind, 64).map_err(|e| wrong(&format!("nodeType is not number, err {e}")))?;
    if kind != DATA && kind != META {
        return Err(
            wrong("nodeType is not legal, must be 2 or 1").more(super::topology::NODE_TYPES)
        );
    }
    let on = super::data_partition::word(&p, "parseSetNodeRdOnlyParam", "rdOnly")?;
    let unknown =
        |kind: &str| ApiError::param(format!("[setNodeRdOnly] {kind} node {addr} is not exist"));
    let was_on =
        kind == DATA && ctx.master.state().data_node_by_addr(addr).is_some_and(|it| it.rd_only);
    ctx.master
        .commit(ctx.route.path, |_, txn| {
            if kind == DATA {
                let node = txn.data_node_by_addr(addr).ok_or_else(|| unknown("data"))?;
                txn.put(DataNode { rd_only: on, ..(*node).clone() });
            } else {
                let node = txn.meta_node_by_addr(addr).ok_or_else(|| unknown("meta"))?;
                txn.put(MetaNode { rd_only: on, ..(*node).clone() });
                if !on {
                    master::moves::drains::meta_nodes::forget(txn, addr);
                }
            }
            Ok(())
        })
        .await?;
    ctx.master.live().reports.withdrawals.note_mark(ctx.master.env.now().0);
    if was_on && !on {
        ctx.master.live().reports.offer_again(addr, ctx.master.env.now().0);
    }
    Ok(Reply::text(format!("[setNodeRdOnlyHandler] set node {addr} to rdOnly({on}) success")))
}

/// `/dataNode/queryDisableDisk`: disks that get no new partitions.
pub async fn disabled_disks(ctx: Ctx) -> Result<Reply, ApiError> {
    disks(ctx, |node| &node.decommissioned_disks).await
}

/// `/dataNode/queryDecommissionSuccessDisk`.
pub async fn success_disks(ctx: Ctx) -> Result<Reply, ApiError> {
    disks(ctx, |node| &node.decommission_success_disks).await
}

async fn disks(ctx: Ctx, of: fn(&DataNode) -> &List<String>) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let node = known(&ctx.master.state(), &addr)?;
    Ok(Reply::ok(&DecommissionedDisks { node: addr, disks: of(&node).iter().cloned().collect() }))
}

/// `/dataNode/queryDecommissionFailedDps`: partitions that could not leave the node.
pub async fn failed_partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let state = ctx.master.state();
    known(&state, &addr)?;
    let failed = state
        .data_partitions_leaving(&addr)
        .filter(|dp| dp.decommission_status == DecommissionStatus::FAIL);
    let ids: List<PartitionId> = failed.map(|dp| dp.partition_id).collect();
    Ok(Reply::ok(&ids))
}

/// `/dataNode/queryDecommissionProgress`.
pub async fn progress(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let node = known(&ctx.master.state(), &addr)?;
    Ok(Reply::ok(&look(&ctx, |cluster| DataDecommissionProgress::of(cluster, &node))))
}

/// `/dataNode/decommission`.
pub async fn decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = ctx.addr(&p).await?;
    let count = i64::from(p.legal_i32("count")?);
    let raft_force = p.raft_force()?;
    let verifies_bytes = p.verifies_bytes()?;
    let weight = p.weight()?;
    known(&ctx.master.state(), &addr)?;
    let request =
        NodeDecommission { addr, to: String::new(), raft_force, verifies_bytes, count, weight };
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::preview::preview_data_node(&ctx.master, &request)));
    }
    master::moves::drains::nodes::decommission_data_node(&ctx.master, &ctx.actor(), &request)
        .await?;
    Ok(Reply::text(format!(
        "decommission data node [{}] submited!need check status later!",
        request.addr
    )))
}

/// Reads source, target and number of partitions of a node's migration. Every failure has code 1.
pub(super) async fn migration(ctx: &Ctx, p: &Params) -> Result<(String, String, i32), ApiError> {
    let wrong = |text: &str| ApiError::internal(format!("parseMigrateNodeParam {text}"));
    let source = p
        .optional("srcAddr")
        .ok_or_else(|| wrong("srcAddr can't be empty").more(p.also_missing("srcAddr")))?;
    let target =
        p.optional("targetAddr").ok_or_else(|| wrong("targetAddr can't be empty when migrate"))?;
    let (source, target) = (ctx.resolved(source).await, ctx.resolved(target).await);
    if source == target {
        return Err(wrong(&format!("srcAddr {source} can't be equal to targetAddr {target}")));
    }
    let count = p.legal_i32("count").map_err(ApiError::into_internal)?;
    Ok((source, target, count))
}

/// The refusal of a migration between two node sets.
pub(super) fn other_node_set(
    (source, from): (&str, NodeSetId),
    (target, to): (&str, NodeSetId),
) -> ApiError {
    let text =
        format!("src {source} and target {target} must exist in the same nodeSet when migrate");
    ApiError::internal(text).more(format!("the nodes are in different node sets, {from} and {to}"))
}

pub(super) fn unusable_target(addr: &str) -> ApiError {
    ApiError::internal(format!("[{addr}] is not writable, can't used as target addr for migrate"))
        .more("the target is down, read-only, full, or at its partition limit")
}

/// `/dataNode/migrate`.
pub async fn migrate(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (source, target, count) = migration(&ctx, &p).await?;
    let raft_force = p.raft_force()?;
    let verifies_bytes = p.verifies_bytes()?;
    let weight = p.weight()?;
    let state = ctx.master.state();
    let find = |addr: &str| {
        let unknown = || ApiError::new(code::DATA_NODE_NOT_EXISTS, no_node("data", addr));
        state.data_node_by_addr(addr).cloned().ok_or_else(unknown)
    };
    let (from, to) = (find(&source)?, find(&target)?);
    check_target(&ctx, &from, &to)?;
    let request = NodeDecommission {
        addr: source,
        to: target,
        raft_force,
        verifies_bytes,
        count: i64::from(count),
        weight,
    };
    if p.bool_val_or("plan", false)? {
        return Ok(Reply::ok(&master::moves::preview::preview_data_node(&ctx.master, &request)));
    }
    master::moves::drains::nodes::decommission_data_node(&ctx.master, &ctx.actor(), &request)
        .await?;
    let NodeDecommission { addr, to, .. } = request;
    Ok(Reply::text(format!(
        "migrateDataNodeHandler from src [{addr}] to target[{to}] has submited and run in asyn ways,need check laster!"
    )))
}

/// The named target of a drain is in the same node set, and takes replicas.
pub(super) fn check_target(ctx: &Ctx, from: &DataNode, to: &DataNode) -> Result<(), ApiError> {
    if from.node_set_id != to.node_set_id {
        return Err(other_node_set((&from.addr, from.node_set_id), (&to.addr, to.node_set_id)));
    }
    let usable = look(ctx, |cluster| {
        let (report, liveness) = cluster.heard_data_node(&to.addr);
        data_node_writable(to, report, liveness) && data_count_ok(to, report, cluster.rules)
    });
    usable.then_some(()).ok_or_else(|| unusable_target(&to.addr))
}

/// `/dataNode/pauseDecommission`.
pub async fn pause_decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let status = known(&ctx.master.state(), &addr)?.decommission_status;
    let running =
        [DecommissionStatus::MARKED, DecommissionStatus::RUNNING, DecommissionStatus::PAUSE];
    if !running.contains(&status) {
        return Err(ApiError::internal(format!(
            "action[decommissionDataNodePause] dataNode[{addr}] status[{}] donot support cancel",
            status.0
        ))
        .more(format!("the node has no decommission in progress: {}", status.text())));
    }
    let failed = go::text::list(
        master::moves::drains::nodes::pause_data_node(&ctx.master, &ctx.actor(), &addr).await?,
    );
    Ok(Reply::text(format!("pause decommission data node [{addr}] with paused failed[{failed}]")))
}

/// `/dataNode/cancelDecommission`.
pub async fn cancel_decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    let state = ctx.master.state();
    if state.data_node_by_addr(&addr).is_none() {
        return Err(ApiError::internal(no_node("data", &addr)));
    }
    master::moves::drains::nodes::cancel_data_node(&ctx.master, &ctx.actor(), &addr).await?;
    Ok(Reply::text(format!("cancel decommission data node [{addr}] success")))
}

/// `/dataNode/resetDecommissionStatus`: forgets everything about the decommission of a node and its
/// disks.
pub async fn reset_decommission(ctx: Ctx) -> Result<Reply, ApiError> {
    let addr = ctx.addr(&ctx.form()?).await?;
    ctx.master
        .commit(ctx.route.path, |state, txn| {
            let node = txn.data_node_by_addr(&addr).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
            for disk in state
                .decommission_disks_of(&addr)
                .filter(|disk| node.all_disks.contains(&disk.disk_path))
            {
                txn.remove::<DecommissionDisk>(disk);
            }
            let without = |list: &List<String>| {
                list.iter().filter(|disk| !node.all_disks.contains(disk)).cloned().collect()
            };
            txn.put(DataNode {
                decommissioned_disks: without(&node.decommissioned_disks),
                decommission_success_disks: without(&node.decommission_success_disks),
                decommission_status: DecommissionStatus::INITIAL,
                decommission_raft_force: false,
                verifies_bytes: false,
                decommission_dst_addr: String::new(),
                decommission_limit: 0,
                decommission_weight: 0,
                decommission_complete_time: 0,
                decommission_disk_list: List::NIL,
                to_be_offline: false,
                ..(*node).clone()
            });
            Ok(())
        })
        .await?;
    Ok(Reply::text(format!("reset decommission status for datanode {addr} success")))
}

/// `/admin/updateDecommissionFirstHostParallelLimit`; 0 is no limit.
pub async fn update_first_host_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = p.required("addr")?;
    let limit = p.value::<u64>("decommissionFirstHostParallelLimit")?;
    let failed = |why: &str| ApiError::internal(format!("set master not worked {why}"));
    if ctx.master.state().data_node_by_addr(addr).is_none() {
        return Err(failed(&no_node("data", addr)));
    }
    change(&ctx, addr, |node| node.decommission_first_host_parallel_limit = limit)
        .await
        .map_err(|e| failed(&e.msg).more_of(&e))?;
    Ok(Reply::text(format!("set decommission first host parallel limit to {limit} successfully")))
}

/// `/admin/queryDecommissionFirstHostParallelLimit`.
pub async fn query_first_host_limit(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let addr = p.required("addr")?;
    let state = ctx.master.state();
    let node =
        state.data_node_by_addr(addr).ok_or_else(|| ApiError::param(no_node("data", addr)))?;
    let limit = node.decommission_first_host_parallel_limit;
    Ok(Reply::text(format!("dataNode({addr}) decommission first host parallel limit is {limit}")))
}

/// `/admin/queryDecommissionFirstHostParallelInfo`: nodes that repairs read from.
pub async fn first_host_repairs(ctx: Ctx) -> Result<Reply, ApiError> {
    Ok(Reply::ok(&look(&ctx, FirstHostRepairInfo::all)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_node_gives_up_only_for_what_stays_as_it_is() {
        let gives_up = |why: ApiError| refused(&why).msg.contains("DataNode mediaType not match");
        assert!(gives_up(ApiError::internal("zone mediaType not equalt old, new 2, old 1")));
        assert!(!gives_up(errors::PERSISTENCE_BY_RAFT) && !gives_up(errors::NO_LEADER));
    }

    #[test]
    fn an_id_that_a_node_was_given_by_hand_is_not_given_again() {
        let state = State::new();
        let mut txn = Txn::new(&state);
        assert_eq!(keep_counter_above(&mut txn, NodeId(77)), Ok(()));
        assert!(keep_counter_above(&mut txn, NodeId(u64::MAX)).is_err(), "no id would be left");
        assert_eq!(txn.alloc(Counter::Common), 78);
    }

    #[test]
    fn a_node_gets_no_id_that_would_cost_it_its_partitions() {
        let peer = |id, addr: &str| Peer { id: NodeId(id), addr: addr.into(), ..Peer::default() };
        let peers = [peer(5, "a"), peer(6, "b"), peer(5, "a")];
        assert_eq!(id_known_to_partitions(peers.iter(), "a", NodeId(5)), Ok(()));
        assert!(
            id_known_to_partitions(peers.iter(), "a", NodeId(9))
                .is_err_and(|why| why.msg.contains("list it with ID 5"))
        );
        assert!(id_known_to_partitions(peers.iter(), "c", NodeId(9)).is_err());
    }
}
