//! The figures behind the charts.

pub mod history;
pub mod latency;
