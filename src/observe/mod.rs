//! Logs and what this process uses. Usable by all layers; they only emit `tracing` events.

pub mod alarms;
pub mod level;
#[cfg(feature = "production")]
pub mod log;
#[cfg(feature = "production")]
pub mod process;

pub use cfs_master_base::log_targets::{ALWAYS, AUDIT};

/// The release and commit of the program, which sets it at its start.
pub static BUILD: std::sync::OnceLock<String> = std::sync::OnceLock::new();
