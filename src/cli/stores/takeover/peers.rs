//! What runs on the other masters' machines before a takeover.
//!
//! The Go masters still have all their ports. So a command that has passed its checks listens on a port of its own, and
//! sends the cluster's name to whoever connects.

use super::offers::{at_port, call, own_socket};
use super::site::Site;
use super::{GO_RESPONDS_WITHIN, POLL_INTERVAL};
use cfs_master::env::{Env, Listener};
use cfs_master::inspect::Catalog;
use cfs_master::nodes::go_master;
use cfs_master::quorum::Quorum;
use futures::future::join_all;
use std::convert::Infallible;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;
use tokio::io::AsyncWriteExt;

const CONNECTS_WITHIN: Duration = Duration::from_secs(3);

/// The peers at which a Go master responds.
pub(super) async fn go_masters<'a>(env: &Env, site: &'a Site, within: Duration) -> Vec<&'a str> {
    let responds =
        |it: &'a String| async move { go_master::responds(env, it, within).await.then_some(&**it) };
    join_all(site.go.peers.values().map(responds)).await.into_iter().flatten().collect()
}

pub(super) fn are_quorum(site: &Site, running: &[&str]) -> bool {
    Quorum::new(running.len(), site.go.peers.len()).holds()
}

pub(super) async fn listen(env: &Env, site: &Site) -> Result<Box<dyn Listener>, String> {
    let addr = own_socket(&site.new, site.ready_port)?;
    env.network.listen(addr).await.map_err(|why| {
        format!("cannot listen on {addr}: {why}. Pass another --ready-port on all masters")
    })
}

pub(super) async fn announce(site: &Site, listener: Option<Box<dyn Listener>>) -> Infallible {
    let Some(mut listener) = listener else { std::future::pending::<!>().await };
    loop {
        match listener.accept().await {
            // The name fits into the socket's buffer.
            Ok((mut stream, _)) => drop(stream.write_all(site.go.cluster_name.as_bytes()).await),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// The other masters on whose machine no command is ready.
pub(super) async fn unready<'a>(env: &Env, site: &'a Site) -> Vec<&'a str> {
    let is_unready = |addr: &'a String| async move {
        let name = call(env, (addr, site.ready_port), &[], GO_RESPONDS_WITHIN).await;
        (name.ok().as_deref() != Some(site.go.cluster_name.as_bytes())).then_some(&**addr)
    };
    join_all(site.others().map(is_unready)).await.into_iter().flatten().collect()
}

/// Why other masters could not join the new group. One whose command is ready may have stopped its Go master.
pub(super) async fn absent(env: &Env, site: &Site, catalog: &Catalog) -> Vec<String> {
    let masters = catalog.masters();
    let why_absent = |addr: &str| match masters.iter().any(|it| it.addr == addr && !it.active) {
        true => Some(format!("master {addr} is down: a takeover needs every master's machine")),
        false => why_unreachable(&at_port(addr, site.go.replica_port)),
    };
    unready(env, site).await.into_iter().filter_map(why_absent).collect()
}

/// Both masters use `replicaPort`, so the Go masters show that it is open.
fn why_unreachable(port: &str) -> Option<String> {
    let connect = || {
        let first = port.to_socket_addrs()?.next().ok_or(std::io::ErrorKind::NotFound)?;
        TcpStream::connect_timeout(&first, CONNECTS_WITHIN)
    };
    connect().err().map(|why| format!("cannot connect to the raft port {port}: {why}"))
}
