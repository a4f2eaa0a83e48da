//! The CPU time of master processes.

use std::fs;

/// The CPU time that the threads of a running process have used, seconds. The figures of the whole
/// process are in ticks of 10 ms, too coarse for an idle master. Threads that have ended do not count.
pub fn cpu_seconds(pid: u32) -> f64 {
    scheduled(pid, 0) / 1e9
}

/// The sum of a column of `schedstat` over the threads of a running process.
pub fn scheduled(pid: u32, column: usize) -> f64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("it runs").flatten();
    let stats = threads.filter_map(|it| fs::read_to_string(it.path().join("schedstat")).ok());
    stats.filter_map(|it| it.split_whitespace().nth(column)?.parse::<f64>().ok()).sum()
}
