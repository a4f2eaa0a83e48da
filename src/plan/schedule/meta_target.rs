//! Chooses the meta node that takes a replica.

use crate::autopilot::{Refusal, Targets};
use crate::cluster::capability::may_copy;
use crate::cluster::{Cluster, meta_drains};
use crate::model::{FailedAttempt, MetaPartition, Move, PartitionKind};
use crate::moves::MoveChange;
use crate::moves::meta::allowed;
use crate::placement::Selectors;
use crate::placement::eligibility::{Chooser, NewReplica, Room};
use crate::placement::meta_size::MetaSizes;
use crate::schedule::meta_drain::target;
use crate::waits::Reason;
use crate::wire::peer::Peer;
use crate::wire::reply::ApiError;

/// The first change of a queued move, which follows a failed attempt.
///
/// # Errors
/// It stays in the queue.
pub fn admit(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    targets: &mut Targets<'_>,
    mp: &MetaPartition,
    mv: &Move,
) -> Result<MoveChange, Reason> {
    let named = match mv.to_given {
        true => Ok(Some(mv.to.addr.clone())),
        false if meta_drains::is_active(cluster.state, &mv.from) => {
            target(cluster, targets, mp, (&mv.from, &mv.attempts)).map(Some)
        }
        false => Ok(None),
    };
    let to = match named {
        Ok(named) => {
            choose(cluster, selectors, targets, mp, (&mv.from, named.as_deref()), &mv.attempts)
        }
        Err(Refusal::NoTarget(why)) => Err(why),
        Err(Refusal::Busy) => return Err(Reason::CopyLimit),
    };
    Ok(match to {
        Ok(to) => MoveChange::Begin { to, repaired_from: Default::default(), old_first: false },
        Err(why) => MoveChange::Later { why },
    })
}

/// Chooses the node for the replica that leaves `from`: `given`, or the best one.
///
/// # Errors
/// No node can take it.
pub fn choose(
    cluster: &Cluster<'_>,
    selectors: &mut Selectors,
    targets: &mut Targets<'_>,
    mp: &MetaPartition,
    (from, given): (&str, Option<&str>),
    failed: &[FailedAttempt],
) -> Result<Peer, ApiError> {
    may_copy(cluster, mp, from)?;
    let sizes = MetaSizes::default();
    let replica = |chooser| NewReplica {
        room: Some(Room::Meta(&sizes, mp)),
        ..NewReplica::meta(cluster, chooser, mp, from)
    };
    let to = match given {
        Some(to) => {
            allowed::may_gain(cluster, mp, to)?;
            replica(Chooser::Request).on(cluster, &allowed::site(cluster, to)?).check()?;
            to.to_owned()
        }
        None => {
            let key = (PartitionKind::Meta, mp.partition_id);
            let to = targets.for_request(key, replica(Chooser::Drain), failed)?;
            targets.take(key);
            selectors.count(PartitionKind::Meta, &to);
            to
        }
    };
    cluster.state.peer(PartitionKind::Meta, &to).ok_or_else(|| allowed::unknown(&to))
}

/// May a request name `to` for the replica that leaves `from`? If that is empty, one is added.
///
/// # Errors
/// It may not.
pub fn fits(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    from: &str,
    to: &str,
) -> Result<(), ApiError> {
    may_copy(cluster, mp, from)?;
    NewReplica::meta(cluster, Chooser::Request, mp, from)
        .on(cluster, &allowed::site(cluster, to)?)
        .check()
}
