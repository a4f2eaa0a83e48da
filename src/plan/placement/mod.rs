//! Which nodes may take a replica, and the hosts of a new partition.
//!
//! A volume's [`Policy`] says what it asks of hosts, and [`eligibility`] judges one node. [`choose`] finds the hosts of a
//! new partition as v3.5.3 does, with [`Selectors`] and random numbers as arguments. The targets of moves come
//! from the autopilot's search.
//!
//! A new leader first tries the nodes that have reported to it. If they do not suffice, it trusts
//! the records of the others, so volumes can be created right after a change of leader.

mod census;
mod copysets;
pub mod domain;
pub mod eligibility;
pub mod leaders;
pub mod meta_size;
mod node_selector;
pub mod node_set;
mod node_set_selector;
mod policy;
pub mod racks;
mod refusal;
pub mod room;
mod selectors;
pub mod zone_check;
mod zones;

#[cfg(test)]
mod tests;

pub use crate::wire::peer::machine;
pub use census::zone_media;
pub use node_selector::{Node, NodeMemory, NodeSelector, Random, Usable, select};
pub use node_set_selector::NodeSetSelector;
pub use policy::{Fit, Policy, ZoneMap};
pub(crate) use policy::{distinct, shared_machines};
pub(crate) use refusal::no_target;
pub use selectors::Selectors;
pub(crate) use zones::{excluded_zones, names, zone_exists};

use crate::cluster::Cluster;
use crate::model::{MediaType, PartitionKind, Volume};
use crate::placement::eligibility::{NewReplica, OF_REPLICAS, Site};
use crate::placement::racks::RackLevel;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;
use census::Census;
use std::collections::BTreeSet;
use zones::Wanted;

/// The hosts of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chosen {
    /// Addresses, shuffled: the first is the preferred leader.
    pub hosts: Vec<String>,
    /// In order of choice.
    pub peers: Vec<Peer>,
}

impl Chosen {
    fn new(peers: Vec<Peer>, random: &mut Random<'_>) -> Self {
        let mut hosts: Vec<String> = peers.iter().map(|peer| peer.addr.clone()).collect();
        for last in (1..hosts.len()).rev() {
            hosts.swap(last, (random() % (last as u64 + 1)) as usize);
        }
        Self { hosts, peers }
    }
}

/// Hosts of a new partition.
///
/// # Errors
/// The texts of v3.5.3: no zone (code 27, 51), no node set, not enough hosts, an unknown zone.
pub fn choose(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    policy: &Policy<'_>,
    random: &mut Random<'_>,
) -> Result<Chosen, ApiError> {
    choose_for(cluster, selectors, (policy, None), random)
}

/// The same, with the volume that rules may depend on.
///
/// # Errors
/// As [`choose`].
pub fn choose_for(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    (policy, volume): (&Policy<'_>, Option<&Volume>),
    random: &mut Random<'_>,
) -> Result<Chosen, ApiError> {
    let replica = NewReplica { volume, pool: policy.pool, ..NewReplica::default() };
    let mut choose = |replica| choose_hosts(cluster, selectors, (policy, &replica), random);
    let sharing = replica.sharing(cluster);
    choose(replica).or_else(|why| sharing.map_or(Err(why), choose))
}

fn choose_hosts(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    (policy, replica): (&Policy<'_>, &NewReplica<'_>),
    random: &mut Random<'_>,
) -> Result<Chosen, ApiError> {
    let all = Census {
        racks: RackLevel::of(cluster.state),
        replica: Some(replica),
        ..Census::new(cluster, policy.pool.kind())
    };
    // Selectors pick several hosts at once. One that may not stand beside the others is ruled out, and they pick again.
    let (mut barred, mut refusal) = (Vec::new(), None);
    loop {
        let found = presuming_if_needed(
            &Census { barred: &barred, ..all },
            selectors,
            |census, selectors| search(census, selectors, policy, random),
        );
        let peers = found
            .map_err(|why| refusal.take().unwrap_or_else(|| why.more(shortage(&all, policy))))?;
        let Some((host, why)) = misfit(&all, &peers) else { return Ok(Chosen::new(peers, random)) };
        barred.push(host);
        refusal.get_or_insert(why);
    }
}

fn search(
    census: &Census<'_>,
    selectors: &mut Selectors,
    policy: &Policy<'_>,
    random: &mut Random<'_>,
) -> Result<Vec<Peer>, ApiError> {
    if let Some(id) = policy.domain {
        return domain::choose(census, selectors, id, policy.replicas, random);
    }
    let wanted = Wanted {
        replicas: policy.replicas,
        zones: zones::zone_number(census, policy),
        zone_name: policy.zone_name,
        media: policy.pool.media(),
    };
    zones::choose(census, selectors, &wanted, random)
}

/// The first host that may not stand beside those before it.
fn misfit(census: &Census<'_>, peers: &[Peer]) -> Option<(String, ApiError)> {
    let mut replica = census.beside(&[]);
    for site in peers.iter().filter_map(|it| Site::of(census.cluster, census.kind, &it.addr)) {
        if let Err(why) = replica.on(census.cluster, &site).require(OF_REPLICAS) {
            return Some((site.addr.to_owned(), why));
        }
        replica.staying.push(site);
    }
    None
}

/// How many nodes could take a replica, for the text of a refusal.
fn shortage(census: &Census<'_>, policy: &Policy<'_>) -> String {
    let cluster = census.cluster;
    let named: Vec<&str> =
        if policy.domain.is_some() { Vec::new() } else { names(policy.zone_name).collect() };
    if named.iter().any(|zone| !zone_exists(cluster, zone)) {
        return String::new();
    }

    let wanted = |zone: &&str| {
        (named.is_empty() || named.contains(zone))
            && census.zone_has_media(zone, policy.pool.media())
    };
    let nodes: Vec<_> = cluster
        .state
        .zone_names()
        .filter(wanted)
        .flat_map(|zone| census.zone_nodes(zone))
        .collect();
    let fit = nodes.iter().filter(|counted| counted.node.fit > Usable::No).count();
    let kind = match (policy.pool.kind(), policy.pool.media()) {
        (PartitionKind::Meta, _) => "meta nodes".to_owned(),
        (PartitionKind::Data, MediaType::UNSPECIFIED) => "data nodes".to_owned(),
        (PartitionKind::Data, media) => format!("data nodes with {} disks", media.text()),
    };
    let together = match policy.cross_zone {
        _ if fit < policy.replicas => "",
        true => " in zones that have enough of them",
        false => " in the same node set",
    };
    let apart = if census.racks == RackLevel::Strong {
        ", each in another rack (RackAwareLevel is 2)"
    } else {
        ""
    };
    format!(
        "{fit} of {} {kind} can take a replica, and {} are needed{together}{apart}",
        nodes.len(),
        policy.replicas
    )
}

/// Chooses among the active nodes. A new leader tries again with those that have not reported yet.
fn presuming_if_needed<T>(
    all: &Census<'_>,
    selectors: &mut Selectors,
    mut choice: impl FnMut(&Census<'_>, &mut Selectors) -> Result<T, ApiError>,
) -> Result<T, ApiError> {
    let (census, cluster) = (Census { presume: false, ..*all }, all.cluster);
    if !cluster.reports.presumes(cluster.now) {
        return choice(&census, selectors);
    }
    // A failed choice does not change the selectors.
    let mut tried = selectors.clone();
    if let Ok(chosen) = choice(&census, &mut tried) {
        *selectors = tried;
        return Ok(chosen);
    }
    choice(all, selectors)
}

/// Refuses two hosts with one address (`allowMultipleReplicasOnSameMachine` is off).
///
/// # Errors
/// Two hosts have the same ip.
pub fn refuse_same_machine(hosts: &[String]) -> Result<(), ApiError> {
    let mut machines = BTreeSet::new();
    hosts.iter().find(|it| !machines.insert(machine(it))).map_or(Ok(()), |it| Err(same_machine(it)))
}

pub(crate) fn same_machine(addr: &str) -> ApiError {
    let ip = machine(addr);
    ApiError::internal(format!(
        "Don't allow multiple replicas on same machine while create dp/mp. Multiple replicas locate on [{ip}] "
    ))
}
