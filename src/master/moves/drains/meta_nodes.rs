//! Decommissions meta nodes, and moves their partitions to another node.
//!
//! As in v3.5.3 the request waits for the moves. A record makes every leader remove the node once
//! it is empty: it is no host, no move needs it, and it has confirmed that it holds nothing.

use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::moves::meta::{end_meta_recoveries, migrate_meta_replica, preview_meta_moves};
use crate::master::moves::MetaMove;
use crate::master::Master;
use crate::model::{EmptyNode, Key, MetaNode, PartitionKind};
use crate::plan::moves::meta::allowed::unknown;
use crate::plan::moves::ASK_AGAIN_AFTER;
use crate::state::{State, Txn};
use crate::view::moves::PlannedMove;
use crate::wire::reply::{errors, ApiError};
use futures::future::join_all;
use std::collections::BTreeSet;

/// Partitions that move when the request does not say how many.
pub(crate) const COUNT_DEFAULT: usize = 3;

/// A meta node of which partitions are to move away.
#[derive(Clone, Debug, Default)]
pub struct MetaNodeDecommission {
    pub addr: String,
    /// The node that takes the replicas; empty: any.
    pub to: String,
    /// Partitions to move; 0 or less is [`COUNT_DEFAULT`]. The node is removed when it has no more
    /// than that.
    pub count: i32,
}

/// The moves that a request asks for.
struct Leavers {
    moves: Vec<MetaMove>,
    /// The node is empty after that.
    all: bool,
}

impl MetaNodeDecommission {
    fn leavers(&self, state: &State) -> Result<Leavers, ApiError> {
        let (addr, to) = (&self.addr, &self.to);
        let here: Vec<PartitionId> =
            state.meta_partitions_on(addr).map(|mp| mp.partition_id).collect();
        let stays = |id: &PartitionId| {
            !to.is_empty() && state.meta_partitions.get(id).is_some_and(|mp| mp.has_host(to))
        };
        let movable: Vec<PartitionId> = here.iter().copied().filter(|id| !stays(id)).collect();
        if movable.is_empty() && !here.is_empty() {
            let limit = self.count;
            return Err(ApiError::internal(format!(
                "migrateMataNode no partition can migrate from [{addr}] to [{to}] limit [{limit}]"
            )));
        }
        let count =
            usize::try_from(self.count).ok().filter(|count| *count > 0).unwrap_or(COUNT_DEFAULT);
        let all = count >= here.len() && movable.len() == here.len();
        let one = |partition| MetaMove { partition, from: addr.clone(), to: to.clone() };
        Ok(Leavers { moves: movable.into_iter().take(count).map(one).collect(), all })
    }
}

/// Keeps the background task away from a node while a request empties it.
struct Working<'a> {
    master: &'a Master,
    addr: &'a str,
}

impl<'a> Working<'a> {
    fn on(master: &'a Master, addr: &'a str) -> Result<Self, ApiError> {
        match master.live().moves.emptied_by_request.insert(addr.to_owned()) {
            true => Ok(Self { master, addr }),
            false => Err(ApiError::internal(format!("meta node {addr} is being drained"))),
        }
    }
}

impl Drop for Working<'_> {
    fn drop(&mut self) {
        self.master.live().moves.emptied_by_request.remove(self.addr);
    }
}

/// Moves partitions away from a meta node, and removes it if these were all. Returns when that
/// is done.
///
/// # Errors
/// It is unknown or being emptied already, or a partition could not be moved; others may have
/// been.
pub async fn migrate_meta_node(
    master: &Master,
    actor: &str,
    request: &MetaNodeDecommission,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let addr = request.addr.as_str();
    let _working = Working::on(master, addr)?;
    let deadline = master.env.now() + limits::MOVE_REPLY_TIMEOUT;
    let asked = master.env.wall().secs();
    let leavers = master
        .commit(actor, |state, txn| {
            txn.meta_node_by_addr(addr).ok_or_else(|| unknown(addr))?;
            let leavers = request.leavers(state)?;
            if leavers.all {
                txn.put(EmptyNode {
                    addr: addr.to_owned(),
                    actor: actor.to_owned(),
                    asked,
                    term,
                    ..EmptyNode::default()
                });
            }
            Ok(leavers)
        })
        .await?;
    let moved =
        join_all(leavers.moves.iter().map(|request| migrate_meta_replica(master, actor, request)))
            .await;
    if let Some(why) = moved.into_iter().find_map(Result::err) {
        keep_meta_node(master, addr).await?;
        return Err(why);
    }
    if !leavers.all {
        return Ok(());
    }
    let mut changed = master.moves.changed.subscribe();
    while !remove_meta_node_if_empty(master, addr).await? {
        if master.ready_term() != Some(term) || master.env.now() >= deadline {
            return Err(ApiError::internal(format!(
                "meta node {addr} will be removed once its replicas have been moved to other nodes"
            )));
        }
        let _ = master
            .env
            .until((master.env.now() + ASK_AGAIN_AFTER).min(deadline), changed.changed())
            .await;
    }
    Ok(())
}

/// What [`migrate_meta_node`] would do.
///
/// # Errors
/// No partition can move.
pub fn preview_meta_node(
    master: &Master,
    request: &MetaNodeDecommission,
) -> Result<Vec<PlannedMove>, ApiError> {
    Ok(preview_meta_moves(master, &request.leavers(&master.state())?.moves))
}

/// Removes a meta node that holds nothing. False: it holds something, or is still needed.
///
/// # Errors
/// It is unknown, or nothing could be committed.
pub async fn remove_meta_node_if_empty(master: &Master, addr: &str) -> Result<bool, ApiError> {
    // Partitions whose replicas the node has confirmed to be deleted.
    let (down, confirmed) = {
        let live = master.live();
        let confirmed = live
            .moves
            .leftovers
            .iter()
            .filter(|((_, _, on), known)| on == addr && known.confirmed.is_some());
        let confirmed: BTreeSet<PartitionId> = confirmed
            .filter(|((kind, ..), _)| *kind == PartitionKind::Meta)
            .map(|(key, _)| key.1)
            .collect();
        (live.is_inactive(PartitionKind::Meta, addr, master.env.now()), confirmed)
    };
    let removed = master
        .commit("remove meta node", |state, txn| {
            let node = txn.meta_node_by_addr(addr).ok_or(errors::META_NODE_NOT_EXISTS)?;
            if is_needed(state, &node, down, &confirmed) {
                return Ok(false);
            }
            txn.remove(&*node);
            forget(txn, addr);
            Ok(true)
        })
        .await?;
    if removed {
        tracing::info!(addr, "empty meta node removed from the cluster");
        let mut live = master.live();
        live.reports.forget_meta_node(addr);
        live.selectors.forget(PartitionKind::Meta, addr);
    }
    Ok(removed)
}

/// Cancels the removal of a node.
async fn keep_meta_node(master: &Master, addr: &str) -> Result<(), ApiError> {
    master
        .commit("keep meta node", |_, txn| {
            forget(txn, addr);
            Ok(())
        })
        .await
}

/// One round over the meta nodes that are being emptied, and the partitions that were moved.
pub(crate) async fn look_at_meta_nodes(master: &Master, term: Term) {
    end_meta_recoveries(master).await;
    let state = master.state();
    for addr in state.empty_nodes.keys() {
        if master.ready_term() != Some(term) {
            return;
        }
        if master.live().moves.emptied_by_request.contains(addr) {
            continue;
        }
        let leaves =
            state.moves.values().any(|mv| mv.kind == PartitionKind::Meta && mv.from == *addr);
        let given_up = state.meta_partition_count_on(addr) > 0 && !leaves;
        let done = match state.meta_node_by_addr(addr) {
            Some(_) if !given_up => remove_meta_node_if_empty(master, addr).await.map(drop),
            _ => keep_meta_node(master, addr).await,
        };
        if let Err(why) = done {
            tracing::info!(addr, %why, "meta node decommission cannot proceed: will retry");
        }
    }
}

/// Is the node a host, may it become one, or may it hold a replica that it has not `confirmed` to
/// be deleted? Such replicas do not count if the node is down.
fn is_needed(
    state: &State,
    node: &MetaNode,
    down: bool,
    confirmed: &BTreeSet<PartitionId>,
) -> bool {
    let addr = node.addr.as_str();
    let moves = state
        .moves
        .values()
        .any(|mv| mv.kind == PartitionKind::Meta && (mv.from == addr || mv.to.addr == addr));
    let mut here = state
        .leftovers
        .values()
        .filter(|left| left.kind == PartitionKind::Meta && left.addr == addr);
    let holds = here.any(|left| left.doubtful || !confirmed.contains(&left.partition));
    let begins = state.create_intents.values().any(|intent| {
        intent.kind == PartitionKind::Meta && intent.hosts.iter().any(|host| host == addr)
    });
    state.meta_partition_count_on(addr) > 0 || moves || begins || (holds && !down)
}

fn forget(txn: &mut Txn, addr: &str) {
    let key = Key::EmptyNode(addr.to_owned()).to_string();
    if txn.read::<EmptyNode>(&key).is_some() {
        txn.delete::<EmptyNode>(&key);
    }
}
