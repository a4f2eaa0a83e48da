//! Backpressure on node reports. Without it a leader that falls behind asks every late node again,
//! and so falls further behind.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;

/// With more bytes of unprocessed reports, data nodes are not asked for further ones.
pub const REPORT_BACKLOG_BYTES_MAX: usize = 64 << 20;

/// The reports that have arrived and are not processed yet. One that is still being uploaded does not
/// count: a slow sender must not hold back the others.
#[derive(Clone, Default)]
pub struct Backlog(Arc<AtomicUsize>);

/// A report in the backlog, until this is dropped.
pub struct Unprocessed {
    backlog: Backlog,
    bytes: usize,
}

impl Backlog {
    pub fn add(&self, bytes: usize) -> Unprocessed {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        Unprocessed { backlog: self.clone(), bytes }
    }

    pub fn is_full(&self) -> bool {
        self.0.load(Ordering::Relaxed) > REPORT_BACKLOG_BYTES_MAX
    }
}

impl Drop for Unprocessed {
    fn drop(&mut self) {
        self.backlog.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
