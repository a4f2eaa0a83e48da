//! `restore` and `export` with the files and directories that operators really have.

use crate::ask::{done, started};
use crate::masters::Masters;
use serde_json::Map;
use std::fs;
use std::io::Read;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;
use std::process::Command;

/// A user without privileges.
const NOBODY: u32 = 65_534;

/// Whether a command of the daemon succeeds, and what it prints.
fn run(words: &[&str]) -> (bool, String) {
    let ended = Command::new(env!("CARGO_BIN_EXE_cfs-master")).args(words).output().unwrap();
    (ended.status.success(), String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into())
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[tokio::test]
async fn an_unpacked_backup_is_restored_for_the_service_and_exported_only_by_force() {
    let mut lab = started(Masters::new(100, 1, Map::new()).unwrap()).await;
    let dir = lab.dir.path().to_owned();
    done(&lab, "/cluster/freeze?enable=true").await;
    let (packed, plain, for_go) = (dir.join("packed"), dir.join("plain"), dir.join("go"));
    let addr = format!("127.0.100.9,http://{}/", lab.addr(1));
    let (is_made, said) = run(&["backup", "--addr", &addr, text(&packed)]);
    assert!(is_made, "{said}");
    let mut lines = String::new();
    let mut unpacked = flate2::read::GzDecoder::new(fs::File::open(&packed).unwrap());
    unpacked.read_to_string(&mut lines).unwrap();
    fs::write(&plain, lines.replace('\n', "\r\n")).unwrap();

    let export = ["export", "--from", text(&packed), "--to-go", text(&for_go)];
    let (is_exported, said) = run(&export);
    assert!(!is_exported && said.contains("--force") && !for_go.exists(), "{said}");
    assert!(run(&[&export[..], &["--force"]].concat()).0);
    assert_eq!(fs::metadata(&for_go).unwrap().mode() & 0o777, 0o700);

    lab.kill(1).await;
    let (home, config) = (dir.join("m1"), lab.configure(1).unwrap());
    fs::remove_dir_all(&home).unwrap();
    // As on a new file system.
    fs::create_dir_all(home.join("store/lost+found")).unwrap();
    let is_root = chown(&home, Some(NOBODY), Some(NOBODY)).is_ok();
    let (is_restored, said) = run(&["restore", "--from", text(&plain), "-c", text(&config)]);
    assert!(is_restored, "{said}");
    let owner = fs::metadata(home.join("store/CURRENT")).unwrap().uid();
    assert_eq!(owner == NOBODY, is_root);
    let lab = started(lab).await;
    assert_eq!(done(&lab, "/admin/getCluster").await["data"]["DisableAutoAlloc"], true);
}
