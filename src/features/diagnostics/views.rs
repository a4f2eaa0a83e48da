//! The answers as text for people, and as JSON.

use super::rules::age;
use super::rules::fsck::Mismatch;
use super::rules::health::{Health, Page, Problem, volume_name};
use super::rules::stops::Blocked;
use super::rules::why::Answer;
use crate::features::diagnostics::rules::tolerance::Tolerance;
use crate::ids::PartitionId;
use crate::model::PartitionKind;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::integrity::copies::{is_condemned, unverified};
use crate::plan::integrity::overdue;
use crate::plan::volumes::margin::{Margin, Margins};
use crate::state::State;
use crate::view::health_code::Code;
use crate::view::incident::Incident;
use crate::view::masters::MasterView;

use crate::view::units::count;
use crate::wire::reply::{abridged, printable};
use cfs_master_base::quorum::Quorum;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// Partitions that the text names in one list.
const NAMED_MAX: usize = 20;
/// Mismatches that `/fsck` names.
const MISMATCHES_MAX: usize = 1_000;

/// How many may fail at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MayFail {
    /// Without downtime.
    working: usize,
    /// Without data loss.
    whole: usize,
}

/// How many masters vote when these are gone as well as the silent ones, and how many there are.
pub fn voters_without(masters: &[MasterView], gone: &[&str]) -> (usize, usize) {
    let voters = masters.iter().filter(|master| master.votes);
    let left = voters.clone().filter(|master| master.active && !gone.contains(&&*master.addr));
    (left.count(), voters.count())
}

/// The reply of `/health`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct HealthView {
    /// `ok`, `warning` or `error`.
    status: &'static str,
    /// What all masters support.
    group_version: u32,
    masters: MayFail,
    data_nodes: MayFail,
    meta_nodes: MayFail,
    #[serde(skip_serializing_if = "Option::is_none")]
    racks: Option<MayFail>,
    zones: MayFail,
    /// The volumes that keep these numbers low.
    limits: Vec<String>,
    incidents: Vec<Incident>,
    problems: Vec<ProblemView>,
    quiet: Vec<QuietView>,
    autopilot: Vec<String>,
    /// Every data partition has been scrubbed within this time.
    oldest_scrub_secs: u64,
    /// How many have told each version.
    pub(super) node_versions: BTreeMap<String, usize>,
    pub(super) client_versions: BTreeMap<String, usize>,
    #[serde(skip)]
    has_nodes: bool,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ProblemView {
    #[serde(flatten)]
    problem: Problem,
    subjects: Vec<Page>,
    command: String,
}

/// Something that the answer leaves out.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct QuietView {
    what: String,
    left_secs: u64,
    reason: String,
}

impl HealthView {
    pub fn of(cluster: &Cluster<'_>, health: Health, masters: &[MasterView]) -> Self {
        // Where there is no partition, everything may fail.
        let within = |margin: Margin, all: usize| MayFail {
            working: margin.working.min(all),
            whole: margin.whole.min(all),
        };
        let Health { problems, quiet, data, meta, limits, autopilot } = health;
        let Margins { zones, .. } = data.min(meta);
        let lives = |(kind, addr, _): &(PartitionKind, &str, &str)| {
            cluster.reports.liveness(*kind, addr, cluster.now) != Liveness::Inactive
        };
        let nodes: Vec<_> = cluster.nodes().filter(lives).collect();
        let count = |of| nodes.iter().filter(|(kind, ..)| *kind == of).count();
        let alive_zones: BTreeSet<&str> = nodes.iter().map(|(_, _, zone)| *zone).collect();
        let (alive, voters) = voters_without(masters, &[]);
        let status = problems.first().map_or("ok", |it| it.severity.word());
        Self {
            has_nodes: cluster.nodes().next().is_some(),
            status,
            group_version: cluster.state.group_version(),
            masters: MayFail {
                working: Quorum::new(alive, voters).spare().unwrap_or(0),
                whole: alive.saturating_sub(1),
            },
            data_nodes: within(data.nodes, count(PartitionKind::Data)),
            meta_nodes: within(meta.nodes, count(PartitionKind::Meta)),
            racks: None,
            incidents: Vec::new(),
            zones: within(zones, alive_zones.len()),
            limits,
            autopilot,
            oldest_scrub_secs: overdue::oldest_scrub_secs(cluster.state, cluster.wall_secs),
            node_versions: BTreeMap::new(),
            client_versions: BTreeMap::new(),
            problems: problems
                .into_iter()
                .map(|it| ProblemView { subjects: it.pages(), command: it.command(), problem: it })
                .collect(),
            quiet: quiet
                .into_iter()
                .map(|(what, left_secs, reason)| QuietView { what, left_secs, reason })
                .collect(),
        }
    }

    /// Adds the incidents, and puts causes before their symptoms.
    pub(crate) fn tell(&mut self, incidents: Vec<Incident>) {
        let is_symptom = |code: Code| incidents.iter().all(|it| it.code != code.text());
        self.problems.sort_by_key(|it| (it.problem.severity, is_symptom(it.problem.code)));
        self.incidents = incidents;
    }

    fn incidents_text(&self) -> String {
        let each = self.incidents.iter().map(|it| {
            let details = it.details().map(|(label, text)| format!("  {label:<8} {text}\n"));
            format!("\n{}\n{}", it.cause, details.collect::<String>())
        });
        each.chain(self.incidents.first().map(|_| "\n".into())).collect()
    }

    /// Adds what the volumes tolerate of racks and zones.
    pub(crate) fn tolerate(&mut self, volumes: impl Iterator<Item = Tolerance>) {
        let least = volumes.fold(Tolerance::default(), Tolerance::min);
        self.racks = least
            .racks
            .filter(|it| it.whole < usize::MAX)
            .map(|it| MayFail { working: it.working, whole: it.whole });
        if least.needs_a_zone && self.zones.working > 0 {
            self.zones.working = 0;
            self.limits
                .push("one zone failure would leave a volume without a writable partition".into());
        }
    }

    /// Lowers those figures to what the masters tolerate.
    pub(crate) fn mind_masters(&mut self, racks: usize, zones: usize) {
        for (word, figure, most) in
            [("rack", self.racks.as_mut(), racks), ("zone", Some(&mut self.zones), zones)]
        {
            if let Some(figure) = figure.filter(|it| most < it.working) {
                figure.working = most;
                let failures = count(most + 1, &format!("{word} failure"));
                self.limits.push(format!("{failures} can cost the masters their quorum"));
            }
        }
    }

    /// For people: the incidents, the summary, then a paragraph for each problem.
    pub fn text(&self) -> String {
        let all = [self.masters, self.data_nodes, self.meta_nodes, self.zones];
        let line = |of: fn(&MayFail) -> usize| {
            let [masters, data, meta, zones] = all.each_ref().map(of);
            let racks = self.racks.map(|it| format!(", racks {}", of(&it))).unwrap_or_default();
            format!("masters {masters}, data nodes {data}, meta nodes {meta}, zones {zones}{racks}")
        };
        let mut text = format!(
            "{}: {}\n{}failures tolerated without downtime:  {}\nfailures tolerated without data loss: {}\n",
            self.status.to_uppercase(),
            match self.problems.len() {
                0 => "no problems".to_owned(),
                some => format!("problems found: {some}"),
            },
            self.incidents_text(),
            line(|fail| fail.working),
            line(|fail| fail.whole),
        );
        self.limits.iter().for_each(|limit| _ = writeln!(text, "  {limit}"));
        if !self.has_nodes {
            text +=
                "no storage node has registered yet: start some (docs/operating/add-nodes.md)\n";
        }
        let _ = writeln!(text, "master group version: {}", self.group_version);
        let _ = writeln!(
            text,
            "longest time without a scrub: at least {}",
            age(self.oldest_scrub_secs)
        );
        for (of, versions) in [("node", &self.node_versions), ("client", &self.client_versions)] {
            let all: Vec<String> =
                versions.iter().map(|(version, number)| format!("{version} ({number})")).collect();
            if !all.is_empty() {
                let _ = writeln!(text, "{of} versions: {}", all.join(", "));
            }
        }
        self.autopilot.iter().for_each(|note| _ = writeln!(text, "autopilot: {note}"));
        for QuietView { what, left_secs, reason } in &self.quiet {
            let reason = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            let _ = writeln!(text, "{what} for another {}{reason}", age(*left_secs));
        }
        for ProblemView { problem, .. } in &self.problems {
            let Problem { count, names, age_secs, help, .. } = problem;
            let more = if names.len() < *count { ", …" } else { "" };
            let since = age_secs.map(|secs| format!(", for {}", age(secs))).unwrap_or_default();
            let names = names.join(", ");
            let _ = write!(text, "\n{}{since}\n  {names}{more}\n", problem.headline());
            if self.incidents.is_empty() {
                let _ = writeln!(text, "  {help}");
            }
        }
        text
    }
}

/// A partition that holds nodes up, in the reply of `/okToStop`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BlockedView {
    kind: &'static str,
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    vol_name: String,
    on: Vec<String>,
    left: usize,
    replicas: usize,
    /// The node of a new replica that is a raft member, but no copy yet.
    #[serde(skip_serializing_if = "String::is_empty")]
    joining: String,
    /// A replica on another node is condemned.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    damaged: bool,
}

impl BlockedView {
    pub fn of(cluster: &Cluster<'_>, blocked: Blocked) -> Self {
        let key = (blocked.kind, blocked.id);
        let hosts = cluster.state.data_partitions.get(&blocked.id).map(|it| it.hosts.iter());
        let mut others = hosts.into_iter().flatten().filter(|it| !blocked.on.contains(it));
        Self {
            damaged: others.any(|it| is_condemned(cluster.state, key, it)),
            kind: blocked.kind.text(),
            partition_id: blocked.id.0,
            vol_name: volume_name(cluster, blocked.volume).to_owned(),
            on: blocked.on,
            left: blocked.left,
            replicas: blocked.replicas,
            joining: unverified(cluster.state, key).unwrap_or_default().to_owned(),
        }
    }
}

/// The reply of `/okToStop`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct StopView {
    pub ok: bool,
    /// Partitions with a replica on one of the nodes.
    pub partitions: usize,
    pub blocked: Vec<BlockedView>,
    /// The masters would lack a majority.
    pub masters_blocked: bool,
    /// The records lack partitions that the nodes may be needed for.
    pub unadopted: bool,
    /// Of the nodes in question, those that could stop alone.
    pub alone: Vec<String>,
    /// Nodes that could stop together with these.
    pub others: Vec<String>,
    /// Volumes that would be left without a writable data partition.
    pub unwritable: Vec<String>,
    /// Nodes that have just stopped, or have not loaded their partitions since their start; and volumes whose
    /// clients have outdated views.
    pub starting: Vec<String>,
    /// Others that count as down: their stop is approved, or they are in maintenance.
    pub announced: Vec<String>,
    /// For how long this stop is reserved; 0 if it is not.
    pub reserved_secs: i64,
}

impl StopView {
    pub(super) fn keeps_quorums(&self) -> bool {
        self.blocked.is_empty() && !self.masters_blocked && !self.unadopted
    }

    pub fn text(&self) -> String {
        let mut text = if self.ok && self.partitions == 0 {
            "yes: no partition has a replica there\n".to_owned()
        } else if self.ok && !self.unwritable.is_empty() {
            format!("yes, but appends will fail: {} partitions keep quorum\n", self.partitions)
        } else if self.ok {
            format!("yes: {} partitions keep quorum\n", self.partitions)
        } else if self.masters_blocked {
            "no: the masters would lose quorum\n".to_owned()
        } else if self.unadopted {
            "no: the nodes may hold partitions that are missing from the metadata. See cfs-master ctl adopt\n"
                .to_owned()
        } else if self.blocked.is_empty() && self.unwritable.is_empty() {
            "no: reads could fail\n".to_owned()
        } else if self.blocked.is_empty() {
            "no: appends would fail\n".to_owned()
        } else {
            let (blocked, all) = (self.blocked.len(), self.partitions);
            format!("no: {blocked} of {all} partitions would lose quorum\n")
        };
        for blocked in self.blocked.iter().take(NAMED_MAX) {
            let BlockedView { kind, partition_id, vol_name, on, left, replicas, joining, .. } =
                blocked;
            let more = match joining.as_str() {
                "" => String::new(),
                addr => format!("; a move adds {addr} as a raft member, which raises the quorum"),
            };
            let on = on.join(", ");
            let _ = writeln!(
                text,
                "  {kind} {partition_id} of volume {vol_name} on {on}: {left} of {replicas} replicas would remain{more}"
            );
        }
        if self.blocked.len() > NAMED_MAX {
            let _ = writeln!(text, "  and {} more", self.blocked.len() - NAMED_MAX);
        }
        let damaged = self.blocked.iter().filter(|it| it.damaged);
        for volume in BTreeSet::from_iter(damaged.map(|it| &it.vol_name)).iter().take(NAMED_MAX) {
            let _ = writeln!(
                text,
                "a damaged replica must be replaced first: cfs-master ctl scrub {volume} --repair"
            );
        }
        if !self.unwritable.is_empty() {
            let names = abridged(&self.unwritable, NAMED_MAX);
            let _ = writeln!(text, "volumes left without a writable partition: {names}");
            if !self.ok && self.reserved_secs == 0 && self.starting.is_empty() {
                text += "prepare-restart can create partitions elsewhere; --allow-failed-writes accepts it\n";
            }
        }
        if !self.announced.is_empty() {
            let names = abridged(&self.announced, NAMED_MAX);
            let _ = writeln!(text, "counted as down, by an approved stop or maintenance: {names}");
        }
        if self.reserved_secs > 0 {
            let minutes = self.reserved_secs / 60;
            let _ =
                writeln!(text, "reserved until it has restarted, for at most {minutes} minutes");
        }
        self.starting
            .iter()
            .take(NAMED_MAX)
            .for_each(|node| _ = writeln!(text, "not ready: {node}"));
        if !self.alone.is_empty() {
            let _ = writeln!(text, "safe to stop individually: {}", self.alone.join(", "));
        }
        if !self.others.is_empty() {
            let _ = writeln!(text, "can be stopped at the same time: {}", self.others.join(", "));
        }
        text
    }
}

/// The reply of `/prepareRestart`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RestartView {
    /// It leads nothing any more, and may stop.
    pub ok: bool,
    /// Partitions that the node led before, and leads now.
    pub led: usize,
    pub leads: usize,
    /// Whether it may stop.
    pub stop: StopView,
}

impl RestartView {
    pub fn text(&self) -> String {
        let ready = match (self.ok, self.stop.ok) {
            (true, _) => "yes: safe to restart",
            (_, true) => "no: some raft leaders have not moved yet; retry",
            _ => return format!("no: not safe to stop\n{}", self.stop.text()),
        };
        format!(
            "{ready}\nraft leaders: {} before, {} now\n{}",
            self.led,
            self.leads,
            self.stop.text()
        )
    }
}

/// The reply of `/fsck`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct FsckReply {
    #[serde(flatten)]
    pub checked: FsckView,
    pub skipped: usize,
    /// The nodes whose raft groups could not be checked.
    pub members_unknown: Vec<String>,
}

impl FsckReply {
    pub fn text(&self) -> String {
        let Self { checked, skipped, members_unknown } = self;
        let mut text = checked.text();
        if !members_unknown.is_empty() {
            if checked.ok {
                text = format!(
                    "OK: master metadata and nodes agree on {} partitions\n",
                    checked.partitions
                );
            }
            let nodes = printable(&abridged(members_unknown.clone(), NAMED_MAX));
            let _ = writeln!(
                text,
                "raft members not checked, because these nodes are too old: {nodes}"
            );
        }
        if *skipped > 0 {
            let _ = writeln!(text, "partitions skipped because a move is in progress: {skipped}");
        }
        text
    }
}

/// The partitions that `/fsck` has checked.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct FsckView {
    pub ok: bool,
    pub partitions: usize,
    /// The number of inconsistencies. `found` has the first of them.
    pub mismatches: usize,
    pub found: Vec<MismatchView>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct MismatchView {
    kind: &'static str,
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    /// Empty for a partition without a record.
    vol_name: String,
    what: String,
}

impl FsckView {
    pub fn of(partitions: usize, found: Vec<Mismatch>) -> Self {
        let view = |one: Mismatch| MismatchView {
            kind: one.kind.text(),
            partition_id: one.id.0,
            vol_name: String::new(),
            what: one.what,
        };
        Self {
            ok: found.is_empty(),
            partitions,
            mismatches: found.len(),
            found: found.into_iter().take(MISMATCHES_MAX).map(view).collect(),
        }
    }

    pub(crate) fn with_volumes(mut self, state: &State) -> Self {
        for it in &mut self.found {
            let id = PartitionId(it.partition_id);
            let name = match it.kind == PartitionKind::Data.text() {
                true => state.data_partitions.get(&id).map(|it| it.vol_name.to_string()),
                false => state.meta_partitions.get(&id).map(|it| it.vol_name.to_string()),
            };
            it.vol_name = name.unwrap_or_default();
        }
        self.found.sort_by(|a, b| a.vol_name.cmp(&b.vol_name));
        self
    }

    pub fn text(&self) -> String {
        let Self { ok, partitions, mismatches, found } = self;
        if *ok {
            return format!(
                "OK: master metadata, raft groups and nodes agree on {partitions} partitions\n"
            );
        }
        let mut text =
            format!("{mismatches} inconsistencies found; {partitions} partitions checked\n");
        for group in found.chunk_by(|a, b| a.vol_name == b.vol_name) {
            let _ = match group[0].vol_name.as_str() {
                "" => writeln!(text, "without a record: {}", group.len()),
                name => writeln!(text, "volume {}: {}", printable(name), group.len()),
            };
            for MismatchView { kind, partition_id, what, .. } in group.iter().take(NAMED_MAX) {
                let _ = writeln!(text, "  {kind} {partition_id} {}", printable(what));
            }
            if group.len() > NAMED_MAX {
                let _ =
                    writeln!(text, "  and {} more (--json lists them)", group.len() - NAMED_MAX);
            }
        }
        if found.len() < *mismatches {
            let _ = writeln!(text, "and {} more that are not listed", mismatches - found.len());
        }
        text
    }
}

/// The reply of `/overview`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Overview {
    pub name: String,
    pub masters: Vec<MasterView>,
    pub zones: Vec<ZoneView>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ZoneView {
    name: String,
    nodes: Vec<NodeView>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct NodeView {
    addr: String,
    /// `data` or `meta`.
    kind: &'static str,
    /// `active`, `silent` or `unheard`.
    state: &'static str,
    /// Part of its space or memory, 0 to 1.
    used: f64,
    partitions: u32,
}

impl ZoneView {
    /// All zones with their nodes.
    pub fn all(cluster: &Cluster<'_>) -> Vec<Self> {
        let mut zones: BTreeMap<&str, Vec<NodeView>> =
            cluster.state.zone_names().map(|zone| (zone, Vec::new())).collect();
        let state = |liveness: Liveness| match liveness {
            Liveness::Active => "active",
            Liveness::Inactive => "silent",
            Liveness::Unknown => "unheard",
        };
        for node in cluster.state.data_nodes.values() {
            let (report, liveness) = cluster.heard_data_node(&node.addr);
            zones.entry(node.effective_zone_name()).or_default().push(NodeView {
                addr: node.addr.clone(),
                kind: "data",
                state: state(liveness),
                used: report.usage_ratio(),
                partitions: report.partition_count,
            });
        }
        for node in cluster.state.meta_nodes.values() {
            let (report, liveness) = cluster.heard_meta_node(&node.addr);
            zones.entry(node.effective_zone_name()).or_default().push(NodeView {
                addr: node.addr.clone(),
                kind: "meta",
                state: state(liveness),
                used: report.ratio(),
                partitions: report.partition_count,
            });
        }
        zones.into_iter().map(|(name, nodes)| Self { name: name.to_owned(), nodes }).collect()
    }
}

impl Answer {
    /// About a master.
    pub(crate) fn of_master(master: &MasterView) -> Self {
        let state = match (master.leads, master.active, master.votes) {
            (true, ..) => "is the leader",
            (_, false, _) => "is unreachable from the leader",
            (.., true) => "is a follower",
            _ => "is catching up, and does not vote yet",
        };
        let behind =
            (master.behind > 0).then(|| format!("it is {} log entries behind", master.behind));
        let clock = master.clock_ahead.map(|secs| format!("its clock differs by {secs:+} s"));
        Self {
            about: format!("master {}", master.addr),
            state: state.into(),
            because: behind.into_iter().chain(clock).collect(),
        }
    }

    pub fn text(&self) -> String {
        let mut text = format!("{}: {}\n", printable(&self.about), printable(&self.state));
        self.because.iter().for_each(|why| text += &format!("  {}\n", printable(why)));
        text
    }
}
