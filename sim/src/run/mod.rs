//! A run: a cluster in the simulated world, clients, faults, checks, and the verdict.

#[cfg(madsim)]
mod about;
pub mod active;
pub mod caller;
#[cfg(madsim)]
mod calm;
#[cfg(madsim)]
mod client;
#[cfg(madsim)]
mod cluster;
pub mod crash_point;
#[cfg(madsim)]
mod decommissioned;
#[cfg(madsim)]
mod diagnosis;
#[cfg(madsim)]
mod disaster;
#[cfg(madsim)]
mod disks;
mod draw;
#[cfg(madsim)]
mod execute;
pub mod fault;
pub mod glimpse;
mod graphql;
pub mod history;
pub mod holdings;
#[cfg(madsim)]
mod hostile;
#[cfg(madsim)]
mod inherited;
#[cfg(madsim)]
mod inject;
#[cfg(madsim)]
mod intruder;
mod keys;
#[cfg(madsim)]
mod log_view;
#[cfg(madsim)]
mod lone;
#[cfg(madsim)]
mod misconduct;
pub mod moving;
#[cfg(madsim)]
mod observe;
#[cfg(madsim)]
mod operator;
pub mod options;
#[cfg(madsim)]
mod owner;
#[cfg(madsim)]
mod prober;
#[cfg(madsim)]
mod reader;
#[cfg(madsim)]
mod released;
pub mod report;
mod request;
pub mod routes;
pub mod scenario;
pub mod seed;
pub mod shrink;
#[cfg(madsim)]
pub mod start;
#[cfg(madsim)]
mod steps;
#[cfg(madsim)]
mod stopping;
#[cfg(madsim)]
mod takeovers;
#[cfg(madsim)]
mod tenant;
pub mod together;
pub mod variants;
#[cfg(madsim)]
mod watch;
pub mod workload;
mod worst;
#[cfg(madsim)]
mod writer;

#[cfg(madsim)]
pub use cluster::{master_addr, Cluster};
#[cfg(madsim)]
pub use execute::{execute, Finished};
