//! A race: three master processes with RocksDB, stand-in nodes and clients on loopback. Prints how
//! many requests a second the leader answers, the masters' CPU time for each, and how long they take.
//!
//! `GO_MASTER=PROGRAM` lets the Go master of v3.5.3 do the same in turn.

mod client;
mod cluster;
#[path = "../support/cpu.rs"]
mod cpu;
mod figure;
mod floor;
mod load;
#[path = "../../tests/support/masters.rs"]
mod masters;
mod nodes;

use cfs_master::env::tokio::production;
use clap::Parser;
use cluster::Cluster;
use figure::{Figure, Number};
use load::{Row, Server, AWAY, BACK, FLOOR, FULL, OURS, READS, TOGETHER, UNKNOWN, WRITES};
use serde_json::{json, Map};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{sleep, sleep_until, Instant};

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
    /// Measure only the metrics whose name contains this text (creation and failover always run)
    #[arg(long, default_value = "")]
    only: String,
    /// Also sustain full load for this many minutes and count new raft terms
    #[arg(long, default_value_t = 0)]
    hold: u64,
    /// Only fill the cluster, and measure the console in Chromium
    #[arg(long)]
    console: bool,
    /// Run as the bare HTTP server
    #[arg(long, hide = true)]
    floor: Option<SocketAddr>,
    /// Cargo passes this flag to every benchmark
    #[arg(long, hide = true)]
    bench: bool,
}

const ASKS_FOR: Duration = Duration::from_secs(3);
/// Masters check new partitions more closely for so long.
const CALMS_DOWN_FOR: Duration = Duration::from_secs(35);

impl Size {
    /// Every node reports in this time, and equally often.
    fn watches_for(&self) -> Duration {
        let reports = self.reports.max(1);
        Duration::from_secs(18_u64.div_ceil(reports) * reports)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), String> {
    let size = Size::parse();
    if let Some(addr) = size.floor {
        return floor::serve(addr).await.map_err(|e| e.to_string());
    }
    if size.volumes < 2 || size.nodes < 9 || size.partitions < 10 * size.volumes {
        return Err("at least 9 nodes, 2 volumes and 10 partitions per volume are required".into());
    }
    let ours = run("cfs-master", &size, 240, None).await?;
    let mut all = json!({"cfs-master": ours.iter().map(Figure::json).collect::<Map<_, _>>()});
    let mut theirs = Vec::new();
    if let Some(go) = std::env::var_os("GO_MASTER").map(PathBuf::from) {
        theirs = run("Go master", &size, 241, Some(&go)).await?;
        all["Go master"] = theirs.iter().map(Figure::json).collect::<Map<_, _>>().into();
    }
    println!("\n{all}\n\nsummary:");
    for our in &ours {
        println!("* {}", our.in_short(theirs.iter().find(|their| their.name == our.name)));
    }
    Ok(())
}

/// The figures so far. Each is printed when it comes.
#[derive(Default)]
struct Figures(Vec<Figure>);

impl Figures {
    fn note(&mut self, figures: impl IntoIterator<Item = Figure>) {
        self.0.extend(figures.into_iter().inspect(|figure| println!("{figure}")));
    }

    /// Measures those of the rows that `--only` selects.
    async fn ask(&mut self, cluster: &Cluster, size: &Size, rows: &[Row]) -> Result<(), String> {
        for row in rows.iter().filter(|row| row.to_string().contains(&size.only)) {
            let figure = load::ask(&cluster.server()?, size, row, sleep(ASKS_FOR)).await?;
            let unknown = self.0.iter().find(|it| it.name == UNKNOWN.to_string());
            let details = row.details(&figure, unknown);
            self.note([figure].into_iter().chain(details));
        }
        Ok(())
    }
}

/// Measures everything with one program, on addresses of its own.
async fn run(
    name: &str,
    size: &Size,
    net: u8,
    program: Option<&Path>,
) -> Result<Vec<Figure>, String> {
    println!(
        "\n{name}: {} data nodes, {} volumes, {} data partitions",
        size.nodes, size.volumes, size.partitions
    );
    let mut cluster = Cluster::start(production(), net, program, size).await?;
    let figures = measure(&mut cluster, size, program.is_none()).await;
    let figures = figures.map_err(|why| cluster.explain(&why));
    cluster.stop().await;
    figures
}

async fn measure(cluster: &mut Cluster, size: &Size, is_ours: bool) -> Result<Vec<Figure>, String> {
    let mut figures = Figures::default();
    let is_asked_for = |row: &&Row| row.to_string().contains(&size.only);
    figures.note([cluster.fill(size).await?]);
    if size.console {
        return console(cluster).await.map(|()| Vec::new());
    }
    let calm = Instant::now() + CALMS_DOWN_FOR;
    if is_ours && is_asked_for(&&FLOOR) {
        let addr = format!("127.0.{}.9:17010", cluster.net);
        let process = floor::start(&addr).await.map_err(|e| format!("{addr}: {e}"))?;
        let server =
            Server { addr, processes: process.id().into_iter().collect(), ..cluster.server()? };
        figures.note([load::ask(&server, size, &FLOOR, sleep(ASKS_FOR)).await?]);
    }
    if is_ours && floor::DISK.contains(&size.only) {
        figures.note([floor::disk().map_err(|e| format!("{}: {e}", floor::DISK))?]);
    }
    figures.ask(cluster, size, READS).await?;
    if "idle leader CPU".contains(&size.only) {
        if is_ours {
            cluster.enable_autopilot().await?;
        }
        sleep_until(calm).await;
        figures.note(cluster.rest(size.watches_for()).await?);
    }
    // While both programs hold the same records: the faster one gets more of them later.
    figures.note([cluster.restart_follower().await?]);
    // Before the floods of changes: the disk is busy with those for a while.
    if is_asked_for(&&TOGETHER[0]) {
        figures.note(together(cluster, size, size.watches_for()).await?);
    }
    figures.ask(cluster, size, WRITES).await?;
    if "writes during a snapshot transfer".contains(&size.only) {
        figures.note([with_a_snapshot(cluster, size).await?]);
    }
    if is_ours && size.hold > 0 {
        figures.note([hold(cluster, size).await?]);
    }
    if is_ours {
        cluster.protect().await?;
        figures.ask(cluster, size, OURS).await?;
    }
    figures.note(cluster.fail_over().await?);
    Ok(figures.0)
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

/// Many that look at one thing each, and changes meanwhile.
async fn together(cluster: &Cluster, size: &Size, lasts: Duration) -> Result<[Figure; 3], String> {
    let server = cluster.server()?;
    let [many, nodes, changes] =
        TOGETHER.each_ref().map(|row| load::ask(&server, size, row, sleep(lasts)));
    let (many, nodes, changes) = tokio::try_join!(many, nodes, changes)?;
    Ok([many, nodes, Figure { name: "concurrent writes".into(), ..changes }])
}

/// Callers keep the leader as busy as they can, for as many minutes as are asked for.
async fn hold(cluster: &Cluster, size: &Size) -> Result<Figure, String> {
    let (server, before) = (cluster.server()?, cluster.term().await?);
    let mut rates = [0.0; 2];
    for minute in 1..=size.hold {
        let lasts = Duration::from_secs(60);
        let [reads, changes] =
            FULL.each_ref().map(|row| load::ask(&server, size, row, sleep(lasts)));
        let (reads, changes, _) = tokio::try_join!(reads, changes, together(cluster, size, lasts))?;
        let [reads, changes] = [reads, changes].map(|figure| figure.numbers[0].0);
        rates = [rates[0] + reads, rates[1] + changes];
        let terms = cluster.term().await? - before;
        eprintln!("minute {minute}: {reads:.0} reads/s, {changes:.0} writes/s, {terms} new terms");
    }
    let [reads, changes] = rates.map(|sum| sum / size.hold as f64);
    let terms = Number((cluster.term().await? - before) as f64, "new terms");
    let numbers = [terms, Number(reads, "reads/s"), Number(changes, "writes/s")];
    Ok(Figure::new(&format!("{} minutes of full load", size.hold), &numbers))
}

/// Changes from the start of a master that was away until it has caught up.
async fn with_a_snapshot(cluster: &mut Cluster, size: &Size) -> Result<Figure, String> {
    let follower = cluster.stop_follower().await;
    let server = cluster.server()?;
    load::ask(&server, size, &AWAY, cluster.forgets_its_log()).await?;
    cluster.start_master(follower)?;
    let changes = load::ask(&server, size, &BACK, cluster.catches_up(follower)).await?;
    cluster.settle().await;
    Ok(Figure { name: "writes during a snapshot transfer".into(), ..changes })
}
