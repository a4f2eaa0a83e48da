//! Snapshot versions of volumes.

mod restored;
pub mod routes;
pub mod rules;
pub mod run;
