//! How the masters of a test are configured: on 127.0.NET.1 and up.

use serde_json::{Map, Value, json};
use std::path::Path;

/// `ip:port` of a master's HTTP service.
pub fn addr(net: u8, i: usize) -> String {
    format!("127.0.{net}.{i}:17010")
}

/// The configuration of master `i` of `count`, with its directories in `dir`. `extra` keys come
/// beside, or instead of, the usual ones.
pub fn config(net: u8, i: usize, count: usize, dir: &Path, extra: &Map<String, Value>) -> Value {
    let at = |name: &str| dir.join(format!("m{i}")).join(name).display().to_string();
    let peers: Vec<String> = (1..=count).map(|k| format!("{k}:{}", addr(net, k))).collect();
    let mut config = json!({
        "role": "master", "ip": format!("127.0.{net}.{i}"), "bindIp": true, "listen": "17010", "id": i.to_string(),
        "peers": peers.join(","), "retainLogs": "20000", "logDir": at("log"), "logLevel": "error", "walDir": at("wal"),
        "storeDir": at("store"), "clusterName": "conform", "metaNodeReservedMem": "67108864", "enableFollowerCache": true,
    });
    config.as_object_mut().expect("an object").extend(extra.clone());
    config
}
