//! Proves that a new meta replica is complete. Its raft snapshot has all contents of the leader, so it is once
//! it has stored and applied as much as the others had, and agrees with a right one.

use crate::master::Master;
use crate::master::replicas::divergence::{Comparison, compare, disputed, receives_snapshot};
use crate::master::replicas::loading::load_meta_replica as load;
use crate::model::{Evidence, Move, Phase};
use crate::mutants::mutant;
use crate::plan::cluster::partition::Partition;
use crate::plan::moves::Reached;
use crate::wire::reply::ApiError;
use futures::future::try_join_all;
use std::time::Duration;

const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// Looks at a replica that has not caught up, before the step counts as failed for now.
const WAITS_MAX: u32 = 12;

pub(crate) async fn verify(
    master: &Master,
    mv: &Move,
    from: &[String],
) -> Result<Reached, ApiError> {
    let verified = Reached::Verified { evidence: Evidence::AppliedIndex, bytes_read: 0 };
    if mv.phase == Phase::Leaving {
        return compare_old(master, mv, None).await.map(|_| verified);
    }
    let to = &mv.to.addr;
    let old = try_join_all(from.iter().map(|host| load(master, mv.partition, host)));
    // The joining of the new member is an entry, so no complete replica is at index 0.
    let wanted = old.await?.iter().map(|it| it.apply_id).fold(1, u64::max);
    let mut waits = 0;
    while !mutant!("an empty meta replica counts as complete") {
        let new = load(master, mv.partition, to).await?;
        let is_trusted = mutant!("a meta snapshot is stored at once");
        let is_storing = new.is_storing_snapshot() && !is_trusted;
        let raft = new.raft_status().filter(|_| !is_trusted);
        let applied = raft.map_or(new.apply_id, |it| new.apply_id.min(it.applied));
        waits += 1;
        if applied >= wanted && !is_storing {
            break;
        } else if waits == WAITS_MAX && is_storing {
            let why = format!(
                "{to} has not stored its snapshot yet: if this persists, check its metadataDir"
            );
            return Err(ApiError::internal(why));
        } else if waits == WAITS_MAX {
            return Err(ApiError::internal(format!(
                "{to} has applied index {applied} of {wanted}"
            )));
        }
        master.env.sleep(LOOK_AGAIN).await;
    }
    let skips_comparison = [
        mutant!("any meta replica is right"),
        mutant!("an empty meta replica counts as complete"),
        mutant!("a meta snapshot is stored at once"),
    ];
    if skips_comparison.contains(&true) {
        return Ok(verified);
    }
    let compared = compare_old(master, mv, Some(to)).await?;
    match compared.has_right_copy() {
        Some(true) => Ok(verified),
        Some(false) if compared.partition.is_disputed() => {
            Ok(Reached::Flawed(disputed(&compared.partition)))
        }
        Some(false) => Ok(Reached::Flawed(ApiError::internal(format!(
            "{to} has other numbers of inodes and dentries than the correct replicas"
        )))),
        None => Err(ApiError::internal(format!("{to} could not be compared yet"))),
    }
}

/// Compares so many of the old replicas that one of them has each committed entry.
async fn compare_old(
    master: &Master,
    mv: &Move,
    copy: Option<&str>,
) -> Result<Comparison, ApiError> {
    let compared = compare(master, mv.partition, copy).await?;
    // The removal may change the leader.
    if let Some(host) = compared.receiving.as_ref().filter(|it| **it != mv.from) {
        return Err(receives_snapshot(host));
    }
    let old = compared.partition.members().without(copy.unwrap_or_default());
    let group = old.quorum(|host| compared.includes(host));
    if !group.has_every_commit() {
        let (count, old) = (group.up(), old.voters());
        return Err(ApiError::internal(format!(
            "only {count} of {old} replicas could be compared"
        )));
    }
    drop(old);
    Ok(compared)
}
