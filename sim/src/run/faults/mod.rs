//! Faults: their kinds, schedule and injection.

pub(super) mod aims;
pub mod crash_point;
#[cfg(madsim)]
pub(super) mod disks;
pub(super) mod draw;
pub mod fault;
#[cfg(madsim)]
pub(super) mod inject;
#[cfg(madsim)]
pub(super) mod misconduct;
#[cfg(madsim)]
pub(super) mod steps;
#[cfg(madsim)]
pub(super) mod takeovers;
#[cfg(madsim)]
pub(super) mod timeline;
pub mod together;
pub(super) mod worst;
