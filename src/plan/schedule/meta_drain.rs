//! Which replicas leave a meta node that is being drained, and where they go.

use crate::autopilot::{Refusal, Targets};
use crate::cluster::Cluster;
use crate::cluster::capability::may_copy;
use crate::cluster::meta_drains::plan_of;
use crate::cluster::partition::leader;
use crate::cluster::records::may_be_removed;
use crate::ids::PartitionId;
use crate::model::{FailedAttempt, MetaPartition, PartitionKind};
use crate::moves::meta::allowed;
use crate::placement::eligibility::{Chooser, NewReplica};
use crate::schedule::meta_plan;
use crate::waits::Reason;

/// For each replica that is still to leave the node, and has no move: its target, or what it waits for.
pub fn round(
    cluster: &Cluster<'_>,
    targets: &mut Targets<'_>,
    addr: &str,
) -> Vec<(PartitionId, Result<String, Reason>)> {
    let state = cluster.state;
    let plan = plan_of(state, addr).filter(|it| it.is_running());
    let waiting = state.meta_partitions_on(addr).filter(|mp| {
        !state.moves.contains_key(&(PartitionKind::Meta, mp.partition_id))
            && !plan.is_some_and(|it| meta_plan::was_tried(it, mp.partition_id))
    });
    let mut decide = |mp: &MetaPartition| {
        may_leave(cluster, mp, addr)?;
        target(cluster, targets, mp, (addr, &[])).map_err(|why| match why {
            Refusal::Busy => Reason::CopyLimit,
            Refusal::NoTarget(why) => Reason::NoTarget { why: why.to_string() },
        })
    };
    waiting.map(|mp| (mp.partition_id, decide(mp))).collect()
}

fn may_leave(cluster: &Cluster<'_>, mp: &MetaPartition, addr: &str) -> Result<(), Reason> {
    let state = cluster.state;
    let stays = |why: &str| Reason::MayNotLeave { node: addr.to_owned(), why: why.to_owned() };
    let is_going = state.volumes.get(&mp.vol_id).is_none_or(|it| may_be_removed(it));
    if is_going || state.volume_intents.contains_key(&mp.vol_id) {
        return Err(stays(&format!("volume {} is being created or deleted", mp.vol_name)));
    }
    if state.settings.forbid_mp_decommission {
        return Err(stays("ForbidMpDecommission is set"));
    }
    if mp.hosts.len() > usize::from(mp.replica_num) {
        return Err(stays(
            "the partition has a replica too many: remove one with cfs-master ctl partition remove-replica --meta",
        ));
    }
    if cluster.reports.presumes(cluster.now) || allowed::has_unheard_hosts(cluster, mp) {
        return Err(Reason::NewMasterLeader);
    }
    leader(cluster, mp).ok_or(Reason::NoLeader)?;
    allowed::may_lose(cluster, mp, addr, false)
        .and_then(|()| may_copy(cluster, mp, addr))
        .and_then(|()| allowed::is_time(mp, cluster.wall_secs))
        .map_err(|why| stays(why.explanation()))
}

/// Chooses the node for the replica that leaves `from` after these failed attempts, and counts its copy.
///
/// # Errors
/// None can take it now.
pub fn target(
    cluster: &Cluster<'_>,
    targets: &mut Targets<'_>,
    mp: &MetaPartition,
    (from, failed): (&str, &[FailedAttempt]),
) -> Result<String, Refusal> {
    let key = (PartitionKind::Meta, mp.partition_id);
    let replica = NewReplica::meta(cluster, Chooser::Drain, mp, from);
    let to = targets.for_drain(key, replica, failed).map_err(|refusal| match refusal {
        Refusal::NoTarget(why) => {
            Refusal::NoTarget(may_copy(cluster, mp, from).err().unwrap_or(why))
        }
        Refusal::Busy => Refusal::Busy,
    })?;
    targets.take(key);
    Ok(to)
}
