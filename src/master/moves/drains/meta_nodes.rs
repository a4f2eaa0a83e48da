//! Drains meta nodes: the executor of `plan::cluster::meta_drains`. As in v3.5.3, `/metaNode/decommission` waits for its moves.

use crate::ids::Term;
use crate::limits;
use crate::master::Master;
use crate::master::moves::MetaMove;
use crate::master::moves::meta::{
    end_meta_recoveries, migrate_meta_replica_to, preview_meta_moves,
};
use crate::master::moves::requests::Requests;
use crate::model::{Actor, EmptyNode, Key, PartitionKind};
use crate::plan::autopilot::{Refusal, Targets};
use crate::plan::cluster::meta_drains::{self as drain, Known, Step};
use crate::plan::moves::ASK_AGAIN_AFTER;
use crate::plan::moves::meta::allowed::unknown;
use crate::plan::schedule::meta_drain;
use crate::state::{State, Txn};
use crate::view::moves::PlannedMove;
use crate::wire::reply::{ApiError, errors};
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

/// The planner's node for each move that names none. All start at once.
fn planned_targets(master: &Master, moves: &[MetaMove]) -> Vec<Option<Result<String, ApiError>>> {
    let (moment, reports) = (master.moment(), master.reports());
    let cluster = moment.view(&reports);
    let mut targets = Targets::without_budgets(&cluster);
    let mut target = |it: &MetaMove| {
        let mp = moment.state.meta_partitions.get(&it.partition).filter(|_| it.to.is_empty())?;
        match meta_drain::target(&cluster, &mut targets, mp, (&it.from, &[])) {
            Ok(to) => Some(Ok(to)),
            Err(Refusal::NoTarget(why)) => Some(Err(why)),
            Err(Refusal::Busy) => None,
        }
    };
    moves.iter().map(&mut target).collect()
}

/// Keeps the background task away from a node while a request moves its replicas.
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
    actor: &Actor,
    request: &MetaNodeDecommission,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let addr = request.addr.as_str();
    let working = Working::on(master, addr)?;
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
    let moves = leavers.moves.iter().zip(planned_targets(master, &leavers.moves));
    let moved =
        join_all(moves.map(|(it, to)| migrate_meta_replica_to(master, actor, it, to))).await;
    if let Some(why) = moved.into_iter().find_map(Result::err) {
        keep_meta_node(master, addr).await?;
        return Err(why);
    }
    if !leavers.all {
        return Ok(());
    }
    // The background task moves a replica that has arrived since, and may remove the node.
    drop(working);
    let is_cancelled = |state: &State| {
        state.meta_node_by_addr(addr).is_some() && !state.empty_nodes.contains_key(addr)
    };
    let mut changed = master.moves.changed.subscribe();
    loop {
        match remove_if_empty(master, addr, true).await {
            Ok(false) if is_cancelled(&master.state()) => {
                return Err(ApiError::internal(format!(
                    "the drain of meta node {addr} has been cancelled"
                )));
            }
            Ok(false) => {}
            Err(why) if why.code != errors::META_NODE_NOT_EXISTS.code => return Err(why),
            _ => return Ok(()),
        }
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
}

/// What [`migrate_meta_node`] would do.
///
/// # Errors
/// No partition can move.
pub fn preview_meta_node(
    master: &Master,
    request: &MetaNodeDecommission,
) -> Result<Vec<PlannedMove>, ApiError> {
    let moves = request.leavers(&master.state())?.moves;
    let preview = |(it, to): (&MetaMove, Option<Result<String, ApiError>>)| match to {
        Some(Ok(to)) => preview_meta_moves(master, &[MetaMove { to, ..it.clone() }]),
        Some(Err(why)) => vec![PlannedMove {
            partition_id: it.partition.0,
            from: it.from.clone(),
            to: String::new(),
            outcome: why.to_string(),
        }],
        None => preview_meta_moves(master, std::slice::from_ref(it)),
    };
    Ok(moves.iter().zip(planned_targets(master, &moves)).flat_map(preview).collect())
}

/// Removes a meta node that holds nothing. False: it holds something, or is still needed.
///
/// # Errors
/// It is unknown, or nothing could be committed.
pub async fn remove_meta_node_if_empty(master: &Master, addr: &str) -> Result<bool, ApiError> {
    remove_if_empty(master, addr, false).await
}

/// `is_drained`: only while its drain has not been cancelled.
async fn remove_if_empty(master: &Master, addr: &str, is_drained: bool) -> Result<bool, ApiError> {
    let known = known(master, addr);
    let removed = master
        .commit("remove meta node", |state, txn| {
            let node = txn.meta_node_by_addr(addr).ok_or(errors::META_NODE_NOT_EXISTS)?;
            let is_cancelled = is_drained
                && txn.read::<EmptyNode>(&Key::EmptyNode(addr.to_owned()).to_string()).is_none();
            if is_cancelled || drain::next(state, addr, &known) != Step::Remove {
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
    for addr in drain::goals(&master.state()) {
        if let Err(why) = serve_goal(master, addr, term).await {
            tracing::info!(addr, %why, "failed to commit the moves of a meta node's drain: will retry");
        }
    }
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
            Step::Remove => remove_if_empty(master, addr, true).await.map(drop),
            Step::Abandon => keep_meta_node(master, addr).await,
        };
        if let Err(why) = done {
            tracing::info!(addr, %why, "meta node decommission cannot proceed: will retry");
        }
    }
}

async fn serve_goal(master: &Master, addr: &str, term: Term) -> Result<(), ApiError> {
    if master.ready_term() != Some(term) || master.live().moves.emptied_by_request.contains(addr) {
        return Ok(());
    }
    let serve = |state: &State, txn: &mut Txn| {
        Requests::now(master, state, &Actor::MetaDrain, term, |it| it.drain_meta_node(txn, addr))
    };
    let state = master.state();
    // Most rounds have nothing to commit.
    if serve(&state, &mut Txn::new(&state)) {
        master.commit(&Actor::MetaDrain, |state, txn| Ok(serve(state, txn))).await?;
        master.moves.tell();
    }
    Ok(())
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

/// Ends a drain that has no plan, or whose plan is done: no further move starts, and the node stays.
pub(crate) fn forget(txn: &mut Txn, addr: &str) {
    let key = Key::EmptyNode(addr.to_owned()).to_string();
    if txn.read::<EmptyNode>(&key).is_some() {
        txn.delete::<EmptyNode>(&key);
    }
}
