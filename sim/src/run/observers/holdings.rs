//! The replicas that nodes hold, those that they should hold, and pending work of the masters.

use crate::checks::Invariant;
use crate::checks::Violation;
use crate::checks::agreement::{self, Replica, Replicas};
use crate::checks::copies;
use crate::checks::deletions::is_finally_deleted;
use crate::checks::exemptions::Exemption;
use crate::checks::waits::{Waits, Work};
use crate::nodes::{Fleet, Kind};
use cfs_master::ids::PartitionId;
use cfs_master::model::{Move, PartitionKind, Phase};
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

/// Work that the masters have begun and not finished. Moves that `stand` are left out.
pub fn pending(state: &State, stands: impl Fn(&Move) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for volume in state.volumes.values().filter(|volume| is_finally_deleted(volume)) {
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
    found.extend(state.moves.values().filter(|mv| !stands(mv)).map(|mv| {
        let Move { kind, partition, from, to, task, phase, error, .. } = &**mv;
        format!("{kind:?} partition {partition} moves from {from:?} to {:?} ({task:?}, {phase:?}): {error}", to.addr)
    }));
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
    pub fn of(state: &State, fleet: &Fleet, lost: &[String], waits: &Waits) -> Self {
        let stands = |mv: &Move| waits.standing.contains(&Work::Move((mv.kind, mv.partition)));
        let mut it = Self { differences: pending(state, stands), excused: Vec::new() };
        let open = waits.open.iter().filter(|it| !matches!(it.0, Work::Leftover(_)));
        it.differences.extend(open.map(|(work, reason)| format!("{work:?} waits for {reason:?}")));
        if !it.differences.is_empty() {
            return it;
        }
        let set_aside = fleet.set_aside_replicas();
        let mut sides = [of_metadata(state), of_nodes(fleet)];
        let stuck = stuck(fleet, &sides, lost);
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
        sides.iter_mut().for_each(|side| side.retain(|(_, addr, _), _| !lost.contains(addr)));
        it.excused.extend((!state.moves.is_empty()).then_some(Exemption::Standing));
        let under_way = state.moves.values().filter(|mv| mv.phase != Phase::Waiting);
        let under_way: BTreeSet<Partition> =
            under_way.map(|mv| (word(mv.kind), mv.partition.0)).collect();
        it.excuse(&mut sides, Exemption::Discarded, |(kind, id)| {
            kind == "data" && is_discarded(id)
        });
        it.excuse(&mut sides, Exemption::LostQuorum, |partition| stuck.contains(&partition));
        // A standing move explains other raft members, but not the loss of a replica that stays.
        for mv in state.moves.values().filter(|mv| mv.phase != Phase::Waiting) {
            let staying = copies::counted(state, (mv.kind, mv.partition))
                .into_iter()
                .filter(|host| *host != mv.from);
            let places = staying.map(|host| (word(mv.kind), host, mv.partition.0));
            let missing =
                places.filter(|it| sides[0].contains_key(it) && !sides[1].contains_key(it));
            it.differences.extend(missing.map(|it| format!("{it:?} is missing beside a move")));
        }
        it.excuse(&mut sides, Exemption::Standing, |partition| under_way.contains(&partition));
        it.differences.extend(agreement::differences(&sides[0], &sides[1]));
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

    /// T4. A comparison that passes counts as the final one of its run.
    pub fn verdict(&self) -> Result<(), Violation> {
        if !self.differences.is_empty() {
            return Err(Violation::late(Invariant::T4, self.differences.join("; ")));
        }
        for case in [Exemption::LostQuorum, Exemption::Standing, Exemption::Discarded] {
            case.applies(self.excused.contains(&case));
        }
        Ok(())
    }
}

/// Raft groups that have no majority because one of their nodes is lost.
fn stuck(fleet: &Fleet, sides: &[Replicas; 2], lost: &[String]) -> BTreeSet<Partition> {
    if lost.is_empty() {
        return BTreeSet::new();
    }
    let ids: BTreeSet<u64> =
        fleet.dump().iter().filter(|it| lost.contains(&it.addr)).map(|it| it.id).collect();
    let hit = sides.iter().flatten().filter(|(_, replica)| !replica.peers.is_disjoint(&ids));
    let hit: BTreeSet<Partition> = hit.map(|((kind, _, id), _)| (*kind, *id)).collect();
    &without_majority(fleet, &sides[0], lost) & &hit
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
