//! Probes a data partition, and finds out which of its stuck replicas can be replaced.

use super::one::{Outcome, Probe};
use super::{Progress, in_time, note, progress, stale};
use crate::ids::{PartitionId, Term};
use crate::master::Master;
use crate::master::live::Live;
use crate::master::replicas::replica::Replicas;
use crate::model::{DataPartition, PartitionKind, Phase};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::capability::DIRECTED_START;
use crate::plan::cluster::partition::{Partition, leader, reported_life};
use crate::plan::cluster::records::may_be_removed;
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::stuck::{Response, Sign};
use crate::plan::integrity::copies::{is_complete, unverified};
use crate::plan::integrity::overdue::may_have_forked;
use crate::state::State;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use bytes::Bytes;
use std::time::Duration;

/// A replica that applies nothing for so long, beside others on its node that do, will not catch up.
const BEHIND_FOR: Duration = Duration::from_secs(30);

pub(super) async fn probe(master: &Master, term: Term, id: PartitionId) -> Progress {
    let (moment, reports, key) = (master.moment(), master.reports(), (PartitionKind::Data, id));
    let (cluster, state, probed) = (moment.view(&reports), &moment.state, &reports.probed);
    let Some(dp) = state.data_partitions.get(&id).filter(|it| is_probed(&cluster, it)) else {
        master.live().reports.probed.forget(key);
        master.live().probes.staleness.forget(state, id);
        return Progress::Complete;
    };
    let hosts = hosts(&cluster, dp);
    let those =
        |is: &dyn Fn(&str) -> bool| Vec::from_iter(hosts.iter().filter(|it| is(it)).cloned());
    let has_restarted = |host: &str| state.scrubber().overdue.has_restarted(id, host);
    let (fails, leader) = (probed.failure(key).is_some(), leader(&cluster, &**dp));
    let has_hung = |host: &str| {
        probed.failure(key).is_some_and(|it| it.commits_nothing)
            && leader.as_deref() != Some(host)
            && has_restarted(host)
    };
    let is_to_ask = |host: &str| {
        (fails && leader.is_none())
            || has_hung(host)
            || probed.stuck(key, host).is_some_and(|it| !it.was_asked && has_restarted(host))
    };
    let probe = Probe {
        replicas: Replicas { master, id },
        term,
        marked: those(&|host| !fails && probed.suspect(key, host).is_some_and(|it| it.has_markers)),
        to_ask: those(&is_to_ask),
        hosts: hosts.clone(),
        is_forbidden: state.volumes.get(&dp.vol_id).is_some_and(|it| it.forbidden),
    };
    let (mut outcome, mut stale) = (Outcome::default(), Vec::new());
    if !hosts.is_empty() {
        let baseline = master.live().probes.staleness.baseline(dp, probed);
        outcome = probe.run().await;
        stale = master.live().probes.staleness.judge(dp, baseline, &outcome);
    }
    if outcome.seen.failure.is_none() && outcome.before.len() == dp.hosts.len() {
        outcome.seen.failure = try_appends(master, dp).await.err();
    }
    let in_step = outcome.in_step();
    let is_catching_up =
        |host: &String| outcome.after.contains_key(host) && !in_step.contains(host);
    let hides_backlog = dp.stale_hosts().iter().any(is_catching_up);
    let Outcome { seen, had_gap, .. } = outcome;
    let is_new_hole = |(host, it): &(String, Response)| {
        *it == Response::Stopped
            && probed.suspect(key, host).is_none_or(|it| it.sign != Sign::Stopped)
            && has_restarted(host)
    };
    if had_gap || seen.hosts.iter().any(is_new_hole) {
        master.live().probes.note_lost_log(key);
    }
    let progress = if hides_backlog { Progress::Partial } else { progress(&cluster, &**dp, &seen) };
    note(master, &**dp, dp.vol_id, seen);
    find_expendable(master, id).await;
    stale::note(master, dp, &stale, &in_step);
    progress
}

/// Appends bypass raft: the first host forwards them. It does so with any request that names the other hosts.
async fn try_appends(master: &Master, dp: &DataPartition) -> Result<(), String> {
    let hosts = dp.hosts.to_vec();
    let [first, others @ ..] = &hosts[..] else { return Ok(()) };
    if others.is_empty() || mutant!("a probe tries no append") {
        return Ok(());
    }
    let mut request = Packet::request(Opcode::GET_APPLIED_ID, 0, dp.partition_id, Bytes::new());
    request.arg = String::from_iter(others.iter().flat_map(|it| [it, "/"])).into();
    request.header.arg_len = request.arg.len() as u32;
    request.header.remaining_followers = others.len() as u8;
    let why = match in_time(master, master.call_plain(first, request)).await {
        Some(Ok(_)) => return Ok(()),
        Some(Err(why)) => why.to_string(),
        None => "no response".to_owned(),
    };
    Err(format!("{first} cannot forward appends to the other hosts: {why}"))
}

/// A marker would end the repair of a new replica that runs raft before its copy.
pub(super) fn is_before_copy(state: &State, id: PartitionId) -> bool {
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
            && unverified(cluster.state, dp.key()) != Some(host)
    };
    let mut up = Vec::from_iter(dp.hosts.iter().filter(is_up).cloned());
    up.sort_by_key(|host| leader.as_deref() != Some(host));
    let may_commit = dp.members().quorum(|host| up.iter().any(|it| it == host)).holds();
    if may_commit && !is_before_copy(cluster.state, id) { up } else { Vec::new() }
}

/// In a power cut, each replica can lose other appends. The nodes copy those from each other within minutes.
async fn find_expendable(master: &Master, id: PartitionId) {
    let (state, probed) = (master.state(), master.live().reports.probed.clone());
    let Some(dp) = state.data_partitions.get(&id) else { return };
    let key = dp.key();
    let is_staying =
        |host: &&String| probed.suspect(key, host).is_none() && is_complete(&state, key, host);
    for (host, stuck) in probed.stuck_in(key).filter(|it| !it.1.is_expendable) {
        let overdue = &state.scrubber().overdue;
        let is_explained = match stuck.sign {
            Sign::Stopped => overdue.has_restarted(id, host),
            // It has committed entries that the others have lost, so it accepts none of theirs.
            Sign::Behind => stuck.lasts() >= BEHIND_FOR && may_have_forked(&state, dp, host),
            Sign::CutOff | Sign::Forked => false,
        };
        let staying = Vec::from_iter(dp.hosts.iter().filter(is_staying).cloned());
        if is_explained && (Replicas { master, id }).have_all_of(&staying, host).await {
            let Live { probes, reports, .. } = &mut *master.live();
            if let Some(it) = reports.probed.suspect_mut(key, host) {
                it.is_expendable = true;
            }
            probes.lost_logs.push(key);
        }
    }
}
