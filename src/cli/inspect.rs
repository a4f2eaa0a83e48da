//! `cfs-master inspect`.

use super::client::plain_address;
use cfs_master::env::tokio::production;
use cfs_master::inspect::{Feed, Inspection, RATE_DEFAULT, Source};
use cfs_master::model::ScrubSettings;
use cfs_master::wire::reply::{inert, printable};
use cfs_master::wire::verdict::Verdict;
use clap::{ArgGroup, Args, value_parser};
use serde_json::{Value, json};
use std::convert::Infallible;
use std::io::Write;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::time::Duration;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Args)]
#[command(
    group(ArgGroup::new("scrubs").args(["scrub", "deep"]).multiple(true)),
    after_help = "Example:\n  cfs-master inspect 10.0.0.1 --deep"
)]
pub struct Inspect {
    /// Any master of the cluster, as HOST[:PORT]. The default port is 17010.
    #[arg(value_name = "GO_MASTER", required = true, value_delimiter = ',', value_parser = plain_address)]
    masters: Vec<String>,
    /// Compare the replicas of data partitions by their stored checksums.
    #[arg(long)]
    scrub: bool,
    /// Compare every byte of the replicas.
    #[arg(long)]
    deep: bool,
    /// Compare the replicas of this volume only.
    #[arg(long, value_name = "NAME", requires = "scrubs")]
    volume: Option<String>,
    /// MiB/s to read from all data nodes together.
    #[arg(long, value_name = "N", default_value_t = ScrubSettings::default().scrub_mib, value_parser = scrub_mib)]
    scrub_mib: u64,
    /// Requests per second to the leading master.
    #[arg(long, value_name = "N", default_value_t = RATE_DEFAULT, value_parser = value_parser!(u32).range(1..=1_000))]
    rate: u32,
    /// Keep running, and serve the console and the reading commands of ctl here, without access control.
    #[arg(long, value_name = "IP:PORT")]
    serve: Option<SocketAddr>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

fn scrub_mib(text: &str) -> Result<u64, String> {
    Some(super::arguments::mib(text)?)
        .filter(|it| (1..=100_000).contains(it))
        .ok_or("expected 1 to 100000 MiB".into())
}

impl Inspect {
    pub async fn run(&self) -> Result<ExitCode, String> {
        let env = production();
        if let Some(addr) = self.serve {
            env.network
                .listen(addr)
                .await
                .map_err(|why| format!("cannot listen on {addr}: {why}"))?;
        }
        let source = Source::new(&env, self.masters.clone(), self.rate);
        let (inspection, mut feed) = Inspection::start(&env, source).await?;
        let volume = self.volume.as_deref().map(|name| feed.catalog.volume_id(name)).transpose()?;
        eprintln!(
            "Reading cluster {}. This takes at least 16 s, and changes nothing.",
            printable(feed.catalog.name())
        );
        if feed.refresh().await.is_err() {
            feed.refresh().await?;
        }
        if let Some(addr) = self.serve {
            let addr = inspection.serve(&env, addr).await?;
            eprintln!("Console: http://{addr}/\nCommands: cfs-master ctl --addr {addr} status");
        }
        if self.scrub || self.deep {
            let scrub = inspection.scrub(volume, self.deep, self.scrub_mib);
            let mut scrub = std::pin::pin!(async {
                tokio::select! {
                    biased;
                    done = scrub => done,
                    never = show_progress(&inspection) => match never {},
                }
            });
            // A refresh is never cut short.
            let mut is_done = false;
            while !is_done {
                let mut refreshed = std::pin::pin!(refresh(&mut feed));
                tokio::select! {
                    biased;
                    done = &mut scrub => {
                        done?;
                        is_done = true;
                        refreshed.await;
                    }
                    () = &mut refreshed => {}
                }
            }
            // This drops the findings of replicas that were removed near the end.
            if data(&inspection, "/scrub/status?").await?["FindingCount"] != 0 {
                refresh(&mut feed).await;
            }
        }
        let is_ok = self.report(&inspection, &feed).await?;
        while self.serve.is_some() {
            refresh(&mut feed).await;
        }
        Ok(ExitCode::from(u8::from(!is_ok)))
    }

    /// Prints the report. False: it has a problem, a finding or an obstacle.
    async fn report(&self, inspection: &Inspection, feed: &Feed) -> Result<bool, String> {
        let (name, obstacles) = (feed.catalog.name(), feed.obstacles());
        let (age, mut is_ok) = (
            inspection.evidence_age().await.as_secs(),
            obstacles.is_empty() && feed.unreached.is_empty(),
        );
        let mut all = json!({"Cluster": name, "EvidenceAgeSecs": age, "Obstacles": obstacles, "UnreachedMetaNodes": feed.unreached});
        let mut text = format!(
            "Cluster {}, by evidence at most {age} s old. Suggested changes work after a takeover.\n",
            printable(name)
        );
        if !feed.unreached.is_empty() {
            text += &format!(
                "Not checked, because they do not respond to this machine: the replicas on {}\n",
                feed.unreached.join(", ")
            );
        }
        let scrub = (self.scrub || self.deep).then_some((
            "Scrub",
            "Scrub",
            "/scrub/status?number=1&",
            true,
        ));
        let sections = [
            ("Health", "Health", "/health?", true),
            ("Fsck", "Records against nodes (fsck)", "/fsck?", true),
            (
                "Plan",
                "Misplaced and uneven data: what the autopilot would do",
                "/autopilot/plan?",
                false,
            ),
        ];
        for (key, title, target, has_verdict) in sections.into_iter().chain(scrub) {
            all[key] = data(inspection, target).await?;
            is_ok &= !has_verdict || Verdict::of(&all[key]).is_good();
            if !self.json {
                text += &format!(
                    "\n== {title}\n{}\n",
                    inspection.get(&format!("{target}format=text")).await.trim_end()
                );
            }
        }
        if scrub.is_none() {
            text +=
                "\n== Scrub\nThe replicas were not compared. To find stale blocks, pass --deep.\n";
        }
        text += "\n== Takeover\n";
        text += &if obstacles.is_empty() {
            "No obstacle was found.".to_owned()
        } else {
            obstacles.join("\n")
        };
        text += "\nRehearse it on each master: cfs-master takeover --check -c GO_CONFIG";
        all["Ok"] = is_ok.into();
        // The reader may be `head`.
        let _ = writeln!(
            std::io::stdout(),
            "{}",
            if self.json { all.to_string().into() } else { inert(&text) }
        );
        Ok(is_ok)
    }
}

async fn data(inspection: &Inspection, target: &str) -> Result<Value, String> {
    let body = inspection.get(&format!("{target}format=json")).await;
    let reply = serde_json::from_str::<Value>(&body).ok().filter(|it| it["code"] == 0);
    reply.map(|mut it| it["data"].take()).ok_or(body)
}

async fn refresh(feed: &mut Feed) {
    if let Err(why) = feed.refresh().await {
        eprintln!("cfs-master: keeping the earlier evidence: {}", printable(&why));
    }
}

async fn show_progress(inspection: &Inspection) -> Infallible {
    eprintln!("Comparing replicas.");
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let status = data(inspection, "/scrub/status?").await.unwrap_or_default();
        if let Some(run) = status["Running"].get(0) {
            eprintln!(
                "Compared {} of {} partitions; findings: {}",
                run["Compared"], run["Total"], status["FindingCount"]
            );
        }
    }
}
