//! `cfs-master rehearse`.

mod script;

use super::client::ClientOptions;
use super::stores::{read_state, write_whole};
use cfs_master::limits::SNAPSHOT_BYTES_MAX;
use cfs_master::master::rehearsal::{Engine, Snapshot, Speeds, Timeline, rehearse_with_progress};
use cfs_master::view::units::{count, size};
use cfs_master::wire::reply::printable;
use clap::Args;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

const DOWNLOAD_WITHIN: Duration = Duration::from_mins(5);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Args)]
#[command(
    after_help = "Example:\n  cfs-master rehearse --lose zone=z2 --then 2h lose node=10.0.1.7 --set node-copies=8"
)]
pub struct Rehearse {
    /// Lose this at the start: node=HOST[:PORT], rack=[ZONE/]NAME, zone=NAME or disk=HOST[:PORT]:PATH.
    #[arg(long, value_name = "WHAT")]
    lose: Vec<String>,
    /// A further event, this long after the previous one: lose WHAT, restore WHAT, approve WHAT, or add
    /// nodes=COUNT.
    #[arg(long, num_args = 3, value_names = ["DURATION", "ACTION", "WHAT"])]
    then: Vec<String>,
    #[arg(long, value_name = "KEY=VALUE", help = format!("Change a setting or an assumption in the copy: {}", script::KEYS))]
    set: Vec<String>,
    /// Decides raft elections, and which partitions are overwritten.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Use a file of --save, a backup or a stopped master's storeDir instead of a running master.
    #[arg(long, value_name = "FILE", conflicts_with = "addr")]
    from: Option<PathBuf>,
    /// Size of every disk, for a backup.
    #[arg(long, value_name = "SIZE", value_parser = assumed_bytes, requires_all = ["from", "partition_size"])]
    disk_size: Option<u64>,
    /// Bytes in every data partition, for a backup.
    #[arg(long, value_name = "SIZE", value_parser = assumed_bytes, requires = "disk_size")]
    partition_size: Option<u64>,
    /// Save the copy of the cluster, to repeat a rehearsal exactly. It holds no keys.
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    client: ClientOptions,
}

impl Rehearse {
    pub async fn run(&self) -> Result<ExitCode, String> {
        self.save.as_deref().map_or(Ok(()), may_replace)?;
        let snapshot = match &self.from {
            Some(path) => self.open(path)?,
            None => self.download().await?,
        };
        let events = script::events(&snapshot, &self.lose, &self.then)?;
        let saved = self.save.as_ref().map(|path| (path, snapshot.write()));
        let mut engine = Engine::new(snapshot, self.seed);
        for text in &self.set {
            script::set(&mut engine, text).map_err(|why| format!("--set {text}: {why}"))?;
        }
        if let Some((path, file)) = saved {
            write_whole(path, &file).map_err(|why| format!("{}: {why}", path.display()))?;
        }
        let timeline = rehearse_with_progress(&mut engine, &events, &mut progress());
        match self.json {
            true => println!("{}", serde_json::to_string(&timeline).expect("numbers and texts")),
            false => print(&timeline, &engine.speeds),
        }
        let is_safe = timeline.unavailable_secs == Some(0) && timeline.reduced_secs.is_some();
        Ok(ExitCode::from(u8::from(!is_safe)))
    }

    async fn download(&self) -> Result<Snapshot, String> {
        let body = self
            .client
            .get("/autopilot/snapshot", SNAPSHOT_BYTES_MAX, DOWNLOAD_WITHIN)
            .await?
            .into_body();
        Snapshot::read(&body).map_err(|_| {
            let reply: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
            let why = reply["msg"]
                .as_str()
                .unwrap_or("for a Go master, rehearse on `cfs-master inspect --serve`");
            format!("{} returned no copy of its cluster: {why}", self.client.addr())
        })
    }

    fn open(&self, path: &Path) -> Result<Snapshot, String> {
        let sizes = self.disk_size.zip(self.partition_size);
        match (std::fs::read(path).ok().and_then(|file| Snapshot::read(&file).ok()), sizes) {
            (Some(snapshot), None) => return Ok(snapshot),
            (Some(_), _) => {
                return Err(
                    "a saved copy has its sizes: omit --disk-size and --partition-size".into()
                );
            }
            (None, _) => {}
        }
        let (state, made) = read_state(path)?;
        let (disk, partition) = sizes.ok_or(
            "a backup has no sizes: add, for example, --disk-size 8TiB --partition-size 60GiB",
        )?;
        Ok(Snapshot::of_records(state, made, disk, partition))
    }
}

/// A bare number counts GiB.
fn assumed_bytes(text: &str) -> Result<u64, String> {
    cfs_master::api::routing::typed::size(text, 1 << 30).map_err(|it| format!("expected {it}"))
}

/// `--save` replaces only an earlier copy, or an empty file.
fn may_replace(path: &Path) -> Result<(), String> {
    match std::fs::read(path) {
        Ok(file) if !file.is_empty() && Snapshot::read(&file).is_err() => {
            Err(format!("{} is not a saved copy, so --save does not replace it", path.display()))
        }
        _ => Ok(()),
    }
}

/// Only on a terminal: captured output must repeat exactly.
fn progress() -> impl FnMut(&Engine) {
    let (is_shown, mut printed_at) = (std::io::stderr().is_terminal(), Instant::now());
    move |engine| {
        if is_shown && printed_at.elapsed() >= PROGRESS_INTERVAL {
            printed_at = Instant::now();
            let copies = count(engine.copies.len(), "replica");
            eprintln!("rehearsing: at {}, {copies} copied", time(engine.now.as_secs()));
        }
    }
}

fn time(secs: u64) -> String {
    format!("{}:{:02}:{:02}", secs / 3_600, secs / 60 % 60, secs % 60)
}

fn print(it: &Timeline, speeds: &Speeds) {
    for entry in &it.entries {
        println!("{:>9}  {}", time(entry.secs), printable(&entry.text));
    }
    if it.is_truncated {
        println!("the rehearsal is truncated: more would follow");
    }
    let period = |secs| match secs {
        Some(0) => "never".to_owned(),
        Some(secs) => format!("for {}", time(secs)),
        None => "until nodes return or an operator acts".to_owned(),
    };
    println!("\nunavailable:        {}", period(it.unavailable_secs));
    println!("reduced redundancy: {}", period(it.reduced_secs));
    println!(
        "moved:              {}, of which {} is compared",
        size(it.bytes_moved),
        size(it.bytes_verified)
    );
    if !it.fullest_disk.is_empty() {
        println!("fullest disk:       {:.0} % {}", it.fullest_percent, printable(&it.fullest_disk));
    }
    let Speeds { copy_mib, link_mib, overwritten_percent, compared_percent, .. } = speeds;
    println!(
        "assumed:            copy-mib={copy_mib} ({}measured) link-mib={link_mib} overwritten={overwritten_percent} compared={compared_percent} verifiers={}",
        if speeds.is_measured { "" } else { "not " },
        if speeds.has_verifiers { "on" } else { "off" },
    );
}
