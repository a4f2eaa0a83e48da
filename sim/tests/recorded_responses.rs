//! The HTTP chapters in the simulated world: every layer of the program answers there as v3.5.3
//! answered, hours of waiting included. `tests/recorded_responses` replays them with real processes and names
//! what may differ. One chapter: `CHAPTER=06 cargo sim --test recorded_responses`.
//!
//! Each chapter is played with the seeds 1 to `CHAPTER_SEEDS`, by clients of different speeds. That
//! finds a reply which depends on the moment, before it fails once in a while with real processes.
#![cfg(madsim)]

#[path = "../../tests/recorded_responses/compare.rs"]
mod compare;
#[path = "../../tests/support/config.rs"]
mod config;
#[path = "../../tests/support/http.rs"]
mod http;
#[path = "../../tests/recorded_responses/lab.rs"]
mod lab;
#[path = "../../tests/recorded_responses/play.rs"]
mod play;

use cfs_master::env::{Env, Purpose};
use cfs_sim::run::setup::start;
use cfs_sim::world::{self, Crash, HostId, World};
use lab::Place;
use play::Chapter;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::oneshot;

const NET: u8 = 7;
const SEEDS: u64 = 4;
/// The slowest client waits up to this long before each request.
const PAUSE_MAX_MS: u64 = 100;

/// Masters, nodes and the client, each on a host of its own.
struct Simulated {
    world: World,
    /// The client's side of the world.
    env: Env,
    masters: Vec<HostId>,
    config: Map<String, Value>,
    nodes: BTreeMap<String, Env>,
    /// Why masters ended.
    ended: Arc<Mutex<String>>,
    seed: u64,
}

impl Simulated {
    async fn new(world: World, seed: u64, masters: usize, config: Map<String, Value>) -> Self {
        let env = world.enter(world.add_host("client", Ipv4Addr::LOCALHOST.into())).await;
        let masters = (1..=masters)
            .map(|i| world.add_host(&format!("master {i}"), ip(&config::addr(NET, i))))
            .collect();
        Self { world, env, masters, config, nodes: BTreeMap::new(), ended: Arc::default(), seed }
    }
}

fn ip(addr: &str) -> IpAddr {
    addr.split(':')
        .next()
        .and_then(|ip| ip.parse().ok())
        .expect("an address begins with an IP address")
}

impl Place for Simulated {
    fn env(&self) -> &Env {
        &self.env
    }

    async fn node(&mut self, addr: &str) -> Env {
        if let Some(env) = self.nodes.get(addr) {
            return env.clone();
        }
        let env = self.world.enter(self.world.add_host(addr, ip(addr))).await;
        self.nodes.insert(addr.to_owned(), env.clone());
        env
    }

    fn masters(&self) -> RangeInclusive<usize> {
        1..=self.masters.len()
    }

    fn start(&mut self, master: usize) -> Result<(), String> {
        let config =
            config::config(NET, master, self.masters.len(), Path::new("/var/cfs"), &self.config)
                .to_string();
        let ended = self.ended.clone();
        self.world.boot(self.masters[master - 1], move |env| async move {
            let why = start::master(env, &config, Box::new(|_| ()), oneshot::channel().1).await;
            ended.lock().expect("lock").push_str(&format!("master {master}: {why}\n"));
        });
        Ok(())
    }

    async fn kill(&mut self, master: usize) {
        self.world.kill(self.masters[master - 1], Crash::Process);
    }

    fn master(&self, master: usize) -> String {
        config::addr(NET, master)
    }

    fn printed(&self, _master: usize) -> String {
        self.ended.lock().expect("lock").clone()
    }

    fn is_prompt(&self) -> bool {
        self.seed == 1
    }

    async fn dawdle(&self) {
        if self.is_prompt() {
            return;
        }
        let longest = PAUSE_MAX_MS >> (self.seed % 4);
        let pause = self.env.entropy.next_u64(Purpose::Request) % longest;
        self.env.sleep(Duration::from_millis(pause)).await;
    }
}

#[test]
fn every_reply_is_as_v3_5_3_answered() {
    let seeds = std::env::var("CHAPTER_SEEDS")
        .map_or(SEEDS, |text| text.parse().expect("CHAPTER_SEEDS is a number"));
    let dir = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/vectors/http"));
    let chapters: Vec<Arc<Chapter>> = Chapter::chosen(dir).into_iter().map(Arc::new).collect();
    let runs = (1..=seeds).flat_map(|seed| chapters.iter().map(move |it| (seed, it.clone())));
    let runs = Mutex::new(runs);
    let unexpected = Mutex::new(Vec::new());
    let replay = || loop {
        let Some((seed, chapter)) = runs.lock().expect("lock").next() else { return };
        let found = world::run(seed, move |world| async move {
            let place = Simulated::new(world, seed, chapter.masters(), chapter.config()).await;
            chapter.replay(place, NET).await
        });
        println!("{}", found.report);
        let found = found.unexpected.iter().map(|what| format!("seed {seed}, {what}"));
        unexpected.lock().expect("lock").extend(found);
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(replay))));
    let unexpected = unexpected.into_inner().expect("lock");
    assert!(unexpected.is_empty(), "not as v3.5.3:\n{}", unexpected.join("\n"));
}
