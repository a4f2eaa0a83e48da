//! A run: a cluster in the simulated world, clients, faults, checks, and the verdict.

#[cfg(madsim)]
mod about;
mod clients;
#[cfg(madsim)]
mod consensus;
pub mod cpu_limit;
#[cfg(madsim)]
mod dense;
#[cfg(madsim)]
mod disaster;
#[cfg(madsim)]
mod execute;
mod faults;
#[cfg(madsim)]
mod moves;
mod observers;
#[cfg(madsim)]
pub mod operations;
pub mod report;
mod setup;

// The folders group files by subject; they are not part of a module's path.
#[cfg(madsim)]
pub use clients::mount;
#[cfg(madsim)]
use clients::{
    advice, backups, client, hostile, intruder, modeller, names, operator, owner, prober, reader,
    tenant, transactions, user, writer,
};
pub use clients::{caller, history, moving, routes};
use clients::{graphql, request};
use faults::{aims, draw, worst};
#[cfg(madsim)]
use faults::{ambush, disks, inject, misconduct, steps, takeovers, timeline};
pub use faults::{crash_point, fault, together};
pub use observers::{active, glimpse, holdings};
#[cfg(madsim)]
use observers::{
    calm, changes, diagnosis, log_view, lone, observe, planning, stopping, variety, watch,
};
#[cfg(madsim)]
pub use setup::{certificates, start, verifiers};
pub use setup::{
    chores, churn, conditions, incidents, options, scenario, seed, shrink, variants, workload,
};
#[cfg(madsim)]
use setup::{cluster, decommissioned, inherited, released};
use setup::{keys, parts, swarm};

#[cfg(madsim)]
pub use cluster::{Cluster, master_addr};
#[cfg(madsim)]
pub use execute::{Finished, execute};
