//! A cluster for one chapter: masters, stand-in nodes and a client, all on 127.0.NET.x.

use crate::compare::NodeIds;
use crate::http::{Request, call};
use cfs_master::env::Env;
use cfs_sim::http::query;
use cfs_sim::nodes::{Fleet, FleetOptions, Shape};
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

/// Where a chapter is played.
pub trait Place {
    /// The client's side of the world.
    fn env(&self) -> &Env;
    /// A storage node's side of the world.
    async fn node(&mut self, addr: &str) -> Env;
    /// The masters' ids.
    fn masters(&self) -> RangeInclusive<usize>;
    /// Starts, or starts again, a master.
    fn start(&mut self, master: usize) -> Result<(), String>;
    /// kill -9.
    async fn kill(&mut self, master: usize);
    /// `ip:port` of a master.
    fn master(&self, master: usize) -> String;
    fn printed(&self, master: usize) -> String;
    /// Each request is sure to follow the last one at once.
    fn is_prompt(&self) -> bool {
        false
    }
    /// Passes the time that a busy machine takes before a request.
    async fn dawdle(&self) {}
}

/// The running cluster of a chapter.
pub struct Lab<P> {
    pub place: P,
    fleet: Arc<Fleet>,
}

impl<P: Place> Lab<P> {
    /// Starts the masters, then the nodes, and waits until all nodes are writable.
    pub async fn start(place: P, nodes: &Shape) -> Result<Self, String> {
        let masters = place.masters().map(|i| place.master(i)).collect();
        let mut lab = Self { place, fleet: Fleet::new(masters, nodes, FleetOptions::default()) };
        lab.fleet.hide_raft();
        for i in lab.place.masters() {
            lab.place.start(i)?;
        }
        lab.wait(60, "a leader", |cluster| cluster["code"] == 0).await?;
        for addr in lab.fleet.addrs() {
            let env = lab.place.node(&addr).await;
            lab.fleet.up(&env, &addr).await.map_err(|e| e.to_string())?;
            lab.fleet.register(&env, &addr).await;
        }
        let writable = |list: &Value| {
            list.as_array().map_or(0, |l| l.iter().filter(|n| n["IsWritable"] == true).count())
        };
        lab.wait(120, "all nodes writable", |cluster| {
            writable(&cluster["data"]["DataNodes"]) >= nodes.data
                && writable(&cluster["data"]["MetaNodes"]) >= nodes.meta
        })
        .await?;
        Ok(lab)
    }

    /// Ids of the stand-in nodes by address.
    pub fn node_ids(&self) -> NodeIds {
        self.fleet.dump().into_iter().map(|n| (n.addr, n.id)).collect()
    }

    /// One control line of a chapter (`{"op": "down", "addr": …}`) for the stand-in nodes.
    pub async fn tell(&mut self, line: &Value) {
        let env = match line["addr"].as_str() {
            Some(addr) => self.place.node(addr).await,
            None => self.place.env().clone(),
        };
        self.fleet.control(&env, line).await;
    }

    /// Sends the request of a step.
    pub async fn request(&self, step: &Value) -> Value {
        let mut target = step["p"].as_str().unwrap_or("/").to_owned();
        match &step["q"] {
            Value::Object(q) => target.push_str(&format!("?{}", form(q))),
            Value::String(q) if !q.is_empty() => target.push_str(&format!("?{q}")),
            _ => {}
        }
        let body = match &step["b"] {
            Value::Null => None,
            Value::String(text) => Some(text.clone()),
            other => Some(other.to_string()),
        };
        let mut headers: Vec<(String, String)> = match step["h"].as_object() {
            Some(h) => h
                .iter()
                .map(|(k, v)| (k.clone(), v.as_str().unwrap_or_default().to_owned()))
                .collect(),
            None => Vec::new(),
        };
        if body.is_some() && !headers.iter().any(|(k, _)| k.eq_ignore_ascii_case("content-type")) {
            headers.push(("Content-Type".into(), "application/json".into()));
        }
        let to = step["to"].as_u64().unwrap_or(1) as usize;
        let timeout = Duration::from_secs(step["timeout"].as_u64().unwrap_or(90));
        let request =
            Request { method: step["m"].as_str().unwrap_or("GET"), target: &target, headers, body };
        self.place.dawdle().await;
        call(self.place.env(), &self.place.master(to), &request, timeout).await
    }

    async fn wait(
        &self,
        secs: u64,
        what: &str,
        ready: impl Fn(&Value) -> bool,
    ) -> Result<(), String> {
        let env = self.place.env();
        let end = env.now() + Duration::from_secs(secs);
        while env.now() < end {
            let reply = self.request(&json!({"p": "/admin/getCluster"})).await;
            if ready(&reply["body"]) {
                return Ok(());
            }
            env.sleep(Duration::from_millis(250)).await;
        }
        Err(format!("{what} not reached in {secs} s; master 1 printed:\n{}", self.place.printed(1)))
    }
}

/// `application/x-www-form-urlencoded` text of a chapter's query object.
fn form(pairs: &serde_json::Map<String, Value>) -> String {
    let shown = |v: &Value| match v {
        Value::String(s) => s.clone(),
        Value::Bool(b) => if *b { "True" } else { "False" }.to_owned(),
        other => other.to_string(),
    };
    let pairs: Vec<(&str, String)> = pairs.iter().map(|(k, v)| (k.as_str(), shown(v))).collect();
    query(&pairs.iter().map(|(k, v)| (*k, v.as_str())).collect::<Vec<_>>())
}
