//! The backup or store that a command reads.

use cfs_master::env::View;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::storage::each_piece;
use cfs_master::offline::import::{self, Findings, ImportError};
use cfs_master::state::{Backup, State};
use std::fs;
use std::path::Path;

/// A backup or a store.
pub(super) struct Source {
    pub(super) records: Box<dyn View>,
    /// Unix seconds; 0 when that is not known.
    pub(super) made: i64,
}

impl Source {
    pub(super) fn open(path: &Path) -> Result<Self, String> {
        let name = path.display();
        if path.is_dir() {
            let store = StoppedStore::open(path).map_err(|why| why.to_string())?;
            return Ok(Self { records: Box::new(store), made: 0 });
        }
        let file = fs::read(path).map_err(|why| format!("{name}: {why}"))?;
        let backup = Backup::read(&file).map_err(|why| format!("{name}: {why}"))?;
        Ok(Self { records: Box::new(backup.pairs), made: backup.made })
    }
}

/// Reads all records, and prints what they are.
pub(super) fn found(source: &dyn View, cluster: &str, from: &str) -> Result<Findings, String> {
    let findings = import::examine(source, cluster).map_err(|why| format!("{from}: {why}"))?;
    print!("{from}: {findings}");
    Ok(findings)
}

pub(super) fn full(path: &Path) -> String {
    path.canonicalize().unwrap_or_else(|_| path.to_owned()).display().to_string()
}

pub(super) fn state_of(records: &dyn View) -> Result<State, String> {
    let mut state = State::new();
    each_piece(records, |pairs| state.load_more(pairs).map_err(ImportError::from))
        .map_err(|why| why.to_string())?;
    Ok(state)
}

/// The records of a backup or a stopped store, and when they were made.
pub fn read_state(path: &Path) -> Result<(State, i64), String> {
    let source = Source::open(path)?;
    let made = if source.made > 0 {
        source.made
    } else {
        time::OffsetDateTime::now_utc().unix_timestamp()
    };
    Ok((state_of(&*source.records)?, made))
}
