//! The plan that relieves full meta nodes or drains one. There is one at a time. `master::moves` carries out a drain.
//!
//! The plan and its status are a record, so a new leader goes on with it.

use crate::features::meta_plans::rules::{
    Draft, execution, kind, not_enough, relieve, status, unheard,
};
use crate::ids::Term;
use crate::master::Master;
use crate::master::moves::MetaMove;
use crate::master::moves::drains::meta_nodes;
use crate::master::moves::requests::Requests;
use crate::model::{Actor, BalancePlan, Key, MetaNode, PartitionBalance, PartitionKind};
use crate::plan::cluster::{Cluster, meta_drains};
use crate::plan::schedule::meta_plan;
use crate::state::{State, Txn};
use crate::view::moves::PlannedMove;
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;

/// Actor of the moves and changes of a running plan.
const ACTOR: &Actor = &Actor::MetaBalance;

/// Hints that follow an error text: how to create a plan, and how to delete the present one.
pub const DRAW_UP: &str = "create a plan with /metaNode/createBalanceTask";
const REMOVE: &str = "delete the plan with /metaNode/deleteBalanceTask";

/// Why no plan was created, with the existing plan or the incomplete draft.
#[derive(Debug)]
pub struct NoPlan {
    pub why: ApiError,
    pub plan: Option<BalancePlan>,
}

impl From<ApiError> for Box<NoPlan> {
    fn from(why: ApiError) -> Self {
        Box::new(NoPlan { why, plan: None })
    }
}

impl NoPlan {
    fn because(why: ApiError, plan: BalancePlan) -> Box<Self> {
        Box::new(Self { why, plan: Some(plan) })
    }
}

fn stored_plan(txn: &mut Txn) -> Option<Arc<BalancePlan>> {
    txn.read::<BalancePlan>(&Key::BalancePlan.to_string())
}

/// Creates and stores a plan that relieves full meta nodes.
///
/// # Errors
/// There is a plan already; no node has room; no node is too full.
pub async fn create_plan(master: &Master, actor: &Actor) -> Result<BalancePlan, Box<NoPlan>> {
    store_plan(master, actor, (kind::MANUAL, status::INIT)).await
}

async fn store_plan(
    master: &Master,
    actor: &Actor,
    (kind, status): (&str, &str),
) -> Result<BalancePlan, Box<NoPlan>> {
    master.commit(actor, |state, txn| {
        if let Some(plan) = stored_plan(txn) {
            let text = "There is a meta partition task plan already. Please remove it before create a new one.";
            let why = ApiError::internal(text).more(REMOVE);
            return Ok(Err(NoPlan::because(why, BalancePlan::clone(&plan))));
        }
        let rules = master.rules_of(state);
        let Draft { plan, refused } = relieve(&master.view_of(state, &rules, &master.live().reports));
        if let Some(why) = refused {
            return Ok(Err(NoPlan::because(why, plan)));
        }
        if plan.total == 0 {
            return Err(ApiError::internal("Not find meta node that needs partition rebalance."));
        }
        let plan = BalancePlan { kind: kind.to_owned(), status: status.to_owned(), ..plan };
        txn.put(plan.clone());
        Ok(Ok(plan))
    })
    .await?
}

/// Sets a meta node read-only, empties it and then removes it. Only one node at a time can do that
/// with a plan, but any number without.
///
/// # Errors
/// The node is unknown; another plan has not ended; no node has room for any replica. Nothing is changed then.
pub(super) async fn drain_node(
    master: &Master,
    actor: &Actor,
    addr: &str,
    has_plan: bool,
) -> Result<(), Box<NoPlan>> {
    let (term, asked) = (master.ready_term().ok_or(errors::NO_LEADER)?, master.env.wall().secs());
    master
        .commit(actor, |state, txn| {
            let node = txn.meta_node_by_addr(addr).ok_or(errors::META_NODE_NOT_EXISTS)?;
            if let Some(plan) = stored_plan(txn).filter(|plan| has_plan && !has_ended(state, plan))
            {
                return Ok(Err(NoPlan::because(other_plan(), BalancePlan::clone(&plan))));
            }
            let rules = master.rules_of(state);
            let plan = drain_plan(&master.view_of(state, &rules, &master.live().reports), addr)?;
            if plan.total == 0 {
                return Err(ApiError::internal(format!(
                    "kick out plan is empty for metanode({addr})"
                )));
            }
            txn.put(MetaNode { rd_only: true, ..MetaNode::clone(&node) });
            if has_plan {
                meta_nodes::forget(txn, addr);
                txn.put(plan);
            } else {
                txn.put(meta_drains::removal(addr, actor, asked, term));
            }
            Ok(Ok(()))
        })
        .await?
}

fn other_plan() -> ApiError {
    ApiError::internal("There is a meta partition task plan. Clear it before kick out new metanode")
        .more(REMOVE)
}

/// A new drain may replace the plan: it is done, or it is that of a drain that has failed or was undone.
fn has_ended(state: &State, plan: &BalancePlan) -> bool {
    let is_open = |addr| meta_drains::plan_of(state, addr).is_some();
    plan.status == status::DONE
        || plan.drained_node().is_some_and(|addr| plan.status == status::ERROR || !is_open(addr))
}

pub(super) fn drain_plan(cluster: &Cluster<'_>, addr: &str) -> Result<BalancePlan, ApiError> {
    let (state, plan) = (cluster.state, meta_plan::draft(cluster, addr));
    if plan.total == 0 {
        return Ok(plan);
    }
    // The only spare node may still hold the replica of a cancelled move, or be the target of one in flight.
    let may_move = |it: &PartitionBalance| {
        it.msg.is_empty()
            || state.moves.contains_key(&(PartitionKind::Meta, it.id))
            || state.leftovers_of(PartitionKind::Meta, it.id).next().is_some()
    };
    let refusal = unheard(cluster).or_else(|| (!plan.plan.iter().any(may_move)).then(not_enough));
    refusal.map_or(Ok(plan), Err)
}

/// Where [`drain_node`] would move each replica.
pub(crate) fn preview_drain(
    master: &Master,
    addr: &str,
    has_plan: bool,
) -> Result<Vec<PlannedMove>, ApiError> {
    let (moment, reports) = (master.moment(), master.reports());
    let plan = drain_plan(&moment.view(&reports), addr)?;
    let is_other =
        |it: &BalancePlan| it.drained_node() != Some(addr) && !has_ended(&moment.state, it);
    if has_plan && plan.total > 0 && moment.state.balance_plan.as_deref().is_some_and(is_other) {
        return Err(other_plan());
    }
    let planned = plan.plan.iter().map(|it| PlannedMove {
        partition_id: it.id.0,
        from: addr.to_owned(),
        to: it.moves[0].destination.clone(),
        outcome: if it.msg.is_empty() { "move".to_owned() } else { it.msg.clone() },
    });
    Ok(planned.collect())
}

/// Starts or resumes the plan. A running one is left alone.
///
/// # Errors
/// There is no plan.
pub async fn run_plan(master: &Master, actor: &Actor) -> Result<(), ApiError> {
    master.commit(actor, |_, txn| {
        let missing = "can't find meta partition balance task in raft storage: no meta partition migrate plan";
        let plan = stored_plan(txn).ok_or_else(|| ApiError::internal(missing).more(DRAW_UP))?;
        if !plan.is_running() {
            txn.put(execution::run(&plan));
        }
        Ok(())
    })
    .await
}

/// Stops the plan. The move under way is still finished.
///
/// # Errors
/// No plan is running.
pub async fn stop_plan(master: &Master, actor: &Actor) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let plan = stored_plan(txn).filter(|plan| plan.is_running());
            let plan = plan.ok_or_else(|| ApiError::internal("Balance task is not running"))?;
            txn.put(execution::stop(&plan));
            Ok(())
        })
        .await
}

/// Deletes the plan through raft. v3.5.3 deletes it on the leader alone.
///
/// # Errors
/// The plan is running.
pub async fn delete_plan(master: &Master, actor: &Actor) -> Result<(), ApiError> {
    master
        .commit(actor, |_, txn| {
            let Some(plan) = stored_plan(txn) else { return Ok(()) };
            if plan.is_running() {
                return Err(ApiError::internal("Please stop the running task before deleting it.")
                    .more("stop the plan with /metaNode/stopBalanceTask"));
            }
            txn.remove(&*plan);
            Ok(())
        })
        .await
}

/// Brings a running balance plan up to date, and starts its next move.
pub(crate) async fn carry_out(master: &Master, term: Term) {
    let advance = |state: &State, txn: &mut Txn| {
        let balances = |plan: &Arc<BalancePlan>| plan.is_running() && plan.drained_node().is_none();
        let Some(plan) = stored_plan(txn).filter(balances) else { return false };
        let next = Requests::now(master, state, ACTOR, term, |requests| {
            execution::advanced(&requests.cluster, &plan, |partition, goal| {
                let request =
                    MetaMove { partition, from: goal.source.clone(), to: goal.destination.clone() };
                requests.migrate_meta_as_named(txn, &request).map(drop)
            })
        });
        let has_changed = next != *plan;
        if has_changed {
            txn.put(next);
        }
        has_changed
    };
    while master.ready_term() == Some(term) {
        // Most rounds have nothing to commit.
        let state = master.state();
        if !advance(&state, &mut Txn::new(&state)) {
            return;
        }
        if let Err(why) = master.commit(ACTOR, |state, txn| Ok(advance(state, txn))).await {
            return tracing::info!(%why, "failed to commit a step of the meta node balance plan: will retry");
        }
        master.moves.wake();
    }
}

/// Deletes an expired plan, and creates one where automatic migration is switched on.
pub(crate) async fn keep_plan(master: &Master) {
    let state = master.state();
    let done = match &state.balance_plan {
        Some(plan)
            if plan.status == status::DONE
                && plan.expire.unix_secs() < master.env.wall().secs() =>
        {
            delete_plan(master, &Actor::task("old balance plan")).await
        }
        None if state.settings.auto_mp_migrate => {
            match store_plan(master, ACTOR, (kind::AUTO, status::RUNNING)).await {
                Ok(plan) => {
                    tracing::info!(
                        partitions = plan.total,
                        "meta nodes are overloaded: started a balance plan to move replicas off them"
                    );
                    Ok(())
                }
                Err(none) => Err(none.why),
            }
        }
        _ => return,
    };
    if let Err(why) = done {
        tracing::debug!(%why, "meta node balance plan was not created or deleted");
    }
}
