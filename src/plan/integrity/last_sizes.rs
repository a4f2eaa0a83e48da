//! Whether the lost replica of a pair may have appends that the survivor lacks.
//!
//! A client keeps appending to the hosts that it knew when it opened a file, and nodes do not repair
//! an extent that keeps growing. So an acknowledged append may be on one replica only, and reported
//! sizes are the only evidence. Reports end with their leader, so those of a node that goes down
//! are stored.

use crate::cluster::Cluster;
use crate::ids::PartitionId;
use crate::integrity::origins::{is_pair_with_copy, was_single};
use crate::model::{Autopilot, DataPartition, LastSizes, PartitionKind};
use crate::mutants::mutant;
use crate::state::State;
use std::collections::BTreeMap;

/// A node whose sizes do not fit is not stored, so the next leader leaves its pairs to an operator.
const SIZES_MAX: usize = 10_000;

fn reported(cluster: &Cluster<'_>, id: PartitionId, addr: &str) -> Option<u64> {
    cluster.reports.data_partition(id)?.unmatched_size(addr)
}

/// A change of its replica count may be in progress.
fn may_become_pair(state: &State, dp: &DataPartition) -> bool {
    dp.replica_num == 2
        || dp.hosts.len() == 2
        || state.moves.contains_key(&(PartitionKind::Data, dp.partition_id))
        || state.volumes.get(&dp.vol_id).is_some_and(|it| it.dp_replica_num == 2)
}

/// Stores the sizes of nodes that have gone down, and forgets those of nodes that are back.
pub(crate) fn follow(cluster: &Cluster<'_>, record: &mut Autopilot) {
    let all = &mut record.last_sizes;
    all.retain(|addr, sizes| record.outages.get(addr).is_some_and(|it| it.since == sizes.since));
    for (addr, outage) in &record.outages {
        if all.contains_key(addr) || cluster.data_node(addr).heard_at.is_none() {
            continue;
        }
        let pairs = cluster
            .state
            .data_partitions_on(addr)
            .filter(|it| may_become_pair(cluster.state, it) || was_single(cluster.state, it, addr));
        let sizes = pairs.map(|it| (it.partition_id.0, reported(cluster, it.partition_id, addr)));
        let unmatched = BTreeMap::from_iter(sizes.filter(|(_, size)| *size != Some(0)));
        let stored: usize = all.values().map(|it| it.unmatched.len()).sum();
        if stored + unmatched.len() <= SIZES_MAX {
            all.insert(addr.clone(), LastSizes { since: outage.since, unmatched });
        }
    }
}

/// True also if no leader has seen the size of the replica on `lost`.
pub(crate) fn may_have_more(
    cluster: &Cluster<'_>,
    record: &Autopilot,
    id: PartitionId,
    lost: &str,
) -> bool {
    let stored = || record.last_sizes.get(lost)?.unmatched.get(&id.0).copied().unwrap_or(Some(0));
    let replicas = cluster.reports.data_partition(id).into_iter().flat_map(|it| &it.replicas);
    let is_host =
        |addr: &str| cluster.state.data_partitions.get(&id).is_some_and(|it| it.has_host(addr));
    let mut survivors = replicas.filter(|it| *it.addr != *lost && is_host(&it.addr));
    let size = reported(cluster, id, lost).or_else(stored);
    size.is_none_or(|size| !survivors.any(|it| it.contents.used >= size))
        && !mutant!("the larger replica of a pair is forced out")
}

/// The same where the others keep their quorum. Their sizes differ for harmless reasons too.
pub(crate) fn may_have_open_file(
    cluster: &Cluster<'_>,
    record: &Autopilot,
    dp: &DataPartition,
    lost: &str,
) -> bool {
    may_have_more(cluster, record, dp.partition_id, lost)
        && (is_pair_with_copy(cluster.state, dp) || was_single(cluster.state, dp, lost))
}
