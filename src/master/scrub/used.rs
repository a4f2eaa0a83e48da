//! Asks the meta nodes which bytes of some extents the files of a volume use.
//!
//! It goes through the inode numbers, not the directories. So it also finds files that are renamed meanwhile, deleted
//! but still open, or parts of an upload.

use crate::ids::PartitionId;
use crate::master::Master;
use crate::master::replicas::loading::load_meta_replica;
use crate::model::{MetaPartition, Volume, VolumeType};
use crate::nodes::CallError;
use crate::plan::cluster::partition::leader;
use crate::state::State;
use crate::wire::extent_keys::Extents;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::reply::{ApiError, errors};
use crate::wire::result_code::ResultCode;
use rangemap::RangeSet;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const INODES_A_REQUEST: u64 = 1_000;
const BETWEEN_REQUESTS: Duration = Duration::from_millis(1);
/// Together they outlast an election.
const TRIES: u32 = 10;
const BETWEEN_TRIES: Duration = Duration::from_secs(3);

/// By partition and extent.
pub(super) type Used = BTreeMap<(PartitionId, u64), RangeSet<u64>>;

#[derive(Deserialize)]
struct Inodes {
    infos: Option<Vec<Inode>>,
}

#[derive(Deserialize)]
struct Inode {
    ino: u64,
    sz: u64,
    /// A lifecycle node is moving the file, or has just done so. It has a second set of extents then.
    #[serde(default, rename = "hasMigrationEk")]
    migrates: bool,
}

/// The meta nodes list all that the volume needs. They would not list the extents of its snapshots.
pub(super) fn is_listed(state: &State, volume: &Volume) -> bool {
    volume.vol_type == VolumeType::HOT
        && !volume.is_deleted()
        && state.restored.is_none()
        && state
            .version_lists
            .get(&volume.id)
            .is_none_or(|it| it.ver_seq == 0 && !it.may_be_outdated)
        && state.meta_partitions_of_volume(volume.id).all(|it| it.divergence.is_none())
}

/// Adds the bytes in use to the extents that `used` has.
///
/// A completed upload moves the extents of its parts to a new inode. So the newest inodes are looked at again.
pub(super) async fn find(
    master: &Master,
    volume: &Volume,
    used: &mut Used,
) -> Result<(), ApiError> {
    let mut seen = BTreeMap::new();
    for _ in 0..2 {
        for mp in Vec::from_iter(master.state().meta_partitions_of_volume(volume.id).cloned()) {
            let (id, leader) = (mp.partition_id, leader_of(master, &mp)?);
            let last = load_meta_replica(master, id, &leader).await?.max_inode;
            let again = seen.insert(id, last).map_or(0, |it| it.saturating_sub(INODES_A_REQUEST));
            for first in (mp.start.max(again)..=last).step_by(INODES_A_REQUEST as usize) {
                let inodes = (first..=last).take(INODES_A_REQUEST as usize);
                add_files(master, &mp, inodes.collect(), used).await?;
            }
        }
    }
    Ok(())
}

async fn add_files(
    master: &Master,
    mp: &MetaPartition,
    inodes: Vec<u64>,
    used: &mut Used,
) -> Result<(), ApiError> {
    let request = json!({"inos": inodes, "inner": true});
    let found: Option<Inodes> = call(master, mp, Opcode::META_BATCH_INODE_GET, request).await?;
    let found = found.ok_or_else(|| ApiError::internal("a meta node lists no inodes"))?;
    for inode in found.infos.into_iter().flatten().filter(|it| it.sz > 0) {
        // The two sets can be swapped at any moment.
        let sets: &[bool] = if inode.migrates { &[false, true, false] } else { &[false] };
        for is_second in sets {
            let mut request = Extents::request(inode.ino);
            request["isMigration"] = json!(is_second);
            add(master, mp, request, used).await?;
        }
    }
    Ok(())
}

async fn add(
    master: &Master,
    mp: &MetaPartition,
    request: Value,
    used: &mut Used,
) -> Result<(), ApiError> {
    let listed: Option<Extents> = call(master, mp, Opcode::META_EXTENTS_LIST, request).await?;
    for key in listed.and_then(|it| it.eks).into_iter().flatten().filter(|it| it.size > 0) {
        if let Some(ranges) = used.get_mut(&(PartitionId(key.partition_id), key.extent_id)) {
            ranges.insert(key.extent_offset..key.extent_offset.saturating_add(key.size));
        }
    }
    Ok(())
}

fn leader_of(master: &Master, mp: &MetaPartition) -> Result<Arc<str>, ApiError> {
    let moment = master.moment();
    let now =
        moment.state.meta_partitions.get(&mp.partition_id).filter(|it| it.divergence.is_none());
    now.and_then(|it| leader(&moment.view(&master.live().reports), &**it)).ok_or(errors::NO_LEADER)
}

/// `None`: the inode does not exist.
async fn call<T: DeserializeOwned>(
    master: &Master,
    mp: &MetaPartition,
    opcode: Opcode,
    mut body: Value,
) -> Result<Option<T>, ApiError> {
    (body["vol"], body["pid"]) = (json!(mp.vol_name), json!(mp.partition_id));
    let request = Packet::request(opcode, 0, mp.partition_id, body.to_string().into());
    let once = async || match master.call_plain(&leader_of(master, mp)?, request.clone()).await {
        Ok(it) => {
            serde_json::from_slice(&it).map(Some).map_err(|why| ApiError::internal(why.to_string()))
        }
        Err(CallError::Refused { code: ResultCode::NOT_EXIST_ERR, .. }) => Ok(None),
        Err(why) => Err(why.into()),
    };
    master.env.sleep(BETWEEN_REQUESTS).await;
    for _ in 1..TRIES {
        if let Ok(response) = once().await {
            return Ok(response);
        }
        master.env.sleep(BETWEEN_TRIES).await;
    }
    once().await
}
