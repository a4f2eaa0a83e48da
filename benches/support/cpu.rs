//! The CPU time of master processes.

use std::fs;

/// The unit of the times in `/proc/PID/stat`, seconds.
const TICK: f64 = 0.01;

/// Counts the CPU time of a running process.
pub struct CpuMeter {
    pid: u32,
    /// Exact, but without the threads that have ended.
    of_threads: f64,
    /// Complete, but too coarse for an idle master.
    of_process: f64,
}

impl CpuMeter {
    pub fn start(pid: u32) -> Self {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("it runs");
        let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        let ticks: f64 = fields.skip(11).take(2).filter_map(|it| it.parse::<f64>().ok()).sum();
        Self { pid, of_threads: scheduled(pid, 0) / 1e9, of_process: ticks * TICK }
    }

    /// CPU seconds since the start. Wrong by a few ticks at most, and only if a thread has ended.
    pub fn seconds(&self) -> f64 {
        let now = Self::start(self.pid);
        (now.of_threads - self.of_threads)
            .max(now.of_process - self.of_process - 2.0 * TICK)
            .max(0.0)
    }
}

/// The sum of a column of `schedstat` over the threads of a running process.
pub fn scheduled(pid: u32, column: usize) -> f64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("it runs").flatten();
    let stats = threads.filter_map(|it| fs::read_to_string(it.path().join("schedstat")).ok());
    stats.filter_map(|it| it.split_whitespace().nth(column)?.parse::<f64>().ok()).sum()
}
