//! What a leader knows besides the replicated state. Memory only: a new leader starts empty.

use super::group::{safeguards, version};
use super::replicas::ongoing::InFlight;
use super::replicas::{checks, cleanup, empty_partitions, loading, replica};
use super::volumes::marking;
use super::{adoption, moves};
use crate::env::Mono;
use crate::features::memory::Memory;
use crate::limits::{self, work};
use crate::master::nodes::probe;
use crate::model::PartitionKind;
use crate::model::cubefs::topology::zone_or_default;
use crate::plan::autopilot::Pilot;
use crate::plan::cluster::changed::Changed;
use crate::plan::cluster::liveness::Liveness;
use crate::plan::cluster::records::record_of;
use crate::plan::cluster::reports::Reports;
use crate::plan::moves::replica_meta::Watch;
use crate::plan::placement::Selectors;
use crate::state::State;
use parking_lot::{Mutex, MutexGuard};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A new leader asks for the reports of so many data partitions in one round of heartbeats.
pub const FIRST_REPORTS_A_ROUND: usize = 150_000;

/// Memory of one term as leader. Reports are shared; every other part belongs to the module that
/// defines its type, and only that module changes it.
#[derive(Default)]
pub struct Live {
    /// What nodes reported.
    pub reports: Reports,
    /// Volumes that have changed lately.
    pub changed: Changed,
    /// Carry weights and rotating indexes of host selection.
    pub selectors: Selectors,
    pub(crate) checks: checks::Checks,
    pub(crate) in_flight: InFlight,
    pub(crate) loads: loading::Loads,
    pub(super) tombstones: cleanup::Tombstones,
    pub(super) delays: marking::Delays,
    pub(super) last_mounts: super::volumes::mounts::LastMounts,
    pub cleanings: empty_partitions::Cleanings,
    pub moves: moves::MoveTracker,
    pub(crate) refused: probe::Refused,
    pub(super) gains: replica::Gains,
    pub(super) probes: super::replicas::probes::Probes,
    /// Partitions whose record and raft group name different hosts.
    pub replica_meta: Watch,
    pub(crate) old_masters: version::OldMasters,
    pub(crate) safeguards: safeguards::Others,
    pub(crate) survey: adoption::survey::Watch,
    /// Held while a rehearsal runs on a copy of the cluster.
    pub(super) rehearsing: Arc<futures::lock::Mutex<()>>,
    /// Which findings and suspicions the scrubber looks at again.
    pub scrub: crate::plan::integrity::scrub::Memory,
    pub(crate) scrubber: super::scrub::Scrubber,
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

impl Held<'_> {
    /// Hands the lock to a waiting thread. After a plain drop, a loop can take it back first, every time.
    pub(crate) fn unlock_fair(self) {
        MutexGuard::unlock_fair(self.live);
    }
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
        let rounds = state.data_partitions.len() / FIRST_REPORTS_A_ROUND;
        let mut reports =
            Reports::new(now.0).asked_within(limits::HEARTBEAT_INTERVAL * rounds as u32);
        for zone in state.zones.values().filter(|zone| zone.closed) {
            reports.set_zone_unavailable(zone_or_default(&zone.name), true);
        }
        for node in state.meta_nodes.values().filter(|node| node.partition_limit > 0) {
            reports.meta_node_mut(&node.addr).partition_limit = node.partition_limit;
        }
        reports.set_slow(record_of(state).slow.clone());
        Self { reports, features: Memory::new(now.0), ..Self::default() }
    }

    pub fn pilot(&self) -> Arc<Mutex<Pilot>> {
        self.features.autopilot.pilot.clone()
    }

    /// Is the host known to be down? Unknown is not down.
    pub fn is_inactive(&self, kind: PartitionKind, host: &str, now: Mono) -> bool {
        self.reports.liveness(kind, host, now.0) == Liveness::Inactive
    }
}
