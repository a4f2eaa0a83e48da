//! Fields of `/api/cluster`.

use super::routes::{text, value};
use super::{nodes, volumes};
use crate::api::graphql::schema::{Call, Resolve, Root, Schema};
use crate::api::handlers::meta_replica::allowed;
use crate::api::handlers::{cluster, look, settings};
use crate::api::routing::params::Params;
use crate::api::routing::request::Ctx;
use crate::ids::{MasterId, PartitionId};
use crate::master::moves::{DiskDecommission, MetaMove, MetaNodeDecommission, NodeDecommission};
use crate::model::{DataNode, DecommissionType, PartitionKind};
use crate::view::topology::TopologyView;
use crate::wire::reply::no_node;
use crate::{go, master};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

pub static SCHEMA: LazyLock<Schema> =
    LazyLock::new(|| Schema::new(include_str!("cluster.graphql"), ROOTS));

const fn admin(name: &'static str, resolve: &'static dyn Resolve) -> Root {
    Root { name, admin: true, resolve }
}

const ROOTS: &[Root] = &[
    admin("clusterView", &cluster_view),
    admin("dataNodeList", &data_nodes),
    admin("dataNodeListTest", &data_nodes_of_nowhere),
    admin("dataNodeGet", &data_node),
    admin("metaNodeList", &meta_nodes),
    admin("metaNodeGet", &meta_node),
    admin("masterList", &masters),
    admin("getTopology", &topology),
    admin("alarmList", &alarms),
    admin("clusterFreeze", &freeze),
    admin("addRaftNode", &add_master),
    admin("removeRaftNode", &remove_master),
    // As in v3.5.3, this removes a master.
    admin("addMetaNode", &remove_master),
    admin("loadMetaPartition", &load_meta_partition),
    admin("decommissionMetaPartition", &decommission_meta_partition),
    admin("decommissionMetaNode", &decommission_meta_node),
    admin("decommissionDisk", &decommission_disk),
    admin("decommissionDataNode", &decommission_data_node),
];

fn done(message: &str) -> Result<Value, String> {
    Ok(json!({"message": message, "code": 0}))
}

async fn cluster_view(call: Call) -> Result<Value, String> {
    let view = cluster::view(&call.ctx, false);
    let mut shown = value(&view)?;
    let state = call.ctx.master.state();
    let (data, meta) = (state.data_nodes.len(), state.meta_nodes.len());
    let counts = [
        ("ServerCount", data + meta),
        ("DataPartitionCount", state.data_partitions.len()),
        ("MetaPartitionCount", state.meta_partitions.len()),
        ("VolumeCount", state.volumes.len()),
        ("MasterCount", master::group::masters::masters(&call.ctx.master).len()),
        ("MetaNodeCount", meta),
        ("DataNodeCount", data),
    ];
    for (name, count) in counts {
        shown[name] = count.into();
    }
    for (list, field) in [
        ("masterNodes", "MasterNodes"),
        ("metaNodes", "MetaNodes"),
        ("dataNodes", "DataNodes"),
        ("flashNodes", "FlashNodes"),
    ] {
        let [data_node, meta_node, disks] =
            ["toDataNode", "toMetaNode", "reportDisks"].map(|name| call.wants(&[list, name]));
        for node in shown[field].as_array_mut().into_iter().flatten() {
            let addr = node["Addr"].as_str().unwrap_or_default().to_owned();
            if data_node {
                node["ToDataNode"] = look(&call.ctx, |it| nodes::data_node(it, &addr, 0))
                    .ok_or_else(|| no_node("data", &addr))?;
            }
            if meta_node {
                node["ToMetaNode"] = look(&call.ctx, |it| nodes::meta_node(it, &addr, 0))
                    .ok_or_else(|| no_node("meta", &addr))?;
            }
            if disks {
                state.data_node_by_addr(&addr).ok_or_else(|| no_node("data", &addr))?;
                node["ReportDisks"] = report_disks(&call.ctx, &addr);
            }
        }
    }
    for volume in shown["VolStatInfo"].as_array_mut().into_iter().flatten() {
        volume["TrashInterval"] = volume["TrashIntervalV2"].take();
        if call.wants(&["volStatInfo", "toVolume"]) {
            let record = volume["Name"].as_str().and_then(|name| state.volume_by_name(name));
            volume["ToVolume"] =
                record.map(|record| volumes::shown(&call.ctx, record)).transpose()?.into();
        }
    }
    Ok(shown)
}

/// Disks of a node's replicas, in descending order.
fn report_disks(ctx: &Ctx, addr: &str) -> Value {
    let state = ctx.master.state();
    let disks: BTreeSet<&str> =
        state.data_partitions_on(addr).filter_map(|partition| partition.disk_on(addr)).collect();
    disks.into_iter().rev().collect::<Vec<_>>().into()
}

async fn data_nodes(call: Call) -> Result<Value, String> {
    let state = call.ctx.master.state();
    state.data_nodes.values().map(|node| data_node_at(&call.ctx, &node.addr)).collect()
}

/// Answers invented nodes, as v3.5.3 does.
async fn data_nodes_of_nowhere(call: Call) -> Result<Value, String> {
    const NODES_MAX: u64 = 1000;
    Ok((0..call.number("num").min(NODES_MAX))
        .map(|_| json!({"iD": 1, "addr": "123123121231", "zoneName": "123", "cpuUtil": {}}))
        .collect())
}

fn data_node_at(ctx: &Ctx, addr: &str) -> Result<Value, String> {
    let selected = ctx.master.live().selectors.times_chosen(PartitionKind::Data, addr);
    look(ctx, |it| nodes::data_node(it, addr, selected)).ok_or_else(|| no_node("data", addr))
}

async fn data_node(call: Call) -> Result<Value, String> {
    data_node_at(&call.ctx, call.text("addr"))
}

async fn meta_nodes(call: Call) -> Result<Value, String> {
    let state = call.ctx.master.state();
    state.meta_nodes.values().map(|node| meta_node_at(&call.ctx, &node.addr)).collect()
}

fn meta_node_at(ctx: &Ctx, addr: &str) -> Result<Value, String> {
    let selected = ctx.master.live().selectors.times_chosen(PartitionKind::Meta, addr);
    look(ctx, |it| nodes::meta_node(it, addr, selected))
        .ok_or_else(|| format!("not found meta_node by add:[{addr}]"))
}

async fn meta_node(call: Call) -> Result<Value, String> {
    meta_node_at(&call.ctx, call.text("addr"))
}

async fn masters(call: Call) -> Result<Value, String> {
    let leader = cluster::leader_addr(&call.ctx);
    let shown = master::group::masters::masters(&call.ctx.master).into_iter().map(|(id, addr)| {
        let ip = addr.split(':').next().unwrap_or_default();
        json!({"index": id.0.to_string(), "addr": ip, "isLeader": leader.as_deref() == Some(addr.as_str())})
    });
    Ok(shown.collect::<Vec<_>>().into())
}

async fn topology(call: Call) -> Result<Value, String> {
    let view = look(&call.ctx, TopologyView::of);
    done(&go::json::to_string(&view).map_err(|e| e.to_string())?)
}

/// Always empty: v3.5.3 reads alarms from the leader's log file, ours are in each master's log.
async fn alarms(_: Call) -> Result<Value, String> {
    Ok(Value::Array(Vec::new()))
}

async fn freeze(call: Call) -> Result<Value, String> {
    let on = call.flag("status");
    settings::set(&call.ctx, |c| c.disable_auto_allocate = on).await.map_err(text)?;
    done("success")
}

async fn add_master(call: Call) -> Result<Value, String> {
    let added = master::group::masters::add_master(
        &call.ctx.master,
        MasterId(call.number("id")),
        call.text("addr"),
    );
    added.await.map_err(text)?;
    done("success")
}

async fn remove_master(call: Call) -> Result<Value, String> {
    master::group::masters::remove_master(&call.ctx.master, MasterId(call.number("id")), false)
        .await
        .map_err(text)?;
    done("success")
}

/// The meta partition of the request.
fn meta_partition(call: &Call) -> Result<PartitionId, String> {
    let id = PartitionId(call.number("partitionID"));
    let known = call.ctx.master.state().meta_partitions.contains_key(&id);
    known.then_some(id).ok_or_else(|| format!("meta partition[{id}] not found"))
}

async fn load_meta_partition(call: Call) -> Result<Value, String> {
    let id = meta_partition(&call)?;
    let master = call.ctx.master.clone();
    call.ctx.master.env.spawn("load meta partition", async move {
        master::replicas::loading::load_meta_partition(&master, id).await
    });
    done("success")
}

async fn decommission_meta_partition(call: Call) -> Result<Value, String> {
    let partition = meta_partition(&call)?;
    allowed(&call.ctx).map_err(text)?;
    let request = MetaMove { partition, from: call.text("nodeAddr").to_owned(), to: String::new() };
    master::moves::meta::migrate_meta_replica(&call.ctx.master, &call.ctx.actor(), &request)
        .await
        .map_err(text)?;
    done("success")
}

/// The data node that a decommission names.
fn leaving_data_node(call: &Call) -> Result<Arc<DataNode>, String> {
    let addr = call.text("offLineAddr");
    call.ctx.master.state().data_node_by_addr(addr).cloned().ok_or_else(|| no_node("data", addr))
}

async fn decommission_meta_node(call: Call) -> Result<Value, String> {
    let addr = call.text("offLineAddr").to_owned();
    call.ctx.master.state().meta_node_by_addr(&addr).ok_or_else(|| no_node("meta", &addr))?;
    allowed(&call.ctx).map_err(text)?;
    let request = MetaNodeDecommission { addr, ..MetaNodeDecommission::default() };
    master::moves::drains::meta_nodes::migrate_meta_node(
        &call.ctx.master,
        &call.ctx.actor(),
        &request,
    )
    .await
    .map_err(text)?;
    done("success")
}

async fn decommission_disk(call: Call) -> Result<Value, String> {
    let node = leaving_data_node(&call)?;
    let request = DiskDecommission {
        addr: node.addr.clone(),
        disk: call.text("diskPath").to_owned(),
        disable: true,
        kind: DecommissionType::MANUAL,
        weight: Params::WEIGHT_DEFAULT,
        ..DiskDecommission::default()
    };
    if !node.all_disks.contains(&request.disk) {
        return Err(format!(
            "node[{}] disk[{}] does not have any data partition",
            request.addr, request.disk
        ));
    }
    master::moves::drains::disks::decommission_disk(&call.ctx.master, &call.ctx.actor(), &request)
        .await
        .map_err(text)?;
    done("success")
}

async fn decommission_data_node(call: Call) -> Result<Value, String> {
    let addr = leaving_data_node(&call)?.addr.clone();
    let request =
        NodeDecommission { addr, weight: Params::WEIGHT_DEFAULT, ..NodeDecommission::default() };
    master::moves::drains::nodes::decommission_data_node(
        &call.ctx.master,
        &call.ctx.actor(),
        &request,
    )
    .await
    .map_err(text)?;
    done(&format!("decommission data node [{}] submited,please check laster!", request.addr))
}
