//! The CPU limit of a run. A task that never yields stops virtual time, so no virtual deadline ends it.

use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

/// Exit code of a run that has reached its limit.
pub const EXIT_CODE: u8 = 114;

/// CPU seconds of a process unless `SIM_CPU_SECS` is set. Far above the longest run of any build.
const DEFAULT_SECS: u64 = 600;

/// The CPU time of this process so far.
pub fn used() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}

/// Once this process has used up its CPU time, hands the verdict to `end`, which must exit.
///
/// # Panics
/// `SIM_CPU_SECS` is not a number.
#[allow(clippy::disallowed_methods)] // the thread is outside the simulated world
pub fn enforce(end: impl FnOnce(String) + Send + 'static) {
    let limit = std::env::var("SIM_CPU_SECS")
        .map_or(DEFAULT_SECS, |text| text.parse().expect("SIM_CPU_SECS is a number"));
    std::thread::spawn(move || {
        while used().as_secs() < limit {
            std::thread::sleep(Duration::from_millis(200));
        }
        end(format!("CPU LIMIT no verdict within {limit} CPU seconds: a task may never yield"));
    });
}
