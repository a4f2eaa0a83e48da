//! Asks the storage nodes what they hold, in place of a master.

use crate::api::connection::posts;
use crate::env::Env;
use crate::model::PartitionKind;
use crate::nodes::{NodeClient, Shared, encode, new_task};
use crate::wire::opcode::Opcode;
use crate::wire::report::{
    DataNodeHeartbeatResponse, MetaNodeHeartbeatResponse, ReplicaReport, Response,
};
use crate::wire::request::HeartBeatRequest;
use crate::wire::task::{EncodedTask, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// A node that has not answered is asked again after this time.
const ASKS_EVERY: Duration = Duration::from_secs(5);

/// A storage node: what it holds, and its address.
pub type NodeKey = (PartitionKind, String);

/// What nodes have answered.
#[derive(Default)]
pub struct Census {
    pub data: BTreeMap<String, DataNodeHeartbeatResponse>,
    pub meta: BTreeMap<String, MetaNodeHeartbeatResponse>,
    /// Nodes that have not.
    pub silent: BTreeSet<NodeKey>,
}

impl Census {
    fn has(&self, (kind, addr): &NodeKey) -> bool {
        match kind {
            PartitionKind::Data => self.data.contains_key(addr),
            PartitionKind::Meta => self.meta.contains_key(addr),
        }
    }

    /// The nodes that have replicas, and name the raft members of none. Old releases do not.
    pub fn without_members(&self) -> Vec<&str> {
        fn lack(replicas: &[impl ReplicaReport]) -> bool {
            !replicas.is_empty() && replicas.iter().all(|it| it.members().is_empty())
        }
        let data = self.data.iter().map(|(addr, it)| (addr, lack(&it.partition_reports)));
        let meta = self.meta.iter().map(|(addr, it)| (addr, lack(&it.meta_partition_reports)));
        data.chain(meta).filter_map(|(addr, lacks)| lacks.then_some(addr.as_str())).collect()
    }

    /// The members of all raft groups that were told of.
    fn members(&self) -> BTreeSet<NodeKey> {
        let data = self.data.values().flat_map(|report| report.partition_reports.iter());
        let data =
            data.flat_map(|it| it.local_peers.iter().map(|peer| (PartitionKind::Data, peer)));
        let meta = self.meta.values().flat_map(|report| report.meta_partition_reports.iter());
        let meta =
            meta.flat_map(|it| it.local_peers.iter().map(|peer| (PartitionKind::Meta, peer)));
        data.chain(meta).map(|(kind, peer)| (kind, peer.addr.clone())).collect()
    }
}

/// Asks these nodes, and all that share a raft group with them. `own`: the address by which the nodes
/// know the master. Ends when all have answered, or after `within`.
///
/// # Errors
/// `listen` cannot be bound: a master runs, for example.
pub async fn take(
    env: &Env,
    (listen, own): (SocketAddr, &str),
    nodes: BTreeSet<NodeKey>,
    within: Duration,
) -> io::Result<Census> {
    let listener = env.network.listen(listen).await?;
    let (send, mut answers) = mpsc::unbounded_channel();
    let taking = env.spawn("node answers", posts::take(env.clone(), listener, send));
    let shared = Arc::new(Shared::new(env, env.wall().secs(), || true));
    let (mut census, until) = (Census { silent: nodes, ..Census::default() }, env.now() + within);
    while !census.silent.is_empty() && env.now() < until {
        for (kind, addr) in &census.silent {
            let client = NodeClient::start(env.clone(), addr.clone(), shared.clone());
            let task = heartbeat(env, *kind, addr, own);
            env.spawn("ask a node", async move {
                // Its answer comes as a post, or not at all.
                let _ = client.call(&task).await;
                client.stop();
            });
        }
        let again = (env.now() + ASKS_EVERY).min(until);
        while let Ok(Some(task)) = env.until(again, answers.recv()).await {
            match task.response {
                Ok(Response::DataNodeHeartbeat(report)) => {
                    census.data.insert(task.operator_addr, *report);
                }
                Ok(Response::MetaNodeHeartbeat(report)) => {
                    census.meta.insert(task.operator_addr, *report);
                }
                _ => {}
            }
            let before = std::mem::take(&mut census.silent);
            let known = census.members().into_iter().chain(before.iter().cloned());
            census.silent = known.filter(|node| !census.has(node)).collect();
            // Nodes that only others have told of are asked at once.
            if census.silent.is_empty() || !census.silent.is_subset(&before) {
                break;
            }
        }
    }
    taking.abort();
    Ok(census)
}

fn heartbeat(env: &Env, kind: PartitionKind, addr: &str, own: &str) -> EncodedTask {
    let opcode = match kind {
        PartitionKind::Data => Opcode::DATA_NODE_HEARTBEAT,
        PartitionKind::Meta => Opcode::META_NODE_HEARTBEAT,
    };
    let (curr_time, master_addr) = (env.wall().secs(), own.to_owned());
    let request = HeartBeatRequest { curr_time, master_addr, ..Default::default() };
    new_task(env, addr, opcode, Subject::Node, encode(&request))
}
