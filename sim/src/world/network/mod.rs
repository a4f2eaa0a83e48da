//! The network of the simulated world: byte streams with windows, latency and cuts, on virtual
//! time.
//!
//! It has the faults of a real one. Connecting over a cut link hangs while SYNs are sent again.
//! Bytes, the end of a stream or a reset that a cut stops arrive only after the link heals and the
//! sender tries again. The sockets of a killed program are closed as a kernel closes them, and a
//! host without power sends nothing.

pub mod link;
mod pipe;
mod seam;
mod stream;

use super::trace::What;
use super::{HostId, Shared};
use link::{Link, RESEND_FIRST, RESEND_MAX, SYN_GIVES_UP, SYN_RETRIES_SECS};
use pipe::{BUFFER_BYTES, Pipe, Segment};
use rustc_hash::FxHashMap;
pub use seam::NetOf;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;
use std::time::Duration;
use stream::SimStream;

/// Connections that wait to be accepted on one address; a further SYN is dropped.
const BACKLOG_MAX: usize = 128;
const EPHEMERAL_PORT_FIRST: u16 = 32_768;

/// The state of one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndState {
    /// The program holds it.
    Open,
    /// The program has closed it; the kernel sends what is left, and answers bytes with a reset.
    Closed,
}

#[derive(Debug)]
struct End {
    host: HostId,
    addr: SocketAddr,
    state: EndState,
    /// Reset by the peer or by a fault: reads and writes fail.
    reset: bool,
    /// The machine lost power: it does not answer.
    gone: bool,
}

/// A connection: end 0 connected, end 1 accepted; `pipes[i]` carries what end `i` writes.
struct Conn {
    ends: [End; 2],
    pipes: [Pipe; 2],
    /// Known from the first bytes on.
    is_tls: Option<bool>,
    is_reader: Option<bool>,
}

struct Bound {
    host: HostId,
    token: u64,
    backlog: VecDeque<SimStream>,
    acceptor: Option<Waker>,
}

struct State {
    /// Size of send buffers and windows, bytes.
    buffer: usize,
    capture: Option<Capture>,
    hosts: FxHashMap<HostId, HostState>,
    names: BTreeMap<String, Vec<IpAddr>>,
    links: FxHashMap<(HostId, HostId), Link>,
    bound: BTreeMap<SocketAddr, Bound>,
    /// In no order: [`State::ends`] has one.
    conns: FxHashMap<u64, Box<Conn>>,
    last_conn: u64,
    last_token: u64,
}

impl Default for State {
    fn default() -> Self {
        Self {
            buffer: BUFFER_BYTES,
            capture: None,
            hosts: FxHashMap::default(),
            names: BTreeMap::new(),
            links: FxHashMap::default(),
            bound: BTreeMap::new(),
            conns: FxHashMap::default(),
            last_conn: 0,
            last_token: 0,
        }
    }
}

/// Bytes that one host sends to a port of another, by connection, to be sent again later.
struct Capture {
    from: HostId,
    to: HostId,
    port: u16,
    streams: BTreeMap<u64, Vec<u8>>,
}

/// Bytes of one connection that a capture keeps.
const CAPTURE_BYTES_MAX: usize = 64 << 10;

struct HostState {
    ip: IpAddr,
    /// Where hosts share an IP address, connections to this port reach this one.
    port: Option<u16>,
    powered: bool,
    /// Ports that it has given out.
    ports: u64,
    /// Connections that its programs may have open.
    connections_max: usize,
}

/// The whole network.
pub struct Net {
    shared: Arc<Shared>,
    state: Mutex<State>,
}

impl State {
    fn link(&self, from: HostId, to: HostId) -> Link {
        self.links.get(&(from, to)).cloned().unwrap_or_default()
    }

    /// Whether something sent now reaches the other host.
    fn open(&self, from: HostId, to: HostId) -> bool {
        let powered = |host| self.hosts.get(&host).is_some_and(|h: &HostState| h.powered);
        powered(from)
            && powered(to)
            && (from == to || !self.links.get(&(from, to)).is_some_and(|link| link.cut))
    }

    /// Connection and side of the ends that pass a test, oldest first.
    fn ends(&self, test: impl Fn(&Conn, usize) -> bool) -> Vec<(u64, usize)> {
        let all = self.conns.iter().flat_map(|(id, conn)| [0, 1].map(|side| (*id, side, conn)));
        let mut ends: Vec<_> = all
            .filter(|(_, side, conn)| test(conn, *side))
            .map(|(id, side, _)| (id, side))
            .collect();
        ends.sort_unstable();
        ends
    }

    fn server_of(&self, addr: SocketAddr) -> Option<HostId> {
        if let Some(bound) = self.bound.get(&addr) {
            return Some(bound.host);
        }
        let owner =
            self.hosts.iter().find(|(_, it)| (it.ip, it.port) == (addr.ip(), Some(addr.port())));
        owner.map(|(id, _)| *id).or_else(|| self.host_of(addr.ip()))
    }

    /// The first one of its machine.
    fn host_of(&self, ip: IpAddr) -> Option<HostId> {
        self.hosts.iter().find(|(_, host)| host.ip == ip).map(|(id, _)| *id)
    }

    fn connections_max(&self, host: HostId) -> usize {
        self.hosts.get(&host).map_or(usize::MAX, |host| host.connections_max)
    }

    /// The host's program may open no further file.
    fn is_full(&self, host: HostId) -> bool {
        let most = self.connections_max(host);
        if most == usize::MAX {
            return false;
        }
        let open = |end: &&End| end.host == host && end.state == EndState::Open;
        let open = self.conns.values().flat_map(|conn| &conn.ends).filter(open).count();
        let bound = self.bound.values().filter(|bound| bound.host == host);
        open >= most + bound.map(|bound| bound.backlog.len()).sum::<usize>()
    }

    fn free_port(&mut self, host: HostId) -> Option<u16> {
        let ip = self.hosts.get(&host)?.ip;
        let host = self.host_of(ip)?;
        let all = u64::from(u16::MAX - EPHEMERAL_PORT_FIRST) + 1;
        for _ in 0..all {
            let given = &mut self.hosts.get_mut(&host)?.ports;
            let (port, is_new) = (EPHEMERAL_PORT_FIRST + (*given % all) as u16, *given < all);
            *given += 1;
            let addr = SocketAddr::new(ip, port);
            let has_it = |conn: &Conn| conn.ends.iter().any(|end| end.addr == addr);
            let used = self.bound.contains_key(&addr)
                || !is_new && self.conns.values().any(|conn| has_it(conn));
            if !used {
                return Some(port);
            }
        }
        None
    }
}

fn refused() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionRefused, "connection refused")
}

fn timed_out() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "i/o timeout")
}

impl Net {
    pub fn new(shared: Arc<Shared>) -> Arc<Self> {
        Arc::new(Self { shared, state: Mutex::default() })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("lock")
    }

    /// Connects a host to the network.
    pub fn add_host(&self, host: HostId, ip: IpAddr, port: Option<u16>) {
        let mut state = self.lock();
        assert!(port.is_some() || state.host_of(ip).is_none(), "{ip} is taken");
        let connections_max = usize::MAX;
        state.hosts.insert(host, HostState { ip, port, powered: true, ports: 0, connections_max });
    }

    pub fn set_ip(&self, host: HostId, ip: IpAddr) {
        let mut state = self.lock();
        assert!(state.host_of(ip).is_none(), "{ip} is taken");
        state.hosts.get_mut(&host).expect("a host").ip = ip;
    }

    /// A program of this host may have so many connections from now on.
    pub fn set_connections_max(&self, host: HostId, most: usize) {
        self.lock().hosts.get_mut(&host).expect("a host").connections_max = most;
    }

    /// Sets the addresses of a host name, for all hosts.
    pub fn set_name(&self, name: &str, ips: Vec<IpAddr>) {
        self.lock().names.insert(name.to_owned(), ips);
    }

    /// Changes the link from one host to another. The change affects everything that is sent or
    /// arrives after it.
    pub fn change(self: &Arc<Self>, from: HostId, to: HostId, f: impl FnOnce(&mut Link)) {
        let mut state = self.lock();
        f(state.links.entry((from, to)).or_default());
        self.release_acks(&mut state);
    }

    /// Makes every link healthy.
    pub fn heal(self: &Arc<Self>) {
        let mut state = self.lock();
        state.links.clear();
        state.capture = None;
        for conn in state.conns.values_mut() {
            conn.pipes.iter_mut().for_each(|pipe| pipe.stalled = false);
        }
        self.release_acks(&mut state);
        for (id, side) in state.ends(|_, _| true) {
            self.pump(&mut state, id, side);
        }
    }

    /// Delivers the acknowledgements that a cut held back, where the link is open again.
    fn release_acks(&self, state: &mut State) {
        for (id, side) in state.ends(|conn, side| conn.pipes[side].ack_held > 0) {
            let Some(conn) = state.conns.get(&id) else { continue };
            if state.open(conn.ends[1 - side].host, conn.ends[side].host) {
                let pipe = &mut state.conns.get_mut(&id).expect("just seen").pipes[side];
                pipe.unacked -= std::mem::take(&mut pipe.ack_held);
                pipe.writer.take().into_iter().for_each(Waker::wake);
            }
        }
    }

    /// Ends the connections of a dead program. With power, the kernel closes the sockets; without,
    /// they vanish.
    pub fn kill(self: &Arc<Self>, host: HostId, power: bool) {
        let mut state = self.lock();
        let mine: Vec<SocketAddr> =
            state.bound.iter().filter(|(_, b)| b.host == host).map(|(addr, _)| *addr).collect();
        let bound: Vec<Bound> = mine.iter().filter_map(|addr| state.bound.remove(addr)).collect();
        let ends = state.ends(|conn, side| conn.ends[side].host == host);
        if power {
            state.hosts.get_mut(&host).expect("a host").powered = false;
        }
        for (id, side) in ends {
            if power {
                let conn = state.conns.get_mut(&id).expect("just seen");
                conn.ends[side].gone = true;
                conn.ends[side].state = EndState::Closed;
                conn.pipes[side].out.clear();
                conn.pipes[side].shut = false;
                conn.pipes[1 - side].inbox.clear();
                conn.pipes.iter_mut().for_each(Pipe::wake);
            } else {
                self.close(&mut state, id, side);
            }
        }
        drop(state);
        drop(bound);
    }

    /// The host has power again.
    pub fn power_on(&self, host: HostId) {
        self.lock().hosts.get_mut(&host).expect("a host").powered = true;
    }

    fn latency(&self, state: &State, from: HostId, to: HostId) -> Duration {
        if from == to {
            return Duration::from_micros(30);
        }
        let latency = state.link(from, to).latency;
        self.shared.draw2("latency", from, to, |stream| latency.draw(stream))
    }

    /// Sends as much as the window allows.
    fn pump(self: &Arc<Self>, state: &mut State, id: u64, side: usize) {
        let Some(conn) = state.conns.get(&id) else { return };
        let (from, to) = (conn.ends[side].host, conn.ends[1 - side].host);
        if conn.ends[side].gone || conn.ends[side].reset || conn.pipes[side].stalled {
            return;
        }
        if conn.pipes[side].out.is_empty() && !conn.pipes[side].shut {
            return self.schedule(state, id, side);
        }
        let (link, buffer, port) = (state.link(from, to), state.buffer, conn.ends[1].addr.port());
        loop {
            let conn = state.conns.get_mut(&id).expect("seen above");
            let Some((mut bytes, fin)) = conn.pipes[side].next_segment(buffer) else { break };
            let sent = conn.pipes[side].sent;
            // Without its handshake, a TLS stream is noise that differs in every process.
            let is_ciphertext = conn.is_tls == Some(true) && sent > bytes.len() as u64;
            if let Some(capture) = state
                .capture
                .as_mut()
                .filter(|c| side == 0 && (c.from, c.to, c.port) == (from, to, port))
                .filter(|c| !is_ciphertext || c.streams.contains_key(&id))
            {
                let stream = capture.streams.entry(id).or_default();
                if stream.len() + bytes.len() <= CAPTURE_BYTES_MAX {
                    stream.extend_from_slice(&bytes);
                }
            }
            if let Some(one_in) =
                link.flip_one_in.filter(|_| link.flip_port.is_none_or(|only| only == port))
            {
                self.shared.draw2("flip", from, to, |stream| {
                    if !bytes.is_empty() && stream.below(one_in) == 0 {
                        let at = stream.below(bytes.len() as u64) as usize;
                        bytes[at] ^= 1 << stream.below(8);
                    }
                });
            }
            let due = self.shared.timers.now() + self.latency(state, from, to);
            let conn = state.conns.get_mut(&id).expect("seen above");
            let pipe = &mut conn.pipes[side];
            // Segments of one direction never overtake each other.
            let due = pipe.flight.last_due().map_or(due, |last| due.max(last));
            pipe.flight.push(Segment { due, bytes, fin });
            if link.reset_at.is_some_and(|at| sent >= at) {
                self.reset_both(state, id);
                return;
            }
            if link.stall_at.is_some_and(|at| sent >= at) {
                state.conns.get_mut(&id).expect("seen above").pipes[side].stalled = true;
                break;
            }
        }
        self.schedule(state, id, side);
    }

    /// Schedules the arrival of the front segment.
    fn schedule(self: &Arc<Self>, state: &mut State, id: u64, side: usize) {
        let Some(conn) = state.conns.get_mut(&id) else { return };
        let pipe = &mut conn.pipes[side];
        let Some(due) = pipe.flight.next_due() else { return };
        if pipe.scheduled {
            return;
        }
        pipe.scheduled = true;
        let at = match pipe.lost {
            None => due,
            Some((since, tries)) => since + resend_after(tries),
        };
        let net = self.clone();
        self.shared.timers.call(at, move || net.arrive(id, side));
    }

    /// Delivers the front segment at the other end.
    fn arrive(self: &Arc<Self>, id: u64, side: usize) {
        let now = self.shared.timers.now();
        let mut state = self.lock();
        let state = &mut *state;
        let Some(conn) = state.conns.get(&id) else { return };
        let (from, to) = (conn.ends[side].host, conn.ends[1 - side].host);
        let (open, back) = (state.open(from, to), state.open(to, from));
        let conn = state.conns.get_mut(&id).expect("seen above");
        let gone = conn.ends[side].gone;
        let pipe = &mut conn.pipes[side];
        pipe.scheduled = false;
        if !open {
            if gone {
                // The sender has no power and repeats nothing.
                pipe.flight.clear();
            } else {
                let (since, tries) = pipe.lost.unwrap_or((now, 0));
                pipe.lost = Some((since, tries + 1));
            }
            self.schedule(state, id, side);
            self.collect(state, id);
            return;
        }
        pipe.lost = None;
        let mut unwanted = false;
        while let Some(segment) = pipe.flight.pop_due(now) {
            if conn.ends[1 - side].state == EndState::Closed {
                unwanted |= !segment.bytes.is_empty() || conn.ends[1 - side].gone;
                pipe.unacked = pipe.unacked.saturating_sub(segment.bytes.len());
                continue;
            }
            match back {
                true => pipe.unacked = pipe.unacked.saturating_sub(segment.bytes.len()),
                false => pipe.ack_held += segment.bytes.len(),
            }
            match pipe.inbox.is_empty() {
                true => pipe.inbox = segment.bytes.into(),
                false => pipe.inbox.extend(&segment.bytes),
            }
            pipe.eof |= segment.fin;
        }
        pipe.wake();
        if unwanted {
            self.send_reset(state, id, side);
        }
        self.pump(state, id, side);
        self.collect(state, id);
    }

    /// A reset is on its way to end `side`.
    fn send_reset(self: &Arc<Self>, state: &State, id: u64, side: usize) {
        let Some(conn) = state.conns.get(&id) else { return };
        let (from, to) = (conn.ends[1 - side].host, conn.ends[side].host);
        let due = self.shared.timers.now() + self.latency(state, from, to);
        let net = self.clone();
        self.shared.timers.call(due, move || net.reset_arrives(id, side, None));
    }

    fn reset_arrives(self: &Arc<Self>, id: u64, side: usize, lost: Option<(Duration, u32)>) {
        let now = self.shared.timers.now();
        let mut state = self.lock();
        let Some(conn) = state.conns.get(&id) else { return };
        let (from, to) = (conn.ends[1 - side].host, conn.ends[side].host);
        if conn.ends[side].gone {
            return self.collect(&mut state, id);
        }
        if !state.open(from, to) {
            // The cut withholds it. A later try stands for the keep-alive probe that would meet the
            // reset.
            let (since, tries) = lost.map_or((now, 1), |(since, tries)| (since, tries + 1));
            let net = self.clone();
            return self.shared.timers.call(since + resend_after(tries), move || {
                net.reset_arrives(id, side, Some((since, tries)))
            });
        }
        self.reset_end(&mut state, id, side);
        self.collect(&mut state, id);
    }

    /// End `side` learns that the connection is reset.
    fn reset_end(&self, state: &mut State, id: u64, side: usize) {
        let Some(conn) = state.conns.get_mut(&id) else { return };
        conn.ends[side].reset = true;
        conn.pipes[side].clear();
        conn.pipes[1 - side].inbox.clear();
        conn.pipes.iter_mut().for_each(Pipe::wake);
        self.shared.event(Some(conn.ends[side].host), What::Reset { connection: id });
    }

    /// A fault resets both ends at once.
    fn reset_both(&self, state: &mut State, id: u64) {
        self.reset_end(state, id, 0);
        self.reset_end(state, id, 1);
    }

    /// Resets every connection between two hosts, now, at both ends.
    pub fn reset_between(&self, a: HostId, b: HostId) {
        let mut state = self.lock();
        let joins =
            |conn: &Conn, side: usize| (conn.ends[side].host, conn.ends[1 - side].host) == (a, b);
        for (id, _) in state.ends(joins) {
            self.reset_both(&mut state, id);
        }
    }

    /// The size of send buffers and windows from now on, bytes.
    pub fn set_buffer(&self, bytes: usize) {
        self.lock().buffer = bytes;
    }

    /// Keeps what `from` sends to a port of `to` on connections that it made.
    pub fn capture(&self, from: HostId, to: HostId, port: u16) {
        self.lock().capture = Some(Capture { from, to, port, streams: BTreeMap::new() });
    }

    /// What was captured, by connection; capturing ends.
    pub fn captured(&self) -> Vec<Vec<u8>> {
        self.lock()
            .capture
            .take()
            .map(|capture| capture.streams.into_values().collect())
            .unwrap_or_default()
    }

    /// Open connections of a host.
    pub fn connections(&self, host: HostId) -> usize {
        let open = |end: &End| end.host == host && end.state == EndState::Open;
        self.lock().conns.values().filter(|conn| conn.ends.iter().any(open)).count()
    }

    /// The program (or its kernel, when it died) closes end `side`.
    fn close(self: &Arc<Self>, state: &mut State, id: u64, side: usize) {
        let Some(conn) = state.conns.get_mut(&id) else { return };
        if conn.ends[side].state == EndState::Closed {
            return;
        }
        conn.ends[side].state = EndState::Closed;
        // Bytes that were never read make it a reset, as in a real kernel.
        if !conn.pipes[1 - side].inbox.is_empty() && !conn.ends[side].reset {
            return self.abort(state, id, side);
        }
        if !conn.ends[side].reset && !conn.pipes[side].shut {
            conn.pipes[side].shut = true;
            self.shared.event(Some(conn.ends[side].host), What::Shutdown { connection: id });
        }
        self.pump(state, id, side);
        self.collect(state, id);
    }

    /// Ends the connection with a reset.
    fn abort(self: &Arc<Self>, state: &mut State, id: u64, side: usize) {
        let Some(conn) = state.conns.get_mut(&id) else { return };
        conn.ends[side].state = EndState::Closed;
        if conn.ends[side].reset {
            return self.collect(state, id);
        }
        conn.ends[side].reset = true;
        conn.pipes[side].clear();
        conn.pipes[1 - side].inbox.clear();
        conn.pipes.iter_mut().for_each(Pipe::wake);
        self.shared.event(Some(conn.ends[side].host), What::Reset { connection: id });
        self.send_reset(state, id, 1 - side);
    }

    /// Forgets a connection that no program holds and nothing travels on.
    fn collect(&self, state: &mut State, id: u64) {
        let Some(conn) = state.conns.get(&id) else { return };
        let quiet = |side: usize| {
            let (end, pipe) = (&conn.ends[side], &conn.pipes[side]);
            end.gone
                || end.reset
                || (pipe.flight.is_empty() && pipe.out.is_empty() && (!pipe.shut || pipe.fin_sent))
        };
        if conn.ends.iter().all(|end| end.state == EndState::Closed) && quiet(0) && quiet(1) {
            state.conns.remove(&id);
        }
    }

    /// Sends one SYN at `now`. Returns the connection, a refusal, or that no answer came.
    async fn syn(
        self: &Arc<Self>,
        alive: &Arc<AtomicBool>,
        from: HostId,
        to: SocketAddr,
    ) -> Option<io::Result<SimStream>> {
        let timers = &self.shared.timers;
        let there = {
            let state = self.lock();
            let host = state.server_of(to)?;
            if !state.open(from, host) {
                return None;
            }
            self.latency(&state, from, host)
        };
        timers.sleep(there).await;
        let (answer, back) = {
            let mut state = self.lock();
            let host = state.server_of(to)?;
            if !state.open(from, host) || !state.open(host, from) {
                return None;
            }
            let back = self.latency(&state, host, from);
            match state.bound.get(&to).map(|bound| bound.backlog.len()) {
                None => (Err(refused()), back),
                Some(waiting) if waiting >= BACKLOG_MAX => return None,
                Some(_) => (self.establish(&mut state, alive, from, host, to), back),
            }
        };
        timers.sleep(back).await;
        Some(answer)
    }

    fn establish(
        self: &Arc<Self>,
        state: &mut State,
        alive: &Arc<AtomicBool>,
        from: HostId,
        to_host: HostId,
        to: SocketAddr,
    ) -> io::Result<SimStream> {
        let port = state
            .free_port(from)
            .ok_or_else(|| io::Error::from(io::ErrorKind::AddrNotAvailable))?;
        let ip = state.hosts.get(&from).map(|host| host.ip).ok_or_else(refused)?;
        state.last_conn += 1;
        let id = state.last_conn;
        let end = |host, addr| End { host, addr, state: EndState::Open, reset: false, gone: false };
        let ends = [end(from, SocketAddr::new(ip, port)), end(to_host, to)];
        state.conns.insert(
            id,
            Box::new(Conn { ends, pipes: Default::default(), is_tls: None, is_reader: None }),
        );
        let queue = state.bound.get_mut(&to).ok_or_else(refused)?;
        // Streams that wait in a backlog belong to the kernel: always alive.
        queue.backlog.push_back(SimStream::new(
            self.clone(),
            id,
            1,
            Arc::new(AtomicBool::new(true)),
        ));
        queue.acceptor.take().into_iter().for_each(Waker::wake);
        self.shared.event(Some(from), What::Connected { connection: id });
        Ok(SimStream::new(self.clone(), id, 0, alive.clone()))
    }

    async fn connect(
        self: &Arc<Self>,
        alive: &Arc<AtomicBool>,
        from: HostId,
        to: SocketAddr,
    ) -> io::Result<SimStream> {
        let timers = &self.shared.timers;
        let start = timers.now();
        let mut resend =
            SYN_RETRIES_SECS.iter().map(|secs| Duration::from_secs(*secs)).chain([SYN_GIVES_UP]);
        loop {
            if let Some(answer) = self.syn(alive, from, to).await {
                return answer;
            }
            match resend.next() {
                Some(after) => timers.sleep_until(start + after).await,
                None => return Err(timed_out()),
            }
        }
    }
}

/// When a segment that was first lost at 0 is repeated for the `tries`-th time.
fn resend_after(tries: u32) -> Duration {
    let mut at = Duration::ZERO;
    for n in 0..tries {
        at += RESEND_FIRST.saturating_mul(1 << n.min(20)).min(RESEND_MAX);
    }
    at
}
