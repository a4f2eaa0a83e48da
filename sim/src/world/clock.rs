//! The clock of a host: monotonic time that may run fast or slow, and a wall clock that may jump.

use super::HostId;
use super::timers::{Sleep, Timers};
use cfs_master::env::{Clock, Mono, Wall};
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

/// Wall clocks at virtual time zero: 2026-01-01T00:00:00Z.
pub const WALL_AT_START: i64 = 1_767_225_600 * 1_000_000_000;
/// A monotonic clock gains or loses at most this much. No quartz is worse, and every program has to
/// trust its own clock to this degree.
pub const DRIFT_PPM_MAX: i64 = 200_000;

#[derive(Clone, Copy, Default)]
struct Setting {
    /// Parts per million that the host's clock gains on virtual time.
    drift_ppm: i64,
    /// Virtual and monotonic time when the drift was last set.
    virtual_base: Duration,
    mono_base: Duration,
    /// Error of the wall clock, nanoseconds.
    wall_offset: i64,
}

/// The Clock seam of one host; it goes on while the host's program is down.
pub struct HostClock {
    host: HostId,
    timers: Arc<Timers>,
    wall_at_start: i64,
    setting: Mutex<Setting>,
    /// Few clocks ever are, and the others are read without the lock.
    is_set: AtomicBool,
}

impl HostClock {
    pub fn new(host: HostId, timers: Arc<Timers>, wall_at_start: i64) -> Self {
        Self { host, timers, wall_at_start, setting: Mutex::default(), is_set: false.into() }
    }

    fn setting(&self) -> Setting {
        match self.is_set.load(Ordering::Relaxed) {
            true => *self.setting.lock().expect("lock"),
            false => Setting::default(),
        }
    }

    fn set(&self, setting: Setting) {
        *self.setting.lock().expect("lock") = setting;
        self.is_set.store(true, Ordering::Relaxed);
    }

    fn mono_at(setting: Setting, now: Duration) -> Duration {
        let since = now.saturating_sub(setting.virtual_base);
        // Most clocks are right, and most of all calls end here.
        if setting.drift_ppm == 0 {
            return setting.mono_base + since;
        }
        let gained = since.as_nanos() * (1_000_000 + setting.drift_ppm) as u128 / 1_000_000;
        setting.mono_base + nanos(gained)
    }

    /// From now on the clock gains `ppm` parts per million (negative: loses).
    pub fn set_drift(&self, ppm: i64) {
        assert!(ppm.abs() <= DRIFT_PPM_MAX, "drift of {ppm} ppm");
        let (now, setting) = (self.timers.now(), self.setting());
        if ppm != setting.drift_ppm {
            let mono_base = Self::mono_at(setting, now);
            self.set(Setting { drift_ppm: ppm, virtual_base: now, mono_base, ..setting });
            self.timers.wake_all_of(self.host);
        }
    }

    /// Moves the wall clock by `nanos`, forwards or backwards; the monotonic clock does not notice.
    pub fn jump(&self, nanos: i64) {
        let setting = self.setting();
        self.set(Setting { wall_offset: setting.wall_offset + nanos, ..setting });
    }

    /// Sets the wall clock right and takes the drift away.
    pub fn repair(&self) {
        self.set_drift(0);
        self.setting.lock().expect("lock").wall_offset = 0;
    }
}

fn nanos(count: u128) -> Duration {
    Duration::from_nanos(u64::try_from(count).unwrap_or(u64::MAX))
}

/// The Clock seam handed to a host.
pub struct ClockOf(pub Arc<HostClock>);

impl Clock for ClockOf {
    fn now(&self) -> Mono {
        Mono(HostClock::mono_at(self.0.setting(), self.0.timers.now()))
    }

    fn wall(&self) -> Wall {
        let elapsed = i64::try_from(self.0.timers.now().as_nanos()).unwrap_or(i64::MAX);
        Wall(self.0.wall_at_start + elapsed + self.0.setting().wall_offset)
    }

    fn sleep_until(&self, at: Mono) -> Pin<Box<dyn Future<Output = ()> + Send + Sync>> {
        let sleep = self.0.timers.sleep_until(Duration::ZERO).owned_by(self.0.host);
        Box::pin(HostSleep { clock: self.0.clone(), at, sleep })
    }
}

/// A wait by a host's own clock. It reads the clock again at each waking, because the drift may
/// have changed.
struct HostSleep {
    clock: Arc<HostClock>,
    at: Mono,
    sleep: Sleep,
}

impl Future for HostSleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = &mut *self;
        loop {
            let (now, setting) = (this.clock.timers.now(), this.clock.setting());
            let mono = HostClock::mono_at(setting, now);
            if mono >= this.at.0 {
                return Poll::Ready(());
            }
            let left = match (this.at.0 - mono, setting.drift_ppm) {
                (left, 0) => left,
                (left, ppm) => nanos(left.as_nanos() * 1_000_000 / (1_000_000 + ppm) as u128 + 1),
            };
            this.sleep.reset(now.saturating_add(left));
            if Pin::new(&mut this.sleep).poll(cx).is_pending() {
                return Poll::Pending;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::AtomicU64;

    #[test]
    fn a_fast_clock_gains_and_a_jump_leaves_monotonic_time_alone() {
        let time = Arc::new(AtomicU64::new(0));
        let source = time.clone();
        let timers =
            Arc::new(Timers::new(move || Duration::from_secs(source.load(Ordering::Relaxed))));
        let host = Arc::new(HostClock::new(HostId(1), timers, WALL_AT_START));
        let clock = ClockOf(host.clone());
        time.store(100, Ordering::Relaxed);
        assert_eq!(clock.now(), Mono(Duration::from_secs(100)));
        host.set_drift(100_000);
        time.store(200, Ordering::Relaxed);
        assert_eq!(clock.now(), Mono(Duration::from_secs(210)));
        host.jump(-50_000_000_000);
        assert_eq!(clock.now(), Mono(Duration::from_secs(210)));
        assert_eq!(clock.wall().0, WALL_AT_START + 150_000_000_000);
        host.repair();
        time.store(201, Ordering::Relaxed);
        assert_eq!(clock.now(), Mono(Duration::from_secs(211)));
        assert_eq!(clock.wall().0, WALL_AT_START + 201_000_000_000);
    }
}
