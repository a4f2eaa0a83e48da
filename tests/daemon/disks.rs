//! Disks that hang or are full, under real master processes of this build.
//!
//! Each test runs in a mount namespace of its own: no other process sees the file system that hangs,
//! and no mount is left.

use super::ask::{CALL_WITHIN, READY_WITHIN, done, get, leader, started, until};
use super::http::{Request, call};
use super::masters::Masters;
use super::signal::signal;
use cfs_master::env::tokio::production;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use serde_json::Map;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::process::Child;

const OWN_MOUNTS: &str = "CFS_MASTER_TEST_OWN_MOUNTS";

/// True where the calling test has a mount namespace of its own. Elsewhere it runs the test again in
/// one.
pub fn may_mount(test: &str) -> bool {
    if std::env::var_os(OWN_MOUNTS).is_some() {
        return true;
    }
    let unshare = ["--map-root-user", "--mount", "--kill-child"];
    // Its directories can be removed once its mounts are gone.
    let temporary = tempfile::tempdir().unwrap();
    let again = Command::new("unshare")
        .args(unshare)
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", "--ignored", test, "--nocapture"])
        .env(OWN_MOUNTS, "1")
        .env("TMPDIR", temporary.path())
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&again.stdout);
    assert!(
        again.status.success() && said.contains("1 passed"),
        "{said}{}",
        String::from_utf8_lossy(&again.stderr)
    );
    false
}

/// Where a master keeps all its files, created.
fn directory(lab: &Masters, i: usize) -> PathBuf {
    let at = lab.dir.path().join(format!("m{i}"));
    std::fs::create_dir_all(&at).unwrap();
    at
}

/// The directory of a master, served by a process that can be stopped.
struct FuseDisk(Child);

impl FuseDisk {
    fn mount(lab: &Masters, i: usize) -> Self {
        let (files, at) = (lab.dir.path().join(format!("disk{i}")), directory(lab, i));
        std::fs::create_dir(&files).unwrap();
        let mut served = tokio::process::Command::new("bindfs");
        let mut served = served.arg("-f").args([&files, &at]).kill_on_drop(true).spawn().unwrap();
        let is_mounted =
            || std::fs::read_to_string("/proc/self/mounts").unwrap().contains(at.to_str().unwrap());
        while !is_mounted() {
            assert!(served.try_wait().unwrap().is_none(), "bindfs has ended");
            std::thread::sleep(Duration::from_millis(10));
        }
        Self(served)
    }

    fn hang(&self, hangs: bool) {
        signal(&self.0, if hangs { "STOP" } else { "CONT" });
    }
}

/// On a disk that hangs no write ends or fails, not even one to the log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a mount namespace, /dev/fuse and bindfs; ci/check runs it where it can"]
async fn a_leader_whose_disk_hangs_is_followed_by_another_and_ends() {
    if !may_mount("disks::a_leader_whose_disk_hangs_is_followed_by_another_and_ends") {
        return;
    }
    let lab = Masters::new(74, 3, Map::from_iter([("prof".to_owned(), 17020.into())])).unwrap();
    let disks: Vec<_> = lab.ids().map(|i| FuseDisk::mount(&lab, i)).collect();
    let mut lab = started(lab).await;
    let leading = leader(&lab).await;
    let (hanging, other) = (lab.addr(leading), lab.addr(leading % 3 + 1));
    disks[leading - 1].hang(true);
    let serves =
        || async { (get(&other, "/cluster/freeze?enable=true").await["code"] == 0).then_some(()) };
    until(Duration::from_secs(30), || format!("{other} has another leader"), serves).await;
    let prof = hanging.replace(":17010", ":17020");
    let ready = get(&prof, "/readyz").await;
    assert_eq!(ready["status"], "not ready", "{ready}");
    assert!(ready["message"].as_str().unwrap().contains("has been stalled"), "{ready}");
    assert_eq!(
        get(&hanging, "/admin/getCluster").await,
        "no leader\n",
        "clients ask the next master after that"
    );
    // The master waits half a minute for its disk. Linux ends a process only when its threads no
    // longer wait for a file system.
    let gives_up = || async { lab.printed(leading).contains("has been stalled for").then_some(()) };
    until(Duration::from_secs(75), || format!("{hanging} gives up"), gives_up).await;
    disks[leading - 1].hang(false);
    let child = lab.running.get_mut(&leading).unwrap();
    assert!(
        !tokio::time::timeout(READY_WITHIN, child.wait())
            .await
            .expect("it ends")
            .unwrap()
            .success()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a mount namespace; ci/check runs it where it can"]
async fn a_leader_whose_disk_is_full_says_so_ends_and_is_followed_by_another() {
    if !may_mount("disks::a_leader_whose_disk_is_full_says_so_ends_and_is_followed_by_another") {
        return;
    }
    let lab = Masters::new(78, 3, Map::new()).unwrap();
    for i in lab.ids() {
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=256M", "tmpfs"]).arg(directory(&lab, i));
        assert!(mount.status().unwrap().success());
    }
    let mut lab = started(lab).await;
    let full = leader(&lab).await;
    health_warns_of_little_room(&lab, full % 3 + 1).await;
    release_preallocated(&directory(&lab, full));
    // Down to the last block.
    for bytes in [1 << 20, 1 << 10, 1] {
        let mut file = std::fs::File::options()
            .create(true)
            .append(true)
            .open(directory(&lab, full).join("other files"))
            .unwrap();
        while std::io::Write::write_all(&mut file, &vec![1; bytes]).is_ok() {}
    }
    let nodes: Vec<String> = (2_000..3_000).map(|port| format!("127.0.78.9:{port}")).collect();
    let (addr, body) = (lab.addr(full), format!("addr={}", nodes.join(",")));
    let ends = || async {
        let form = ("Content-Type".to_owned(), "application/x-www-form-urlencoded".to_owned());
        let (headers, body) = (vec![form], Some(body.clone()));
        let request = Request { method: "POST", target: "/admit", headers, body };
        call(&production(), &addr, &request, CALL_WITHIN).await;
        lab.printed(full).contains("No space left on device").then_some(())
    };
    until(
        READY_WITHIN,
        || format!("master {full} names the full disk: {}", lab.printed(full)),
        ends,
    )
    .await;
    let ended = tokio::time::timeout(READY_WITHIN, lab.running.get_mut(&full).unwrap().wait())
        .await
        .expect("it ends")
        .unwrap();
    assert_eq!(ended.code(), Some(1), "{}", lab.printed(full));
    lab.running.remove(&full);
    done(&lab, "/cluster/freeze?enable=false").await;
}

async fn health_warns_of_little_room(lab: &Masters, i: usize) {
    let shows = |is_low: bool| async move {
        let health = get(&lab.addr(i), "/health?format=json").await.to_string();
        let is_named = health.contains("MASTER_DISK_FULL") && health.contains(&lab.addr(i));
        (is_named == is_low).then_some(())
    };
    let (within, other) = (Duration::from_secs(90), directory(lab, i).join("other files"));
    assert!(shows(false).await.is_some());
    let disk = statvfs(directory(lab, i)).unwrap();
    let bytes = disk.f_bavail * disk.f_frsize - (16 << 20);
    fallocate(std::fs::File::create(&other).unwrap(), FallocateFlags::empty(), 0, bytes).unwrap();
    until(within, || format!("health names the disk of master {i}"), || shows(true)).await;
    std::fs::remove_file(other).unwrap();
    until(within, || "the warning ends".to_owned(), || shows(false)).await;
}

/// RocksDB reserves some 32 MiB behind the end of its logs. This leaves each file 256 KiB of it.
fn release_preallocated(dir: &Path) {
    for path in std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            release_preallocated(&path);
        } else if let Ok(file) = std::fs::File::options().write(true).open(&path) {
            let from = file.metadata().unwrap().len() + (256 << 10);
            let punch = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            fallocate(&file, punch, from, 1 << 30).unwrap();
        }
    }
}
