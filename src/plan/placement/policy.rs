//! What a volume asks of the hosts of its partitions, and how well some hosts fit that.

use super::eligibility::Site;
use super::{domain, machine, names};
use crate::cluster::Cluster;
use crate::model::{PartitionKind, Pool, Volume};
use std::collections::{BTreeMap, BTreeSet};

/// What a volume asks of the hosts of each of its partitions in one pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy<'a> {
    pub pool: Pool,
    pub replicas: usize,
    pub cross_zone: bool,
    /// The zones to use, separated by commas; empty: any.
    pub zone_name: &'a str,
    /// The fault domain whose node set groups are used; `None`: zones.
    pub domain: Option<u64>,
}

/// How many replicas must move for each part of a policy, the most important part first. Less is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fit {
    pub zones: usize,
    pub machines: usize,
    pub racks: usize,
    pub sets: usize,
}

/// The zones in which each pool has nodes, whether these are up or not.
#[derive(Clone, Default)]
pub struct ZoneMap<'a>(BTreeMap<Pool, BTreeSet<&'a str>>);

impl<'a> ZoneMap<'a> {
    pub fn of(cluster: &Cluster<'a>) -> Self {
        let mut map = Self::default();
        for node in cluster.state.data_nodes.values() {
            map.0.entry(cluster.pool_of(node)).or_default().insert(node.effective_zone_name());
        }
        for node in cluster.state.meta_nodes.values() {
            map.0.entry(cluster.pool_of(node)).or_default().insert(node.effective_zone_name());
        }
        map
    }
}

impl<'a> Policy<'a> {
    /// If it has a `domain`, whoever creates a partition commits the volume's `domain_on`.
    pub fn of(cluster: &Cluster<'_>, volume: &'a Volume, pool: Pool) -> Self {
        let replicas = match pool.kind() {
            PartitionKind::Data => volume.dp_replica_num,
            PartitionKind::Meta => volume.replica_num,
        };
        Self {
            pool,
            replicas: replicas.into(),
            cross_zone: volume.cross_zone,
            zone_name: &volume.zone_name,
            domain: domain::is_used_by(cluster, volume).then_some(volume.domain_id),
        }
    }

    /// How a partition on these hosts fits the policy.
    pub fn fit<'s>(
        &self,
        cluster: &Cluster<'_>,
        map: &ZoneMap<'_>,
        hosts: impl Iterator<Item = &'s Site<'s>> + Clone,
    ) -> Fit {
        let machines = shared_machines(cluster, hosts.clone(), 0);
        let racks = hosts.clone().filter_map(|it| it.rack);
        let racks = racks.clone().count() - distinct(racks);
        // A fault domain chooses zones by its own rules, and spreads replicas over node sets on purpose.
        if cluster.rules.fault_domain {
            return Fit { zones: 0, machines, racks, sets: 0 };
        }
        let zones = hosts.clone().map(|it| it.zone);
        let sets = distinct(hosts.map(|it| it.set)).saturating_sub(distinct(zones.clone()));
        Fit { zones: self.in_wrong_zones(cluster, map, zones), machines, racks, sets }
    }

    fn in_wrong_zones<'z>(
        &self,
        cluster: &Cluster<'_>,
        map: &ZoneMap<'_>,
        zones: impl Iterator<Item = &'z str> + Clone,
    ) -> usize {
        let is_named =
            |zone: &&str| self.zone_name.is_empty() || names(self.zone_name).any(|it| it == *zone);
        let allowed = map.0.get(&self.pool).into_iter().flatten().copied().filter(is_named);
        let allowed = Vec::from_iter(allowed);
        let most = if cluster.rules.fault_domain_zones == 3 { 3 } else { 2 };
        misplaced(zones, &allowed, if self.cross_zone { allowed.len().min(most) } else { 0 })
    }
}

/// How many replicas must move for a partition to lie in the `allowed` zones, and in `span` of them. If no zone
/// is allowed, any will do.
fn misplaced<'z>(
    zones: impl Iterator<Item = &'z str> + Clone,
    allowed: &[&str],
    span: usize,
) -> usize {
    let inside = zones.clone().filter(|zone| allowed.is_empty() || allowed.contains(zone));
    let replicas = zones.count();
    let lacking = span.min(replicas).saturating_sub(distinct(inside.clone()));
    lacking.max(replicas - inside.count())
}

/// How many of these hosts should be on other machines, once `added` replicas have joined them on machines of
/// their own. Where sharing is allowed, it still endangers overwrites.
pub(crate) fn shared_machines<'s>(
    cluster: &Cluster<'_>,
    hosts: impl Iterator<Item = &'s Site<'s>> + Clone,
    added: usize,
) -> usize {
    let is_data = || hosts.clone().all(|it| it.kind == PartitionKind::Data);
    let most = if !cluster.rules.several_replicas_per_machine {
        usize::MAX
    } else if cluster.state.has_shared_machine() && is_data() {
        cluster.state.data_machine_count()
    } else {
        return 0;
    };
    let machines = distinct(hosts.clone().map(|it| machine(it.addr)));
    (hosts.count() + added).min(most).saturating_sub(machines + added)
}

/// The number of different values among a few.
pub(crate) fn distinct<T: PartialEq>(values: impl Iterator<Item = T> + Clone) -> usize {
    let is_first = |(at, value): &(usize, T)| !values.clone().take(*at).any(|it| it == *value);
    values.clone().enumerate().filter(is_first).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_move_can_correct_both_a_wrong_zone_and_a_missing_one() {
        for (zones, moves) in
            [("a b c", 0), ("a b", 0), ("a a b", 1), ("a b x", 1), ("a a x", 2), ("x y z", 3)]
        {
            assert_eq!(misplaced(zones.split(' '), &["a", "b", "c"], 3), moves, "{zones}");
        }
    }
}
