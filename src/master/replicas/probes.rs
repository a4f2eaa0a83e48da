//! Finds out whether data partitions take overwrites, and which replicas apply them. Reports do not say.
//!
//! `due.rs` decides when a partition is probed, `one.rs` probes it, and `plan::stuck` keeps the results.

mod due;
mod one;

use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::live::Live;
use crate::master::moves::backups::edit_scrub_part;
use crate::master::replica::Replicas;
use crate::model::{DataPartition, PartitionKind, Phase};
use crate::mutants::mutant;
use crate::plan::capability::DIRECTED_START;
use crate::plan::cluster::Cluster;
use crate::plan::copies::{is_complete, unverified};
use crate::plan::life::Life;
use crate::plan::overdue::Overdue;
use crate::plan::partition::{Partition, leader, may_be_loading, reported_life};
use crate::plan::power_loss::PowerLoss;
use crate::plan::read_only::data_reason;
use crate::plan::stuck::{Response, Seen, Sign, is_moving};
use crate::plan::volume::may_be_removed;
use crate::state::State;
use cfs_master_base::quorum::Quorum;
use due::{Causes, Queue, Turn};
use futures::stream::{self, StreamExt};
use one::{Outcome, Probe};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(crate) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const A_ROUND_MAX: usize = 16_384;
const AT_A_TIME: usize = 256;
/// The verdict on a stop waits no longer for its probes. The rounds do the rest.
const BEFORE_STOP_MAX: Duration = Duration::from_secs(8);
/// The probes for one verdict also serve those that follow within this time.
const BEFORE_STOP_VALID: Duration = Duration::from_secs(5);
/// A replica that applies nothing for so long, beside others on its node that do, will not catch up.
const BEHIND_FOR: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) struct Probes {
    causes: Causes,
    queue: Queue,
    /// Those that have passed no probe since most of their hosts restarted.
    unprobed: BTreeSet<PartitionId>,
    /// Those whose raft logs have lost entries, until that is on record.
    lost_logs: Vec<PartitionId>,
    /// When a replica on each node last applied an entry of a group of several.
    followed: BTreeMap<String, Duration>,
    /// When the partitions of each node were last probed for a stop.
    for_stops: BTreeMap<String, Duration>,
}

/// The partition has not passed a probe since its last restart in `overdue`, so it may still lose overwrites.
pub(crate) fn is_awaited(master: &Master, overdue: &Overdue, id: PartitionId) -> bool {
    let probes = &master.live().probes;
    probes.causes.last_restart < overdue.last_restart() || probes.queue.has(id)
}

pub(crate) async fn round(master: &Master, term: Term) {
    let (moment, reports) = (master.moment(), master.reports());
    let (cluster, mut causes) = (moment.view(&reports), master.live().probes.causes.clone());
    let (started, due) = (causes.started(&cluster), causes.follow(&cluster, &moment.state, term));
    let ready = {
        let Live { probes, reports, .. } = &mut *master.live();
        probes.causes = causes;
        probes.unprobed.extend(started.iter().filter(|it| it.1).map(|it| it.0));
        for id in started.into_iter().map(|it| it.0).chain(due) {
            probes.queue.add(id, moment.now);
        }
        reports.unprobed = probes.unprobed.len();
        reports.probed.prune(&moment.state);
        probes.queue.ready(A_ROUND_MAX, moment.now)
    };
    probe_all(master, term, ready).await;
    record_power_loss(master).await;
}

async fn record_power_loss(master: &Master) {
    let (found, wall) = (master.live().probes.lost_logs.clone(), master.env.wall().secs());
    let Some(record) = PowerLoss::updated(&master.state(), &found, wall) else { return };
    let recorded = master.commit("power loss", |_, txn| {
        edit_scrub_part(txn, |it: &mut PowerLoss| it.clone_from(&record));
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
        let ids = BTreeSet::from_iter(nodes.flat_map(|it| at_ease_on(&cluster, it)));
        Vec::from_iter(ids.into_iter().map(|id| (id, queue.add(id, now.0))))
    };
    let _ = master.env.until(now + BEFORE_STOP_MAX, probe_all(master, term, turns)).await;
    let (now, for_stops) = (master.env.now().0, &mut master.live().probes.for_stops);
    for addr in stopping {
        for_stops.entry(addr.to_string()).or_insert(now);
    }
}

/// Probes a partition ahead of its turn.
pub(crate) async fn commits(master: &Master, term: Term, id: PartitionId) -> bool {
    master.live().probes.queue.add(id, master.env.now().0);
    probe(master, term, id).await != Progress::Failed
}

async fn probe_all(master: &Master, term: Term, turns: Vec<(PartitionId, Turn)>) {
    let take = |(id, turn)| async move {
        let progress = probe(master, term, id).await;
        let Live { probes, reports, .. } = &mut *master.live();
        let is_done = progress == Progress::Complete && !reports.probed.has_faults(id);
        probes.queue.end(id, turn, is_done, master.env.now().0);
        if progress != Progress::Failed
            && !reports.probed.is_in_doubt(id)
            && probes.unprobed.remove(&id)
        {
            reports.unprobed = probes.unprobed.len();
        }
    };
    stream::iter(turns).for_each_concurrent(AT_A_TIME, take).await;
}

#[derive(PartialEq)]
enum Progress {
    Failed,
    /// A host that is starting could not be tried.
    Partial,
    Complete,
}

async fn probe(master: &Master, term: Term, id: PartitionId) -> Progress {
    let (moment, reports) = (master.moment(), master.reports());
    let (cluster, state, probed) = (moment.view(&reports), &moment.state, &reports.probed);
    let Some(dp) = state.data_partitions.get(&id).filter(|it| is_probed(&cluster, it)) else {
        master.live().reports.probed.forget(id);
        return Progress::Complete;
    };
    let hosts = hosts(&cluster, dp);
    let those =
        |is: &dyn Fn(&str) -> bool| Vec::from_iter(hosts.iter().filter(|it| is(it)).cloned());
    let has_restarted = |host: &str| Overdue::of(state).has_restarted(id, host);
    let is_to_ask = |host: &str| {
        (probed.failure(id).is_some() && leader(&cluster, &**dp).is_none())
            || probed.stuck(id, host).is_some_and(|it| !it.was_asked && has_restarted(host))
    };
    let probe = Probe {
        replicas: Replicas { master, id },
        term,
        marked: those(&|host| probed.suspect(id, host).is_some_and(|it| it.has_markers)),
        to_ask: those(&is_to_ask),
        hosts: hosts.clone(),
        is_forbidden: state.volumes.get(&dp.vol_id).is_some_and(|it| it.forbidden),
    };
    let Outcome { seen, had_gap } =
        if hosts.is_empty() { Outcome::default() } else { probe.run().await };
    let is_new_hole = |(host, it): &(String, Response)| {
        *it == Response::HasStopped(true)
            && probed.suspect(id, host).is_none_or(|it| it.sign != Sign::Stopped)
            && has_restarted(host)
    };
    if had_gap || seen.hosts.iter().any(is_new_hole) {
        tracing::warn!(partition = id.0, "a raft log has lost entries in a power cut");
        master.live().probes.lost_logs.push(id);
    }
    let progress = progress(&cluster, dp, &seen);
    note(master, dp, seen);
    find_expendable(master, id).await;
    progress
}

fn progress(cluster: &Cluster<'_>, dp: &DataPartition, seen: &Seen) -> Progress {
    let is_missed = |host: &String| {
        seen.hosts.iter().all(|it| it.0 != *host)
            && unverified(cluster.state, (PartitionKind::Data, dp.partition_id)) != Some(host)
            && (reported_life(cluster, dp, host) != Life::Dead
                || may_be_loading(cluster, PartitionKind::Data, host))
    };
    match seen.hosts.iter().any(|it| it.1 == Response::Applies) {
        false => Progress::Failed,
        true if dp.hosts.iter().any(is_missed) => Progress::Partial,
        true => Progress::Complete,
    }
}

/// The partition can afford a probe that no event calls for. On a full disk, one more entry can stop raft, and
/// with it a v3.6.0 node.
fn is_at_ease(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    !is_moving(cluster.state, dp.partition_id)
        && dp.on_hosts(cluster.reports).all(|it| it.read_only_reasons & data_reason::DISK_FULL == 0)
}

fn at_ease_on<'a>(
    cluster: &'a Cluster<'_>,
    addr: &'a str,
) -> impl Iterator<Item = PartitionId> + 'a {
    let all = cluster.state.data_partitions_on(addr).filter(|it| is_at_ease(cluster, it));
    all.map(|it| it.partition_id)
}

/// A marker would end the repair of a new replica that runs raft before its copy.
fn is_before_copy(state: &State, id: PartitionId) -> bool {
    let mv = state.moves.get(&(PartitionKind::Data, id));
    mv.is_some_and(|it| matches!(it.phase, Phase::Joining | Phase::Creating | Phase::Priming))
}

/// An older node would apply the overwrite of no bytes as a write, and stop its raft.
fn is_probed(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    let volume = cluster.state.volumes.get(&dp.vol_id);
    !dp.is_discard
        && dp.partition_type == 0
        && volume.is_some_and(|it| !may_be_removed(it))
        && DIRECTED_START.require(cluster.reports, &dp.hosts).is_ok()
}

/// The hosts to try, the leader first. None if the partition cannot be probed now.
fn hosts(cluster: &Cluster<'_>, dp: &DataPartition) -> Vec<String> {
    let (id, leader) = (dp.partition_id, leader(cluster, dp));
    let is_up = |host: &&String| {
        reported_life(cluster, dp, host) == Life::Live
            && unverified(cluster.state, (PartitionKind::Data, id)) != Some(host)
    };
    let mut up = Vec::from_iter(dp.hosts.iter().filter(is_up).cloned());
    up.sort_by_key(|host| leader.as_deref() != Some(host));
    let may_commit = Quorum::new(up.len(), dp.hosts.len()).holds();
    if may_commit && !is_before_copy(cluster.state, id) { up } else { Vec::new() }
}

/// A replica may lag because of its node. So the first one there makes all its partitions due, and a later one another.
fn note(master: &Master, dp: &DataPartition, mut seen: Seen) {
    let (moment, id) = (master.moment(), dp.partition_id);
    let Live { probes, reports, changed, .. } = &mut *master.live();
    let followers = Vec::from_iter(seen.hosts.iter().filter(|it| it.1 == Response::Applies));
    if followers.len() > 1 {
        probes.followed.extend(followers.into_iter().map(|it| (it.0.clone(), moment.now)));
    }
    for (host, response) in seen.hosts.iter_mut().filter(|it| matches!(it.1, Response::Lags(_))) {
        let since = reports.probed.suspect(id, host).map(|it| it.since);
        if probes.followed.get(host).is_none_or(|at| *at <= since.unwrap_or(moment.now)) {
            *response = Response::Lags(Sign::CutOff);
        }
        if since.is_none() && !is_moving(&moment.state, id) {
            let most = if reports.probed.has_suspect_on(host) { 1 } else { usize::MAX };
            let cluster = moment.view(reports);
            let others = at_ease_on(&cluster, host).filter(|it| !probes.queue.has(*it));
            for other in Vec::from_iter(others.take(most)) {
                probes.queue.add(other, moment.now);
            }
        }
    }
    if reports.probed.has_faults(id) {
        changed.note_data_partition(&moment.state, dp, moment.now);
    }
    reports.probed.note(&moment.state, id, seen, moment.now);
}

/// In a power cut, each replica can lose other appends. The nodes copy those from each other within minutes.
async fn find_expendable(master: &Master, id: PartitionId) {
    let (state, probed) = (master.state(), master.live().reports.probed.clone());
    let Some(dp) = state.data_partitions.get(&id) else { return };
    let is_staying = |host: &&String| {
        probed.suspect(id, host).is_none() && is_complete(&state, (PartitionKind::Data, id), host)
    };
    for (host, stuck) in probed.stuck_in(id).filter(|it| !it.1.is_expendable) {
        let overdue = Overdue::of(&state);
        let is_explained = match stuck.sign {
            Sign::Stopped => overdue.has_restarted(id, host),
            // It has committed entries that the others have lost, so it accepts none of theirs.
            Sign::Behind => stuck.lasts() >= BEHIND_FOR && overdue.were_others_down(dp, host, ""),
            Sign::CutOff => false,
        };
        let staying = Vec::from_iter(dp.hosts.iter().filter(is_staying).cloned());
        if is_explained && (Replicas { master, id }).have_all_of(&staying, host).await {
            let Live { probes, reports, .. } = &mut *master.live();
            reports.probed.set_expendable(id, host);
            probes.lost_logs.push(id);
        }
    }
}
