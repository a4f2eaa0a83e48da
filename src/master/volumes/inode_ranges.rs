//! Changes the inode ranges of a volume: splits its last meta partition, and opens a last range that has an end.
//! `plan::volumes::meta_partition` says why a split takes two commits.

use crate::env::Purpose;
use crate::ids::{PartitionId, VolumeId};
use crate::limits;
use crate::master::Master;
use crate::master::nodes::fresh::report_now;
use crate::master::replicas::partitions::{
    BuiltMetaPartition, build_meta_partition, commit_meta_partitions, discard_meta_partitions,
};
use crate::master::volumes::volume::volume_name;
use crate::model::{MetaPartition, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::partition::{leader, live_hosts};
use crate::plan::cluster::records::{last_of_volume, was_restored};
use crate::plan::volumes::meta_partition::{
    self, Split, end_to_propose, has_agreed, new_end_allowed, ranges_after, split_allowed,
};
use crate::wire::opcode::Opcode;
use crate::wire::reply::{ApiError, errors};
use crate::wire::request::UpdateMetaPartitionRequest;
use crate::wire::task::Subject;
use std::time::Duration;

/// The least number of inodes left out behind the last recorded range of a volume, where that has an end.
const INODES_LEFT_OUT: u64 = 1 << 40;
/// A node accepts an end before it proposes it, and followers apply it with the leader's next message.
const PAUSES_FOR_AGREEMENT: [Duration; 3] =
    [Duration::from_millis(50), Duration::from_millis(500), Duration::from_secs(2)];

/// Looks at a meta partition as it is now.
fn look<T>(
    master: &Master,
    id: PartitionId,
    at: impl FnOnce(&Cluster<'_>, &MetaPartition) -> T,
) -> Result<T, ApiError> {
    let moment = master.moment();
    let mp = moment.state.meta_partitions.get(&id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    Ok(at(&moment.view(&master.reports()), mp))
}

/// Ends the last meta partition of a volume above its inodes and adds `count` partitions behind it.
///
/// # Errors
/// The last partition cannot end there, it has no leader, or a partition cannot be created; nothing has
/// changed then. Or its replicas have not confirmed the end: one partition is added once they have.
pub async fn add_meta_partitions(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    count: u64,
) -> Result<(), ApiError> {
    let last = last_of_volume(&master.state(), volume).map(|it| it.partition_id);
    let partition = last.ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    let end = look(master, partition, |cluster, last| {
        let highest = cluster.reports.meta_partition(partition).map_or(0, |it| it.max_inode_id());
        let end = end_to_propose(cluster, last, highest.saturating_add(cluster.rules.inode_step));
        new_end_allowed(cluster, last, end).map(|()| end)
    })??;
    if count > 0 {
        publish(master, actor, volume, Split { partition, end }, count).await?;
        master.cached.refresh_volume(master, volume);
    }
    Ok(())
}

/// Begins a split of the last meta partition of a volume, or continues the one in progress.
///
/// # Errors
/// The split is not allowed now, the replicas have not agreed, or the new partition cannot be created.
pub(crate) async fn split(master: &Master, id: VolumeId, wanted: Split) -> Result<(), ApiError> {
    const ACTOR: &str = "split meta partition";
    let partition = wanted.partition;
    let pending = look(master, partition, |cluster, last| {
        last.pending_end().map(|end| end_to_propose(cluster, last, end))
    })?;
    let split = Split { partition, end: pending.unwrap_or(wanted.end) };
    if pending.is_some() {
        // No partition is built as long as it could not be published.
        close(master, ACTOR, id, split).await?;
    } else {
        let moment = master.moment();
        let volume = moment.state.volumes.get(&id).ok_or(errors::VOL_NOT_EXISTS)?;
        split_allowed(&moment.view(&master.reports()), volume, split)?;
    }
    publish(master, ACTOR, id, split, 1).await
}

/// Builds the next partitions, lets the last one end, and commits them with that end. v3.5.3 keeps the end when
/// a partition cannot be created, which leaves a hole that no partition serves.
async fn publish(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    split: Split,
    count: u64,
) -> Result<(), ApiError> {
    let mut built = Vec::new();
    let prepared = async {
        build(master, volume, split.end, count, &mut built).await?;
        close(master, actor, volume, split).await
    };
    if let Err(why) = prepared.await {
        discard_meta_partitions(master, built).await;
        return Err(why);
    }
    let committed = commit_meta_partitions(master, actor, volume, built, |_, txn| {
        // Another split may have come first, or have raised the end.
        let last = txn.meta_partition(split.partition);
        let last = last.filter(|it| it.pending_end() == Some(split.end));
        let last = last.ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        txn.put(MetaPartition { end: split.end, proposed_end: None, ..(*last).clone() });
        Ok(())
    });
    committed.await.map(drop)
}

async fn build(
    master: &Master,
    volume: VolumeId,
    after: u64,
    count: u64,
    built: &mut Vec<BuiltMetaPartition>,
) -> Result<(), ApiError> {
    let moment = master.moment();
    let version = moment.state.version_lists.get(&volume).map_or(0, |list| list.ver_seq);
    for range in ranges_after(after, count, moment.rules.inode_step) {
        built.push(build_meta_partition(master, volume, range, version).await?);
    }
    Ok(())
}

/// Proposes the end, and waits until the replicas report it.
async fn close(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    Split { partition, end }: Split,
) -> Result<(), ApiError> {
    let proposed = master.commit(actor, |_, txn| {
        let last = txn.meta_partition(partition);
        let last = last.filter(|it| it.is_open() && it.proposed_end <= Some(end));
        let last = last.ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        if last.proposed_end != Some(end) {
            txn.put(MetaPartition { proposed_end: Some(end), ..(*last).clone() });
        }
        Ok(())
    });
    proposed.await?;
    let is_agreed = || look(master, partition, |cluster, last| has_agreed(cluster, last, end));
    if mutant!("a split is published before the nodes agree") || is_agreed()? {
        return Ok(());
    }
    let hosts = look(master, partition, |cluster, last| {
        let live = live_hosts(cluster, last).into_iter();
        Vec::from_iter(live.map(|host| (PartitionKind::Meta, host.to_owned())))
    })?;
    tell_new_end(master, volume, partition, end)?;
    for pause in PAUSES_FOR_AGREEMENT {
        master.env.sleep(pause).await;
        report_now(master, hosts.iter().cloned().collect()).await;
        if is_agreed()? {
            return Ok(());
        }
    }
    let why = format!("the replicas of meta partition {partition} have not confirmed its new end");
    Err(ApiError::internal(why).more("one partition is added as soon as they have"))
}

/// Sets the end of the last meta partition of a volume to 2^63-1, as it must be.
pub(crate) async fn open_end(
    master: &Master,
    id: VolumeId,
    partition: PartitionId,
) -> Result<(), ApiError> {
    if was_restored(&master.state())
        && !mutant!("the inodes of a missing partition are given again")
    {
        return go_on_far_behind(master, id, partition).await;
    }
    let opened = master.commit_record("open range end", |txn| {
        let last = txn.meta_partition(partition)?;
        Some(MetaPartition { end: limits::INODE_MAX, proposed_end: None, ..(*last).clone() })
    });
    opened.await?;
    tell_new_end(master, id, partition, limits::INODE_MAX)
}

/// After a restore the inodes behind the last range are those of partitions without a record, whose
/// nodes may return. So a new partition begins far behind them.
async fn go_on_far_behind(
    master: &Master,
    id: VolumeId,
    last: PartitionId,
) -> Result<(), ApiError> {
    let state = master.state();
    let end = state.meta_partitions.get(&last).ok_or(errors::META_PARTITION_NOT_EXISTS)?.end;
    // At a random distance: an earlier restore of the same backup may have done the same.
    let stagger = (master.env.entropy.next_u64(Purpose::Placement) % (1 << 18)) << 32;
    let start = end.saturating_add(INODES_LEFT_OUT + stagger).min(limits::INODE_MAX);
    let version = state.version_lists.get(&id).map_or(0, |list| list.ver_seq);
    let range = meta_partition::Range { start, end: limits::INODE_MAX };
    let built = build_meta_partition(master, id, range, version).await?;
    let committed =
        commit_meta_partitions(master, "open range end", id, vec![built], |state, _| {
            let is_last = state.meta_partitions_of_volume(id).all(|it| it.end <= end);
            is_last.then_some(()).ok_or(errors::META_PARTITION_NOT_EXISTS)
        });
    committed.await.map(drop)
}

fn tell_new_end(
    master: &Master,
    volume: VolumeId,
    partition: PartitionId,
    end: u64,
) -> Result<(), ApiError> {
    if let Some(leader) = look(master, partition, leader)? {
        tell_end(master, &leader, volume, partition, end);
    }
    Ok(())
}

/// Tells a host of a meta partition where its range ends (0x43).
pub(crate) fn tell_end(
    master: &Master,
    host: &str,
    volume: VolumeId,
    partition: PartitionId,
    end: u64,
) {
    let vol_name = volume_name(master, volume);
    let request = UpdateMetaPartitionRequest { partition_id: partition, vol_name, start: 0, end };
    master.enqueue(host, Opcode::UPDATE_META_PARTITION, Subject::MetaPartition(partition), request);
}
