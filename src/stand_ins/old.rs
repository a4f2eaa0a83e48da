//! Nodes of older releases. Only the keys that they post are modelled.

use super::fleet::Fleet;
use crate::wire::release::{Release, HEARTBEAT_KEYS};
use bytes::Bytes;
use serde_json::{Map, Value};

impl Fleet {
    #[doc(hidden)]
    pub fn set_release(&self, addr: &str, release: Release) {
        if let Some(node) = self.lock().node(addr) {
            node.release = release;
        }
    }

    /// A task without the keys that the node does not know.
    pub(super) fn as_posted_by(&self, addr: &str, body: Bytes) -> Bytes {
        let release = self.lock().node(addr).map(|it| it.release).unwrap_or_default();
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
