//! Proves that a new meta replica is complete. Its raft snapshot has all contents, so it is once it
//! has stored and applied as much as the others had. At equal applied indexes its counts must be theirs too.

use crate::master::Master;
use crate::master::loading::load_meta_replica as load;
use crate::model::{Evidence, Move};
use crate::mutants::mutant;
use crate::plan::moves::Reached;
use crate::wire::reply::ApiError;
use crate::wire::report::MetaPartitionLoadResponse as Loaded;
use futures::future::try_join_all;
use std::time::Duration;

const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// Looks at a replica that has not caught up, before the step counts as failed for now.
const WAITS_MAX: u32 = 12;
/// Looks for a moment at which the counts can be compared. A node does not read them together with its
/// index, so only as many mismatches in a row are real.
const COUNTS_MAX: u32 = 3;

pub(crate) async fn verify(
    master: &Master,
    mv: &Move,
    from: &[String],
) -> Result<Reached, ApiError> {
    let to = &mv.to.addr;
    let old = || try_join_all(from.iter().map(|host| load(master, mv.partition, host)));
    // The joining of the new member is an entry, so no complete replica is at index 0.
    let wanted = old().await?.iter().map(|it| it.apply_id).fold(1, u64::max);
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
    let counts = |it: &Loaded| (it.inode_count, it.dentry_count);
    for look in 1..=COUNTS_MAX {
        let (new, old) = (load(master, mv.partition, to).await?, old().await?);
        let level: Vec<&Loaded> = old.iter().filter(|it| it.apply_id == new.apply_id).collect();
        // A busy partition has no such moment. The snapshot may be of any host.
        if level.len() < old.len() || level.iter().any(|it| counts(it) == counts(&new)) {
            break;
        } else if look == COUNTS_MAX {
            let (ours, theirs) = (counts(&new), counts(&old[0]));
            let why = format!(
                "at index {}, {to} has {ours:?} inodes and dentries, but {} has {theirs:?}",
                new.apply_id, from[0]
            );
            return Ok(Reached::Flawed(ApiError::internal(why)));
        }
        master.env.sleep(LOOK_AGAIN).await;
    }
    Ok(Reached::Verified { evidence: Evidence::AppliedIndex, bytes_read: 0 })
}
