//! Repairs data partitions whose record and raft group name different hosts, if switched on.

use super::replicas::{asked, commit_request, is_moving, start, stray};
use super::requests::{Requests, member_id, removal};
use crate::ids::{PartitionId, Term};
use crate::limits;
use crate::marks::Branch;
use crate::master::Master;
use crate::master::replicas::cleanup::still_leads;
use crate::model::{
    Actor, DataPartition, DecommissionStatus, Key, Leftover, Move, PartitionKind, Phase,
    RestoreReplica, Task,
};
use crate::mutants::mutant;
use crate::plan::autopilot::Targets;
use crate::plan::cluster::Cluster;
use crate::plan::moves::allowed;
use crate::plan::moves::gate::{self, Basis};
use crate::plan::moves::precedence::Rank;
use crate::plan::moves::replica_meta::Repair;
use crate::plan::placement::eligibility::{Chooser, NewReplica};
use crate::plan::placement::room::Incoming;
use crate::plan::volumes::fence;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};

/// Actor of these moves.
const ACTOR: &str = "replica meta repair";

/// One round over the partitions of volumes for which it is switched on.
pub(crate) async fn repair_replica_meta(master: &Master, term: Term) {
    let due = replica_meta_repairs(master);
    if due.is_empty() || !still_leads(master, term).await {
        return;
    }
    for (id, repair) in due {
        match repair_one(master, id, &repair, term).await {
            Ok(()) => {
                tracing::info!(
                    partition = id.0,
                    ?repair,
                    "hosts and raft members of a data partition match again"
                )
            }
            Err(why) => {
                tracing::info!(partition = id.0, ?repair, %why, "hosts and raft members of a data partition do not match: will retry")
            }
        }
    }
    master.moves.tell();
}

/// Has raft members removed that some replicas still count, but not the others nor the record. Such a
/// replica was down when the others removed the member by force.
pub(crate) async fn remove_forgotten_members(master: &Master, term: Term) {
    remove_forgotten_of(master, term, master.state().data_partitions.keys().copied()).await;
}

/// The same for these partitions only.
pub(super) async fn remove_forgotten_of(
    master: &Master,
    term: Term,
    ids: impl Iterator<Item = PartitionId> + Send,
) {
    let found = forgotten_members(&master.moment().view(&master.live().reports), ids);
    let none = found.is_empty() || mutant!("a replica goes on counting a member that left");
    if none || !still_leads(master, term).await {
        return;
    }
    for (id, addr) in found {
        if let Err(why) = repair_one(master, id, &Repair::Expel(addr), term).await {
            tracing::info!(partition = id.0, %why, "a replica still lists a removed raft member: will retry");
        }
    }
    master.moves.tell();
}

/// Such members of these partitions, as many as are worked on at a time.
pub fn forgotten_members(
    cluster: &Cluster<'_>,
    ids: impl Iterator<Item = PartitionId>,
) -> Vec<(PartitionId, String)> {
    ids.filter_map(|id| cluster.state.data_partitions.get(&id))
        .filter(|dp| !dp.is_discard)
        .filter_map(|dp| Some((dp.partition_id, allowed::forgotten_member(cluster, dp)?)))
        .filter(|(id, addr)| allowed::may_expel(cluster.state, *id, addr))
        .filter(|(id, addr)| {
            !cluster.state.leftovers.contains_key(&(PartitionKind::Data, *id, addr.clone()))
        })
        .take(limits::moves_at_a_time())
        .inspect(|_| Branch::MemberForgotten.reach())
        .collect()
}

/// The leftover that has a member removed from a raft group, and its replica kept as a backup.
pub fn unwanted_member(dp: &DataPartition, addr: &str, wall: i64, term: Term) -> Leftover {
    Leftover { force: true, ..stray(dp, addr, wall, term) }
}

/// A move is under way, and does not just wait for its next attempt.
pub(crate) fn changes_members(state: &State, id: PartitionId) -> bool {
    state.moves.get(&(PartitionKind::Data, id)).is_some_and(|mv| mv.phase != Phase::Waiting)
}

fn replica_meta_repairs(master: &Master) -> Vec<(PartitionId, Repair)> {
    let moment = master.moment();
    let state = &moment.state;
    let all = state.settings.enable_auto_dp_meta_repair;
    let mut live = master.live();
    let live = &mut *live;
    let volumes = state.volumes.values().filter(|volume| all || volume.enable_auto_meta_repair);
    let partitions = volumes.flat_map(|volume| state.data_partitions_of_volume(volume.id));
    let mut looked_at = false;
    let due = partitions.inspect(|_| looked_at = true).filter_map(|dp| {
        let repair = live.replica_meta.look(&moment.view(&live.reports), dp)?;
        Some((dp.partition_id, repair))
    });
    let most = usize::try_from(state.settings.effective_auto_dp_meta_repair_parallel_cnt())
        .unwrap_or(usize::MAX);
    let due: Vec<_> = due.take(most.min(limits::moves_at_a_time())).collect();
    if !looked_at {
        live.replica_meta.clear();
    }
    due
}

/// Begins one more replica of a data partition, on a node that the master chooses.
///
/// # Errors
/// Another change of its replicas is under way, or no node can take it.
pub(crate) async fn add_one(
    master: &Master,
    actor: &Actor,
    id: PartitionId,
) -> Result<(), ApiError> {
    let term = master.ready_term().ok_or(errors::NO_LEADER)?;
    let added = commit_request(master, actor, term, |it, txn| {
        // A copy may have ended since the caller found the partition incomplete.
        let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
        let volume = it.cluster.state.volumes.get(&dp.vol_id).ok_or(errors::VOL_NOT_EXISTS)?;
        if !allowed::lacks_replica(&dp, volume.dp_replica_num) {
            return Ok(());
        }
        it.claiming(txn, (id, Rank::of(actor, None), ""), |txn| start_adding(it, txn, id))
    });
    added.await?;
    master.moves.wake();
    Ok(())
}

/// The node is chosen within the transaction, so that the additions in flight count against its room.
fn start_adding(it: &Requests<'_>, txn: &mut Txn, id: PartitionId) -> Result<(), ApiError> {
    let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
    let (cluster, incoming) = (&it.cluster, Incoming::of(&it.cluster, None));
    let replica = NewReplica::data(cluster, Chooser::Drain, &dp, "").beside(cluster, &incoming);
    let to = &Targets::new(cluster).for_request((PartitionKind::Data, id), replica, &[])?;
    allowed::may_gain(cluster, &dp, to)?;
    let to = txn.data_node_by_addr(to).ok_or(errors::DATA_NODE_NOT_EXISTS)?.peer();
    let base = asked(&dp, it.actor, it.cluster.wall_secs, it.term);
    let mut mv = Move { task: Task::Add, phase: Phase::Joining, to: to.clone(), ..base };
    fence::prepare(&it.cluster, &mut mv, &to.addr);
    start(txn, mv).map_err(|()| busy())?;
    txn.put(DataPartition {
        restore_replica: RestoreReplica::FORBIDDEN,
        ..DataPartition::clone(&dp)
    });
    Ok(())
}

fn busy() -> ApiError {
    ApiError::internal("a replica is being moved")
}

async fn repair_one(
    master: &Master,
    id: PartitionId,
    repair: &Repair,
    term: Term,
) -> Result<(), ApiError> {
    let wall = master.env.wall().secs();
    let peers_before =
        master.state().data_partitions.get(&id).map(|dp| dp.peers.clone()).unwrap_or_default();
    master
        .commit(ACTOR, |state, txn| {
            let dp = txn.data_partition(id).ok_or(errors::DATA_PARTITION_NOT_EXISTS)?;
            let is_busy = match repair {
                Repair::Expel(addr) => !allowed::may_expel(state, id, addr),
                _ => is_moving(state, id),
            };
            if is_busy {
                return Err(busy());
            }
            let (moment, reports) = (master.moment_of(state), master.reports());
            let permit =
                |addr: &str| gate::permit(&moment.view(&reports), &dp, addr, Basis::Absent);
            let mut changed = DataPartition::clone(&dp);
            let left = |addr: &str| unwanted_member(&dp, addr, wall, term);
            match repair {
                Repair::TakeOff(addr) => {
                    // Its move compares the replicas, and asks again.
                    drop(permit(addr)?);
                    let from_id = member_id(&dp.peers, addr).unwrap_or_default();
                    if dp.decommission_status == DecommissionStatus::FAIL {
                        changed.reset_decommission();
                    }
                    changed.offline_peer_id = from_id.0;
                    let mv = removal(addr, from_id, asked(&dp, &Actor::task(ACTOR), wall, term));
                    start(txn, mv).map_err(|()| busy())?;
                }
                Repair::Expel(addr) => {
                    txn.expect_absent(
                        &Key::Leftover(PartitionKind::Data, id, addr.clone()).to_string(),
                    );
                    txn.put(left(addr));
                }
                Repair::Forget(addr) => {
                    let mut left = left(addr);
                    permit(addr)?.take_off(&mut changed, &mut left);
                    txn.put(left);
                }
                Repair::AddOne => {
                    return Requests::now(master, state, &Actor::task(ACTOR), term, |it| {
                        start_adding(it, txn, id)
                    });
                }
            }
            txn.put(changed);
            Ok(())
        })
        .await?;
    if let Repair::Forget(addr) = repair {
        let mut live = master.live();
        let reported = live.reports.data_partition_mut(id);
        reported.replicas.iter_mut().for_each(|replica| replica.local_peers.pin(&peers_before));
        reported.remove_replica(addr);
    }
    Ok(())
}
