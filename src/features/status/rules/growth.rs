//! How fast each zone fills.

use crate::model::PartitionKind;
use crate::plan::cluster::Cluster;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SAMPLE_SECS: u64 = 60;
const KEPT_SECS: i64 = 7 * 86_400;
const POINTS_MAX: usize = 32;
/// With fewer there is no forecast.
const POINTS_MIN: usize = 10;

/// The data nodes or the meta nodes of a zone. Bytes are those of the nodes that are up.
#[derive(Clone, Copy, Default)]
pub struct Usage {
    pub nodes: usize,
    pub up: usize,
    pub used: u64,
    pub reserved: u64,
    pub total: u64,
    /// A node with replicas is not counted.
    is_partial: bool,
}

pub fn usage<'a>(cluster: &Cluster<'a>) -> BTreeMap<(&'a str, PartitionKind), Usage> {
    let mut all: BTreeMap<_, Usage> = BTreeMap::new();
    for (kind, addr, zone) in cluster.nodes() {
        let it = all.entry((zone, kind)).or_default();
        it.nodes += 1;
        if !cluster.reports.liveness(kind, addr, cluster.now).is_active() {
            it.is_partial |= cluster.state.data_partition_count_on(addr)
                + cluster.state.meta_partition_count_on(addr)
                > 0;
            continue;
        }
        let (data, meta) = (cluster.data_node(addr), cluster.meta_node(addr));
        let (used, total) =
            if kind == PartitionKind::Data { data.net_space() } else { (meta.used, meta.total) };
        it.up += 1;
        it.used = it.used.saturating_add(used);
        it.reserved = it.reserved.saturating_add(data.reserved_bytes());
        it.total = it.total.saturating_add(total);
    }
    all
}

/// Unix seconds and used bytes, spread evenly over up to a week.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Trend(Vec<(i64, u64)>);

impl Trend {
    fn add(&mut self, now: i64, used: u64) {
        if self.0.last().is_some_and(|it| it.0.abs_diff(now) < SAMPLE_SECS) {
            return;
        }
        self.0.retain(|it| (now.saturating_sub(KEPT_SECS)..now).contains(&it.0));
        self.0.push((now, used));
        if self.0.len() > POINTS_MAX {
            let crowded = (1..POINTS_MAX).min_by_key(|at| self.0[at + 1].0 - self.0[at - 1].0);
            self.0.remove(crowded.unwrap_or_default());
        }
    }

    /// Bytes a second, and over how many seconds. It is the median slope between all points, which a spike does not move.
    pub fn slope(&self) -> Option<(f64, u64)> {
        let points = Some(&self.0).filter(|it| it.len() >= POINTS_MIN)?;
        let pairs =
            points.iter().enumerate().flat_map(|(at, b)| points[..at].iter().map(move |a| (a, b)));
        let mut slopes: Vec<f64> =
            pairs.map(|(a, b)| (b.1 as f64 - a.1 as f64) / a.0.abs_diff(b.0) as f64).collect();
        slopes.sort_by(f64::total_cmp);
        Some((slopes[slopes.len() / 2], points[0].0.abs_diff(points.last()?.0)))
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Growth(BTreeMap<String, BTreeMap<PartitionKind, Trend>>);

impl Growth {
    pub fn sample(&mut self, cluster: &Cluster<'_>) {
        let all = usage(cluster);
        self.0.retain(|zone, kinds| kinds.keys().any(|kind| all.contains_key(&(zone, *kind))));
        for ((zone, kind), it) in all.into_iter().filter(|it| !it.1.is_partial && it.1.total > 0) {
            self.0
                .entry(zone.to_owned())
                .or_default()
                .entry(kind)
                .or_default()
                .add(cluster.wall_secs, it.used);
        }
    }

    pub fn of(&self, zone: &str, kind: PartitionKind) -> Option<&Trend> {
        self.0.get(zone)?.get(&kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_week_of_growth_is_kept_in_few_points_and_a_spike_is_ignored() {
        let (mut trend, end) = (Trend::default(), 2 * KEPT_SECS);
        for at in (0..end).step_by(60) {
            assert!(at > 600 || trend.slope().is_some() == (at == 600));
            trend.add(at, 5 * at as u64 + if at > end - 7_200 { 1 << 40 } else { 0 });
        }
        let (slope, secs) = trend.slope().unwrap();
        assert!(
            slope == 5.0
                && (6 * 86_400..=7 * 86_400).contains(&secs)
                && trend.0.len() <= POINTS_MAX
        );
    }
}
