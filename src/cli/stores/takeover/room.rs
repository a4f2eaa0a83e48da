//! Whether this machine's disks can hold the new master's directories beside the Go master's.

use super::directories::{at, store_bytes};
use super::site::Site;
use crate::cli::free_space::measure;
use crate::cli::preflight::TAKING_OVER;
use cfs_master::view::units::size;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// RocksDB reserves this much for the logs of one directory.
const RESERVED_BYTES: u64 = 40 << 20;
/// A record is in the write-ahead log and in a table for a while.
const COPIES: u64 = 2;

pub(super) fn check(site: &Site) -> Result<(), String> {
    let (store, wal) = (existing(&site.new.store_dir), existing(&site.new.wal_dir));
    let device = |dir: &Path| dir.metadata().map(|it| it.dev()).map_err(at(dir));
    let mut records = COPIES * store_bytes(&site.go.store_dir)?;
    // An interrupted import is removed first.
    if site.new.store_dir.join(TAKING_OVER).exists() {
        records = records.saturating_sub(store_bytes(&site.new.store_dir)?);
    }
    if device(store)? == device(wal)? {
        return has_free(store, records + 2 * RESERVED_BYTES);
    }
    has_free(store, records + RESERVED_BYTES)?;
    has_free(wal, RESERVED_BYTES)
}

/// The directory, or the one in which it will be created.
fn existing(dir: &Path) -> &Path {
    dir.ancestors().find(|it| it.exists()).unwrap_or(Path::new("."))
}

fn has_free(dir: &Path, needed: u64) -> Result<(), String> {
    match measure(dir) {
        Some(disk) if disk.free < needed => Err(format!(
            "the disk of {} has {} free, and the new master needs {}: free space there, or pass a --new-config with other directories",
            disk.path,
            size(disk.free),
            size(needed)
        )),
        _ => Ok(()),
    }
}
