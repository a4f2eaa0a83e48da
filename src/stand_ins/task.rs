//! The admin task in a packet, as a node reads it and posts it back.

use crate::wire::packet::Packet;
use bytes::Bytes;
use memchr::memmem::rfind;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

/// The member that a node fills in, as masters send it.
const NO_RESPONSE: &[u8] = br#""Response":null"#;

/// What a node needs of a task.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Task {
    #[serde(rename = "ID")]
    pub id: Value,
    #[serde(rename = "RequestID")]
    pub request_id: String,
    #[serde(rename = "Request")]
    pub request: Arc<Value>,
    /// The partition that it is about.
    #[serde(skip)]
    pub partition: u64,
    #[serde(skip)]
    text: Bytes,
}

impl Task {
    /// Packets that data nodes send to each other too carry a request without a task.
    pub fn of(packet: &Packet) -> Self {
        let mut task: Self = serde_json::from_slice(&packet.data).unwrap_or_default();
        if !task.id.is_string() {
            task.request = serde_json::from_slice(&packet.data).unwrap_or_default();
        }
        let named =
            ["PartitionId", "PartitionID"].iter().find_map(|key| task.request[key].as_u64());
        let partition = named.unwrap_or(packet.header.partition_id.0);
        Self { partition, text: packet.data.clone(), ..task }
    }

    /// The task with this response in it.
    pub fn answered(&self, response: &[u8]) -> Option<Bytes> {
        let end = rfind(&self.text, NO_RESPONSE)? + NO_RESPONSE.len();
        Some([&self.text[..end - "null".len()], response, &self.text[end..]].concat().into())
    }
}
