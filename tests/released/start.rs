//! A master, or raft alone, started on a world of the user's own; and what that master answers.

use crate::world::{BROKEN, world};
use bytes::Bytes;
use cfs_master::api::{self, Ports, Server};
use cfs_master::config::Config;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::storage::{Pair, each_piece, piece_after};
use cfs_master::env::{
    Batch, BoxFuture, Durability, Elapsed, Env, Mono, Op, Storage, Store, StoreError, Stream, View,
    Wall, tokio::production,
};
use cfs_master::ids::{Index, MasterId, Term};
use cfs_master::import::{self, Findings, ImportError};
use cfs_master::master::Master;
use cfs_master::raft::{
    self, Change, Entry, Membership, Options, Payload, ProposeError, Raft, Refusal, Role, State,
    StateMachine, Stopped,
};
use cfs_master::start::{Running, StartError, start};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const PATIENCE: Duration = Duration::from_secs(60);

fn config(store_dir: &str, listen: u16) -> Config {
    let text = json!({
        "clusterName": "released", "id": 1, "ip": "127.0.0.1", "bindIp": true, "listen": listen, "peers": format!("1:127.0.0.1:{listen}"),
        "replicaPort": listen + 1, "prof": 17020, "exporterPort": 17021, "walDir": "/wal", "storeDir": store_dir, "tickInterval": 301,
        "electionTick": 4,
    });
    Config::parse("master.json", &text.to_string()).unwrap().0
}

/// Status and body of the reply to a GET.
async fn get(world: &Env, port: u16, target: &str) -> (String, String) {
    let by = world.now() + PATIENCE;
    let mut stream: Stream =
        world.network.connect(([127, 0, 0, 1], port).into(), by).await.unwrap();
    let request = format!("GET {target} HTTP/1.1\r\nHost: master\r\nConnection: close\r\n\r\n");
    let mut reply = String::new();
    let exchange = async {
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.read_to_string(&mut reply).await.unwrap();
    };
    world.until(by, exchange).await.unwrap();
    let (head, body) = reply.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().to_owned(), body.to_owned())
}

/// A master that leads.
async fn master(world: &Env) -> Running {
    let running: Running = start(world.clone(), config("/store", 17010)).await.unwrap();
    let by = world.now() + PATIENCE;
    while !get(world, 17010, "/admin/getCluster").await.1.contains("\"code\":0") {
        assert!(world.now() < by, "the master does not lead");
        world.sleep(Duration::from_millis(20)).await;
    }
    running
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_master_runs_and_stops_on_another_world() {
    let world = world();
    let running = master(&world).await;
    for port in [17020, 17021] {
        for (path, part) in [
            ("/healthyz", "livez"),
            ("/livez", "livez"),
            ("/readyz", "ready"),
            ("/loglevel/set?level=error", "200"),
        ] {
            let (status, body) = get(&world, port, path).await;
            assert!(status == "200" && body.contains(part), "{port}{path}: {status} {body}");
        }
        assert!(get(&world, port, "/metrics").await.1.contains("cfs_master_"));
    }

    // The API once more, on a port of its own.
    let addr: SocketAddr = ([127, 0, 0, 1], 17030).into();
    let master: Arc<Master> = running.master.clone();
    let server: Server =
        api::serve(&world, master, Ports { api: addr, prof: None, exporter: None }).await.unwrap();
    assert_eq!(server.addr(), addr);
    assert!(get(&world, 17030, "/admin/getIp").await.1.contains("released"));
    server.stop().await;

    assert_eq!(
        world.until(world.now() + Duration::from_millis(10), running.failed()).await,
        Err(Elapsed)
    );
    running.stop().await;
    let refused =
        world.network.connect(([127, 0, 0, 1], 17010).into(), world.now() + PATIENCE).await;
    assert_eq!(refused.err().map(|error| error.kind()), Some(io::ErrorKind::ConnectionRefused));

    // What it left can be the beginning of another cluster.
    let source = world.storage.open(Path::new("/store")).await.unwrap();
    let target = world.storage.open(Path::new("/next")).await.unwrap();
    let found: Findings = import::examine(&*source, "released").unwrap();
    assert!(
        found.applied > Index(0) && found.unknown.is_empty() && found.unreadable.is_empty(),
        "{found}"
    );
    assert_eq!(import::copy(&*source, &*target, "/store").await.unwrap(), found.kept());
    assert!(matches!(import::examine(&*source, "other"), Err(ImportError::OtherCluster { .. })));
}

#[tokio::test]
async fn a_master_that_cannot_start_says_why() {
    let world = world();
    match start(world.clone(), config(BROKEN, 17010)).await.err() {
        Some(StartError::Store(StoreError { path, reason })) => {
            assert_eq!((path.as_str(), reason.as_str()), (BROKEN, "no such disk"))
        }
        other => panic!("{other:?}"),
    }
    let _listener = world.network.listen(([127, 0, 0, 1], 17010).into()).await.unwrap();
    match start(world.clone(), config("/store", 17010)).await.err() {
        Some(StartError::Http { addr, reason }) => {
            assert_eq!(
                (addr.as_str(), reason.kind()),
                ("127.0.0.1:17010", io::ErrorKind::AddrInUse)
            )
        }
        other => panic!("{other:?}"),
    }
}

/// What one operation of the first release took and the program does not declare, or asks for besides.
fn missing(operation: &Value, promised: &BTreeMap<&str, &str>, body: bool) -> Vec<String> {
    let Some(parameters) = operation["parameters"].as_array() else {
        return vec!["is missing".to_owned()];
    };
    let declared: BTreeMap<&str, &Value> =
        parameters.iter().map(|one| (one["name"].as_str().unwrap(), one)).collect();
    let mut missing = Vec::new();
    for (name, kind) in promised {
        match declared.get(name).map(|now| now["schema"]["type"].as_str().unwrap()) {
            Some(now)
                if now == *kind || now == "string" || (now, *kind) == ("number", "integer") => {}
            now => missing.push(format!("took {name} as {kind}, and now {now:?}")),
        }
    }
    let required = declared.iter().filter(|(_, now)| now["required"] == true);
    missing.extend(
        required
            .filter(|(name, _)| !promised.contains_key(*name))
            .map(|(name, _)| format!("did not require {name}")),
    );
    if body && operation["requestBody"].is_null() {
        missing.push("took a body".to_owned());
    }
    missing
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_route_has_its_methods_and_parameters() {
    assert_routes(include_str!("routes.txt"), 395).await;
    assert_routes(include_str!("routes-e13ceffe.txt"), 470).await;
}

async fn assert_routes(routes: &str, count: usize) {
    let world = world();
    let running = master(&world).await;
    let document: Value =
        serde_json::from_str(&get(&world, 17010, "/openapi.json").await.1).unwrap();
    running.stop().await;
    let (mut operations, mut all) = (0, Vec::new());
    for line in routes.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.split(' ');
        let (methods, path) = (words.next().unwrap(), words.next().unwrap());
        let promised = words.filter_map(|word| word.split_once(':')).collect();
        for method in methods.split(',') {
            let operation = &document["paths"][path][method.to_lowercase()];
            let body = line.ends_with("+body") && matches!(method, "POST" | "PUT");
            all.extend(
                missing(operation, &promised, body)
                    .into_iter()
                    .map(|what| format!("{method} {path} {what}")),
            );
            operations += 1;
        }
    }
    assert!(all.is_empty(), "{}", all.join("\n"));
    assert_eq!(operations, count);
}

/// A sum that raft keeps: each command is a number that is added.
struct Sum {
    applied: Index,
    membership: Option<Membership>,
    sum: u64,
}

impl StateMachine for Sum {
    type Outcome = u64;

    fn applied(&self) -> Index {
        self.applied
    }

    fn membership(&self) -> Option<Membership> {
        self.membership.clone()
    }

    fn apply<'a>(
        &'a mut self,
        entries: Vec<Entry>,
        membership: &'a Membership,
    ) -> BoxFuture<'a, Result<Vec<u64>, StoreError>> {
        let mut outcomes = Vec::new();
        for Entry { index, term, payload } in entries {
            assert!(term > Term(0));
            self.applied = index;
            match payload {
                Payload::Command(number) => {
                    self.sum += std::str::from_utf8(&number).unwrap().parse::<u64>().unwrap();
                    outcomes.push(self.sum);
                }
                Payload::Empty | Payload::Membership => {}
            }
        }
        self.membership = Some(membership.clone());
        Box::pin(async { Ok(outcomes) })
    }

    fn snapshot(&self) -> BoxFuture<'_, Result<Vec<Pair>, StoreError>> {
        let membership = self.membership.as_ref().map(Membership::encode).unwrap_or_default();
        let pair = (format!("{} {}", self.applied, self.sum).into_bytes(), membership);
        Box::pin(async { Ok(vec![pair]) })
    }

    fn install<'a>(&'a mut self, pairs: Vec<Pair>) -> BoxFuture<'a, Result<(), StoreError>> {
        let (numbers, membership) = &pairs[0];
        let (applied, sum) = std::str::from_utf8(numbers).unwrap().split_once(' ').unwrap();
        (self.applied, self.sum) = (Index(applied.parse().unwrap()), sum.parse().unwrap());
        self.membership = Some(Membership::decode(membership).unwrap());
        Box::pin(async { Ok(()) })
    }

    fn sync(&self) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async { Ok(()) })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn raft_runs_another_state_machine() {
    let world = world();
    let options = Options {
        id: MasterId(1),
        peers: [(MasterId(1), "127.0.0.1:17010".to_owned())].into(),
        bind: Some([127, 0, 0, 1].into()),
        replica_port: 5902,
        tick: Duration::from_millis(20),
        election_ticks: 5,
        retain_logs: 100,
    };
    let log = world.storage.open(Path::new("/wal")).await.unwrap();
    let machine = Sum { applied: Index(0), membership: None, sum: 0 };
    let raft: Raft<u64> = raft::start(world.clone(), options, log, machine).await.unwrap();
    let by = world.now() + PATIENCE;
    let role: Role =
        *world.until(by, raft.watch().wait_for(|role| role.ready)).await.unwrap().unwrap();
    assert_eq!((role.leads(), role.leader, role.state), (true, Some(MasterId(1)), State::Leader));

    let (first, sum): (Index, u64) = raft.propose(Bytes::from_static(b"3"), by).await.unwrap();
    let (second, more) = raft.propose(Bytes::from_static(b"4"), by).await.unwrap();
    assert_eq!((sum, more, second), (3, 7, Index(first.0 + 1)));
    assert_eq!(raft.read_index(by).await, Ok(second));
    assert_eq!((raft.role(), raft.status().id), (role, MasterId(1)));
    assert_eq!(raft.membership().members[&MasterId(1)].addr, "127.0.0.1:17010");
    let only_one = Change::Remove { id: MasterId(1) };
    assert!(matches!(
        raft.change(only_one, by).await,
        Err(ProposeError::Refused(Refusal::Membership(_)))
    ));

    assert_eq!(raft.stop().await, Stopped::Requested);
    assert_eq!(
        raft.propose(Bytes::from_static(b"5"), by).await,
        Err(ProposeError::Refused(Refusal::Stopped))
    );
}

#[tokio::test]
async fn the_seams_have_their_helpers() {
    let world = world();
    let began: Mono = world.now();
    let forever = world.spawn("forever", std::future::pending());
    forever.abort();
    forever.join().await;
    assert_eq!(
        world.until(began + Duration::from_millis(5), std::future::pending::<()>()).await,
        Err(Elapsed)
    );
    assert!(world.now().since(began) >= Duration::from_millis(5));
    assert_eq!((Mono::default().since(began), Wall(-1).secs()), (Duration::ZERO, -1));
    assert!(world.wall() > Wall(0) && io::Error::from(Elapsed).kind() == io::ErrorKind::TimedOut);

    let mut batch = Batch::default();
    assert!(batch.is_empty());
    batch.put("a", "1");
    batch.put("b", "2");
    batch.put("c", "3");
    batch.delete("a");
    batch.delete_range("c", "d");
    assert_eq!(batch.ops[3], Op::Delete { key: b"a".to_vec() });
    let failed = StoreError { path: "/store".to_owned(), reason: "full".to_owned() };
    assert_eq!(failed.to_string(), "store /store: full");

    let dir = tempfile::tempdir().unwrap();
    let rocks: Arc<dyn Storage> = production().storage;
    for storage in [&world.storage, &rocks] {
        let store: Arc<dyn Store> = storage.open(dir.path()).await.unwrap();
        store.write(batch.clone(), Durability::Synced).await.unwrap();
        assert_eq!(piece_after(&*store, None).unwrap(), [(b"b".to_vec(), b"2".to_vec())]);
    }
    let stopped = StoppedStore::open(dir.path()).unwrap();
    let mut pairs: Vec<Pair> = Vec::new();
    let all: Result<(), StoreError> = each_piece(&stopped, |piece| {
        pairs.extend(piece);
        Ok(())
    });
    assert!(all.is_ok() && pairs.len() == 1 && stopped.get(b"a").unwrap().is_none());
}
