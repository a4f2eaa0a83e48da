//! The master and the data nodes of a run of bytes.

use super::SEC;
use crate::checks::diff::{changes, written};
use crate::nodes::{Call, Fleet, FleetOptions, Lost, Part, Shape};
use crate::run::setup::options::Options;
use crate::world::clock::ClockOf;
use crate::world::entropy::Stream;
use crate::world::trace::What;
use crate::world::{Crash, HostId, World};
use cfs_master::config::Config;
use cfs_master::embedded::Embedded;
use cfs_master::env::Clock;
use cfs_master::ids::{NodeId, NodeSetId, PartitionId, VolumeId};
use cfs_master::model::{
    Counter, DataNode, DataPartition, MediaType, NodeSet, ReplicaDisk, StorageClass, Volume, Zone,
};
use cfs_master::state::{State, Txn};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

pub const OWNER: &str = "owner";
const ROUNDS: &[&str] = &[
    "heartbeats",
    "moved partitions",
    "hidden replicas",
    "autopilot",
    "scrub",
    "restarts of data nodes",
    "probes",
    "stranded partitions",
    "damaged replicas",
    "backups of replicas",
];

pub struct Rig {
    pub world: World,
    pub fleet: Arc<Fleet>,
    host: HostId,
    master: Arc<Mutex<Embedded>>,
    nodes: BTreeMap<String, HostId>,
    /// The nodes that are down, and when each starts again.
    pub down: BTreeMap<String, Duration>,
    stored: Arc<Notify>,
}

async fn start_master(world: &World, host: HostId) -> Embedded {
    let config = json!({
        "role": "master", "ip": "10.0.0.1", "listen": "17010", "id": "1", "peers": "1:10.0.0.1:17010",
        "walDir": "/log", "storeDir": "/state", "clusterName": "sim", "tickInterval": 60_000,
    });
    let (config, _) = Config::parse("sim.json", &config.to_string()).expect("our own");
    let (send, started) = oneshot::channel();
    world.boot(host, |env| async move {
        let _ = send.send(Embedded::start(env, config, ROUNDS).await);
        std::future::pending().await
    });
    let embedded = started.await.expect("it starts");
    while embedded.master().ready_term().is_none() {
        world.sleep(SEC / 10).await;
    }
    embedded
}

impl Rig {
    pub async fn found(world: World, options: &Options, stream: &mut Stream) -> Self {
        let shape = Shape { data: options.data_nodes, meta: 0, zones: 1, hdd: 0, net: 7 };
        let fleet = Fleet::new(
            Vec::new(),
            &shape,
            FleetOptions { repairs: true, ..FleetOptions::default() },
        );
        fleet.vary();
        let host = world.add_host("master", [10, 0, 0, 1].into());
        let master = Arc::new(Mutex::new(start_master(&world, host).await));
        let leader = master.clone();
        fleet.report_to(move |body| leader.lock().expect("lock").report(body));
        let stored = Arc::new(Notify::new());
        let wakes = stored.clone();
        world.set_watch(Box::new(move |_, path, _| {
            if path.ends_with("state") {
                wakes.notify_one();
            }
        }));
        let node = |addr: String| {
            let host = world.add_host(&addr, addr.parse::<SocketAddr>().expect("an address").ip());
            (addr, host)
        };
        let nodes = fleet.addrs().into_iter().map(node).collect();
        let down = fleet.addrs().into_iter().map(|it| (it, Duration::ZERO)).collect();
        let mut rig = Self { world, fleet, host, master, nodes, down, stored };
        // The ID of a partition decides what it holds.
        let first = stream.below(15);
        let embedded = rig.embedded();
        let founded = embedded.master().commit("found", |_, txn| {
            rig.put_records(txn, first);
            Ok(())
        });
        founded.await.expect("no fault has begun");
        rig.start_due_nodes();
        rig
    }

    fn put_records(&self, txn: &mut Txn, first: u64) {
        let since = self.wall() / 1_000_000_000;
        txn.put(Zone::new("default", MediaType::SSD));
        let set = NodeSetId(txn.alloc(Counter::Common));
        txn.put(NodeSet::new(set, 18, "default"));
        let mut all = Vec::new();
        for addr in self.nodes.keys() {
            let node = DataNode::new(
                NodeId(txn.alloc(Counter::Common)),
                addr,
                "default",
                set,
                MediaType::SSD,
            );
            self.fleet.switch_on(addr, node.id.0, self.wall());
            all.push(node.peer());
            txn.put(node);
        }
        for count in 1..=3 {
            let id = VolumeId(txn.alloc(Counter::Common));
            let volume = Volume {
                zone_name: "default".into(),
                dp_replica_num: count,
                follower_read: true,
                capacity: 1_000,
                data_partition_size: 120 << 30,
                ..Volume::new(id, format!("vol{count}"), OWNER, since, StorageClass::REPLICA_SSD)
            };
            let id = PartitionId(first + u64::from(count));
            let peers = all[..count.into()].to_vec();
            let hosts = Vec::from_iter(peers.iter().map(|it| it.addr.clone()));
            let part = Part {
                vol: volume.name.clone(),
                repl: count.into(),
                total: volume.data_partition_size,
                peers: peers.clone(),
                hosts: hosts.clone(),
                ..Part::default()
            };
            let create = Call::Create { part, is_new: false };
            let on = |host: &String| {
                let disk = self.fleet.call(host, id.0, &create, (self.wall(), false));
                ReplicaDisk::new(host, disk.expect("it has room"))
            };
            let replicas = hosts.iter().map(on).collect();
            self.fleet.repairs_others(id.0, &hosts[0]);
            txn.raise(Counter::DataPartition, id.0);
            txn.put(DataPartition {
                replicas,
                // It is its volume's only one, and would not move while clients are sent to it.
                rd_only: true,
                ..DataPartition::new(id, &volume, hosts, peers, MediaType::SSD)
            });
            txn.put(volume);
        }
    }

    pub fn embedded(&self) -> Embedded {
        self.master.lock().expect("lock").clone()
    }

    pub fn state(&self) -> Arc<State> {
        self.embedded().master().state()
    }

    /// Unix nanoseconds.
    pub fn wall(&self) -> i64 {
        ClockOf(self.world.clock(self.host)).wall().0
    }

    pub fn note(&self, text: String) {
        self.world.note(None, What::Mark(text));
    }

    /// The records, if the master changes them before this time.
    pub async fn next_commit(&self, last: &State, until: Duration) -> Option<Arc<State>> {
        tokio::select! {
            biased;
            () = self.stored.notified() => {}
            () = self.world.sleep_until(until) => return None,
        }
        // The master publishes a state just after it has stored it.
        for _ in 0..100 {
            if self.state().applied != last.applied {
                break;
            }
            self.world.sleep(Duration::from_micros(200)).await;
        }
        Some(self.state())
    }

    /// Sends an operator's request, and does not wait for the response.
    pub fn order(&self, target: String) {
        let (embedded, world) = (self.embedded(), self.world.clone());
        self.embedded().master().env.spawn("operator", async move {
            let body = embedded.request(&target).await;
            world.note(
                None,
                What::Mark(format!("{target}: {:.200}", String::from_utf8_lossy(&body).trim())),
            );
        });
    }

    pub async fn read(&self, target: &str) -> Value {
        let body = self.embedded().request(target).await;
        serde_json::from_slice::<Value>(&body).expect("an envelope")["data"].take()
    }

    pub async fn fail_over(&self) {
        self.world.kill(self.host, Crash::Process);
        let next = start_master(&self.world, self.host).await;
        *self.master.lock().expect("lock") = next;
    }

    pub fn stop(&mut self, addr: &str, power: Option<Lost>, lasts: Duration) {
        if !self.down.contains_key(addr) {
            // It reopens its replicas now, and reports late. So after a long outage their CRCs are back.
            let id = self.state().data_node_by_addr(addr).expect("it is registered").id;
            self.fleet.switch_on(addr, id.0, self.wall());
            self.fleet.down(addr);
        }
        power.into_iter().for_each(|lost| self.fleet.lose_power(addr, lost));
        self.world.kill(self.nodes[addr], Crash::Process);
        let until = self.down.entry(addr.to_owned()).or_default();
        *until = self.world.now().saturating_add(lasts).max(*until);
    }

    pub fn start_due_nodes(&mut self) {
        for (addr, until) in std::mem::take(&mut self.down) {
            if self.world.now() < until {
                self.down.insert(addr, until);
                continue;
            }

            let fleet = self.fleet.clone();
            self.world.boot(self.nodes[&addr], |env| async move {
                fleet.up(&env, &addr).await.expect("its port is free");
                std::future::pending().await
            });
        }
    }

    /// Puts the steps of moves and the findings of one commit into the timeline.
    pub fn tell(&self, last: &State, state: &State) {
        let ended = written(&last.past_moves, &state.past_moves).map(|(_, it)| &it.last);
        for mv in written(&last.moves, &state.moves).map(|(_, it)| &**it).chain(ended) {
            let step = mv.steps.last().cloned().unwrap_or_default();
            self.note(format!(
                "partition {} {:?} {:?}: {} {}",
                mv.partition, mv.task, mv.phase, step.step, step.error
            ));
        }
        for (id, _, new) in changes(&last.damage, &state.damage) {
            self.note(format!("partition {id}: {:?}", new.map(|it| &it.findings)));
        }
    }

    /// What the moves wait for.
    pub fn waits(&self) -> String {
        let (embedded, state) = (self.embedded(), self.state());
        let live = embedded.master().live();
        let all =
            state.moves.values().map(|it| (it.partition.0, it.phase, live.moves.waits_for(it)));
        format!("{:?}", Vec::from_iter(all))
    }
}
