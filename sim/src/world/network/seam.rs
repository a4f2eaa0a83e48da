//! The network as the program of one host sees it.

use super::super::HostId;
use super::super::memory;
use super::super::trace::What;
use super::{Bound, Net, refused, timed_out};
use cfs_master::env::{BoxFuture, Clock, Listener, Mono, Network, Stream as EnvStream};
use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

/// EMFILE.
fn too_many_open_files() -> io::Error {
    io::Error::from_raw_os_error(24)
}

/// The Network seam of one incarnation of one host.
pub struct NetOf {
    pub net: Arc<Net>,
    pub host: HostId,
    /// False once the incarnation was killed.
    pub alive: Arc<AtomicBool>,
}

impl Network for NetOf {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            if !self.alive.load(Ordering::Relaxed) {
                return std::future::pending().await;
            }
            let mut state = self.net.lock();
            let mine = state.hosts.get(&self.host).map(|host| host.ip).ok_or_else(refused)?;
            // Every host has one address: all addresses means that one.
            let ip = if addr.ip().is_unspecified() { mine } else { addr.ip() };
            if ip != mine {
                return Err(io::Error::new(
                    io::ErrorKind::AddrNotAvailable,
                    "cannot assign requested address",
                ));
            }
            let port = match addr.port() {
                0 => state
                    .free_port(self.host)
                    .ok_or_else(|| io::Error::from(io::ErrorKind::AddrInUse))?,
                port => port,
            };
            let key = SocketAddr::new(ip, port);
            if state.bound.contains_key(&key) {
                return Err(io::Error::new(io::ErrorKind::AddrInUse, "address already in use"));
            }
            state.last_token += 1;
            let token = state.last_token;
            state.bound.insert(
                key,
                Bound { host: self.host, token, backlog: VecDeque::new(), acceptor: None },
            );
            self.net.shared.event(Some(self.host), What::Listen { addr: key });
            let local = SocketAddr::new(addr.ip(), port);
            let (net, alive) = (self.net.clone(), self.alive.clone());
            let listener = SimListener { net, host: self.host, alive, key, local, token };
            Ok(Box::new(listener) as Box<dyn Listener>)
        })
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<EnvStream>> {
        Box::pin(async move {
            if !self.alive.load(Ordering::Relaxed) {
                return std::future::pending().await;
            }
            let shared = &self.net.shared;
            shared.event(Some(self.host), What::Connect { to: addr });
            let clock = shared.clock(self.host);
            let connecting = async {
                let is_full = self.net.lock().is_full(self.host);
                match is_full {
                    true => Err(too_many_open_files()),
                    false => {
                        let mut connecting = pin!(self.net.connect(&self.alive, self.host, addr));
                        poll_fn(|cx| memory::apart(|| connecting.as_mut().poll(cx))).await
                    }
                }
            };
            let result = tokio::select! {
                biased;
                result = connecting => result,
                () = clock.sleep_until(deadline) => Err(timed_out()),
            };
            // After a pause of the host the connection may be made and the deadline passed.
            let is_late = clock.now() > deadline;
            match result.and_then(|stream| if is_late { Err(timed_out()) } else { Ok(stream) }) {
                Ok(stream) => Ok(Box::new(stream) as EnvStream),
                Err(error) => {
                    shared.event(
                        Some(self.host),
                        What::ConnectFailed { to: addr, why: error.kind() },
                    );
                    Err(error)
                }
            }
        })
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        _deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            if let Ok(ip) = host.parse::<IpAddr>() {
                return Ok(vec![ip]);
            }
            let known = self.net.lock().names.get(host).cloned();
            known.ok_or_else(|| {
                io::Error::new(io::ErrorKind::NotFound, format!("no such host: {host}"))
            })
        })
    }

    fn connections_max(&self) -> usize {
        self.net.lock().connections_max(self.host)
    }
}

struct SimListener {
    net: Arc<Net>,
    host: HostId,
    alive: Arc<AtomicBool>,
    key: SocketAddr,
    local: SocketAddr,
    token: u64,
}

impl SimListener {
    fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(EnvStream, SocketAddr)>> {
        let mut state = self.net.lock();
        let is_full = state.is_full(self.host);
        let Some(bound) = state.bound.get_mut(&self.key).filter(|bound| bound.token == self.token)
        else {
            return Poll::Pending;
        };
        if is_full && !bound.backlog.is_empty() {
            return Poll::Ready(Err(too_many_open_files()));
        }
        let Some(mut stream) = bound.backlog.pop_front() else {
            bound.acceptor = Some(cx.waker().clone());
            return Poll::Pending;
        };
        stream.adopt(self.alive.clone());
        let peer = state.conns.get(&stream.id()).map(|conn| conn.ends[0].addr);
        drop(state);
        match peer {
            Some(peer) => Poll::Ready(Ok((Box::new(stream), peer))),
            None => {
                // The connection ended while it waited here: takes the next one.
                cx.waker().wake_by_ref();
                Poll::Pending
            }
        }
    }
}

impl Listener for SimListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(EnvStream, SocketAddr)>> {
        Box::pin(poll_fn(|cx| self.poll_accept(cx)))
    }

    fn local_addr(&self) -> SocketAddr {
        self.local
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        let mut state = self.net.lock();
        let mine = state.bound.get(&self.key).is_some_and(|bound| bound.token == self.token);
        let bound = if mine { state.bound.remove(&self.key) } else { None };
        drop(state);
        // Connections that wait to be accepted are reset.
        for stream in bound.into_iter().flat_map(|bound| bound.backlog) {
            stream.reset();
        }
    }
}
