//! Writes a RocksDB directory that older releases open too: the Go masters of v3.5.3 have 6.3.6.
//!
//! Tables have another form in each release, and the log of writes does not. So all pairs stay in the
//! log, and the release that opens the directory makes its own tables of them.

use super::super::StoreError;
use rocksdb::{DB, Options, WriteBatch, WriteOptions};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

const BUFFER_BYTES_MIN: usize = 64 << 20;
/// Memory that a pair takes in the buffer besides its bytes.
const PAIR_BYTES: usize = 256;
const PAIRS_PER_WRITE: usize = 4096;

/// Writes the pairs into a new directory.
///
/// # Errors
/// There is a store already, or the disk fails.
pub fn write_portable(dir: &Path, pairs: BTreeMap<Vec<u8>, Vec<u8>>) -> Result<(), StoreError> {
    let failed = |why: rocksdb::Error| StoreError {
        path: dir.display().to_string(),
        reason: why.to_string(),
    };
    let bytes = |(key, value): (&Vec<u8>, &Vec<u8>)| key.len() + value.len() + PAIR_BYTES;
    let bytes: usize = pairs.iter().map(bytes).sum();
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_error_if_exists(true);
    // Release 6.3.6 does not know that entry of the manifest.
    options.set_write_dbid_to_manifest(false);
    // A buffer that is full becomes a table.
    options.set_write_buffer_size(BUFFER_BYTES_MIN + 2 * bytes);
    // The records have the secret keys of all users.
    let private = fs::create_dir_all(dir)
        .and_then(|()| fs::set_permissions(dir, fs::Permissions::from_mode(0o700)));
    private
        .map_err(|why| StoreError { path: dir.display().to_string(), reason: why.to_string() })?;
    let db = DB::open(&options, dir).map_err(failed)?;
    let mut batch = WriteBatch::default();
    for (key, value) in pairs {
        batch.put(key, value);
        if batch.len() == PAIRS_PER_WRITE {
            db.write(std::mem::take(&mut batch)).map_err(failed)?;
        }
    }
    let mut synced = WriteOptions::default();
    synced.set_sync(true);
    db.write_opt(batch, &synced).map_err(failed)
}
