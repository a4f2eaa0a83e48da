//! How the machines of a rollback talk: on the raft port, which no master uses then, and with its TLS settings.
//!
//! A caller sends 32 bytes, and reads to the end. It gets the records if it has sent their key, and else the [`Offer`].

use bytes::Bytes;
use cfs_master::config::Config;
use cfs_master::env::{Env, Listener, Stream};
use cfs_master::limits::SNAPSHOT_BYTES_MAX;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;

const OFFER_WITHIN: Duration = Duration::from_secs(2);
const RECORDS_WITHIN: Duration = Duration::from_mins(5);

pub(super) type Key = [u8; 32];

/// The newest records that a machine has.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Offer {
    pub cluster: String,
    /// The term and index of their last log entry. `None`: its master has never been in a group, so they are the Go master's.
    pub end: Option<(u64, u64)>,
    /// The Go master's applied index, in that case.
    pub imported: u64,
    /// They are on its disk for the Go master, and cfs-master can no longer start there.
    pub is_staged: bool,
    /// Why Go masters cannot continue with them.
    pub obstacle: Option<String>,
    /// That term in 8 bytes, then a backup file.
    #[serde(skip)]
    pub records: Bytes,
}

pub(super) fn at_port(addr: &str, port: u16) -> String {
    format!("{}:{port}", addr.rsplit_once(':').map_or(addr, |it| it.0))
}

/// Where this master binds a port.
pub(super) fn own_socket(config: &Config, port: u16) -> Result<SocketAddr, String> {
    match config.host.as_deref().filter(|_| config.bind_ip) {
        Some(host) => (host, port)
            .to_socket_addrs()
            .ok()
            .and_then(|mut it| it.next())
            .ok_or(format!("cannot resolve {host}")),
        None => Ok((config.bind_addr().unwrap_or(Ipv4Addr::UNSPECIFIED.into()), port).into()),
    }
}

pub(super) async fn serve(mut listener: Box<dyn Listener>, own: watch::Receiver<Offer>, key: Key) {
    let respond = move |mut stream: Stream, offer: Offer| async move {
        let mut sent = Key::default();
        tokio::time::timeout(OFFER_WITHIN, stream.read_exact(&mut sent)).await??;
        let response = if sent == key { offer.records } else { serde_json::to_vec(&offer)?.into() };
        stream.write_all(&response).await?;
        stream.shutdown().await
    };
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(tokio::spawn(tokio::time::timeout(
                RECORDS_WITHIN,
                respond(stream, own.borrow().clone()),
            ))),
            Err(_) => tokio::time::sleep(super::POLL_INTERVAL).await,
        }
    }
}

pub(super) async fn offer_of(env: &Env, addr: &str, port: u16) -> Option<Offer> {
    serde_json::from_slice(&call(env, (addr, port), &Key::default(), OFFER_WITHIN).await.ok()?).ok()
}

pub(super) async fn records_of(env: &Env, addr: &str, port: u16, key: Key) -> io::Result<Vec<u8>> {
    call(env, (addr, port), &key, RECORDS_WITHIN).await
}

/// Sends `request` to this port of a master's host, and reads to the end.
pub(super) async fn call(
    env: &Env,
    (addr, port): (&str, u16),
    request: &[u8],
    within: Duration,
) -> io::Result<Vec<u8>> {
    let (by, host) = (
        env.now() + within,
        addr.rsplit_once(':').map_or(addr, |it| it.0).trim_matches(['[', ']']),
    );
    let exchange = async {
        let ip =
            env.network.resolve(host, by).await?.first().copied().ok_or(io::ErrorKind::NotFound)?;
        let (mut stream, mut response) =
            (env.network.connect((ip, port).into(), by).await?, Vec::new());
        stream.write_all(request).await?;
        stream.flush().await?;
        stream.take(SNAPSHOT_BYTES_MAX as u64).read_to_end(&mut response).await?;
        Ok(response)
    };
    env.until(by, exchange).await?
}
