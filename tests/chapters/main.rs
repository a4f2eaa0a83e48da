//! The HTTP chapters: requests with what v3.5.3 answered (`tests/vectors/http`), replayed against
//! this build's daemon with stand-in nodes. The simulation replays them too
//! (`sim/tests/chapters.rs`).
//!
//! `exceptions.json` names for each chapter that is replayed the replies that may differ, each with
//! the reason (`difference N`: the numbers in docs/reference/differences.md); every other reply must be as v3.5.3's.
//! The reason `slow client` does not hold for the first seed of the simulation.
//! Its `new keys` are keys that v3.5.3 lacks, which any reply may have.
//! One chapter: `CHAPTER=06-volume-create cargo test --test chapters -- --nocapture`.

mod compare;
#[path = "../support/http.rs"]
mod http;
mod lab;
#[path = "../support/masters.rs"]
mod masters;
mod play;

use cfs_master::env::Env;
use futures::{stream, StreamExt};
use lab::Place;
use masters::Masters;
use play::Chapter;
use std::ops::RangeInclusive;
use std::path::Path;

/// Chapters replayed at a time: most of their time they wait for heartbeats.
const CHAPTERS_AT_A_TIME: usize = 14;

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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_reply_is_as_v3_5_3_answered() {
    let chapters =
        Chapter::chosen(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/http"));
    // The last chapters are the longest: they begin.
    let runs = chapters.into_iter().rev().zip(120..).map(|(chapter, net)| {
        tokio::spawn(async move {
            let masters =
                Masters::new(net, chapter.masters(), chapter.config()).expect("a directory");
            chapter
                .replay(Loopback { masters, env: cfs_master::env::tokio::production() }, net)
                .await
        })
    });
    let unexpected: Vec<_> =
        stream::iter(runs).buffer_unordered(CHAPTERS_AT_A_TIME).collect().await;
    let unexpected: Vec<String> =
        unexpected.into_iter().flat_map(|run| run.expect("a chapter does not panic")).collect();
    assert!(unexpected.is_empty(), "not as v3.5.3:\n{}", unexpected.join("\n"));
}
