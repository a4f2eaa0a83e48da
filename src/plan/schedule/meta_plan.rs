//! The plan of `/metaNode/offline`: v3.5.3's record of a drain, kept up to date from the partitions and moves.
//!
//! Its destinations are a forecast until a move begins.

use super::meta_drain::target;
use crate::autopilot::{Refusal, Targets};
use crate::cluster::Cluster;
use crate::cluster::meta_drains::why_stopped;
use crate::ids::PartitionId;
use crate::model::cubefs::balance::{kind, status};
use crate::model::{
    Actor, BalancePlan, Ending, MetaPartition, PartitionBalance, PartitionKind, ReplicaBalance,
};
use crate::placement::meta_size::MetaSizes;
use crate::state::State;

/// A plan for all replicas of the node. An entry without a destination says why.
pub fn draft(cluster: &Cluster<'_>, addr: &str) -> BalancePlan {
    let (mut targets, sizes) = (Targets::without_budgets(cluster), MetaSizes::default());
    let entries = cluster.state.meta_partitions_on(addr).map(|mp| {
        let mut entry = entry(cluster, &sizes, mp, addr);
        match target(cluster, &mut targets, mp, (addr, &[])) {
            Ok(to) => entry.moves.iter_mut().for_each(|it| direct(cluster.state, it, &to)),
            Err(Refusal::NoTarget(why)) => entry.msg = why.to_string(),
            Err(Refusal::Busy) => unreachable!("a draft has no budgets"),
        }
        entry
    });
    let plan = Vec::from_iter(entries);
    BalancePlan {
        total: plan.len() as i64,
        plan: plan.into(),
        kind: kind::OFFLINE.into(),
        status: status::RUNNING.into(),
        ..BalancePlan::default()
    }
}

fn entry(
    cluster: &Cluster<'_>,
    sizes: &MetaSizes,
    mp: &MetaPartition,
    addr: &str,
) -> PartitionBalance {
    let state = cluster.state;
    let replica = |host: &str| {
        let node = state.meta_node_by_addr(host);
        ReplicaBalance {
            source: host.to_owned(),
            src_mem_size: sizes.of(cluster, mp),
            src_node_set_id: node.map(|it| it.node_set_id).unwrap_or_default(),
            src_zone_name: node.map(|it| it.zone_name.clone()).unwrap_or_default(),
            status: status::INIT.into(),
            ..ReplicaBalance::default()
        }
    };
    PartitionBalance {
        id: mp.partition_id,
        cross_zone: state.volumes.get(&mp.vol_id).is_some_and(|it| it.cross_zone),
        original: mp.hosts.iter().map(|it| replica(it)).collect(),
        over_load: vec![replica(addr)].into(),
        moves: vec![replica(addr)].into(),
        plan_num: 1,
        inode_count: cluster
            .reports
            .meta_partition(mp.partition_id)
            .map_or(0, |it| it.inode_count()),
        ..PartitionBalance::default()
    }
}

fn direct(state: &State, mv: &mut ReplicaBalance, to: &str) {
    let Some(node) = state.meta_node_by_addr(to) else { return };
    mv.destination.clone_from(&node.addr);
    mv.dst_id = node.id;
    mv.dst_node_set_id = node.node_set_id;
    mv.dst_zone_name.clone_from(&node.zone_name);
}

/// The partition's move has begun, or has failed or was cancelled. Only a new run of the plan starts another.
pub(super) fn was_tried(plan: &BalancePlan, id: PartitionId) -> bool {
    let mut moves = plan.plan.iter().filter(|it| it.id == id).flat_map(|it| it.moves.iter());
    moves.any(|it| it.status == status::RUNNING || it.status == status::ERROR)
}

/// The running plan of `addr` as it should be now. The `started` moves, each to a node, are committed with it.
pub fn followed(
    cluster: &Cluster<'_>,
    plan: &BalancePlan,
    addr: &str,
    started: &[(PartitionId, String)],
) -> BalancePlan {
    let (state, sizes, mut plan) = (cluster.state, MetaSizes::default(), plan.clone());
    for mp in state.meta_partitions_on(addr) {
        if plan.plan.iter().all(|it| it.id != mp.partition_id) {
            plan.plan.push(entry(cluster, &sizes, mp, addr));
        }
    }
    for entry in plan.plan.iter_mut() {
        // Another release may have planned to move the other replicas too.
        let own = entry.moves.iter().filter(|it| it.source == addr || it.status == status::DONE);
        entry.moves = own.cloned().collect();
        let begun = started.iter().find(|it| it.0 == entry.id).map(|it| it.1.as_str());
        for mv in entry.moves.iter_mut().filter(|it| it.source == addr) {
            follow(state, entry.id, mv, begun);
        }
        if entry.moves.iter().any(|it| it.status != status::INIT) {
            entry.msg.clear();
        }
    }
    plan.total = plan.plan.len() as i64;
    plan.done_count = plan.count_done();
    let all = || plan.plan.iter().flat_map(|it| it.moves.iter());
    if all().any(|it| it.status == status::INIT || it.status == status::RUNNING) {
        return plan;
    }
    match all().find(|it| it.status == status::ERROR).map(|it| it.msg.clone()) {
        Some(msg) => BalancePlan { status: status::ERROR.into(), msg, ..plan },
        None => BalancePlan { msg: String::new(), ..plan.finished(cluster.wall_secs) },
    }
}

/// Brings the status of one goal up to date. `begun`: the target of a move that is committed with it.
pub fn follow(state: &State, id: PartitionId, it: &mut ReplicaBalance, begun: Option<&str>) {
    let key = (PartitionKind::Meta, id);
    let in_flight = state.moves.get(&key).filter(|mv| mv.from == it.source);
    let is_there = state.meta_partitions.get(&id).is_some_and(|mp| mp.has_host(&it.source));
    let stopped = || {
        let last = state.past_moves.values().rfind(|past| (past.kind, past.partition) == key)?;
        (matches!(last.last.actor, Actor::MetaDrain | Actor::MetaBalance)
            && last.ending != Ending::Done)
            .then(|| why_stopped(last))
    };
    let (status, msg) = match (begun.or(in_flight.map(|mv| mv.to.addr.as_str())), &*it.status) {
        (Some(to), _) => {
            direct(state, it, to);
            (status::RUNNING, None)
        }
        _ if !is_there => (status::DONE, None),
        (None, status::ERROR) => return,
        // Go masters and 1.0.0 set this status before it starts the move.
        (None, status::RUNNING) => {
            stopped().map_or((status::INIT, None), |why| (status::ERROR, Some(why)))
        }
        (None, _) => (status::INIT, None),
    };
    it.status = status.into();
    it.msg = msg.unwrap_or_default();
}
