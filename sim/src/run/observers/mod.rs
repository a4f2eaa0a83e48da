//! What watches masters and nodes during a run, and feeds the checks.

pub mod active;
#[cfg(madsim)]
pub(super) mod calm;
#[cfg(madsim)]
pub(super) mod changes;
#[cfg(madsim)]
pub(super) mod diagnosis;
pub mod glimpse;
pub mod holdings;
#[cfg(madsim)]
pub(super) mod log_view;
#[cfg(madsim)]
pub(super) mod lone;
#[cfg(madsim)]
pub(super) mod observe;
#[cfg(madsim)]
pub(super) mod planning;
#[cfg(madsim)]
mod recent;
#[cfg(madsim)]
pub(super) mod stopping;
#[cfg(madsim)]
mod timely;
#[cfg(madsim)]
pub(super) mod variety;
#[cfg(madsim)]
mod waiting;
#[cfg(madsim)]
pub(super) mod watch;
