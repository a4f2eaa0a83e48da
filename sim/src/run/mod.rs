//! A run: a cluster in the simulated world, clients, faults, checks, and the verdict.

#[cfg(madsim)]
mod about;
pub mod clients;
#[cfg(madsim)]
mod consensus;
pub mod cpu_limit;
#[cfg(madsim)]
mod dense;
#[cfg(madsim)]
mod disaster;
#[cfg(madsim)]
mod execute;
pub mod faults;
#[cfg(madsim)]
mod moves;
pub mod observers;
#[cfg(madsim)]
pub mod operations;
pub mod report;
pub mod setup;

#[cfg(madsim)]
pub use execute::{Finished, execute};
#[cfg(madsim)]
pub use setup::cluster::{Cluster, master_addr};
