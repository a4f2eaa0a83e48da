//! Where the clients of a volume can write new data, and how many of those partitions moves may disturb.
//!
//! A client of v3.5.3 writes only to its volume's storage class. It drops a partition in which it cannot create an
//! extent, and learns of that one, of new ones and of new hosts at its next refresh.

use crate::cluster::Cluster;
use crate::cluster::changed::postponement;
use crate::cluster::maintenance::approved_stops;
use crate::cluster::partition::has_unheard_hosts;
use crate::cluster::records::is_stalled;
use crate::cluster::reports::arrivals::CLIENTS_KNOW_AFTER;
use crate::cluster::reports::lag::PROLONGED_MAX;
use crate::ids::{PartitionId, VolumeId};
use crate::integrity::copies::{VIEWS_RENEWED_SECS, ended_within, pauses_appends};
use crate::model::{DataPartition, Duty, InPool, Move, PartitionKind, PastMove, Phase, Volume};
use crate::mutants::mutant;
use crate::placement::room::has_free_space;
use crate::state::State;
use crate::volumes::steering::is_avoided;
use crate::volumes::volume::{Facts, is_writable_soon};
use crate::waits::Reason;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// What is ready so soon after a volume's creation is in every client's first view.
const FIRST_VIEW_SECS: u64 = 3;
/// Beside so many disturbed partitions, a client's retries still find a single good one.
const FEW: usize = 4;
/// So many of a volume's newest partitions stand for all.
const SAMPLE: usize = 256;

/// The partition has its volume's storage class. The others take only what lifecycle rules move there.
pub(crate) fn has_main_class(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    let legacy = cluster.rules.legacy_media_type;
    let class = cluster.state.volumes.get(&dp.vol_id).map(|it| it.effective_storage_class(legacy));
    class.filter(|it| it.is_replica()).is_none_or(|it| it.media_type() == dp.pool(legacy).media())
        || mutant!("clients write to any storage class")
}

/// Nodes refuse the writes of clients before v3.5.0.
pub fn refuses_old_clients(state: &State, volume: &Volume) -> bool {
    volume.forbid_write_op_of_proto_ver0 || state.settings.forbid_write_op_of_proto_ver0
}

/// A client with a current view can write to the partition.
pub fn takes_new_data(cluster: &Cluster<'_>, dp: &DataPartition, facts: &Facts) -> bool {
    has_main_class(cluster, dp) && is_writable_soon(cluster, dp, facts)
}

/// It would take new data if its replicas were up and not moving.
pub fn is_open(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    !dp.rd_only && has_free_space(cluster, dp.partition_id) && has_main_class(cluster, dp)
}

/// A host is about to restart, or not all clients know that it is back.
fn is_in_restart(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    cluster.reports.withdrawals.has_host_of(dp)
        || cluster.reports.arrivals.last(dp).is_some_and(|at| cluster.now < at + CLIENTS_KNOW_AFTER)
}

/// By then this leader's views show all that its first reports have changed.
fn first_views_at(cluster: &Cluster<'_>) -> Duration {
    cluster.reports.since() + cluster.reports.last_asked() + postponement(cluster.state)
}

/// Some clients of the volume may not know yet what happened at this time.
fn is_news(cluster: &Cluster<'_>, facts: &Facts, at: Duration) -> bool {
    cluster.now.saturating_sub(at) < CLIENTS_KNOW_AFTER && follows_first_view(cluster, facts, at)
}

fn follows_first_view(cluster: &Cluster<'_>, facts: &Facts, at: Duration) -> bool {
    let volume_age_secs = facts.create_time.abs_diff(cluster.wall_secs);
    cluster.now.saturating_sub(at).as_secs() + FIRST_VIEW_SECS < volume_age_secs
}

/// For how much longer some client may lack the new partition in its view, seconds.
pub(crate) fn new_for_secs(cluster: &Cluster<'_>, dp: &DataPartition) -> u64 {
    let Some(volume) = cluster.state.volumes.get(&dp.vol_id) else { return 0 };
    let created = cluster.reports.arrivals.created_at(dp.partition_id);
    let later = created.filter(|at| follows_first_view(cluster, &Facts::of(cluster, volume), *at));
    let secs = aftermath_secs(cluster, false).unsigned_abs();
    later.map_or(0, |at| secs.saturating_sub(cluster.now.saturating_sub(at).as_secs()))
}

/// Clients learn of their volume's storage class within this time.
const CLASS_KNOWN_AFTER_SECS: i64 = 320;

/// Notes when clients will know of a change after which they can write again, or write to other partitions.
pub fn note_reopening(cluster: &Cluster<'_>, before: &Volume, after: &mut Volume) {
    let [was, is] = [before, after].map(|it| Facts::of(cluster, it));
    let secs = if before.vol_storage_class != after.vol_storage_class {
        CLASS_KNOWN_AFTER_SECS
    } else if (before.forbidden && !after.forbidden)
        || (was.full && !is.full)
        || was.full_media.len() > is.full_media.len()
    {
        CLIENTS_KNOW_AFTER.as_secs() as i64
    } else {
        return;
    };
    after.reopened_by = cluster.wall_secs + secs;
}

/// A time that lies further ahead comes from a wrong clock.
fn is_being_reopened(cluster: &Cluster<'_>, volume: VolumeId) -> bool {
    let by = cluster.state.volumes.get(&volume).map_or(0, |it| it.reopened_by);
    (1..=CLASS_KNOWN_AFTER_SECS).contains(&by.saturating_sub(cluster.wall_secs))
}

/// The upper bound of `aftermath_secs`, and of every other wait for clients after a move.
pub const AFTERMATH_MAX_SECS: i64 =
    VIEWS_RENEWED_SECS + (CLIENTS_KNOW_AFTER.as_secs() + PROLONGED_MAX.as_secs()) as i64;

/// For how long after its end a move keeps clients from writing, seconds.
fn aftermath_secs(cluster: &Cluster<'_>, pauses_appends: bool) -> i64 {
    let secs = CLIENTS_KNOW_AFTER.as_secs() as i64 + i64::from(pauses_appends) * VIEWS_RENEWED_SECS;
    cluster.reports.lag.reach_secs(secs, cluster.now)
}

/// The data partitions on these nodes that have a host which some clients do not know yet. If another host stops,
/// those clients may find neither the raft leader nor a majority, and their reads fail.
pub fn with_unknown_host(cluster: &Cluster<'_>, stopping: &[&str]) -> BTreeSet<PartitionId> {
    let state = cluster.state;
    let is_exposed = |past: &&PastMove| {
        let is_old_host =
            |dp: &DataPartition, addr: &str| dp.has_host(addr) && addr != past.last.to.addr;
        past.last.transfer.evidence.is_some()
            && state
                .data_partitions
                .get(&past.partition)
                .is_some_and(|dp| stopping.iter().any(|addr| is_old_host(dp, addr)))
    };
    let recent = ended_within(state, aftermath_secs(cluster, false), cluster.wall_secs);
    recent.filter(is_exposed).map(|past| past.partition).collect()
}

/// One more move leaves half of a volume's partitions alone, or is its only one.
pub(crate) fn leaves_half(moving: usize, all: usize) -> bool {
    moving == 0 || (moving + 1) * 2 <= all
}

/// The partitions of one volume that are moving, or whose new hosts not all clients use yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Disturbed {
    partitions: BTreeSet<PartitionId>,
    /// How many of them are still moving.
    moving: usize,
    allows_another: OnceLock<bool>,
}

/// One budget for each volume, which drains and duties share.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Budgets {
    volumes: BTreeMap<VolumeId, Disturbed>,
    /// A node has lately been prepared for a restart.
    has_restart: bool,
    /// The nodes whose stop is approved.
    stopping: Vec<String>,
}

/// Whether the clients of a volume can write new data, with the views that they may hold.
#[derive(Clone, Copy)]
pub enum Outlook<'a> {
    Now(&'a DataPartition),
    /// Only once they have refreshed their partitions.
    AfterRefresh,
    Nowhere,
}

impl Budgets {
    /// Stalled moves do not count: they may stay so for any time.
    pub fn of(cluster: &Cluster<'_>) -> Self {
        let state = cluster.state;
        let has_restart = state
            .autopilot
            .as_ref()
            .is_some_and(|it| it.healing.is_restart_planned(cluster.wall_secs));
        let stopping = approved_stops(state, cluster.wall_secs).map(|it| it.0.to_owned()).collect();
        let mut all = Self { has_restart, stopping, ..Self::default() };
        let counts = |mv: &Move| {
            mv.kind == PartitionKind::Data && mv.phase != Phase::Waiting && !is_stalled(state, mv)
        };
        for mv in state.moves.values().filter(|it| counts(it)) {
            all.take(mv.volume, mv.partition);
        }
        for dp in
            cluster.reports.withdrawals.partitions().filter_map(|id| state.data_partitions.get(id))
        {
            all.volumes.entry(dp.vol_id).or_default().partitions.insert(dp.partition_id);
        }
        let (short, long) = (aftermath_secs(cluster, false), aftermath_secs(cluster, true));
        // After a failed attempt, clients still know the fence or have dropped the partition.
        let was_fenced = |mv: &&Arc<Move>| {
            mv.phase == Phase::Waiting
                && mv.since.abs_diff(cluster.wall_secs) < short.unsigned_abs()
                && mv.fence.is_on
        };
        for mv in state.moves.values().filter(was_fenced) {
            all.volumes.entry(mv.volume).or_default().partitions.insert(mv.partition);
        }
        for past in ended_within(state, long, cluster.wall_secs) {
            let aftermath = if pauses_appends(past) { long } else { short };
            if past.last.phase != Phase::Waiting
                && past.ended.abs_diff(cluster.wall_secs) < aftermath.unsigned_abs()
                && !mutant!("clients know new hosts at once")
            {
                all.volumes.entry(past.last.volume).or_default().partitions.insert(past.partition);
            }
        }
        all
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.volumes.is_empty()
    }

    /// A move of this partition begins.
    pub(crate) fn take(&mut self, volume: VolumeId, id: PartitionId) {
        let disturbed = self.volumes.entry(volume).or_default();
        disturbed.partitions.insert(id);
        disturbed.moving += 1;
        disturbed.allows_another.take();
    }

    /// No client has dropped the partition, is about to, or has an outdated view of it.
    fn is_known(&self, cluster: &Cluster<'_>, dp: &DataPartition, facts: &Facts) -> bool {
        // A new leader does not know what the last one has told clients for a restart.
        let unseen = self.has_restart.then(|| first_views_at(cluster));
        let arrival = cluster.reports.arrivals.last(dp).max(unseen);
        let is_new = arrival.is_some_and(|at| is_news(cluster, facts, at))
            && !mutant!("clients use a restarted node at once");
        !is_new
            && !is_being_reopened(cluster, dp.vol_id)
            && !is_avoided(cluster, dp)
            && !self.stopping.iter().any(|it| dp.has_host(it))
            && self
                .volumes
                .get(&dp.vol_id)
                .is_none_or(|it| !it.partitions.contains(&dp.partition_id))
    }

    /// Whether a duty may plan a move of the partition. Only `heal` does not wait for the ones that have just moved.
    pub(crate) fn allows(&self, cluster: &Cluster<'_>, duty: Duty, dp: &DataPartition) -> bool {
        let others = self.volumes.get(&dp.vol_id).map_or(0, |it| match duty {
            Duty::Heal => it.moving,
            _ => it.partitions.len() - usize::from(it.partitions.contains(&dp.partition_id)),
        });
        leaves_half(others, cluster.state.data_partition_count_of(dp.vol_id))
            && self.check(cluster, dp).is_ok()
            && !self.spares(cluster, duty, dp)
    }

    /// The duty can wait, and clients can now write only to this partition of their volume.
    pub(crate) fn spares(&self, cluster: &Cluster<'_>, duty: Duty, dp: &DataPartition) -> bool {
        !matches!(duty, Duty::Heal | Duty::Replicas)
            && self.outlook_without(cluster, dp).is_some_and(|it| !matches!(it, Outlook::Now(_)))
    }

    /// # Errors
    /// Clients can now write only to this partition, so a move that an operator has ordered would fail their writes.
    pub fn leaves_another(&self, cluster: &Cluster<'_>, dp: &DataPartition) -> Result<(), Reason> {
        match self.outlook_without(cluster, dp) {
            _ if mutant!("moves disturb all writable partitions") => Ok(()),
            Some(Outlook::AfterRefresh) => Err(Reason::WriteBudget { moving: 0 }),
            Some(Outlook::Nowhere) => Err(Reason::OnlyWritable),
            _ => Ok(()),
        }
    }

    /// Clients can write only to this partition, also after their next refresh and after the moves in flight.
    pub(crate) fn is_only_writable(&self, cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
        let disturbed = self.volumes.get(&dp.vol_id).into_iter().flat_map(|it| &it.partitions);
        let others = disturbed.filter(|id| **id != dp.partition_id);
        let mut others = others.filter_map(|id| cluster.state.data_partitions.get(id));
        matches!(self.outlook_without(cluster, dp), Some(Outlook::Nowhere))
            && !others.any(|it| is_open(cluster, it))
    }

    /// Where clients can write while this partition moves. `None`: they do not write to it.
    fn outlook_without<'a>(
        &self,
        cluster: &Cluster<'a>,
        dp: &DataPartition,
    ) -> Option<Outlook<'a>> {
        let volume = cluster.state.volumes.get(&dp.vol_id).filter(|_| is_open(cluster, dp))?;
        let stays = |it: &DataPartition| it.partition_id != dp.partition_id && is_open(cluster, it);
        takes_new_data(cluster, dp, &Facts::of(cluster, volume))
            .then(|| self.outlook(cluster, volume, stays))
    }

    /// Where all clients of the volume can write, among the partitions that `stay`.
    pub fn outlook<'a>(
        &self,
        cluster: &Cluster<'a>,
        volume: &Volume,
        stays: impl Fn(&DataPartition) -> bool,
    ) -> Outlook<'a> {
        let (facts, mut best) = (Facts::of(cluster, volume), Outlook::Nowhere);
        let all = cluster.state.data_partitions_of_volume(volume.id).rev();
        for dp in all.filter(|it| stays(it) && takes_new_data(cluster, it, &facts)) {
            if self.is_known(cluster, dp, &facts) {
                return Outlook::Now(dp);
            } else if !is_avoided(cluster, dp) {
                best = Outlook::AfterRefresh;
            }
        }
        best
    }

    /// A partition that takes no new data may always move.
    ///
    /// # Errors
    /// Clients would be left with too few partitions.
    pub(crate) fn check(&self, cluster: &Cluster<'_>, dp: &DataPartition) -> Result<(), Reason> {
        let disturbed = self.volumes.get(&dp.vol_id);
        let volume = cluster.state.volumes.get(&dp.vol_id);
        let Some(volume) = volume.filter(|_| disturbed.is_some() || self.has_restart) else {
            return Ok(());
        };
        let facts = Facts::of(cluster, volume);
        let has_spare = |it: &Disturbed| {
            *it.allows_another.get_or_init(|| self.has_spare(cluster, dp.vol_id, &facts))
        };
        let is_allowed = disturbed.is_some_and(|it| it.partitions.contains(&dp.partition_id))
            || !takes_new_data(cluster, dp, &facts)
            || (disturbed.is_none_or(has_spare)
                && !self.is_needed_for_restart(cluster, volume, dp))
            || mutant!("moves disturb all writable partitions");
        is_allowed
            .then_some(())
            .ok_or(Reason::WriteBudget { moving: disturbed.map_or(0, |it| it.moving) })
    }

    /// A restart may have been approved because of this partition. Otherwise the budget allows a volume's first move.
    fn is_needed_for_restart(
        &self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        dp: &DataPartition,
    ) -> bool {
        let is_other = |it: &DataPartition| it.partition_id != dp.partition_id;
        let mut all = cluster.state.data_partitions_of_volume(volume.id);
        self.has_restart
            && match self.outlook(cluster, volume, is_other) {
                Outlook::Now(_) => false,
                Outlook::AfterRefresh => true,
                Outlook::Nowhere => all.any(|it| is_in_restart(cluster, it)),
            }
    }

    /// With a restart, over half of the volume's partitions have left the view. Clients then keep some of those.
    pub(crate) fn is_halved_by_restart(
        &self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        facts: &Facts,
    ) -> bool {
        if !self.has_restart || mutant!("clients drop any number of partitions") {
            return false;
        }
        let newest = cluster.state.data_partitions_of_volume(volume.id).rev().take(SAMPLE);
        let open = Vec::from_iter(newest.filter(|it| is_open(cluster, it)));
        let usable = open
            .iter()
            .filter(|it| self.is_known(cluster, it, facts) && takes_new_data(cluster, it, facts));
        usable.count() * 2 < open.len() && open.iter().any(|it| is_in_restart(cluster, it))
    }

    /// After one more move, clients can still use as many partitions as are disturbed, or one beside a few.
    fn has_spare(&self, cluster: &Cluster<'_>, volume: VolumeId, facts: &Facts) -> bool {
        let state = cluster.state;
        let disturbed =
            self.volumes[&volume].partitions.iter().filter_map(|id| state.data_partitions.get(id));
        let needed = match disturbed.filter(|it| is_open(cluster, it)).count() {
            0 => return true,
            1..FEW => 1,
            many => many + 1,
        };
        // A new leader cannot tell which partitions are too new for clients, or full before their hosts report.
        if is_news(cluster, facts, first_views_at(cluster)) {
            return false;
        }
        let mut usable = state.data_partitions_of_volume(volume).rev().filter(|it| {
            is_open(cluster, it)
                && !has_unheard_hosts(cluster, &***it)
                && self.is_known(cluster, it, facts)
                && takes_new_data(cluster, it, facts)
        });
        usable.nth(needed).is_some()
    }
}
