//! The sender of one node: sends commands and queued tasks over its connections.

use super::exchange::{ExchangeError, exchange};
use super::pool::{Pool, Taken};
use super::queue::Queue;
use crate::env::{Env, Purpose, Stream, TaskHandle};
use crate::limits;
use crate::mutants::mutant;
use crate::wire::opcode::Opcode;
use crate::wire::packet::{Packet, first_req_id};
use crate::wire::reply::ApiError;
use crate::wire::result_code::ResultCode;
use crate::wire::task::{AdminTask, EncodedTask, Subject, encoded, task_id, uuid_text};
use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::value::RawValue;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// Idle connections kept for all nodes together, unless the process may have fewer connections.
pub const POOLS_IDLE_MAX: usize = 16_384;
/// Commands under way to all nodes together, unless the process may have fewer connections.
pub const NODE_COMMANDS_MAX: usize = 16_384;
/// A further command waits this long for its turn.
pub const NODE_COMMAND_WAITS_MAX: Duration = Duration::from_secs(5);
/// Waiting for the acknowledgement of an asynchronous task.
pub const NODE_ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// What the senders of all nodes share.
pub struct Shared {
    /// Request ids: one counter per process.
    ids: AtomicI64,
    /// Places for idle connections.
    idle: Arc<Semaphore>,
    /// Places for commands under way: slow nodes must leave connections for clients and raft.
    commands: Semaphore,
    /// Does this master lead? A process that was stopped in the midst of a command must not go on
    /// with it when another master leads.
    leads: Box<dyn Fn() -> bool + Send + Sync>,
}

impl Shared {
    /// Request ids begin above those of earlier runs, unless the wall clock went back. At most a
    /// quarter of this process's connections are idle ones to nodes, and another quarter carry commands.
    pub fn new(
        env: &Env,
        started_unix_secs: i64,
        leads: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let quarter = env.network.connections_max() / 4;
        Self {
            ids: AtomicI64::new(first_req_id(started_unix_secs)),
            idle: Arc::new(Semaphore::new(quarter.min(POOLS_IDLE_MAX))),
            commands: Semaphore::new(quarter.min(NODE_COMMANDS_MAX)),
            leads: Box::new(leads),
        }
    }

    fn next_id(&self) -> i64 {
        self.ids.fetch_add(1, Ordering::Relaxed)
    }
}

/// A request of ours, as a task carries it.
pub fn encode(request: &impl Serialize) -> Arc<RawValue> {
    encoded(request).expect("requests have string keys and finite numbers")
}

/// A task for a node, as of now.
pub fn new_task(
    env: &Env,
    addr: &str,
    opcode: Opcode,
    subject: Subject<'_>,
    request: Arc<RawValue>,
) -> EncodedTask {
    let random = || env.entropy.next_u64(Purpose::Request);
    let id = uuid_text([random(), random()]);
    AdminTask::new(opcode, addr, subject, request, env.wall().secs(), id)
}

/// Why a synchronous command failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The node cannot have executed the command.
    #[error("{reason}")]
    NotSent { reason: String },
    /// Commands to other nodes took every place. This node was not asked.
    #[error("task {task} was not sent: too many commands are in flight")]
    NoTurn { task: String },
    /// The node answered with another result than OK.
    #[error("{}", code.refusal_text(message.as_bytes()))]
    Refused { code: ResultCode, message: String },
    /// The command was sent. Whether the node executed it is unknown.
    #[error("{reason}")]
    Unknown { reason: String },
}

/// What went wrong with an exchange.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("connect: {0}")]
    Connect(io::Error),
    #[error("{0}")]
    Exchange(ExchangeError),
}

/// The error text of v3.5.3.
fn go_text(why: &io::Error) -> String {
    match why.kind() {
        io::ErrorKind::ConnectionRefused => "connect: connection refused".to_owned(),
        io::ErrorKind::TimedOut => "i/o timeout".to_owned(),
        io::ErrorKind::UnexpectedEof => "EOF".to_owned(),
        _ => why.to_string(),
    }
}

/// Clients get code 1 with the text, as from v3.5.3.
impl From<CallError> for ApiError {
    fn from(error: CallError) -> Self {
        ApiError::internal(error.to_string())
    }
}

/// How the last exchange with a node went.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Contact {
    #[default]
    Unreachable,
    Responds,
    /// It has accepted a new connection, and has not responded since.
    Frozen,
}

/// The sender of one node: its pool, its queue and the worker that empties the queue.
pub struct NodeClient {
    env: Env,
    addr: String,
    shared: Arc<Shared>,
    pool: Pool,
    queue: Mutex<Queue>,
    /// Wakes the worker for a new task before the next round.
    fresh: Notify,
    worker: Mutex<Option<TaskHandle>>,
    contact: Mutex<Contact>,
    takes_heartbeats: AtomicBool,
}

impl NodeClient {
    /// Makes the sender and starts its worker, which runs until [`NodeClient::stop`].
    pub fn start(env: Env, addr: String, shared: Arc<Shared>) -> Arc<Self> {
        let client = Arc::new(Self {
            pool: Pool::new(addr.clone(), shared.idle.clone()),
            env,
            addr,
            shared,
            queue: Mutex::default(),
            fresh: Notify::new(),
            worker: Mutex::default(),
            contact: Mutex::default(),
            takes_heartbeats: AtomicBool::new(true),
        });
        let worker = client.env.spawn("task queue", work(client.clone()));
        *client.worker.lock() = Some(worker);
        client
    }

    /// Ends the worker; tasks in the queue are lost with the sender.
    pub fn stop(&self) {
        if let Some(worker) = self.worker.lock().take() {
            worker.abort();
        }
    }

    /// Sends a command and waits for the body of the reply. The node executes the command at most
    /// once, unless it may be repeated
    /// ([`Opcode::may_be_repeated`](crate::wire::opcode::Opcode::may_be_repeated)).
    ///
    /// # Errors
    /// [`CallError`], with the texts of v3.5.3. The connection is closed in every case.
    pub async fn call(&self, task: &EncodedTask) -> Result<Bytes, CallError> {
        Ok(self.call_with(&self.packet(task), &task.id).await?.data)
    }

    /// The same with a packet that carries no task, such as nodes send to each other. Its request
    /// id is set here.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn call_plain(&self, mut request: Packet) -> Result<Packet, CallError> {
        request.header.req_id = self.shared.next_id();
        self.call_with(
            &request,
            &task_id(
                request.header.opcode,
                &self.addr,
                Subject::DataPartition(request.header.partition_id),
            ),
        )
        .await
    }

    async fn call_with(&self, request: &Packet, id: &str) -> Result<Packet, CallError> {
        let number = request.header.req_id;
        let by = self.env.now() + NODE_COMMAND_WAITS_MAX;
        let Ok(_place) = self.env.until(by, self.shared.commands.acquire()).await else {
            return Err(CallError::NoTurn { task: id.to_owned() });
        };
        let (_, outcome) = self
            .exchange(request, limits::NODE_REPLY_TIMEOUT, request.header.opcode.may_be_repeated())
            .await;
        match outcome {
            Ok(reply) if reply.header.result_code == ResultCode::OK => Ok(reply),
            Ok(reply) => Err(CallError::Refused {
                code: reply.header.result_code,
                message: String::from_utf8_lossy(&reply.data).into_owned(),
            }),
            Err(Failure::Connect(why)) => {
                let reason = format!(
                    "action[syncSendAdminTask get conn failed,task:{id}] :: dial tcp {}: {}",
                    self.addr,
                    go_text(&why)
                );
                Err(CallError::NotSent { reason })
            }
            Err(Failure::Exchange(ExchangeError::Unsent(why))) => {
                let reason = format!(
                    "action[syncSendAdminTask],WriteToConn failed,task:{id},reqID[{number}] :: {}",
                    go_text(&why)
                );
                Err(CallError::NotSent { reason })
            }
            Err(Failure::Exchange(why)) => {
                let text = if let ExchangeError::NoReply(why) = &why {
                    go_text(why)
                } else {
                    why.to_string()
                };
                Err(CallError::Unknown {
                    reason: format!(
                        "action[syncSendAdminTask],ReadFromConn failed task:{id},reqID[{number}] :: {text}"
                    ),
                })
            }
        }
    }

    /// One exchange. The connection returns to the pool only after a good result. If a reused
    /// connection has ended, the request is sent again over a new one, provided that the node
    /// cannot have executed it or that it is `repeatable`. Also returns the number of sendings.
    async fn exchange(
        &self,
        request: &Packet,
        reply_timeout: Duration,
        repeatable: bool,
    ) -> (u8, Result<Packet, Failure>) {
        let Taken { stream, reused } = match self.pool.take(&self.env).await {
            Ok(taken) => taken,
            Err(why) => {
                self.note_failure(why.kind() == io::ErrorKind::TimedOut, false);
                return (1, Err(Failure::Connect(why)));
            }
        };
        let first = match self.exchange_on((stream, reused), request, reply_timeout).await {
            Err(why) if reused && why.is_end_of_connection() && (repeatable || why.is_unsent()) => {
                why
            }
            outcome => return (1, outcome.map_err(Failure::Exchange)),
        };
        let second = match self.pool.connect(&self.env).await {
            Ok(stream) => self
                .exchange_on((stream, false), request, reply_timeout)
                .await
                .map_err(Failure::Exchange),
            Err(why) => Err(Failure::Connect(why)),
        };
        // If the first connection took the request, it may be executed, whatever the second did.
        (2, second.map_err(|why| if first.is_unsent() { why } else { Failure::Exchange(first) }))
    }

    /// False if the node was unreachable or still loading at the last one.
    pub(crate) fn takes_heartbeats(&self) -> bool {
        self.takes_heartbeats.load(Ordering::Relaxed)
    }

    pub(crate) fn contact(&self) -> Contact {
        *self.contact.lock()
    }

    /// The listen queue of a frozen process fills up, so a later timeout does not change that state.
    fn note_failure(&self, is_timeout: bool, was_accepted: bool) {
        let mut contact = self.contact.lock();
        let is_frozen = is_timeout && (was_accepted || *contact == Contact::Frozen);
        *contact = if is_frozen { Contact::Frozen } else { Contact::Unreachable };
    }

    async fn exchange_on(
        &self,
        (mut stream, reused): (Stream, bool),
        request: &Packet,
        reply_timeout: Duration,
    ) -> Result<Packet, ExchangeError> {
        let leads = &self.shared.leads;
        let outcome = exchange(&self.env, &mut *stream, request, reply_timeout, leads).await;
        match &outcome {
            Ok(_) => *self.contact.lock() = Contact::Responds,
            Err(ExchangeError::NoReply(why)) => {
                self.note_failure(why.kind() == io::ErrorKind::TimedOut, !reused)
            }
            Err(_) => self.note_failure(false, false),
        }
        match &outcome {
            // After an error reply, a data node drops the next request on the same connection.
            Ok(reply) if reply.header.result_code == ResultCode::OK => {
                self.reuse(stream, request, &outcome)
            }
            _ if mutant!("answer of another request") => self.reuse(stream, request, &outcome),
            // Closed without a reset, which a meta node logs as an error.
            Ok(_) => drop(stream),
            // A reset discards what has not arrived yet.
            Err(_) => stream.abort(),
        }
        outcome
    }

    /// The next request on a pooled connection must get its own reply.
    fn reuse(&self, stream: Stream, request: &Packet, outcome: &Result<Packet, ExchangeError>) {
        if limits::ASSERTS {
            let last = outcome.as_ref().ok().map(|it| (it.header.req_id, it.header.result_code));
            let good = Some((request.header.req_id, ResultCode::OK));
            assert!(last == good, "a connection is pooled after the reply {last:?}");
        }
        self.pool.put(&self.env, stream);
    }

    fn packet(&self, task: &EncodedTask) -> Packet {
        task.to_packet(self.shared.next_id()).expect("an encoded task is JSON already")
    }

    /// Puts a task into the queue. False: one with its id waits already, or the queue is full.
    pub fn enqueue(&self, task: EncodedTask) -> bool {
        let added = self.queue.lock().add(task);
        if added {
            self.fresh.notify_one();
        }
        added
    }

    /// Removes a task whose answer has come by HTTP.
    pub fn answered(&self, id: &str) {
        self.queue.lock().answered(id)
    }

    /// One round: expire, pick, send one after the other. A node that cannot be reached ends the
    /// round.
    async fn round(&self) {
        let now = self.env.now();
        self.pool.expire(now);
        let due = {
            let mut queue = self.queue.lock();
            for id in queue.expire(now.0) {
                tracing::warn!(
                    node = self.addr.as_str(),
                    task = id.as_str(),
                    "admin task abandoned: the node did not respond"
                );
            }
            queue.due(now.0)
        };
        for id in due {
            let next =
                self.queue.lock().begin_sending(&id, self.env.now().0, self.env.wall().secs());
            let Some(task) = next else { continue };
            let may_send = task.send_count < limits::TASK_SENDS_MAX;
            assert!(!limits::ASSERTS || may_send, "{id} is sent too often");
            // The queue repeats its tasks anyway. Two sendings must stay within the limit.
            let repeatable = task.send_count + 1 < limits::TASK_SENDS_MAX;
            let (times, sent) =
                self.exchange(&self.packet(&task), NODE_ACK_TIMEOUT, repeatable).await;
            if let Err(why) = &sent {
                tracing::debug!(
                    node = self.addr.as_str(),
                    task = id.as_str(),
                    "failed to deliver an admin task to the node: {why}"
                );
            }
            if task.opcode.is_storage_heartbeat() {
                let is_taken =
                    sent.as_ref().is_ok_and(|it| it.header.result_code == ResultCode::OK);
                self.takes_heartbeats.store(is_taken, Ordering::Relaxed);
                // The node posts a whole report for each one, so only the next round may ask again.
                if is_taken {
                    self.answered(&id);
                }
            }
            let reached = !matches!(sent, Err(Failure::Connect(_)));
            self.queue.lock().tried(&id, times, self.env.now().0, self.env.wall().secs());
            if !reached {
                break;
            }
        }
    }
}

async fn work(client: Arc<NodeClient>) {
    loop {
        client.round().await;
        let now = client.env.now();
        let rest = client.queue.lock().rests_for(now.0).unwrap_or(limits::POOL_IDLE_TIMEOUT);
        let until = client.pool.expires_at().map_or(now + rest, |at| at.min(now + rest));
        let _ = client.env.until(until, client.fresh.notified()).await;
    }
}
