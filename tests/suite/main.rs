//! The tests that need no program of their own. Each further one would link the whole master again.
//! One file: `cargo test --test suite formats::`.

#[path = "../support/bench.rs"]
mod bench;
#[path = "../support/masters.rs"]
mod masters;
#[path = "../support/http.rs"]
mod raw;

mod arrows;
mod formats;
mod http_service;
mod import;
mod input;
mod pages;
mod raft_cluster;
mod rights;
mod roles;
mod seams;
mod wording;

use masters::nets;
