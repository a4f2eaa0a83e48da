//! What this process uses, as the operating system counts it.

use procfs::process::Process;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::time::Duration;

/// An exit that takes longer is forced.
const ENDS_WITHIN: Duration = Duration::from_secs(2);

/// Bytes, files and seconds of this process.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Usage {
    /// Of all its threads, in user and system mode.
    pub cpu_seconds: f64,
    pub resident_bytes: u64,
    pub virtual_bytes: u64,
    /// `None`: no limit.
    pub virtual_bytes_max: Option<u64>,
    pub open_files: u64,
    pub open_files_max: Option<u64>,
}

/// Raises the limit of open files as far as the system allows and returns it; `None`: no limit.
pub fn raise_open_files() -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    if limit.current == limit.maximum
        || setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }).is_err()
    {
        return limit.current;
    }
    limit.maximum
}

/// Ends this process, even if exit handlers of libraries wait for their threads.
#[allow(clippy::disallowed_methods, reason = "no task of the runtime may be needed any more")]
pub fn end(code: i32) -> ! {
    std::thread::spawn(|| {
        std::thread::sleep(ENDS_WITHIN);
        // It fails only for a process that is not there.
        let _ =
            rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
    });
    std::process::exit(code)
}

/// What is used now; `None` where the system does not tell.
pub fn usage() -> Option<Usage> {
    let process = Process::myself().ok()?;
    let stat = process.stat().ok()?;
    Some(Usage {
        cpu_seconds: (stat.utime + stat.stime) as f64 / procfs::ticks_per_second() as f64,
        resident_bytes: stat.rss * procfs::page_size(),
        virtual_bytes: stat.vsize,
        virtual_bytes_max: getrlimit(Resource::As).current,
        open_files: process.fd_count().ok()? as u64,
        open_files_max: getrlimit(Resource::Nofile).current,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_in_bytes() {
        let usage = usage().unwrap();
        assert!((1 << 20..=usage.virtual_bytes).contains(&usage.resident_bytes), "{usage:?}");
        assert!((3..=usage.open_files_max.unwrap_or(u64::MAX)).contains(&usage.open_files));
    }
}
