//! T6: every acknowledged write is on every replica that the masters count as complete. T7: a move
//! takes no replica off a healthy node before the new one is complete.

use super::Violation;
use crate::checks::Invariant;
use crate::nodes::Kind;
use cfs_master::model::{Move, PartitionKey, PartitionKind, Phase};
use cfs_master::state::State;

/// The hosts of a partition, without the one whose replica a move has not verified yet.
pub fn counted(state: &State, key @ (kind, id): PartitionKey) -> Vec<String> {
    let hosts = match kind {
        PartitionKind::Data => state.data_partitions.get(&id).map(|dp| dp.hosts.to_vec()),
        PartitionKind::Meta => state.meta_partitions.get(&id).map(|mp| mp.hosts.to_vec()),
    };
    let is_unverified =
        |mv: &&Move| !matches!(mv.phase, Phase::Waiting | Phase::Electing | Phase::Leaving);
    let new = state.moves.get(&key).map(|mv| &**mv).filter(is_unverified);
    let is_new = |host: &String| new.is_some_and(|mv| mv.to.addr == *host);
    hosts.into_iter().flatten().filter(|host| !is_new(host)).collect()
}

/// The master has declared the new data replica verified. It counts only once it is on disk.
pub fn is_declared_verified(mv: &Move) -> bool {
    mv.settling.evidence.is_some()
}

/// T6. `lost` says what a replica lacks.
pub fn are_complete(
    (kind, id): PartitionKey,
    counted: &[String],
    lost: impl Fn(Kind, &str) -> Option<String>,
) -> Result<(), Violation> {
    super::ran("copies");
    let kind = if kind == PartitionKind::Data { Kind::Data } else { Kind::Meta };
    match counted.iter().find_map(|host| Some((host, lost(kind, host)?))) {
        Some((host, what)) => Err(Violation::new(
            Invariant::T6,
            format!(
                "{host} counts as a complete replica of {kind:?} partition {id}, and lacks {what}"
            ),
        )),
        None => Ok(()),
    }
}

/// T7, for a move whose old replica was counted a moment ago, in a cluster without faults.
pub fn old_one_stays(mv: &Move, counted: &[String]) -> Result<(), Violation> {
    super::ran("copies");
    // Nothing counts of a partition whose volume was deleted.
    let has_left = !counted.is_empty() && !counted.contains(&mv.from);
    match mv.task.is_decommission() && !mv.raft_force && has_left {
        true => Err(Violation::new(
            Invariant::T7,
            format!(
                "{} has left partition {} before the new replica is complete",
                mv.from, mv.partition
            ),
        )),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::PartitionId;
    use cfs_master::model::Task;

    #[test]
    fn a_lost_write_and_a_replica_that_leaves_first_are_seen() {
        let (key, hosts) =
            ((PartitionKind::Data, PartitionId(7)), ["a".to_owned(), "b".to_owned()]);
        let lost = |_, host: &str| (host == "b").then(|| "extent 1025".to_owned());
        assert_eq!(are_complete(key, &hosts[..1], lost), Ok(()));
        assert_eq!(are_complete(key, &hosts, lost).unwrap_err().invariant, Invariant::T6);
        let mv = Move { task: Task::Replace, from: "b".into(), ..Move::default() };
        assert_eq!(old_one_stays(&mv, &hosts), Ok(()));
        assert_eq!(old_one_stays(&mv, &hosts[..1]).unwrap_err().invariant, Invariant::T7);
    }
}
