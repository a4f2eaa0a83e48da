//! Gauges of partitions in trouble: without a leader, with missing or differing replicas.

use crate::ids::PartitionId;
use crate::model::{DataPartition, DecommissionStatus, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{life, lost_its_leader};
use crate::plan::cluster::replica_life::Life;
use crate::plan::integrity::meta_contents::Differences;
use crate::plan::moves::mark::ALL_UNAVAILABLE;
use crate::plan::moves::replica_meta::has_no_same_peer;
use crate::wire::prometheus::Page;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn data(page: &mut Page, cluster: &Cluster<'_>) {
    let (state, reports) = (cluster.state, cluster.reports);
    let recovering =
        state.data_partitions.values().filter(|partition| partition.is_recover).count();
    page.gauge("bad_dp_count", &[("type", "bad_dp")], recovering as f64);

    // The text is v3.5.3's, and imported records have nothing else.
    let stuck = |dp: &&Arc<DataPartition>| {
        let failed = dp.decommission_status == DecommissionStatus::FAIL
            && dp.decommission_error_message.contains(ALL_UNAVAILABLE);
        failed && !dp.is_discard
    };
    page.gauge(
        "dp_unable_decommission_count",
        &[],
        state.data_partitions_marked().filter(stuck).count() as f64,
    );

    let repaired = |record: &&Arc<Volume>| {
        state.settings.enable_auto_dp_meta_repair || record.enable_auto_meta_repair
    };
    let looked_after = state
        .volumes
        .values()
        .filter(repaired)
        .flat_map(|record| state.data_partitions_of_volume(record.id));
    for dp in looked_after.filter(|dp| has_no_same_peer(reports, dp)) {
        page.gauge("dp_no_same_peer", &[("dpId", &dp.partition_id.to_string())], 1.0);
    }

    let mut troubled: BTreeMap<(&str, u8, &str), usize> = BTreeMap::new();
    for record in state.volumes.values().filter(|record| !record.is_deleted()) {
        for dp in state.data_partitions_of_volume(record.id).filter(|dp| !dp.is_discard) {
            let medium = cluster.pool_of(dp).media().text();
            let mut count =
                |name| *troubled.entry((name, record.dp_replica_num, medium)).or_default() += 1;
            let lives = |host: &&String| life(cluster, &**dp, host) != Life::Dead;
            if dp.hosts.iter().filter(lives).count() < usize::from(record.dp_replica_num) {
                count("replica_missing_dp_count");
            }
            if dp.partition_type == 0 && lost_its_leader(cluster, &**dp) {
                count("dp_missing_Leader_count");
            }
        }
    }
    for ((name, replicas, medium), count) in troubled {
        page.gauge(name, &[("replicaNum", &replicas.to_string()), ("media", medium)], count as f64);
    }
}

/// `unlike`: partitions whose replicas differ.
pub(super) fn meta(
    page: &mut Page,
    cluster: &Cluster<'_>,
    unlike: &BTreeMap<PartitionId, Differences>,
) {
    let state = cluster.state;
    let recovering =
        state.meta_partitions.values().filter(|partition| partition.is_recover).count();
    page.gauge("bad_mp_count", &[("type", "bad_mp")], recovering as f64);

    let (mut missing, mut leaderless) = (0, 0);
    for record in state.volumes.values().filter(|record| !record.is_deleted()) {
        for mp in state.meta_partitions_of_volume(record.id) {
            let lives = |host: &&String| life(cluster, &**mp, host) != Life::Dead;
            missing +=
                u64::from(mp.hosts.iter().filter(lives).count() < usize::from(mp.replica_num));
            leaderless += u64::from(lost_its_leader(cluster, &**mp));
            if unlike.contains_key(&mp.partition_id) && !mp.is_recover {
                page.gauge(
                    "mp_inconsistent",
                    &[("volume", &record.name), ("mpId", &mp.partition_id.to_string())],
                    1.0,
                );
            }
        }
    }
    page.gauge("mp_missing_Replica_count", &[], missing as f64);
    page.gauge("mp_missing_Leader_count", &[], leaderless as f64);
}
