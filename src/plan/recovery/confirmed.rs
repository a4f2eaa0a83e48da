//! Which restored records may be shown to clients before the adoption has corrected them.
//!
//! A mount works without masters, and would replace the hosts that it knows with those of the backup.

use crate::cluster::Cluster;
use crate::cluster::partition::{Partition, leader, members};
use crate::model::{PartitionKind, Volume};
use crate::mutants::mutant;
use crate::recovery::unrecorded::unrecorded;

/// The record is current, or the leader of the partition names the same hosts.
pub fn has_current_hosts<P: Partition>(cluster: &Cluster<'_>, partition: &P) -> bool {
    let agrees = |on: &str| {
        members(cluster.reports, partition, on).is_none_or(|all| {
            all.len() == partition.peers().len()
                && all.iter().all(|it| partition.has_host(&it.addr))
        })
    };
    cluster.state.restored.is_none()
        || leader(cluster, partition).is_some_and(|on| agrees(&on))
        || mutant!("restored hosts are shown")
}

/// The same for all meta partitions of a volume, and none is missing. A client takes the inodes of one
/// that is left out for deleted.
pub fn has_current_ranges(cluster: &Cluster<'_>, volume: &Volume) -> bool {
    let mut recorded = cluster.state.meta_partitions_of_volume(volume.id);
    let lacks_one = || {
        unrecorded(cluster).any(|it| it.of.0 == PartitionKind::Meta && it.vol_name == volume.name)
    };
    cluster.state.restored.is_none()
        || (recorded.all(|it| has_current_hosts(cluster, &**it)) && !lacks_one())
}
