//! A master of the last release (commit f7df2e5), as its disk and the other masters see it: today's
//! code behind seams that take out what that release did not store or send.

use crate::run::faults::crash_point::RAFT_PORT;
use cfs_master::env::storage::Pair;
use cfs_master::env::{
    Batch, BoxFuture, Durability, Env, Io, Listener, Mono, Network, Op, Storage, Store, StoreError,
    Stream, View,
};
use cfs_master::model::key;
use cfs_master::raft::frame::{Frame, FrameHeader};
use cfs_master::raft::message::{Envelope, SnapshotBegin};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Keys of the state store and of the raft log that it leaves as they are.
const NEWER_KEYS: [&[u8]; 2] = [key::SEAL.as_bytes(), b"members"];

/// The world of such a master.
pub fn env(env: Env) -> Env {
    let (storage, network) = (Arc::new(Released(env.storage)), Arc::new(Released(env.network)));
    Env { storage, network, ..env }
}

struct Released<T: ?Sized>(Arc<T>);

type Opened = Result<Arc<dyn Store>, StoreError>;

impl Storage for Released<dyn Storage> {
    fn open<'a>(&'a self, dir: &'a Path) -> BoxFuture<'a, Opened> {
        Box::pin(async move { Ok(Arc::new(Released(self.0.open(dir).await?)) as Arc<dyn Store>) })
    }
}

impl View for Released<dyn Store> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.get(key)
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.0.scan(from, to, limit)
    }
}

impl Store for Released<dyn Store> {
    fn write(
        &self,
        mut batch: Batch,
        durability: Durability,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        batch.ops.retain(|op| !matches!(op, Op::Put { key, .. } if NEWER_KEYS.contains(&&key[..])));
        self.0.write(batch, durability)
    }

    fn view(&self) -> Arc<dyn View> {
        self.0.view()
    }

    fn install(&self, pairs: Vec<Pair>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0.install(pairs)
    }
}

impl Network for Released<dyn Network> {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        self.0.listen(addr)
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        Box::pin(async move {
            let stream = self.0.connect(addr, deadline).await?;
            Ok(match addr.port() {
                RAFT_PORT => Box::new(ToMaster { stream, written: Vec::new(), unsent: Vec::new() }),
                _ => stream,
            })
        })
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        self.0.resolve(host, deadline)
    }

    fn connections_max(&self) -> usize {
        self.0.connections_max()
    }
}

/// A connection to another master. Masters flush what they write.
struct ToMaster {
    stream: Stream,
    /// The start of a frame.
    written: Vec<u8>,
    unsent: Vec<u8>,
}

/// Appends the first frame as that release sent it. Returns its length in `frames`, if it is complete.
fn rewrite(frames: &[u8], out: &mut Vec<u8>) -> Option<usize> {
    let (start, rest) = frames.split_first_chunk()?;
    let header = FrameHeader::decode(start).expect("a frame");
    let mut frame = header.finish(rest.get(..header.body_len())?).expect("a frame");
    // So its reads are confirmed by heartbeats.
    if let Frame::Hello(hello) = &mut frame {
        hello.round = 0;
    }
    if let Frame::Message(envelope)
    | Frame::SnapshotBegin(SnapshotBegin { envelope: Some(envelope), .. }) = &mut frame
    {
        let Envelope {
            from, from_addr, from_incarnation, to, to_incarnation, message, token, ..
        } = std::mem::take(envelope);
        *envelope = Envelope {
            from,
            from_addr,
            from_incarnation,
            to,
            to_incarnation,
            message,
            // It names the version of today's program, so the others ask for it.
            token,
            ..Envelope::default()
        };
    }
    frame.encode(out);
    Some(start.len() + header.body_len())
}

impl AsyncWrite for ToMaster {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        frames: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Self { written, unsent, .. } = &mut *self;
        written.extend_from_slice(frames);
        while let Some(length) = rewrite(written, unsent) {
            written.drain(..length);
        }
        Poll::Ready(Ok(frames.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { stream, unsent, .. } = &mut *self;
        while !unsent.is_empty() {
            let sent = ready!(Pin::new(&mut *stream).poll_write(cx, unsent))?;
            unsent.drain(..sent);
        }
        Pin::new(stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl AsyncRead for ToMaster {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl Io for ToMaster {
    fn abort(&mut self) {
        self.stream.abort();
    }
}
