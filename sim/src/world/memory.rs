//! The memory of programs: what is allocated while their tasks run, less what is freed meanwhile.

use std::cell::Cell;
use std::future::Future;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};

static ALLOCATED: OnceLock<fn() -> isize> = OnceLock::new();

thread_local!(static OF_THE_WORLD: Cell<i64> = const { Cell::new(0) });

/// Says how many bytes the calling thread has allocated. Without it no memory is counted.
pub fn count_by(allocated: fn() -> isize) {
    ALLOCATED.get_or_init(|| allocated);
}

fn of_programs() -> i64 {
    ALLOCATED.get().map_or(0, |allocated| allocated() as i64 - OF_THE_WORLD.get())
}

/// What this allocates or frees belongs to the simulated network or disks, not to the program.
pub fn apart<T>(step: impl FnOnce() -> T) -> T {
    let before = of_programs();
    let done = step();
    OF_THE_WORLD.set(OF_THE_WORLD.get() + of_programs() - before);
    done
}

/// The memory of one program.
#[derive(Clone, Default)]
pub struct Memory(Arc<AtomicI64>);

impl Memory {
    /// What this allocates or frees belongs to the program, and not also to a step around this one.
    pub fn during<T>(&self, step: impl FnOnce() -> T) -> T {
        apart(|| {
            let before = of_programs();
            let done = step();
            self.0.fetch_add(of_programs() - before, Ordering::Relaxed);
            done
        })
    }

    pub fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed).try_into().unwrap_or_default()
    }
}

/// A task of the program. It is freed as the program's, wherever that happens.
pub struct Task<F> {
    future: Option<Pin<Box<F>>>,
    memory: Memory,
}

impl<F: Future> Task<F> {
    pub fn new(future: F, memory: Memory) -> Self {
        Self { future: Some(memory.during(|| Box::pin(future))), memory }
    }
}

impl<F: Future> Future for Task<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Self { future, memory } = &mut *self;
        let future = future.as_mut().expect("until it is dropped");
        memory.during(|| future.as_mut().poll(cx))
    }
}

impl<F> Drop for Task<F> {
    fn drop(&mut self) {
        let future = self.future.take();
        self.memory.during(|| drop(future));
    }
}

/// What an observer holds of a program. The program has less when the observer lets go.
pub struct Seen<T> {
    value: Option<Arc<T>>,
    memory: Memory,
}

impl<T> Seen<T> {
    pub fn new(value: Arc<T>, memory: Memory) -> Self {
        Self { value: Some(value), memory }
    }
}

impl<T: Default> Default for Seen<T> {
    fn default() -> Self {
        Self::new(Arc::default(), Memory::default())
    }
}

impl<T> Deref for Seen<T> {
    type Target = Arc<T>;

    fn deref(&self) -> &Arc<T> {
        self.value.as_ref().expect("until it is dropped")
    }
}

impl<T> Drop for Seen<T> {
    fn drop(&mut self) {
        let value = self.value.take();
        self.memory.during(|| drop(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    thread_local!(static HELD: Cell<isize> = const { Cell::new(0) });

    #[test]
    fn a_task_that_another_one_spawns_is_counted_once() {
        count_by(|| HELD.get());
        let memory = Memory::default();
        memory.during(|| memory.during(|| HELD.set(100)));
        assert_eq!(memory.bytes(), 100);
        memory.during(|| HELD.set(0));
        assert_eq!(memory.bytes(), 0);
    }
}
