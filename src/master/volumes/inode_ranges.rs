//! Adds meta partitions to a volume on request.

use crate::ids::{PartitionId, VolumeId};
use crate::master::Master;
use crate::master::heartbeat::tell_end;
use crate::master::partitions::{
    build_meta_partition, commit_meta_partitions, discard_meta_partitions,
};
use crate::model::MetaPartition;
use crate::plan::meta_partition::{last_of_volume, leader, new_end_allowed, ranges_after};
use crate::state::Txn;
use crate::wire::reply::{ApiError, errors};

/// Ends the last meta partition of a volume above its inodes and adds `count` partitions behind
/// it. The new end and the new partitions are one commit: v3.5.3 keeps the end when a partition
/// cannot be created, which leaves a hole that no partition serves.
///
/// # Errors
/// The last partition cannot end there, it has no leader, or a partition cannot be created;
/// nothing has changed then.
pub async fn add_meta_partitions(
    master: &Master,
    actor: &str,
    volume: VolumeId,
    count: u64,
) -> Result<(), ApiError> {
    let moment = master.moment();
    let last =
        last_of_volume(&moment.state, volume).cloned().ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    let id = last.partition_id;
    let step = moment.rules.inode_step;
    let (end, told) = {
        let live = master.live();
        let highest = live.reports.meta_partition(id).map_or(0, |reported| reported.max_inode_id());
        let end = highest.saturating_add(step);
        new_end_allowed(&moment.view(&live.reports), &last, end, true)?;
        (end, leader(&moment.view(&live.reports), &*last))
    };
    if count == 0 {
        return Ok(());
    }
    let version = moment.state.version_lists.get(&volume).map_or(0, |list| list.ver_seq);
    let mut built = Vec::new();
    for range in ranges_after(end, count, step) {
        match build_meta_partition(master, volume, range, version).await {
            Ok(part) => built.push(part),
            Err(why) => {
                discard_meta_partitions(master, built).await;
                return Err(why);
            }
        }
    }
    commit_meta_partitions(master, actor, volume, built, |_, txn| end_range(txn, id, end)).await?;
    if let Some(leader) = told {
        tell_end(master, &leader, volume, id, end);
    }
    master.cached.refresh_volume(master, volume);
    Ok(())
}

/// Gives the last meta partition of a volume an end. Fails if another split came first.
pub(crate) fn end_range(txn: &mut Txn<'_>, id: PartitionId, end: u64) -> Result<(), ApiError> {
    let open = txn.meta_partition(id).filter(|mp| mp.is_open());
    let open = open.ok_or(errors::META_PARTITION_NOT_EXISTS)?;
    txn.put(MetaPartition { end, ..(*open).clone() });
    Ok(())
}
