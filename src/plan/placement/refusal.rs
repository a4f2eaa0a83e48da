//! Says why no node can take the replica of a move. Where v3.5.3 has a text for that, it is used.

use super::eligibility::{Force, NewReplica, RACK, ROOM, Rule, Site, ZONE};
use super::{ZoneMap, node_selector, zones};
use crate::cluster::Cluster;
use crate::wire::reply::{ApiError, Lack};
use std::collections::BTreeSet;

/// The error of a move that no retry helps.
const NO_SPARE_NODE: &str = "the zones in which the replica belongs have no spare node";

pub(crate) fn no_target(cluster: &Cluster<'_>, replica: &NewReplica<'_>) -> ApiError {
    let map = ZoneMap::of(cluster);
    let replica = NewReplica { may_share_machine: true, zones: Some(&map), ..replica.clone() };
    let sites = cluster.nodes().filter_map(|(kind, addr, _)| Site::of(cluster, kind, addr));
    let pool = Vec::from_iter(sites.filter(|it| it.pool == replica.pool));
    let refusal = Refusal { cluster, replica: &replica, pool };
    let too_full = refusal.excluded_only_by(&ROOM);
    if let Some(Err(why)) = too_full.map(|node| replica.on(cluster, node).require(&[&ROOM])) {
        return why;
    }
    if refusal.excluded_only_by(&RACK).is_some() {
        return refusal
            .by_place()
            .more("RackAwareLevel 2 excludes the racks of the other replicas");
    }
    refusal.by_place()
}

struct Refusal<'a> {
    cluster: &'a Cluster<'a>,
    replica: &'a NewReplica<'a>,
    /// The nodes of the replica's pool.
    pool: Vec<Site<'a>>,
}

impl<'a> Refusal<'a> {
    /// The nodes that neither have a replica, nor are to lose one.
    fn others(&self) -> impl Iterator<Item = &Site<'a>> {
        let hosts = || self.replica.staying.iter().chain(&self.replica.from);
        self.pool.iter().filter(move |node| hosts().all(|host| host.addr != node.addr))
    }

    fn excluded_only_by(&self, rule: &'static Rule) -> Option<&Site<'a>> {
        self.others().find(|node| {
            let case = self.replica.on(self.cluster, node);
            !case.passes(&[rule]) && case.verdict(&[(rule, Force::Waived)]) < Force::Binding
        })
    }

    /// Names the widest place in which the replica may be: its node set, its zone, or the cluster.
    fn by_place(&self) -> ApiError {
        let Self { cluster, replica, .. } = *self;
        let kind = replica.pool.kind();
        if let Some(set) = replica.required_set(cluster) {
            return node_selector::refusal(zones::node_selector(cluster, kind, set), 1, 0);
        }
        if let Some(home) = replica.home().filter(|_| self.excluded_only_by(&ZONE).is_some()) {
            if self.others().any(|node| replica.on(cluster, node).passes(&[&ZONE])) {
                return zones::no_node_set(kind, home.zone, 1);
            }
            return ApiError::internal(NO_SPARE_NODE)
                .for_lack_of(Lack::SpareNode)
                .more("add a node, or change the volume's zoneName");
        }
        let takers = self.pool.iter().filter(|node| node.takes_replicas(cluster));
        match Vec::from_iter(BTreeSet::from_iter(takers.map(|node| node.zone)))[..] {
            [zone] => zones::no_node_set(kind, zone, 1),
            _ => zones::no_zone(kind),
        }
    }
}
