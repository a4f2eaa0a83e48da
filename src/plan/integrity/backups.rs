//! Removed data replicas that stay on their nodes as backups, so that an operator can undo the removal.
//!
//! Nodes of v3.4.0 to v3.5.3 count the age of a backup from 1970, and so delete it within five minutes.
//! Heartbeats therefore give a node with a needed backup a timeout of [`HELD_FOR`], and the master has the
//! backups deleted. That request covers a whole disk, so it waits for the last backup there.

use crate::cluster::Cluster;
use crate::cluster::partition::live_hosts;
use crate::integrity::copies::is_complete;
use crate::model::{
    Backup, Backups, DataPartition, Leftover, Move, PartitionKind, Phase, Retention,
};
use crate::mutants::mutant;
use crate::state::State;
use crate::waits::ON_SLOW_DISK_AFTER;
use std::collections::BTreeSet;
use std::time::Duration;

pub const HELD_FOR: Duration = Duration::from_secs(200 * 365 * 86_400);
/// Backups of proven copies take at most one part in so many of a disk. More would mislead `balance`.
const DISK_PARTS: u64 = 100;
/// A restart so shortly before a removal may not have been reported.
const UNREPORTED_SECS: i64 = 20;

/// Has the leftover become a backup. `dp` still has the replica.
pub fn keep(left: &mut Leftover, dp: &DataPartition, retention: Retention, bytes: u64) {
    let Leftover { partition, since, .. } = *left;
    let backup = |disk: &str| Backup {
        partition,
        disk: disk.to_owned(),
        bytes,
        since,
        retention,
        is_released: false,
    };
    left.force = true;
    left.backup = dp.disk_on(&left.addr).map(backup);
}

/// After a restore, any node may have a needed backup that the records lack.
pub fn are_all_held(state: &State, wall_secs: i64) -> bool {
    let ended = state.scrubber().restored_at;
    let timeout = state.settings.effective_dp_backup_time_out().as_secs();
    (state.restored.is_some() || ended.is_some_and(|at| at.abs_diff(wall_secs) < timeout))
        && !mutant!("a restore forgets backups")
}

/// What all hosts have lost with their power leaves no difference to find.
fn have_all_restarted(cluster: &Cluster<'_>, backup: &Backup) -> bool {
    let has_restarted =
        |host: &String| cluster.data_node(host).start_time > backup.since - UNREPORTED_SECS;
    let (state, id) = (cluster.state, backup.partition);
    // The target of a later move has only what they have.
    let mv = state.moves.get(&(PartitionKind::Data, id));
    let copy = mv.and_then(|it| it.unverified());
    state
        .data_partitions
        .get(&id)
        .is_some_and(|dp| dp.hosts.iter().filter(|it| Some(it.as_str()) != copy).all(has_restarted))
}

pub fn is_needed(cluster: &Cluster<'_>, backup: &Backup) -> bool {
    let (state, id) = (cluster.state, backup.partition);
    let Some(dp) = state.data_partitions.get(&id).filter(|_| !backup.is_released) else {
        return false;
    };
    let age =
        Duration::from_secs(cluster.wall_secs.saturating_sub(backup.since).max(0).unsigned_abs());
    let mut sound = live_hosts(cluster, &**dp);
    sound.retain(|host| is_complete(state, (PartitionKind::Data, id), host));
    let is_unproven = backup.retention == Retention::UntilTimeout
        || sound.len() < dp.hosts.len()
        || state
            .moves
            .get(&(PartitionKind::Data, id))
            .is_some_and(|_| sound.len() < dp.replica_num.into())
        || state.damage.contains_key(&id)
        || state.scrubber().corrupt.0.contains_key(&id.0)
        || state.scrubber().overdue.due(dp).is_some()
        || have_all_restarted(cluster, backup);
    age < ON_SLOW_DISK_AFTER || (age < state.settings.effective_dp_backup_time_out() && is_unproven)
}

/// Marks those that are no longer needed, and forgets the nodes that have left the cluster.
pub fn release(cluster: &Cluster<'_>, backups: &mut Backups) {
    backups
        .0
        .retain(|addr, all| !all.is_empty() && cluster.state.data_node_by_addr(addr).is_some());
    for backup in backups.0.values_mut().flatten() {
        // A later copy inherits that loss, and its node shows no restart.
        if have_all_restarted(cluster, backup) {
            backup.retention = Retention::UntilTimeout;
        }
        backup.is_released = !is_needed(cluster, backup);
    }
}

/// The nodes and disks on which no backup is needed, or about to be made.
pub fn deletable(state: &State) -> BTreeSet<(String, String)> {
    let all = state
        .scrubber()
        .backups
        .0
        .iter()
        .flat_map(|(addr, all)| all.iter().map(move |it| (addr, it)));
    let disks = |is_released: bool| -> BTreeSet<(String, String)> {
        let those = all.clone().filter(|(_, it)| it.is_released == is_released);
        those.map(|(addr, it)| (addr.clone(), it.disk.clone())).collect()
    };
    &(&disks(true) - &disks(false)) - &upcoming(state)
}

fn old_disk<'a>(state: &'a State, mv: &Move) -> Option<&'a str> {
    state
        .data_partitions
        .get(&mv.partition)
        .filter(|_| mv.kind == PartitionKind::Data)?
        .disk_on(&mv.from)
}

/// The nodes and disks that may get a backup within a minute.
fn upcoming(state: &State) -> BTreeSet<(String, String)> {
    let moves =
        state.moves.values().filter(|mv| mv.phase == Phase::Leaving || mv.proof.may_be_unsynced);
    let moves = moves.filter_map(|mv| Some((mv.from.clone(), old_disk(state, mv)?.to_owned())));
    let left = state
        .leftovers
        .values()
        .filter_map(|it| Some((it.addr.clone(), it.backup.as_ref()?.disk.clone())));
    moves.chain(left).collect()
}

/// The nodes that must not delete backups by themselves.
pub fn holders(state: &State) -> BTreeSet<String> {
    let needed =
        state.scrubber().backups.0.iter().filter(|(_, all)| all.iter().any(|it| !it.is_released));
    needed.map(|(addr, _)| addr.clone()).chain(upcoming(state).into_iter().map(|it| it.0)).collect()
}

/// Whether the disk of the move's old replica has room for its backup.
pub fn has_room(cluster: &Cluster<'_>, mv: &Move) -> bool {
    let (state, disk) = (cluster.state, old_disk(cluster.state, mv));
    let stats = &cluster.data_node(&mv.from).disk_stats;
    let Some(stat) = stats.iter().find(|it| Some(&*it.disk_path) == disk) else { return true };
    let kept = state.scrubber().backups.0.get(&mv.from).into_iter().flatten();
    let kept = kept.filter(|it| it.disk == stat.disk_path).map(|it| it.bytes);
    let coming = state.moves.values().filter(|it| {
        it.from == mv.from
            && old_disk(state, it) == disk
            && (it.number == mv.number || it.proof.may_be_unsynced)
    });
    kept.chain(coming.map(|it| it.transfer.bytes_copied)).fold(0, u64::saturating_add)
        <= stat.total / DISK_PARTS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::world::{World, data_addr};

    #[test]
    fn a_disk_is_cleared_when_its_last_backup_is_no_longer_needed() {
        let (mut world, _, dp) = World::with_data_partition(4);
        let backup = |disk: &str, retention| Backup {
            partition: dp.partition_id,
            disk: disk.into(),
            since: world.wall(),
            retention,
            ..Backup::default()
        };
        let all = vec![
            backup("/a", Retention::UntilProven),
            backup("/b", Retention::UntilProven),
            backup("/b", Retention::UntilTimeout),
        ];
        let mut backups = Backups([(data_addr(1, 4), all)].into());
        // Seconds that pass, whether the hosts report, and the disks that may be cleared then.
        for (secs, are_up, expected) in [
            (599, true, ""),
            (3_600, false, ""),
            (1, true, "/a"),
            (6 * 86_400, true, "/a"),
            (86_400, true, "/a/b"),
        ] {
            world.pass(secs);
            if are_up {
                world.hear_data_partitions(&[&dp]);
            }
            release(&world.view(), &mut backups);
            world.put(crate::model::Scrub { backups: backups.clone(), ..Default::default() });
            let disks = String::from_iter(deletable(&world.state).into_iter().map(|it| it.1));
            assert_eq!(disks, expected, "{secs}");
        }
    }
}
