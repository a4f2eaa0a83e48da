//! What a seed or a scenario decides, and the cluster that is built from it.

#[cfg(madsim)]
pub(super) mod cluster;
#[cfg(madsim)]
pub(super) mod decommissioned;
#[cfg(madsim)]
pub(super) mod inherited;
pub(super) mod keys;
pub mod options;
#[cfg(madsim)]
pub(super) mod released;
pub mod scenario;
pub mod seed;
pub mod shrink;
#[cfg(madsim)]
pub mod start;
pub mod variants;
pub mod workload;
