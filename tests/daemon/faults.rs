//! Faults of real clusters, each reproduced with real master processes of this build and stand-in
//! storage nodes.

use super::ask::{READY_WITHIN, done, get, leader, started, terminate, until};
use super::http::{Request, call};
use super::masters::Masters;
use super::signal::signal;
use cfs_master::env::tokio::production;
use cfs_master::env::{Batch, Durability};
use cfs_sim::nodes::{Fleet, FleetOptions, Shape};
use futures::future::join_all;
use serde_json::{Map, Value, json};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

/// Three masters with stand-in nodes that can all be written to.
async fn cluster(net: u8, extra: Map<String, Value>) -> (Masters, Arc<Fleet>) {
    let lab = started(Masters::new(net, 3, extra).unwrap()).await;
    let fleet = nodes(&lab, net, 4).await;
    (lab, fleet)
}

/// Stand-in nodes of a running group, once they can be written to.
pub async fn nodes(lab: &Masters, net: u8, data: usize) -> Arc<Fleet> {
    let shape = Shape { data, meta: 3, zones: 1, hdd: 0, net };
    let fleet =
        Fleet::new(lab.ids().map(|i| lab.addr(i)).collect(), &shape, FleetOptions::default());
    let env = production();
    fleet.start_all(&env).await.unwrap();
    let writable = |list: &Value| {
        list.as_array()
            .map_or(0, |nodes| nodes.iter().filter(|node| node["IsWritable"] == true).count())
    };
    let ready = || async {
        let cluster = done(lab, "/admin/getCluster").await;
        (writable(&cluster["data"]["DataNodes"]) == data
            && writable(&cluster["data"]["MetaNodes"]) == 3)
            .then_some(())
    };
    until(READY_WITHIN, || "all nodes can be written to".into(), ready).await;
    fleet
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_change_is_refused_because_others_are_made_at_the_same_time() {
    let (lab, _fleet) = cluster(70, Map::new()).await;
    let addr = lab.addr(leader(&lab).await);
    let all_succeed = |targets: Vec<String>| {
        let addr = addr.clone();
        async move {
            // What takes longer than clients wait goes on, and the same request tells the outcome.
            let outcome = |target: String| {
                let addr = addr.clone();
                async move {
                    for _ in 0..20 {
                        let (headers, target) = (Vec::new(), target.as_str());
                        let request = Request { method: "GET", target, headers, body: None };
                        // Speed is not judged here: other tests share the machine.
                        let within = Duration::from_secs(180);
                        let reply =
                            call(&production(), &addr, &request, within).await["body"].take();
                        if !reply["msg"]
                            .as_str()
                            .is_some_and(|said| said.starts_with("timed out after"))
                        {
                            return reply;
                        }
                    }
                    panic!("{target} does not end")
                }
            };
            let replies = join_all(targets.into_iter().map(outcome)).await;
            let refused: Vec<_> = replies.iter().filter(|reply| reply["code"] != 0).collect();
            assert!(
                refused.is_empty(),
                "{} of {} refused, one with {}",
                refused.len(),
                replies.len(),
                refused[0]
            );
        }
    };
    let each = |make: fn(usize) -> String| (0..100).map(make).collect::<Vec<_>>();
    all_succeed(each(|n| {
        format!("/admin/createVol?name=many{n}&owner=tester&capacity=10&mpCount=3&replicaNum=3")
    }))
    .await;
    all_succeed(each(|n| format!("/dataPartition/create?name=many{n}&count=1"))).await;
    all_succeed(each(|n| {
        format!("/dataNode/add?addr=10.0.0.{n}:17310&zoneName=z{}&mediaType=1", n % 7)
    }))
    .await;
    // Each request is for the same volume, so the second one waits for the first.
    all_succeed(each(|n| {
        format!("/vol/setDpRepairBlockSize?name=many0&dpRepairBlockSize={}", 131_072 + n)
    }))
    .await;
}

/// `cfs-cli volume undelete` sends it, also where volumes are deleted at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_to_bring_a_volume_back_deletes_nothing() {
    let (lab, _fleet) = cluster(79, Map::new()).await;
    done(&lab, "/admin/createVol?name=vol&owner=tester&capacity=10&mpCount=3&replicaNum=3").await;
    let auth_key = "f5d1278e8109edd94e1e4197e04873b9";
    let reply =
        get(&lab.addr(1), &format!("/vol/delete?name=vol&authKey={auth_key}&delete=false")).await;
    assert!(!reply["msg"].as_str().unwrap().contains("authKey"), "{reply}");
    assert_eq!(done(&lab, "/admin/getVol?name=vol").await["data"]["Status"], 0);
    done(&lab, &format!("/vol/delete?name=vol&authKey={auth_key}")).await;
}

/// `cfs-cli` sends a request again when its answer takes too long.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitions_that_are_asked_for_three_times_in_the_same_words_are_created_once() {
    let (lab, _fleet) = cluster(75, Map::new()).await;
    done(&lab, "/admin/createVol?name=vol&owner=tester&capacity=1000&mpCount=3&replicaNum=3").await;
    let count =
        || async { done(&lab, "/admin/getVol?name=vol").await["data"]["DpCnt"].as_u64().unwrap() };
    let before = count().await;
    let addrs: Vec<_> = lab.ids().map(|i| lab.addr(i)).collect();
    let replies = join_all(
        addrs.iter().map(|addr| get(addr, "/dataPartition/create?name=vol&count=200&force=true")),
    )
    .await;
    assert!(replies.iter().all(|reply| reply["code"] == 0 && *reply == replies[0]), "{replies:?}");
    assert_eq!(count().await - before, 200);
}

/// More idle connections than half of the files that a master may open: a few dozen clients have as
/// many.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_that_may_open_few_files_closes_idle_connections_and_goes_on() {
    let mut lab = Masters::new(72, 3, Map::new()).unwrap();
    lab.open_files_max = Some(256);
    let lab = started(lab).await;
    let leading = lab.addr(leader(&lab).await);
    let mut open = Vec::new();
    for _ in 0..300 {
        open.push(tokio::net::TcpStream::connect(&leading).await.unwrap());
    }
    done(&lab, "/cluster/freeze?enable=true").await;
    let cluster = get(&leading, "/admin/getCluster").await;
    assert_eq!(
        (&cluster["code"], &cluster["data"]["LeaderAddr"]),
        (&0.into(), &leading.clone().into()),
        "it serves and leads as before"
    );
    drop(open);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_master_is_removed_that_the_group_needs_for_a_quorum() {
    let mut lab = started(Masters::new(73, 3, Map::new()).unwrap()).await;
    let leading = leader(&lab).await;
    let [down, needed] = lab.ids().filter(|i| *i != leading).collect::<Vec<_>>()[..] else {
        unreachable!("three masters")
    };
    lab.kill(down).await;
    let remove = |i: usize| format!("/raftNode/remove?id={i}&addr={}", lab.addr(i));
    let refused = get(&lab.addr(leading), &remove(needed)).await;
    assert!(
        refused["code"] != 0 && refused["msg"].as_str().unwrap().contains(&lab.addr(down)),
        "{refused}"
    );
    done(&lab, &remove(down)).await;
    done(&lab, "/cluster/freeze?enable=true").await;
}

/// A data node that is refused three times in a row throws its replicas away, and one that is not
/// registered ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_starts_while_no_master_leads_is_answered_by_the_next_leader() {
    let (mut lab, _fleet) = cluster(71, Map::new()).await;
    done(&lab, "/admin/createVol?name=vol&owner=tester&capacity=10&mpCount=3&replicaNum=3").await;
    let node = done(&lab, "/admin/getCluster").await["data"]["DataNodes"][0]["Addr"]
        .as_str()
        .unwrap()
        .to_owned();
    let question = format!("/dataNode/get?addr={node}");
    let before = done(&lab, &question).await["data"]["PersistenceDataPartitions"].clone();
    assert_ne!(before, Value::Null);

    // All but one are away for some seconds.
    let leading = leader(&lab).await;
    let left = lab.ids().find(|i| *i != leading).unwrap();
    for i in lab.ids().filter(|i| *i != left) {
        lab.kill(i).await;
    }
    let addr = lab.addr(left);
    let asked = tokio::spawn({
        let (addr, question) = (addr.clone(), question.clone());
        async move { get(&addr, &question).await }
    });
    tokio::time::sleep(Duration::from_secs(3)).await;
    for i in lab.ids().filter(|i| *i != left) {
        lab.start(i).unwrap();
    }
    let answer = asked.await.unwrap();
    assert_eq!(answer["data"]["PersistenceDataPartitions"], before, "{answer}");

    // The leader dies, or freezes, with questions that others have passed on to it.
    for name in ["KILL", "STOP", "KILL", "STOP"] {
        for i in lab.ids() {
            let addr = lab.addr(i);
            let serves = || async { (get(&addr, &question).await["code"] == 0).then_some(()) };
            until(READY_WITHIN, || format!("{addr} answers"), serves).await;
        }
        let leading = leader(&lab).await;
        let through: Vec<_> = lab.ids().filter(|i| *i != leading).map(|i| lab.addr(i)).collect();
        let questions = join_all((0..40).map(|n| get(&through[n % 2], &question)));
        let stop = async { signal(&lab.running[&leading], name) };
        let (answers, ()) = tokio::join!(questions, stop);
        for answer in answers.into_iter().chain([get(&through[0], &question).await]) {
            assert_eq!(
                answer["data"]["PersistenceDataPartitions"], before,
                "after SIG{name}: {answer}"
            );
        }
        match name {
            "STOP" => signal(&lab.running[&leading], "CONT"),
            _ => lab.start(leading).unwrap(),
        }
    }
}

/// As after a read error of the disk, or a fault of the store's library.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_that_has_lost_a_record_says_so_and_leads_only_when_it_has_it_again() {
    let mut lab = started(Masters::new(76, 3, Map::new()).unwrap()).await;
    done(&lab, "/cluster/freeze?enable=true").await;
    let robbed = leader(&lab).await;
    terminate(&mut lab, robbed).await;
    let store =
        production().storage.open(&lab.dir.path().join(format!("m{robbed}/store"))).await.unwrap();
    let mut batch = Batch::default();
    batch.delete("#c#conform");
    store.write(batch, Durability::Synced).await.unwrap();
    drop(store);
    lab.start(robbed).unwrap();
    let addr = lab.addr(robbed);
    let leads = || async {
        get(&addr, "/master/changeleader").await;
        let cluster = get(&addr, "/admin/getCluster").await;
        (cluster["data"]["LeaderAddr"] == addr).then_some(cluster)
    };
    let cluster = until(READY_WITHIN, || format!("{addr} leads"), leads).await;
    assert_eq!(cluster["data"]["DisableAutoAlloc"], true, "{cluster}");
    let log = std::fs::read_to_string(
        lab.dir.path().join(format!("m{robbed}/log/master/master_error.log")),
    )
    .unwrap();
    assert!(log.contains("storeDir is damaged: records are missing"), "{log}");
}

/// v3.5.3 has such records from before it knew of media types. A data node that is refused ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_node_whose_record_has_no_media_type_registers_again() {
    let extra = Map::from_iter([("legacyDataMediaType".to_owned(), json!(1))]);
    let mut lab = started(Masters::new(80, 1, extra).unwrap()).await;
    done(&lab, "/admin/setNodeInfo?dataMediaType=1").await;
    let register = "/dataNode/add?addr=10.0.0.1:17310&zoneName=default&mediaType=1";
    let id = done(&lab, register).await["data"].clone();
    terminate(&mut lab, 1).await;
    let store = production().storage.open(&lab.dir.path().join("m1/store")).await.unwrap();
    let mut batch = Batch::default();
    for (key, value) in store.scan(Bound::Included(b"#"), b"$", usize::MAX).unwrap() {
        let value = String::from_utf8(value).unwrap();
        batch.put(
            key,
            value
                .replace("\"MediaType\":1", "\"MediaType\":0")
                .replace("\"DataMediaType\":1", "\"DataMediaType\":0"),
        );
    }
    batch.delete("~state#seal");
    store.write(batch, Durability::Synced).await.unwrap();
    drop(store);
    lab.start(1).unwrap();
    assert_eq!(done(&lab, register).await["data"], id);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_raft_log_is_named_and_stays_as_it_is() {
    let mut lab = started(Masters::new(77, 1, Map::new()).unwrap()).await;
    for n in 0..20 {
        done(&lab, &format!("/cluster/freeze?enable={}", n % 2 == 0)).await;
    }
    lab.kill(1).await;
    let wal = lab.dir.path().join("m1/wal");
    let logs = std::fs::read_dir(&wal).unwrap().map(|entry| entry.unwrap().path());
    let log = logs.filter(|path| path.extension().is_some_and(|end| end == "log")).max().unwrap();
    let whole = std::fs::read(&log).unwrap();
    // A record of the store's library: checksum, length, kind, contents. All are in the first block
    // of 32 KiB.
    let mut records = Vec::new();
    let mut at = 0;
    while at + 7 < whole.len().min(32 << 10) && whole[at..at + 7] != [0; 7] {
        records.push(at);
        at += 7 + usize::from(u16::from_le_bytes([whole[at + 4], whole[at + 5]]));
    }
    assert!(records.len() > 20, "{records:?}");
    for record in [records[records.len() / 2], records[records.len() - 2]] {
        let mut damaged = whole.clone();
        damaged[record + 9] ^= 1;
        std::fs::write(&log, &damaged).unwrap();
        lab.start(1).unwrap();
        let ended = tokio::time::timeout(READY_WITHIN, lab.running.get_mut(&1).unwrap().wait())
            .await
            .expect("it ends")
            .unwrap();
        assert_eq!(ended.code(), Some(1));
        let said = lab.printed(1);
        assert!(said.contains(&format!("{}: the store is damaged", wal.display())), "{said}");
        assert!(std::fs::read(&log).unwrap() == damaged, "nothing is cut off");
        std::fs::remove_file(lab.dir.path().join("m1.out")).unwrap();
    }
    std::fs::write(&log, whole).unwrap();
    let lab = started(lab).await;
    assert_eq!(done(&lab, "/admin/getCluster").await["data"]["DisableAutoAlloc"], false);
}
