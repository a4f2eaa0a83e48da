//! Chooses the node that a replica moves to. It must have reported to this leader: the old replica
//! leaves first, so with a dead node the partition would be one replica short.
//!
//! Only the replacement of a dead replica may break its volume's zone rule, or the strong rack rule, as a last resort.

use super::census::Census;
use super::domain;
use super::node_selector::Random;
use super::selectors::Selectors;
use super::zones::{self, Avoid, Wanted};
use super::{machine, ZoneMap};
use crate::cluster::Cluster;
use crate::ids::NodeSetId;
use crate::life::Life;
use crate::model::{DataNode, DataPartition, MediaType, MetaPartition, Volume};
use crate::mutants::mutant;
use crate::partition::{life, Partition};
use crate::racks::{self, RackLevel};
use crate::wire::peer::Peer;
use crate::wire::reply::Lack;
use crate::wire::reply::{errors, ApiError};
use crate::{data_partition, meta_partition};

/// The error of a move that no retry helps.
pub const NO_SPARE_NODE: &str = "the zones in which the replica belongs have no spare node";

/// A replica that moves.
#[derive(Clone, Copy, Debug)]
pub struct Move<'a> {
    /// The host that it leaves. Empty for a data replica that is added.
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
    let source = match step.from {
        "" => neighbour(cluster, partition, volume),
        from => cluster.state.data_node_by_addr(from).map(|it| &**it),
    };
    let source = source.ok_or(errors::DATA_NODE_NOT_EXISTS)?;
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
    search.run(cluster, (partition, volume, step.from), selectors, random)
}

/// The node beside which a further replica belongs: the first host, unless the partition lacks a zone.
fn neighbour<'a>(
    cluster: &Cluster<'a>,
    partition: &DataPartition,
    volume: Option<&Volume>,
) -> Option<&'a DataNode> {
    let (state, legacy) = (cluster.state, cluster.rules.legacy_media_type);
    let media = partition.effective_media_type(legacy);
    let rule = volume
        .map(|it| ZoneMap::of(cluster).rule(cluster, it, (DataPartition::KIND, media)))
        .unwrap_or_default();
    let hosts = partition.hosts.iter().filter_map(|it| state.data_node_by_addr(it));
    let first = hosts.clone().next()?;
    let others = state.data_nodes.values().filter(|it| {
        it.effective_media_type(legacy) == media
            && cluster.heard_data_node(&it.addr).1.is_active()
            && (!cluster.rules.fault_domain
                || domain::share_a_group(cluster, [first.node_set_id, it.node_set_id]))
    });
    let best = [first].into_iter().chain(others).min_by_key(|it| {
        rule.violations(hosts.clone().chain([*it]).map(|it| it.effective_zone_name()))
    });
    best.map(|it| &**it)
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
    search.run(cluster, (partition, volume, step.from), selectors, random)
}

#[derive(Clone)]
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
    /// Tries the racks without a replica first. The weak level shares a rack rather than leave the node set.
    fn run<P: Partition>(
        self,
        cluster: &Cluster<'_>,
        replica @ (partition, _, from): (&P, Option<&Volume>, &str),
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let (state, level) = (cluster.state, RackLevel::of(cluster.state));
        if level == RackLevel::None || mutant!("a decommission ignores racks") {
            return self.widen(cluster, replica, selectors, random);
        }
        let mut apart = self.clone();
        let beside = cluster
            .nodes()
            .filter(|it| it.0 == P::KIND && racks::is_shared(state, partition, from, it.1));
        apart.hosts.extend(beside.map(|it| it.1.to_owned()));
        let may_leave = self.to_set.is_none() && !self.in_domain;
        let own = self.to_set.unwrap_or(self.set);
        let others =
            state.node_sets_of_zone(self.zone).map(|it| it.id).filter(|it| may_leave && *it != own);
        let shared = (level == RackLevel::Weak).then_some((&self, own));
        let found = [(&apart, own)]
            .into_iter()
            .chain(shared)
            .chain(others.map(|set| (&apart, set)))
            .find_map(|(search, set)| {
                Self { to_set: Some(set), ..search.clone() }
                    .widen(cluster, replica, selectors, random)
                    .ok()
            });
        match found {
            Some(to) => Ok(to),
            None if racks::must_stay_apart(cluster, partition, from) => {
                apart.widen(cluster, replica, selectors, random).map_err(|why| {
                    why.more("RackAwareLevel 2 excludes the racks of the other replicas")
                })
            }
            None => self.widen(cluster, replica, selectors, random),
        }
    }

    /// Searches the node set, then the zone, then other zones.
    fn widen<P: Partition>(
        mut self,
        cluster: &Cluster<'_>,
        (partition, volume, from): (&P, Option<&Volume>, &str),
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let census = &Census { cluster, kind: P::KIND, presume: false, racks: RackLevel::None };
        let nodes = || {
            cluster
                .nodes()
                .filter(|(kind, ..)| *kind == P::KIND)
                .map(|(_, addr, zone)| (addr, zone))
        };
        let stays = |addr: &str| addr != from && partition.has_host(addr);
        if !cluster.rules.several_replicas_per_machine {
            let is_taken = |addr: &&str| {
                partition.hosts().iter().any(|it| stays(it) && machine(it) == machine(addr))
            };
            self.hosts.extend(nodes().map(|it| it.0).filter(is_taken).map(str::to_owned));
        }
        let first = |mut peers: Vec<Peer>| {
            Ok(peers.pop().ok_or(errors::NO_DATA_NODE_TO_CREATE_DATA_PARTITION)?.addr)
        };
        let avoid = Avoid { hosts: self.hosts, sets: vec![self.set], zones: self.zones };
        let found = zones::in_set(
            census,
            selectors,
            self.to_set.unwrap_or(self.set),
            1,
            &avoid.hosts,
            random,
        );
        if found.is_ok() || self.to_set.is_some() || self.in_domain {
            return found.and_then(first);
        }
        let in_zone = match zones::in_zone(census, selectors, self.zone, 1, &avoid, random) {
            Ok(found) => return first(found),
            Err(why) => why,
        };
        let rule = volume
            .map(|it| ZoneMap::of(cluster).rule(cluster, it, (P::KIND, self.media)))
            .unwrap_or_default();
        let staying: Vec<&str> = nodes().filter(|it| stays(it.0)).map(|it| it.1).collect();
        let violations = |zone| rule.violations(staying.iter().copied().chain([zone]));
        let complies = |zone| {
            violations(zone) <= violations(self.zone) && census.zone_has_media(zone, self.media)
        };
        let wanted = Wanted { replicas: 1, zones: 1, zone_name: "", media: self.media, avoid };
        let anywhere = zones::choose(census, selectors, &wanted, random).and_then(first);
        if anywhere
            .as_ref()
            .is_ok_and(|to| nodes().any(|(addr, zone)| addr == to && complies(zone)))
        {
            return anywhere;
        }
        let open = |zone: &&str| {
            !cluster.rules.fault_domain
                && *zone != self.zone
                && !cluster.reports.zone_unavailable(zone)
        };
        let mut others = cluster.state.zone_names().filter(open).filter(|zone| complies(zone));
        match others
            .find_map(|zone| zones::in_zone(census, selectors, zone, 1, &wanted.avoid, random).ok())
        {
            Some(found) => first(found),
            None if anywhere.is_err()
                || !partition.has_host(from)
                || life(cluster, partition, from) == Life::Dead =>
            {
                anywhere
            }
            None if nodes().any(|(addr, zone)| complies(zone) && !partition.has_host(addr)) => {
                Err(in_zone)
            }
            None => Err(ApiError::internal(NO_SPARE_NODE)
                .for_lack_of(Lack::SpareNode)
                .more("add a node, or change the volume's zoneName")),
        }
    }
}
