//! Idle connections to one node: first in, first out, closed after [`limits::POOL_IDLE_TIMEOUT`].

use crate::env::{Env, Mono, Stream};
use crate::limits;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Connecting to a node.
pub const NODE_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Connections to one node that wait for their next use.
pub struct Pool {
    addr: String,
    idle: Mutex<VecDeque<Idle>>,
    /// Places for idle connections to all nodes together.
    room: Arc<Semaphore>,
}

struct Idle {
    stream: Stream,
    since: Mono,
    _place: OwnedSemaphorePermit,
}

/// A connection for one exchange.
pub struct Taken {
    pub stream: Stream,
    /// It was idle before: the node may have ended it without our knowledge.
    pub reused: bool,
}

/// Connects to another port on the machine of the node at `addr`.
pub(crate) async fn connect_beside(env: &Env, addr: &str, port: u16) -> io::Result<Stream> {
    let host = addr.rsplit_once(':').map_or(addr, |it| it.0);
    Pool::new(format!("{host}:{port}"), Arc::new(Semaphore::new(0))).connect(env).await
}

impl Pool {
    pub fn new(addr: String, room: Arc<Semaphore>) -> Self {
        Self { addr, idle: Mutex::default(), room }
    }

    /// An idle connection that is still quiet, else a new one. Errors: the node cannot be reached.
    pub async fn take(&self, env: &Env) -> io::Result<Taken> {
        while let Some(Idle { mut stream, since, .. }) = self.pop() {
            if env.now().since(since) < limits::POOL_IDLE_TIMEOUT && is_quiet(&mut stream) {
                return Ok(Taken { stream, reused: true });
            }
        }
        Ok(Taken { stream: self.connect(env).await?, reused: false })
    }

    /// A new connection. Errors: the node cannot be reached.
    pub async fn connect(&self, env: &Env) -> io::Result<Stream> {
        let by = env.now() + NODE_CONNECT_TIMEOUT;
        let addr: SocketAddr = match self.addr.parse() {
            Ok(addr) => addr,
            Err(_) => self.resolve(env, by).await?,
        };
        env.network.connect(addr, by).await
    }

    async fn resolve(&self, env: &Env, by: Mono) -> io::Result<SocketAddr> {
        let bad = || {
            io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("{} is not a valid address", self.addr),
            )
        };
        let (host, port) = self.addr.rsplit_once(':').ok_or_else(bad)?;
        let port = port.parse().map_err(|_| bad())?;
        let ips = env.network.resolve(host, by).await?;
        ips.first().map(|ip| SocketAddr::new(*ip, port)).ok_or_else(bad)
    }

    /// Gives back a connection on which the last exchange was good.
    pub fn put(&self, env: &Env, stream: Stream) {
        let mut idle = self.idle.lock();
        if idle.len() >= limits::pool_idle_max() {
            return;
        }
        if let Ok(place) = self.room.clone().try_acquire_owned() {
            idle.push_back(Idle { stream, since: env.now(), _place: place });
        }
    }

    /// Closes what has been idle for too long.
    pub fn expire(&self, now: Mono) {
        self.idle.lock().retain(|idle| now.since(idle.since) < limits::POOL_IDLE_TIMEOUT);
    }

    /// When the next one will have been idle for too long.
    pub fn expires_at(&self) -> Option<Mono> {
        self.idle.lock().front().map(|idle| idle.since + limits::POOL_IDLE_TIMEOUT)
    }

    fn pop(&self) -> Option<Idle> {
        self.idle.lock().pop_front()
    }
}

/// Nothing to read and not ended: an idle connection with bytes or an end-of-file on it cannot
/// carry the next exchange.
fn is_quiet(stream: &mut Stream) -> bool {
    let mut byte = [0; 1];
    let mut buf = ReadBuf::new(&mut byte);
    let mut context = Context::from_waker(Waker::noop());
    matches!(Pin::new(stream).poll_read(&mut context, &mut buf), Poll::Pending)
}
