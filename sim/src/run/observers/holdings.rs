//! The replicas that nodes hold, those that they should hold, and pending work of the masters.

use crate::checks::agreement::{Replica, Replicas};
use crate::checks::exemptions::Exemption;
use crate::nodes::{Fleet, Kind};
use cfs_master::model::{Move, PartitionKind, Phase};
use cfs_master::plan::moves::queue::is_paused;
use cfs_master::plan::volume::may_be_removed;
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The kind of a partition, and its id.
type Partition = (&'static str, u64);

fn word_of(kind: Kind) -> &'static str {
    word(match kind {
        Kind::Data => PartitionKind::Data,
        Kind::Meta => PartitionKind::Meta,
    })
}

/// The word for a kind of partition among [`Replicas`].
pub fn word(kind: PartitionKind) -> &'static str {
    match kind {
        PartitionKind::Data => "data",
        PartitionKind::Meta => "meta",
    }
}

/// The replicas that nodes hold.
pub fn of_nodes(fleet: &Fleet) -> Replicas {
    let mut held = Replicas::new();
    for node in fleet.dump() {
        for (pid, part) in node.parts {
            let range = (node.kind == Kind::Meta).then_some((part.start, part.end));
            let replica = Replica {
                volume: part.vol,
                peers: part.peers.iter().map(|peer| peer.id.0).collect(),
                range,
            };
            held.insert((word_of(node.kind), node.addr.clone(), pid), replica);
        }
    }
    held
}

/// Partitions whose raft groups never have a leader again, because nodes are lost: half of the
/// members or fewer have a replica. The masters can have a data node forget members by force, so a
/// data partition counts only if no more than half of its hosts are such members.
pub fn without_majority(fleet: &Fleet, wanted: &Replicas, lost: &[String]) -> BTreeSet<Partition> {
    let mut groups: BTreeMap<Partition, (usize, usize)> = BTreeMap::new();
    for node in fleet.dump() {
        let is_lost = lost.contains(&node.addr);
        for (pid, part) in &node.parts {
            let (replicas, members) = groups.entry((word_of(node.kind), *pid)).or_default();
            if is_lost {
                continue;
            }
            *replicas += usize::from(part.peers.iter().any(|peer| peer.id.0 == node.id));
            *members = part.peers.len().max(*members);
        }
    }
    let mut hosts: BTreeMap<Partition, usize> = BTreeMap::new();
    for (kind, _, id) in wanted.keys() {
        *hosts.entry((*kind, *id)).or_default() += 1;
    }
    let stuck = groups.into_iter().filter(|(partition, (replicas, members))| {
        let hosts = hosts.get(partition).copied().unwrap_or_default();
        let all = if partition.0 == "data" { hosts.min(*members) } else { *members };
        replicas * 2 <= all
    });
    stuck.map(|(partition, _)| partition).collect()
}

/// Work that the masters have begun and not finished. Moves that `may_wait` are left out.
pub fn pending(state: &State, may_wait: impl Fn(&Move) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for volume in state.volumes.values().filter(|volume| may_be_removed(volume)) {
        found.push(format!("volume {} is still being deleted", volume.name));
    }
    found.extend(
        state.volume_intents.keys().map(|id| format!("volume {id} is still being created")),
    );
    found.extend(
        state
            .create_intents
            .keys()
            .map(|(kind, id)| format!("{kind:?} partition {id} is still being created")),
    );
    let moves = state
        .moves
        .values()
        .filter(|mv| !Exemption::PausedMove.applies(is_paused(state, mv)) && !may_wait(mv));
    found.extend(moves.map(|mv| {
        let left: Vec<&String> = state.leftovers_of(mv.kind, mv.partition).collect();
        let how = format!("{:?} from {:?} to {:?}, {:?}", mv.task, mv.from, mv.to.addr, mv.phase);
        format!(
            "{:?} partition {} is still being moved ({how}; perhaps still on {left:?}): {}",
            mv.kind, mv.partition, mv.error
        )
    }));
    found
}

/// Does a move wait for nodes that never come back? There may be no place for its replica, or its
/// raft group has no majority: with fewer than three replicas it never has one after a loss, and a new
/// member that is taken back may have no replica, which only a data node can be asked for again.
pub fn misses(state: &State, mv: &Move, lost: &[String]) -> bool {
    let partition = match mv.kind {
        PartitionKind::Data => {
            state.data_partitions.get(&mv.partition).map(|dp| (&dp.hosts, dp.replica_num))
        }
        PartitionKind::Meta => {
            state.meta_partitions.get(&mv.partition).map(|mp| (&mp.hosts, mp.replica_num))
        }
    };
    let is_without = mv.kind == PartitionKind::Meta && mv.phase == Phase::Retracting;
    let taken_back = is_without.then_some(&mv.to.addr);
    let has_majority = partition.is_some_and(|(hosts, replicas)| {
        let counts = |host: &&String| !lost.contains(host) && Some(*host) != taken_back;
        let live = hosts.iter().filter(counts).count();
        let members = hosts.len() + usize::from(taken_back.is_some_and(|to| !hosts.contains(to)));
        live == members || replicas > 2 && live * 2 > members
    });
    let begins = matches!(mv.phase, Phase::Waiting | Phase::Leaving);
    !lost.is_empty() && (begins || !has_majority)
}

/// The replicas that nodes should hold.
pub fn of_metadata(state: &State) -> Replicas {
    let mut wanted = Replicas::new();
    for (id, partition) in &state.data_partitions {
        for host in &partition.hosts {
            let peers = partition.peers.iter().map(|peer| peer.id.0).collect();
            wanted.insert(
                ("data", host.clone(), id.0),
                Replica { volume: partition.vol_name.to_string(), peers, range: None },
            );
        }
    }
    for (id, partition) in &state.meta_partitions {
        for host in &partition.hosts {
            let peers = partition.peers.iter().map(|peer| peer.id.0).collect();
            let range = Some((partition.start, partition.end));
            wanted.insert(
                ("meta", host.clone(), id.0),
                Replica { volume: partition.vol_name.clone(), peers, range },
            );
        }
    }
    wanted
}
