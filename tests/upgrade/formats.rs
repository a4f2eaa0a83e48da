//! What a released master stored opens whole in this one.
//!
//! `format-1` is what commit f7df2e5 left. It had answered the requests of `vectors/http`;
//! then its storage nodes hung, and it was killed while it moved replicas, made a volume and deleted
//! another. No later change touches these files. A new format gets a folder of its own beside them.

mod parts;

use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Volumes that were being deleted and made.
const INTERRUPTED: [&str; 2] = ["last2", "unborn"];
const DONE_WITHIN: Duration = Duration::from_secs(60);

type Records = BTreeMap<String, Value>;

fn copy(from: PathBuf, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
}

async fn records(dir: &Path) -> Records {
    let store = production().storage.open(dir).await.unwrap();
    let pairs = store.scan(Bound::Unbounded, &[], usize::MAX).unwrap();
    let is_record = |key: &String| {
        !["applied", "~rev#", "~raft#", "~state#"].iter().any(|own| key.starts_with(own))
    };
    pairs
        .into_iter()
        .map(|(key, value)| (String::from_utf8(key).unwrap(), value))
        .filter(|(key, _)| is_record(key))
        .map(|(key, value)| {
            let text = || Value::String(String::from_utf8_lossy(&value).into_owned());
            let value = serde_json::from_slice(&value).unwrap_or_else(|_| text());
            (key, value)
        })
        .collect()
}

async fn volumes(addr: &str) -> Option<Vec<String>> {
    let request =
        Request { method: "GET", target: "/vol/list?keywords=", headers: Vec::new(), body: None };
    let reply = call(&production(), addr, &request, Duration::from_secs(5)).await;
    let list = reply["body"]["data"].as_array()?.iter();
    Some(list.filter_map(|volume| volume["Name"].as_str()).map(str::to_owned).collect())
}

/// Keys of one kind.
fn keys<'a>(records: &'a Records, kind: &'a str) -> Vec<&'a str> {
    records.keys().filter_map(|key| key.strip_prefix(kind)).collect()
}

#[tokio::test]
async fn a_master_goes_on_with_a_store_of_format_1() {
    let mut lab = Masters::new(90, 1, Map::new()).unwrap();
    let left = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade/format-1");
    let config = lab.config(1);
    let dir = |key: &str| PathBuf::from(config[key].as_str().unwrap());
    copy(left.join("store"), &dir("storeDir"));
    copy(left.join("wal"), &dir("walDir"));
    let before = records(&dir("storeDir")).await;
    assert_eq!(
        (before.len(), keys(&before, "~move#").len(), keys(&before, "~create#").len()),
        (389, 12, 3)
    );

    for i in lab.ids() {
        lab.start(i).unwrap();
    }
    let (addr, end) = (lab.addr(1), Instant::now() + DONE_WITHIN);
    let is_over = |names: &[String]| {
        names.len() > INTERRUPTED.len()
            && !names.iter().any(|name| INTERRUPTED.contains(&name.as_str()))
    };
    while !volumes(&addr).await.is_some_and(|names| is_over(&names)) {
        assert!(Instant::now() < end, "{}", lab.printed(1));
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    lab.kill(1).await;
    let after = records(&dir("storeDir")).await;

    assert_eq!(keys(&after, "~move#"), keys(&before, "~move#"), "moves go on");
    let is_interrupted = |record: &Value| {
        [&record["Name"], &record["VolName"]]
            .iter()
            .any(|name| INTERRUPTED.iter().any(|it| **name == *it))
    };
    for (key, record) in &before {
        let (kind, id) = key.trim_start_matches(['#', '~']).split_once('#').unwrap_or_default();
        let id = id.rsplit('#').next().unwrap_or_default();
        if is_interrupted(record) && ["dp", "mp"].contains(&kind) {
            assert!(
                after.contains_key(&format!("~gone#{kind}#{id}")),
                "its nodes will be told: {key}"
            );
        }
        // A lifecycle node is forgotten when it is silent.
        let may_change = key.starts_with('~')
            || kind == "ln"
            || is_interrupted(record)
            || before.contains_key(&format!("~move#{kind}#{id}"));
        assert!(may_change || after.get(key) == Some(record), "{key} {record}");
    }
}

/// The `data` of a successful reply. Retries, because the master may not lead yet.
async fn get(lab: &Masters, target: &str) -> Value {
    let request = Request { method: "GET", target, headers: Vec::new(), body: None };
    let end = Instant::now() + DONE_WITHIN;
    loop {
        let reply = call(&production(), &lab.addr(1), &request, Duration::from_secs(5)).await;
        if reply["body"]["code"] == 0 {
            return reply["body"]["data"].clone();
        }
        assert!(Instant::now() < end, "{target}: {reply}\n{}", lab.printed(1));
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

fn format_3(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/upgrade/format-3").join(name)
}

fn master_of_format_3(net: u8) -> (Masters, PathBuf) {
    let lab = Masters::new(net, 1, json!({"clusterName": "lab"}).as_object().unwrap().clone());
    let lab = lab.unwrap();
    let store = PathBuf::from(lab.config(1)["storeDir"].as_str().unwrap());
    (lab, store)
}

/// Starts the master. It answers as release 857264c did, and keeps what operators have stored.
async fn assert_format_3_is_whole(lab: &mut Masters, store: &Path) -> Value {
    let then: Value =
        serde_json::from_str(include_str!("../upgrade/format-3/answers.json")).unwrap();
    let before = records(store).await;
    lab.start(1).unwrap();
    let history = "/moves?history=true";
    assert_eq!(get(lab, history).await, then[history]);
    for target in ["/scrub/status?format=json", "/autopilot?format=json"] {
        let now = get(lab, target).await;
        for (name, value) in then[target]["Settings"].as_object().unwrap() {
            assert_eq!(now["Settings"][name], *value, "{target}");
        }
    }
    let moves = get(lab, "/moves").await;
    lab.kill(1).await;
    let after = records(store).await;
    assert_eq!(keys(&before, "#dp#").len(), 3);
    for (key, record) in
        before.iter().filter(|it| it.0.starts_with('#') || it.0.starts_with("~right"))
    {
        assert_eq!(after.get(key), Some(record), "{key}");
    }
    moves
}

/// `upgrade/format-3` is what 857264c left of a cluster of real nodes: healed partitions, a damaged
/// replica, and a move in progress.
#[tokio::test]
async fn a_master_goes_on_with_a_store_of_format_3() {
    let (mut lab, store) = master_of_format_3(91);
    copy(format_3("store"), &store);
    copy(format_3("wal"), Path::new(lab.config(1)["walDir"].as_str().unwrap()));
    let moves = assert_format_3_is_whole(&mut lab, &store).await;
    assert_eq!(moves[0]["Task"], "relay");
    // That release condemned without proof. A migration has corrected that.
    let finding = json!({"extent": 1025, "offset": 100, "kind": "differs", "nodes": ["127.0.91.22:17310"], "certain": false});
    let damage = records(&store).await.into_iter().find(|it| it.0.starts_with("~damage#")).unwrap();
    assert_eq!(damage.1["findings"], json!([finding]));
}

#[tokio::test]
async fn a_master_starts_on_a_backup_of_format_3() {
    let (mut lab, store) = master_of_format_3(92);
    let mut restore = std::process::Command::new(env!("CARGO_BIN_EXE_cfs-master"));
    restore.args(["restore", "--from"]).arg(format_3("records.backup.gz"));
    let ended = restore.arg("-c").arg(lab.configure(1).unwrap()).output().unwrap();
    assert!(ended.status.success(), "{ended:?}");
    assert_format_3_is_whole(&mut lab, &store).await;
}
