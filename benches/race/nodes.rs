//! Stand-in nodes that cost next to nothing: what one reports of a replica is written once, when
//! the replica is made.

use crate::client::{Client, head};
use cfs_master::env::{Env, Stream};
use cfs_master::go::List;
use cfs_master::go::json::to_vec;
use cfs_master::ids::PartitionId;
use cfs_master::limits::DATA_PARTITION_SIZE_DEFAULT;
use cfs_master::state::State;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::peer::Peer;
use cfs_master::wire::report::{DataPartitionReport, MetaPartitionReport};
use cfs_master::wire::result_code::ResultCode;
use cfs_sim::nodes::{Kind, packets, registration, response_path};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

const GIB: u64 = 1 << 30;
const DATA_NODE_BYTES: u64 = 4 << 50;
/// As in real nodes.
const REPORT_TIMEOUT: Duration = Duration::from_secs(30);
const DISK: &str = "/disk1";

/// All nodes of a cluster. They have a thread of their own, so that no caller waits for them.
pub struct Nodes {
    env: Env,
    net: u8,
    written: usize,
    thread: Option<Runtime>,
    switches: Arc<Switches>,
    running: Mutex<BTreeMap<String, Arc<Node>>>,
}

#[derive(Default)]
struct Switches {
    is_hushed: AtomicBool,
    /// Responses of a data node without replicas, between two with them.
    unlisted: AtomicU64,
    /// The applied index of every replica. Without progress, probes would find them all stuck.
    applied: AtomicU64,
}

struct Node {
    /// Counts its responses, from its own number on.
    turn: AtomicU64,
    kind: Kind,
    addr: String,
    /// Replicas of a hundred that take writes.
    written: usize,
    reports: Mutex<Reports>,
    switches: Arc<Switches>,
}

#[derive(Default)]
struct Reports {
    replicas: BTreeSet<PartitionId>,
    /// What it says of them, with commas between.
    list: Arc<Vec<u8>>,
    /// Where the list has the last digit of the bytes in a replica that takes writes.
    digits: Vec<usize>,
}

impl Reports {
    /// Clients write: those replicas have another size.
    fn change(&mut self) {
        for at in &self.digits {
            let digit = &mut Arc::make_mut(&mut self.list)[*at];
            *digit = if *digit == b'9' { b'0' } else { *digit + 1 };
        }
    }
}

/// What a node reads of a task.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Task {
    request: Request,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Request {
    master_addr: String,
    #[serde(alias = "PartitionID")]
    partition_id: PartitionId,
    #[serde(alias = "VolumeId")]
    vol_name: String,
    members: List<Peer>,
    partition_size: u64,
    start: u64,
    end: u64,
}

/// `ip:port` of a node.
pub fn addr(kind: Kind, number: usize, net: u8) -> String {
    let (port, class) = match kind {
        Kind::Data => (17310, 1),
        Kind::Meta => (17210, 101),
    };
    format!("127.{}.{net}.{}:{port}", class + number / 250, 1 + number % 250)
}

impl Nodes {
    pub fn new(env: Env, net: u8, written: usize) -> Self {
        let thread = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        Self {
            env,
            net,
            written,
            thread: Some(thread.expect("a thread")),
            switches: Arc::default(),
            running: Mutex::default(),
        }
    }

    /// Starts one node and registers it with a master.
    ///
    /// # Errors
    /// The address is taken, or the master refuses.
    pub async fn start(&self, kind: Kind, number: usize, master: &str) -> Result<(), String> {
        let node = self.listen(kind, number).await?;
        let target = registration(kind, &node.addr, "default", "1");
        crate::cluster::get(&self.env, master, &target).await.map(drop)
    }

    /// Gives a node the replicas that these records place on it, and starts it unless it runs.
    pub async fn resume(&self, kind: Kind, number: usize, state: &State) -> Result<(), String> {
        let node = self.listen(kind, number).await?;
        let data = state.data_partitions_on(&node.addr).map(|it| Request {
            partition_id: it.partition_id,
            vol_name: it.vol_name.to_string(),
            members: it.peers.to_vec().into(),
            partition_size: DATA_PARTITION_SIZE_DEFAULT,
            ..Request::default()
        });
        let meta = state.meta_partitions_on(&node.addr).map(|it| Request {
            partition_id: it.partition_id,
            vol_name: it.vol_name.clone(),
            members: it.peers.to_vec().into(),
            start: it.start,
            end: it.end,
            ..Request::default()
        });
        data.chain(meta).for_each(|replica| node.keep(replica));
        Ok(())
    }

    async fn listen(&self, kind: Kind, number: usize) -> Result<Arc<Node>, String> {
        let (env, addr) = (self.env.clone(), addr(kind, number, self.net));
        if let Some(node) = self.running.lock().expect("lock").get(&addr) {
            return Ok(node.clone());
        }
        let at = addr.parse().map_err(|e| format!("{addr}: {e}"))?;
        let node = Arc::new(Node {
            kind,
            addr: addr.clone(),
            written: self.written,
            reports: Mutex::default(),
            switches: self.switches.clone(),
            turn: AtomicU64::new(number as u64),
        });
        let started = node.clone();
        let listens = self.thread.as_ref().expect("it runs").spawn(async move {
            let mut listener = env.network.listen(at).await?;
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    // An error does not matter: the master opens another connection.
                    tokio::spawn(node.clone().serve(stream));
                }
            });
            io::Result::Ok(())
        });
        listens.await.expect("it does not panic").map_err(|e| format!("{addr}: {e}"))?;
        self.running.lock().expect("lock").insert(addr, started.clone());
        Ok(started)
    }

    /// Data nodes take turns to list their replicas, each in one of so many responses.
    pub fn list_every(&self, responses: u64) {
        self.switches.unlisted.store(responses.saturating_sub(1), Ordering::Relaxed);
    }

    /// Nodes that are hushed take heartbeats, and post no reports.
    pub fn hush(&self, is_hushed: bool) {
        self.switches.is_hushed.store(is_hushed, Ordering::Relaxed);
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        self.thread.take().expect("it runs").shutdown_background();
    }
}

impl Node {
    async fn serve(self: Arc<Self>, mut stream: Stream) -> io::Result<()> {
        loop {
            let packet = packets::read(&mut stream).await?;
            let applied = self.switches.applied.load(Ordering::Relaxed).to_be_bytes();
            let said: &[u8] = match packet.header.opcode {
                Opcode::CREATE_DATA_PARTITION | Opcode::CREATE_META_PARTITION => {
                    self.keep(serde_json::from_slice::<Task>(&packet.data)?.request);
                    DISK.as_bytes()
                }
                Opcode::DATA_NODE_HEARTBEAT | Opcode::META_NODE_HEARTBEAT => {
                    if !self.switches.is_hushed.load(Ordering::Relaxed) {
                        // If it fails, the next heartbeat says it again.
                        let report = self.clone().report(packet.data.clone());
                        tokio::spawn(tokio::time::timeout(REPORT_TIMEOUT, report));
                    }
                    b""
                }
                Opcode::LOAD_META_PARTITION => b"{}",
                Opcode::RANDOM_WRITE => {
                    self.switches.applied.fetch_add(1, Ordering::Relaxed);
                    b""
                }
                Opcode::GET_APPLIED_ID => &applied,
                _ => b"",
            };
            packets::write(&mut stream, &packet.reply(ResultCode::OK, said.to_vec().into()))
                .await?;
        }
    }

    /// A new replica. The first member of its raft group leads.
    fn keep(&self, request: Request) {
        let Request { partition_id: id, vol_name, members: local_peers, start, end, .. } = request;
        let leads = local_peers.first().is_some_and(|first| first.addr == self.addr);
        let report = match self.kind {
            Kind::Data => to_vec(&DataPartitionReport {
                vol_name,
                partition_id: id,
                partition_status: 2,
                total: request.partition_size,
                used: GIB,
                disk_path: DISK.into(),
                is_leader: leads,
                extent_count: 64,
                need_compare: true,
                decommission_repair_progress: 1.0,
                local_peers,
                ..DataPartitionReport::default()
            }),
            Kind::Meta => to_vec(&MetaPartitionReport {
                partition_id: id,
                start,
                end,
                status: 2,
                max_inode_id: start,
                is_leader: leads,
                vol_name,
                inode_cnt: 1,
                local_peers,
                ..MetaPartitionReport::default()
            }),
        };
        let report = String::from_utf8(report.expect("finite numbers")).expect("JSON is text");
        let mut reports = self.reports.lock().expect("lock");
        if reports.replicas.insert(id) {
            let list = Arc::make_mut(&mut reports.list);
            list.extend((!list.is_empty()).then_some(b','));
            let used = format!(r#""Used":{GIB}"#);
            let digit = report.find(&used).map(|at| list.len() + at + used.len() - 1);
            list.extend(report.bytes());
            reports.digits.extend(digit.filter(|_| id.0 as usize % 100 < self.written));
        }
    }

    /// Answers a heartbeat, as nodes do, at the master's HTTP service.
    async fn report(self: Arc<Self>, task: bytes::Bytes) -> io::Result<()> {
        let mut task: BTreeMap<&str, &RawValue> = serde_json::from_slice(&task)?;
        // Only a data node repeats the request.
        let request = if self.kind == Kind::Data {
            task.get("Request").copied()
        } else {
            task.remove("Request")
        };
        let request: Request = serde_json::from_str(request.map_or("{}", RawValue::get))?;
        task.remove("Response");
        let task = serde_json::to_string(&task)?;
        let (response, list) = self.response();
        let before =
            format!(r#"{},"Response":{response}"#, task.strip_suffix('}').expect("an object"));
        let after = "]}}";
        let head = head(response_path(self.kind), "", before.len() + list.len() + after.len());
        let before = head + &before;
        let pieces = [before.as_bytes(), &list[..], after.as_bytes()];
        Client::connect(&request.master_addr).await?.ask(&pieces).await.map(drop)
    }

    /// Its response up to the reports of replicas, and these.
    fn response(&self) -> (String, Arc<Vec<u8>>) {
        let mut reports = self.reports.lock().expect("lock");
        reports.change();
        let count = reports.replicas.len() as u64;
        let used = count * GIB;
        let (head, name) = match self.kind {
            Kind::Data => {
                let disk = json!({
                    "Status": 2, "DiskPath": DISK, "Total": DATA_NODE_BYTES, "Used": used, "Available": DATA_NODE_BYTES - used,
                    "IOUtil": 0.0, "TotalPartitionCnt": count, "DiskErrPartitionList": null,
                });
                let head = json!({
                    "Total": DATA_NODE_BYTES, "Used": used, "Available": DATA_NODE_BYTES - used, "TotalPartitionSize": count * DATA_PARTITION_SIZE_DEFAULT,
                    "RemainingCapacity": DATA_NODE_BYTES - used, "CreatedPartitionCnt": count, "MaxCapacity": DATA_NODE_BYTES,
                    "StartTime": 1, "ZoneName": "default", "Status": 1, "Result": "", "AllDisks": [DISK], "DiskStats": [disk],
                    "BadDisks": [], "BadDiskStats": [], "LostDisks": null, "cpuUtil": 1.0, "ioUtil": {DISK: 0.0},
                    "BackupDataPartitions": [], "DiskOpLog": null, "DpOpLog": null, "ReceivedForbidWriteOpOfProtoVer0": false,
                });
                (head, "PartitionReports")
            }
            Kind::Meta => {
                let head = json!({
                    "ZoneName": "default", "Total": 1024 * GIB, "Used": GIB, "NodeMemTotal": 1024 * GIB, "NodeMemUsed": 2 * GIB,
                    "Status": 1, "Result": "", "cpuUtil": 1.5, "ReceivedForbidWriteOpOfProtoVer0": false,
                });
                (head, "MetaPartitionReports")
            }
        };
        let head = head.to_string();
        let head = head.strip_suffix('}').expect("an object");
        let every = self.switches.unlisted.load(Ordering::Relaxed) + 1;
        let lists = self.kind == Kind::Meta
            || self.turn.fetch_add(1, Ordering::Relaxed).is_multiple_of(every);
        (format!(r#"{head},"{name}":["#), if lists { reports.list.clone() } else { Arc::default() })
    }
}
