//! Decommissions that a Go master has stored: a new leader creates their moves.

use super::replicas::{asked, start, stray};
use crate::ids::Term;
use crate::limits;
use crate::master::Master;
use crate::model::{
    Actor, DataPartition, DecommissionStatus, DecommissionType, Leftover, Move, PartitionKind,
    Phase, RestoreReplica, Task,
};
use crate::mutants::mutant;
use crate::plan::moves::fields;
use crate::state::State;
use crate::wire::peer::Peer;

/// The step of v3.5.3 at which the new one of one or two replicas exists.
const COPYING: u32 = 2;

/// What becomes of a marked partition without a move.
enum Adopted {
    /// The decommission goes on as this move.
    Move(Box<Move>),
    /// The decommission is over: its fields are reset.
    Over,
}

/// Creates a move for every decommission under way.
pub(crate) async fn adopt_decommissions(master: &Master, term: Term) {
    let state = master.state();
    let wall = master.env.wall().secs();
    let orphans: Vec<_> = state
        .data_partitions_marked()
        .filter(|dp| adopt(&state, dp, wall, term).is_some())
        .cloned()
        .collect();
    for batch in orphans.chunks(limits::records_per_commit_max() / 2) {
        let done = master
            .commit("adopt decommissions", |state, txn| {
                for dp in batch {
                    let Some(dp) = txn.data_partition(dp.partition_id) else { continue };
                    let mut changed = DataPartition::clone(&dp);
                    match adopt(state, &dp, wall, term) {
                        Some(Adopted::Move(mv)) => {
                            if mv.phase == Phase::Waiting
                                && changed.decommission_status != DecommissionStatus::PAUSE
                            {
                                changed.decommission_status = DecommissionStatus::MARKED;
                            }
                            changed.restore_replica = RestoreReplica::FORBIDDEN;
                            if start(txn, *mv).is_ok() {
                                txn.put(changed);
                            }
                        }
                        Some(Adopted::Over) => {
                            fields::clear(&mut changed);
                            txn.put(changed);
                        }
                        None => continue,
                    }
                    left_behind(&dp, wall, term).into_iter().for_each(|left| txn.put(left));
                }
                Ok(())
            })
            .await;
        if let Err(why) = done {
            return tracing::warn!(%why, "failed to resume the decommissions of a v3.5.3 master: change the leader to retry");
        }
    }
}

/// v3.5.3 may have stopped between taking the old node off the record and having it delete its
/// replica.
fn left_behind(dp: &DataPartition, wall: i64, term: Term) -> Option<Leftover> {
    let addr = &dp.decommission_src_addr;
    let has_left = !addr.is_empty() && !dp.has_host(addr);
    (has_left && !mutant!("v3.5.3's unfinished deletion is forgotten"))
        .then(|| Leftover { force: dp.decommission_raft_force, ..stray(dp, addr, wall, term) })
}

fn adopt(state: &State, dp: &DataPartition, wall: i64, term: Term) -> Option<Adopted> {
    if state.moves.contains_key(&(PartitionKind::Data, dp.partition_id)) {
        return None;
    }
    let status = dp.decommission_status;
    let under_way = [
        DecommissionStatus::MARKED,
        DecommissionStatus::PREPARE,
        DecommissionStatus::RUNNING,
        DecommissionStatus::PAUSE,
    ];
    let rolls_back = status == DecommissionStatus::FAIL && dp.decommission_need_rollback;
    if status == DecommissionStatus::SUCCESS {
        return Some(Adopted::Over);
    }
    if !under_way.contains(&status) && !rolls_back {
        return None;
    }
    let node = |addr: &str| state.data_node_by_addr(addr);
    let to = node(&dp.decommission_dst_addr).map_or_else(Peer::default, |node| node.peer());
    let has_target = !to.addr.is_empty() && dp.has_host(&to.addr);
    // When v3.5.3 adds a replica by itself, it names a source, but nothing leaves that node.
    let adds = [DecommissionType::MANUAL_ADD_REPLICA, DecommissionType::AUTO_ADD_REPLICA]
        .contains(&dp.decommission_type);
    // v3.5.3 also queues a partition whose named target is one of its hosts already. That replica is no copy.
    let names_a_host = has_target
        && dp.has_host(&dp.decommission_src_addr)
        && dp.hosts.len() <= usize::from(dp.replica_num)
        && dp.special_replica_decommission_step < COPYING;
    if (adds && !has_target) || (!adds && names_a_host) {
        return Some(Adopted::Over);
    }
    let comes_first = dp.has_special_replica_num() && !dp.decommission_raft_force;
    let has_left = has_target
        && !dp.has_host(&dp.decommission_src_addr)
        && !mutant!("an old replica that has left is awaited");
    let task = match comes_first && !has_left {
        _ if adds => Task::Add,
        true => Task::Relay,
        false => Task::Replace,
    };
    let phase = match has_target {
        true if rolls_back => Phase::Retracting,
        true => Phase::Repairing,
        false => Phase::Waiting,
    };
    let from = if adds { String::new() } else { dp.decommission_src_addr.to_string() };
    let mv = Move {
        task,
        phase,
        failures: dp.decommission_retry.try_into().unwrap_or(0),
        error: dp.decommission_error_message.to_string(),
        from_id: node(&from).map(|node| node.id).unwrap_or_default(),
        from,
        to_given: dp.decommission_dst_addr_specify,
        to,
        to_set: dp.decommission_dst_node_set,
        raft_force: dp.decommission_raft_force,
        weight: dp.decommission_weight,
        why: "inherited from another master".into(),
        doubtful: true,
        ..asked(dp, &Actor::GoMaster, wall, term)
    };
    Some(Adopted::Move(Box::new(mv.with_fields_of(dp))))
}

#[cfg(test)]
mod tests {
    use super::{Adopted, adopt, left_behind};
    use crate::ids::Term;
    use crate::model::{DataPartition, DecommissionStatus, Move, Phase, Task};
    use crate::plan::world::{WALL, World, data_addr};

    const TERM: Term = Term(7);

    /// v3.5.3 was decommissioning the replica on the first node of a partition with these replicas.
    /// The fourth node is to take it, and these nodes are hosts by now.
    fn begun(replicas: u8, hosts: &[u64]) -> (World, DataPartition) {
        let mut world = World::one_zone(4);
        let mut volume = world.volume(8);
        volume.dp_replica_num = replicas;
        let mut dp = world.data_partition(&volume, 9);
        dp.hosts = hosts.iter().map(|i| data_addr(1, *i)).collect();
        dp.decommission_status = DecommissionStatus::RUNNING;
        dp.decommission_src_addr = data_addr(1, 1).into();
        dp.decommission_dst_addr = data_addr(1, 4).into();
        (world, dp)
    }

    fn adopted(world: &World, dp: &DataPartition) -> Option<Move> {
        match adopt(&world.state, dp, WALL, TERM) {
            Some(Adopted::Move(mv)) => Some(*mv),
            _ => None,
        }
    }

    #[test]
    fn a_decommission_of_v3_5_3_goes_on_where_it_stopped() {
        for (replicas, hosts, task, phase) in [
            (3, &[1, 2, 3][..], Task::Replace, Phase::Waiting),
            (3, &[2, 3], Task::Replace, Phase::Waiting),
            (3, &[2, 3, 4], Task::Replace, Phase::Repairing),
            (1, &[1], Task::Relay, Phase::Waiting),
            (1, &[1, 4], Task::Relay, Phase::Repairing),
            (1, &[4], Task::Replace, Phase::Repairing),
        ] {
            let (world, dp) = begun(replicas, hosts);
            let mv = adopted(&world, &dp).expect("a decommission under way");
            assert_eq!(
                (mv.task, mv.phase, mv.doubtful),
                (task, phase, true),
                "{replicas} {hosts:?}"
            );
        }
    }

    #[test]
    fn a_host_that_is_named_as_the_target_is_not_taken_for_a_copy() {
        for (replicas, hosts) in [(2, &[1, 4][..]), (3, &[1, 2, 4])] {
            for status in
                [DecommissionStatus::MARKED, DecommissionStatus::PREPARE, DecommissionStatus::FAIL]
            {
                let (world, mut dp) = begun(replicas, hosts);
                (dp.decommission_status, dp.decommission_need_rollback) = (status, true);
                let adopted = adopt(&world.state, &dp, WALL, TERM);
                assert!(matches!(adopted, Some(Adopted::Over)), "{hosts:?} {status:?}");
            }
        }
    }

    #[test]
    fn a_replica_off_the_record_is_deleted_by_the_next_master() {
        let left =
            |hosts: &[u64]| left_behind(&begun(3, hosts).1, WALL, TERM).map(|left| left.addr);
        assert_eq!(left(&[2, 3]), Some(data_addr(1, 1)));
        assert_eq!(left(&[2, 3, 4]), Some(data_addr(1, 1)));
        assert_eq!(left(&[1, 2, 3]), None);
    }
}
