//! The last proposed log entry, while further commands can be merged into it.

use crate::raft::Draft;
use crate::state::{Command, Merged};
use parking_lot::Mutex;
use std::sync::Arc;

/// Commands of so many bytes in total share an entry.
pub const MERGED_BYTES_MAX: usize = 256 << 10;

pub struct OpenEntry {
    /// `None` once raft has appended it.
    commands: Arc<Mutex<Option<Merged>>>,
    bytes: usize,
}

impl OpenEntry {
    /// The entry, and what to propose for it. `None`: the command leaves no room for another.
    pub fn with(first: &Command) -> Option<(Self, Draft)> {
        let bytes = Some(first.size()).filter(|bytes| *bytes < MERGED_BYTES_MAX)?;
        let mut merged = Merged::default();
        merged.push(first.clone());
        let commands = Arc::new(Mutex::new(Some(merged)));
        let entry = Self { commands: commands.clone(), bytes };
        let close = Box::new(move || {
            let merged = commands.lock().take();
            merged.expect("it is closed once").finish().to_bytes()
        });
        Some((entry, Draft::Open { bytes, close }))
    }

    /// Merges a command, if the entry is still open and has room, and `accept` then agrees.
    ///
    /// # Errors
    /// Returns the command, which needs an entry of its own.
    pub fn merge(
        &mut self,
        command: Command,
        accept: impl FnOnce(&Command) -> bool,
    ) -> Result<(), Command> {
        let bytes = self.bytes + command.size();
        match &mut *self.commands.lock() {
            Some(merged) if bytes <= MERGED_BYTES_MAX && accept(&command) => merged.push(command),
            _ => return Err(command),
        }
        self.bytes = bytes;
        Ok(())
    }
}
