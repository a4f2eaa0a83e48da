//! Health problems by severity, and how many failures the cluster tolerates.

mod advice;
mod autopilot;
mod cases;
mod cold_start;
pub(crate) mod incidents;
mod masters;
pub(crate) mod mutes;
mod nodes;
mod probes;
mod scrub;
mod services;
mod volumes;

use crate::view::health_code::Code;
pub(crate) use advice::Page;
use cases::{Case, Cases, Subject};
pub use services::Outages;
pub(crate) use {cases::Symptom, masters::master_disks, masters::not_joined, volumes::old_clients};

use crate::ids::VolumeId;
use crate::model::{PartitionKey, PartitionKind, Phase, QuietKind, Silence};
use crate::plan::autopilot::Status;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::record_of;

use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::maintenance::{maintained, quiet};
use crate::plan::cluster::records::is_stalled;
use crate::plan::cluster::safeguards::Safeguards;
use crate::plan::volumes::findings::{Found, Trouble, Troubled};
use crate::plan::volumes::margin::Margins;
use crate::wire::reply::printable;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// A move that has waited for longer is named.
const MOVE_WAITS_MAX: i64 = 600;
/// A volume or a disk is nearly full from this use on.
const NEARLY_FULL_PERCENT: u64 = 90;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// Clients wait or data may be lost.
    Error,
    /// It works, and one failure more may change that.
    Warning,
}

impl Severity {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
        }
    }
}

/// A health problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Problem {
    pub code: Code,
    pub severity: Severity,
    pub what: &'static str,
    pub count: usize,
    /// The first of them.
    pub names: Vec<String>,
    #[serde(skip)]
    subjects: Vec<Subject>,
    /// Of the oldest one.
    pub age_secs: Option<u64>,
    /// What is being done, or what to do.
    pub help: String,
}

impl Problem {
    pub(crate) fn headline(&self) -> String {
        format!("{}: {}: {}", self.code, self.what, self.count)
    }
}

/// The cluster's health.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub problems: Vec<Problem>,
    /// What is left out, for how many seconds more, and why.
    pub quiet: Vec<(String, u64, String)>,
    pub data: Margins,
    pub meta: Margins,
    /// The volumes that keep these margins low.
    pub limits: Vec<String>,
    /// What the autopilot does or advises.
    pub autopilot: Vec<String>,
}

/// What the leader knows besides records, reports and its checks of partitions.
#[derive(Default)]
pub struct Known {
    /// Of each master, by address.
    pub safeguards: BTreeMap<String, Safeguards>,
    pub outages: Outages,
    /// Partitions that break the zones of their volumes.
    pub misplaced: BTreeMap<VolumeId, Vec<PartitionKey>>,
    /// Nodes held replicas without a record at the last survey.
    pub had_unrecorded: bool,
    pub autopilot: Arc<Status>,
}

/// What is wrong with other masters, by address.
#[derive(Default)]
pub struct Masters {
    pub silent: Vec<String>,
    /// With the seconds by which the clock is ahead of the leader's.
    pub clocks: Vec<(String, i64)>,
    /// Those that keep the version of the group from rising, and why.
    pub old: Vec<(String, String)>,
}

/// Since when this leader has seen each code without a break.
#[derive(Default)]
pub struct Onsets(BTreeMap<Code, Duration>);

impl Onsets {
    /// Notes the problems that there are now, and gives an age to those that have none of their own.
    pub fn date(&mut self, problems: &mut [Problem], now: Duration) {
        self.0.retain(|code, _| problems.iter().any(|problem| problem.code == *code));
        for problem in problems {
            let since = *self.0.entry(problem.code).or_insert(now);
            problem.age_secs.get_or_insert(now.saturating_sub(since).as_secs());
        }
    }
}

/// The health of the cluster.
pub fn of(cluster: &Cluster<'_>, found: &Found, others: &Masters, known: &Known) -> Health {
    summarize(cluster, found, known, &mutes::hide(cluster, symptoms(cluster, found, others, known)))
}

/// All of them, muted or not.
pub(crate) fn symptoms(
    cluster: &Cluster<'_>,
    found: &Found,
    others: &Masters,
    known: &Known,
) -> Vec<Symptom> {
    let (maintained, record) = (maintained(cluster), record_of(cluster.state));
    let mut all = partitions(cluster, found, &maintained)
        .into_iter()
        .chain(volumes::problems(cluster, found, known))
        .chain(nodes::problems(cluster, &maintained))
        .chain(nodes::replicas(cluster, found, known))
        .chain(nodes::unsteady(cluster))
        .chain(probes::problems(cluster, found))
        .chain(scrub::problems(cluster))
        .chain(autopilot::problems(&record, &known.autopilot))
        .chain(masters::problems(others))
        .chain(masters::safeguards(cluster, known))
        .chain(services::problems(&known.outages))
        .chain([
            nodes::frozen(cluster),
            nodes::too_old(cluster),
            nodes::beyond_memory(cluster),
            nodes::twin_zones(cluster),
            moves(cluster),
            new_leader(cluster),
            overloaded_leader(cluster),
            restored(cluster),
        ])
        .flatten()
        .collect();
    cold_start::explain(cluster, &mut all);
    all
}

pub(crate) fn summarize(
    cluster: &Cluster<'_>,
    found: &Found,
    known: &Known,
    symptoms: &[Symptom],
) -> Health {
    let margins = |kind: PartitionKind| {
        let of_kind = found.iter().filter(|((of, _), _)| *of == kind);
        of_kind.fold(Margins::default(), |least, (_, found)| least.min(found.margins))
    };
    let (maintained, record) = (maintained(cluster), record_of(cluster.state));
    let mut problems: Vec<Problem> = symptoms.iter().map(|it| it.problem(cluster)).collect();
    problems.sort_by_key(|problem| problem.severity);
    let (mut data, meta) = (margins(PartitionKind::Data), margins(PartitionKind::Meta));
    let limits = volumes::limits(cluster, found, &mut data);
    Health {
        problems,
        limits,
        autopilot: autopilot::notes(&record, &known.autopilot),
        quiet: quiet(cluster).map(|it| left_out(cluster, it, maintained.is_empty())).collect(),
        data,
        meta,
    }
}

/// The leader sends no tasks for this reason.
pub(crate) fn standby(why: &str) -> Option<Symptom> {
    Cases::of([Case::other(why)]).problem(
        Code::MasterStandby,
        Severity::Error,
        "reasons why these masters send no tasks, so that all nodes appear to be down",
        "stop the cluster's other masters, and start a data node whose masterAddr names these (docs/operating/takeover.md)",
    )
}

fn left_out(cluster: &Cluster<'_>, quiet: &Silence, suspended: bool) -> (String, u64, String) {
    let (what, but) = match quiet.kind {
        QuietKind::Code => (format!("{} is muted", quiet.name), ""),
        kind => (
            format!("{} {} is in maintenance", kind.text(), quiet.name),
            if suspended { "suspended while another node is unreachable" } else { "" },
        ),
    };
    let left = u64::try_from(quiet.until.saturating_sub(cluster.wall_secs)).unwrap_or_default();
    let why = [quiet.reason.as_str(), but].into_iter().filter(|text| !text.is_empty());
    (printable(&what), left, printable(&why.collect::<Vec<_>>().join("; ")))
}

/// Partitions without a majority, without a leader, or short of a replica.
fn partitions(
    cluster: &Cluster<'_>,
    found: &Found,
    maintained: &Maintained<'_>,
) -> [Option<Symptom>; 3] {
    // There may be a million, which a growing list would copy again and again.
    let room_for = |trouble: Trouble| {
        let all = found.values().flat_map(|findings| &findings.troubled);
        Cases::with_capacity(all.filter(|it| it.trouble == trouble).count())
    };
    let mut dead = room_for(Trouble::NoMajority);
    let mut leaderless = room_for(Trouble::NoLeader);
    let mut short = room_for(Trouble::Short);
    let mut under_way = 0;
    // A volume may have been removed since the last check.
    for ((kind, volume), findings) in
        found.iter().filter(|((_, volume), _)| cluster.state.volumes.contains_key(volume))
    {
        for troubled in &findings.troubled {
            let age = troubled.since.map(|at| cluster.now.saturating_sub(at));
            let case = Case::partition((*kind, troubled.id), *volume);
            match troubled.trouble {
                Trouble::NoMajority => {
                    // Their nodes run, so an operator looks for the election.
                    if probes::cannot_elect(cluster, (*kind, troubled.id)) {
                        leaderless.add(case.clone());
                    }
                    dead.add(case.aged(age))
                }
                Trouble::NoLeader => leaderless.add(case),
                Trouble::Short if is_on_purpose(cluster, *kind, troubled, maintained) => {}
                Trouble::Short => {
                    let key = (*kind, troubled.id);
                    let mv = cluster.state.moves.get(&key);
                    under_way += usize::from(mv.is_some_and(|mv| !is_stalled(cluster.state, mv)));
                    short.add(case.aged(age));
                }
            }
        }
    }
    let being_moved = match under_way {
        0 => "none is being repaired now; for the cause: cfs-master ctl why data-partition ID (or meta-partition)".to_owned(),
        moves => format!("{moves} of them are being moved: cfs-master ctl move list"),
    };
    [
        dead.problem(
            Code::PartitionNoMajority,
            Severity::Error,
            "partitions that have lost quorum and cannot accept writes",
            "start their nodes; if the nodes are permanently lost: cfs-master ctl recover ADDR ...",
        ),
        leaderless.problem(
            Code::PartitionNoLeader,
            Severity::Error,
            "partitions without a raft leader",
            "wait for the election; if this persists: cfs-master ctl why data-partition ID (or meta-partition)",
        ),
        short.problem(
            Code::PartitionShort,
            Severity::Warning,
            "under-replicated partitions",
            being_moved,
        ),
    ]
}

type Maintained<'a> = BTreeSet<(PartitionKind, &'a str)>;

/// The partition lacks only replicas on unreachable nodes in maintenance.
fn is_on_purpose(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    troubled: &Troubled,
    maintained: &Maintained<'_>,
) -> bool {
    if maintained.is_empty() {
        return false;
    }
    let hosts = match kind {
        PartitionKind::Data => cluster.state.data_partitions.get(&troubled.id).map(|it| &it.hosts),
        PartitionKind::Meta => cluster.state.meta_partitions.get(&troubled.id).map(|it| &it.hosts),
    };
    let is_silent = |host: &&String| {
        maintained.contains(&(kind, host.as_str()))
            && cluster.reports.liveness(kind, host, cluster.now) == Liveness::Inactive
    };
    hosts.is_some_and(|hosts| hosts.iter().filter(is_silent).count() >= troubled.lacks)
}

pub(crate) fn volume_name<'a>(cluster: &Cluster<'a>, id: VolumeId) -> &'a str {
    cluster.state.volumes.get(&id).map_or("", |volume| &volume.name)
}

fn moves(cluster: &Cluster<'_>) -> Option<Symptom> {
    let mut stuck = Cases::default();
    for mv in cluster.state.moves.values() {
        let waits = cluster.wall_secs.saturating_sub(mv.since);
        if mv.phase != Phase::Waiting && waits > MOVE_WAITS_MAX || mv.failures > 0 {
            let age = Duration::from_secs(u64::try_from(waits).unwrap_or_default());
            stuck.add(Case::of(Subject::Move(mv.number)).aged(age));
        }
    }
    stuck.problem(
        Code::MoveWaits,
        Severity::Warning,
        "replica moves that are failing or stalled",
        "the master keeps retrying; for the cause: cfs-master ctl why move NUMBER",
    )
}

fn new_leader(cluster: &Cluster<'_>) -> Option<Symptom> {
    let age = cluster.reports.age(cluster.now);
    let mut new = Cases::default();
    if cluster.reports.presumes(cluster.now) {
        new.add(Case::other("just elected").aged(age));
    }
    new.problem(
        Code::NewLeader,
        Severity::Warning,
        "new leader still waiting for node heartbeats",
        "check again in 20 s; after a silent leader, reports can take 100 s",
    )
}

fn overloaded_leader(cluster: &Cluster<'_>) -> Option<Symptom> {
    Cases::of(cluster.reports.lag.overloaded_leader().map(Case::other)).problem(
        Code::LeaderOverloaded,
        Severity::Warning,
        "leader that is behind with the reports of nodes",
        "give it more CPU, or check the network from the nodes to it",
    )
}

fn restored(cluster: &Cluster<'_>) -> Option<Symptom> {
    let backup = Cases::of(cluster.state.restored.iter().map(|_| Case::other("backup")));
    backup.problem(
        Code::Restored,
        Severity::Error,
        "metadata restored from a backup (moves, repairs and deletions are paused)",
        "reconcile it with the nodes: cfs-master ctl adopt",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::volumes::data_partition::check_volume;
    use crate::plan::world::{World, data_addr, data_heartbeat};
    use std::sync::Arc;

    fn codes(world: &mut World) -> Vec<(&'static str, usize, Option<u64>)> {
        let moment = world.moment();
        let volumes: Vec<_> = moment.state.volumes.values().cloned().collect();
        let found: Found = volumes
            .iter()
            .map(|v| {
                let found = check_volume(&moment, &mut world.reports, v);
                ((PartitionKind::Data, v.id), Arc::new(found))
            })
            .collect();
        let health = of(&world.view(), &found, &Masters::default(), &Known::default());
        health.problems.iter().map(|p| (p.code.text(), p.count, p.age_secs)).collect()
    }

    #[test]
    fn the_replicas_of_a_volume_that_is_being_removed_are_not_lost() {
        let (mut world, mut volume, _) = World::with_data_partition(3);
        world.pass(600);
        world.hear_all();
        assert!(codes(&mut world).iter().any(|it| it.0 == "REPLICA_LOST"));
        volume.status = crate::model::VolumeStatus::MARK_DELETE;
        world.put(volume);
        assert!(codes(&mut world).iter().all(|it| it.0 != "REPLICA_LOST"));
    }

    #[test]
    fn a_data_node_that_has_not_measured_its_disks_is_not_full() {
        let mut world = World::one_zone(3);
        for (total, used, problems) in [(0, 0, 0), (1000, 0, 0), (1000, 1000, 2)] {
            world.hear_data(&data_addr(1, 1), data_heartbeat(total, used, &[]));
            assert_eq!(codes(&mut world).len(), problems, "{used} of {total}");
        }
    }

    #[test]
    fn a_problem_without_an_age_of_its_own_is_as_old_as_the_leader_has_seen_it() {
        let (world, mut onsets) = (World::one_zone(3), Onsets::default());
        let mut ages = |secs, differs: bool| {
            let clocks = differs.then(|| ("a:1".to_owned(), -90)).into_iter().collect();
            let mut health = of(
                &world.view(),
                &Found::new(),
                &Masters { clocks, ..Masters::default() },
                &Known::default(),
            );
            onsets.date(&mut health.problems, Duration::from_secs(secs));
            health.problems.iter().find(|it| it.code == Code::MasterClock)?.age_secs
        };
        let seen = [ages(10, true), ages(70, true), ages(80, false), ages(90, true)];
        assert_eq!(seen, [Some(0), Some(60), None, Some(0)]);
    }

    #[test]
    fn what_users_feel_is_named_although_all_nodes_report() {
        let named = |world: &mut World| codes(world).iter().map(|it| it.0).collect::<Vec<_>>();
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 1);
        let hear = |world: &mut World, disk_used: u64, used: u64, holders: usize| {
            for (i, host) in partition.hosts.iter().enumerate() {
                let mut report = crate::plan::world::data_report(&partition, i == 0);
                report.used = used * crate::limits::GIB;
                let held = if i < holders { vec![report] } else { Vec::new() };
                world.hear_data(host, data_heartbeat(1000, disk_used, &held));
            }
        };
        hear(&mut world, 950, 1, 3);
        assert_eq!(named(&mut world), ["DISK_FULL"]);
        hear(&mut world, 0, 95, 3);
        assert_eq!(named(&mut world), ["VOLUME_NEARLY_FULL"]);
        world.put(crate::model::Volume { dp_read_only_when_vol_full: true, ..volume.clone() });
        hear(&mut world, 0, 101, 3);
        assert_eq!(named(&mut world), ["VOLUME_FULL"]);
        for _ in 0..100 {
            world.pass(10);
            hear(&mut world, 0, 1, 2);
        }
        assert!(named(&mut world).contains(&"REPLICA_LOST"));
    }

    #[test]
    fn dead_flash_and_lc_nodes_are_named() {
        let outages = Outages {
            flash_nodes: vec!["f:1".into()],
            flash_groups: vec![7],
            unscanned: vec!["vol1".into()],
        };
        let (world, known) = (World::one_zone(3), Known { outages, ..Known::default() });
        let health = of(&world.view(), &Found::new(), &Masters::default(), &known);
        let codes: Vec<_> = health.problems.iter().map(|it| it.code.text()).collect();
        assert_eq!(codes, ["FLASH_NODE_DOWN", "FLASH_GROUP_DOWN", "LC_NODE_DOWN"]);
    }

    #[test]
    fn what_stands_still_comes_first() {
        let mut world = World::one_zone(3);
        let volume = world.volume(1);
        let partition = world.data_partition(&volume, 1);
        world.hear_data_partitions(&[&partition]);
        assert_eq!(codes(&mut world), []);

        let reports = |world: &mut World, nodes: &[u64]| {
            world.pass(20);
            for node in nodes {
                let report = crate::plan::world::data_report(&partition, *node == 1);
                let heartbeat = crate::plan::world::data_heartbeat(1000, 0, &[report]);
                world.hear_data(&data_addr(1, *node), heartbeat);
            }
            let meta: Vec<String> =
                world.state.meta_nodes.values().map(|node| node.addr.clone()).collect();
            for addr in meta {
                world.hear_meta(&addr, crate::plan::world::meta_heartbeat(64, 1, &[]));
            }
        };
        reports(&mut world, &[1, 2]);
        assert_eq!(
            codes(&mut world),
            [
                ("VOLUME_NO_WRITES", 1, None),
                ("PARTITION_SHORT", 1, Some(20)),
                ("NODE_DOWN", 1, Some(20))
            ]
        );
        let until = world.wall() + 3_600;
        world.put(Silence { name: "VOLUME_NO_WRITES".into(), until, ..Silence::default() });
        // What is done on purpose is no problem.
        let (kind, name) = (QuietKind::Node, data_addr(1, 3));
        world.put(Silence { kind, name, until, ..Silence::default() });
        assert_eq!(codes(&mut world), []);
        reports(&mut world, &[1]);
        assert_eq!(
            codes(&mut world),
            [("PARTITION_NO_MAJORITY", 1, Some(40)), ("NODE_DOWN", 2, Some(40))]
        );
        world.put(Silence { name: "NODE_DOWN".into(), until, ..Silence::default() });
        assert_eq!(codes(&mut world), [("PARTITION_NO_MAJORITY", 1, Some(40))]);
    }
}
