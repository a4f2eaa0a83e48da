//! Threads of hosts, and the time that work keeps them busy. A thread runs one task at a time: that
//! of a host's program, or that of work which the program gave a thread of its own. A task that takes
//! the lock of the leader's memory keeps its thread busy until the holders before it are done.

use super::HostId;
use super::timers::Timers;
use cfs_master::limits::work;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

/// A thread of a host, by number; 0 is that of the program.
pub type Thread = u64;

thread_local!(static RUNS: Cell<Thread> = const { Cell::new(0) });

/// The thread whose task runs now.
pub fn current() -> Thread {
    RUNS.get()
}

pub struct Cpu {
    timers: Arc<Timers>,
    /// Nanoseconds for each record that a task goes through; 0: work takes no time.
    price: AtomicU64,
    /// Nanoseconds for each step of a request on a worker thread, such as a large report.
    report_price: AtomicU64,
    threads: AtomicU64,
    busy: Mutex<BTreeMap<(HostId, Thread), Duration>>,
    /// Until when the lock of each host is held.
    locked: Mutex<BTreeMap<HostId, Duration>>,
}

impl Cpu {
    pub fn new(timers: Arc<Timers>) -> Self {
        let (price, threads) = (AtomicU64::new(0), AtomicU64::new(0));
        Self {
            timers,
            price,
            report_price: AtomicU64::new(0),
            threads,
            busy: Mutex::default(),
            locked: Mutex::default(),
        }
    }

    /// Sets the time that a task takes for each record that it goes through.
    pub fn set_price(&self, price: Duration) {
        self.price.store(price.as_nanos() as u64, Ordering::Relaxed);
    }

    pub fn set_report_price(&self, price: Duration) {
        self.report_price.store(price.as_nanos() as u64, Ordering::Relaxed);
    }

    pub fn new_thread(&self) -> Thread {
        self.threads.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Lets a task go on when its thread is free.
    pub fn run(
        &self,
        (host, thread): (HostId, Thread),
        context: &mut Context<'_>,
        task: impl FnOnce(&mut Context<'_>) -> Poll<()>,
    ) -> Poll<()> {
        let price = self.price.load(Ordering::Relaxed);
        let report_price = self.report_price.load(Ordering::Relaxed);
        if price + report_price == 0 {
            return task(context);
        }
        let (place, now) = ((host, thread), self.timers.now());
        let busy = self.busy.lock().expect("lock").get(&place).copied();
        if let Some(until) = busy.filter(|until| *until > now) {
            let waker = context.waker().clone();
            self.timers.call(until, move || waker.wake());
            return Poll::Pending;
        }
        let before = RUNS.replace(thread);
        work::take();
        let done = task(context);
        RUNS.set(before);
        let (records, under_the_lock) = work::take();
        let mut lasts = Duration::from_nanos(price * records);
        if thread != 0 && super::tasks::running_task() == "handler" {
            lasts += Duration::from_nanos(report_price);
        }
        if let Some(records) = under_the_lock {
            let mut locked = self.locked.lock().expect("lock");
            let free_at = locked.entry(host).or_default();
            lasts += free_at.saturating_sub(now);
            *free_at = now.max(*free_at) + Duration::from_nanos(price * records);
        }
        if !lasts.is_zero() {
            tracing::trace!(host = host.0, thread, ?lasts, "a thread is busy");
            self.busy.lock().expect("lock").insert(place, now + lasts);
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    #[test]
    fn a_thread_waits_for_the_lock_that_another_one_holds() {
        let cpu = Cpu::new(Arc::new(Timers::new(|| Duration::ZERO)));
        cpu.set_price(Duration::from_millis(1));
        let mut context = Context::from_waker(Waker::noop());
        let mut run = |host, thread, records: u64| {
            cpu.run((HostId(host), thread), &mut context, |_| {
                let _locked = work::lock();
                (0..records).for_each(|_| work::touch());
                Poll::Ready(())
            })
        };
        assert!(run(1, 0, 100).is_ready());
        assert!(run(1, 1, 0).is_ready() && run(1, 1, 0).is_pending());
        assert!(run(2, 1, 0).is_ready() && run(2, 1, 0).is_ready(), "another host");
    }

    #[test]
    fn a_busy_thread_lets_no_other_task_go_on() {
        let time = Arc::new(AtomicU64::new(0));
        let clock = time.clone();
        let timers = Timers::new(move || Duration::from_millis(clock.load(Ordering::Relaxed)));
        let cpu = Cpu::new(Arc::new(timers));
        let mut context = Context::from_waker(Waker::noop());
        let mut run = |thread, records: u64| {
            cpu.run((HostId(1), thread), &mut context, |_| {
                (0..records).for_each(|_| work::touch());
                Poll::Ready(())
            })
        };
        assert!(run(0, 1_000).is_ready() && run(0, 1).is_ready(), "work takes no time");
        cpu.set_price(Duration::from_millis(1));
        assert!(run(0, 100).is_ready());
        assert!(run(0, 1).is_pending());
        assert!(run(1, 1).is_ready(), "another thread");
        time.store(100, Ordering::Relaxed);
        assert!(run(0, 1).is_ready());
    }
}
