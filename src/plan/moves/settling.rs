//! A new data replica whose copy is proven, but perhaps not on its disk yet.
//!
//! A data node syncs neither what it copies nor what it replays, and no request makes it do so.

use crate::model::record::Extension;
use crate::model::{Evidence, Move, PartitionKind, Phase};
use crate::mutants::mutant;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Linux writes a dirty page back after 35 s by default. The rest is for a busy disk.
pub const ON_DISK_AFTER: Duration = Duration::from_secs(60);

/// Part of a move in phase `Verifying`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub struct Settling {
    pub evidence: Option<Evidence>,
    pub bytes_read: u64,
    /// When the target's process started, unix seconds. The proof does not survive its restart.
    pub target_started: i64,
}

impl Extension for Settling {
    const NAME: &'static str = "settling";
}

/// The move has copied its data, so it holds no copy slot. Comparisons have limits of their own.
pub fn has_copied(mv: &Move) -> bool {
    (mv.kind, mv.phase) == (PartitionKind::Data, Phase::Verifying)
        || mv.extra.part::<Settling>().evidence.is_some()
        || (matches!(mv.phase, Phase::Priming | Phase::Repairing)
            && mutant!("a running copy takes no slot"))
}
