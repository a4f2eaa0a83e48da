//! The HTTP service of a real master, in this process and without sockets, on the cluster that
//! `tests/vectors/store` holds.

use crate::nets;
use axum::body::Body;
use bytes::Bytes;
use cfs_master::api::connection::server::Privileged;
use cfs_master::api::routing::table;
use cfs_master::api::service::Service;
use cfs_master::config::Config;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::offline::import;
use cfs_master::start::{Running, start};
use http::{Method, Request, StatusCode};
use http_body_util::BodyExt;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

const READY_WITHIN: Duration = Duration::from_secs(60);
/// A reply takes at most so long: nodes that do not answer are given up before.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);

pub struct Bench {
    pub service: Arc<Service>,
    pub running: Running,
    _dir: tempfile::TempDir,
}

pub struct Answer {
    pub status: StatusCode,
    pub content_type: String,
    pub body: Bytes,
}

impl Answer {
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|e| panic!("{e}: {}", String::from_utf8_lossy(&self.body)))
    }
}

impl Bench {
    /// A master that leads a cluster with the fixture's contents.
    pub async fn start(net: u8, extra: Value) -> Self {
        nets::check(net);
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let source =
            StoppedStore::open(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/store"))
                .unwrap();
        let target = production().storage.open(&path("store")).await.unwrap();
        import::copy(&source, &*target, "the fixture").await.unwrap();
        drop(target);
        let mut config = json!({
            "clusterName": "conform", "id": 1, "ip": format!("127.0.{net}.1"), "bindIp": true, "listen": 17010,
            "peers": format!("1:127.0.{net}.1:17010"), "walDir": path("wal"), "storeDir": path("store"), "tickInterval": 301, "electionTick": 4,
        });
        config.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
        let (config, warnings) = Config::parse("test", &config.to_string()).unwrap();
        assert_eq!(warnings, []);
        let running = start(production(), config).await.unwrap();
        let bench = Self { service: Service::new(running.master.clone()), running, _dir: dir };
        let end = Instant::now() + READY_WITHIN;
        while bench.ask(&Sent::get("/admin/getCluster")).await.status != StatusCode::OK {
            assert!(Instant::now() < end, "the master does not lead");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        bench
    }

    pub async fn ask(&self, sent: &Sent) -> Answer {
        self.ask_with(sent, &[]).await
    }

    pub async fn ask_with(&self, sent: &Sent, headers: &[(&str, &str)]) -> Answer {
        let route = table::find(&sent.path).expect("a path of the table");
        let mut request = Request::builder().method(sent.method.clone()).uri(sent.target());
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if let Some(token) = &sent.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        let body = match &sent.body {
            Some(body) => body.clone(),
            None if sent.as_form => {
                request = request.header("content-type", "application/x-www-form-urlencoded");
                sent.pairs()
            }
            None => String::new(),
        };
        let request = request.extension(Privileged).body(Body::from(body)).unwrap();
        let peer = "127.0.0.1:40000".parse().unwrap();
        let answering =
            tokio::time::timeout(ANSWERED_WITHIN, self.service.answer(route, peer, request));
        let response = answering.await.unwrap_or_else(|_| panic!("{sent:?} is not answered"));
        let content_type = response
            .headers()
            .get("content-type")
            .map_or("", |value| value.to_str().unwrap())
            .to_owned();
        let status = response.status();
        Answer {
            status,
            content_type,
            body: response.into_body().collect().await.unwrap().to_bytes(),
        }
    }
}

/// A request.
#[derive(Clone, Debug)]
pub struct Sent {
    pub method: Method,
    pub path: String,
    pub params: Vec<(String, String)>,
    /// The parameters go into the body.
    pub as_form: bool,
    pub body: Option<String>,
    /// What the caller shows.
    pub token: Option<String>,
}

impl Sent {
    pub fn get(path: &str) -> Self {
        Self {
            method: Method::GET,
            path: path.into(),
            params: Vec::new(),
            as_form: false,
            body: None,
            token: None,
        }
    }

    fn pairs(&self) -> String {
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        self.params
            .iter()
            .map(|(name, value)| format!("{}={}", encode(name), encode(value)))
            .collect::<Vec<_>>()
            .join("&")
    }

    fn target(&self) -> String {
        if self.as_form && self.body.is_none() {
            self.path.clone()
        } else {
            format!("{}?{}", self.path, self.pairs())
        }
    }
}
