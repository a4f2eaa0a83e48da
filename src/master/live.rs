//! What a leader knows besides the replicated state. Memory only: a new leader starts empty.

use super::empty_partitions::Cleanings;
use super::moves::MoveTracker;
use super::ongoing::Ongoing;
use crate::env::Mono;
use crate::features::memory::Memory;
use crate::go::List;
use crate::ids::{PartitionId, VolumeId};
use crate::limits::{self, work};
use crate::model::topology::zone_or_default;
use crate::model::{PartitionKey, PartitionKind};
use crate::plan::changed::{Changed, Checked};
use crate::plan::liveness::Liveness;
use crate::plan::meta_contents::Differences;
use crate::plan::meta_partition::Split;
use crate::plan::moves::replica_meta::Watch;
use crate::plan::partition::Found;
use crate::plan::placement::Selectors;
use crate::plan::reports::Reports;
use crate::plan::statistics::Statistics;
use crate::state::State;
use crate::wire::report::MetaPartitionLoadResponse;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::Duration;

/// Memory of one term as leader.
#[derive(Default)]
pub struct Live {
    /// What nodes reported.
    pub reports: Reports,
    /// Volumes that have changed lately.
    pub changed: Changed,
    /// When their data partitions and meta partitions were checked, whether they lack some, and when
    /// their meta partitions were loaded.
    pub checked: [Checked; 4],
    /// What these checks last found.
    pub found: Found,
    /// Carry weights and rotating indexes of host selection.
    pub selectors: Selectors,
    /// Partitions that this master is creating right now.
    pub creating: Ongoing<PartitionKey>,
    /// Volumes that it is creating right now.
    pub creating_volumes: Ongoing<VolumeId>,
    /// Data partitions whose discard is being taken back.
    pub undiscarding: Ongoing<PartitionId>,
    /// Replicas of tombstones whose hosts have confirmed the deletion.
    pub buried: BTreeSet<(PartitionKind, PartitionId, String)>,
    /// Where the next round of deletions begins, when there are too many for one.
    pub burials: usize,
    /// When this leader first saw each tombstone.
    pub tombstones_since: BTreeMap<(PartitionKind, PartitionId), Mono>,
    /// The masters that keep the version of the group from rising, and why.
    pub old_masters: Vec<String>,
    /// What the other masters last said of their backups and certificates, by address.
    pub safeguards: BTreeMap<String, crate::plan::safeguards::Safeguards>,
    /// Moves of replicas as this leader carries them out.
    pub moves: MoveTracker,
    /// When this leader last saw data partitions gain a replica.
    pub gaining: BTreeMap<PartitionId, Mono>,
    /// What is being done with empty meta partitions.
    pub cleanings: Cleanings,
    /// Partitions whose record and raft group name different hosts.
    pub replica_meta: Watch,
    /// When data partitions were last created automatically for a volume.
    pub auto_created: BTreeMap<VolumeId, Duration>,
    /// Volumes whose last meta partition is to be split, or whose last inode range is to be opened.
    pub ranges_to_change: BTreeMap<VolumeId, (Option<Split>, Option<PartitionId>)>,
    /// When the remaining delay of a deletion was last recorded, or first seen by this leader.
    pub deletions: BTreeMap<VolumeId, Mono>,
    /// The numbers of the last statistics round.
    pub statistics: Arc<Statistics>,
    /// What the replicas of meta partitions answered when they were last loaded.
    pub loaded: BTreeMap<PartitionId, List<MetaPartitionLoadResponse>>,
    /// Meta partitions whose replicas were found to differ.
    pub unlike: BTreeMap<PartitionId, Differences>,
    /// What the survey of nodes after a restore has found.
    pub(crate) survey: super::adoption::survey::Watch,
    /// What it knows for the features.
    pub features: Memory,
}

/// The memory of a master, and how often it was changed.
#[derive(Default)]
pub struct Remembered {
    live: Mutex<Live>,
    changes: AtomicU64,
}

impl Remembered {
    pub fn hold(&self) -> Held<'_> {
        Held { live: self.live.lock(), changes: &self.changes, _counted: work::lock() }
    }

    /// A number that grows with every change.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }
}

/// The memory of a master while it is held. To change it is to count.
pub struct Held<'a> {
    live: MutexGuard<'a, Live>,
    changes: &'a AtomicU64,
    _counted: work::Locked,
}

impl Deref for Held<'_> {
    type Target = Live;

    fn deref(&self) -> &Live {
        &self.live
    }
}

impl DerefMut for Held<'_> {
    fn deref_mut(&mut self) -> &mut Live {
        self.changes.fetch_add(1, Ordering::Relaxed);
        &mut self.live
    }
}

impl Live {
    /// The memory at the beginning of a term. The first reports of a large cluster take several
    /// rounds: all at once, they would keep the leader from hearing that nodes live.
    pub fn new(state: &State, now: Mono) -> Self {
        let rounds = state.data_partitions.len() / limits::FIRST_REPORTS_A_ROUND;
        let mut reports =
            Reports::new(now.0).asked_within(limits::HEARTBEAT_INTERVAL * rounds as u32);
        for zone in state.zones.values().filter(|zone| zone.closed) {
            reports.set_zone_unavailable(zone_or_default(&zone.name), true);
        }
        for node in state.meta_nodes.values().filter(|node| node.partition_limit > 0) {
            reports.meta_node_mut(&node.addr).partition_limit = node.partition_limit;
        }
        Self { reports, features: Memory::new(now.0), ..Self::default() }
    }

    /// Is the host known to be down? Unknown is not down.
    pub fn is_inactive(&self, kind: PartitionKind, host: &str, now: Mono) -> bool {
        let liveness = match kind {
            PartitionKind::Data => self.reports.data_liveness(host, now.0),
            PartitionKind::Meta => self.reports.meta_liveness(host, now.0),
        };
        liveness == Liveness::Inactive
    }
}
