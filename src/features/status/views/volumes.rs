//! Volumes, as their last checks found them.

use super::first_word;
use crate::limits::GIB;
use crate::model::{PartitionKind, Volume};
use crate::plan::cluster::Cluster;
use crate::plan::volumes::findings::{Found, Trouble};
use crate::plan::volumes::volume::{Facts, inode_count, unreported_partitions, used_bytes};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct VolumeRow {
    pub name: String,
    pub owner: String,
    /// `deleting`, `creating`, `forbidden`, `unknown` under a new leader, `unavailable` if any partition
    /// is, `full`, `no writes`, `degraded` or `ok`.
    pub state: String,
    /// Bytes, of one replica.
    pub used: u64,
    /// Partitions whose bytes are missing from that, because no replica has reported.
    #[serde(default)]
    pub unreported: usize,
    pub total: u64,
    pub inodes: u64,
    pub replicas: u8,
    pub zones: String,
    pub data_partitions: usize,
    pub meta_partitions: usize,
    /// Partitions that lack a replica, a leader or a quorum.
    pub degraded: usize,
    /// Data partitions that are moving, or do not have the volume's replica count yet.
    pub changing: usize,
    /// Its directory quotas have no effect.
    #[serde(default)]
    pub quotas_off: bool,
}

impl VolumeRow {
    pub(crate) fn of(cluster: &Cluster<'_>, found: &Found, volume: &Volume) -> Self {
        let (state, facts) = (cluster.state, Facts::of(cluster, volume));
        let checks =
            [PartitionKind::Data, PartitionKind::Meta].map(|kind| found.get(&(kind, volume.id)));
        let mut troubled = checks.iter().flatten().flat_map(|it| &it.troubled);
        let degraded = troubled.clone().count();
        let changing = state.data_partitions_of_volume(volume.id).filter(|it| {
            !it.is_discard
                && (it.hosts.len() != usize::from(volume.dp_replica_num)
                    || state.moves.contains_key(&(PartitionKind::Data, it.partition_id)))
        });
        let states = [
            (volume.is_deleted(), "deleting"),
            (state.volume_intents.contains_key(&volume.id), "creating"),
            (volume.forbidden, "forbidden"),
            (cluster.reports.presumes(cluster.now), "unknown"),
            (troubled.any(|it| it.trouble != Trouble::Short), "unavailable"),
            (facts.full || !facts.full_media.is_empty(), "full"),
            (checks.iter().flatten().any(|it| it.checked > 0 && it.take_writes == 0), "no writes"),
            (degraded > 0, "degraded"),
        ];
        Self {
            name: volume.name.clone(),
            owner: volume.owner.clone(),
            state: first_word(states, "ok"),
            used: used_bytes(cluster, volume),
            unreported: unreported_partitions(cluster, volume),
            total: volume.capacity.saturating_mul(GIB),
            inodes: inode_count(cluster, volume),
            replicas: volume.dp_replica_num,
            zones: volume.zone_name.clone(),
            data_partitions: state.data_partition_count_of(volume.id),
            meta_partitions: state.meta_partitions_of_volume(volume.id).count(),
            degraded,
            changing: changing.count(),
            quotas_off: !volume.enable_quota,
        }
    }
}
