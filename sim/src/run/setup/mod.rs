//! What a seed or a scenario decides, and the cluster that is built from it.

#[cfg(madsim)]
mod addresses;
#[cfg(madsim)]
pub mod certificates;
pub mod chores;
pub mod churn;
#[cfg(madsim)]
pub(super) mod cluster;
pub mod conditions;
#[cfg(madsim)]
pub(super) mod decommissioned;
pub mod incidents;
#[cfg(madsim)]
pub(super) mod inherited;
#[cfg(madsim)]
mod installed;
pub(super) mod keys;
#[cfg(madsim)]
mod machines;
pub mod options;
pub(super) mod parts;
#[cfg(madsim)]
mod releases;
pub mod scenario;
pub mod seed;
pub mod shrink;
#[cfg(madsim)]
pub mod start;
pub(super) mod swarm;
pub mod variants;
#[cfg(madsim)]
pub mod verifiers;
pub mod workload;
