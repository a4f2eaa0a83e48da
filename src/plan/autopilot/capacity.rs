//! What a zone's nodes of one pool have room for, and what they lack.

use crate::autopilot::{repair_room, stranded};
use crate::cluster::Cluster;
use crate::cluster::liveness::Liveness;
use crate::cluster::reports::sum;
use crate::model::Pool;
use crate::placement::eligibility::{Facts, Site};
use crate::placement::{Policy, Selectors, choose, machine};
use std::collections::{BTreeMap, BTreeSet};

/// The default of a volume.
pub const REPLICAS: usize = 3;
/// Bounds the replicas that the planner places for all verdicts, times the nodes of the cluster.
const TRIALS_MAX: usize = 50_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub zone: String,
    pub pool: Pool,
    /// The nodes that are up, and those of them that are too full for a new partition.
    pub up: usize,
    pub full: usize,
    /// The placement finds hosts for a partition of [`REPLICAS`] here.
    pub can_create: bool,
    /// The machine that holds the most bytes. Empty if none is up.
    pub largest: String,
    /// Its bytes beyond what `heal` may put on the other machines.
    pub lacks_bytes: u64,
    /// Its replicas that `heal` finds no target for, although their bytes fit in sum.
    pub stranded: usize,
    /// Another machine has room, beside those that a partition has replicas on.
    pub has_spare: bool,
}

impl Verdict {
    /// One for each zone and pool that has a node. None while a new leader awaits reports.
    pub fn all(cluster: &Cluster<'_>) -> Vec<Self> {
        Self::within(cluster, TRIALS_MAX)
    }

    fn within(cluster: &Cluster<'_>, trials: usize) -> Vec<Self> {
        let mut pools: BTreeMap<_, Vec<Site<'_>>> = BTreeMap::new();
        for site in cluster.nodes().filter_map(|(kind, addr, _)| Site::of(cluster, kind, addr)) {
            if site.liveness() == Liveness::Unknown {
                return Vec::new();
            }
            pools.entry((site.zone, site.pool)).or_default().push(site);
        }
        let limit = trials / cluster.nodes().count().max(1) / pools.len().max(1);
        pools.values().map(|nodes| Self::of(cluster, nodes, limit)).collect()
    }

    /// Those that are full. It costs little while no node is.
    pub fn of_full(cluster: &Cluster<'_>) -> Vec<Self> {
        let state = cluster.state;
        let data = state.data_nodes.values().map(|it| Site::data(cluster, it));
        let mut all = data.chain(state.meta_nodes.values().map(|it| Site::meta(cluster, it)));
        if !all.any(|it| is_full(cluster, &it)) {
            return Vec::new();
        }
        Self::within(cluster, 0).into_iter().filter(Self::is_full).collect()
    }

    /// The planner places at most `limit` replicas.
    fn of(cluster: &Cluster<'_>, nodes: &[Site<'_>], limit: usize) -> Self {
        let Site { zone, pool, .. } = nodes[0];
        let up = Vec::from_iter(nodes.iter().filter(|it| it.liveness().is_active()));
        let mut by_machine: BTreeMap<&str, u64> = BTreeMap::new();
        for node in &up {
            let bytes = by_machine.entry(machine(node.addr)).or_default();
            *bytes = bytes.saturating_add(node.usage().0);
        }
        let (largest, bytes) = by_machine.into_iter().max_by_key(|it| it.1).unwrap_or_default();
        let (lost, others): (Vec<&Site<'_>>, Vec<&Site<'_>>) =
            up.iter().copied().partition(|it| machine(it.addr) == largest);
        let targets = others.iter().filter(|it| it.takes_replicas(cluster));
        let lacks_bytes = bytes.saturating_sub(sum(targets.map(|it| repair_room(cluster, it))));
        let has_spare =
            BTreeSet::from_iter(others.iter().map(|it| machine(it.addr))).len() >= REPLICAS;
        let is_planned = limit > 0 && has_spare && lacks_bytes == 0;
        let policy =
            Policy { pool, replicas: REPLICAS, cross_zone: false, zone_name: zone, domain: None };
        Self {
            zone: zone.to_owned(),
            pool,
            up: up.len(),
            full: up.iter().filter(|it| is_full(cluster, it)).count(),
            can_create: choose(cluster, &mut Selectors::default(), &policy, &mut || 0).is_ok(),
            largest: largest.to_owned(),
            lacks_bytes,
            stranded: if is_planned { stranded(cluster, &lost, &others, limit) } else { 0 },
            has_spare,
        }
    }

    pub fn can_heal(&self) -> bool {
        self.has_spare && self.lacks_bytes == 0 && self.stranded == 0
    }

    /// Full nodes are the reason why no partition can be created.
    pub fn is_full(&self) -> bool {
        !self.can_create && self.full > 0 && self.nodes_to_add() > 0
    }

    /// So that [`REPLICAS`] nodes have room.
    pub fn nodes_to_add(&self) -> usize {
        REPLICAS.saturating_sub(self.up - self.full)
    }
}

/// The node has no room for a new partition, and not only because of reservations.
pub fn is_full(cluster: &Cluster<'_>, node: &Site<'_>) -> bool {
    match node.facts {
        Facts::Data(_, report, _) => report.is_filled(),
        Facts::Meta(_, report, _) => {
            report.total > 0 && !crate::cluster::usable::has_memory(report, cluster.rules)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::GIB;
    use crate::world::choices::for_all;
    use crate::world::{World, data_addr, data_heartbeat};

    /// Each node has 1,000 GiB, of which `heal` may fill 900.
    #[test]
    fn the_verdict_follows_from_the_fill_of_each_node() {
        for_all(|choose| {
            let count = choose.one(2..=5);
            let mut world = World::one_zone(count);
            let used = Vec::from_iter((0..count).map(|_| choose.one([100, 600, 995])));
            for (n, used) in (1..).zip(&used) {
                world.hear_data(&data_addr(1, n), data_heartbeat(1_000, *used, &[]));
            }
            let it = Verdict::all(&world.view()).remove(0);
            let free = used.iter().filter(|it| **it < 990).count();
            assert_eq!(
                (it.can_create, it.nodes_to_add()),
                (free >= 3, 3 - free.min(3)),
                "{used:?}"
            );
            let most = *used.iter().max().unwrap();
            let room = |it: &u64| 900u64.saturating_sub(*it);
            let lacks = most.saturating_sub(used.iter().map(room).sum::<u64>() - room(&most));
            assert_eq!(
                (it.lacks_bytes.div_ceil(GIB), it.has_spare),
                (lacks, count > 3),
                "{used:?}"
            );
        });
    }
}
