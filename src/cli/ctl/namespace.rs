//! The directories and inodes of a volume, read from its meta nodes at a limited rate.

mod walk;

pub use walk::{Entry, Page, Walk};

use super::Ctl;
use super::request::to;
use cfs_master::env::tokio::production;
use cfs_master::ids::PartitionId;
use cfs_master::nodes::{CallError, NodeClient, Shared};
use cfs_master::wire::{opcode::Opcode, packet::Packet, result_code::ResultCode};
use clap::Args;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Rounds over the hosts of a partition. Together they outlast an election.
const ROUNDS: u32 = 5;
const ROUND_PAUSE: Duration = Duration::from_secs(2);
const RESPONDS_WITHIN: Duration = Duration::from_secs(10);
/// Requests to a partition that has failed all rounds fail at once for this long.
const SKIPPED_FOR: Duration = Duration::from_mins(5);

#[derive(Args, Clone, Copy)]
pub struct Pace {
    /// Requests per second to the meta nodes, which must be reachable from this machine.
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub rate: u32,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Partition {
    #[serde(rename = "PartitionID")]
    pub id: u64,
    start: u64,
    members: Vec<String>,
    /// The host that responded last.
    leader_addr: RefCell<String>,
    #[serde(skip)]
    failed: RefCell<Option<(Instant, String)>>,
}

pub struct Namespace {
    volume: String,
    /// By their first inode.
    partitions: Vec<Partition>,
    nodes: BTreeMap<String, Arc<NodeClient>>,
    interval: Duration,
    next_turn: Cell<Instant>,
}

impl Drop for Namespace {
    fn drop(&mut self) {
        self.nodes.values().for_each(|it| it.stop());
    }
}

impl Namespace {
    pub async fn open(ctl: &Ctl, volume: &str, pace: Pace) -> Result<Self, String> {
        Self::of(volume, ctl.read(to("/client/metaPartitions").with("name", volume)).await?, pace)
    }

    pub fn of(volume: &str, mut partitions: Vec<Partition>, pace: Pace) -> Result<Self, String> {
        if partitions.is_empty() {
            return Err(format!("volume {volume} has no meta partition"));
        }
        partitions.sort_by_key(|it| it.start);
        let (env, mut nodes) = (production(), BTreeMap::new());
        let shared = Arc::new(Shared::new(&env, env.wall().secs(), || true));
        for addr in partitions.iter().flat_map(|it| &it.members) {
            nodes
                .entry(addr.clone())
                .or_insert_with(|| NodeClient::start(env.clone(), addr.clone(), shared.clone()));
        }
        Ok(Self {
            volume: volume.into(),
            partitions,
            nodes,
            interval: Duration::from_secs(1) / pace.rate,
            next_turn: Cell::new(Instant::now()),
        })
    }

    pub fn partition_of(&self, inode: u64) -> &Partition {
        &self.partitions[self.partitions.partition_point(|it| it.start <= inode).saturating_sub(1)]
    }

    /// Sends a request that is safe to retry to the partition of an inode. `None`: the inode does not exist.
    pub async fn call<T: DeserializeOwned>(
        &self,
        opcode: Opcode,
        inode: u64,
        mut body: Value,
    ) -> Result<Option<T>, String> {
        let partition = self.partition_of(inode);
        if let Some((_, why)) =
            partition.failed.borrow().as_ref().filter(|it| it.0.elapsed() < SKIPPED_FOR)
        {
            return Err(why.clone());
        }
        (body["vol"], body["pid"]) = (json!(self.volume), json!(partition.id));
        let request =
            Packet::request(opcode, 0, PartitionId(partition.id), body.to_string().into());
        let mut why = String::new();
        for round in 0..ROUNDS {
            if round > 0 {
                sleep(ROUND_PAUSE).await;
            }
            let mut hosts = Vec::from_iter(&partition.members);
            hosts.sort_by_key(|it| **it != *partition.leader_addr.borrow());
            for host in hosts {
                let turn = self.next_turn.get().max(Instant::now());
                self.next_turn.set(turn + self.interval);
                sleep_until(turn).await;
                let error =
                    match timeout(RESPONDS_WITHIN, self.nodes[host].call_plain(request.clone()))
                        .await
                    {
                        Ok(Ok(reply)) => {
                            partition.leader_addr.borrow_mut().clone_from(host);
                            return serde_json::from_slice(&reply.data)
                                .map(Some)
                                .map_err(|why| format!("unexpected response from {host}: {why}"));
                        }
                        Ok(Err(CallError::Refused { code: ResultCode::NOT_EXIST_ERR, .. })) => {
                            return Ok(None);
                        }
                        // The cause stands behind the text of v3.5.3.
                        Ok(Err(error)) => {
                            error.to_string().rsplit(": ").next().unwrap_or_default().to_owned()
                        }
                        Err(_) => "no response".to_owned(),
                    };
                why = format!("meta partition {} is unavailable ({host}: {error})", partition.id);
            }
        }
        partition.failed.replace(Some((Instant::now(), why.clone())));
        Err(why)
    }
}
