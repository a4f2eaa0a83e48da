//! Counts the records that a task goes through. The simulation lets each take time; elsewhere
//! nothing is counted.

#[cfg(feature = "simulation")]
use std::cell::Cell;

#[cfg(feature = "simulation")]
thread_local!(static DONE: Cell<u64> = const { Cell::new(0) });
#[cfg(feature = "simulation")]
thread_local!(static LOCKED: Cell<Option<u64>> = const { Cell::new(None) });

/// The task goes through one more record.
pub fn touch() {
    #[cfg(feature = "simulation")]
    DONE.set(DONE.get() + 1);
}

/// Lives as long as the task holds the lock of the leader's memory.
pub struct Locked {
    #[cfg(feature = "simulation")]
    done_before: u64,
}

/// The task has taken that lock.
pub fn lock() -> Locked {
    Locked {
        #[cfg(feature = "simulation")]
        done_before: DONE.get(),
    }
}

#[cfg(feature = "simulation")]
impl Drop for Locked {
    fn drop(&mut self) {
        LOCKED.set(Some(LOCKED.get().unwrap_or_default() + DONE.get() - self.done_before));
    }
}

/// Records that tasks of this thread went through since the last call, and how many of them under
/// the lock, if they took it.
#[cfg(feature = "simulation")]
pub fn take() -> (u64, Option<u64>) {
    (DONE.take(), LOCKED.take())
}
