//! Flash nodes: registration, heartbeats, limits, and the background work on their cache.

use super::{groups, tasks};
use crate::features::flash::rules::tasks::has_ended;
use crate::ids::{NodeId, Term};
use crate::limits;
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::model::{Counter, FlashEviction, FlashNode, Key, Record};
use crate::nodes::http;
use crate::state::{State, Txn};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::report::FlashNodeHeartbeatResponse;
use crate::wire::request::{FlashNodeSetIoLimitsRequest, HeartBeatRequest};
use crate::wire::task::{Subject, status};
use std::sync::Arc;

/// The error for an address without a flash node.
pub fn no_flash_node(addr: &str) -> ApiError {
    ApiError::internal(format!(": flashnode[{addr}] not found"))
}

/// Reads a flash node by address. A change of it meanwhile is a conflict.
pub(crate) fn flash_node(txn: &mut Txn<'_>, addr: &str) -> Option<Arc<FlashNode>> {
    let key = txn.base().flash_node_by_addr(addr)?.key();
    txn.read(&key)
}

/// Registers a flash node and returns its id; a known address keeps its own, and its record is
/// not touched.
///
/// # Errors
/// The change could not be committed.
pub async fn register(
    master: &Master,
    actor: &str,
    addr: &str,
    zone: &str,
    version: &str,
) -> Result<NodeId, ApiError> {
    let (id, is_new) = master
        .commit(actor, |_, txn| {
            if let Some(node) = flash_node(txn, addr) {
                return Ok((node.id, false));
            }
            let id = NodeId(txn.alloc(Counter::Common));
            let (addr, zone_name, version) = (addr.to_owned(), zone.to_owned(), version.to_owned());
            txn.put(FlashNode {
                id,
                addr,
                zone_name,
                version,
                is_enable: true,
                ..FlashNode::default()
            });
            Ok((id, true))
        })
        .await?;
    if is_new {
        master.live().features.flash.registered(addr, master.env.now().0, master.env.wall().secs());
    }
    Ok(id)
}

/// Switches a flash node on or off, or gives it a role.
///
/// # Errors
/// No such node.
pub async fn set(
    master: &Master,
    actor: &str,
    addr: &str,
    enable: Option<bool>,
    role: Option<&str>,
) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let node = flash_node(txn, addr).ok_or_else(|| no_flash_node(addr))?;
            let is_enable = enable.unwrap_or(node.is_enable);
            let work_role = role.map_or_else(|| node.work_role.clone(), str::to_owned);
            let changed = FlashNode { is_enable, work_role, ..(*node).clone() };
            if changed != *node {
                txn.put(changed);
            }
            Ok(())
        })
        .await
}

/// Removes a flash node that is in no group. Its cache is emptied 65 s later.
///
/// # Errors
/// [`errors::DATA_NODE_NOT_EXISTS`] for an unknown address, as in v3.5.3; code 1 for a node that
/// is in a group.
pub async fn remove(master: &Master, actor: &str, addr: &str) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    master
        .commit(actor, |_, txn| {
            let node = flash_node(txn, addr).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
            if node.flash_group_id != 0 {
                let way_out = format!(
                    "remove it from group {} with /flashGroup/removeFlashNode",
                    node.flash_group_id
                );
                return Err(ApiError::internal(
                    "to delete a flashnode, it needs to be removed from the flashgroup first",
                )
                .more(way_out));
            }
            txn.remove(&*node);
            txn.put(FlashEviction {
                addr: addr.to_owned(),
                asked: wall,
                ..FlashEviction::default()
            });
            Ok(())
        })
        .await?;
    master.senders.forget(addr);
    master.live().features.flash.forget_node(addr);
    Ok(())
}

/// Removes the flash nodes that are in no group and do not serve. Returns their addresses.
///
/// # Errors
/// One could not be removed; those before it are.
pub async fn remove_inactive(master: &Master, actor: &str) -> Result<Vec<String>, ApiError> {
    let state = master.state();
    let idle: Vec<String> = {
        let (live, now) = (master.live(), master.env.now().0);
        let idle =
            state.flash_nodes_of_group(0).filter(|node| !live.features.flash.serves(node, now));
        idle.map(|node| node.addr.clone()).collect()
    };
    for addr in &idle {
        remove(master, actor, addr).await?;
    }
    Ok(idle)
}

/// Sends limits to every flash node that serves, in the background: v3.5.3 nodes never reply.
pub fn limit(master: &Arc<Master>, opcode: Opcode, limits: &FlashNodeSetIoLimitsRequest) {
    let state = master.state();
    let addrs: Vec<String> = {
        let (live, now) = (master.live(), master.env.now().0);
        state
            .flash_nodes
            .values()
            .filter(|node| live.features.flash.serves(node, now))
            .map(|node| node.addr.clone())
            .collect()
    };
    for addr in addrs {
        let (asking, limits) = (master.clone(), limits.clone());
        master.env.spawn("flash limits", async move {
            if let Err(why) = asking.call(&addr, opcode, Subject::Node, limits).await {
                tracing::info!(node = addr, %why, "flash node did not confirm its limits");
            }
        });
    }
}

/// Every flash node gets a heartbeat task.
pub(crate) fn send_heartbeats(master: &Master, state: &State) {
    let settings = &state.settings;
    for node in state.flash_nodes.values() {
        let request = HeartBeatRequest {
            curr_time: master.env.wall().secs(),
            master_addr: master.own_addr(),
            flash_node_handle_read_timeout: settings.flash_node_handle_read_timeout,
            flash_node_read_data_node_timeout: settings.flash_node_read_data_node_timeout,
            flash_hot_key_miss_count: settings.flash_hot_key_miss_count,
            flash_read_flow_limit: settings.flash_read_flow_limit,
            flash_write_flow_limit: settings.flash_write_flow_limit,
            flash_key_flow_limit: settings.flash_key_flow_limit,
            ..HeartBeatRequest::default()
        };
        master.enqueue(
            &node.addr,
            Opcode::FLASH_NODE_HEARTBEAT_OF_ALL_RELEASES,
            Subject::Node,
            request,
        );
    }
}

/// Takes in the heartbeat response of a flash node, with the progress of its manual tasks.
pub(crate) fn heard(master: &Master, addr: &str, said: &FlashNodeHeartbeatResponse) {
    let state = master.state();
    if state.flash_node_by_addr(addr).is_none() {
        return;
    }
    if said.status != status::SUCCEEDED {
        return tracing::warn!(
            node = addr,
            result = said.result,
            "flash node reported a heartbeat failure"
        );
    }
    let now = master.env.now().0;
    let mut live = master.live();
    live.features.flash.heartbeat(addr, said, now, master.env.wall().secs());
    for (id, progress) in &said.manual_scanning_tasks {
        if state.flash_tasks.get(id).is_some_and(|task| !has_ended(task)) {
            live.features.flash.tasks.heard(progress, now);
        }
    }
}

/// Background work on the cache: moves slots, starts tasks or fails lost ones, empties caches.
pub(crate) async fn check(master: &Master, term: Term) {
    groups::move_slots(master)
        .await
        .unwrap_or_else(|why| tracing::warn!(%why, "failed to move flash group slots: will retry"));
    tasks::check_tasks(master).await.unwrap_or_else(
        |why| tracing::warn!(%why, "failed to check manual flash tasks: will retry"),
    );
    empty_caches(master, term).await;
}

/// Empties the caches of nodes that left their group 65 s ago. A new leader may repeat it.
async fn empty_caches(master: &Master, term: Term) {
    let due = master.live().features.flash.evictions_due(&master.state(), master.env.now().0);
    if due.is_empty() || master.standby.reason().is_some() || !still_leads(master, term).await {
        return;
    }
    for addr in &due {
        if master.state().flash_node_by_addr(addr).is_some_and(|node| node.flash_group_id != 0) {
            continue;
        }
        match http::ask(&master.env, addr, "POST", "/evictAll").await {
            Ok(answer) if answer.status == 200 => {
                tracing::info!(node = addr, "flash node evicted its cache")
            }
            outcome => tracing::warn!(
                node = addr,
                ?outcome,
                "flash node failed to evict its cache: send it POST /evictAll"
            ),
        }
    }
    for batch in due.chunks(limits::records_per_commit_max()) {
        let forgotten = master
            .commit("flash evictions", |_, txn| {
                batch.iter().for_each(|addr| {
                    txn.delete::<FlashEviction>(&Key::FlashEviction(addr.clone()).to_string())
                });
                Ok(())
            })
            .await;
        forgotten.unwrap_or_else(
            |why| tracing::info!(%why, "failed to commit flash cache evictions: they will be repeated"),
        );
    }
}
