//! A mount of v3.5.3: which masters it asks, when it refreshes, and the operations of its application.

use super::open_file::OpenFile;
use super::selector::{Partition, Selector};
use crate::checks::Invariant;
use crate::checks::Violation;
use crate::nodes::Fleet;
use crate::run::setup::cluster::{Cluster, master_addr};
use crate::world::entropy::Stream;
use crate::{http, tally};
use ::http::{Method, StatusCode};
use bytes::Bytes;
use cfs_master::env::Env;
use serde_json::Value;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Mutex;
use std::time::Duration;

pub const WRITES_EVERY: Duration = Duration::from_secs(1);
pub const REFRESHES_EVERY: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(30);
pub const MOUNTS_WITHIN: Duration = Duration::from_secs(5);
const OPEN_FILES_MAX: usize = 3;

pub struct Mount {
    pub cluster: Cluster,
    pub env: Env,
    pub volume: String,
    /// The IP address that it tells the masters, if it runs on a data node's machine.
    pub beside: Option<String>,
    pub stream: Stream,
}

/// What a running mount knows.
pub struct Mounted {
    pub selector: Selector,
    reads_followers: bool,
    files: BTreeMap<u64, OpenFile>,
}

impl Mounted {
    pub fn refresh(&mut self, view: Vec<Partition>) {
        self.files.values_mut().for_each(|it| it.refresh(&view));
        self.selector.refresh(view);
    }

    /// Writes a new file, and uses the open ones. An append to one of those falls back to a new extent, so it fails no sooner.
    fn work(&mut self, fleet: &Fleet) -> Result<(), String> {
        let Some(partition) = self.selector.write(fleet) else {
            let known = Vec::from_iter(self.selector.partitions.iter().map(|it| it.id));
            return Err(format!("a write fails; the mount has partitions {known:?}"));
        };
        tally::count("mount/writes");
        if self.files.len() < OPEN_FILES_MAX {
            self.files.entry(partition.id).or_insert_with(|| OpenFile::new(partition));
        }
        self.files.values_mut().try_for_each(|it| it.work(fleet, self.reads_followers))
    }
}

impl Mount {
    /// Fetches the settings, the volume and its partitions.
    pub async fn start(&mut self) -> Result<Mounted, Violation> {
        let own = self.ask("/admin/getIp", 0).await?;
        let volume = self.ask(&format!("/admin/getVol?name={}", self.volume), 0).await?;
        if self.beside.is_some() {
            self.ask(&format!("/client/volStat?name={}&version=1&clientVer=", self.volume), 0)
                .await?;
        }
        let class = volume["VolStorageClass"].as_u64().unwrap_or_default();
        let stream = Stream::new(self.stream.next_u64(), &["selector"]);
        let mut selector = Selector::new(class, own["Ip"].as_str().unwrap_or_default(), stream);
        selector.takes_fastest = volume["DpSelectorName"] == "kfaster";
        selector.refresh(self.view().await?);
        tally::count("mount/starts");
        Ok(Mounted {
            selector,
            reads_followers: volume["FollowerRead"] == true,
            files: BTreeMap::new(),
        })
    }

    /// O17: works and refreshes until something fails.
    pub async fn work(mut self) -> Result<Infallible, Violation> {
        let mounted = Mutex::new(self.start().await?);
        let (env, cluster) = (self.env.clone(), self.cluster.clone());
        let writes = async {
            loop {
                mounted
                    .lock()
                    .expect("lock")
                    .work(cluster.fleet())
                    .map_err(|it| Violation::new(Invariant::O17, it))?;
                env.sleep(WRITES_EVERY).await;
            }
        };
        let refreshes = async {
            let mut next = env.now();
            loop {
                next = next + REFRESHES_EVERY;
                env.clock.sleep_until(next).await;
                let view = self.view().await?;
                mounted.lock().expect("lock").refresh(view);
            }
        };
        tokio::select! {
            biased;
            failed = writes => failed,
            failed = refreshes => failed,
        }
    }

    /// From a random master.
    pub async fn view(&mut self) -> Result<Vec<Partition>, Violation> {
        let first = self.stream.below(self.cluster.masters().len() as u64) as usize;
        let mut view = self.ask(&format!("/client/partitions?name={}", self.volume), first).await?;
        serde_json::from_value(view["DataPartitions"].take()).map_err(|why| {
            Violation::new(Invariant::O17, format!("a mount gets no partitions: {why}"))
        })
    }

    /// Asks this master, and then all in order, until one responds with status 200.
    pub async fn ask(&self, target: &str, first: usize) -> Result<Value, Violation> {
        let headers = Vec::from_iter(
            self.beside.iter().flat_map(|it| [("X-Forwarded-For", &**it), ("X-Real-Ip", it)]),
        );
        for master in [first].into_iter().chain(0..self.cluster.masters().len()) {
            let (server, by) = (master_addr(master), self.env.now() + TIMEOUT);
            let answer = http::call_with(
                &self.env,
                &server,
                (Method::GET, &headers),
                target,
                Bytes::new(),
                by,
                by,
            )
            .await;
            if let Some(answer) = answer.ok().filter(|it| it.status == StatusCode::OK) {
                let mut reply: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
                if reply["code"] == 0 {
                    return Ok(reply["data"].take());
                }
                break;
            }
        }
        Err(Violation::new(Invariant::O17, format!("no master serves {target}")))
    }
}
