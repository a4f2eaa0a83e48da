//! The shared state of all stand-in nodes, and the functions by which tests control them.

use super::backups::Former;
use super::files::Files;
use super::replica::{Group, Replica};
use super::report::{Said, leads};
use super::serve::Server;
use crate::env::Env;
use crate::wire::peer::Peer;
use crate::wire::release::Release;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

/// What a node stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Data,
    Meta,
}

/// A replica on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Part {
    /// The volume's name.
    pub vol: String,
    pub peers: Vec<Peer>,
    /// Data partitions: size in bytes, disk and number of replicas.
    #[serde(skip_serializing_if = "is_default")]
    pub total: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub disk: String,
    #[serde(skip_serializing_if = "is_default")]
    pub repl: i64,
    /// Hosts as in the request that created it.
    #[serde(skip_serializing_if = "is_default")]
    pub hosts: Vec<String>,
    /// Its raft does not run.
    #[serde(skip_serializing_if = "is_default")]
    pub is_stopped: bool,
    /// Its raft log ends before the index at which it was truncated.
    #[serde(skip_serializing_if = "is_default")]
    pub has_hole: bool,
    /// Its raft has met that hole. No report shows it.
    #[serde(skip_serializing_if = "is_default")]
    pub has_crashed: bool,
    /// It has committed entries that the others have lost, so it accepts none of theirs.
    #[serde(skip_serializing_if = "is_default")]
    pub is_ahead: bool,
    /// A data replica reports that it is being repaired; a meta replica has not stored its snapshot.
    #[serde(skip_serializing_if = "is_default")]
    pub is_recovering: bool,
    /// It refuses appends and deletions.
    #[serde(skip_serializing_if = "is_default")]
    pub is_repairing: bool,
    /// Meta partitions: range of inodes.
    #[serde(skip_serializing_if = "is_default")]
    pub start: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub end: u64,
    /// Meta partitions: its dentries, and its open S3 uploads.
    #[serde(skip_serializing_if = "is_default")]
    pub names: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub uploads: u64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// How many nodes of which kind, and where.
#[derive(Clone, Debug)]
pub struct Shape {
    pub data: usize,
    pub meta: usize,
    /// Data and meta nodes take turns over `z1` … `zN`; with one zone its name is `default`.
    pub zones: usize,
    /// The last so many data nodes have hard disks and lie in the zone `hdd`.
    pub hdd: usize,
    /// Addresses are `127.0.NET.101` and up for data nodes, `127.0.NET.201` and up for meta nodes.
    pub net: u8,
}

/// Options for the behaviour of nodes.
#[derive(Clone, Debug, Default)]
pub struct FleetOptions {
    /// A meta node asks the master for the volume while it creates a partition, as v3.5.3 does.
    pub meta_calls_back: bool,
    /// Where nodes keep their partitions over restarts of the process; without it they live as long
    /// as the fleet.
    pub dir: Option<PathBuf>,
    /// Data partitions hold data from the start, and a new replica takes seconds to get it. Else they
    /// are empty at first, and copies take no time.
    pub repairs: bool,
}

/// A fault of an operation on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mishap {
    /// Answered with an error, not done.
    Refuse,
    /// Done; the answer comes late.
    AnswerLate(Duration),
    /// Done late, and answered then if the master still listens.
    DoLate(Duration),
    /// Done after the node has lost the partition and got it back, or after this time at the
    /// latest.
    DoOnceBack(Duration),
    /// Not done; what is answered is the good reply to another request.
    AnswerOfAnother,
    /// Done; the connection ends instead of an answer.
    LoseReply,
    /// Not done; the connection ends instead of an answer.
    LoseRequest,
    /// Done twice, answered once.
    Twice,
    /// Done and answered; what the node has to report by HTTP never comes.
    LoseReport,
    /// Done and answered; then the node's process ends, and starts again at once.
    Restart,
    /// The same without the answer.
    Crash,
    /// Done, but answered with the error of a raft leader that was deposed before the commit.
    Depose,
}

/// Faults of the next operations, by opcode: which, and how many times more.
#[derive(Default)]
pub(super) struct Mishaps(BTreeMap<u8, Vec<(Mishap, u32)>>);

impl Mishaps {
    /// The fault of this operation, if it has one.
    pub fn next(&mut self, opcode: u8) -> Option<Mishap> {
        let queue = self.0.get_mut(&opcode)?;
        queue.retain(|(_, times)| *times > 0);
        let (mishap, times) = queue.first_mut()?;
        *times -= 1;
        Some(*mishap)
    }

    fn order(&mut self, opcode: u8, mishap: Mishap, times: u32) {
        self.0.entry(opcode).or_default().push((mishap, times));
    }
}

/// Log entries kept; older ones are forgotten.
const LOG_MAX: usize = 100_000;

/// An admin packet that a node received.
#[derive(Clone, Debug, Serialize)]
pub struct LogEntry {
    /// Unix seconds.
    pub t: f64,
    pub node: String,
    pub op: u8,
    pub pid: u64,
    pub req: i64,
    /// The task's id.
    pub id: Value,
    /// The task's request id.
    #[serde(skip)]
    pub uuid: String,
    pub request: Arc<Value>,
}

/// A request that breaks a node of v3.5.3, and that no master may send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    pub node: String,
    pub what: String,
}

/// A node as checks and tests see it.
#[derive(Clone, Debug, Serialize)]
pub struct NodeView {
    pub addr: String,
    pub kind: Kind,
    pub id: u64,
    pub up: bool,
    pub zone: String,
    pub parts: BTreeMap<u64, Part>,
}

pub(super) struct Node {
    pub view: NodeView,
    /// 1 SSD, 2 HDD.
    pub media: &'static str,
    pub started: i64,
    pub bad_disks: Vec<Value>,
    pub over: Map<String, Value>,
    pub over_part: BTreeMap<u64, Map<String, Value>>,
    /// How often these two were set.
    pub lies: u64,
    pub said: BTreeMap<u64, Said>,
    /// The contents of data replicas that somebody has asked for.
    pub replicas: BTreeMap<u64, Replica>,
    pub former: BTreeMap<u64, Former>,
    pub answers: BTreeMap<u8, Bytes>,
    pub mishaps: Mishaps,
    pub server: Option<Server>,
    /// When its last heartbeat came, as [`State::now`].
    pub heard: i64,
    /// The longest time between two heartbeats so far.
    silence: i64,
    /// See [`Fleet::resize`].
    pub capacity: Option<u64>,
    /// See [`Fleet::occupy`].
    pub occupied: [u64; 2],
    /// The free space that it measured last may lack this many bytes, until this time.
    pub reserved: (u64, i64),
    pub posts: super::posts::Posts,
    pub meta_replica_bytes: u64,
    /// What it said.
    pub orders: Arc<Value>,
    /// How many a meta node has had.
    heartbeats: u64,
    /// When its process last ended, as [`State::now`].
    pub down_since: i64,
    /// The other nodes do not hear of it, though its process runs.
    pub is_cut_off: bool,
    /// It listens, and has not decided yet which of its replicas it keeps.
    pub is_loading: bool,
    /// It runs CubeFS 3.6, and is configured with this rack.
    pub upgraded: Option<String>,
    /// How long it takes to open its replicas after that. See [`Fleet::load_slowly`].
    pub loads_for: Option<Duration>,
    /// Replicas on its disks that its process has not opened.
    pub unloaded: BTreeSet<u64>,
    /// Where its disks are mounted.
    pub mounts: [&'static str; 2],
    /// The volumes whose reads and writes a data node refuses.
    pub forbidden: Vec<String>,
    /// See [`Fleet::lose_disk`].
    pub(super) lost_disk: Option<String>,
    pub absent: super::disks::Absent,
    /// See [`Fleet::copy_slowly`].
    pub page_takes: Option<Duration>,
    pub release: Release,
    /// See [`Fleet::fail_to_store`].
    cannot_store: bool,
    /// Wakes the task that writes the partitions to disk.
    pub changed: Arc<tokio::sync::Notify>,
    /// Ends its process ([`Mishap::Restart`], [`Mishap::Crash`]).
    pub restarts: Arc<tokio::sync::Notify>,
}

#[derive(Default)]
pub(super) struct State {
    pub nodes: Vec<Node>,
    pub files: Files,
    /// The snapshot versions that the meta nodes have of each volume, without the first one.
    pub versions: BTreeMap<String, BTreeSet<u64>>,
    /// The rule of each scan that a lifecycle node has begun.
    pub scans: Vec<Value>,
    /// By data partition.
    pub groups: BTreeMap<u64, Group>,
    /// As in [`FleetOptions`].
    pub repairs: bool,
    /// See [`Fleet::vary`].
    pub varies: bool,
    /// See [`Fleet::weigh`].
    pub weights: Option<(u64, u64)>,
    /// See [`Fleet::spoil_copies`].
    pub spoils_copies: bool,
    /// See [`Fleet::block_raft`].
    pub is_raft_blocked: bool,
    /// The nodes whose raft ports are closed.
    pub deaf: BTreeSet<String>,
    /// See [`Fleet::block_forwarding`].
    pub unforwarded: BTreeSet<String>,
    /// The leaders that partitions were told to have.
    pub leaders: BTreeMap<(Kind, u64), u64>,
    /// Faults for the next operations on any node.
    pub mishaps: Mishaps,
    /// Faults for the next operations on partitions whose replicas were moved.
    pub mishaps_of_moves: Mishaps,
    /// Partitions whose raft group got or lost a member.
    pub moved: BTreeSet<(Kind, u64)>,
    log: VecDeque<LogEntry>,
    pub breaches: Vec<Breach>,
    /// Nodes that answered that they created a partition.
    pub answered: BTreeMap<(Kind, u64), BTreeSet<String>>,
    /// Replicas that nodes have set aside at their start.
    pub set_aside: BTreeSet<(String, u64)>,
    /// Partitions of which a member was told to delete its replica: they are being deleted.
    pub dissolved: BTreeSet<(Kind, u64)>,
    /// When a delayed request last changed the members of a data partition, or a replica vanished.
    pub changed_late: BTreeMap<u64, i64>,
    /// The first host of each data partition in the masters' records, where it is known.
    pub first_hosts: BTreeMap<u64, String>,
    /// Shared with each operation that is done or answered late.
    pub late: Arc<()>,
    /// Unix nanoseconds, at the last packet.
    pub now: i64,
    /// The packet that is handled was sent a while ago.
    pub is_late: bool,
    /// The addresses of the masters' HTTP services.
    pub masters: Arc<[String]>,
    /// The master that answered each node last, by position.
    pub answered_last: BTreeMap<String, usize>,
}

impl State {
    /// Not all hosts of a new data partition have created it, so no client has been sent there.
    pub fn is_half_created(&self, pid: u64, replicas: i64) -> bool {
        let key = (Kind::Data, pid);
        !self.moved.contains(&key)
            && self.answered.get(&key).is_some_and(|it| (it.len() as i64) < replicas)
    }

    /// The fault of an operation on a partition, if it has one: first those of the node, then those
    /// of moves, then those of any node.
    pub fn next_mishap(&mut self, addr: &str, opcode: u8, pid: u64) -> Option<Mishap> {
        let node = self.node(addr)?;
        let (of_node, kind) = (node.mishaps.next(opcode), node.view.kind);
        let is_moved = self.moved.contains(&(kind, pid));
        of_node
            .or_else(|| is_moved.then(|| self.mishaps_of_moves.next(opcode)).flatten())
            .or_else(|| self.mishaps.next(opcode))
    }

    pub fn node(&mut self, addr: &str) -> Option<&mut Node> {
        self.nodes.iter_mut().find(|node| node.view.addr == addr)
    }

    /// The node leads the raft group of its replica of this partition.
    pub(super) fn is_leader(&self, node: &Node, pid: u64) -> bool {
        node.view.parts.get(&pid).is_some_and(|part| leads(self, node, pid, part))
    }

    /// Remembers a packet.
    pub fn note(&mut self, entry: LogEntry) {
        if self.log.len() == LOG_MAX {
            self.log.pop_front();
        }
        self.log.push_back(entry);
    }

    /// Calls `f` for the replica of every member of a raft group that has one.
    pub fn each(&mut self, kind: Kind, pid: u64, group: &[Peer], mut f: impl FnMut(&mut Part)) {
        let is_member = |node: &&mut Node| {
            node.view.kind == kind && group.iter().any(|peer| peer.id.0 == node.view.id)
        };
        for node in self.nodes.iter_mut().filter(is_member) {
            if let Some(part) = node.view.parts.get_mut(&pid) {
                f(part);
                node.changed.notify_one();
            }
        }
    }

    /// Is this the only data node with all data of a partition?
    pub fn is_last(&self, pid: u64, addr: &str) -> bool {
        let complete = |node: &&Node| {
            node.view.kind == Kind::Data && self.has_all_extents(&node.view.addr, pid) == Some(true)
        };
        let mut holders = self.nodes.iter().filter(complete);
        holders.next().is_some_and(|node| node.view.addr == addr) && holders.next().is_none()
    }

    /// A heartbeat has come: lets the timers of the node's replicas run. A new meta replica has stored
    /// its snapshot at one of the next three.
    pub(crate) fn pass_time(&mut self, addr: &str) {
        let now = self.now;
        let Some(node) = self.node(addr) else { return };
        if node.heard > 0 {
            node.silence = node.silence.max(now - node.heard);
        }
        node.expire_backups(now);
        node.heard = now;
        if node.view.kind == Kind::Meta {
            node.heartbeats += 1;
            let (beat, stores) = (node.heartbeats, !node.cannot_store);
            let due =
                node.view.parts.iter_mut().filter(|(pid, _)| stores && (*pid + beat) % 3 == 0);
            return due.for_each(|(_, part)| part.is_recovering = false);
        }
        let is_due =
            |(pid, part): &(&u64, &Part)| part.is_stopped || node.replicas.contains_key(pid);
        let due: Vec<u64> = node.view.parts.iter().filter(is_due).map(|(pid, _)| *pid).collect();
        for pid in due {
            if let Some((_, part)) = self.replica(addr, pid) {
                part.is_recovering &= part.is_stopped;
            }
            self.advance(pid);
        }
    }
}

impl Part {
    /// It takes part in its raft group.
    pub fn is_member(&self) -> bool {
        !self.is_stopped && !self.has_crashed && !self.is_ahead
    }
}

/// A replica that a node is about to delete, or to set aside.
pub struct Deletion<'a> {
    pub kind: Kind,
    pub partition: u64,
    pub addr: &'a str,
    /// It takes part in its raft group.
    pub is_member: bool,
    /// No other node has all data of the partition.
    pub is_last: bool,
    /// A master told it to; else the masters' record of the node lacked the partition.
    pub told: bool,
}

/// Called before each deletion.
pub type BeforeDeletion = Box<dyn Fn(&Deletion<'_>) + Send + Sync>;

/// All stand-in nodes of one cluster.
pub struct Fleet {
    pub(super) options: FleetOptions,
    pub(super) before_deletions: OnceLock<BeforeDeletion>,
    pub(super) reports_to: OnceLock<Box<dyn Fn(Bytes) + Send + Sync>>,
    state: Mutex<State>,
}

impl Fleet {
    /// Nodes that are down. `masters` are the addresses of their HTTP services.
    pub fn new(masters: Vec<String>, shape: &Shape, options: FleetOptions) -> Arc<Self> {
        let zone = |n: usize| {
            if shape.zones > 1 { format!("z{}", n % shape.zones + 1) } else { "default".to_owned() }
        };
        let net = shape.net;
        let data = (0..shape.data).map(|n| {
            let hdd = n >= shape.data.saturating_sub(shape.hdd);
            let (zone, media) = if hdd { ("hdd".to_owned(), "2") } else { (zone(n), "1") };
            Node::new(Kind::Data, format!("127.0.{net}.{}:17310", 101 + n), zone, media)
        });
        let meta = (0..shape.meta)
            .map(|n| Node::new(Kind::Meta, format!("127.0.{net}.{}:17210", 201 + n), zone(n), "1"));
        let state = State {
            nodes: data.chain(meta).collect(),
            repairs: options.repairs,
            masters: masters.into(),
            ..State::default()
        };
        Arc::new(Self {
            options,
            before_deletions: OnceLock::new(),
            reports_to: OnceLock::new(),
            state: Mutex::new(state),
        })
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("lock")
    }

    /// The nodes' addresses, data nodes first.
    pub fn addrs(&self) -> Vec<String> {
        self.lock().nodes.iter().map(|node| node.view.addr.clone()).collect()
    }

    /// Runs `call` before every deletion of a replica. It can be set once.
    pub fn before_deletions(&self, call: BeforeDeletion) {
        assert!(self.before_deletions.set(call).is_ok(), "another callback is set already");
    }

    /// What each node stores, and its address.
    pub fn kinds(&self) -> Vec<(Kind, String)> {
        self.lock().nodes.iter().map(|node| (node.view.kind, node.view.addr.clone())).collect()
    }

    /// Starts every node and waits until each is registered, one after the other.
    pub async fn start_all(self: &Arc<Self>, env: &Env) -> std::io::Result<()> {
        for addr in self.addrs() {
            self.up(env, &addr).await?;
            self.register(env, &addr).await;
        }
        Ok(())
    }

    /// From now on nodes differ in size, and partitions in disk and usage; some are full. Without this
    /// all are alike, as the recorded replies have them.
    pub fn vary(&self) {
        self.lock().varies = true;
    }

    /// What a node reports of a data partition: the bytes in use, and whether it is full.
    pub fn usage(&self, pid: u64) -> (u64, bool) {
        self.lock().usage(pid)
    }

    /// What a data node reports of itself: its capacity, and the bytes in use.
    pub fn space(&self, addr: &str) -> (u64, u64) {
        let state = self.lock();
        state.nodes.iter().find(|it| it.view.addr == addr).map_or((0, 0), |it| state.space(it))
    }

    /// Gives a data node this capacity. It then reports the use of each disk too.
    pub fn resize(&self, addr: &str, bytes: Option<u64>) {
        self.lock().node(addr).into_iter().for_each(|node| node.capacity = bytes);
    }

    /// The longest time for which no heartbeat has reached a node, seconds.
    pub fn longest_silence(&self, addr: &str) -> u64 {
        let mut state = self.lock();
        let now = state.now;
        state
            .node(addr)
            .map_or(0, |node| node.silence.max(now - node.heard).unsigned_abs() / 1_000_000_000)
    }

    /// From now on [`Self::longest_silence`] ignores the silences that have ended.
    pub fn forget_silences(&self, addr: &str) {
        self.lock().node(addr).into_iter().for_each(|node| node.silence = 0);
    }

    /// The zone of a node; empty if there is none at this address.
    pub fn zone_of(&self, addr: &str) -> String {
        self.lock().node(addr).map(|node| node.view.zone.clone()).unwrap_or_default()
    }

    /// The last heartbeat request that a node got.
    pub fn orders(&self, addr: &str) -> Arc<Value> {
        self.lock().node(addr).map(|node| node.orders.clone()).unwrap_or_default()
    }

    /// The node that leads a partition's raft group.
    pub fn leader_of(&self, kind: Kind, pid: u64) -> Option<String> {
        let state = self.lock();
        let mut nodes = state.nodes.iter().filter(|node| node.view.kind == kind);
        nodes.find(|node| state.is_leader(node, pid)).map(|node| node.view.addr.clone())
    }

    /// Every node as it is now. At the end the metadata must agree with it.
    pub fn dump(&self) -> Vec<NodeView> {
        self.lock().nodes.iter().map(|node| node.view.clone()).collect()
    }

    /// For how many seconds a node has been down.
    pub fn down_for(&self, addr: &str) -> Option<i64> {
        let mut state = self.lock();
        let now = state.now;
        let node = state.node(addr).filter(|node| !node.view.up)?;
        Some((now - node.down_since) / 1_000_000_000)
    }

    /// Whether the node is up and has loaded its replicas, so that it can report.
    pub fn has_started(&self, addr: &str) -> bool {
        self.lock().node(addr).is_some_and(|node| node.view.up && !node.is_loading)
    }

    /// From its next start on, the node takes so long to open its replicas. A meta node also asks for the
    /// volume of each, and opens none whose volume the masters do not know.
    pub fn load_slowly(&self, addr: &str, time: Duration) {
        self.lock().node(addr).into_iter().for_each(|node| node.loads_for = Some(time));
    }

    /// The replicas that each node has open now, and when its process started.
    pub fn working(&self) -> BTreeMap<String, (i64, BTreeSet<u64>)> {
        let open = |node: &Node| {
            let all = node.view.parts.keys().filter(|pid| node.view.up && node.has_open(**pid));
            (node.view.addr.clone(), (node.started, all.copied().collect()))
        };
        self.lock().nodes.iter().map(open).collect()
    }

    /// A meta node cannot store the snapshots of new replicas, as with a full disk.
    pub fn fail_to_store(&self, addr: &str, fails: bool) {
        self.lock().node(addr).into_iter().for_each(|node| node.cannot_store = fails);
    }

    /// A replica vanishes from a running node.
    pub fn lose_replica(&self, addr: &str, pid: u64) {
        let state = &mut *self.lock();
        state.changed_late.insert(pid, state.now);
        if let Some(node) = state.node(addr) {
            node.view.parts.remove(&pid);
            node.replicas.remove(&pid);
        }
    }

    /// What the nodes were called and held before they start.
    pub fn inherit(&self, nodes: &[NodeView]) {
        let mut state = self.lock();
        for former in nodes {
            if let Some(node) = state.node(&former.addr) {
                (node.view.id, node.view.parts) = (former.id, former.parts.clone());
            }
        }
    }

    /// Every admin packet received since the last call, oldest first.
    pub fn take_log(&self) -> Vec<LogEntry> {
        self.lock().log.drain(..).collect()
    }

    /// Nodes that answered that they created this partition.
    pub fn answered(&self, kind: Kind, pid: u64) -> BTreeSet<String> {
        self.lock().answered.get(&(kind, pid)).cloned().unwrap_or_default()
    }

    /// Is an operation still to be done or answered late?
    pub fn is_late(&self) -> bool {
        Arc::strong_count(&self.lock().late) > 1
    }

    /// Replicas that nodes have set aside at their start: address and partition.
    pub fn set_aside_replicas(&self) -> BTreeSet<(String, u64)> {
        self.lock().set_aside.clone()
    }

    /// The masters' record of a data partition names this host first: it repairs the others.
    pub fn repairs_others(&self, pid: u64, first: &str) {
        self.lock().first_hosts.insert(pid, first.to_owned());
    }

    /// Has this node all extents of a partition? `None`: it has no replica.
    pub fn is_complete(&self, addr: &str, pid: u64) -> Option<bool> {
        self.lock().has_all_extents(addr, pid)
    }

    /// Forbidden requests of masters, oldest first.
    pub fn breaches(&self) -> Vec<Breach> {
        self.lock().breaches.clone()
    }

    /// Plans a fault for the next `times` operations of this kind on a node, or on any node.
    /// Earlier plans come first.
    pub fn mishap(&self, addr: Option<&str>, opcode: u8, mishap: Mishap, times: u32) {
        let mut state = self.lock();
        let mishaps = match addr {
            Some(addr) => state.node(addr).map(|node| &mut node.mishaps),
            None => Some(&mut state.mishaps),
        };
        if let Some(mishaps) = mishaps {
            mishaps.order(opcode, mishap, times);
        }
    }

    /// Plans a fault for the next operations on partitions whose replicas were moved, on any node.
    pub fn mishap_of_moves(&self, opcode: u8, mishap: Mishap, times: u32) {
        self.lock().mishaps_of_moves.order(opcode, mishap, times);
    }

    /// Ends all faults and false reports.
    pub fn heal(&self) {
        let mut state = self.lock();
        state.mishaps = Mishaps::default();
        state.mishaps_of_moves = Mishaps::default();
        state.spoils_copies = false;
        for node in &mut state.nodes {
            node.mishaps = Mishaps::default();
            node.is_cut_off = false;
            node.over.clear();
            node.over_part.clear();
            (node.lost_disk, node.absent) = Default::default();
            node.answers.clear();
        }
    }

    /// The next `times` operations of this kind are answered with an error.
    pub fn fail(&self, addr: &str, opcode: u8, times: u32) {
        if let Some(node) = self.lock().node(addr) {
            node.mishaps.0.insert(opcode, vec![(Mishap::Refuse, times)]);
        }
    }

    /// The file system under a data replica shuts down. The node reports nothing by itself.
    pub fn fail_io(&self, addr: &str, pid: u64) {
        let mut state = self.lock();
        let now = state.now;
        state.replica(addr, pid).into_iter().for_each(|(it, _)| it.fails_since = Some(now));
    }

    /// Members that the node's heartbeat responses have from now on, and those of its reports of
    /// partition `pid` (0: of all).
    pub fn report(&self, addr: &str, set: Map<String, Value>, part: Map<String, Value>, pid: u64) {
        if let Some(node) = self.lock().node(addr) {
            node.lies += 1;
            node.over.extend(set);
            node.over_part.entry(pid).or_default().extend(part);
        }
    }

    /// The node's heartbeat responses are true again.
    pub fn truth(&self, addr: &str) {
        if let Some(node) = self.lock().node(addr) {
            node.over.clear();
            node.over_part.clear();
            (node.lost_disk, node.absent) = Default::default();
        }
    }

    /// The body of every later good reply to that operation.
    pub fn answer(&self, addr: &str, opcode: u8, data: Bytes) {
        if let Some(node) = self.lock().node(addr) {
            node.answers.insert(opcode, data);
        }
    }

    /// The other nodes hear nothing of this one for a while.
    pub fn cut_off(&self, addr: &str, is_cut_off: bool) {
        if let Some(node) = self.lock().node(addr) {
            node.is_cut_off = is_cut_off;
        }
    }

    /// Stops the node's process: its connections end and its port is closed.
    pub fn down(&self, addr: &str) {
        self.stop_server(addr);
    }

    /// Like [`Self::down`], but returns only when the node can start again.
    pub async fn shut_down(&self, addr: &str) {
        if let Some(server) = self.stop_server(addr) {
            server.join().await;
        }
    }

    fn stop_server(&self, addr: &str) -> Option<Server> {
        let server = {
            let mut state = self.lock();
            let now = state.now;
            state.node(addr).and_then(|node| {
                (node.view.up, node.down_since) = (false, now);
                node.server.take()
            })
        };
        server.inspect(Server::stop)
    }
}

impl Node {
    /// It runs, and its network works.
    pub(super) fn is_reachable(&self) -> bool {
        self.view.up && !self.is_cut_off
    }

    /// Its process has loaded the replica, and has not lost its disk.
    pub(super) fn has_open(&self, pid: u64) -> bool {
        !self.unloaded.contains(&pid) && !self.has_lost(pid)
    }

    /// The replica is on its lost disk.
    pub(super) fn has_lost(&self, pid: u64) -> bool {
        self.view.parts.get(&pid).is_some_and(|it| self.lost_disk.as_ref() == Some(&it.disk))
    }

    fn new(kind: Kind, addr: String, zone: String, media: &'static str) -> Self {
        Self {
            view: NodeView { addr, kind, id: 0, up: false, zone, parts: BTreeMap::new() },
            media,
            started: 0,
            bad_disks: Vec::new(),
            over: Map::new(),
            over_part: BTreeMap::new(),
            lies: 0,
            said: BTreeMap::new(),
            replicas: BTreeMap::new(),
            former: BTreeMap::new(),
            heartbeats: 0,
            answers: BTreeMap::new(),
            mishaps: Mishaps::default(),
            server: None,
            heard: 0,
            silence: 0,
            capacity: None,
            occupied: [0; 2],
            reserved: (0, 0),
            posts: Default::default(),
            meta_replica_bytes: 0,
            orders: Arc::default(),
            down_since: 0,
            is_cut_off: false,
            is_loading: false,
            upgraded: None,
            loads_for: None,
            unloaded: BTreeSet::new(),
            mounts: super::report::DISKS,
            forbidden: Vec::new(),
            lost_disk: None,
            absent: Default::default(),
            page_takes: None,
            release: Release::default(),
            cannot_store: false,
            changed: Arc::default(),
            restarts: Arc::default(),
        }
    }
}
