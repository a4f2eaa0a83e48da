//! Schedules the heartbeats to storage nodes.

mod pings;
mod requests;
mod responses;
pub(crate) mod waiting;

pub use requests::{HEARTBEAT_KEPT_FOR, different_ports};
pub(crate) use requests::{Heartbeats, may_have_set_aside};
pub use responses::{read, task_answered};

use crate::config::DATA_NODE_REPORT_INTERVAL_MAX;
use crate::features::hooks;
use crate::ids::{NodeId, PartitionId};
use crate::limits;
use crate::master::Master;
use crate::model::{DataNode, PartitionKind};
use crate::plan::cluster::liveness::Liveness;
use crate::wire::opcode::Opcode;
use crate::wire::task::Subject;
use std::sync::Arc;
use std::time::Duration;

/// The heartbeats of a round to many nodes take so long.
pub const HEARTBEATS_SPREAD_OVER: Duration = Duration::from_secs(5);

/// Data partitions whose replicas report in one round. A larger cluster takes several.
const PARTITIONS_A_ROUND: usize = 200_000;
/// Nodes that wait for their turn are looked at this often.
const QUEUE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// One round: every node is asked for its report, or pinged if that is not due or has no room.
pub(crate) async fn heartbeat_round(master: &Arc<Master>) {
    master.standby.ended().await;
    let (state, ends_at) = (master.state(), master.env.now() + limits::HEARTBEAT_INTERVAL);
    let stores = |addr: &str| {
        state.data_node_by_addr(addr).is_some() || state.meta_node_by_addr(addr).is_some()
    };
    master.pacer.lock().retain(stores);
    master.senders.retain(|addr| {
        stores(addr)
            || state.lc_nodes.contains_key(addr)
            || state.flash_node_by_addr(addr).is_some()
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
            Some(replica) => pings::between_reports(master, &node.addr, replica),
            None if is_due(id) => take_turn(master, all, PartitionKind::Data, &node.addr),
            None => {}
        }
    });
    let meta = in_turn(master, state.meta_nodes.keys().copied().collect(), within, |all, id| {
        if let Some(node) = master.state().meta_nodes.get(&id) {
            take_turn(master, all, PartitionKind::Meta, &node.addr);
        }
    });
    drop(state);
    futures::future::join(data, meta).await;
    let (env, mut all) = (&master.env, Heartbeats::new(master));
    while env.now() < ends_at && master.pacer.lock().backlog(env.now().0).is_some() {
        env.sleep(QUEUE_POLL_INTERVAL).await;
        ask_queued(master, &mut all);
    }
}

fn take_turn(master: &Arc<Master>, all: &mut Heartbeats<'_>, kind: PartitionKind, addr: &str) {
    let now = master.env.now().0;
    let (heard, liveness) = master.live().reports.heard(kind, addr, now);
    // A dead or loading node would hold a place in vain.
    if master.senders.known(addr).is_some_and(|it| !it.takes_heartbeats())
        && liveness == Liveness::Inactive
    {
        return send_heartbeat(master, all, kind, addr);
    }
    master.pacer.lock().enqueue((kind, addr.to_owned()), now);
    ask_queued(master, all);
    let is_delayed = {
        let pacer = master.pacer.lock();
        pacer.may_delay(addr, now) || pacer.backlog(now).is_some()
    };
    if is_delayed && heard.is_none_or(|at| now > at + pings::SILENT_AFTER) {
        pings::while_delayed(master, kind, addr);
    }
}

fn ask_queued(master: &Master, all: &mut Heartbeats<'_>) {
    let next = || master.pacer.lock().next(master.env.now().0);
    for (kind, addr) in std::iter::from_fn(next) {
        send_heartbeat(master, all, kind, &addr);
    }
}

/// How often a node reports, if the leader has room.
pub(super) fn report_interval(master: &Master, kind: PartitionKind) -> Duration {
    let rounds = master.state().data_partitions.len().div_ceil(PARTITIONS_A_ROUND);
    let by_size = (limits::HEARTBEAT_INTERVAL * rounds as u32).min(DATA_NODE_REPORT_INTERVAL_MAX);
    match kind {
        PartitionKind::Data => master.config.data_node_report_interval.max(by_size),
        PartitionKind::Meta => limits::HEARTBEAT_INTERVAL,
    }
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
    let every = report_interval(master, PartitionKind::Data);
    // In each round another part of the nodes reports.
    let has_turn =
        (now.as_secs() / round + node.id.0).is_multiple_of((every.as_secs() / round).max(1));
    let live = master.live();
    let report = live.reports.data_node(&node.addr)?;
    let is_late = now.saturating_sub(report.heard_at?) >= every;
    report.partitions.first().copied().filter(|_| !has_turn && !is_late)
}

/// Sends a node a heartbeat before the next round.
pub(crate) fn send_heartbeat_now(master: &Master, kind: PartitionKind, addr: &str) {
    send_heartbeat(master, &mut Heartbeats::new(master), kind, addr);
}

fn send_heartbeat(master: &Master, all: &mut Heartbeats<'_>, kind: PartitionKind, addr: &str) {
    if master.state().peer(kind, addr).is_some() {
        master.pacer.lock().asked(addr, master.env.now().0);
        master.enqueue_encoded(addr, heartbeat_opcode(kind), Subject::Node, all.get(kind, addr));
    }
}

pub(crate) fn heartbeat_opcode(kind: PartitionKind) -> Opcode {
    match kind {
        PartitionKind::Data => Opcode::DATA_NODE_HEARTBEAT,
        PartitionKind::Meta => Opcode::META_NODE_HEARTBEAT,
    }
}
