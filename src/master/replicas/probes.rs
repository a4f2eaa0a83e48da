//! Finds out whether partitions take writes, and which replicas take part in raft. Reports do not say.
//!
//! `due.rs` decides when a partition is probed, `data.rs` and `meta.rs` probe it, and `plan::cluster::stuck` keeps the results.

mod data;
mod due;
mod meta;
mod one;
mod stale;

use crate::ids::{PartitionId, Term, VolumeId};
use crate::master::Master;
use crate::master::live::Live;
use crate::master::moves::backups::edit_scrub;
use crate::model::{DataPartition, Overdue, PartitionKey, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::partition::{Partition, may_be_loading, reported_life};
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::stuck::{Response, Seen, Sign, is_moving};
use crate::plan::integrity::copies::unverified;
use crate::plan::integrity::power_loss;
use crate::plan::volumes::margin::quorum;
use crate::plan::volumes::read_only::data_reason;
use due::{Causes, Queue, Turn};
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(crate) use meta::is_suspicious;

pub(crate) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const A_ROUND_MAX: usize = 16_384;
const AT_A_TIME: usize = 256;
/// The verdict on a stop waits no longer for its probes. The rounds do the rest.
const BEFORE_STOP_MAX: Duration = Duration::from_secs(8);
/// The probes for one verdict also serve those that follow within this time.
const BEFORE_STOP_VALID: Duration = Duration::from_secs(5);
/// Failing partitions make the others of a node due no more often.
const SEARCHED_AT_MOST_EVERY: Duration = Duration::from_secs(60);
/// For each response of a node.
const RESPONDS_WITHIN: Duration = Duration::from_secs(5);
/// Between two looks at the replicas. It doubles.
const FIRST_PAUSE: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct Probes {
    causes: Causes,
    queue: Queue,
    /// Those that have passed no probe since most of their hosts restarted.
    unprobed: BTreeSet<PartitionKey>,
    /// Those whose raft logs have lost entries, until that is on record.
    lost_logs: Vec<PartitionKey>,
    snapshots: BTreeMap<PartitionId, meta::Snapshot>,
    staleness: stale::Staleness,
    /// When a replica on each node last applied an entry of a group of several.
    followed: BTreeMap<String, Duration>,
    /// When the partitions of each node were last probed for a stop.
    for_stops: BTreeMap<String, Duration>,
    /// When they last became due because one of them failed.
    searched: BTreeMap<String, Duration>,
}

impl Probes {
    pub(crate) fn want(&mut self, key: PartitionKey, now: Duration) {
        if !self.queue.has(key) {
            self.queue.add(key, now);
        }
    }

    /// Writes may fail because of a host, and the rotation would take minutes to find its other partitions.
    fn search_hosts(&mut self, cluster: &Cluster<'_>, partition: &impl Partition) {
        self.searched.retain(|_, at| cluster.now < *at + SEARCHED_AT_MOST_EVERY);
        for host in partition.hosts().iter() {
            if !self.searched.contains_key(host) {
                self.searched.insert(host.clone(), cluster.now);
                at_ease_on(cluster, host).for_each(|key| self.want(key, cluster.now));
            }
        }
    }

    fn note_lost_log(&mut self, key @ (kind, id): PartitionKey) {
        tracing::warn!(partition = id.0, ?kind, "a raft log has lost entries in a power cut");
        self.lost_logs.push(key);
    }
}

/// The partition has not passed a probe since its last restart in `overdue`, so it may still lose overwrites.
pub(crate) fn is_awaited(master: &Master, overdue: &Overdue, id: PartitionId) -> bool {
    let probes = &master.live().probes;
    probes.causes.last_restart < overdue.last_restart || probes.queue.has((PartitionKind::Data, id))
}

/// The partitions that refuse appends until a scrub has proven their hidden replica.
pub(crate) fn unproven(master: &Master) -> BTreeSet<PartitionId> {
    master.live().probes.staleness.unproven.clone()
}

pub(crate) async fn round(master: &Master, term: Term) {
    let (moment, reports) = (master.moment(), master.reports());
    let (cluster, mut causes) = (moment.view(&reports), master.live().probes.causes.clone());
    let (started, due) = (causes.started(&cluster), causes.follow(&cluster, &moment.state, term));
    let ready = {
        let Live { probes, reports, .. } = &mut *master.live();
        probes.causes = causes;
        probes.unprobed.extend(started.iter().filter(|it| it.1).map(|it| it.0));
        let proven = probes.staleness.take_proven(&moment.state).into_iter();
        let due = due.into_iter().chain(proven.map(|id| (PartitionKind::Data, id)));
        for key in started.into_iter().map(|it| it.0).chain(due) {
            probes.queue.add(key, moment.now);
        }
        reports.unprobed = probes.unprobed.len();
        reports.probed.prune(&moment.state);
        probes.queue.ready(A_ROUND_MAX, moment.now)
    };
    probe_all(master, term, ready).await;
    record_power_loss(master).await;
    stale::record(master).await;
    stale::take_leads(master, term).await;
}

async fn record_power_loss(master: &Master) {
    let found = master.live().probes.lost_logs.clone();
    let record = power_loss::updated(&master.moment().view(&master.reports()), &found);
    let Some(record) = record else { return };
    let recorded = master.commit("power loss", |_, txn| {
        edit_scrub(txn, |it| it.power_loss.clone_from(&record));
        Ok(())
    });
    match recorded.await {
        Ok(()) => drop(master.live().probes.lost_logs.drain(..found.len())),
        Err(why) => tracing::info!(%why, "failed to record a power loss: will retry"),
    }
}

/// Probes the partitions that have to do without these nodes.
pub(crate) async fn before_stop(master: &Master, stopping: &[&str]) {
    let may_write = master.mirror.get().is_none()
        && !master.leaves_nodes_alone()
        && !mutant!("a stop is approved without a probe");
    let Some(term) = master.ready_term().filter(|_| may_write) else { return };
    let (moment, reports, now) = (master.moment(), master.reports(), master.env.now());
    let turns = {
        let cluster = moment.view(&reports);
        let Probes { for_stops, queue, .. } = &mut master.live().probes;
        for_stops.retain(|_, at| now.0 < *at + BEFORE_STOP_VALID);
        let nodes = stopping.iter().filter(|it| !for_stops.contains_key(**it));
        let keys = BTreeSet::from_iter(nodes.flat_map(|it| at_ease_on(&cluster, it)));
        Vec::from_iter(keys.into_iter().map(|key| (key, queue.add(key, now.0))))
    };
    let _ = master.env.until(now + BEFORE_STOP_MAX, probe_all(master, term, turns)).await;
    let (now, for_stops) = (master.env.now().0, &mut master.live().probes.for_stops);
    for addr in stopping {
        for_stops.entry(addr.to_string()).or_insert(now);
    }
}

/// Probes a data partition ahead of its turn.
pub(crate) async fn commits(master: &Master, term: Term, id: PartitionId) -> bool {
    master.live().probes.queue.add((PartitionKind::Data, id), master.env.now().0);
    data::probe(master, term, id).await != Progress::Failed
}

async fn probe_all(master: &Master, term: Term, turns: Vec<(PartitionKey, Turn)>) {
    let take = |(key, turn)| async move {
        let progress = probe(master, term, key).await;
        let Live { probes, reports, .. } = &mut *master.live();
        let is_done = progress == Progress::Complete && !reports.probed.has_faults(key);
        probes.queue.end(key, turn, is_done, master.env.now().0);
        if progress != Progress::Failed
            && !reports.probed.is_in_doubt(key)
            && probes.unprobed.remove(&key)
        {
            reports.unprobed = probes.unprobed.len();
        }
    };
    stream::iter(turns).for_each_concurrent(AT_A_TIME, take).await;
}

#[derive(PartialEq)]
enum Progress {
    Failed,
    /// A host is still starting, or catching up.
    Partial,
    Complete,
}

async fn probe(master: &Master, term: Term, (kind, id): PartitionKey) -> Progress {
    match kind {
        PartitionKind::Data => data::probe(master, term, id).await,
        PartitionKind::Meta => meta::probe(master, term, id).await,
    }
}

/// `None`: the node has not responded in time.
async fn in_time<T>(master: &Master, call: impl Future<Output = T>) -> Option<T> {
    master.env.until(master.env.now() + RESPONDS_WITHIN, call).await.ok()
}

fn progress<P: Partition>(cluster: &Cluster<'_>, partition: &P, seen: &Seen) -> Progress {
    let is_missed = |host: &String| {
        seen.hosts.iter().all(|it| it.0 != *host)
            && unverified(cluster.state, partition.key()) != Some(host)
            && (reported_life(cluster, partition, host) != Life::Dead
                || may_be_loading(cluster, P::KIND, host))
    };
    match seen.hosts.iter().any(|it| it.1 == Response::Applies) {
        false => Progress::Failed,
        true if partition.hosts().iter().any(is_missed) => Progress::Partial,
        true => Progress::Complete,
    }
}

/// The partition can afford a probe that no event calls for. On a full disk, one more entry can stop raft, and
/// with it a v3.6.0 node.
fn is_at_ease(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    !is_moving(cluster.state, dp.key())
        && dp.on_hosts(cluster.reports).all(|it| it.read_only_reasons & data_reason::DISK_FULL == 0)
}

fn at_ease_on<'a>(
    cluster: &'a Cluster<'_>,
    addr: &'a str,
) -> impl Iterator<Item = PartitionKey> + 'a {
    let data = cluster.state.data_partitions_on(addr).filter(|it| is_at_ease(cluster, it));
    data.map(|it| it.key()).chain(cluster.state.meta_partitions_on(addr).map(|it| it.key()))
}

/// A replica may lag because of its node. So the first one there makes all its partitions due, and a later one another.
fn note(master: &Master, partition: &impl Partition, volume: VolumeId, mut seen: Seen) {
    let (moment, key @ (kind, id)) = (master.moment(), partition.key());
    let Live { probes, reports, changed, .. } = &mut *master.live();
    let followers = Vec::from_iter(seen.hosts.iter().filter(|it| it.1 == Response::Applies));
    if followers.len() > 1 {
        probes.followed.extend(followers.into_iter().map(|it| (it.0.clone(), moment.now)));
    }
    for (host, response) in seen.hosts.iter_mut().filter(|it| matches!(it.1, Response::Lags(_))) {
        let since = reports.probed.suspect(key, host).map(|it| it.since);
        let is_silent =
            probes.followed.get(host).is_none_or(|at| *at <= since.unwrap_or(moment.now));
        if is_silent && *response == Response::Lags(Sign::Behind) {
            *response = Response::Lags(Sign::CutOff);
        }
        if since.is_none() && !is_moving(&moment.state, key) {
            let most = if reports.probed.has_suspect_on(host) { 1 } else { usize::MAX };
            let cluster = moment.view(reports);
            let others = at_ease_on(&cluster, host).filter(|it| !probes.queue.has(*it));
            for other in Vec::from_iter(others.take(most)) {
                probes.queue.add(other, moment.now);
            }
        }
    }
    if reports.probed.has_faults(key) {
        match kind {
            PartitionKind::Data => {
                let dp = moment.state.data_partitions.get(&id).into_iter();
                dp.for_each(|dp| changed.note_data_partition(&moment.state, dp, moment.now));
            }
            PartitionKind::Meta => changed.note_meta_partition(volume, moment.now),
        }
    }
    let was_failing = reports.probed.failure(key).is_some();
    reports.probed.note(&moment.state, key, seen, moment.now);
    if !was_failing && reports.probed.failure(key).is_some() {
        probes.search_hosts(&moment.view(reports), partition);
    }
    let may_be_up = |host: &str| reports.liveness(kind, host, moment.now) != Liveness::Inactive;
    if !quorum(partition, may_be_up).holds() {
        reports.probed.forget_lags(key);
    }
}
