//! Decides the steps of moves of data replicas, and changes their records.

use super::movable::{is_relieved, leftover, Effect, Movable, MoveOf, Stamp};
use super::{
    advance, allowed, finish, source, wait, wait_until, AfterAnswer, Answer, Ask, MoveChange, Next,
};
use super::{
    BEGIN_AFTER_SECS, ELECTED_WITHIN, ELECTIONS_MAX, ELECTION_INTERVAL, FAILURES_MAX, IN_DOUBT_FOR,
    JOINED_AFTER, JOINS_FIRST_BYTES_MAX, JOIN_TRIES, PATIENCE_SECS, RETRY_AFTER_SECS,
    RETRY_LACKING_AFTER, ROLLBACKS_MAX, SOURCE_BACK_WITHIN, SOURCE_SILENT_MAX,
};
use crate::model::{
    DataPartition, DecommissionStatus, DecommissionStatusRecord, DecommissionType, Ending, Move,
    PartitionStatus, Phase, ReplicaDisk, RestoreReplica, Task, NEVER,
};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::life::Life;
use crate::plan::partition::{life, Partition};
use crate::plan::reports::DataReplica;
use crate::plan::volume::may_be_removed;
use crate::wire::peer::Peer;
use crate::wire::reply::{fault, Fault};
use std::time::Duration;

type View<'a> = MoveOf<'a, DataPartition>;

impl Movable for DataPartition {
    fn next(&self, view: &View<'_>) -> Next {
        match view.mv.phase {
            Phase::Waiting => waiting(view, self),
            Phase::Leaving => leaving(view, self),
            Phase::Joining => joining(view, self),
            Phase::Creating => creating(view, self),
            Phase::Repairing => repairing(view, self),
            Phase::Electing => electing(view),
            Phase::Retracting => retracting(view, self),
            Phase::Deleting => view.deleting(),
        }
    }

    fn after_answer(view: &View<'_>, ask: &Ask, answer: Answer) -> AfterAnswer {
        let (mv, doubt) = (view.mv, view.in_doubt());
        let may_have_left = doubt || mv.phase == Phase::Retracting || is_relieved(mv);
        let lacks_its_source =
            mv.task == Task::Replace && view.partition.is_some_and(|dp| !dp.has_host(&mv.from));
        AfterAnswer::Change(match (ask, answer) {
            (Ask::RemoveMember { .. }, Answer::No(why)) if !may_have_left => failed(view, why),
            (Ask::AddMember { .. }, Answer::No(why))
                if doubt || !lacks_its_source || view.memory.asked >= JOIN_TRIES =>
            {
                not_joined(view, why)
            }
            (Ask::Create { joins_first, .. }, Answer::Done(disk)) => {
                MoveChange::Created { disk, joined: *joins_first }
            }
            (Ask::Restore { disk, .. }, Answer::Done(_)) => {
                MoveChange::Created { disk: disk.clone(), joined: true }
            }
            (Ask::Create { .. }, Answer::No(why)) if mv.phase == Phase::Retracting => {
                return AfterAnswer::Again(why)
            }
            (Ask::Delete { .. }, answer) if mv.phase == Phase::Retracting => {
                return match answer {
                    Answer::Unknown(why) => AfterAnswer::InDoubt(why),
                    _ => AfterAnswer::Again(Fault::internal("the replica is created anew")),
                }
            }
            (Ask::Create { .. } | Ask::Restore { .. }, Answer::No(why)) => {
                MoveChange::Retract { why, doubtful: doubt }
            }
            (ask, answer) => return view.after_usual_answer(ask, answer),
        })
    }

    fn change(&mut self, change: &MoveChange, mv: &mut Move, stamp: &Stamp, effect: &mut Effect) {
        let dp = self;
        match change {
            MoveChange::Begin { to, repaired_from } => begin(mv, dp, to, repaired_from, stamp),
            MoveChange::Left => {
                take_off(dp, &mv.from);
                dp.offline_peer_id = 0;
                effect.left = Some(leftover(mv, &mv.from, stamp.in_doubt, stamp));
                match mv.task {
                    Task::Replace if !mv.to.addr.is_empty() => {
                        advance(mv, Phase::Joining);
                    }
                    Task::Replace | Task::Relay => {
                        effect.ending = Some(Ending::Done);
                        end(mv, dp, Ending::Done, None, stamp);
                    }
                    _ => {
                        if !dp.is_recover
                            && stamp.wanted == 2
                            && dp.replica_num == 3
                            && dp.hosts.len() == 2
                        {
                            dp.replica_num = 2;
                        }
                        advance(mv, Phase::Deleting);
                    }
                }
            }
            MoveChange::Joined => {
                dp.add_host(&mv.to);
                advance(mv, Phase::Creating);
            }
            MoveChange::Created { disk, .. } if mv.restores() => {
                // The nodes repair a restored replica by themselves, as in v3.5.3.
                dp.replicas.retain(|replica| replica.addr != mv.to.addr);
                dp.replicas.push(ReplicaDisk::new(&mv.to.addr, disk));
                effect.ending = Some(Ending::Done);
                end(mv, dp, Ending::Done, None, stamp);
            }
            MoveChange::Created { disk, joined } => {
                mv.joined_first = *joined;
                created(mv, dp, disk, stamp);
            }
            MoveChange::RepairedFrom { host } => {
                dp.hosts.edit(|hosts| hosts.sort_by_key(|other| other != host))
            }
            MoveChange::CaughtUp if mv.task == Task::Relay => {
                dp.special_replica_decommission_step = 3;
                advance(mv, Phase::Electing);
            }
            MoveChange::CaughtUp => {
                effect.ending = Some(Ending::Done);
                end(mv, dp, Ending::Done, None, stamp);
            }
            MoveChange::Elected => {
                dp.special_replica_decommission_step = 4;
                dp.offline_peer_id = mv.from_id.0;
                advance(mv, Phase::Leaving);
            }
            MoveChange::Retract { why, doubtful } => {
                mv.error = why.to_string();
                mv.doubtful |= *doubtful;
                dp.offline_peer_id = 0;
                if mv.task.is_decommission() {
                    dp.decommission_need_rollback = true;
                    dp.decommission_error_message = why.to_string().into();
                    status(dp, DecommissionStatus::FAIL, "rollback", &why.msg, stamp);
                }
                advance(mv, Phase::Retracting);
            }
            MoveChange::Retracted => retracted(mv, dp, effect, stamp),
            MoveChange::Later { why } => {
                later(mv, dp, why, stamp);
            }
            MoveChange::Fail { condition, why } => {
                effect.ending = Some(Ending::Failed);
                fail(mv, dp, why, condition, stamp);
            }
            MoveChange::Finish { ending, why, .. } => end(mv, dp, *ending, why.as_ref(), stamp),
        }
    }
}

fn waiting(view: &View<'_>, dp: &DataPartition) -> Next {
    let (mv, cluster) = (view.mv, &view.cluster);
    let from_is_gone = !dp.has_host(&mv.from);
    let in_secs = |secs: i64| cluster.now + Duration::from_secs(secs.max(0).unsigned_abs());
    if dp.is_discard || cluster.state.volumes.get(&dp.vol_id).is_none_or(|v| may_be_removed(v)) {
        return finish(Ending::Done, None);
    }
    if from_is_gone && dp.hosts.len() >= usize::from(dp.replica_num) {
        return finish(Ending::Done, None);
    }
    if dp.decommission_status == DecommissionStatus::PAUSE {
        return wait("paused: ask for the decommission again to resume it");
    }
    let begin = secs_left(mv.asked, BEGIN_AFTER_SECS, cluster.wall_secs);
    if begin > 0 {
        return wait_until(
            "the move begins within 5 s: moves requested together are sorted by weight",
            in_secs(begin),
        );
    }
    let between =
        if from_is_gone { RETRY_LACKING_AFTER.as_secs() as i64 } else { RETRY_AFTER_SECS };
    let again = secs_left(dp.decommission_retry_time, between, cluster.wall_secs);
    if again > 0 {
        return wait_until(format!("the move restarts in {again} s: {}", mv.error), in_secs(again));
    }
    if allowed::has_unheard_hosts(cluster, dp) {
        return wait("the leader is new: all hosts report to it within seconds");
    }
    if !mv.raft_force && !from_is_gone {
        if let Err(why) =
            allowed::may_be_replaced(cluster, dp, &mv.from, dp.decommission_retry >= 1)
        {
            let due =
                if mv.failures == 0 { mv.asked } else { dp.decommission_retry_time + between };
            return match secs_left(due, PATIENCE_SECS, cluster.wall_secs) {
                0 => Next::Change(failed(view, why)),
                _ => wait(format!("{} cannot leave yet: {why}", mv.from)),
            };
        }
    }
    Next::Begin
}

/// Seconds left of a pause. 0 if it begins so far ahead that the wall clock must have jumped.
fn secs_left(began: i64, pause: i64, wall_secs: i64) -> i64 {
    let left = began.saturating_add(pause).saturating_sub(wall_secs);
    if left > 2 * pause {
        0
    } else {
        left
    }
}

fn leaving(view: &View<'_>, dp: &DataPartition) -> Next {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    let doubt = view.in_doubt();
    let is_early =
        mv.task.is_decommission() && view.lasted().as_secs() < PATIENCE_SECS.unsigned_abs();
    let give_up = |why: Fault| match doubt || is_relieved(mv) || is_early {
        // The move cannot be given up: the replica may have left already, or its replacement is
        // there. In the first minute a missing host may return.
        true => wait(format!("{} cannot leave now: {why}", mv.from)),
        false => Next::Change(failed(view, why)),
    };
    if let Err(why) = allowed::healthy_replica_is_left(cluster, dp, &mv.from) {
        return give_up(why);
    }
    if let Err(why) = allowed::majority_is_left(cluster, dp, &mv.from) {
        return wait(format!("{} cannot leave yet: {why}", mv.from));
    }
    let via = match view.leader() {
        Some(leader) => vec![leader],
        None if mv.raft_force => {
            dp.hosts.iter().filter(|host| **host != mv.from).cloned().collect()
        }
        None => return give_up(fault::NO_LEADER),
    };
    Next::Ask(Ask::RemoveMember { via, peer: source(&dp.peers, mv), force: mv.raft_force })
}

fn joining(view: &View<'_>, dp: &DataPartition) -> Next {
    let mv = view.mv;
    if dp.has_host(&mv.to.addr) {
        return Next::Change(MoveChange::Joined);
    }
    if let Some(wait) = view.resting() {
        return Next::Wait(wait);
    }
    if let Err(why) = allowed::may_gain(&view.cluster, dp, &mv.to.addr) {
        return Next::Change(not_joined(view, why));
    }
    if allowed::keeps_majority(&view.cluster, dp).is_none() {
        return wait("the leader is new: the other hosts report to it within seconds");
    }
    let via = match view.leader() {
        Some(leader) => vec![leader],
        None if view.is_young() => {
            return wait("the leader is new: the raft group's leader reports to it within seconds")
        }
        None => match view
            .memory
            .since
            .map(|since| since + ELECTED_WITHIN)
            .filter(|elected| view.cluster.now < *elected)
        {
            Some(elected) => return wait_until("the raft group elects a leader", elected),
            None => dp.hosts.to_vec(),
        },
    };
    Next::Ask(Ask::AddMember { via, peer: mv.to.clone() })
}

fn creating(view: &View<'_>, dp: &DataPartition) -> Next {
    let mv = view.mv;
    if let Some(wait) = view.resting() {
        return Next::Wait(wait);
    }
    if mv.restores() {
        return Next::Ask(Ask::Restore { on: mv.to.addr.clone(), disk: mv.backup_disk.clone() });
    }
    match other_source(view, dp, Duration::ZERO) {
        Some(host) => Next::Change(MoveChange::RepairedFrom { host }),
        None => create(view, dp),
    }
}

/// The size of the data decides how the new replica gets it, unless the raft group has no majority
/// without the new member: then that joins first.
fn create(view: &View<'_>, dp: &DataPartition) -> Next {
    match source_of_repair(view, dp) {
        None if view.is_young() => {
            wait("the leader is new: the other hosts report their sizes to it within seconds")
        }
        first => Next::Ask(Ask::Create {
            on: view.mv.to.addr.clone(),
            joins_first: view.needs_target(Duration::ZERO)
                || first.is_some_and(|first| first.contents.used <= JOINS_FIRST_BYTES_MAX),
        }),
    }
}

fn not_joined(view: &View<'_>, why: Fault) -> MoveChange {
    match view.in_doubt() {
        true => MoveChange::Retract { why, doubtful: true },
        false => failed(view, why),
    }
}

/// Waits for the repair of the new replica. Gives up if the source is down or nothing progresses.
fn repairing(view: &View<'_>, dp: &DataPartition) -> Next {
    let (mv, cluster) = (view.mv, &view.cluster);
    let to = mv.to.addr.as_str();
    let retract = |why: String| {
        Next::Change(MoveChange::Retract { why: Fault::internal(why), doubtful: false })
    };
    // A member without a replica is no repair that could be resumed: it is taken back.
    if dp.decommission_status == DecommissionStatus::PAUSE && view.replica(to).is_some() {
        return wait("paused: ask for the decommission again to resume it");
    }
    // One that joined later copies from the host that was the first when it was created.
    if let Some(host) = other_source(view, dp, SOURCE_BACK_WITHIN).filter(|_| mv.joined_first) {
        return Next::Change(MoveChange::RepairedFrom { host });
    }
    if !mv.joined_first && view.leader().is_none() && view.needs_target(SOURCE_BACK_WITHIN) {
        return retract(format!("the raft group needs {to} before its replica is complete"));
    }
    let first = source_of_repair(view, dp);
    if let Some(next) =
        first.zip(view.replica(to)).and_then(|(first, replica)| hurry(view, first, replica))
    {
        return next;
    }
    let Some(replica) = view.replica(to).filter(|r| !r.assumed) else {
        return match view.lasted() > cluster.rules.data_replica_timeout {
            true => retract(format!("New replica {to} is unavailable")),
            false => wait_until(
                format!("{to} has not reported yet, and is given up after its time-out"),
                cluster.now + Duration::from_secs(60),
            ),
        };
    };
    if replica.status == PartitionStatus::UNAVAILABLE
        || cluster.now.saturating_sub(replica.heard_at()) > cluster.rules.data_replica_timeout
    {
        return retract(format!("New replica {to} is unavailable"));
    }
    if is_complete(mv, replica) {
        return match life(cluster, dp, to) {
            Life::Live => Next::Change(MoveChange::CaughtUp),
            _ => wait(format!("{to} is down: start it, or it is given up after its time-out")),
        };
    }
    if let Some(first) = first {
        let addr = &first.addr;
        if first.contents.trigger_disk_error {
            return retract(format!("Decommission target node {to} cannot finish recover for host[0] {addr} is unavailable"));
        }
        if replica.heard_at().saturating_sub(first.heard_at()) > SOURCE_SILENT_MAX {
            return retract(format!(
                "Decommission target node {to} cannot finish recover for host[0] {addr} is down "
            ));
        }
    }
    let reported = view
        .cluster
        .reports
        .data_partition(mv.partition)
        .and_then(|p| p.more.recover_updated_wall_secs);
    let progressed = reported.unwrap_or(mv.since).max(mv.since);
    let timeout = cluster.state.settings.effective_dp_repair_time_out().as_secs() as i64;
    if cluster.wall_secs - progressed > timeout {
        return retract(format!("Decommission target node {to} repair timeout"));
    }
    let left = Duration::from_secs((progressed + timeout - cluster.wall_secs).unsigned_abs() + 1);
    wait_until(
        format!("{to} is at {:.0} % of its repair", replica.contents.repair_progress * 100.0),
        cluster.now + left,
    )
}

/// The source of the repair: the replica on the first host that is not the new one.
fn source_of_repair<'a>(view: &View<'a>, dp: &DataPartition) -> Option<&'a DataReplica> {
    dp.hosts.iter().find(|host| **host != view.mv.to.addr).and_then(|host| view.replica(host))
}

/// The host that should repair the new replica in place of the first one, whose disk is broken or
/// which has been dead for so long.
fn other_source(view: &View<'_>, dp: &DataPartition, patience: Duration) -> Option<String> {
    let (cluster, to) = (&view.cluster, &view.mv.to.addr);
    let first = dp.hosts.iter().find(|host| *host != to)?;
    let replica = view.replica(first);
    let is_broken = replica.is_some_and(|replica| replica.contents.trigger_disk_error);
    let is_lost = life(cluster, dp, first) == Life::Dead && view.silence(first) >= patience;
    if !is_broken && !is_lost || mutant!("a dead host stays the source of repairs") {
        return None;
    }
    let is_good = |host: &&String| *host != first && allowed::is_healthy(cluster, dp, host);
    dp.hosts.iter().find(is_good).cloned()
}

fn is_complete(mv: &Move, replica: &DataReplica) -> bool {
    if mv.joined_first {
        replica.has_heard_of_its_repair()
    } else {
        replica.is_repaired()
    }
}

/// Speeds the repair up: asks the nodes at once for what they do when their timers expire. Asks
/// again only after a newer report.
fn hurry(view: &View<'_>, first: &DataReplica, replica: &DataReplica) -> Option<Next> {
    let (mv, memory, now) = (view.mv, view.memory, view.cluster.now);
    if is_complete(mv, replica) || memory.asked_at.is_some_and(|at| replica.heard_at() <= at) {
        return None;
    }
    let to = mv.to.addr.clone();
    if memory.done || (!mv.joined_first && replica.contents.repair_progress >= 1.0) {
        return Some(Next::Ask(Ask::EndRepair { of: to }));
    }
    let at = match memory.asked_at {
        _ if !mv.joined_first => return None,
        // It may still run: two repairs of one extent should not overlap.
        Some(asked) if memory.in_doubt => asked + IN_DOUBT_FOR,
        _ => memory.since.unwrap_or_default() + JOINED_AFTER,
    };
    Some(if now < at {
        wait_until(format!("{to} joins the raft group within seconds"), at)
    } else {
        Next::Ask(Ask::Repair { on: to, from: first.addr.to_string() })
    })
}

fn electing(view: &View<'_>) -> Next {
    if view.leader().is_some() {
        return Next::Change(MoveChange::Elected);
    }
    if view.memory.asked >= ELECTIONS_MAX {
        let to = &view.mv.to.addr;
        return Next::Change(MoveChange::Retract {
            why: Fault::internal(format!("wait leader selection  new addr {to}  timeout")),
            doubtful: false,
        });
    }
    match view.memory.asked_at.map(|at| at + ELECTION_INTERVAL).filter(|at| *at > view.cluster.now)
    {
        Some(at) => wait_until("the raft group has no leader: start its other nodes", at),
        None => Next::Ask(Ask::Lead { on: view.mv.to.addr.clone() }),
    }
}

fn retracting(view: &View<'_>, dp: &DataPartition) -> Next {
    let (mv, cluster) = (view.mv, &view.cluster);
    if let Some(wait) = view.not_yet() {
        return wait;
    }
    if dp.has_host(&mv.to.addr) {
        if let Err(why) = allowed::healthy_replica_is_left(cluster, dp, &mv.to.addr) {
            return wait(format!("{} cannot be removed again: {why}", mv.to.addr));
        }
    }
    // One that joins when it is complete may have done so meanwhile, and given the group a leader.
    let is_complete = view.replica(&mv.to.addr).is_some_and(DataReplica::is_repaired);
    let has_joined = mv.joined_first || is_complete && view.leader().is_some();
    let stays = has_joined && view.keeps_target() && is_member(view, dp) == Some(true);
    if let (true, Some(disk)) = (stays, dp.disk_on(&mv.to.addr)) {
        return Next::Change(MoveChange::Created {
            disk: disk.to_owned(),
            joined: mv.joined_first,
        });
    }
    // One replica and a new member without one have no majority, so the member is removed by force.
    // That is safe: the one replica has everything that was committed.
    let others: Vec<String> =
        dp.hosts.iter().filter(|host| **host != mv.to.addr).cloned().collect();
    let leader = view.leader();
    let force = mv.raft_force || (leader.is_none() && others.len() == 1);
    let via = match leader {
        Some(leader)
            if force
                || !view.needs_target(Duration::ZERO)
                || is_member(view, dp) == Some(false) =>
        {
            vec![leader]
        }
        None if force => others,
        // The answer to its joining was lost. Only a recorded host gets a replica.
        None if stays_member(view, dp) && !dp.has_host(&mv.to.addr) => {
            return Next::Change(MoveChange::Joined)
        }
        // With its replica the new member gives the raft group the majority that it lacks. One that
        // waits to be complete never joined, and is created anew.
        None if stays_member(view, dp) => {
            return match !mv.joined_first && life(cluster, dp, &mv.to.addr) == Life::Live {
                true => Next::Ask(Ask::Delete { on: mv.to.addr.clone(), force: false, lead: None }),
                false => create(view, dp),
            }
        }
        _ => return view.needed(),
    };
    Next::Ask(Ask::RemoveMember { via, peer: mv.to.clone(), force })
}

/// The new member is up, and no late request can remove it any more.
fn stays_member(view: &View<'_>, dp: &DataPartition) -> bool {
    let (to, Cluster { reports, now, .. }) = (view.mv.to.addr.as_str(), view.cluster);
    !view.mv.restores()
        && reports.liveness(DataPartition::KIND, to, now).is_active()
        && is_member(view, dp) == Some(true)
}

/// Whether the raft group has the new member. `None` as long as a late request can change that.
fn is_member(view: &View<'_>, dp: &DataPartition) -> Option<bool> {
    let asked = view.memory.asked_at.unwrap_or_default();
    allowed::is_member(&view.cluster, dp, &view.mv.to.addr, asked).filter(|_| view.is_settled())
}

/// An attempt failed and left nothing behind.
fn failed(view: &View<'_>, why: Fault) -> MoveChange {
    let mv = view.mv;
    let gives_up = |dp: &DataPartition| {
        (mv.cancelled || dp.decommission_retry + 1 >= FAILURES_MAX) && dp.has_host(&mv.from)
    };
    let finally = view.partition.is_none_or(gives_up);
    match mv.task {
        Task::Add | Task::Remove => {
            MoveChange::Finish { ending: Ending::Failed, why: Some(why), confirmed: false }
        }
        _ if finally => {
            MoveChange::Finish { ending: Ending::Failed, why: Some(why), confirmed: false }
        }
        _ => MoveChange::Later { why },
    }
}

fn take_off(dp: &mut DataPartition, addr: &str) {
    dp.remove_host(addr);
    dp.replicas.retain(|replica| replica.addr != addr);
}

/// Records a status and its reason, as v3.5.3 does.
fn status(
    dp: &mut DataPartition,
    status: DecommissionStatus,
    condition: &str,
    error: &str,
    stamp: &Stamp,
) {
    dp.decommission_status = status;
    dp.decommission_status_update_records.push(DecommissionStatusRecord {
        condition: condition.to_owned(),
        status: status.text(),
        time: stamp.text.clone(),
        err_message: error.to_owned(),
        ..DecommissionStatusRecord::default()
    });
}

fn begin(
    mv: &mut Move,
    dp: &mut DataPartition,
    to: &Peer,
    repaired_from: &(String, String),
    stamp: &Stamp,
) {
    mv.to = to.clone();
    (mv.repaired_from, mv.repaired_from_disk) = repaired_from.clone();
    if mv.task.is_decommission() {
        dp.decommission_dst_addr = to.addr.as_str().into();
        status(dp, DecommissionStatus::PREPARE, "begin", "", stamp);
    }
    if mv.task == Task::Replace
        && !mv.raft_force
        && dp.has_host(&mv.from)
        && allowed::lacks_replica(dp, stamp.wanted)
    {
        mv.task = Task::Relay;
    }
    if mv.task == Task::Relay {
        dp.special_replica_decommission_step = 1;
    }
    let leaves = mv.task.takes_away()
        && !is_relieved(mv)
        && (mv.task == Task::Remove || dp.has_host(&mv.from));
    if leaves {
        dp.offline_peer_id = mv.from_id.0;
    }
    advance(mv, if leaves { Phase::Leaving } else { Phase::Joining });
}

fn created(mv: &mut Move, dp: &mut DataPartition, disk: &str, stamp: &Stamp) {
    let to = mv.to.addr.clone();
    dp.replicas.retain(|replica| replica.addr != to);
    dp.replicas.push(ReplicaDisk::new(&to, disk));
    dp.status = PartitionStatus::READ_ONLY;
    dp.is_recover = true;
    dp.recover_start_time = stamp.secs;
    dp.recover_update_time = stamp.secs;
    dp.decommission_dst_addr = to.into();
    let condition = match mv.task {
        Task::Add if mv.to_given => {
            dp.decommission_type = DecommissionType::MANUAL_ADD_REPLICA;
            "manualAddReplica"
        }
        Task::Add => {
            dp.decommission_type = DecommissionType::AUTO_ADD_REPLICA;
            "autoAddReplica"
        }
        Task::Relay => {
            dp.special_replica_decommission_step = 2;
            "addDataReplica"
        }
        _ => "addDataReplica",
    };
    status(dp, DecommissionStatus::RUNNING, condition, "", stamp);
    advance(mv, Phase::Repairing);
}

/// The target was removed again. Tries another one later, or fails after [`ROLLBACKS_MAX`] of them.
fn retracted(mv: &mut Move, dp: &mut DataPartition, effect: &mut Effect, stamp: &Stamp) {
    match mutant!("rollback of a move forgets peers") {
        false => take_off(dp, &mv.to.addr),
        true => dp.hosts.retain(|host| *host != mv.to.addr),
    }
    effect.left = Some(leftover(mv, &mv.to.addr, mv.doubtful, stamp));
    dp.is_recover = false;
    let why = Fault::internal(mv.error.clone());
    if !mv.task.is_decommission() {
        effect.ending = Some(if mv.cancelled { Ending::Cancelled } else { Ending::Failed });
        return end(mv, dp, Ending::Failed, Some(&why), stamp);
    }
    dp.decommission_need_rollback = false;
    dp.decommission_need_rollback_times += 1;
    dp.special_replica_decommission_step = 0;
    let has_source = dp.has_host(&mv.from);
    if mv.cancelled && has_source {
        effect.ending = Some(Ending::Cancelled);
        return end(mv, dp, Ending::Cancelled, None, stamp);
    }
    if dp.decommission_need_rollback_times >= ROLLBACKS_MAX && has_source {
        effect.ending = Some(Ending::Failed);
        return end(mv, dp, Ending::Failed, Some(&why), stamp);
    }
    dp.decommission_need_rollback_times = dp.decommission_need_rollback_times.min(ROLLBACKS_MAX);
    later(mv, dp, &why, stamp);
}

/// Back to the start of a decommission.
fn later(mv: &mut Move, dp: &mut DataPartition, why: &Fault, stamp: &Stamp) {
    mv.failures += 1;
    mv.error = why.to_string();
    mv.doubtful = false;
    (mv.repaired_from, mv.repaired_from_disk) = Default::default();
    if !mv.to_given {
        mv.to = Peer::default();
        dp.decommission_dst_addr = "".into();
    }
    dp.offline_peer_id = 0;
    dp.decommission_retry += 1;
    dp.decommission_retry_time = stamp.secs;
    dp.decommission_error_message = why.to_string().into();
    status(dp, DecommissionStatus::MARKED, "retry", &why.msg, stamp);
    advance(mv, Phase::Waiting);
}

/// Ends a decommission as failed. The record keeps its fields, so that operators see what failed.
fn fail(mv: &mut Move, dp: &mut DataPartition, why: &Fault, condition: &str, stamp: &Stamp) {
    mv.error = why.to_string();
    dp.offline_peer_id = 0;
    dp.decommission_error_message = why.to_string().into();
    dp.decommission_need_rollback = false;
    dp.decommission_need_rollback_times = ROLLBACKS_MAX;
    dp.restore_replica = RestoreReplica::STOP;
    let disk = format!("{}_{}", dp.decommission_src_addr, dp.decommission_src_disk_path);
    *dp.decommission_disk_retry_map.entry(disk).or_default() += 1;
    status(dp, DecommissionStatus::FAIL, condition, &why.msg, stamp);
}

/// Ends a move in the partition's record.
fn end(mv: &mut Move, dp: &mut DataPartition, ending: Ending, why: Option<&Fault>, stamp: &Stamp) {
    if let Some(why) = why {
        mv.error = why.to_string();
    }
    dp.offline_peer_id = 0;
    let disk = format!("{}_{}", dp.decommission_src_addr, dp.decommission_src_disk_path);
    match (mv.task, ending) {
        (Task::Remove, _) => {}
        // As in v3.5.3 a failed request leaves the flag set; it blocks the next one until a reset.
        (Task::Add, Ending::Failed) if mv.phase <= Phase::Joining && mv.leaves_flag() => {}
        (Task::Add, _) => {
            dp.decommission_dst_addr = "".into();
            dp.decommission_type = DecommissionType::INITIAL;
            dp.decommission_status = DecommissionStatus::INITIAL;
            dp.decommission_status_update_records.clear();
            dp.is_recover = false;
            if ending != Ending::Failed || !mv.leaves_flag() {
                dp.restore_replica = RestoreReplica::STOP;
            }
        }
        (_, Ending::Failed) => {
            let why = why.cloned().unwrap_or_else(|| Fault::internal("failed"));
            fail(mv, dp, &why, "failed", stamp);
        }
        _ => {
            dp.reset_decommission();
            dp.restore_replica = RestoreReplica::STOP;
            dp.recover_update_time = NEVER;
            if ending == Ending::Done {
                dp.decommission_disk_retry_map.remove(&disk);
            }
        }
    }
}
