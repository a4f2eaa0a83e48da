//! A cluster whose masters and backups are all lost, rebuilt from what its nodes hold.

use super::ask::{READY_WITHIN, done, get, started, until};
use super::faults::nodes;
use super::masters::Masters;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

const NET: u8 = 82;

/// A command of the daemon that must succeed. Returns what it printed.
fn run(arguments: &[&str]) -> String {
    let ended = Command::new(env!("CARGO_BIN_EXE_cfs-master")).args(arguments).output().unwrap();
    let said = String::from_utf8_lossy(&ended.stdout).into_owned();
    assert!(ended.status.success(), "{said}{}", String::from_utf8_lossy(&ended.stderr));
    said
}

/// Hosts and peers of a volume's partitions, by id.
async fn partitions(lab: &Masters, volume: &str) -> BTreeMap<u64, Value> {
    let view = done(lab, &format!("/client/partitions?name={volume}")).await;
    let data = view["data"]["DataPartitions"].as_array().unwrap().iter().map(|partition| {
        let mut hosts = partition["Hosts"].as_array().unwrap().clone();
        hosts.sort_by_key(Value::to_string);
        (partition["PartitionID"].as_u64().unwrap(), Value::Array(hosts))
    });
    data.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_masters_go_on_with_what_the_nodes_hold() {
    let mut lab = started(Masters::new(NET, 1, Map::new()).unwrap()).await;
    let fleet = nodes(&lab, NET, 4).await;
    for volume in ["one", "two"] {
        done(&lab, &format!("/admin/createVol?name={volume}&owner=ann&capacity=100&mpCount=3"))
            .await;
    }
    let before = (partitions(&lab, "one").await, partitions(&lab, "two").await);
    let ids = |cluster: &Value| -> Vec<String> {
        let nodes = ["DataNodes", "MetaNodes"].into_iter().flat_map(|kind| {
            cluster["data"][kind]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| format!("{} {}", it["ID"], it["Addr"]))
        });
        nodes.collect()
    };
    let known = ids(&done(&lab, "/admin/getCluster").await);
    let held = fleet.dump();

    lab.kill(1).await;
    for key in ["storeDir", "walDir"] {
        std::fs::remove_dir_all(lab.config(1)[key].as_str().unwrap()).unwrap();
    }
    let config = lab.configure(1).unwrap();
    let (data, meta) = (format!("127.0.{NET}.101:17310"), format!("127.0.{NET}.201:17210"));
    let command = [
        "rebuild",
        "--data-node",
        &data,
        "--meta-node",
        &meta,
        "--owner",
        "one=ann",
        "-c",
        config.to_str().unwrap(),
    ];
    let said = run(&command);
    assert!(said.contains("4 data nodes and 3 meta nodes responded"), "{said}");
    assert!(
        said.contains("volume \"one\", owner \"ann\"") && said.contains("nothing written"),
        "{said}"
    );
    run(&[&command[..], &["--yes"]].concat());

    lab.start(1).unwrap();
    // Clients get a partition once its nodes have confirmed the hosts.
    let are_shown = || async {
        ((partitions(&lab, "one").await, partitions(&lab, "two").await) == before).then_some(())
    };
    until(READY_WITHIN, || "clients get all partitions".into(), are_shown).await;
    assert_eq!(ids(&done(&lab, "/admin/getCluster").await), known);
    let adopted = async {
        while get(&lab.addr(1), "/adopt?yes=true&format=json").await["data"]["Ok"] != true {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    if tokio::time::timeout(Duration::from_secs(60), adopted).await.is_err() {
        panic!("the records do not count: {}", get(&lab.addr(1), "/adopt?format=json").await);
    }
    let replicas = |dump: Vec<cfs_sim::nodes::NodeView>| -> Vec<(String, Vec<u64>)> {
        dump.into_iter().map(|node| (node.addr, node.parts.into_keys().collect())).collect()
    };
    assert_eq!(replicas(fleet.dump()), replicas(held));
    let count = || async { done(&lab, "/admin/getVol?name=one").await["data"]["DpCnt"].clone() };
    done(&lab, "/dataPartition/create?name=one&count=1").await;
    assert_eq!(count().await, before.0.len() + 1);
}
