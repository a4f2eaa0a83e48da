//! Whether a disk has room for a new data replica, beside those on their way to it.

use crate::cluster::Cluster;
use crate::ids::PartitionId;
use crate::integrity::copies::ended_within;
use crate::limits::DATA_NODE_RESERVED;
use crate::model::{DataPartition, Move, PartitionKind, Phase};
use crate::placement::eligibility::{Force, of_disk};
use crate::wire::node_error::NodeError;
use crate::wire::reply::{ApiError, Lack};
use crate::wire::report::DiskStat;
use std::collections::BTreeMap;
use std::time::Duration;

/// Bytes that moves have still to bring, by node and disk. Until its node has chosen the disk, a
/// replica counts for each one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Incoming(BTreeMap<(String, Option<String>), u64>);

/// The bytes of a data partition, as last reported.
pub fn size_of(cluster: &Cluster<'_>, id: PartitionId) -> u64 {
    cluster.reports.data_partition(id).map_or(0, |reported| reported.used())
}

/// A reservation has ended, and the node has reported that, this long after a step of its move.
pub(crate) const RESERVED_WITHIN: Duration = Duration::from_mins(2);

/// The node's refusal, or that of [`Incoming::full_disks`].
pub(crate) fn lacks_room(why: &ApiError) -> bool {
    NodeError::NoDiskSpace.is_in(&why.msg) || why.lacks(Lack::DiskSpace)
}

/// A small disk of this node, or of any that is not a host, may look full because of a move: while a new replica is
/// paused, its node reserves the whole size of a partition for it. The partition's own move counts after a restart.
pub fn may_be_reserved(cluster: &Cluster<'_>, dp: &DataPartition, node: Option<&str>) -> bool {
    let (state, wall) = (cluster.state, cluster.wall_secs);
    let is_lately = |at: i64| at.abs_diff(wall) < RESERVED_WITHIN.as_secs();
    let is_recent = |mv: &&Move| match mv.phase {
        Phase::Waiting if !mv.transfer.skips_priming => false,
        // An attempt that fails in the queue has reserved nothing.
        Phase::Waiting => {
            mv.steps.iter().rfind(|it| it.error.is_empty()).is_some_and(|it| is_lately(it.at))
        }
        Phase::Creating | Phase::Priming => true,
        _ => is_lately(mv.since),
    };
    // An end in the future was dated by a wrong clock.
    let ended = ended_within(state, RESERVED_WITHIN.as_secs() as i64, wall)
        .filter(|past| past.ended <= wall && past.last.phase != Phase::Waiting)
        .map(|past| &past.last);
    state.moves.values().map(|mv| &**mv).filter(is_recent).chain(ended).any(|mv| {
        let size = state.volumes.get(&mv.volume).map_or(0, |it| it.data_partition_size);
        let is_small = |disk: &DiskStat| disk.available <= size.saturating_add(DATA_NODE_RESERVED);
        mv.kind == PartitionKind::Data
            && (mv.partition != dp.partition_id || mv.transfer.skips_priming)
            && node.map_or(!dp.has_host(&mv.to.addr), |node| node == mv.to.addr)
            && cluster.data_node(&mv.to.addr).disk_stats.iter().any(is_small)
    })
}

/// The partition is not full.
pub fn has_free_space(cluster: &Cluster<'_>, id: PartitionId) -> bool {
    let total = cluster.reports.data_partition(id).and_then(|it| it.total());
    total.is_none_or(|total| total.saturating_sub(size_of(cluster, id)) > DATA_NODE_RESERVED)
}

impl Incoming {
    /// Of all moves but that of `except`.
    pub fn of(cluster: &Cluster<'_>, except: Option<PartitionId>) -> Self {
        let mut incoming = Self::default();
        let moves = cluster.state.moves.values();
        for mv in moves.filter(|mv| mv.kind == PartitionKind::Data && Some(mv.partition) != except)
        {
            let Some(to) = mv.unverified() else { continue };
            let new = cluster.reports.data_partition(mv.partition).and_then(|it| it.replica(to));
            let left =
                size_of(cluster, mv.partition).saturating_sub(new.map_or(0, |it| it.contents.used));
            let dp = cluster.state.data_partitions.get(&mv.partition);
            incoming.add(to, dp.and_then(|dp| dp.disk_on(to)), left);
        }
        incoming
    }

    pub fn add(&mut self, node: &str, disk: Option<&str>, bytes: u64) {
        let sum = self.0.entry((node.to_owned(), disk.map(str::to_owned))).or_default();
        *sum = sum.saturating_add(bytes);
    }

    pub(crate) fn to(&self, node: &str, disk: &str) -> u64 {
        let of = |disk| self.0.get(&(node.to_owned(), disk)).copied().unwrap_or_default();
        of(None).saturating_add(of(Some(disk.to_owned())))
    }

    /// The disks of a node that must not take a replica of this size.
    ///
    /// # Errors
    /// No disk of it has room.
    pub fn full_disks(
        &self,
        cluster: &Cluster<'_>,
        node: &str,
        bytes: u64,
    ) -> Result<Vec<String>, ApiError> {
        let (report, record) = (cluster.data_node(node), cluster.state.data_node_by_addr(node));
        let needed = bytes.saturating_add(DATA_NODE_RESERVED);
        let force = |disk| of_disk(record.map(|it| &**it), report, disk);
        let writable = report.disk_stats.iter().filter(|it| force(it) < Force::Binding);
        let free = |path: &str, available: u64| available.saturating_sub(self.to(node, path));
        let free: Vec<(&str, u64)> = match report.disk_stats.is_empty() {
            true => vec![("", free("", report.available))],
            false => {
                writable.map(|it| (&*it.disk_path, free(&it.disk_path, it.available))).collect()
            }
        };
        let most =
            free.iter().map(|(_, free)| *free).max().unwrap_or_default().min(report.available);
        // A new leader knows nothing of a node yet.
        if most <= needed && report.heard_at.is_some() {
            return Err(ApiError::internal(format!(
                "no disk has room for the replica on {node}: it needs {} GiB including the reserve, and {} GiB are free after counting incoming replicas",
                needed.div_ceil(1 << 30),
                most >> 30
            ))
            .for_lack_of(Lack::DiskSpace));
        }
        let is_clean = |path: &str| {
            report.disk_stats.iter().any(|it| it.disk_path == path && force(it) == Force::Waived)
        };
        let has_clean = free.iter().any(|(path, free)| *free > needed && is_clean(path));
        let avoided = free.into_iter().filter(|(path, free)| {
            !path.is_empty() && (*free <= needed || (has_clean && !is_clean(path)))
        });
        Ok(avoided.map(|it| it.0.to_owned()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::StepTaken;
    use crate::wire::report::DiskStat;
    use crate::world::{World, data_addr, data_heartbeat};

    const GIB: u64 = 1 << 30;

    fn with_full_disk() -> (World, String) {
        let (mut world, node) = (World::one_zone(1), data_addr(1, 1));
        let mut heartbeat = data_heartbeat(1000, 0, &[]);
        heartbeat.disk_stats = vec![DiskStat::default()].into();
        world.hear_data(&node, heartbeat);
        (world, node)
    }

    fn move_to(node: &str, phase: Phase) -> Move {
        let mut mv =
            Move { kind: PartitionKind::Data, partition: PartitionId(7), phase, ..Move::default() };
        mv.to.addr = node.to_owned();
        mv
    }

    #[test]
    fn only_a_move_that_began_and_has_just_ended_may_still_reserve_space() {
        let cases = [
            (Phase::Deleting, 10, true),
            (Phase::Deleting, 121, false),
            (Phase::Deleting, -10, false),
            (Phase::Waiting, 10, false),
        ];
        for (phase, ended_before, is_reserved) in cases {
            let (mut world, node) = with_full_disk();
            let last = move_to(&node, phase);
            let ended = world.wall() - ended_before;
            world.put(crate::model::PastMove {
                kind: last.kind,
                partition: last.partition,
                ended,
                last,
                ..Default::default()
            });
            let said = may_be_reserved(&world.view(), &DataPartition::default(), None);
            assert_eq!(said, is_reserved, "{phase:?}, {ended_before} s ago");
        }
    }

    #[test]
    fn failed_attempts_do_not_renew_the_reservation_of_a_restarted_move() {
        for (restarted_before, is_reserved) in [(10, true), (121, false)] {
            let (mut world, node) = with_full_disk();
            let since = world.wall();
            let restart = StepTaken { at: since - restarted_before, ..StepTaken::default() };
            let failure = StepTaken { at: since, error: "no target".into(), ..restart.clone() };
            let mut mv =
                Move { since, steps: vec![restart, failure], ..move_to(&node, Phase::Waiting) };
            mv.transfer.skips_priming = true;
            world.put(mv);
            let said = may_be_reserved(&world.view(), &DataPartition::default(), None);
            assert_eq!(said, is_reserved, "{restarted_before} s ago");
        }
    }

    #[test]
    fn a_disk_needs_room_for_the_partition_and_for_all_on_its_way() {
        let (mut world, node) = (World::one_zone(1), data_addr(1, 1));
        let disk = |path: &str, gib: u64| DiskStat {
            status: 2,
            disk_path: path.into(),
            available: gib * GIB,
            ..DiskStat::default()
        };
        let mut heartbeat = data_heartbeat(1000, 0, &[]);
        heartbeat.disk_stats = vec![disk("/a", 20), disk("/b", 260)].into();
        world.hear_data(&node, heartbeat);
        let full = |incoming: &Incoming, gib: u64| {
            incoming.full_disks(&world.view(), &node, gib * GIB).ok()
        };
        let mut incoming = Incoming::default();
        assert_eq!(full(&incoming, 9), Some(vec![]));
        assert_eq!(full(&incoming, 120), Some(vec!["/a".to_owned()]));
        incoming.add(&node, Some("/b"), 120 * GIB);
        assert_eq!(full(&incoming, 120), Some(vec!["/a".to_owned()]));
        incoming.add(&node, None, 10 * GIB);
        assert_eq!(full(&incoming, 120), None);
    }
}
