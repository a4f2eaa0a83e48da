//! Counts what happens in a run, by name. A sweep adds the counts up. A run has one thread, so they are
//! the thread's.

use std::cell::RefCell;
use std::collections::BTreeMap;

thread_local!(static COUNTS: RefCell<BTreeMap<String, u64>> = RefCell::default());
thread_local!(static CHECKS: RefCell<BTreeMap<&'static str, u64>> = RefCell::default());

// The hash of each field's only value; `None` once it has had two.
thread_local!(static VALUES: RefCell<BTreeMap<String, Option<u32>>> = RefCell::default());

/// Prefixes of the counts of fields: one that has had several values, and the hash of another one's value.
pub const VARIED: &str = "varied/";
pub const CONSTANT: &str = "constant/";

/// Changes of the record of a move that were committed.
pub const MOVE_STEPS: &str = "move-steps";
/// Copies that the real verification has accepted.
pub const VERIFICATIONS: &str = "verifications";

/// It has happened once more.
pub fn count(name: impl Into<String>) {
    add(name, 1);
}

/// It has happened so many times more.
pub fn add(name: impl Into<String>, times: u64) {
    COUNTS.with_borrow_mut(|counts| *counts.entry(name.into()).or_default() += times);
}

/// A check has run. It is named after its file.
pub fn ran(check: &'static str) {
    CHECKS.with_borrow_mut(|counts| *counts.entry(check).or_default() += 1);
}

/// A field has this value.
pub fn value(field: String, value: &str) {
    let hash = Some(crate::world::trace::hash_bytes(0, value.as_bytes()) as u32);
    VALUES.with_borrow_mut(|all| {
        let first = all.entry(field).or_insert(hash);
        *first = first.filter(|_| *first == hash);
    });
}

/// A request to this path and query was answered, with success or not.
pub fn request(target: &str, is_done: bool) {
    let path = target.split('?').next().unwrap_or_default();
    count(format!("called{path}"));
    add(format!("done{path}"), u64::from(is_done));
}

/// The counts since the last call.
pub fn take() -> BTreeMap<String, u64> {
    CHECKS.take().into_iter().for_each(|(check, times)| add(format!("ran/{check}"), times));
    for (field, hash) in VALUES.take() {
        add(
            format!("{}{field}", if hash.is_some() { CONSTANT } else { VARIED }),
            hash.map_or(1, u64::from),
        );
    }
    COUNTS.take()
}
