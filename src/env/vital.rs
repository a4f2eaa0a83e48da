//! Ends the process when a task has panicked that it cannot do without: the rest would go on as if
//! it was there.

use super::{BoxFuture, TaskHandle, Tasks};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::watch;

/// Tasks that last as long as the process or its leadership. Those of `LeaderTasks` have a guard of
/// their own, and so has raft's.
const VITAL: [&str; 8] = [
    "disks",
    "follower views",
    "http accept",
    "leadership",
    "raft listener",
    "raft sender",
    "snapshot",
    "task queue",
];

/// Runs tasks, and tells why the process has to end.
pub struct Vital {
    pub tasks: Arc<dyn Tasks>,
    pub failure: watch::Sender<Option<String>>,
}

/// Dropped with its task.
struct Guard {
    name: &'static str,
    failure: watch::Sender<Option<String>>,
    /// The task has ended by itself or was aborted.
    ended: Arc<AtomicBool>,
}

impl Drop for Guard {
    fn drop(&mut self) {
        if !self.ended.load(Ordering::Relaxed) {
            self.failure.send_replace(Some(format!("the task {:?} has panicked", self.name)));
        }
    }
}

impl Vital {
    fn guarded(
        &self,
        name: &'static str,
        future: BoxFuture<'static, ()>,
        spawn: impl FnOnce(BoxFuture<'static, ()>) -> TaskHandle,
    ) -> TaskHandle {
        if !VITAL.contains(&name) {
            return spawn(future);
        }
        let ended = Arc::new(AtomicBool::new(false));
        let guard = Guard { name, failure: self.failure.clone(), ended: ended.clone() };
        let TaskHandle { abort, done } = spawn(Box::pin(async move {
            let guard = guard;
            future.await;
            guard.ended.store(true, Ordering::Relaxed);
        }));
        let abort = move || {
            ended.store(true, Ordering::Relaxed);
            abort();
        };
        TaskHandle::new(abort, done)
    }
}

impl Tasks for Vital {
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        self.guarded(name, future, |future| self.tasks.spawn(name, future))
    }

    fn spawn_apart(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        self.guarded(name, future, |future| self.tasks.spawn_apart(name, future))
    }

    fn in_parallel(&self, own: Box<dyn FnOnce() + '_>, other: Box<dyn FnOnce() + Send + '_>) {
        self.tasks.in_parallel(own, other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tokio::production;

    #[tokio::test]
    async fn only_a_panic_of_a_vital_task_ends_the_process() {
        let failure = watch::Sender::new(None);
        let tasks = Vital { tasks: production().tasks, failure: failure.clone() };
        tasks.spawn("http connection", Box::pin(async { panic!("on purpose") })).join().await;
        tasks.spawn("disks", Box::pin(async {})).join().await;
        let waits = tasks.spawn("disks", Box::pin(std::future::pending()));
        waits.abort();
        waits.join().await;
        assert_eq!(*failure.borrow(), None);
        tasks.spawn("disks", Box::pin(async { panic!("on purpose") })).join().await;
        let why = failure.borrow().clone();
        assert_eq!(why.as_deref(), Some("the task \"disks\" has panicked"));
    }
}
