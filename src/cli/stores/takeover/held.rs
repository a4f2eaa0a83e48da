//! A port that is bound before its master starts. Requests wait until then.

use cfs_master::env::{BoxFuture, Env, Listener, Mono, Network, Stream};
use futures::stream::{FuturesUnordered, StreamExt};
use memchr::memmem::find;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::future::{Future, ready};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::oneshot;

/// Further connections wait in the kernel's queue. The import needs file descriptors too.
const ACCEPTED_MAX: usize = 512;
const REQUEST_WITHIN: Duration = Duration::from_millis(200);
/// What Go masters send each other: forwarded requests, and their lists of partitions.
const OF_GO_MASTERS: [&str; 3] =
    ["\r\nX-Forwarded-For:", " /client/partitions?", " /dataPartitions/set?"];

type Connection = (Stream, SocketAddr);

/// Holds requests during `work`. In the returned environment, listening on that port yields them.
pub(super) async fn during(
    work: impl Future<Output = Result<(), String>>,
    env: Env,
    listener: Box<dyn Listener>,
) -> Result<Env, String> {
    let (working, ended) = oneshot::channel();
    let queue = tokio::spawn(collect(listener, ended));
    work.await?;
    drop(working);
    let listener = Mutex::new(Some(queue.await.map_err(|why| why.to_string())?));
    Ok(Env { network: Arc::new(Held { network: env.network.clone(), listener }), ..env })
}

async fn collect(
    mut listener: Box<dyn Listener>,
    mut ended: oneshot::Receiver<()>,
) -> Box<dyn Listener> {
    let (mut accepted, mut unread) = (VecDeque::new(), FuturesUnordered::new());
    loop {
        tokio::select! {
            biased;
            _ = &mut ended => break,
            Some(kept) = unread.next() => accepted.extend(kept),
            Ok(new) = listener.accept(), if accepted.len() + unread.len() < ACCEPTED_MAX => unread.push(unless_from_go(new)),
        }
    }
    accepted.extend(unread.filter_map(ready).collect::<Vec<_>>().await);
    Box::new(Queue { accepted, listener })
}

/// A Go master does not exit while one of its requests is held, and the new group waits for its exit.
async fn unless_from_go((stream, peer): Connection) -> Option<Connection> {
    let mut stream = BufReader::new(stream);
    match tokio::time::timeout(REQUEST_WITHIN, stream.fill_buf()).await {
        Ok(Ok(head)) if OF_GO_MASTERS.iter().any(|it| find(head, it.as_bytes()).is_some()) => None,
        _ => Some((Box::new(stream), peer)),
    }
}

struct Queue {
    accepted: VecDeque<Connection>,
    listener: Box<dyn Listener>,
}

impl Listener for Queue {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            match self.accepted.pop_front() {
                Some(connection) => Ok(connection),
                None => self.listener.accept().await,
            }
        })
    }

    fn local_addr(&self) -> SocketAddr {
        self.listener.local_addr()
    }
}

struct Held {
    network: Arc<dyn Network>,
    listener: Mutex<Option<Box<dyn Listener>>>,
}

impl Network for Held {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        match self.listener.lock().take_if(|it| it.local_addr().port() == addr.port()) {
            Some(listener) => Box::pin(ready(Ok(listener))),
            None => self.network.listen(addr),
        }
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        self.network.connect(addr, deadline)
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        self.network.resolve(host, deadline)
    }

    fn connections_max(&self) -> usize {
        self.network.connections_max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_request_is_held_whole_unless_a_go_master_has_forwarded_it() {
        let env = cfs_master::env::tokio::production();
        let listener = env.network.listen(([127, 0, 0, 1], 0).into()).await.unwrap();
        let addr = listener.local_addr();
        let send = |request: &'static str| async move {
            let mut stream = tokio::net::TcpStream::connect(addr).await.unwrap();
            stream.write_all(request.as_bytes()).await.unwrap();
            stream
        };
        let mut forwarded = send("GET /a HTTP/1.1\r\nX-Forwarded-For: b\r\n\r\n").await;
        send("GET /c").await;
        let closes = async {
            let end = tokio::time::timeout(Duration::from_secs(60), forwarded.read_u8()).await;
            end.map(drop).map_err(|why| why.to_string())
        };
        let env = during(closes, env, listener).await.unwrap();
        let (mut listener, mut request) = (env.network.listen(addr).await.unwrap(), String::new());
        listener.accept().await.unwrap().0.read_to_string(&mut request).await.unwrap();
        assert_eq!(request, "GET /c");
    }
}
