//! Runs hyper on the streams of the seams, with time-outs for reads and writes.
//!
//! Must not know: routes, masters.

use crate::api::connection::request_line::RequestLine;
use crate::env::{Env, Mono, Stream};
use hyper::rt::ReadBufCursor;
use parking_lot::Mutex;
use std::future::Future;
use std::io;
use std::mem::MaybeUninit;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes read at a time.
const READ_BYTES: usize = 8 << 10;
/// The same in the midst of a long body.
const BODY_READ_BYTES: usize = 128 << 10;

type Sleep = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

/// The deadline of the next request, set by the service. `None` while a request is handled.
#[derive(Clone, Default)]
pub struct Expected(Arc<Mutex<Option<Mono>>>);

impl Expected {
    pub fn set(&self, deadline: Option<Mono>) {
        *self.0.lock() = deadline;
    }

    fn get(&self) -> Option<Mono> {
        *self.0.lock()
    }
}

/// A stream for hyper.
pub struct HyperIo {
    stream: Stream,
    env: Env,
    /// Bytes read from the stream. Hyper has taken those before `taken`.
    held: Vec<u8>,
    taken: usize,
    /// The last read was a long one.
    has_more: bool,
    read: ReadBound,
    /// Since when a read waits.
    waits_since: Option<Mono>,
    /// It rings at the deadline of the read, or before: one timer serves many requests.
    read_alarm: Option<(Mono, Sleep)>,
    /// A write that gets no byte through for this long fails.
    write_stall: Duration,
    write_alarm: Option<Sleep>,
}

enum ReadBound {
    /// A server's: the deadline of the next request, and the encoder of request lines.
    Request(Expected, RequestLine),
    /// A client's: a read that gets no byte for this long fails.
    Stall(Duration),
}

impl HyperIo {
    /// A stream that requests come from.
    pub fn server(stream: Stream, env: Env, expected: Expected, write_stall: Duration) -> Self {
        Self::new(stream, env, ReadBound::Request(expected, RequestLine::default()), write_stall)
    }

    /// A stream that responses come from.
    pub fn client(stream: Stream, env: Env, stall: Duration) -> Self {
        Self::new(stream, env, ReadBound::Stall(stall), stall)
    }

    fn new(stream: Stream, env: Env, read: ReadBound, write_stall: Duration) -> Self {
        Self {
            stream,
            env,
            held: Vec::new(),
            taken: 0,
            has_more: false,
            read,
            waits_since: None,
            read_alarm: None,
            write_stall,
            write_alarm: None,
        }
    }

    /// Ends a read that has waited too long.
    fn poll_read_bound(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let deadline = match &self.read {
            ReadBound::Request(expected, _) => expected.get(),
            ReadBound::Stall(stall) => {
                Some(*self.waits_since.get_or_insert_with(|| self.env.now()) + *stall)
            }
        };
        let Some(deadline) = deadline else { return Poll::Pending };
        loop {
            self.read_alarm.take_if(|(at, _)| *at > deadline);
            let set = || (deadline, self.env.clock.sleep_until(deadline));
            let (at, sleep) = self.read_alarm.get_or_insert_with(set);
            ready!(sleep.as_mut().poll(cx));
            if *at == deadline {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.read_alarm = None;
        }
    }

    /// Reads up to `BYTES` for hyper. Not inlined: the room for them is on the stack.
    #[inline(never)]
    fn poll_piece<const BYTES: usize>(
        &mut self,
        cx: &mut Context<'_>,
        buf: &mut ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let mut scratch = [const { MaybeUninit::uninit() }; BYTES];
        let mut read = ReadBuf::uninit(&mut scratch[..BYTES.min(buf.remaining())]);
        match Pin::new(&mut self.stream).poll_read(cx, &mut read) {
            Poll::Pending => return self.poll_read_bound(cx),
            Poll::Ready(done) => done?,
        }
        let bytes = read.filled();
        (self.waits_since, self.has_more) = (None, bytes.len() >= READ_BYTES);
        match &mut self.read {
            ReadBound::Request(expected, line)
                if expected.get().is_some() || *line != RequestLine::Past =>
            {
                line.pass(bytes, expected.get().is_some(), &mut self.held);
                self.hand_out(buf);
            }
            _ => buf.put_slice(bytes),
        }
        Poll::Ready(Ok(()))
    }

    fn poll_write_bound<T>(
        &mut self,
        cx: &mut Context<'_>,
        poll: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if poll.is_ready() {
            self.write_alarm = None;
            return poll;
        }
        let (env, stall) = (&self.env, self.write_stall);
        let alarm =
            self.write_alarm.get_or_insert_with(|| env.clock.sleep_until(env.now() + stall));
        ready!(alarm.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }

    fn hand_out(&mut self, buf: &mut ReadBufCursor<'_>) {
        let take = (self.held.len() - self.taken).min(buf.remaining());
        buf.put_slice(&self.held[self.taken..self.taken + take]);
        self.taken += take;
        if self.taken == self.held.len() {
            self.held.clear();
            self.taken = 0;
        }
    }
}

impl hyper::rt::Read for HyperIo {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut buf: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.held.is_empty() {
            return match this.has_more {
                true => this.poll_piece::<BODY_READ_BYTES>(cx, &mut buf),
                false => this.poll_piece::<READ_BYTES>(cx, &mut buf),
            };
        }
        this.hand_out(&mut buf);
        Poll::Ready(Ok(()))
    }
}

impl hyper::rt::Write for HyperIo {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_write(cx, buf);
        this.poll_write_bound(cx, poll)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_write_vectored(cx, bufs);
        this.poll_write_bound(cx, poll)
    }

    /// Otherwise hyper copies each body, and keeps the room for it as long as the connection.
    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let poll = Pin::new(&mut this.stream).poll_flush(cx);
        this.poll_write_bound(cx, poll)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        pin!(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}
