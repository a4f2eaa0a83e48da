//! Steers new writes away from slow devices, from nodes that are about to restart, and from partitions that are about to move.
//!
//! Steering only changes what clients are told. For devices and nodes it is decided again for each view, so it never takes a
//! volume's last writable partitions, whatever fails later.

use crate::cluster::Cluster;
use crate::model::InPool;
use crate::model::Pool;
use crate::model::own::slow::Steering;
use crate::model::{DataPartition, MediaType, PartitionStatus, Volume};
use crate::mutants::mutant;
use crate::placement::{Policy, Selectors, choose_for};
use crate::volumes::data_partition;
use crate::volumes::volume::{Facts, is_writable_soon};

/// Writes are steered only while a volume has this many other writable partitions of the medium.
pub const OTHERS_MIN: usize = 3;
/// With this many, no more are created for it.
const OTHERS_ENOUGH: usize = 10;
/// Creations for a detour end when so many new partitions have landed on avoided devices.
const MISPLACED_MAX: usize = 20;

/// It is on a slow device, or on a node that is about to restart.
pub fn is_avoided(cluster: &Cluster<'_>, dp: &DataPartition) -> bool {
    cluster.reports.slow().under(dp).is_some() || cluster.reports.withdrawals.has_host_of(dp)
}

/// A new partition would be on neither.
pub fn can_place_elsewhere(cluster: &Cluster<'_>, volume: &Volume, media: MediaType) -> bool {
    let (policy, reports) = (Policy::of(cluster, volume, Pool::Data(media)), cluster.reports);
    let chosen = choose_for(cluster, &mut Selectors::default(), (&policy, Some(volume)), &mut || 0);
    chosen.is_ok_and(|it| {
        it.hosts
            .iter()
            .all(|host| !reports.slow().avoids_node(host) && !reports.withdrawals.has_node(host))
    })
}

/// Decides which data partitions of one volume clients see as read-only.
pub struct Detour<'a> {
    cluster: Cluster<'a>,
    /// The media that have enough other writable partitions.
    media: Vec<MediaType>,
}

impl<'a> Detour<'a> {
    pub fn of(cluster: &Cluster<'a>, volume: &Volume, facts: &Facts) -> Self {
        let (marks, withdrawals) = (cluster.reports.slow(), &cluster.reports.withdrawals);
        let has_others = |media: &MediaType| {
            let others = of_medium(cluster, volume, *media).filter(|it| {
                !is_avoided(cluster, it) && !withdrawals.has_partition(it.partition_id)
            });
            let mut writable = others.filter(|it| {
                data_partition::assess(cluster, it, facts).status == PartitionStatus::READ_WRITE
            });
            writable.nth(OTHERS_MIN - 1).is_some()
                || mutant!("a slow node takes the last partitions")
        };
        let media = match marks.avoided().next().is_some() || withdrawals.has_nodes() {
            true => crate::volumes::volume::count_by_media(cluster, volume)
                .into_keys()
                .filter(has_others)
                .collect(),
            false => Vec::new(),
        };
        Self { cluster: *cluster, media }
    }

    /// Whether the volume has room for a detour, by medium.
    pub fn media(&self) -> &[MediaType] {
        &self.media
    }

    /// Clients are told to write elsewhere.
    pub fn bypasses(&self, dp: &DataPartition) -> bool {
        let media = self.cluster.pool_of(dp).media();
        self.cluster.reports.withdrawals.has_partition(dp.partition_id)
            || (self.media.contains(&media) && is_avoided(&self.cluster, dp))
    }
}

fn of_medium<'a>(
    cluster: &Cluster<'a>,
    volume: &Volume,
    media: MediaType,
) -> impl Iterator<Item = &'a DataPartition> + use<'a> {
    let legacy = cluster.rules.legacy_media_type;
    let all = cluster.state.data_partitions_of_volume(volume.id).rev().map(|it| &**it);
    all.filter(move |it| !it.is_discard && it.pool(legacy).media() == media)
}

/// The partitions that a volume lacks for a detour. A client drops at most a third of its writable partitions a
/// minute, so it needs two others for each one that it is to leave.
pub(crate) fn missing_partitions(
    cluster: &Cluster<'_>,
    volume: &Volume,
    media: MediaType,
) -> usize {
    let marks = cluster.reports.slow();
    if marks.avoided().next().is_none() || cluster.reports.lag.is_behind() {
        return 0;
    }
    let facts = Facts::of(cluster, volume);
    let count = |is_slow: bool| {
        let all =
            of_medium(cluster, volume, media).filter(|it| marks.under(it).is_some() == is_slow);
        all.filter(|it| is_writable_soon(cluster, it, &facts)).take(OTHERS_ENOUGH).count()
    };
    let avoided = marks.0.iter().filter(|it| it.steering == Steering::Avoided);
    let last_before = avoided.map(|it| it.last_partition).max().unwrap_or_default();
    let new = of_medium(cluster, volume, media).take_while(|it| it.partition_id.0 > last_before);
    let is_futile = new.filter(|it| marks.under(it).is_some()).nth(MISPLACED_MAX - 1).is_some();
    match count(true) {
        slow @ 1.. if !is_futile && can_place_elsewhere(cluster, volume, media) => {
            (2 * slow).clamp(OTHERS_MIN, OTHERS_ENOUGH).saturating_sub(count(false))
        }
        _ => 0,
    }
}
