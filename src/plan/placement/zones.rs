//! Choosing zones and the hosts in them, without fault domains.

use super::Policy;
use super::census::Census;
use super::node_selector::{self, NodeSelector, Random};
use super::node_set_selector::{self, NodeSetSelector};
use super::selectors::Selectors;
use crate::cluster::Cluster;
use crate::ids::NodeSetId;
use crate::model::cubefs::topology::{DEFAULT_NODE_SELECTOR, DEFAULT_NODE_SET_SELECTOR};
use crate::model::{MediaType, PartitionKind};
use crate::mutants::mutant;
use crate::placement::eligibility::{Force, RACK};

use crate::placement::racks::RackLevel;
use crate::placement::zone_check;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors};

/// Which hosts are wanted from the zones.
pub(super) struct Wanted<'a> {
    pub replicas: usize,
    /// `decideZoneNum`, before it is limited to the number of replicas.
    pub zones: usize,
    /// Zones to use, separated by commas; empty: any.
    pub zone_name: &'a str,
    pub media: MediaType,
}

/// The number of zones for the replicas of a volume. Three zones give 0, as in v3.5.3; that has the
/// same effect as 2.
pub(super) fn zone_number(census: &Census<'_>, policy: &Policy<'_>) -> usize {
    if !policy.cross_zone {
        return 1;
    }
    let cluster = census.cluster;
    let zones = if cluster.rules.fault_domain {
        excluded_zones(cluster).len()
    } else {
        let named = names(policy.zone_name).filter(|zone| zone_exists(cluster, zone));
        let fitting = named.filter(|zone| census.zone_has_media(zone, policy.pool.media())).count();
        if fitting == 0 { 2 } else { fitting }
    };
    match zones {
        0..=2 => zones,
        3 => 0,
        _ => 3,
    }
}

/// The zones outside fault domains, by name; none in a cluster without fault domains.
pub(crate) fn excluded_zones<'a>(cluster: &Cluster<'a>) -> Vec<&'a str> {
    match &cluster.state.zone_domain {
        Some(domain) if cluster.rules.fault_domain => {
            domain.exclude_zone_map.keys().map(String::as_str).collect()
        }
        _ => Vec::new(),
    }
}

/// The parts of a list of zones.
pub(crate) fn names(zone_name: &str) -> impl Iterator<Item = &str> {
    zone_name.split(',').filter(|name| !name.is_empty())
}

pub(crate) fn zone_exists(cluster: &Cluster<'_>, zone: &str) -> bool {
    cluster.state.node_sets_of_zone(zone).next().is_some() || cluster.state.zones.contains_key(zone)
}

/// Hosts for `wanted`, in order of choice.
pub(super) fn choose(
    census: &Census<'_>,
    selectors: &mut Selectors,
    wanted: &Wanted<'_>,
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    let mut zone_number = wanted.zones.min(wanted.replicas);
    for name in names(wanted.zone_name) {
        zone_check::known(census.cluster, name)?;
    }
    let excluded = excluded_zones(census.cluster);
    let named: Vec<&str> =
        if excluded.is_empty() { names(wanted.zone_name).collect() } else { Vec::new() };
    let fits = |zone: &&str| census.has_nodes(zone) && census.zone_has_media(zone, wanted.media);
    let candidates: Vec<&str> = if !excluded.is_empty() {
        excluded
    } else if !named.is_empty() {
        let fitting: Vec<&str> = named.iter().copied().filter(fits).collect();
        zone_number = fitting.len();
        fitting
    } else {
        census
            .cluster
            .state
            .zone_names()
            .filter(fits)
            .filter(|zone| census.zone_can_write(zone, 1))
            .collect()
    };
    // A single zone is used whatever its state, as in v3.5.3.
    let zones: Vec<&str> = if candidates.len() == 1 {
        candidates
    } else {
        let demand = match (named.len(), zone_number, wanted.replicas) {
            (2.., _, _) => 1,
            (_, 1, replicas) => replicas,
            (_, _, 1) => 1,
            _ => 2,
        };
        let usable = |zone: &&str| {
            !census.cluster.reports.zone_unavailable(zone) && census.zone_can_write(zone, demand)
        };
        candidates.into_iter().filter(usable).collect()
    };
    let peers = match zones[..] {
        [] => return Err(no_zone(census.kind)),
        [zone] => in_zone(census, selectors, zone, wanted.replicas, &[], random)?,
        _ if wanted.replicas == 1
            || (census.cluster.rules.fault_domain_zones == 3 && zones.len() >= 3) =>
        {
            one_per_zone(census, selectors, &zones, wanted, random)?
        }
        _ => two_zones(census, selectors, &zones, wanted, random)?,
    };
    if peers.len() != wanted.replicas {
        return Err(ApiError::internal(format!(
            "hosts len[{}],replicaNum[{}],zoneNum[{zone_number}],selectedZones[{}] :: {}",
            peers.len(),
            wanted.replicas,
            zones.len(),
            errors::NO_DATA_NODE_TO_CREATE_DATA_PARTITION
        )));
    }
    Ok(peers)
}

/// One host from each of the next zones.
fn one_per_zone(
    census: &Census<'_>,
    selectors: &mut Selectors,
    zones: &[&str],
    wanted: &Wanted<'_>,
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    let mut avoid = Vec::new();
    let mut peers: Vec<Peer> = Vec::new();
    for _ in 0..wanted.replicas {
        let mut found = Err(errors::NO_DATA_NODE_TO_CREATE_DATA_PARTITION);
        for _ in 0..zones.len() {
            let zone = zones[selectors.zone % zones.len()];
            selectors.zone = (selectors.zone + 1) % zones.len();
            found = in_zone(census, selectors, zone, 1, &avoid, random);
            if found.is_ok() {
                break;
            }
        }
        // v3.5.3 does not exclude the hosts just chosen; here no host is taken twice.
        let found = found?;
        avoid.extend(found.iter().map(|peer| peer.addr.clone()));
        peers.extend(found);
    }
    Ok(peers)
}

/// One host from the fuller of the next two zones, the others from the emptier.
fn two_zones(
    census: &Census<'_>,
    selectors: &mut Selectors,
    zones: &[&str],
    wanted: &Wanted<'_>,
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    if !(2..=3).contains(&wanted.replicas) {
        return Err(ApiError::internal(format!(
            "action[chooseZone2Plus1] replicaNum [{}]",
            wanted.replicas
        )));
    }
    let index = selectors.pair.entry(census.kind).or_default();
    let mut next = || {
        if *index >= zones.len() {
            *index = 0;
        }
        *index += 1;
        zones[*index - 1]
    };
    let mut pair = [next(), next()];
    let has_racks = |zone| {
        let mut sets = census.cluster.state.node_sets_of_zone(zone);
        census.racks == RackLevel::Strong
            && sets.any(|set| census.set(set.id, wanted.replicas - 1).usable)
    };
    pair.sort_by_key(|zone| (has_racks(*zone), census.space_left(zone)));
    let mut peers = in_zone(census, selectors, pair[0], 1, &[], random)?;
    peers.extend(in_zone(census, selectors, pair[1], wanted.replicas - 1, &[], random)?);
    Ok(peers)
}

/// Hosts from one node set of the zone. The weak rack level prefers sets with enough racks.
pub(super) fn in_zone(
    census: &Census<'_>,
    selectors: &mut Selectors,
    zone: &str,
    n: usize,
    avoid: &[String],
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    let record = census.cluster.state.zones.get(zone);
    let name = match (census.kind, record) {
        (_, None) => DEFAULT_NODE_SET_SELECTOR,
        (PartitionKind::Data, Some(zone)) => zone.effective_data_nodeset_selector(),
        (PartitionKind::Meta, Some(zone)) => zone.effective_meta_nodeset_selector(),
    };
    let sets = || census.cluster.state.node_sets_of_zone(zone).map(|set| set.id);
    let at = |racks: RackLevel, set: NodeSetId| Census { racks, ..*census }.set(set, n);
    let can_spread =
        census.racks == RackLevel::Weak && sets().any(|set| at(RackLevel::Strong, set).usable);
    let look = |set: NodeSetId| at(if can_spread { RackLevel::Strong } else { census.racks }, set);
    let memory = selectors.sets.entry((census.kind, zone.to_owned())).or_default();
    match node_set_selector::select(NodeSetSelector::named(name), sets(), look, memory, random) {
        Some(set) => in_set(census, selectors, set, n, avoid, random),
        None => Err(no_node_set(census.kind, zone, n)),
    }
}

pub(super) fn no_zone(kind: PartitionKind) -> ApiError {
    match kind {
        PartitionKind::Data => errors::NO_ZONE_TO_CREATE_DATA_PARTITION,
        PartitionKind::Meta => errors::NO_ZONE_TO_CREATE_META_PARTITION,
    }
}

pub(super) fn no_node_set(kind: PartitionKind, zone: &str, replicas: usize) -> ApiError {
    ApiError::internal(match kind {
        PartitionKind::Data => format!(
            "zone[{zone}] alloc node set,replicaNum[{replicas}] :: {}",
            errors::NO_NODE_SET_TO_CREATE_DATA_PARTITION
        ),
        PartitionKind::Meta => {
            format!("zone[{zone}],err[{}]", errors::NO_NODE_SET_TO_CREATE_META_PARTITION)
        }
    })
}

pub(super) fn node_selector(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    set: NodeSetId,
) -> NodeSelector {
    NodeSelector::named(match (kind, cluster.state.node_sets.get(&set)) {
        (_, None) => DEFAULT_NODE_SELECTOR,
        (PartitionKind::Data, Some(set)) => set.effective_data_node_selector(),
        (PartitionKind::Meta, Some(set)) => set.effective_meta_node_selector(),
    })
}

/// Hosts from one node set. If the census has a rack level, they keep out of each other's racks and those of `avoid`.
pub(super) fn in_set(
    census: &Census<'_>,
    selectors: &mut Selectors,
    set: NodeSetId,
    n: usize,
    avoid: &[String],
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    if census.racks == RackLevel::None || mutant!("new partitions ignore racks") {
        return select(census, selectors, set, n, avoid, random);
    }
    let (mut taken, mut peers) = (avoid.to_vec(), Vec::new());
    for _ in 0..n {
        let replica = census.beside(&taken);
        let any = Census { replica: Some(&replica), ..*census };
        let apart = Census { overrides: &[(&RACK, Force::Binding)], ..any };
        let found = select(&apart, selectors, set, 1, &taken, random)
            .or_else(|_| select(&any, selectors, set, 1, &taken, random))?;
        taken.extend(found.iter().map(|it| it.addr.clone()));
        peers.extend(found);
    }
    Ok(peers)
}

/// Asks the selector of a node set.
fn select(
    census: &Census<'_>,
    selectors: &mut Selectors,
    set: NodeSetId,
    n: usize,
    avoid: &[String],
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    let selector = node_selector(census.cluster, census.kind, set);
    let mut nodes: Vec<_> = census.set_nodes(set).into_iter().map(|counted| counted.node).collect();
    for node in &mut nodes {
        node.excluded = avoid.iter().any(|host| host == node.addr);
    }
    let memory = selectors.nodes.entry((census.kind, set)).or_default();
    let chosen = node_selector::select(selector, &nodes, n, memory, random)?;
    let peers: Vec<Peer> = chosen.into_iter().filter_map(|id| census.peer(id)).collect();
    for peer in &peers {
        selectors.count(census.kind, &peer.addr);
    }
    Ok(peers)
}
