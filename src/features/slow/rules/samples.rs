//! Compares nodes and disks with their peers.
//!
//! A group of peers is pinged at one moment, so a stall of the master or of their common link makes none of them slow.

use crate::ids::PartitionId;
use crate::model::own::slow::Device;
use crate::model::{Duty, DutyMode, PartitionKind};
use crate::mutants::mutant;
use crate::plan::cluster::Cluster;
use crate::plan::cluster::capability::META_PING;
use crate::plan::cluster::records::record_of;
use crate::plan::placement::eligibility::Site;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The size of a group, unless its zone has too few nodes. No node is judged among fewer than the minimum.
const GROUP: usize = 6;
const GROUP_MIN: usize = 3;
/// A group without a bad sample is pinged in one of so many rounds.
const QUIET_ROUNDS: usize = 4;
/// Groups in one round, of those with bad samples and of the others.
const GROUPS_MAX: usize = 24;
/// A response is late if it takes this long, and so many times as long as those of the peers.
const LATE: Duration = Duration::from_millis(100);
const LATE_TIMES: u32 = 10;
/// A disk is overloaded if it is this busy, in percent, while its peers do half as much or more with ease.
const BUSY: f64 = 90.0;
const AT_EASE: f64 = 30.0;
/// The samples that are kept, and how many of them must be bad.
const WINDOW: usize = 20;
const BAD_PINGS: usize = 8;
const BAD_REPORTS: usize = 16;
/// Bad samples must span this time. A single stall of that length makes a node count as down instead.
const SPAN: Duration = Duration::from_secs(25);

#[derive(Clone)]
pub struct Peer {
    pub kind: PartitionKind,
    pub addr: String,
    /// One that it holds.
    pub partition: PartitionId,
}

#[derive(Default)]
struct Series {
    /// When each was taken, and whether it is bad.
    samples: VecDeque<(Duration, bool)>,
    /// The last bad sample that did not stand alone, or the last time at which it was down.
    troubled_at: Duration,
    /// The last bad sample, in words.
    detail: String,
}

impl Series {
    fn bad(&self) -> impl DoubleEndedIterator<Item = Duration> + '_ {
        self.samples.iter().filter(|it| it.1).map(|it| it.0)
    }
}

fn bad_needed(device: &Device) -> usize {
    if device.disk.is_empty() { BAD_PINGS } else { BAD_REPORTS }
}

/// Only devices with a bad sample or a mark have a series.
#[derive(Default)]
pub struct Samples {
    series: BTreeMap<Device, Series>,
    rounds: usize,
}

impl Samples {
    /// The groups to ping now.
    pub fn next_round(&mut self, cluster: &Cluster<'_>) -> Vec<Vec<Peer>> {
        let marked = cluster.reports.slow().current().map(|it| &it.device);
        for device in marked.clone() {
            self.series
                .entry(device.clone())
                .or_insert(Series { troubled_at: cluster.now, ..Series::default() });
        }
        self.series.retain(|device, it| {
            let kind = super::kind_of(cluster.state, device);
            if kind.is_none_or(|kind| {
                !cluster.reports.liveness(kind, &device.node, cluster.now).is_active()
            }) {
                *it = Series { troubled_at: cluster.now, ..Series::default() };
            }
            // One that is no longer sampled, such as a drained node, is no suspect either.
            it.samples.retain(|it| cluster.now < it.0 + SPAN * 2 * WINDOW as u32);
            it.bad().next().is_some() || marked.clone().any(|it| it == device)
        });
        self.rounds += 1;
        let is_watched = |group: &Vec<Peer>| {
            group.iter().any(|peer| self.series.keys().any(|it| it.node == peer.addr))
        };
        let (watched, quiet): (Vec<_>, Vec<_>) = groups(cluster).into_iter().partition(is_watched);
        let in_turn = |all: Vec<Vec<Peer>>, rounds_min: usize| {
            let rounds = all.len().div_ceil(GROUPS_MAX).max(rounds_min);
            all.into_iter().skip(self.rounds % rounds).step_by(rounds)
        };
        // Steering must not begin if other nodes are slow too. With fewer pings they would be noticed too late.
        let may_steer_soon = record_of(cluster.state).settings.mode(Duty::Slow) == DutyMode::On
            && self.series.keys().any(|device| marked.clone().all(|it| it != device));
        let quiet_rounds = if may_steer_soon { 1 } else { QUIET_ROUNDS };
        in_turn(watched, 1).chain(in_turn(quiet, quiet_rounds)).collect()
    }

    /// Takes the response times of a group, and the last reports of its disks.
    pub fn add(&mut self, cluster: &Cluster<'_>, group: &[(Peer, Duration)]) {
        for (at, (peer, took)) in group.iter().enumerate() {
            let Some(usual) = usual(group, at, |it| it.1) else { return };
            let is_late = *took >= LATE
                && (*took >= usual * LATE_TIMES || mutant!("nodes are slow without peers"));
            let detail = || {
                format!(
                    "pings took over {} ms, while its peers respond in {} ms",
                    LATE.as_millis(),
                    usual.as_millis().max(1)
                )
            };
            self.note((&peer.addr, ""), cluster.now, is_late.then(detail));
        }
        self.add_disks(
            cluster,
            group.iter().filter(|it| it.0.kind == PartitionKind::Data).map(|it| it.0.addr.as_str()),
        );
    }

    fn add_disks<'a>(
        &mut self,
        cluster: &Cluster<'a>,
        nodes: impl Iterator<Item = &'a str> + Clone,
    ) {
        let is_busy = |addr| cluster.data_node(addr).disk_stats.iter().any(|it| it.io_util >= BUSY);
        if self.series.is_empty() && !nodes.clone().any(is_busy) {
            return;
        }
        let mut disks = Vec::new();
        for addr in nodes {
            let report = cluster.data_node(addr);
            let Some((rates, at)) = report.disk_rates().zip(report.heard_at) else { continue };
            for it in report.disk_stats.iter() {
                let ops: f64 = rates
                    .iter()
                    .filter(|rate| rate.name == it.disk_path)
                    .map(|it| it.per_sec)
                    .sum();
                disks.push(((addr, it.disk_path.as_str()), at, it.io_util, ops));
            }
        }
        for (n, &(place, at, busy, ops)) in disks.iter().enumerate() {
            let peers = (busy >= BUSY)
                .then(|| usual(&disks, n, |it| it.2).zip(usual(&disks, n, |it| it.3)))
                .flatten();
            // Without operations on the peers, the counters may be turned off.
            let detail = peers.filter(|it| it.0 <= AT_EASE && it.1 > 0.0 && ops <= 2.0 * it.1).map(|(usual_busy, usual_ops)| {
                format!("reports had it {busy:.0} % busy at {ops:.0} operations/s, while its peers are {usual_busy:.0} % busy at {usual_ops:.0}")
            });
            self.note(place, at, detail);
        }
    }

    /// A sample with a detail is bad.
    fn note(&mut self, (node, disk): (&str, &str), at: Duration, detail: Option<String>) {
        let device = Device { node: node.into(), disk: disk.into() };
        if detail.is_none() && !self.series.contains_key(&device) {
            return;
        }
        let it = self.series.entry(device).or_default();
        if it.samples.back().is_some_and(|last| last.0 == at) {
            return;
        }
        it.samples.push_back((at, detail.is_some()));
        it.samples.drain(..it.samples.len().saturating_sub(WINDOW));
        if let Some(detail) = detail.filter(|_| it.bad().count() > 1) {
            (it.troubled_at, it.detail) = (at, detail);
        }
    }

    pub fn is_slow(&self, device: &Device, now: Duration) -> bool {
        self.series.get(device).is_some_and(|it| {
            let span = it.bad().next().zip(it.bad().next_back());
            it.bad().count() >= bad_needed(device)
                && span.is_some_and(|(first, last)| last >= first + SPAN && now < last + SPAN)
        })
    }

    /// Each with its evidence.
    pub fn slow(&self, now: Duration) -> impl Iterator<Item = (&Device, String)> {
        let slow = self.series.iter().filter(move |it| self.is_slow(it.0, now));
        slow.map(|(device, it)| {
            (device, format!("{} of {} {}", it.bad().count(), it.samples.len(), it.detail))
        })
    }

    /// Those that are slow, or halfway there.
    pub fn suspects(&self) -> impl Iterator<Item = &Device> {
        self.series
            .iter()
            .filter(|(device, it)| 2 * it.bad().count() >= bad_needed(device))
            .map(|it| it.0)
    }

    pub fn normal_secs(&self, device: &Device, now: Duration) -> u64 {
        self.series.get(device).map_or(0, |it| now.saturating_sub(it.troubled_at).as_secs())
    }
}

/// The median of all but one.
fn usual<T, V: PartialOrd + Copy>(all: &[T], without: usize, of: impl Fn(&T) -> V) -> Option<V> {
    let mut others: Vec<V> =
        all.iter().enumerate().filter(|it| it.0 != without).map(|it| of(it.1)).collect();
    others.sort_by(|a, b| a.partial_cmp(b).expect("JSON has no NaN"));
    (all.len() >= GROUP_MIN).then(|| others[others.len() / 2])
}

/// The nodes that are up and hold a replica, by kind, medium and zone. Small zones are pooled.
fn groups(cluster: &Cluster<'_>) -> Vec<Vec<Peer>> {
    let data = cluster
        .state
        .data_nodes
        .values()
        .map(|it| (Site::data(cluster, it), &cluster.data_node(&it.addr).partitions));
    let meta = cluster
        .state
        .meta_nodes
        .values()
        .filter(|it| !META_PING.is_missing(cluster.reports, &it.addr))
        .map(|it| (Site::meta(cluster, it), &cluster.meta_node(&it.addr).partitions));
    let mut zones: BTreeMap<_, Vec<Peer>> = BTreeMap::new();
    for (site, held) in data.chain(meta).filter(|it| it.0.liveness().is_active()) {
        let peer =
            held.first().map(|id| Peer { kind: site.kind, addr: site.addr.into(), partition: *id });
        zones.entry((site.pool, site.zone)).or_default().extend(peer);
    }
    for ((pool, zone), peers) in std::mem::take(&mut zones) {
        zones
            .entry((pool, if peers.len() < GROUP_MIN { "" } else { zone }))
            .or_default()
            .extend(peers);
    }
    let mut groups = Vec::new();
    for peers in zones.into_values().filter(|it| it.len() >= GROUP_MIN) {
        // Neighbours are often in one rack, and would be slow together.
        let count = (peers.len() / GROUP).max(1);
        groups.extend((0..count).map(|n| peers.iter().skip(n).step_by(count).cloned().collect()));
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::world::{World, data_addr, data_heartbeat};
    use crate::wire::report::{DiskStat, OpLog};

    /// Each of four nodes has a response time in ms, and a disk that is so busy at so many operations.
    fn slow(rounds: i32, of: impl Fn(u64) -> (u64, f64, i32)) -> Vec<String> {
        let (mut world, mut samples) = (World::one_zone(4), Samples::default());
        for round in 0..rounds {
            world.pass(2);
            let group = [1, 2, 3, 4].map(|node| {
                let ((millis, io_util, ops), addr, mut report) =
                    (of(node), data_addr(1, node), data_heartbeat(1000, 0, &[]));
                report.disk_stats =
                    vec![DiskStat { disk_path: "/d".into(), io_util, ..DiskStat::default() }]
                        .into();
                report.disk_op_logs =
                    vec![OpLog { name: "/d".into(), op: "Write".into(), count: ops * round }]
                        .into();
                world.hear_data(&addr, report);
                (
                    Peer { kind: PartitionKind::Data, addr, partition: PartitionId(1) },
                    Duration::from_millis(millis),
                )
            });
            samples.add(&world.view(), &group);
        }
        samples.slow(world.now).map(|it| it.0.to_string()).collect()
    }

    #[test]
    fn only_a_lasting_difference_from_the_peers_is_slowness() {
        let first = |odd| move |node| if node == 1 { odd } else { (1, 10.0, 100) };
        assert_eq!(slow(30, first((500, 10.0, 100))), ["10.1.1.1:17310"]);
        assert_eq!(slow(30, first((1, 99.0, 80))), ["10.1.1.1:17310 /d"]);
        assert_eq!(slow(9, first((1000, 99.0, 80))), [""; 0], "a stall");
        assert_eq!(slow(30, first((50, 99.0, 900))), [""; 0], "a busy node");
        assert_eq!(slow(30, |_| (500, 99.0, 100)), [""; 0], "a busy cluster");
        assert_eq!(
            slow(30, |node| (1, if node == 1 { 99.0 } else { 0.0 }, 0)),
            [""; 0],
            "no counters"
        );
    }
}
