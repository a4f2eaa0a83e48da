//! Virtual time as the world sees it: one queue of what is due when. A wait that is dropped leaves
//! the queue, and a callback needs no task of its own; madsim's timers can do neither, so they only
//! ring the alarm for what is due next (`run.rs`).

use super::HostId;
use super::memory;
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// The action at a point of time.
enum Action {
    Wake { owner: Option<HostId>, waker: Waker },
    Call(Box<dyn FnOnce() + Send>),
}

#[derive(Default)]
struct Queue {
    due: BTreeMap<Key, Action>,
    last: u64,
    /// Times for which the alarm is set, the earliest last.
    alarms: Vec<Duration>,
    set_alarm: Option<Box<dyn Fn(Duration) + Send>>,
}

/// Nanoseconds of virtual time, and the order of those that are due together.
type Key = (u64, u64);

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl Queue {
    /// Sees to it that the alarm rings at this time or before.
    fn ring_by(&mut self, at: Duration) {
        let Some(set_alarm) = &self.set_alarm else { return };
        if self.alarms.last().is_none_or(|next| at < *next) {
            self.alarms.push(at);
            set_alarm(at);
        }
    }
}

/// The queue and the clock it goes by.
pub struct Timers {
    elapsed: Box<dyn Fn() -> Duration + Send + Sync>,
    queue: Mutex<Queue>,
}

impl Timers {
    /// `elapsed` says how much virtual time has passed.
    pub fn new(elapsed: impl Fn() -> Duration + Send + Sync + 'static) -> Self {
        Self { elapsed: Box::new(elapsed), queue: Mutex::default() }
    }

    /// Virtual time since the start of the run.
    pub fn now(&self) -> Duration {
        (self.elapsed)()
    }

    /// Calls `f` at `at`, on no host: a kill does not stop it.
    pub fn call(&self, at: Duration, f: impl FnOnce() + Send + 'static) {
        let action = memory::apart(|| Action::Call(Box::new(f)));
        self.insert(at, action);
    }

    /// Completes at or after `at`.
    pub fn sleep_until(self: &Arc<Self>, at: Duration) -> Sleep {
        Sleep { timers: self.clone(), owner: None, at, entry: None }
    }

    /// Completes once `time` has passed.
    pub fn sleep(self: &Arc<Self>, time: Duration) -> Sleep {
        self.sleep_until(self.now() + time)
    }

    fn insert(&self, at: Duration, action: Action) -> Key {
        let mut queue = self.queue.lock().expect("lock");
        queue.last += 1;
        let key = (nanos(at), queue.last);
        memory::apart(|| {
            queue.due.insert(key, action);
            queue.ring_by(at);
        });
        key
    }

    /// Lets a wait that is in the queue wake this task. False: it is there no more.
    fn renew(&self, key: Key, task: &Waker) -> bool {
        match self.queue.lock().expect("lock").due.get_mut(&key) {
            Some(Action::Wake { waker, .. }) => {
                waker.clone_from(task);
                true
            }
            _ => false,
        }
    }

    fn remove(&self, key: Key) {
        memory::apart(|| self.queue.lock().expect("lock").due.remove(&key));
    }

    /// Wakes every wait of a host: its clock has changed and each must look again.
    pub fn wake_all_of(&self, host: HostId) {
        let wakers: Vec<Waker> = self
            .queue
            .lock()
            .expect("lock")
            .due
            .values()
            .filter_map(|action| match action {
                Action::Wake { owner, waker } if *owner == Some(host) => Some(waker.clone()),
                _ => None,
            })
            .collect();
        wakers.into_iter().for_each(Waker::wake);
    }

    /// `set_alarm` has [`Self::turn`] called at a time.
    pub fn ring_with(&self, set_alarm: impl Fn(Duration) + Send + 'static) {
        self.queue.lock().expect("lock").set_alarm = Some(Box::new(set_alarm));
    }

    /// Runs all actions that are due, and sets the alarm for the next one.
    pub fn turn(&self) {
        let now = self.now();
        loop {
            let mut queue = self.queue.lock().expect("lock");
            let Some(first) = queue.due.first_entry().filter(|first| first.key().0 <= nanos(now))
            else {
                while queue.alarms.last().is_some_and(|at| *at <= now) {
                    queue.alarms.pop();
                }
                if let Some(((next, _), _)) = queue.due.first_key_value() {
                    let next = Duration::from_nanos(*next);
                    queue.ring_by(next);
                }
                return;
            };
            let action = first.remove();
            drop(queue);
            match action {
                Action::Wake { waker, .. } => waker.wake(),
                Action::Call(f) => f(),
            }
        }
    }
}

/// A wait for virtual time. Dropping it leaves nothing behind.
pub struct Sleep {
    timers: Arc<Timers>,
    owner: Option<HostId>,
    at: Duration,
    entry: Option<Key>,
}

impl Sleep {
    /// A wait that `wake_all_of(owner)` wakes.
    pub fn owned_by(mut self, owner: HostId) -> Self {
        self.owner = Some(owner);
        self
    }

    /// Moves the end of the wait; takes effect at the next poll.
    pub fn reset(&mut self, at: Duration) {
        self.at = at;
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let is_over = self.timers.now() >= self.at;
        if let Some(key) = self.entry {
            if !is_over && key.0 == nanos(self.at) && self.timers.renew(key, cx.waker()) {
                return Poll::Pending;
            }
            self.timers.remove(key);
            self.entry = None;
        }
        if is_over {
            return Poll::Ready(());
        }
        let action = Action::Wake { owner: self.owner, waker: cx.waker().clone() };
        self.entry = Some(self.timers.insert(self.at, action));
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(key) = self.entry.take() {
            self.timers.remove(key);
        }
    }
}
