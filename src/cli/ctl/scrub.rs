//! `cfs-master ctl scrub`.

use super::{ask, encoded, show, Ctl};
use cfs_master::env::tokio::production;
use clap::Args;
use serde::Deserialize;
use std::process::ExitCode;
use std::time::Duration;

const POLL_EVERY: Duration = Duration::from_secs(1);
/// Polls in a row that may fail, as while the masters elect a leader.
const FAILURES_MAX: u32 = 30;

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
    total: u64,
    compared: u64,
    skipped: u64,
    bytes_read: u64,
}

async fn status(ctl: &Ctl, target: &str) -> Result<Status, String> {
    let answer = ask(&ctl.client, &format!("{target}format=json")).await?;
    serde_json::from_str(&answer).map_err(|why| format!("unexpected response: {why}"))
}

impl Scrub {
    /// With `--wait` or `--status` the exit code is 1 unless all is well.
    pub async fn run(&self, ctl: &Ctl) -> Result<ExitCode, String> {
        let number = match self.stop {
            Some(number) => {
                status(ctl, &format!("/scrub/stop?number={number}&")).await.map(|_| Some(number))?
            }
            None if self.status => None,
            None => Some(self.start(ctl).await?),
        };
        let target =
            number.map_or("/scrub/status?".to_owned(), |it| format!("/scrub/status?number={it}&"));
        let last = if self.wait {
            self.await_end(ctl, &target).await?
        } else {
            status(ctl, &target).await?
        };
        let format = if ctl.json { "json" } else { "text" };
        show(&ask(&ctl.client, &format!("{target}format={format}")).await?);
        Ok(ExitCode::from(u8::from((self.wait || self.status) && !last.ok)))
    }

    async fn start(&self, ctl: &Ctl) -> Result<u64, String> {
        let scope = match (&self.volume, self.partition) {
            (Some(volume), _) => format!("volume={}&", encoded(volume)),
            (None, Some(id)) => format!("id={id}&"),
            (None, None) => String::new(),
        };
        let started =
            status(ctl, &format!("/scrub/start?{scope}deep={}&repair={}&", self.deep, self.repair))
                .await?;
        let run = started.running.iter().chain(&started.ended).next();
        run.map(|run| run.number)
            .ok_or_else(|| "the master did not return a scrub number".to_owned())
    }

    /// Prints a line to standard error whenever the progress has changed.
    async fn await_end(&self, ctl: &Ctl, target: &str) -> Result<Status, String> {
        let (env, mut shown, mut failures) = (production(), String::new(), 0);
        loop {
            match status(ctl, target).await {
                Ok(now) => {
                    let line = match now.running.first() {
                        Some(Run { total, compared, skipped, bytes_read, .. }) => {
                            format!(
                                "{} of {total} partitions, {} MiB read",
                                compared + skipped,
                                bytes_read >> 20
                            )
                        }
                        None if self.repair && now.repairing > 0 => {
                            format!("partitions being repaired: {} (see /moves)", now.repairing)
                        }
                        None => return Ok(now),
                    };
                    if line != shown {
                        eprintln!("{line}");
                    }
                    (shown, failures) = (line, 0);
                }
                Err(why) if failures == FAILURES_MAX => return Err(why),
                Err(_) => failures += 1,
            }
            env.sleep(POLL_EVERY).await;
        }
    }
}
