//! Finds out whether a caller still waits for its response.
//!
//! One that has left looks like one that has only closed its sending side, until it is sent something.
//! All responses begin alike, so their first bytes are the probe: a caller that has left resets the connection.

use crate::env::{Env, Io, Stream};
use parking_lot::Mutex;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const PROBE: &[u8] = b"HT";
/// The wait for a reset.
const ROUND_TRIP: Duration = Duration::from_millis(10);

/// A connection that the HTTP server shares with its requests.
#[derive(Clone)]
pub struct Presence(Arc<Mutex<Shared>>);

/// A request's hold on it. It does not keep the connection open.
#[derive(Clone)]
pub struct Watch(Weak<Mutex<Shared>>);

struct Shared {
    stream: Stream,
    /// The first byte of the next request, if a check has read it.
    read_ahead: Option<u8>,
    /// Of the server, which a check must not keep from waking.
    reader: Waker,
    /// Bytes of the next response that have been sent.
    probed: usize,
    /// No earlier response is being written.
    is_flushed: bool,
}

impl Presence {
    pub fn of(stream: Stream) -> Self {
        let reader = Waker::noop().clone();
        Self(Arc::new(Mutex::new(Shared {
            stream,
            reader,
            read_ahead: None,
            probed: 0,
            is_flushed: true,
        })))
    }

    pub fn watch(&self) -> Watch {
        Watch(Arc::downgrade(&self.0))
    }
}

impl Watch {
    /// Only for a request that has been read in full and has no response yet.
    pub async fn has_left(&self, env: &Env) -> bool {
        let Some(shared) = self.0.upgrade() else { return true };
        let check = async {
            if shared.lock().is_at_end()? {
                shared.lock().probe()?;
                env.sleep(ROUND_TRIP).await;
                shared.lock().probe()?;
            }
            io::Result::Ok(())
        };
        check.await.is_err()
    }
}

impl Shared {
    fn is_at_end(&mut self) -> io::Result<bool> {
        if self.read_ahead.is_some() || !self.is_flushed {
            return Ok(false);
        }
        let (mut byte, mut cx) = ([0], Context::from_waker(&self.reader));
        let mut buf = ReadBuf::new(&mut byte);
        let read = match Pin::new(&mut self.stream).poll_read(&mut cx, &mut buf) {
            // A TLS stream that ends without its closing message.
            Poll::Ready(Err(why)) if why.kind() == io::ErrorKind::UnexpectedEof => return Ok(true),
            read => read?,
        };
        self.read_ahead = buf.filled().first().copied();
        Ok(read.is_ready() && self.read_ahead.is_none())
    }

    fn probe(&mut self) -> io::Result<()> {
        let Some(byte) = PROBE.get(self.probed..=self.probed) else { return Ok(()) };
        let mut cx = Context::from_waker(&self.reader);
        if let Poll::Ready(sent) = Pin::new(&mut self.stream).poll_write(&mut cx, byte)? {
            self.probed += sent;
        }
        Ok(())
    }

    /// Begins a write of so many bytes. Returns how many of them a probe has sent already.
    fn skip(&mut self, bytes: usize) -> usize {
        let skipped = self.probed.min(bytes);
        self.probed -= skipped;
        self.is_flushed = false;
        skipped
    }
}

impl Io for Presence {
    fn abort(&mut self) {
        self.0.lock().stream.abort();
    }
}

impl AsyncRead for Presence {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut it = self.0.lock();
        it.reader.clone_from(cx.waker());
        if let Some(byte) = it.read_ahead.take_if(|_| buf.remaining() > 0) {
            buf.put_slice(&[byte]);
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut it.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Presence {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut it = self.0.lock();
        match it.skip(buf.len()) {
            0 => Pin::new(&mut it.stream).poll_write(cx, buf),
            skipped => Poll::Ready(Ok(skipped)),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut it = self.0.lock();
        match it.skip(bufs.iter().map(|it| it.len()).sum()) {
            0 => Pin::new(&mut it.stream).poll_write_vectored(cx, bufs),
            skipped => Poll::Ready(Ok(skipped)),
        }
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut it = self.0.lock();
        ready!(Pin::new(&mut it.stream).poll_flush(cx))?;
        it.is_flushed = true;
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_shutdown(cx)
    }
}

#[cfg(all(test, feature = "production"))]
pub(crate) mod tests {
    use super::*;
    use crate::env::tokio::production;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    pub async fn connection(env: &Env) -> (Stream, Presence) {
        let mut listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let deadline = env.now() + Duration::from_secs(60);
        let caller = env.network.connect(listener.local_addr(), deadline).await.unwrap();
        (caller, Presence::of(listener.accept().await.unwrap().0))
    }

    async fn rest(mut stream: impl AsyncRead + Unpin) -> String {
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        text
    }

    #[tokio::test]
    async fn a_caller_that_has_closed_its_socket_has_left() {
        let env = production();
        let (_, mut server) = connection(&env).await;
        assert_eq!(rest(&mut server).await, "");
        assert!(server.watch().has_left(&env).await);
    }

    #[tokio::test]
    async fn a_caller_that_waits_loses_no_byte_to_the_checks() {
        let env = production();
        let (mut caller, mut server) = connection(&env).await;
        assert!(!server.watch().has_left(&env).await);
        caller.write_all(b"\nGET").await.unwrap();
        caller.shutdown().await.unwrap();
        server.read_u8().await.unwrap();
        assert!(!server.watch().has_left(&env).await);
        assert_eq!(rest(&mut server).await, "GET");
        for piece in ["HTTP/1.1", " 200"] {
            assert!(!server.watch().has_left(&env).await && !server.watch().has_left(&env).await);
            server.write_all(piece.as_bytes()).await.unwrap();
        }
        drop(server);
        assert_eq!(rest(caller).await, "HTTP/1.1 200");
    }
}
