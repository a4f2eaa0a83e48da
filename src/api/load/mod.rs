//! What keeps the leader responsive: rate limits, caches, worker threads, and request metrics.

pub(crate) mod cache;
pub(super) mod joined;
pub mod limiter;
pub(super) mod lists;
pub(super) mod long_reads;
pub(crate) mod share;
pub(super) mod timings;
pub(super) mod workers;
