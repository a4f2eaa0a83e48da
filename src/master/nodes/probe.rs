//! A second opinion on nodes that send no heartbeats: can any master connect to them, or do they try to register?

use crate::env::Mono;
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
const RETRIES_WITHIN: Duration = Duration::from_secs(60);

/// When the registration of a known node was last refused. Such a node runs and retries, but does not listen yet.
#[derive(Default)]
pub(crate) struct Refused(BTreeMap<String, Mono>);

pub(crate) fn note_refused(master: &Master, addr: &str) {
    if is_node(master, addr) {
        master.live().refused.0.insert(addr.to_owned(), master.env.now());
    }
}

fn is_refused(master: &Master, addr: &str) -> bool {
    master.live().refused.0.get(addr).is_some_and(|at| master.env.now().since(*at) < RETRIES_WITHIN)
}

fn is_node(master: &Master, addr: &str) -> bool {
    [PartitionKind::Data, PartitionKind::Meta]
        .into_iter()
        .any(|kind| master.state().peer(kind, addr).is_some())
}

/// Only registered nodes are tried.
async fn connects(master: &Master, addr: &str) -> bool {
    is_node(master, addr) && accepts(master, addr).await
}

pub(crate) async fn accepts(master: &Master, addr: &str) -> bool {
    let (env, pool) = (&master.env, Pool::new(addr.to_owned(), Arc::new(Semaphore::new(0))));
    matches!(env.until(env.now() + CONNECT_WITHIN, pool.connect(env)).await, Ok(Ok(_)))
}

pub(crate) async fn answer(master: Option<Arc<Master>>, errand: Bytes) -> Option<Bytes> {
    let addr = std::str::from_utf8(&errand).ok()?.strip_prefix(ERRAND)?;
    Some(Bytes::from_static(if connects(&*master?, addr).await { CONNECTS } else { b"fails" }))
}

/// For each node, whether it is known to run. A master that does not answer has no say.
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
        let runs = own || others.contains(&true) || is_refused(master, &addr);
        (addr, runs)
    };
    join_all(nodes.into_iter().map(probe)).await.into_iter().collect()
}
