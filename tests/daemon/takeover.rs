//! `cfs-master takeover` on the store of a stopped Go master. `ci/cluster switch` runs it beside real ones.

use crate::ask::{READY_WITHIN, done, get, joined, until};
use crate::disks::may_mount;
use crate::masters::Masters;
use cfs_master::env::View;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::offline::restore::Pairs;
use futures::future::join_all;
use serde_json::Map;
use std::fs;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

fn go_masters(net: u8, count: usize) -> Masters {
    let lab = Masters::new(net, count, Map::new()).unwrap();
    for i in lab.ids() {
        fs::create_dir_all(path(&lab, i, "wal/1")).unwrap();
        fs::create_dir_all(path(&lab, i, "store")).unwrap();
        for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/store"))
            .unwrap()
            .flatten()
        {
            fs::write(
                path(&lab, i, "store").join(file.file_name()),
                fs::read(file.path()).unwrap(),
            )
            .unwrap();
        }
    }
    lab
}

fn path(lab: &Masters, i: usize, name: &str) -> PathBuf {
    lab.dir.path().join(format!("m{i}/{name}"))
}

fn takeover(lab: &Masters, i: usize) -> Command {
    let mut command = Command::new(&lab.program);
    command
        .args(["takeover", "-c"])
        .arg(lab.configure(i).unwrap())
        .stdout(Stdio::null())
        .kill_on_drop(true);
    command
}

async fn take_over_all(lab: &mut Masters) {
    for i in lab.ids() {
        let process = takeover(lab, i).spawn().unwrap();
        lab.running.insert(i, process);
        // The next one must not take it for a Go master.
        let serves =
            || async { get(&lab.addr(i), "/").await.to_string().contains("html").then_some(()) };
        until(READY_WITHIN, || format!("master {i}"), serves).await;
    }
    joined(lab).await;
}

async fn ended(command: &mut Command, code: i32) -> String {
    let ended = tokio::time::timeout(READY_WITHIN, command.output()).await.unwrap().unwrap();
    let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert_eq!(ended.status.code(), Some(code), "{said}");
    said
}

fn go_records(lab: &Masters, i: usize) -> Option<Pairs> {
    let store = StoppedStore::open(&path(lab, i, "store")).ok()?;
    Some(store.scan(Bound::Unbounded, &[], usize::MAX).unwrap().into_iter().collect())
}

#[tokio::test]
async fn a_change_survives_the_way_back_also_on_a_master_that_missed_it() {
    let mut lab = go_masters(225, 3);
    take_over_all(&mut lab).await;
    assert!(lab.ids().all(|i| go_records(&lab, i).is_none()), "the Go stores are retired");
    lab.kill(3).await;
    done(&lab, "/threshold/set?threshold=0.625").await;
    lab.kill(1).await;
    lab.kill(2).await;

    let mut commands = Vec::from_iter(lab.ids().map(|i| takeover(&lab, i)));
    join_all(commands.iter_mut().map(|it| ended(it.arg("--back"), 0))).await;
    let records = go_records(&lab, 3).unwrap();
    assert!(String::from_utf8_lossy(&records[&b"#c#conform"[..]]).contains("\"Threshold\":0.625"));
    assert!(
        lab.ids().all(
            |i| go_records(&lab, i).unwrap() == records && path(&lab, i, "wal/1/META").exists()
        )
    );
    let said = ended(
        Command::new(&lab.program).arg("-c").arg(lab.dir.path().join("m1.cfs-master.json")),
        1,
    )
    .await;
    assert!(said.contains("given back to the Go masters"), "{said}");

    assert!(ended(&mut takeover(&lab, 1), 1).await.contains("has not run since"));
    lab.ids().for_each(|i| {
        fs::write(path(&lab, i, "wal/1/1-1.log"), "a Go master has started").unwrap()
    });
    take_over_all(&mut lab).await;
    assert_eq!(done(&lab, "/admin/getCluster").await["data"]["MetaNodeThreshold"], 0.625);
}

#[tokio::test]
async fn a_go_store_that_reappears_replaces_no_newer_one() {
    let mut lab = go_masters(226, 1);
    let current = fs::read(path(&lab, 1, "store/CURRENT")).unwrap();
    take_over_all(&mut lab).await;
    assert!(ended(&mut takeover(&lab, 1), 1).await.contains("is running"));
    lab.kill(1).await;
    let mut wrong_file = Command::new(&lab.program);
    wrong_file.args(["takeover", "--back", "-c"]).arg(lab.dir.path().join("m1.cfs-master.json"));
    assert!(ended(&mut wrong_file, 1).await.contains("pass the Go master's"));
    fs::write(path(&lab, 1, "store/CURRENT"), current).unwrap();
    assert!(ended(&mut takeover(&lab, 1), 1).await.contains("belong to a master already"));
    assert!(ended(takeover(&lab, 1).arg("--back"), 1).await.contains("without retiring"));
}

#[tokio::test]
async fn a_change_that_only_the_raft_logs_of_a_majority_have_survives_the_way_back() {
    let mut lab = go_masters(227, 3);
    take_over_all(&mut lab).await;
    lab.kill(3).await;
    done(&lab, "/threshold/set?threshold=0.5").await;
    let files = [1, 2]
        .into_iter()
        .flat_map(|i| fs::read_dir(path(&lab, i, "store.cfs-master")).unwrap().flatten());
    let unsynced =
        files.map(|it| it.path()).filter(|it| it.extension().is_some_and(|it| it == "log"));
    let before = Vec::from_iter(unsynced.map(|it| (fs::read(&it).unwrap(), it)));
    done(&lab, "/threshold/set?threshold=0.625").await;
    lab.kill(1).await;
    lab.kill(2).await;
    // As after a power loss.
    before.into_iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());

    let without = |i, lost: &str| {
        let mut command = takeover(&lab, i);
        command.args(["--back", "--without", lost]);
        command
    };
    assert!(ended(&mut without(3, "127.0.227.1,127.0.227.2"), 1).await.contains("a minority"));
    join_all([2, 3].map(|i| without(i, "127.0.227.1")).iter_mut().map(|it| ended(it, 0))).await;
    let settings = &go_records(&lab, 3).unwrap()[&b"#c#conform"[..]];
    assert!(String::from_utf8_lossy(settings).contains("\"Threshold\":0.625"));
}

#[tokio::test]
async fn an_emptied_master_starts_only_beside_a_running_group() {
    let mut lab = go_masters(228, 3);
    take_over_all(&mut lab).await;
    done(&lab, "/threshold/set?threshold=0.5").await;
    for i in [3, 2] {
        lab.kill(i).await;
        for dir in ["store.cfs-master", "wal.cfs-master"] {
            fs::remove_dir_all(path(&lab, i, dir)).unwrap();
        }
        if i == 3 {
            done(&lab, "/threshold/set?threshold=0.6").await;
            let _master = takeover(&lab, 3).spawn().unwrap();
            let opens = || async { path(&lab, 3, "wal.cfs-master").exists().then_some(()) };
            until(READY_WITHIN, || "its start".into(), opens).await;
        }
    }
    assert!(ended(&mut takeover(&lab, 2), 1).await.contains("has no store"));
}

#[tokio::test]
#[ignore = "needs a mount namespace; ci/check runs it where it can"]
async fn a_small_disk_is_refused_and_a_failed_import_is_removed() {
    if !may_mount("takeover::a_small_disk_is_refused_and_a_failed_import_is_removed") {
        return;
    }
    let mut lab = go_masters(229, 1);
    let (new, before) = (path(&lab, 1, "store.cfs-master"), go_records(&lab, 1).unwrap());
    fs::create_dir(&new).unwrap();
    let mount = |options: &str| {
        let mut mount = std::process::Command::new("mount");
        assert!(
            mount
                .args(["-t", "tmpfs", "-o", options, "tmpfs"])
                .arg(&new)
                .status()
                .unwrap()
                .success()
        );
    };
    mount("size=64K");
    let said = ended(&mut takeover(&lab, 1), 1).await;
    assert!(said.contains("free space there") && said.contains("--force"), "{said}");
    assert_eq!(fs::read_dir(&new).unwrap().count(), 0);

    let said = ended(takeover(&lab, 1).arg("--force"), 1).await;
    assert!(said.contains("No space left"), "{said}");
    let names = Vec::from_iter(fs::read_dir(&new).unwrap().map(|it| it.unwrap().file_name()));
    let is_record = |name: &str| name == "CURRENT" || name.ends_with(".log");
    assert!(!names.iter().any(|it| is_record(&it.to_string_lossy())), "{names:?}");
    assert_eq!(go_records(&lab, 1), Some(before));

    mount("remount,size=200M");
    take_over_all(&mut lab).await;
}
