//! What a meta partition can do, and when the last one of a volume is split.

use super::findings::{Assessment, Findings, ReplicaState, assessed_life, count_assessed};
use super::read_only::meta_reason;
use crate::cluster::partition::{
    Partition, is_stuck, leader, life, life_of, live_hosts, live_quorum,
};
use crate::cluster::records::last_of_volume;
use crate::cluster::replica_life::Life;
use crate::cluster::reports::{MetaPartitionReports, MetaReplica, Reports};
use crate::cluster::usable::{meta_node_over_threshold, meta_node_writable};
use crate::cluster::{Cluster, Moment};
use crate::ids::{PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::{Freeze, MetaPartition, PartitionStatus, Volume};
use crate::mutants::mutant;
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;

/// A volume must be older than this to be split by its counts, seconds.
const SPLIT_VOLUME_AGE_SECS_MIN: i64 = 60;
/// A volume with fewer read-write meta partitions is split.
const WRITABLE_MIN: usize = 3;
/// Share of its inodes above which the last partition is split.
const FULL_RATIO: f64 = 0.75;
/// Meta partitions that a volume may start with.
const INITIAL: std::ops::RangeInclusive<u64> = 3..=100;

/// [`assess`] for a single partition. It searches the volume for its last one each time.
pub fn assess_one(cluster: &Cluster<'_>, partition: &MetaPartition) -> Assessment {
    let forbidden = cluster.state.volumes.get(&partition.vol_id).is_some_and(|it| it.forbidden);
    let is_last = last_of_volume(cluster.state, partition.vol_id)
        .is_some_and(|last| last.partition_id == partition.partition_id);
    assess(cluster, partition, forbidden, is_last)
}

/// The status of a partition. `forbidden`: its volume is; `is_last`: it is [`last_of_volume`].
pub fn assess(
    cluster: &Cluster<'_>,
    partition: &MetaPartition,
    forbidden: bool,
    is_last: bool,
) -> Assessment {
    let nothing = MetaPartitionReports::default();
    let reported = cluster.reports.meta_partition(partition.partition_id).unwrap_or(&nothing);
    let replicas: Vec<ReplicaState> =
        reported.replicas.iter().map(|r| replica_state(cluster, partition, r)).collect();
    let (live, unknown) = count_assessed(cluster, partition, &replicas);
    let on_hosts =
        || replicas.iter().filter(|r| r.life == Life::Live && partition.has_host(&r.addr));
    let leading = on_hosts().find(|r| r.is_leader);
    let leader = leading.map(|r| r.addr.clone());

    // A rebuilt raft group has a single member at first.
    let members = partition.members();
    let voters = members.voters().min(partition.replica_num.into());
    let may_live =
        |host: &str| assessed_life::<MetaPartition>(cluster, &replicas, host) != Life::Dead;
    let mut wants_split = false;
    let status = if partition.freeze != Freeze::NONE {
        partition.status
    } else if !members.quorum_among(voters, may_live).holds() {
        PartitionStatus::UNAVAILABLE
    } else {
        // The leader's status, else the stored one under a new master, else the last replica's.
        let speaker = match leading {
            None if unknown > 0 => partition.status,
            None => on_hosts().next_back().map_or(PartitionStatus::UNAVAILABLE, |r| r.status),
            Some(replica) => replica.status,
        };
        let mut status = if forbidden && speaker != PartitionStatus::UNAVAILABLE {
            PartitionStatus::READ_ONLY
        } else {
            speaker
        };
        for replica in on_hosts() {
            if replica.status == PartitionStatus::READ_ONLY {
                status = PartitionStatus::READ_ONLY;
            }
            let full_node = cluster
                .reports
                .meta_node(&replica.addr)
                .is_some_and(|node| meta_node_over_threshold(node, cluster.rules));
            let few_inodes = reported.inode_count() < cluster.rules.inode_step;
            if !full_node && few_inodes {
                continue;
            }
            let room = partition.end.saturating_sub(reported.max_inode_id());
            if is_last {
                wants_split = true;
            } else if full_node || room > cluster.rules.inode_step.saturating_mul(2) {
                status = PartitionStatus::READ_ONLY;
            }
        }
        if overrun(cluster.reports, partition).is_some() {
            PartitionStatus::READ_ONLY
        } else if is_last && status == PartitionStatus::READ_ONLY && !forbidden {
            PartitionStatus::READ_WRITE
        } else {
            status
        }
    };
    Assessment { status, replicas, live, unknown, leader, wants_split }
}

fn replica_state(cluster: &Cluster<'_>, mp: &MetaPartition, replica: &MetaReplica) -> ReplicaState {
    let life = match is_stuck(cluster, mp, &replica.addr) {
        true => Life::Dead,
        false => life_of::<MetaPartition>(cluster, Some(replica), &replica.addr),
    };
    let node_read_only =
        cluster.state.meta_node_by_addr(&replica.addr).is_some_and(|node| node.rd_only);
    let added = if node_read_only { meta_reason::NODE_READ_ONLY } else { 0 };
    ReplicaState::of(replica, life, added)
}

// ---- ranges

/// An inode range, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    pub start: u64,
    pub end: u64,
}

/// Inode ranges that cover 0 to [`INODE_MAX`] for the meta partitions of a new volume: `count` of
/// them, but at least 3 and at most 100.
pub fn initial_ranges(count: u64, step: u64) -> Vec<Range> {
    let count = count.clamp(*INITIAL.start(), *INITIAL.end());
    let mut ranges = Vec::new();
    let mut start = 0;
    for at in 1..=count {
        let end =
            if at == count { INODE_MAX } else { step.max(1).saturating_mul(at).min(INODE_MAX) };
        ranges.push(Range { start, end });
        if end == INODE_MAX {
            break;
        }
        start = end + u64::from(!mutant!("ranges overlap"));
    }
    ranges
}

/// Ranges of `count` meta partitions after one that ends at `end`; the last ends at [`INODE_MAX`].
pub fn ranges_after(end: u64, count: u64, step: u64) -> Vec<Range> {
    let mut ranges = Vec::new();
    let mut start = end.saturating_add(1);
    for at in 1..=count {
        let end = start.saturating_add(step);
        let end = if at == count || end > INODE_MAX.saturating_sub(step) { INODE_MAX } else { end };
        ranges.push(Range { start, end });
        if end == INODE_MAX {
            break;
        }
        start = end + 1;
    }
    ranges
}

/// The highest inode of a partition, if that belongs to the range of the next one.
pub fn overrun(reports: &Reports, partition: &MetaPartition) -> Option<u64> {
    // The next partition never gives out the first number of its range.
    let largest = reports.meta_partition(partition.partition_id)?.max_inode_id();
    Some(largest).filter(|it| *it > partition.end.saturating_add(1))
}

// ---- splitting
//
// The last partition gives out inodes until its replicas have applied an end. So the end is first proposed, and
// only once they report it do clients learn of it and of the next partition. A replica refuses an end below its
// cursor, and a request can arrive late. So a proposal is only ever raised, and never taken back.

/// The last meta partition of a volume gets this `end`, and a new one takes the inodes above it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Split {
    pub partition: PartitionId,
    pub end: u64,
}

/// The end that a split of this partition has to have: that of the one in progress, or else `wanted`.
pub fn end_to_propose(cluster: &Cluster<'_>, partition: &MetaPartition, wanted: u64) -> u64 {
    let Some(pending) = partition.pending_end() else { return wanted };
    let reported = cluster.reports.meta_partition(partition.partition_id);
    let largest = reported.map_or(0, MetaPartitionReports::max_inode_id);
    // Until the next partition exists, this one must not run out of inodes.
    let step = cluster.rules.inode_step;
    if pending.saturating_sub(largest) <= step / 8 { largest.saturating_add(step) } else { pending }
}

/// Whether the replicas have applied this end, and stayed within it. The leader must have, since it alone knows
/// the inodes in flight. One that is down learns the end from the log, or is told again when it reports.
pub fn has_agreed(cluster: &Cluster<'_>, partition: &MetaPartition, end: u64) -> bool {
    let live = live_hosts(cluster, partition);
    let has_end = |host: &&str| {
        let replica = partition.replica(cluster.reports, host).filter(|it| !it.assumed);
        replica.is_some_and(|it| it.contents.end == end && it.contents.max_inode_id <= end)
    };
    leader(cluster, partition).is_some()
        && live_quorum(cluster, partition).holds()
        && live.iter().all(has_end)
}

/// The split of the volume's last meta partition that is due now. None begins while writes are
/// forbidden, the cluster is frozen, or the partition has no leader.
pub fn split_due(cluster: &Cluster<'_>, volume: &Volume) -> Option<Split> {
    let last = last_of_volume(cluster.state, volume.id).filter(|it| it.is_open())?;
    if let Some(end) = last.pending_end() {
        return Some(Split { partition: last.partition_id, end });
    }
    let needs_leader = !mutant!("a split is published before the nodes agree");
    if volume.forbidden
        || cluster.rules.frozen
        || (needs_leader && leader(cluster, &**last).is_none())
    {
        return None;
    }
    let reported = cluster.reports.meta_partition(last.partition_id)?;
    let largest = reported.max_inode_id();
    let split = |step: u64| Split {
        partition: last.partition_id,
        end: largest.saturating_add(if mutant!("a split leaves no inodes to spare") {
            1
        } else {
            step
        }),
    };
    let seen = assess(cluster, last, volume.forbidden, true);
    let step = cluster.rules.inode_step;
    if seen.wants_split && cluster.rules.auto_create {
        return Some(split(step));
    }
    let old = cluster.wall_secs.saturating_sub(volume.create_time) > SPLIT_VOLUME_AGE_SECS_MIN;
    let complete = |p: &Arc<MetaPartition>| {
        cluster.reports.meta_partition(p.partition_id).is_some_and(|r| r.more.complete)
    };
    if !old || !cluster.state.meta_partitions_of_volume(volume.id).all(complete) {
        return None;
    }
    let is_writable = |p: &&Arc<MetaPartition>| {
        let is_last = p.partition_id == last.partition_id;
        assess(cluster, p, volume.forbidden, is_last).status == PartitionStatus::READ_WRITE
    };
    let writable = cluster.state.meta_partitions_of_volume(volume.id).filter(is_writable).count();
    if writable < WRITABLE_MIN && !cluster.reports.lag.is_behind() {
        return Some(split(step));
    }
    let on_full_node = |replica: &ReplicaState| {
        let node = cluster
            .state
            .meta_node_by_addr(&replica.addr)
            .zip(cluster.reports.meta_node(&replica.addr));
        replica.life == Life::Live
            && replica.status == PartitionStatus::READ_ONLY
            && node.is_some_and(|(node, report)| {
                !meta_node_writable(
                    node,
                    report,
                    cluster.reports.meta_liveness(&replica.addr, cluster.now),
                    cluster.rules,
                )
            })
    };
    let ratio = largest.saturating_sub(last.start) as f64 / step.max(1) as f64;
    (seen.replicas.iter().any(on_full_node) || ratio > FULL_RATIO).then(|| split(step / 4))
}

/// Whether the split may be done.
///
/// # Errors
/// The cluster is frozen, the volume forbidden, the partition not the last, or [`new_end_allowed`]
/// says no.
pub fn split_allowed(cluster: &Cluster<'_>, volume: &Volume, split: Split) -> Result<(), ApiError> {
    let last = last_of_volume(cluster.state, volume.id)
        .filter(|last| last.partition_id == split.partition);
    let last = last.ok_or_else(|| {
        ApiError::internal(format!(
            "meta partition {} is not the last of vol[{}]",
            split.partition, volume.name
        ))
    })?;
    if cluster.rules.frozen {
        return Err(ApiError::internal(format!(
            "cluster is frozen, vol[{}] meta partition {} is not split",
            volume.name, split.partition
        )));
    }
    if volume.forbidden {
        return Err(ApiError::internal("volume is forbidden")
            .more("to allow writes again: cfs-master ctl volume set NAME --forbidden false"));
    }
    new_end_allowed(cluster, last, split.end)
}

/// Whether the last partition of a volume may end at `end`, so that another one follows.
///
/// # Errors
/// The end lies below the start or the inodes in use, too near the end of all inodes, or there is
/// no leader.
pub fn new_end_allowed(
    cluster: &Cluster<'_>,
    partition: &MetaPartition,
    end: u64,
) -> Result<(), ApiError> {
    let largest = cluster
        .reports
        .meta_partition(partition.partition_id)
        .map_or(0, MetaPartitionReports::max_inode_id);
    if end < partition.start {
        let why = if largest < partition.start {
            "the replicas have not reported their inodes: check that the partition has a leader"
        } else {
            ""
        };
        return Err(ApiError::internal(format!(
            "end[{end}] less than mp.start[{}]",
            partition.start
        ))
        .more(why));
    }
    if end > INODE_MAX.saturating_sub(cluster.rules.inode_step) {
        return Err(ApiError::internal(format!(
            "action[updateInodeIDRange] vol[{}] partitionID[{}] nextStart[{end}] to prevent overflow ,not update end",
            partition.vol_name, partition.partition_id
        )));
    }
    if end <= largest {
        return Err(ApiError::internal(format!(
            "next meta partition start must be larger than {largest}"
        )));
    }
    if leader(cluster, partition).is_none()
        && !mutant!("a split is published before the nodes agree")
    {
        return Err(errors::NO_LEADER
            .more(format!("meta partition {} has reported no leader", partition.partition_id)));
    }
    Ok(())
}

/// The last meta partition, if it does not end at [`INODE_MAX`] and has a leader that can be told.
pub fn last_to_open(cluster: &Cluster<'_>, volume: VolumeId) -> Option<PartitionId> {
    let last = last_of_volume(cluster.state, volume)?;
    // A record that cannot be read may be the real last one.
    let prefix = format!("#mp#{volume}#");
    if cluster.state.unreadable.keys().any(|key| key.starts_with(prefix.as_bytes())) {
        return None;
    }
    (!last.is_open() && leader(cluster, &**last).is_some()).then_some(last.partition_id)
}

// ---- the check

/// Checks the meta partitions of a volume.
pub fn check_volume(moment: &Moment, reports: &mut Reports, volume: &Volume) -> Findings {
    let mut found = Findings::default();
    let last = last_of_volume(&moment.state, volume.id).map(|p| p.partition_id);
    for partition in moment.state.meta_partitions_of_volume(volume.id) {
        let cluster = &moment.view(reports);
        let is_last = Some(partition.partition_id) == last;
        let seen = assess(cluster, partition, volume.forbidden, is_last);
        let missing = missing_hosts(cluster, partition);
        found.add(moment, reports, &**partition, seen, &missing);
    }
    found
}

/// Hosts whose replica is not active. v3.5.3 lists them as soon as their node is inactive, not only
/// after the replica time-out.
pub fn missing_hosts<'a>(cluster: &Cluster<'_>, partition: &'a MetaPartition) -> Vec<&'a str> {
    let dead = |host: &&str| life(cluster, partition, host) == Life::Dead;
    partition.hosts.iter().map(String::as_str).filter(dead).collect()
}

#[cfg(test)]
mod tests;
