//! Trying cfs-master beside a live cluster. Masters of this build stand in for its Go masters, whose routes they have.

use crate::ask::{READY_WITHIN, done, get, started, until};
use crate::faults::nodes;
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use cfs_master::stand_ins::{Damage, Write};
use cfs_master::wire::opcode::Opcode;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

fn command(line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
    command.args(line.split(' ')).kill_on_drop(true);
    command
}

/// What a command prints that exits with this code.
async fn run(line: &str, code: i32) -> String {
    let ended = command(line).output().await.unwrap();
    let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert_eq!(ended.status.code(), Some(code), "{line}: {said}");
    said
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn inspect_names_what_is_wrong_and_serves_only_reads() {
    let lab = started(Masters::new(220, 1, Map::new()).unwrap()).await;
    let (fleet, served) = (nodes(&lab, 220, 3).await, "127.0.220.9:17010");
    done(&lab, "/admin/createVol?name=vol&owner=ann&capacity=100").await;
    let hosts = [1, 2, 3].map(|n| format!("127.0.220.10{n}:17310"));
    assert!(fleet.write(production().wall().0, 1, &hosts, Write::Append, 0));
    let first = &done(&lab, "/dataPartition/get?id=1").await["data"]["Hosts"][0];
    fleet.damage(first.as_str().unwrap(), 1, 1_026, Damage::Rot(0));
    fleet.lose_replica("127.0.220.201:17210", 2);

    let line = format!("inspect {} --deep --json --serve {served}", lab.addr(1));
    let mut inspect = command(&line).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(inspect.stdout.take().unwrap()).lines();
    let line = tokio::time::timeout(3 * READY_WITHIN, lines.next_line()).await.unwrap();
    let report: Value = serde_json::from_str(&line.unwrap().unwrap()).unwrap();
    assert_eq!(
        (&report["Ok"], &report["Scrub"]["FindingCount"]),
        (&json!(false), &json!(1)),
        "{report}"
    );
    assert_eq!(report["Scrub"]["Findings"][0]["PartitionID"], 1);
    assert!(report["Fsck"].to_string().contains("no live replica on 127.0.220.201"), "{report}");

    let said = run(&format!("ctl --addr {served} ok-to-stop 127.0.220.201"), 0).await;
    assert!(said.contains(" s old"), "{said}");
    run(&format!("ctl --addr {served} ok-to-stop 127.0.220.202"), 1).await;
    // The evidence does not show this yet.
    fleet.lose_replica("127.0.220.203:17210", 1);
    run(&format!("ctl --addr {served} ok-to-stop 127.0.220.201"), 1).await;
    for target in
        ["/cluster/freeze?enable=true", "/scrub/start", "/backup", "/client/partitions?name=vol"]
    {
        assert!(get(served, target).await["msg"].to_string().contains("read-only"), "{target}");
    }
}

#[tokio::test]
async fn inspect_refuses_what_is_no_master() {
    assert!(run("inspect 127.0.221.1", 2).await.contains("127.0.221.1:17010"));
    assert!(run("inspect 127.0.221.1 --rate 0", 2).await.contains("1..=1000"));
}

/// A master on this net with a backup of `lab`, which is then stopped.
async fn trial_copy(mut lab: Masters, net: u8, flags: &str) -> Masters {
    let (copy, file) = (Masters::new(net, 1, Map::new()).unwrap(), lab.dir.path().join("backup"));
    run(&format!("backup --addr {} {}", lab.addr(1), file.display()), 0).await;
    lab.kill(1).await;
    run(
        &format!(
            "restore --from {} -c {}{flags}",
            file.display(),
            copy.configure(1).unwrap().display()
        ),
        0,
    )
    .await;
    copy
}

async fn stands_by(lab: &Masters, why: &str) {
    let says = || async {
        let first = &done(lab, "/health?format=json").await["data"]["Problems"][0];
        (first["Code"] == "MASTER_STANDBY" && first["Names"].to_string().contains(why))
            .then_some(())
    };
    until(READY_WITHIN, || format!("standby because {why}"), says).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_at_another_address_only_probes_the_nodes() {
    let lab = started(Masters::new(222, 1, Map::new()).unwrap()).await;
    let fleet = nodes(&lab, 222, 3).await;
    let copy = trial_copy(lab, 223, "").await;
    fleet.take_log();
    let copy = started(copy).await;
    stands_by(&copy, "no data node has responded").await;
    get(&copy.addr(1), "/okToStop?addr=127.0.222.101").await;
    let sent = BTreeSet::from_iter(fleet.take_log().iter().map(|it| (it.op, it.pid)));
    assert_eq!(sent, [(Opcode::LOAD_DATA_PARTITION.0, 0)].into());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_get_nothing_until_the_go_leader_is_gone() {
    let lab = started(Masters::new(224, 1, Map::new()).unwrap()).await;
    let fleet = nodes(&lab, 224, 3).await;
    let (settings, port) = (
        done(&lab, "/admin/getClusterValue").await,
        TcpListener::bind("127.0.224.9:17010").await.unwrap(),
    );
    let go_leader = tokio::spawn(async move {
        loop {
            let (mut stream, mut request) = (port.accept().await.unwrap().0, [0; 1_024]);
            let _ = stream.read(&mut request).await;
            let status =
                if request.starts_with(b"GET /admin/getClusterValue ") { 200 } else { 404 };
            let _ =
                stream.write_all(format!("HTTP/1.0 {status} X\r\n\r\n{settings}").as_bytes()).await;
        }
    });
    let copy = trial_copy(lab, 224, " --go-masters 127.0.224.8,127.0.224.9").await;
    fleet.take_log();
    let copy = started(copy).await;
    stands_by(&copy, "responds at 127.0.224.9:17010").await;
    assert!(fleet.take_log().is_empty());
    let mut node = tokio::net::TcpStream::connect(copy.addr(1)).await.unwrap();
    node.write_all(b"GET /dataNode/get?addr=127.0.224.101:17310 HTTP/1.0\r\n\r\n").await.unwrap();
    let mut response = String::new();
    node.read_to_string(&mut response).await.unwrap();
    assert!(response.contains(" 400 ") && response.contains("a Go master"), "{response}");
    go_leader.abort();
    let heartbeat = || async {
        fleet.take_log().iter().any(|it| it.op == Opcode::DATA_NODE_HEARTBEAT.0).then_some(())
    };
    until(READY_WITHIN, || "a heartbeat".into(), heartbeat).await;
}
