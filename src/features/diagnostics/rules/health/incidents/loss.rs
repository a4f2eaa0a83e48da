//! What the loss of some replicas means for clients, and how they will be rebuilt.

use super::super::cases::{Case, Subject};
use super::super::volumes::is_in_use;
use super::{Context, NAMED_MAX, Triage, agree, ctl};
use crate::ids::{PartitionId, VolumeId};
use crate::model::{Duty, Members, Move, PartitionKey, PartitionKind, Task, VolumeType};
use crate::mutants::mutant;
use crate::plan::cluster::capability::MOVES;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::partition::{Partition, is_lost};
use crate::plan::cluster::records::{is_stalled, record_of};
use crate::plan::cluster::{Cluster, meta_drains};
use crate::plan::integrity::copies::unverified;
use crate::plan::moves::allowed::stalls_pair;
use crate::plan::moves::drain::is_in_progress;
use crate::plan::volumes::findings::Trouble;
use crate::plan::volumes::writes::{Budgets, Outlook};
use crate::plan::waits::{Obstacle, Reason, explain};
use crate::state::State;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::units::{age, count, size};
use crate::wire::reply::abridged;
use std::collections::{BTreeMap, BTreeSet};

/// A start within a few rounds of the autopilot needs no countdown.
const SHORTLY_SECS: u64 = 10;

/// Is the replica of this partition, on this node and disk, one of the lost?
pub type IsLost<'a> = &'a dyn Fn(PartitionKey, &str, Option<&str>) -> bool;

#[derive(Default)]
pub struct Loss {
    /// Sorted.
    pub partitions: Vec<PartitionKey>,
    volumes: BTreeSet<String>,
    /// Partitions with a quorum, by their healthy replicas.
    working: BTreeMap<usize, usize>,
    pub without_quorum: usize,
    /// Those of them that `recover` can continue on a surviving replica.
    pub recoverable: usize,
    /// The hosts of those that `recover` accepts as lost. They can belong to several incidents.
    gone: BTreeSet<String>,
    /// Working partitions that cannot be rebuilt until nodes are upgraded.
    too_old: usize,
    moving: usize,
    /// Working partitions that neither a move nor a drain is going to rebuild.
    left_to_heal: usize,
    bytes: u64,
}

impl Loss {
    /// `are_down`: the nodes are, so their replicas do not vote.
    pub fn of(
        cx: &Context<'_>,
        nodes: &BTreeSet<&str>,
        are_down: bool,
        is_lost: IsLost<'_>,
    ) -> Self {
        let (cluster, state) = (&cx.cluster, cx.cluster.state);
        let (mut loss, mut volumes) = (Self::default(), BTreeSet::new());
        let drained_meta_nodes = &meta_drains::goals(state) & nodes;
        let mut add = |key @ (kind, id): PartitionKey,
                       volume: VolumeId,
                       [hosts, wanted, lost]: [usize; 3],
                       has_quorum: bool| {
            let checked = cx.found.get(&(kind, volume)).and_then(|it| it.trouble_of(id));
            let mv = state.moves.get(&key);
            let unverified =
                usize::from(hosts > wanted && mv.is_some_and(|it| it.unverified().is_some()));
            let left = (hosts - lost)
                .saturating_sub(unverified)
                .min(wanted.saturating_sub(checked.map_or(0, |it| it.lacks)));
            loss.partitions.push(key);
            volumes.insert(volume);
            if !has_quorum
                || checked.is_some_and(|it| it.trouble != Trouble::Short)
                || cluster.reports.probed.failure(key).is_some()
            {
                if kind == PartitionKind::Data && hosts > lost {
                    loss.recoverable += 1;
                    loss.gone.extend(gone_hosts(cluster, id).cloned());
                }
                return loss.without_quorum += 1;
            }
            *loss.working.entry(left).or_default() += 1;
            let is_too_old = needs_upgrade(cluster, key, |host| !are_down || !nodes.contains(host));
            loss.too_old += usize::from(is_too_old);
            // Another move of the partition replaces none of the lost replicas.
            let rebuilds = |mv: &Move| {
                nodes.contains(mv.from.as_str())
                    || (mv.task == Task::Add && !nodes.contains(mv.to.addr.as_str()))
            };
            loss.moving += usize::from(mv.is_some_and(|it| rebuilds(it) && !is_stalled(state, it)));
            let is_drained = || match kind {
                PartitionKind::Data => is_on_drained_disk(state, id, nodes),
                PartitionKind::Meta => state
                    .meta_partitions
                    .get(&id)
                    .is_some_and(|mp| drained_meta_nodes.iter().any(|it| mp.has_host(it))),
            };
            loss.left_to_heal += usize::from(!mv.is_some_and(|it| rebuilds(it)) && !is_drained());
            let reported =
                cluster.reports.data_partition(id).filter(|_| kind == PartitionKind::Data);
            loss.bytes = loss.bytes.saturating_add(reported.map_or(0, |it| it.used()));
        };
        let has_quorum = |members: Members<'_>, is_lost: &dyn Fn(&str) -> bool| {
            members.quorum(|host| !are_down || !is_lost(host)).holds()
        };
        for node in nodes {
            for dp in state.data_partitions_on(node).filter(|it| !it.is_discard) {
                let is_lost =
                    |it: &str| nodes.contains(it) && is_lost(dp.key(), it, dp.disk_on(it));
                if let Some(counts) = counts(&**dp, node, is_lost) {
                    add(dp.key(), dp.vol_id, counts, has_quorum(dp.members(), &is_lost));
                }
            }
            for mp in state.meta_partitions_on(node) {
                let is_lost = |it: &str| nodes.contains(it) && is_lost(mp.key(), it, None);
                if let Some(counts) = counts(&**mp, node, is_lost) {
                    add(mp.key(), mp.vol_id, counts, has_quorum(mp.members(), &is_lost));
                }
            }
        }
        // A dead replica leaves before its replacement is copied.
        for (key, mv) in
            state.moves.iter().filter(|it| it.1.task.adds() && nodes.contains(it.1.from.as_str()))
        {
            let (hosts, wanted) = match key.0 {
                PartitionKind::Data => {
                    state.data_partitions.get(&key.1).map(|it| (it.hosts.clone(), it.replica_num))
                }
                PartitionKind::Meta => {
                    state.meta_partitions.get(&key.1).map(|it| (it.hosts.clone(), it.replica_num))
                }
            }
            .unwrap_or_default();
            let disk = mv.origin.from_disk.clone();
            if wanted > 0
                && !hosts.iter().any(|it| nodes.contains(it.as_str()))
                && is_lost(*key, &mv.from, Some(&disk))
            {
                add(*key, mv.volume, [hosts.len(), wanted.into(), 0], !hosts.is_empty());
            }
        }
        loss.partitions.sort_unstable();
        loss.volumes =
            volumes.iter().filter_map(|id| Some(state.volumes.get(id)?.name.clone())).collect();
        loss
    }

    pub fn explains(&self, cx: &Context<'_>, code: Code, case: &Case) -> bool {
        let has = |key| self.partitions.binary_search(&key).is_ok();
        match (code, &case.subject) {
            (Code::ScrubOverdue, Subject::Partition(key)) => has(*key),
            (_, Subject::Partition(key)) => code.is_of_partitions() && has(*key),
            (Code::ProbesPending, _) => self.without_quorum > 0,
            (Code::VolumeNoWrites, Subject::Volume(name)) => self.volumes.contains(name),
            (_, Subject::Duty(Duty::Heal)) => !self.partitions.is_empty(),
            // A long copy is expected. A failing one is news.
            (_, &Subject::Move(number)) => cx
                .cluster
                .state
                .moves
                .iter()
                .any(|(key, it)| it.number == number && it.failures == 0 && has(*key)),
            _ => false,
        }
    }
}

/// The data partition has a replica on a disk of these nodes whose drain is in progress.
fn is_on_drained_disk(state: &State, id: PartitionId, nodes: &BTreeSet<&str>) -> bool {
    let Some(dp) = state.data_partitions.get(&id) else { return false };
    let hosts = dp.hosts.iter().filter(|it| nodes.contains(it.as_str()));
    hosts.flat_map(|it| state.decommission_disks_of(it)).any(|it| {
        is_in_progress(it.decommission_status) && dp.disk_on(&it.src_addr) == Some(&it.disk_path)
    })
}

/// A host that takes part in the copy is too old, or every other node is.
fn needs_upgrade(
    cluster: &Cluster<'_>,
    (kind, id): PartitionKey,
    takes_part: impl Fn(&str) -> bool,
) -> bool {
    if cluster.reports.old_nodes().is_empty() {
        return false;
    }
    let hosts = match kind {
        PartitionKind::Data => cluster.state.data_partitions.get(&id).map(|it| &it.hosts),
        PartitionKind::Meta => cluster.state.meta_partitions.get(&id).map(|it| &it.hosts),
    };
    let Some(hosts) = hosts else { return false };
    let is_old = |addr: &str| MOVES.is_missing(cluster.reports, addr);
    let nodes = cluster.nodes().filter_map(|(of, addr, _)| (of == kind).then_some(addr));
    let mut spares = nodes.filter(|addr| hosts.iter().all(|it| it != addr)).peekable();
    hosts.iter().any(|it| takes_part(it) && is_old(it))
        || (spares.peek().is_some() && spares.all(is_old))
}

/// Hosts, wanted replicas and lost replicas. Only for the first lost host, so that a partition counts once.
fn counts(
    partition: &impl Partition,
    node: &str,
    is_lost: impl Fn(&str) -> bool,
) -> Option<[usize; 3]> {
    let mut lost = partition.hosts().iter().filter(|it| is_lost(it));
    (lost.next()? == node)
        .then(|| [partition.hosts().len(), partition.replica_num().into(), 1 + lost.count()])
}

/// The words that depend on the cause.
pub struct Remedy<'a> {
    /// Why `heal` has not begun, if it has a reason of its own.
    pub waits_for: Option<Reason>,
    /// What to do if the master needs no help.
    pub meanwhile: &'a str,
    /// What to do otherwise, and its command.
    pub by_hand: (&'a str, String),
}

/// The hosts of a data partition that are down, or run without their replica.
fn gone_hosts<'a>(cluster: &'a Cluster<'_>, id: PartitionId) -> impl Iterator<Item = &'a String> {
    let (key, dp) = ((PartitionKind::Data, id), &cluster.state.data_partitions[&id]);
    dp.hosts.iter().filter(move |host| match cluster.reports.data_liveness(host, cluster.now) {
        Liveness::Active if unverified(cluster.state, key) == Some(host) => false,
        Liveness::Active => is_lost(cluster, &**dp, host) || stalls_pair(cluster, key, host),
        liveness => liveness == Liveness::Inactive,
    })
}

impl Triage<'_> {
    /// An incident without its cause.
    pub(super) fn tell(&self, loss: &Loss, nodes: &BTreeSet<&str>, remedy: Remedy<'_>) -> Incident {
        let (cx, record, all) =
            (&self.cx, record_of(self.cx.cluster.state), loss.working.values().sum::<usize>());
        let heal = cx.autopilot.duties.get(&Duty::Heal);
        let takes = cx
            .forecast
            .takes(&loss.partitions)
            .map(|it| format!(", and should take about {}", age(it)));
        let (takes, by_itself) = (takes.unwrap_or_default(), (remedy.meanwhile, String::new()));
        let blocked = self.obstacles(loss);
        let stuck: usize = blocked.values().sum();
        let reason = remedy.waits_for.or_else(|| cx.autopilot.reason_of_duty(&record, Duty::Heal));
        let is_held = matches!(reason, Some(Reason::NodeHeld { .. })) && stuck < all;
        let (next, mut action) = match reason {
            _ if all == 0 => (String::new(), by_itself),
            _ if loss.too_old > 0 => {
                let text = format!(
                    "{} cannot be rebuilt, because nodes are too old",
                    count(loss.too_old, "partition")
                );
                (
                    text,
                    (
                        "bring the replicas back, or upgrade the nodes that NODE_VERSION lists",
                        String::new(),
                    ),
                )
            }
            Some(Reason::NodeHeld { node, brake }) if (1..all).contains(&loss.moving) => {
                let text = format!(
                    "some replicas are being rebuilt, but not those of {node}, because {}",
                    explain(brake)
                );
                (text, remedy.by_hand.clone())
            }
            Some(Reason::DutyNotOn { mode, .. }) if loss.moving > 0 && loss.left_to_heal > 0 => {
                let text = format!(
                    "some replicas are being rebuilt, but not those of {}, because the autopilot's heal mode is \"{}\"",
                    count(loss.left_to_heal, "partition"),
                    mode.text()
                );
                (text, remedy.by_hand.clone())
            }
            _ if loss.moving > 0 => {
                let text = format!(
                    "rebuilding is in progress: {} with {} left{takes}",
                    count(all, "partition"),
                    size(loss.bytes)
                );
                (text, by_itself)
            }
            _ if stuck >= all && !cx.forecast.stuck.is_empty() => {
                ("nothing is rebuilt".into(), by_itself)
            }
            Some(Reason::NodeMayReturn { secs }) => {
                (format!("rebuilding starts in {}{takes}", age(secs)), by_itself)
            }
            Some(Reason::DutyNotOn { mode, .. }) => (
                format!(
                    "nothing is rebuilt automatically, because the autopilot's heal mode is \"{}\"",
                    mode.text()
                ),
                remedy.by_hand.clone(),
            ),
            Some(Reason::NodeHeld { brake, .. }) => {
                (format!("nothing is rebuilt, because {}", explain(brake)), remedy.by_hand.clone())
            }
            Some(held @ Reason::DutyHeld { .. }) => (held.to_string(), by_itself),
            _ if heal.is_some_and(|it| it.blocked.iter().any(|it| it.0 == Obstacle::MayReturn)) => {
                (
                    format!(
                        "rebuilding starts when the replicas have been gone for {}{takes}",
                        age(record.settings.wait_secs)
                    ),
                    by_itself,
                )
            }
            // Between two waves of moves, clients first have to learn of the new hosts.
            _ => match cx.forecast.starts_in(&loss.partitions).filter(|it| *it > SHORTLY_SECS) {
                Some(secs) => (format!("rebuilding starts in {}{takes}", age(secs)), by_itself),
                None => (format!("rebuilding starts shortly{takes}"), by_itself),
            },
        };
        let mut next = Vec::from_iter(Some(next).filter(|it| !it.is_empty()));
        next.extend(blocked.iter().map(|(why, number)| {
            format!("{} blocked: {}", count(*number, "partition"), why.text())
        }));
        if stuck > 0 && action.0 == remedy.meanwhile {
            action.0 = match blocked.contains_key(&Obstacle::NoTarget) {
                true => "bring the replicas back, or add nodes (docs/operating/full.md)",
                false => "bring the replicas back, or unblock their partitions",
            };
        }
        if loss.without_quorum > 0 {
            next.push("Partitions without a quorum wait for their replicas".into());
            action = if !loss.gone.is_empty() {
                let gone = loss.gone.iter().map(String::as_str).collect();
                next.extend(
                    is_held.then(|| format!("To rebuild the others: {}", remedy.by_hand.1)),
                );
                (
                    "bring the replicas back now, which loses nothing. Only if they are permanently lost, preview a recovery:",
                    with_nodes(&cx.cluster, &["recover"], &gone),
                )
            } else if is_held {
                (
                    "bring the replicas back now: no command can recover those without a quorum. If that takes long, rebuild the others:",
                    remedy.by_hand.1,
                )
            } else {
                (
                    "bring the replicas back now: no command can recover those without a quorum",
                    String::new(),
                )
            };
        }
        let nodes = nodes.iter().map(|it| it.to_string()).collect();
        // An idle replica on a broken disk is reported as healthy until it is used.
        let at_best = match blocked.contains_key(&Obstacle::NoQuorum) {
            true => "writes stall in the partitions that are blocked without a quorum",
            false => "clients keep working",
        };
        Incident {
            effect: self.effect(loss, at_best),
            next: next.join(". "),
            action: action.0.into(),
            command: action.1,
            nodes,
            ..Incident::default()
        }
    }

    /// What keeps partitions with a quorum from being rebuilt: by the forecast, or else what `heal` has found anywhere.
    fn obstacles(&self, loss: &Loss) -> BTreeMap<Obstacle, usize> {
        let mut all = self.cx.forecast.obstacles(&loss.partitions);
        let has_forecast = self.cx.forecast.moves.len() + self.cx.forecast.stuck.len() > 0;
        if !has_forecast && !loss.working.is_empty() {
            let heal = self.cx.autopilot.duties.get(&Duty::Heal);
            all.extend(
                heal.iter().flat_map(|it| &it.blocked).filter(|it| it.0.needs_operator()).copied(),
            );
        }
        all.retain(|why, _| match why {
            Obstacle::NoQuorum => loss.without_quorum == 0,
            Obstacle::Forbidden => loss.too_old == 0,
            _ => true,
        });
        all
    }

    /// The volumes that have no writable partition in the view of every client.
    fn in_doubt(&self, loss: &Loss) -> String {
        let (cluster, budgets) = (&self.cx.cluster, Budgets::of(&self.cx.cluster));
        let volumes = loss.volumes.iter().filter_map(|it| cluster.state.volume_by_name(it));
        let doubted = volumes.filter(|it| {
            it.vol_type == VolumeType::HOT
                && is_in_use(cluster, it)
                && !matches!(budgets.outlook(cluster, it, |_| true), Outlook::Now(_))
                && !mutant!("health ignores the views of clients")
        });
        abridged(doubted.map(|it| &it.name), NAMED_MAX)
    }

    /// `at_best`: what clients notice if all partitions work.
    pub(super) fn effect(&self, loss: &Loss, at_best: &str) -> String {
        let have =
            |number| format!("{} {}", count(number, "partition"), agree(number, "has", "have"));
        let mut parts = Vec::from_iter((loss.without_quorum > 0).then(|| {
            format!("{} no quorum, so reads and writes there stall", have(loss.without_quorum))
        }));
        parts.extend(loss.working.iter().map(|(left, number)| {
            format!("{} {} left", have(*number), count(*left, "healthy replica"))
        }));
        let stopped = self
            .symptoms
            .iter()
            .filter(|it| it.code == Code::VolumeNoWrites)
            .flat_map(|it| &it.cases);
        let stopped =
            abridged(stopped.map(Case::owner).filter(|it| loss.volumes.contains(*it)), NAMED_MAX);
        parts.push(match stopped.as_str() {
            _ if loss.partitions.is_empty() => "none: no replica is there".into(),
            "" if loss.without_quorum > 0 || loss.working.contains_key(&0) => {
                format!("volumes: {}", abridged(&loss.volumes, NAMED_MAX))
            }
            "" => match self.in_doubt(loss).as_str() {
                "" => at_best.into(),
                names => format!(
                    "writes of new data to {names} can fail until clients refresh their partitions"
                ),
            },
            names => format!("clients cannot write new data to {names}"),
        });
        parts.join("; ")
    }
}

/// A command for these nodes: for their zone, if they are all of it. A long list is left to the operator, since a
/// part of it would do something else.
pub fn with_nodes(cluster: &Cluster<'_>, words: &[&str], nodes: &BTreeSet<&str>) -> String {
    let zone = cluster.nodes().find(|it| nodes.contains(it.1)).map_or("", |it| it.2);
    if nodes.len() > 1 && cluster.nodes().all(|it| nodes.contains(it.1) == (it.2 == zone)) {
        return ctl(words.iter().copied().chain([&*format!("zone={zone}")]));
    }
    match nodes.len() {
        ..=20 => ctl(words.iter().chain(nodes).copied()),
        _ => ctl(words.iter().copied()) + " ADDR ...",
    }
}
