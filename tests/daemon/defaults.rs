//! What a master that nobody has configured keeps from others.

use crate::ask::{READY_WITHIN, done, leader, started, until};
use crate::masters::Masters;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

const NET: u8 = 87;

/// The response to a caller at another address than the master's.
async fn as_stranger(master: &str, target: &str, header: &str) -> String {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, NET, 200], 0).into()).unwrap();
    let mut stream = socket.connect(master.parse().unwrap()).await.unwrap();
    let request = format!("GET {target} HTTP/1.1\r\nHost: m\r\nConnection: close\r\n{header}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

fn ctl(addr: &str, words: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
    let ran = command.args(["ctl", "--addr", addr]).args(words).output().unwrap();
    String::from_utf8([ran.stdout, ran.stderr].concat()).unwrap()
}

/// The files and directories below `dir` that others may read.
fn open_to_others(dir: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(dir).unwrap().flatten();
    let is_open =
        |it: &fs::DirEntry| it.metadata().is_ok_and(|it| it.permissions().mode() & 0o77 != 0);
    all.filter(is_open).map(|it| it.path()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_are_for_the_masters_user_and_for_tokens() {
    let keys = Map::from_iter([("backupInterval".to_owned(), json!(1))]);
    let lab = Masters::new(NET, 3, keys).unwrap();
    let dir = |key: &str| PathBuf::from(lab.config(1)[key].as_str().unwrap());
    let (store, wal, logs) = (dir("storeDir"), dir("walDir"), dir("logDir").join("master"));
    for mount_point in [&store, &wal] {
        fs::create_dir_all(mount_point).unwrap();
        fs::set_permissions(mount_point, Permissions::from_mode(0o755)).unwrap();
    }
    let lab = started(lab).await;
    leader(&lab).await;
    let root = done(&lab, "/user/info?user=root").await;
    let secret = root["data"]["secret_key"].as_str().unwrap();

    let connected = ctl(&lab.addr(1), &["--json", "connect", "cfs-cli"]);
    let connected: Value = serde_json::from_str(connected.lines().next().unwrap()).unwrap();
    let credential = connected["Data"]["Token"].as_str().unwrap().replace('.', ":");
    let basic = format!("Authorization: Basic {}\r\n", STANDARD.encode(&credential));
    for master in lab.ids().map(|i| lab.addr(i)) {
        let addr = format!("{credential}@{master}");
        assert!(connected["Result"].as_str().unwrap().contains(&addr), "{connected}");
        assert!(ctl(&addr, &["whoami"]).contains("token cfs-cli"));
        assert!(!ctl(&format!("{addr}x"), &["whoami"]).contains(&credential));
        assert!(ctl(&master, &["whoami"]).contains("roles: admin"));
        assert!(as_stranger(&master, "/vol/list", "").await.contains(r#""code":0"#));
        assert!(as_stranger(&master, "/user/list", &basic).await.contains(secret));
        for target in ["/user/list", "/backup", "/cluster/freeze?enable=true"] {
            assert!(as_stranger(&master, target, "").await.contains("To get access"), "{target}");
        }
    }

    let (_, token_secret) = credential.split_once(':').unwrap();
    let refusal = ctl(&lab.addr(1), &["--json", "token", "withdraw", &credential]);
    assert!(refusal.contains("only the name"), "{refusal}");
    for i in lab.ids() {
        let log = Path::new(lab.config(i)["logDir"].as_str().unwrap()).join("master/audit.log");
        assert!(!fs::read_to_string(log).unwrap_or_default().contains(token_secret));
    }

    assert!(ctl(&lab.addr(1), &["connect", "dashboard"]).contains("--address"));
    let (dashboard, of_browser) = (format!("127.0.{NET}.200"), "User-Agent: Mozilla/5.0\r\n");
    let connected = ctl(&lab.addr(1), &["connect", "dashboard", "--address", &dashboard]);
    assert!(connected.lines().any(|it| it == lab.addr(1)), "{connected}");
    assert!(as_stranger(&lab.addr(1), "/user/list", of_browser).await.contains(secret));

    let backups = PathBuf::from(format!("{}-backups", store.display()));
    let has_backup = || async { fs::read_dir(&backups).ok()?.next().map(drop) };
    until(READY_WITHIN, || "a backup".into(), has_backup).await;
    for dir in [&store, &wal, &logs, &backups] {
        assert_eq!(open_to_others(dir), [] as [PathBuf; 0]);
        assert_eq!(fs::metadata(dir).unwrap().permissions().mode() & 0o77, 0, "{dir:?}");
    }
}
