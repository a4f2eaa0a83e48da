//! Balance plans: which replicas leave a meta node that is too full. Drains are in `plan::moves::drain::meta`.
//!
//! A plan lists replicas and their targets. Each target is eligible (`plan::placement::eligibility`), and none exceeds the high memory
//! ratio. `msg` says what does not fit; if nothing fits, the plan is refused.
//!
//! * `room.rs`: the nodes with memory to give. `execution.rs`: starting its moves.
//!
//! v3.5.3 chooses the target nodes at random; here the least used ones are taken.

pub mod execution;
mod room;
#[cfg(test)]
mod tests;

use crate::go::List;
use crate::ids::PartitionId;
use crate::model::{
    BalancePlan, MetaNode, MetaPartition, PartitionBalance, PartitionKind, ReplicaBalance,
};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::reports::{MetaNodeReport, Reports, sum};
use crate::plan::placement::eligibility::{Chooser, NewReplica, Site};
use crate::state::State;
use crate::wire::reply::ApiError;
use room::{Need, Reach, Room};
use std::cmp::Reverse;

pub use crate::model::cubefs::balance::{kind, status};

/// A new plan, or the part of it that was made before it was refused.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Draft {
    pub plan: BalancePlan,
    /// Why the plan was refused.
    pub refused: Option<ApiError>,
}

/// A node that is to lose replicas.
struct Loaded<'a> {
    node: &'a MetaNode,
    used: u64,
    inodes: u64,
    /// Number of replicas that it should lose.
    estimate: usize,
    planned: usize,
}

/// No node has room.
pub(super) fn not_enough() -> ApiError {
    ApiError::internal("not enough resource").more(
        "no other eligible meta node in the volumes' zones has room for the replicas to be moved",
    )
}

/// A plan for all nodes whose process or machine uses too much memory; empty if there are none.
pub fn relieve(cluster: &Cluster<'_>) -> Draft {
    if let Some(why) = unheard(cluster) {
        return refused(why);
    }
    let high = cluster.state.settings.meta_node_memory_high_per;
    let mut loaded: Vec<(f64, Loaded<'_>)> = Vec::new();
    for node in cluster.state.meta_nodes.values() {
        let Some(report) = cluster.reports.meta_node(&node.addr) else { continue };
        let (own, system) = (report.ratio(), report.system_ratio());
        if own < high && system < high {
            continue;
        }
        if own <= 0.0 || system <= 0.0 {
            return refused(ApiError::internal(format!("The meta node ratio ({own:.6}) is <= 0")));
        }
        let ratio = own.max(system);
        let count = cluster.state.meta_partition_count_on(&node.addr);
        let estimate = ((ratio - high) / ratio * count as f64) as usize + 1;
        loaded.push((ratio, Loaded { estimate, ..load(cluster, node, report) }));
    }
    // The fullest first; v3.5.3 takes them in random order.
    loaded.sort_by(|(a, _), (b, _)| b.total_cmp(a));
    draw_up(Room::of(cluster), loaded.into_iter().map(|(_, loaded)| loaded).collect())
}

fn refused(why: ApiError) -> Draft {
    Draft { plan: blank(), refused: Some(why) }
}

fn blank() -> BalancePlan {
    BalancePlan { plan: List::EMPTY, status: status::INIT.into(), ..BalancePlan::default() }
}

/// A new leader makes no plan before every node has reported how much memory it has.
pub(super) fn unheard(cluster: &Cluster<'_>) -> Option<ApiError> {
    let mut nodes = cluster.state.meta_nodes.values();
    let unknown = nodes.find(|node| {
        cluster.reports.meta_liveness(&node.addr, cluster.now)
            == crate::plan::cluster::liveness::Liveness::Unknown
    })?;
    Some(ApiError::internal(format!(
        "meta node {} has not reported to this leader yet",
        unknown.addr
    )))
}

/// The replica that leaves `from` once the `earlier` moves of its partition, each from a node to another, are done.
fn replica_after<'a, 'b>(
    cluster: &Cluster<'a>,
    mp: &MetaPartition,
    from: &str,
    earlier: impl Iterator<Item = (&'b str, &'b str)>,
) -> NewReplica<'a> {
    let mut replica = NewReplica::meta(cluster, Chooser::Drain, mp, from);
    for (from, to) in earlier {
        replica.staying.retain(|it| it.addr != from);
        replica.staying.extend(Site::of(cluster, PartitionKind::Meta, to));
    }
    replica
}

fn ends(mv: &ReplicaBalance) -> (&str, &str) {
    (&mv.source, &mv.destination)
}

fn load<'a>(cluster: &Cluster<'_>, node: &'a MetaNode, report: &MetaNodeReport) -> Loaded<'a> {
    let inodes = sum(cluster
        .state
        .meta_partitions_on(&node.addr)
        .map(|mp| inodes_of(cluster.reports, mp.partition_id)));
    Loaded { node, used: report.used, inodes, estimate: 0, planned: 0 }
}

fn inodes_of(reports: &Reports, id: PartitionId) -> u64 {
    reports.meta_partition(id).map_or(0, |reported| reported.inode_count())
}

fn draw_up(room: Room<'_>, mut loaded: Vec<Loaded<'_>>) -> Draft {
    let cluster = &room.cluster;
    let mut entries: Vec<PartitionBalance> = Vec::new();
    for at in 0..loaded.len() {
        let mut here: Vec<_> = cluster.state.meta_partitions_on(&loaded[at].node.addr).collect();
        here.sort_by_key(|mp| {
            (Reverse(inodes_of(cluster.reports, mp.partition_id)), mp.partition_id)
        });
        for mp in here {
            if loaded[at].planned >= loaded[at].estimate {
                break;
            }
            if entries.iter().any(|entry| entry.id == mp.partition_id) {
                continue;
            }
            // Skipped if one of its hosts is no longer registered.
            let Some(original) = original(cluster.state, mp) else { continue };
            entries.push(entry(cluster, mp, original, &mut loaded));
        }
    }
    find_destinations(room, entries)
}

fn original(state: &State, mp: &MetaPartition) -> Option<Vec<ReplicaBalance>> {
    let replica = |host: &String| {
        let node = state.meta_node_by_addr(host)?;
        Some(ReplicaBalance {
            source: host.clone(),
            src_node_set_id: node.node_set_id,
            src_zone_name: node.zone_name.clone(),
            status: status::INIT.into(),
            ..ReplicaBalance::default()
        })
    };
    mp.hosts.iter().map(replica).collect()
}

/// The plan's entry for a partition. Its replicas on overloaded nodes are counted there as planned.
fn entry(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    mut original: Vec<ReplicaBalance>,
    loaded: &mut [Loaded<'_>],
) -> PartitionBalance {
    let inodes = inodes_of(cluster.reports, mp.partition_id);
    let mut over_load = List::EMPTY;
    for replica in &mut original {
        let Some(node) = loaded.iter_mut().find(|loaded| loaded.node.addr == replica.source) else {
            continue;
        };
        node.planned += 1;
        if node.inodes > 0 {
            replica.src_mem_size = (inodes as f64 / node.inodes as f64 * node.used as f64) as u64;
        }
        over_load.push(replica.clone());
    }
    PartitionBalance {
        id: mp.partition_id,
        cross_zone: cluster.state.volumes.get(&mp.vol_id).is_some_and(|volume| volume.cross_zone),
        plan_num: over_load.len() as i64,
        original: original.into(),
        over_load,
        moves: List::EMPTY,
        inode_count: inodes,
        ..PartitionBalance::default()
    }
}

/// Chooses destinations. Partitions that find none are dropped from the plan.
fn find_destinations(mut room: Room<'_>, mut entries: Vec<PartitionBalance>) -> Draft {
    for entry in &mut entries {
        entry.moves = destinations(&mut room, entry).map_or(List::EMPTY, List::from);
    }
    without_unplaced(entries)
}

fn without_unplaced(mut entries: Vec<PartitionBalance>) -> Draft {
    let (wanted, found) = (entries.len(), entries.iter().filter(|it| !it.moves.is_empty()).count());
    if found == 0 && wanted > 0 {
        let msg = format!("require to migrate ({wanted}) mp, but not create plan");
        return Draft {
            plan: BalancePlan { plan: entries.into(), msg, ..blank() },
            refused: Some(not_enough()),
        };
    }
    entries.retain(|it| !it.moves.is_empty());
    let msg = if found < wanted {
        format!("require to migrate ({wanted}) mp, only create ({found}) plan")
    } else {
        String::new()
    };
    Draft {
        plan: BalancePlan { total: entries.len() as i64, plan: entries.into(), msg, ..blank() },
        refused: None,
    }
}

/// Reserves room for the replicas of one partition. `None`: not enough; a part may stay reserved.
fn destinations(room: &mut Room<'_>, entry: &PartitionBalance) -> Option<Vec<ReplicaBalance>> {
    let mut moves: Vec<ReplicaBalance> = Vec::new();
    let size = entry.over_load.iter().map(|replica| replica.src_mem_size).max()?;
    for replica in entry.over_load.iter() {
        if moves.iter().any(|mv| mv.source == replica.source) {
            continue;
        }
        let is_beside = |it: &&ReplicaBalance| {
            !entry.cross_zone || it.src_node_set_id == replica.src_node_set_id
        };
        let [some, all] = [&entry.over_load, &entry.original]
            .map(|it| Vec::from_iter(it.iter().filter(is_beside)));
        // Replicas change their node set together.
        let ways = [
            (Reach::Set, &some, true),
            (Reach::Zone, &all, true),
            (Reach::OtherZones, &all, !entry.cross_zone),
        ];
        let (leaving, nodes) =
            ways.into_iter().filter(|it| it.2).find_map(|(reach, leaving, _)| {
                Some((
                    leaving,
                    room.find(replica, reach, &Need { entry, moves: &moves, leaving, size })?,
                ))
            })?;
        moves.extend(room.take(leaving, &nodes, size));
    }
    Some(moves)
}

/// New destinations for a partition of a plan, by the current reports.
///
/// # Errors
/// There is not enough.
fn other_destinations(
    cluster: &Cluster<'_>,
    entry: &PartitionBalance,
) -> Result<Vec<ReplicaBalance>, ApiError> {
    destinations(&mut Room::of(cluster), entry).ok_or_else(not_enough)
}
