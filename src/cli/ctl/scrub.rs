//! `cfs-master ctl scrub`.

use super::answer::{Failure, parse};
use super::change::assignments;
use super::progress::{Poll, follow};
use super::request::{Request, to};
use super::{Ctl, Outcome};
use crate::cli::arguments;
use cfs_master::features::status::views::Work;
use cfs_master::go::GoTime;
use cfs_master::view::units::count;
use clap::Args;
use serde::Deserialize;
use std::process::ExitCode;
use time::OffsetDateTime;

#[derive(Args)]
pub struct Scrub {
    /// Scrub this volume only.
    volume: Option<String>,
    /// Scrub this data partition only.
    #[arg(long, value_name = "ID", conflicts_with = "volume")]
    partition: Option<u64>,
    /// Read and compare all bytes. Without it, only extents whose sizes or CRCs differ are read.
    #[arg(long)]
    deep: bool,
    /// Replace every replica that is confirmed to be damaged with a new, verified one.
    #[arg(long)]
    repair: bool,
    /// Wait until the scrub and its repairs have finished, and show progress.
    #[arg(long)]
    wait: bool,
    /// Only show scrubs, findings and settings. Exits 1 if there are findings.
    #[arg(long, conflicts_with_all = ["volume", "partition", "deep", "repair", "wait"])]
    status: bool,
    /// Stop the scrub with this number.
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["volume", "partition", "deep", "repair", "wait", "status"])]
    stop: Option<u64>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Args)]
#[group(conflicts_with_all = ["volume", "partition", "deep", "repair", "wait", "status", "stop"])]
#[command(next_help_heading = "Settings (they start no scrub)")]
struct Settings {
    /// Hours between scheduled scrubs; 0 disables them.
    #[arg(long, value_name = "HOURS", value_parser = arguments::hours)]
    interval_hours: Option<u64>,
    /// Hours between scheduled deep scrubs; 0 disables them.
    #[arg(long, value_name = "HOURS", value_parser = arguments::hours)]
    deep_interval_hours: Option<u64>,
    /// Read rate limit of scrubs, in MiB/s.
    #[arg(long, value_name = "MIB", value_parser = arguments::mib)]
    scrub_mib: Option<u64>,
    /// Read rate limit for verifying moves, in MiB/s.
    #[arg(long, value_name = "MIB", value_parser = arguments::mib)]
    verify_mib: Option<u64>,
    /// Read rate limit per disk, in MiB/s.
    #[arg(long, value_name = "MIB", value_parser = arguments::mib)]
    disk_mib: Option<u64>,
    /// Read rate limit per master, in MiB/s. Keep it below the speed of its link.
    #[arg(long, value_name = "MIB", value_parser = arguments::mib)]
    master_mib: Option<u64>,
    /// Read rate limit per disk of scrubs through verifiers, in MiB/s.
    #[arg(long, value_name = "MIB", value_parser = arguments::mib)]
    scrub_disk_mib: Option<u64>,
    /// The `prof` port of the meta nodes, to compare inodes and dentries; 0 compares only counts.
    #[arg(long, value_name = "PORT")]
    meta_http_port: Option<u64>,
}

/// What the command needs of `/scrub/status`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Status {
    ok: bool,
    running: Vec<Run>,
    ended: Vec<Run>,
    repairing: usize,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Run {
    number: u64,
    total: usize,
    compared: usize,
    skipped: usize,
    bytes_read: u64,
    started_at: GoTime,
}

impl Scrub {
    /// With `--wait` or `--status` the exit code is 1 unless all is well.
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let it = &self.settings;
        let settings = [
            ("intervalHours", &it.interval_hours),
            ("deepIntervalHours", &it.deep_interval_hours),
            ("scrubMiB", &it.scrub_mib),
            ("verifyMiB", &it.verify_mib),
            ("diskMiB", &it.disk_mib),
            ("masterMiB", &it.master_mib),
            ("scrubDiskMiB", &it.scrub_disk_mib),
            ("metaHttpPort", &it.meta_http_port),
        ];
        if settings.iter().any(|it| it.1.is_some()) {
            let request =
                settings.iter().fold(to("/scrub/set"), |it, (name, value)| it.given(name, value));
            return ctl.preview(format!("Set {}.", assignments(&settings))).show(request).await;
        } else if let Some(number) = self.stop {
            let change = ctl.preview(format!("Stop scrub {number}. Its findings are kept."));
            return change.show(to("/scrub/stop").with("number", number)).await;
        } else if self.status {
            let status: Status = ctl.read(to("/scrub/status?format=json")).await?;
            return ctl
                .show(to("/scrub/status"))
                .await
                .map(|_| ExitCode::from(u8::from(!status.ok)));
        }
        let change = ctl.preview(self.preview());
        let request = to("/scrub/start?format=json")
            .given("volume", &self.volume)
            .given("id", &self.partition);
        let Some(started) =
            change.send(request.with("deep", self.deep).with("repair", self.repair)).await?
        else {
            return change.previewed();
        };
        let started: Status = parse(&started)?;
        let run = started.running.iter().chain(&started.ended).next();
        let status = to("/scrub/status")
            .with("number", run.ok_or("the master did not return a scrub number")?.number);
        let is_ok = !self.wait || follow(async || self.poll(ctl, status.clone()).await).await?;
        ctl.show(status).await.map(|_| ExitCode::from(u8::from(!is_ok)))
    }

    fn preview(&self) -> String {
        let scope = self
            .volume
            .as_ref()
            .map(|it| format!("volume {it}"))
            .or(self.partition.map(|it| format!("data partition {it}")));
        let depth = if self.deep { "all bytes" } else { "sizes and CRCs" };
        let then = if self.repair { ", and replace damaged replicas" } else { "" };
        format!("Compare {depth} in {}{then}.", scope.as_deref().unwrap_or("the cluster"))
    }

    async fn poll(&self, ctl: &Ctl, request: Request) -> Result<Poll<bool>, Failure> {
        let now: Status = ctl.read(request.with("format", "json")).await?;
        Ok(match now.running.first() {
            Some(run) => {
                let done = run.compared + run.skipped;
                let work = Work {
                    kind: "scrub".into(),
                    done,
                    left: run.total.saturating_sub(done),
                    ..Work::default()
                };
                let elapsed =
                    OffsetDateTime::now_utc().unix_timestamp() - run.started_at.unix_secs();
                Poll::Working(Work { bytes_done: run.bytes_read, ..work.estimated(elapsed) })
            }
            None if self.repair && now.repairing > 0 => {
                Poll::Waiting(format!("the repair of {}", count(now.repairing, "partition")))
            }
            None => Poll::Ended(now.ok),
        })
    }
}
