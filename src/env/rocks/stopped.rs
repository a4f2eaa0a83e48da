//! Reads the RocksDB directory of a stopped master. It changes no file there and keeps masters out.

use super::super::storage::Pair;
use super::super::{StoreError, View};
use super::Reads;
use rocksdb::{DB, DBRecoveryMode, Options};
use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::io::Errno;
use std::fs::File;
use std::io;
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

/// What RocksDB locks while a process has the directory open for writing.
const LOCK: &str = "LOCK";
/// Every RocksDB directory has it.
const CURRENT: &str = "CURRENT";

/// The store of a stopped master.
pub struct StoppedStore {
    reads: Reads,
    /// Held as long as the store is read; a copied directory may have none.
    _lock: Option<File>,
}

impl StoppedStore {
    /// Opens the directory for reading.
    ///
    /// # Errors
    /// A running process has it open, it is no RocksDB directory, or RocksDB finds it damaged. The
    /// last record of its log may be cut short, as a killed process leaves it; any other damage to
    /// the log is an error, not an older state.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        let in_use = "is in use: a running process holds its lock. Stop that master first";
        Self::open_unless_in_use(dir)?.ok_or_else(|| failed(dir, in_use))
    }

    /// Takes a shared lock on the file that RocksDB locks exclusively. Locks are per process: a store
    /// that this process itself has open is not noticed.
    pub fn open_unless_in_use(dir: &Path) -> Result<Option<Self>, StoreError> {
        if let Err(why) = std::fs::metadata(dir.join(CURRENT)) {
            return Err(failed(dir, format!("is not a master's store: {CURRENT}: {why}")));
        }
        let lock = match File::open(dir.join(LOCK)) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => None,
            file => Some(file.map_err(|why| failed(dir, format!("{LOCK}: {why}")))?),
        };
        match lock.iter().try_for_each(|it| fcntl_lock(it, FlockOperation::NonBlockingLockShared)) {
            Ok(()) => Ok(Some(Self { _lock: lock, ..Self::open_unlocked(dir)? })),
            Err(Errno::AGAIN | Errno::ACCESS) => Ok(None),
            Err(why) => Err(failed(dir, format!("{LOCK}: {why}"))),
        }
    }

    /// Reads a store as it is now, although its master may be running. Only a rehearsal can rely on that.
    pub fn open_unlocked(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.display().to_string().into();
        let mut options = Options::default();
        options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
        super::check_logs(dir).map_err(|why| failed(dir, why))?;
        let db = DB::open_for_read_only(&options, dir, false).map_err(|why| failed(dir, why))?;
        Ok(Self { reads: Reads { db: Arc::new(db), snapshot: None, path }, _lock: None })
    }
}

fn failed(dir: &Path, reason: impl ToString) -> StoreError {
    StoreError { path: dir.display().to_string(), reason: reason.to_string() }
}

impl View for StoppedStore {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.reads.get(key)
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.reads.scan(from, to, limit)
    }
}
