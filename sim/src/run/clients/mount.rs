//! O17: mounts of v3.5.3 start quickly, get no outdated views, and can write a new file every second.

use super::selector::{Partition, Selector};
use crate::checks::Violation;
use crate::http;
use crate::run::cluster::{master_addr, Cluster};
use crate::tally;
use crate::world::entropy::Stream;
use ::http::{Method, StatusCode};
use bytes::Bytes;
use cfs_master::env::Env;
use serde_json::Value;
use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;

const WRITES_EVERY: Duration = Duration::from_secs(1);
const REFRESHES_EVERY: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(30);
pub const MOUNTS_WITHIN: Duration = Duration::from_secs(5);
/// Moves assume that no client uses older hosts, by the manual.
const VIEW_AGE_MAX: Duration = Duration::from_secs(130);

pub struct Mount {
    pub cluster: Cluster,
    pub env: Env,
    pub volume: String,
    pub stream: Stream,
}

impl Mount {
    /// Fetches the settings, the volume and its partitions.
    pub async fn start(&mut self) -> Result<Selector, Violation> {
        self.ask("/admin/getIp", 0).await?;
        let volume = self.ask(&format!("/admin/getVol?name={}", self.volume), 0).await?;
        let class = volume["VolStorageClass"].as_u64().unwrap_or_default();
        let mut selector = Selector::new(class, Stream::new(self.stream.next_u64(), &["selector"]));
        selector.refresh(self.view().await?);
        tally::count("mount/starts");
        Ok(selector)
    }

    /// Writes and refreshes until something fails.
    pub async fn work(mut self) -> Result<Infallible, Violation> {
        let selector = Mutex::new(self.start().await?);
        let (env, cluster, volume) = (self.env.clone(), self.cluster.clone(), self.volume.clone());
        let writes = async {
            while selector.lock().expect("lock").write(cluster.fleet()) {
                tally::count("mount/writes");
                env.sleep(WRITES_EVERY).await;
            }
            let known =
                Vec::from_iter(selector.lock().expect("lock").partitions.iter().map(|it| it.id));
            Err(Violation::new(
                "O17",
                format!("a write to {volume} fails; the mount has partitions {known:?}"),
            ))
        };
        let refreshes = async {
            let mut next = env.now();
            loop {
                next = next + REFRESHES_EVERY;
                env.clock.sleep_until(next).await;
                let view = self.view().await?;
                selector.lock().expect("lock").refresh(view);
            }
        };
        tokio::select! {
            biased;
            failed = writes => failed,
            failed = refreshes => failed,
        }
    }

    /// From a random master.
    async fn view(&mut self) -> Result<Vec<Partition>, Violation> {
        let first = self.stream.below(self.cluster.masters().len() as u64) as usize;
        let mut view = self.ask(&format!("/client/partitions?name={}", self.volume), first).await?;
        serde_json::from_value(view["DataPartitions"].take())
            .map_err(|why| Violation::new("O17", format!("a mount gets no partitions: {why}")))
    }

    /// Asks this master, and then all in order, until one responds with status 200.
    async fn ask(&self, target: &str, first: usize) -> Result<Value, Violation> {
        for master in [first].into_iter().chain(0..self.cluster.masters().len()) {
            let (server, by) = (master_addr(master), self.env.now() + TIMEOUT);
            let answer =
                http::call(&self.env, &server, Method::GET, target, Bytes::new(), by, by).await;
            let Some(answer) = answer.ok().filter(|it| it.status == StatusCode::OK) else {
                continue;
            };
            if answer.view_age + REFRESHES_EVERY > VIEW_AGE_MAX {
                return Err(Violation::new(
                    "O17",
                    format!("{server} serves a view of age {:?}", answer.view_age),
                ));
            }
            return Ok(
                serde_json::from_slice::<Value>(&answer.body).unwrap_or_default()["data"].take()
            );
        }
        Err(Violation::new("O17", format!("no master serves {target}")))
    }
}
