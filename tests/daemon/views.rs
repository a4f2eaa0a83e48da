//! The views of a large volume on followers.

use super::ask::{CALL_WITHIN, READY_WITHIN, done, get, leader, started, until};
use super::faults::nodes;
use super::http::{Request, call};
use super::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::{Map, Value};

const NET: u8 = 108;
const VIEW: &str = "/client/partitions?name=vol";

async fn changed(addr: &str, known: Option<&Value>) -> Value {
    let (target, body) = ("/client/changedPartitions", known.map(Value::to_string));
    let request = Request { method: "GET", target, headers: Vec::new(), body };
    call(&production(), addr, &request, CALL_WITHIN).await["body"]["data"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_keep_a_large_view_current_by_its_pieces() {
    let lab = started(Masters::new(NET, 3, Map::new()).unwrap()).await;
    let _fleet = nodes(&lab, NET, 3).await;
    done(&lab, "/admin/createVol?name=vol&owner=ann&capacity=1000&dpSize=20").await;
    for _ in 0..15 {
        done(&lab, "/dataPartition/create?name=vol&count=20").await;
    }
    let is_in_pieces = || async {
        let addr = lab.addr(leader(&lab).await);
        let all = changed(&addr, Some(&Value::Array(Vec::new()))).await;
        let (volume, hashes) = all["Deltas"]["Views"].as_object()?.iter().next()?;
        let (rest, whole) = (changed(&addr, Some(hashes)).await, changed(&addr, None).await);
        (rest["Deltas"]["Texts"].as_object()?.is_empty() && whole["Views"][volume].is_object())
            .then_some(())
    };
    until(2 * READY_WITHIN, || "known pieces are left out".into(), is_in_pieces).await;
    let first = done(&lab, VIEW).await["data"]["DataPartitions"][0]["PartitionID"].take();
    for (is_read_only, status) in [(true, 1), (false, 2)] {
        done(&lab, &format!("/admin/setDpRdOnly?id={first}&rdOnly={is_read_only}")).await;
        for i in lab.ids() {
            let is_current = || async {
                let view = get(&lab.addr(i), VIEW).await;
                (view["data"]["DataPartitions"][0]["Status"] == status
                    && view == get(&lab.addr(leader(&lab).await), VIEW).await)
                    .then_some(())
            };
            until(READY_WITHIN, || format!("master {i} shows the change"), is_current).await;
        }
    }
}
