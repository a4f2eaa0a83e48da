//! What needs care, worst first, and how much may fail before something stands still.

use crate::ids::PartitionId;
use crate::model::{DataNode, DecommissionStatus, PartitionKind, Phase, Quiet, QuietKind};
use crate::plan::cluster::Cluster;
use crate::plan::copies::describe;
use crate::plan::liveness::Liveness;
use crate::plan::maintenance::{maintained, quiet};
use crate::plan::margin::Margins;
use crate::plan::partition::{Found, Trouble, Troubled};
use crate::plan::usable::{data_node_writable, meta_node_over_threshold};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// A node's clock may be ahead by this much, seconds: it tells only when its process started.
const CLOCK_AHEAD_MAX: i64 = 5;
/// A move that has waited for longer is named.
const MOVE_WAITS_MAX: i64 = 600;
/// Names of a problem that are shown.
const NAMED_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// Clients wait or data may be lost.
    Error,
    /// It works, and one failure more may change that.
    Warning,
}

/// Something that needs care.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Problem {
    /// Stays the same in all releases.
    pub code: &'static str,
    pub severity: Severity,
    pub what: &'static str,
    pub count: usize,
    /// The first of them.
    pub names: Vec<String>,
    /// Of the oldest one.
    pub age_secs: Option<u64>,
    /// What is being done, or what to do.
    pub help: String,
}

/// Every code, for requests that mute one.
pub const CODES: [&str; 15] = [
    "PARTITION_NO_MAJORITY",
    "PARTITION_NO_LEADER",
    "PARTITION_SHORT",
    "RESTORED",
    "NODE_DOWN",
    "MASTER_DOWN",
    "DISK_BROKEN",
    "NODE_FULL",
    "NODE_CLOCK",
    "MASTER_CLOCK",
    "MOVE_WAITS",
    "NEW_LEADER",
    "REPLICA_DAMAGED",
    "REPLICAS_DIFFER",
    "MASTER_VERSION",
];

/// The cluster's health.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    pub problems: Vec<Problem>,
    /// What is left out, for how many seconds more, and why.
    pub quiet: Vec<(String, u64, String)>,
    pub data: Margins,
    pub meta: Margins,
}

/// Things of one kind that need care.
#[derive(Default)]
struct Cases {
    count: usize,
    /// The first of them.
    names: Vec<String>,
    /// Of the oldest one.
    age: Option<Duration>,
}

impl Cases {
    fn add(&mut self, name: impl fmt::Display, age: Option<Duration>) {
        self.count += 1;
        self.age = self.age.max(age);
        if self.names.len() < NAMED_MAX {
            self.names.push(name.to_string());
        }
    }

    fn problem(
        self,
        code: &'static str,
        severity: Severity,
        what: &'static str,
        help: impl Into<String>,
    ) -> Option<Problem> {
        (self.count > 0).then(|| Problem {
            code,
            severity,
            count: self.count,
            what,
            age_secs: self.age.map(|age| age.as_secs()),
            names: self.names,
            help: help.into(),
        })
    }
}

/// What is wrong with other masters, by address.
#[derive(Default)]
pub struct Masters {
    pub silent: Vec<String>,
    /// With the seconds by which the clock is ahead of the leader's.
    pub clocks: Vec<(String, i64)>,
    /// Those that keep the version of the group from rising, and why.
    pub old: Vec<String>,
}

/// Since when this leader has seen each code without a break.
#[derive(Default)]
pub struct Onsets(BTreeMap<&'static str, Duration>);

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
pub fn of(cluster: &Cluster<'_>, found: &Found, others: &Masters) -> Health {
    let margins = |kind: PartitionKind| {
        let of_kind = found.iter().filter(|((of, _), _)| *of == kind);
        of_kind.fold(Margins::default(), |least, (_, found)| least.min(found.margins))
    };
    let maintained = maintained(cluster);
    let mut problems: Vec<Problem> = partitions(cluster, found, &maintained)
        .into_iter()
        .chain(nodes(cluster, &maintained))
        .chain(damage(cluster))
        .chain(masters(others))
        .chain([moves(cluster), new_leader(cluster), restored(cluster)])
        .flatten()
        .collect();
    let is_muted =
        |code| quiet(cluster).any(|it| it.kind == QuietKind::Code && it.name.as_str() == code);
    problems.retain(|problem| !is_muted(problem.code));
    problems.sort_by_key(|problem| problem.severity);
    Health {
        problems,
        quiet: quiet(cluster).map(|it| left_out(cluster, it, maintained.is_empty())).collect(),
        data: margins(PartitionKind::Data),
        meta: margins(PartitionKind::Meta),
    }
}

fn left_out(cluster: &Cluster<'_>, quiet: &Quiet, suspended: bool) -> (String, u64, String) {
    let (what, but) = match quiet.kind {
        QuietKind::Code => (format!("{} is muted", quiet.name), ""),
        kind if suspended => (
            format!("{} {} is in maintenance", kind.text(), quiet.name),
            "this does not count while another node is silent",
        ),
        kind => (format!("{} {} is in maintenance", kind.text(), quiet.name), ""),
    };
    let left = u64::try_from(quiet.until.saturating_sub(cluster.wall_secs)).unwrap_or_default();
    let why = [quiet.reason.as_str(), but].into_iter().filter(|text| !text.is_empty());
    (what, left, why.collect::<Vec<_>>().join("; "))
}

/// Partitions without a majority, without a leader, or short of a replica.
fn partitions(
    cluster: &Cluster<'_>,
    found: &Found,
    maintained: &Maintained<'_>,
) -> [Option<Problem>; 3] {
    let (mut dead, mut leaderless, mut short) =
        (Cases::default(), Cases::default(), Cases::default());
    let mut under_way = 0;
    for ((kind, _), findings) in found {
        for troubled in &findings.troubled {
            let age = troubled.since.map(|at| cluster.now.saturating_sub(at));
            let name = Name(*kind, troubled.id);
            match troubled.trouble {
                Trouble::NoMajority => dead.add(name, age),
                Trouble::NoLeader => leaderless.add(name, None),
                Trouble::Short if is_on_purpose(cluster, *kind, troubled, maintained) => {}
                Trouble::Short => {
                    let key = (*kind, troubled.id);
                    under_way += usize::from(cluster.state.moves.contains_key(&key));
                    short.add(name, age);
                }
            }
        }
    }
    let being_moved = match under_way {
        0 => "start the silent nodes, or decommission them".to_owned(),
        moves => format!("{moves} of them are being moved: /moves"),
    };
    [
        dead.problem(
            "PARTITION_NO_MAJORITY",
            Severity::Error,
            "partitions without a majority of their replicas, which take no writes",
            "start the silent nodes",
        ),
        leaderless.problem(
            "PARTITION_NO_LEADER",
            Severity::Error,
            "partitions without a raft leader",
            "their nodes elect one; if not, ask /why for one of them",
        ),
        short.problem(
            "PARTITION_SHORT",
            Severity::Warning,
            "partitions that are short of a replica",
            being_moved,
        ),
    ]
}

type Maintained<'a> = BTreeSet<(PartitionKind, &'a str)>;

/// The partition lacks only replicas on silent nodes in maintenance.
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

struct Name(PartitionKind, PartitionId);

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            PartitionKind::Data => write!(f, "{}", self.1),
            PartitionKind::Meta => write!(f, "{} (meta)", self.1),
        }
    }
}

/// Nodes that are silent, full or wrong in time, and broken disks.
fn nodes(cluster: &Cluster<'_>, maintained: &Maintained<'_>) -> [Option<Problem>; 4] {
    let is_on_purpose = |kind, addr: &str| maintained.contains(&(kind, addr));
    let (mut silent, mut full, mut ahead, mut disks) =
        (Cases::default(), Cases::default(), Cases::default(), Cases::default());
    let mut leaving = 0;
    let age = |at: Option<Duration>| at.map(|at| cluster.now.saturating_sub(at));
    for node in cluster.state.data_nodes.values() {
        let (report, liveness) = cluster.heard_data_node(&node.addr);
        if liveness == Liveness::Inactive && is_on_purpose(PartitionKind::Data, &node.addr) {
            continue;
        }
        if liveness == Liveness::Inactive {
            silent.add(&node.addr, age(report.heard_at));
            leaving += usize::from(is_leaving(node));
        } else if report.heard_at.is_some() {
            if !node.rd_only
                && report.total > 0
                && !data_node_writable(node, report, Liveness::Active)
            {
                full.add(&node.addr, None);
            }
            let secs = report.start_time.saturating_sub(report.heard_wall_secs);
            if secs > CLOCK_AHEAD_MAX {
                ahead.add(format!("{} by {secs} s or more", node.addr), None);
            }
        }
        let broken = node.bad_disks.iter().chain(report.lost_disks.iter());
        broken.for_each(|disk| disks.add(format!("{} {disk}", node.addr), None));
    }
    for node in cluster.state.meta_nodes.values() {
        let (report, liveness) = cluster.heard_meta_node(&node.addr);
        if liveness == Liveness::Inactive && is_on_purpose(PartitionKind::Meta, &node.addr) {
            continue;
        }
        if liveness == Liveness::Inactive {
            silent.add(&node.addr, age(report.heard_at));
        } else if report.heard_at.is_some() && meta_node_over_threshold(report, cluster.rules) {
            full.add(&node.addr, None);
        }
    }
    let to_do = match leaving {
        0 => "start them, or decommission them".to_owned(),
        leaving => format!("{leaving} of them are being decommissioned: /moves"),
    };
    [
        silent.problem("NODE_DOWN", Severity::Warning, "silent storage nodes", to_do),
        disks.problem(
            "DISK_BROKEN",
            Severity::Warning,
            "broken or lost disks",
            "decommission them with /disk/decommission, then replace them",
        ),
        full.problem(
            "NODE_FULL",
            Severity::Warning,
            "full storage nodes",
            "add nodes, or delete data",
        ),
        ahead.problem(
            "NODE_CLOCK",
            Severity::Warning,
            "storage nodes whose clock is ahead of the leader's",
            "set their time, for example with NTP",
        ),
    ]
}

fn masters(others: &Masters) -> [Option<Problem>; 3] {
    let (mut silent, mut clocks, mut old) = (Cases::default(), Cases::default(), Cases::default());
    others.old.iter().for_each(|why| old.add(why, None));
    others.silent.iter().for_each(|addr| silent.add(addr, None));
    others.clocks.iter().for_each(|(addr, by)| clocks.add(format!("{addr} by {by:+} s"), None));
    [
        silent.problem(
            "MASTER_DOWN",
            Severity::Warning,
            "masters that do not answer the leader",
            "start them, or replace them",
        ),
        clocks.problem(
            "MASTER_CLOCK",
            Severity::Warning,
            "masters whose clock differs from the leader's",
            "set the time of all masters, for example with NTP",
        ),
        old.problem(
            "MASTER_VERSION",
            Severity::Warning,
            "masters that keep the version of the group from rising, so that no replica is moved",
            "upgrade and start them, or remove them",
        ),
    ]
}

/// The findings of the scrubber.
fn damage(cluster: &Cluster<'_>) -> [Option<Problem>; 2] {
    let (mut certain, mut unclear) = (Cases::default(), Cases::default());
    for (id, damage) in &cluster.state.damage {
        let age = u64::try_from(cluster.wall_secs.saturating_sub(damage.since)).unwrap_or_default();
        for finding in &damage.findings {
            let cases = if finding.certain { &mut certain } else { &mut unclear };
            cases.add(
                format!("partition {id}: {}", describe(finding)),
                Some(Duration::from_secs(age)),
            );
        }
    }
    [
        certain.problem(
            "REPLICA_DAMAGED",
            Severity::Error,
            "extents that are damaged on a replica",
            "replace the replicas: cfs-master ctl scrub --repair",
        ),
        unclear.problem(
            "REPLICAS_DIFFER",
            Severity::Error,
            "extents whose replicas differ, where it is not certain which is right",
            "nothing is changed: find the right replica, and decommission the others (docs/scrub.md)",
        ),
    ]
}

fn moves(cluster: &Cluster<'_>) -> Option<Problem> {
    let mut stuck = Cases::default();
    for mv in cluster.state.moves.values() {
        let waits = cluster.wall_secs.saturating_sub(mv.since);
        if mv.phase != Phase::Waiting && waits > MOVE_WAITS_MAX || mv.failures > 0 {
            let age = Duration::from_secs(u64::try_from(waits).unwrap_or_default());
            stuck.add(mv.number.to_string(), Some(age));
        }
    }
    stuck.problem(
        "MOVE_WAITS",
        Severity::Warning,
        "moves of replicas that have failed or wait for long",
        "the master goes on trying; /why says what one waits for",
    )
}

fn new_leader(cluster: &Cluster<'_>) -> Option<Problem> {
    let age = cluster.reports.age(cluster.now);
    let mut new = Cases::default();
    if cluster.reports.presumes(cluster.now) {
        new.add("it has just taken over", Some(age));
    }
    new.problem(
        "NEW_LEADER",
        Severity::Warning,
        "a leader that has not heard all nodes yet",
        "ask again in 20 s",
    )
}

/// The node is being emptied, or is empty and about to be removed.
fn is_leaving(node: &DataNode) -> bool {
    match node.decommission_status {
        DecommissionStatus::MARKED | DecommissionStatus::PREPARE | DecommissionStatus::RUNNING => {
            true
        }
        DecommissionStatus::SUCCESS => node.to_be_offline,
        _ => false,
    }
}

fn restored(cluster: &Cluster<'_>) -> Option<Problem> {
    let mut backup = Cases::default();
    if cluster.state.restored.is_some() {
        backup.add("backup", None);
    }
    backup.problem(
        "RESTORED",
        Severity::Error,
        "records that come from a backup: nothing is moved, repaired or deleted",
        "compare them with the nodes: cfs-master ctl adopt",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::data_partition::check_volume;
    use crate::plan::world::{data_addr, data_heartbeat, World};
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
        let health = of(&world.view(), &found, &Masters::default());
        health.problems.iter().map(|p| (p.code, p.count, p.age_secs)).collect()
    }

    #[test]
    fn a_data_node_that_has_not_measured_its_disks_is_not_full() {
        let mut world = World::one_zone(3);
        for (total, used, problems) in [(0, 0, 0), (1000, 0, 0), (1000, 1000, 1)] {
            world.hear_data(&data_addr(1, 1), data_heartbeat(total, used, &[]));
            assert_eq!(codes(&mut world).len(), problems, "{used} of {total}");
        }
    }

    #[test]
    fn a_problem_without_an_age_of_its_own_is_as_old_as_the_leader_has_seen_it() {
        let (world, mut onsets) = (World::one_zone(3), Onsets::default());
        let mut ages = |secs, differs: bool| {
            let clocks = differs.then(|| ("a:1".to_owned(), -90)).into_iter().collect();
            let mut health =
                of(&world.view(), &Found::new(), &Masters { clocks, ..Masters::default() });
            onsets.date(&mut health.problems, Duration::from_secs(secs));
            health.problems.iter().find(|it| it.code == "MASTER_CLOCK")?.age_secs
        };
        let seen = [ages(10, true), ages(70, true), ages(80, false), ages(90, true)];
        assert_eq!(seen, [Some(0), Some(60), None, Some(0)]);
    }

    #[test]
    fn every_code_can_be_muted() {
        let source = include_str!("health.rs").split("mod tests").next().unwrap();
        let quoted = source.split('"').skip(1).step_by(2);
        let is_code = |word: &&str| {
            word.contains('_') && word.chars().all(|c| c == '_' || c.is_ascii_uppercase())
        };
        assert!(quoted.filter(is_code).all(|code| CODES.contains(&code)));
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
            [("PARTITION_SHORT", 1, Some(20)), ("NODE_DOWN", 1, Some(20))]
        );
        // What is done on purpose is no problem.
        let until = world.wall() + 3_600;
        let (kind, name) = (QuietKind::Node, data_addr(1, 3));
        world.put(Quiet { kind, name, until, ..Quiet::default() });
        assert_eq!(codes(&mut world), []);
        reports(&mut world, &[1]);
        assert_eq!(
            codes(&mut world),
            [("PARTITION_NO_MAJORITY", 1, Some(40)), ("NODE_DOWN", 2, Some(40))]
        );
        world.put(Quiet { name: "NODE_DOWN".into(), until, ..Quiet::default() });
        assert_eq!(codes(&mut world), [("PARTITION_NO_MAJORITY", 1, Some(40))]);
    }
}
