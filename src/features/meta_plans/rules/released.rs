//! Released items that the product no longer decides with.

use super::{Draft, kind, refused, status, unheard, without_unplaced};
use crate::go::List;
use crate::ids::Term;
use crate::model::{BalancePlan, EmptyNode};
use crate::plan::cluster::Cluster;
use crate::plan::moves::drain::meta::{plan, removal};
use crate::wire::reply::ApiError;

/// A plan that moves the replicas off a node for which others have room.
pub fn empty(cluster: &Cluster<'_>, addr: &str) -> Draft {
    if let Some(why) = unheard(cluster) {
        return refused(why);
    }
    if cluster.state.meta_node_by_addr(addr).is_none() {
        return refused(ApiError::internal(format!("Failed to load {addr} from c.metaNodes")));
    }
    let mut entries = plan::draft(cluster, addr).plan.to_vec();
    entries.iter_mut().filter(|it| !it.msg.is_empty()).for_each(|it| it.moves = List::EMPTY);
    without_unplaced(entries)
}

/// The node that an `offline` plan empties.
pub fn emptied(plan: &BalancePlan) -> Option<&str> {
    plan.plan.first()?.over_load.first().map(|replica| replica.source.as_str())
}

/// The node to delete when all moves of its `offline` plan are done.
pub fn leaver(plan: &BalancePlan, actor: &str, asked: i64, term: Term) -> Option<EmptyNode> {
    let all = plan.status == status::DONE
        && plan.kind == kind::OFFLINE
        && plan.done_count == plan.plan.len() as i64;
    emptied(plan).filter(|_| all).map(|addr| removal(addr, actor, asked, term))
}
