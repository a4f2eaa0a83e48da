//! Hostile and faulty clients: garbage, held connections, meaningless requests.

use crate::checks::{Violation, envelope};
use crate::http;
use crate::run::clients::caller::{Caller, History};
use crate::run::clients::history::{Event, Op, Outcome};
use crate::run::faults::crash_point::{HTTP_PORT, RAFT_PORT};
use crate::run::faults::fault::Hostile;
use crate::run::setup::cluster::master_addr;
use crate::world::World;
use crate::world::entropy::Stream as Random;
use ::http::Method;
use bytes::Bytes;
use cfs_master::env::{Env, Stream};
use futures::future::join_all;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// Pause between two requests of an impatient client.
const ASKS_EVERY: Duration = Duration::from_millis(150);
/// Connections of a crowd, and requests of a client that reads no answer.
const CROWD: usize = 120;
const UNREAD: usize = 300;
/// Bodies that begin at a time, and what comes of each, in pieces of 64 KiB.
const HALF_BODIES: usize = 24;
const HALF_BODY_PIECES: usize = 64;
/// Clients that ask at a time.
const THRONG: usize = 16;

/// Meaningless requests. None of them may change anything.
const ODD: [&str; 14] = [
    "/admin/createVol?name=%00&owner=o&capacity=1",
    "/admin/createVol?name=odd&owner=o&capacity=18446744073709551616",
    "/admin/createVol?name=odd&owner=o&capacity=-1",
    "/admin/createVol?name=odd%20name%21&owner=o&capacity=10",
    "/admin/getVol?name=../../etc",
    "/admin/getVol",
    "/vol/delete?name=vol-0-1&authKey=wrong",
    "/dataPartition/create?name=vol-0-1&count=99999999999999999999",
    "/metaPartition/get?id=-1",
    "/dataNode/add?addr=not-an-address&zoneName=default",
    "/dataNode/get?addr=",
    "/raftNode/add?id=0&addr=nowhere",
    "/raftNode/remove?id=abc&addr=10.0.0.9:17010",
    "/no/such/route?x=1",
];
/// Meaningless bodies with their paths. None of them may change anything.
const ODD_BODIES: [(&str, &str); 18] = [
    ("/user/create", r#"{"id": 5, "type": 3}"#),
    ("/user/create", r#"{"id": "odd", "type": "3"}"#),
    ("/user/create", r#"{"id": "\u00e9\ud83d", "type": 3}"#),
    ("/user/create", r#"["id", {"type": 3"#),
    ("/user/create", r#"{"id": "odd", "type": 1e400}"#),
    ("/user/update", r#"{"user_id": null, "type": 1.5, "description": {"a": [true]}}"#),
    (
        "/user/updatePolicy",
        r#"{"user_id": "nobody", "volume": "vol-0-1", "policy": "perm:builtin:ReadOnly"}"#,
    ),
    ("/quota/create?name=vol-0-1&maxFiles=1", r#"{"FullPath": "/"}"#),
    (
        "/s3/setLifecycle",
        r#"{"VolName": "vol-0-1", "Rules": [{"ID": "a", "Transitions": [{"Date": "2026-13-01T00:00:00Z"}]}]}"#,
    ),
    (
        "/flashNode/createFlashManualTask",
        r#"{"Action": "warmup", "VolName": "vol-0-1", "EndTime": "yesterday"}"#,
    ),
    ("/admin/qosUpload?name=vol-0-1&qosEnable=true", r#"{"ID": 1, "FactorMap": {"5": {}}}"#),
    (
        "/dataNode/response",
        r#"{"ID": "x", "OpCode": 99, "OperatorAddr": "127.0.7.101:17310", "Response": [1]}"#,
    ),
    ("/metaNode/response", r#"{"OpCode": -1}"#),
    ("/api/cluster", r#"{"query": "{ clusterView { nothing } }"}"#),
    ("/api/cluster", r#"{"query": "query { a(b: [1, {c: $d}]) { ... on T { x } } } { "}"#),
    ("/api/cluster", r#"{"query": "{ ...F } fragment F on Query { ...F }"}"#),
    (
        "/api/user",
        r#"{"query": "mutation { deleteUser(userID: 5) { message } }", "variables": {"a": 1}}"#,
    ),
    ("/api/user", r#"{"query": "{ getUserInfo(userID: \"nobody\") { user_id } }"}"#),
];

/// The host of all hostile clients.
pub struct Villain {
    world: World,
    history: History,
    env: Mutex<Option<Env>>,
    /// The first malformed reply (A2).
    found: Mutex<Option<Violation>>,
}

impl Villain {
    pub fn new(world: World, history: History) -> Arc<Self> {
        let host = world.add_host("hostile", IpAddr::from([10, 0, 9, 201]));
        let villain =
            Arc::new(Self { world, history, env: Mutex::default(), found: Mutex::default() });
        let ready = villain.clone();
        villain.world.boot(host, |env| async move {
            *ready.env.lock().expect("lock") = Some(env);
            std::future::pending::<()>().await;
        });
        villain
    }

    /// The first malformed reply, if there was one.
    pub fn found(&self) -> Option<Violation> {
        self.found.lock().expect("lock").clone()
    }

    /// Starts a hostile client, which runs in the background until `until`.
    pub fn begin(self: &Arc<Self>, number: usize, master: usize, what: Hostile, until: Duration) {
        let Some(env) = self.env.lock().expect("lock").clone() else { return };
        let villain = self.clone();
        let random = self.world.stream(&["hostile", &number.to_string()]);
        drop(env.clone().spawn("hostile client", async move {
            // Its outcome does not matter.
            let _ = villain.act(&env, number, master, what, until, random).await;
        }));
    }

    async fn connect(&self, env: &Env, master: usize, port: u16) -> std::io::Result<Stream> {
        let addr: SocketAddr = master_addr(master).parse().expect("an address of ours");
        env.network.connect(SocketAddr::new(addr.ip(), port), env.now() + CONNECT_WITHIN).await
    }

    async fn act(
        &self,
        env: &Env,
        number: usize,
        master: usize,
        what: Hostile,
        until: Duration,
        mut random: Random,
    ) -> std::io::Result<()> {
        match what {
            Hostile::Garbage | Hostile::RaftGarbage => {
                let port = if what == Hostile::Garbage { HTTP_PORT } else { RAFT_PORT };
                let mut stream = self.connect(env, master, port).await?;
                let bytes: Vec<u8> =
                    (0..random.range(1, 4_096)).map(|_| random.below(256) as u8).collect();
                stream.write_all(&bytes).await?;
                self.world.sleep_until(until).await;
            }
            Hostile::HalfHead => {
                let mut stream = self.connect(env, master, HTTP_PORT).await?;
                stream.write_all(b"GET /admin/getCluster HTTP/1.1\r\nHost: x\r\nX-Sl").await?;
                self.world.sleep_until(until).await;
            }
            Hostile::HugeHead => {
                let mut stream = self.connect(env, master, HTTP_PORT).await?;
                stream.write_all(b"GET /admin/getCluster HTTP/1.1\r\nHost: x\r\n").await?;
                for n in 0..5_000 {
                    stream.write_all(format!("X-{n}: {}\r\n", "y".repeat(100)).as_bytes()).await?;
                }
            }
            Hostile::HugeBody => {
                let mut stream = self.connect(env, master, HTTP_PORT).await?;
                stream.write_all(b"POST /dataNode/response HTTP/1.1\r\nHost: x\r\nContent-Length: 400000000\r\n\r\n").await?;
                for _ in 0..40 {
                    stream.write_all(&[b'['; 10_000]).await?;
                }
                stream.abort();
            }
            Hostile::HalfBodies => {
                let halves = (0..HALF_BODIES).map(|_| self.begin_body(env, master, until));
                join_all(halves).await;
            }
            Hostile::NeverReads => {
                let mut stream = self.connect(env, master, HTTP_PORT).await?;
                for _ in 0..UNREAD {
                    let request = b"GET /vol/list?keywords= HTTP/1.1\r\nHost: x\r\n\r\n";
                    if env
                        .until(env.now() + Duration::from_secs(1), stream.write_all(request))
                        .await
                        .is_err()
                    {
                        break;
                    }
                }
                self.world.sleep_until(until).await;
            }
            Hostile::Abandons => self.abandon(env, number, master).await?,
            Hostile::OddParameters => self.ask_odd(env, master).await,
            Hostile::Crowd => {
                let mut crowd = Vec::new();
                for _ in 0..CROWD {
                    crowd.push(self.connect(env, master, HTTP_PORT).await?);
                }
                self.world.sleep_until(until).await;
            }
            Hostile::Impatient => self.ask_again(env, master, until).await,
            Hostile::Throng => {
                drop(join_all((0..THRONG).map(|_| self.press(env, master, until))).await)
            }
        }
        Ok(())
    }

    /// Sends the first part of a body that its host could be sent.
    async fn begin_body(&self, env: &Env, master: usize, until: Duration) -> std::io::Result<()> {
        let mut stream = self.connect(env, master, HTTP_PORT).await?;
        let head =
            b"POST /dataNode/response HTTP/1.1\r\nHost: x\r\nContent-Length: 8000000\r\n\r\n";
        stream.write_all(head).await?;
        for _ in 0..HALF_BODY_PIECES {
            let by = env.now() + until.saturating_sub(self.world.now());
            env.until(by, stream.write_all(&[b' '; 64 << 10])).await??;
        }
        self.world.sleep_until(until).await;
        Ok(())
    }

    async fn press(&self, env: &Env, master: usize, until: Duration) {
        let (addr, path) = (master_addr(master), "/vol/list?keywords=");
        while self.world.now() < until {
            let by = env.now() + CONNECT_WITHIN;
            let _ = http::call(env, &addr, Method::GET, path, Bytes::new(), by, by).await;
            self.world.sleep(ASKS_EVERY).await;
        }
    }

    async fn ask_again(&self, env: &Env, master: usize, until: Duration) {
        let masters = (0..=master).map(master_addr).collect();
        let history = self.history.clone();
        let caller = Caller {
            env: env.clone(),
            number: usize::MAX,
            masters,
            zones: 1,
            nodes: Vec::new(),
            answer_within: CONNECT_WITHIN,
            history,
        };
        while self.world.now() < until {
            caller.perform(master, Op::List, || self.world.now()).await;
            self.world.sleep(ASKS_EVERY).await;
        }
    }

    /// Asks for a volume and closes the connection before the answer. The volume may be created.
    async fn abandon(&self, env: &Env, number: usize, master: usize) -> std::io::Result<()> {
        let volume = format!("abandoned-{number}");
        let op = Op::Create { volume: volume.clone() };
        let begun = self.world.now();
        // In the history it counts as an operation of one more client.
        let event = Event {
            client: usize::MAX,
            master,
            op,
            begun,
            ended: None,
            outcome: Outcome::Unknown("abandoned".into()),
        };
        self.history.begin(event);
        let mut stream = self.connect(env, master, HTTP_PORT).await?;
        stream
            .write_all(format!("GET /admin/createVol?name={volume}&owner=owner1&capacity=10 HTTP/1.1\r\nHost: x\r\n\r\n").as_bytes())
            .await?;
        self.world.sleep(Duration::from_millis(3)).await;
        stream.abort();
        Ok(())
    }

    async fn ask_odd(&self, env: &Env, master: usize) {
        let plain = ODD.iter().map(|target| (Method::GET, *target, ""));
        let with_body = ODD_BODIES.iter().map(|(target, body)| (Method::POST, *target, *body));
        for (method, target, body) in plain.chain(with_body) {
            let (connect_by, by) =
                (env.now() + CONNECT_WITHIN, env.now() + Duration::from_secs(40));
            let Ok(answer) =
                http::call(env, &master_addr(master), method, target, body.into(), connect_by, by)
                    .await
            else {
                return;
            };
            if let Err(violation) = envelope::check(target, &answer) {
                self.found.lock().expect("lock").get_or_insert(violation);
            }
        }
    }

    /// Sends captured bytes of others again, on connections of its own.
    pub fn replay(self: &Arc<Self>, master: usize, port: u16, streams: Vec<Vec<u8>>) {
        let Some(env) = self.env.lock().expect("lock").clone() else { return };
        let villain = self.clone();
        drop(env.clone().spawn("replay", async move {
            for bytes in streams {
                let Ok(mut stream) = villain.connect(&env, master, port).await else { return };
                let by = env.now() + Duration::from_secs(3);
                let mut answer = [0; 1_024];
                let exchange = async {
                    stream.write_all(&bytes).await?;
                    stream.shutdown().await?;
                    while stream.read(&mut answer).await? > 0 {}
                    std::io::Result::Ok(())
                };
                // The checks judge its effects.
                let _ = env.until(by, exchange).await;
            }
        }));
    }
}
