//! Reads from a Go master.
//!
//! Invariant: only a [`Read`] can be sent. The method proves nothing, because most changing routes accept GET.

use super::one_shot;
use super::pool::Pool;
use crate::env::Env;
use crate::wire::reply::quoted;
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

const RESPONSE_BYTES_MAX: usize = 512 << 20;

/// A request that commits nothing and sends no task.
///
/// Two reading routes are left out on purpose. `/metaPartition/get` encodes a map without its lock, which can crash the
/// leader while a replica is missing. `/admin/getIp` reloads the settings, and can undo a concurrent change.
#[derive(Clone, Copy, Debug)]
pub enum Read<'a> {
    /// `OPTIONS` for a route of cfs-master, which responds with 405, and a Go master with 404. Neither needs a leader.
    Liveness,
    Cluster,
    Settings,
    RaftStatus,
    Topology,
    NodeSets,
    Volumes,
    Volume(&'a str),
    DataPartitions(&'a str),
    MetaPartitions(&'a str),
    DataNode(&'a str),
    MetaNode(&'a str),
    Disk(&'a str, &'a str),
}

impl Read<'_> {
    fn target(self) -> String {
        let (path, query): (&str, &[(&str, &str)]) = match self {
            Self::Liveness => ("/health", &[]),
            Self::Cluster => ("/admin/getCluster", &[]),
            Self::Settings => ("/admin/getClusterValue", &[]),
            Self::RaftStatus => ("/get/raftStatus", &[]),
            Self::Topology => ("/topo/get", &[]),
            Self::NodeSets => ("/nodeSet/list", &[]),
            Self::Volumes => ("/vol/list", &[]),
            Self::Volume(name) => ("/admin/getVol", &[("name", name)]),
            Self::DataPartitions(name) => ("/client/partitions", &[("name", name)]),
            Self::MetaPartitions(name) => ("/client/metaPartitions", &[("name", name)]),
            Self::DataNode(addr) => ("/dataNode/get", &[("addr", addr)]),
            Self::MetaNode(addr) => ("/metaNode/get", &[("addr", addr)]),
            Self::Disk(addr, path) => ("/disk/detail", &[("addr", addr), ("disk", path)]),
        };
        match form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish() {
            query if query.is_empty() => path.to_owned(),
            query => format!("{path}?{query}"),
        }
    }
}

/// The envelope of a response.
#[derive(Deserialize)]
pub struct Reply {
    pub code: i32,
    pub msg: String,
    pub data: Box<RawValue>,
}

/// The replies in the response, at least one. [`Read::Settings`] has one for each name that the cluster has had.
///
/// # Errors
/// The master cannot be reached, has no leader, or is no master.
pub async fn read(
    env: &Env,
    addr: &str,
    read: Read<'_>,
    within: Duration,
) -> Result<Vec<Reply>, String> {
    let failed = |why: String| format!("{addr}{}: {why}", read.target());
    let response = send(env, addr, read, within).await.map_err(failed)?;
    if matches!(read, Read::NodeSets) && response.status() == StatusCode::NOT_FOUND {
        return Err(format!(
            "the master at {addr} is older than v3.4.0: upgrade the cluster through v3.4.0 and \
             v3.5.0 first"
        ));
    }
    let replies = serde_json::Deserializer::from_slice(response.body()).into_iter();
    replies.collect::<Result<Vec<Reply>, _>>().ok().filter(|it| !it.is_empty()).ok_or_else(|| {
        let body = quoted(String::from_utf8_lossy(response.body()).trim());
        failed(format!("unexpected response ({}): {body}", response.status()))
    })
}

/// Something that is not cfs-master serves HTTP at this master's address.
pub async fn responds(env: &Env, addr: &str, within: Duration) -> bool {
    send(env, addr, Read::Liveness, within)
        .await
        .is_ok_and(|it| it.status() == StatusCode::NOT_FOUND)
}

async fn send(
    env: &Env,
    addr: &str,
    read: Read<'_>,
    within: Duration,
) -> Result<Response<Bytes>, String> {
    let method = if matches!(read, Read::Liveness) { Method::OPTIONS } else { Method::GET };
    let request = Request::builder()
        .method(method)
        .uri(read.target())
        .header("Host", addr)
        .header("User-Agent", "cfs-master");
    let request = request.body(Default::default()).map_err(|why| why.to_string())?;
    let exchange = async {
        let pool = Pool::new(addr.to_owned(), Arc::new(Semaphore::new(0)));
        let stream = pool.connect(env).await.map_err(|why| why.to_string())?;
        one_shot::exchange(stream, request, RESPONSE_BYTES_MAX).await.map_err(|why| why.to_string())
    };
    env.until(env.now() + within, exchange).await.map_err(|why| why.to_string())?
}
