//! The seams: what the program needs of the world, as traits. One [`Env`] is handed to every layer
//! that does I/O, and nothing else in `src` reaches for a clock, a socket, a disk or a random
//! number. Production lies beside this file (`tokio.rs`, `rocks.rs`); the simulated world is the
//! package `sim`.
//!
//! A deadline is an argument of every wait on a peer: there is no default time-out, and no wait
//! without one.

pub mod disks;
#[cfg(feature = "production")]
mod local_user;
#[cfg(feature = "production")]
pub mod private;
#[cfg(feature = "production")]
pub mod rocks;
pub mod saved;
pub mod storage;
#[cfg(feature = "tls")]
pub mod tls;
#[cfg(feature = "production")]
pub mod tokio;
mod until;
pub mod vital;

use ::tokio::io::{AsyncRead, AsyncWrite};
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;
pub use until::Until;

pub use storage::{Batch, Durability, Op, Storage, Store, StoreError, View};

/// A boxed future; the seams are used as trait objects.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Monotonic time since an origin of the node's own. Comparable on one node only.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mono(pub Duration);

impl Mono {
    /// Time from `earlier` to `self`; zero when `earlier` is later.
    pub fn since(self, earlier: Mono) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl std::ops::Add<Duration> for Mono {
    type Output = Mono;
    fn add(self, by: Duration) -> Mono {
        Mono(self.0.saturating_add(by))
    }
}

/// Wall-clock time: nanoseconds since 1970, UTC. It may jump, so it never measures a wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Wall(pub i64);

impl Wall {
    /// Whole seconds since 1970.
    pub fn secs(self) -> i64 {
        self.0.div_euclid(1_000_000_000)
    }
}

pub trait Clock: Send + Sync {
    fn now(&self) -> Mono;
    fn wall(&self) -> Wall;
    /// Completes at or after `at`. The future is `Sync` because hyper's timer wants it so.
    fn sleep_until(&self, at: Mono) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>>;
}

pub trait Tasks: Send + Sync {
    /// Runs a future in the background. `name` is for traces.
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle;

    /// Runs a future, and the tasks it spawns, on a thread that no other task can occupy.
    fn spawn_apart(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        self.spawn(name, future)
    }

    /// Runs two independent computations, and blocks until both are done. `other` may get a thread.
    fn in_parallel(&self, own: Box<dyn FnOnce() + '_>, other: Box<dyn FnOnce() + Send + '_>) {
        own();
        other();
    }
}

/// A running background task. Dropping the handle leaves the task running.
pub struct TaskHandle {
    abort: Box<dyn Fn() + Send + Sync>,
    done: BoxFuture<'static, ()>,
}

impl TaskHandle {
    /// `abort` ends the task soon; `done` completes when it has ended, however it ended.
    pub fn new(abort: impl Fn() + Send + Sync + 'static, done: BoxFuture<'static, ()>) -> Self {
        Self { abort: Box::new(abort), done }
    }

    /// Asks the task to end at its next await.
    pub fn abort(&self) {
        (self.abort)()
    }

    /// Waits until the task has ended, by itself, by abort or by panic.
    pub async fn join(self) {
        self.done.await
    }
}

/// A byte stream to a peer.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {
    /// Ends the connection at once, without flushing (a reset as the peer sees it).
    fn abort(&mut self);
    /// The names in the peer's certificate, known when the first byte is read.
    fn certified(&self) -> Option<Names> {
        None
    }
    /// Of a connection that was just accepted: its peer runs on this machine, as root or as this process's user.
    fn is_privileged(&self) -> bool {
        false
    }
}

/// Names in a certificate, when they are known.
pub type Names = Arc<OnceLock<Vec<String>>>;

/// A byte stream to a peer.
pub type Stream = Box<dyn Io>;

/// A stream whose first bytes have been peeked at.
impl Io for ::tokio::io::BufReader<Stream> {
    fn abort(&mut self) {
        self.get_mut().abort();
    }

    fn certified(&self) -> Option<Names> {
        self.get_ref().certified()
    }
}

pub trait Network: Send + Sync {
    /// Binds `addr`; port 0 picks a free one. Errors: the address is in use or not ours.
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>>;
    /// Connects to `addr`. Errors: refused, unreachable, or `TimedOut` once `deadline` has passed.
    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>>;
    /// Addresses of a host name, at most until `deadline`. An IP address is returned as it is.
    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>>;
    /// Connections that this process may have open, besides what stores and listeners need.
    fn connections_max(&self) -> usize {
        usize::MAX
    }
    /// When the first of this process's certificates expires, unix seconds.
    fn certificate_ends(&self) -> Option<i64> {
        None
    }
    /// The network to these peers, where it is another one.
    fn toward(&self, _whom: Whom) -> Option<Arc<dyn Network>> {
        None
    }
}

/// Peers that a master may reach in a way of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whom {
    Masters,
    AuthNodes,
}

/// A bound address. Dropping it stops listening.
pub trait Listener: Send {
    /// The next connection and the address of its peer.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, SocketAddr)>>;
    /// The bound address, with the real port.
    fn local_addr(&self) -> SocketAddr;
}

/// What a random number is for. Each purpose has a stream of its own, which others do not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Purpose {
    /// Raft election time-outs.
    Election,
    /// Identity of a master's disk (see `raft`).
    Incarnation,
    /// Choosing and shuffling hosts.
    Placement,
    /// Access and secret keys, uuids.
    Secret,
    /// Request ids and task ids.
    Request,
}

pub trait Entropy: Send + Sync {
    /// The next number of the purpose's stream.
    fn next_u64(&self, purpose: Purpose) -> u64;
}

/// The world, as one value.
#[derive(Clone)]
pub struct Env {
    pub clock: Arc<dyn Clock>,
    pub tasks: Arc<dyn Tasks>,
    pub network: Arc<dyn Network>,
    pub storage: Arc<dyn Storage>,
    pub entropy: Arc<dyn Entropy>,
}

/// A wait that ran into its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("deadline exceeded")]
pub struct Elapsed;

impl From<Elapsed> for io::Error {
    fn from(_: Elapsed) -> Self {
        io::Error::new(io::ErrorKind::TimedOut, "i/o timeout")
    }
}

impl Env {
    pub fn now(&self) -> Mono {
        self.clock.now()
    }

    pub fn wall(&self) -> Wall {
        self.clock.wall()
    }

    pub async fn sleep(&self, time: Duration) {
        self.clock.sleep_until(self.clock.now() + time).await
    }

    /// Lets the other tasks of this thread run, in the middle of long work.
    pub async fn give_way(&self) {
        let mut waited = false;
        std::future::poll_fn(|task| {
            if std::mem::replace(&mut waited, true) {
                return Poll::Ready(());
            }
            task.waker().wake_by_ref();
            Poll::Pending
        })
        .await
    }

    /// The same world, with the network to these peers.
    #[must_use]
    pub fn toward(&self, whom: Whom) -> Env {
        let network = self.network.toward(whom).unwrap_or_else(|| self.network.clone());
        Env { network, ..self.clone() }
    }

    /// `future`, or [`Elapsed`] at `deadline`. The future is dropped then.
    pub fn until<F: Future>(&self, deadline: Mono, future: F) -> Until<'_, F> {
        Until::new(&*self.clock, deadline, future)
    }

    /// Runs a future in the background.
    pub fn spawn(
        &self,
        name: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> TaskHandle {
        self.tasks.spawn(name, Box::pin(future))
    }

    /// Runs a future with [`Tasks::spawn_apart`] and returns its output.
    pub async fn apart<T: Send + 'static>(
        &self,
        name: &'static str,
        future: impl Future<Output = T> + Send + 'static,
    ) -> T {
        let (done, outcome) = ::tokio::sync::oneshot::channel();
        // The caller may have stopped waiting.
        self.tasks.spawn_apart(name, Box::pin(async move { drop(done.send(future.await)) }));
        outcome.await.expect("the task has not panicked")
    }
}
