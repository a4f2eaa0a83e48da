//! What a starting node may hold although the records of its address do not say so.
//!
//! A node is known by its address alone, and sets aside what its list lacks before it has reported
//! anything. It may have had another address, or masters whose store has been emptied since.

use crate::cluster::Cluster;
use crate::ids::PartitionId;
use crate::limits::NODE_LOADS_WITHIN;
use crate::model::PartitionKind;
use crate::state::State;
use crate::unrecorded::{ids_in_doubt, is_accounted_for};

/// Partitions of other addresses that are listed for a node with replicas of its own. After a power
/// failure all nodes are in doubt, and each asks once for every disk.
pub const OTHERS_LISTED_MAX: usize = 100_000;

/// These masters have never created a partition. The cluster is new, or their store was emptied.
pub fn is_blank(state: &State) -> bool {
    state.counter(crate::model::Counter::DataPartition) == 0
        && state.data_partitions.is_empty()
        && state.meta_partitions.is_empty()
}

/// The node has not reported since it registered, or since this master leads.
pub fn is_unheard(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    let heard = cluster.reports.heard(kind, addr, cluster.now).0;
    heard.is_none_or(|at| start.is_some_and(|it| at <= it.at))
}

fn recorded_on(state: &State, kind: PartitionKind, addr: &str) -> Vec<PartitionId> {
    match kind {
        PartitionKind::Data => state.data_partitions_on(addr).map(|it| it.partition_id).collect(),
        PartitionKind::Meta => state.meta_partitions_on(addr).map(|it| it.partition_id).collect(),
    }
}

fn recorded_count(state: &State, kind: PartitionKind, addr: &str) -> usize {
    match kind {
        PartitionKind::Data => state.data_partition_count_on(addr),
        PartitionKind::Meta => state.meta_partition_count_on(addr),
    }
}

/// The node is silent, or does not report all its replicas.
pub fn may_lack_replicas(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let reported = match kind {
        PartitionKind::Data => cluster.data_node(addr).partitions.len(),
        PartitionKind::Meta => cluster.meta_node(addr).partitions.len(),
    };
    reported < recorded_count(cluster.state, kind, addr)
        || is_unheard(cluster, kind, addr)
        || !cluster.reports.liveness(kind, addr, cluster.now).is_active()
}

/// The partitions that the node may bring from another address or from lost masters.
pub fn may_bring(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Vec<PartitionId> {
    let Cluster { state, reports, now, .. } = *cluster;
    let start = reports.newcomers.starts.get(&(kind, addr.to_owned()));
    let started = start.map_or(reports.since(), |it| it.at);
    if !is_unheard(cluster, kind, addr) || now > started + NODE_LOADS_WITHIN {
        return Vec::new();
    }
    if is_blank(state) {
        return ids_in_doubt(state, kind).collect();
    }
    // Its former address can still look alive.
    let is_new = recorded_count(state, kind, addr) == 0;
    let others = cluster.nodes().filter(|(of, other, _)| *of == kind && *other != addr);
    others
        .filter(|(_, other, _)| is_new || may_lack_replicas(cluster, kind, other))
        .flat_map(|(_, other, _)| recorded_on(state, kind, other))
        .filter(|id| !is_accounted_for(state, (kind, *id), addr))
        .take(if is_new { usize::MAX } else { OTHERS_LISTED_MAX })
        .collect()
}
