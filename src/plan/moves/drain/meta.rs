//! Draining a meta node: whether it is being drained, which replicas leave, and when it is removed.
//!
//! v3.5.3's routes pace the moves in two ways: `/metaNode/decommission` starts all at once, and `/metaNode/offline` one
//! by one, as a plan. Both end with the record [`EmptyNode`], which makes every leader remove the node once it is empty.

use crate::ids::{PartitionId, Term};
use crate::model::{BalancePlan, EmptyNode, PartitionKind};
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
    if state.empty_nodes.contains_key(addr) {
        let is_host = state.meta_partition_count_on(addr) > 0;
        return Some(if is_host { Status::Running } else { Status::Finishing });
    }
    plan_of(state, addr).map(|plan| match plan.status.as_str() {
        "running" => Status::Running,
        "stop" => Status::Paused,
        _ => Status::Failed,
    })
}

/// The node will be removed unless the drain fails, so it must get no replica.
pub fn is_active(state: &State, addr: &str) -> bool {
    matches!(status(state, addr), Some(Status::Running | Status::Finishing))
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
    /// Replicas stay and none is leaving, or the node is gone: delete the record.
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
    if state.meta_node_by_addr(addr).is_none() || (is_host && !is_leaving) {
        Step::Abandon
    } else if is_leaving || is_joining || may_hold {
        Step::Wait
    } else {
        Step::Remove
    }
}
