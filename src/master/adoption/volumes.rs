//! Carries out an operator's decisions about volumes after a restore.

use crate::go::Time;
use crate::ids::VolumeId;
use crate::limits;
use crate::master::Master;
use crate::master::access::users::{self, NewKeys};
use crate::master::replicas::cleanup::put_tombstone;
use crate::master::volumes::deletion::remove_volume;
use crate::model::InPool;
use crate::model::{
    ClassQuota, Counter, MediaType, PartitionKey, PartitionKind, VersionList, Volume, VolumeStatus,
};
use crate::plan::recovery::adoption::NewVolume;
use crate::state::{State, Txn};
use crate::wire::reply::{ApiError, errors};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const ACTOR: &str = "adopt volume";
/// Users may rely on a trash. Clients empty it after a quarter of this time, so a much longer one would fill the volume.
const TRASH_MINUTES: i64 = 7 * 24 * 60;

/// Makes the record of a volume, with the settings of a new one.
pub(super) async fn create(master: &Master, new: &NewVolume) -> Result<(), ApiError> {
    let (access, secret) = users::random_key_pair(master);
    let (keys, now) = (NewKeys::draw(master), master.env.wall().secs());
    let made = master.commit(ACTOR, |state, txn| {
        if state.volume_by_name(&new.name).is_some() {
            return Err(errors::DUPLICATE_VOL);
        }
        let legacy = state.settings.legacy_data_media_type.or_legacy(MediaType::SSD);
        let hosts = || new.data_hosts.iter().filter_map(|host| state.data_node_by_addr(host));
        let media: BTreeSet<MediaType> = hosts().map(|it| it.pool(legacy).media()).collect();
        let zones: BTreeSet<&str> = hosts().map(|it| it.effective_zone_name()).collect();
        let class = media.first().unwrap_or(&legacy).storage_class();
        let id = VolumeId(txn.alloc(Counter::Common));
        let mut volume = Volume {
            dp_replica_num: new.data_replicas,
            replica_num: new.meta_replicas,
            capacity: new.capacity,
            cross_zone: zones.len() > 1,
            zone_name: zones.into_iter().collect::<Vec<_>>().join(","),
            oss_access_key: access.clone(),
            oss_secret_key: secret.clone(),
            // Its clients may be of any age.
            forbid_write_op_of_proto_ver0: false,
            trash_interval: TRASH_MINUTES,
            ..Volume::new(id, &new.name, &new.owner, now, class)
        };
        for class in media.iter().skip(1).map(|it| it.storage_class()) {
            volume.allowed_storage_class.push(class);
            volume.quota_of_class.push(ClassQuota::of(class));
        }
        txn.put(volume);
        txn.put(VersionList { may_be_outdated: true, ..VersionList::new(id) });
        users::add_own_volume(txn, &new.owner, &new.name, &keys)
    });
    made.await
}

/// Takes the deletion of a volume back, if there is one, and gives it to this user.
pub(super) async fn keep(master: &Master, id: VolumeId, owner: &str) -> Result<(), ApiError> {
    let keys = NewKeys::draw(master);
    let kept = master.commit(ACTOR, |_, txn| {
        let mut volume = Volume::clone(&*txn.volume(id).ok_or(errors::VOL_NOT_EXISTS)?);
        if volume.is_deleted() {
            (volume.status, volume.forbidden) = (VolumeStatus::NORMAL, false);
            (volume.delete_exec_time, volume.deletion_remaining_secs) = (Time::ZERO, None);
            volume.auth_key.clear();
        }
        if volume.owner != owner {
            users::drop_volume_if_used(txn, &volume.name);
            owner.clone_into(&mut volume.owner);
        }
        users::add_own_volume(txn, owner, &volume.name, &keys)?;
        txn.put(volume);
        Ok(())
    });
    kept.await
}

/// The volume has been given more replicas of each data partition.
pub(super) async fn set_replicas(master: &Master, id: VolumeId, count: u8) -> Result<(), ApiError> {
    let all: Vec<_> =
        master.state().data_partitions_of_volume(id).map(|it| it.partition_id).collect();
    for some in all.chunks(limits::records_per_commit_max()) {
        let set = master.commit(ACTOR, |_, txn| {
            for id in some {
                let Some(dp) = txn.data_partition(*id) else { continue };
                txn.put(crate::model::DataPartition { replica_num: count, ..(*dp).clone() });
            }
            Ok(())
        });
        set.await?;
    }
    let set = master.commit(ACTOR, |_, txn| {
        let volume = txn.volume(id).ok_or(errors::VOL_NOT_EXISTS)?;
        txn.put(Volume { dp_replica_num: count, ..(*volume).clone() });
        Ok(())
    });
    set.await
}

/// Removes the records of a volume. Nodes delete the replicas in `delete`, and no others.
///
/// Its own record goes last, together with its newest meta partition. After a failover, a record without
/// partitions would pass for that of a later volume of its name.
pub(super) async fn forget(
    master: &Master,
    volume: Option<VolumeId>,
    delete: &BTreeMap<PartitionKey, BTreeSet<String>>,
) -> Result<(), ApiError> {
    let id = volume.unwrap_or_default();
    let state = master.state();
    let data: Vec<_> = state.data_partitions_of_volume(id).cloned().collect();
    let mut meta: Vec<_> = state.meta_partitions_of_volume(id).cloned().collect();
    meta.sort_by_key(|it| Reverse(it.partition_id));
    let delete: Vec<_> = delete.iter().collect();
    let (at_once, count) =
        (limits::records_per_commit_max(), data.len().max(meta.len()).max(delete.len()));
    for first in (0..count.max(1)).step_by(at_once).rev() {
        let removed = master.commit(ACTOR, |state, txn| {
            for dp in data.iter().skip(first).take(at_once) {
                txn.remove(&**dp);
                remove_waiting_move(state, txn, (PartitionKind::Data, dp.partition_id));
            }
            for mp in meta.iter().skip(first).take(at_once) {
                txn.remove(&**mp);
                remove_waiting_move(state, txn, (PartitionKind::Meta, mp.partition_id));
            }
            for (of, hosts) in delete.iter().skip(first).take(at_once) {
                put_tombstone(txn, id, **of, hosts.iter().cloned().collect());
            }
            if let Some(volume) = volume.filter(|_| first == 0).and_then(|id| txn.volume(id)) {
                remove_volume(state, txn, &volume);
            }
            Ok(())
        });
        removed.await?;
    }
    master.cached.forget_volume(id);
    let mut live = master.live();
    live.reports.newcomers.dropped_at = Some(master.env.now().0);
    data.iter().for_each(|it| live.reports.forget_data_partition(it));
    meta.iter().for_each(|it| live.reports.forget_meta_partition(it.partition_id));
    Ok(())
}

/// No move runs during a restore, and one that stayed would keep its partition from being adopted again.
fn remove_waiting_move(state: &State, txn: &mut Txn<'_>, of: PartitionKey) {
    if let Some(mv) = state.moves.get(&of).filter(|_| state.restored.is_some()) {
        txn.remove(&**mv);
    }
}
