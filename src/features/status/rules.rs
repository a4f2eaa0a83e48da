//! The figures behind the charts, and the events.

pub mod conditions;
pub mod growth;
pub mod history;
pub mod journal;
pub mod latency;
