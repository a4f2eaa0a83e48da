//! Stand-in lc nodes and flash nodes: they register, answer heartbeats, and finish each job after a
//! while. They keep no state.

use super::http;
use super::{Fleet, packets};
use crate::env::{Env, Listener};
use crate::wire::opcode::Opcode;
use crate::wire::result_code::ResultCode;
use ::http::Method;
use bytes::Bytes;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Duration of a job.
const JOB: Duration = Duration::from_secs(8);
const REGISTER_AGAIN: Duration = Duration::from_secs(1);
/// The answer to every HTTP request, which is done at once.
const DONE: &[u8] = b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n";

/// The kind of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Helper {
    /// Scans files for what lifecycle rules and deleted versions say.
    Lc,
    /// Caches files.
    Flash,
}

impl Helper {
    fn paths(self) -> (&'static str, &'static str) {
        match self {
            Helper::Lc => ("/lcNode/add", "/lcNode/response"),
            Helper::Flash => ("/flashNode/add", "/flashNode/response"),
        }
    }
}

impl Fleet {
    /// The process of one of them on a host of its own.
    pub async fn help(self: Arc<Self>, env: Env, helper: Helper, addr: String) {
        let mut at: std::net::SocketAddr = addr.parse().expect("an address of ours");
        let packets = env.network.listen(at).await.expect("a fresh host's address is free");
        // Their HTTP port follows that of their packets.
        at.set_port(at.port() + 1);
        let requests = env.network.listen(at).await.expect("a fresh host's address is free");
        drop(env.spawn("stand-in helper's http", answer_requests(env.clone(), requests)));
        let (fleet, registering, own) = (self.clone(), env.clone(), addr.clone());
        drop(env.spawn("stand-in helper registers", async move {
            let target = format!(
                "{}?{}",
                helper.paths().0,
                http::query(&[("addr", &own), ("zoneName", "default")])
            );
            while fleet.get(&registering, &own, &target).await.is_err() {
                registering.sleep(REGISTER_AGAIN).await;
            }
        }));
        self.take_packets(&env, helper, &addr, packets).await;
    }

    async fn take_packets(
        self: Arc<Self>,
        env: &Env,
        helper: Helper,
        addr: &str,
        mut listener: Box<dyn Listener>,
    ) {
        while let Ok((mut stream, _)) = listener.accept().await {
            let (fleet, serving, addr) = (self.clone(), env.clone(), addr.to_owned());
            drop(env.spawn("stand-in helper's connection", async move {
                while let Ok(packet) = packets::read(&mut stream).await {
                    let task: Value = serde_json::from_slice(&packet.data).unwrap_or_default();
                    if packets::write(&mut stream, &packet.reply(ResultCode::OK, Bytes::new()))
                        .await
                        .is_err()
                    {
                        return;
                    }
                    let (fleet, posting, addr) = (fleet.clone(), serving.clone(), addr.clone());
                    drop(serving.spawn("stand-in helper's job", async move {
                        fleet.work(&posting, helper, &addr, packet.header.opcode, task).await;
                    }));
                }
            }));
        }
    }

    /// The rule of each scan that a lifecycle node has begun.
    pub fn scans(&self) -> Vec<Value> {
        self.lock().scans.clone()
    }

    fn scan(&self, addr: &str, job: &Value) {
        let volume = job["VolName"].as_str().unwrap_or_default();
        self.lock().scans.push(job["Rule"].clone());
        if !job["Rule"]["Expiration"].is_null() {
            self.breach(addr, format!("deletes files of {volume}, bypassing the trash"));
        }
        if self.addrs().iter().any(|it| self.forbids(it, volume)) {
            self.breach(addr, format!("panics, because {volume} is forbidden"));
        }
    }

    /// Does a job and posts its result.
    async fn work(&self, env: &Env, helper: Helper, addr: &str, opcode: Opcode, mut task: Value) {
        let job = &task["Request"]["Task"];
        let ended = json!({"ID": job["Id"], "Volume": job["VolName"], "VolName": job["VolName"], "Status": 1, "Done": true});
        let response = match opcode {
            Opcode::LC_NODE_HEARTBEAT => {
                json!({"Status": 1, "LcTaskCountLimit": 2, "LcScanningTasks": {}, "SnapshotScanningTasks": {}})
            }
            Opcode::FLASH_NODE_HEARTBEAT_OF_ALL_RELEASES => {
                json!({"Status": 1, "ZoneName": "default", "Stat": [], "FlashNodeTaskCountLimit": 2, "ManualScanningTasks": {}})
            }
            Opcode::LC_NODE_SCAN => {
                self.scan(addr, job);
                with(ended, "Rule", &job["Rule"])
            }
            Opcode::LC_NODE_SNAPSHOT_VER_DEL => with(ended, "SnapshotVerDelTask", job),
            Opcode::FLASH_NODE_SCAN => with(ended, "FlashNode", &addr.into()),
            // Answered by the reply alone.
            _ => return,
        };
        if !opcode.is_heartbeat() {
            env.sleep(JOB).await;
        }
        task["Response"] = response;
        let _ = self
            .ask::<serde::de::IgnoredAny>(
                env,
                addr,
                Method::POST,
                helper.paths().1,
                task.to_string().into(),
            )
            .await;
    }
}

fn with(mut response: Value, name: &str, value: &Value) -> Value {
    response[name] = value.clone();
    response
}

async fn answer_requests(env: Env, mut listener: Box<dyn Listener>) {
    while let Ok((mut stream, _)) = listener.accept().await {
        drop(env.spawn("stand-in helper's answer", async move {
            let mut head = [0; 1_024];
            if stream.read(&mut head).await.is_ok() {
                // The master asks again if this is lost.
                let _: io::Result<()> = async {
                    stream.write_all(DONE).await?;
                    stream.shutdown().await
                }
                .await;
            }
        }));
    }
}
