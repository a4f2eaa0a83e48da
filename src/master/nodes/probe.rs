//! A second opinion on nodes that send no heartbeats: can any master connect to them?

use crate::master::Master;
use crate::model::PartitionKind;
use crate::nodes::pool::Pool;
use bytes::Bytes;
use futures::future::{join, join_all};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The errand begins with this, followed by the node's address.
pub(crate) const ERRAND: &str = "probe ";
const CONNECTS: &[u8] = b"connects";
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// Only registered nodes are tried.
async fn connects(master: &Master, addr: &str) -> bool {
    let is_node = [PartitionKind::Data, PartitionKind::Meta]
        .into_iter()
        .any(|kind| master.state().peer(kind, addr).is_some());
    let (env, pool) = (&master.env, Pool::new(addr.to_owned(), Arc::new(Semaphore::new(0))));
    is_node && matches!(env.until(env.now() + CONNECT_WITHIN, pool.connect(env)).await, Ok(Ok(_)))
}

pub(crate) async fn answer(master: Option<Arc<Master>>, errand: Bytes) -> Option<Bytes> {
    let addr = std::str::from_utf8(&errand).ok()?.strip_prefix(ERRAND)?;
    Some(Bytes::from_static(if connects(&*master?, addr).await { CONNECTS } else { b"fails" }))
}

/// For each node, whether some master has connected to it. A master that does not answer has no say.
pub(crate) async fn by_all_masters(master: &Master, nodes: Vec<String>) -> BTreeMap<String, bool> {
    let by = master.env.now() + 2 * CONNECT_WITHIN;
    let probe = |addr: String| async move {
        let errand = &Bytes::from(format!("{ERRAND}{addr}"));
        let others = master.members().into_iter().filter(|it| it.active && !it.leads).map(
            |other| async move {
                master
                    .raft()
                    .send_errand(&other.addr, errand.clone(), by)
                    .await
                    .is_ok_and(|it| it == CONNECTS)
            },
        );
        let (own, others) = join(connects(master, &addr), join_all(others)).await;
        (addr, own || others.contains(&true))
    };
    join_all(nodes.into_iter().map(probe)).await.into_iter().collect()
}
