//! Asks running masters over HTTP, as clients do, until they answer.

use crate::http::{Request, call};
use crate::masters::Masters;
use crate::signal::signal;
use cfs_master::env::tokio::production;
use serde_json::Value;
use std::future::Future;
use std::process::ExitStatus;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Until a started group answers, or a changed one has caught up: generous, the machine may be
/// busy.
pub const READY_WITHIN: Duration = Duration::from_secs(60);
/// One call, with as much time as clients of v3.5.3 give it.
pub const CALL_WITHIN: Duration = Duration::from_secs(30);
pub const PAUSE: Duration = Duration::from_millis(50);

/// Starts all masters and waits until all are in the group. One leads earlier: two of three suffice.
pub async fn started(mut lab: Masters) -> Masters {
    for i in lab.ids() {
        lab.start(i).unwrap();
    }
    joined(&lab).await;
    lab
}

pub async fn joined(lab: &Masters) {
    let have_joined = || async {
        let status = done(lab, "/get/raftStatus").await;
        let has_log =
            |i: usize| status["data"]["Replicas"][i.to_string()]["Match"].as_u64() > Some(0);
        lab.ids().all(has_log).then_some(())
    };
    until(READY_WITHIN, || "all masters are in the group".into(), have_joined).await;
    leader(lab).await;
}

/// The leader that a running master names, once it serves.
pub async fn leader(lab: &Masters) -> usize {
    until(
        READY_WITHIN,
        || "a leader".into(),
        || async {
            for i in lab.running.keys() {
                let cluster = get(&lab.addr(*i), "/admin/getCluster").await;
                if cluster["code"] == 0 {
                    return lab.ids().find(|k| cluster["data"]["LeaderAddr"] == lab.addr(*k));
                }
            }
            None
        },
    )
    .await
}

/// Asks the running masters in turn until one has done what is asked; its reply.
pub async fn done(lab: &Masters, target: &str) -> Value {
    let last = Mutex::new(Value::Null);
    until(
        READY_WITHIN,
        || format!("{target}, but {}", last.lock().unwrap()),
        || async {
            for i in lab.running.keys() {
                let reply = get(&lab.addr(*i), target).await;
                if reply["code"] == 0 {
                    return Some(reply);
                }
                *last.lock().unwrap() = reply;
            }
            None
        },
    )
    .await
}

/// The body of a reply; text where it is no JSON (no leader, no connection).
pub async fn get(addr: &str, target: &str) -> Value {
    let request = Request { method: "GET", target, headers: Vec::new(), body: None };
    call(&production(), addr, &request, CALL_WITHIN).await["body"].take()
}

/// Repeats a question until it has an answer.
pub async fn until<T, F: Future<Output = Option<T>>>(
    within: Duration,
    what: impl Fn() -> String,
    ask: impl Fn() -> F,
) -> T {
    let end = Instant::now() + within;
    loop {
        if let Some(found) = ask().await {
            return found;
        }
        assert!(Instant::now() < end, "not within {} s: {}", within.as_secs(), what());
        tokio::time::sleep(PAUSE).await;
    }
}

/// SIGTERM; how the process ended.
pub async fn terminate(lab: &mut Masters, i: usize) -> ExitStatus {
    let mut child = lab.running.remove(&i).expect("it runs");
    signal(&child, "TERM");
    tokio::time::timeout(READY_WITHIN, child.wait())
        .await
        .unwrap_or_else(|_| panic!("master {i} goes on after SIGTERM"))
        .unwrap()
}
