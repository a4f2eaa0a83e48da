//! The leader of the inspected cluster, read one request at a time and at a limited rate.

use crate::env::{Env, Mono};
use crate::go::{List, json};
use crate::ids::{NodeId, PartitionId};
use crate::nodes::go_master::{self, Read, Reply};
use crate::wire::reply::{code, quoted};
use crate::wire::report::RaftStatus;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Requests per second, unless the operator says otherwise.
pub const RATE_DEFAULT: u32 = 20;
const RESPONDS_WITHIN: Duration = Duration::from_secs(30);
const FOLLOWERS_RESPOND_WITHIN: Duration = Duration::from_millis(700);
/// The subject has been deleted since it was listed, or has no partitions.
const ABSENT: [i32; 4] = [
    code::VOL_NOT_EXISTS,
    code::DATA_NODE_NOT_EXISTS,
    code::META_NODE_NOT_EXISTS,
    code::NO_AVAIL_DATA_PARTITION,
];

pub struct Source {
    env: Env,
    /// The one that is read comes first.
    masters: Vec<String>,
    interval: Duration,
    next_at: Mono,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct ClusterView {
    pub name: String,
    pub leader_addr: String,
    pub applied: u64,
    #[serde(rename = "MaxDataPartitionID")]
    pub last_data_partition: PartitionId,
    pub master_nodes: List<Listed>,
    pub data_nodes: List<Listed>,
    pub meta_nodes: List<Listed>,
}

impl ClusterView {
    pub fn nodes(&self) -> impl Iterator<Item = &Listed> {
        self.data_nodes.iter().chain(&self.meta_nodes)
    }
}

#[derive(Clone, Deserialize)]
pub(super) struct Listed {
    #[serde(rename = "ID")]
    pub id: NodeId,
    #[serde(rename = "Addr")]
    pub addr: String,
}

impl Source {
    /// `masters`: at least one. `rate`: requests per second.
    pub fn new(env: &Env, masters: Vec<String>, rate: u32) -> Self {
        Self {
            env: env.clone(),
            masters,
            interval: Duration::from_secs(1) / rate.max(1),
            next_at: env.now(),
        }
    }

    /// Turns to the leader, because a follower's lists of partitions can be five minutes old.
    pub(super) async fn find_leader(&mut self) -> Result<ClusterView, String> {
        let mut failures = Vec::new();
        while failures.len() < self.masters.len() {
            match self.get::<ClusterView>(Read::Cluster).await {
                Ok(view) => {
                    let others = view
                        .master_nodes
                        .iter()
                        .map(|it| &it.addr)
                        .filter(|it| **it != view.leader_addr);
                    self.masters = [&view.leader_addr].into_iter().chain(others).cloned().collect();
                    return Ok(view);
                }
                Err(why) => failures.push(why),
            }
            self.masters.rotate_left(1);
        }
        Err(failures.join("; "))
    }

    /// A Go leader marks all followers inactive at each election timeout, until their next response.
    pub(super) async fn raft_status(&mut self) -> Result<RaftStatus, String> {
        let mut status: RaftStatus = self.get(Read::RaftStatus).await?;
        if status.replicas.iter().flatten().any(|(id, it)| !it.active && *id != status.leader) {
            self.env.sleep(FOLLOWERS_RESPOND_WITHIN).await;
            status = self.get(Read::RaftStatus).await?;
        }
        Some(status)
            .filter(|it| it.replicas.is_some())
            .ok_or_else(|| format!("{} no longer leads", self.masters[0]))
    }

    pub(super) async fn get<T: DeserializeOwned>(&mut self, read: Read<'_>) -> Result<T, String> {
        self.find(read).await?.ok_or_else(|| format!("{read:?} changed while it was read: retry"))
    }

    /// `None`: the subject is absent.
    pub(super) async fn find<T: DeserializeOwned>(
        &mut self,
        read: Read<'_>,
    ) -> Result<Option<T>, String> {
        Ok(self.all(read).await?.pop())
    }

    pub(super) async fn all<T: DeserializeOwned>(
        &mut self,
        read: Read<'_>,
    ) -> Result<Vec<T>, String> {
        let (env, addr) = (&self.env, &self.masters[0]);
        env.clock.sleep_until(self.next_at).await;
        let began = env.now();
        let replies = go_master::read(env, addr, read, RESPONDS_WITHIN).await;
        // Some requests scan all partitions. The leader then rests as long as it has worked.
        let worked = if replies.is_ok() { env.now().since(began) } else { Duration::ZERO };
        self.next_at = began + self.interval.max(2 * worked);
        let decode = |it: &Reply| match it.code {
            0 => json::from_str(it.data.get()).map_err(|why| format!("{addr}: {read:?}: {why}")),
            _ => Err(format!("{addr} refuses {read:?}: {}", quoted(&it.msg))),
        };
        // A disk has no code of its own.
        let is_absent = |it: &Reply| {
            ABSENT.contains(&it.code) || (it.code != 0 && matches!(read, Read::Disk(..)))
        };
        replies?.iter().filter(|it| !is_absent(it)).map(decode).collect()
    }
}
