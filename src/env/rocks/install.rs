//! Replaces all that a store holds by one new table file. RocksDB takes that whole or not at all.
//!
//! One batch would do the same. But it is copied twice in memory and written twice, and its sync
//! holds up that of each raft log on the same disk.

use super::{Pair, options};
use rocksdb::{DB, Error, IngestExternalFileOptions, SstFileWriter};
use std::fs;

/// In the store's directory, where RocksDB takes no notice of it.
const UNFINISHED: &str = "snapshot.new";

/// When it returns, the pairs are on stable storage.
pub fn install(db: &DB, mut pairs: Vec<Pair>) -> Result<(), Error> {
    if !pairs.is_sorted_by(|a, b| a.0 < b.0) {
        // Of two pairs with one key the later one counts.
        pairs.reverse();
        pairs.sort_by(|a, b| a.0.cmp(&b.0));
        pairs.dedup_by(|a, b| a.0 == b.0);
    }
    // A crash must not take back a deletion that the table counts on.
    db.flush()?;
    let installed = ingest(db, pairs);
    forget_unfinished(db);
    installed
}

/// Removes what a crash has left.
pub fn forget_unfinished(db: &DB) {
    // As a rule there is none.
    let _ = fs::remove_file(db.path().join(UNFINISHED));
}

fn ingest(db: &DB, pairs: Vec<Pair>) -> Result<(), Error> {
    let mut old = db.raw_iterator();
    old.seek_to_first();
    if pairs.is_empty() && !old.valid() {
        return old.status();
    }
    let (path, options) = (db.path().join(UNFINISHED), options());
    let mut table = SstFileWriter::create(&options);
    table.open(&path)?;
    let mut new = pairs.into_iter().peekable();
    while let Some(key) = old.key() {
        let mut stays = false;
        while let Some((other, value)) = new.next_if(|(other, _)| other.as_slice() <= key) {
            stays = other == key;
            table.put(other, value)?;
        }
        if !stays {
            table.delete(key)?;
        }
        old.next();
    }
    old.status()?;
    new.try_for_each(|(key, value)| table.put(key, value))?;
    table.finish()?;
    let mut moved = IngestExternalFileOptions::default();
    moved.set_move_files(true);
    db.ingest_external_file_opts(&moved, vec![path])
}
