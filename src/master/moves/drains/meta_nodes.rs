//! Drains meta nodes: the executor of `plan::moves::drain::meta`. As in v3.5.3 the request waits for the moves.

use crate::ids::Term;
use crate::limits;
use crate::master::moves::meta::{end_meta_recoveries, migrate_meta_replica, preview_meta_moves};
use crate::master::moves::MetaMove;
use crate::master::Master;
use crate::model::{EmptyNode, Key, PartitionKind};
use crate::plan::moves::drain::meta::{self as drain, Known, Step};
use crate::plan::moves::meta::allowed::unknown;
use crate::plan::moves::ASK_AGAIN_AFTER;
use crate::state::{State, Txn};
use crate::view::moves::PlannedMove;
use crate::wire::reply::{errors, ApiError};
use futures::future::join_all;

/// A meta node of which partitions are to move away.
#[derive(Clone, Debug, Default)]
pub struct MetaNodeDecommission {
    pub addr: String,
    /// The node that takes the replicas; empty: any.
    pub to: String,
    /// Partitions to move; 0 or less is 3. The node is removed when it has no more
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
        let (ids, all) = drain::leavers(state, &self.addr, &self.to, self.count)?;
        let one = |partition| MetaMove { partition, from: self.addr.clone(), to: self.to.clone() };
        Ok(Leavers { moves: ids.into_iter().map(one).collect(), all })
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
                txn.put(drain::removal(addr, actor, asked, term));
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
    let known = known(master, addr);
    let removed = master
        .commit("remove meta node", |state, txn| {
            let node = txn.meta_node_by_addr(addr).ok_or(errors::META_NODE_NOT_EXISTS)?;
            if drain::next(state, addr, &known) != Step::Remove {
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
        let done = match drain::next(&state, addr, &known(master, addr)) {
            Step::Wait => Ok(()),
            Step::Remove => remove_meta_node_if_empty(master, addr).await.map(drop),
            Step::Abandon => keep_meta_node(master, addr).await,
        };
        if let Err(why) = done {
            tracing::info!(addr, %why, "meta node decommission cannot proceed: will retry");
        }
    }
}

fn known(master: &Master, addr: &str) -> Known {
    let live = master.live();
    let here = live
        .moves
        .leftovers
        .iter()
        .filter(|((kind, _, on), _)| *kind == PartitionKind::Meta && on == addr);
    Known {
        is_down: live.is_inactive(PartitionKind::Meta, addr, master.env.now()),
        deleted: here.filter(|it| it.1.confirmed.is_some()).map(|(key, _)| key.1).collect(),
    }
}

fn forget(txn: &mut Txn, addr: &str) {
    let key = Key::EmptyNode(addr.to_owned()).to_string();
    if txn.read::<EmptyNode>(&key).is_some() {
        txn.delete::<EmptyNode>(&key);
    }
}
