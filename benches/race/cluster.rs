//! Three masters and their nodes: filled, at rest, and without its leader.

use crate::Size;
use crate::client::ANSWER_WITHIN;
use crate::cpu::CpuMeter;
use crate::figure::{Figure, LEADER_CPU, Number};
use crate::load::Server;
use crate::masters::Masters;
use crate::nodes::Nodes;
use crate::stores::Stores;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::Env;
use cfs_sim::http;
use cfs_sim::nodes::Kind;
use futures::stream::{self, StreamExt, TryStreamExt};
use serde_json::{Map, Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

pub const IDLE: &str = "idle leader CPU";
pub const HUSHED: &str = "idle CPU of a leader without node reports";
pub const RESTART: &str = "follower restart";
pub const MASTERS: usize = 3;
/// Fewer than the changes that are made while a master is away.
const LOGS_KEPT: u64 = 2_000;
/// Data partitions that one request creates. The Go master refuses more.
const CREATED_AT_A_TIME: usize = 32;
/// Volumes that are filled at the same time.
const FILLED_AT_A_TIME: usize = 8;
const REGISTERED_AT_A_TIME: usize = 16;
/// Tokens, and as many addresses.
const RIGHTS: usize = 50;
const READY_WITHIN: Duration = Duration::from_secs(300);
const LOOK_AGAIN: Duration = Duration::from_millis(50);
const NODES_REPORT_WITHIN: Duration = Duration::from_secs(7);
const PAUSE: Duration = Duration::from_secs(2);
/// Nodes may be silent for so long, and count as active.
const SILENT_FOR: Duration = Duration::from_secs(6);

pub struct Cluster {
    env: Env,
    /// The third number of all addresses.
    pub net: u8,
    /// Of one who may read.
    token: String,
    pub nodes: Nodes,
    pub masters: Masters,
    leader: usize,
    last_volume: String,
}

impl Cluster {
    pub async fn start(env: Env, net: u8, program: &Path, size: &Size) -> Result<Self, String> {
        let keys = Map::from_iter([
            ("legacyDataMediaType".to_owned(), json!(1)),
            ("retainLogs".to_owned(), json!(LOGS_KEPT.to_string())),
            ("dataNodeReportInterval".to_owned(), json!(size.reports)),
        ]);
        let mut masters = Masters::new(net, MASTERS, keys).map_err(|e| e.to_string())?;
        masters.program = program.to_owned();
        for i in masters.ids() {
            masters.start(i).map_err(|e| format!("master {i}: {e}"))?;
        }
        let (token, last_volume) = (String::new(), format!("vol{}", size.volumes - 1));
        let mut cluster = Self {
            nodes: Nodes::new(env.clone(), net, size.written),
            env,
            net,
            token,
            masters,
            leader: 1,
            last_volume,
        };
        cluster.find_leader().await?;
        Ok(cluster)
    }

    /// The leader's address and process.
    fn leader(&self) -> Result<(String, u32), String> {
        let process = self.masters.running.get(&self.leader).and_then(|process| process.id());
        Ok((self.masters.addr(self.leader), process.ok_or("the leader has exited")?))
    }

    /// The leader, to ask it.
    pub fn server(&self) -> Result<Server, String> {
        let (addr, leader) = self.leader()?;
        let all = self.masters.running.values().filter_map(|process| process.id());
        let processes = [leader].into_iter().chain(all.filter(|id| *id != leader)).collect();
        Ok(Server { addr, processes, net: self.net, token: self.token.clone() })
    }

    /// Those of all masters, the leader's first.
    pub fn addrs(&self) -> [SocketAddr; MASTERS] {
        std::array::from_fn(|n| {
            self.masters.addr((self.leader - 1 + n) % MASTERS + 1).parse().expect("an address")
        })
    }

    /// By the events of cfs-master.
    pub async fn nodes_marked_down(&self) -> Result<usize, String> {
        let events = get(&self.env, &self.leader()?.0, "/status/events").await?;
        let events = events.as_array().ok_or("the events are no list")?;
        Ok(events.iter().filter(|it| it["Kind"] == "node-down").count())
    }

    /// A number of the leader's `/get/raftStatus`.
    async fn status(&self, pointer: &str) -> Option<u64> {
        let status = get(&self.env, &self.masters.addr(self.leader), "/get/raftStatus").await;
        status.ok()?.pointer(pointer)?.as_u64()
    }

    pub async fn term(&self) -> Result<u64, String> {
        self.status("/Term").await.ok_or_else(|| "the leader did not report its term".into())
    }

    /// Waits until a number of the status is so far beyond what is committed now.
    async fn reaches(&self, pointer: &str, beyond: u64) {
        let goal = self.status("/Commit").await.map(|commit| commit + beyond);
        let until = Instant::now() + READY_WITHIN;
        while self.status(pointer).await < goal && Instant::now() < until {
            self.env.sleep(LOOK_AGAIN).await;
        }
    }

    /// Waits until the leader has committed more than its log keeps.
    pub async fn forgets_its_log(&self) {
        self.reaches("/Commit", 3 * LOGS_KEPT).await;
    }

    /// Waits until a master has all that is committed now, and some more.
    pub async fn catches_up(&self, master: usize) {
        self.reaches(&format!("/Replicas/{master}/Match"), 100).await;
    }

    /// With what the leader printed.
    pub fn explain(&self, why: &str) -> String {
        format!("{why}\n{}", self.masters.printed(self.leader))
    }

    /// Waits for a leader that answers.
    pub async fn find_leader(&mut self) -> Result<(), String> {
        let until = Instant::now() + READY_WITHIN;
        while Instant::now() < until {
            for i in self.masters.running.keys().copied().collect::<Vec<_>>() {
                if let Some(Ok(Some(status))) =
                    self.masters.running.get_mut(&i).map(|it| it.try_wait())
                {
                    return Err(format!("master {i}: {status}\n{}", self.masters.printed(i)));
                }
                let addr = self.masters.addr(i);
                let Ok(view) = get(&self.env, &addr, "/get/raftStatus").await else { continue };
                let leader = view["Leader"].as_u64().unwrap_or_default() as usize;
                if self.masters.running.contains_key(&leader) {
                    self.leader = leader;
                    return Ok(());
                }
            }
            self.env.sleep(LOOK_AGAIN).await;
        }
        Err(self.explain("no leader"))
    }

    /// Starts the nodes and makes the volumes.
    pub async fn fill(&mut self, size: &Size) -> Result<Figure, String> {
        let (leader, pid) = self.leader()?;
        let (env, leader) = (&self.env, leader.as_str());
        stream::iter(all_nodes(size))
            .map(|(kind, n)| self.nodes.start(kind, n, leader))
            .buffer_unordered(REGISTERED_AT_A_TIME)
            .try_collect::<()>()
            .await?;
        // Concurrent requests to the Go master would each try to create the owner, and can fail.
        let owner = Bytes::from_static(br#"{"id":"cfs","pwd":"password","type":3}"#);
        call(env, leader, Method::POST, "/user/create", owner).await?;
        self.env.sleep(NODES_REPORT_WITHIN).await;
        let (begun, busy) = (Instant::now(), CpuMeter::start(pid));
        let filled = &AtomicUsize::new(0);
        let fill = |volume: usize| async move {
            let each = size.created_in(volume);
            let first = each.min(CREATED_AT_A_TIME);
            let create = format!(
                "/admin/createVol?name=vol{volume}&owner=cfs&capacity=1000&dpCount={first}"
            );
            until_done(env, leader, &create).await?;
            for made in (first..each).step_by(CREATED_AT_A_TIME) {
                let count = CREATED_AT_A_TIME.min(each - made);
                let create =
                    format!("/dataPartition/create?name=vol{volume}&count={count}&force=true");
                until_done(env, leader, &create).await?;
            }
            let done = filled.fetch_add(1, Ordering::Relaxed) + 1;
            if size.volumes >= 100 && done.is_multiple_of(size.volumes / 10) {
                eprintln!("created {done} of {} volumes", size.volumes);
            }
            Ok::<_, String>(())
        };
        let filling = stream::iter(0..size.volumes).map(fill).buffer_unordered(FILLED_AT_A_TIME);
        filling.try_collect::<()>().await?;
        let (took, busy) = (begun.elapsed().as_secs_f64(), busy.seconds());
        let speed = size.created() as f64 / took;
        self.whole_view().await?;
        let cpu = Number(busy / size.created() as f64 * 1e6, LEADER_CPU);
        Ok(Figure::new("data partition creation", &[Number(speed, "partitions/s"), cpu]))
    }

    /// Lets the nodes hold what these stores say.
    pub async fn resume(&self, size: &Size, stores: &Stores) -> Result<(), String> {
        let state = stores.state().map_err(|e| format!("reading the stores: {e}"))?;
        for (kind, n) in all_nodes(size) {
            self.nodes.resume(kind, n, &state).await?;
        }
        Ok(())
    }

    /// Turns on all duties of the autopilot. Scheduled scrubs are on by default.
    pub async fn enable_autopilot(&self) -> Result<(), String> {
        let (leader, _) = self.leader()?;
        get(&self.env, &leader, "/autopilot/set?format=json&duty=all&mode=on").await.map(drop)
    }

    /// Gives rights to many, and enforces them.
    pub async fn protect(&mut self) -> Result<(), String> {
        let (leader, _) = self.leader()?;
        for n in 0..RIGHTS {
            let grant = format!("/right/grant?format=json&role=reader&token=reader{n}");
            let token = get(&self.env, &leader, &grant).await?;
            self.token = token.as_str().unwrap_or_default().to_owned();
            let grant = format!("/right/grant?format=json&role=reader&address=10.1.{n}.0/24");
            get(&self.env, &leader, &grant).await?;
        }
        // The race goes on from there.
        let us = "/right/grant?format=json&role=admin&address=127.0.0.0/8";
        get(&self.env, &leader, us).await?;
        get(&self.env, &leader, "/protection/set?format=json&mode=enforce").await?;
        Ok(())
    }

    /// What the leader needs while nobody asks.
    pub async fn idle(&self, lasts: Duration) -> Result<Figure, String> {
        let meter = CpuMeter::start(self.leader()?.1);
        self.env.sleep(lasts).await;
        Ok(Figure::new(IDLE, &[Number(meter.seconds() / lasts.as_secs_f64(), "cores")]))
    }

    pub async fn idle_without_reports(&self) -> Result<Figure, String> {
        self.nodes.hush(true);
        let idle = self.idle(SILENT_FOR).await;
        self.nodes.hush(false);
        Ok(Figure { name: HUSHED.into(), ..idle? })
    }

    pub fn memory(&self) -> Result<Vec<Figure>, String> {
        let of = |(role, pid): (&str, u32)| {
            Figure::new(&format!("{role} resident memory"), &[Number(memory_mib(pid), "MiB")])
        };
        Ok(["leader", "follower"].into_iter().zip(self.server()?.processes).map(of).collect())
    }

    /// Waits until clients see every partition of the last volume with its leader.
    pub async fn whole_view(&self) -> Result<(), String> {
        let target = format!("/client/partitions?name={}", self.last_volume);
        let until = Instant::now() + READY_WITHIN;
        while Instant::now() < until {
            let (leader, _) = self.leader()?;
            let view = get(&self.env, &leader, &target).await.unwrap_or_default();
            let list = view["DataPartitions"].as_array().map(Vec::as_slice).unwrap_or_default();
            let is_whole =
                |partition: &Value| partition["Status"] == 2 && partition["LeaderAddr"] != "";
            if !list.is_empty() && list.iter().all(is_whole) {
                return Ok(());
            }
            self.env.sleep(LOOK_AGAIN).await;
        }
        Err("timed out waiting for a complete volume view".into())
    }

    fn follower(&self) -> usize {
        self.masters.ids().find(|i| *i != self.leader).expect("there are three")
    }

    /// Kills a master that does not lead.
    pub async fn stop_follower(&mut self) -> usize {
        let follower = self.follower();
        self.masters.kill(follower).await;
        follower
    }

    /// Lets the masters finish what the last step has left them to do.
    pub async fn pause(&self) {
        self.env.sleep(PAUSE).await;
    }

    pub fn start_master(&mut self, i: usize) -> Result<(), String> {
        self.masters.start(i).map_err(|e| format!("master {i}: {e}"))
    }

    /// Kills a follower with signal 9, and measures how long after its start it responds.
    pub async fn restart_follower(&mut self) -> Result<Figure, String> {
        let follower = self.stop_follower().await;
        let begun = Instant::now();
        self.start_master(follower)?;
        while let Err(why) = get(&self.env, &self.masters.addr(follower), "/admin/getIp").await {
            if begun.elapsed() > READY_WITHIN {
                return Err(why);
            }
            self.env.sleep(LOOK_AGAIN / 10).await;
        }
        let took = since(RESTART, begun);
        self.pause().await;
        Ok(took)
    }

    /// Kills the leader with signal 9.
    pub async fn fail_over(&mut self, until_view: bool) -> Result<Vec<Figure>, String> {
        self.masters.kill(self.leader).await;
        let begun = Instant::now();
        self.find_leader().await?;
        let led = since("new leader after kill -9 of the leader", begun);
        if !until_view {
            return Ok(vec![led]);
        }
        self.whole_view().await?;
        Ok(vec![led, since("complete volume view after kill -9 of the leader", begun)])
    }

    /// Kills all masters, and copies their stores.
    pub async fn save(&mut self) -> Result<Stores, String> {
        self.stop().await;
        Stores::of(&self.masters, self.leader).map_err(|e| format!("saving the stores: {e}"))
    }

    /// Restarts all masters on a copy of these stores.
    pub async fn restart(&mut self, stores: &Stores) -> Result<Figure, String> {
        self.stop().await;
        stores.give_to(&mut self.masters).map_err(|e| format!("copying the stores: {e}"))?;
        let begun = Instant::now();
        for i in self.masters.ids() {
            self.start_master(i)?;
        }
        self.find_leader().await?;
        Ok(since("new leader after a restart of all masters", begun))
    }

    pub async fn stop(&mut self) {
        for i in self.masters.ids() {
            self.masters.kill(i).await;
        }
    }
}

fn all_nodes(size: &Size) -> impl Iterator<Item = (Kind, usize)> + use<> {
    let data = (0..size.nodes).map(|n| (Kind::Data, n));
    let meta = (0..size.nodes.div_ceil(3)).map(|n| (Kind::Meta, n));
    data.chain(meta)
}

pub fn since(name: &str, begun: Instant) -> Figure {
    Figure::new(name, &[Number(begun.elapsed().as_secs_f64(), "s")])
}

/// A master that is busy says that it goes on, and answers the same request later.
async fn until_done(env: &Env, master: &str, target: &str) -> Result<(), String> {
    let until = env.now() + ANSWER_WITHIN;
    while let Err(why) = get(env, master, target).await {
        if env.now() > until {
            return Err(why);
        }
    }
    Ok(())
}

/// The data of a reply to a request that must succeed.
pub async fn get(env: &Env, master: &str, target: &str) -> Result<Value, String> {
    call(env, master, Method::GET, target, Bytes::new()).await
}

async fn call(
    env: &Env,
    master: &str,
    method: Method,
    target: &str,
    body: Bytes,
) -> Result<Value, String> {
    let by = env.now() + ANSWER_WITHIN;
    let answer = http::call(env, master, method, target, body, by, by)
        .await
        .map_err(|e| format!("{target}: {e}"))?;
    let mut reply: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    if reply["code"] == 0 {
        Ok(reply["data"].take())
    } else {
        Err(format!("{target}: {}", String::from_utf8_lossy(&answer.body)))
    }
}

/// What a running process has in memory.
fn memory_mib(pid: u32) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<f64>().ok());
    kib.expect("it runs") / 1024.0
}
