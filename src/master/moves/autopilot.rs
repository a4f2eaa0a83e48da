//! Writes a decision of the autopilot into a transaction. Its moves pass the same checks as an operator's.

use super::decommission::Marked;
use super::replicas::{asked, performing, start};
use super::requests::Requests;
use super::MetaMove;
use crate::model::{
    Autopilot, DataPartition, DecommissionType, Duty, Key, Move, PartitionKind, RestoreReplica,
    Task,
};
use crate::plan::autopilot::{Cause, Decision, Proposal};
use crate::plan::moves::mark::DecommissionRequest;
use crate::plan::partition::live_hosts;
use crate::state::{State, Txn};
use crate::wire::reply::{errors, ApiError};

/// A repair starts before an operator's decommission, and any other move after it.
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
        if txn.read::<Move>(&key).is_some() {
            return Err(performing());
        }
        match kind {
            PartitionKind::Data => self.propose_data(txn, planned_on, it)?,
            PartitionKind::Meta => self.propose_meta(txn, planned_on, it)?,
        }
        if let Some(mv) = txn.read::<Move>(&key) {
            txn.put(Move {
                duty: Some(duty),
                actor: format!("autopilot: {}", duty.text()),
                why: it.cause.text().to_owned(),
                to_disk: it.to_disk.clone(),
                ..Move::clone(&mv)
            });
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

    fn propose_data(
        &self,
        txn: &mut Txn,
        planned_on: &State,
        it: &Proposal,
    ) -> Result<(), ApiError> {
        let (id, wall) = (it.key.1, self.cluster.wall_secs);
        let is_as_planned = |dp: &DataPartition| {
            *dp == *planned_on.data_partitions[&id]
                && self.cluster.state.damage.get(&id) == planned_on.damage.get(&id)
        };
        let mut dp = txn
            .data_partition(id)
            .as_deref()
            .cloned()
            .filter(is_as_planned)
            .ok_or_else(outdated)?;
        if it.from.is_empty() {
            return self.add_replica(txn, dp, &it.to);
        }
        // Nodes copy from the first host.
        dp.hosts.edit(|hosts| hosts.sort_by_key(|host| *host != it.source));
        txn.put(dp);
        let request = DecommissionRequest {
            from: it.from.clone(),
            to: it.to.clone(),
            weight: if it.cause.duty() == Duty::Heal { REPAIR_WEIGHT } else { WEIGHT },
            // The type for automatic moves would force a raft group that has no leader.
            kind: DecommissionType::MANUAL,
            term: wall.max(0).unsigned_abs(),
            condition: format!("autopilot_dp({id})"),
            verifies_bytes: matches!(it.cause, Cause::DiskBroken | Cause::Damaged),
            ..DecommissionRequest::default()
        };
        match self.decommission(txn, id, &request) {
            Marked::Refused(why) | Marked::Performing { why, .. } => Err(why),
            Marked::Queued(_) | Marked::Resumed { .. } => Ok(()),
        }
    }

    /// Without a target, a spare replica becomes a regular one.
    fn add_replica(&self, txn: &mut Txn, mut dp: DataPartition, to: &str) -> Result<(), ApiError> {
        if to.is_empty() {
            dp.raise_replica_num(
                txn.volume(dp.vol_id).ok_or(errors::VOL_NOT_EXISTS)?.dp_replica_num,
            );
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
