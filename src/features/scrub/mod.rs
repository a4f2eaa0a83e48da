//! The scrubber: compares the replicas of data partitions, and has damaged ones replaced.

pub mod routes;
pub mod rules;
pub mod run;
pub mod views;
