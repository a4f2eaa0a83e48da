//! A race: three master processes with RocksDB, stand-in nodes and clients on loopback. Prints how
//! many requests a second the leader answers, the masters' CPU time for each, and how long they take.
//!
//! `GO_MASTER=PROGRAM` lets the Go master of v3.5.3 do the same in turn. `CFS_MASTER=PROGRAM`
//! measures another build of cfs-master.

mod client;
mod cluster;
mod copies;
#[path = "../support/cpu.rs"]
mod cpu;
mod figure;
mod floor;
mod load;
#[path = "../../tests/support/masters.rs"]
mod masters;
mod nodes;
mod polls;
mod run;
mod sdk;
mod stores;
mod takeover;
mod traffic;

use cfs_master::env::tokio::production;
use clap::Parser;
use cluster::Cluster;
use figure::Figure;
use load::Server;
use run::run;
use serde_json::{Map, json};
use std::fmt::Display;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;
use stores::Stores;
use tokio::time::sleep;

/// The third number of all addresses in a cluster that this program has filled.
const OUR_NET: u8 = 240;
const GO_NET: u8 = 241;

/// Cluster size and load for the comparison benchmark.
#[derive(Parser)]
pub struct Size {
    /// Number of data nodes; a third as many meta nodes are added
    #[arg(long, default_value_t = 30)]
    nodes: usize,
    #[arg(long, default_value_t = 10)]
    volumes: usize,
    /// Total number of data partitions
    #[arg(long, default_value_t = 2_000)]
    partitions: usize,
    /// Data node report interval in seconds
    #[arg(long, default_value_t = 6)]
    reports: u64,
    /// Percentage of data partitions that receive writes, and so change between reports
    #[arg(long, default_value_t = 0, value_name = "PERCENT")]
    written: usize,
    /// Percentage of the data partitions that the first volume has on top of its equal share
    #[arg(long, default_value_t = 0, value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..100))]
    large: u8,
    /// Only measure the polls of the nodes and of this many mounts
    #[arg(long, requires = "runs", conflicts_with_all = ["console", "takeover"])]
    mounts: Option<usize>,
    /// Measure only the metrics whose name contains this text; repeatable (creation and failover always run)
    #[arg(long)]
    only: Vec<String>,
    /// Make this many runs from one fill; the Go masters then start from an export of it
    #[arg(long)]
    runs: Option<NonZeroUsize>,
    /// Create only one in this many data partitions, and write the others into the stores as copies
    #[arg(long, value_name = "FACTOR", requires = "runs", conflicts_with = "console")]
    multiply: Option<NonZeroUsize>,
    /// Keep the filled stores in this directory, or start from those of the same size that it holds
    #[arg(long, value_name = "DIR", conflicts_with = "console")]
    fills: Option<PathBuf>,
    /// Seconds from the last first report to the measurements; a new leader needs more on a slow machine
    #[arg(long, default_value_t = 36, value_name = "SECONDS")]
    warm_up: u64,
    /// Also sustain full load for this many minutes and count new raft terms
    #[arg(long, default_value_t = 0)]
    hold: u64,
    /// Only fill the cluster, and measure the console in Chromium
    #[arg(long)]
    console: bool,
    /// Only measure takeovers from the Go masters
    #[arg(long, requires = "runs", conflicts_with = "console")]
    takeover: bool,
    /// Run as the bare HTTP server
    #[arg(long, hide = true)]
    floor: Option<SocketAddr>,
    /// Cargo passes this flag to every benchmark
    #[arg(long, hide = true)]
    bench: bool,
}

impl Size {
    /// Data partitions that requests create.
    fn created(&self) -> usize {
        self.partitions / self.multiply.map_or(1, NonZeroUsize::get)
    }

    fn created_in(&self, volume: usize) -> usize {
        let extra = self.created() * usize::from(self.large) / 100;
        (self.created() - extra) / self.volumes + if volume == 0 { extra } else { 0 }
    }

    /// With so many partitions, a leader's periodic checks show in the cost of a request.
    fn is_large(&self) -> bool {
        self.partitions > 10_000
    }

    fn selects(&self, name: impl Display) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| name.to_string().contains(text))
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), String> {
    let size = Size::parse();
    if let Some(addr) = size.floor {
        return floor::serve(addr).await.map_err(|e| e.to_string());
    }
    if size.volumes < 2 || size.nodes < 9 || size.created_in(1) < 10 {
        return Err(
            "at least 9 nodes, 2 volumes and 10 created partitions per volume are required".into(),
        );
    }
    let program = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let ours = program("CFS_MASTER").unwrap_or(env!("CARGO_BIN_EXE_cfs-master").into());
    let go = program("GO_MASTER");
    if size.takeover && go.is_none() {
        return Err("--takeover needs GO_MASTER".into());
    }
    let Size { nodes, volumes, partitions, .. } = size;
    println!("{nodes} data nodes, {volumes} volumes, {partitions} data partitions");
    if size.console {
        return console(&filled(&ours, OUR_NET, &size).await?.0).await;
    }
    let (mut cluster, stores, mut created) = prepared(&ours, &size).await?;
    let exported = go.as_ref().filter(|_| size.runs.is_some()).map(|go| stores.exported(go));
    let exported = exported.transpose().map_err(|e| format!("export: {e}"))?;
    for number in 1..=size.runs.map_or(1, NonZeroUsize::get) {
        println!("\nrun {number}");
        if let Some(exported) = exported.as_ref().filter(|_| size.takeover) {
            summarize(&takeover::run(&mut cluster, exported, &ours).await?, &[]);
            continue;
        }
        let mut ours = Vec::from_iter(created.take());
        ours.extend(run(&mut cluster, &stores, &size, true).await?);
        let theirs = match (&exported, &go) {
            (Some(exported), _) => run(&mut cluster, exported, &size, false).await?,
            (None, Some(go)) => fill_and_run(go, &size).await?,
            (None, None) => Vec::new(),
        };
        summarize(&ours, &theirs);
    }
    Ok(())
}

/// Our cluster and the stores that each run starts from. Only a whole, new fill gives a figure.
async fn prepared(ours: &Path, size: &Size) -> Result<(Cluster, Stores, Option<Figure>), String> {
    let Size { nodes, volumes, partitions, .. } = size;
    let large = if size.large > 0 { format!("-{}", size.large) } else { String::new() };
    let name = format!("{nodes}-{volumes}-{partitions}-{}{large}", size.created());
    let kept = size.fills.as_ref().map(|dir| dir.join(name));
    if let Some(dir) = kept.as_ref().filter(|dir| dir.exists()) {
        let stores = Stores::kept(dir, ours)
            .map_err(|e| format!("cannot reuse {}: {e}; remove it to fill again", dir.display()))?;
        let cluster = Cluster::start(production(), OUR_NET, ours, size).await?;
        cluster.resume(size, &stores).await?;
        return Ok((cluster, stores, None));
    }
    let (mut cluster, created) = filled(ours, OUR_NET, size).await?;
    let stores = cluster.save().await?;
    if let Some(factor) = size.multiply {
        copies::multiply(&stores, factor.get() as u64).await.map_err(|e| format!("copies: {e}"))?;
        cluster.resume(size, &stores).await?;
    }
    if let Some(dir) = kept {
        stores.keep(&dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    }
    Ok((cluster, stores, size.multiply.is_none().then_some(created)))
}

/// A new cluster on addresses of its own, and how fast it was filled.
async fn filled(program: &Path, net: u8, size: &Size) -> Result<(Cluster, Figure), String> {
    let mut cluster = Cluster::start(production(), net, program, size).await?;
    let created = cluster.fill(size).await.map_err(|why| cluster.explain(&why))?;
    println!("{created}");
    Ok((cluster, created))
}

async fn fill_and_run(go: &Path, size: &Size) -> Result<Vec<Figure>, String> {
    let (mut cluster, created) = filled(go, GO_NET, size).await?;
    let stores = cluster.save().await?;
    Ok([created].into_iter().chain(run(&mut cluster, &stores, size, false).await?).collect())
}

fn summarize(ours: &[Figure], theirs: &[Figure]) {
    let mut all = json!({"cfs-master": ours.iter().map(Figure::json).collect::<Map<_, _>>()});
    if !theirs.is_empty() {
        all["Go master"] = theirs.iter().map(Figure::json).collect::<Map<_, _>>().into();
    }
    println!("\n{all}\n\nsummary:");
    for our in ours {
        println!("* {}", our.in_short(theirs.iter().find(|their| their.name == our.name)));
    }
}

/// It prints its own figures.
async fn console(cluster: &Cluster) -> Result<(), String> {
    // By then the masters no longer check every new volume, and the charts have a sample.
    sleep(Duration::from_secs(60)).await;
    let Server { addr, processes, .. } = cluster.server()?;
    let mut python = tokio::process::Command::new("/usr/bin/python3");
    python.env("PYTHONPATH", "tests").args([
        "-B",
        "-m",
        "console.measure",
        &addr,
        &processes[0].to_string(),
    ]);
    let status = python.status().await.map_err(|why| why.to_string())?;
    status.success().then_some(()).ok_or_else(|| format!("tests/console/measure.py: {status}"))
}
