//! Requests as the programs of CubeFS 3.6 send them.

use crate::ask::{CALL_WITHIN, done, started};
use crate::http::{Request, call};
use crate::masters::Masters;
use cfs_master::env::tokio::production;
use serde_json::{Map, Value, json};

async fn send(lab: &Masters, target: &str, body: Option<Value>) -> Value {
    let headers = vec![("User-Agent".into(), "cubefs-sdk/v3.6.0 (commit 1)".into())];
    let request = Request { method: "GET", target, headers, body: body.map(|it| it.to_string()) };
    let mut reply = call(&production(), &lab.addr(1), &request, CALL_WITHIN).await;
    assert_eq!(reply["status"], 200, "{target}");
    reply["body"].take()
}

#[tokio::test]
async fn defaults_are_accepted_and_new_features_are_refused_without_a_change() {
    let lab = started(Masters::new(115, 1, Map::new()).unwrap()).await;
    let (data, meta) =
        ("/dataNode/add?addr=127.0.115.101:17310", "/metaNode/add?addr=127.0.115.201:17210");
    for target in [
        format!("{data}&poolId=2&mediaType=0&rack=r1"),
        format!("{data}&mediaType=2&poolId=0&rack="),
        format!("{meta}&region=default"),
    ] {
        assert_eq!(send(&lab, &target, None).await["code"], 0, "{target}");
    }
    let nodes = || async { done(&lab, "/topo/get").await };
    let before = nodes().await;
    let node = done(&lab, &data.replace("add?", "get?")).await["data"].take();
    assert_eq!(
        json!([node["Rack"], node["MediaType"], node["PoolName"]]),
        json!(["r1", 2, "defaultHDDPool"])
    );
    for (target, feature) in [
        (&*format!("{data}&mediaType=2&poolId=20&rack=r2"), "custom storage pools"),
        (&format!("{meta}&region=east&rack=r2"), "regions"),
        ("/admin/createVol?name=vol&owner=me&allowedPools=2,4", "custom storage pools"),
        ("/admin/createVol?name=vol&owner=me&storeMode=2", "RocksDB"),
        ("/metaReplica/add?id=1&storeMode=1&storeMode=2", "RocksDB"),
        ("/vol/update?name=vol&dpTag=a", "tags"),
        ("/dataNode/update?tag=0", "tags"),
        ("/admin/setNodeInfo?enableMpDecommissionByLearner=true", "learners"),
        ("/flashGroup/create?name=other", "flash topologies"),
        ("/flashGroup/list?name=other", "flash topologies"),
        ("/metaPartition/addLearner?id=1", "learners"),
        ("/admin/pool/create?id=4", "custom storage pools"),
        ("/vol/addRegion?region=east", "regions"),
    ] {
        // Only with code 1 do nodes and cfs-cli both show the message.
        let reply = send(&lab, target, None).await;
        assert!(
            reply["code"] == 1 && reply["msg"].as_str().unwrap().ends_with(feature),
            "{target}: {reply}"
        );
    }
    assert!(
        send(&lab, &format!("{data}&mediaType=2&poolId=1"), None)
            .await
            .to_string()
            .contains("contradicts")
    );
    assert!(
        send(&lab, &format!("{data}&poolId=2&poolId=20"), None)
            .await
            .to_string()
            .contains("given twice")
    );
    let rules = json!({"VolName": "vol", "Rules": [{"Transition": [{"Days": 1, "ToPoolId": 9}]}]});
    assert!(
        send(&lab, "/s3/setLifecycle", Some(rules))
            .await
            .to_string()
            .contains("custom storage pools")
    );
    assert_eq!(nodes().await, before);

    assert_eq!(done(&lab, "/admin/pool/get?id=3").await["data"]["name"], "defaultECPool");
    assert_eq!(send(&lab, "/admin/pool/get?id=4", None).await["code"], 2);
    send(&lab, "/dataNode/response", Some(json!({"OperatorAddr": "127.0.115.101:17310"}))).await;
    assert_eq!(
        done(&lab, "/health?format=json").await["data"]["NodeVersions"],
        json!({"v3.6.0": 1})
    );
}
