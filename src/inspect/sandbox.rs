//! The environment of a mirror. Whatever the master in it tries, it can only read from nodes, and writes no file.

use crate::env::storage::Pair;
use crate::env::{
    Batch, BoxFuture, Clock, Durability, Env, Io, Listener, Mono, Network, Op, Storage, Store,
    StoreError, Stream, View, Wall,
};
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::{Future, pending, ready};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The only packets that leave the sandbox.
const READS: [Opcode; 8] = [
    Opcode::GET_PARTITION_SIZE,
    Opcode::GET_MAX_EXTENT_ID_AND_PARTITION_SIZE,
    Opcode::LOAD_META_PARTITION,
    Opcode::GET_APPLIED_ID,
    Opcode::GET_ALL_WATERMARKS,
    Opcode::EXTENT_REPAIR_READ,
    Opcode::TINY_EXTENT_REPAIR_READ,
    Opcode::SNAPSHOT_EXTENT_REPAIR_READ,
];

/// The mirror's raft port. Nothing is bound or connected there.
pub(super) const NO_PORT: u16 = 65_535;
/// Monotonic time begins here, so that the last report of a dead node can lie before the start.
pub(super) const LONG: Duration = Duration::from_secs(3_650 * 86_400);

pub(super) fn around(env: &Env) -> Env {
    let sandbox = Arc::new(Sandbox(env.clone()));
    Env { clock: sandbox.clone(), network: sandbox.clone(), storage: sandbox, ..env.clone() }
}

struct Sandbox(Env);

fn outside(at: Mono) -> Mono {
    Mono(at.0.saturating_sub(LONG))
}

fn denied() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "inspect only reads")
}

impl Clock for Sandbox {
    fn now(&self) -> Mono {
        self.0.now() + LONG
    }

    fn wall(&self) -> Wall {
        self.0.wall()
    }

    fn sleep_until(&self, at: Mono) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>> {
        self.0.clock.sleep_until(outside(at))
    }
}

impl Network for Sandbox {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(ready(Ok(Box::new(Unbound(addr)) as Box<dyn Listener>)))
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        Box::pin(async move {
            if addr.port() == NO_PORT {
                return Err(denied());
            }
            let stream = self.0.network.connect(addr, outside(deadline)).await?;
            Ok(Box::new(ReadsOnly { stream, written: Vec::new(), approved: Bytes::new() })
                as Stream)
        })
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        self.0.network.resolve(host, outside(deadline))
    }

    fn connections_max(&self) -> usize {
        self.0.network.connections_max()
    }
}

struct Unbound(SocketAddr);

impl Listener for Unbound {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, SocketAddr)>> {
        Box::pin(pending())
    }

    fn local_addr(&self) -> SocketAddr {
        self.0
    }
}

/// Holds bytes back until they are flushed, and sends them only if they are one packet of [`READS`].
struct ReadsOnly {
    stream: Stream,
    written: Vec<u8>,
    approved: Bytes,
}

impl AsyncWrite for ReadsOnly {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.written.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { stream, written, approved } = self.get_mut();
        while !(approved.is_empty() && written.is_empty()) {
            if approved.is_empty() {
                *approved = Some(Bytes::from(std::mem::take(written)))
                    .filter(is_read)
                    .ok_or_else(denied)?;
            }
            let sent = std::task::ready!(Pin::new(&mut *stream).poll_write(cx, approved))?;
            approved.advance(sent);
        }
        Pin::new(stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

fn is_read(bytes: &Bytes) -> bool {
    Packet::decode(bytes)
        .is_ok_and(|(it, len)| len == bytes.len() && READS.contains(&it.header.opcode))
}

impl AsyncRead for ReadsOnly {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl Io for ReadsOnly {
    fn abort(&mut self) {
        self.stream.abort();
    }
}

impl Storage for Sandbox {
    fn open<'a>(&'a self, _: &'a Path) -> BoxFuture<'a, Result<Arc<dyn Store>, StoreError>> {
        Box::pin(ready(Ok(Arc::<InMemory>::default() as Arc<dyn Store>)))
    }
}

#[derive(Default)]
struct InMemory(Mutex<Arc<BTreeMap<Vec<u8>, Vec<u8>>>>);

impl View for InMemory {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        View::get(&**self.0.lock(), key)
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.0.lock().scan(from, to, limit)
    }
}

impl Store for InMemory {
    fn write(&self, batch: Batch, _: Durability) -> BoxFuture<'_, Result<(), StoreError>> {
        let mut pairs = self.0.lock();
        let pairs = Arc::make_mut(&mut pairs);
        for op in batch.ops {
            match op {
                Op::Put { key, value } => drop(pairs.insert(key, value)),
                Op::Delete { key } => drop(pairs.remove(&key)),
                Op::DeleteRange { from, to } => pairs.retain(|key, _| !(&from..&to).contains(&key)),
            }
        }
        Box::pin(ready(Ok(())))
    }

    fn view(&self) -> Arc<dyn View> {
        self.0.lock().clone()
    }

    fn install(&self, pairs: Vec<Pair>) -> BoxFuture<'_, Result<(), StoreError>> {
        *self.0.lock() = Arc::new(pairs.into_iter().collect());
        Box::pin(ready(Ok(())))
    }
}

#[cfg(all(test, feature = "production"))]
mod tests {
    use super::*;
    use crate::env::tokio::production;
    use crate::ids::PartitionId;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn nothing_but_a_read_reaches_a_node() {
        let env = around(&production());
        let mut node = production().network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let packet = |code| Packet::request(Opcode(code), 1, PartitionId(1), Bytes::new()).encode();
        let smuggled = [packet(READS[0].0), packet(Opcode::DELETE_DATA_PARTITION.0)].concat();
        let mut arrived = Vec::new();
        for bytes in
            (0..=255).map(packet).chain([smuggled, b"GET /vol/delete HTTP/1.0\r\n\r\n".into()])
        {
            let mut stream =
                env.network.connect(node.local_addr(), env.now() + LONG).await.unwrap();
            let _ = stream.write_all(&bytes).await.and(stream.flush().await);
            drop(stream);
            node.accept().await.unwrap().0.read_to_end(&mut arrived).await.unwrap();
        }
        let mut reads = READS.map(|it| it.0);
        reads.sort_unstable();
        assert_eq!(arrived, reads.map(packet).concat());
    }
}
