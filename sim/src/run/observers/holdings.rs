//! The replicas that nodes hold, those that they should hold, and pending work of the masters.

use crate::checks::agreement::{self, Replica, Replicas};
use crate::checks::exemptions::Exemption;
use crate::checks::{copies, model};
use crate::nodes::{Fleet, Kind};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Duty, Move, PartitionKey, PartitionKind, Phase};
use cfs_master::plan::autopilot::record_of;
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

/// Work that the masters have begun and not finished. Moves that are paused or `may_wait` are left out.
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
    let moves = state.moves.values().filter(|mv| !is_paused(state, mv) && !may_wait(mv));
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
/// member that is taken back may have no replica.
fn misses(state: &State, fleet: &Fleet, mv: &Move, lost: &[String]) -> bool {
    let partition = match mv.kind {
        PartitionKind::Data => {
            state.data_partitions.get(&mv.partition).map(|dp| (&dp.hosts, dp.replica_num))
        }
        PartitionKind::Meta => {
            state.meta_partitions.get(&mv.partition).map(|mp| (&mp.hosts, mp.replica_num))
        }
    };
    let is_without = mv.phase == Phase::Retracting
        && (mv.kind == PartitionKind::Meta
            || !fleet.held(&mv.to.addr).contains_key(&mv.partition.0));
    let taken_back = is_without.then_some(&mv.to.addr);
    let has_majority = partition.is_some_and(|(hosts, replicas)| {
        let counts = |host: &&String| !lost.contains(host) && Some(*host) != taken_back;
        let live = hosts.iter().filter(counts).count();
        let members = hosts.len() + usize::from(taken_back.is_some_and(|to| !hosts.contains(to)));
        live == members || replicas > 2 && live * 2 > members
    });
    let has_lost_another = partition
        .is_some_and(|(hosts, _)| hosts.iter().any(|it| *it != mv.from && lost.contains(it)));
    let is_held_up = match mv.phase {
        Phase::Waiting => has_lost_another || !has_spare_node(state, mv, lost),
        Phase::Leaving => has_lost_another,
        _ => false,
    };
    !lost.is_empty() && (is_held_up || !has_majority)
}

/// Is there a live node in the source's node set that may take the replica?
fn has_spare_node(state: &State, mv: &Move, lost: &[String]) -> bool {
    let hosts = copies::counted(state, (mv.kind, mv.partition));
    let data = state.data_nodes.values().map(|it| {
        let is_open = !it.rd_only && it.decommissioned_disks.is_empty() && !it.to_be_offline;
        (PartitionKind::Data, &it.addr, it.node_set_id, is_open)
    });
    let meta = state.meta_nodes.values().map(|it| {
        (
            PartitionKind::Meta,
            &it.addr,
            it.node_set_id,
            !it.rd_only && !state.empty_nodes.contains_key(&it.addr),
        )
    });
    let nodes: Vec<_> = data.chain(meta).filter(|(kind, ..)| *kind == mv.kind).collect();
    let set = nodes.iter().find(|(_, addr, ..)| **addr == mv.from).map(|(_, _, set, _)| *set);
    nodes.iter().any(|(kind, addr, in_set, is_open)| {
        let has_leftover = state.leftovers.contains_key(&(*kind, mv.partition, (*addr).clone()));
        let is_wanted = if mv.to_given { **addr == mv.to.addr } else { **addr != mv.from };
        let is_free =
            !hosts.contains(addr) && !has_leftover && !lost.contains(addr) && !model::is_its(addr);
        *is_open && is_wanted && is_free && Some(*in_set) == set
    })
}

/// P10: the partitions of lost nodes that could be healed now, while `heal` has no move at all.
pub fn held_up(state: &State, fleet: &Fleet) -> Vec<PartitionKey> {
    let is_healing = state.moves.values().any(|mv| mv.duty == Some(Duty::Heal));
    let outages = state.autopilot.iter().flat_map(|it| &it.outages);
    let lost: Vec<String> = outages.filter(|it| it.1.is_lost).map(|it| it.0.clone()).collect();
    match is_healing || lost.is_empty() || state.restored.is_some() {
        true => Vec::new(),
        false => unhealed(state, fleet, &lost),
    }
}

/// P9: the partitions that the autopilot has still to heal. They have a quorum and a spare node, and no brake is shown.
/// A queued move of another replica is no excuse.
pub fn unhealed(state: &State, fleet: &Fleet, lost: &[String]) -> Vec<PartitionKey> {
    let (record, mut found) = (record_of(state), Vec::new());
    let is_due = |addr: &&String| {
        record.allows(Duty::Heal) && record.outages.get(*addr).is_none_or(|it| it.brake.is_none())
    };
    for addr in lost.iter().filter(is_due) {
        let data = state
            .data_partitions_on(addr)
            .filter(|it| !it.is_discard)
            .map(|it| (Kind::Data, PartitionKind::Data, it.partition_id));
        let meta = state
            .meta_partitions_on(addr)
            .map(|it| (Kind::Meta, PartitionKind::Meta, it.partition_id));
        for (of, kind, partition) in data.chain(meta) {
            let repair = Move { kind, partition, from: addr.clone(), ..Move::default() };
            let can =
                fleet.leader_of(of, partition.0).is_some() && !misses(state, fleet, &repair, lost);
            let is_free = state.moves.get(&(kind, partition)).is_none_or(|mv| {
                let has_source = copies::counted(state, (kind, partition)).contains(&mv.from);
                mv.phase == Phase::Waiting && mv.from != *addr && has_source
            });
            found.extend((can && is_free).then_some((kind, partition)));
        }
    }
    found
}

/// How metadata and nodes differ after healing.
#[derive(Default)]
pub struct Agreement {
    /// Pending work, and the differences that have no excuse.
    pub differences: Vec<String>,
    /// The cases that hide further ones.
    excused: Vec<Exemption>,
}

impl Agreement {
    /// `lost`: the nodes that never come back. What they held is of no use.
    pub fn of(state: &State, fleet: &Fleet, lost: &[String]) -> Self {
        Self::besides(&[], state, fleet, lost)
    }

    /// The same without these partitions.
    pub fn besides(spared: &[PartitionKey], state: &State, fleet: &Fleet, lost: &[String]) -> Self {
        let set_aside = fleet.set_aside_replicas();
        // A partition that lacks a replica since it was discarded loses no other one.
        let lacks = |mv: &Move| {
            let hosts = copies::counted(state, (mv.kind, mv.partition));
            hosts.into_iter().any(|host| set_aside.contains(&(host, mv.partition.0)))
        };
        let is_blocked = |mv: &Move| {
            spared.contains(&(mv.kind, mv.partition)) || lacks(mv) || misses(state, fleet, mv, lost)
        };
        // Blocked moves count towards the concurrency limits.
        let runs = |it: &&Move| it.kind == PartitionKind::Data && it.phase != Phase::Waiting;
        let is_behind = |mv: &Move| {
            let ahead =
                || state.moves.values().map(|it| &**it).filter(runs).filter(|it| is_blocked(it));
            let of_volume = ahead().filter(|it| it.volume == mv.volume).count();
            (1..=ahead().count() as u64).contains(&state.settings.decommission_limit)
                || (of_volume > 0 && (of_volume + 1) * 2 > state.data_partition_count_of(mv.volume))
        };
        let may_wait = |mv: &Move| {
            is_blocked(mv)
                || ((mv.kind, mv.phase) == (PartitionKind::Data, Phase::Waiting) && is_behind(mv))
        };
        let mut it = Self { differences: pending(state, may_wait), excused: Vec::new() };
        let unhealed = unhealed(state, fleet, lost).into_iter().filter(|key| !spared.contains(key));
        it.differences.extend(
            unhealed.map(|(kind, id)| format!("P9: {kind:?} partition {id} is not healed")),
        );
        if !it.differences.is_empty() {
            return it;
        }
        let why = |mv: &Move| {
            if is_paused(state, mv) {
                Exemption::PausedMove
            } else {
                Exemption::BlockedMove
            }
        };
        it.excused.extend(state.moves.values().map(|mv| why(mv)));

        let mut sides = [of_metadata(state), of_nodes(fleet)];
        let stuck = stuck(state, fleet, &sides, lost);
        // Nodes that restart give discarded replicas up. Taken back, a partition still has most of them.
        let is_discarded =
            |id| state.data_partitions.get(&PartitionId(id)).is_some_and(|dp| dp.is_discard);
        for (addr, id) in set_aside.iter().cloned() {
            let [wanted, held] = sides.each_ref().map(|side| {
                side.keys().filter(|(kind, _, other)| (*kind, *other) == ("data", id)).count()
            });
            let place = ("data", addr, id);
            if !sides[1].contains_key(&place) && (is_discarded(id) || held * 2 > wanted) {
                sides[0].remove(&place);
            }
        }
        let spared: BTreeSet<Partition> =
            spared.iter().map(|(kind, id)| (word(*kind), id.0)).collect();
        for side in &mut sides {
            side.retain(|(kind, addr, id), _| {
                !lost.contains(addr) && !spared.contains(&(*kind, *id))
            });
        }
        it.excuse(&mut sides, Exemption::Discarded, |(kind, id)| {
            kind == "data" && is_discarded(id)
        });
        it.excuse(&mut sides, Exemption::LostQuorum, |partition| stuck.contains(&partition));
        it.differences = agreement::differences(&sides[0], &sides[1]);
        it
    }

    /// Takes the partitions of a case out of the comparison.
    fn excuse(
        &mut self,
        sides: &mut [Replicas; 2],
        case: Exemption,
        holds: impl Fn(Partition) -> bool,
    ) {
        let [wanted, held] = sides.each_mut().map(|side| {
            let (taken, rest): (Replicas, Replicas) = std::mem::take(side)
                .into_iter()
                .partition(|((kind, _, id), _)| holds((*kind, *id)));
            *side = rest;
            taken
        });
        self.excused.extend((wanted != held).then_some(case));
    }

    /// Counts this comparison as the final one of its run.
    pub fn count(&self) {
        use Exemption::*;
        for case in [LostQuorum, BlockedMove, PausedMove, Discarded] {
            case.applies(self.excused.contains(&case));
        }
    }
}

/// Raft groups that change no more because one of their nodes is lost: they have no majority, or cannot
/// take a new member back.
fn stuck(
    state: &State,
    fleet: &Fleet,
    sides: &[Replicas; 2],
    lost: &[String],
) -> BTreeSet<Partition> {
    if lost.is_empty() {
        return BTreeSet::new();
    }
    let ids: BTreeSet<u64> =
        fleet.dump().iter().filter(|it| lost.contains(&it.addr)).map(|it| it.id).collect();
    let hit = sides.iter().flatten().filter(|(_, replica)| !replica.peers.is_disjoint(&ids));
    let hit: BTreeSet<Partition> = hit.map(|((kind, _, id), _)| (*kind, *id)).collect();
    let kept = state
        .moves
        .values()
        .filter(|mv| mv.phase == Phase::Retracting && misses(state, fleet, mv, lost));
    let kept = kept.map(|mv| (word(mv.kind), mv.partition.0));
    without_majority(fleet, &sides[0], lost)
        .into_iter()
        .chain(kept)
        .filter(|it| hit.contains(it))
        .collect()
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
