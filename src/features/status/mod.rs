//! The console, and what it and `ctl` show: capacity, running work, lists of nodes, volumes and partitions, and
//! the last 24 hours. It only reads.

pub(crate) mod routes;
pub(crate) mod rules;
pub(crate) mod run;
pub mod views;
