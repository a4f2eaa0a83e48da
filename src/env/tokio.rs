//! Production: tokio behind the seams, and the operating system's randomness.
//!
//! Everything here must be called inside a tokio runtime with its I/O and timer drivers on.
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the seams' real side")]

use super::{
    BoxFuture, Clock, Entropy, Env, Io, Listener, Mono, Network, Purpose, Stream, TaskHandle,
    Tasks, Wall, rocks,
};
use rustix::net::sockopt::set_ipv6_v6only;
use rustix::process::{Resource, getrlimit};
use std::cell::RefCell;
use std::future::Future;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Connections that the kernel holds for a listener before it accepts them.
const LISTEN_BACKLOG: u32 = 1_024;
/// A sleep is cut to this: no timer of ours waits longer, and `Instant` overflows beyond.
const SLEEP_MAX: Duration = Duration::from_secs(10 * 365 * 24 * 3_600);
/// A thread that runs apart ends so long after its last task.
const TASKS_COUNTED_EVERY: Duration = Duration::from_secs(2);
/// Random numbers that are asked of the operating system at a time.
const DRAWN_AT_A_TIME: usize = 32;

/// The real world: tokio, TCP, RocksDB, the operating system's randomness.
pub fn production() -> Env {
    let clock = Arc::new(TokioClock { origin: Instant::now() });
    Env {
        network: Arc::new(TokioNetwork { clock: clock.clone() }),
        clock,
        tasks: Arc::new(TokioTasks::default()),
        storage: Arc::new(rocks::RocksStorage),
        entropy: Arc::new(OsEntropy),
    }
}

struct TokioClock {
    origin: Instant,
}

impl TokioClock {
    fn instant(&self, at: Mono) -> tokio::time::Instant {
        (self.origin + at.0.min(SLEEP_MAX + self.origin.elapsed())).into()
    }
}

impl Clock for TokioClock {
    fn now(&self) -> Mono {
        Mono(self.origin.elapsed())
    }

    fn wall(&self) -> Wall {
        let nanos = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
        match SystemTime::now().duration_since(UNIX_EPOCH) {
            Ok(since) => Wall(nanos(since)),
            Err(before) => Wall(-nanos(before.duration())),
        }
    }

    fn sleep_until(&self, at: Mono) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>> {
        Box::pin(tokio::time::sleep_until(self.instant(at)))
    }
}

/// A task that runs apart has a thread, which runs the tasks that it spawns too. Several threads for
/// one task would wake each other for nothing, which costs more than a read of the cluster.
#[derive(Default)]
struct TokioTasks {
    /// The threads end when it is dropped, even by a task of theirs.
    alive: watch::Sender<()>,
}

fn handle(name: &'static str, task: JoinHandle<()>) -> TaskHandle {
    let abort = task.abort_handle();
    TaskHandle::new(
        move || abort.abort(),
        Box::pin(async move {
            if let Err(ended) = task.await
                && ended.is_panic()
            {
                tracing::error!(task = name, "background task panicked, which is a bug");
            }
        }),
    )
}

impl Tasks for TokioTasks {
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        handle(name, tokio::spawn(future))
    }

    fn spawn_apart(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime can be made");
        let task = runtime.spawn(future);
        let mut alive = self.alive.subscribe();
        let tasks = runtime.metrics();
        let run = move || {
            runtime.block_on(async {
                let is_needed = || tasks.num_alive_tasks() > 0;
                while is_needed() && timeout(TASKS_COUNTED_EVERY, alive.changed()).await.is_err() {}
            });
        };
        thread::Builder::new().name(name.into()).spawn(run).expect("a thread can be started");
        handle(name, task)
    }

    fn in_parallel(&self, own: Box<dyn FnOnce() + '_>, other: Box<dyn FnOnce() + Send + '_>) {
        thread::scope(|scope| {
            scope.spawn(other);
            own();
        });
    }
}

struct TokioNetwork {
    clock: Arc<TokioClock>,
}

/// A socket of the address's family with keep-alive and no-delay; on Linux a listener hands both on
/// to what it accepts.
fn socket(addr: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if addr.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.set_keepalive(true)?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

fn listen(addr: SocketAddr) -> io::Result<TcpListener> {
    let socket = socket(addr)?;
    socket.set_reuseaddr(true)?;
    if addr.ip() == Ipv6Addr::UNSPECIFIED {
        set_ipv6_v6only(&socket, false)?;
    }
    socket.bind(addr)?;
    socket.listen(LISTEN_BACKLOG)
}

/// An IPv4 address in IPv6 form as IPv4 again: nodes learn their own address from the master.
fn canonical(addr: SocketAddr) -> SocketAddr {
    SocketAddr::new(addr.ip().to_canonical(), addr.port())
}

impl Network for TokioNetwork {
    /// `0.0.0.0` stands for all IPv6 addresses too, if the machine has IPv6.
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let listener = match addr.ip() {
                IpAddr::V4(Ipv4Addr::UNSPECIFIED) => {
                    listen(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), addr.port()))
                        .or_else(|_| listen(addr))?
                }
                _ => listen(addr)?,
            };
            let local = SocketAddr::new(addr.ip(), listener.local_addr()?.port());
            Ok(Box::new(TokioListener { listener, local }) as Box<dyn Listener>)
        })
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        Box::pin(async move {
            if self.clock.now() >= deadline {
                return Err(super::Elapsed.into());
            }
            let connecting = socket(addr)?.connect(addr);
            match tokio::time::timeout_at(self.clock.instant(deadline), connecting).await {
                // After a pause of the process the connection may be made and the deadline passed.
                Ok(Ok(_)) if self.clock.now() > deadline => Err(super::Elapsed.into()),
                Ok(connected) => Ok(Box::new(TokioIo { stream: Some(connected?) }) as Stream),
                Err(_) => Err(super::Elapsed.into()),
            }
        })
    }

    fn connections_max(&self) -> usize {
        connections_max()
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            if let Ok(ip) = host.parse::<IpAddr>() {
                return Ok(vec![ip]);
            }
            // The system's resolver reads "1.2.3" as 1.2.0.3, which is never meant.
            if host.bytes().all(|b| b.is_ascii_digit() || b == b'.') {
                return Err(io::Error::new(
                    io::ErrorKind::NotFound,
                    format!("{host} is not a valid host name or IP address"),
                ));
            }
            match tokio::time::timeout_at(
                self.clock.instant(deadline),
                tokio::net::lookup_host((host, 0)),
            )
            .await
            {
                Ok(found) => Ok(found?.map(|addr| addr.ip()).collect()),
                Err(_) => Err(super::Elapsed.into()),
            }
        })
    }
}

/// Connections get three quarters of the files that this process may open; stores, logs and
/// listeners keep the rest.
fn connections_max() -> usize {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files / 4 * 3).unwrap_or(usize::MAX)
}

struct TokioListener {
    listener: TcpListener,
    local: SocketAddr,
}

impl Listener for TokioListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, SocketAddr)>> {
        Box::pin(async move {
            let (stream, peer) = self.listener.accept().await?;
            Ok((Box::new(TokioIo { stream: Some(stream) }) as Stream, canonical(peer)))
        })
    }

    fn local_addr(&self) -> SocketAddr {
        self.local
    }
}

/// A TCP connection; `None` after an abort.
struct TokioIo {
    stream: Option<TcpStream>,
}

impl TokioIo {
    fn live(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        self.stream.as_mut().map(Pin::new).ok_or_else(|| io::ErrorKind::ConnectionAborted.into())
    }
}

impl Io for TokioIo {
    fn abort(&mut self) {
        if let Some(stream) = self.stream.take() {
            // With a linger time of zero, closing sends a reset. If it cannot be set the connection
            // just closes.
            let _ = stream.set_zero_linger();
        }
    }

    fn is_privileged(&self) -> bool {
        let ends =
            self.stream.as_ref().and_then(|it| it.peer_addr().ok().zip(it.local_addr().ok()));
        ends.is_some_and(|(peer, local)| {
            crate::local_user::is_privileged(canonical(peer), canonical(local))
        })
    }
}

impl AsyncRead for TokioIo {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.live()?.poll_read(cx, buf)
    }
}

impl AsyncWrite for TokioIo {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.live()?.poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.live()?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.live()?.poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.live()?.poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }
}

/// All numbers come from the operating system: access keys are drawn here, and must not be guessed.
struct OsEntropy;

impl Entropy for OsEntropy {
    fn next_u64(&self, _purpose: Purpose) -> u64 {
        thread_local!(static DRAWN: RefCell<Vec<[u8; 8]>> = const { RefCell::new(Vec::new()) });
        DRAWN.with_borrow_mut(|drawn| {
            if drawn.is_empty() {
                drawn.resize(DRAWN_AT_A_TIME, [0; 8]);
                // It fails only on systems without a random device, where no key could be safe.
                getrandom::fill(drawn.as_flattened_mut()).expect("the system gives random numbers");
            }
            u64::from_ne_bytes(drawn.pop().expect("it was filled"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    async fn connect(env: &Env, addr: SocketAddr) -> io::Result<Stream> {
        env.network.connect(addr, env.now() + Duration::from_secs(5)).await
    }

    async fn pair(env: &Env) -> (Stream, Stream) {
        let mut listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let opened = connect(env, listener.local_addr()).await.unwrap();
        (opened, listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn bytes_arrive_and_an_orderly_end_reads_as_end_of_file() {
        let env = production();
        let (mut near, mut far) = pair(&env).await;
        near.write_all(b"hello").await.unwrap();
        near.shutdown().await.unwrap();
        let mut got = Vec::new();
        far.read_to_end(&mut got).await.unwrap();
        assert_eq!(got, b"hello");
    }

    #[tokio::test]
    async fn a_connection_made_while_the_process_stood_still_past_the_deadline_is_a_time_out() {
        let env = production();
        let listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let connecting =
            env.network.connect(listener.local_addr(), env.now() + Duration::from_millis(100));
        let (connected, ()) =
            tokio::join!(connecting, async { std::thread::sleep(Duration::from_millis(200)) });
        assert_eq!(connected.err().map(|error| error.kind()), Some(io::ErrorKind::TimedOut));
    }

    #[tokio::test]
    async fn an_abort_reads_as_a_reset_on_the_other_side() {
        let env = production();
        let (mut near, mut far) = pair(&env).await;
        near.abort();
        assert_eq!(far.read_u8().await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
        assert_eq!(near.write_u8(1).await.unwrap_err().kind(), io::ErrorKind::ConnectionAborted);
    }

    #[tokio::test]
    async fn all_addresses_are_those_of_ipv4_and_ipv6() {
        let env = production();
        let mut listener = env.network.listen("0.0.0.0:0".parse().unwrap()).await.unwrap();
        for ip in [IpAddr::from(Ipv4Addr::LOCALHOST), IpAddr::from(Ipv6Addr::LOCALHOST)] {
            let connected = connect(&env, SocketAddr::new(ip, listener.local_addr().port())).await;
            if connected
                .as_ref()
                .is_err_and(|error| error.kind() == io::ErrorKind::AddrNotAvailable)
            {
                println!("skipped: this machine has no {ip}");
                continue;
            }
            connected.unwrap();
            assert_eq!(listener.accept().await.unwrap().1.ip(), ip);
        }
    }

    #[tokio::test]
    async fn a_thread_ends_after_its_last_task() {
        thread_local!(static LIVES: RefCell<Option<watch::Sender<()>>> = const { RefCell::new(None) });
        let (env, (lives, mut thread)) = (production(), watch::channel(()));
        env.apart("test", async move { LIVES.set(Some(lives)) }).await;
        let ended = timeout(30 * TASKS_COUNTED_EVERY, thread.changed()).await;
        assert!(matches!(ended, Ok(Err(_))));
    }

    #[tokio::test]
    async fn a_wait_ends_at_its_deadline() {
        let env = production();
        let before = env.now();
        assert!(
            env.until(before + Duration::from_millis(20), std::future::pending::<()>())
                .await
                .is_err()
        );
        assert!(env.now().since(before) >= Duration::from_millis(20));
    }

    #[tokio::test]
    async fn an_address_in_text_form_answers_itself() {
        let env = production();
        assert_eq!(
            env.network.resolve("10.1.2.3", env.now()).await.unwrap(),
            vec![IpAddr::from([10, 1, 2, 3])]
        );
    }

    #[tokio::test]
    async fn a_far_deadline_does_not_overflow() {
        let env = production();
        let sleep = env.clock.sleep_until(Mono(Duration::MAX));
        assert!(env.until(env.now() + Duration::from_millis(5), sleep).await.is_err());
    }
}
