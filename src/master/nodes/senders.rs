//! One sender per storage node: its connection pool and its task queue, alive as long as this
//! master leads and knows the node.

use crate::env::Env;
use crate::master::Master;
use crate::nodes::{CallError, NodeClient, Shared, encode, new_task};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::task::Subject;
use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Senders by node address.
pub struct Senders {
    by_addr: Mutex<BTreeMap<String, Arc<NodeClient>>>,
    shared: Arc<Shared>,
}

impl Senders {
    /// No senders yet, in a process that started at this time. They send while it `leads`.
    pub fn new(
        env: &Env,
        started_unix_secs: i64,
        leads: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Self {
        let shared = Arc::new(Shared::new(env, started_unix_secs, leads));
        Self { by_addr: Mutex::default(), shared }
    }

    /// The sender of a node, made at first use.
    pub fn get(&self, env: &Env, addr: &str) -> Arc<NodeClient> {
        let mut by_addr = self.by_addr.lock();
        if let Some(client) = by_addr.get(addr) {
            return client.clone();
        }
        let client = NodeClient::start(env.clone(), addr.to_owned(), self.shared.clone());
        by_addr.insert(addr.to_owned(), client.clone());
        client
    }

    /// The sender of a node, if there is one.
    pub fn known(&self, addr: &str) -> Option<Arc<NodeClient>> {
        self.by_addr.lock().get(addr).cloned()
    }

    /// Ends the sender of a node: the next task makes another.
    pub fn forget(&self, addr: &str) {
        if let Some(client) = self.by_addr.lock().remove(addr) {
            client.stop();
        }
    }

    /// Keeps only the senders of nodes for which `keep` says so.
    pub fn retain(&self, mut keep: impl FnMut(&str) -> bool) {
        self.by_addr.lock().retain(|addr, client| {
            let kept = keep(addr);
            if !kept {
                client.stop();
            }
            kept
        });
    }
}

impl Master {
    /// Sends a command to a node and waits for the body of its good reply.
    ///
    /// # Errors
    /// See [`CallError`]: refused by the node, not sent, or of unknown outcome.
    pub async fn call<Q: Serialize>(
        &self,
        addr: &str,
        opcode: Opcode,
        subject: Subject<'_>,
        request: Q,
    ) -> Result<Bytes, CallError> {
        self.standby.checked(&self.env).await;
        if let Some(why) = self.standby.reason() {
            return Err(CallError::NotSent {
                reason: format!("no tasks are sent to nodes: {why}"),
            });
        }
        let task = new_task(&self.env, addr, opcode, subject, encode(&request));
        self.senders.get(&self.env, addr).call(&task).await
    }

    /// Sends a packet that carries no task to a node and waits for the body of its good reply.
    ///
    /// # Errors
    /// As [`Master::call`].
    pub async fn call_plain(&self, addr: &str, request: Packet) -> Result<Bytes, CallError> {
        Ok(self.exchange(addr, request).await?.data)
    }

    /// The same with the whole reply.
    pub(crate) async fn exchange(&self, addr: &str, request: Packet) -> Result<Packet, CallError> {
        self.senders.get(&self.env, addr).call_plain(request).await
    }

    /// Queues a task for a node. False: one with its id waits already, or the queue is full.
    pub fn enqueue<Q: Serialize>(
        &self,
        addr: &str,
        opcode: Opcode,
        subject: Subject<'_>,
        request: Q,
    ) -> bool {
        self.enqueue_encoded(addr, opcode, subject, encode(&request))
    }

    /// The same with a request that other nodes get too.
    pub fn enqueue_encoded(
        &self,
        addr: &str,
        opcode: Opcode,
        subject: Subject<'_>,
        request: Arc<RawValue>,
    ) -> bool {
        let task = new_task(&self.env, addr, opcode, subject, request);
        self.senders.get(&self.env, addr).enqueue(task)
    }
}
