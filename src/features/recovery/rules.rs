//! Which partitions cannot go on without the lost nodes, and what is left of them.

pub mod stranded;

use crate::ids::{PartitionId, VolumeId};
use crate::model::{Actor, DataPartition, Move, PartitionKey, PartitionKind, PastMove, Phase};
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{Partition, is_lost, is_stuck, life, runs_raft};
use crate::plan::cluster::records::may_be_removed;
use crate::plan::cluster::replica_life::Life;
use crate::plan::integrity::copies::unverified;
use crate::plan::moves::allowed::{lacks_replica, stalls_pair};
use crate::plan::moves::gate::permit_meta_by_force;
use crate::plan::volumes::margin::quorum;
use crate::state::State;
use crate::wire::reply::ApiError;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A partition without a majority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    pub of: PartitionKey,
    pub volume: VolumeId,
    /// Its hosts among the lost nodes.
    pub lost: Vec<String>,
    /// Those with a live replica.
    pub left: Vec<String>,
}

/// The partitions that have no majority without these nodes.
pub fn broken(cluster: &Cluster<'_>, lost: &[String]) -> Vec<Broken> {
    hit(cluster, lost)
        .into_iter()
        .filter(|(_, has_majority)| !has_majority)
        .map(|(it, _)| it)
        .collect()
}

/// The partitions that have a majority, and whose replica one of these nodes has lost although it runs.
pub fn missing(cluster: &Cluster<'_>, lost: &[String]) -> Vec<Broken> {
    let mut all: Vec<Broken> = hit(cluster, lost)
        .into_iter()
        .filter(|(_, has_majority)| *has_majority)
        .map(|(it, _)| it)
        .collect();
    for it in &mut all {
        it.lost.retain(|host| cluster.reports.liveness(it.of.0, host, cluster.now).is_active());
    }
    all.retain(|it| !it.lost.is_empty());
    all
}

/// The partitions that have lost a replica on these nodes, and whether they keep a majority.
fn hit(cluster: &Cluster<'_>, lost: &[String]) -> Vec<(Broken, bool)> {
    let mut found = BTreeMap::new();
    for addr in lost {
        for it in cluster.state.data_partitions_on(addr).filter(|it| !it.is_discard) {
            found.insert(
                (PartitionKind::Data, it.partition_id),
                look(cluster, &**it, it.vol_id, lost),
            );
        }
        for it in cluster.state.meta_partitions_on(addr) {
            found.insert(
                (PartitionKind::Meta, it.partition_id),
                look(cluster, &**it, it.vol_id, lost),
            );
        }
    }
    found.into_values().flatten().collect()
}

fn look<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    volume: VolumeId,
    named: &[String],
) -> Option<(Broken, bool)> {
    let of = (P::KIND, partition.id());
    let new = unverified(cluster.state, of);
    let is_deleted = cluster.state.volumes.get(&volume).is_some_and(|it| may_be_removed(it));
    // A node that runs keeps the replicas that it has, and those that it is just being given.
    let is_gone =
        |host: &&String| match cluster.reports.liveness(P::KIND, host, cluster.now).is_active() {
            // The master itself has the replicas deleted.
            true if is_deleted => false,
            true => {
                named.contains(host)
                    && new != Some(host)
                    && (is_lost(cluster, partition, host)
                        || is_stuck(cluster, partition, host)
                        || stalls_pair(cluster, of, host))
            }
            false => named.contains(host),
        };
    let (lost, mut stay): (Vec<&String>, Vec<&String>) =
        partition.hosts().iter().partition(is_gone);
    stay.retain(|host| P::KIND == PartitionKind::Meta || new != Some(host));
    // A meta replica without a leader calls itself unavailable.
    let lives = |host: &&&String| match P::KIND {
        PartitionKind::Data => life(cluster, partition, host) == Life::Live,
        PartitionKind::Meta => runs_raft(cluster, partition, host),
    };
    let left = stay.iter().filter(lives).map(|host| (*host).clone()).collect();
    let broken = Broken { of, volume, lost: lost.into_iter().cloned().collect(), left };
    (!broken.lost.is_empty())
        .then(|| (broken, quorum(partition, |host| stay.iter().any(|it| *it == host)).holds()))
}

/// Asks the gate about a meta partition ahead of its moves, for the preview.
pub fn may_be_forced(cluster: &Cluster<'_>, broken: &Broken) -> Result<(), ApiError> {
    let (kind, id) = broken.of;
    let Some(mp) = cluster.state.meta_partitions.get(&id).filter(|_| kind == PartitionKind::Meta)
    else {
        return Ok(());
    };
    broken.lost.iter().try_for_each(|host| permit_meta_by_force(cluster, mp, host).map(drop))
}

/// A host that may still have the last replica of a data partition: it is unreachable, but was not named as lost.
pub(super) fn possible_survivor<'a>(cluster: &Cluster<'a>, broken: &Broken) -> Option<&'a String> {
    let is_without = broken.of.0 == PartitionKind::Data && broken.left.is_empty();
    let dp = cluster.state.data_partitions.get(&broken.of.1).filter(|_| is_without)?;
    dp.hosts.iter().find(|host| {
        !broken.lost.contains(host)
            && unverified(cluster.state, broken.of) != Some(host)
            && !cluster.reports.liveness(PartitionKind::Data, host, cluster.now).is_active()
    })
}

/// The move keeps a partition that works from getting its missing replica.
pub fn holds_up(dp: &DataPartition, mv: &Move, lost: &[String]) -> bool {
    let is_in_vain = mv.phase == Phase::Waiting && mv.failures > 0 && mv.task.is_decommission();
    mv.is_paused || (is_in_vain && (lost.contains(&mv.to.addr) || !dp.has_host(&mv.from)))
}

/// The recovery has taken a replica off this node.
pub fn has_left(past: &PastMove, addr: &str) -> bool {
    past.last.actor == Actor::Recover && past.last.from == addr
}

/// Meta partitions whose lost replica the recovery has removed, and the node that had it.
pub(crate) fn incomplete_meta(
    cluster: &Cluster<'_>,
    named: &[String],
) -> BTreeMap<PartitionId, String> {
    let state = cluster.state;
    let past = state.past_moves.values().filter(|past| past.kind == PartitionKind::Meta);
    let ours = past.filter(|past| named.iter().any(|addr| has_left(past, addr)));
    let is_short = |past: &&Arc<PastMove>| {
        state.meta_partitions.get(&past.partition).is_some_and(|mp| {
            mp.hosts.len() < usize::from(mp.replica_num) || unverified(state, mp.key()).is_some()
        })
    };
    ours.filter(is_short).map(|past| (past.partition, past.last.from.clone())).collect()
}

/// Data partitions that have fewer verified replicas than their volumes want.
pub fn incomplete(state: &State) -> Vec<PartitionId> {
    let is_filling = |dp: &DataPartition, wanted: u8| {
        let new = unverified(state, (PartitionKind::Data, dp.partition_id));
        new.is_some_and(|new| dp.has_host(new)) && dp.hosts.len() <= usize::from(wanted)
    };
    let is_incomplete = |dp: &DataPartition| {
        let volume = state.volumes.get(&dp.vol_id).filter(|volume| !volume.is_deleted());
        !dp.is_discard
            && volume.is_some_and(|volume| {
                lacks_replica(dp, volume.dp_replica_num) || is_filling(dp, volume.dp_replica_num)
            })
    };
    let all = state.data_partitions.values().filter(|dp| is_incomplete(dp));
    all.map(|dp| dp.partition_id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Volume, VolumeStatus};
    use crate::plan::world::{World, data_report};

    #[test]
    fn a_replica_is_not_lost_if_its_volume_is_being_removed() {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        let hosts = world.data_partition(&volume, 1).hosts.to_vec();
        world.pass(600);
        for host in &hosts {
            world.hear_replicas(host, &[]);
        }
        // A delayed deletion can still be undone.
        for (forbidden, lost) in [(true, 1), (false, 0)] {
            world.put(Volume { status: VolumeStatus::MARK_DELETE, forbidden, ..volume.clone() });
            assert_eq!(broken(&world.view(), &hosts[1..]).len(), lost);
            assert_eq!(missing(&world.view(), &hosts[..1]).len(), lost);
        }
    }

    #[test]
    fn a_partition_is_broken_when_most_of_its_hosts_are_lost() {
        let mut world = World::one_zone(4);
        let volume = world.volume(8);
        let mut dp = world.data_partition(&volume, 1);
        for (i, host) in dp.hosts.iter().enumerate() {
            world.hear_replicas(host, &[data_report(&dp, i == 0)]);
        }
        let hosts = dp.hosts.to_vec();
        assert_eq!(broken(&world.view(), &hosts), [], "they run, and have their replicas");
        world.pass(30);
        world.hear_replicas(&hosts[0], &[data_report(&dp, false)]);
        assert_eq!(broken(&world.view(), &hosts[1..2]), []);
        let found = broken(&world.view(), &hosts[1..]);
        assert_eq!((&found[0].lost[..], &found[0].left[..]), (&hosts[1..], &hosts[..1]));
        world.pass(30);
        assert_eq!(broken(&world.view(), &hosts)[0].left.len(), 0);
        let survivor =
            |named| possible_survivor(&world.view(), &broken(&world.view(), named)[0]).cloned();
        assert_eq!((survivor(&hosts[1..]), survivor(&hosts)), (Some(hosts[0].clone()), None));
        assert_eq!(incomplete(&world.state), []);

        dp.hosts.truncate(1);
        dp.replicas.truncate(1);
        world.put(dp);
        assert_eq!(incomplete(&world.state), [PartitionId(1)]);
    }
}
