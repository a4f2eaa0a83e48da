//! The CPU time of a leader's lasting work with 100,000 data partitions: the least of several runs.

use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// As in the master.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const RUNS: usize = 5;

/// The name and the time of each piece of work.
fn run() -> Vec<(&'static str, Duration)> {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("it is positive");
    let mut begun = Vec::new();
    cfs_sim::costs::run(|name| begun.push((name, now())));
    begun.windows(2).map(|two| (two[0].0, two[1].1 - two[0].1)).collect()
}

fn main() {
    let runs = [(); RUNS].map(|()| run());
    for (at, (name, _)) in runs[0].iter().enumerate() {
        let least = runs.iter().map(|run| run[at].1).min().unwrap_or_default();
        println!("{least:>10.1?} {name}");
    }
}
