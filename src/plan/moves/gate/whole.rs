//! The gate for deleting replicas from their nodes, and for removing whole partitions.

use super::{Permit, Refusal};
use crate::cluster::Cluster;
use crate::cluster::records::may_be_removed;
use crate::model::{MetaPartition, PartitionKey, PartitionKind};
use crate::state::State;
use crate::volumes::empty_partitions::{Frozen, Uploads, judge};
use crate::wire::reply::ApiError;

/// A node may delete a replica that the records no longer name, or whose volume's deletion is final.
///
/// # Errors
/// The node is a host of a volume that stays.
pub fn permit_deletion(
    state: &State,
    (kind, id): PartitionKey,
    addr: &str,
) -> Result<Permit, Refusal> {
    let hosted = match kind {
        PartitionKind::Data => {
            state.data_partitions.get(&id).filter(|it| it.has_host(addr)).map(|it| it.vol_id)
        }
        PartitionKind::Meta => {
            state.meta_partitions.get(&id).filter(|it| it.has_host(addr)).map(|it| it.vol_id)
        }
    };
    match hosted.and_then(|volume| state.volumes.get(&volume)) {
        Some(volume) if !may_be_removed(volume) => Err(Refusal::Needed(ApiError::internal(
            format!("{addr} is a host of partition {id} of volume {}", volume.name),
        ))),
        _ => Ok(Permit(addr.to_owned())),
    }
}

/// The hosts of a frozen meta partition may give it up if all its trees are empty.
///
/// # Errors
/// What to do instead.
pub fn permit_cleaning(
    cluster: &Cluster<'_>,
    mp: &MetaPartition,
    uploads: Uploads,
) -> Result<Vec<Permit>, Frozen> {
    match (judge(cluster, mp), uploads) {
        (Frozen::Clean, Uploads::None) => Ok(mp.hosts.iter().cloned().map(Permit).collect()),
        (Frozen::Clean, Uploads::Some) => Err(Frozen::Thaw),
        (Frozen::Clean, Uploads::Unknown) => Err(Frozen::Wait),
        (other, _) => Err(other),
    }
}
