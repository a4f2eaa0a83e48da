//! A stalled master: a disk hangs, or the process was stopped for a while. Another one
//! may lead by now.

use crate::env::{Mono, Wall};
use crate::limits;
use crate::master::Master;
use crate::mutants::mutant;
use crate::observe::ALWAYS;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Period of checking for disks that keep writes waiting.
pub const DISKS_WATCH_INTERVAL: Duration = Duration::from_millis(500);
/// A master exits when its disk keeps a write waiting for longer than this.
pub const DISK_HANGS_FOR: Duration = Duration::from_secs(30);

impl Master {
    /// What has been stalled for longer than an election timeout, if anything.
    pub fn standstill(&self) -> Option<String> {
        if mutant!("a master that stands still says that it leads") {
            return None;
        }
        let hanging = self.disks.hanging(self.env.now(), self.raft.election_timeout());
        hanging.map(|disk| disk.to_string()).or_else(|| {
            self.raft
                .stands_still()
                .map(|since| format!("raft has been stalled for {} s", since.as_secs()))
        })
    }

    /// Logs when the wall clock has jumped. Delays are measured by the monotonic clock.
    fn compare_clocks(&self, (then, wall_then): (Mono, Wall)) -> (Mono, Wall) {
        let (now, wall) = (self.env.now(), self.env.wall());
        let passed = i64::try_from(now.since(then).as_nanos()).unwrap_or(i64::MAX);
        let jump = wall.0.saturating_sub(wall_then.0).saturating_sub(passed);
        if jump.unsigned_abs() > limits::CLOCK_JUMP_MIN.as_nanos() as u64 {
            tracing::warn!(target: ALWAYS, "the system clock jumped by {} s", jump / 1_000_000_000);
        }
        (now, wall)
    }

    /// Logs a disk that hangs and hands leadership over. After 30 s, sends the disk to `given_up`.
    pub async fn watch_disks(self: Arc<Self>, given_up: watch::Sender<Option<String>>) {
        let mut said = None;
        let mut clocks = (self.env.now(), self.env.wall());
        loop {
            self.env.sleep(DISKS_WATCH_INTERVAL).await;
            let now = self.env.now();
            clocks = self.compare_clocks(clocks);
            self.current_as_of();
            let Some(disk) = self.disks.hanging(now, self.raft.election_timeout()) else {
                said = None;
                continue;
            };
            if said.is_none_or(|at| now.since(at) > limits::COMPLAINT_INTERVAL) {
                said = Some(now);
                tracing::error!(target: ALWAYS, "{disk}: this master will not serve as leader until the disk responds");
            }
            if disk.since > DISK_HANGS_FOR {
                given_up.send_replace(Some(disk.to_string()));
                return;
            }
            if self.raft.role().leads() {
                self.raft.hand_over().await;
            }
        }
    }
}
