//! A balance plan is a list of goals for ordinary moves, of which one runs at a time.
//!
//! The status of each goal follows from the records of the moves, so the next leader continues with it. v3.5.3 skips
//! partitions that were begun.

use super::{ends, kind, not_enough, other_destinations, replica_after, status};
use crate::ids::PartitionId;
use crate::model::{BalancePlan, MetaPartition, PartitionBalance, PartitionKind, ReplicaBalance};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::partition::{leader, live_hosts};
use crate::plan::moves::meta::allowed;
use crate::plan::placement::eligibility::Site;
use crate::plan::schedule::meta_plan::follow;
use crate::wire::reply::{ApiError, errors};
use std::time::Duration;

/// A plan skips a partition that has had no leader, or another move, for this long.
const PATIENCE: Duration = Duration::from_mins(5);

/// What becomes of the next partition of a plan.
enum Turn {
    Wait,
    Begin,
    /// It is tried again in the next run.
    Skip(String),
    /// Its replicas are no longer where they were.
    Outdated,
    OtherDestinations(Vec<ReplicaBalance>),
    Fail(ApiError),
}

/// A running plan as it should be now. `start` begins the move for a goal.
pub fn advanced(
    cluster: &Cluster<'_>,
    plan: &BalancePlan,
    start: impl FnOnce(PartitionId, &ReplicaBalance) -> Result<(), ApiError>,
) -> BalancePlan {
    let mut plan = plan.clone();
    let is_open = |entry: &PartitionBalance| {
        entry.msg.is_empty()
            && entry.moves.iter().all(|goal| goal.status != status::ERROR)
            && entry.moves.iter().any(|goal| goal.status != status::DONE)
    };
    let Some(at) = plan.plan.iter().position(is_open) else {
        return plan.finished(cluster.wall_secs);
    };
    let entry = &mut plan.plan[at];
    let id = entry.id;
    let next = entry.moves.iter().position(|goal| goal.status != status::DONE).expect("it is open");
    let mut failure = None;
    // Between two goals of a partition, another move may have taken the next replica away.
    let mp = cluster.state.meta_partitions.get(&id);
    let has_left = next > 0 && mp.is_some_and(|mp| !mp.hosts.contains(&entry.moves[next].source));
    if has_left || entry.moves[next].status == status::RUNNING {
        let goal = &mut entry.moves[next];
        follow(cluster.state, id, goal, None);
        failure = (goal.status == status::ERROR).then(|| goal.msg.clone());
    } else {
        match turn(cluster, entry) {
            Turn::Wait => {}
            Turn::Begin => {
                let goal = &mut entry.moves[next];
                failure = start(id, goal).err().map(|why| why.to_string());
                goal.status =
                    if failure.is_some() { status::ERROR } else { status::RUNNING }.into();
                goal.msg = failure.clone().unwrap_or_default();
            }
            Turn::Skip(why) => {
                entry.msg.clone_from(&why);
                plan.msg = why;
            }
            Turn::Outdated => {
                entry.msg = format!("skip rebalance meta partition({id}) because source changed");
            }
            Turn::OtherDestinations(moves) => entry.moves = moves.into(),
            Turn::Fail(why) => {
                entry.msg = why.to_string();
                failure = Some(why.to_string());
            }
        }
    }
    plan.done_count = plan.count_done();
    match failure {
        Some(msg) => BalancePlan { status: status::ERROR.into(), msg, ..plan },
        None => plan,
    }
}

fn turn(cluster: &Cluster<'_>, entry: &PartitionBalance) -> Turn {
    let Some(mp) = cluster.state.meta_partitions.get(&entry.id) else {
        return Turn::Skip(errors::META_PARTITION_NOT_EXISTS.to_string());
    };
    let is_unheard = |goal: &ReplicaBalance| {
        cluster.reports.meta_liveness(&goal.destination, cluster.now) == Liveness::Unknown
    };
    if entry.moves.iter().any(is_unheard) || allowed::has_unheard_hosts(cluster, &**mp) {
        return Turn::Wait;
    }
    let is_untouched = entry.moves.iter().all(|goal| goal.status == status::INIT);
    if is_untouched && let Some(turn) = obstacle(cluster, entry, mp) {
        return turn;
    }
    // A recovery without a move is that of a Go master. It ends once all replicas are live and have caught up.
    let is_moving = cluster.state.moves.contains_key(&(PartitionKind::Meta, entry.id))
        || (mp.is_recover && live_hosts(cluster, &**mp).len() == mp.hosts.len());
    let is_electing = leader(cluster, &**mp).is_none() && !stays_leaderless(cluster, mp);
    if is_moving || is_electing || allowed::is_time(mp, cluster.wall_secs).is_err() {
        return Turn::Wait;
    }
    Turn::Begin
}

/// What has changed since the plan was made. A partition whose first replica has moved is not judged again.
fn obstacle(cluster: &Cluster<'_>, entry: &PartitionBalance, mp: &MetaPartition) -> Option<Turn> {
    if !entry.original.iter().all(|replica| mp.hosts.contains(&replica.source)) {
        return Some(Turn::Outdated);
    }
    if !(0..entry.moves.len()).all(|at| takes_more(cluster, mp, &entry.moves, at)) {
        return Some(match other_destinations(cluster, entry) {
            Ok(moves) if moves != *entry.moves => Turn::OtherDestinations(moves),
            Ok(_) => Turn::Fail(not_enough()),
            Err(why) => Turn::Fail(why),
        });
    }
    let skip = |why: &str| {
        Turn::Skip(format!("skip rebalance meta partition({}), because {why}.", entry.id))
    };
    let other = cluster.state.moves.get(&(PartitionKind::Meta, entry.id));
    let is_old = |asked: i64| asked.abs_diff(cluster.wall_secs) >= PATIENCE.as_secs();
    if other.map_or(mp.is_recover && live_hosts(cluster, mp).len() < mp.hosts.len(), |mv| {
        is_old(mv.asked)
    }) {
        return Some(skip("it is recovering"));
    }
    stays_leaderless(cluster, mp).then(|| skip("no leader exist"))
}

fn stays_leaderless(cluster: &Cluster<'_>, mp: &MetaPartition) -> bool {
    let led_at = cluster.reports.meta_partition(mp.partition_id).and_then(|it| it.leader_at());
    leader(cluster, mp).is_none()
        && cluster.now >= led_at.unwrap_or(cluster.reports.since()) + PATIENCE
}

/// May the destination still take the replica, as when the plan was made?
fn takes_more(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    moves: &[ReplicaBalance],
    at: usize,
) -> bool {
    let (from, to) = ends(&moves[at]);
    let replica = replica_after(cluster, mp, from, moves[..at].iter().map(ends));
    let is_eligible = |site| replica.on(cluster, &site).check().is_ok();
    let report = cluster.meta_node(to);
    let mid = cluster.state.settings.effective_meta_node_memory_mid_per();
    report.ratio().max(report.system_ratio()) < mid
        && Site::of(cluster, PartitionKind::Meta, to).is_some_and(is_eligible)
}

/// The plan, started or resumed. Partitions that were skipped are tried again, and a drain also retries its failed moves.
pub fn run(plan: &BalancePlan) -> BalancePlan {
    let mut plan = BalancePlan { status: status::RUNNING.into(), ..plan.clone() };
    if plan.kind == kind::OFFLINE {
        let moves = plan.plan.iter_mut().flat_map(|entry| entry.moves.iter_mut());
        moves
            .filter(|mv| mv.status == status::ERROR)
            .for_each(|mv| mv.status = status::INIT.into());
        plan.msg.clear();
    }
    for entry in
        plan.plan.iter_mut().filter(|entry| entry.moves.iter().all(|mv| mv.status == status::INIT))
    {
        entry.msg = String::new();
    }
    plan
}

/// The plan, stopped. A move under way still finishes, and a later run continues after it.
pub fn stop(plan: &BalancePlan) -> BalancePlan {
    BalancePlan {
        status: status::STOP.into(),
        msg: "migrate plan is stopped".into(),
        ..plan.clone()
    }
}
