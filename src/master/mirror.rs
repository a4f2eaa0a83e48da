//! A master that only mirrors a cluster of other masters, for `cfs-master inspect`. It runs no leader tasks.

use super::Master;
use super::nodes::probe::accepts;
use super::replicas::replica::Replicas;
use crate::env::Mono;
use crate::go::json;
use crate::ids::PartitionId;
use crate::model::PartitionKind;
use crate::nodes::CallError;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::capability::RAFT_STATUS;
use crate::plan::cluster::partition::{Partition, life};
use crate::plan::cluster::replica_life::Life;
use crate::plan::cluster::reports::NodeKey;
use crate::view::masters::MasterView;
use crate::wire::opcode::Opcode;
use crate::wire::report::MetaPartitionLoadResponse;
use crate::wire::request::MetaPartitionRequest;
use crate::wire::task::Subject;
use futures::future::join_all;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::RwLock;

const RESPONDS_WITHIN: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct Mirror {
    /// The masters of the cluster.
    pub masters: Mutex<Vec<MasterView>>,
    /// Locked for writing during an update, so that no request sees new records with old reports.
    pub freshness: RwLock<Freshness>,
}

#[derive(Default)]
pub(crate) struct Freshness {
    /// No live node's report is older.
    pub as_of: Mono,
    /// Why the last refresh has failed.
    pub failure: Option<String>,
}

/// The masters that are down by the evidence, or accept no connection now.
pub(crate) async fn silent_masters(master: &Master) -> Vec<String> {
    let silent = |it: MasterView| async move {
        (!it.active || !accepts(master, &it.addr).await).then_some(it.addr)
    };
    join_all(master.members().into_iter().map(silent)).await.into_iter().flatten().collect()
}

/// The nodes that no longer serve a replica which they share with the `stopping` ones, and why. A heartbeat would change
/// a node, so each replica is queried.
pub(crate) async fn silent_witnesses(
    master: &Master,
    nodes: BTreeSet<NodeKey>,
    stopping: &[&str],
) -> BTreeMap<NodeKey, String> {
    let silent = |node: NodeKey| async {
        let queried = master
            .env
            .until(master.env.now() + RESPONDS_WITHIN, query(master, &node, stopping))
            .await;
        queried
            .unwrap_or_else(|_| Err("it does not respond in time".into()))
            .err()
            .map(|why| (node, why))
    };
    let staying = nodes.into_iter().filter(|it| !stopping.contains(&&*it.1));
    join_all(staying.map(silent)).await.into_iter().flatten().collect()
}

async fn query(master: &Master, (kind, addr): &NodeKey, stopping: &[&str]) -> Result<(), String> {
    fn shared<P: Partition>(
        cluster: &Cluster<'_>,
        it: &P,
        addr: &str,
        stopping: &[&str],
    ) -> Option<PartitionId> {
        (stopping.iter().any(|host| it.has_host(host)) && life(cluster, it, addr) == Life::Live)
            .then(|| it.id())
    }
    if !accepts(master, addr).await {
        return Err("it accepts no connection".into());
    }
    let (moment, reports) = (master.moment(), master.reports());
    let (cluster, state) = (moment.view(&reports), &moment.state);
    if *kind == PartitionKind::Meta {
        RAFT_STATUS.require(&reports, [addr]).map_err(|why| why.to_string())?;
    }
    let mut ids = Vec::from_iter(
        state.data_partitions_on(addr).filter_map(|it| shared(&cluster, &**it, addr, stopping)),
    );
    ids.extend(
        state.meta_partitions_on(addr).filter_map(|it| shared(&cluster, &**it, addr, stopping)),
    );
    for id in ids {
        let serves = match kind {
            PartitionKind::Data => Replicas { master, id }.applied(addr).await.is_ok(),
            PartitionKind::Meta => meta_replica(master, addr, id)
                .await
                .is_ok_and(|it| it.is_some_and(|it| is_available(&it))),
        };
        if !serves {
            return Err(format!("it does not serve partition {id}"));
        }
    }
    Ok(())
}

/// A node that sends no usable response.
pub(crate) struct Unreached;

/// What a meta node says of its replica. `None`: it has none.
pub(crate) async fn meta_replica(
    master: &Master,
    addr: &str,
    id: PartitionId,
) -> Result<Option<MetaPartitionLoadResponse>, Unreached> {
    let request = MetaPartitionRequest { partition_id: id };
    let call = master.call(addr, Opcode::LOAD_META_PARTITION, Subject::MetaPartition(id), request);
    match master.env.until(master.env.now() + RESPONDS_WITHIN, call).await {
        Ok(Ok(body)) => json::from_slice(&body).map(Some).map_err(|_| Unreached),
        Ok(Err(CallError::Refused { .. })) => Ok(None),
        _ => Err(Unreached),
    }
}

pub(crate) fn is_available(replica: &MetaPartitionLoadResponse) -> bool {
    let status = &replica.raft_info.raft_status;
    !status.stopped && !status.restoring_snapshot
}
