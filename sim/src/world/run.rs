//! One run: a thread of its own with a madsim runtime, and the task there that drives the world's
//! timers.

use super::clock::WALL_AT_START;
use super::hosts::World;
use super::timers::Timers;
use madsim::runtime::{Handle, Runtime};
use madsim::time::TimeHandle;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Runs `f` in the world of `seed`. A panic inside comes out again.
pub fn run<F, T>(seed: u64, f: impl FnOnce(World) -> F + Send + 'static) -> T
where
    F: Future<Output = T>,
    T: Send + 'static,
{
    // A fresh thread: madsim seeds std's hash maps once per thread.
    let thread = std::thread::Builder::new().name(format!("seed {seed}")).stack_size(8 << 20);
    let run = thread.spawn(move || {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        runtime.block_on(async move {
            let time = TimeHandle::current();
            let source = time.clone();
            let timers = Arc::new(Timers::new(move || source.elapsed()));
            drop(madsim::task::spawn(drive(timers.clone(), time)));
            let ahead = std::env::var("SIM_AHEAD").ok().and_then(|secs| secs.parse::<i64>().ok());
            let wall_at_start = WALL_AT_START + ahead.unwrap_or_default() * 1_000_000_000;
            let world = World::new(seed, timers, wall_at_start, Handle::current());
            if let Some(path) = std::env::var_os("SIM_TRACE") {
                world.write_trace(std::fs::File::create(path).expect("SIM_TRACE can be written"));
            }
            f(world).await
        })
    });
    match run.expect("a thread").join() {
        Ok(value) => value,
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

/// Lets madsim's timers ring the alarm of the world's.
async fn drive(timers: Arc<Timers>, time: TimeHandle) {
    let driver = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    let start = time.now_instant() - time.elapsed();
    timers.ring_with(move |at| {
        let mut sleep = pin!(time.sleep(Duration::ZERO));
        // madsim sleeps for a millisecond at least unless it is told again.
        sleep.as_mut().reset(start + at);
        // Its timer outlives the wait.
        if sleep.poll(&mut Context::from_waker(&driver)).is_ready() {
            driver.wake_by_ref();
        }
    });
    poll_fn(|_| {
        timers.turn();
        Poll::Pending
    })
    .await
}
