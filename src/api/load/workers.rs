//! Threads for requests that take long. The short ones do not wait behind them.

use crate::env::{BoxFuture, Env};
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::mpsc;

const THREADS: usize = 2;

/// They end when this is dropped.
pub struct Workers {
    /// Unbounded, because a request holds its place or its part of the room for bodies.
    threads: [mpsc::UnboundedSender<BoxFuture<'static, ()>>; THREADS],
    next: AtomicUsize,
}

impl Workers {
    pub fn start(env: &Env, name: &'static str) -> Self {
        let threads = std::array::from_fn(|_| {
            let ((thread, mut inbox), tasks) = (mpsc::unbounded_channel(), env.tasks.clone());
            let run = async move {
                while let Some(work) = inbox.recv().await {
                    tasks.spawn("handler", work);
                }
            };
            env.tasks.spawn_apart(name, Box::pin(run));
            thread
        });
        Self { threads, next: AtomicUsize::new(0) }
    }

    pub fn run(&self, work: BoxFuture<'static, ()>) {
        // It fails only while the process ends.
        let _ = self.threads[self.next.fetch_add(1, Ordering::Relaxed) % THREADS].send(work);
    }
}
