//! What a starting node may hold although the records of its address do not say so.
//!
//! A node is known by its address alone, and sets aside what its list lacks before it has reported
//! anything. It may have had another address, or masters whose store has been emptied since.

use crate::cluster::Cluster;
use crate::cluster::records::is_blank;
use crate::ids::PartitionId;
use crate::limits::NODE_LOADS_WITHIN;
use crate::model::PartitionKind;
use crate::recovery::strays::strays_on;
use crate::recovery::unrecorded::{has_moved_away, ids_in_doubt};
use crate::state::State;
use std::collections::BTreeSet;
use std::time::Duration;

/// Partitions of other addresses that are listed for a node with replicas of its own. After a power
/// failure all nodes start, and each asks once for every disk.
pub const OTHERS_LISTED_MAX: usize = 100_000;
/// A node that has registered with the last leader has asked for its partitions after this time.
const ASKS_WITHIN: Duration = Duration::from_secs(60);

/// The node has not reported since it registered, or since this master leads.
pub fn is_unheard(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let start = cluster.reports.newcomers.starts.get(&(kind, addr.to_owned()));
    let heard = cluster.reports.heard(kind, addr, cluster.now).0;
    heard.is_none_or(|at| start.is_some_and(|it| at <= it.at))
}

fn recorded_on(state: &State, kind: PartitionKind, addr: &str) -> Vec<PartitionId> {
    match kind {
        PartitionKind::Data => {
            let kept = state.data_partitions_on(addr).filter(|it| !it.is_discard);
            kept.map(|it| it.partition_id).collect()
        }
        PartitionKind::Meta => state.meta_partitions_on(addr).map(|it| it.partition_id).collect(),
    }
}

/// The node is silent, or does not report all its replicas.
pub fn may_lack_replicas(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> bool {
    let reported = match kind {
        PartitionKind::Data => cluster.data_node(addr).partitions.len(),
        PartitionKind::Meta => cluster.meta_node(addr).partitions.len(),
    };
    reported < cluster.state.partition_count_on(kind, addr)
        || is_unheard(cluster, kind, addr)
        || !cluster.reports.liveness(kind, addr, cluster.now).is_active()
}

/// The partitions whose replica the node is known to have in vain.
fn unwanted(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> BTreeSet<PartitionId> {
    let state = cluster.state;
    let left = state.leftovers.values().filter(|it| it.kind == kind && it.addr == addr);
    let node = state.data_node_by_addr(addr).filter(|_| kind == PartitionKind::Data);
    let on_failed_disks = node.into_iter().flat_map(|it| it.failed_disks.values().flatten());
    let is_whole = |id: &PartitionId| {
        let hosts = match kind {
            PartitionKind::Data => state.data_partitions.get(id).map(|it| it.hosts.to_vec()),
            PartitionKind::Meta => state.meta_partitions.get(id).map(|it| it.hosts.to_vec()),
        };
        hosts.into_iter().flatten().all(|host| !may_lack_replicas(cluster, kind, &host))
    };
    let strays = strays_on(cluster, kind, addr).map(|it| it.of.1);
    let replaced = strays.filter(|id| has_moved_away(cluster, (kind, *id), addr) && is_whole(id));
    left.map(|it| it.partition)
        .chain(on_failed_disks.copied().map(PartitionId))
        .chain(replaced)
        .collect()
}

/// The partitions that the node may bring from another address or from lost masters.
pub fn may_bring(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> BTreeSet<PartitionId> {
    let Cluster { state, reports, now, .. } = *cluster;
    let start = reports.newcomers.starts.get(&(kind, addr.to_owned()));
    let until = start.map_or(reports.since() + ASKS_WITHIN, |it| it.at + NODE_LOADS_WITHIN);
    if !is_unheard(cluster, kind, addr) || now > until {
        return BTreeSet::new();
    }
    if is_blank(state) {
        return ids_in_doubt(state, kind).collect();
    }
    // Its former address can still look alive, but more likely does not.
    let mut others = Vec::from_iter(cluster.nodes().filter(|it| it.0 == kind).map(|it| it.1));
    others.sort_by_cached_key(|other| !may_lack_replicas(cluster, kind, other));
    let is_new = state.partition_count_on(kind, addr) == 0;
    let mut all = BTreeSet::new();
    for other in others {
        if is_new || all.len() < OTHERS_LISTED_MAX {
            all.extend(recorded_on(state, kind, other));
        }
    }
    &all - &unwanted(cluster, kind, addr)
}
