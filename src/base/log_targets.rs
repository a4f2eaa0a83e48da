//! Targets of `tracing` events that the log treats specially.

/// Target of events that are written at every log level, because each operator has to know of them.
pub const ALWAYS: &str = "always";

/// Target of the lines of the audit file.
pub const AUDIT: &str = "audit";
