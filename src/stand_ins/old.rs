//! Nodes of older releases: the keys that they post, and since v3.4.0 what their replicas do.

use super::fleet::{Fleet, Node, State};
use crate::wire::release::{HEARTBEAT_KEYS, Release};
use bytes::Bytes;
use serde_json::{Map, Value};

impl Node {
    /// Before v3.5.2 a data replica has no repairing flag, and a meta replica shows neither its members nor its raft status.
    pub(super) fn is_old(&self) -> bool {
        self.release < Release::V3_5_2
    }
}

impl State {
    pub(super) fn is_old(&self, addr: &str) -> bool {
        self.nodes.iter().any(|node| node.view.addr == addr && node.is_old())
    }
}

impl Fleet {
    /// Changes a node's release without a restart.
    pub fn set_release(&self, addr: &str, release: Release) {
        if let Some(node) = self.lock().node(addr) {
            node.release = release;
            let has_flag = !node.is_old();
            node.view.parts.values_mut().for_each(|part| part.is_repairing &= has_flag);
            node.said.clear();
        }
    }

    pub fn release(&self, addr: &str) -> Release {
        self.lock().node(addr).map(|it| it.release).unwrap_or_default()
    }

    /// It is older than v3.5.2.
    pub fn is_old(&self, addr: &str) -> bool {
        self.lock().is_old(addr)
    }

    /// A task without the keys that the node does not know.
    pub(super) fn as_posted_by(&self, addr: &str, body: Bytes) -> Bytes {
        let release = self.release(addr);
        if release == Release::default() {
            return body;
        }
        let mut task: Map<String, Value> = serde_json::from_slice(&body).expect("a task");
        for (key, _) in HEARTBEAT_KEYS.into_iter().filter(|(_, since)| release < *since) {
            task.remove(key);
            if let Some(Value::Object(response)) = task.get_mut("Response") {
                response.remove(key);
            }
        }
        Value::Object(task).to_string().into()
    }
}
