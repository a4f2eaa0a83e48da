//! `space` and `balance`: moves replicas from fuller nodes and disks to emptier ones of the same zone. A meta node
//! counts as one disk, its memory.
//!
//! A balancing move leaves its source at least as full as its target, so moves end and none is undone.
//! A node holds only one replica of a partition, so its disks are evened out through its neighbours.
//! All data replicas in a zone change their node set together: one starts, and the others are recorded to follow.
//! Meta replicas stay in theirs.

use super::layout::{Disk, Load, Node};
use super::part::{Part, Replica};
use super::planner::{Place, Planner};
use super::status::Spread;
use crate::ids::{NodeSetId, PartitionId};
use crate::model::{Cause, Counter, Duty, PartitionKind, PendingMove};
use crate::placement::eligibility::Facts;
use crate::state::State;

use crate::cluster::reports::sum;
use std::collections::BTreeMap;

/// `space` starts above the fill `full`, and stops at `relieved`. `balance` starts when a node is further than `uneven`
/// from the mean, and stops when all are within `even`.
#[derive(Clone, Copy)]
struct Marks {
    full: f64,
    relieved: f64,
    uneven: f64,
    even: f64,
}

impl Marks {
    fn of(state: &State, kind: PartitionKind) -> Self {
        let full = state.settings.meta_node_memory_high_per;
        match kind {
            PartitionKind::Data => Self { full: 0.9, relieved: 0.85, uneven: 0.025, even: 0.014 },
            // The size of a meta replica is an estimate, and a process's memory varies by itself.
            PartitionKind::Meta => Self { full, relieved: full - 0.05, uneven: 0.1, even: 0.05 },
        }
    }
}

/// A disk holds few partitions, so it may be further from the mean.
const DISK_UNEVEN: f64 = 0.05;
/// A smaller partition is not worth a move.
const SIZE_MIN: u64 = 1 << 20;
/// The best of so many movable partitions of a node is taken.
const CANDIDATES: usize = 12;
/// Pending moves to one node, and in the record.
const PENDING_MAX: u32 = 2;
const ALL_PENDING_MAX: usize = 256;
/// Other node sets that are considered for a partition.
const SETS_MAX: usize = 3;

/// The data nodes of one zone and medium that are in service, or the meta nodes of one node set.
#[derive(Clone)]
pub(super) struct Group {
    pub kind: PartitionKind,
    marks: Marks,
    pub nodes: Vec<usize>,
    pub load: Load,
    is_uneven: bool,
}

/// What a search for moves is after.
#[derive(Clone, Copy)]
struct Aim {
    cause: Cause,
    mean: f64,
    marks: Marks,
}

type Leg = (Replica, Place);

impl Aim {
    /// How far a node or disk is above the mean.
    fn excess(self, node: &Node<'_>, disk: &Disk<'_>) -> f64 {
        let load = if self.cause == Cause::UnevenNodes { node.load } else { disk.load };
        load.fill() - self.mean
    }

    /// It is why the duty works.
    fn is_off(self, node: &Node<'_>, disk: &Disk<'_>) -> bool {
        match self.cause {
            Cause::DiskFull => disk.is_full && disk.load.fill() > self.marks.relieved,
            Cause::UnevenNodes => self.excess(node, disk).abs() > self.marks.even,
            _ => disk.is_open && self.excess(node, disk).abs() > DISK_UNEVEN,
        }
    }

    fn gives(self, node: &Node<'_>, disk: &Disk<'_>) -> bool {
        match self.cause {
            Cause::DiskFull => self.is_off(node, disk),
            _ => self.excess(node, disk) > 0.0,
        }
    }

    fn takes(self, node: &Node<'_>, disk: &Disk<'_>) -> bool {
        let has_memory = match node.facts {
            // A process that has just lost a replica looks emptier than it is.
            Facts::Meta(_, report, _) => {
                node.is_settled && report.system_ratio() < self.marks.relieved
            }
            _ => true,
        };
        has_memory
            && node.vacancies > 0
            && disk.is_open
            && (self.cause == Cause::DiskFull || self.excess(node, disk) < 0.0)
    }

    /// Whether moving so many bytes is progress.
    fn accepts(self, from: (&Node<'_>, &Disk<'_>), to: (&Node<'_>, &Disk<'_>), bytes: u64) -> bool {
        let less = |it: &Load| it.fill() - it.share(bytes) - self.mean;
        let more = |it: &Load| it.fill() + it.share(bytes) - self.mean;
        match self.cause {
            Cause::DiskFull => more(&to.1.load) + self.mean <= self.marks.relieved,
            Cause::UnevenNodes => {
                less(&from.0.load) >= more(&to.0.load)
                    && self.excess(from.0, from.1) > -self.marks.even / 2.0
            }
            _ => {
                less(&from.1.load) >= more(&to.1.load)
                    && less(&from.0.load) >= -self.marks.even
                    && more(&to.0.load) <= self.marks.even
            }
        }
    }
}

impl<'a> Planner<'a> {
    /// Forms the groups, and notes which of them and which disks are beyond their thresholds.
    pub(super) fn find_uneven(&mut self) {
        let (mut members, before) =
            (BTreeMap::<_, Vec<usize>>::new(), std::mem::take(&mut self.record.uneven));
        let state = self.layout.cluster.state;
        // Beside a meta plan, both would relieve the same node.
        let has_plan = state.balance_plan.as_ref().is_some_and(|it| it.is_running());
        let serves = |it: &Node<'_>| {
            (it.kind == PartitionKind::Data || !has_plan)
                && it.is_up
                && !it.is_withdrawn
                && it.load.total > 0
        };
        for (at, node) in self.layout.nodes.iter_mut().enumerate().filter(|(_, it)| serves(it)) {
            let set = (node.kind == PartitionKind::Meta).then_some(node.set);
            members.entry((node.kind, node.zone, node.pool, set)).or_default().push(at);
            let marks = Marks::of(state, node.kind);
            for disk in node.disks.iter_mut().filter(|it| it.load.fill() > marks.relieved) {
                let name = format!("disk {} {}", node.site.addr, disk.path);
                disk.is_full = disk.load.fill() > marks.full || before.contains(&name);
                self.record.uneven.extend(disk.is_full.then_some(name));
            }
        }
        self.groups.clear();
        for ((kind, zone, pool, set), nodes) in members {
            let loads = || nodes.iter().map(|at| self.layout.nodes[*at].load);
            let load = Load::new(sum(loads().map(|it| it.total)), sum(loads().map(|it| it.used)));
            let of = set.map_or(pool.media().text().to_owned(), |it| format!("meta {it}"));
            let (name, marks) = (format!("zone {zone} {of}"), Marks::of(state, kind));
            let limit = if before.contains(&name) { marks.even } else { marks.uneven };
            let is_uneven = loads().any(|it| (it.fill() - load.fill()).abs() > limit);
            // The figures are final only when the last move has ended.
            let is_open =
                before.contains(&name) && nodes.iter().any(|at| !self.layout.nodes[*at].is_settled);
            self.record.uneven.extend((is_uneven || is_open).then_some(name));
            self.groups.push(Group { kind, marks, nodes, load, is_uneven });
        }
        if self.layout.cluster.reports.presumes(self.layout.cluster.now) {
            self.record.uneven = before;
        }
    }

    pub(super) fn spread(&self) -> Vec<Spread> {
        let of = |group: &Group| {
            let first = &self.layout.nodes[group.nodes[0]];
            let fills = || group.nodes.iter().map(|at| self.layout.nodes[*at].load.fill());
            Spread {
                zone: first.zone.to_owned(),
                media: first.pool.media(),
                nodes: group.nodes.len(),
                lowest: fills().fold(f64::MAX, f64::min),
                mean: group.load.fill(),
                highest: fills().fold(0.0, f64::max),
            }
        };
        self.groups.iter().filter(|it| it.kind == PartitionKind::Data).map(of).collect()
    }

    /// The bytes that the duty has to move at least, besides the backlog and the moves in flight.
    pub(super) fn bytes_left(&self, duty: Duty) -> u64 {
        let beyond = |loads: &mut dyn Iterator<Item = Load>, low: f64, high: f64| {
            let bytes = |it: Load, share: f64| share.max(0.0) * it.total as f64;
            let (over, under) = loads.fold((0.0, 0.0), |sum, it| {
                (sum.0 + bytes(it, it.fill() - high), sum.1 + bytes(it, low - it.fill()))
            });
            f64::max(over, under) as u64
        };
        let of = |group: &Group| {
            let (nodes, mean) =
                (group.nodes.iter().map(|at| &self.layout.nodes[*at]), group.load.fill());
            let disks = nodes.clone().flat_map(|it| &it.disks);
            match duty {
                Duty::Space => beyond(
                    &mut disks.filter(|it| it.is_full).map(|it| it.load),
                    0.0,
                    group.marks.relieved,
                ),
                Duty::Balance if group.is_uneven => beyond(
                    &mut nodes.map(|it| it.load),
                    mean - group.marks.even,
                    mean + group.marks.even,
                ),
                Duty::Balance if group.kind == PartitionKind::Data => beyond(
                    &mut disks.filter(|it| it.is_open).map(|it| it.load),
                    mean - DISK_UNEVEN,
                    mean + DISK_UNEVEN,
                ),
                _ => 0,
            }
        };
        sum(self.groups.iter().map(of))
    }

    /// Starts the pending moves whose turn has come, and drops those that are no longer possible.
    pub(super) fn follow(&mut self, duty: Duty) {
        let cause = if duty == Duty::Space { Cause::DiskFull } else { Cause::UnevenNodes };
        for pending in std::mem::take(&mut self.record.pending) {
            if pending.duty != duty
                || self.is_moving((PartitionKind::Data, pending.partition))
                || !self.may_go_on(duty)
            {
                self.record.pending.push(pending);
                continue;
            }
            let Some((part, from, to)) = self.resolve(&pending) else { continue };
            self.unreserve(&part, from, to);
            let replica = self.layout.new_replica(duty, &part, Some(from));
            let place = |now| self.place(duty, &part, (&replica, to), now);
            let has_begun = self
                .layout
                .staying(&part, Some(from.node))
                .any(|it| it.set == self.layout.nodes[to].set);
            let is_same_zone = self.layout.nodes[from.node].zone == self.layout.nodes[to].zone;
            if !has_begun
                || !is_same_zone
                || !part.is_plain
                || place(false).is_none()
                || self.history.backs_off(part.key, duty)
                || self.is_only_writable(&part)
            {
                continue;
            }
            match self.source(duty, &part).zip(place(true)).filter(|_| part.may_move()) {
                Some((source, place)) => self.start(cause, &part, source, Some(from), Some(place)),
                None => self.reserve(pending),
            }
        }
    }

    pub(super) fn level(&mut self, duty: Duty) {
        for n in 0..self.groups.len() {
            let group = self.groups[(n + self.turn) % self.groups.len()].clone();
            let cause = match duty {
                Duty::Space => Cause::DiskFull,
                Duty::Balance if group.is_uneven => Cause::UnevenNodes,
                Duty::Balance if group.kind == PartitionKind::Data => Cause::UnevenDisks,
                _ => continue,
            };
            self.level_group(&group, Aim { cause, mean: group.load.fill(), marks: group.marks });
        }
    }

    fn level_group(&mut self, group: &Group, aim: Aim) {
        let duty = aim.cause.duty();
        if self.sorted(group, |node, disk| aim.is_off(node, disk)).is_empty() {
            return;
        }
        let mut givers = self.sorted(group, |node, disk| node.is_settled && aim.gives(node, disk));
        givers.reverse();
        let skipped = self.turn / self.groups.len() % givers.len().max(1);
        givers.rotate_left(skipped);
        let mut takers = self.takers(group, aim);
        for giver in givers {
            if !self.may_go_on(duty) || takers.is_empty() {
                return;
            }
            let Some((part, source, legs)) = self.best_move(aim, giver, &takers) else { continue };
            if !self.spend(duty, part.size.saturating_mul(legs.len() as u64)) {
                return;
            }
            self.start(aim.cause, &part, source, Some(legs[0].0), Some(legs[0].1));
            for (from, (to, _)) in &legs[1..] {
                let [from, to] = [from.node, *to].map(|at| self.layout.nodes[at].addr.to_owned());
                self.reserve(PendingMove { duty, partition: part.key.1, from, to });
            }
            takers = self.takers(group, aim);
        }
    }

    /// The nodes with such a disk, emptiest first.
    fn sorted(&self, group: &Group, is_such: impl Fn(&Node<'_>, &Disk<'_>) -> bool) -> Vec<usize> {
        let nodes = &self.layout.nodes;
        let mut found = group.nodes.clone();
        found.retain(|at| nodes[*at].disks.iter().any(|disk| is_such(&nodes[*at], disk)));
        found.sort_by(|a, b| nodes[*a].load.fill().total_cmp(&nodes[*b].load.fill()));
        found
    }

    /// The nodes that should get replicas, by node set, emptiest first. Only sets in which one can start now.
    fn takers(&self, group: &Group, aim: Aim) -> Vec<(NodeSetId, Vec<usize>)> {
        let mut sets: Vec<(NodeSetId, Vec<usize>)> = Vec::new();
        for at in self.sorted(group, |node, disk| aim.takes(node, disk)) {
            let set = self.layout.nodes[at].set;
            match sets.iter_mut().find(|it| it.0 == set) {
                Some((_, nodes)) => nodes.push(at),
                None => sets.push((set, vec![at])),
            }
        }
        sets.retain(|(_, nodes)| nodes.iter().any(|at| self.layout.nodes[*at].load.writes == 0));
        sets
    }

    /// The most useful of some partitions that can leave a node, with the replica to copy from.
    fn best_move(
        &mut self,
        aim: Aim,
        giver: usize,
        takers: &[(NodeSetId, Vec<usize>)],
    ) -> Option<(Part<'a>, Replica, Vec<Leg>)> {
        let (state, duty, nodes) =
            (self.layout.cluster.state, aim.cause.duty(), &self.layout.nodes);
        let is_off = |at: usize| nodes[at].disks.iter().any(|disk| aim.is_off(&nodes[at], disk));
        let is_useful = |to: &usize| nodes[*to].load.writes == 0 && (is_off(giver) || is_off(*to));
        let (own, others): (Vec<_>, Vec<_>) = takers
            .iter()
            .filter(|it| it.1.iter().any(is_useful))
            .partition(|it| it.0 == nodes[giver].set);
        let (kind, addr) = (nodes[giver].kind, nodes[giver].addr);
        let sets: Vec<_> = own.into_iter().chain(others.into_iter().take(SETS_MAX)).collect();
        sets.first()?;
        // Each search begins at another partition.
        let draw = state.counter(Counter::Move).wrapping_add(self.turn as u64);
        let first = PartitionId(
            draw.wrapping_mul(0x9e37_79b9_7f4a_7c15) % state.counter(Counter::DataPartition).max(1),
        );
        let (held, mut found) = (state.data_partitions_by_id_on(addr), Vec::new());
        let data = held
            .range(first..)
            .chain(held.range(..first))
            .map(|(id, _)| *id)
            .filter(|_| kind == PartitionKind::Data);
        let meta = state
            .meta_partitions_on(addr)
            .map(|it| it.partition_id)
            .filter(|_| kind == PartitionKind::Meta);
        let size_max = if duty == Duty::Balance { self.daily_bytes() } else { u64::MAX };
        for key in data.chain(meta).map(|id| (kind, id)) {
            if self.looks == 0 || found.len() >= CANDIDATES {
                break;
            }
            self.looks -= 1;
            let rests = self.history.backs_off(key, duty)
                || ((duty == Duty::Balance || kind == PartitionKind::Meta)
                    && self.history.has_moved_today(key));
            if rests || self.is_moving(key) || self.following.contains(&key) {
                continue;
            }
            let Some(part) = self
                .layout
                .part(key)
                .filter(|it| it.size >= SIZE_MIN && it.may_move() && !it.volume.is_deleted())
                .filter(|it| kind == PartitionKind::Data || self.check_pauses(it, duty).is_ok())
            else {
                continue;
            };
            let Some((from, source)) = part.on(giver).zip(self.source(duty, &part)) else {
                continue;
            };
            let ways =
                sets.iter().filter_map(|(set, nodes)| self.legs(aim, &part, from, *set, nodes));
            let ways = ways.filter(|legs| part.size.saturating_mul(legs.len() as u64) <= size_max);
            let best = ways
                .map(|legs| (self.worth(aim, &part, &legs), legs))
                .max_by(|a, b| a.0.total_cmp(&b.0));
            found.extend(best.map(|(worth, legs)| (worth, (part, source, legs))));
        }
        found.into_iter().max_by(|a, b| a.0.total_cmp(&b.0)).map(|it| it.1)
    }

    fn at(&self, (node, disk): Place) -> (&Node<'a>, &Disk<'a>) {
        (&self.layout.nodes[node], &self.layout.nodes[node].disks[disk])
    }

    /// The moves that take `first` to one of the `takers` of a node set, and keep the partition together.
    fn legs(
        &self,
        aim: Aim,
        part: &Part<'_>,
        first: Replica,
        set: NodeSetId,
        takers: &[usize],
    ) -> Option<Vec<Leg>> {
        let nodes = &self.layout.nodes;
        let (giver, disk) = self.at((first.node, first.disk?));
        if !aim.gives(giver, disk) {
            return None;
        }
        let follows = |it: &Replica| {
            set != giver.set
                && *it != first
                && nodes[it.node].zone == giver.zone
                && nodes[it.node].set != set
        };
        let mut legs: Vec<Leg> = Vec::new();
        for from in [first].into_iter().chain(part.replicas.iter().copied().filter(follows)) {
            let (source, now) = (self.at((from.node, from.disk?)), legs.is_empty());
            let mut replica = self.layout.new_replica(aim.cause.duty(), part, Some(from));
            replica.staying.extend(legs.iter().map(|(_, (to, _))| nodes[*to].site));
            let may_wait = |to: usize| {
                nodes[to].pending < PENDING_MAX && self.record.pending.len() < ALL_PENDING_MAX
            };
            let free = takers.iter().filter(|to| now || may_wait(**to));
            let mut places =
                free.filter_map(|to| self.place(aim.cause.duty(), part, (&replica, *to), now));
            let place = places.find(|place| {
                let target = self.at(*place);
                // The estimate of a meta replica leaves out its dentries and its garbage.
                let bytes =
                    part.size.saturating_mul(if part.key.0 == PartitionKind::Meta { 2 } else { 1 });
                aim.accepts(source, target, bytes)
                    && (!now || aim.is_off(giver, disk) || aim.is_off(target.0, target.1))
            })?;
            legs.push((from, place));
        }
        Some(legs)
    }

    /// Prefers replicas on the fullest nodes and disks, and large partitions, which take fewer moves.
    fn worth(&self, aim: Aim, part: &Part<'_>, legs: &[Leg]) -> f64 {
        let excess = |(from, to): &Leg| {
            let (node, disk) = self.at((from.node, from.disk.unwrap_or_default()));
            node.load.fill() + disk.load.fill() - aim.mean - self.at(*to).0.load.fill()
        };
        legs.iter().map(excess).sum::<f64>() / legs.len() as f64 * (part.size as f64).sqrt()
    }
}
