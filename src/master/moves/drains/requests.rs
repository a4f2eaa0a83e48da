//! Writes the moves of drains into a transaction, for the leader and for rehearsals. No I/O.

use crate::ids::PartitionId;
use crate::master::moves::MetaMove;
use crate::master::moves::decommission::Marked;
use crate::master::moves::displace::read_move;
use crate::master::moves::requests::Requests;
use crate::model::cubefs::balance::status;
use crate::model::{
    Actor, BalancePlan, DecommissionDisk, EmptyNode, IgnoredPartition, Key, PartitionKind,
};
use crate::plan::autopilot::Targets;
use crate::plan::cluster::meta_drains;
use crate::plan::moves::drain::disk;
use crate::plan::moves::precedence::Rank;
use crate::plan::schedule::meta_drain::round;
use crate::plan::schedule::meta_plan;
use crate::state::Txn;

/// The partitions of a disk that did not simply get a move.
#[derive(Default)]
pub(crate) struct Queued {
    /// Another replica of theirs moves first.
    pub skipped: Vec<IgnoredPartition>,
    /// Their paused moves continue, and these nodes have to resume their repairs.
    pub repairs: Vec<(PartitionId, String)>,
}

impl Requests<'_> {
    /// Queues the moves of these partitions off the disk.
    pub(crate) fn drain_disk(
        &self,
        txn: &mut Txn,
        disk: &DecommissionDisk,
        ids: &[PartitionId],
    ) -> Queued {
        let mut queued = Queued::default();
        for &id in ids {
            let request = disk::request_for(disk, id);
            let rank = Rank::of_drain(&self.cluster, disk, id);
            match self.decommission_at(rank, txn, id, &request) {
                Marked::Queued(None) => {}
                Marked::Performing { same_source: true, .. } => disk::adopt(txn, disk, id),
                Marked::Resumed { repairs_on } => {
                    queued.repairs.extend(repairs_on.map(|on| (id, on)))
                }
                // Beside another move it is skipped: a failure would overwrite that move's marks.
                Marked::Refused(why) if read_move(txn, id).is_none() => {
                    disk::fail_partition(txn, disk, id, &why)
                }
                Marked::Queued(Some(why))
                | Marked::Performing { why, .. }
                | Marked::Refused(why) => {
                    let err_msg = why.to_string();
                    queued.skipped.push(IgnoredPartition {
                        partition_id: id,
                        err_msg,
                        ..Default::default()
                    });
                }
            }
        }
        queued
    }

    /// Starts the moves that the planner has for a meta node, if it is to be emptied, and updates its plan.
    /// Returns whether it has written anything.
    pub(crate) fn drain_meta_node(&self, txn: &mut Txn, addr: &str) -> bool {
        let (cluster, state) = (&self.cluster, self.cluster.state);
        // Reading the goal's records makes a change of them conflict with these moves.
        let plan = txn.read::<BalancePlan>(&Key::BalancePlan.to_string());
        txn.read::<EmptyNode>(&Key::EmptyNode(addr.to_owned()).to_string());
        if !meta_drains::goals(state).contains(addr) {
            return false;
        }
        let requests = Requests { actor: &Actor::MetaDrain, ..*self };
        let mut started = Vec::new();
        for (partition, target) in round(cluster, &mut Targets::new(cluster), addr) {
            let to = target.ok().and_then(|to| state.peer(PartitionKind::Meta, &to));
            let request = MetaMove { partition, from: addr.to_owned(), to: String::new() };
            match to.map(|to| requests.migrate_meta(txn, &request, &to).map(|_| to.addr)) {
                Some(Ok(to)) => started.push((partition, to)),
                Some(Err(why)) => {
                    tracing::info!(partition = partition.0, addr, %why, "move of a drain refused")
                }
                None => {}
            }
        }
        let Some(plan) = plan.filter(|it| it.is_running() && it.drained_node() == Some(addr))
        else {
            return !started.is_empty();
        };
        let next = meta_plan::followed(cluster, &plan, addr, &started);
        if next.status == status::DONE && txn.meta_node_by_addr(addr).is_some() {
            txn.put(meta_drains::removal(addr, &Actor::MetaDrain, cluster.wall_secs, self.term));
        }
        let has_changed = next != *plan;
        if has_changed {
            txn.put(next);
        }
        has_changed || !started.is_empty()
    }
}
