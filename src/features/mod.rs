//! What a cluster can do besides storing files: each feature has one folder.
//!
//! * `rules`: its decisions. Pure, like [`plan`](crate::plan).
//! * `run`: its operations, and what the leader does for it all the time.
//! * `views`, `gauges`: what replies and metrics show of it. Pure, like [`view`](crate::view).
//! * `routes`: its part of the HTTP API.
//!
//! The records of all features are in [`model`](crate::model), because the store has one schema.
//!
//! The core names two files here, [`memory`] and [`hooks`], and the routes in `api/routing/table.rs`. No
//! feature names another. `tests/sources/layers.rs` checks both.

pub mod autopilot;
pub mod diagnostics;
pub mod flash;
pub mod flow_limits;
pub mod hooks;
pub mod lifecycle;
pub mod memory;
pub mod meta_plans;
pub mod quotas;
pub mod recovery;
pub(crate) mod slow;
pub mod status;
pub mod versions;
