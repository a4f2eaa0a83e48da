//! Keeps the space that priming reserves within what a disk has free.
//!
//! A data node reserves the whole size of a new replica that it reopens, until the copy has begun. While reservations
//! exceed the free space, it refuses new data for every partition on that disk. So a replica gets a size that fits.

use crate::cluster::Cluster;
use crate::cluster::capability::DISK_STATS;
use crate::ids::PartitionId;
use crate::limits::DATA_NODE_RESERVED;
use crate::model::{DataPartition, Move, Volume};
use crate::mutants::mutant;
use crate::placement::room::{Incoming, size_of};
use std::collections::BTreeMap;
use std::time::Duration;

/// Priming takes up to 18 s. The node then ends the reservation within 10 s, and reports that.
const HELD_FOR: Duration = Duration::from_secs(45);
/// For what clients write meanwhile.
const MARGIN: u64 = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    Enough,
    /// Enough once other reservations have ended.
    Taken,
    /// Too little even for one.
    Lacking,
}

fn fits(bytes: u64, free: u64) -> bool {
    bytes.saturating_add(MARGIN) <= free
}

/// The size of a new replica that will hold `used` bytes. An eighth of what is left then stays free for others.
fn size_within(whole: u64, used: u64, free: u64) -> u64 {
    // The target was chosen for having the reserve. An estimate of its free space can be lower.
    let spare = free.saturating_sub(used).max(DATA_NODE_RESERVED);
    whole.min(used.saturating_add(spare / 8 * 7))
}

/// The bytes that are available on a disk. A node before v3.5.1 reports only their sum, so they are estimated.
pub fn free_on(cluster: &Cluster<'_>, addr: &str, path: &str) -> Option<u64> {
    let report = cluster.data_node(addr);
    if DISK_STATS.is_missing(cluster.reports, addr) {
        let disks = cluster.state.data_node_by_addr(addr)?.all_disks.len();
        return Some(report.available / disks.max(1) as u64);
    }
    report.disk_stats.iter().find(|it| it.disk_path == path).map(|it| it.available)
}

struct Disk {
    /// Before the first of the reservations. Reports show them late, and never go below zero.
    free: u64,
    /// The size and the end of each.
    held: BTreeMap<PartitionId, (u64, Duration)>,
}

impl Disk {
    fn held(&self, now: Duration) -> u64 {
        let lasting = self.held.values().filter(|(_, until)| now < *until);
        lasting.map(|it| it.0).fold(0, u64::saturating_add)
    }

    fn free_without_held(&self, reported_free: u64, now: Duration) -> u64 {
        match self.held(now) {
            0 => reported_free,
            held => self.free.min(reported_free.saturating_add(held)),
        }
    }
}

/// The largest size that a node's disks allow for a new replica.
#[derive(Debug, PartialEq, Eq)]
pub struct Fit {
    pub bytes: u64,
    /// The disks that allow less.
    pub smaller_disks: Vec<String>,
}

/// What a move would reserve.
pub struct Claim {
    partition: PartitionId,
    /// The node and the path.
    disk: (String, String),
    bytes: u64,
    reported_free: u64,
    /// The report may include reservations that an earlier leader has caused.
    is_leader_new: bool,
}

impl Claim {
    /// `None` if the node does not report the disk.
    pub fn of(cluster: &Cluster<'_>, mv: &Move) -> Option<Self> {
        let (state, node) = (cluster.state, &mv.to.addr);
        let path = state.data_partitions.get(&mv.partition)?.disk_on(node)?;
        let whole = state.volumes.get(&mv.volume)?.data_partition_size;
        let replica = cluster.reports.data_partition(mv.partition).and_then(|it| it.replica(node));
        let replica = replica.filter(|it| !it.assumed);
        let bytes = replica.map_or(whole, |it| it.contents.total);
        // From its creation, the replica has reserved the bytes of its partition. Priming replaces that.
        let own = replica.map_or(0, |_| size_of(cluster, mv.partition));
        // An estimate is no reason to give a move up.
        let least = if DISK_STATS.is_missing(cluster.reports, node) {
            bytes.saturating_add(MARGIN)
        } else {
            0
        };
        Some(Self {
            partition: mv.partition,
            disk: (node.clone(), path.to_owned()),
            bytes,
            reported_free: free_on(cluster, node, path)?.saturating_add(own).max(least),
            is_leader_new: cluster.now < cluster.reports.since() + HELD_FOR,
        })
    }
}

/// Those that this leader has caused. Times are monotonic.
#[derive(Default)]
pub struct Reservations(BTreeMap<(String, String), Disk>);

impl Reservations {
    /// For a new replica of the partition on this node, on a disk that is not `avoided`.
    pub fn fit(
        &self,
        cluster: &Cluster<'_>,
        dp: &DataPartition,
        node: &str,
        avoided: &[String],
    ) -> Fit {
        let whole = cluster.state.volumes.get(&dp.vol_id).map_or(0, |it| it.data_partition_size);
        let incoming = Incoming::of(cluster, Some(dp.partition_id));
        let size_on = |path: &str| {
            let reported = free_on(cluster, node, path)
                .filter(|_| !mutant!("a replica has its whole size on a small disk"))?;
            let disk = self.0.get(&(node.to_owned(), path.to_owned()));
            let free = disk.map_or(reported, |it| it.free_without_held(reported, cluster.now));
            let free = free.saturating_sub(incoming.to(node, path));
            Some(size_within(whole, size_of(cluster, dp.partition_id), free))
        };
        let paths = cluster.data_node(node).disk_stats.iter().map(|it| &it.disk_path);
        let usable = paths.filter(|it| !avoided.contains(it));
        let sizes = Vec::from_iter(usable.filter_map(|it| Some((it, size_on(it)?))));
        let bytes = sizes.iter().map(|it| it.1).max().or_else(|| size_on("")).unwrap_or(whole);
        let smaller = sizes.into_iter().filter(|(_, size)| *size < bytes);
        Fit { bytes, smaller_disks: smaller.map(|it| it.0.clone()).collect() }
    }

    pub fn room(&mut self, claim: &Claim, now: Duration) -> Room {
        self.0.retain(|_, disk| {
            disk.held.retain(|_, (_, until)| now < *until);
            !disk.held.is_empty()
        });
        let (free, held) = match self.0.get(&claim.disk) {
            Some(disk) if disk.held.contains_key(&claim.partition) => return Room::Enough,
            Some(disk) => (disk.free_without_held(claim.reported_free, now), disk.held(now)),
            None => (claim.reported_free, 0),
        };
        if !fits(claim.bytes, free) && !claim.is_leader_new {
            Room::Lacking
        } else if fits(claim.bytes, free.saturating_sub(held))
            || mutant!("reservations never add up")
        {
            Room::Enough
        } else {
            Room::Taken
        }
    }

    pub fn add(&mut self, claim: Claim, now: Duration) {
        let first = Disk { free: claim.reported_free, held: BTreeMap::new() };
        let disk = self.0.entry(claim.disk).or_insert(first);
        disk.held.insert(claim.partition, (claim.bytes, now + HELD_FOR));
    }
}

/// The data nodes with a disk that takes new replicas, but less than a whole one of this volume.
pub fn small_nodes<'a>(cluster: &Cluster<'a>, volume: &Volume) -> Vec<&'a str> {
    let is_small = |free: u64| free > DATA_NODE_RESERVED && !fits(volume.data_partition_size, free);
    let nodes = cluster.state.data_nodes.values().map(|it| it.addr.as_str());
    nodes
        .filter(|it| cluster.data_node(it).disk_stats.iter().any(|it| is_small(it.available)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ReplicaDisk;
    use crate::wire::report::DiskStat;
    use crate::world::{World, data_addr, data_heartbeat, data_report};

    fn claim(partition: u64, reported_gib: u64) -> Claim {
        Claim {
            partition: PartitionId(partition),
            disk: Default::default(),
            bytes: 120 << 30,
            reported_free: reported_gib << 30,
            is_leader_new: false,
        }
    }

    #[test]
    fn a_new_replica_can_be_primed_and_holds_its_data() {
        let whole = 120 << 30;
        for (used, spare) in (0..120).flat_map(|used| (10..200).map(move |it| (used, it))) {
            let (used, free) = (used << 30, (used + spare) << 30);
            let size = size_within(whole, used, free);
            assert!(fits(size, free) && size > used, "{used} of {free}: {size}");
        }
        assert_eq!(size_within(whole, 0, 140 << 30), whole);
    }

    #[test]
    fn a_replica_has_room_for_priming_beside_its_own_reservation() {
        for (free, used) in [(100, 20), (160, 50), (70, 55), (500, 100)] {
            let (mut world, volume, mut dp) = World::with_data_partition(4);
            let to = data_addr(1, 4);
            let mut hear = |addr: &str, available: u64, replicas: &[_]| {
                let mut heartbeat = data_heartbeat(1000, 0, replicas);
                let disk = |path: &str, gib: u64| DiskStat {
                    disk_path: path.into(),
                    available: gib << 30,
                    ..DiskStat::default()
                };
                heartbeat.disk_stats = vec![disk("/disk1", available), disk("/b", 65)].into();
                world.hear_data(addr, heartbeat);
            };
            let mut report = data_report(&dp, true);
            report.used = used << 30;
            hear(&dp.hosts[0], 0, &[report.clone()]);
            hear(&to, free, &[]);
            let fit = Reservations::default().fit(&world.view(), &dp, &to, &[]);
            assert_eq!(fit.smaller_disks, ["/b"]);

            dp.hosts.push(to.clone());
            dp.replicas = vec![ReplicaDisk::new(&to, "/disk1")].into();
            world.put(dp.clone());
            (report.is_leader, report.used, report.total) = (false, 0, fit.bytes);
            report.disk_path = "/disk1".into();
            let mut heartbeat = data_heartbeat(1000, 0, &[report]);
            let available = (free - used) << 30;
            heartbeat.disk_stats =
                vec![DiskStat { disk_path: "/disk1".into(), available, ..DiskStat::default() }]
                    .into();
            world.hear_data(&to, heartbeat);
            let mut mv = Move { partition: dp.partition_id, volume: volume.id, ..Move::default() };
            mv.to.addr = to;
            let claim = Claim::of(&world.view(), &mv).unwrap();
            assert_eq!(Reservations::default().room(&claim, Duration::ZERO), Room::Enough);
        }
    }

    #[test]
    fn a_reservation_counts_once_whether_or_not_it_is_reported() {
        for (free, then) in [(250, Room::Enough), (200, Room::Taken), (100, Room::Lacking)] {
            let mut all = Reservations::default();
            all.add(claim(1, free), Duration::ZERO);
            for reported in [free, free.saturating_sub(120)] {
                assert_eq!(all.room(&claim(2, reported), Duration::ZERO), then);
                assert_eq!(all.room(&claim(1, reported), Duration::ZERO), Room::Enough);
            }
            assert_eq!(all.room(&claim(2, 121), HELD_FOR), Room::Enough);
        }
    }
}
