//! Carries out and shows what [`plan::autopilot`](crate::plan::autopilot) decides.

pub mod gauges;
pub mod routes;
pub mod run;
pub mod views;
