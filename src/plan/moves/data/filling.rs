//! The steps from an empty data replica to a verified one.
//!
//! Its raft is stopped while it copies, so it is a silent member: one more host that fails costs the
//! group its majority. Then the attempt is given up at once, which gives the majority back.

use super::View;
use crate::cluster::broken::is_broken;
use crate::cluster::capability::may_copy;
use crate::cluster::partition::{is_lost, life};
use crate::cluster::replica_life::Life;
use crate::integrity::copies::{is_complete, is_stale};
use crate::model::{DataPartition, Ending, PartitionKind, PartitionStatus, Phase};
use crate::moves::{Action, Ask, MoveChange, allowed, finish, wait};
use crate::mutants::mutant;
use crate::placement::room::{RESERVED_WITHIN, lacks_room, may_be_reserved};
use crate::volumes::fence;
use crate::waits::Reason;
use crate::wire::reply::{ApiError, Lack};
use std::time::Duration;

pub(super) fn creating(view: &View<'_>, dp: &DataPartition) -> Action {
    let mv = view.mv;
    let on = mv.to.addr.clone();
    if let Some(wait) = view.resting() {
        return wait;
    }
    if mv.restores() {
        return Action::Ask(Ask::Restore { on, disk: mv.backup_disk.clone() });
    }
    view.not_yet().or_else(|| other_source(view, dp)).unwrap_or(Action::Ask(Ask::Create { on }))
}

/// The node lacks room only because of what it reserves for other new replicas, which ends soon.
pub(super) fn awaits_room(view: &View<'_>, why: &ApiError) -> bool {
    let is_reserved = |dp| may_be_reserved(&view.cluster, dp, Some(&view.mv.to.addr));
    lacks_room(why)
        && view.lasted() < RESERVED_WITHIN
        && !view.needs_target()
        && view.partition.is_some_and(is_reserved)
}

pub(super) fn next(view: &View<'_>, dp: &DataPartition) -> Action {
    let (mv, cluster) = (view.mv, &view.cluster);
    let to = mv.to.addr.as_str();
    let give_up = |why: String| Action::Change(MoveChange::Reject { why: ApiError::internal(why) });
    let (mut from, all) = view.old_hosts();
    let old = view.old_quorum();
    if all == 0 {
        // A v3.5.3 master has removed the old replica. Nothing is left to compare this one with.
        return finish(Ending::Done, None);
    }
    if allowed::has_unheard_hosts(cluster, dp) && from.len() < all {
        return wait(Reason::NewMasterLeader);
    }
    let is_silent = mv.phase != Phase::Verifying || view.leader().is_none();
    if is_silent
        && view.needs_target()
        && old.holds()
        && !mutant!("a silent member stays when a host dies")
    {
        let lost = dp.hosts.iter().find(|host| *host != to && !from.contains(host));
        let lost = lost.map_or("a host", String::as_str);
        return give_up(format!(
            "the replica on {lost} is down, and the raft group has no quorum with {to} as a member"
        ));
    }
    // A v3.5.3 master may have stopped between adding the member and creating its replica.
    if dp.disk_on(to).is_none() && view.replica(to).is_none() && is_lost(cluster, dp, to) {
        return give_up(format!("New replica {to} was never created"));
    }
    if life(cluster, dp, to) == Life::Unknown {
        return wait(Reason::NoReport { to: to.to_owned() });
    }
    let is_damaged =
        |host: &String| !is_complete(cluster.state, (PartitionKind::Data, dp.partition_id), host);
    if life(cluster, dp, to) != Life::Live {
        // It will not come back, and meanwhile a group of two has no quorum.
        if is_broken(cluster, dp, to) && old.holds() && !from.iter().all(is_damaged) {
            return give_up(format!("New replica {to} is on a broken disk"));
        }
        // Priming and copy reopen the replica. Meanwhile its node reports it as unavailable, or not at all.
        let reopens = mv.phase != Phase::Verifying;
        let replica =
            view.replica(to).filter(|it| reopens || it.status != PartitionStatus::UNAVAILABLE);
        let heard = replica.map(|replica| replica.heard_at()).max(view.memory.since);
        let silence = cluster.now.saturating_sub(heard.unwrap_or(cluster.now));
        if silence > cluster.rules.data_replica_timeout {
            return give_up(format!("New replica {to} is unavailable"));
        } else if !cluster.reports.data_liveness(to, cluster.now).is_active() {
            return wait(Reason::TargetDown { to: to.to_owned() });
        } else if !reopens {
            return wait(Reason::NotAvailable { to: to.to_owned() });
        }
    }
    if mv.is_paused {
        if from.len() < all && old.holds() {
            return give_up(
                "a replica is down, and the paused copy would hold up its repair".into(),
            );
        }
        return wait(Reason::Paused);
    }
    if let Err(why) = may_copy(cluster, dp, "") {
        return view.beside_old_node(why);
    }
    // A Go master has begun the move, or a node was downgraded. The next attempt has a fence.
    if fence::is_needed(cluster.reports, from.iter().chain([&mv.to.addr])) && !mv.fence.is_on {
        let why = "appends may have bypassed the copy, because a node is older than v3.5.2";
        return match from.len() == all {
            true => give_up(why.into()),
            false => wait(Reason::OldNode { why: format!("{why}, and a host is down") }),
        };
    }
    // A node need not report its disk after one error, and no retry can succeed.
    if let Some(why) = view.failing_for(Duration::ZERO).filter(|it| it.lacks(Lack::WorkingDisk))
        && old.holds()
        && !from.iter().all(is_damaged)
    {
        return give_up(why.to_string());
    }
    let patience = match mv.phase {
        Phase::Repairing => cluster.state.settings.effective_dp_repair_time_out(),
        _ => cluster.rules.data_replica_timeout,
    };
    // Without a majority it cannot be verified, and may be one of the last two copies.
    let is_spare = mv.phase != Phase::Verifying || old.holds();
    if let Some(why) = view.failing_for(patience).filter(|_| is_spare) {
        return give_up(format!("Decommission target node {to} repair timeout: {why}"));
    }
    from.sort_by_key(is_damaged);
    let Some(first) = from.first().filter(|host| !is_damaged(host) || from.len() == all) else {
        return wait(Reason::NoCompleteSource);
    };
    if let Some(next) = view.resting().or_else(|| other_source(view, dp)) {
        return next;
    }
    // Reports are seconds old, so each one is acted on once.
    let is_news = view.replica(to).map(|replica| replica.heard_at()) > view.memory.asked_at;
    if view.leader().as_deref() == Some(to) && is_news {
        return Action::Ask(Ask::Lead { on: first.clone() });
    }
    Action::Ask(match mv.phase {
        Phase::Priming => Ask::Prime { from },
        Phase::Repairing => Ask::Copy { from },
        _ => Ask::Verify { from },
    })
}

/// Nodes copy from the first host by their own timers, so that must be a good one.
fn other_source(view: &View<'_>, dp: &DataPartition) -> Option<Action> {
    let (cluster, key) = (&view.cluster, (PartitionKind::Data, dp.partition_id));
    let is_good = |host: &&String| {
        is_complete(cluster.state, key, host) && life(cluster, dp, host) == Life::Live
    };
    let best = dp.hosts.iter().filter(is_good).min_by_key(|it| is_stale(cluster.state, dp, it));
    let host = best.filter(|host| Some(*host) != dp.hosts.first())?;
    (!mutant!("a dead host stays the source of repairs"))
        .then(|| Action::Change(MoveChange::RepairedFrom { host: host.clone() }))
}
