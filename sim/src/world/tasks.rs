//! The Tasks seam of a host's program, whose tasks can be made to panic and to take time.

use super::HostId;
use super::cpu::{self, Cpu, Thread};
use super::memory::{self, Memory, Task};
use cfs_master::env::{BoxFuture, TaskHandle, Tasks};
use futures::FutureExt;
use madsim::runtime::NodeHandle;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

thread_local! {
    static RUNNING: Cell<(Option<HostId>, &'static str)> = const { Cell::new((None, "")) };
}

/// The name of the task that runs now.
pub fn running_task() -> &'static str {
    RUNNING.get().1
}

/// Its host.
pub fn running_host() -> Option<HostId> {
    RUNNING.get().0
}

/// Polls a task of this host.
pub(super) fn run_as<T>(host: HostId, name: &'static str, poll: impl FnOnce() -> T) -> T {
    let before = RUNNING.replace((Some(host), name));
    let polled = poll();
    RUNNING.set(before);
    polled
}

/// What a task panics with that was made to. Any other panic ends the run.
struct Struck;

/// Tasks that panic when they go on: one of each host, by name.
#[derive(Default)]
pub struct Panics {
    any: AtomicBool,
    tasks: Mutex<BTreeMap<HostId, &'static str>>,
}

impl Panics {
    /// The next task of this name that goes on there panics; `None`: no more.
    pub fn arm(&self, host: HostId, task: Option<&'static str>) {
        let mut tasks = self.tasks.lock().expect("lock");
        match task {
            Some(task) => drop(tasks.insert(host, task)),
            None => drop(tasks.remove(&host)),
        }
        self.any.store(!tasks.is_empty(), Ordering::Relaxed);
    }

    fn strikes(&self, host: HostId, task: &str) -> bool {
        let is_armed = self.any.load(Ordering::Relaxed)
            && self.tasks.lock().expect("lock").get(&host).is_some_and(|armed| *armed == task);
        if is_armed {
            self.arm(host, None);
        }
        is_armed
    }
}

pub struct TasksOf {
    pub node: NodeHandle,
    pub host: HostId,
    pub panics: Arc<Panics>,
    pub cpu: Arc<Cpu>,
    pub memory: Memory,
}

impl Tasks for TasksOf {
    fn spawn(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        self.spawn_on(cpu::current(), name, future)
    }

    fn spawn_apart(&self, name: &'static str, future: BoxFuture<'static, ()>) -> TaskHandle {
        self.spawn_on(self.cpu.new_thread(), name, future)
    }
}

impl TasksOf {
    fn spawn_on(
        &self,
        thread: Thread,
        name: &'static str,
        mut future: BoxFuture<'static, ()>,
    ) -> TaskHandle {
        let (host, panics, cpu) = (self.host, self.panics.clone(), self.cpu.clone());
        let struck = poll_fn(move |context| {
            if panics.strikes(host, name) {
                resume_unwind(Box::new(Struck));
            }
            run_as(host, name, || {
                cpu.run((host, thread), context, |context| future.poll_unpin(context))
            })
        });
        let task = async move {
            match AssertUnwindSafe(struck).catch_unwind().await {
                Err(panic) if !panic.is::<Struck>() => resume_unwind(panic),
                _ => {}
            }
        };
        let task = Task::new(task, self.memory.clone());
        let handle = memory::apart(|| self.node.spawn(task));
        let abort = handle.abort_handle();
        TaskHandle::new(
            move || abort.abort(),
            Box::pin(async move {
                let _ = handle.await;
            }),
        )
    }
}
