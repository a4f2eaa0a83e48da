//! Checks of the leader every five seconds, in volumes that have changed: data partitions (views,
//! alarms, automatic creation) and meta partitions (views, alarms, splits). Every two minutes: the
//! statistics.

use crate::ids::{PartitionId, Term, VolumeId};
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::replicas::partitions::create_data_partitions;
use crate::master::volumes::inode_ranges::{open_end, split};
use crate::master::volumes::volume::volume_name;
use crate::model::{DataPartition, MediaType, PartitionKind, Volume};
use crate::mutants::mutant;
use crate::plan::cluster::Moment;
use crate::plan::cluster::changed::Checked;
use crate::plan::cluster::pieces::{Scope, is_large};
use crate::plan::volumes::cached_findings::KeptFindings;
use crate::plan::volumes::findings::{Findings, Found};
use crate::plan::volumes::meta_partition::{self, Split};
use crate::plan::volumes::statistics::Statistics;
use crate::plan::volumes::volume::{self, Facts};
use crate::plan::volumes::{data_partition, statistics};
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// What the leader remembers of its periodic checks.
#[derive(Default)]
pub(crate) struct Checks {
    /// When each volume last had each [`Check`].
    checked: [Checked; 4],
    /// When the last check of its data partitions began. One that is due may be postponed.
    data_checked: BTreeMap<VolumeId, Duration>,
    found: Found,
    of_large_volumes: BTreeMap<VolumeId, KeptFindings>,
    /// When data partitions were last created automatically for a volume.
    auto_created: BTreeMap<VolumeId, Duration>,
    /// Volumes whose last meta partition is to be split, or whose last inode range is to be opened.
    ranges_to_change: BTreeMap<VolumeId, (Option<Split>, Option<PartitionId>)>,
    statistics: Arc<Statistics>,
}

impl Checks {
    /// The next round splits the last meta partition of this volume.
    pub(crate) fn want_split(&mut self, volume: VolumeId, split: Split) {
        self.ranges_to_change.entry(volume).or_insert((Some(split), None));
    }

    /// The results of the last checks of partitions.
    pub(crate) fn found(&self) -> &Found {
        &self.found
    }

    /// The totals of the last statistics round.
    pub(crate) fn statistics(&self) -> &Arc<Statistics> {
        &self.statistics
    }
}

/// Volumes for which partitions are created at a time.
const VOLUMES_AT_A_TIME: usize = 4;
/// Volumes that one line of the log names.
const NAMED_MAX: usize = 5;

/// Volumes without leaders or replicas, collected for one log line per pass. Each of them is checked
/// in every pass.
#[derive(Default)]
struct Troubles {
    volumes: usize,
    named: Vec<String>,
    without_leader: usize,
    wrong_replica_number: usize,
}

impl Troubles {
    fn count(&mut self, volume: &str, without_leader: usize, wrong_replica_number: usize) {
        if without_leader + wrong_replica_number == 0 {
            return;
        }
        self.volumes += 1;
        self.without_leader += without_leader;
        self.wrong_replica_number += wrong_replica_number;
        if self.named.len() < NAMED_MAX {
            self.named.push(volume.to_owned());
        }
    }

    fn log(&self, what: &str) {
        let Self { volumes, named, without_leader, wrong_replica_number } = self;
        if *volumes > 0 {
            tracing::warn!(
                volumes,
                without_leader,
                wrong_replica_number,
                "{what} have no leader or the wrong number of live replicas; affected volumes: {}",
                named.join(", ")
            );
        }
    }
}

/// What rounds check of volumes.
#[derive(Clone, Copy)]
pub(crate) enum Check {
    DataPartitions,
    MetaPartitions,
    Creation,
    Loading,
}

/// The volumes to check in this round.
pub(crate) fn due(master: &Master, check: Check) -> Vec<VolumeId> {
    let moment = master.moment();
    let mut live = master.live();
    let live = &mut *live;
    live.changed.look(&moment, &live.reports);
    live.checks.checked[check as usize].due(&moment, &live.changed)
}

fn due_for_data_check(master: &Master) -> BTreeSet<VolumeId> {
    let regular = due(master, Check::DataPartitions);
    let (moment, live) = (master.moment(), master.live());
    let large = live.checks.of_large_volumes.iter().filter(|(_, it)| it.is_due(&moment));
    let all = large.map(|(id, _)| *id).chain(live.changed.pending()).chain(regular);
    let until = |id: &VolumeId| {
        live.changed.postponed_until(
            &moment.state,
            *id,
            *live.checks.data_checked.get(id)?,
            moment.now,
        )
    };
    all.filter(|id| until(id) <= Some(moment.now)).collect()
}

/// Forgets what was found in volumes that are gone.
fn forget_deleted(master: &Master) {
    let (state, Checks { found, of_large_volumes, data_checked, .. }) =
        (master.state(), &mut master.live().checks);
    data_checked.retain(|id, _| state.volumes.contains_key(id));
    of_large_volumes.retain(|id, _| is_large(&state, *id));
    let is_gone = |(_, volume): &&(_, VolumeId)| !state.volumes.contains_key(volume);
    let gone: Vec<_> = found.keys().filter(is_gone).copied().collect();
    gone.iter().for_each(|of| drop(found.remove(of)));
}

/// Checks the data partitions in the scope. Those in trouble are checked again in the next round.
fn check_scope(master: &Master, moment: &Moment, volume: &Volume, scope: &mut Scope) -> Findings {
    let (state, id) = (&moment.state, volume.id);
    let facts = Facts::of(&moment.view(&master.reports()), volume);
    // Reports may come in between two pieces.
    let check = |piece: &[&Arc<DataPartition>]| {
        let (mut found, mut live) = (Findings::default(), master.live());
        data_partition::check(moment, &mut live.reports, &facts, piece.iter().copied(), &mut found);
        for dp in piece {
            if found.doubtful.contains(&dp.partition_id)
                || data_partition::awaits_timeout(&live.reports, dp)
            {
                live.changed.recheck(state, dp, moment.now);
            }
        }
        live.unlock_fair();
        found
    };
    if !is_large(state, id) {
        return check(&Vec::from_iter(state.data_partitions_of_volume(id)));
    }
    scope.is_all |=
        master.live().reports.presumes(moment.now.saturating_sub(2 * limits::CHECK_INTERVAL));
    let mut kept = master.live().checks.of_large_volumes.remove(&id).unwrap_or_default();
    let found = kept.refresh((moment, id, &facts), scope, check);
    master.live().checks.of_large_volumes.insert(id, kept);
    found
}

/// Checks the data partitions of volumes and rebuilds their views. Waits for no node.
pub(crate) async fn check_data_partitions(master: &Master) {
    let mut troubles = Troubles::default();
    forget_deleted(master);
    expire_withdrawals(master);
    for id in due_for_data_check(master) {
        let moment = master.moment();
        let Some(record) = moment.state.volumes.get(&id) else { continue };
        let mut scope = master.live().changed.take_scope(id, moment.now);
        master.live().checks.data_checked.insert(id, moment.now);
        let found = check_scope(master, &moment, record, &mut scope);
        troubles.count(&record.name, found.without_leader.len(), found.wrong_live_number.len());
        master.live().checks.found.insert((PartitionKind::Data, id), found.into());
        master.cached.refresh_scope(master, id, scope);
        if let Some(term) = waits_for_nodes(master) {
            create_missing_data_partitions(master, term).await;
        }
        master.env.give_way().await;
    }
    troubles.log("data partitions");
}

fn expire_withdrawals(master: &Master) {
    let (state, now, mut live) = (master.state(), master.env.now().0, master.live());
    for volume in live.reports.expire_withdrawals(&state, now) {
        live.changed.note(volume, now);
    }
}

/// A planted bug.
fn waits_for_nodes(master: &Master) -> Option<Term> {
    mutant!("views wait for silent nodes").then(|| master.ready_term())?
}

/// Creates data partitions for volumes with too few writable ones.
pub(crate) async fn create_missing_data_partitions(master: &Master, term: Term) {
    let volumes = stream::iter(due(master, Check::Creation));
    let create = |id| async move {
        master.env.give_way().await;
        for (media, count) in wanted_data_partitions(master, id) {
            create_wanted(master, id, media, count, term).await;
        }
    };
    volumes.for_each_concurrent(VOLUMES_AT_A_TIME, create).await;
}

/// Media types and numbers of data partitions that a volume lacks now.
fn wanted_data_partitions(master: &Master, id: VolumeId) -> Vec<(MediaType, usize)> {
    let moment = master.moment();
    let Some(record) = moment.state.volumes.get(&id) else { return Vec::new() };
    if moment.state.volume_intents.contains_key(&id) {
        return Vec::new();
    }
    let mut live = master.live();
    let live = &mut *live;
    let last = live.checks.auto_created.get(&id).copied();
    let wanted = volume::wanted_data_partitions(&moment.view(&live.reports), record, last);
    if !wanted.is_empty() {
        live.checks.auto_created.insert(id, moment.now);
    }
    wanted
}

async fn create_wanted(master: &Master, id: VolumeId, media: MediaType, count: usize, term: Term) {
    for _ in 0..count {
        if master.ready_term() != Some(term) {
            return;
        }
        if let Some(why) = create_data_partitions(master, id, media, 1).await.failed {
            tracing::warn!(volume = volume_name(master, id), %why, "failed to create a data partition: will retry");
            return;
        }
    }
}

/// Checks the meta partitions of volumes and renews the volumes' views. It waits for no node.
pub(crate) async fn check_meta_partitions(master: &Master) {
    let mut troubles = Troubles::default();
    for id in due(master, Check::MetaPartitions) {
        let moment = master.moment();
        let Some(record) = moment.state.volumes.get(&id) else { continue };
        let (split, open, found) = {
            let reports = &mut master.live().reports;
            let cluster = moment.view(reports);
            let split = meta_partition::split_due(&cluster, record);
            let open = meta_partition::last_to_open(&cluster, id);
            (split, open, meta_partition::check_volume(&moment, reports, record))
        };
        troubles.count(&record.name, found.without_leader.len(), 0);
        if !found.without_leader.is_empty() || split.is_some() {
            master.live().changed.note_meta_partition(id, moment.now);
        }
        master.live().checks.found.insert((PartitionKind::Meta, id), found.into());
        master.cached.refresh_volume(master, id);
        let is_due = split.is_some() || open.is_some();
        if is_due && !moment.state.volume_intents.contains_key(&id) {
            master.live().checks.ranges_to_change.insert(id, (split, open));
            if let Some(term) = waits_for_nodes(master) {
                change_inode_ranges(master, term).await;
            }
        }
        master.env.give_way().await;
    }
    troubles.log("meta partitions");
}

/// Splits volumes that run out of inodes, and opens a last inode range that has an end.
pub(crate) async fn change_inode_ranges(master: &Master, term: Term) {
    let due = master.live().checks.ranges_to_change.clone();
    let change = |(id, (full, open))| async move {
        if master.ready_term() != Some(term) {
            return;
        }
        if let Some(full) = full {
            Branch::RangeSplits.reach();
            split(master, id, full).await.unwrap_or_else(
                |why| tracing::warn!(volume = volume_name(master, id), %why, "failed to split a meta partition: will retry"),
            );
        }
        if let Some(partition) = open {
            open_end(master, id, partition).await.unwrap_or_else(
                |why| tracing::warn!(volume = volume_name(master, id), %why, "failed to make the last inode range open-ended: will retry"),
            );
        }
        // A check may have asked for this again, on the basis of the old range.
        master.live().checks.ranges_to_change.remove(&id);
    };
    stream::iter(due).for_each_concurrent(VOLUMES_AT_A_TIME, change).await;
}

/// Recomputes the statistics of `/cluster/stat`. As in v3.5.3 a new leader waits two minutes:
/// before all nodes have reported, the cluster would look small, and then appear to grow.
pub(crate) async fn refresh_statistics(master: &Master) {
    let moment = master.moment();
    let (reports, last) = {
        let live = master.live();
        (live.reports.clone(), live.checks.statistics.clone())
    };
    if reports.age(moment.now) >= limits::STATISTICS_INTERVAL {
        let now = statistics::refresh(&moment.view(&reports), &last);
        master.live().checks.statistics = now.into();
    }
}
