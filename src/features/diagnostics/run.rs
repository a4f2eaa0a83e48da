//! Watches the health of the cluster, and prepares a node for its restart.

pub(crate) mod approvals;
pub(crate) mod forecast;
pub(super) mod steering;

use super::rules::health::{self, Health, Known, Masters, Symptom, incidents, mutes};
use super::rules::leaders::led_by;
use super::rules::zones::Zones;
use super::rules::{stops, writable};
use crate::features::diagnostics::rules::tolerance::{Tolerance, has_racks};
use crate::ids::PartitionId;
use crate::master::group::standby::Reason;
use crate::master::live::Live;
use crate::master::nodes::fresh::report_now;
use crate::master::nodes::heartbeat::send_heartbeat_now;
use crate::master::replicas::leaders::ask_to_lead;
use crate::master::replicas::replica::Replicas;
use crate::master::{Master, mirror};
use crate::model::{Muted, PartitionKind, Record, Silence};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::reports::NodeKey;
use crate::plan::volumes::findings::Found;
use crate::state::{State, Txn};
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::wire::reply::ApiError;
use futures::stream::{self, StreamExt};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Problems, nodes and zones that operators need not be told of, at the same time.
pub const QUIETS_MAX: usize = 1_000;

/// With the checks before and after, clients wait no longer for a reply.
const WITHIN: Duration = Duration::from_secs(14);
const AT_A_TIME: usize = 16;
/// A node has reported its leaders again by then.
const LOOKS_AGAIN_AFTER: Duration = Duration::from_secs(2);

/// What needs care now, and since when.
pub fn health(master: &Master) -> Health {
    examine(master, |cluster, found, known, all| {
        dated(master, health::summarize(cluster, found, known, &mutes::hide(cluster, all)))
    })
}

/// The same, with its problems grouped by cause.
pub(super) async fn incidents(master: &Arc<Master>) -> (Health, Vec<Incident>) {
    let forecast = forecast::get(master).await.unwrap_or_default();
    let masters = master.members();
    examine(master, |cluster, found, known, all| {
        let shown = mutes::hide(cluster, all);
        let cx = incidents::Context {
            cluster: *cluster,
            found,
            autopilot: &known.autopilot,
            forecast: &forecast,
            masters: &masters,
        };
        (dated(master, health::summarize(cluster, found, known, &shown)), incidents::of(cx, shown))
    })
}

/// For the events, with the incidents that are muted, and without a forecast. `None`: a new leader cannot tell yet.
pub(crate) fn health_with_causes(master: &Master) -> (Health, Option<Vec<Incident>>) {
    let masters = master.members();
    examine(master, |cluster, found, known, all| {
        let cx = incidents::Context {
            cluster: *cluster,
            found,
            autopilot: &known.autopilot,
            forecast: &Default::default(),
            masters: &masters,
        };
        let can_tell = !cluster.reports.presumes(cluster.now);
        let causes = can_tell.then(|| incidents::of(cx, all.clone()));
        let shown = mutes::hide(cluster, all);
        (dated(master, health::summarize(cluster, found, known, &shown)), causes)
    })
}

/// What a mute of this code would hide.
pub(super) fn to_mute(master: &Master, code: Code) -> Muted {
    examine(master, |_, _, _, all| mutes::present(&all, code))
}

fn dated(master: &Master, mut health: Health) -> Health {
    master.live().features.onsets.date(&mut health.problems, master.env.now().0);
    health
}

fn examine<T>(
    master: &Master,
    judge: impl FnOnce(&Cluster<'_>, &Found, &Known, Vec<Symptom>) -> T,
) -> T {
    let moment = master.moment();
    // These take other locks, so they come first.
    let shared = master.live().features.autopilot.clone();
    let (autopilot, own) = (shared.status(), (master.own_addr(), master.safeguards()));
    let live = master.live();
    let (reports, found) = (live.reports.clone(), live.checks.found().clone());
    let (cluster, old) = (moment.view(&reports), live.old_masters.reasons().to_vec());
    let known = Known {
        safeguards: live.safeguards.by_address().chain([own]).collect(),
        outages: live.features.outages(&cluster),
        misplaced: live.features.misplaced.clone(),
        had_unrecorded: live.survey.had_unrecorded(),
        autopilot,
    };
    drop(live);
    let clocks = master.members().into_iter().filter_map(|it| Some((it.addr, it.clock_ahead?)));
    let others = Masters { silent: master.silent_masters(), clocks: clocks.collect(), old };
    let mut all = health::symptoms(&cluster, &found, &others, &known);
    all.extend(health::master_disks(&master.disks_of_masters()));
    all.extend(health::not_joined(&master.raft().outsiders()));
    all.extend(health::old_clients(
        &cluster,
        &master.client_releases.old_clients(cluster.wall_secs),
    ));
    if let Some(why) = master.standby.reason().filter(|it| *it != Reason::Checking) {
        all.splice(..0, health::standby(&why.to_string()));
    }
    judge(&cluster, &found, &known, all)
}

/// Finds the partitions of changed volumes that break their zones, and the failures that those volumes tolerate.
pub(crate) async fn check_zones(master: &Master) {
    let (moment, reports) = (master.moment(), master.reports());
    let is_flat = moment.state.zone_names().nth(1).is_none() && !has_racks(&moment.state);
    let has_none = |it: &Live| it.features.misplaced.is_empty() && it.features.tolerance.is_empty();
    if is_flat && has_none(&master.live()) {
        return;
    }
    let due = {
        let live = &mut *master.live();
        live.features.misplaced.retain(|id, _| moment.state.volumes.contains_key(id));
        live.features.tolerance.retain(|id, _| !is_flat && moment.state.volumes.contains_key(id));
        live.features.zones_checked.due(&moment, &live.changed)
    };
    let cluster = moment.view(&reports);
    let zones = Zones::of(&cluster);
    for volume in due.iter().filter_map(|id| moment.state.volumes.get(id)) {
        match zones.misplaced(&cluster, volume) {
            none if none.is_empty() => drop(master.live().features.misplaced.remove(&volume.id)),
            some => drop(master.live().features.misplaced.insert(volume.id, some)),
        }
        if !is_flat {
            let tolerance = Tolerance::of(&cluster, volume);
            master.live().features.tolerance.insert(volume.id, tolerance);
        }
        master.env.give_way().await;
    }
}

/// Asks the nodes for a report whose word it takes to let these stop, and those that are restarting.
/// Returns the ones that were up until now and do not answer, and why.
pub(crate) async fn hear_witnesses(
    master: &Master,
    stopping: &[&str],
    announced: &[&str],
) -> BTreeMap<NodeKey, String> {
    /// A second round asks the hosts of another writable partition.
    const ROUNDS: usize = 2;
    let (mut asked, mut failed) = (BTreeSet::new(), BTreeMap::<NodeKey, String>::new());
    let mut pinged = BTreeSet::new();
    for round in (0..ROUNDS).filter(|_| !mutant!("a node may stop by old reports")) {
        let (moment, reports) = (master.moment(), master.reports());
        let cluster = moment.view(&reports);
        let gone: Vec<&str> = stopping
            .iter()
            .chain(announced)
            .copied()
            .chain(failed.keys().map(|(_, addr)| addr.as_str()))
            .collect();
        let mut nodes =
            if round == 0 { stops::witnesses(&cluster, stopping) } else { BTreeSet::new() };
        let mut bystanders = writable::bystanders(&cluster, stopping, &gone);
        bystanders.retain(|addr, _| {
            !nodes.contains(&(PartitionKind::Data, addr.clone())) && pinged.insert(addr.clone())
        });
        nodes.extend(unproven(master, bystanders).await);
        let restarting = master.live().features.relieved.restarting(&cluster);
        let is_prepared = |node: &NodeKey| master.live().features.relieved.is_prepared(&node.1);
        nodes.extend(restarting.into_iter().filter(is_prepared));
        // One that counts as down needs no proof, and would cost a time-out.
        nodes.retain(|node| {
            reports.liveness(node.0, &node.1, cluster.now) != Liveness::Inactive
                && asked.insert(node.clone())
        });
        failed.extend(match master.mirror.get() {
            Some(_) => mirror::silent_witnesses(master, nodes, stopping).await,
            None => report_now(master, nodes).await,
        });
    }
    failed
}

/// The data nodes that do not show at once that they have this replica. In a large cluster most nodes are
/// bystanders, and their whole reports would take seconds.
async fn unproven(master: &Master, replicas: BTreeMap<String, PartitionId>) -> Vec<NodeKey> {
    const AT_A_TIME: usize = 64;
    let by = master.env.now() + Duration::from_secs(1);
    let ping = |(addr, id): (String, PartitionId)| async move {
        let has_it = master.mirror.get().is_none()
            && matches!(
                master.env.until(by, Replicas { master, id }.applied(&addr)).await,
                Ok(Ok(_))
            );
        (!has_it).then_some((PartitionKind::Data, addr))
    };
    let all: Vec<_> = stream::iter(replicas).map(ping).buffer_unordered(AT_A_TIME).collect().await;
    all.into_iter().flatten().collect()
}

/// Keeps the autopilot from giving a node its leaders back, under any master leader.
pub(super) async fn note_restart(master: &Master) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    master.edit_autopilot("prepare restart", |it| it.healing.restart_prepared = Some(wall)).await
}

/// Asks other replicas to lead what this node leads, until it leads nothing or time is up. Returns
/// how many partitions it led before, and leads now.
pub async fn relieve_of_leaders(master: &Master, addr: &str) -> (usize, usize) {
    let led = || led_by(&master.moment().view(&master.live().reports), addr);
    let until = master.env.now() + WITHIN;
    let mut left = led();
    let before = left.len();
    master.live().features.relieved.note(addr, &left, master.env.now().0);
    while !left.is_empty() && master.env.now() < until {
        let asking = stream::iter(&left).for_each_concurrent(AT_A_TIME, |one| async move {
            if let Some(to) = &one.to {
                ask_to_lead(master, (one.kind, one.id), to).await;
            }
        });
        if master.env.until(until, asking).await.is_err() {
            break;
        }
        send_heartbeat_now(master, PartitionKind::Data, addr);
        send_heartbeat_now(master, PartitionKind::Meta, addr);
        master.env.sleep(LOOKS_AGAIN_AFTER).await;
        // Until the new leaders have reported, clients are told that these partitions are read-only.
        let heirs: BTreeSet<_> =
            left.iter().filter_map(|one| Some((one.kind, one.to.as_ref()?))).collect();
        heirs.into_iter().for_each(|(kind, heir)| send_heartbeat_now(master, kind, heir));
        left = led();
    }
    (before, left.len())
}

/// Lets leaders come back to nodes that were restarted.
pub async fn give_leaders_back(master: &Master) {
    approvals::end_restarted(master).await;
    let due = {
        let (moment, mut live) = (master.moment(), master.live());
        let live = &mut *live;
        live.features.relieved.due(&moment.view(&live.reports))
    };
    for (partition, addr) in due {
        ask_to_lead(master, partition, &addr).await;
    }
}

/// The same for several, in one transaction.
pub(super) async fn leave_out(master: &Master, all: &[Silence], secs: i64) -> Result<(), ApiError> {
    let now = master.env.wall().secs();
    master
        .commit("leave out of health", |state, txn| {
            if secs == 0 {
                all.iter().for_each(|it| txn.remove(it));
                return make_room(state, txn, &[], now);
            }
            make_room(state, txn, all, now)?;
            for it in all {
                let stop = txn.read::<Silence>(&it.key()).and_then(|it| it.stop.clone());
                txn.put(Silence { since: now, until: now + secs, stop, ..it.clone() });
            }
            Ok(())
        })
        .await
}

/// Removes the records that are over.
///
/// # Errors
/// With the `coming` ones there would be too many.
fn make_room(state: &State, txn: &mut Txn, coming: &[Silence], now: i64) -> Result<(), ApiError> {
    let (over, lasting): (Vec<_>, Vec<_>) = state.quiets.values().partition(|it| it.is_over(now));
    over.into_iter().for_each(|it| txn.remove(&**it));
    let is_renewed =
        |old: &Silence| coming.iter().any(|it| (it.kind, &it.name) == (old.kind, &old.name));
    if lasting.into_iter().filter(|it| !is_renewed(it)).count() + coming.len() > QUIETS_MAX {
        return Err(ApiError::param(format!(
            "the limit of {QUIETS_MAX} mutes, maintenance windows and approved stops has been reached"
        )));
    }
    Ok(())
}
