//! Adds, deletes and moves replicas of meta partitions on request.
//!
//! As with data replicas, the request waits for its move, which goes on after a time-out.

use super::decide;
use crate::ids::PartitionId;
use crate::limits;
use crate::master::Master;
use crate::master::moves::replicas::{commit_request, same_move, wait_for_move, wait_until_free};
use crate::model::{Actor, MetaPartition, Move, PartitionKey, PartitionKind, Task};
use crate::plan::autopilot::Targets;
use crate::plan::cluster::Cluster;
use crate::plan::moves::meta::allowed;
use crate::plan::placement::Selectors;
use crate::plan::schedule::meta_target;
use crate::view::moves::PlannedMove;
use crate::wire::peer::Peer;
use crate::wire::reply::{ApiError, errors};
use std::sync::Arc;
use std::time::Duration;

/// A request to add or delete a meta replica waits this long for another move to catch up.
pub const META_MOVE_WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A replica of a meta partition that is to move.
#[derive(Clone, Debug, Default)]
pub struct MetaMove {
    pub partition: PartitionId,
    pub from: String,
    /// The node that takes it; empty: any.
    pub to: String,
}

impl MetaMove {
    /// The text in which v3.5.3 wraps most errors.
    pub(super) fn wrapped(&self, mp: &MetaPartition, why: &ApiError) -> ApiError {
        let text = format!(
            "action[migrateMetaPartition] vol[{}],partition[{}],err[{why}]",
            mp.vol_name, self.partition
        );
        ApiError::internal(text).more_of(why)
    }

    /// Checks the move and chooses its target. The errors have v3.5.3's texts.
    pub(super) fn decide(
        &self,
        cluster: &Cluster<'_>,
        selectors: &mut Selectors,
    ) -> Result<Peer, ApiError> {
        let mp = cluster
            .state
            .meta_partitions
            .get(&self.partition)
            .ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        self.check(cluster, mp)?;
        let wrapped = |why: ApiError| self.wrapped(mp, &why);
        let given = (!self.to.is_empty()).then_some(self.to.as_str());
        let targets = &mut Targets::new(cluster);
        let to = meta_target::choose(cluster, selectors, targets, mp, (&self.from, given), &[])
            .map_err(wrapped)?;

        allowed::is_time(mp, cluster.wall_secs).map_err(wrapped)?;
        Ok(to)
    }

    pub(super) fn check(&self, cluster: &Cluster<'_>, mp: &MetaPartition) -> Result<(), ApiError> {
        self.check_hosts(mp)?;
        let from = &self.from;
        allowed::may_lose(cluster, mp, from, false).map_err(|why| self.wrapped(mp, &why))?;
        match cluster.state.meta_node_by_addr(from) {
            Some(_) => Ok(()),
            None => Err(self.wrapped(mp, &allowed::unknown(from))),
        }
    }

    fn check_hosts(&self, mp: &MetaPartition) -> Result<(), ApiError> {
        let MetaMove { partition, from, to } = self;
        if !mp.has_host(from) {
            return Err(ApiError::internal(format!(
                "migrateMetaPartition src [{from}] is not exist in mp({partition})"
            )));
        }
        if !to.is_empty() && mp.has_host(to) {
            let hosts = mp.hosts.join(" ");
            return Err(ApiError::internal(format!(
                "migrateMetaPartition target [{to}] is already exist in mp({partition}) hosts:[[{hosts}]]"
            )));
        }
        Ok(())
    }
}

/// Refuses a node that is a host already.
pub(super) fn is_new_host(mp: &MetaPartition, addr: &str) -> Result<(), ApiError> {
    match mp.has_host(addr) {
        true => {
            let (vol, id, hosts) = (&mp.vol_name, mp.partition_id, mp.hosts.join(" "));
            Err(ApiError::internal(format!(
                "vol[{vol}],mp[{id}] hosts[[{hosts}]] has contains host[{addr}]"
            )))
        }
        false => Ok(()),
    }
}

pub(super) fn moving() -> ApiError {
    ApiError::internal("a replica of the meta partition is already being moved")
        .more("see cfs-master ctl move list; to cancel the move: cfs-master ctl move cancel NUMBER")
}

/// Adds a replica of a meta partition. Returns when it is created; it catches up after that.
///
/// # Errors
/// The node cannot take it; another move of the partition is under way; the raft group or the
/// node refused, and nothing is left of it; or the outcome is not known, and it is undone or
/// finished later.
pub async fn add_meta_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let adds = |mv: &Move| mv.task == Task::Add && mv.to.addr == addr;
    if let Some(outcome) = same_move(master, (PartitionKind::Meta, id), adds, term).await {
        return outcome;
    }
    let mp = meta_partition_record(master, id)?;
    is_new_host(&mp, addr)?;
    wait_until_meta_free(master, id).await?;
    let number = commit_request(master, actor, term, |it, txn| it.add_meta(txn, id, addr)).await?;
    wait_for_move(master, (PartitionKind::Meta, id), number, term).await
}

/// Deletes the replica of a meta partition on a node. A node that is down is told later.
///
/// # Errors
/// The last deletion was within 5 minutes; too few live replicas are left; another move is
/// under way; the raft group refused; or the outcome is unknown, and the replica goes later.
pub async fn delete_meta_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
    force: bool,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let removes = |mv: &Move| mv.task == Task::Remove && mv.from == addr;
    if let Some(outcome) = same_move(master, (PartitionKind::Meta, id), removes, term).await {
        return outcome;
    }
    let mp = meta_partition_record(master, id)?;
    allowed::is_time(&mp, master.env.wall().secs())?;
    wait_until_meta_free(master, id).await?;
    let number =
        commit_request(master, actor, term, |it, txn| it.delete_meta(txn, id, addr, force)).await?;
    wait_for_move(master, (PartitionKind::Meta, id), number, term).await
}

/// Deletes a replica of a meta partition that has no quorum.
///
/// # Errors
/// No complete replica would stay, a node is too old, or another move is under way.
pub(crate) async fn force_out_meta_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    addr: &str,
) -> Result<(), ApiError> {
    let (term, key) = (master.ready_term().ok_or(errors::NO_LEADER)?, (PartitionKind::Meta, id));
    let removes = |mv: &Move| mv.raft_force && mv.from == addr;
    if let Some(outcome) = same_move(master, key, removes, term).await {
        return outcome;
    }
    let number =
        commit_request(master, actor, term, |it, txn| it.force_meta(txn, id, addr)).await?;
    wait_for_move(master, key, number, term).await
}

/// Adds a replica of a meta partition on the best node, in place of one that has left `from`.
///
/// # Errors
/// As [`add_meta_replica`].
pub(crate) async fn add_any_meta_replica(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
    from: &str,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    wait_until_meta_free(master, id).await?;
    // Within the transaction, the additions in flight count against the room of each node.
    let added = commit_request(master, actor, term, |it, txn| {
        let mp = txn.meta_partition(id).ok_or(errors::META_PARTITION_NOT_EXISTS)?;
        let (selectors, targets) = (&mut Selectors::default(), &mut Targets::new(&it.cluster));
        let to = meta_target::choose(&it.cluster, selectors, targets, &mp, (from, None), &[])?;
        it.add_meta(txn, id, &to.addr)
    });
    wait_for_move(master, (PartitionKind::Meta, id), added.await?, term).await
}

/// Moves a replica of a meta partition. Returns when the new replica is created. Once the old
/// one is removed, the move goes on until a node has the new one, even if this request fails.
///
/// # Errors
/// It may not leave; no node can take it; another move of the partition is under way; the raft
/// group or the node refused.
pub async fn migrate_meta_replica(
    master: &Master,
    actor: &Actor,
    request: &MetaMove,
) -> Result<(), ApiError> {
    migrate_meta_replica_to(master, actor, request, None).await
}

/// The same, if the planner has `planned` a node for the first attempt, or has found none.
pub(super) async fn migrate_meta_replica_to(
    master: &Master,
    actor: &Actor,
    request: &MetaMove,
    planned: Option<Result<String, ApiError>>,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let id = request.partition;
    let replaces = |mv: &Move| mv.task.is_decommission() && mv.from == request.from;
    if let Some(outcome) = same_move(master, (PartitionKind::Meta, id), replaces, term).await {
        return outcome;
    }
    let mp = meta_partition_record(master, id)?;
    request.check_hosts(&mp)?;
    wait_until_meta_free(master, id).await?;
    let first = match planned {
        Some(Ok(to)) => MetaMove { to, ..request.clone() },
        Some(Err(why)) => {
            let (moment, reports) = (master.moment(), master.reports());
            return request.check(&moment.view(&reports), &mp).and(Err(request.wrapped(&mp, &why)));
        }
        None => request.clone(),
    };
    let to = decide(master, term, |it| it.meta_target(&first))?;
    let number =
        commit_request(master, actor, term, |it, txn| it.migrate_meta(txn, request, &to)).await?;
    let done = wait_for_move(master, (PartitionKind::Meta, id), number, term).await;
    let state = master.state();
    done.map_err(|why| {
        state.meta_partitions.get(&id).map_or(why.clone(), |mp| request.wrapped(mp, &why))
    })
}

/// What each move would do now. Changes nothing, not even the selectors' memory.
pub fn preview_meta_moves(master: &Master, requests: &[MetaMove]) -> Vec<PlannedMove> {
    let moment = master.moment();
    let live = master.live();
    let cluster = moment.view(&live.reports);
    let mut selectors = live.selectors.clone();
    let mut one = |request: &MetaMove| {
        let decided =
            match moment.state.moves.contains_key(&(PartitionKind::Meta, request.partition)) {
                true => Err(moving()),
                false => request.decide(&cluster, &mut selectors),
            };
        let (to, outcome) = decided
            .map_or_else(|why| (String::new(), why.to_string()), |to| (to.addr, "move".to_owned()));
        PlannedMove { partition_id: request.partition.0, from: request.from.clone(), to, outcome }
    };
    requests.iter().map(&mut one).collect()
}

fn meta_partition_record(master: &Master, id: PartitionId) -> Result<Arc<MetaPartition>, ApiError> {
    master.state().meta_partitions.get(&id).cloned().ok_or(errors::META_PARTITION_NOT_EXISTS)
}

async fn wait_until_meta_free(master: &Master, id: PartitionId) -> Result<(), ApiError> {
    let key: PartitionKey = (PartitionKind::Meta, id);
    wait_until_free(master, META_MOVE_WAIT_TIMEOUT, |state| !state.moves.contains_key(&key))
        .await
        .map_err(|()| moving())
}

/// Ends the recovery of partitions without a move, which a v3.5.3 master left behind: when all
/// replicas are live and their highest inodes differ by less than 1000.
pub(crate) async fn end_meta_recoveries(master: &Master) {
    let moment = master.moment();
    let state = &moment.state;
    let over: Vec<PartitionId> = {
        let live = master.live();
        let cluster = moment.view(&live.reports);
        let still = state.meta_partitions.values().filter(|mp| {
            mp.is_recover && !state.moves.contains_key(&(PartitionKind::Meta, mp.partition_id))
        });
        still.filter(|mp| allowed::has_recovered(&cluster, mp)).map(|mp| mp.partition_id).collect()
    };
    for ids in over.chunks(limits::records_per_commit_max()) {
        let done = master.commit("meta partitions have recovered", |state, txn| {
            for id in ids {
                let moves = state.moves.contains_key(&(PartitionKind::Meta, *id));
                if let Some(mp) = txn.meta_partition(*id).filter(|mp| mp.is_recover && !moves) {
                    txn.put(MetaPartition { is_recover: false, ..MetaPartition::clone(&mp) });
                }
            }
            Ok(())
        });
        if let Err(why) = done.await {
            return tracing::info!(%why, "failed to commit the recovery of meta partitions: will retry");
        }
    }
}
