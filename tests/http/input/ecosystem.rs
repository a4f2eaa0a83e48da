//! The programs around CubeFS. Replays their requests from `tests/vectors/ecosystem` against a master
//! with fake nodes, and judges each response as its caller does.

use super::sent;
use crate::bench::{Bench, Sent};
use crate::masters::config;
use crate::raw;
use cfs_master::config::Config;
use cfs_master::env::tokio::production;
use cfs_master::stand_ins::{Fleet, FleetOptions, Mishap, Shape};
use cfs_master::start::{Running, start};
use cfs_master::wire::opcode::Opcode;
use http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const WITHIN: Duration = Duration::from_secs(60);

#[derive(Deserialize)]
struct Program {
    headers: BTreeMap<String, String>,
    accepts: Accepts,
    steps: Vec<Step>,
}

/// What a program takes for success: one of these codes, or this text in the message.
#[derive(Deserialize)]
struct Accepts {
    codes: Vec<Value>,
    text: Option<String>,
}

#[derive(Deserialize)]
struct Step {
    target: String,
    /// Makes it a POST.
    body: Option<Value>,
    /// Replaces that of the program.
    accepts: Option<Accepts>,
    /// The program must see a failure, with this text.
    fails: Option<String>,
    /// JSON pointers to values that the program needs.
    #[serde(default)]
    filled: Vec<String>,
}

/// It delays deletions, like an imported cluster.
struct Cluster {
    net: u8,
    running: Running,
    fleet: Arc<Fleet>,
    _dir: tempfile::TempDir,
}

impl Cluster {
    async fn start(net: u8) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let extra = json!({"enableDirectDeleteVol": false});
        let file = config::config(net, 1, 1, dir.path(), extra.as_object().unwrap());
        let (parsed, _) = Config::parse("test", &file.to_string()).unwrap();
        let running = start(production(), parsed).await.unwrap();
        let shape = Shape { data: 3, meta: 3, zones: 1, hdd: 0, net };
        let fleet = Fleet::new(vec![config::addr(net, 1)], &shape, FleetOptions::default());
        let cluster = Self { net, running, fleet, _dir: dir };
        cluster.wait("/admin/getCluster", |data| data.is_object()).await;
        let env = production();
        tokio::time::timeout(WITHIN, cluster.fleet.start_all(&env)).await.unwrap().unwrap();
        for kind in ["DataNodes", "MetaNodes"] {
            let are_writable =
                |data: &Value| (0..3usize).all(|n| data[kind][n]["IsWritable"] == true);
            cluster.wait("/admin/getCluster", are_writable).await;
        }
        cluster
    }

    /// Returns `{status, body}`.
    async fn send(
        &self,
        target: &str,
        headers: Vec<(String, String)>,
        body: Option<String>,
    ) -> Value {
        let method = if body.is_some() { "POST" } else { "GET" };
        let request = raw::Request { method, target, headers, body };
        raw::call(&self.running.master.env, &config::addr(self.net, 1), &request, WITHIN).await
    }

    async fn get(&self, target: &str) -> Value {
        self.send(target, Vec::new(), None).await["body"].take()
    }

    async fn wait(&self, target: &str, holds: impl Fn(&Value) -> bool) {
        let end = Instant::now() + WITHIN;
        while !holds(&self.get(target).await["data"]) {
            assert!(Instant::now() < end, "timed out polling {target}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Returns the bodies of the responses.
    async fn replay(&self, vectors: &str) -> Vec<Value> {
        let program: Program = serde_json::from_str(vectors).unwrap();
        let mut replies = Vec::new();
        for step in &program.steps {
            let target = step.target.replace("$NET", &self.net.to_string());
            let headers = program.headers.clone().into_iter().collect();
            let response =
                self.send(&target, headers, step.body.as_ref().map(Value::to_string)).await;
            assert_eq!(response["status"], 200, "{target}: {response}");
            let reply = &response["body"];
            let says = |text: &str| reply["msg"].as_str().unwrap().contains(text);
            let Accepts { codes, text } = step.accepts.as_ref().unwrap_or(&program.accepts);
            let is_accepted = codes.contains(&reply["code"]) || text.as_deref().is_some_and(says);
            assert_eq!(is_accepted, step.fails.is_none(), "{target}: {reply}");
            assert!(step.fails.as_deref().is_none_or(says), "{target}: {reply}");
            for at in &step.filled {
                let is_filled =
                    reply.pointer(at).is_some_and(|it| !it.is_null() && it.as_str() != Some(""));
                assert!(is_filled, "{target} lacks {at}: {reply}");
            }
            replies.push(reply.clone());
        }
        replies
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scripts_of_the_helm_chart_can_run_twice() {
    let cluster = Cluster::start(210).await;
    cluster.replay(include_str!("../../vectors/ecosystem/helm.json")).await;
    cluster.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_volume_is_a_duplicate_only_once_it_is_complete() {
    let cluster = Cluster::start(211).await;
    let late = Mishap::AnswerLate(Duration::from_secs(5));
    cluster.fleet.mishap(None, Opcode::CREATE_META_PARTITION.0, late, 1);
    // The CSI driver invents an owner for each call, so its retry does not join the first request.
    let first = cluster.get("/admin/createVol?name=claim&capacity=5&owner=csi_1");
    let retry = "/admin/createVol?name=claim&capacity=5&owner=csi_2";
    let early = async {
        cluster.wait("/admin/getVol?name=claim", |data| data.is_object()).await;
        cluster.get(retry).await.to_string()
    };
    let (first, early) = tokio::join!(first, early);
    assert_eq!(first["code"], 0, "{first}");
    assert!(early.contains("being created") && !early.contains("duplicate vol"), "{early}");
    assert!(cluster.get(retry).await.to_string().contains("duplicate vol"));
    cluster.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_csi_driver_can_repeat_each_call() {
    let cluster = Cluster::start(212).await;
    for reply in cluster.replay(include_str!("../../vectors/ecosystem/csi.json")).await {
        assert!(reply["data"].is_string() || reply["data"].is_null(), "{reply}");
    }
    cluster.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_dashboard_works_under_enforce_once_its_address_relays_browsers() {
    let cluster = Cluster::start(213).await;
    // Each request with its code, and the code that a browser then gets from an admin's route.
    for (target, code, of_browser) in [
        ("/right/grant?address=127.0.0.0/8&role=admin", 0, 57),
        ("/protection/set?mode=enforce", 0, 57),
        ("/right/grant?address=127.0.0.0/8&role=admin&relaysBrowsers=true", 2, 57),
        ("/right/grant?certificate=127.0.0.1&role=admin&relaysBrowsers=true", 2, 57),
        ("/right/grant?address=127.0.0.2&role=admin&relaysBrowsers=true", 0, 57),
        ("/right/grant?address=127.0.0.1&role=operator&relaysBrowsers=true", 0, 57),
        ("/right/grant?address=127.0.0.1&role=admin", 0, 57),
        ("/right/grant?address=127.0.0.1&role=admin&relaysBrowsers=true", 0, 0),
    ] {
        let reply = cluster.get(&format!("{target}&format=json")).await;
        assert_eq!(reply["code"], code, "{target}: {reply}");
        let browser = vec![("User-Agent".to_owned(), "Mozilla/5.0".to_owned())];
        let response = cluster.send("/user/list", browser, None).await;
        assert_eq!(response["body"]["code"], of_browser, "after {target}: {response}");
    }
    let listed = cluster.get("/right/list?format=json").await;
    assert_eq!(listed["data"][1]["RelaysBrowsers"], true, "{listed}");
    cluster.replay(include_str!("../../vectors/ecosystem/dashboard.json")).await;
    cluster.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_cluster_name_gives_valid_metric_names() {
    let bench = Bench::start(214, json!({"clusterName": "prod/eu-1(ü)"})).await;
    let body = bench.ask(&Sent::get("/metrics")).await.body;
    let page = String::from_utf8_lossy(&body);
    assert!(page.contains("\ncfs_master_prod_eu_1____master_warning "), "{page}");
    bench.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denied_scrape_has_an_error_status() {
    let bench = Bench::start(215, json!({})).await;
    let grant = sent("/right/grant", &[("token", "anna"), ("role", "admin"), ("format", "json")]);
    let token = bench.ask(&grant).await.json()["data"].as_str().map(str::to_owned);
    let enforce = sent("/protection/set", &[("mode", "enforce")]);
    bench.ask(&Sent { token: token.clone(), ..enforce }).await;
    assert_eq!(bench.ask(&Sent::get("/metrics")).await.status, StatusCode::FORBIDDEN);
    assert_eq!(bench.ask(&Sent { token, ..Sent::get("/metrics") }).await.status, StatusCode::OK);
    bench.running.stop().await;
}
