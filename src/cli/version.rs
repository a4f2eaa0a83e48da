//! What this binary was built from.

use std::sync::LazyLock;

const COMMIT: &str =
    git_version::git_version!(args = ["--always", "--dirty", "--exclude=*"], fallback = "unknown");
/// The release that its crate bundles.
const ROCKSDB: &str = "11.8.1";

pub fn short() -> String {
    format!("{} ({COMMIT})", env!("CARGO_PKG_VERSION"))
}

/// The release, commit and RocksDB.
pub fn full() -> String {
    format!("{} (commit {COMMIT}, RocksDB {ROCKSDB})", env!("CARGO_PKG_VERSION"))
}

/// The output of `--version`.
pub fn long() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(full);
    &TEXT
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_release_of_rocksdb_is_the_locked_one() {
        let (_, locked) =
            include_str!("../../Cargo.lock").split_once("name = \"librocksdb-sys\"\n").unwrap();
        assert!(locked.lines().next().unwrap().ends_with(&format!("+{}\"", super::ROCKSDB)));
    }
}
