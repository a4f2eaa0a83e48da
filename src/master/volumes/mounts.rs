//! Keeps the name of a deleted volume taken while it may be mounted.
//!
//! A client knows its volume by name alone. It would adopt the partitions of the next volume of that name,
//! and write to the files there that have the inodes of its own. While the deleted volume has a record, a
//! FUSE client exits, and any other keeps its old view.

use crate::env::Mono;
use crate::ids::VolumeId;
use crate::master::Master;
use crate::master::access::caller::own_work;
use crate::model::Volume;
use crate::mutants::mutant;
use std::collections::BTreeMap;
use std::time::Duration;

/// A client asks for its volume every five minutes.
pub const NAME_KEPT_FOR: Duration = Duration::from_mins(6);

/// When a mount last asked for each deleted volume, or when this leader first wanted to remove it.
#[derive(Default)]
pub(crate) struct LastMounts(BTreeMap<VolumeId, Mono>);

/// A mount has asked for the volume.
pub(crate) async fn note(master: &Master, volume: &Volume) {
    if volume.is_deleted() {
        master.live().last_mounts.0.insert(volume.id, master.env.now());
    }
    if volume.was_mounted {
        return;
    }
    let stored = master.commit_record("volume mounted", |txn| {
        Some(Volume { was_mounted: true, ..Volume::clone(&*txn.volume(volume.id)?) })
    });
    if let Err(why) = own_work(stored).await {
        tracing::info!(volume = volume.name, %why, "failed to record a mount: will retry");
    }
}

/// A client may still have the deleted volume mounted.
pub(crate) fn may_be_mounted(master: &Master, volume: &Volume) -> bool {
    let (state, now, mut live) = (master.state(), master.env.now(), master.live());
    live.last_mounts.0.retain(|id, _| state.volumes.contains_key(id));
    volume.was_mounted
        && now.since(*live.last_mounts.0.entry(volume.id).or_insert(now)) < NAME_KEPT_FOR
        && !mutant!("the name of a mounted volume is free at once")
}
