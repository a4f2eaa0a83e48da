//! Goes on with partitions that lost most of their replicas permanently.

pub mod routes;
pub mod rules;
pub mod run;
pub mod views;
