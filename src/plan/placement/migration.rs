//! Chooses the node that a replica moves to. It must have reported to this leader: the old replica
//! leaves first, so with a dead node the partition would be one replica short.

use super::census::Census;
use super::domain;
use super::node_selector::Random;
use super::selectors::Selectors;
use super::zones::{self, Avoid, Wanted};
use crate::cluster::Cluster;
use crate::ids::NodeSetId;
use crate::model::{DataPartition, MediaType, MetaPartition, PartitionKind, Volume};
use crate::wire::reply::{errors, ApiError};
use crate::{data_partition, meta_partition};

/// A replica that moves.
#[derive(Clone, Copy, Debug)]
pub struct Move<'a> {
    /// The host that it leaves.
    pub from: &'a str,
    /// Only this node set may take it.
    pub to_set: Option<NodeSetId>,
    /// Nodes that cannot take it, besides the hosts.
    pub avoid: &'a [String],
}

/// The data node that takes a replica of `partition`: in `to_set` if given, else in the node set of
/// the source, in another set of its zone, or in a zone without live replicas.
///
/// # Errors
/// The host it leaves is unknown, or no node can take it.
pub fn data_target(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    partition: &DataPartition,
    volume: Option<&Volume>,
    step: Move<'_>,
    random: &mut Random<'_>,
) -> Result<String, ApiError> {
    let source = cluster.state.data_node_by_addr(step.from).ok_or(errors::DATA_NODE_NOT_EXISTS)?;
    let mut hosts = partition.hosts.to_vec();
    if !partition.has_host(step.from) {
        hosts.push(step.from.to_owned());
    }
    hosts.extend_from_slice(step.avoid);
    let live = data_partition::live_hosts(cluster, partition);
    let zones = live
        .iter()
        .filter(|host| **host != step.from)
        .filter_map(|host| cluster.state.data_node_by_addr(host));
    let search = Search {
        set: source.node_set_id,
        zone: source.effective_zone_name(),
        hosts,
        zones: zones.map(|node| node.effective_zone_name().to_owned()).collect(),
        media: partition.effective_media_type(cluster.rules.legacy_media_type),
        in_domain: volume.is_some_and(|v| domain::is_used_by(cluster, v)),
        to_set: step.to_set,
    };
    search.run(&Census { cluster, kind: PartitionKind::Data, presume: false }, selectors, random)
}

/// The meta node that takes a replica of `partition`, in the same order. Another zone is one
/// without the first live replica that stays, or without the source if none does.
///
/// # Errors
/// As [`data_target`].
pub fn meta_target(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    partition: &MetaPartition,
    volume: Option<&Volume>,
    step: Move<'_>,
    random: &mut Random<'_>,
) -> Result<String, ApiError> {
    let source = cluster.state.meta_node_by_addr(step.from).ok_or(errors::META_NODE_NOT_EXISTS)?;
    let live = meta_partition::live_hosts(cluster, partition);
    let first = live
        .iter()
        .filter(|host| **host != step.from)
        .find_map(|host| cluster.state.meta_node_by_addr(host));
    let search = Search {
        set: source.node_set_id,
        zone: source.effective_zone_name(),
        hosts: partition.hosts.iter().chain(step.avoid).cloned().collect(),
        zones: vec![first.unwrap_or(source).effective_zone_name().to_owned()],
        media: MediaType::UNSPECIFIED,
        in_domain: volume.is_none_or(|v| domain::is_used_by(cluster, v)),
        to_set: step.to_set,
    };
    search.run(&Census { cluster, kind: PartitionKind::Meta, presume: false }, selectors, random)
}

struct Search<'a> {
    set: NodeSetId,
    zone: &'a str,
    hosts: Vec<String>,
    zones: Vec<String>,
    media: MediaType,
    in_domain: bool,
    to_set: Option<NodeSetId>,
}

impl Search<'_> {
    fn run(
        &self,
        census: &Census<'_>,
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let avoid =
            Avoid { hosts: self.hosts.clone(), sets: vec![self.set], zones: self.zones.clone() };
        let set = self.to_set.unwrap_or(self.set);
        let mut found = zones::in_set(census, selectors, set, 1, &avoid.hosts, random);
        if found.is_err() && self.to_set.is_none() && !self.in_domain {
            found = zones::in_zone(census, selectors, self.zone, 1, &avoid, random);
            if found.is_err() {
                let wanted =
                    Wanted { replicas: 1, zones: 1, zone_name: "", media: self.media, avoid };
                found = zones::choose(census, selectors, &wanted, random);
            }
        }
        let peer = found?.pop().ok_or(errors::NO_DATA_NODE_TO_CREATE_DATA_PARTITION)?;
        Ok(peer.addr)
    }
}
