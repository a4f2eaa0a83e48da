//! The console, and what it and `ctl` show: capacity, running work, lists of nodes, volumes and partitions, the last
//! 24 hours, and events.

pub(crate) mod routes;
pub(crate) mod rules;
pub(crate) mod run;
pub mod views;

pub(crate) use run::journal::Shared;
pub use run::journal::{export as export_events, import as import_events};
