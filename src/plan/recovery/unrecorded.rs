//! What nodes may hold although no record says so. Records that came from a backup lack what the lost
//! masters did afterwards, and a node that knows of it may return at any time.
//!
//! Invariant: no answer makes a node set aside a replica, unless a record says that it was deleted or
//! moved away. Where records were never lost, their absence says so.

use super::strays::{Stray, live_strays, strays, strays_on};
use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, leader, members};
use crate::cluster::records::{is_blank, is_surveyed};
use crate::ids::{NodeId, PartitionId};
use crate::limits::{IDS_LEFT_OUT, META_IDS_STAGGERED, NODE_LOADS_WITHIN, ids_since_backup_max};
use crate::model::{Counter, PartitionKey, PartitionKind};
use crate::state::State;
use crate::wire::peer::Peer;

/// Recorded replicas of a node that are asked for its id. They all know the same process.
const ASKED_FOR_ID_MAX: usize = 8;

/// The counter that gives the ids of such partitions.
pub fn counter_of(kind: PartitionKind) -> Counter {
    match kind {
        PartitionKind::Data => Counter::DataPartition,
        PartitionKind::Meta => Counter::MetaPartition,
    }
}

/// Every id that lost masters may have given. Each restore jumps by [`IDS_LEFT_OUT`], so ids lie at
/// the beginning of such blocks. The last block is that of a restore from a later backup.
pub fn ids_in_doubt(
    state: &State,
    kind: PartitionKind,
) -> impl Iterator<Item = PartitionId> + use<> {
    /// A counter that was set by hand must not make a reply of gigabytes.
    const BLOCKS_MAX: u64 = 16;
    let last = state.counter(counter_of(kind));
    // An earlier restore of the same backup may have skipped more than this one.
    let skipped = if kind == PartitionKind::Meta { META_IDS_STAGGERED } else { 0 };
    let used = (last % IDS_LEFT_OUT + skipped + ids_since_backup_max()).min(IDS_LEFT_OUT);
    let newest = last / IDS_LEFT_OUT + 1;
    let blocks =
        (newest.saturating_sub(BLOCKS_MAX)..=newest).map(|it| it.saturating_mul(IDS_LEFT_OUT));
    blocks
        .flat_map(move |first| first.saturating_add(1)..=first.saturating_add(used))
        .map(PartitionId)
}

/// A record says that the replica on this node is to go, or is still being made.
fn is_accounted_for(state: &State, of: PartitionKey, addr: &str) -> bool {
    let is_discarded = of.0 == PartitionKind::Data
        && state.data_partitions.get(&of.1).is_some_and(|it| it.is_discard);
    state.tombstones.get(&of).is_some_and(|it| it.hosts.iter().any(|host| host == addr))
        || state.leftovers.contains_key(&(of.0, of.1, addr.to_owned()))
        || state.create_intents.contains_key(&of)
        || state.moves.contains_key(&of)
        || (is_discarded && state.restored.is_none())
}

/// The partition has a record without this node, and the leader of its raft group agrees.
pub fn has_moved_away(cluster: &Cluster<'_>, (kind, id): PartitionKey, addr: &str) -> bool {
    fn has<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> bool {
        let told =
            leader(cluster, partition).and_then(|on| members(cluster.reports, partition, &on));
        !partition.has_host(addr) && told.is_some_and(|all| all.iter().all(|it| it.addr != addr))
    }
    let state = cluster.state;
    match kind {
        PartitionKind::Data => {
            state.data_partitions.get(&id).is_some_and(|it| has(cluster, &**it, addr))
        }
        PartitionKind::Meta => {
            state.meta_partitions.get(&id).is_some_and(|it| has(cluster, &**it, addr))
        }
    }
}

/// Name of the volume of a recorded partition, and whether this node is one of its hosts.
pub fn record_of<'a>(
    state: &'a State,
    (kind, id): PartitionKey,
    addr: &str,
) -> Option<(&'a str, bool)> {
    match kind {
        PartitionKind::Data => {
            state.data_partitions.get(&id).map(|it| (&**it.vol_name, it.has_host(addr)))
        }
        PartitionKind::Meta => {
            state.meta_partitions.get(&id).map(|it| (&*it.vol_name, it.has_host(addr)))
        }
    }
}

/// A meta partition without a record or a leader, whose inodes a working one has: an attempt at a
/// split that was given up, or the remains of an earlier volume of that name.
fn is_superseded(cluster: &Cluster<'_>, stray: &Stray<'_>) -> bool {
    let volume = cluster.state.volume_by_name(stray.vol_name);
    let mut all = volume.into_iter().flat_map(|it| cluster.state.meta_partitions_of_volume(it.id));
    // Its own node may be down by now.
    let has_leader =
        || stray.is_leader || live_strays(cluster).any(|it| it.of == stray.of && it.is_leader);
    stray.of.0 == PartitionKind::Meta
        && all.any(|mp| {
            let told = leader(cluster, &**mp).and_then(|on| mp.replica(cluster.reports, &on));
            told.is_some_and(|it| (it.contents.start..=it.contents.end).contains(&stray.range.0))
        })
        && !has_leader()
}

/// No record says what became of this replica: it may hold data that nobody else has.
pub fn is_unrecorded(cluster: &Cluster<'_>, stray: &Stray<'_>) -> bool {
    !is_accounted_for(cluster.state, stray.of, stray.on)
        && match record_of(cluster.state, stray.of, stray.on) {
            Some((volume, _)) if volume != stray.vol_name => true,
            Some((_, is_host)) => !is_host && !has_moved_away(cluster, stray.of, stray.on),
            None => !is_superseded(cluster, stray),
        }
}

/// Those on nodes that are up.
pub fn unrecorded<'a>(cluster: &Cluster<'a>) -> impl Iterator<Item = Stray<'a>> + use<'a> {
    let cluster = *cluster;
    live_strays(&cluster).filter(move |stray| is_unrecorded(&cluster, stray))
}

/// The newest id that these raft groups have for an address.
fn id_in<'a>(members: impl Iterator<Item = &'a Peer>, addr: &str) -> Option<NodeId> {
    members.filter(|peer| peer.addr == addr).map(|peer| peer.id).max()
}

/// The id by which a node's own replicas know it.
pub fn own_id(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Option<NodeId> {
    fn told<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> Option<NodeId> {
        id_in(members(cluster.reports, partition, addr)?.iter(), addr)
    }
    let state = cluster.state;
    let recorded = match kind {
        PartitionKind::Data => {
            let all = state.data_partitions_on(addr).filter_map(|it| told(cluster, &**it, addr));
            all.take(ASKED_FOR_ID_MAX).max()
        }
        PartitionKind::Meta => {
            let all = state.meta_partitions_on(addr).filter_map(|it| told(cluster, &**it, addr));
            all.take(ASKED_FOR_ID_MAX).max()
        }
    };
    let strays = strays_on(cluster, kind, addr).filter(|it| is_unrecorded(cluster, it));
    recorded.max(id_in(strays.flat_map(|it| it.members), addr))
}

/// The id by which raft groups know a node: by its own replicas, else by those of others.
pub fn former_id(cluster: &Cluster<'_>, kind: PartitionKind, addr: &str) -> Option<NodeId> {
    fn told<P: Partition>(cluster: &Cluster<'_>, partition: &P, addr: &str) -> Option<NodeId> {
        let lists =
            partition.on_hosts(cluster.reports).map(|it| it.local_peers.list(partition.peers()));
        id_in(lists.flatten().flatten(), addr)
    }
    own_id(cluster, kind, addr)
        .or_else(|| {
            let state = cluster.state;
            // Once the records count, they name every member of the partitions that they have.
            let recorded = match kind {
                _ if state.restored.is_none() => None,
                PartitionKind::Data => {
                    state.data_partitions.values().filter_map(|it| told(cluster, &**it, addr)).max()
                }
                PartitionKind::Meta => {
                    state.meta_partitions.values().filter_map(|it| told(cluster, &**it, addr)).max()
                }
            };
            let strays = unrecorded(cluster).filter(|it| it.of.0 == kind);
            recorded.max(id_in(strays.flat_map(|it| it.members), addr))
        })
        .or_else(|| recorded_ids(cluster.state, kind, addr).max())
}

/// The ids that the records of a node's partitions have for it.
pub(crate) fn recorded_ids<'a>(
    state: &'a State,
    kind: PartitionKind,
    addr: &'a str,
) -> impl Iterator<Item = NodeId> + 'a {
    let data = state.data_partitions_on(addr).map(|it| (PartitionKind::Data, it.peers()));
    let meta = state.meta_partitions_on(addr).map(|it| (PartitionKind::Meta, it.peers()));
    let all = data.chain(meta).filter(move |(of, _)| *of == kind);
    all.filter_map(move |(_, peers)| id_in(peers.iter(), addr))
}

/// The node has got its id since a restore that left nodes out, and may still be loading replicas that know
/// it by another one. It could not take that id back once a new partition names the present one.
pub(crate) fn may_have_other_id(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    id: NodeId,
    addr: &str,
) -> bool {
    let Cluster { state, reports, now, .. } = *cluster;
    let started = || {
        reports.newcomers.starts.get(&(kind, addr.to_owned())).map_or(reports.since(), |it| it.at)
    };
    state.may_lack_replicas()
        && id.0 >= IDS_LEFT_OUT
        && !is_surveyed(state, addr)
        && now < started() + NODE_LOADS_WITHIN
        && recorded_ids(state, kind, addr).next().is_none()
}

/// Whether other data nodes may be told the id of this one. They remove every raft member by force
/// whose id differs from what they are told.
pub fn is_id_certain(cluster: &Cluster<'_>, id: NodeId, addr: &str) -> bool {
    (is_surveyed(cluster.state, addr) && !is_blank(cluster.state))
        || (cluster.data_node(addr).heard_at.is_some()
            && own_id(cluster, PartitionKind::Data, addr).is_none_or(|own| own == id))
}

/// Recorded nodes that hold partitions by their records, and do not report.
pub fn silent_hosts<'a>(
    cluster: &Cluster<'a>,
) -> impl Iterator<Item = (PartitionKind, &'a str)> + use<'a> {
    let cluster = *cluster;
    cluster.nodes().map(|(kind, addr, _)| (kind, addr)).filter(move |(kind, addr)| {
        cluster.state.partition_count_on(*kind, addr) > 0
            && !cluster.reports.liveness(*kind, addr, cluster.now).is_active()
    })
}

/// The highest ids in the reports that lie above their counters: an earlier restore has given them.
pub fn ids_ahead(cluster: &Cluster<'_>) -> Vec<(Counter, u64)> {
    /// No restore has come so far: the report is wrong.
    const AHEAD_MAX: u64 = 100 * IDS_LEFT_OUT;
    let all = || strays(cluster).chain(live_strays(cluster));
    let partitions = |kind| all().filter(move |it| it.of.0 == kind).map(|it| it.of.1.0);
    let highest = |counter, ids: &mut dyn Iterator<Item = u64>| {
        let last = cluster.state.counter(counter);
        Some((counter, ids.filter(|id| (1..AHEAD_MAX).contains(&id.saturating_sub(last))).max()?))
    };
    let ahead = [
        highest(Counter::DataPartition, &mut partitions(PartitionKind::Data)),
        highest(Counter::MetaPartition, &mut partitions(PartitionKind::Meta)),
        highest(Counter::Common, &mut all().flat_map(|it| it.members).map(|it| it.id.0)),
    ];
    ahead.into_iter().flatten().collect()
}
