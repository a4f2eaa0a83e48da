//! The HTTP service of a master on real sockets: connections, bad input, and access control.

#[path = "../support/bench.rs"]
mod bench;
#[allow(dead_code, reason = "shared with tests that run several masters")]
#[path = "../support/masters.rs"]
mod masters;
#[path = "../support/http.rs"]
mod raw;

mod input;
mod rights;
mod roles;
mod service;

use masters::nets;
