//! `cfs-master dev`: a whole cluster in one process on loopback. Three masters with RocksDB,
//! stand-in data and meta nodes, one volume; prints where everything is and what can be
//! asked, and says when nodes come and go.

mod masters;

use ::http::Method;
use bytes::Bytes;
use cfs_master::config::LogLevel;
use cfs_master::env::{Env, tokio::production};
use cfs_master::observe::log;
use cfs_master::stand_ins::{Fleet, FleetOptions, Shape, http};
use masters::Masters;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::BufRead;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use time::UtcOffset;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

const DATA_NODES: usize = 4;
/// Data nodes that `add` can start.
const SPARE_NODES: usize = 8;
/// So small that the volume's partitions of 1 GiB are worth balancing.
const DATA_NODE_BYTES: u64 = 64 << 30;
const META_NODES: usize = 3;
/// The volume made at the start, its owner, and the MD5 of the owner's name, which a request to
/// delete it needs.
const VOLUME: &str = "demo";
const OWNER: &str = "demo";
const AUTH_KEY: &str = "fe01ce2a7fbac8fafaed7c982a04e229";
/// How long the cluster may take to be ready.
const READY_WITHIN: Duration = Duration::from_secs(60);
const WATCH_EVERY: Duration = Duration::from_secs(1);

const COMMANDS: &str = "\
Commands on standard input: `down ADDRESS` and `up ADDRESS` for storage nodes, `add` for another data node,
`break ADDRESS PATH` for a disk, `stop N` and `start N` for masters, and `quit`.";

#[derive(clap::Args)]
#[command(after_help = COMMANDS)]
pub struct Arguments {
    /// Keep the data in DIR, instead of a temporary directory that is removed on exit.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Use the addresses 127.0.N.x.
    #[arg(long, value_name = "N", default_value_t = 7)]
    net: u8,
}

/// Runs until it is told to quit, or gets a signal.
pub fn main(arguments: &Arguments) -> ExitCode {
    let temporary = arguments.dir.is_none();
    let dir = arguments
        .dir
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join(format!("cfs-dev-{}", std::process::id())));
    let runtime = crate::runtime();
    let outcome = runtime.block_on(run(arguments, &dir));
    // Tasks that still hold a store end here.
    runtime.shutdown_timeout(Duration::from_secs(2));
    if temporary && let Err(error) = std::fs::remove_dir_all(&dir) {
        eprintln!("{}: {error}", dir.display());
    }
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("cfs-master: {why}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &Arguments, dir: &Path) -> Result<(), String> {
    std::fs::create_dir_all(dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    log::init(log::Options {
        dir: Some(dir.join("log")),
        level: LogLevel::Info,
        rotate_size_mib: 64,
        head_room_mib: 1,
        left_space_ratio: 0.0,
        offset: UtcOffset::UTC,
    })
    .map_err(|e| e.to_string())?;
    let mut terminate = signal(SignalKind::terminate()).map_err(|e| e.to_string())?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(|e| e.to_string())?;
    let mut cluster = Cluster::new(arguments, dir);
    let outcome = tokio::select! {
        biased;
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
        outcome = cluster.live() => outcome,
    };
    println!("stopping");
    cluster.stop().await;
    outcome
}

struct Cluster {
    env: Env,
    dir: PathBuf,
    masters: Masters,
    fleet: Arc<Fleet>,
    /// The data nodes that have not joined, the next one last.
    spare: Vec<String>,
    lines: mpsc::UnboundedReceiver<String>,
}

impl Cluster {
    fn new(arguments: &Arguments, dir: &Path) -> Self {
        let env = production();
        let masters = Masters::new(env.clone(), arguments.net, dir);
        let shape = Shape {
            data: DATA_NODES + SPARE_NODES,
            meta: META_NODES,
            zones: 1,
            hdd: 0,
            net: arguments.net,
        };
        let options =
            FleetOptions { meta_calls_back: true, dir: Some(dir.join("nodes")), repairs: false };
        let fleet = Fleet::new(masters.addrs(), &shape, options);
        fleet.addrs().iter().for_each(|addr| fleet.resize(addr, Some(DATA_NODE_BYTES)));
        let spare = fleet.addrs().into_iter().skip(DATA_NODES).take(SPARE_NODES).rev().collect();
        Self { env, dir: dir.to_owned(), masters, fleet, spare, lines: read_lines() }
    }

    async fn live(&mut self) -> Result<(), String> {
        println!(
            "data is in {}, logs are in {}",
            self.dir.display(),
            self.dir.join("log/master").display()
        );
        self.masters.start_all().await?;
        println!("masters  {}", self.masters.addrs().join(" "));
        self.wait("a leader", |view| view["code"] == 0).await?;
        let registered = states(&self.get("/admin/getCluster", &[]).await.unwrap_or_default());
        self.spare.retain(|addr| !registered.contains_key(addr));
        let nodes: Vec<String> =
            self.fleet.addrs().into_iter().filter(|it| !self.spare.contains(it)).collect();
        for addr in &nodes {
            self.join(addr).await?;
        }
        self.wait("all storage nodes", |view| {
            let ready = states(view).values().filter(|active| **active).count();
            ready == nodes.len()
        })
        .await?;
        for node in self.fleet.dump().into_iter().filter(|it| it.up) {
            println!(
                "{:<8} {} id {}",
                format!("{:?}", node.kind).to_lowercase(),
                node.addr,
                node.id
            );
        }
        self.make_volume().await?;
        self.say_what_to_try();
        self.watch().await
    }

    async fn join(&self, addr: &str) -> Result<(), String> {
        self.fleet.up(&self.env, addr).await.map_err(|e| format!("storage nodes: {e}"))?;
        let registered =
            self.env.until(self.env.now() + READY_WITHIN, self.fleet.register(&self.env, addr));
        registered.await.map_err(|_| format!("{addr} could not register: are the masters running?"))
    }

    async fn get(&self, path: &str, pairs: &[(&str, &str)]) -> Option<Value> {
        let target = format!("{path}?{}", http::query(pairs));
        for master in self.masters.addrs() {
            let by = self.env.now() + Duration::from_secs(30);
            if let Ok(answer) =
                http::call(&self.env, &master, Method::GET, &target, Bytes::new(), by, by).await
                && let Ok(reply) = serde_json::from_slice(&answer.body)
            {
                return Some(reply);
            }
        }
        None
    }

    async fn wait(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Result<(), String> {
        let until = self.env.now() + READY_WITHIN;
        while self.env.now() < until {
            if self.get("/admin/getCluster", &[]).await.is_some_and(|view| holds(&view)) {
                return Ok(());
            }
            self.env.sleep(Duration::from_millis(200)).await;
        }
        Err(format!("timed out after {} s waiting for {what}; see the log", READY_WITHIN.as_secs()))
    }

    async fn make_volume(&self) -> Result<(), String> {
        if self
            .get("/admin/getVol", &[("name", VOLUME)])
            .await
            .is_some_and(|reply| reply["code"] == 0)
        {
            println!("volume   {VOLUME} already exists");
            return Ok(());
        }
        match self
            .get("/admin/createVol", &[("name", VOLUME), ("owner", OWNER), ("capacity", "100")])
            .await
        {
            Some(reply) if reply["code"] == 0 => {
                println!("volume   {}", reply["data"].as_str().unwrap_or_default());
                Ok(())
            }
            reply => Err(format!("creating volume {VOLUME}: {}", reply.unwrap_or_default())),
        }
    }

    fn say_what_to_try(&self) {
        let master = &self.masters.addrs()[0];
        let data_node = self.fleet.addrs().into_iter().next().unwrap_or_default();
        println!("\nthe console is at http://{master}/\ntry, in another terminal:");
        println!("  cfs-master ctl --addr {master} status");
        for path in [
            "/admin/getCluster".to_owned(),
            format!("/admin/getVol?name={VOLUME}"),
            format!("/client/partitions?name={VOLUME}"),
            format!("/admin/createVol?name=second&owner={OWNER}&capacity=10"),
            format!("/dataPartition/create?name={VOLUME}&count=2"),
            format!("/dataNode/get?addr={data_node}"),
            format!("/vol/delete?name=second&authKey={AUTH_KEY}"),
        ] {
            println!("  curl -s 'http://{master}{path}'");
        }
        println!(
            "to watch the autopilot heal and balance, enable it, and then type `down` or `add` as below:"
        );
        println!("  cfs-master ctl --addr {master} autopilot set all on --wait 1m");
        println!("  cfs-master ctl --addr {master} autopilot");
        println!(
            "or type here: down {data_node} | up {data_node} | add | stop 1 | start 1 | quit\n"
        );
    }

    /// Prints changes of nodes, and carries out the lines of standard input until `quit`.
    async fn watch(&mut self) -> Result<(), String> {
        let mut known: BTreeMap<String, bool> = BTreeMap::new();
        let mut leader = String::new();
        loop {
            if let Some(view) =
                self.get("/admin/getCluster", &[]).await.filter(|view| view["code"] == 0)
            {
                let leads = view["data"]["LeaderAddr"].as_str().unwrap_or_default().to_owned();
                if leads != leader {
                    println!("{leads} is the leader");
                    leader = leads;
                }
                for (addr, active) in states(&view) {
                    if known.insert(addr.clone(), active).unwrap_or(true) != active {
                        println!("{addr} {}", if active { "is active" } else { "is down" });
                    }
                }
            }
            let pause = self.env.clock.sleep_until(self.env.now() + WATCH_EVERY);
            let line = tokio::select! {
                biased;
                Some(line) = self.lines.recv() => Some(line),
                () = pause => None,
            };
            if let Some(line) = line {
                if line.trim() == "quit" {
                    return Ok(());
                }
                self.obey(&line).await;
            }
        }
    }

    async fn obey(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let id =
            words.get(1).and_then(|id| id.parse().ok()).filter(|id| Masters::ids().contains(id));
        let outcome = match (words.as_slice(), id) {
            (["down", addr], _) => {
                self.fleet.shut_down(addr).await;
                Ok(())
            }
            (["break", addr, disk], _) => {
                self.fleet.bad_disk(addr, disk);
                Ok(())
            }
            (["up", addr], _) => self.join(addr).await,
            (["add"], _) => match self.spare.pop() {
                Some(addr) => self.join(&addr).await.map(|()| println!("{addr} has joined")),
                None => Err(format!("at most {SPARE_NODES} data nodes can be added")),
            },
            (["stop", _], Some(id)) => {
                self.masters.stop(id).await;
                Ok(())
            }
            (["start", _], Some(id)) => self.masters.start(id).await,
            ([], _) => Ok(()),
            _ => Err(COMMANDS.into()),
        };
        if let Err(why) = outcome {
            println!("{why}");
        }
    }

    async fn stop(self) {
        self.masters.stop_all().await;
        self.fleet.addrs().iter().for_each(|addr| self.fleet.down(addr));
    }
}

/// Addresses of the storage nodes in a cluster view, and whether each is active.
fn states(view: &Value) -> BTreeMap<String, bool> {
    let nodes = ["DataNodes", "MetaNodes"]
        .into_iter()
        .flat_map(|kind| view["data"][kind].as_array().into_iter().flatten());
    nodes
        .map(|node| (node["Addr"].as_str().unwrap_or_default().to_owned(), node["Status"] == true))
        .collect()
}

/// Lines of standard input. A thread of its own reads them, because such a read cannot be aborted.
fn read_lines() -> mpsc::UnboundedReceiver<String> {
    let (send, lines) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines().map_while(Result::ok) {
            if send.send(line).is_err() {
                return;
            }
        }
    });
    lines
}
