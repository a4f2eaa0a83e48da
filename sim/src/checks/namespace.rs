//! T15: some meta replica has every acknowledged dentry and upload.

use super::Violation;
use crate::checks::Invariant;

/// `lost`: the meta partitions of which none has, although their volumes should stay.
pub fn check(lost: &[u64]) -> Result<(), Violation> {
    super::ran("namespace");
    let Some(id) = lost.first() else { return Ok(()) };
    let text = format!("no replica of meta partition {id} has all its dentries and uploads");
    Err(Violation::new(Invariant::T15, text))
}
