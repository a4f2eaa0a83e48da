//! Sets and clears the repairing flag, by which the replicas of a data partition refuse appends and deletions.

use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::master::Master;
use crate::master::moves::ask::Hosts;
use crate::master::moves::members::ask_each;
use crate::master::replicas::cleanup::still_leads;
use crate::master::replicas::replica::Replicas;
use crate::model::{DataPartition, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::capability::{REPAIRING_FLAG, SKIPS_ENTRIES};
use crate::plan::cluster::partition::leader;
use crate::plan::cluster::reports::DataPartitionReports;
use crate::plan::integrity::copies::{VIEWS_RENEWED_SECS, ended_within, hides_replica};
use crate::plan::moves::{Answer, LATE_MAX};
use crate::wire::opcode::Opcode;
use crate::wire::request::SetDataPartitionRepairingStatusRequest;
use crate::wire::task::Subject;
use futures::FutureExt;
use futures::stream::{self, StreamExt};
use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

/// So many data moves count as recent whenever they have ended: the wall clock may have jumped.
const NEWEST_MOVES: usize = 64;

/// Clears the flag, unless it is still needed.
pub(crate) async fn end_repairing(master: &Master, id: PartitionId) {
    set_flag(master, id, false).await;
}

/// Sets the flag of a partition that hides a replica from clients.
pub(crate) async fn protect_hidden(master: &Master, id: PartitionId) {
    let probed = master.live().reports.probed.clone();
    let is_stuck = |addr: &str| probed.stuck((PartitionKind::Data, id), addr).is_some();
    let is_set = |it: &DataPartitionReports| {
        it.replicas.iter().all(|it| it.contents.is_repairing || is_stuck(&it.addr))
    };
    if master.mirror.get().is_none()
        && (Replicas { master, id }).refuse_appends()
        && !master.live().reports.data_partition(id).is_some_and(is_set)
    {
        set_flag(master, id, true).await;
    }
}

/// The same for all that have a raft leader.
pub(crate) async fn protect_all_hidden(master: &Master, term: Term) {
    let moment = master.moment();
    let (state, probed) = (&moment.state, master.live().reports.probed.clone());
    let stuck = probed.all_stuck().filter(|it| it.0.0 == PartitionKind::Data).map(|it| it.0.1);
    let hiding = BTreeSet::from_iter(state.damage.keys().copied().chain(stuck))
        .into_iter()
        .filter_map(|id| state.data_partitions.get(&id))
        .filter(|dp| hides_replica(state, dp));
    let has_leader =
        |dp: &DataPartition| leader(&moment.view(&master.live().reports), dp).is_some();
    let ids: Vec<_> = hiding.filter(|dp| has_leader(dp)).map(|dp| dp.partition_id).collect();
    if !ids.is_empty() && still_leads(master, term).await {
        let protect = |id| protect_hidden(master, id);
        stream::iter(ids).for_each_concurrent(limits::moves_at_a_time(), protect).await;
    }
}

/// Only the raft leader can: each host is asked in turn, the one that was last known to lead first. A
/// failure changes nothing.
async fn set_flag(master: &Master, id: PartitionId, flag: bool) {
    let via = {
        let moment = master.moment();
        let Some(dp) = moment.state.data_partitions.get(&id) else { return };
        // A flag that only the newer hosts have got must still be cleared there.
        let needed = if flag { REPAIRING_FLAG } else { SKIPS_ENTRIES };
        let reports = master.reports();
        if needed.require(&reports, &dp.hosts).is_err()
            || dp.hosts.iter().all(|host| REPAIRING_FLAG.is_missing(&reports, host))
        {
            return;
        }
        let leader = leader(&moment.view(&master.live().reports), &**dp);
        let mut hosts = dp.hosts.to_vec();
        hosts.sort_by_key(|host| Some(host.as_str()) != leader.as_deref());
        hosts
    };
    if let Answer::No(why) | Answer::Unknown(why) =
        ask_each(&Hosts::of_data(master, id), &via, |host| ask(master, host, id, flag)).await
    {
        tracing::debug!(partition = id.0, flag, %why, "failed to change the repairing flag of a data partition: will retry");
    }
}

async fn ask(master: &Master, host: &str, id: PartitionId, flag: bool) -> Answer {
    if (Replicas { master, id }).refuse_appends() != flag {
        return Answer::Done(String::new());
    }
    // It does not know the request, but commits a marker, which carries the flag to the other hosts.
    if REPAIRING_FLAG.is_missing(&master.live().reports, host) {
        return Replicas { master, id }.remove_nobody(host, false).await;
    }
    let request =
        SetDataPartitionRepairingStatusRequest { partition_id: id, repairing_status: flag };
    let subject = Subject::DataPartition(id);
    let call = master.call(host, Opcode::SET_REPAIRING_STATUS, subject, request);
    setting_flag(master, id, flag, call.map(Answer::from)).await
}

/// Awaits a request that sets the flag to `flag`. No member joins while one that clears it may still be
/// executed.
pub(crate) async fn setting_flag(
    master: &Master,
    id: PartitionId,
    flag: bool,
    request: impl Future<Output = Answer>,
) -> Answer {
    if flag {
        return request.await;
    }
    let sent = ((PartitionKind::Data, id), master.env.now().0 + LATE_MAX);
    master.live().moves.reopenings.push(sent);
    let answer = request.await;
    if !matches!(answer, Answer::Unknown(_)) {
        let unanswered = &mut master.live().moves.reopenings;
        if let Some(at) = unanswered.iter().position(|it| *it == sent) {
            unanswered.swap_remove(at);
        }
        master.moves.wake();
    }
    answer
}

/// Clears the flag of partitions whose moves have ended lately, or wait for their next attempt.
/// Also removes the members that such a move left with a replica that was down.
pub(crate) async fn settle_moved_partitions(master: &Master, term: Term) {
    let (state, wall) = (master.state(), master.env.wall().secs());
    let newest = state.past_moves.values().rev().map(|past| &**past);
    let newest = newest.filter(|past| {
        past.kind == PartitionKind::Data && !mutant!("recent moves go by the wall clock")
    });
    let lately = master.live().reports.lag.reach_secs(3 * VIEWS_RENEWED_SECS, master.env.now().0);
    let ended = ended_within(&state, lately, wall)
        .chain(newest.take(NEWEST_MOVES))
        .map(|past| past.partition);
    let moving =
        state.moves.keys().filter(|(kind, _)| *kind == PartitionKind::Data).map(|(_, id)| *id);
    let ids: BTreeSet<PartitionId> = ended.chain(moving).collect();
    let lately = Duration::from_secs(lately.unsigned_abs());
    let hidden = master.live().gains.hidden_within(lately, master.env.now());
    let shown_again = hidden.into_iter().filter(|id| !ids.contains(id));
    clear_reported(master, term, ids.iter().copied().chain(shown_again)).await;
    super::replica_meta::remove_forgotten_of(master, term, ids.into_iter()).await;
}

/// Clears the flag of all partitions that report it without need.
pub(crate) async fn clear_repairing_flags(master: &Master, term: Term) {
    clear_reported(master, term, master.state().data_partitions.keys().copied()).await;
}

async fn clear_reported(
    master: &Master,
    term: Term,
    ids: impl Iterator<Item = PartitionId> + Send,
) {
    let mut flagged: Vec<PartitionId> = {
        let reports = master.reports();
        let is_flagged =
            |id: &PartitionId| reports.data_partition(*id).is_some_and(|it| it.is_repairing());
        ids.filter(is_flagged).collect()
    };
    flagged.retain(|id| !Replicas { master, id: *id }.refuse_appends());
    if flagged.is_empty() || !still_leads(master, term).await {
        return;
    }
    let clear = |id| async move {
        if master.ready_term() == Some(term) {
            end_repairing(master, id).await;
        }
    };
    stream::iter(flagged).for_each_concurrent(limits::moves_at_a_time(), clear).await;
}
