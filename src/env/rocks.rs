//! Production: RocksDB behind the Storage seam.
//!
//! Only the default column family and plain byte order are used, so that a directory left by a
//! v3.5.3 master opens as it is. Knows nothing of what the keys mean.
#![allow(clippy::disallowed_methods, reason = "the seams' real side")]

mod install;
mod portable;
mod stopped;
mod torn;
mod writer;

pub use portable::write_portable;
pub use stopped::StoppedStore;

use super::storage::Pair;
use super::{Batch, BoxFuture, Durability, Storage, Store, StoreError, View};
use rocksdb::{
    BlockBasedOptions, DB, DBCompressionType, DBRecoveryMode, Direction, ErrorKind, IteratorMode,
    LogLevel, Options, ReadOptions,
};
use std::fs;
use std::ops::Bound;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use writer::{Work, Writer};

/// In-memory table of a store before it becomes a file, bytes.
const WRITE_BUFFER_BYTES: usize = 16 << 20;
/// The same of a log. Its keys come in order, so small files cost no more merging.
const LOG_BUFFER_BYTES: usize = 4 << 20;
/// A log has one level of merged tables up to this size. Between several levels, a deleted range can leave a key
/// in the manifest that the RocksDB of 1.0.0 refuses (RocksDB's issue 14101).
const LOG_LEVEL_BYTES: u64 = 1 << 40;
/// A block of a table file, bytes. Stores are read as a whole, not key by key.
const BLOCK_BYTES: usize = 64 << 10;
/// The newest format of table files that every build of 1.0.0 reads, so that a master can be rolled back.
const TABLE_FORMAT: i32 = 5;
/// New table files before they are merged with all the old ones.
const TABLES_UNMERGED_MAX: i32 = 8;
/// Long files go to the disk in such pieces, bytes: all at once, they would hold up the raft log's sync.
const WRITTEN_BACK_BYTES: u64 = 1 << 20;
/// Table files that a store keeps open.
const TABLES_OPEN_MAX: i32 = 64;
/// RocksDB's own text logs kept in the directory.
const TEXT_LOGS_KEPT: usize = 4;

const _: () = assert!(
    cfg!(debug_assertions) || option_env!("ROCKSDB_LIB_DIR").is_none(),
    "a release has its own RocksDB, not the unoptimised one of ci/rocksdb: unset ROCKSDB_LIB_DIR"
);

/// Directories of RocksDB.
pub struct RocksStorage;

impl Storage for RocksStorage {
    fn open<'a>(&'a self, dir: &'a Path) -> BoxFuture<'a, Result<Arc<dyn Store>, StoreError>> {
        // Buffered promises a prefix of the writes: those before the first damage.
        open(dir, Contents::State, DBRecoveryMode::PointInTime)
    }

    fn open_log<'a>(&'a self, dir: &'a Path) -> BoxFuture<'a, Result<Arc<dyn Store>, StoreError>> {
        // Only the last write may be missing. RocksDB forgives it only if it is short, not if it is torn.
        let open = move |recovery| open(dir, Contents::RaftLog, recovery);
        Box::pin(async move {
            match open(DBRecoveryMode::TolerateCorruptedTailRecords).await {
                Err(why) if why.reason.contains("Corruption") && torn::has_torn_tail(dir) => {
                    tracing::warn!(dir = %dir.display(), "dropping the last write of the raft log, which a crash has torn");
                    open(DBRecoveryMode::PointInTime).await
                }
                opened => opened,
            }
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Contents {
    State,
    RaftLog,
}

fn open(
    dir: &Path,
    contents: Contents,
    recovery: DBRecoveryMode,
) -> BoxFuture<'static, Result<Arc<dyn Store>, StoreError>> {
    let dir = dir.to_path_buf();
    Box::pin(async move {
        let name = dir.display().to_string();
        match tokio::task::spawn_blocking(move || RocksStore::open(dir, contents, recovery)).await {
            Ok(opened) => Ok(Arc::new(opened?) as Arc<dyn Store>),
            Err(ended) => Err(StoreError { path: name, reason: ended.to_string() }),
        }
    })
}

/// Finds the damage on which RocksDB would hang. The error has the form of its own.
fn check_logs(dir: &Path) -> Result<(), String> {
    let endless = torn::endless_file(dir);
    endless.map_or(Ok(()), |file| Err(format!("Corruption: bad record type in {}", file.display())))
}

fn options() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.set_compression_type(DBCompressionType::None);
    options.set_level_zero_file_num_compaction_trigger(TABLES_UNMERGED_MAX);
    options.set_bytes_per_sync(WRITTEN_BACK_BYTES);
    options.set_wal_bytes_per_sync(WRITTEN_BACK_BYTES);
    let mut tables = BlockBasedOptions::default();
    tables.set_block_size(BLOCK_BYTES);
    tables.set_format_version(TABLE_FORMAT);
    tables.disable_cache();
    options.set_block_based_table_factory(&tables);
    options.set_keep_log_file_num(TEXT_LOGS_KEPT);
    // Calls return their errors. The text log would only take room on a full disk.
    options.set_log_level(LogLevel::Fatal);
    options.set_max_open_files(TABLES_OPEN_MAX);
    options
}

struct RocksStore {
    reads: Reads,
    writer: Writer,
    /// The caller has a thread of its own, and makes buffered writes on it.
    may_block: bool,
}

impl RocksStore {
    fn open(
        dir: PathBuf,
        contents: Contents,
        recovery: DBRecoveryMode,
    ) -> Result<Self, StoreError> {
        let path: Arc<str> = dir.display().to_string().into();
        let failed = |reason: String| StoreError { path: path.to_string(), reason };
        if let Some(parent) = dir.parent() {
            fs::create_dir_all(parent).map_err(|e| failed(e.to_string()))?;
        }
        // The records have the secret keys of all users.
        let new = fs::DirBuilder::new().recursive(true).mode(0o700).create(&dir);
        new.map_err(|e| failed(e.to_string()))?;
        crate::private::make_private(&dir);
        let mut options = options();
        options.set_wal_recovery_mode(recovery);
        match contents {
            Contents::State => options.set_write_buffer_size(WRITE_BUFFER_BYTES),
            Contents::RaftLog => {
                options.set_write_buffer_size(LOG_BUFFER_BYTES);
                options.set_max_bytes_for_level_base(LOG_LEVEL_BYTES);
            }
        }
        if recovery == DBRecoveryMode::PointInTime {
            torn::invalidate_recycled(&dir).map_err(|e| failed(e.to_string()))?;
        }
        let damaged = |why: String| {
            failed(format!(
                "the store is damaged ({why}). While a quorum of the other masters is up, remove this one, empty its directories and add it again"
            ))
        };
        check_logs(&dir).map_err(damaged)?;
        let opened = DB::open(&options, &dir).map_err(|e| match e.kind() {
            ErrorKind::Corruption => damaged(e.to_string()),
            _ => failed(e.to_string()),
        });
        let db = Arc::new(opened?);
        install::forget_unfinished(&db);
        // Without the directory's own entry a master would look emptied after a power failure.
        if let Some(parent) = dir.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            fs::File::open(parent)
                .and_then(|parent| parent.sync_all())
                .map_err(|e| failed(e.to_string()))?;
        }
        let writer = Writer::start(db.clone(), path.clone()).map_err(|e| failed(e.to_string()))?;
        let may_block = contents == Contents::State;
        Ok(Self { reads: Reads { db, snapshot: None, path }, writer, may_block })
    }
}

impl View for RocksStore {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.reads.get(key)
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.reads.scan(from, to, limit)
    }
}

impl Store for RocksStore {
    fn write(&self, batch: Batch, durability: Durability) -> BoxFuture<'_, Result<(), StoreError>> {
        let work = Work::Batch(batch, durability);
        match durability {
            Durability::Buffered if self.may_block => self.writer.write_here(work),
            _ => self.writer.submit(work),
        }
    }

    fn view(&self) -> Arc<dyn View> {
        let (db, path) = (self.reads.db.clone(), self.reads.path.clone());
        let snapshot = Some(OwnedSnapshot::new(db.clone(), |db| db.snapshot()));
        Arc::new(Reads { db, snapshot, path })
    }

    fn install(&self, pairs: Vec<Pair>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.writer.submit(Work::Install(pairs))
    }
}

type Snapshot<'a> = rocksdb::SnapshotWithThreadMode<'a, DB>;

self_cell::self_cell!(
    /// A snapshot together with the database that it reads.
    struct OwnedSnapshot {
        owner: Arc<DB>,
        #[covariant]
        dependent: Snapshot,
    }
);

/// What can be read: the database as it is now, or a snapshot of it.
struct Reads {
    db: Arc<DB>,
    snapshot: Option<OwnedSnapshot>,
    path: Arc<str>,
}

impl Reads {
    fn options(&self) -> ReadOptions {
        let mut options = ReadOptions::default();
        if let Some(snapshot) = &self.snapshot {
            options.set_snapshot(snapshot.borrow_dependent());
        }
        options
    }

    fn error(&self, why: rocksdb::Error) -> StoreError {
        StoreError { path: self.path.to_string(), reason: why.to_string() }
    }
}

impl View for Reads {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.db.get_opt(key, &self.options()).map_err(|why| self.error(why))
    }

    fn scan(&self, from: Bound<&[u8]>, to: &[u8], limit: usize) -> Result<Vec<Pair>, StoreError> {
        let mut options = self.options();
        if !to.is_empty() {
            options.set_iterate_upper_bound(to);
        }
        // The key after `from` in byte order is `from` with a zero byte.
        let start = match from {
            Bound::Included(key) => key.to_vec(),
            Bound::Excluded(key) => [key, &[0]].concat(),
            Bound::Unbounded => Vec::new(),
        };
        let mode = IteratorMode::From(&start, Direction::Forward);
        let found = self.db.iterator_opt(mode, options).take(limit);
        let pairs = found.map(|pair| pair.map(|(key, value)| (key.into_vec(), value.into_vec())));
        pairs.collect::<Result<Vec<Pair>, _>>().map_err(|why| self.error(why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn open(dir: &Path) -> Arc<dyn Store> {
        RocksStorage.open(dir).await.unwrap()
    }

    fn put(key: &str, value: &str) -> Batch {
        let mut batch = Batch::default();
        batch.put(key, value);
        batch
    }

    fn keys(view: &dyn View) -> Vec<String> {
        view.scan(Bound::Unbounded, b"", usize::MAX)
            .unwrap()
            .into_iter()
            .map(|(key, _)| String::from_utf8(key).unwrap())
            .collect()
    }

    #[tokio::test]
    async fn writes_take_effect_in_the_order_of_the_calls_even_when_polled_backwards() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        let first = store.write(put("k", "first"), Durability::Synced);
        let second = store.write(put("k", "second"), Durability::Buffered);
        second.await.unwrap();
        first.await.unwrap();
        assert_eq!(store.get(b"k").unwrap().unwrap(), b"second");
    }

    #[tokio::test]
    async fn a_torn_last_write_of_a_log_is_dropped_but_earlier_damage_is_refused() {
        // Each write takes two blocks of the log. These pages of it never reached the disk.
        for (page, is_last) in [(39, true), (31, true), (22, false), (1, false)] {
            let dir = tempfile::tempdir().unwrap();
            let (ours, crashed) = (dir.path().join("log"), dir.path().join("crashed"));
            let log = RocksStorage.open_log(&ours).await.unwrap();
            for key in ["a", "b", "c", "d"] {
                log.write(put(key, &"x".repeat(40 << 10)), Durability::Synced).await.unwrap();
            }
            fs::create_dir(&crashed).unwrap();
            for file in fs::read_dir(&ours).unwrap().flatten() {
                let mut bytes = fs::read(file.path()).unwrap();
                if file.path().extension().is_some_and(|it| it == "log") {
                    bytes[page << 12..(page + 1) << 12].fill(0);
                }
                fs::write(crashed.join(file.file_name()), bytes).unwrap();
            }
            let kept = RocksStorage.open_log(&crashed).await.map(|it| keys(&*it).concat());
            assert_eq!(kept.ok().as_deref(), is_last.then_some("abc"), "page {page}");
        }
    }

    #[tokio::test]
    async fn no_damaged_record_type_hangs_a_start() {
        let dir = tempfile::tempdir().unwrap();
        let ours = dir.path().join("log");
        let log = RocksStorage.open_log(&ours).await.unwrap();
        for key in ["a", "b", "c"] {
            log.write(put(key, "x"), Durability::Synced).await.unwrap();
        }
        let copy = |name: String, damage: &dyn Fn(&str, &mut [u8])| {
            let copy = dir.path().join(name);
            fs::create_dir(&copy).unwrap();
            for file in fs::read_dir(&ours).unwrap().flatten() {
                let mut bytes = fs::read(file.path()).unwrap();
                damage(&file.file_name().to_string_lossy(), &mut bytes);
                fs::write(copy.join(file.file_name()), bytes).unwrap();
            }
            copy
        };
        for (record, kind) in [(0, 5), (1, 5), (1, 11), (2, 8), (2, 131)] {
            let damaged = copy(format!("{record}-{kind}"), &|name, bytes| {
                if name.ends_with(".log") {
                    bytes[record * bytes.len() / 3 + 6] = kind;
                }
            });
            assert!(StoppedStore::open(&damaged).is_err());
            let as_log = RocksStorage.open_log(&damaged).await.map(|it| keys(&*it).concat());
            assert_eq!(as_log.ok().as_deref(), (record == 2).then_some("ab"), "{record} {kind}");
            assert_eq!(keys(&*open(&damaged).await).concat(), "abc"[..record]);
        }
        let damaged = copy("manifest".into(), &|name, bytes| {
            if name.starts_with("MANIFEST") {
                bytes[7 + usize::from(bytes[4]) + 6] = 5;
            }
        });
        assert!(RocksStorage.open(&damaged).await.is_err());
    }

    #[tokio::test]
    async fn a_store_at_rest_leaves_no_write_ahead_log_to_replay() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        for key in 0..writer::UNFLUSHED_KEYS_MAX {
            store.write(put(&key.to_string(), "value"), Durability::Buffered).await.unwrap();
        }
        let log_bytes = || -> u64 {
            let files = fs::read_dir(dir.path()).unwrap().flatten();
            let logs = files.filter(|it| it.path().extension().is_some_and(|it| it == "log"));
            logs.filter_map(|it| it.metadata().ok()).map(|it| it.len()).sum()
        };
        assert!(log_bytes() > 0);
        for _ in 0..600 {
            if log_bytes() == 0 {
                break;
            }
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
        assert_eq!(log_bytes(), 0);
        assert_eq!(keys(store.as_ref()).len() as u64, writer::UNFLUSHED_KEYS_MAX);
    }

    #[tokio::test]
    async fn a_view_does_not_see_later_writes() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        store.write(put("a", "1"), Durability::Buffered).await.unwrap();
        let view = store.view();
        store.write(put("b", "2"), Durability::Buffered).await.unwrap();
        assert_eq!(keys(view.as_ref()), ["a"]);
        assert_eq!(keys(store.as_ref()), ["a", "b"]);
    }

    #[tokio::test]
    async fn installing_replaces_everything_and_the_directory_opens_again() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        for key in ["", "a", "b", "\u{7f}"] {
            store.write(put(key, "old"), Durability::Buffered).await.unwrap();
        }
        store
            .install(vec![(b"b".to_vec(), b"new".to_vec()), (b"c".to_vec(), b"new".to_vec())])
            .await
            .unwrap();
        assert_eq!(keys(store.as_ref()), ["b", "c"]);
        drop(store);
        let unfinished = dir.path().join("snapshot.new");
        assert!(!unfinished.exists());
        fs::write(&unfinished, "cut short by a crash").unwrap();
        let store = open(dir.path()).await;
        assert!(!unfinished.exists());
        assert_eq!(keys(store.as_ref()), ["b", "c"]);
        assert_eq!(store.get(b"b").unwrap().unwrap(), b"new");
    }

    #[tokio::test]
    async fn a_scan_keeps_its_bounds_and_its_limit() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        for key in ["a", "b", "b\0", "c", "d"] {
            store.write(put(key, ""), Durability::Buffered).await.unwrap();
        }
        let scan = |from: Bound<&[u8]>, to: &[u8], limit| {
            store.scan(from, to, limit).unwrap().into_iter().map(|p| p.0).collect::<Vec<_>>()
        };
        assert_eq!(scan(Bound::Included(b"b"), b"d", 9), [&b"b"[..], b"b\0", b"c"]);
        assert_eq!(scan(Bound::Excluded(b"b"), b"", 2), [&b"b\0"[..], b"c"]);
        assert_eq!(scan(Bound::Included(b"x"), b"", 2), Vec::<Vec<u8>>::new());
    }

    #[tokio::test]
    async fn deleting_a_range_spares_its_end_and_an_empty_range_is_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).await;
        let mut batch = Batch::default();
        for key in ["a", "b", "c"] {
            batch.put(key, "");
        }
        batch.delete_range("a", "c");
        batch.delete_range("z", "a");
        batch.put("a", "again");
        store.write(batch, Durability::Synced).await.unwrap();
        assert_eq!(keys(store.as_ref()), ["a", "c"]);
    }

    #[tokio::test]
    async fn a_directory_in_use_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let _store = open(dir.path()).await;
        assert!(RocksStorage.open(dir.path()).await.is_err());
    }
}
