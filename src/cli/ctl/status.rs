//! `cfs-master ctl status`.

use super::answer::{parse, Failure};
use super::output::{coloured, fields, print, sections, table, text, usage_text};
use super::progress::describe;
use super::request::to;
use super::{Ctl, Outcome};
use cfs_master::features::status::views::{NodeCount, Summary, Work};
use cfs_master::view::units::count;
use cfs_master::wire::reply::printable;
use clap::Args;
use comfy_table::Cell;
use serde::Deserialize;
use serde_json::{json, Value};
use std::io::{stdout, IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

const WATCH_EVERY: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";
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
        if !self.watch {
            return print(&screen(ctl).await?);
        }
        loop {
            let screen = match screen(ctl).await {
                Ok(screen) => screen,
                Err(it) if it.is_final() => return Err(it.text),
                Err(it) if ctl.json => json!({"Error": it.text}).to_string(),
                Err(it) => format!("no status: {}", printable(&it.text)),
            };
            let now = humantime::format_rfc3339_seconds(std::time::SystemTime::now());
            let written = match (ctl.json, stdout().is_terminal()) {
                (true, _) => writeln!(stdout(), "{screen}"),
                (_, true) => writeln!(stdout(), "{CLEAR_SCREEN}{now}\n{screen}"),
                _ => writeln!(stdout(), "{now}\n{screen}\n"),
            };
            if written.is_err() {
                return Ok(ExitCode::SUCCESS);
            }
            tokio::time::sleep(WATCH_EVERY).await;
        }
    }
}

async fn screen(ctl: &Ctl) -> Result<String, Failure> {
    let it: Summary = ctl.read(to("/status")).await?;
    let health: Value = ctl.read(to("/health?format=json")).await?;
    if ctl.json {
        let mut all = json!(it);
        all["Health"] = health;
        return Ok(all.to_string());
    }
    let rows = [("cluster", text(&it.name))]
        .into_iter()
        .chain(health_rows(parse(&health.to_string())?))
        .chain(counts(&it));
    let name = |it: &Work| format!("{} {} {}", it.kind, it.node, it.disk).trim_end().to_owned();
    let work = it.work.iter().take(LISTED_MAX).map(|it| [text(name(it)), text(describe(it))]);
    let more = (it.work.len() > LISTED_MAX)
        .then(|| format!("and {} more (--json lists them)", it.work.len() - LISTED_MAX));
    Ok(sections([
        fields(rows),
        table(["WORK", "PROGRESS"], work, "No work is running."),
        more.unwrap_or_default(),
    ]))
}

fn health_rows(Health { status, problems, quiet }: Health) -> Vec<(&'static str, Cell)> {
    let mut line = status.to_uppercase();
    if problems.len() + quiet.len() > 0 {
        let quiet =
            (!quiet.is_empty()).then(|| format!(", {} muted or in maintenance", quiet.len()));
        line += &format!(
            ": {}{} (see cfs-master ctl health)",
            count(problems.len(), "problem"),
            quiet.unwrap_or_default()
        );
    }
    let each = problems
        .iter()
        .take(LISTED_MAX)
        .map(|it| ("", coloured(&it.severity, format!("{}: {}: {}", it.code, it.what, it.count))));
    [("health", coloured(&status, line))].into_iter().chain(each).collect()
}

fn counts(it: &Summary) -> [(&'static str, Cell); 7] {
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
        ("capacity", text(usage_text(it.space.used, it.space.total))),
        ("meta memory", text(usage_text(it.memory.used, it.memory.total))),
        ("volumes", text(it.volumes)),
        (
            "partitions",
            text(format!("{} data, {} meta{}", all.data, all.meta, troubled.unwrap_or_default())),
        ),
    ]
}
