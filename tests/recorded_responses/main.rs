//! The HTTP chapters: requests with what v3.5.3 answered (`tests/vectors/http`), replayed against
//! this build's daemon with stand-in nodes. The simulation replays them too
//! (`sim/tests/recorded_responses.rs`).
//!
//! `exceptions.json` names for each chapter that is replayed the replies that may differ, each with
//! the reason (`difference N`: the numbers in docs/reference/differences.md); every other reply must be as v3.5.3's.
//! The reason `slow client` does not hold for the first seed of the simulation.
//! Its `new keys` are keys that v3.5.3 lacks, which any reply may have. Its `empty lists` may be empty in any reply.
//! One chapter: `CHAPTER=06-volume-create cargo test --test recorded_responses -- --nocapture`.

mod compare;
#[path = "../support/http.rs"]
mod http;
mod lab;
#[path = "../support/masters.rs"]
mod masters;
mod play;

use cfs_master::env::Env;
use futures::{StreamExt, stream};
use lab::Place;
use masters::{Masters, nets::OF_CHAPTERS};
use play::{Chapter, Replay};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

/// Chapters replayed at a time: most of their time they wait for heartbeats.
const CHAPTERS_AT_A_TIME: usize = 14;

/// The recordings assume prompt responses. With more latency than this in all, a heartbeat or a background task can come
/// between two requests, and rightly change the second reply.
const LATENCY_MAX: Duration = Duration::from_secs(1);
/// A chapter that differed under such latency is played again alone, at most so often. It must then match as a whole.
const REPEATS_MAX: usize = 2;

/// Master processes on loopback; the nodes are in this process.
struct Loopback {
    masters: Masters,
    env: Env,
}

impl Place for Loopback {
    fn env(&self) -> &Env {
        &self.env
    }

    async fn node(&mut self, _addr: &str) -> Env {
        self.env.clone()
    }

    fn masters(&self) -> RangeInclusive<usize> {
        self.masters.ids()
    }

    fn start(&mut self, master: usize) -> Result<(), String> {
        self.masters.start(master).map_err(|e| e.to_string())
    }

    async fn kill(&mut self, master: usize) {
        self.masters.kill(master).await;
    }

    fn master(&self, master: usize) -> String {
        self.masters.addr(master)
    }

    fn printed(&self, master: usize) -> String {
        self.masters.printed(master)
    }
}

async fn play(chapter: &Chapter, net: u8) -> Replay {
    let masters = Masters::new(net, chapter.masters(), chapter.config()).expect("a directory");
    chapter.replay(Loopback { masters, env: cfs_master::env::tokio::production() }, net).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_reply_is_as_v3_5_3_answered() {
    let chapters =
        Chapter::chosen(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/http"));
    // The last chapters are the longest: they begin.
    let runs =
        chapters.into_iter().rev().zip(OF_CHAPTERS).map(|(chapter, net)| {
            tokio::spawn(async move { (play(&chapter, net).await, chapter) })
        });
    let runs: Vec<_> = stream::iter(runs).buffer_unordered(CHAPTERS_AT_A_TIME).collect().await;
    // The fake nodes of earlier plays keep their addresses.
    let mut nets = OF_CHAPTERS.skip(runs.len());
    let mut unexpected = Vec::new();
    for run in runs {
        let (mut replay, chapter) = run.expect("a chapter does not panic");
        for _ in 0..REPEATS_MAX {
            let is_in_doubt = !replay.unexpected.is_empty() && replay.latency > LATENCY_MAX;
            let Some(net) = is_in_doubt.then(|| nets.next()).flatten() else { break };
            println!("repeated after a latency of {:?}: {:?}", replay.latency, replay.unexpected);
            replay = play(&chapter, net).await;
        }
        println!("{}", replay.report);
        unexpected.extend(replay.unexpected);
    }
    assert!(unexpected.is_empty(), "not as v3.5.3:\n{}", unexpected.join("\n"));
}
