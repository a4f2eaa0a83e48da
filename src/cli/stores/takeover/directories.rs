//! What a takeover does to directories. Each step is synced, and touches only the files of RocksDB or of Go's raft log.
//!
//! A Go store is *retired* by making its `CURRENT` unreadable for RocksDB. That is atomic, and also stops root. Without
//! the file or the directory, a Go master would start a new and empty cluster.

use crate::cli::stores::owner::Place;
use cfs_master::config::Config;
use cfs_master::env::private::make_entries_private;
use cfs_master::env::rocks::write_portable;
use cfs_master::model::key::APPLIED;
use cfs_master::offline::restore::Pairs;
use rustix::fs::{FlockOperation, flock};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use time::OffsetDateTime;

const CURRENT: &str = "CURRENT";
/// The former contents follow, without the final line break that RocksDB requires.
const RETIRED: &str = "Retired by cfs-master takeover. A Go master on this outdated store would make nodes drop their replicas. \
    To roll back: cfs-master takeover --back. Was: ";

pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> String + '_ {
    move |why| format!("{}: {why}", path.display())
}

/// Keeps a second takeover or rollback off this machine while the result lives.
pub(super) fn lock(go_store: &Path) -> Result<File, String> {
    let dir = File::open(go_store).map_err(at(go_store))?;
    flock(&dir, FlockOperation::NonBlockingLockExclusive)
        .map_err(|_| "another cfs-master takeover is running here: stop it first")?;
    Ok(dir)
}

pub(super) fn has_store(dir: &Path) -> bool {
    dir.join(CURRENT).exists()
}

/// The Go master has written to its raft log since `file` was written.
pub(super) fn has_run_since(go: &Config, file: &Path) -> bool {
    let modified = |it: &Path| it.metadata().and_then(|it| it.modified()).ok();
    let mut parts = fs::read_dir(raft_log(go)).into_iter().flatten().flatten().map(|it| it.path());
    parts.any(|it| !it.ends_with("META") && modified(&it) > modified(file))
}

/// The log of the Go masters' only raft group.
fn raft_log(go: &Config) -> PathBuf {
    go.wal_dir.join("1")
}

fn current(go_store: &Path) -> Result<String, String> {
    let file = go_store.join(CURRENT);
    fs::read_to_string(&file).map_err(at(&file))
}

pub(super) fn is_retired(go_store: &Path) -> Result<bool, String> {
    Ok(current(go_store)?.starts_with(RETIRED))
}

pub(super) fn retire(go: &Config) -> Result<(), String> {
    let go_store = &go.store_dir;
    [go_store, &go.wal_dir].into_iter().for_each(|it| make_entries_private(it));
    set_current(go_store, &format!("{RETIRED}{}", current(go_store)?.trim_end()))
}

/// Undoes [`retire`].
pub(super) fn reinstate(go_store: &Path) -> Result<(), String> {
    set_current(go_store, &format!("{}\n", current(go_store)?.trim_start_matches(RETIRED)))
}

fn set_current(go_store: &Path, text: &str) -> Result<(), String> {
    write_atomically(&go_store.join(CURRENT), text.as_bytes())?;
    Place::of(go_store).hand_over()
}

/// Gives a retired Go master these records and a raft log that begins after `index`. It stays retired until the last step.
///
/// With a log that begins at 1, an emptied Go master would replay it and never get these records.
pub(super) fn refill(go: &Config, mut records: Pairs, index: u64) -> Result<(), String> {
    records.insert(APPLIED.into(), index.to_string().into());
    let (store, staged) = (&go.store_dir, go.store_dir.join("rollback.unfinished"));
    remove_store(&staged)?;
    write_portable(&staged, records).map_err(|why| why.to_string())?;
    let log = raft_log(go);
    move_into(&aside(&go.wal_dir), log.exists().then(|| log.clone()))?;
    create(&log)?;
    // No earlier log of a machine that returns can win an election against this term.
    let term = index << 16;
    // Term, commit index and vote; then the index and term at which the log was truncated.
    write_atomically(
        &log.join("META"),
        &[term, index, 0, index, term].map(u64::to_be_bytes).concat(),
    )?;
    Place::of(&log).hand_over()?;
    let contents =
        |dir| store_files(dir).map(|all| all.into_iter().filter(|it| !it.ends_with(CURRENT)));
    move_into(&aside(store), contents(store)?)?;
    move_into(store, contents(&staged)?)?;
    set_current(store, &current(&staged)?)?;
    fs::remove_dir_all(&staged).map_err(at(&staged))
}

/// Moves a store into a subdirectory.
pub(super) fn set_store_aside(dir: &Path) -> Result<(), String> {
    move_into(&aside(dir), store_files(dir)?)
}

pub(super) fn store_bytes(dir: &Path) -> Result<u64, String> {
    // A running master deletes files meanwhile.
    Ok(store_files(dir)?.iter().filter_map(|it| it.metadata().ok()).map(|it| it.len()).sum())
}

pub(super) fn remove_store(dir: &Path) -> Result<(), String> {
    store_files(dir)?.iter().try_for_each(|it| remove(it))
}

pub(super) fn remove(file: &Path) -> Result<(), String> {
    match fs::remove_file(file) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| sync_parent(file)).map_err(at(file)),
    }
}

/// Only its owner can read the file: it may hold secret keys.
pub(super) fn write_atomically(file: &Path, bytes: &[u8]) -> Result<(), String> {
    let unfinished = file.with_extension("tmp");
    remove(&unfinished)?;
    let write = || {
        let mut new = File::options().write(true).create_new(true).mode(0o600).open(&unfinished)?;
        new.write_all(bytes)?;
        new.sync_all()?;
        fs::rename(&unfinished, file)?;
        sync_parent(file)
    };
    write().map_err(at(file))
}

pub(super) fn create(dir: &Path) -> Result<(), String> {
    let place = Place::of(dir);
    fs::create_dir_all(dir).and_then(|()| sync_parent(dir)).map_err(at(dir))?;
    place.hand_over()
}

fn aside(dir: &Path) -> PathBuf {
    dir.join(format!("replaced-{}", OffsetDateTime::now_utc().unix_timestamp_nanos() / 1_000_000))
}

fn move_into(dir: &Path, paths: impl IntoIterator<Item = PathBuf>) -> Result<(), String> {
    for from in paths {
        let to = dir.join(from.file_name().expect("an entry of a directory"));
        let moved = fs::create_dir_all(dir).and_then(|()| fs::rename(&from, &to));
        moved
            .and_then(|()| sync_parent(&to))
            .and_then(|()| sync_parent(&from))
            .map_err(at(&from))?;
    }
    Ok(())
}

fn sync_parent(path: &Path) -> io::Result<()> {
    File::open(std::path::absolute(path)?.parent().unwrap_or(path))?.sync_all()
}

/// The files that make up a RocksDB store, without its lock and its info logs.
fn store_files(dir: &Path) -> Result<Vec<PathBuf>, String> {
    let is_part = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let kind = name.trim_matches(|it: char| it.is_ascii_digit());
        [".sst", ".log", "MANIFEST-", "OPTIONS-", "IDENTITY", CURRENT].contains(&kind)
    };
    match fs::read_dir(dir).and_then(|all| all.collect::<io::Result<Vec<_>>>()) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        all => Ok(all.map_err(at(dir))?.iter().map(|it| it.path()).filter(is_part).collect()),
    }
}
