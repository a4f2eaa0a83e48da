//! The rows of the race: what is asked, by how many connections.

use crate::client::{ANSWER_WITHIN, Client, head};
use crate::cpu::{CpuMeter, scheduled};
use crate::figure::{Figure, LEADER_CPU, Number, P99, RATE, SHARE, SWITCHES};
use crate::{Size, nodes};
use cfs_sim::nodes::Kind;
use futures::stream::{FuturesUnordered, TryStreamExt};
use std::cell::Cell;
use std::fmt;
use std::future::Future;
use std::time::{Duration, Instant};

/// Who is asked.
pub struct Server {
    pub addr: String,
    /// Its own process, then those of the other masters.
    pub processes: Vec<u32>,
    /// The third number of all addresses.
    pub net: u8,
    /// Of one who may read.
    pub token: String,
}

pub struct Row {
    path: &'static str,
    query: &'static str,
    connections: usize,
    /// The time from one request of a connection to its next one, at least.
    every: Duration,
}

const fn row(path: &'static str, query: &'static str, connections: usize) -> Row {
    Row { path, query, connections, every: Duration::ZERO }
}

/// People ask now and then.
const fn answer(path: &'static str, query: &'static str) -> Row {
    Row { every: Duration::from_millis(100), ..row(path, query, 1) }
}

pub const FLOOR: Row = row(NO_MASTER, "", 32);
/// The same process without a handler.
pub const UNKNOWN: Row = row(NO_ROUTE, "", 32);

pub const READS: &[Row] = &[
    // It reads nothing, and asks no other master.
    row("/admin/getIp", "", 32),
    row("/admin/getVol", "name=vol1", 1),
    UNKNOWN,
    row("/admin/getVol", "name=vol1", 32),
    row("/client/volStat", "name=vol1&version=0", 32),
    row("/dataPartition/get", "id=7", 32),
    row("/client/partitions", "name=vol1", 64),
    row("/admin/getCluster", "", 8),
];

pub const WRITES: &[Row] = &[
    row(ONE_RECORD, "", 1),
    row(ONE_RECORD, "", 16),
    row(ONE_RECORD, "", 64),
    row(NEW_RECORDS, "", 1),
    row(NEW_RECORDS, "", 16),
    row(NEW_RECORDS, "", 64),
    row(NEW_RECORDS, "", 256),
];

/// What the Go master does not have, while rights are enforced.
pub const OURS: &[Row] = &[
    row(BY_ADDRESS, "name=vol1", 32),
    row(WITH_TOKEN, "name=vol1", 32),
    answer("/health", "format=json"),
    answer(STOP, ""),
    answer("/why", "format=json&volume=vol1"),
    answer("/fsck", "format=json"),
    answer("/overview", ""),
];

/// Measured at the same time: many that now and then look at one thing, and changes meanwhile.
pub const TOGETHER: [Row; 3] = [
    Row { every: Duration::from_secs(1), ..row(ONE_THING, "", 150) },
    Row { every: Duration::from_secs(1), ..row(ONE_NODE, "", 50) },
    Row { every: Duration::from_millis(20), ..row(ONE_RECORD, "", 2) },
];

/// Reads and changes without a pause.
pub const FULL: [Row; 2] = [row(ONE_THING, "", 32), row(ONE_RECORD, "", 16)];

/// Enough changes that a master which was away meanwhile needs a snapshot, and changes while it gets
/// one. Those of more connections would share their log entries.
pub const AWAY: Row = row(ONE_RECORD, "", 2);
pub const BACK: Row = Row { every: Duration::from_millis(10), ..row(ONE_RECORD, "", 1) };

const NO_MASTER: &str = "bare HTTP server";
const NO_ROUTE: &str = "/unknown";
const BY_ADDRESS: &str = "/admin/getVol authorized by address";
const WITH_TOKEN: &str = "/admin/getVol authorized by token";
const STOP: &str = "/okToStop";
/// Each request reads another one.
const ONE_THING: &str = "volume and partition reads";
/// The reply has all its replicas.
const ONE_NODE: &str = "concurrent data node reads";
/// Each request changes the same record.
const ONE_RECORD: &str = "/admin/setNodeInfo";
/// Each request makes records of its own.
const NEW_RECORDS: &str = "/user/create";

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.connections == 1 { "" } else { "s" };
        write!(f, "{}, {} connection{plural}", self.path, self.connections)
    }
}

impl Row {
    /// Further figures of this row, each of which counts by itself. `unknown` is that of [`UNKNOWN`].
    pub fn details(&self, figure: &Figure, unknown: Option<&Figure>) -> Vec<Figure> {
        let of =
            |what: &str, unit| Some(Figure::new(&format!("{self}, {what}"), &[figure.of(unit)?]));
        let share = |unknown: &Figure| {
            let percent = figure.of(RATE)?.0 / unknown.of(RATE)?.0 * 100.0;
            Some(Figure::new(&format!("{self}, share"), &[Number(percent, SHARE)]))
        };
        let details = match (self.path, self.connections) {
            ("/admin/getVol", 1) => vec![of("cost", LEADER_CPU), of("switches", SWITCHES)],
            ("/admin/getVol" | "/client/volStat" | "/dataPartition/get", _) => {
                vec![unknown.and_then(share)]
            }
            (ONE_RECORD, 64) => vec![of("latency", P99)],
            _ => Vec::new(),
        };
        details.into_iter().flatten().collect()
    }

    /// The request with this number.
    fn request(&self, number: u64, server: &Server, size: &Size) -> String {
        let one_of = |count: usize| number as usize / 3 % count;
        let (target, body) = match (self.path, number % 3) {
            (ONE_THING, 0) => (format!("/admin/getVol?name=vol{}", one_of(size.volumes)), None),
            (ONE_THING, 1) => {
                (format!("/client/partitions?name=vol{}", one_of(size.volumes)), None)
            }
            (ONE_THING, _) => {
                (format!("/dataPartition/get?id={}", 1 + one_of(size.partitions)), None)
            }
            (ONE_NODE, _) => {
                let addr = nodes::addr(Kind::Data, number as usize % size.nodes, server.net);
                (format!("/dataNode/get?addr={addr}"), None)
            }
            (ONE_RECORD, _) => (format!("{ONE_RECORD}?batchCount={}", number % 1_000 + 1), None),
            (NEW_RECORDS, _) => {
                let id = format!("user{number}x{}", self.connections);
                (
                    NEW_RECORDS.to_owned(),
                    Some(format!(r#"{{"id":"{id}","pwd":"password","type":3}}"#)),
                )
            }
            (STOP, _) => {
                let addr = nodes::addr(Kind::Data, one_of(size.nodes), server.net);
                (format!("{STOP}?format=json&addr={addr}"), None)
            }
            (BY_ADDRESS | WITH_TOKEN | NO_MASTER, _) => {
                (format!("/admin/getVol?{}", self.query), None)
            }
            (path, _) => (format!("{path}?{}", self.query), None),
        };
        let headers = match self.path {
            WITH_TOKEN => format!("Authorization: Bearer {}\r\n", server.token),
            _ => String::new(),
        };
        let body = body.unwrap_or_default();
        head(&target, &headers, body.len()) + &body
    }
}

/// Asks as often as the server answers, or as often as the row says, until `end`.
pub async fn ask(
    server: &Server,
    size: &Size,
    row: &Row,
    end: impl Future<Output = ()>,
) -> Result<Figure, String> {
    let meters: Vec<_> = server.processes.iter().copied().map(CpuMeter::start).collect();
    let (begun, number, goes_on) = (Instant::now(), Cell::new(0), Cell::new(true));
    let switches = context_switches(server.processes[0]);
    let next =
        &|| goes_on.get().then(|| row.request(number.replace(number.get() + 1), server, size));
    let apart = row.every / row.connections as u32;
    let asking = (0..row.connections as u32).map(|n| async move {
        tokio::time::sleep(apart * n).await;
        repeat(server, row, next).await.map_err(|why| format!("{row}: {why}"))
    });
    let mut asking = std::pin::pin!(asking.collect::<FuturesUnordered<_>>().try_concat());
    let mut times: Vec<Duration> = tokio::select! {
        failed = &mut asking => failed?,
        () = end => {
            goes_on.set(false);
            let ended = tokio::time::timeout(ANSWER_WITHIN, asking).await;
            ended.map_err(|_| format!("{row}: request timed out"))??
        }
    };
    let (took, answers) = (begun.elapsed().as_secs_f64(), times.len().max(1) as f64);
    let cpu: Vec<f64> = meters.iter().map(|meter| meter.seconds() / answers * 1e6).collect();
    times.sort_unstable();
    let at = |percent: usize| {
        let time = times.get(times.len().saturating_sub(1) * percent / 100);
        time.copied().unwrap_or_default().as_secs_f64() * 1e3
    };
    let (median, most) = (Number(at(50), "ms p50"), Number(at(99), P99));
    let longest = Number(at(100), "ms max");
    let mut numbers = match row.every.is_zero() {
        true => vec![Number(answers / took, RATE), median, most, Number(cpu[0], LEADER_CPU)],
        false if row.connections == 1 => vec![longest, most, median],
        false => vec![most, longest, median],
    };
    if row.every.is_zero() {
        numbers
            .push(Number((context_switches(server.processes[0]) - switches) / answers, SWITCHES));
        numbers.extend(cpu[1..].iter().zip(FOLLOWERS).map(|(cpu, unit)| Number(*cpu, unit)));
    }
    Ok(Figure { name: row.to_string(), numbers })
}

/// How often the threads of a process have been given a core.
fn context_switches(process: u32) -> f64 {
    scheduled(process, 2)
}

const FOLLOWERS: [&str; 2] = ["us follower 1 CPU", "us follower 2 CPU"];

/// Asks on one connection, one request after the other. Returns how long each took.
async fn repeat(
    server: &Server,
    row: &Row,
    next: &impl Fn() -> Option<String>,
) -> Result<Vec<Duration>, String> {
    let mut client = Client::connect(&server.addr).await.map_err(|e| e.to_string())?;
    let mut times = Vec::new();
    while let Some(request) = next() {
        let begun = Instant::now();
        let reply = client.ask(&[request.as_bytes()]).await.map_err(|e| e.to_string())?;
        let expected: &[u8] = if row.path == NO_ROUTE { b"404" } else { br#"{"code":0,"# };
        if !reply.starts_with(expected) {
            return Err(String::from_utf8_lossy(reply).into_owned());
        }
        times.push(begun.elapsed());
        // Even the shortest sleep lasts a millisecond.
        if !row.every.is_zero() {
            tokio::time::sleep(row.every.saturating_sub(begun.elapsed())).await;
        }
    }
    Ok(times)
}
