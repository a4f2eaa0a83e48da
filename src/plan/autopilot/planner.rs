//! The budgets that all duties share: copies in flight, room on targets, and bytes a day.

use super::backlog::Backlog;
use super::history::{History, SETTLES_SECS};
use super::layout::{Layout, Load};
use super::level::Group;
use super::part::{Part, Replica};
use super::status::{Progress, Proposal};
use super::{DAY_SECS, HOUR_SECS, LOOKS_MAX};
use crate::cluster::Cluster;
use crate::cluster::reports::sum;
use crate::integrity::copies::is_inherited;
use crate::limits::{DATA_NODE_RESERVED, GIB};
use crate::model::{
    Autopilot, Brake, Cause, Duty, DutyMode, Move, PartitionKey, PartitionKind, PendingMove, Phase,
};
use crate::moves::settling::has_copied;
use crate::mutants::mutant;
use crate::placement::eligibility::Site;
use crate::volumes::writes::Budgets;
use std::collections::{BTreeMap, BTreeSet};

/// No repair or drain fills a node or disk beyond this, and no other move beyond the second.
const REPAIR_FILL_MAX: f64 = 0.9;
const FILL_MAX: f64 = 0.8;
/// Moves that one duty starts in a round: they are one transaction.
const STARTS_MAX: usize = 64;
/// Moves of one duty in flight. Every round counts them again.
const RUNNING_MAX: usize = 1_024;
/// By default `balance` copies this share of the stored bytes in 24 hours, and at least 1 TiB.
const DAILY_ONE_IN: u64 = 20;
const DAILY_BYTES_MIN: u64 = 1 << 40;

/// A node, and one of its disks.
pub(super) type Place = (usize, usize);

/// The share of a node or disk that a duty may fill, and the bytes that stay free in any case.
pub(super) fn fill_limit(cluster: &Cluster<'_>, kind: PartitionKind, duty: Duty) -> (f64, u64) {
    match kind {
        PartitionKind::Meta => (cluster.rules.meta_threshold.into(), 0),
        PartitionKind::Data if duty == Duty::Heal || mutant!("every duty fills like a repair") => {
            (REPAIR_FILL_MAX, DATA_NODE_RESERVED)
        }
        PartitionKind::Data => (FILL_MAX, DATA_NODE_RESERVED),
    }
}

/// The bytes that `heal` and drains may still put on a node.
pub fn repair_room(cluster: &Cluster<'_>, node: &Site<'_>) -> u64 {
    let (used, total) = node.usage();
    let (limit, reserve) = fill_limit(cluster, node.kind, Duty::Heal);
    let most = ((total as f64 * limit).round() as u64).min(total.saturating_sub(reserve));
    most.saturating_sub(used)
}

#[derive(Clone, Copy, Default)]
struct Running {
    moves: usize,
    bytes: u64,
    bytes_left: u64,
}

#[derive(Clone)]
pub(super) struct Planner<'a> {
    pub layout: Layout<'a>,
    pub record: Autopilot,
    pub history: &'a History,
    pub groups: Vec<Group>,
    /// Partitions that the present duty may still examine.
    pub looks: usize,
    /// Varies where a search begins, so that rounds that run out of looks do not repeat each other.
    pub turn: usize,
    /// What the present duty has run into.
    pub brake: Option<Brake>,
    /// The partitions with new moves.
    pub taken: BTreeSet<PartitionKey>,
    /// Those with pending moves.
    pub following: BTreeSet<PartitionKey>,
    pub budgets: Budgets,
    /// Moves in flight before this round.
    running: BTreeMap<Duty, Running>,
    started: Vec<Proposal>,
}

impl<'a> Planner<'a> {
    pub fn new(layout: Layout<'a>, record: Autopilot, history: &'a History, turn: usize) -> Self {
        let state = layout.cluster.state;
        let (groups, taken, following, running, started) = Default::default();
        let mut it = Self {
            budgets: Budgets::of(&layout.cluster),
            layout,
            record,
            history,
            groups,
            looks: 0,
            turn,
            brake: None,
            taken,
            following,
            running,
            started,
        };
        let in_flight =
            state.moves.values().filter(|mv| mv.duty.is_some() || mv.phase != Phase::Waiting);
        in_flight
            .filter(|_| !mutant!("moves in flight take no budget"))
            .for_each(|mv| it.count_move(mv));
        for (kind, addr) in state.nodes_with_leftovers() {
            it.layout
                .position(*kind, addr)
                .into_iter()
                .for_each(|at| it.layout.nodes[at].is_settled = false);
        }
        for pending in std::mem::take(&mut it.record.pending) {
            if it.record.mode(pending.duty) == DutyMode::On {
                it.reserve(pending);
            }
        }
        it.find_uneven();
        it
    }

    fn count_move(&mut self, mv: &Move) {
        if (mv.kind, mv.phase) == (PartitionKind::Data, Phase::Waiting) {
            self.budgets.take(mv.volume, mv.partition);
        }
        let cluster = self.layout.cluster;
        let [from, to] = [&mv.from, &mv.to.addr].map(|addr| self.layout.position(mv.kind, addr));
        let Some(part) = self.layout.part((mv.kind, mv.partition)) else {
            // The partition is being deleted or was discarded, but its copy may still run.
            if let Some(node) = to.map(|at| &mut self.layout.nodes[at]) {
                node.change(node.disk(&mv.to_disk), |it| it.writes += 1);
            }
            return;
        };
        let reported =
            cluster.reports.data_partition(mv.partition).filter(|_| mv.kind == PartitionKind::Data);
        let left = part.size.saturating_sub(
            reported.and_then(|it| it.replica(&mv.to.addr)).map_or(0, |it| it.contents.used),
        );
        if let Some(running) = mv.duty.map(|duty| self.running.entry(duty).or_default()) {
            running.moves += 1;
            running.bytes = running.bytes.saturating_add(part.size);
            running.bytes_left = running.bytes_left.saturating_add(left);
        }
        from.and_then(|at| part.on(at)).into_iter().for_each(|from| self.release(from, part.size));
        let Some(to) = to.filter(|_| !mv.is_paused) else { return };
        let disk = part.on(to).and_then(|it| it.disk).or(self.layout.nodes[to].disk(&mv.to_disk));
        if has_copied(mv) {
            self.take_room(&part, (to, disk), left);
        } else if self.has_quorum(&part, to) {
            self.count_copy(&part, self.sources(&part, false).next(), (to, disk), left);
        } else {
            // It waits for replicas that may never return, so it keeps its room but holds up no other move.
            self.take_room(&part, (to, disk), left);
        }
    }

    /// The new replica on `to` may not have been reported yet.
    fn has_quorum(&self, part: &Part<'_>, to: usize) -> bool {
        let is_down = |it: &Replica| {
            self.record.outages.contains_key(self.layout.nodes[it.node].addr)
                || (it.node != to && !it.is_live && it.fault.is_some())
        };
        part.quorum(|it| !is_down(it)).holds()
    }

    fn take_room(&mut self, part: &Part<'_>, (to, disk): (usize, Option<usize>), bytes: u64) {
        let node = &mut self.layout.nodes[to];
        node.vacancies = node.vacancies.saturating_sub(part.on(to).is_none().into());
        node.change(disk, |it| it.used = it.used.saturating_add(bytes));
    }

    fn release(&mut self, from: Replica, bytes: u64) {
        let node = &mut self.layout.nodes[from.node];
        node.is_settled = false;
        node.change(from.disk, |it| {
            (it.used, it.leaving) =
                (it.used.saturating_sub(bytes), it.leaving.saturating_add(bytes.min(it.used)))
        });
    }

    pub fn count_copy(
        &mut self,
        part: &Part<'_>,
        source: Option<Replica>,
        (to, disk): (usize, Option<usize>),
        bytes: u64,
    ) {
        self.take_room(part, (to, disk), bytes);
        let nodes = &mut self.layout.nodes;
        nodes[to].change(disk, |it| it.writes += 1);
        source
            .into_iter()
            .for_each(|source| nodes[source.node].change(source.disk, |it| it.reads += 1));
    }

    /// The partition, the leaving replica and the target of a pending move, unless it is outdated.
    pub fn resolve(&self, pending: &PendingMove) -> Option<(Part<'a>, Replica, usize)> {
        let [from, to] = [&pending.from, &pending.to]
            .map(|addr| self.layout.position(PartitionKind::Data, addr));
        let part = self.layout.part((PartitionKind::Data, pending.partition))?;
        let from = part.on(from?)?;
        Some((part, from, to?))
    }

    /// Records a pending move, and counts its bytes as moved.
    pub fn reserve(&mut self, pending: PendingMove) {
        let Some((part, from, to)) = self.resolve(&pending) else { return };
        let nodes = &mut self.layout.nodes;
        nodes[from.node].change(from.disk, |it| {
            (it.used, it.leaving) =
                (it.used.saturating_sub(part.size), it.leaving.saturating_add(part.size))
        });
        nodes[to].load.used = nodes[to].load.used.saturating_add(part.size);
        nodes[to].pending += 1;
        self.following.insert(part.key);
        self.record.pending.push(pending);
    }

    /// Takes back what [`Self::reserve`] has counted.
    pub fn unreserve(&mut self, part: &Part<'_>, from: Replica, to: usize) {
        let nodes = &mut self.layout.nodes;
        nodes[from.node].change(from.disk, |it| {
            (it.used, it.leaving) =
                (it.used.saturating_add(part.size), it.leaving.saturating_sub(part.size))
        });
        nodes[to].load.used = nodes[to].load.used.saturating_sub(part.size);
        nodes[to].pending -= 1;
    }

    /// The moves that a duty can start now.
    pub fn work(&mut self, duty: Duty, backlog: &mut Backlog) -> Vec<Proposal> {
        self.looks = LOOKS_MAX;
        self.follow(duty);
        self.correct(duty, backlog);
        self.level(duty);
        std::mem::take(&mut self.started)
    }

    /// The duty may examine another partition in this round.
    pub fn may_go_on(&self, duty: Duty) -> bool {
        let running = self.running.get(&duty).map_or(0, |it| it.moves);
        self.looks > 0
            && self.brake.is_none()
            && self.started.len() < STARTS_MAX.min(RUNNING_MAX.saturating_sub(running))
    }

    pub fn is_moving(&self, key: PartitionKey) -> bool {
        self.taken.contains(&key) || self.layout.cluster.state.moves.contains_key(&key)
    }

    /// Whether a node and its disk may take part in one more copy. `count` is its reads or its writes.
    pub fn has_slot(
        &self,
        duty: Duty,
        (node, disk): (usize, Option<usize>),
        count: fn(&Load) -> u32,
    ) -> bool {
        let (node, settings) = (&self.layout.nodes[node], &self.record.settings);
        let disk = disk.map(|at| &node.disks[at]).filter(|it| !it.path.is_empty());
        count(&node.load) < if duty == Duty::Heal { settings.node_copies } else { 1 }
            && disk.is_none_or(|it| count(&it.load) < settings.disk_copies)
    }

    /// The replicas that a copy may read: a meta partition's leader, or the first healthy host. With `any` the
    /// hosts may be reordered.
    pub fn sources<'p>(
        &self,
        part: &'p Part<'_>,
        any: bool,
    ) -> impl Iterator<Item = Replica> + use<'p> {
        let by_leader = part.key.0 == PartitionKind::Meta && part.leader().is_some();
        let is_able = if part.healthy() > 0 { Replica::is_healthy } else { Replica::is_readable };
        let able =
            part.replicas.iter().copied().filter(move |it| is_able(it) && (it.leads || !by_leader));
        able.take(if any { usize::MAX } else { 1 })
    }

    /// The replica to copy from; `None` if the partition has to wait for its turn.
    pub fn source(&self, duty: Duty, part: &Part<'_>) -> Option<Replica> {
        let (cluster, state) = (&self.layout.cluster, self.layout.cluster.state);
        if part.key.0 == PartitionKind::Data
            && !self.budgets.allows(cluster, duty, state.data_partitions.get(&part.key.1)?)
        {
            return None;
        }
        // Appends need all hosts, so beside a lost node nothing depends on which one is first. But the
        // first host wins ties, and another master may have left stale blocks in the later ones.
        let any = !is_inherited(state, part.key.1)
            && part.replicas.iter().any(|it| it.fault == Some(Cause::NodeLost));
        let free = self
            .sources(part, any)
            .filter(|it| self.has_slot(duty, (it.node, it.disk), |it| it.reads));
        free.min_by_key(|it| {
            let node = &self.layout.nodes[it.node];
            (node.load.reads, it.disk.map(|at| node.disks[at].load.reads))
        })
    }

    /// Its turn will not come, because its volume's clients have no other partition to write to.
    pub fn is_only_writable(&self, part: &Part<'_>) -> bool {
        let (cluster, (kind, id)) = (&self.layout.cluster, part.key);
        let dp = cluster.state.data_partitions.get(&id).filter(|_| kind == PartitionKind::Data);
        dp.is_some_and(|it| self.budgets.is_only_writable(cluster, it))
    }

    /// What `balance` may copy in 24 hours.
    pub fn daily_bytes(&self) -> u64 {
        match self.record.settings.balance_gib {
            0 => {
                let data = self.groups.iter().filter(|it| it.kind == PartitionKind::Data);
                (sum(data.map(|it| it.load.used)) / DAILY_ONE_IN).max(DAILY_BYTES_MIN)
            }
            gib => gib.saturating_mul(GIB),
        }
    }

    /// Takes bytes from the daily budget, if the duty has one. False: it does not suffice.
    pub fn spend(&mut self, duty: Duty, bytes: u64) -> bool {
        if duty != Duty::Balance || mutant!("balance has no daily budget") {
            return true;
        }
        if sum(self.record.spent.iter().map(|it| it.1).chain([bytes])) > self.daily_bytes() {
            self.brake = Some(Brake::Budget);
            return false;
        }
        let hour = self.record.clock.next_multiple_of(HOUR_SECS);
        match self.record.spent.last_mut().filter(|it| it.0 == hour) {
            Some((_, spent)) => *spent += bytes,
            None => self.record.spent.push((hour, bytes)),
        }
        true
    }

    /// Proposes a move, and counts it.
    pub fn start(
        &mut self,
        cause: Cause,
        part: &Part<'_>,
        source: Replica,
        from: Option<Replica>,
        to: Option<Place>,
    ) {
        from.into_iter().for_each(|from| self.release(from, part.size));
        to.into_iter().for_each(|(node, disk)| {
            self.count_copy(part, Some(source), (node, Some(disk)), part.size)
        });
        if part.key.0 == PartitionKind::Data {
            self.budgets.take(part.volume.id, part.key.1);
        }
        self.taken.insert(part.key);
        let nodes = &self.layout.nodes;
        let addr = |it: Option<Replica>| it.map_or("", |it| nodes[it.node].addr).to_owned();
        if self.record.outages.get(&addr(from)).is_some_and(|it| !it.is_approved) {
            self.record.given_up.entry(addr(from)).or_insert(self.record.clock);
        }
        self.started.push(Proposal {
            cause,
            key: part.key,
            from: addr(from),
            to: to.map_or("", |(node, _)| nodes[node].addr).to_owned(),
            to_disk: to.map_or("", |(node, disk)| nodes[node].disks[disk].path).to_owned(),
            source: addr(Some(source)),
            bytes: to.map_or(0, |_| part.size),
        });
    }

    /// A duty that starts nothing now will not do so in a moment either.
    pub fn is_settled(&self, duty: Duty) -> bool {
        self.layout.nodes.iter().all(|it| it.is_settled || !it.is_up)
            && (duty == Duty::Heal || self.budgets.is_unused())
            && self.record.pending.iter().all(|it| it.duty != duty)
            && (duty != Duty::Heal
                || self.record.outages.values().all(|it| it.is_lost || it.brake.is_some()))
    }

    /// Adds the moves in flight and `more` bytes to a duty's progress, and estimates its end.
    pub fn estimate(&self, duty: Duty, more: u64, progress: &mut Progress) {
        let running = self.running.get(&duty).copied().unwrap_or_default();
        (progress.running, progress.bytes_left) =
            (running.moves, sum([progress.bytes_left, running.bytes_left, more]));
        let copies = (running.moves + progress.next.len()) as u64;
        let at_once = sum(progress.next.iter().map(|it| it.bytes).chain([running.bytes]));
        let pauses = more.checked_div(at_once).unwrap_or_default();
        progress.secs_left =
            (copies > 0).then(|| self.secs_for(duty, progress.bytes_left, copies, pauses));
    }

    /// How long it takes to move so many bytes, `copies` at a time. A duty that evens out bytes waits `pauses`
    /// times for its nodes' new figures.
    pub fn secs_for(&self, duty: Duty, bytes: u64, copies: u64, pauses: u64) -> u64 {
        let pause = if matches!(duty, Duty::Space | Duty::Balance) { SETTLES_SECS } else { 0 };
        let copying = bytes / copies.saturating_mul(self.history.rate());
        self.paced(duty, bytes, copying.saturating_add(pauses.saturating_mul(pause)))
    }

    /// How long work of `secs` takes within the duty's window and daily budget.
    fn paced(&self, duty: Duty, bytes: u64, secs: u64) -> u64 {
        const DAY_MINUTES: u32 = 24 * 60;
        if duty != Duty::Balance {
            return secs;
        }
        let open = self
            .record
            .settings
            .window
            .map_or(DAY_MINUTES, |(from, to)| (to + DAY_MINUTES - from) % DAY_MINUTES);
        let days = (bytes / self.daily_bytes()).max(secs / (60 * u64::from(open.max(1))));
        secs.max(days.saturating_mul(DAY_SECS))
    }
}
