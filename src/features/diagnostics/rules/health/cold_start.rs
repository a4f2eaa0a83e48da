//! A cluster whose data nodes have all just started. Its replicas are not lost, only not loaded yet.

use super::{Case, Cases, Severity, Symptom};
use crate::features::diagnostics::rules::stops::has_loaded;
use crate::limits::NODE_LOADS_WITHIN;
use crate::model::PartitionKind;
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::view::health_code::Code;
use std::time::Duration;

/// Running nodes have reported to a new leader by then.
const REPORTED_WITHIN: Duration = Duration::from_secs(5);
const HELP: &str = "start the nodes that are still down, and wait until they have loaded their partitions: cfs-master ctl node list";
const HELP_WHEN_LOADED: &str =
    "wait for the elections; if this persists, check the nodes' raft ports";

/// The problems of a cluster whose nodes do not report.
pub(super) fn is_effect(code: Code) -> bool {
    code.is_of_partitions()
        || matches!(
            code,
            Code::NodeDown | Code::VolumeNoWrites | Code::NewLeader | Code::ProbesPending
        )
}

/// While the cluster is starting, says so and withholds all advice to recover.
pub(super) fn explain(cluster: &Cluster<'_>, all: &mut Vec<Symptom>) {
    let loaded =
        || cluster.nodes().filter(|(kind, addr, _)| has_loaded(cluster, *kind, addr)).count();
    let is_unavailable = |it: &Symptom| match it.code {
        Code::PartitionNoMajority | Code::PartitionNoLeader | Code::PartitionNoWrites => true,
        Code::NewLeader => {
            cluster.reports.age(cluster.now) >= REPORTED_WITHIN
                && loaded() < cluster.nodes().count()
        }
        Code::ReplicaLost => cluster.reports.age(cluster.now) < NODE_LOADS_WITHIN,
        _ => false,
    };
    // Waiting does not help a replica that is stuck, or a partition that has worked since the start.
    let has_ended = || {
        let (reports, probed) = (cluster.reports, &cluster.reports.probed);
        let is_up = |(kind, addr, _)| reports.liveness(kind, addr, cluster.now).is_active();
        let fails_anew = reports.unprobed == 0 && probed.all_failing().next().is_some();
        (fails_anew || probed.all_stuck().next().is_some()) && cluster.nodes().all(is_up)
    };
    if !is_starting(cluster)
        || has_ended()
        || !all.iter().any(is_unavailable)
        || mutant!("a cold start is an outage")
    {
        return;
    }
    all.retain(|it| it.code != Code::ReplicaLost);
    let help = if loaded() < cluster.nodes().count() { HELP } else { HELP_WHEN_LOADED };
    all.iter_mut().filter(|it| is_effect(it.code)).for_each(|it| it.help = help.to_owned());
    let progress = format!("{} of {} storage nodes loaded", loaded(), cluster.nodes().count());
    all.splice(
        ..0,
        Cases::of([Case::other(progress)]).problem(
            Code::ClusterStarting,
            Severity::Warning,
            "the cluster is starting",
            help,
        ),
    );
}

fn is_starting(cluster: &Cluster<'_>) -> bool {
    let (state, reports, now) = (cluster.state, cluster.reports, cluster.now);
    let Some(created) =
        state.volumes.values().map(|it| it.create_time).min().filter(|_| state.restored.is_none())
    else {
        return false;
    };
    let (up, down): (Vec<_>, Vec<_>) =
        cluster.nodes().partition(|(kind, addr, _)| reports.liveness(*kind, addr, now).is_active());
    let last_failure =
        down.iter().filter_map(|(kind, addr, _)| reports.heard(*kind, addr, now).0).max();
    let not_before = (cluster.wall_secs - NODE_LOADS_WITHIN.as_secs() as i64)
        .max(last_failure.map_or(created, |at| cluster.wall_of(at)));
    let has_data = up.iter().any(|(kind, ..)| *kind == PartitionKind::Data);
    // Reports may hang on a new leader's predecessor, so only a node that registers with this one is evidence.
    if reports.presumes(now) && reports.newcomers.starts.is_empty() {
        return false;
    }
    let has_just_begun = last_failure.is_none() && reports.age(now) < NODE_LOADS_WITHIN;
    let mut witnesses = up.iter().filter(|(kind, ..)| !has_data || *kind == PartitionKind::Data);
    (has_data || has_just_begun)
        && witnesses.all(|(kind, addr, _)| started(cluster, *kind, addr) > not_before)
}

/// Unix seconds; 0 if unknown. A node registers at each start. An earlier leader may have seen that, but a data node also reports it.
fn started(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> i64 {
    let registered = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    registered.map_or(cluster.data_node(addr).start_time, |it| cluster.wall_of(it.at))
}
