//! The replicated state machine: every record of the cluster in memory, with indexes.
//!
//! A change is a [`Command`]: the revisions of the keys that it was built on, and its writes.
//! [`Txn`] builds it. [`State::apply`] applies it on every master: all of it if every key still has
//! its revision, else nothing. The same commands give the same state and the same
//! [`digest`](Contents::digest) everywhere, and so do a snapshot and the commands after it.
//!
//! A clone takes the same time for any size: the tables are shared until one side changes.
//!
//! Invariant: pure. No clock, no randomness, no I/O, nothing that nodes report.

mod apply;
mod backup;
mod by_id;
mod by_text;
mod command;
mod contents;
mod digest;
mod index;
pub mod invariants;
mod load;
mod merged;
pub mod migrations;
mod seal;
mod stamps;
mod tables;
#[cfg(test)]
mod tests;
mod txn;
mod writes;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, limits, mutants};
use cfs_master_model as model;
use cfs_master_wire as wire;

pub use apply::Outcome;
pub use backup::{Backup, NoBackup};
pub use by_text::ByText;
pub use command::{Command, Expect, Op, Raise};
pub use contents::{Contents, UnreadableValue};
pub use index::DataPartitions;
pub use load::{DecodedPair, LoadError, Loader};
pub use merged::Merged;
pub use seal::digest_of_stored;
pub use tables::Stored;
pub use txn::Txn;
pub use writes::Writes;

use ids::Revision;
use index::Indexes;
use model::ClusterValue;
use stamps::Stamps;
use std::ops::Deref;
use std::sync::Arc;

/// The state of the cluster after some applied index. Reads like [`Contents`]; changes only by
/// applying.
#[derive(Clone)]
pub struct State {
    contents: Contents,
    indexes: Indexes,
    stamps: Stamps,
    /// The seal that was stored with the loaded pairs: see `seal.rs`.
    seal: Option<Vec<u8>>,
    /// Keys of the loaded revisions that belong to no record.
    stray_revisions: Vec<Vec<u8>>,
}

impl Deref for State {
    type Target = Contents;
    fn deref(&self) -> &Contents {
        &self.contents
    }
}

impl Default for State {
    fn default() -> Self {
        Self::new()
    }
}

impl State {
    /// The state before the first command.
    pub fn new() -> Self {
        let settings = Arc::new(settings(None));
        Self {
            contents: Contents { settings, ..Contents::default() },
            indexes: Indexes::default(),
            stamps: Stamps::default(),
            seal: None,
            stray_revisions: Vec::new(),
        }
    }

    /// The raft index that last wrote `key`, 0 for a record of an imported store; `None`: there is
    /// no such key.
    pub fn revision(&self, key: &str) -> Option<Revision> {
        self.stamps.get(key.as_bytes()).map(|stamp| Revision(stamp.revision))
    }

    /// Whether the indexes and the digest are those that a recount from scratch gives (invariant
    /// G6).
    pub fn recount(&self) -> Result<(), String> {
        if self.indexes != Indexes::of(&self.contents) {
            return Err("an index differs from a recount".into());
        }
        if self.contents.digest != self.stamps.digest() {
            return Err("the digest differs from a recount".into());
        }
        Ok(())
    }
}

/// The settings that a cluster record gives, or the defaults without one.
fn settings(cluster: Option<&ClusterValue>) -> ClusterValue {
    cluster.map_or_else(|| ClusterValue::new("", 0), ClusterValue::effective)
}
