//! `cfs-master import` on the store that a v3.5.3 master left (`tests/vectors/store`, its records
//! as text in `records.jsonl`): as an operator runs it, then masters of this build on what it made.

use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use cfs_master::env::{Batch, Durability, Store};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;
use std::time::{Duration, Instant};

const READY_WITHIN: Duration = Duration::from_secs(60);
const CALL_WITHIN: Duration = Duration::from_secs(5);
/// The applied index of the fixture.
const APPLIED: &str = "491";

/// The fixture's store, copied to where it may be damaged.
fn go_store(lab: &Masters) -> PathBuf {
    let (from, to) = (
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/store"),
        lab.dir.path().join("go-store"),
    );
    std::fs::create_dir(&to).unwrap();
    for (name, bytes) in files(&from) {
        std::fs::write(to.join(name), bytes).unwrap();
    }
    to
}

/// Everything in a directory without folders.
fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let name = |path: &Path| path.file_name().unwrap().to_str().unwrap().to_owned();
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (name(&path), std::fs::read(&path).unwrap())).collect()
}

fn records() -> BTreeMap<String, String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let pair = |line: &str| {
        serde_json::from_str(line)
            .map(|pair: Value| (text(&pair["key"]), text(&pair["value"])))
            .unwrap()
    };
    include_str!("../vectors/records.jsonl").lines().map(pair).collect()
}

/// The records whose key begins so, read as JSON.
fn records_of(kind: &str) -> Vec<Value> {
    let all = records().into_iter().filter(|(key, _)| key.starts_with(kind));
    all.map(|(_, value)| serde_json::from_str(&value).unwrap()).collect()
}

fn run(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_cfs-master")).args(arguments).output().unwrap()
}

fn import(lab: &Masters, i: usize, from: &Path, flags: &[&str]) -> Output {
    let config = lab.configure(i).unwrap();
    Command::new(env!("CARGO_BIN_EXE_cfs-master"))
        .arg("import")
        .arg("--from")
        .arg(from)
        .arg("-c")
        .arg(config)
        .args(flags)
        .output()
        .unwrap()
}

/// The output of a process that ended with the expected code.
fn ended(output: Output, code: i32) -> String {
    let said = format!(
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    assert_eq!(output.status.code(), Some(code), "{said}");
    said
}

fn dir_of(lab: &Masters, i: usize, key: &str) -> PathBuf {
    lab.config(i)[key].as_str().unwrap().into()
}

async fn open(dir: &Path) -> Arc<dyn Store> {
    production().storage.open(dir).await.unwrap()
}

async fn pairs_in(dir: &Path) -> BTreeMap<String, String> {
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    let pairs = open(dir).await.scan(Bound::Unbounded, &[], usize::MAX).unwrap();
    pairs.into_iter().map(|(key, value)| (text(key), text(value))).collect()
}

async fn write(dir: &Path, key: &str, value: &str) {
    let mut batch = Batch::default();
    batch.put(key, value);
    open(dir).await.write(batch, Durability::Synced).await.unwrap();
}

async fn get(addr: &str, target: &str) -> Value {
    let request = Request { method: "GET", target, headers: Vec::new(), body: None };
    call(&production(), addr, &request, CALL_WITHIN).await["body"].take()
}

/// Asks until the reply is a success.
async fn done(addr: &str, target: &str) -> Value {
    let end = Instant::now() + READY_WITHIN;
    loop {
        let reply = get(addr, target).await;
        if reply["code"] == 0 {
            return reply["data"].clone();
        }
        assert!(Instant::now() < end, "{target} on {addr}: {reply}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test]
async fn a_store_of_the_go_master_is_imported_record_for_record_and_stays_as_it_is() {
    let lab = Masters::new(61, 1, Map::new()).unwrap();
    let from = go_store(&lab);
    let before = files(&from);

    let said = ended(import(&lab, 1, &from, &["--check"]), 0);
    assert!(said.contains("applied index 491") && said.contains("       62 #dp#"), "{said}");
    assert!(said.contains("236 records, 0 of unknown kinds, 0 unreadable"), "{said}");
    assert!(!said.contains("warning:    ") && !dir_of(&lab, 1, "storeDir").exists(), "{said}");

    let said = ended(import(&lab, 1, &from, &[]), 0);
    assert!(said.contains("237 pairs written and verified, at applied index 491"), "{said}");
    let mut imported = pairs_in(&dir_of(&lab, 1, "storeDir")).await;
    assert!(imported.remove("~imported").and(imported.remove("~autopilot")).is_some());
    assert_eq!(imported, records());
    assert_eq!(files(&from), before);
}

#[tokio::test]
async fn three_masters_go_on_where_the_go_masters_stopped() {
    let mut lab = Masters::new(62, 3, Map::new()).unwrap();
    let from = go_store(&lab);
    // The store of the second one is a little older, that of the third is lost.
    let older = lab.dir.path().join("older");
    std::fs::create_dir(&older).unwrap();
    for (name, bytes) in files(&from) {
        std::fs::write(older.join(name), bytes).unwrap();
    }
    write(&older, "applied", "490").await;
    write(&older, "#vol#13", &records()["#vol#13"].replace("\"Capacity\":20,", "\"Capacity\":19,"))
        .await;
    ended(import(&lab, 1, &from, &[]), 0);
    ended(import(&lab, 2, &older, &[]), 0);
    for i in lab.ids() {
        lab.start(i).unwrap();
    }
    let (volumes, partitions) = (records_of("#vol#"), records_of("#dp#"));
    assert_eq!((volumes.len(), partitions.len()), (20, 62));
    let name_of = |id: &Value| {
        volumes.iter().find(|volume| volume["ID"] == *id).unwrap()["Name"].as_str().unwrap()
    };
    for i in lab.ids() {
        let addr = lab.addr(i);
        let cluster = done(&addr, "/admin/getCluster").await;
        let nodes = |kind: &str| cluster[kind].as_array().map(Vec::len);
        assert_eq!(
            (&cluster["Name"], nodes("DataNodes"), nodes("MetaNodes")),
            (&json!("conform"), Some(6), Some(5)),
            "{cluster}"
        );
        for volume in &volumes {
            let shown =
                done(&addr, &format!("/admin/getVol?name={}", volume["Name"].as_str().unwrap()))
                    .await;
            for field in ["ID", "Name", "Owner", "Capacity", "DpReplicaNum"] {
                assert_eq!(shown[field], volume[field], "{field} of {shown}");
            }
        }
        for partition in &partitions {
            let shown = done(
                &addr,
                &format!(
                    "/dataPartition/get?id={}&name={}",
                    partition["PartitionID"],
                    name_of(&partition["VolID"])
                ),
            )
            .await;
            let hosts: Vec<&str> = shown["Hosts"]
                .as_array()
                .unwrap()
                .iter()
                .map(|host| host.as_str().unwrap())
                .collect();
            assert_eq!(
                (hosts.join("_"), &shown["Peers"]),
                (partition["Hosts"].as_str().unwrap().into(), &partition["Peers"]),
                "{shown}"
            );
        }
        for user in records_of("#user#") {
            let shown =
                done(&addr, &format!("/user/info?user={}", user["user_id"].as_str().unwrap()))
                    .await;
            assert_eq!(
                (&shown["access_key"], &shown["policy"]),
                (&user["access_key"], &user["policy"])
            );
        }
    }
    // One group, whose log begins behind the import; every master holds all of it.
    let end = Instant::now() + READY_WITHIN;
    loop {
        let status = done(&lab.addr(1), "/get/raftStatus").await;
        let commit = status["Commit"].as_u64().unwrap();
        assert!(commit > APPLIED.parse().unwrap(), "{status}");
        let replicas = status["Replicas"].as_object().unwrap();
        assert_eq!(replicas.keys().collect::<Vec<_>>(), ["1", "2", "3"]);
        if replicas.values().all(|replica| replica["Match"].as_u64() == Some(commit)) {
            break;
        }
        assert!(Instant::now() < end, "{status}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // No id is given twice.
    let last: u64 = records()["#max_common_id"].parse().unwrap();
    let id =
        done(&lab.addr(2), "/dataNode/add?addr=127.0.62.101:17310&zoneName=default&mediaType=1")
            .await;
    assert!(id.as_u64().unwrap() > last, "{id}");
}

#[tokio::test]
async fn a_record_that_cannot_be_read_is_named_and_stops_the_import_unless_it_is_wanted_as_it_is() {
    let mut lab = Masters::new(63, 1, Map::new()).unwrap();
    let from = go_store(&lab);
    let whole = records()["#dp#13#2"].clone();
    write(&from, "#dp#13#2", &whole[..whole.len() / 2]).await;
    write(&from, "#later#7", "{}").await;

    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("unreadable: #dp#13#2: EOF while parsing"), "{said}");
    assert!(
        said.contains("unknown:    #later#7: 2 bytes") && said.contains("nothing imported"),
        "{said}"
    );
    assert!(!dir_of(&lab, 1, "storeDir").exists());

    ended(import(&lab, 1, &from, &["--keep-unreadable"]), 0);
    let kept = pairs_in(&dir_of(&lab, 1, "storeDir")).await;
    assert_eq!(
        (kept["#dp#13#2"].as_str(), kept["#later#7"].as_str()),
        (&whole[..whole.len() / 2], "{}")
    );
    lab.start(1).unwrap();
    done(&lab.addr(1), "/admin/getVol?name=vol1").await;
    assert!(get(&lab.addr(1), "/dataPartition/get?id=2&name=vol1").await["code"] != 0);
    lab.kill(1).await;
    let after = pairs_in(&dir_of(&lab, 1, "storeDir")).await;
    assert_eq!((&after["#dp#13#2"], &after["#later#7"]), (&kept["#dp#13#2"], &kept["#later#7"]));
}

#[tokio::test]
async fn damage_to_the_files_is_named_and_not_taken_for_an_older_state() {
    let lab = Masters::new(64, 1, Map::new()).unwrap();
    let from = go_store(&lab);
    let log = from.join("000004.log");
    let mut bytes = std::fs::read(&log).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&log, bytes).unwrap();
    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("Corruption") && said.contains(from.to_str().unwrap()), "{said}");
    assert!(!dir_of(&lab, 1, "storeDir").exists());

    std::fs::remove_file(from.join("CURRENT")).unwrap();
    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("is not a master's store"), "{said}");
}

#[tokio::test]
async fn a_store_in_use_and_a_target_in_use_are_refused() {
    let lab =
        Masters::new(65, 1, Map::from_iter([("clusterName".to_owned(), json!("other"))])).unwrap();
    let from = go_store(&lab);
    // Reading its LOCK here would let go of it: the lock is of this process, not of the file
    // handle.
    let running = open(&from).await;
    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("is in use") && said.contains("Stop that master first"), "{said}");
    drop(running);

    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(
        said.contains("belongs to cluster \"conform\", but clusterName is \"other\""),
        "{said}"
    );

    let wal = dir_of(&lab, 1, "walDir");
    std::fs::create_dir_all(wal.join("1")).unwrap();
    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("walDir") && said.contains("is not empty"), "{said}");
    std::fs::remove_dir_all(&wal).unwrap();
    write(&dir_of(&lab, 1, "storeDir"), "a", "b").await;
    let said = ended(import(&lab, 1, &from, &[]), 1);
    assert!(said.contains("storeDir") && said.contains("is not empty"), "{said}");
}

#[tokio::test]
async fn a_master_does_not_start_on_half_an_import() {
    let mut lab = Masters::new(66, 1, Map::new()).unwrap();
    // What the first write of an import leaves (src/offline/import.rs tests the later ones).
    write(&dir_of(&lab, 1, "storeDir"), "~import#unfinished", "/old/store").await;
    lab.start(1).unwrap();
    let ended = tokio::time::timeout(READY_WITHIN, lab.running.remove(&1).unwrap().wait())
        .await
        .expect("it ends")
        .unwrap();
    let said = lab.printed(1);
    assert_eq!(ended.code(), Some(1), "{said}");
    assert!(
        said.contains("incomplete import from /old/store") && said.contains("run the import again"),
        "{said}"
    );
    assert!(!dir_of(&lab, 1, "walDir").exists(), "it made nothing");
}

#[tokio::test]
async fn a_backup_of_a_running_master_becomes_a_new_cluster() {
    let mut lab = Masters::new(67, 1, Map::new()).unwrap();
    ended(import(&lab, 1, &go_store(&lab), &[]), 0);
    lab.start(1).unwrap();
    let addr = lab.addr(1);
    let before = done(&addr, "/admin/getVol?name=vol1").await;
    let file = lab.dir.path().join("records.backup.gz");
    let file = file.to_str().unwrap();
    let said = ended(run(&["backup", "--addr", &addr, file]), 0);
    assert!(said.contains("records of cluster conform"), "{said}");

    lab.kill(1).await;
    for key in ["storeDir", "walDir"] {
        std::fs::remove_dir_all(dir_of(&lab, 1, key)).unwrap();
    }
    let said = ended(run(&["check", file]), 0);
    assert!(said.contains("       62 #dp#") && said.contains("0 unreadable"), "{said}");
    let config = lab.configure(1).unwrap();
    let config = config.to_str().unwrap();
    let said = ended(run(&["restore", "--from", file, "-c", config]), 0);
    assert!(said.contains("cfs-master ctl adopt"), "{said}");
    lab.start(1).unwrap();
    let after = done(&addr, "/admin/getVol?name=vol1").await;
    for field in ["ID", "Owner", "Capacity", "CreateTime"] {
        assert_eq!(after[field], before[field], "{field}");
    }
    let said = ended(run(&["ctl", "--addr", &addr, "health"]), 1);
    assert!(said.contains("RESTORED"), "{said}");

    // None of its nodes is there, so only an operator can know that nothing more will come.
    let said = ended(run(&["ctl", "--addr", &addr, "adopt"]), 1);
    assert!(said.contains("nodes are unreachable"), "{said}");
    ended(run(&["ctl", "--addr", &addr, "adopt", "--yes", "--force"]), 0);
    let said = ended(run(&["ctl", "--addr", &addr, "health"]), 1);
    assert!(!said.contains("RESTORED"), "{said}");
    // The nodes may have ids that were given after the backup.
    let last: u64 = records()["#max_common_id"].parse().unwrap();
    let add = "/dataNode/add?addr=127.0.67.101:17310&zoneName=default&mediaType=1";
    assert!(done(&addr, add).await.as_u64().unwrap() > last + 1_000_000);
}

#[test]
fn a_file_that_is_no_backup_is_named() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
    let said = ended(run(&["check", file.to_str().unwrap()]), 1);
    assert!(said.contains("Cargo.toml: it is not a cfs-master backup"), "{said}");
    let said = ended(run(&["check", "/nowhere"]), 1);
    assert!(said.contains("/nowhere: No such file"), "{said}");
}

#[tokio::test]
async fn the_store_for_go_masters_has_their_records_as_they_were() {
    let lab = Masters::new(68, 1, Map::new()).unwrap();
    let to = lab.dir.path().join("back");
    let (from, to_go) = (go_store(&lab), to.to_str().unwrap().to_owned());
    let said = ended(run(&["export", "--from", from.to_str().unwrap(), "--to-go", &to_go]), 0);
    assert!(said.contains("236 records for the Go masters"), "{said}");
    // Their RocksDB knows no table of a newer one.
    assert!(!files(&to).keys().any(|name| name.ends_with(".sst")));
    let mut wanted = records();
    wanted.insert("applied".into(), "0".into());
    assert_eq!(pairs_in(&to).await, wanted);
    let said = ended(run(&["export", "--from", &to_go, "--to-go", &to_go]), 1);
    assert!(said.contains("is not empty"), "{said}");
}

/// Gives the first record of a kind fields of CubeFS 3.6, and returns it with its key.
async fn rewrite_as_3_6(store: &Path, kind: &str, fields: &Value) -> (String, Value) {
    let (key, text) = records()
        .into_iter()
        .find(|(key, _)| key.starts_with(kind))
        .unwrap_or((kind.into(), "{}".into()));
    let mut record: Map<String, Value> = serde_json::from_str(&text).unwrap();
    record.remove("EnableAutoMetaRepair");
    record.extend(fields.as_object().unwrap().clone());
    write(store, &key, &json!(record).to_string()).await;
    (key, record.into())
}

#[tokio::test]
async fn a_store_that_uses_a_feature_of_3_6_is_refused_by_its_name() {
    for (kind, fields, features) in [
        ("#sp#4", json!({}), "custom storage pools"),
        ("#dp#", json!({"PoolId": 20}), "custom storage pools"),
        (
            "#vol#",
            json!({"AllowedPools": "AQQ=", "DefaultStoreMode": 2}),
            "custom storage pools, metadata in RocksDB",
        ),
        ("#mn#", json!({"Region": "east", "Tag": "a"}), "regions, tags"),
        ("#mp#", json!({"Peers": [{"id": 1, "type": 1}]}), "learners"),
        ("#ft#9", json!({"Name": "own"}), "flash topologies"),
    ] {
        let lab = Masters::new(116, 1, Map::new()).unwrap();
        let from = go_store(&lab);
        let (key, _) = rewrite_as_3_6(&from, kind, &fields).await;
        for flags in [&["--check"][..], &[]] {
            let said = ended(import(&lab, 1, &from, flags), 1);
            assert!(
                said.contains(&key) && said.ends_with(&format!("support: {features}\n")),
                "{said}"
            );
        }
        assert!(!dir_of(&lab, 1, "storeDir").join("CURRENT").exists());
    }
}

#[tokio::test]
async fn fields_of_3_6_survive_import_changes_and_export() {
    let mut lab = Masters::new(117, 1, Map::new()).unwrap();
    let from = go_store(&lab);
    rewrite_as_3_6(&from, "#sp#1", &json!({"Id": 1})).await;
    rewrite_as_3_6(
        &from,
        "#c#",
        &json!({"AutoFixTag": {}, "DefaultMetaRegion": "default", "RackAwareLevel": 1}),
    )
    .await;
    let fields = json!({"EnableAutoDpMetaRepair": true, "DefaultPoolId": 1, "AllowedPools": "AQ==", "DefaultStoreMode": 1,
        "QuotaOfPool": [{"PoolId": 1, "QuotaGB": 7}], "DpTag": "", "Later": [1]});
    let (key, volume) = rewrite_as_3_6(&from, "#vol#", &fields).await;
    ended(import(&lab, 1, &from, &[]), 0);
    lab.start(1).unwrap();
    let [name, owner] = ["Name", "Owner"].map(|it| volume[it].as_str().unwrap());
    let shown = || async {
        let it = done(&lab.addr(1), &format!("/admin/getVol?name={name}")).await;
        json!([it["EnableAutoDpMetaRepair"], it["QuotaOfPool"][0]["QuotaGB"]])
    };
    assert_eq!(shown().await, json!([true, 7]));
    let changes =
        "autoDpMetaRepair=false&quotaPool=1&quotaOfPool=8&storeMode=1&metaNearRead=false&dpTag=";
    done(
        &lab.addr(1),
        &format!("/vol/update?name={name}&authKey={}&{changes}", cfs_master::api::auth_key(owner)),
    )
    .await;
    assert_eq!(shown().await, json!([false, 8]));
    lab.kill(1).await;

    let (store, to) = (dir_of(&lab, 1, "storeDir"), lab.dir.path().join("back"));
    ended(run(&["export", "--from", store.to_str().unwrap(), "--to-go", to.to_str().unwrap()]), 0);
    let all = pairs_in(&to).await;
    let it: Value = serde_json::from_str(&all[&key]).unwrap();
    assert_eq!(
        json!([
            it["EnableAutoDpMetaRepair"],
            it["QuotaOfPool"][0]["QuotaGB"],
            it["AllowedPools"],
            it["Later"],
            all["#sp#1"]
        ]),
        json!([false, 8, "AQ==", [1], r#"{"Id":1}"#])
    );
}
