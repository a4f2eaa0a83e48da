//! `cfs-master ctl status`.

use super::answer::{Failure, parse};
use super::output::{coloured, fields, print, sections, table, text, usage_text};
use super::progress::describe;
use super::request::to;
use super::{Ctl, Outcome};
use super::{quorum, watch};
use cfs_master::features::status::views::{ClusterStatus, NodeCount, Work};
use cfs_master::view::incident::Incident;
use cfs_master::view::units::{age, count, size};
use cfs_master::wire::reply::printable;
use clap::Args;
use comfy_table::Cell;
use serde::Deserialize;
use serde_json::{Value, json};

/// Problems, and pieces of work, that fit on one screen.
const LISTED_MAX: usize = 6;

#[derive(Args)]
pub struct Status {
    /// Refresh every 2 seconds until interrupted. With --json, print one object per line.
    #[arg(long, short)]
    watch: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Health {
    status: String,
    problems: Vec<Problem>,
    incidents: Vec<Incident>,
    quiet: Vec<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Problem {
    code: String,
    severity: String,
    what: String,
    count: usize,
}

impl Status {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self.watch {
            true => {
                watch::refresh(ctl, async || {
                    quorum::unless_lost(ctl, screen(ctl)).await.unwrap_or_else(Ok)
                })
                .await
            }
            false => quorum::or_explain(ctl, async { print(&screen(ctl).await?) }).await,
        }
    }
}

async fn screen(ctl: &Ctl) -> Result<String, Failure> {
    let it: ClusterStatus = ctl.read(to("/status")).await?;
    let health: Value = ctl.read(to("/health?format=json")).await?;
    if ctl.json {
        let mut all = json!(it);
        all["Health"] = health;
        return Ok(all.to_string());
    }
    let health: Health = parse(&health.to_string())?;
    let counts = counts(&it).into_iter().chain(room(&it)).chain(safety(&it));
    let it = it.summary;
    let head = [("cluster", text(&it.name))].into_iter().chain(health_rows(&health));
    let rows = match sections(health.incidents.iter().take(LISTED_MAX).map(incident)) {
        none if none.is_empty() => fields(head.chain(counts)),
        incidents => sections([fields(head), incidents, fields(counts)]),
    };
    let name = |it: &Work| format!("{} {} {}", it.kind, it.node, it.disk).trim_end().to_owned();
    let work = it.work.iter().take(LISTED_MAX).map(|it| [text(name(it)), text(describe(it))]);
    let more = (it.work.len() > LISTED_MAX)
        .then(|| format!("and {} more (--json lists them)", it.work.len() - LISTED_MAX));
    Ok(sections([
        rows,
        table(["WORK", "PROGRESS"], work, "No work is running."),
        more.unwrap_or_default(),
    ]))
}

/// The command is not wrapped, so that it can be copied.
pub fn incident(it: &Incident) -> String {
    let cause = ("cause  ", coloured(&it.severity, format!("{} [{}]", it.cause, it.code)));
    let prose = it
        .details()
        .filter(|(label, _)| *label != "command")
        .map(|(label, line)| (label, text(line)));
    format!("{}\n         {}", fields([cause].into_iter().chain(prose)), printable(&it.command))
        .trim_end()
        .to_owned()
}

fn health_rows(
    Health { status, problems, incidents, quiet }: &Health,
) -> Vec<(&'static str, Cell)> {
    let mut line = status.to_uppercase();
    if problems.len() + quiet.len() > 0 {
        let quiet =
            (!quiet.is_empty()).then(|| format!(", {} muted or in maintenance", quiet.len()));
        line += &format!(
            ": {}{} (see cfs-master ctl health)",
            if incidents.is_empty() {
                count(problems.len(), "problem")
            } else {
                count(incidents.len(), "incident")
            },
            quiet.unwrap_or_default()
        );
    }
    let each = problems
        .iter()
        .take(if incidents.is_empty() { LISTED_MAX } else { 0 })
        .map(|it| ("", coloured(&it.severity, format!("{}: {}: {}", it.code, it.what, it.count))));
    [("health", coloured(status, line))].into_iter().chain(each).collect()
}

fn safety(status: &ClusterStatus) -> Vec<(&'static str, Cell)> {
    let access = Some(&status.access).filter(|it| !it.is_empty()).map(|it| ("access", text(it)));
    let stops = status.approved_stops.iter().map(|it| {
        let left = age((it.until - status.summary.at).unsigned_abs());
        ("may stop", text(format!("{}, approved for {}; reserved for {left}", it.addr, it.by)))
    });
    access.into_iter().chain(stops).collect()
}

/// One line if every zone has room, and otherwise one for each that lacks some.
fn room(status: &ClusterStatus) -> Vec<(&'static str, Cell)> {
    let short = status.room.iter().filter(|it| !(it.can_create && it.can_heal));
    let mut lines = Vec::from_iter(short.map(|it| it.text.clone()));
    if lines.len() > LISTED_MAX {
        let more = lines.split_off(LISTED_MAX).len();
        lines.push(format!("and {more} more (--json lists them)"));
    } else if lines.is_empty() && !status.room.is_empty() {
        lines.push("in each zone a volume fits, and the largest machine can be healed".into());
    }
    let labels = ["room"].into_iter().chain(std::iter::repeat(""));
    labels.zip(lines.into_iter().map(text)).collect()
}

pub fn counts(status: &ClusterStatus) -> [(&'static str, Cell); 7] {
    let (it, reserved) = (
        &status.summary,
        (status.reserved > 0).then(|| format!("{} reserved", size(status.reserved))),
    );
    let joined = |parts: &[&str]| {
        text(parts.iter().copied().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("; "))
    };
    let leader = it.masters.iter().find(|it| it.leads).map_or("unknown", |it| &it.addr);
    let up = it.masters.iter().filter(|it| it.active).count();
    let nodes = |it: &NodeCount| text(format!("{} of {} up", it.up, it.total));
    let all = &it.partitions;
    let troubled = (all.degraded > 0)
        .then(|| format!("; {} degraded, of which {} unavailable", all.degraded, all.unavailable));
    [
        ("masters", text(format!("{up} of {} up, leader {leader}", it.masters.len()))),
        ("data nodes", nodes(&it.data_nodes)),
        ("meta nodes", nodes(&it.meta_nodes)),
        (
            "capacity",
            joined(&[
                &usage_text(it.space.used, it.space.total),
                &reserved.unwrap_or_default(),
                &status.space_forecast,
            ]),
        ),
        (
            "meta memory",
            joined(&[&usage_text(it.memory.used, it.memory.total), &status.memory_forecast]),
        ),
        ("volumes", text(it.volumes)),
        (
            "partitions",
            text(format!("{} data, {} meta{}", all.data, all.meta, troubled.unwrap_or_default())),
        ),
    ]
}
