//! Draining a meta node: whether it is being drained, which replicas leave, and when it is removed.
//!
//! Two records hold the goal. `/metaNode/offline` stores a plan, whose entries show the progress (`plan.rs`).
//! `/metaNode/decommission` starts its moves itself, and stores an [`EmptyNode`], as a plan does at its end. That makes
//! every leader remove the node once it is empty.

use super::records::{generation, has_gaps, stopped_moves};
use crate::ids::{PartitionId, Term};
use crate::model::cubefs::balance::status;
use crate::model::{BalancePlan, EmptyNode, Ending, PartitionKind, PastMove};
use crate::state::State;
use crate::wire::reply::ApiError;
use std::collections::BTreeSet;

/// Partitions that move when the request does not say how many.
pub const COUNT_DEFAULT: usize = 3;

/// How far the drain of a node is, whichever route has started it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Running,
    /// The node hosts nothing, and waits to be removed.
    Finishing,
    Paused,
    Failed,
}

/// The plan of the node's drain. One that no longer runs ceases to count when the node is made writable.
pub fn plan_of<'a>(state: &'a State, addr: &str) -> Option<&'a BalancePlan> {
    let plan = state.balance_plan.as_deref().filter(|it| it.drained_node() == Some(addr))?;
    (plan.is_running() || state.meta_node_by_addr(addr)?.rd_only).then_some(plan)
}

pub fn status(state: &State, addr: &str) -> Option<Status> {
    if let Some(request) = state.empty_nodes.get(addr) {
        let is_leaving =
            || state.moves.values().any(|mv| mv.kind == PartitionKind::Meta && mv.from == addr);
        return Some(match state.meta_partition_count_on(addr) {
            0 => Status::Finishing,
            _ if is_leaving() || failure(state, request).is_none() => Status::Running,
            _ => Status::Failed,
        });
    }
    plan_of(state, addr).map(|plan| match plan.status.as_str() {
        status::RUNNING => Status::Running,
        status::STOP => Status::Paused,
        _ => Status::Failed,
    })
}

/// The node will be removed unless the drain fails, so it must get no replica.
pub fn is_active(state: &State, addr: &str) -> bool {
    matches!(status(state, addr), Some(Status::Running | Status::Finishing))
}

/// Why no further move starts for this record.
pub fn failure(state: &State, request: &EmptyNode) -> Option<String> {
    let began = generation(request.asked);
    let mut stopped = stopped_moves(state, (PartitionKind::Meta, &request.addr), began);
    let stopped = stopped.find(|it| it.ending != Ending::PartitionGone).map(|it| why_stopped(it));
    let forgotten =
        || "the history of moves no longer reaches back to its start: repeat the drain".to_owned();
    stopped.or_else(|| has_gaps(state, began).then(forgotten))
}

/// The nodes that are to be emptied now.
pub fn goals(state: &State) -> BTreeSet<&str> {
    let requested = state.empty_nodes.values().filter(|it| failure(state, it).is_none());
    let planned = state.balance_plan.as_deref().filter(|it| it.is_running());
    requested.map(|it| it.addr.as_str()).chain(planned.and_then(|it| it.drained_node())).collect()
}

/// The record that hands the node to [`next`].
pub fn removal(addr: &str, actor: &str, asked: i64, term: Term) -> EmptyNode {
    EmptyNode { addr: addr.into(), actor: actor.into(), asked, term, ..EmptyNode::default() }
}

/// What the leader does next for a node that is to be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Wait,
    Remove,
    /// A move has failed or was cancelled and no other is leaving, or the node is gone: delete the record.
    Abandon,
}

/// What the leader knows besides the records.
#[derive(Clone, Debug, Default)]
pub struct Known {
    pub is_down: bool,
    /// The partitions whose old replicas the node has confirmed to be deleted.
    pub deleted: BTreeSet<PartitionId>,
}

/// The first `count` partitions that can move to `to`, or to any node if that is empty, and whether they are all.
///
/// # Errors
/// `to` has a replica of each.
pub fn leavers(
    state: &State,
    addr: &str,
    to: &str,
    count: i32,
) -> Result<(Vec<PartitionId>, bool), ApiError> {
    let movable = state.meta_partitions_on(addr).filter(|mp| !mp.hosts.iter().any(|it| it == to));
    let most = usize::try_from(count).ok().filter(|it| *it > 0).unwrap_or(COUNT_DEFAULT);
    let ids: Vec<PartitionId> = movable.map(|mp| mp.partition_id).take(most).collect();
    let is_whole = ids.len() == state.meta_partition_count_on(addr);
    if ids.is_empty() && !is_whole {
        return Err(ApiError::internal(format!(
            "migrateMataNode no partition can migrate from [{addr}] to [{to}] limit [{count}]"
        )));
    }
    Ok((ids, is_whole))
}

/// The node stays while it is a host, may become one, or is up and may hold an old replica.
pub fn next(state: &State, addr: &str, known: &Known) -> Step {
    let is_meta = |kind| kind == PartitionKind::Meta;
    let moves = || state.moves.values().filter(|mv| is_meta(mv.kind));
    let (is_host, is_leaving) =
        (state.meta_partition_count_on(addr) > 0, moves().any(|mv| mv.from == addr));
    let is_joining = moves().any(|mv| mv.to.addr == addr)
        || state
            .create_intents
            .values()
            .any(|it| is_meta(it.kind) && it.hosts.iter().any(|host| host == addr));
    let mut left = state.leftovers.values().filter(|it| is_meta(it.kind) && it.addr == addr);
    let may_hold =
        !known.is_down && left.any(|it| it.doubtful || !known.deleted.contains(&it.partition));
    let has_failed = is_host && !is_leaving && !goals(state).contains(addr);
    // A read-only node keeps its failed drain for operators to see, as it keeps a plan.
    if state.meta_node_by_addr(addr).is_none_or(|node| has_failed && !node.rd_only) {
        Step::Abandon
    } else if is_host || is_leaving || is_joining || may_hold {
        Step::Wait
    } else {
        Step::Remove
    }
}

/// How a move has ended that was not done.
pub(crate) fn why_stopped(past: &PastMove) -> String {
    match past.ending {
        Ending::Failed => {
            format!("the move of meta partition {} failed: {}", past.partition, past.last.error)
        }
        _ => format!("the move of meta partition {} was cancelled", past.partition),
    }
}
