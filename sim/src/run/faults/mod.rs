//! Faults: their kinds, schedule and injection.

pub(super) mod aims;
#[cfg(madsim)]
pub(super) mod ambush;
pub mod crash_point;
#[cfg(madsim)]
pub(super) mod disks;
pub(super) mod draw;
pub mod fault;
#[cfg(madsim)]
mod handover;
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
