//! What a data partition can do, from what its replicas reported.
//!
//! v3.5.3 stores the status in a check every five seconds; here it is computed when it is needed. A
//! replica that has not reported to a new leader yet counts as its record says.

use super::findings::{Assessment, Findings, ReplicaState, count_assessed};
use super::read_only::data_reason;
use super::volume::Facts;
use crate::cluster::partition::{is_stuck, life_of};
use crate::cluster::replica_life::Life;
use crate::cluster::reports::{DataPartitionReports, DataReplica, Reports};
use crate::cluster::{Cluster, Moment};
use crate::integrity::copies::hides_replica;
use crate::limits::DATA_NODE_RESERVED;
use crate::model::{DataPartition, InPool, PartitionStatus, Volume};
use crate::volumes::fence::is_fenced;
use crate::volumes::writes::has_main_class;
use std::sync::Arc;

/// The status of a partition of a volume with these facts.
pub fn assess(cluster: &Cluster<'_>, partition: &DataPartition, volume: &Facts) -> Assessment {
    let nothing = DataPartitionReports::default();
    let reported = cluster.reports.data_partition(partition.partition_id).unwrap_or(&nothing);
    let mut replicas: Vec<ReplicaState> =
        reported.replicas.iter().map(|r| replica_state(cluster, partition, r)).collect();

    let (live, unknown) = count_assessed(cluster, partition, &replicas);
    let leader = replicas
        .iter()
        .find(|r| r.is_leader && partition.has_host(&r.addr))
        .map(|r| r.addr.clone());

    // The stored status stands in for replicas that have not reported to a new leader yet.
    let presumed = unknown > 0 && partition.status == PartitionStatus::READ_WRITE;
    let fresh = reported.just_created(cluster.now);
    let on_hosts = |r: &&ReplicaState| r.life == Life::Live && partition.has_host(&r.addr);
    let writable = live + unknown == usize::from(partition.replica_num)
        // Appends go to every host, a surplus one too.
        && live + unknown == partition.hosts.len()
        && replicas.iter().filter(on_hosts).all(|r| r.status == PartitionStatus::READ_WRITE)
        && (unknown == 0 || presumed)
        && reported
            .total()
            .is_none_or(|total| total.saturating_sub(reported.used()) > DATA_NODE_RESERVED)
        && (leader.is_some() || presumed || fresh)
        && !volume.is_full(cluster.pool_of(partition).media())
        && !volume.forbidden
        && !partition.is_recover
        && !hides_replica(cluster.state, partition)
        && !is_fenced(cluster.state, partition)
        && !reported.is_repairing();
    let moving =
        partition.has_special_replica_num() && partition.special_replica_decommission_step > 0;
    let status = if moving || replicas.len() > partition.hosts.len() {
        PartitionStatus::READ_ONLY
    } else if volume.is_new(cluster) && replicas.iter().any(|r| r.life == Life::Live) {
        for replica in replicas.iter_mut().filter(|r| r.life == Life::Live) {
            replica.status = PartitionStatus::READ_WRITE;
            replica.read_only_reasons = 0;
        }
        PartitionStatus::READ_WRITE
    } else if live == 0 && unknown == 0 {
        PartitionStatus::UNAVAILABLE
    } else if writable {
        PartitionStatus::READ_WRITE
    } else {
        PartitionStatus::READ_ONLY
    };
    let live = live - count_as_down(cluster, partition, &mut replicas);
    Assessment { status, replicas, live, unknown, leader, wants_split: false }
}

/// Stuck replicas take appends, so they have no part in the status. Returns how many were live.
fn count_as_down(cluster: &Cluster<'_>, dp: &DataPartition, all: &mut [ReplicaState]) -> usize {
    let is_down = |it: &&mut ReplicaState| {
        it.life == Life::Live && is_stuck(cluster, dp, &it.addr) && dp.has_host(&it.addr)
    };
    all.iter_mut().filter(is_down).map(|it| it.life = Life::Dead).count()
}

/// A replica with what the master knows beyond its report: a dead one is unavailable, a read-only
/// node or partition makes it read-only.
fn replica_state(
    cluster: &Cluster<'_>,
    partition: &DataPartition,
    replica: &DataReplica,
) -> ReplicaState {
    let life = life_of::<DataPartition>(cluster, Some(replica), &replica.addr);
    let node_read_only =
        cluster.state.data_node_by_addr(&replica.addr).is_some_and(|node| node.rd_only);
    let reasons = [
        (life == Life::Dead, data_reason::REPLICA_MISSING),
        (life != Life::Dead && node_read_only, data_reason::NODE_READ_ONLY),
        (life != Life::Dead && partition.rd_only, data_reason::PARTITION_READ_ONLY),
    ];
    let added = reasons.iter().filter(|(holds, _)| *holds).fold(0, |bits, (_, bit)| bits | bit);
    let mut state = ReplicaState::of(replica, life, added);
    if state.status == PartitionStatus::RECOVERING && added == 0 && replica.is_repaired() {
        state.status = PartitionStatus::READ_WRITE;
    }
    state
}

/// Hosts whose replica was silent for `missingDataPartitionInterval`. One that this leader has
/// never heard of counts after 18 s.
pub fn missing_hosts<'a>(cluster: &Cluster<'_>, partition: &'a DataPartition) -> Vec<&'a str> {
    let reported = cluster.reports.data_partition(partition.partition_id);
    let silent = |host: &&str| match reported.and_then(|p| p.replica(host)) {
        Some(replica) => {
            cluster.now.saturating_sub(replica.heard_at())
                > cluster.rules.missing_data_replica_after
        }
        None => !cluster.reports.presumes(cluster.now),
    };
    partition.hosts.iter().map(String::as_str).filter(silent).collect()
}

/// A timeout may change what its last check has found, without any report or commit.
pub fn awaits_timeout(reports: &Reports, partition: &DataPartition) -> bool {
    let reported = reports.data_partition(partition.partition_id).filter(|_| !partition.is_discard);
    reported.is_some_and(|it| {
        matches!(it.checked, Some((_, None))) || it.replicas.iter().any(|it| it.assumed)
    })
}

/// Checks a volume's data partitions, and drops reports of replicas on nodes that are not hosts.
pub fn check_volume(moment: &Moment, reports: &mut Reports, volume: &Volume) -> Findings {
    let (mut found, facts) = (Findings::default(), Facts::of(&moment.view(reports), volume));
    check(moment, reports, &facts, moment.state.data_partitions_of_volume(volume.id), &mut found);
    found
}

/// The same for some of them.
pub fn check<'a>(
    moment: &Moment,
    reports: &mut Reports,
    facts: &Facts,
    partitions: impl Iterator<Item = &'a Arc<DataPartition>>,
    found: &mut Findings,
) {
    for partition in partitions {
        if !partition.is_discard {
            let cluster = &moment.view(reports);
            let seen = assess(cluster, partition, facts);
            let missing = missing_hosts(cluster, partition);
            if seen.status == PartitionStatus::READ_WRITE {
                let media = partition.pool(moment.rules.legacy_media_type).media();
                *found.writable.entry(media).or_default() += 1;
                if has_main_class(cluster, partition) {
                    found.add_writable(1, partition.hosts.iter());
                }
            }
            found.add(moment, reports, &**partition, seen, &missing);
        }
        // A replica may have left.
        reports.count_use(partition);
    }
}

#[cfg(test)]
mod tests;
