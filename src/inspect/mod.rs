//! Judges a cluster that other masters run, without changing it.
//!
//! A *mirror* is a master in memory. It gets its records and reports from the cluster's leader, and applies the
//! daemon's own rules and views to them.
//!
//! Its futures are boxed, so that a program that awaits them does not compile the master a second time.
//!
//! Invariant: masters are reached only through `nodes::go_master`, and nodes only from within `sandbox.rs`.

mod catalog;
mod comparison;
mod evidence;
mod nodes;
mod releases;
mod sandbox;
mod source;
mod update;

pub use catalog::Catalog;
pub use comparison::Inventory;
pub use releases::missing_upgrades;
pub use source::{RATE_DEFAULT, Source};

use crate::api::routing::table::find;
use crate::api::service::Service;
use crate::api::{self, Ports};
use crate::config::Config;
use crate::env::{Env, Mono};
use crate::ids::VolumeId;
use crate::limits::HEARTBEAT_INTERVAL;
use crate::master::Master;
use crate::master::mirror::{Freshness, Mirror};
use crate::master::scrub;
use crate::start::consensus;
use evidence::Evidence;
use futures::future::LocalBoxFuture;
use http::Request;
use nodes::Nodes;
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Within this time every live node has reported again, and the leader has rebuilt its lists of partitions.
const SETTLES_WITHIN: Duration = Duration::from_secs(8);

/// The mirror of a cluster.
#[derive(Clone)]
pub struct Inspection {
    service: Arc<Service>,
    mirror: Arc<Mirror>,
}

/// Keeps an [`Inspection`] up to date.
pub struct Feed {
    inspection: Inspection,
    source: Source,
    read_at: Mono,
    pub catalog: Catalog,
    /// Meta nodes whose replicas could not be queried.
    pub unreached: Vec<String>,
}

impl Inspection {
    /// The mirror is empty until its feed has refreshed it.
    ///
    /// # Errors
    /// No leader responds.
    pub fn start(
        env: &Env,
        mut source: Source,
    ) -> LocalBoxFuture<'_, Result<(Self, Feed), String>> {
        Box::pin(async move {
            let (catalog, env) = (Catalog::read(&mut source).await?, sandbox::around(env));
            let read_at = env.now();
            let config = json!({
                "role": "master", "id": "1", "ip": "127.0.0.1", "listen": "17010", "peers": "1:127.0.0.1:17010",
                "replicaPort": sandbox::NO_PORT, "walDir": "wal", "storeDir": "store", "retainLogs": "100",
                "clusterName": catalog.name(),
            });
            let (config, _) =
                Config::parse("inspect", &config.to_string()).map_err(|why| why.to_string())?;
            let master = consensus(env, config).await.map_err(|why| why.to_string())?.master;
            let mirror = master.mirror.get_or_init(Arc::default).clone();
            master.env.spawn("leadership", master.clone().run());
            let _ = master.watch_leadership().wait_for(|it| it.why_not_ready().is_none()).await;
            let inspection = Self { service: Service::new(master), mirror };
            Ok((
                inspection.clone(),
                Feed { inspection, source, read_at, catalog, unreached: Vec::new() },
            ))
        })
    }

    fn master(&self) -> &Arc<Master> {
        &self.service.master
    }

    /// The body of the response to a route, such as `/health?format=json`.
    pub fn get<'a>(&'a self, target: &'a str) -> LocalBoxFuture<'a, String> {
        Box::pin(async move {
            let request = Request::get(target).body(Default::default()).expect("a valid target");
            let (route, peer) =
                (find(request.uri().path()).expect("a route"), ([127, 0, 0, 1], 0).into());
            let response = self.service.answer_from(&self.mirror, route, peer, request).await;
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await;
            String::from_utf8_lossy(&body.unwrap_or_default()).into_owned()
        })
    }

    pub async fn evidence_age(&self) -> Duration {
        let as_of = self.mirror.freshness.read().await.as_of;
        self.master().env.now().since(as_of)
    }

    /// Serves the console and the reading routes in the background. Returns the bound address.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub fn serve<'a>(
        &'a self,
        env: &'a Env,
        addr: SocketAddr,
    ) -> LocalBoxFuture<'a, Result<SocketAddr, String>> {
        Box::pin(async move {
            let served = api::serve(
                env,
                self.master().clone(),
                Ports { api: addr, prof: None, exporter: None },
            );
            served
                .await
                .map(|it| it.addr())
                .map_err(|why| format!("cannot listen on {addr}: {why}"))
        })
    }

    /// Compares the replicas of all data partitions, or those of one volume, at `mib` MiB/s.
    ///
    /// # Errors
    /// The scrub cannot start.
    pub fn scrub(
        &self,
        volume: Option<VolumeId>,
        deep: bool,
        mib: u64,
    ) -> LocalBoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            scrub::once(self.master(), volume, deep, mib).await.map_err(|why| why.to_string())
        })
    }
}

impl Feed {
    /// What an operator should settle before a takeover.
    pub fn obstacles(&self) -> Vec<String> {
        let master = self.inspection.master();
        let upgrades = releases::obstacles(&master.state(), master.reports().old_nodes());
        [self.catalog.obstacles(), upgrades].concat()
    }

    /// Reads the cluster again, which takes 16 s at least. After a failure the earlier evidence stays.
    ///
    /// # Errors
    /// The leader does not respond, or has changed.
    pub fn refresh(&mut self) -> LocalBoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let outcome = self.read().await;
            if let Err(why) = &outcome {
                self.inspection.mirror.freshness.write().await.failure = Some(why.clone());
                // This finds the next leader.
                if let Ok(catalog) = Catalog::read(&mut self.source).await {
                    self.catalog = catalog;
                }
                self.read_at = self.inspection.master().env.now();
            }
            outcome
        })
    }

    async fn read(&mut self) -> Result<(), String> {
        let (master, mirror) = (self.inspection.master(), &self.inspection.mirror);
        master.env.clock.sleep_until(self.read_at + SETTLES_WITHIN).await;
        let as_of = Mono(master.env.now().0 - HEARTBEAT_INTERVAL);
        let nodes = Nodes::read(&mut self.source, master, &self.catalog).await?;
        master.env.sleep(SETTLES_WITHIN).await;
        let after = Catalog::read(&mut self.source).await?;
        // A new leader considers all nodes down until they report.
        if after.raft.term != self.catalog.raft.term {
            return Err("the masters elected a new leader while they were read".into());
        }
        let newest = |it: &Catalog| it.cluster.nodes().map(|it| it.id).max();
        if newest(&after) > newest(&self.catalog) {
            return Err("a node joined while the cluster was read".into());
        }
        (self.read_at, self.unreached) = (master.env.now(), nodes.unreached.clone());
        let mut freshness = mirror.freshness.write().await;
        *mirror.masters.lock() = after.masters();
        let evidence = Evidence { before: &self.catalog, nodes, after: &after };
        update::update(master, evidence).await.map_err(|why| why.to_string())?;
        (*freshness, self.catalog) = (Freshness { as_of, failure: None }, after);
        Ok(())
    }
}
