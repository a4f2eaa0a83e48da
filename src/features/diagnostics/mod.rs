//! Health, `ok-to-stop` with the preparation of restarts, `why` and `fsck`.

pub mod gauges;
pub mod routes;
pub mod rules;
pub mod run;
pub mod views;
