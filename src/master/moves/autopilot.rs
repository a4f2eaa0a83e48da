//! Writes a decision of the autopilot into a transaction. Its moves pass the same checks as an operator's.

use super::decommission::Marked;
use super::replicas::{asked, performing, start};
use super::requests::Requests;
use super::{Deletion, MetaMove};
use crate::model::{
    Actor, Autopilot, Cause, DataPartition, DecommissionType, Duty, Key, Move, PartitionKind,
    RestoreReplica, Task,
};
use crate::plan::autopilot::{Decision, Proposal};
use crate::plan::cluster::partition::{is_stuck, life, live_hosts};
use crate::plan::cluster::records::{generation, record_of};
use crate::plan::cluster::replica_life::Life;
use crate::plan::moves::mark::DecommissionRequest;
use crate::plan::moves::precedence::Rank;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};

/// As operators see them. The order of starts follows from `precedence::Rank` first.
const REPAIR_WEIGHT: i64 = 6;
const WEIGHT: i64 = 1;

fn outdated() -> ApiError {
    ApiError::internal("the metadata has changed since the plan")
}

impl Requests<'_> {
    /// Returns why moves were left out. `planned_on`: the records that the decision was made from.
    ///
    /// # Errors
    /// An operator has changed the autopilot or a maintenance window since.
    pub fn autopilot(
        &self,
        txn: &mut Txn,
        planned_on: &State,
        decision: &Decision,
    ) -> Result<Vec<ApiError>, ApiError> {
        let record = txn.read::<Autopilot>(&Key::Autopilot.to_string());
        if record != planned_on.autopilot || self.cluster.state.quiets != planned_on.quiets {
            return Err(outdated());
        }
        decision.record.iter().for_each(|record| txn.put(record.clone()));
        Ok(decision.moves.iter().filter_map(|it| self.propose(txn, planned_on, it).err()).collect())
    }

    fn propose(&self, txn: &mut Txn, planned_on: &State, it: &Proposal) -> Result<(), ApiError> {
        let ((kind, id), duty) = (it.key, it.cause.duty());
        let key = Key::Move(kind, id).to_string();
        let is_free = |txn: &mut Txn| txn.read::<Move>(&key).map_or(Ok(()), |_| Err(performing()));
        match kind {
            PartitionKind::Data => {
                let state = self.cluster.state;
                if txn.data_partition(id).as_ref() != planned_on.data_partitions.get(&id)
                    || state.damage.get(&id) != planned_on.damage.get(&id)
                {
                    return Err(outdated());
                }
                self.claiming(txn, (id, Rank::of_duty(duty), &it.from), |txn| {
                    is_free(txn).and_then(|()| self.propose_data(txn, it))
                })?
            }
            PartitionKind::Meta => {
                is_free(txn).and_then(|()| self.propose_meta(txn, planned_on, it))?
            }
        }
        if let Some(mv) = txn.read::<Move>(&key) {
            let mut mv = Move {
                duty: Some(duty),
                actor: Actor::Autopilot(duty),
                why: it.cause.text().to_owned(),
                to_disk: it.to_disk.clone(),
                ..Move::clone(&mv)
            };
            mv.origin.cause = Some(it.cause);
            txn.put(mv);
        }
        Ok(())
    }

    fn propose_meta(
        &self,
        txn: &mut Txn,
        planned_on: &State,
        it: &Proposal,
    ) -> Result<(), ApiError> {
        let id = it.key.1;
        let mp = txn
            .meta_partition(id)
            .filter(|mp| mp.hosts == planned_on.meta_partitions[&id].hosts)
            .ok_or_else(outdated)?;
        if it.cause.duty() != Duty::Heal && live_hosts(&self.cluster, &*mp).len() < mp.hosts.len() {
            return Err(outdated());
        }
        if it.to.is_empty() {
            return self.delete_meta(txn, id, &it.from, false).map(drop);
        }
        if it.from.is_empty() {
            return self.add_meta(txn, id, &it.to).map(drop);
        }
        let to = txn.meta_node_by_addr(&it.to).ok_or(errors::META_NODE_NOT_EXISTS)?.peer();
        self.migrate_meta(
            txn,
            &MetaMove { partition: id, from: it.from.clone(), to: it.to.clone() },
            &to,
        )
        .map(drop)
    }

    fn propose_data(&self, txn: &mut Txn, it: &Proposal) -> Result<(), ApiError> {
        let (id, wall) = (it.key.1, self.cluster.wall_secs);
        let mut dp = txn.data_partition(id).as_deref().cloned().ok_or_else(outdated)?;
        if it.from.is_empty() {
            return self.add_replica(txn, dp, &it.to);
        }
        if it.cause == Cause::MoreReplicas {
            if live_hosts(&self.cluster, &dp).len() < dp.hosts.len() {
                return Err(outdated());
            }
            return self.delete_data(txn, id, &it.from, Deletion::default()).map(drop);
        }
        if it.to.is_empty() && is_stuck(&self.cluster, &dp, &it.from) {
            return self.delete_data(txn, id, &it.from, Deletion::default()).map(drop);
        }
        // The planner proposes that only where the operator has allowed it.
        let raft_force = dp.hosts.len() == 2 && life(&self.cluster, &dp, &it.from) == Life::Dead;
        if raft_force && !record_of(self.cluster.state).healing.heals_pairs {
            return Err(outdated());
        }
        // Nodes copy from the first host.
        dp.hosts.edit(|hosts| hosts.sort_by_key(|host| *host != it.source));
        txn.put(dp);
        let request = DecommissionRequest {
            from: it.from.clone(),
            to: it.to.clone(),
            weight: if it.cause.duty() == Duty::Heal { REPAIR_WEIGHT } else { WEIGHT },
            raft_force,
            // The type for automatic moves would force a raft group that has no leader.
            kind: DecommissionType::MANUAL,
            term: generation(wall),
            condition: format!("autopilot_dp({id})"),
            verifies_bytes: matches!(it.cause, Cause::DiskBroken | Cause::Damaged),
            ..DecommissionRequest::default()
        };
        match self.decommission(txn, id, &request) {
            Marked::Refused(why) | Marked::Performing { why, .. } => Err(why),
            Marked::Queued(_) | Marked::Resumed { .. } => Ok(()),
        }
    }

    /// Without a target, the partition has the replicas that its volume wants, and only counts them.
    fn add_replica(&self, txn: &mut Txn, mut dp: DataPartition, to: &str) -> Result<(), ApiError> {
        if to.is_empty() {
            let wanted = txn.volume(dp.vol_id).ok_or(errors::VOL_NOT_EXISTS)?.dp_replica_num;
            dp.raise_replica_num(wanted);
            if dp.hosts.len() == usize::from(wanted) {
                dp.replica_num = wanted;
            }
        } else {
            let to = txn.data_node_by_addr(to).ok_or(errors::DATA_NODE_NOT_EXISTS)?.peer();
            let base = asked(&dp, self.actor, self.cluster.wall_secs, self.term);
            start(txn, Move { task: Task::Add, to, to_given: true, weight: WEIGHT, ..base })
                .map_err(|()| performing())?;
            dp.restore_replica = RestoreReplica::FORBIDDEN;
        }
        txn.put(dp);
        Ok(())
    }
}
