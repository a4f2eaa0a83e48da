//! A new data replica whose copy is proven, but perhaps not on its disk yet.
//!
//! A data node syncs neither what it copies nor what it replays, and no request makes it do so.

use crate::limits;
use crate::model::{Move, PartitionKind, Phase, Task};
use crate::mutants::mutant;
use crate::waits::ON_DISK_AFTER;
use std::time::Duration;

/// A node computes the CRC of an extent this long after its last append or copy.
pub const CRC_AFTER: Duration = Duration::from_mins(10);

/// So much of each replica is read in seconds, also while an operator's request waits.
pub fn quickly_read_bytes() -> u64 {
    limits::read_at_once_bytes() / 8
}

/// No replica leaves after this large copy, so redundancy does not wait for its last CRCs. A scrub does.
pub fn is_deferred(task: Task, bytes: u64) -> bool {
    task != Task::Relay && bytes > limits::read_at_once_bytes()
}

/// How long a copy of this size usually waits for its disk and its CRCs, for estimates.
pub fn proof_takes(task: Task, bytes: u64) -> Duration {
    // A node's next pass over the disk, and the master's next listing.
    const NOTICED_AFTER: Duration = Duration::from_secs(90);
    match bytes {
        0 => Duration::ZERO,
        _ if bytes <= limits::read_at_once_bytes() || is_deferred(task, bytes) => ON_DISK_AFTER,
        _ => CRC_AFTER + NOTICED_AFTER,
    }
}

/// The move has copied its data, so it holds no copy slot. Comparisons have limits of their own.
pub fn has_copied(mv: &Move) -> bool {
    (mv.kind, mv.phase) == (PartitionKind::Data, Phase::Verifying)
        || mv.settling.evidence.is_some()
        || (matches!(mv.phase, Phase::Priming | Phase::Repairing)
            && mutant!("a running copy takes no slot"))
}
