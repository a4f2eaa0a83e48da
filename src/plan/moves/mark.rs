//! Marks a replica for decommission.

use super::fields;
use super::movable::Stamp;
use crate::cluster::Cluster;
use crate::cluster::capability::{MOVES, may_copy};
use crate::cluster::partition::{Partition, lost_its_leader};
use crate::cluster::reports::Reports;
use crate::ids::NodeSetId;
use crate::model::{
    Actor, DataPartition, DecommissionStatus, DecommissionType, InPool, Move, Origin,
    PartitionKind, Phase, StepTaken, Task,
};
use crate::placement::zone_media;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, no_node};

/// v3.5.3 tells these refusals apart by their texts.
const PERFORMING: &str = "one replica is performing decommission";
pub const DISK_ERROR_FIRST: &str = "decommission disk error data partition first";
pub const ALL_UNAVAILABLE: &str = "all replica unavailable";
const FIRST_HOST_UNAVAILABLE: &str = "first host unavailable";

/// v3.5.3 reports an error for a repeated request, even if that has raised the move's weight.
pub const WEIGHT_RAISED: &str = "its weight was raised to";

/// Weights of decommissions: the highest starts first.
const HIGH: i64 = 6;
const HIGHEST: i64 = 8;

/// A request to decommission a replica.
#[derive(Clone, Debug, Default)]
pub struct DecommissionRequest {
    /// The node that loses its replica.
    pub from: String,
    /// The node that is to take it; empty: any.
    pub to: String,
    /// The node set that is to take it; 0: any.
    pub to_set: NodeSetId,
    pub raft_force: bool,
    pub weight: i64,
    pub kind: DecommissionType,
    /// Unix seconds of the request for the whole disk or node, or for this replica alone.
    pub term: u64,
    /// v3.5.3's text of what led to it.
    pub condition: String,
    /// The new replica is compared byte by byte in any case.
    pub verifies_bytes: bool,
    /// The route or background task that asks.
    pub actor: Actor,
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Verdict {
    /// Mark the replica on `from`. If that is not the requested one, `carried` says so.
    Mark {
        from: String,
        raft_force: bool,
        weight: i64,
        carried: Option<ApiError>,
    },
    /// Resume the move, which was paused.
    Resume,
    /// A move is under way. `heavier`: its weight becomes this.
    Performing {
        heavier: Option<i64>,
        same_source: bool,
        why: ApiError,
    },
    Refuse(ApiError),
}

/// The refusal while a move of the partition is under way.
pub fn performing() -> ApiError {
    text(PERFORMING)
        .more("see cfs-master ctl move list; to cancel the move: cfs-master ctl move cancel NUMBER")
}

fn text(text: impl Into<String>) -> ApiError {
    ApiError::internal(text.into())
}

/// The disk under a replica is broken.
fn is_bad(reports: &Reports, dp: &DataPartition, addr: &str) -> bool {
    dp.replica(reports, addr).is_some_and(|r| r.contents.trigger_disk_error)
}

/// Hosts with a broken disk.
pub fn bad_hosts<'a>(reports: &Reports, dp: &'a DataPartition) -> Vec<&'a str> {
    dp.hosts.iter().map(String::as_str).filter(|host| is_bad(reports, dp, host)).collect()
}

/// Every replica that is left has a broken disk.
pub fn all_bad(reports: &Reports, dp: &DataPartition) -> bool {
    !dp.hosts.is_empty() && bad_hosts(reports, dp).len() == dp.hosts.len()
}

/// Decides about a request. `under_way`: the partition's move.
pub fn judge(
    cluster: &Cluster<'_>,
    dp: &DataPartition,
    under_way: Option<&Move>,
    request: &DecommissionRequest,
) -> Verdict {
    let id = dp.partition_id;
    let is_leaving =
        under_way.is_some_and(|mv| mv.task.is_decommission() && mv.from == request.from);
    if !is_leaving && !dp.has_host(&request.from) && dp.disk_on(&request.from).is_none() {
        let why = format!("the partition's hosts are {}", dp.hosts.join(", "));
        return Verdict::Refuse(
            text(format!("dataPartitionID :{id} not find replica for addr {}", request.from))
                .more(why),
        );
    }
    if let Err(why) = media_fit(cluster, request) {
        return Verdict::Refuse(why);
    }
    if let Some(mv) = under_way {
        if mv.is_paused && mv.from == request.from {
            return Verdict::Resume;
        }
        let heavier = mv.task.is_decommission()
            && mv.origin.kind == DecommissionType::MANUAL
            && request.weight > mv.weight;
        return Verdict::Performing {
            heavier: heavier.then_some(request.weight),
            same_source: mv.from == request.from && mv.task.is_decommission(),
            why: match heavier {
                true => text(PERFORMING).more(format!("{WEIGHT_RAISED} {}", request.weight)),
                false => performing(),
            },
        };
    }
    if dp.is_discard {
        return Verdict::Mark {
            from: request.from.clone(),
            raft_force: request.raft_force,
            weight: request.weight,
            carried: None,
        };
    }
    if !dp.hosts.is_empty() && cluster.state.data_node_by_addr(&request.from).is_none() {
        return Verdict::Refuse(text(format!(
            "dataPartitionID :{id} not find zone for addr {}",
            request.from
        )));
    }
    if let Err(why) = may_copy(cluster, dp, &request.from)
        .and_then(|()| MOVES.require(cluster.reports, [&request.to]))
    {
        return Verdict::Refuse(why);
    }
    match request.kind {
        DecommissionType::AUTO => automatic(cluster, dp, request),
        _ => by_hand(cluster, dp, request),
    }
}

/// The target has the same disks as the source.
fn media_fit(cluster: &Cluster<'_>, request: &DecommissionRequest) -> Result<(), ApiError> {
    let (state, legacy) = (cluster.state, cluster.rules.legacy_media_type);
    let unknown = |addr: &str| text(no_node("data", addr));
    let node = |addr: &str| state.data_node_by_addr(addr).ok_or_else(|| unknown(addr));
    if !request.to.is_empty() {
        let (from, to) =
            (node(&request.from)?.pool(legacy).media(), node(&request.to)?.pool(legacy).media());
        if from != to {
            return Err(text(format!(
                "dstNode mediaType({}) not match srcNode mediaType({})",
                to.text(),
                from.text()
            )));
        }
    }
    if request.to_set != NodeSetId(0) {
        let set = state
            .node_sets
            .get(&request.to_set)
            .ok_or_else(|| text(format!("set {} not found", request.to_set)))?;
        let media = |zone: &str| zone_media(cluster, zone);
        let (from, to) =
            (media(node(&request.from)?.effective_zone_name()), media(set.effective_zone_name()));
        if from != to {
            return Err(text(format!(
                "dstZone dataMediaType({}) not match srcZone dataMediaType({})",
                to.text(),
                from.text()
            )));
        }
    }
    Ok(())
}

/// The master asks because of a broken disk, whose replica goes first; by force without a leader.
fn automatic(cluster: &Cluster<'_>, dp: &DataPartition, request: &DecommissionRequest) -> Verdict {
    let bad = bad_hosts(cluster.reports, dp);
    let other = |bad: &[&str]| {
        bad.iter()
            .find(|addr| **addr != request.from)
            .filter(|_| !bad.contains(&request.from.as_str()))
            .map(|a| (*a).to_owned())
    };
    let lost = lost_its_leader(cluster, dp);
    if lost && all_bad(cluster.reports, dp) {
        return Verdict::Refuse(text(ALL_UNAVAILABLE));
    }
    if lost && dp.replica_num == 3 && dp.hosts.len() == 3 && bad.len() >= 2 {
        // The remaining replica could only continue by force: an operator has to decide that.
        return Verdict::Refuse(text(ALL_UNAVAILABLE));
    }
    let one_of_three = dp.replica_num == 3 && bad.len() == 1;
    let urgent = match (dp.replica_num, bad.len(), dp.hosts.len()) {
        _ if !(lost || one_of_three) => request.weight,
        (3, 1, 2) if lost => HIGHEST,
        _ if !bad.is_empty() => HIGH,
        _ => request.weight,
    };
    let first = if lost || one_of_three { other(&bad) } else { None };
    let carried = first.is_some().then(|| text(DISK_ERROR_FIRST));
    let from = first.unwrap_or_else(|| request.from.clone());
    Verdict::Mark {
        from,
        raft_force: request.raft_force || lost,
        weight: urgent.max(request.weight),
        carried,
    }
}

/// An operator asks. Refused if the new replica would be copied from a broken disk.
fn by_hand(cluster: &Cluster<'_>, dp: &DataPartition, request: &DecommissionRequest) -> Verdict {
    if lost_its_leader(cluster, dp) && all_bad(cluster.reports, dp) {
        return Verdict::Refuse(text(ALL_UNAVAILABLE));
    }
    let is_bad = |host: &String| is_bad(cluster.reports, dp, host);
    let bad = |i: usize| dp.hosts.get(i).is_some_and(is_bad);
    let is = |i: usize| dp.hosts.get(i) == Some(&request.from);
    let manual = request.kind == DecommissionType::MANUAL;
    let three = dp.replica_num == 3 && dp.hosts.len() >= 2 && request.raft_force;
    // Without the one that works the rest would have no majority to add another.
    let breaks = three && !is_bad(&request.from) && dp.hosts.iter().any(is_bad);
    let three = three && bad(0) && (bad(1) || !is(0));
    let two = dp.replica_num == 2 && dp.hosts.len() == 2;
    let two =
        two && if request.raft_force { (bad(0) && is(1)) || (bad(1) && is(0)) } else { bad(0) };
    if manual && (breaks || three || two) {
        let why = match breaks {
            true => "another replica is on a broken disk: decommission that one first",
            false => "the source replica for the copy is on a broken disk",
        };
        return Verdict::Refuse(text(FIRST_HOST_UNAVAILABLE).more(why));
    }
    Verdict::Mark {
        from: request.from.clone(),
        raft_force: request.raft_force,
        weight: request.weight,
        carried: None,
    }
}

/// Marks the partition's record and makes the move, which has no number yet.
pub fn mark(
    cluster: &Cluster<'_>,
    dp: &mut DataPartition,
    request: &DecommissionRequest,
    from: &str,
    raft_force: bool,
    weight: i64,
    stamp: &Stamp,
) -> Move {
    let node = cluster.state.data_node_by_addr(from);
    let disk = dp.disk_on(from).unwrap_or_default().to_owned();

    let peer = dp.peers.iter().find(|peer| peer.addr == from);
    let relay = dp.has_special_replica_num() && !raft_force;
    let mut mv = Move {
        kind: PartitionKind::Data,
        partition: dp.partition_id,
        volume: dp.vol_id,
        task: if relay { Task::Relay } else { Task::Replace },
        phase: Phase::Waiting,
        from: from.to_owned(),
        from_id: peer.map(|peer| peer.id).or(node.map(|node| node.id)).unwrap_or_default(),
        to: cluster
            .state
            .data_node_by_addr(&request.to)
            .map_or_else(Peer::default, |node| node.peer()),
        to_given: !request.to.is_empty(),
        to_set: request.to_set,
        raft_force,
        weight,
        actor: request.actor.clone(),
        why: request.condition.clone(),
        verifies_bytes: request.verifies_bytes,
        asked: stamp.secs,
        since: stamp.secs,
        term: stamp.term,
        steps: vec![StepTaken { step: "requested".into(), at: stamp.secs, error: String::new() }],
        ..Move::default()
    };
    mv.origin = Origin { cause: None, from_disk: disk, kind: request.kind };
    fields::queued(dp, &mv, request.term);
    fields::log(dp, DecommissionStatus::MARKED, (&request.condition, ""), stamp);
    mv
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::World;

    #[test]
    fn a_repeated_request_only_raises_the_weight() {
        let (world, _, dp) = World::with_data_partition(4);
        let from = dp.hosts[0].clone();
        let mut mv = Move { task: Task::Relay, from: from.clone(), weight: 4, ..Move::default() };
        mv.origin = Origin { kind: DecommissionType::MANUAL, ..Origin::default() };
        let raised = [2, 4, 6].map(|weight| {
            let request = DecommissionRequest { from: from.clone(), weight, ..Default::default() };
            match judge(&world.view(), &dp, Some(&mv), &request) {
                Verdict::Performing { heavier, .. } => heavier,
                other => panic!("{other:?}"),
            }
        });
        assert_eq!(raised, [None, None, Some(6)]);
    }
}
