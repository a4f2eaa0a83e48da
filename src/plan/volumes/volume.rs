//! What a volume holds, when it is full, which partitions it gets automatically, and its deletion.

use super::data_partition;
use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, live_hosts, lost_its_leader};
use crate::cluster::reports::{MetaPartitionReports, sum};
use crate::limits::{GIB, deletion_count_interval};
use crate::model::{
    DataPartition, InPool, MediaType, PartitionStatus, StorageClass, Volume, VolumeType,
};
use crate::mutants::mutant;
use crate::wire::reply::ApiError;
use crate::wire::report::StatOfStorageClass;
use std::collections::BTreeMap;
use std::time::Duration;

/// While a volume is younger its partitions count as read-write, seconds.
const NEW_SECS: i64 = 18;
/// A younger volume does not get the first partition of a class yet, seconds.
const AUTO_CREATE_AGE_SECS_MIN: i64 = 5;
/// Between two automatic creations for one volume.
const AUTO_CREATE_INTERVAL: Duration = Duration::from_secs(60);
/// A new leader creates none before this: it does not know yet what is writable. v3.5.3 counts from
/// the start of the process, so a later leader creates too many.
const AUTO_CREATE_AFTER: Duration = Duration::from_mins(2);
/// The number of read-write data partitions that a volume is kept at, per medium.
const WRITABLE_WANTED: usize = 10;
/// Above this capacity a volume is large, GB.
const LARGE_CAPACITY_GB: u64 = 200_000;
/// The same for the main class of a large volume.
const LARGE_WRITABLE_WANTED: usize = 200;
/// Data partitions that a large volume gets at a time.
const LARGE_BATCH: std::ops::RangeInclusive<u64> = 10..=100;

/// What decides the status of a volume's data partitions besides their own reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    pub forbidden: bool,
    /// `ReadOnlyForVolFull`: it is full, and then read-only.
    pub full: bool,
    /// Media that are read-only because the quota of their class is used up.
    pub full_media: Vec<MediaType>,
    /// Unix seconds.
    pub create_time: i64,
}

impl Facts {
    /// The facts about a volume. Sums over its partitions only where they matter.
    pub fn of(cluster: &Cluster<'_>, volume: &Volume) -> Self {
        let mut facts = Self {
            forbidden: volume.forbidden,
            create_time: volume.create_time,
            ..Self::default()
        };
        if volume.dp_read_only_when_vol_full {
            facts.full = is_full(volume, sum(used_by_media(cluster, volume).into_values()));
            // Quotas are compared with the size of files, not with that of data partitions.
            let used_up = |stat: &StatOfStorageClass| {
                stat.quota_gb != 0 && stat.quota_gb.saturating_mul(GIB) <= stat.used_size_bytes
            };
            let stats = class_stats(cluster, volume);
            let full = stats
                .iter()
                .filter(|stat| used_up(stat))
                .map(|stat| StorageClass(stat.storage_class));
            facts.full_media =
                full.filter(|class| class.is_replica()).map(StorageClass::media_type).collect();
        }
        facts
    }

    /// This medium takes no writes, because the volume or the quota of its class is full.
    pub fn is_full(&self, media: MediaType) -> bool {
        self.full || self.full_media.contains(&media)
    }

    /// The volume is so new that its partitions may not have been reported yet.
    pub fn is_new(&self, cluster: &Cluster<'_>) -> bool {
        !self.forbidden
            && (0..NEW_SECS).contains(&cluster.wall_secs.saturating_sub(self.create_time))
    }
}

fn is_full(volume: &Volume, used: u64) -> bool {
    volume.dp_read_only_when_vol_full
        && volume.capacity > 0
        && volume.vol_type == VolumeType::HOT
        && used / GIB >= volume.capacity
}

/// Bytes in data partitions by medium (`StatByDpMediaType`).
pub fn used_by_media(cluster: &Cluster<'_>, volume: &Volume) -> BTreeMap<MediaType, u64> {
    let mut used: BTreeMap<MediaType, u64> = BTreeMap::new();
    for (media, _) in cluster.state.counts_of_volume(volume.id) {
        let sum = used.entry(media.or_legacy(cluster.rules.legacy_media_type)).or_default();
        *sum = sum.saturating_add(cluster.reports.used(volume.id, media));
    }
    used
}

/// Data partitions by medium.
pub fn count_by_media(cluster: &Cluster<'_>, volume: &Volume) -> BTreeMap<MediaType, usize> {
    let mut all = BTreeMap::new();
    for (media, counts) in cluster.state.counts_of_volume(volume.id) {
        *all.entry(media.or_legacy(cluster.rules.legacy_media_type)).or_default() += counts.all;
    }
    all
}

/// Bytes that a volume holds: in its data partitions, or by its meta partitions where the data lie
/// in the blobstore.
pub fn used_bytes(cluster: &Cluster<'_>, volume: &Volume) -> u64 {
    if volume.vol_type == VolumeType::HOT {
        return sum(used_by_media(cluster, volume).into_values());
    }
    sum_meta(cluster, volume, MetaPartitionReports::size)
}

/// The partitions that [`used_bytes`] counts as empty only because no replica has reported to this leader.
pub fn unreported_partitions(cluster: &Cluster<'_>, volume: &Volume) -> usize {
    fn is_unreported<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> bool {
        let reported = partition.reported(cluster.reports);
        reported.is_none_or(|it| it.created_at.is_none() && it.replicas.iter().all(|it| it.assumed))
    }
    let state = cluster.state;
    if volume.vol_type == VolumeType::HOT {
        let all = state.data_partitions_of_volume(volume.id);
        return all.filter(|it| !it.is_discard && is_unreported(cluster, &***it)).count();
    }
    state.meta_partitions_of_volume(volume.id).filter(|it| is_unreported(cluster, &***it)).count()
}

/// [`used_bytes`] for a decision.
///
/// # Errors
/// Some partitions have not reported.
pub fn known_use(cluster: &Cluster<'_>, volume: &Volume) -> Result<u64, ApiError> {
    match unreported_partitions(cluster, volume) {
        0 => Ok(used_bytes(cluster, volume)),
        count => Err(ApiError::internal(format!(
            "the used space of volume {} is unknown: {count} partitions have not reported",
            volume.name
        ))
        .more("retry when their nodes are up")),
    }
}

pub fn inode_count(cluster: &Cluster<'_>, volume: &Volume) -> u64 {
    sum_meta(cluster, volume, MetaPartitionReports::inode_count)
}

pub fn dentry_count(cluster: &Cluster<'_>, volume: &Volume) -> u64 {
    sum_meta(cluster, volume, MetaPartitionReports::dentry_count)
}

/// A count summed over the meta partitions of a volume.
pub fn sum_meta(
    cluster: &Cluster<'_>,
    volume: &Volume,
    of: impl Fn(&MetaPartitionReports) -> u64,
) -> u64 {
    let partitions = cluster.state.meta_partitions_of_volume(volume.id);
    sum(partitions.filter_map(|p| cluster.reports.meta_partition(p.partition_id)).map(of))
}

/// Use by storage class, summed over the meta partitions of a volume, with the volume's quotas
/// (`StatByStorageClass`); classes in ascending order, and only those that meta nodes report.
pub fn class_stats(cluster: &Cluster<'_>, volume: &Volume) -> Vec<StatOfStorageClass> {
    let quotas = volume.effective(cluster.rules.legacy_media_type).quota_of_class;
    let quota =
        |class: u32| quotas.iter().find(|q| q.storage_class.0 == class).map_or(0, |q| q.quota_gb);
    let stats = sum_stats(cluster, volume, MetaPartitionReports::stats);
    stats
        .into_iter()
        .map(|stat| StatOfStorageClass { quota_gb: quota(stat.storage_class), ..stat })
        .collect()
}

/// The same of what is being migrated (`StatMigrateStorageClass`).
pub fn migrate_stats(cluster: &Cluster<'_>, volume: &Volume) -> Vec<StatOfStorageClass> {
    sum_stats(cluster, volume, MetaPartitionReports::migrate_stats)
}

fn sum_stats(
    cluster: &Cluster<'_>,
    volume: &Volume,
    of: impl Fn(&MetaPartitionReports) -> Vec<StatOfStorageClass>,
) -> Vec<StatOfStorageClass> {
    let mut sums: BTreeMap<u32, StatOfStorageClass> = BTreeMap::new();
    let partitions = cluster.state.meta_partitions_of_volume(volume.id);
    for stat in
        partitions.filter_map(|p| cluster.reports.meta_partition(p.partition_id)).flat_map(of)
    {
        let sum = sums.entry(stat.storage_class).or_insert(StatOfStorageClass {
            storage_class: stat.storage_class,
            ..Default::default()
        });
        sum.inode_count = sum.inode_count.saturating_add(stat.inode_count);
        sum.used_size_bytes = sum.used_size_bytes.saturating_add(stat.used_size_bytes);
    }
    sums.into_values().collect()
}

/// Read-write data partitions of a volume by medium.
pub fn writable_by_media(cluster: &Cluster<'_>, volume: &Volume) -> BTreeMap<MediaType, usize> {
    let mut counts = BTreeMap::new();
    writable(cluster, volume).for_each(|media| *counts.entry(media).or_default() += 1);
    counts
}

/// The medium of each of them, the newest first.
fn writable<'a>(
    cluster: &'a Cluster<'_>,
    volume: &Volume,
) -> impl Iterator<Item = MediaType> + use<'a> {
    let facts = Facts::of(cluster, volume);
    let all = cluster.state.data_partitions_of_volume(volume.id).rev().filter(|p| !p.is_discard);
    all.filter(move |p| {
        data_partition::assess(cluster, p, &facts).status == PartitionStatus::READ_WRITE
    })
    .map(|p| cluster.pool_of(p).media())
}

/// The data partition takes writes, or will as soon as its raft group has reported its next leader.
pub fn is_writable_soon(cluster: &Cluster<'_>, partition: &DataPartition, facts: &Facts) -> bool {
    let seen = data_partition::assess(cluster, partition, facts);
    let is_between_leaders = || {
        seen.leader.is_none()
            && seen.live == usize::from(partition.replica_num)
            && seen.replicas.iter().all(|it| it.status == PartitionStatus::READ_WRITE)
            && !partition.is_recover
            && (cluster.reports.lag.is_behind() || !lost_its_leader(cluster, partition))
    };
    !partition.is_discard && (seen.status == PartitionStatus::READ_WRITE || is_between_leaders())
}

/// All hosts report the new partition, and cannot elect a leader. Another one would fare no better.
pub fn has_never_had_leader(cluster: &Cluster<'_>, partition: &DataPartition) -> bool {
    let reported = partition.reported(cluster.reports);
    reported.is_some_and(|it| it.created_at.is_some() && it.leader_at().is_none())
        && live_hosts(cluster, partition).len() == partition.hosts.len()
        && !partition.is_discard
        && !mutant!("partitions without a leader are replaced for ever")
}

// ---- automatic creation

/// Data partitions to create for a volume now, by medium. `last`: the last time in this term.
pub fn wanted_data_partitions(
    cluster: &Cluster<'_>,
    volume: &Volume,
    last: Option<Duration>,
) -> Vec<(MediaType, usize)> {
    if volume.is_deleted() || volume.vol_type != VolumeType::HOT {
        return Vec::new();
    }
    let legacy = cluster.rules.legacy_media_type;
    let classes = volume.effective_allowed_storage_class(legacy);
    let media =
        classes.into_iter().filter(|class| class.is_replica()).map(StorageClass::media_type);
    let counts = count_by_media(cluster, volume);
    let count = |media: MediaType| counts.get(&media).copied().unwrap_or(0);
    let settled =
        cluster.reports.age(cluster.now) >= cluster.reports.last_asked() + AUTO_CREATE_AFTER;
    let waited =
        settled && last.is_none_or(|last| cluster.now.saturating_sub(last) >= AUTO_CREATE_INTERVAL);
    let facts = Facts::of(cluster, volume);
    let regular =
        waited && volume.capacity > 0 && !cluster.rules.frozen && !volume.forbidden && !facts.full;
    // A class without any partition gets one, even in a frozen cluster and at once.
    let old_enough =
        cluster.wall_secs.saturating_sub(volume.create_time) >= AUTO_CREATE_AGE_SECS_MIN;
    let first = |media: MediaType| usize::from(old_enough && count(media) == 0);
    let further = |media: MediaType| match regular {
        false => 0,
        true if cluster.rules.auto_create && facts.is_full(media) => 0,
        true if cluster.rules.auto_create => missing_writable(cluster, volume, media)
            .max(crate::volumes::steering::missing_partitions(cluster, volume, media)),
        true if holds_its_capacity(cluster, volume) => 0,
        true => WRITABLE_WANTED.saturating_sub(count(media)),
    };
    media
        .map(|media| (media, first(media).max(further(media))))
        .filter(|(_, wanted)| *wanted > 0)
        .collect()
}

/// The data partitions of the volume are larger together than its capacity.
fn holds_its_capacity(cluster: &Cluster<'_>, volume: &Volume) -> bool {
    let count = cluster.state.data_partition_count_of(volume.id) as u64;
    volume.data_partition_size.saturating_mul(count) / GIB > volume.capacity
}

fn missing_writable(cluster: &Cluster<'_>, volume: &Volume, media: MediaType) -> usize {
    let main = volume.effective_storage_class(cluster.rules.legacy_media_type).media_type();
    let large = media == main && volume.capacity > LARGE_CAPACITY_GB;
    let enough = if large { LARGE_WRITABLE_WANTED } else { WRITABLE_WANTED };
    let (facts, legacy) = (Facts::of(cluster, volume), cluster.rules.legacy_media_type);
    let all = cluster.state.data_partitions_of_volume(volume.id).rev();
    let writable = all.filter(|p| {
        p.pool(legacy).media() == media
            && (is_writable_soon(cluster, p, &facts) || has_never_had_leader(cluster, p))
    });
    let writable = writable.take(enough).count();
    // Outdated reports justify no reserve of partitions.
    if writable > 0 && cluster.reports.lag.is_behind() {
        return 0;
    }
    if large && writable < LARGE_WRITABLE_WANTED {
        // A tenth of the capacity in partitions of the default size.
        let tenth = volume.capacity / 10 / (crate::limits::DATA_PARTITION_SIZE_DEFAULT / GIB);
        return tenth.clamp(*LARGE_BATCH.start(), *LARGE_BATCH.end()) as usize;
    }
    WRITABLE_WANTED.saturating_sub(writable)
}

// ---- deletion

/// The volume counts as deleted: it is marked, and the delay of its deletion, if any, is over.
pub fn counts_as_deleted(volume: &Volume, wall_secs: i64) -> bool {
    let lived_through = volume.deletion_remaining_secs.is_none_or(|left| left <= 0);
    volume.is_deleted()
        && (!volume.forbidden
            || (lived_through && volume.delete_exec_time.unix_secs() <= wall_secs))
}

/// The next step of a delayed deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletionStep {
    /// The delay is over: remove the volume from its users.
    Release,
    /// Record that this many seconds are left.
    Remember(i64),
}

/// The next step of a delayed deletion. `lived`: the time since the record was written, as this
/// leader counted it. A wall clock that jumps ahead does not shorten the delay.
pub fn deletion_step(
    volume: &Volume,
    wall_secs: i64,
    delay_secs: i64,
    lived: Duration,
) -> Option<DeletionStep> {
    if !volume.waits_for_deletion() {
        return None;
    }
    let by_clock = volume.delete_exec_time.unix_secs().saturating_sub(wall_secs);
    // A volume that v3.5.3 marked has no count yet.
    let Some(left) = volume.deletion_remaining_secs else {
        return Some(DeletionStep::Remember(by_clock.clamp(0, delay_secs)));
    };
    let left = left.saturating_sub(i64::try_from(lived.as_secs()).unwrap_or(i64::MAX)).max(0);
    match left {
        _ if by_clock <= 0 && mutant!("a jump of the clock ends a delay") => {
            Some(DeletionStep::Release)
        }
        0 if by_clock <= 0 => Some(DeletionStep::Release),
        _ if lived >= deletion_count_interval() && volume.deletion_remaining_secs != Some(left) => {
            Some(DeletionStep::Remember(left))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
