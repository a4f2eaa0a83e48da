//! A node at work: it listens, serves admin packets and posts what it has to report.

use super::fleet::{Fleet, Kind, Mishap, Part};
use super::handle::{Delivery, Outcome, Post, handle, response_path};
use super::http;
use super::task::Task;
use super::{LogEntry, data, packets, report};
use crate::env::{Batch, Durability, Env, Listener, Store, Stream, TaskHandle};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::result_code::ResultCode;
use ::http::Method;
use bytes::Bytes;
use futures::future::BoxFuture;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How often a meta node asks for a new partition's volume, and the pause between.
const CALL_BACKS_MAX: u32 = 200;
const CALL_BACK_AGAIN: Duration = Duration::from_secs(3);
/// Interval of checking whether a replica is back.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The code of "volume not exists", which ends a partition's creation.
const VOL_NOT_EXISTS: i64 = 7;
/// The only key of a node's store.
const STORE_KEY: &[u8] = b"node";

/// A reply of which only the code matters.
#[derive(Deserialize)]
struct Code {
    code: Option<i64>,
}

/// The running part of a node.
pub(super) struct Server {
    acceptor: TaskHandle,
    keeper: Option<TaskHandle>,
    connections: Connections,
}

/// Open connections by number.
type Connections = Arc<Mutex<BTreeMap<u64, TaskHandle>>>;

impl Server {
    pub fn stop(&self) {
        self.acceptor.abort();
        self.keeper.iter().for_each(TaskHandle::abort);
        self.connections.lock().expect("lock").values().for_each(TaskHandle::abort);
    }

    /// Returns when a stopped server has released its port and its store.
    pub async fn join(self) {
        self.acceptor.join().await;
        if let Some(keeper) = self.keeper {
            keeper.join().await;
        }
    }
}

impl Fleet {
    /// The node's process listens (again). Errors: the address cannot be bound, the store cannot be
    /// read.
    pub fn up<'a>(
        self: &'a Arc<Self>,
        env: &'a Env,
        addr: &'a str,
    ) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let at = addr.parse().map_err(|_| {
                io::Error::new(io::ErrorKind::InvalidInput, format!("no address: {addr}"))
            })?;
            let store = match &self.options.dir {
                Some(dir) => Some(self.open(env, dir, addr).await?),
                None => None,
            };
            let listener = env.network.listen(at).await?;
            let connections = Connections::default();
            let acceptor = env.spawn(
                "stand-in acceptor",
                accept(self.clone(), env.clone(), addr.to_owned(), listener, connections.clone()),
            );
            let keeper = store.map(|store| {
                env.spawn("stand-in keeper", keep(self.clone(), addr.to_owned(), store))
            });
            let mut state = self.lock();
            if let Some(node) = state.node(addr) {
                node.view.up = true;
                node.started = env.wall().secs();
                node.server = Some(Server { acceptor, keeper, connections });
            }
            Ok(())
        })
    }

    /// Opens the node's store; a node that knows of nothing yet takes its partitions from there.
    async fn open(&self, env: &Env, dir: &Path, addr: &str) -> io::Result<Arc<dyn Store>> {
        let failed = |error: crate::env::StoreError| io::Error::other(error.to_string());
        let store = env.storage.open(&dir.join(addr.replace(':', "_"))).await.map_err(failed)?;
        if let Some(kept) = store.get(STORE_KEY).map_err(failed)? {
            let parts: BTreeMap<u64, Part> =
                serde_json::from_slice(&kept).map_err(io::Error::other)?;
            if let Some(node) = self.lock().node(addr).filter(|node| node.view.parts.is_empty()) {
                node.view.parts = parts;
            }
        }
        Ok(store)
    }

    /// Ends the node's process, unless that is still starting. It is back at once.
    fn restart(&self, addr: &str) {
        self.lock().node(addr).into_iter().for_each(|node| node.restarts.notify_waiters());
    }

    /// Waits until the node has lost a partition and got it back, `patience` at most.
    async fn is_back(&self, env: &Env, addr: &str, pid: u64, patience: Duration) {
        let until = env.now() + patience;
        for wanted in [false, true] {
            while self
                .lock()
                .node(addr)
                .is_some_and(|node| node.view.parts.contains_key(&pid) != wanted)
                && env.now() < until
            {
                env.sleep(LOOK_AGAIN).await;
            }
        }
    }

    /// Nodes pass their responses to `take` instead of posting them. It can be set once.
    pub fn report_to(&self, take: impl Fn(Bytes) + Send + Sync + 'static) {
        assert!(self.reports_to.set(Box::new(take)).is_ok(), "another callback is set already");
    }

    /// Posts the task back with its response.
    async fn respond(&self, env: &Env, addr: &str, task: Task, post: Post) {
        let (kind, response) = {
            let mut state = self.lock();
            let Some(kind) = state.node(addr).map(|node| node.view.kind) else { return };
            let response = match post {
                Post::Heartbeat => report::heartbeat(&mut state, addr),
                Post::Response(value) => Some(value.to_string().into_bytes()),
            };
            (kind, response)
        };
        let Some(body) = response.and_then(|response| task.answered(&response)) else { return };
        if let Some(take) = self.reports_to.get() {
            return take(body);
        }
        let body = self.as_posted_by(addr, body);
        let Some((delay, _in_flight)) = self.lock().node(addr).map(|it| it.posts.begin()) else {
            return;
        };
        if !delay.is_zero() {
            env.sleep(delay).await;
        }
        // A node of v3.5.3 does not send a lost report again.
        let _ = self.ask::<IgnoredAny>(env, addr, Method::POST, response_path(kind), body).await;
    }

    /// What a v3.5.3 meta node asks its master while it creates a partition. False: the volume does
    /// not exist.
    pub(super) async fn call_back(&self, env: &Env, addr: &str, volume: &str) -> bool {
        let target = format!("/admin/getVol?{}", http::query(&[("name", volume)]));
        for _ in 0..CALL_BACKS_MAX {
            let code = match self.is_upgraded(addr) {
                true => self.load_volume(env, addr, &target).await,
                false => self
                    .ask::<Code>(env, addr, Method::GET, &target, Bytes::new())
                    .await
                    .ok()
                    .and_then(|it| it.code),
            };
            match code {
                Some(0) => return true,
                Some(VOL_NOT_EXISTS) => return false,
                _ => env.sleep(CALL_BACK_AGAIN).await,
            }
        }
        false
    }
}

async fn accept(
    fleet: Arc<Fleet>,
    env: Env,
    addr: String,
    mut listener: Box<dyn Listener>,
    connections: Connections,
) {
    let mut number = 0;
    while let Ok((stream, _)) = listener.accept().await {
        number += 1;
        let (fleet, serving, addr, open) =
            (fleet.clone(), env.clone(), addr.clone(), connections.clone());
        // Locked until the task is in the map, because the task removes itself at its end.
        let mut list = connections.lock().expect("lock");
        let task = env.spawn("stand-in connection", async move {
            // An error does not matter: the master opens another connection.
            let _ = serve(&fleet, &serving, &addr, stream).await;
            open.lock().expect("lock").remove(&number);
        });
        list.insert(number, task);
    }
}

/// Writes the node's partitions to its store whenever they changed.
async fn keep(fleet: Arc<Fleet>, addr: String, store: Arc<dyn Store>) {
    loop {
        let Some((changed, parts)) =
            fleet.lock().node(&addr).map(|node| (node.changed.clone(), node.view.parts.clone()))
        else {
            return;
        };
        let mut batch = Batch::default();
        batch.put(STORE_KEY, json!(parts).to_string());
        if store.write(batch, Durability::Synced).await.is_err() {
            return;
        }
        changed.notified().await;
    }
}

async fn serve(fleet: &Arc<Fleet>, env: &Env, addr: &str, mut stream: Stream) -> io::Result<()> {
    loop {
        let packet = packets::read(&mut stream).await?;
        // Pings must not use up the mishaps that are meant for moves.
        if crate::nodes::ping::is_ping(&packet) {
            packets::write(&mut stream, &packet.reply(ResultCode::OK, Bytes::from_static(&[0; 8])))
                .await?;
            continue;
        }
        let task = Task::of(&packet);
        let (opcode, pid) = (packet.header.opcode, packet.header.partition_id);
        let mishap = {
            let mut state = fleet.lock();
            state.now = env.wall().0;
            state.note(LogEntry {
                t: env.wall().0 as f64 / 1e9,
                node: addr.to_owned(),
                op: opcode.0,
                pid: pid.0,
                req: packet.header.req_id,
                id: task.id.clone(),
                uuid: task.request_id.clone(),
                request: task.request.clone(),
            });
            state.next_mishap(addr, opcode.0, task.partition)
        };
        tracing::debug!(node = addr, op = opcode.0, partition = task.partition, ?mishap, request = %task.request, "a packet came");
        let _late = matches!(
            mishap,
            Some(Mishap::AnswerLate(_) | Mishap::DoLate(_) | Mishap::DoOnceBack(_))
        )
        .then(|| fleet.lock().late.clone());
        match mishap {
            Some(Mishap::Refuse) => {
                let refused =
                    packet.reply(ResultCode::ERR, Bytes::from_static(b"injected failure"));
                packets::write(&mut stream, &refused).await?;
                continue;
            }
            Some(Mishap::LoseRequest) => {
                stream.abort();
                return Ok(());
            }
            Some(Mishap::AnswerOfAnother) => {
                let mut reply = packet.reply(ResultCode::OK, Bytes::new());
                reply.header.req_id -= 1;
                packets::write(&mut stream, &reply).await?;
                continue;
            }
            Some(Mishap::DoLate(time)) => env.sleep(time).await,
            Some(Mishap::DoOnceBack(time)) => fleet.is_back(env, addr, task.partition, time).await,
            _ => {}
        }
        let delivery = match mishap {
            Some(Mishap::LoseReport) => Delivery::Unheard,
            Some(Mishap::DoLate(_) | Mishap::DoOnceBack(_)) => Delivery::Late,
            _ => Delivery::First,
        };
        let replies = execute(fleet, env, addr, &packet, delivery, &task).await;
        match mishap {
            Some(Mishap::Twice) => {
                execute(fleet, env, addr, &packet, Delivery::Again, &task).await;
            }
            Some(Mishap::AnswerLate(time)) => env.sleep(time).await,
            Some(Mishap::Crash) => {
                fleet.restart(addr);
                return Ok(());
            }
            Some(Mishap::Depose) => {
                let error = Bytes::from_static(b"raft is not the leader.");
                packets::write(&mut stream, &packet.reply(ResultCode::ERR, error)).await?;
                continue;
            }
            Some(Mishap::LoseReply) => {
                stream.abort();
                return Ok(());
            }
            _ => {}
        }
        let created =
            [Opcode::CREATE_DATA_PARTITION, Opcode::CREATE_META_PARTITION].contains(&opcode);
        if created && replies.iter().all(|reply| reply.header.result_code == ResultCode::OK) {
            let mut state = fleet.lock();
            if let Some(kind) = state.node(addr).map(|node| node.view.kind) {
                state.answered.entry((kind, task.partition)).or_default().insert(addr.to_owned());
            }
        }
        for reply in &replies {
            packets::write(&mut stream, reply).await?;
        }
        if mishap == Some(Mishap::Restart) {
            fleet.restart(addr);
        }
    }
}

/// The kind of partition whose replicas an operation deletes, if it does.
fn deletes(opcode: Opcode) -> Option<Kind> {
    match opcode {
        Opcode::DELETE_DATA_PARTITION => Some(Kind::Data),
        Opcode::DELETE_META_PARTITION => Some(Kind::Meta),
        _ => None,
    }
}

async fn execute(
    fleet: &Arc<Fleet>,
    env: &Env,
    addr: &str,
    packet: &Packet,
    delivery: Delivery,
    task: &Task,
) -> Vec<Packet> {
    let (opcode, pid) = (packet.header.opcode, packet.header.partition_id);
    if let Some(replies) = data::answer(&mut fleet.lock(), addr, packet, &task.request) {
        return replies;
    }
    if opcode == Opcode::META_BATCH_EVICT_INODE {
        return vec![fleet.lock().evict_nothing(packet, &task.request)];
    }
    if opcode == Opcode::NOTIFY_REPLICAS_TO_REPAIR {
        let order = Deserialize::deserialize(&*task.request).unwrap_or_default();
        fleet.copy(env, addr, pid.0, order).await;
    }
    if opcode == Opcode::CREATE_META_PARTITION && fleet.options.meta_calls_back {
        let volume = task.request["VolName"].as_str().unwrap_or_default();
        if !fleet.call_back(env, addr, volume).await {
            return vec![packet.reply(ResultCode::ERR, Bytes::from_static(b"vol not exists"))];
        }
    }
    if let Some(kind) = deletes(opcode) {
        fleet.announce_deletion(addr, kind, task.partition, true);
    }
    let (outcome, answer) = {
        let mut state = fleet.lock();
        state.is_late = matches!(delivery, Delivery::Late | Delivery::Again);
        let outcome: Outcome = handle(&mut state, addr, opcode, pid.0, delivery, &task.request);
        if let (Some(Post::Heartbeat), Some(node)) = (&outcome.post, state.node(addr)) {
            node.orders = task.request.clone();
        }
        let answer = state.node(addr).and_then(|node| node.answers.get(&opcode.0).cloned());
        (outcome, answer)
    };
    if let Some(post) = outcome.post.filter(|_| delivery != Delivery::Unheard) {
        let (fleet, posting, addr, task) =
            (fleet.clone(), env.clone(), addr.to_owned(), task.clone());
        drop(env.spawn("stand-in report", async move {
            fleet.respond(&posting, &addr, task, post).await
        }));
    }
    let data = answer.filter(|_| outcome.code == ResultCode::OK).unwrap_or(outcome.data);
    vec![packet.reply(outcome.code, data)]
}
