//! The time to empty a data node of 1,000 partitions with 20 nodes to take them: real masters,
//! stand-in nodes that have a replica's data at once.
//!
//! Goal: the configured limits decide how long it takes, not the masters. So it is run twice, the
//! second time with hardly any.

#[path = "support/cpu.rs"]
mod cpu;
#[path = "../tests/support/masters.rs"]
mod masters;

use cfs_master::env::Env;
use cfs_master::env::tokio::production;
use cfs_sim::http;
use cfs_sim::nodes::{Fleet, FleetOptions, Shape};
use cpu::CpuMeter;
use masters::Masters;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};

const NET: u8 = 91;
const MASTERS: usize = 3;
const META_NODES: usize = 3;
/// They have all partitions in the beginning; the first one is emptied.
const FULL_NODES: usize = 3;
const TAKERS: usize = 20;
const PARTITIONS: u64 = 1_000;
/// Made by one request.
const PARTITIONS_AT_A_TIME: u64 = 50;
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
const READY_WITHIN: Duration = Duration::from_secs(120);
const DRAINED_WITHIN: Duration = Duration::from_secs(3_600);

struct Cluster {
    env: Env,
    masters: Masters,
    fleet: Arc<Fleet>,
}

#[tokio::main]
async fn main() {
    // Criterion's and cargo's arguments mean nothing here.
    for (limits, per_node_set, per_disk) in
        [("default limits", "10", "10"), ("limits lifted", "0", "1000")]
    {
        let mut cluster = Cluster::start().await;
        cluster.fill().await;
        cluster.ask("/admin/updateDecommissionLimit", &[("decommissionLimit", per_node_set)]).await;
        let per_disk = [("decommissionFirstHostDiskParallelLimit", per_disk)];
        cluster.ask("/admin/updateDecommissionFirstHostDiskParallelLimit", &per_disk).await;
        cluster.drain(limits).await;
        cluster.stop().await;
    }
}

impl Cluster {
    /// Masters, and the nodes that are to be full.
    async fn start() -> Self {
        let keys = [("nodeSetCap", json!(FULL_NODES + TAKERS)), ("logLevel", json!("error"))];
        let extra = keys.map(|(key, value)| (key.to_owned(), value));
        let mut masters = Masters::new(NET, MASTERS, Map::from_iter(extra)).expect("a directory");
        for i in masters.ids() {
            masters.start(i).expect("a master");
        }
        let addrs = masters.ids().map(|i| masters.addr(i)).collect();
        let shape =
            Shape { data: FULL_NODES + TAKERS, meta: META_NODES, zones: 1, hdd: 0, net: NET };
        let fleet = Fleet::new(
            addrs,
            &shape,
            FleetOptions { meta_calls_back: true, ..FleetOptions::default() },
        );
        let cluster = Self { env: production(), masters, fleet };
        let all = cluster.fleet.addrs();
        cluster.up(all.iter().take(FULL_NODES).chain(&all[FULL_NODES + TAKERS..])).await;
        cluster
    }

    /// Starts nodes and waits until all that run take partitions.
    async fn up(&self, addrs: impl Iterator<Item = &String>) {
        for addr in addrs {
            self.fleet.up(&self.env, addr).await.expect("a node");
            self.fleet.register(&self.env, addr).await;
        }
        let running = self.fleet.dump().iter().filter(|node| node.up).count();
        let until = Instant::now() + READY_WITHIN;
        while self.writable().await < running {
            assert!(Instant::now() < until, "the nodes are not ready");
            self.env.sleep(Duration::from_millis(200)).await;
        }
    }

    async fn writable(&self) -> usize {
        let view = self.ask("/admin/getCluster", &[]).await;
        let nodes = ["DataNodes", "MetaNodes"]
            .into_iter()
            .flat_map(|kind| view[kind].as_array().into_iter().flatten());
        nodes.filter(|node| node["IsWritable"] == true).count()
    }

    /// The data of the first good reply.
    async fn ask(&self, path: &str, pairs: &[(&str, &str)]) -> Value {
        let target = format!("{path}?{}", http::query(pairs));
        let until = Instant::now() + READY_WITHIN;
        let mut last = Value::Null;
        while Instant::now() < until {
            for i in self.masters.ids() {
                let by = self.env.now() + ANSWER_WITHIN;
                let answer = http::call(
                    &self.env,
                    &self.masters.addr(i),
                    ::http::Method::GET,
                    &target,
                    Default::default(),
                    by,
                    by,
                )
                .await;
                last = answer
                    .ok()
                    .and_then(|answer| serde_json::from_slice(&answer.body).ok())
                    .unwrap_or_default();
                if last["code"] == 0 {
                    return last["data"].take();
                }
            }
            self.env.sleep(Duration::from_millis(200)).await;
        }
        panic!("{target}: {last}; master 1 printed:\n{}", self.masters.printed(1));
    }

    /// Makes the partitions, then adds the nodes that can take them.
    async fn fill(&self) {
        self.ask(
            "/admin/createVol",
            &[("name", "full"), ("owner", "full"), ("capacity", "100"), ("dpCount", "10")],
        )
        .await;
        let (all, full) = (self.fleet.addrs(), &self.fleet.addrs()[0]);
        while self.held(full) < PARTITIONS as usize {
            let count = PARTITIONS_AT_A_TIME.min(PARTITIONS - self.held(full) as u64).to_string();
            self.ask("/dataPartition/create", &[("name", "full"), ("count", &count)]).await;
        }
        self.up(all[FULL_NODES..FULL_NODES + TAKERS].iter()).await;
    }

    fn held(&self, addr: &str) -> usize {
        self.fleet.dump().iter().find(|node| node.addr == addr).map_or(0, |node| node.parts.len())
    }

    async fn drain(&self, limits: &str) {
        let addr = self.fleet.addrs()[0].clone();
        let partitions = self.held(&addr);
        let (begun, index, cpu) = (Instant::now(), self.index().await, self.cpu_meters());
        self.ask("/dataNode/decommission", &[("addr", &addr)]).await;
        while self.held(&addr) > 0 {
            assert!(begun.elapsed() < DRAINED_WITHIN, "{} partitions remain", self.held(&addr));
            self.env.sleep(Duration::from_millis(100)).await;
        }
        let (took, commits, cpu) = (
            begun.elapsed().as_secs_f64(),
            self.index().await - index,
            cpu.iter().map(CpuMeter::seconds).sum::<f64>(),
        );
        println!(
            "drained {partitions} partitions, {limits}: {took:.1} s, {:.1} commits per partition, {cpu:.1} CPU seconds on {MASTERS} masters",
            commits / partitions as f64
        );
    }

    async fn stop(&mut self) {
        for i in self.masters.ids() {
            self.masters.kill(i).await;
        }
        self.fleet.addrs().iter().for_each(|addr| self.fleet.down(addr));
    }

    async fn index(&self) -> f64 {
        self.ask("/get/raftStatus", &[]).await["Commit"].as_f64().expect("an index")
    }

    fn cpu_meters(&self) -> Vec<CpuMeter> {
        self.masters.running.values().filter_map(|child| child.id()).map(CpuMeter::start).collect()
    }
}
