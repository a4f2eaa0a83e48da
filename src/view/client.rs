//! What a mounted client reads: the volume, its meta partitions, its data partitions.
//!
//! Invariant: pure, like all views.

use super::data_partition::{DataPartitionResponse, DataPartitionsView};
use super::meta_partition::MetaPartitionView;
use super::volume::VolView;
use crate::go::List;
use crate::model::cubefs::pools::{self, DEFAULT_REGION, MEMORY_STORE};
use crate::model::{DataPartition, MetaPartition, PartitionStatus, Volume, VolumeType};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::records::last_of_volume;
use crate::plan::integrity::copies::is_withheld;
use crate::plan::recovery::confirmed::has_current_hosts;
use crate::plan::volumes::client_hosts::hosts_in_view;
use crate::plan::volumes::steering::Detour;
use crate::plan::volumes::volume::{Facts, class_stats};
use crate::plan::volumes::{data_partition, meta_partition};

/// The view of a volume. Its data partitions are a view of their own.
pub fn volume(volume: &Volume, meta_partitions: Vec<MetaPartitionView>) -> VolView {
    VolView {
        name: volume.name.clone(),
        owner: volume.owner.clone(),
        status: volume.status.0,
        follower_read: volume.follower_read,
        meta_partitions,
        domain_on: volume.domain_on,
        oss_secure: super::volume::OssSecure {
            access_key: volume.oss_access_key.clone(),
            secret_key: volume.oss_secret_key.clone(),
        },
        create_time: volume.create_time,
        delete_lock_time: volume.delete_lock_time,
        vol_type: volume.vol_type.0,
        ..Default::default()
    }
}

pub fn meta_partitions(cluster: &Cluster<'_>, volume: &Volume) -> Vec<MetaPartitionView> {
    meta_partitions_where(cluster, volume, |_| true)
}

/// Those meta partitions of a volume that pass a test.
pub fn meta_partitions_where(
    cluster: &Cluster<'_>,
    volume: &Volume,
    test: impl Fn(&MetaPartition) -> bool,
) -> Vec<MetaPartitionView> {
    let last = last_of_volume(cluster.state, volume.id).map(|p| p.partition_id);
    let of_volume = cluster.state.meta_partitions_of_volume(volume.id).filter(|p| test(p));
    of_volume
        .map(|p| meta_partition_view(cluster, p, volume.forbidden, Some(p.partition_id) == last))
        .collect()
}

fn meta_partition_view(
    cluster: &Cluster<'_>,
    p: &MetaPartition,
    forbidden: bool,
    last: bool,
) -> MetaPartitionView {
    let seen = meta_partition::assess(cluster, p, forbidden, last);
    let mut view = MetaPartitionView {
        partition_id: p.partition_id.0,
        start: p.start,
        end: p.end,
        members: p.hosts.to_vec(),
        region: DEFAULT_REGION.into(),
        store_mode: MEMORY_STORE,
        status: seen.status.0,
        ..Default::default()
    };
    // Without a leader v3.5.3 shows nothing more.
    if let (Some(leader), Some(reported)) =
        (seen.leader, cluster.reports.meta_partition(p.partition_id))
    {
        view.leader_addr = leader.to_string();
        view.max_inode_id = reported.max_inode_id();
        view.inode_count = reported.inode_count();
        view.dentry_count = reported.dentry_count();
        view.free_list_len = reported.free_list_len();
        view.tx_cnt = reported.tx_count();
        view.tx_rb_ino_cnt = reported.tx_rollback_inode_count();
        view.tx_rb_den_cnt = reported.tx_rollback_dentry_count();
        view.is_recover = p.is_recover;
        view.freeze = p.freeze.0;
        view.last_del_replica_time = p.last_del_replica_time;
    }
    view
}

/// The data partitions of a volume; `None` for a hot volume that has none, which v3.5.3 answers
/// with an error.
pub fn data_partitions(cluster: &Cluster<'_>, volume: &Volume) -> Option<DataPartitionsView> {
    let facts = Facts::of(cluster, volume);
    let of_volume = cluster.state.data_partitions_of_volume(volume.id);
    let detour = Detour::of(cluster, volume, &facts);
    let views: Vec<_> =
        of_volume.filter_map(|p| data_partition_view(cluster, p, &facts, &detour)).collect();
    if views.is_empty() && volume.vol_type == VolumeType::HOT && cluster.state.restored.is_none() {
        return None;
    }
    Some(DataPartitionsView {
        data_partitions: views,
        ..without_partitions(cluster, volume, &facts)
    })
}

pub(super) fn without_partitions(
    cluster: &Cluster<'_>,
    volume: &Volume,
    facts: &Facts,
) -> DataPartitionsView {
    let stat_by_class: List<_> = if volume.dp_read_only_when_vol_full {
        class_stats(cluster, volume).into()
    } else {
        List::default()
    };
    DataPartitionsView {
        data_partitions: Vec::new(),
        vol_read_only: facts.full || volume.forbidden,
        stat_by_pool: super::pools::stats(&stat_by_class),
        stat_by_class,
    }
}

/// A partition without hosts, or with doubtful ones, is not shown. A client then keeps what it knows.
pub(super) fn data_partition_view(
    cluster: &Cluster<'_>,
    p: &DataPartition,
    facts: &Facts,
    detour: &Detour<'_>,
) -> Option<DataPartitionResponse> {
    if p.hosts.is_empty() || !has_current_hosts(cluster, p) {
        return None;
    }
    let mut seen = data_partition::assess(cluster, p, facts);
    // Clients would write to a discarded partition, and then refuse to read from it.
    let is_discarded = p.is_discard && !mutant!("clients avoid discarded partitions");
    if seen.status == PartitionStatus::READ_WRITE && (is_discarded || detour.bypasses(p)) {
        seen.status = PartitionStatus::READ_ONLY;
    }
    let media = cluster.pool_of(p).media();
    Some(DataPartitionResponse {
        partition_type: p.partition_type,
        partition_id: p.partition_id.0,
        status: seen.status.0,
        replica_num: p.replica_num,
        hosts: hosts_in_view(cluster, p),
        leader_addr: seen
            .leader
            .filter(|it| !is_withheld(cluster, p, it))
            .map(|it| it.to_string())
            .unwrap_or_default(),
        epoch: 0,
        is_recover: p.is_recover,
        is_discard: p.is_discard,
        media_type: media.0,
        pool_id: pools::of_media(media),
    })
}
