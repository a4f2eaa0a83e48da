//! `cfs-master ctl move`.

use super::output::{by_volume, fields, sections, state, table, text};
use super::progress::{Poll, follow};
use super::request::{Request, to};
use super::{Ctl, Outcome};
use cfs_master::features::status::views::{PartitionRow, Work};
use cfs_master::go::GoTime;
use cfs_master::view::units::{age, size};
use clap::Subcommand;
use serde::Deserialize;
use std::process::ExitCode;
use time::OffsetDateTime;

#[derive(Subcommand)]
pub enum Command {
    /// List the moves in progress, by volume.
    #[command(after_help = example!("move list"))]
    List {
        /// List at most this many.
        #[arg(long, default_value_t = 100)]
        count: usize,
    },
    /// Show a move and its steps.
    #[command(after_help = example!("move show 12 --wait"))]
    Show {
        number: u64,
        /// First wait until it has ended, and show progress. Exits 1 unless it succeeds.
        #[arg(long)]
        wait: bool,
    },
    /// Cancel a move. It is rolled back, or finished if its old replica is gone.
    #[command(after_help = example!("move cancel 12 --wait"))]
    Cancel {
        number: u64,
        /// Abort at once, even without a working raft group. The partition may stay under-replicated.
        #[arg(long)]
        force: bool,
        /// Wait until it has ended.
        #[arg(long)]
        wait: bool,
    },
    /// List the last moves that have ended, by volume.
    #[command(after_help = example!("move history --count 500"))]
    History {
        /// List at most this many. The masters keep 4,096.
        #[arg(long, default_value_t = 20)]
        count: usize,
    },
}

/// What the commands need of `/moves`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Move {
    number: u64,
    kind: String,
    #[serde(rename = "PartitionID")]
    partition_id: u64,
    vol_name: String,
    phase: String,
    from: String,
    to: String,
    actor: String,
    why: String,
    asked_at: GoTime,
    since: GoTime,
    progress: Option<f64>,
    waits_for: String,
    error: String,
    steps: Vec<Step>,
    proof: String,
    bytes_copied: u64,
    ending: Option<String>,
    ended_at: Option<GoTime>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Step {
    step: String,
    time: GoTime,
    error: String,
}

fn secs_since(time: GoTime) -> u64 {
    (OffsetDateTime::now_utc().unix_timestamp() - time.unix_secs()).max(0).unsigned_abs()
}

fn numbered(number: u64) -> Request {
    to("/moves").with("number", number)
}

impl Move {
    fn partition(&self) -> String {
        format!("{} {}", if self.kind == "mp" { "meta" } else { "data" }, self.partition_id)
    }

    fn state(&self) -> String {
        match (&self.ending, self.phase.as_str(), self.progress) {
            (Some(ending), ..) => ending.clone(),
            (_, "repairing", Some(share)) => format!("repairing {:.0}%", share * 100.0),
            (_, phase, _) if !self.error.is_empty() => format!("{phase}, retrying"),
            (_, phase, _) => phase.into(),
        }
    }

    fn result(&self) -> Result<String, String> {
        match self.state().as_str() {
            "done" => Ok(format!("Move {} is done.", self.number)),
            ending => Err(format!("Move {} has ended: {ending}. {}", self.number, self.error)),
        }
    }

    fn text(self) -> String {
        let rows = [
            ("move", text(self.number)),
            ("partition", text(format!("{} of volume {}", self.partition(), self.vol_name))),
            ("from", text(&self.from)),
            ("to", text(&self.to)),
            ("state", state(&self.state())),
            ("waits for", text(&self.waits_for)),
            ("last error", text(&self.error)),
            ("requested", text(format!("{} by {}: {}", self.asked_at, self.actor, self.why))),
            ("copied", text(size(self.bytes_copied))),
            ("verified by", text(&self.proof)),
        ];
        let steps = self.steps.iter().map(|it| [text(it.time), text(&it.step), text(&it.error)]);
        sections([fields(rows), table(["TIME", "STEP", "ERROR"], steps, "")])
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match *self {
            Self::List { count } => {
                ctl.render(to("/moves").with("count", count), |all| {
                    list(all, count, "No moves are in progress.")
                })
                .await
            }
            Self::History { count } => {
                ctl.render(to("/moves?history=true").with("count", count), |all| {
                    list(all, count, "No moves have ended.")
                })
                .await
            }
            Self::Show { number, wait } => {
                let has_failed = wait && await_end(ctl, number).await?.result().is_err();
                ctl.render(numbered(number), Move::text)
                    .await
                    .map(|_| ExitCode::from(u8::from(has_failed)))
            }
            Self::Cancel { number, force, wait } => cancel(ctl, number, force, wait).await,
        }
    }
}

fn list(all: Vec<Move>, most: usize, empty: &str) -> String {
    let end = match all.len() {
        count if count == most => "There may be more; raise --count to list them.",
        0 => empty,
        _ => "",
    };
    let row = |it: &Move| {
        let age = age(secs_since(it.ended_at.unwrap_or(it.asked_at)));
        [
            text(it.number),
            text(it.partition()),
            text(&it.from),
            text(&it.to),
            text(age),
            state(&it.state()),
        ]
    };
    let render = |some: &[Move]| {
        table(["MOVE", "PARTITION", "FROM", "TO", "AGE", "STATE"], some.iter().map(row), "")
    };
    sections([by_volume(all, |it| &it.vol_name, render), end.into()])
}

async fn cancel(ctl: &Ctl, number: u64, force: bool, wait: bool) -> Outcome {
    let it: Move = ctl.read(numbered(number)).await?;
    let effect = match force {
        true => {
            "An unverified new replica is discarded, so the partition may stay under-replicated."
        }
        false => "It is rolled back, or finished if its old replica is gone.",
    };
    let change = ctl.preview(format!(
        "Cancel move {number} ({} of volume {}, {}).\n{effect}",
        it.partition(),
        it.vol_name,
        it.state()
    ));
    let it =
        match change.send(to("/moves/cancel").with("number", number).with("force", force)).await? {
            Some(_) if wait => await_end(ctl, number).await?,
            _ => ctl.read(numbered(number)).await.unwrap_or(it),
        };
    change.done(match it.ending {
        Some(ending) => format!("Move {number} has ended: {ending}."),
        None => format!(
            "Move {number} is being cancelled. If it is stuck, repeat the command with --force."
        ),
    })
}

async fn await_end(ctl: &Ctl, number: u64) -> Result<Move, String> {
    follow(async || {
        let it: Move = ctl.read(numbered(number)).await?;
        let Some(share) = it.progress.filter(|_| it.phase == "repairing") else {
            return Ok(match it.ending {
                Some(_) => Poll::Ended(it),
                None => {
                    Poll::Waiting(if it.waits_for.is_empty() { it.state() } else { it.waits_for })
                }
            });
        };
        let bytes = ctl
            .read::<PartitionRow>(to("/status/partition").with("id", it.partition_id))
            .await?
            .used;
        let bytes_done = (bytes as f64 * share) as u64;
        let work = Work {
            bytes_done,
            bytes_left: bytes.saturating_sub(bytes_done),
            note: "copying".into(),
            ..Work::default()
        };
        Ok(Poll::Working(work.estimated(secs_since(it.since) as i64)))
    })
    .await
}

/// The result of a partition's latest move.
pub async fn await_last(
    ctl: &Ctl,
    is_meta: bool,
    id: u64,
) -> Result<Result<String, String>, String> {
    for history in [false, true] {
        let all: Vec<Move> = ctl.read(to("/moves").with("id", id).with("history", history)).await?;
        if let Some(it) = all.iter().find(|it| (it.kind == "mp") == is_meta) {
            return Ok(await_end(ctl, it.number).await?.result());
        }
    }
    Ok(Ok("Nothing had to move.".into()))
}
