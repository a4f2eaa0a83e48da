//! Empty meta partitions, which an operator may freeze and then clean.

use crate::cluster::Cluster;
use crate::cluster::partition::leader;
use crate::cluster::reports::{MetaPartitionReports, Reports};
use crate::ids::{PartitionId, VolumeId};
use crate::limits::INODE_MAX;
use crate::model::{Freeze, MetaPartition};
use crate::wire::reply::ApiError;

/// Empty partitions that a volume keeps, whatever the request says.
const KEPT_MIN: usize = 2;

/// Whether a partition has multipart uploads. No report counts them, and they need no inode of their partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Uploads {
    None,
    Some,
    Unknown,
}

/// No replica reports inodes, dentries, transactions or files that wait for their deletion, and it is not the
/// partition that takes new inodes.
pub fn is_empty(reports: &Reports, partition: &MetaPartition) -> bool {
    let holds = |it: &MetaPartitionReports| {
        let in_transactions =
            [it.tx_count(), it.tx_rollback_inode_count(), it.tx_rollback_dentry_count()];
        [it.inode_count(), it.dentry_count(), it.free_list_len()] != [0; 3]
            || in_transactions != [0; 3]
    };
    !reports.meta_partition(partition.partition_id).is_some_and(holds) && partition.end != INODE_MAX
}

/// The same, and its leader has reported.
pub fn is_surely_empty(cluster: &Cluster<'_>, partition: &MetaPartition) -> bool {
    let leader = leader(cluster, partition);
    let heard = leader
        .and_then(|addr| cluster.reports.meta_partition(partition.partition_id)?.replica(&addr))
        .is_some_and(|r| !r.assumed);
    heard && is_empty(cluster.reports, partition)
}

/// Empty partitions to freeze, lowest inodes first, so that `keep` stay, at least [`KEPT_MIN`].
///
/// # Errors
/// There are not more empty ones than that.
pub fn to_freeze(
    cluster: &Cluster<'_>,
    volume: VolumeId,
    keep: usize,
) -> Result<Vec<PartitionId>, ApiError> {
    let all = cluster.state.meta_partitions_of_volume(volume);
    let empty: Vec<&MetaPartition> =
        all.map(|mp| &**mp).filter(|mp| is_surely_empty(cluster, mp)).collect();
    let kept = keep.max(KEPT_MIN);
    match empty.len().saturating_sub(kept) {
        0 => {
            let why = format!("{} partitions are empty, and {kept} must be kept", empty.len());
            Err(ApiError::param("reserve mp number is larger than or equal empty number").more(why))
        }
        count => Ok(empty[..count]
            .iter()
            .filter(|mp| mp.freeze == Freeze::NONE)
            .map(|mp| mp.partition_id)
            .collect()),
    }
}

/// What to do with a frozen partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frozen {
    /// Delete it.
    Clean,
    /// Unfreeze it: it is in use again, or holds the root inode.
    Thaw,
    /// Its leader has not reported yet.
    Wait,
}

/// Decides about a frozen partition. The first one of a volume stays, for the root inode.
pub fn judge(cluster: &Cluster<'_>, partition: &MetaPartition) -> Frozen {
    match (is_surely_empty(cluster, partition), is_empty(cluster.reports, partition)) {
        (_, false) => Frozen::Thaw,
        _ if partition.start == 0 => Frozen::Thaw,
        (true, _) => Frozen::Clean,
        (false, true) => Frozen::Wait,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::moves::gate::permit_cleaning;
    use crate::wire::report::MetaPartitionReport;
    use crate::world::{World, meta_addr, meta_heartbeat, meta_report};

    /// A volume with five partitions of which the first holds an inode and the others none.
    fn world() -> (World, VolumeId, Vec<MetaPartition>) {
        let mut world = World::one_zone(3);
        let volume = world.volume(8);
        let ends = [10, 20, 30, 40, INODE_MAX];
        let starts = [0, 11, 21, 31, 41];
        let parts = (0..5)
            .map(|i| world.meta_partition(&volume, i as u64 + 1, starts[i], ends[i]))
            .collect();
        (world, volume.id, parts)
    }

    fn hear(world: &mut World, parts: &[MetaPartition], full: &[u64]) {
        for i in 1..=3 {
            let reports: Vec<MetaPartitionReport> = parts
                .iter()
                .map(|mp| MetaPartitionReport {
                    inode_cnt: u64::from(full.contains(&mp.partition_id.0)),
                    ..meta_report(mp, i == 1, mp.start)
                })
                .collect();
            world.hear_meta(&meta_addr(1, i), meta_heartbeat(64, 1, &reports));
        }
    }

    #[test]
    fn two_empty_partitions_stay_and_the_last_is_never_one() {
        let (mut world, volume, parts) = world();
        hear(&mut world, &parts, &[1]);
        let frozen = |keep| {
            to_freeze(&world.view(), volume, keep)
                .map(|ids| ids.iter().map(|id| id.0).collect::<Vec<_>>())
        };
        assert_eq!(frozen(0), Ok(vec![2]), "of 2, 3 and 4");
        assert_eq!(frozen(2), Ok(vec![2]));
        assert!(frozen(3).is_err());
    }

    #[test]
    fn what_no_leader_has_reported_is_not_known_to_be_empty() {
        let (mut world, volume, parts) = world();
        assert!(to_freeze(&world.view(), volume, 0).is_err());
        assert_eq!(judge(&world.view(), &parts[1]), Frozen::Wait);
        hear(&mut world, &parts, &[3]);
        assert_eq!(judge(&world.view(), &parts[1]), Frozen::Clean);
        assert_eq!(judge(&world.view(), &parts[2]), Frozen::Thaw);
        assert_eq!(judge(&world.view(), &parts[0]), Frozen::Thaw, "where the root belongs");
        assert_eq!(judge(&world.view(), &parts[4]), Frozen::Thaw, "where new inodes go");
    }

    #[test]
    fn every_tree_has_to_be_empty() {
        let fillers: [fn(&mut MetaPartitionReport); 5] = [
            |it| it.dentry_cnt = 1,
            |it| it.tx_cnt = 1,
            |it| it.tx_rb_ino_cnt = 1,
            |it| it.tx_rb_den_cnt = 1,
            |it| it.free_list_len = 1,
        ];
        let (mut world, _, parts) = world();
        let refusal =
            |world: &World, uploads| permit_cleaning(&world.view(), &parts[1], uploads).err();
        for fill in fillers {
            hear(&mut world, &parts, &[]);
            assert_eq!(refusal(&world, Uploads::None), None);
            assert_eq!(refusal(&world, Uploads::Some), Some(Frozen::Thaw));
            assert_eq!(refusal(&world, Uploads::Unknown), Some(Frozen::Wait));
            let mut report =
                MetaPartitionReport { inode_cnt: 0, ..meta_report(&parts[1], false, 11) };
            fill(&mut report);
            world.hear_meta(&meta_addr(1, 3), meta_heartbeat(64, 1, &[report]));
            assert_eq!(refusal(&world, Uploads::None), Some(Frozen::Thaw));
        }
    }
}
