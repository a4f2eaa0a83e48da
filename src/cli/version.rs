//! What this binary was built from.

use librocksdb_sys::VERSION as ROCKSDB;
use std::sync::LazyLock;

const COMMIT: &str =
    git_version::git_version!(args = ["--always", "--dirty", "--exclude=*"], fallback = "unknown");
/// Before this release, a scan can miss records after a read error.
const ROCKSDB_MIN: [u32; 3] = [8, 7, 0];

pub fn short() -> String {
    format!("{} ({COMMIT})", env!("CARGO_PKG_VERSION"))
}

/// The release, commit and RocksDB.
pub fn full() -> String {
    let [major, minor, patch] = ROCKSDB;
    format!("{} (commit {COMMIT}, RocksDB {major}.{minor}.{patch})", env!("CARGO_PKG_VERSION"))
}

pub fn warning() -> Option<&'static str> {
    (ROCKSDB < ROCKSDB_MIN).then_some("this build is for trials: RocksDB before 8.7 can miss records after a read error. For production, see docs/operating/install.md")
}

/// The output of `--version`.
pub fn long() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| {
        full() + &warning().map(|it| format!("\nwarning: {it}")).unwrap_or_default()
    });
    &TEXT
}
