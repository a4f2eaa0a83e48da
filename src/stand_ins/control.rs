//! The lines by which recorded chapters control the nodes.

use super::Fleet;
use crate::env::Env;
use bytes::Bytes;
use serde_json::{Value, json};
use std::sync::Arc;

impl Fleet {
    /// One control line, as the chapters have them: `{"op":"dump"}` and so on. Answers
    /// `{"ok":true,…}`.
    pub async fn control(self: &Arc<Self>, env: &Env, line: &Value) -> Value {
        let text = |key: &str| line[key].as_str().unwrap_or_default();
        let (addr, opcode) = (
            text("addr"),
            line["opcode"].as_u64().and_then(|op| u8::try_from(op).ok()).unwrap_or_default(),
        );
        let object = |key: &str| line[key].as_object().cloned().unwrap_or_default();
        let mut answer = json!({"ok": true});
        match text("op") {
            "dump" => answer["nodes"] = json!(self.dump()),
            "log" => answer["log"] = json!(self.take_log()),
            "down" => self.down(addr),
            "up" => match self.up(env, addr).await {
                Ok(()) => {}
                Err(error) => answer = json!({"ok": false, "error": error.to_string()}),
            },
            "fail" => self.fail(
                addr,
                opcode,
                line["times"].as_u64().map_or(1, |times| times.min(u64::from(u32::MAX)) as u32),
            ),
            "baddisk" => self.bad_disk(addr, text("disk")),
            "report" => self.report(
                addr,
                object("set"),
                object("part"),
                line["pid"].as_u64().unwrap_or_default(),
            ),
            "answer" => self.answer(addr, opcode, Bytes::copy_from_slice(text("data").as_bytes())),
            other => answer = json!({"ok": false, "error": format!("no operation {other:?}")}),
        }
        answer
    }
}
