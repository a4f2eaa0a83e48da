//! Data partitions that lost most of their replicas for good.

use super::ask::{READY_WITHIN, done, get, started, until};
use super::faults::nodes;
use super::masters::Masters;
use serde_json::{Map, Value};

const NET: u8 = 81;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_left_of_a_partition_goes_on_and_is_replicated_again() {
    let lab = started(Masters::new(NET, 1, Map::new()).unwrap()).await;
    let fleet = nodes(&lab, NET, 5).await;
    done(&lab, "/admin/createVol?name=vol&owner=ann&capacity=10&mpCount=3").await;
    let view = done(&lab, "/client/partitions?name=vol").await;
    let partition = view["data"]["DataPartitions"][0].clone();
    let hosts: Vec<&str> =
        partition["Hosts"].as_array().unwrap().iter().map(|host| host.as_str().unwrap()).collect();
    let (lost, left) = (&hosts[..2], hosts[2]);
    let recover = format!("/recover?addr={}&format=json", lost.join(","));
    let refused = get(&lab.addr(1), &format!("{recover}&yes=true")).await;
    assert!(refused["msg"].as_str().unwrap().contains("not known to be unreachable"), "{refused}");

    lost.iter().for_each(|addr| fleet.down(addr));
    let found = done(&lab, &recover).await;
    let usable = found["data"]["Usable"].as_array().unwrap();
    let line = format!("{} of volume \"vol\", on {left}", partition["PartitionID"]);
    assert!(usable.contains(&Value::from(line)), "{found}");

    let recovered = || async {
        let reply = get(&lab.addr(1), &format!("{recover}&yes=true")).await;
        (reply["data"]["Ok"] == true).then_some(())
    };
    until(READY_WITHIN, || "every partition has its replicas".into(), recovered).await;
    let target = format!("/dataPartition/get?id={}&name=vol", partition["PartitionID"]);
    let now = done(&lab, &target).await["data"]["Hosts"].as_array().unwrap().clone();
    assert_eq!(now.len(), 3, "{now:?}");
    assert!(now.contains(&left.into()) && !lost.iter().any(|addr| now.contains(&(*addr).into())));
}
