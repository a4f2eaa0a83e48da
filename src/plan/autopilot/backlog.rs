//! The partitions that need a move, most urgent first.
//!
//! A partition is examined when its records or one of its nodes change, and in a slow scan of all.

use super::layout::{Layout, Node};
use super::part::{FIRST, Part, keys_from};
use super::status::Progress;
use super::{HOUR_SECS, IDLE_INTERVAL};
use crate::cluster::changed::changes;
use crate::ids::{NodeId, NodeSetId, PartitionId};
use crate::model::{Cause, Duty, PartitionKey, PartitionKind, Volume};
use crate::placement::racks::RackLevel;
use crate::state::State;
use crate::waits::Obstacle;
use imbl::ordmap::DiffItem;
use imbl::{OrdMap, OrdSet};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::BuildHasher;
use std::time::Duration;
use xxhash_rust::xxh3::Xxh3DefaultBuilder;

pub(super) const SCAN_INTERVAL: Duration = Duration::from_secs(6 * HOUR_SECS);

#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub cause: Cause,
    /// Since when it has had this cause.
    pub since: Duration,
    pub obstacle: Option<Obstacle>,
    dead_on: Option<NodeId>,
    healthy: usize,
    size: u64,
}

/// Fewest healthy copies first, then meta before data, then the largest: the last copies end together.
type Rank = (usize, bool, Reverse<u64>, PartitionKey);

impl Entry {
    /// It is not outdated.
    pub fn describes(&self, layout: &Layout<'_>, part: &Part<'_>) -> bool {
        layout.need(part) == Some(self.cause)
            && layout.dead_on(part).map(|it| it.id) == self.dead_on
    }

    fn rank(&self, key: PartitionKey) -> Rank {
        (self.healthy, key.0 == PartitionKind::Data, Reverse(self.size), key)
    }
}

/// What the needs of a node's partitions depend on. The default is a healthy node.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Condition {
    is_down: bool,
    is_lost: bool,
    is_spared: bool,
    faults: usize,
}

/// How a node's report differs from its records. The default is no difference.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Gap {
    /// Recorded replicas minus reported ones, besides those that are moving to it.
    missing: i64,
    /// A hash of the reported IDs, while the counts differ: the next report can lack others.
    reported: Option<u64>,
}

#[derive(Clone, Default)]
pub(super) struct Backlog {
    entries: OrdMap<PartitionKey, Entry>,
    queues: BTreeMap<Duty, OrdSet<Rank>>,
    /// Partitions and bytes.
    totals: BTreeMap<(Duty, Option<Obstacle>), (usize, u128)>,
    /// Dead replicas on each running node that has some.
    dead: BTreeMap<PartitionKind, BTreeMap<NodeId, usize>>,
    /// Partitions to examine, and from when on.
    dirty: OrdSet<(Duration, PartitionKey)>,
    /// Lost nodes come first.
    dirty_nodes: BTreeSet<(bool, PartitionKind, String)>,
    conditions: BTreeMap<String, Condition>,
    /// With the partitions that the node does not report.
    gaps: BTreeMap<String, (Gap, OrdSet<PartitionKey>)>,
    /// With the node set and the rack of each node.
    topology: (RackLevel, Vec<(NodeSetId, String)>),
    scan: Option<PartitionKey>,
    scan_at: Duration,
}

impl Backlog {
    pub fn get(&self, key: PartitionKey) -> Option<&Entry> {
        self.entries.get(&key)
    }

    /// The partitions of a duty, without those that are set aside.
    pub fn queue(&self, duty: Duty) -> impl Iterator<Item = PartitionKey> + '_ {
        self.queues.get(&duty).into_iter().flatten().map(|rank| rank.3)
    }

    pub fn nodes_with_dead_replicas(&self, kind: PartitionKind) -> usize {
        self.dead.get(&kind).map_or(0, BTreeMap::len)
    }

    /// It may lack partitions that need a move.
    pub fn is_behind(&self) -> bool {
        self.scan.is_some()
            || !self.dirty_nodes.is_empty()
            || self.dirty.get_min().is_some_and(|it| it.0.is_zero())
    }

    fn touch(&mut self, key: PartitionKey) {
        self.dirty.insert((Duration::ZERO, key));
    }

    fn retry(&mut self, key: PartitionKey, now: Duration) {
        // Rounded, so that the retries of one partition coincide.
        let at = IDLE_INTERVAL * (now.as_secs() / IDLE_INTERVAL.as_secs() + 1) as u32;
        self.dirty.insert((at, key));
    }

    /// Starts a scan of all partitions.
    pub fn rescan(&mut self) {
        self.scan = Some(FIRST);
    }

    /// Notes what has changed since the records were `before`. False: no partition and no node has.
    pub fn follow(&mut self, layout: &Layout<'_>, before: Option<&State>) -> bool {
        let (state, known) = (layout.cluster.state, self.dirty.len() + self.dirty_nodes.len());
        let old = before.unwrap_or(state);
        let data =
            changes(old.data_partitions.diff(&state.data_partitions)).map(|it| it.partition_id);
        let damaged = before.map(|it| it.damage.clone()).unwrap_or_default();
        data.chain(changes(damaged.diff(&state.damage)).map(|it| it.partition))
            .for_each(|id| self.touch((PartitionKind::Data, id)));
        changes(old.meta_partitions.diff(&state.meta_partitions))
            .for_each(|it| self.touch((PartitionKind::Meta, it.partition_id)));
        changes(old.moves.diff(&state.moves)).for_each(|it| self.touch((it.kind, it.partition)));
        for volume in changes(old.volume_intents.diff(&state.volume_intents)).map(|it| it.volume) {
            state
                .data_partitions_of_volume(volume)
                .for_each(|it| self.touch((PartitionKind::Data, it.partition_id)));
            state
                .meta_partitions_of_volume(volume)
                .for_each(|it| self.touch((PartitionKind::Meta, it.partition_id)));
        }
        let demands = |it: &Volume| {
            (
                it.zone_name.clone(),
                it.cross_zone,
                it.dp_replica_num,
                it.is_deleted(),
                it.removes_replicas,
            )
        };
        let has_new_demands = old.volumes.diff(&state.volumes).any(
            |it| matches!(it, DiffItem::Update { old, new } if !new.1.is_deleted() && demands(old.1) != demands(new.1)),
        );
        let places = layout.nodes.iter().map(|it| (it.set, it.rack.unwrap_or_default().name));
        let (level, known_places) =
            (RackLevel::of(state), self.topology.1.iter().map(|it| (it.0, &*it.1)));
        if has_new_demands || level != self.topology.0 || places.clone().ne(known_places) {
            self.topology = (level, places.map(|it| (it.0, it.1.to_owned())).collect());
            self.scan_at = Duration::ZERO;
        }
        for (key, ..) in layout.cluster.reports.probed.all_stuck().filter(|it| it.2.is_expendable) {
            if !self.entries.contains_key(&key) {
                self.touch(key);
            }
        }
        self.follow_nodes(layout);
        self.dirty.len() + self.dirty_nodes.len() > known
    }

    fn follow_nodes(&mut self, layout: &Layout<'_>) {
        if layout.cluster.reports.presumes(layout.cluster.now) {
            return;
        }
        let mut arriving: BTreeMap<&str, Vec<PartitionKey>> = BTreeMap::new();
        for (key, mv) in
            layout.cluster.state.moves.iter().filter(|(_, mv)| mv.unverified().is_some())
        {
            arriving.entry(&mv.to.addr).or_default().push(*key);
        }
        let before = std::mem::take(&mut self.conditions);
        let mut gaps_before = std::mem::take(&mut self.gaps);
        for node in &layout.nodes {
            let now = Condition::of(node);
            if now != before.get(node.addr).copied().unwrap_or_default() {
                self.dirty_nodes.insert((!now.is_lost, node.kind, node.addr.to_owned()));
            }
            self.conditions
                .extend((now != Condition::default()).then(|| (node.addr.to_owned(), now)));

            let gap = Gap::of(layout, node, arriving.get(node.addr).map_or(&[], Vec::as_slice));
            let (then, mut unreported) = gaps_before.remove(node.addr).unwrap_or_default();
            if node.is_up && gap != then {
                unreported = self.touch_unreported(layout, node, &unreported);
            }
            if node.is_up && gap != Gap::default() {
                self.gaps.insert(node.addr.to_owned(), (gap, unreported));
            }
        }
    }

    /// Returns all that the node does not report. Only the new ones are examined: many known ones would
    /// keep all other partitions waiting.
    fn touch_unreported(
        &mut self,
        layout: &Layout<'_>,
        node: &Node<'_>,
        known: &OrdSet<PartitionKey>,
    ) -> OrdSet<PartitionKey> {
        let reported = reported_by(layout, node);
        let mut keys = keys_on(layout.cluster.state, node.kind, node.addr);
        keys.retain(|(_, id)| reported.binary_search(id).is_err());
        keys.iter().filter(|key| !known.contains(*key)).for_each(|key| self.touch(*key));
        keys.into_iter().collect()
    }

    /// Examines about `looks` partitions that have changed, and as many of the scan.
    pub fn refresh(&mut self, layout: &Layout<'_>, looks: usize) {
        let (state, now, mut keys) = (layout.cluster.state, layout.cluster.now, Vec::new());
        if layout.cluster.reports.presumes(now) {
            return;
        }
        while let Some((_, kind, addr)) =
            (keys.len() < looks).then(|| self.dirty_nodes.pop_first()).flatten()
        {
            keys.extend(keys_on(state, kind, &addr));
        }
        while keys.len() < looks && self.dirty.get_min().is_some_and(|(at, _)| *at <= now) {
            keys.extend(self.dirty.remove_min().map(|(_, key)| key));
        }
        if self.scan.is_none() && now >= self.scan_at {
            (self.scan, self.scan_at) = (Some(FIRST), now + SCAN_INTERVAL);
        }
        if let Some(mut rest) =
            self.scan.filter(|_| keys.len() <= looks).map(|from| keys_from(state, from))
        {
            keys.extend(rest.by_ref().take(looks));
            self.scan = rest.next();
        }
        keys.into_iter().for_each(|key| self.examine(layout, key));
    }

    pub fn examine(&mut self, layout: &Layout<'_>, key: PartitionKey) {
        let old = self.remove(key);
        let Some(part) = layout.part(key).filter(|_| !layout.is_occupied(key)) else {
            return;
        };
        if part.replicas.iter().any(|it| it.is_assumed) {
            self.retry(key, layout.cluster.now);
        }
        let Some(cause) = layout.need(&part) else { return };
        let dead_on = layout.dead_on(&part).map(|it| it.id);
        let (since, obstacle) = old
            .filter(|it| (it.cause, it.dead_on) == (cause, dead_on))
            .map_or((layout.cluster.now, None), |it| (it.since, it.obstacle));
        self.insert(
            key,
            Entry { cause, since, obstacle, dead_on, healthy: part.healthy(), size: part.size },
            true,
        );
    }

    /// Notes why the partition cannot move. With an obstacle it is set aside for a while, so that it does not
    /// hold up the queue.
    pub fn set_obstacle(&mut self, key: PartitionKey, obstacle: Option<Obstacle>, now: Duration) {
        let Some(entry) = self.get(key).copied().filter(|it| it.obstacle.or(obstacle).is_some())
        else {
            return;
        };
        self.remove(key);
        self.insert(key, Entry { obstacle, ..entry }, obstacle.is_none());
        if obstacle.is_some() {
            self.retry(key, now);
        }
    }

    fn insert(&mut self, key: PartitionKey, entry: Entry, is_queued: bool) {
        let total = self.totals.entry((entry.cause.duty(), entry.obstacle)).or_default();
        *total = (total.0 + 1, total.1 + u128::from(entry.size));
        self.queues
            .entry(entry.cause.duty())
            .or_default()
            .extend(is_queued.then(|| entry.rank(key)));
        if let Some(node) = entry.dead_on {
            *self.dead.entry(key.0).or_default().entry(node).or_default() += 1;
        }
        self.entries.insert(key, entry);
    }

    fn remove(&mut self, key: PartitionKey) -> Option<Entry> {
        let entry = self.entries.remove(&key)?;
        let total = self.totals.entry((entry.cause.duty(), entry.obstacle)).or_default();
        *total = (total.0 - 1, total.1 - u128::from(entry.size));
        self.queues.entry(entry.cause.duty()).or_default().remove(&entry.rank(key));
        if let Some((node, dead)) = entry.dead_on.zip(self.dead.get_mut(&key.0)) {
            let left = dead.remove(&node).filter(|count| *count > 1);
            dead.extend(left.map(|count| (node, count - 1)));
        }
        Some(entry)
    }

    /// Adds a duty's partitions to its progress.
    pub fn count(&self, duty: Duty, progress: &mut Progress) {
        for ((_, obstacle), (count, bytes)) in
            self.totals.iter().filter(|(of, it)| of.0 == duty && it.0 > 0)
        {
            progress.waiting += count;
            progress.bytes_left =
                progress.bytes_left.saturating_add((*bytes).try_into().unwrap_or(u64::MAX));
            progress.blocked.extend(obstacle.map(|it| (it, *count)));
        }
    }
}

impl Condition {
    fn of(node: &Node<'_>) -> Self {
        Self {
            is_down: !node.is_up,
            is_lost: node.is_lost,
            is_spared: node.is_spared,
            faults: node.broken_disks.len() + node.failing.len(),
        }
    }
}

impl Gap {
    fn of(layout: &Layout<'_>, node: &Node<'_>, arriving: &[PartitionKey]) -> Self {
        let (cluster, reported) = (&layout.cluster, reported_by(layout, node));
        let recorded = match node.kind {
            PartitionKind::Data => cluster.state.data_partition_count_on(node.addr),
            PartitionKind::Meta => cluster.state.meta_partition_count_on(node.addr),
        };
        let expected =
            arriving.iter().filter(|(_, id)| reported.binary_search(id).is_err()).count();
        let missing = recorded as i64 - (reported.len() + expected) as i64;
        Self { missing, reported: (missing != 0).then(|| Xxh3DefaultBuilder.hash_one(reported)) }
    }
}

/// Sorted.
fn reported_by<'a>(layout: &'a Layout<'_>, node: &Node<'_>) -> &'a [PartitionId] {
    match node.kind {
        PartitionKind::Data => &layout.cluster.data_node(node.addr).partitions,
        PartitionKind::Meta => &layout.cluster.meta_node(node.addr).partitions,
    }
}

fn keys_on(state: &State, kind: PartitionKind, addr: &str) -> Vec<PartitionKey> {
    match kind {
        PartitionKind::Data => {
            state.data_partitions_on(addr).map(|it| (kind, it.partition_id)).collect()
        }
        PartitionKind::Meta => {
            state.meta_partitions_on(addr).map(|it| (kind, it.partition_id)).collect()
        }
    }
}
