//! What probes have found, and no report shows.

use super::{Case, Cases, Severity, Symptom};
use crate::go::Time;
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::leader;
use crate::plan::integrity::power_loss;
use crate::plan::volumes::findings::{Found, Trouble};
use crate::view::health_code::Code;
use crate::view::units::count;
use crate::wire::reply::abridged;
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) fn problems(cluster: &Cluster<'_>, found: &Found) -> [Option<Symptom>; 4] {
    let (probed, age) = (&cluster.reports.probed, |since| Some(cluster.now.saturating_sub(since)));
    let mut failing = Cases::default();
    for (key @ (kind, id), failure) in probed.all_failing() {
        let volume = match kind {
            PartitionKind::Data => cluster.state.data_partitions.get(&id).map(|it| it.vol_id),
            PartitionKind::Meta => cluster.state.meta_partitions.get(&id).map(|it| it.vol_id),
        };
        let Some(volume) = volume else { continue };
        let checked = found.get(&(kind, volume));
        if checked.and_then(|it| it.trouble_of(id)).is_none_or(|it| it.trouble == Trouble::Short) {
            failing.add(Case::partition(key, volume).aged(age(failure.since)));
        }
    }
    let mut by_node: BTreeMap<(&str, PartitionKind), (usize, Duration)> = BTreeMap::new();
    for ((kind, _), host, stuck) in probed.all_stuck() {
        let (replicas, since) = by_node.entry((host, kind)).or_insert((0, stuck.since));
        (*replicas, *since) = (*replicas + 1, stuck.since.min(*since));
    }
    let mut stuck = Cases::default();
    for ((host, kind), (replicas, since)) in by_node {
        if cluster.reports.liveness(kind, host, cluster.now).is_active() {
            stuck.add(
                Case::node(host)
                    .with(format!(" ({})", count(replicas, "replica")))
                    .aged(age(since)),
            );
        }
    }
    let unprobed = Some(cluster.reports.unprobed).filter(|it| *it > 0);
    [
        power_loss(cluster),
        Cases::of(unprobed.map(|it| Case::other(count(it, "partition")))).problem(
            Code::ProbesPending,
            Severity::Warning,
            "restarts of most hosts that no probe has followed yet",
            "keep applications stopped until this ends: after a power cut, their writes may be dropped",
        ),
        failing.problem(
            Code::PartitionNoWrites,
            Severity::Error,
            "partitions in which a probe's write fails",
            "for the cause: cfs-master ctl why data-partition ID, or meta-partition ID",
        ),
        stuck.problem(
            Code::ReplicaStuck,
            Severity::Warning,
            "nodes with replicas that take no part in raft",
            "check that the nodes reach each other's raft ports; after a power cut, see docs/operating/power.md",
        ),
    ]
}

fn power_loss(cluster: &Cluster<'_>) -> Option<Symptom> {
    const NAMED_MAX: usize = 10;
    let loss = power_loss::recent(cluster.state, cluster.wall_secs)?;
    let logs = [("data", &loss.partitions), ("meta", &loss.meta_partitions)];
    let logs = logs.into_iter().filter(|it| !it.1.is_empty()).map(|(kind, ids)| {
        let ids = ids.iter().cloned().flatten().map(|it| it.to_string());
        format!("{kind} partitions {}", abridged(ids, NAMED_MAX))
    });
    let logs = Vec::from_iter(logs).join(" and ");
    let (since, until) = (loss.since.map(Time::of_secs), Time::of_secs(loss.until));
    let window = since.map_or(format!("until {until}"), |since| format!("from {since} to {until}"));
    let since = since.map_or("TIME".to_owned(), |it| it.to_string());
    Cases::of([Case::other(window).with(format!(" (raft logs of {logs})"))]).problem(
        Code::PowerLoss,
        Severity::Warning,
        "power cut that may have cost acknowledged writes",
        format!("check the files that this lists, then mute the code (docs/operating/power.md): cfs-master ctl files --at-risk-since {since}"),
    )
}

/// A data partition has stuck replicas, and no leader.
pub(super) fn cannot_elect(cluster: &Cluster<'_>, key @ (kind, id): PartitionKey) -> bool {
    let dp = || cluster.state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
    cluster.reports.probed.stuck_in(key).next().is_some()
        && dp().is_some_and(|it| leader(cluster, &**it).is_none())
}
