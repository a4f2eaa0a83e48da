//! Where clients would write while some nodes are down, and what the master can do for them first.

use crate::ids::{PartitionId, VolumeId};
use crate::model::{DataPartition, MediaType, Volume, VolumeType};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::volumes::steering::{Detour, can_place_elsewhere};
use crate::plan::volumes::volume::Facts;
use crate::plan::volumes::writes::{Budgets, Outlook, takes_new_data};
use std::collections::{BTreeMap, BTreeSet};

/// A client tries 32 partitions for a write, and a node that is loading fails them one by one. Half are left for other work.
const FAILING_MAX: usize = 16;

pub(crate) struct Taker<'a> {
    pub volume: &'a Volume,
    pub outlook: Outlook<'a>,
}

/// Each volume on the `stopping` nodes that is meant to take writes, without the nodes in `gone`.
pub(crate) fn takers<'a>(
    cluster: &Cluster<'a>,
    stopping: &[&str],
    gone: &[&str],
) -> Vec<Taker<'a>> {
    let (state, budgets) = (cluster.state, Budgets::of(cluster));
    let ids: BTreeSet<VolumeId> = stopping
        .iter()
        .flat_map(|addr| state.data_partitions_on(addr))
        .map(|it| it.vol_id)
        .collect();
    let volumes = ids.iter().filter_map(|id| state.volumes.get(id));
    let in_use = volumes.filter(|it| {
        !it.is_deleted()
            && it.vol_type == VolumeType::HOT
            && !it.forbidden
            && !Facts::of(cluster, it).full
    });
    let stays = |dp: &DataPartition| !gone.iter().any(|addr| dp.has_host(addr));
    in_use
        .map(|volume| Taker { volume, outlook: budgets.outlook(cluster, volume, stays) })
        .collect()
}

impl<'a> Taker<'a> {
    pub fn partition(&self) -> Option<&'a DataPartition> {
        match self.outlook {
            Outlook::Now(dp) => Some(dp),
            _ => None,
        }
    }

    /// The medium of the partitions that it needs, if they can be created off the withdrawn nodes.
    pub fn to_create(&self, cluster: &Cluster<'_>) -> Option<MediaType> {
        let media =
            self.volume.effective_storage_class(cluster.rules.legacy_media_type).media_type();
        let helps = matches!(self.outlook, Outlook::Nowhere)
            && !cluster.rules.frozen
            && cluster.rules.auto_create
            && !Facts::of(cluster, self.volume).is_full(media)
            && can_place_elsewhere(cluster, self.volume, media)
            && !mutant!("no partition is created for a restart");
        helps.then_some(media)
    }

    /// Its clients have yet to learn of the partitions that stay, or to leave the many on these nodes.
    pub fn awaits_clients(&self, cluster: &Cluster<'_>, stopping: &[&str]) -> bool {
        let has_many = || {
            let facts = Facts::of(cluster, self.volume);
            let detour = Detour::of(cluster, self.volume, &facts);
            let mut steered = cluster
                .state
                .data_partitions_of_volume(self.volume.id)
                .filter(|it| detour.bypasses(it) && takes_new_data(cluster, it, &facts));
            steered.nth(FAILING_MAX).is_some()
        };
        matches!(self.outlook, Outlook::AfterRefresh)
            || (stopping.iter().any(|it| cluster.reports.withdrawals.is_news(it, cluster.now))
                && has_many())
    }
}

/// The volumes whose writes would fail even after these nodes are withdrawn, and clients have refreshed.
pub(crate) fn beyond_help(
    cluster: &Cluster<'_>,
    stopping: &[&str],
    gone: &[&str],
) -> BTreeSet<String> {
    let mut reports = cluster.reports.clone();
    gone.iter().for_each(|addr| reports.withdrawals.add_node(addr, cluster.now));
    let cluster = &Cluster { reports: &reports, ..*cluster };
    let all = takers(cluster, stopping, gone).into_iter();
    all.filter(|it| matches!(it.outlook, Outlook::Nowhere) && it.to_create(cluster).is_none())
        .map(|it| it.volume.name.clone())
        .collect()
}

/// The hosts of the partitions that would take the writes, each with one of these.
pub(crate) fn bystanders(
    cluster: &Cluster<'_>,
    stopping: &[&str],
    gone: &[&str],
) -> BTreeMap<String, PartitionId> {
    let partitions = takers(cluster, stopping, gone).into_iter().filter_map(|it| it.partition());
    partitions.flat_map(|dp| dp.hosts.iter().map(|host| (host.clone(), dp.partition_id))).collect()
}
