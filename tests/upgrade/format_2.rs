//! A store and a backup of format 2 open whole in this version.
//!
//! `format-2` is what commit 03ce831 wrote as a single master. It was killed with 31 moves under
//! way, held by stand-in nodes that hung, refused or repaired slowly: every task and every phase.
//! The tests start the current master on these files, without nodes, and compare its answers.
//!
//! | file | content |
//! |---|---|
//! | `store`, `wal` | the master's directories |
//! | `records.backup.gz` | a backup of the same records |
//! | `answers.json` | what that master answered, without the fields that come from heartbeats |
//! | `nodes.json` | each node's replicas with their raft members, for a test that resumes the moves |
//!
//! Audit entries, the mute and the maintenance window expire with the wall clock. So they are
//! checked to be readable, and not compared.

use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// The address of the master in the stored raft membership.
const STORED_IP: &str = "127.0.77.20";
/// A backup can be restored on any address.
const RESTORED_IP: &str = "127.0.77.21";
const ANSWERS_WITHIN: Duration = Duration::from_secs(60);
const MOVES: &str = "/moves?count=1000";
const HISTORY: &str = "/moves?history=true&count=1000";
/// Fields of a move that stay the same however it goes on.
const MOVE_IDENTITY: [&str; 7] =
    ["Number", "Kind", "PartitionID", "VolName", "From", "Actor", "AskedAt"];

#[tokio::test]
async fn a_master_starts_on_a_store_of_format_2() {
    let (mut master, answers) = (Master::at(STORED_IP), answers());
    copy(&released("store"), &master.dir("storeDir"));
    copy(&released("wal"), &master.dir("walDir"));
    assert_eq!(readable_records(&master.dir("storeDir")), 206);
    master.lab.start(1).unwrap();

    master.assert_cluster_and_history(&answers).await;
    let stored = list(&answers["moves"]);
    assert_eq!(stored.len(), 31);
    // In this order: a move that ends between the two requests is in both answers.
    let (under_way, ended) = (master.get(MOVES).await, master.get(HISTORY).await);
    for then in stored {
        let is_it = |now: &Value| MOVE_IDENTITY.iter().all(|field| now[*field] == then[*field]);
        assert!(list(&under_way).iter().chain(list(&ended)).any(is_it), "move is lost: {then}");
    }
    for (target, then) in answers["partitions"].as_object().unwrap() {
        let kind = if target.starts_with("/dataPartition") { "dp" } else { "mp" };
        let moving =
            stored.iter().find(|mv| mv["Kind"] == kind && mv["PartitionID"] == then["PartitionID"]);
        let now = master.get(target).await;
        match moving {
            Some(mv) => assert_has(&unmoved(&now, mv), &unmoved(then, mv), target),
            None => assert_has(&now, then, target),
        }
    }

    master.lab.kill(1).await;
    assert!(readable_records(&master.dir("storeDir")) > 0);
}

/// A restore leaves out the moves under way (docs/backup.md), so every partition keeps its hosts.
#[tokio::test]
async fn a_master_starts_on_a_backup_of_format_2() {
    let (mut master, mut answers) = (Master::at(RESTORED_IP), answers());
    // A restore voids the tokens: they may have been withdrawn since.
    let rights = answers["cluster"]["/right/list?format=json"].as_array_mut().unwrap();
    rights.retain(|it| it["Proof"] != "token");
    let (backup, config) = (released("records.backup.gz"), master.lab.configure(1).unwrap());
    assert_eq!(readable_records(&backup), 206);
    run(&["restore", "--from", backup.to_str().unwrap(), "-c", config.to_str().unwrap()]);
    master.lab.start(1).unwrap();

    master.assert_cluster_and_history(&answers).await;
    for (target, then) in answers["partitions"].as_object().unwrap() {
        assert_has(&master.get(target).await, then, target);
    }

    master.lab.kill(1).await;
    assert!(readable_records(&master.dir("storeDir")) > 0);
}

/// The only master of the cluster.
struct Master {
    lab: Masters,
    addr: String,
}

impl Master {
    /// Does not start it yet.
    fn at(ip: &str) -> Self {
        let addr = format!("{ip}:17010");
        let keys = json!({"clusterName": "released", "ip": ip, "peers": format!("1:{addr}")});
        Self { lab: Masters::new(77, 1, keys.as_object().unwrap().clone()).unwrap(), addr }
    }

    /// The directory that this key of the configuration names.
    fn dir(&self, key: &str) -> PathBuf {
        PathBuf::from(self.lab.config(1)[key].as_str().unwrap())
    }

    /// The `data` of a successful reply. Retries, because the master may not lead yet.
    async fn get(&self, target: &str) -> Value {
        let request = Request { method: "GET", target, headers: Vec::new(), body: None };
        let end = Instant::now() + ANSWERS_WITHIN;
        loop {
            let reply = call(&production(), &self.addr, &request, Duration::from_secs(5)).await;
            if reply["body"]["code"] == 0 {
                return reply["body"]["data"].clone();
            }
            assert!(Instant::now() < end, "{target}: {reply}\n{}", self.lab.printed(1));
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Volumes, users, settings, rights and past moves are as the release showed them.
    async fn assert_cluster_and_history(&self, answers: &Value) {
        for (target, then) in answers["cluster"].as_object().unwrap() {
            assert_has(&self.get(target).await, then, target);
        }
        let history = self.get(HISTORY).await;
        for then in list(&answers["history"]) {
            let now = list(&history).iter().find(|now| now["Number"] == then["Number"]);
            assert_has(now.unwrap_or(&Value::Null), then, &format!("move {}", then["Number"]));
        }
    }
}

/// Asserts that `now` equals `then`, except that its objects may have more fields.
fn assert_has(now: &Value, then: &Value, at: &str) {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            for (field, then) in then {
                let now = now.get(field).unwrap_or_else(|| panic!("{at} lacks {field}"));
                assert_has(now, then, &format!("{at} {field}"));
            }
        }
        (Value::Array(now), Value::Array(then)) if now.len() == then.len() => {
            for (n, (now, then)) in now.iter().zip(then).enumerate() {
                assert_has(now, then, &format!("{at}[{n}]"));
            }
        }
        _ => assert_eq!(now, then, "{at}"),
    }
}

/// The partition without the two nodes of its move, and with the others sorted: a move that goes on
/// may add or remove the former and reorder the latter.
fn unmoved(partition: &Value, mv: &Value) -> Value {
    let stays = |addr: &Value| *addr != mv["From"] && *addr != mv["To"];
    let mut partition = partition.clone();
    let hosts = partition["Hosts"].as_array_mut().unwrap();
    hosts.retain(stays);
    hosts.sort_by_key(|host| host.to_string());
    let peers = partition["Peers"].as_array_mut().unwrap();
    peers.retain(|peer| stays(&peer["addr"]));
    peers.sort_by_key(|peer| peer["id"].as_u64());
    partition
}

/// The number of records in a store or a backup. Asserts that all are of a known kind and readable.
fn readable_records(path: &Path) -> usize {
    let said = run(&["check", path.to_str().unwrap()]);
    let count = said
        .lines()
        .find_map(|line| line.strip_suffix(" records, 0 of unknown kinds, 0 unreadable"));
    count.and_then(|count| count.parse().ok()).unwrap_or_else(|| panic!("{said}"))
}

/// Standard output of a subcommand that must succeed.
fn run(args: &[&str]) -> String {
    let ended = Command::new(env!("CARGO_BIN_EXE_cfs-master")).args(args).output().unwrap();
    let said = String::from_utf8_lossy(&ended.stdout).into_owned();
    assert!(ended.status.success(), "{args:?}: {said}{}", String::from_utf8_lossy(&ended.stderr));
    said
}

fn released(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade/format-2").join(name)
}

fn answers() -> Value {
    serde_json::from_str(include_str!("format-2/answers.json")).unwrap()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap_or_else(|| panic!("not a list: {value}"))
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}
