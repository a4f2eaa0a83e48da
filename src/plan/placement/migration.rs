//! Chooses the node that a replica moves to. It must have reported to this leader: the old replica
//! leaves first, so with a dead node the partition would be one replica short.
//!
//! Only a repair may break its volume's zone rule, or the strong rack rule, as a last resort.

use super::census::Census;
use super::node_selector::Random;
use super::selectors::Selectors;
use super::zones::{self, Avoid, Wanted};
use super::{ZoneMap, domain};
use crate::cluster::Cluster;
use crate::ids::NodeSetId;
use crate::model::{DataNode, DataPartition, MetaPartition, Volume};
use crate::mutants::mutant;
use crate::placement::eligibility::{
    Chooser, Force, HOST, NODE_SET, NewReplica, Overrides, RACK, ROOM, Rule, Site, ZONE,
};
use crate::placement::racks::RackLevel;
use crate::volumes::partition::Partition;
use crate::volumes::{data_partition, meta_partition};
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, Lack, errors};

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
    let replica =
        NewReplica { volume, ..NewReplica::data(cluster, Chooser::Drain, partition, step.from) };
    data_target_for(cluster, selectors, (partition, &replica), step, random)
}

pub(crate) fn data_target_for(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    (partition, replica): (&DataPartition, &NewReplica<'_>),
    step: Move<'_>,
    random: &mut Random<'_>,
) -> Result<String, ApiError> {
    let source = match step.from {
        "" => neighbour(cluster, partition, replica.volume).map(|it| Site::data(cluster, it)),
        _ => replica.from,
    };
    let live = data_partition::live_hosts(cluster, partition);
    let zones =
        replica.staying.iter().filter(|it| live.contains(&it.addr)).map(|it| it.zone.to_owned());
    let search = Search {
        cluster,
        replica,
        source: source.ok_or(errors::DATA_NODE_NOT_EXISTS)?,
        zones: zones.collect(),
        step,
        barred: Vec::new(),
    };
    search.clone().run(selectors, random).or_else(|why| match &replica.sharing(cluster) {
        Some(replica) => Search { replica, ..search }.run(selectors, random),
        None => Err(why),
    })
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
    let replica =
        NewReplica { volume, ..NewReplica::meta(cluster, Chooser::Drain, partition, step.from) };
    meta_target_for(cluster, selectors, (partition, &replica), step, random)
}

pub(crate) fn meta_target_for(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    (partition, replica): (&MetaPartition, &NewReplica<'_>),
    step: Move<'_>,
    random: &mut Random<'_>,
) -> Result<String, ApiError> {
    let source = replica.from.ok_or(errors::META_NODE_NOT_EXISTS)?;
    let live = meta_partition::live_hosts(cluster, partition);
    let first = replica.staying.iter().find(|it| live.contains(&it.addr)).unwrap_or(&source);
    Search {
        cluster,
        replica,
        source,
        zones: vec![first.zone.to_owned()],
        step,
        barred: Vec::new(),
    }
    .run(selectors, random)
}

#[derive(Clone)]
struct Search<'a> {
    cluster: &'a Cluster<'a>,
    replica: &'a NewReplica<'a>,
    /// The search starts in this node's set.
    source: Site<'a>,
    /// Zones that are tried last.
    zones: Vec<String>,
    step: Move<'a>,
    /// Nodes that were found and have no room.
    barred: Vec<String>,
}

impl Search<'_> {
    /// Room costs most to judge, so only the node that is found is asked for it.
    fn run(
        mut self,
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let mut no_room = None;
        loop {
            let to = self
                .by_racks(selectors, random)
                .map_err(|why| no_room.take().unwrap_or_else(|| self.explained(why, selectors)))?;
            let Err(why) = self.require(&ROOM, &to) else { return Ok(to) };
            no_room = Some(why);
            self.barred.push(to);
        }
    }

    fn require(&self, rule: &Rule, addr: &str) -> Result<(), ApiError> {
        let node = Site::of(self.cluster, self.source.kind, addr);
        node.map_or(Ok(()), |it| self.replica.on(self.cluster, &it).require(&[rule]))
    }

    fn explained(&self, why: ApiError, selectors: &Selectors) -> ApiError {
        let is_strong = RackLevel::of(self.cluster.state) == RackLevel::Strong;
        let in_any_rack = || {
            self.widen(
                self.step.to_set,
                &[(&RACK, Force::Waived)],
                &mut selectors.clone(),
                &mut || 0,
            )
        };
        match is_strong && in_any_rack().is_ok() {
            true => why.more("RackAwareLevel 2 excludes the racks of the other replicas"),
            false => why,
        }
    }

    /// Tries the racks without a replica first. The weak level shares a rack rather than leave the node set.
    fn by_racks(
        &self,
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let (state, to_set) = (self.cluster.state, self.step.to_set);
        let (level, own) = (RackLevel::of(state), to_set.unwrap_or(self.source.set));
        let (apart, any): (Overrides<'_>, Overrides<'_>) = (&[(&RACK, Force::Binding)], &[]);
        let others = state
            .node_sets_of_zone(self.source.zone)
            .map(|it| it.id)
            .filter(|it| self.may_leave_set(to_set) && *it != own);
        let shared = (level == RackLevel::Weak).then_some((any, own));
        let passes = [(apart, own)].into_iter().chain(shared).chain(others.map(|set| (apart, set)));
        let found = passes
            .take_while(|_| level != RackLevel::None && !mutant!("a decommission ignores racks"))
            .find_map(|(racks, set)| self.widen(Some(set), racks, selectors, random).ok());
        found.map_or_else(|| self.widen(to_set, any, selectors, random), Ok)
    }

    fn may_leave_set(&self, to_set: Option<NodeSetId>) -> bool {
        to_set.is_none()
            && !self.replica.volume.is_some_and(|it| domain::is_used_by(self.cluster, it))
    }

    /// Searches the node set, then the zone, then other zones.
    fn widen(
        &self,
        to_set: Option<NodeSetId>,
        overrides: Overrides<'_>,
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<String, ApiError> {
        let Self { cluster, replica, source, step, .. } = self;
        // The search itself applies these.
        let overrides =
            [&[&HOST, &NODE_SET, &ZONE, &ROOM].map(|it| (it, Force::Waived)), overrides].concat();
        let census = &Census {
            presume: false,
            replica: Some(replica),
            overrides: &overrides,
            ..Census::new(cluster, source.kind)
        };
        let hosts = replica.staying.iter().map(|it| it.addr).chain([step.from]).map(str::to_owned);
        let hosts = hosts.chain(step.avoid.iter().chain(&self.barred).cloned()).collect();
        let avoid = Avoid { hosts, sets: vec![source.set], zones: self.zones.clone() };
        let found =
            zones::in_set(census, selectors, to_set.unwrap_or(source.set), 1, &avoid.hosts, random);
        if found.is_ok() || !self.may_leave_set(to_set) {
            return found.and_then(first);
        }
        match zones::in_zone(census, selectors, source.zone, 1, &avoid, random) {
            Ok(found) => first(found),
            Err(why) => self.in_other_zones(census, avoid, selectors, random)?.ok_or(why),
        }
    }

    /// `None`: the zones in which the replica belongs have other nodes, but none that can take it now.
    fn in_other_zones(
        &self,
        census: &Census<'_>,
        avoid: Avoid,
        selectors: &mut Selectors,
        random: &mut Random<'_>,
    ) -> Result<Option<String>, ApiError> {
        let Self { cluster, source, .. } = *self;
        let map = ZoneMap::of(cluster);
        let replica = NewReplica { from: Some(source), zones: Some(&map), ..self.replica.clone() };
        let complies = |zone: &str| {
            replica.on(cluster, &Site { zone, ..source }).force_of(&ZONE) == Force::Waived
                && census.zone_has_media(zone, replica.media)
        };
        let mut nodes = cluster.nodes().filter(|it| it.0 == source.kind);
        let wanted = Wanted { replicas: 1, zones: 1, zone_name: "", media: replica.media, avoid };
        let anywhere = zones::choose(census, selectors, &wanted, random).and_then(first);
        let site = anywhere.as_ref().ok().and_then(|to| Site::of(cluster, source.kind, to));
        if site.is_some_and(|it| complies(it.zone)) {
            return anywhere.map(Some);
        }
        let is_open = |zone: &&str| {
            !cluster.rules.fault_domain
                && *zone != source.zone
                && !cluster.reports.zone_unavailable(zone)
        };
        let mut others = cluster.state.zone_names().filter(is_open).filter(|zone| complies(zone));
        match others
            .find_map(|zone| zones::in_zone(census, selectors, zone, 1, &wanted.avoid, random).ok())
        {
            Some(found) => first(found).map(Some),
            None if site.is_none_or(|it| replica.on(cluster, &it).passes(&[&ZONE])) => {
                anywhere.map(Some)
            }
            None if nodes.any(|(_, addr, zone)| {
                !wanted.avoid.hosts.iter().any(|it| it == addr) && complies(zone)
            }) =>
            {
                Ok(None)
            }
            None => Err(ApiError::internal(NO_SPARE_NODE)
                .for_lack_of(Lack::SpareNode)
                .more("add a node, or change the volume's zoneName")),
        }
    }
}

fn first(mut peers: Vec<Peer>) -> Result<String, ApiError> {
    Ok(peers.pop().ok_or(errors::NO_DATA_NODE_TO_CREATE_DATA_PARTITION)?.addr)
}
