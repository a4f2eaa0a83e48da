//! The image of all roles starts the right program for each, as the scripts of the chart ask for it.

use crate::ask::leader;
use crate::masters::Masters;
use serde_json::{Map, json};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

const NET: u8 = 86;

#[tokio::test]
async fn the_image_starts_this_master_and_the_other_roles_of_cubefs() {
    let mut masters = Masters::new(NET, 1, Map::new()).unwrap();
    let bin = masters.dir.path().join("bin");
    std::fs::create_dir(&bin).unwrap();
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    symlink(env!("CARGO_BIN_EXE_cfs-master"), bin.join("cfs-master")).unwrap();
    symlink(root.join("ci/container/cfs-server"), bin.join("cfs-server")).unwrap();
    let other = bin.join("cfs-server-go");
    std::fs::write(&other, "#!/bin/sh\necho \"$@\"\n").unwrap();
    std::fs::set_permissions(&other, std::fs::Permissions::from_mode(0o755)).unwrap();

    let file = masters.dir.path().join("datanode.json");
    std::fs::write(&file, json!({"role": "datanode"}).to_string()).unwrap();
    let words = ["-f", "-redirect-std=false", "-c", file.to_str().unwrap()];
    let said = Command::new(bin.join("cfs-server")).args(words).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&said.stdout).trim(), words.join(" "));

    let file = masters.configure(1).unwrap();
    let words = ["-f", "-redirect-std=false", "-c", file.to_str().unwrap()];
    let master = tokio::process::Command::new(bin.join("cfs-server"))
        .args(words)
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    masters.running.insert(1, master);
    assert_eq!(leader(&masters).await, 1);
}
