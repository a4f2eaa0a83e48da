//! Which volumes are checked in a round: those that may have changed lately, and each of the others
//! once a minute, or more rarely in a large cluster.

use super::Moment;
use super::liveness::Liveness;
use super::reports::Reports;
use super::settings::Rules;
use crate::cluster::pieces::{Scope, is_large};
use crate::ids::{NodeId, PartitionId, VolumeId};
use crate::limits::{CHECK_INTERVAL, first_checked_a_second};
use crate::model::{DataPartition, PartitionKind, Volume};
use crate::mutants::mutant;
use crate::state::State;
use imbl::ordmap::DiffItem;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A volume is checked for so long after a change: silence counts after less.
const CHECKED_AFTER_CHANGE: Duration = Duration::from_secs(30);
/// Each volume is checked at least so often, or as often as [`CHECKED_A_SECOND`] allows.
const CHECKED_EVERY: Duration = Duration::from_secs(60);
/// Data partitions at rest that are checked in a second.
const CHECKED_A_SECOND: usize = 1_000;
/// A new leader postpones a check for so long at most.
const POSTPONED_MAX: Duration = Duration::from_secs(30);

/// When something last changed that checks look at, by volume.
#[derive(Default)]
pub struct Changed {
    volumes: BTreeMap<VolumeId, Duration>,
    /// Anything may have changed before it.
    first_look: Duration,
    /// [`sweeps`] held at the last look.
    is_sweeping: bool,
    /// Unlike `volumes`, these expire only when a check has seen them.
    details: BTreeMap<VolumeId, Details>,
    seen: Option<Seen>,
}

/// When all data partitions of a volume last changed, and when single ones of a large volume did.
#[derive(Default)]
struct Details {
    all: Option<Duration>,
    partitions: BTreeMap<PartitionId, Duration>,
    /// When it last got a reason not to wait for a sweep.
    urgent: Option<Duration>,
}

/// What was there at the last look.
struct Seen {
    state: Arc<State>,
    rules: Rules,
    /// Sorted.
    nodes: Vec<((PartitionKind, NodeId), Liveness)>,
}

impl Changed {
    /// Any partition of this volume may have changed.
    pub fn note(&mut self, volume: VolumeId, now: Duration) {
        self.volumes.insert(volume, now);
        let details = self.details.entry(volume).or_default();
        (details.all, details.urgent) = (Some(now), Some(now));
    }

    pub fn note_meta_partition(&mut self, volume: VolumeId, now: Duration) {
        self.volumes.insert(volume, now);
    }

    pub fn note_data_partition(&mut self, state: &State, dp: &DataPartition, now: Duration) {
        self.volumes.insert(dp.vol_id, now);
        let details = self.details.entry(dp.vol_id).or_default();
        details.urgent = Some(now);
        match is_large(state, dp.vol_id) {
            true if mutant!("a changed partition of a large volume is missed") => {}
            true => drop(details.partitions.insert(dp.partition_id, now)),
            false => details.all = Some(now),
        }
    }

    /// The partition needs another check, which a sweep gives it anyway.
    pub fn recheck(&mut self, state: &State, dp: &DataPartition, now: Duration) {
        if !self.is_sweeping {
            self.note_data_partition(state, dp, now);
        }
    }

    /// Clients are shown no writable partition of the volume, so it must not wait for a sweep.
    pub fn note_unwritable(&mut self, volume: VolumeId, now: Duration) {
        if self.is_sweeping {
            self.note(volume, now);
        }
    }

    /// Until when a new leader of a large cluster may leave the volume's data partitions as it saw them at `seen`.
    pub fn postponed_until(
        &self,
        state: &State,
        volume: VolumeId,
        seen: Duration,
        now: Duration,
    ) -> Option<Duration> {
        self.last_urgent(volume, now).filter(|at| *at < seen).map(|_| seen + postponement(state))
    }

    /// While the volume waits for a sweep: its last change that could not wait.
    fn last_urgent(&self, volume: VolumeId, now: Duration) -> Option<Duration> {
        let urgent = self.details.get(&volume).and_then(|it| it.urgent);
        let urgent = urgent.filter(|_| !mutant!("a new leader postpones every change"));
        let waits = self.is_sweeping && !urgent.is_some_and(|at| is_recent(at, now));
        waits.then(|| urgent.unwrap_or_default())
    }

    /// The last change that a client's view must show. A sweep shows the others.
    pub fn last_for_view(&self, kind: PartitionKind, volume: VolumeId, now: Duration) -> Duration {
        let urgent = self.last_urgent(volume, now).filter(|_| kind == PartitionKind::Data);
        urgent.unwrap_or_else(|| self.last(volume))
    }

    /// The volumes with a [`Self::scope`], however late their check comes.
    pub fn pending(&self) -> impl Iterator<Item = VolumeId> + '_ {
        self.details.keys().copied().filter(|_| !mutant!("what has changed is checked late"))
    }

    /// The data partitions of the volume that have changed lately, or since its last check.
    pub fn scope(&self, volume: VolumeId) -> Scope {
        let details = self.details.get(&volume);
        Scope {
            partitions: details.iter().flat_map(|it| it.partitions.keys()).copied().collect(),
            is_all: details.is_some_and(|it| it.all.is_some()),
        }
    }

    /// The same for a check, after which old changes are forgotten.
    pub fn take_scope(&mut self, volume: VolumeId, now: Duration) -> Scope {
        let scope = self.scope(volume);
        if let Some(mut details) = self.details.remove(&volume) {
            details.all.take_if(|at| !is_recent(*at, now));
            details.partitions.retain(|_, at| is_recent(*at, now));
            if details.all.is_some() || !details.partitions.is_empty() {
                self.details.insert(volume, details);
            }
        }
        scope
    }

    /// Notes which records have changed since the last look, and which nodes came or went.
    pub fn look(&mut self, moment: &Moment, reports: &Reports) {
        let (state, now) = (&moment.state, moment.now);
        let sweeps = sweeps(moment, reports);
        // The last sweep follows the last first report.
        let sweeps = std::mem::replace(&mut self.is_sweeping, sweeps) || sweeps;
        for id in state.volumes.keys().take_while(|_| sweeps) {
            // Not a recent change: one check is enough.
            self.details.entry(*id).or_default().all.get_or_insert_default();
        }
        let nodes = liveness(moment, reports);
        let before =
            self.seen.replace(Seen { state: state.clone(), rules: moment.rules.clone(), nodes });
        let (Some(before), Some(seen)) = (before, &self.seen) else {
            self.first_look = now;
            return;
        };
        let old = &before.state;
        let mut dps = Vec::from_iter(changes(old.data_partitions.diff(&state.data_partitions)));
        let mut mps = Vec::from_iter(changes(old.meta_partitions.diff(&state.meta_partitions)));
        // Clients are not told of condemned replicas, and an unfinished copy does not count.
        let damaged = changes(old.damage.diff(&state.damage)).map(|it| it.partition);
        let moved =
            changes(old.moves.diff(&state.moves)).filter(|it| it.kind == PartitionKind::Data);
        let others = damaged.chain(moved.map(|it| it.partition));
        dps.extend(others.filter_map(|id| state.data_partitions.get(&id)).map(Arc::as_ref));
        let data = changes(old.data_nodes.diff(&state.data_nodes)).map(|node| &node.addr);
        let meta = changes(old.meta_nodes.diff(&state.meta_nodes)).map(|node| &node.addr);
        let records = data
            .map(|addr| (PartitionKind::Data, addr, false))
            .chain(meta.map(|addr| (PartitionKind::Meta, addr, false)));
        let was = |node| {
            let at = before.nodes.binary_search_by_key(&node, |(node, _)| *node).ok()?;
            Some(before.nodes[at].1)
        };
        let came_or_went = seen.nodes.iter().filter(|(node, is)| was(*node) != Some(*is));
        let came_or_went = came_or_went.map(|(node @ (kind, id), is)| {
            let addr = match kind {
                PartitionKind::Data => &state.data_nodes[id].addr,
                PartitionKind::Meta => &state.meta_nodes[id].addr,
            };
            (*kind, addr, was(*node) == Some(Liveness::Unknown) && is.is_active())
        });
        for (kind, addr, is_first_report) in records.chain(came_or_went) {
            match kind {
                PartitionKind::Data if is_first_report && sweeps => {}
                PartitionKind::Data => dps.extend(state.data_partitions_on(addr).map(Arc::as_ref)),
                PartitionKind::Meta => mps.extend(state.meta_partitions_on(addr).map(Arc::as_ref)),
            }
        }
        if before.rules != moment.rules {
            state.volumes.keys().for_each(|id| self.note(*id, now));
        }
        changes(old.volumes.diff(&state.volumes)).for_each(|it| self.note(it.id, now));
        dps.into_iter().for_each(|it| self.note_data_partition(state, it, now));
        mps.into_iter().for_each(|it| self.note_meta_partition(it.vol_id, now));
        self.volumes.retain(|_, at| is_recent(*at, now));
        self.details.retain(|id, _| state.volumes.contains_key(id));
    }

    /// When a volume was last seen to change.
    pub fn last(&self, volume: VolumeId) -> Duration {
        self.volumes.get(&volume).copied().unwrap_or_default().max(self.first_look)
    }

    fn lately(&self, volume: VolumeId, now: Duration) -> bool {
        is_recent(self.last(volume), now) && !mutant!("what has changed is checked late")
    }
}

fn is_recent(change: Duration, now: Duration) -> bool {
    now.saturating_sub(change) < CHECKED_AFTER_CHANGE
}

/// The longest time from a check to [`Changed::postponed_until`].
pub(crate) fn postponement(state: &State) -> Duration {
    POSTPONED_MAX
        .min(Duration::from_secs((state.data_partitions.len() / first_checked_a_second()) as u64))
}

/// A new leader of a large cluster takes all partitions for changed, instead of noting those of each first report.
fn sweeps(moment: &Moment, reports: &Reports) -> bool {
    reports.presumes(moment.now) && !postponement(&moment.state).is_zero()
}

/// Which partitions must be noted even when a node's first report has changed them.
pub fn cannot_wait<'a>(
    moment: &'a Moment,
    reports: &Reports,
) -> impl Fn(&DataPartition) -> bool + use<'a> {
    let (sweeps, arrivals) = (sweeps(moment, reports), reports.arrivals.clone());
    // Restarts and moves count on clients to learn of an arrival in time.
    move |dp| {
        !sweeps || arrivals.last(dp).is_some() || moment.state.damage.contains_key(&dp.partition_id)
    }
}

/// How often partitions at rest are checked.
pub(crate) fn full_check_interval(state: &State) -> Duration {
    CHECKED_EVERY.max(Duration::from_secs((state.data_partitions.len() / CHECKED_A_SECOND) as u64))
}

fn liveness(moment: &Moment, reports: &Reports) -> Vec<((PartitionKind, NodeId), Liveness)> {
    let data = moment.state.data_nodes.values().map(|it| (PartitionKind::Data, it.id, &it.addr));
    let meta = moment.state.meta_nodes.values().map(|it| (PartitionKind::Meta, it.id, &it.addr));
    data.chain(meta)
        .map(|(kind, id, addr)| ((kind, id), reports.liveness(kind, addr, moment.now)))
        .collect()
}

/// The records that were added, changed or removed.
pub(crate) fn changes<'a, K: 'a, V: 'a>(
    diff: impl Iterator<Item = DiffItem<'a, 'a, K, Arc<V>>>,
) -> impl Iterator<Item = &'a V> {
    diff.map(|item| match item {
        DiffItem::Add(_, record) | DiffItem::Remove(_, record) => &**record,
        DiffItem::Update { new: (_, record), .. } => &**record,
    })
}

/// When one kind of check last looked at each volume.
#[derive(Default)]
pub struct Checked(BTreeMap<VolumeId, Duration>);

impl Checked {
    /// The volumes to check now.
    pub fn due(&mut self, moment: &Moment, changed: &Changed) -> Vec<VolumeId> {
        let (volumes, now) = (&moment.state.volumes, moment.now);
        if self.0.len() > volumes.len() {
            self.0.retain(|id, _| volumes.contains_key(id));
        }
        let every = full_check_interval(&moment.state);
        let rounds = every.as_secs() / CHECK_INTERVAL.as_secs();
        let is_due = |volume: &&Arc<Volume>| {
            let last = self.0.get(&volume.id).copied();
            let is_time = last.is_none_or(|last| now.saturating_sub(last) >= every);
            // Its data partitions become read-only as soon as it is full.
            is_time || volume.dp_read_only_when_vol_full || changed.lately(volume.id, now)
        };
        let due: Vec<VolumeId> = volumes.values().filter(is_due).map(|it| it.id).collect();
        for volume in &due {
            // Those that were checked together are not all due together again.
            let spread = CHECK_INTERVAL * (volume.0 % rounds) as u32;
            let first = !self.0.contains_key(volume);
            self.0.insert(*volume, if first { now.saturating_sub(spread) } else { now });
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ClusterValue;
    use crate::world::World;

    /// The volumes of a round now.
    fn round(world: &World, changed: &mut Changed, checked: &mut Checked) -> Vec<u64> {
        let moment = world.moment();
        changed.look(&moment, &world.reports);
        checked.due(&moment, changed).into_iter().map(|volume| volume.0).collect()
    }

    /// Volumes 1 and 2 with a partition each, at rest for two minutes.
    fn at_rest() -> (World, Changed, Checked) {
        let mut world = World::one_zone(6);
        for id in [1, 2] {
            let volume = world.volume(id);
            let mut partition = world.data_partition(&volume, id);
            partition.hosts = vec![crate::world::data_addr(1, id)].into();
            world.put(partition);
        }
        let (mut changed, mut checked) = (Changed::default(), Checked::default());
        assert_eq!(round(&world, &mut changed, &mut checked), [1, 2]);
        for _ in 0..24 {
            world.pass(5);
            world.hear_all();
            round(&world, &mut changed, &mut checked);
        }
        (world, changed, checked)
    }

    #[test]
    fn only_a_setting_that_checks_go_by_has_all_volumes_checked() {
        let (mut world, mut changed, mut checked) = at_rest();
        world.put(ClusterValue { meta_node_gogc: 50, ..ClusterValue::new("c", 0) });
        assert!(round(&world, &mut changed, &mut checked).is_empty());
        world.rules.frozen = true;
        assert_eq!(round(&world, &mut changed, &mut checked), [1, 2]);
    }

    #[test]
    fn a_new_leader_of_a_large_cluster_postpones_only_first_reports() {
        let mut world = World::one_zone(6);
        let volume = world.volume(1);
        let dp = world.data_partitions(&volume, first_checked_a_second() as u64).remove(0);
        let (now, mut moment) = (Duration::from_secs(1), world.moment());
        let (mut changed, reports) = (Changed::default(), Reports::default());
        moment.now = now;
        changed.look(&moment, &reports);
        assert!(!cannot_wait(&moment, &reports)(&dp) && changed.scope(volume.id).is_all);
        let until = |it: &Changed, at| it.postponed_until(&moment.state, volume.id, now, at);
        assert_eq!(until(&changed, now), Some(now + Duration::from_secs(1)));
        world.put(DataPartition { rd_only: true, ..dp });
        changed.look(&Moment { now, ..world.moment() }, &reports);
        assert_eq!(until(&changed, now), None, "a changed record");

        let mut changed = Changed::default();
        changed.look(&moment, &reports);
        let later = 2 * CHECKED_AFTER_CHANGE;
        changed.take_scope(volume.id, later);
        changed.look(&Moment { now: later, ..world.moment() }, &reports);
        assert!(!changed.is_sweeping && changed.scope(volume.id).is_all, "no longer new");

        let mut changed = Changed::default();
        changed.look(&moment, &reports);
        changed.note_unwritable(volume.id, now);
        assert_eq!(until(&changed, now), None, "nothing is writable");
    }

    #[test]
    fn a_volume_at_rest_is_checked_once_a_minute() {
        let (mut world, mut changed, mut checked) = at_rest();
        let mut seen = Vec::new();
        for _ in 0..12 {
            world.pass(5);
            world.hear_all();
            seen.extend(round(&world, &mut changed, &mut checked));
        }
        seen.sort_unstable();
        assert_eq!(seen, [1, 2]);
    }

    #[test]
    fn a_changed_volume_is_checked_in_each_round_for_a_while() {
        type Change = fn(&mut World, &mut Changed);
        let changes: [(&str, Change); 4] = [
            ("its record", |world, _| {
                let volume = (*world.state.volumes[&VolumeId(1)]).clone();
                world.put(Volume { forbidden: true, ..volume });
            }),
            ("the record of a node", |world, _| {
                world.edit_data_node("10.1.1.1:17310", |node| node.rd_only = true);
            }),
            ("a node is silent", |world, _| {
                world.pass(19);
                world.hear_all_but("10.1.1.1:17310");
            }),
            ("a report", |world, changed| changed.note(VolumeId(1), world.now)),
        ];
        for (what, change) in changes {
            let (mut world, mut changed, mut checked) = at_rest();
            change(&mut world, &mut changed);
            for _ in 0..5 {
                assert!(round(&world, &mut changed, &mut checked).contains(&1), "{what}");
                world.pass(5);
                world.hear_all_but("10.1.1.1:17310");
            }
        }
    }
}
