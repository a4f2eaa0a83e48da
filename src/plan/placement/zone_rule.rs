//! The zones in which a volume's replicas belong.

use crate::cluster::Cluster;
use crate::model::{MediaType, PartitionKind, Volume};
use std::collections::{BTreeMap, BTreeSet};

/// The zones that have nodes, whether these are up or not. Meta nodes have no medium.
#[derive(Clone, Default)]
pub struct ZoneMap<'a>(BTreeMap<(PartitionKind, MediaType), BTreeSet<&'a str>>);

/// What one volume asks of its partitions of one kind and medium. The default asks nothing.
#[derive(Default)]
pub struct ZoneRule<'a> {
    /// Empty: any.
    allowed: Vec<&'a str>,
    /// How many zones a partition spans, if it has as many replicas.
    span: usize,
}

impl<'a> ZoneMap<'a> {
    pub fn of(cluster: &Cluster<'a>) -> Self {
        let (mut map, legacy) = (Self::default(), cluster.rules.legacy_media_type);
        for node in cluster.state.data_nodes.values() {
            let of = (PartitionKind::Data, node.effective_media_type(legacy));
            map.0.entry(of).or_default().insert(node.effective_zone_name());
        }
        let meta = cluster.state.meta_nodes.values().map(|node| node.effective_zone_name());
        map.0.insert((PartitionKind::Meta, MediaType::UNSPECIFIED), meta.collect());
        map
    }

    /// Fault domains follow other rules.
    pub fn rule(
        &self,
        cluster: &Cluster<'_>,
        volume: &Volume,
        of: (PartitionKind, MediaType),
    ) -> ZoneRule<'a> {
        if cluster.rules.fault_domain {
            return ZoneRule::default();
        }
        let is_named = |zone: &&str| {
            volume.zone_name.is_empty() || super::names(&volume.zone_name).any(|it| it == *zone)
        };
        let allowed: Vec<&str> =
            self.0.get(&of).into_iter().flatten().copied().filter(is_named).collect();
        let most = if cluster.rules.fault_domain_zones == 3 { 3 } else { 2 };
        ZoneRule { span: if volume.cross_zone { allowed.len().min(most) } else { 0 }, allowed }
    }
}

impl ZoneRule<'_> {
    /// How many replicas must move for a partition in these zones to comply.
    pub fn violations<'z>(&self, zones: impl Iterator<Item = &'z str> + Clone) -> usize {
        let inside =
            zones.clone().filter(|zone| self.allowed.is_empty() || self.allowed.contains(zone));
        let replicas = zones.count();
        let lacking = self.span.min(replicas).saturating_sub(distinct(inside.clone()));
        lacking.max(replicas - inside.count())
    }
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
        let rule = ZoneRule { allowed: vec!["a", "b", "c"], span: 3 };
        for (zones, moves) in
            [("a b c", 0), ("a b", 0), ("a a b", 1), ("a b x", 1), ("a a x", 2), ("x y z", 3)]
        {
            assert_eq!(rule.violations(zones.split(' ')), moves, "{zones}");
        }
    }
}
