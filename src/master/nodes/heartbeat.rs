//! Schedules the heartbeats to storage nodes.

mod requests;
mod responses;

pub(crate) use requests::Heartbeats;
pub use requests::{different_ports, HEARTBEAT_KEPT_FOR};
pub(crate) use responses::tell_end;
pub use responses::{read, task_answered};

use crate::features::hooks;
use crate::ids::{NodeId, PartitionId};
use crate::limits;
use crate::master::Master;
use crate::model::{DataNode, PartitionKind};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::task::Subject;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;

/// The heartbeats of a round to many nodes take so long.
pub const HEARTBEATS_SPREAD_OVER: Duration = Duration::from_secs(5);

/// One round: every node gets a heartbeat task, unless the last one is still in its queue.
pub(crate) async fn heartbeat_round(master: &Arc<Master>) {
    master.standby.ended().await;
    let state = master.state();
    master.senders.retain(|addr| {
        let stores =
            state.data_node_by_addr(addr).is_some() || state.meta_node_by_addr(addr).is_some();
        stores || state.lc_nodes.contains_key(addr) || state.flash_node_by_addr(addr).is_some()
    });
    hooks::send_heartbeats(master, &state).await;
    let nodes = state.data_nodes.len() + state.meta_nodes.len();
    let (age, last_asked) = {
        let reports = &master.live().reports;
        (reports.age(master.env.now().0), reports.last_asked())
    };
    // A new leader knows no replica yet, and asks all nodes at once if they are not too many.
    let is_urgent = age < limits::HEARTBEAT_INTERVAL && last_asked.is_zero();
    // Otherwise they are asked one after the other, so that no report waits behind many others.
    let is_spread = nodes > limits::heartbeats_at_a_time() && !is_urgent;
    let within = if is_spread { HEARTBEATS_SPREAD_OVER } else { Duration::ZERO };
    let rounds = 1 + last_asked.as_secs() / limits::HEARTBEAT_INTERVAL.as_secs();
    let is_due = move |id: NodeId| age >= limits::HEARTBEAT_INTERVAL * (id.0 % rounds) as u32;
    let data = in_turn(master, state.data_nodes.keys().copied().collect(), within, |all, id| {
        let state = master.state();
        let Some(node) = state.data_nodes.get(&id) else { return };
        match between_reports(master, node) {
            Some(replica) => ask_for_sign_of_life(master, node, replica),
            None if is_due(id) => send_heartbeat(master, all, PartitionKind::Data, &node.addr),
            None => {}
        }
    });
    let meta = in_turn(master, state.meta_nodes.keys().copied().collect(), within, |all, id| {
        if let Some(node) = master.state().meta_nodes.get(&id) {
            send_heartbeat(master, all, PartitionKind::Meta, &node.addr);
        }
    });
    drop(state);
    futures::future::join(data, meta).await;
}

/// Asks nodes one after the other, evenly `within` this time.
async fn in_turn(
    master: &Master,
    nodes: Vec<NodeId>,
    within: Duration,
    ask: impl Fn(&mut Heartbeats<'_>, NodeId),
) {
    /// Not more: a thread that wakes for one node spends most of its time on waking.
    const STEPS: u32 = 100;
    let (env, mut heartbeats) = (&master.env, Heartbeats::new(master));
    let (began, count) = (env.now(), nodes.len() as u32);
    for (id, turn) in nodes.into_iter().zip(0..) {
        let at = began + within * (turn * STEPS / count) / STEPS;
        if at > env.now() {
            env.clock.sleep_until(at).await;
        }
        ask(&mut heartbeats, id);
    }
}

/// A replica of a data node that need not report in this round.
fn between_reports(master: &Master, node: &DataNode) -> Option<PartitionId> {
    let (now, round) = (master.env.now().0, limits::HEARTBEAT_INTERVAL.as_secs());
    let every = master.config.data_node_report_interval;
    // In each round another part of the nodes reports.
    let has_turn =
        (now.as_secs() / round + node.id.0).is_multiple_of((every.as_secs() / round).max(1));
    let live = master.live();
    let report = live.reports.data_node(&node.addr)?;
    let is_late = now.saturating_sub(report.heard_at?) >= every;
    report.partitions.first().copied().filter(|_| !has_turn && !is_late)
}

/// Asks for a number of one replica, which costs a node nothing. One that does not answer well is
/// asked for its report.
fn ask_for_sign_of_life(master: &Arc<Master>, node: &DataNode, replica: PartitionId) {
    let (master, addr) = (master.clone(), node.addr.clone());
    let env = master.env.clone();
    drop(env.spawn("sign of life", async move {
        let request = Packet::request(Opcode::GET_APPLIED_ID, 0, replica, Bytes::new());
        let by = master.env.now() + limits::HEARTBEAT_INTERVAL;
        match master.env.until(by, master.call_plain(&addr, request)).await {
            Ok(Ok(_)) => master.live().reports.data_node_lives(&addr, master.env.now().0),
            _ => send_heartbeat_now(&master, PartitionKind::Data, &addr),
        }
    }));
}

/// Sends a node a heartbeat before the next round.
pub(crate) fn send_heartbeat_now(master: &Master, kind: PartitionKind, addr: &str) {
    if master.state().peer(kind, addr).is_some() {
        send_heartbeat(master, &mut Heartbeats::new(master), kind, addr);
    }
}

fn send_heartbeat(master: &Master, all: &mut Heartbeats<'_>, kind: PartitionKind, addr: &str) {
    master.enqueue_encoded(addr, heartbeat_opcode(kind), Subject::Node, all.get(kind, addr));
}

pub(crate) fn heartbeat_opcode(kind: PartitionKind) -> Opcode {
    match kind {
        PartitionKind::Data => Opcode::DATA_NODE_HEARTBEAT,
        PartitionKind::Meta => Opcode::META_NODE_HEARTBEAT,
    }
}
