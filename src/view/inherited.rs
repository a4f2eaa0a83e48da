//! Completes the views of a new leader with those of the last one, while nodes have not reported.
//!
//! Invariant: records and reports go first. An old view only says who leads a partition whose hosts
//! are the same, and that it takes no writes. It is for clients, and nothing is decided by it.

use super::data_partition::DataPartitionResponse;
use super::meta_partition::MetaPartitionView;
use crate::ids::PartitionId;
use crate::model::PartitionStatus;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, has_unheard_hosts, life};
use crate::plan::cluster::replica_life::Life;
use std::collections::BTreeMap;

/// A client tries 32 partitions of one medium before it fails a write.
const GUESSES_MAX: usize = 30;

/// Returns whether anything was taken from `old`.
pub fn data_partitions(
    cluster: &Cluster<'_>,
    views: &mut [DataPartitionResponse],
    old: Vec<DataPartitionResponse>,
) -> bool {
    let mut old: BTreeMap<_, _> = old.into_iter().map(|old| (old.partition_id, old)).collect();
    let complete = |view: &mut DataPartitionResponse| {
        let old = old.remove(&view.partition_id).filter(|old| old.hosts == view.hosts)?;
        let record = &**cluster.state.data_partitions.get(&PartitionId(view.partition_id))?;
        let takes_leader =
            view.leader_addr.is_empty() && may_lead(cluster, record, &old.leader_addr);
        let takes_status = view.status == PartitionStatus::READ_WRITE.0
            && old.status != view.status
            && has_unheard_hosts(cluster, record);
        if takes_leader {
            view.leader_addr = old.leader_addr;
        }
        if takes_status {
            view.status = PartitionStatus::READ_ONLY.0;
        }
        (takes_leader || takes_status).then_some(())
    };
    views.iter_mut().filter_map(complete).count() > 0
}

/// Offers only the newest of the partitions whose state nothing has shown yet. Older ones are likelier to be on full disks.
pub(crate) fn limit_guesses(cluster: &Cluster<'_>, views: &mut [DataPartitionResponse]) {
    let is_guess = |view: &&mut DataPartitionResponse| {
        let record = cluster.state.data_partitions.get(&PartitionId(view.partition_id));
        view.status == PartitionStatus::READ_WRITE.0
            && record.is_some_and(|it| has_unheard_hosts(cluster, &**it))
    };
    let mut by_medium = BTreeMap::new();
    for view in views.iter_mut().rev().filter(is_guess) {
        let guesses = by_medium.entry(view.media_type).or_insert(0);
        *guesses += 1;
        if *guesses > GUESSES_MAX {
            view.status = PartitionStatus::READ_ONLY.0;
        }
    }
}

/// As [`data_partitions`]. The leader of a meta partition comes with what it counted.
pub fn meta_partitions(
    cluster: &Cluster<'_>,
    views: &mut [MetaPartitionView],
    old: Vec<MetaPartitionView>,
) -> bool {
    let mut old: BTreeMap<_, _> = old.into_iter().map(|old| (old.partition_id, old)).collect();
    let complete = |view: &mut MetaPartitionView| {
        let old = old.remove(&view.partition_id).filter(|old| old.members == view.members)?;
        let record = &**cluster.state.meta_partitions.get(&PartitionId(view.partition_id))?;
        let takes_leader =
            view.leader_addr.is_empty() && may_lead(cluster, record, &old.leader_addr);
        takes_leader.then(|| {
            *view = MetaPartitionView {
                start: record.start,
                end: record.end,
                status: view.status,
                is_recover: record.is_recover,
                freeze: record.freeze.0,
                last_del_replica_time: record.last_del_replica_time,
                region: view.region.clone(),
                store_mode: view.store_mode,
                ..old
            }
        })
    };
    views.iter_mut().filter_map(complete).count() > 0
}

/// The last leader of a partition is still a host, and nothing is known of it.
fn may_lead(cluster: &Cluster<'_>, record: &impl Partition, addr: &str) -> bool {
    record.has_host(addr) && life(cluster, record, addr) == Life::Unknown
}
