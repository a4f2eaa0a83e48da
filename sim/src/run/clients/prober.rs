//! A client that asks the leader for the cluster every few seconds, and knows when it was last
//! answered.

use crate::http;
use crate::run::setup::cluster::{Cluster, master_addr};
use ::http::{Method, StatusCode};
use bytes::Bytes;
use cfs_master::env::Env;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const ASKS_EVERY: Duration = Duration::from_secs(3);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// When the leader last answered. Cheap to clone.
#[derive(Clone, Default)]
pub struct Prober(Arc<Mutex<Duration>>);

impl Prober {
    /// Asks from a host of its own, until the run ends.
    pub fn start(&self, cluster: &Cluster) {
        let world = cluster.world();
        let host = world.add_host("prober", IpAddr::from([10, 0, 9, 220]));
        let (prober, cluster) = (self.clone(), cluster.clone());
        world.boot(host, |env| async move {
            loop {
                env.sleep(ASKS_EVERY).await;
                if let Some((leader, _)) = cluster.ready_leader() {
                    prober.ask(&env, leader, &cluster).await;
                }
            }
        });
    }

    async fn ask(&self, env: &Env, leader: usize, cluster: &Cluster) {
        let by = env.now() + ANSWER_WITHIN;
        let (addr, path) = (master_addr(leader), "/admin/getCluster");
        let answer = http::call(env, &addr, Method::GET, path, Bytes::new(), by, by).await;
        if answer.is_ok_and(|answer| answer.status == StatusCode::OK) {
            *self.0.lock().expect("lock") = cluster.world().now();
        }
    }

    pub fn answered_at(&self) -> Duration {
        *self.0.lock().expect("lock")
    }
}
