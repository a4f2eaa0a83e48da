//! The cluster of a run: masters, storage nodes and clients, each on a host of its own.
//! The hosts of one machine share an IP address.

use super::conditions::Condition;
use super::installed::Installed;
use super::verifiers::{self, Mood};
use super::{addresses, machines, releases};
use crate::checks::Sample;
use crate::nodes::{Fleet, FleetOptions, Helper, Lost, Shape};
use crate::run::clients::moving::one_of;
use crate::run::faults::crash_point::{LOG_DIR, STATE_DIR};
use crate::run::faults::fault::Loss;
use crate::run::setup::options::{Options, Profile};
use crate::run::setup::start;
use crate::world::trace::What;
use crate::world::{Crash, HostId, World};
use cfs_master::ids::MasterId;
use cfs_master::master::Master;
use cfs_master::model::PartitionKind;
use cfs_master::raft;
use cfs_master::state::State;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;
use tokio::sync::oneshot;

pub use addresses::{master_addr, master_ip};

/// A master that ended by itself (its disk failed) is started again after this time, as a
/// supervisor does.
const SUPERVISOR_WAITS: Duration = Duration::from_secs(2);
/// Longer than any run.
const FOR_GOOD: Duration = Duration::from_secs(1 << 31);
/// Lc nodes and flash nodes. Requests of `routes.rs` name them too.
const HELPERS: [(Helper, &str); 3] = [
    (Helper::Flash, "10.0.9.211:18510"),
    (Helper::Flash, "10.0.9.212:18510"),
    (Helper::Lc, "10.0.9.213:17510"),
];

/// A program of a master that runs.
#[derive(Clone)]
struct Running {
    incarnation: u64,
    master: Arc<Master>,
}

struct Inner {
    verifier_mood: Mutex<Option<Mood>>,
    world: World,
    masters: Vec<HostId>,
    nodes: Vec<(HostId, String)>,
    clients: Vec<HostId>,
    helpers: OnceLock<[HostId; HELPERS.len()]>,
    installed: Arc<Mutex<Installed>>,
    fleet: Arc<Fleet>,
    running: Mutex<Vec<Option<Running>>>,
    starts: Mutex<Vec<u64>>,
    /// Asks the program of a master to stop.
    stops: Mutex<BTreeMap<usize, oneshot::Sender<()>>>,
    /// The master whose state store was damaged.
    damaged: Mutex<Option<usize>>,
    /// Hosts that never start again.
    lost: Mutex<BTreeSet<HostId>>,
    retain_logs: u64,
    /// See [`Cluster::is_bare`].
    is_bare: bool,
    /// The last data node by position, and when it joins.
    late: (usize, Duration),
    /// The cluster has fault domains.
    domains: bool,
    /// Further keys of the masters' configuration.
    config: Map<String, Value>,
    /// Keys that an operator has set on top of those.
    overrides: Mutex<Map<String, Value>>,
}

/// The cluster of a run. Cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    inner: Arc<Inner>,
}

/// The address of the client with this number.
pub fn client_ip(n: usize) -> IpAddr {
    IpAddr::from([10, 0, 9, n as u8 + 1])
}

fn letter(state: raft::State) -> char {
    match state {
        raft::State::Out => 'o',
        raft::State::Learner => 'l',
        raft::State::Follower => 'F',
        raft::State::Candidate => 'C',
        raft::State::Leader => 'L',
    }
}

impl Cluster {
    /// All hosts, none of them running.
    pub fn new(world: World, options: &Options) -> Self {
        addresses::reset(options.has(Condition::Ipv6));
        let masters: Vec<HostId> = (0..options.masters)
            .map(|n| world.add_host(&format!("master {}", n + 1), master_ip(n)))
            .collect();
        let shape = Shape {
            data: options.data_nodes,
            meta: options.meta_nodes,
            zones: options.zones,
            hdd: options.hdd_nodes,
            net: 7,
        };
        let addrs = (0..options.masters).map(master_addr).collect();
        let fleet = Fleet::new(
            addrs,
            &shape,
            FleetOptions { meta_calls_back: true, dir: None, repairs: true },
        );
        if options.has(Condition::SharedMachines) {
            machines::share(&fleet, options);
        }
        // A third of the runs are halfway through an upgrade to CubeFS 3.6.
        let mut upgrades = world.stream(&["upgrades"]);
        if options.has(Condition::OldNodes) {
            releases::mix(&fleet, &mut upgrades);
        } else if upgrades.chance(333) {
            fleet
                .addrs()
                .iter()
                .filter(|_| upgrades.chance(500))
                .for_each(|it| fleet.upgrade(it, ""));
        }
        let node = |addr: String| (world.add_server(&addr), addr);
        let nodes = fleet.addrs().into_iter().map(node).collect();
        let client = |n: usize| world.add_host(&format!("client {n}"), client_ip(n));
        let clients = (0..options.clients).map(client).collect();
        if options.connections > 0 {
            for master in &masters {
                world.set_connections_max(*master, options.connections);
            }
        }
        let running = Mutex::new(vec![None; options.masters]);
        let starts = Mutex::new(vec![0; options.masters]);
        let inner = Inner {
            helpers: OnceLock::new(),
            installed: Installed::on(masters.clone(), options),
            verifier_mood: Mutex::default(),
            world,
            masters,
            nodes,
            clients,
            fleet,
            running,
            starts,
            stops: Mutex::default(),
            damaged: Mutex::default(),
            lost: Mutex::default(),
            retain_logs: options.retain_logs,
            is_bare: options.profile == Profile::Raft,
            late: (options.data_nodes.saturating_sub(1), options.joins),
            domains: options.zones == 3,
            config: options.config.clone(),
            overrides: Mutex::default(),
        };
        Self { inner: Arc::new(inner) }
    }

    pub fn world(&self) -> &World {
        &self.inner.world
    }

    /// The masters run consensus only: no HTTP, and no tasks of a leader.
    pub fn is_bare(&self) -> bool {
        self.inner.is_bare
    }

    pub fn fleet(&self) -> &Arc<Fleet> {
        &self.inner.fleet
    }

    pub fn masters(&self) -> &[HostId] {
        &self.inner.masters
    }

    /// Hosts and addresses of the storage nodes.
    pub fn nodes(&self) -> &[(HostId, String)] {
        &self.inner.nodes
    }

    pub fn clients(&self) -> &[HostId] {
        &self.inner.clients
    }

    /// The positions of the storage nodes on a machine.
    pub fn nodes_at(&self, ip: IpAddr) -> impl Iterator<Item = usize> + '_ {
        let prefix = format!("{ip}:");
        (0..self.nodes().len()).filter(move |n| self.nodes()[*n].1.starts_with(&prefix))
    }

    pub(crate) fn installed(&self) -> MutexGuard<'_, Installed> {
        self.inner.installed.lock().expect("lock")
    }

    /// The ID of the master with this position.
    pub fn id(&self, n: usize) -> MasterId {
        self.installed().ids[n]
    }

    /// Replaces the machine of a master that is down. Clients and nodes learn its new address at once.
    pub fn readdress(&self, n: usize) {
        addresses::change(n);
        self.world().set_ip(self.masters()[n], master_ip(n));
        self.fleet().set_masters((0..self.masters().len()).map(master_addr).collect());
        crate::tally::count("new master addresses");
    }

    /// Restarts a master with the current program. False: it has that already.
    pub fn upgrade(&self, n: usize) -> bool {
        let is_old = self.installed().is_old(n);
        if is_old {
            self.kill_master(n, Crash::Process);
            self.installed().upgrade(n);
            self.start_master(n);
        }
        is_old
    }

    /// Starts every program that does not run, except those of clients.
    pub fn start_all(&self) {
        (0..self.masters().len()).for_each(|n| self.start_master(n));
        (0..self.nodes().len()).for_each(|n| self.start_node(n));
    }

    fn config(&self, n: usize) -> String {
        let peers: Vec<String> = (0..self.masters().len())
            .map(|k| format!("{}:{}", self.id(k), master_addr(k)))
            .collect();
        let mut config = json!({
            "role": "master", "ip": master_ip(n), "bindIp": true, "listen": "17010", "id": self.id(n).to_string(), "peers": peers.join(","),
            "retainLogs": self.inner.retain_logs.to_string(), "walDir": LOG_DIR, "storeDir": STATE_DIR, "clusterName": "sim",
            "metaNodeReservedMem": "67108864", "enableSnapshot": true, "faultDomain": self.inner.domains,
            // Without the key, it depends on the meta nodes' responses whether a deletion waits.
            "enableDirectDeleteVol": true,
        });
        let keys = config.as_object_mut().expect("an object");
        keys.extend(self.inner.config.clone());
        keys.extend(self.inner.overrides.lock().expect("lock").clone());
        keys.retain(|_, value| !value.is_null());
        config.to_string()
    }

    /// Masters that start from now on have these keys too, instead of those of the last call.
    pub fn configure(&self, keys: &Value) {
        *self.inner.overrides.lock().expect("lock") = keys.as_object().cloned().unwrap_or_default();
    }

    /// Starts a master's program, unless it runs.
    pub fn start_master(&self, n: usize) {
        let host = self.masters()[n];
        if self.world().is_up(host) || self.is_lost(host) {
            return;
        }
        let incarnation = {
            let mut starts = self.inner.starts.lock().expect("lock");
            starts[n] += 1;
            starts[n]
        };
        if incarnation > 1 {
            self.installed().restarts(n);
        }
        let (stop, stopped) = oneshot::channel();
        self.inner.stops.lock().expect("lock").insert(n, stop);
        let (cluster, config) = (self.clone(), self.config(n));
        self.world().boot(host, move |env| async move {
            let started = cluster.clone();
            let ready = move |master: Arc<Master>| {
                started.inner.running.lock().expect("lock")[n] =
                    Some(Running { incarnation, master });
            };
            let ended = match cluster.inner.is_bare {
                true => start::consensus(env, &config, Box::new(ready), stopped).await,
                false => start::master(env, &config, Box::new(ready), stopped).await,
            };
            cluster.ended(n, incarnation, &ended);
        });
    }

    /// Handles the end of a master's program that ended by itself.
    fn ended(&self, n: usize, incarnation: u64, why: &str) {
        self.world().note(Some(self.masters()[n]), What::Node(format!("the program ended: {why}")));
        self.inner.stops.lock().expect("lock").remove(&n);
        let cluster = self.clone();
        self.world().call(self.world().now() + SUPERVISOR_WAITS, move || {
            if cluster.inner.starts.lock().expect("lock")[n] == incarnation {
                cluster.kill_master(n, Crash::Process);
                cluster.start_master(n);
            }
        });
    }

    fn helpers(&self) -> &[HostId] {
        self.inner.helpers.get_or_init(|| HELPERS.map(|(_, addr)| self.world().add_server(addr)))
    }

    /// Starts the lc nodes and flash nodes that do not run.
    pub fn start_helpers(&self) {
        for (host, (helper, addr)) in self.helpers().iter().zip(HELPERS) {
            if !self.world().is_up(*host) {
                let fleet = self.fleet().clone();
                self.world().boot(*host, move |env| fleet.help(env, helper, addr.to_owned()));
            }
        }
    }

    pub fn kill_helper(&self, n: usize, crash: Crash) {
        self.world().kill(self.helpers()[n % HELPERS.len()], crash);
    }

    /// Its program is stopping, or has ended and waits for its supervisor.
    pub fn is_ending(&self, n: usize) -> bool {
        !self.inner.stops.lock().expect("lock").contains_key(&n)
    }

    /// Asks a master's program to stop, as an operator does.
    pub fn stop_master(&self, n: usize) {
        if let Some(stop) = self.inner.stops.lock().expect("lock").remove(&n) {
            let _ = stop.send(());
        }
    }

    /// Ends a master's program.
    pub fn kill_master(&self, n: usize, crash: Crash) {
        self.inner.running.lock().expect("lock")[n] = None;
        self.world().kill(self.masters()[n], crash);
    }

    /// The leader crashes, and starts again at once.
    pub fn fail_over(&self) {
        if let Some(leader) = self.leader() {
            // After a power loss, the next forwarded request may meet a dead connection.
            self.kill_master(
                leader,
                if self.masters().len() == 1 { Crash::Power } else { Crash::Process },
            );
            self.start_master(leader);
        }
    }

    /// Something is gone permanently.
    pub fn lose(&self, loss: Loss) {
        let lost = match loss {
            Loss::Master { who, .. } => {
                self.kill_master(who, Crash::Power);
                vec![self.masters()[who]]
            }
            Loss::Disk { who } => {
                self.world().disk(self.masters()[who]).hang(FOR_GOOD);
                vec![self.masters()[who]]
            }
            // One of the two may lead, and the other one is out of the group then.
            Loss::Link { from, to } => {
                let ends = [self.masters()[from], self.masters()[to]];
                self.world().cut_one_way(ends[0], ends[1]);
                ends.to_vec()
            }
            Loss::Node { node } => self.lose_nodes(vec![node]),
            Loss::InMove { number } => self.lose_nodes(vec![self.node_in_move(number)]),
            Loss::Zone { zone } => self.lose_nodes(self.nodes_of_zone(zone)),
        };
        self.inner.lost.lock().expect("lock").extend(lost);
    }

    /// See [`Loss::InMove`].
    fn node_in_move(&self, number: u64) -> usize {
        let host = self.ready_leader().and_then(|(_, state)| {
            let of_data = state.moves.values().filter(|mv| mv.kind == PartitionKind::Data);
            let last = of_data.max_by_key(|mv| mv.number)?;
            one_of(&state.data_partitions.get(&last.partition)?.hosts.to_vec(), number).cloned()
        });
        let position = self.nodes().iter().position(|(_, addr)| Some(addr) == host.as_ref());
        // The data nodes come first.
        position.unwrap_or(number as usize % (self.inner.late.0 + 1))
    }

    fn lose_nodes(&self, nodes: Vec<usize>) -> Vec<HostId> {
        let lose = |node| {
            self.kill_node(node, Crash::Power);
            self.nodes()[node].0
        };
        nodes.into_iter().map(lose).collect()
    }

    /// The nodes of a zone, by position; the number chooses the zone.
    pub fn nodes_of_zone(&self, number: u64) -> Vec<usize> {
        let dump = self.fleet().dump();
        let zones: BTreeSet<&str> = dump.iter().map(|node| node.zone.as_str()).collect();
        let zone = zones.iter().nth(number as usize % zones.len()).copied().unwrap_or_default();
        dump.iter().enumerate().filter(|(_, node)| node.zone == zone).map(|(n, _)| n).collect()
    }

    /// A master's state store is about to be damaged. False: another one is damaged already.
    pub fn damage(&self, n: usize) -> bool {
        self.inner.damaged.lock().expect("lock").get_or_insert(n) == &n
    }

    /// The master whose state store was damaged, until [`Self::is_whole`].
    pub fn damaged(&self) -> Option<usize> {
        *self.inner.damaged.lock().expect("lock")
    }

    /// The damaged master has the state of the others again.
    pub fn is_whole(&self) {
        *self.inner.damaged.lock().expect("lock") = None;
    }

    pub fn is_lost(&self, host: HostId) -> bool {
        self.inner.lost.lock().expect("lock").contains(&host)
    }

    /// The masters that are not lost, by position.
    pub fn left(&self) -> Vec<usize> {
        (0..self.masters().len()).filter(|n| !self.is_lost(self.masters()[*n])).collect()
    }

    /// Starts a storage node, unless it runs. One that joins later starts then.
    pub fn start_node(&self, n: usize) {
        let (host, addr) = &self.nodes()[n];
        if self.world().is_up(*host) || self.is_lost(*host) {
            return;
        }
        let (late, joins) = self.inner.late;
        if n == late && self.world().now() < joins {
            let cluster = self.clone();
            return self.world().call(joins, move || cluster.start_node(n));
        }
        let (fleet, addr) = (self.fleet().clone(), addr.clone());
        let (cluster, has_data) = (self.clone(), fleet.kinds()[n].0 == crate::nodes::Kind::Data);
        self.world().boot(*host, move |env| async move {
            if has_data {
                env.spawn("verifier", verifiers::run(cluster, env.clone(), addr.clone()));
            }
            fleet.run(env, addr).await
        });
    }

    /// That of all verifiers from their next start; `None`: each draws its own.
    pub fn verifier_mood(&self) -> MutexGuard<'_, Option<Mood>> {
        self.inner.verifier_mood.lock().expect("lock")
    }

    /// Ends a storage node. A power loss destroys what it has not synced.
    pub fn kill_node(&self, n: usize, crash: Crash) {
        let (host, addr) = &self.nodes()[n];
        self.fleet().down(addr);
        if crash == Crash::Power {
            let turn = (self.world().seed() / 10) as usize + n;
            self.fleet().lose_power(addr, Lost::ALL[turn % Lost::ALL.len()]);
        }
        self.world().kill(*host, crash);
    }

    fn running(&self, n: usize) -> Option<Running> {
        // A probe may have ended the program without a call here.
        let up = self.world().is_up(self.masters()[n]);
        self.inner.running.lock().expect("lock")[n].clone().filter(|_| up)
    }

    /// The running master with this position.
    pub fn master(&self, n: usize) -> Option<Arc<Master>> {
        self.running(n).map(|running| running.master)
    }

    /// The running master with this position, and how often its program was started.
    pub fn started(&self, n: usize) -> Option<(u64, Arc<Master>)> {
        self.running(n).map(|running| (running.incarnation, running.master))
    }

    /// Numbers that change whenever a master's log may have changed.
    pub fn log_version(&self, n: usize) -> [u64; 5] {
        let (replaced, changes) = self.world().disk(self.masters()[n]).version(Path::new(LOG_DIR));
        match self.started(n) {
            None => [replaced, changes, 0, 0, 0],
            Some((start, master)) => {
                let (role, status) = (master.raft().role(), master.raft().status());
                [
                    replaced,
                    changes,
                    start,
                    role.term.0 << 1 | u64::from(role.leads()),
                    status.commit.0,
                ]
            }
        }
    }

    /// The leader: of several masters that believe to lead, the one with the highest term.
    pub fn leader(&self) -> Option<usize> {
        let leads = |n: &usize| {
            self.master(*n)
                .map(|master| master.raft().role())
                .filter(|role| role.leads())
                .map(|role| role.term)
        };
        (0..self.masters().len())
            .filter_map(|n| leads(&n).map(|term| (term, n)))
            .max()
            .map(|(_, n)| n)
    }

    /// The leader, when it is ready to serve.
    pub fn ready_leader(&self) -> Option<(usize, Arc<State>)> {
        let n = self.leader()?;
        let master = self.master(n)?;
        master.raft().role().ready.then(|| (n, master.state()))
    }

    /// The role of each master, for the report of a run without a leader.
    pub fn roles(&self) -> String {
        let role = |n: usize| match self.master(n) {
            Some(master) => format!("master {}: {:?}", n + 1, master.raft().role()),
            None => format!("master {} does not run", n + 1),
        };
        (0..self.masters().len()).map(role).collect::<Vec<_>>().join(", ")
    }

    /// All masters run, and follow one leader that is ready.
    pub fn has_all_in_office(&self) -> bool {
        let Some((leader, _)) = self.ready_leader() else { return false };
        let known = |n| self.master(n).and_then(|master| master.raft().role().leader);
        (0..self.masters().len()).all(|n| known(n) == known(leader))
    }

    /// Every master that is not lost votes, and has applied what the others have.
    pub fn is_together(&self) -> bool {
        let applied = |n: usize| {
            let (sample, _) = self.sample(n).filter(|_| !self.is_ending(n))?;
            matches!(sample.role, 'L' | 'F').then_some(sample.applied)
        };
        let all: BTreeSet<Option<u64>> = self.left().into_iter().map(applied).collect();
        all.len() == 1 && !all.contains(&None)
    }

    /// The published state of a running master.
    pub fn sample(&self, n: usize) -> Option<(Sample, Arc<State>)> {
        let running = self.running(n)?;
        let (role, state) = (running.master.raft().role(), running.master.state());
        let sample = Sample {
            at: self.world().now(),
            master: n,
            incarnation: running.incarnation,
            disk: running.master.raft().status().incarnation,
            term: role.term.0,
            leads: role.leads(),
            role: letter(role.state),
            applied: state.applied.0,
            digest: state.digest,
        };
        Some((sample, state))
    }
}
