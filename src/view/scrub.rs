//! What `/scrub/status` and the metrics show of the scrubber.

use crate::go::GoTime;
use crate::model::{
    Damage, FindingKind, MetaFinding, MetaRun, MetaScrubs, PartitionKind, Reading, ScrubRun,
    ScrubSettings,
};
use crate::plan::cluster::Cluster;
use crate::plan::integrity::copies::describe;
use crate::plan::integrity::scrub::covers;
use crate::plan::integrity::{meta_scrub, overdue};
use crate::state::State;
use crate::view::units::age;
use crate::wire::prometheus::Page;
use crate::wire::reply::quoted;
use serde::{Deserialize, Serialize};
use std::fmt::Write;

/// Findings that a reply lists.
const SHOWN_MAX: usize = 1_000;

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct StatusView {
    /// There is no finding, and no partition is left out: by the run that was asked for, or else by any.
    ok: bool,
    running: Vec<RunView>,
    ended: Vec<RunView>,
    /// Partitions whose damaged replicas are being replaced.
    repairing: usize,
    finding_count: usize,
    findings: Vec<FindingView>,
    meta_findings: Vec<MetaFinding>,
    /// Removed replicas that their nodes still keep.
    backups: Vec<BackupsView>,
    /// Partitions that the master scrubs by itself, after a skip, a restart of a host, or a move.
    overdue: usize,
    /// Partitions in which a replica lacks bytes, most likely because a deletion is under way.
    suspected: usize,
    oldest_scrub_secs: u64,
    settings: SettingsView,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct RunView {
    number: u64,
    /// `cluster`, `volume NAME` or `partition ID`.
    scope: String,
    deep: bool,
    repair: bool,
    scheduled: bool,
    stopped: bool,
    total: u64,
    compared: u64,
    skipped: u64,
    last_skip: String,
    bytes_read: u64,
    meta: MetaRun,
    started_at: GoTime,
    #[serde(skip_serializing_if = "Option::is_none")]
    ended_at: Option<GoTime>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct FindingView {
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    vol_name: String,
    extent: u64,
    offset: u64,
    kind: FindingKind,
    nodes: Vec<String>,
    certain: bool,
    since: GoTime,
    #[serde(skip)]
    text: String,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct SettingsView {
    interval_hours: u64,
    deep_interval_hours: u64,
    #[serde(rename = "ScrubMiB")]
    scrub_mib: u64,
    #[serde(rename = "VerifyMiB")]
    verify_mib: u64,
    #[serde(rename = "DiskMiB")]
    disk_mib: u64,
    #[serde(rename = "MasterMiB")]
    master_mib: u64,
    #[serde(rename = "ScrubDiskMiB")]
    scrub_disk_mib: u64,
    meta_http_port: u16,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct BackupsView {
    node: String,
    disk: String,
    partitions: Vec<u64>,
}

fn backups(state: &State) -> Vec<BackupsView> {
    let mut views = Vec::new();
    for (node, mut all) in state.scrubber().backups.0.clone() {
        all.sort_by(|a, b| a.disk.cmp(&b.disk));
        views.extend(all.chunk_by(|a, b| a.disk == b.disk).map(|it| BackupsView {
            node: node.clone(),
            disk: it[0].disk.clone(),
            partitions: it.iter().map(|it| it.partition.0).collect(),
        }));
    }
    views
}

/// Damage that all replicas share.
fn corruptions(state: &State, only: Option<&ScrubRun>) -> Vec<FindingView> {
    let all = &state.scrubber().corrupt;
    let covered = all.iter().filter(|(id, _)| only.is_none_or(|run| covers(state, run, *id)));
    covered
        .filter_map(|(id, it)| {
            let dp = state.data_partitions.get(&id)?;
            Some(FindingView {
                partition_id: id.0,
                vol_name: dp.vol_name.to_string(),
                extent: it.extent,
                offset: it.offset,
                kind: FindingKind::Differs,
                nodes: dp.hosts.to_vec(),
                certain: it.certain,
                since: GoTime::of_secs(it.since),
                text: it.to_string(),
            })
        })
        .collect()
}

/// The verifier of a data node, as the leader knows it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct VerifierRow {
    pub node: String,
    /// Empty if it is in use.
    pub error: String,
    pub bytes_hashed: u64,
}

impl RunView {
    fn of(state: &State, run: &ScrubRun, meta: &MetaScrubs) -> Self {
        let volume = run.volume.map(|id| {
            state.volumes.get(&id).map_or(id.to_string(), |it| quoted(&it.name).to_string())
        });
        let scope = run
            .partition
            .map(|id| format!("partition {id}"))
            .or(volume.map(|name| format!("volume {name}")));
        Self {
            number: run.number,
            scope: scope.unwrap_or_else(|| "cluster".to_owned()),
            deep: run.deep,
            repair: run.repair,
            scheduled: run.scheduled,
            stopped: run.stopped,
            total: run.total.max(run.compared + run.skipped),
            compared: run.compared,
            skipped: run.skipped,
            last_skip: run.last_skip.clone(),
            bytes_read: run.bytes_read,
            meta: meta.runs.get(&run.number).cloned().unwrap_or_default(),
            started_at: GoTime::of_secs(run.started),
            ended_at: run.ended.map(GoTime::of_secs),
        }
    }

    fn line(&self) -> String {
        let Self { number, scope, total, compared, skipped, last_skip, .. } = self;
        let state = match self.ended_at {
            None => "running",
            Some(_) if self.stopped => "stopped",
            Some(_) => "done",
        };
        let (depth, mib) = (if self.deep { "deep scrub" } else { "scrub" }, self.bytes_read >> 20);
        let left_out = |skipped: u64, last: &str| match skipped {
            0 => String::new(),
            _ => format!(", {skipped} skipped (last: {last})"),
        };
        let meta = match &self.meta {
            MetaRun { compared: 0, skipped: 0, .. } => String::new(),
            it => format!(
                "\n  meta partitions: {} compared{}",
                it.compared,
                left_out(it.skipped, &it.last_skip)
            ),
        };
        let left_out = left_out(*skipped, last_skip);
        format!(
            "{depth} {number} of {scope}: {state}, {compared} of {total} partitions compared, {mib} MiB read{left_out}{meta}"
        )
    }
}

impl StatusView {
    /// Of all runs and findings, or of one run and those of its partitions.
    pub fn of(state: &State, only: Option<&ScrubRun>) -> Self {
        let all = state.scrub.as_ref().map_or(&[][..], |scrub| &scrub.runs);
        let meta = &state.scrubber().meta;
        let meta_findings = meta_scrub::findings(state, &state.scrubber().meta, only);
        let runs =
            only.map_or(all, std::slice::from_ref).iter().map(|run| RunView::of(state, run, meta));
        let (ended, running) = runs.partition(|run| run.ended_at.is_some());
        let damage = || {
            state
                .damage
                .values()
                .filter(|it| only.is_none_or(|run| covers(state, run, it.partition)))
        };
        let is_repaired = |damage: &Damage| {
            let mv = state.moves.get(&(PartitionKind::Data, damage.partition));
            !damage.repairs.is_empty() || mv.is_some_and(|mv| damage.condemns(&mv.from))
        };
        let findings =
            damage().flat_map(|damage| damage.findings.iter().map(move |it| (damage, it)));
        let corruptions = corruptions(state, only);
        let finding_count = corruptions.len() + damage().map(|it| it.findings.len()).sum::<usize>();
        let findings = findings.map(|(damage, finding)| FindingView {
            partition_id: damage.partition.0,
            vol_name: state
                .data_partitions
                .get(&damage.partition)
                .map(|dp| dp.vol_name.to_string())
                .unwrap_or_default(),
            extent: finding.extent,
            offset: finding.offset,
            kind: finding.kind,
            nodes: finding.nodes.clone(),
            certain: finding.certain,
            since: GoTime::of_secs(damage.since),
            text: describe(finding),
        });
        let ScrubSettings { interval_hours, deep_interval_hours, scrub_mib, verify_mib, disk_mib } =
            state.scrub.as_ref().map(|scrub| scrub.settings).unwrap_or_default();
        let Reading { master_mib, scrub_disk_mib, meta_http_port, .. } = state.scrubber().reading;
        let overdue = &state.scrubber().overdue;
        let is_complete = |run: &ScrubRun| {
            // By counts alone, every busy meta partition is skipped.
            let has_meta =
                meta_http_port == 0 || meta.runs.get(&run.number).is_none_or(|it| it.skipped == 0);
            run.ended.is_some() && !run.stopped && run.skipped == 0 && has_meta
        };
        Self {
            ok: finding_count == 0
                && meta_findings.is_empty()
                && only.map_or(!overdue.has_skipped(), is_complete),
            overdue: overdue::waiting(state).len(),
            suspected: 0,
            oldest_scrub_secs: 0,
            running,
            ended,
            repairing: damage().filter(|it| is_repaired(it)).count(),
            finding_count,
            findings: corruptions.into_iter().chain(findings).take(SHOWN_MAX).collect(),
            backups: backups(state),
            meta_findings,
            settings: SettingsView {
                interval_hours,
                deep_interval_hours,
                scrub_mib,
                verify_mib,
                disk_mib,
                master_mib,
                scrub_disk_mib,
                meta_http_port,
            },
        }
    }

    /// Adds what only the leader knows.
    pub(crate) fn at(self, state: &State, wall_secs: i64, suspected: usize) -> Self {
        let oldest_scrub_secs = overdue::oldest_scrub_secs(state, wall_secs);
        Self { suspected, oldest_scrub_secs, ..self }
    }

    pub(crate) fn backlog_text(&self) -> String {
        let mut text =
            format!("longest time without a scrub: at least {}\n", age(self.oldest_scrub_secs));
        if self.overdue > 0 {
            let _ = writeln!(
                text,
                "partitions queued after a skip, a node restart or a move: {}",
                self.overdue
            );
        }
        for BackupsView { node, disk, partitions } in &self.backups {
            let _ = writeln!(text, "backups of removed replicas on {node} {disk}: {partitions:?}");
        }
        if self.suspected > 0 {
            let _ = writeln!(
                text,
                "partitions with deletions that seem unfinished, checked again after 1 h: {}",
                self.suspected
            );
        }
        text
    }

    pub fn text(&self) -> String {
        let mut text = match self.finding_count + self.meta_findings.len() {
            0 if self.ok => "OK: no findings\n".to_owned(),
            0 => "INCOMPLETE: no findings in the partitions compared so far\n".to_owned(),
            count => format!(
                "DAMAGE: findings: {count}; partitions being repaired: {}\n",
                self.repairing
            ),
        };
        for run in self.ended.iter().chain(&self.running) {
            let _ = writeln!(text, "{}", run.line());
        }
        for it in &self.meta_findings {
            let _ = writeln!(text, "meta partition {}: {}", it.partition, it.text);
        }
        for FindingView { partition_id, vol_name, text: what, .. } in &self.findings {
            let _ = writeln!(
                text,
                "data partition {partition_id} of volume {}: {what}",
                quoted(vol_name)
            );
        }
        text
    }

    pub(crate) fn settings_text(&self) -> String {
        let SettingsView {
            interval_hours,
            deep_interval_hours,
            scrub_mib,
            verify_mib,
            disk_mib,
            master_mib,
            scrub_disk_mib,
            meta_http_port,
        } = self.settings;
        let meta = match meta_http_port {
            0 => "counts".to_owned(),
            port => format!("counts, and contents from HTTP port {port}"),
        };
        let every = |hours| if hours == 0 { "off".to_owned() } else { format!("every {hours} h") };
        format!(
            "schedule: scrub {}, deep scrub {}\nread limits: scrub {scrub_mib} MiB/s, move verification {verify_mib} MiB/s, per disk {disk_mib} MiB/s\n  \
             per master {master_mib} MiB/s, scrub per disk with verifiers {scrub_disk_mib} MiB/s\nmeta replicas: {meta}\n",
            every(interval_hours),
            every(deep_interval_hours)
        )
    }
}

/// The findings, by whether it is certain which replica is damaged.
pub fn gauges(page: &mut Page, state: &State) {
    for (label, certain) in [("true", true), ("false", false)] {
        let findings = state.damage.values().flat_map(|damage| &damage.findings);
        let count = findings.filter(|finding| finding.certain == certain).count()
            + state.scrubber().corrupt.iter().filter(|it| it.1.certain == certain).count();
        page.gauge("scrub_findings", &[("certain", label)], count as f64);
    }
}

pub(crate) fn age_gauge(page: &mut Page, cluster: &Cluster<'_>) {
    let secs = overdue::oldest_scrub_secs(cluster.state, cluster.wall_secs);
    page.gauge("scrub_oldest_age_seconds", &[], secs as f64);
}
